// The library's host of an agent: the attachment, the clock, a mutex, and one thread. Everything of
// the agent runs under that mutex.
//
// A thread of the program that waits drives the line itself for a while, and the line's thread
// dozes meanwhile. So a quick reply costs no system call and no change of threads.
#pragma once

#include <mutex>
#include <thread>

#include "consensus/agent/line.h"
#include "dataplane/client/fork.h"
#include "dataplane/host/spin.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/file_descriptor.h"
#include "dataplane/system/random_seed.h"

namespace ringroad::agent {

class ThreadedLine final : public Line, private client::Forkable {
 public:
  using Lock = std::unique_lock<std::mutex>;

  ~ThreadedLine() override { dist_net_close(context_); }

  // Attaches, and starts the thread. Without the mutex, as is stop().
  dist_agent_error_t start(const dist_net_options_t* where, Nanos deadline);
  // Afterwards no callback is called, and the attachment is closed.
  void stop();

  Lock lock() { return Lock(mutex_); }
  // Releases the caller's lock during the call.
  template <typename Function>
  void unlocked(Function function) {
    struct Relock {
      std::mutex& mutex;
      ~Relock() { mutex.lock(); }
    } const relock{mutex_};
    mutex_.unlock();
    function();
  }
  // The agent belongs to the process that forked this one, and so may its mutex.
  bool is_of_parent() const { return is_of_parent_; }

  Nanos now() const override { return monotonic_now(); }
  Nanos wall_clock() const override { return wall_clock_now(); }
  std::uint64_t draw() override { return random_seed(); }
  void never_doze() override { may_doze_ = false; }
  void give_way() override;

 private:
  bool await(Signal& changed, Nanos deadline, const std::function<bool()>& is_over) override;
  void wake_all() override;
  void wake_before(Nanos time) override;
  void on_request(Nanos now) override;
  dist_net_error_t transmit(const Address& to, Bytes note, std::uint64_t token) override;
  bool bind_shared(std::uint32_t type, bool is_bound) override;
  void before_fork() override {}
  void after_fork(bool is_child) override {
    if (is_child) is_of_parent_ = true;
  }

  void run();
  Nanos pass();
  Nanos exchange();
  void sleep_for_change(Signal& changed, Nanos deadline, const std::function<bool()>& is_over);
  void sleep_until(Lock& lock, Nanos deadline);

  std::mutex mutex_;
  dist_net_context_t* context_ = nullptr;
  std::multiset<Signal*> waiting_;
  FileDescriptor bell_;
  bool is_in_pass_ = false, is_driven_ = false, is_dozing_ = false, may_doze_ = true;
  bool is_of_parent_ = false;
  Nanos attach_at_, driven_at_;
  host::Spin spin_ = host::spin_on(1);  // of the thread that drives; it yields to its siblings
  Nanos asleep_until_;                  // 0: the line's thread is awake, or its bell has rung
  std::thread thread_;
  client::ForkWatch fork_watch_{*this};
};

}  // namespace ringroad::agent
