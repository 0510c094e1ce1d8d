// One run as its user sees it: heading, a line a second, ctrl-C, the final table or JSON, the exit
// code. The traffic runs in the caller's thread, between start() and finish(). A thread beside it
// looks at the role 100 times a second, and takes the signals that a user stops a program with
// (block_stop_signals() first).
#pragma once

#include <atomic>
#include <functional>
#include <thread>

#include "absl/status/status.h"
#include "tools/ringroad-gen/options.h"
#include "tools/ringroad-gen/result.h"

namespace ringroad::gen {

class Session {
 public:
  // `role` and `options` outlive the session. `stop_traffic` ends the caller's loop, from the other
  // thread: called once the role is done, or the user is out of patience.
  Session(Role& role, const Options& options, std::function<void()> stop_traffic)
      : role_(role), options_(options), stop_traffic_(std::move(stop_traffic)) {}

  void start();
  // The caller's loop has ended, with an error if it had to. Says all there is to say, and returns
  // the program's exit code.
  int finish(const absl::Status& traffic);

 protected:
  ~Session() = default;

  virtual std::string heading() const = 0;
  // Reads the role's counters. False: its lcore did not answer.
  virtual bool read() = 0;
  // Whether the run had begun by then. Until it has, links or a leader are missing.
  virtual bool has_begun() const = 0;
  // The line for the time since the last one. Empty: there is none.
  virtual Figures take_line(std::uint64_t second) = 0;
  // After the end, when the role's counters may be read in any thread. Returns the exit code.
  virtual int conclude(double cpu_share) = 0;

  // Prints the result, and writes the file of --hdr. False: it cannot be written, which is told.
  bool tell(const Result& result) const;
  bool has_timed_out() const { return has_timed_out_; }
  bool was_cut_off() const { return signals_ > 1; }
  Nanos running_since() const { return running_since_; }

 private:
  void say(const std::string& text) const;
  void on_tick(Nanos now);
  Nanos until_tick(Nanos now) const;
  void on_signal();
  void await_begin(Nanos waited);

  Role& role_;
  const Options& options_;
  std::function<void()> stop_traffic_;

  // The other thread's own, then finish()'s.
  Nanos started_{}, next_line_{}, running_since_{};
  std::uint64_t cpu_at_start_ns_ = 0;
  std::uint64_t lines_ = 0;
  bool said_waiting_ = false;
  bool has_timed_out_ = false;
  std::uint32_t signals_ = 0;
  std::atomic<bool> has_ended_{false};
  std::thread thread_;
};

// Runs `run`, `pingpong` and `sink`.
class TrafficSession final : public Session {
 public:
  TrafficSession(TrafficRole& role, RunFacts facts, const Options& options,
                 std::function<void()> stop_traffic)
      : Session(role, options, std::move(stop_traffic)), role_(role), facts_(std::move(facts)) {}

 private:
  std::string heading() const override;
  bool read() override { return role_.snapshot_from_outside(now_); }
  bool has_begun() const override;
  Figures take_line(std::uint64_t second) override;
  int conclude(double cpu_share) override;

  TrafficRole& role_;
  RunFacts facts_;
  Snapshot before_, now_;
};

}  // namespace ringroad::gen
