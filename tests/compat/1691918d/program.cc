// A C++ program for the headers of 0.5.0. It hosts its node, and uses each public function. It must
// compile and pass unchanged with every later release. Its argument is the configuration of node 1,
// the only member of an empty cluster.
#include <dist_embedded.h>

#include <cstdio>
#include <cstdlib>
#include <ringroad.hpp>
#include <ringroad_jobs.hpp>
#include <ringroad_writes.hpp>

namespace {

using namespace ringroad;
using Texts = std::vector<std::string>;
constexpr Duration kTimeout = 6 * kDefaultTimeout, kHour = std::chrono::hours(1);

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

void use_topics(const Agent& me) {
  const Keep keep{.bytes_max = 1 << 20,
                  .age_max = std::chrono::hours(1),
                  .when_full = DIST_AGENT_REFUSE,
                  .copies = 1};
  const Topic news = me.topic("news", keep, kTimeout);
  expect(news.publish("one", kTimeout) == 1);
  const Written written = me.topic("news").publish_all(Texts{"two", "three"}, kTimeout);
  expect(written.first == 2 && written.count == 2);
  try {
    news.publish_if_last(2, std::vector<std::byte>(4), kTimeout);
    expect(false);
  } catch (const Error& error) {
    const std::runtime_error& base = error;
    expect(error.code() == DIST_AGENT_NOT_LAST && error.last() == 3);
    expect(error.written().count == 0 && *base.what() != '\0');
  }
  for (const Since since : {Since::beginning(), Since::position(1), Since::time(Time()),
                            Since{.from = DIST_AGENT_FROM_POSITION, .at = 1}}) {
    const Source events = news.follow({.since = since});
    const Message first = events.next(kTimeout);
    expect(first.kind() == DIST_AGENT_EVENT && first.text() == "one" && first.size() == 3);
    expect(first.bytes().data() == first.data() && first.handle()->size == 3);
    expect(first.name() == "news" && first.sender() == "me" && first.time() > Time());
    expect(first.position() == 1 && first.missed() == 0);
    expect(news.follow({.since = Since::position(2, first.history())}).next().text() == "two");
  }
  Source later = news.follow(FollowOptions{
      .since = Since::now(), .follower = "reader", .kind = DIST_AGENT_TOPIC, .timeout = kTimeout});
  expect(!later.poll() && later.handle() != nullptr);
  later.close();
  const StreamInfo info = me.streams(DIST_AGENT_TOPIC, kTimeout).at(0);
  expect(info.name == "news" && info.keep.age_max == keep.age_max && info.bytes > 0);
  expect(info.first == 1 && info.last == 3 && info.waiting == 0 && info.in_work == 0);
  expect(info.oldest_age < kForever && info.followers == 1 && info.slowest == "reader");
  me.remove_follower(DIST_AGENT_TOPIC, "news", "reader", kTimeout);
  me.remove(DIST_AGENT_TOPIC, "news", kTimeout);
}

void use_services(const Agent& me) {
  const auto echo = [](const Message& request) {
    if (request.kind() == DIST_AGENT_CALL) request.reply_part("re: ");
    return std::string(request.text());
  };
  const Server server =
      me.serve("echo", echo, ServeOptions{.workers = 2, .window = 4, .timeout = kTimeout});
  expect(me.presence("echo", kTimeout).next(kTimeout).node() == 1);
  const AgentInfo info = me.agents(kTimeout).at(0);
  expect(info.name == "me" && info.node == 1 && info.services == Texts{"echo"});
  expect(me.call("echo", "x", kTimeout).text() == "re: x");
  Texts parts;
  for (const Message& part : me.begin_call("echo", "y", kTimeout)) parts.emplace_back(part.text());
  expect(parts == Texts{"re: ", "y"});
  Texts results(2);
  const auto on_done = [&](const Done& done) {
    expect(done.ok() && done.error().empty() && done.attempts() == done.message.attempt());
    results.at(done.index) = done.result();
  };
  me.map("echo", parts, on_done, MapOptions{.window = 1, .deadline = kTimeout});
  expect(results == parts);
}

void use_queues(const Agent& me) {
  me.declare(DIST_AGENT_QUEUE, "jobs", {.attempts_max = 1, .patience = kTimeout}, kTimeout);
  const Source results = me.results(kTimeout), kept = me.kept_results();
  const Source jobs = me.take("jobs", 1, kTimeout);
  const std::uint64_t id = me.submit("jobs", "good", &results, kTimeout);
  const Message job = jobs.next(kTimeout);
  job.extend();
  job.finish("done");
  expect(results.next(kTimeout).id() == id);
  me.submit_all("jobs", Texts{"bad"}, &kept, kTimeout);
  jobs.next(kTimeout).fail("refused");
  expect(kept.next(kTimeout).kind() == DIST_AGENT_FAILURE);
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
  const Source jobs = me.take("attempts", 1, kTimeout);
  const std::uint64_t id = me.submit("attempts", "job", nullptr, kTimeout);
  jobs.next(kTimeout).pass();
  jobs.next(kTimeout).retry(Duration(1), "busy");
  {
    const Message job = jobs.next(kTimeout);
    expect(job.id() == id && job.attempt() == 2 && job.last_error() == "busy" && !job.revoked());
    job.reject("refused");
  }
  while (me.inspect("attempts", id, kTimeout).value().state_name != "dead") {
  }
  expect(me.resubmit("attempts", DIST_AGENT_QUEUE, kTimeout) == 1);
  expect(jobs.next(kTimeout).attempt() == 1);
  const Server server = me.serve("idle", [](const Message&) {}, {.timeout = kTimeout});
  server.stop(kTimeout);
  server.wait();
  expect(!server.has_abandoned());
}

void use_groups(const Agent& me) {
  const Topic orders = me.topic("orders", {.copies = DIST_AGENT_ALL_COPIES}, kTimeout);
  for (const std::uint64_t count : {1, 0}) {
    const Written written = orders.publish_with("event", {.key = "once", .timeout = kTimeout});
    expect(written.first == 1 && written.count == count);
  }
  const Source group = orders.consume({.since = Since::beginning(),
                                       .follower = "group",
                                       .kind = DIST_AGENT_TOPIC,
                                       .timeout = kTimeout},
                                      2);
  expect(group.next(kTimeout).text() == "event" && group.skipped() == 0);
}

void use_results_and_settings(const Agent& me) {
  const Queue steps(me, "steps", kTimeout);
  steps.configure({.rate = 100, .backoff = kHour, .backoff_max = kHour, .keep_results = kHour});
  steps.pause();
  const std::uint64_t id = me.submit_all("steps", Texts{"good", "bad"}, nullptr, kTimeout).first;
  const std::vector<StreamInfo> queues = me.streams(DIST_AGENT_QUEUE, kTimeout);
  const StreamInfo& info = *std::ranges::find(queues, "steps", &StreamInfo::name);
  expect(info.waiting == 2 && info.delayed == 0 && info.deleted == 0);
  expect(info.queue.is_paused && info.queue.rate == 100 && info.queue.backoff == kHour);
  expect(info.queue.backoff_max == kHour && info.queue.keep_results == kHour);
  const JobInfo first = steps.jobs({.limit = 1}).at(0);
  expect(first.id == id && steps.jobs({.after = first.position}).at(0).id == id + 1);
  expect(!steps.result(id));

  const Source jobs = me.take("steps", 1, kTimeout), watcher = job_watcher(me);
  steps.watch(id + 1, watcher);
  steps.resume();
  jobs.next(kTimeout).finish("done");
  const Message result = steps.result(id, kTimeout).value();
  expect(result.state() == DIST_AGENT_JOB_DONE && result.text() == "done");
  jobs.next(kTimeout).postpone(Duration(1), "later");
  {
    const Message job = jobs.next(kTimeout);
    expect(job.id() == id + 1 && job.attempt() == 1);
    job.reject("refused");
  }
  expect(watcher.next(kTimeout).state() == DIST_AGENT_JOB_DEAD);
  expect(steps.jobs({.kind = DIST_AGENT_DEAD_LETTERS}).at(0).last_error == "refused");
  expect(!steps.resubmit(id) && steps.delete_dead_letter(id + 1));
}

void use_leaders(const Agent& me) {
  const Term term = me.lead("role", kTimeout);
  term.put("key", "value", kTimeout);
  expect(!term.lost() && term.number() > 0);
}

// Ends with the agent interrupted.
void use_inbox(const Agent& me) {
  me.send("me", "first", kTimeout);
  me.inbox(1).next(kTimeout).finish();
  me.send("me", "second", kTimeout);
  me.serve_inbox([&](const Message&) { me.interrupt(); }, {}).wait();
}

// Only compiled: each call leaves out the arguments that have a default.
[[maybe_unused]] void use_defaults(Writer& writer) {
  const Agent me;
  const Topic topic = me.topic("t", {});
  topic.publish_if_last(topic.publish(Data()), "x");
  topic.publish_all(Texts{});
  for (const Source& source : {topic.follow(), me.take("q"), me.inbox(), me.begin_call("s"),
                               me.results(), me.presence()}) {
    source.next();
  }
  me.serve("s", [](const Message&) {}).wait();
  me.serve_inbox([](const Message&) {}).wait();
  me.send("a", me.call("s").text());
  me.submit("q", "x");
  me.submit_all("q", Texts{});
  me.map("q", Texts{}, [](const Done&) {});
  me.declare(DIST_AGENT_QUEUE, "q");
  me.remove(DIST_AGENT_QUEUE, me.streams(DIST_AGENT_QUEUE).at(0).name);
  me.remove_follower(DIST_AGENT_TOPIC, "t", me.agents().at(0).name);
  me.lead("role").put("key", "value");
  me.cancel("q", me.inspect("q", me.resubmit("q"))->id);
  me.submit_all_with("q", Texts{}, {});
  me.topic("t").consume({}).next().retry(kHour);
  expect(writer.put("key", "value") && writer.propose("entry") && !WriteOptions().to_c().key);
  me.serve("s", [](const Message& job) { job.postpone(kHour); }).stop();
  expect(Queue(me, "q").jobs().empty() && QueueChanges().empty());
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
    const Agent me("me", AgentOptions{.node = 1,
                                      .socket = "",
                                      .config_file = argv[1],
                                      .is_tool = false,
                                      .lease = kTimeout,
                                      .timeout = kTimeout,
                                      .is_lazy = false});
    expect(me.name() == "me" && me.data_bytes_max() >= 16 << 20 && me.handle() != nullptr);
    use_topics(me);
    use_services(me);
    use_queues(me);
    use_delays_and_keys(me);
    use_attempts(me);
    use_groups(me);
    use_results_and_settings(me);
    use_leaders(me);
    use_inbox(me);
  }
  dist_embedded_stop(node);
}
