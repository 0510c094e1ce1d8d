// Which requests a rule of /rights lets pass.
#include <gtest/gtest.h>

#include "consensus/agent/formats.h"
#include "consensus/agent/note_rights.h"
#include "consensus/replica/owners.h"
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
    EXPECT_TRUE(may(put("ringroad/followers/" + std::string(pattern) + " audit", ""))) << pattern;
  }
  for (const char* const pattern : {"prices.>", "prices", "*.gold", ">", "prices.gold.bid"}) {
    EXPECT_FALSE(may(put("ringroad/agents/follows/" + std::string(pattern) + " ann 7", "")))
        << pattern;
    EXPECT_FALSE(may(erase("ringroad/followers/" + std::string(pattern) + " audit"))) << pattern;
  }
  EXPECT_FALSE(may(erase_range("ringroad/followers/", "ringroad/followers0")));
  EXPECT_TRUE(may(read_stream("t/time", 1), "user:bob"));
  EXPECT_FALSE(may(read_stream("t/prices.gold", 1), "user:bob"));
}

TEST(Rights, AServiceHasCallersAndReplicas) {
  using EntryKind = ServiceEntry::Kind;
  const auto may_submit = [](std::string_view stream, EntryKind kind, std::string_view name = "") {
    std::vector<std::byte> entry;
    append_item(ServiceEntry{.kind = kind}, entry);
    entry.append_range(bytes_of(name));
    return may({.kind = Kind::kSubmit, .key = bytes_of(stream), .value = entry});
  };
  EXPECT_TRUE(may_submit("v/printer", EntryKind::kCommands));
  EXPECT_FALSE(may_submit("v/jobs.a", EntryKind::kCommands));
  EXPECT_TRUE(may_submit("v/printer", EntryKind::kOpen, "jobs.gate"));
  EXPECT_FALSE(may_submit("v/printer", EntryKind::kOpen, "other.gate"));
  EXPECT_FALSE(may_submit("v/printer", EntryKind::kSnapshot));
  EXPECT_TRUE(may_submit("v/jobs.a", EntryKind::kSnapshot));
  for (const Kind kind : {Kind::kReadStream, Kind::kReportReplica, Kind::kBeginSnapshot,
                          Kind::kStoreSnapshot, Kind::kRemoveStream, Kind::kPublishOutput}) {
    EXPECT_TRUE(may({.kind = kind, .key = bytes_of("v/jobs.a")}));
    EXPECT_FALSE(may({.kind = kind, .key = bytes_of("v/printer")}));
  }
  const auto may_publish = [](std::string_view topic, std::string_view sender) {
    std::vector<std::byte> events, outputs;
    agent::append_entry({.sender = bytes_of(sender)}, {}, {}, events);
    append_item(OutputItem{bytes_of(topic), events}, outputs);
    return may({.kind = Kind::kPublishOutput, .key = bytes_of("v/jobs.a"), .value = outputs});
  };
  EXPECT_TRUE(may_publish("t/news.a", "jobs.a"));
  EXPECT_FALSE(may_publish("t/prices.a", "jobs.a"));
  EXPECT_FALSE(may_publish("t/news.a", "printer"));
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

TEST(Rights, AWaiterLeavesTheQueueOfANameThatItMayNoLongerLead) {
  EXPECT_TRUE(may(put("ringroad/leaders/jobs.a ff jobs.b", "")));
  EXPECT_FALSE(may(put("ringroad/leaders/printer ff jobs.b", "")));
  EXPECT_TRUE(may(erase("ringroad/leaders/printer ff jobs.b")));
  EXPECT_FALSE(may(erase("ringroad/leaders/printer ff other")));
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

TEST(Rights, ASubmitterReadsAResultOnlyByItsIdAndChangesNoRule) {
  const Bytes results = bytes_of("e/printer");
  const Revision id{agent::kJobIdsFirst};
  EXPECT_TRUE(may({.kind = Kind::kReadJob, .key = results, .revision = id}));
  EXPECT_FALSE(may({.kind = Kind::kReadJob, .key = bytes_of("e/other"), .revision = id}));
  EXPECT_FALSE(may(read_stream("e/printer", 1)));
  Request pieces{.kind = Kind::kReadStream, .key = results, .revision = Revision{1}};
  EXPECT_FALSE(may(pieces));
  pieces.lease = LeaseId{id.value};
  EXPECT_TRUE(may(pieces));
  EXPECT_TRUE(may(read_stream("e/jobs.a", 1)));
  EXPECT_FALSE(may(publish("e/jobs.a", {entry_of("")})) || may(remove_stream("e/jobs.a")));
  EXPECT_TRUE(may({.kind = Kind::kAwaitEnds, .key = bytes_of("q/printer")}));
  EXPECT_FALSE(may({.kind = Kind::kAwaitEnds, .key = bytes_of("q/other")}));
  EXPECT_FALSE(may({.kind = Kind::kSetQueue, .key = bytes_of("q/printer")}) ||
               may({.kind = Kind::kDeleteLetter, .key = bytes_of("d/printer")}));
  EXPECT_FALSE(may({.kind = Kind::kListQueues}));
}

TEST(Rights, ChangesOfStreamsShowNoSecretNames) {
  const auto may_await = [](std::string_view key) {
    return may({.kind = Kind::kAwaitStreams, .key = bytes_of(key)});
  };
  EXPECT_TRUE(may_await("t/>") && may_await("q/printer"));
  EXPECT_FALSE(may_await("") || may_await("r/>") || may_await("s/>"));
}

TEST(Rights, ACancelWritesOnlyAFailureOfItsOwnJob) {
  const auto may_cancel = [](std::uint64_t id, bool is_failure) {
    const agent::Buffer result = agent::encode(
        agent::Entry{.id = id, .is_failure = is_failure, .sender = bytes_of("agent-1")});
    agent::Buffer value;
    append_item(Settlement{.position = 1, .results = bytes_of(kNoSubmitter), .result = result},
                value);
    return may({.kind = Kind::kCancel,
                .key = bytes_of("q/printer"),
                .value = value,
                .revision = Revision{agent::kJobIdsFirst}});
  };
  EXPECT_TRUE(may_cancel(agent::kJobIdsFirst, true));
  EXPECT_FALSE(may_cancel(agent::kJobIdsFirst, false) || may_cancel(agent::kJobIdsFirst + 1, true));
}

TEST(Rights, OnlyAWorkerOfTheQueueBuriesAJobAndSignsItsResult) {
  const auto may_bury = [](std::string_view queue, std::string_view sender) {
    const agent::Buffer entry = agent::encode(agent::Entry{.sender = bytes_of(sender)});
    agent::Buffer value;
    append_item(Burial{{1, 1, Verdict::kDead, bytes_of(kNoSubmitter), entry}, {entry}}, value);
    return may({.kind = Kind::kBuryJob, .key = bytes_of(queue), .value = value});
  };
  EXPECT_TRUE(may_bury("q/jobs.a", "jobs.a"));
  EXPECT_FALSE(may_bury("q/jobs.a", "printer"));
  EXPECT_FALSE(may_bury("q/printer", "jobs.a"));
}

TEST(Rights, ASubmitterDeletesNoDeadLetterByAKeyOfResubmission) {
  for (const std::string_view key : {"ringroad.dead.7.1", "other"}) {
    agent::Buffer value;
    append_item(PostItem{bytes_of(entry_of("")), bytes_of(key), seconds(1)}, value);
    EXPECT_EQ(may({.kind = Kind::kPost, .key = bytes_of("q/printer"), .value = value}),
              key == "other");
  }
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

// Runs requests as a member does, on a node with these rules.
class Owners : public testing::Test {
 protected:
  using Ownership = consensus::Ownership;

  Owners() {
    driven_.apply(raise_level(kLevelJobs.value));
    driven_.apply(index_of("t/orders"));
    driven_.apply(index_of("q/work", {.keep = kQueue}));
    driven_.apply(declare("d/work"));
  }

  // An empty user is root.
  consensus::Actor actor(const std::string& user, const Request& request) const {
    const Permit permit{&rights_, rights_.grant_of({&user, 1})};
    return {consensus::scope_of(user.empty() ? nullptr : &permit, request), user};
  }
  Ownership check(const std::string& user, const Request& request) {
    return consensus::check_owner(state(), actor(user, request), request);
  }
  bool run(const std::string& user, const Request& request) {
    const Ownership ownership = check(user, request);
    if (ownership != Ownership::kAllowed && ownership != Ownership::kUnowned) return false;
    if (ownership == Ownership::kUnowned) {
      driven_.apply(
          consensus::claim_of(state(), actor(user, request), consensus::owner_key_of(request)));
    }
    return driven_.apply(request).status == Status::kOk;
  }
  // How many of the six requests about a follower or group are denied.
  std::ptrdiff_t denials(const std::string& user, std::string_view stream, std::string_view name) {
    const std::vector<OfStream> all = {{seek(stream, name, 1)},
                                       {seek(stream, name, 9, 1)},
                                       group_of(stream, name),
                                       {about(Kind::kDeliver, stream, name)},
                                       {about(Kind::kAcknowledge, stream, name)},
                                       {about(Kind::kRemoveStream, stream, name)}};
    return std::ranges::count_if(
        all, [&](const OfStream& one) { return check(user, one) == Ownership::kDenied; });
  }
  static Request about(Kind kind, std::string_view stream, std::string_view name) {
    return {.kind = kind, .key = bytes_of(stream), .end = bytes_of(name)};
  }
  const State& state() { return driven_.machine().state(); }

  const std::string root_, ann_ = "user:ann", bob_ = "user:bob";
  const Rights rights_{{{"*", {"work"}, {}, {}, {"orders"}},
                        {"user:team", {"billing"}, {}, {}, {}},
                        {"user:shop", {}, {}, {"orders"}, {}},
                        {"user:gateway", {"ringroad-gateway.*"}, {}, {}, {}}}};
  Driven driven_;
};

TEST_F(Owners, OnlyItsOwnerChangesAFollowerOrGroup) {
  ASSERT_TRUE(run(ann_, seek("t/orders", "audit", 1)) &&
              run(ann_, group_of("t/orders", "billing")));
  ASSERT_TRUE(run(ann_, group_of("q/work", "g")) && run(ann_, seek("d/work", "g", 1)));
  for (const auto& [stream, name] : {std::pair{"t/orders", "audit"},
                                     {"t/orders", "billing"},
                                     {"q/work", "g"},
                                     {"d/work", "g"}}) {
    EXPECT_EQ(denials(bob_, stream, name), 6) << stream << name;
    EXPECT_EQ(denials(ann_, stream, name) + denials(root_, stream, name), 0) << stream << name;
  }
  ASSERT_TRUE(run(root_, seek("t/orders", "archive", 1)));
  EXPECT_EQ(denials(ann_, "t/orders", "archive"), 6);
}

TEST_F(Owners, LeavingAPatternRemovesNoGroupAndNoFollowerOfAnotherUser) {
  driven_.apply(raise_level(kLevelKnown.value));
  const auto subscribe = [&](std::string_view name) {
    Request request = seek("t/*", name, 1);
    request.flags |= kOfRange;
    return run(bob_, request);
  };
  ASSERT_TRUE(run(ann_, seek("t/orders", "audit", 1)) && subscribe("audit"));
  EXPECT_EQ(check(bob_, about(Kind::kRemoveStream, "t/*", "audit")), Ownership::kDenied);
  ASSERT_TRUE(run(ann_, group_of("t/orders", "billing")) && subscribe("billing"));
  EXPECT_TRUE(run(root_, about(Kind::kRemoveStream, "t/*", "billing")));
  EXPECT_EQ(state().streams.tables().groups.map().size(), 1U);
}

TEST_F(Owners, PublishingTheTopicOrServingTheNameLiftsTheCheck) {
  ASSERT_TRUE(run(ann_, seek("t/orders", "audit", 1)) &&
              run(ann_, group_of("t/orders", "billing")));
  EXPECT_EQ(denials("user:team", "t/orders", "billing"), 0);
  EXPECT_EQ(denials("user:team", "t/orders", "audit"), 6);
  EXPECT_EQ(denials("user:shop", "t/orders", "audit"), 0);
}

TEST_F(Owners, AGroupOfTheGatewayNeedsTheGatewaysRight) {
  ASSERT_TRUE(run(ann_, seek("t/orders", "billing", 1)));
  for (const std::string_view stream : {"t/orders", "q/work"}) {
    const std::string record = "nats/consumers/" + std::string(stream);
    ASSERT_TRUE(run(root_, group_of(stream, "billing", {.record = {bytes_of(record)}})));
    // All but the two seeks, which move only a plain follower.
    for (const char* const user : {"user:ann", "user:team", "user:shop"}) {
      EXPECT_EQ(denials(user, stream, "billing"), 4) << user;
    }
    EXPECT_EQ(denials("user:gateway", stream, "billing"), 0);
  }
}

TEST_F(Owners, AFollowerFromBeforeTheRulesBelongsToItsFirstReader) {
  driven_.apply(seek("t/orders", "old", 1));
  EXPECT_EQ(check(bob_, about(Kind::kRemoveStream, "t/orders", "old")), Ownership::kDenied);
  EXPECT_TRUE(
      run(ann_, seek("t/orders", "old", 1, state().streams.find(bytes_of("t/orders"))->id.value)));
  EXPECT_EQ(denials(bob_, "t/orders", "old"), 6);
}

TEST_F(Owners, OfTwoUsersWhoCreateAFollowerAtOnceTheFirstClaimWins) {
  const Request create = seek("t/orders", "a", 1);
  driven_.apply(consensus::claim_of(state(), actor(ann_, create), consensus::owner_key_of(create)));
  EXPECT_EQ(check(bob_, create), Ownership::kClaimed);
  EXPECT_EQ(check(root_, create), Ownership::kClaimed);
  EXPECT_TRUE(run(ann_, create));
  EXPECT_EQ(denials(bob_, "t/orders", "a"), 6);
}

TEST_F(Owners, ARemovedFollowerFreesItsNameAndItsKey) {
  const Request removal = about(Kind::kRemoveStream, "t/orders", "a");
  ASSERT_TRUE(run(ann_, seek("t/orders", "a", 1)) && run(ann_, removal));
  EXPECT_EQ(check(ann_, removal), Ownership::kAbsent);
  driven_.apply(erase(consensus::owner_key_of(removal)));  // as the sweep does
  EXPECT_TRUE(run(bob_, seek("t/orders", "a", 1)));
  EXPECT_EQ(denials(ann_, "t/orders", "a"), 6);

  for (std::size_t i = 0; i < consensus::OwnerSweep::kKeysPerStep; ++i) {
    ASSERT_TRUE(run(ann_, seek("d/work", std::to_string(i), 1)));
  }
  ASSERT_TRUE(run(bob_, removal));
  consensus::OwnerSweep sweep;
  EXPECT_TRUE(sweep.step(state()).empty());
  const auto orphans = sweep.step(state());
  ASSERT_EQ(orphans.size(), 1);
  EXPECT_EQ(orphans[0].key, "ringroad/owners/followers/t/orders a");
  EXPECT_TRUE(sweep.step(state(), false).empty());
  sweep.contest(orphans[0].key);
  EXPECT_EQ(sweep.step(state(), false).size(), 1) << "any member frees a name that is waited for";
  driven_.apply(remove_stream("d/work"));
  EXPECT_TRUE(consensus::OwnerSweep().step(state()).empty()) << "they may have just been claimed";
  EXPECT_EQ(sweep.step(state()).size(), consensus::OwnerSweep::kKeysPerStep);
}

TEST(Rights, NoRestrictedUserWritesAnOwnerKey) {
  const std::string key = consensus::owner_key_of("t/time", "g");
  EXPECT_FALSE(may(put(key, "user:ann")) || may(erase(key)) || may(put_if_absent(key, "")));
  EXPECT_FALSE(may(erase_range("ringroad/m", "ringroad/p")));
}

TEST(Rights, NoRestrictedUserMovesTheRevision) { EXPECT_FALSE(may({.kind = Kind::kJumpRevision})); }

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
