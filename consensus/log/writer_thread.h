// A thread that writes the logs of one node or several. It appends all jobs that came since its
// last look, and one flush of a log answers all of them (log_service.h).
//
// Between two looks at the channels it makes segments ahead, a bounded piece at a time; idle, it
// tidies up and then sleeps until somebody submits. Where there is no room it tries again every
// 100 ms. Once a second, busy or idle, it checks that the files of each log are still in place.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "consensus/log/log_service.h"

namespace ringroad::raft::durable {

struct WriterThreadOptions {
  // SCHED_FIFO; 0: an ordinary thread, which pollers on its CPU starve
  int fifo_priority = 1;
  std::vector<std::uint32_t> cpus;  // where it may run; empty: where its maker does
  // Logs are flushed at most once in this time; a flush after a longer pause is not held up.
  Nanos flush_interval;
};

class WriterThread final : private Waker {
 public:
  explicit WriterThread(const WriterThreadOptions& options);
  // Writes all submitted jobs first.
  ~WriterThread();
  WriterThread(const WriterThread&) = delete;
  WriterThread& operator=(const WriterThread&) = delete;

  // Settings that the system refused, for the log; empty: none.
  const std::string& warning() const { return warning_; }

  // All three outlive the attachment; until detach() returns, only the thread uses log and files.
  void attach(LogWriter& log, FileSystem& files, LogChannel& channel);
  // Completes all submitted jobs first, except for those without room on the disk.
  void detach(LogChannel& channel);

 private:
  void run();
  bool serve();
  bool prepare();
  bool tidy_up();
  void check_files();
  void wake() override;
  void sleep(std::chrono::milliseconds time);

  std::mutex nodes_mutex_;  // nodes_, for the length of a pass
  std::vector<LogService> nodes_;
  std::mutex sleep_mutex_;
  std::condition_variable bell_;
  std::atomic<bool> is_asleep_{false};
  std::atomic<bool> is_stopping_{false};
  std::atomic<bool> is_changing_{false};
  Nanos flush_interval_;
  bool has_flushed_ = false;  // in the last serve()
  std::string warning_;
  std::thread thread_;
};

}  // namespace ringroad::raft::durable
