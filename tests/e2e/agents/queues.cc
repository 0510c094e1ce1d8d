// Uses ringroad_jobs.hpp, and the ways in which a Server's handler is told to stop.
#include <cstdio>
#include <cstdlib>
#include <future>

#include "dataplane/client/ringroad_jobs.hpp"

namespace {

using namespace ringroad;
using namespace std::chrono_literals;
constexpr Duration kLong = 60s;

void expect(bool holds, int line = __builtin_LINE()) {
  if (holds) return;
  std::fprintf(stderr, "queues.cc:%d: the expectation failed\n", line);
  std::_Exit(1);
}

void await(const auto& is_met, int line = __builtin_LINE()) {
  for (const auto deadline = std::chrono::steady_clock::now() + kLong; !is_met();) {
    expect(std::chrono::steady_clock::now() < deadline, line);
    std::this_thread::sleep_for(10ms);
  }
}

void a_postponed_job_keeps_its_attempt_and_its_result_is_found(const Agent& me) {
  const Queue queue(me, "cc.steps", kLong);
  queue.pause();
  const std::uint64_t id = me.submit("cc.steps", "job");
  const Source jobs = me.take("cc.steps"), watcher = job_watcher(me);
  queue.watch(id, watcher);
  expect(!queue.result(id) && queue.jobs().at(0).state == DIST_AGENT_JOB_WAITING);
  queue.resume();
  jobs.next(kLong).postpone(1ms, "busy");
  const Message job = jobs.next(kLong);
  expect(job.attempt() == 1 && me.inspect("cc.steps", id).value().last_error == "busy");
  job.finish("result");
  expect(watcher.next(kLong).text() == "result");
  expect(queue.result(id).value().state() == DIST_AGENT_JOB_DONE && queue.jobs().empty());
  expect(!queue.resubmit(id) && !queue.delete_dead_letter(id));
}

void a_handler_learns_that_its_caller_has_left(const Agent& me) {
  const Server server = me.serve("cc.stream", [](const Message& call) {
    call.reply_part("first");
    await([&] { return call.revoked(); });
  });
  expect(me.begin_call("cc.stream", "", 10 * kLong).next(kLong).text() == "first");
  server.stop();
  server.wait();
  expect(!server.has_abandoned());
}

void the_grace_time_bounds_stopping(const Agent& me) {
  struct Steps {
    std::promise<void> started, released;
    std::promise<bool> is_revoked;
  };
  const auto steps = std::make_shared<Steps>();
  const std::uint64_t id = me.submit("cc.hung", "job");
  {
    const auto hang = [steps](const Message& job) {
      steps->started.set_value();
      steps->released.get_future().wait();
      steps->is_revoked.set_value(job.revoked());
    };
    const Server server = me.serve("cc.hung", hang, {.workers = 2});
    steps->started.get_future().wait();
    server.stop(50ms);
    server.wait();
    expect(server.has_abandoned());
  }
  await([&] { return me.inspect("cc.hung", id).value().last_error == "its worker was stopped"; });
  steps->released.set_value();
  expect(steps->is_revoked.get_future().get());
}

}  // namespace

int main() {
  const Agent me("cc");
  a_postponed_job_keeps_its_attempt_and_its_result_is_found(me);
  a_handler_learns_that_its_caller_has_left(me);
  the_grace_time_bounds_stopping(me);
}
