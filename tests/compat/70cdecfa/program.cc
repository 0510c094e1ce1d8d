// A program written for the headers of 70cdecfa. It hosts its node, and uses each C++ function that
// this release added. It must compile and pass unchanged with every later release. Its argument is
// the configuration of node 1, the only member of an empty cluster.
#include <dist_embedded.h>

#include <cstdio>
#include <cstdlib>
#include <ringroad_writes.hpp>

namespace {

using namespace ringroad;
using Texts = std::vector<std::string>;
constexpr Duration kTimeout = std::chrono::minutes(1), kHour = std::chrono::hours(1);

void expect(bool holds, int line = __builtin_LINE()) {
  if (holds) return;
  std::fprintf(stderr, "program.cc:%d: the expectation failed\n", line);
  std::_Exit(1);
}

void use_messages(const dist_net_options_t& options) {
  dist_net_context_t* context = nullptr;
  expect(dist_net_open(&options, &context) == DIST_NET_SUCCESS);
  expect(dist_net_bind(context, 7, DIST_NET_BIND_EXCLUSIVE) == DIST_NET_SUCCESS);
  dist_net_outgoing_t out{1, 7, DIST_NET_PRIORITY_NORMAL, 0, 0, "hello", 5, 0};
  expect(dist_net_send_within(context, &out, 1, -1) == 1);
  dist_net_message_t in;
  while (dist_net_receive(context, &in, 1) != 1) dist_net_wait(context, -1);
  expect(std::string_view(static_cast<const char*>(in.payload), in.size) == "hello");
  dist_net_release(context, &in, 1);
  dist_net_close(context);
}

void use_writes(const dist_net_options_t& options) {
  Writer writer(options);
  expect(writer.put("key", "value", kTimeout, 0) == 1 && writer.handle() != nullptr);
  const dist_registry_write_t put = writer.poll()[0];
  expect(put.token == 1 && put.error == DIST_REGISTRY_OK && put.version == 1);
  expect(writer.propose("entry", kTimeout) == 2 && writer.poll(kForever)[0].position == 1);
}

void use_delays_and_keys(const Agent& me) {
  const WriteOptions once{.key = "once", .key_window = kHour, .delay = kHour, .timeout = kTimeout};
  const Written first = me.submit_with("later", "job", once);
  const Written again = me.submit_all_with("later", Texts{"job"}, once, nullptr);
  expect(first.count == 1 && again.count == 0 && again.first == first.first);
  const JobInfo info = me.inspect("later", first.first, kTimeout).value();
  expect(info.id == first.first && info.state == DIST_AGENT_JOB_DELAYED);
  expect(info.state_name == "delayed" && info.attempts == 0 && info.due_in > kHour / 2);
  expect(info.time > Time() && info.size == 3 && info.sender == "me" && info.last_error.empty());
  expect(me.cancel("later", first.first, kTimeout) && !me.cancel("later", first.first, kTimeout));
}

void use_attempts(const Agent& me) {
  const Source jobs = me.take("jobs", 1, kTimeout);
  const std::uint64_t id = me.submit("jobs", "job", nullptr, kTimeout);
  jobs.next(kTimeout).pass();
  jobs.next(kTimeout).retry(Duration(1), "busy");
  {
    const Message job = jobs.next(kTimeout);
    expect(job.id() == id && job.attempt() == 2 && job.last_error() == "busy" && !job.revoked());
    job.reject("refused");
  }
  while (me.inspect("jobs", id, kTimeout).value().state_name != "dead") {
  }
  expect(me.resubmit("jobs", DIST_AGENT_QUEUE, kTimeout) == 1);
  expect(jobs.next(kTimeout).attempt() == 1);
  const Server server = me.serve("idle", [](const Message&) {}, {.timeout = kTimeout});
  server.stop();
  server.wait();
}

void use_groups(const Agent& me) {
  const Topic news = me.topic("news", {.copies = DIST_AGENT_ALL_COPIES}, kTimeout);
  for (const std::uint64_t count : {1, 0}) {
    const Written written = news.publish_with("event", {.key = "once", .timeout = kTimeout});
    expect(written.first == 1 && written.count == count);
  }
  const Source group = news.consume({.since = Since::beginning(),
                                     .follower = "group",
                                     .kind = DIST_AGENT_TOPIC,
                                     .timeout = kTimeout},
                                    2);
  expect(group.next(kTimeout).text() == "event" && group.skipped() == 0);
}

// Only compiled: each call leaves out the arguments that have a default.
[[maybe_unused]] void use_defaults(const Agent& me, Writer& writer) {
  me.cancel("q", me.inspect("q", me.resubmit("q"))->id);
  me.submit_all_with("q", Texts{}, {});
  me.topic("t").consume({}).next().retry(kHour);
  expect(writer.put("key", "value") && writer.propose("entry") && !WriteOptions().to_c().key);
}

}  // namespace

int main(int argc, char** argv) {
  expect(argc == 2);
  const dist_embedded_log_t log = [](void* file, const char* text) {
    std::fprintf(static_cast<std::FILE*>(file), "%s\n", text);
  };
  dist_embedded_t* node = nullptr;
  expect(dist_embedded_start(argv[1], log, stderr, &node) == DIST_NET_SUCCESS);
  dist_net_options_t options{};
  options.config_file = argv[1];
  use_messages(options);
  use_writes(options);
  {
    const Agent me(
        "me", {.config_file = argv[1], .lease = kTimeout, .timeout = kTimeout, .is_lazy = false});
    use_delays_and_keys(me);
    use_attempts(me);
    use_groups(me);
  }
  dist_embedded_stop(node);
}
