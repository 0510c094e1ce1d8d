// Uses the part of dist_agent.h that never waits, with agents on the two nodes that it is given.
// Says "posting" when it is in the middle of many posts, and goes on with them until its input
// ends.
#include <poll.h>

#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <string_view>

#include "dataplane/client/dist_agent.h"

namespace {

constexpr std::int64_t kLongMs = 60'000;

#define EXPECT(holds) expect(holds, #holds, __LINE__)
void expect(bool holds, const char* text, int line) {
  if (holds) return;
  std::fprintf(stderr, "line %d: %s; the last error: %s\n", line, text, dist_agent_last_error());
  std::_Exit(1);
}
#define OK(call) EXPECT((call) == DIST_AGENT_OK)

dist_agent_bytes_t bytes_of(std::string_view text) { return {text.data(), text.size()}; }

struct Got : dist_agent_message_t {
  std::string topic, head, body;
};

Got next(dist_agent_source_t* source) {
  const dist_agent_message_t* message = nullptr;
  OK(dist_agent_next(source, kLongMs, &message));
  Got got{*message, message->name,
          std::string(static_cast<const char*>(message->headers.data), message->headers.size),
          std::string(static_cast<const char*>(message->data), message->size)};
  dist_agent_release(message);
  return got;
}

dist_agent_t* open_agent(const char* name, raft_node_id_t node) {
  dist_net_options_t where{};
  where.node_id = node;
  dist_agent_t* agent = nullptr;
  OK(dist_agent_open(name, &where, 30'000, kLongMs, &agent));
  return agent;
}

dist_agent_post_t post_of(const char* topic, std::string_view data, std::uint32_t flags = 0) {
  return {DIST_AGENT_TOPIC, flags, topic, nullptr, bytes_of("A: b\r\n"), bytes_of(data), 0, 7};
}

std::string large_text() {
  std::string text;
  while (text.size() < 3'000'000) text += std::to_string(text.size());
  return text;
}

void live_posts_reach_listeners(dist_agent_t* ann, dist_agent_t* ben) {
  dist_agent_source_t *own = nullptr, *listener = nullptr;
  OK(dist_agent_listen(ann, &own));
  OK(dist_agent_listen(ben, &listener));
  static std::atomic<int> calls = 0;
  dist_agent_notify(listener, [](void*) { ++calls; }, nullptr);
  OK(dist_agent_want(own, "live.>", true));
  for (const char* pattern : {"live.*", "live.a"}) OK(dist_agent_want(listener, pattern, true));
  while (dist_agent_audience(ann, "live.b") != DIST_AGENT_FOLLOWED) ::poll(nullptr, 0, 1);
  EXPECT(dist_agent_audience(ann, "ben") == DIST_AGENT_SERVED);
  EXPECT(dist_agent_audience(ann, "live.b.c") == 0);
  const std::string large = large_text();
  dist_agent_post_t posts[] = {
      post_of("live.a", "1", DIST_AGENT_LIVE), post_of("other", "2", DIST_AGENT_LIVE),
      post_of("reply", "3", DIST_AGENT_LIVE), post_of("live.b", large, DIST_AGENT_LIVE),
      post_of("bad name", "", DIST_AGENT_LIVE)};
  posts[2].to = "ben";
  std::size_t taken = 0;
  EXPECT(dist_agent_post(ann, posts, 5, nullptr, &taken) == DIST_AGENT_INVALID_ARGUMENT &&
         taken == 4);
  const Got first = next(listener);
  EXPECT(first.topic == "live.a" && first.head == "A: b\r\n" && first.body == "1" && calls > 0);
  EXPECT(next(listener).topic == "reply");
  EXPECT(next(listener).body == large);
  const dist_agent_message_t* none = nullptr;
  EXPECT(dist_agent_next(own, 0, &none) == DIST_AGENT_TIMEOUT);
  const dist_agent_bytes_t tick = bytes_of("tick");
  for (int i = 0; i < 5000; ++i) OK(dist_agent_publish(ann, "live.a", &tick, 1, kLongMs, nullptr));
  for (int i = 0; i < 5000; ++i) EXPECT(next(listener).missed == 0);  // also the last of a loop
  dist_agent_source_close(listener);
  while (dist_agent_audience(ann, "live.a") != 0) ::poll(nullptr, 0, 1);
  dist_agent_source_close(own);
}

void receipts_tell_how_each_post_ended(dist_agent_t* ann, dist_agent_source_t* receipts) {
  dist_agent_keep_t keep{};
  keep.bytes_max = 200;
  keep.when_full = DIST_AGENT_REFUSE;
  OK(dist_agent_declare(ann, DIST_AGENT_TOPIC, "small", &keep, kLongMs));
  const std::string long_one(150, '.');
  dist_agent_post_t posts[] = {post_of("small", "a", DIST_AGENT_IF_LAST),
                               post_of("small", "b", DIST_AGENT_IF_LAST), post_of("small", "c"),
                               post_of("small", long_one)};
  OK(dist_agent_post(ann, posts, 4, receipts, nullptr));
  for (const auto& [error, position] : {std::pair{DIST_AGENT_OK, 1U},
                                        {DIST_AGENT_NOT_LAST, 1U},
                                        {DIST_AGENT_OK, 2U},
                                        {DIST_AGENT_FULL, 0U}}) {
    const Got receipt = next(receipts);
    EXPECT(receipt.error == error && receipt.position == position && receipt.id == 7);
  }
  const dist_agent_post_t lost = post_of("undeclared", "");
  OK(dist_agent_post(ann, &lost, 1, receipts, nullptr));
  EXPECT(next(receipts).error == DIST_AGENT_NOT_FOUND);
  std::uint64_t last = 0;
  const auto note = [](void* to, const dist_agent_stream_info_t* info) {
    *static_cast<std::uint64_t*>(to) = info->last;
  };
  OK(dist_agent_describe(ann, DIST_AGENT_TOPIC, "small", kLongMs, note, &last));
  EXPECT(last == 2);
  EXPECT(dist_agent_describe(ann, DIST_AGENT_TOPIC, "sm", kLongMs, note, &last) ==
         DIST_AGENT_NOT_FOUND);
}

void posts_keep_their_order(dist_agent_t* ann, dist_agent_t* ben, dist_agent_source_t* receipts) {
  dist_agent_keep_t keep{};
  keep.bytes_max = std::uint64_t{1} << 40;
  OK(dist_agent_declare(ann, DIST_AGENT_TOPIC, "many", &keep, kLongMs));
  const std::string large = large_text();
  const auto text_of = [&](std::uint64_t number) {
    return std::to_string(number) + (number == 1500 ? large : std::string(number % 700, '.'));
  };
  std::uint64_t posted = 0, kept = 0;
  for (bool goes_on = true; goes_on || kept < posted;) {
    for (; goes_on && posted < kept + 2000; ++posted) {
      const std::string text = text_of(posted + 1);
      dist_agent_post_t post = post_of("many", text);
      post.token = posted + 1;
      OK(dist_agent_post(ann, &post, 1, receipts, nullptr));
    }
    const Got receipt = next(receipts);
    ++kept;
    EXPECT(receipt.error == DIST_AGENT_OK && receipt.id == kept && receipt.position == kept);
    if (kept == 3000) std::puts("posting"), std::fflush(stdout);
    pollfd input{0, POLLIN, 0};
    goes_on = goes_on && (kept % 100 != 0 || ::poll(&input, 1, 1) == 0);
  }
  const dist_agent_follow_t how{DIST_AGENT_TOPIC, DIST_AGENT_FROM_BEGINNING, 0, nullptr};
  dist_agent_source_t* events = nullptr;
  OK(dist_agent_follow(ben, "many", &how, kLongMs, &events));
  for (std::uint64_t number = 1; number <= kept; ++number) {
    const Got event = next(events);
    EXPECT(event.missed == 0 && event.head == "A: b\r\n" && event.body == text_of(number));
  }
  dist_agent_source_close(events);
}

}  // namespace

int main(int argc, char** argv) {
  EXPECT(argc == 3);
  dist_agent_t* const ann = open_agent("ann", static_cast<raft_node_id_t>(std::stoul(argv[1])));
  dist_agent_t* const ben = open_agent("ben", static_cast<raft_node_id_t>(std::stoul(argv[2])));
  dist_agent_source_t* receipts = nullptr;
  OK(dist_agent_receipts(ann, kLongMs, &receipts));
  live_posts_reach_listeners(ann, ben);
  receipts_tell_how_each_post_ended(ann, receipts);
  posts_keep_their_order(ann, ben, receipts);
  dist_agent_source_close(receipts);
  dist_agent_close(ann);
  dist_agent_close(ben);
}
