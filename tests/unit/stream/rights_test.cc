// Which requests a rule of /rights lets pass.
#include <gtest/gtest.h>

#include "consensus/agent/formats.h"
#include "consensus/agent/note_rights.h"
#include "consensus/replica/needed_right.h"
#include "tests/unit/stream/index_commands.h"

namespace ringroad::machine {
namespace {

const Rights kRights{
    {{"user:ann", {"jobs.*"}, {"printer"}, {"news.>", "$KV.notes.>"}, {"prices.*", "$KV.notes.>"}},
     {"*", {}, {}, {}, {"time"}}}};

bool may(const Request& request, const std::string& who = "user:ann") {
  return consensus::is_allowed(kRights, kRights.grant_of({&who, 1}), request);
}

TEST(Rights, APatternNeedsARuleForAllThatItMatches) {
  for (const char* const pattern : {"prices.gold", "prices.*", "time"}) {
    EXPECT_TRUE(may(put("ringroad/agents/follows/" + std::string(pattern) + " ann 7", "")))
        << pattern;
  }
  for (const char* const pattern : {"prices.>", "prices", "*.gold", ">", "prices.gold.bid"}) {
    EXPECT_FALSE(may(put("ringroad/agents/follows/" + std::string(pattern) + " ann 7", "")))
        << pattern;
  }
  EXPECT_TRUE(may(read_stream("t/time", 1), "user:bob"));
  EXPECT_FALSE(may(read_stream("t/prices.gold", 1), "user:bob"));
}

TEST(Rights, NamesServicesAndLeadersNeedTheRightToServe) {
  for (const std::string under : {"agents/name/", "agents/serves/", "leaders/"}) {
    EXPECT_TRUE(may(put_if_absent("ringroad/" + under + "jobs.a", ""))) << under;
    EXPECT_FALSE(may(put_if_absent("ringroad/" + under + "printer", ""))) << under;
    EXPECT_FALSE(may(erase("ringroad/" + under + "printer"))) << under;
  }
  EXPECT_TRUE(may(put("ringroad/agents/name/agent-12", ""), "user:bob"));
  EXPECT_TRUE(may(put("color", "blue"), "user:bob"));
  EXPECT_TRUE(may(erase_range("a", "b")));
  EXPECT_FALSE(may(erase_range("a", "")));
  EXPECT_FALSE(may(erase_range("ringroad/agents/name/a", "ringroad/agents/name/b")));
}

TEST(Rights, EachUseOfAStreamNeedsItsOwn) {
  const std::vector<std::string> entry = {entry_of("")};
  EXPECT_TRUE(may(publish("t/news.a", entry)) && may(declare("t/news.a")));
  EXPECT_FALSE(may(read_stream("t/news.a", 1)));
  EXPECT_TRUE(may(read_stream("t/news.a", kKeptBytesMax))) << "a look whether it is kept";
  EXPECT_FALSE(may(publish("t/prices.gold", entry)) || may(remove_stream("t/prices.gold")));
  EXPECT_TRUE(may(publish("q/printer", entry)) && may(publish("i/printer", entry)));
  EXPECT_FALSE(may(take("q/printer", 1)) || may(read_stream("d/printer", 1)));
  EXPECT_FALSE(may(declare("q/printer", kQueue)) || may(remove_stream("q/printer")));
  EXPECT_TRUE(may(take("q/jobs.a", 1)) && may(publish("d/jobs.a", entry)));
  EXPECT_FALSE(may(publish("q/jobs.a", entry)));
  EXPECT_TRUE(may(declare("k/jobs.a")) && may(read_stream("k/jobs.a", 1)));
  EXPECT_FALSE(may(read_stream("k/printer", 1)) || may(remove_stream("k/printer")));
  EXPECT_FALSE(may(append("x")) || may(read_log(1)));
}

TEST(Rights, AStreamThatIsMadeOnTheWayHasTheUsualLimits) {
  const auto may_make = [](std::string_view name, const Keep& keep) {
    OfStream made = declare(name, keep);
    made.request.flags = kIfAbsent;
    return may(made);
  };
  EXPECT_TRUE(may_make("q/printer", {.is_queue = true, .when_full = WhenFull::kWait}));
  EXPECT_FALSE(may_make("q/printer", {}));
  EXPECT_TRUE(may_make("r/1", {.is_temporary = true, .age_max = seconds(3600)}));
  EXPECT_FALSE(may_make("r/1", {}) || may_make("s/1", {}));
  EXPECT_FALSE(may(read_stream("i/agent-12", 1)));
}

TEST(Rights, NoDetourLeadsToAnotherStream) {
  const auto with_result = [](std::string_view stream) {
    return may(settle("q/jobs.a", 1, 1,
                      {1, 1, Verdict::kDone, bytes_of(stream), bytes_of("a long result")}));
  };
  EXPECT_TRUE(with_result("r/7") && with_result("k/printer"));
  EXPECT_FALSE(with_result("t/prices.gold"));
  EXPECT_FALSE(may(read_stream("p/00000000000000050000000000000001", 1)));
  Request from_start = read_stream("t/news.a", kKeptBytesMax);
  from_start.after = 1;
  EXPECT_FALSE(may(from_start));
  EXPECT_FALSE(may({.kind = Kind::kListStreams}));
  EXPECT_FALSE(may({.kind = Kind::kBackUp}) || may({.kind = Kind::kListLosses}) ||
               may(accept_losses("t/news.a")));
  for (const std::string_view name : {"t/news.a", "t/prices.gold", "q/printer", "r/1", "s/1"}) {
    EXPECT_EQ(may(configure(name, {}, kSetsBytes)), name == "t/news.a") << name;
  }
  EXPECT_TRUE(may({.kind = Kind::kListStreams, .key = bytes_of("q/"), .end = bytes_of("q0")}));
}

TEST(Rights, AnEntryHasASenderThatTheUserMayBe) {
  for (const std::string_view sender : {"jobs.a", "agent-7", "printer"}) {
    const std::string entry = text_of(agent::encode(agent::Entry{.sender = bytes_of(sender)}));
    EXPECT_EQ(may(publish("q/printer", {entry_of(""), entry})), sender != "printer");
    EXPECT_EQ(
        may(settle("q/jobs.a", 1, 1, {1, 1, Verdict::kDone, bytes_of("r/7"), bytes_of(entry)})),
        sender != "printer");
    EXPECT_TRUE(may(publish("d/jobs.a", {entry})));
  }
}

TEST(Rights, ASubmitterReachesAJobOnlyByItsId) {
  for (const Kind kind : {Kind::kReadJob, Kind::kListJobs, Kind::kCancel}) {
    for (const std::uint64_t id : {std::uint64_t{0}, std::uint64_t{1}, agent::kJobIdsFirst}) {
      EXPECT_EQ(may({.kind = kind, .key = bytes_of("q/printer"), .revision = Revision{id}}),
                id > 1);
      EXPECT_FALSE(may({.kind = kind, .key = bytes_of("q/other"), .revision = Revision{id}}));
    }
  }
  EXPECT_FALSE(
      may({.kind = Kind::kClaim, .key = bytes_of("q/printer"), .revision = Revision{~0ULL}}));
  EXPECT_FALSE(may({.kind = Kind::kPurge, .key = bytes_of("d/printer")}));
}

TEST(Rights, TheKeysOfTheGatewayNeedThoseOfItsClients) {
  EXPECT_TRUE(may(put("nats/kv/notes/color", "")) && may(put("natsume", "")));
  EXPECT_FALSE(may(put("nats/kv/other/color", "")) || may(erase("nats/consumers/a/b")));
  EXPECT_FALSE(may(put("nats/streams/KV_notes", "")) || may(erase_range("m", "o")));
  const auto may_list = [](std::string_view from, std::string_view end) {
    return may({.kind = Kind::kRange, .key = bytes_of(from), .end = bytes_of(end)});
  };
  EXPECT_TRUE(may(get("nats/kv/notes/color")) && may_list("nats/kv/notes/", "nats/kv/notes0") &&
              may_list("a", "b"));
  EXPECT_FALSE(may(get("nats/kv/other/color")) || may_list("nats/kv/notes/", "nats/kv/p") ||
               may_list("", ""));
  EXPECT_FALSE(may({.kind = Kind::kReadAll}));
}

TEST(Rights, AGroupNeedsTheRightToReadAndOnlyGatewaysWriteRecords) {
  EXPECT_TRUE(may(group_of("t/time", "g")) && may(group_of("q/jobs.a", "g")));
  EXPECT_FALSE(may(group_of("t/news.a", "g")) || may(group_of("q/printer", "g")));
  EXPECT_FALSE(may(group_of("t/time", "g", {.record = {bytes_of("nats/streams/S")}})));
  EXPECT_FALSE(may(index_of("t/news.a")) || may({.kind = Kind::kErase, .key = bytes_of("t/time")}));
  EXPECT_FALSE(may({.kind = Kind::kFindEntry, .key = bytes_of("t/news.a")}));
  const std::string result = entry_of("forged");
  EXPECT_FALSE(
      may(with_item({.kind = Kind::kAcknowledge, .key = bytes_of("q/jobs.a")},
                    Settlement{1, 1, Verdict::kDone, bytes_of("t/time"), bytes_of(result)})));
}

TEST(Rights, ANoteInPiecesHidesNoFurtherEvent) {
  const auto may_send = [](const std::vector<std::string_view>& topics, std::size_t piece_bytes) {
    agent::Buffer events;
    const std::string data(1000, 'x');
    for (const auto topic : topics)
      append_item(agent::LiveEvent{1, bytes_of(topic), {}, bytes_of(data)}, events);
    const Bytes name = bytes_of("jobs.a");
    const auto whole = agent::encode(
        {.type = agent::Note::Type::kEvents, .name = name, .sender = name, .data = events});
    const auto piece = agent::encode({.type = agent::Note::Type::kPiece,
                                      .number = whole.size(),
                                      .name = name,
                                      .sender = name,
                                      .data = Bytes(whole).first(piece_bytes)});
    return agent::check_note({&kRights, 1}, piece_bytes == 0 ? whole : piece).is_allowed;
  };
  EXPECT_TRUE(may_send({"news.a", "news.b"}, 0) && may_send({"news.a"}, 500));
  for (std::size_t bytes = 0; bytes < 2000; ++bytes)
    ASSERT_FALSE(may_send({"news.a", "secret"}, bytes)) << bytes;
}

}  // namespace
}  // namespace ringroad::machine
