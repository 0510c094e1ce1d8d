// A program written for ringroad.hpp of b5550bf2. It uses each public function and member, and must
// compile and pass unchanged with every later release. It needs node 1 of an empty cluster.
#include <cstdio>
#include <cstdlib>
#include <ringroad.hpp>

namespace {

using namespace ringroad;
using Texts = std::vector<std::string>;
constexpr Duration kTimeout = 6 * kDefaultTimeout;

void expect(bool holds, int line = __builtin_LINE()) {
  if (holds) return;
  std::fprintf(stderr, "program.cc:%d: the expectation failed\n", line);
  std::_Exit(1);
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

// Ends with the agent interrupted.
void use_inbox(const Agent& me) {
  me.send("me", "first", kTimeout);
  me.inbox(1).next(kTimeout).finish();
  me.send("me", "second", kTimeout);
  me.serve_inbox([&](const Message&) { me.interrupt(); }, {}).wait();
}

// Only compiled: each call leaves out the arguments that have a default.
[[maybe_unused]] void use_defaults() {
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
}

}  // namespace

int main() {
  const Agent me("me", AgentOptions{.node = 1,
                                    .socket = "",
                                    .config_file = "",
                                    .is_tool = false,
                                    .lease = kTimeout,
                                    .timeout = kTimeout});
  expect(me.name() == "me" && me.data_bytes_max() >= 16 << 20 && me.handle() != nullptr);
  use_topics(me);
  use_services(me);
  use_queues(me);
  const Term term = me.lead("role", kTimeout);
  term.put("key", "value", kTimeout);
  expect(!term.lost() && term.number() > 0);
  use_inbox(me);
}
