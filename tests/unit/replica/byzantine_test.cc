// The replica in the Byzantine mode: its promises to programs, its log, snapshots and members.
#include <gtest/gtest.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "consensus/log/segment_pool.h"
#include "tests/sanitized.h"
#include "tests/unit/replica/replica_cluster.h"

namespace ringroad::consensus {
namespace {

using Mode = ReplicaCluster::Byzantine;
constexpr Mode kOftenCheckpoints{.checkpoint_bytes = 8 * 1024};

// Keeps no blocks for others but those behind its snapshots.
ReplicaConfig short_history() {
  ReplicaConfig config;
  config.held_bytes_max = 0;
  config.message_bytes_max = 8 * 1024;
  config.batch_bytes_max = 4 * 1024;
  return config;
}

void put_many(ReplicaCluster& cluster, std::uint16_t node, int first, int count) {
  for (int i = first; i < first + count; ++i) {
    const std::string key = absl::StrCat("key-", i % 50),
                      value = absl::StrCat(i, std::string(200, 'v'));
    ASSERT_EQ(cluster.told(node, machine::put(key, value)).outcome, RegistryOutcome::kDone) << i;
  }
}

bool are_alike(ReplicaCluster& cluster, const std::vector<std::uint16_t>& nodes) {
  const auto has_state_of_first = [&](std::uint16_t node) {
    const ByzantineReplica &one = cluster.member(node), &first = cluster.member(nodes.front());
    return one.machine().applied() == first.machine().applied() &&
           one.core().ledger() == first.core().ledger() &&
           hash_of(one.machine().state()) == hash_of(first.machine().state());
  };
  return cluster.run_until([&] { return std::ranges::all_of(nodes, has_state_of_first); },
                           "all to have the same", seconds(60));
}

// Calls `change` with each item of the message, in place.
template <typename F>
void for_each_item(std::vector<std::byte>& message, F change) {
  byzantine::Bytes row = byzantine::Bytes(message).subspan(byzantine::kMessageFront.size());
  while (const auto item = byzantine::take_sized(row)) {
    change(std::span(message).subspan(item->data() - message.data(), item->size()));
  }
}

// A message with a first batch of that node, as its own key signs it.
std::vector<std::byte> batch_of(ReplicaCluster& cluster, NodeId origin, const Envelope& envelope,
                                const machine::Request& request) {
  std::vector<std::byte> command(kEnvelopeBytes), commands;
  write_envelope(envelope, std::span(command).first<kEnvelopeBytes>());
  std::ranges::copy(machine::encoded(request), std::back_inserter(command));
  byzantine::append_sized(commands, command);
  byzantine::BatchBody body{
      .origin = origin, .number = {1, 1}, .elapsed = {}, .commands = commands};
  sim::FakeSigner signer(origin);
  body.signature =
      signer.sign(text_of(cluster.member(1).core().cluster(),
                          byzantine::Batch::of(encode(body), signer)->statement(), origin));
  std::vector<std::byte> message(byzantine::kMessageFront.begin(), byzantine::kMessageFront.end());
  byzantine::append_sized(message, bytes_of(body));
  return message;
}

TEST(ByzantineReplica, WhatOneMemberWritesAllRead) {
  ReplicaCluster cluster(Mode{});
  EXPECT_EQ(cluster.value_of(3, "color"), "-");
  EXPECT_EQ(cluster.told(1, machine::put("color", "blue")).outcome, RegistryOutcome::kDone);
  for (std::uint16_t node = 1; node <= 4; ++node)
    EXPECT_EQ(cluster.value_of(node, "color"), "blue");
  EXPECT_EQ(cluster.value_of(2, "color", Consistency::kLease), "blue");
}

TEST(ByzantineReplica, BatchesBeginWhenEveryMemberHasOfferedThem) {
  ReplicaCluster cluster(kOftenCheckpoints, short_history());
  std::vector<std::byte> row;
  for (const char* const entry : {"8 bytes first", "8 bytes second"})
    machine::append_item(machine::EntryItem{bytes_in(entry)}, row);
  const machine::Request batch{.kind = machine::Kind::kAppendBatch, .value = row};
  cluster.kill(4);
  put_many(cluster, 1, 0, 200);
  EXPECT_EQ(cluster.told(2, batch).answer.status, machine::Status::kUnsupported);
  cluster.kill(3);
  cluster.start(3);
  cluster.start(4);
  ASSERT_TRUE(cluster.run_until([&] { return cluster.any(2).machine().state().has_batches(); },
                                "all to agree", seconds(60)));
  for (std::uint64_t i = 0; i < 500; ++i) ASSERT_EQ(cluster.told(2, batch).answer.value, 2 * i + 1);
  cluster.kill(1);
  cluster.start(1);
  ASSERT_TRUE(are_alike(cluster, {1, 2, 3, 4}));
  const Told read = cluster.told(1, machine::read_log(1000));
  EXPECT_EQ(machine::text_of(machine::told(read.bytes).entries.at(0).payload), "second");
}

TEST(ByzantineReplica, ASnapshotKeepsAsManyEntriesAsTheOrderedLogsBytesHold) {
  ReplicaCluster cluster(Mode{});
  ASSERT_TRUE(cluster.run_until([&] { return cluster.any(2).machine().state().has_batches(); },
                                "all to agree", seconds(60)));
  std::vector<std::byte> row;
  for (int i = 0; i < 4'000; ++i)
    machine::append_item(machine::EntryItem{bytes_in("8 bytes x")}, row);
  for (int i = 0; i < 20; ++i)
    ASSERT_EQ(cluster.told(2, {.kind = machine::Kind::kAppendBatch, .value = row}).answer.count,
              4'000U);
  machine::SnapshotWriter writer(const_cast<machine::State&>(cluster.any(2).machine().state()));
  machine::SnapshotReader reader;
  for (std::vector<std::byte> piece(1 << 16); !writer.is_done();)
    ASSERT_TRUE(reader.feed(std::span(piece).first(writer.write_some(piece))));
  const auto state = reader.finish();
  ASSERT_NE(state, nullptr);
  EXPECT_EQ(state->log.first().value, 1U);
  EXPECT_EQ(state->log.last().value, 80'000U);
}

TEST(ByzantineReplica, ADeadLeaderCostsLessThanTwoTimeoutsAndOnlyOnce) {
  ReplicaCluster cluster(Mode{});
  put_many(cluster, 2, 0, 1);
  ASSERT_EQ(cluster.any(2).leader(), NodeId{1});
  cluster.kill(1);
  const Nanos killed = cluster.now();
  put_many(cluster, 2, 0, 1);
  EXPECT_LT(cluster.now() - killed, milliseconds(300));
  put_many(cluster, 2, 0, 1'000);
  EXPECT_EQ(cluster.any(2).counts().byzantine.timeouts, 1U);
  EXPECT_GT(cluster.any(2).counts().byzantine.windows_skipped, 3U);
}

TEST(ByzantineReplica, TwoOfFourWriteNothingAndSaySo) {
  ReplicaCluster cluster(Mode{});
  cluster.kill(3);
  cluster.kill(4);
  cluster.run_for(milliseconds(1));
  EXPECT_EQ(cluster.told(1, machine::put("a", "b")).outcome, RegistryOutcome::kNoQuorum);
  EXPECT_EQ(cluster.any(1).counts().leader, kNoNode);
  cluster.start(3);
  EXPECT_EQ(cluster.value_of(1, "a"), "-");
}

// The control process takes the difference for a stalled disk.
bool awaits_flush(ReplicaCluster& cluster, std::uint16_t node) {
  const ConsensusCounts counts = cluster.any(node).counts();
  return counts.batches_stored > counts.log_write.count();
}

TEST(ByzantineReplica, RecordsThatNeedNoFlushAwaitNone) {
  ReplicaCluster cluster(Mode{});
  put_many(cluster, 1, 0, 3);
  cluster.kill(3);
  cluster.kill(4);
  cluster.run_for(seconds(1));
  for (std::uint16_t node = 1; node <= 2; ++node) EXPECT_FALSE(awaits_flush(cluster, node));
}

TEST(ByzantineReplica, AVoterOrALearnerWithAFrozenDiskAwaitsAFlush) {
  ReplicaCluster cluster(Mode{.nodes = 5});
  put_many(cluster, 1, 0, 3);
  const MemberChange change{.type = raft::ConfChangeType::kAddLearner, .node = NodeId{5}};
  for (std::uint16_t node = 1; node <= 2; ++node) cluster.await(cluster.ask(node, change));
  ASSERT_TRUE(are_alike(cluster, {1, 2, 3, 4, 5}));
  for (std::uint16_t node = 4; node <= 5; ++node) {
    cluster.stall_disk(node, true);
    for (int i = 0; i < 3; ++i) {
      put_many(cluster, 1, 0, 1);
      cluster.run_for(milliseconds(500));
    }
    EXPECT_TRUE(awaits_flush(cluster, node)) << node;
    cluster.stall_disk(node, false);
    cluster.run_until([&] { return !awaits_flush(cluster, node); }, "the flush");
  }
}

TEST(ByzantineReplica, ALeaseEndsAfterItsTimeAndNotBefore) {
  ReplicaCluster cluster(Mode{});
  cluster.run_for(seconds(2));
  const Nanos asked = cluster.now();
  const machine::LeaseId lease{cluster.told(1, machine::grant(seconds(2))).answer.value};
  ASSERT_EQ(cluster.told(2, machine::put("lock", "mine", lease)).answer.status,
            machine::Status::kOk);
  cluster.kill(4);
  const auto leases = [&] { return cluster.any(3).machine().state().registry.leases().size(); };
  ASSERT_EQ(cluster.value_of(3, "lock"), "mine");
  cluster.run_until([&] { return leases() == 0; }, "its end");
  EXPECT_GE(cluster.now() - asked, seconds(2));
  EXPECT_LT(cluster.now() - asked, seconds(3));
  EXPECT_EQ(cluster.value_of(3, "lock"), "-");
}

TEST(ByzantineReplica, ALiarsCommandNeitherMovesTheClockNorHaltsTheOthers) {
  for (const auto& request : {machine::raise_level(99), machine::clock_at(seconds(999), 1)}) {
    ReplicaCluster cluster(Mode{});
    cluster.kill(4);
    for (std::uint16_t node = 1; node <= 3; ++node) {
      cluster.any(node).on_message(NodeId{4}, batch_of(cluster, NodeId{4}, {}, request));
    }
    cluster.run_until([&] { return cluster.member(2).core().ledger().numbers[4].count == 1; },
                      "it");
    EXPECT_EQ(cluster.any(2).machine().cluster_time(), Nanos{});
    put_many(cluster, 2, 0, 1);
  }
}

TEST(ByzantineReplica, ALiarsCommandInAnothersEnvelopeAnswersNobody) {
  ReplicaCluster cluster(Mode{});
  cluster.kill(4);
  std::optional<Envelope> seen;
  cluster.tamper([&](NodeId from, NodeId, std::vector<std::byte>& message) {
    for_each_item(message, [&](std::span<std::byte> item) {
      auto batch = byzantine::decode<byzantine::BatchBody>(item);
      if (!batch || from != NodeId{2}) return;
      seen = read_envelope(byzantine::take_sized(batch->commands).value_or(byzantine::Bytes{}));
      item.front() = std::byte{};  // it is lost
    });
  });
  const std::uint64_t asked = cluster.ask(2, machine::put("true", "value"));
  cluster.run_until([&] { return seen.has_value(); }, "the batch");
  for (std::uint16_t node = 1; node <= 3; ++node) {
    cluster.any(node).on_message(NodeId{4}, batch_of(cluster, NodeId{4}, seen.value_or(Envelope{}),
                                                     machine::put("false", "value")));
  }
  cluster.run_until([&] { return cluster.any(2).machine().revision().value > 0; }, "the liar's");
  EXPECT_EQ(cluster.answer(asked), nullptr);
}

TEST(ByzantineReplica, NoOtherNodeUsesTheNumbersOfASession) {
  ReplicaCluster cluster(Mode{});
  const Program program{.place = 1};
  cluster.any(1).programs().set_name(program, "honest");
  cluster.ask_as(program);
  const std::uint64_t session = cluster.told(1, machine::open_session(seconds(60))).answer.value;
  const auto first = [session](std::string_view value) {
    return machine::numbered(machine::put("key", value), session, 1);
  };
  EXPECT_EQ(cluster.told(4, first("false")).answer.status, machine::Status::kSessionUnknown);
  EXPECT_EQ(cluster.told(1, first("true")).answer.status, machine::Status::kOk);
  EXPECT_EQ(cluster.value_of(2, "key"), "true");
}

TEST(ByzantineReplica, AMemberThatWasAwayFetchesBlocks) {
  ReplicaCluster cluster(Mode{});
  cluster.kill(2);
  put_many(cluster, 1, 0, 700);
  cluster.start(2);
  EXPECT_TRUE(are_alike(cluster, {1, 2, 3, 4}));
  EXPECT_EQ(cluster.any(2).counts().snapshots_installed, 0U);
}

TEST(ByzantineReplica, AMemberFarBehindRefusesALiarsSnapshotAndTakesAnothers) {
  ReplicaCluster cluster(kOftenCheckpoints, short_history());
  cluster.kill(4);
  put_many(cluster, 2, 0, 400);
  cluster.run_for(seconds(1));
  // The snapshot still reads, with another clock.
  cluster.tamper([](NodeId from, NodeId, std::vector<std::byte>& message) {
    for_each_item(message, [from](std::span<std::byte> item) {
      const auto piece = byzantine::decode<byzantine::Piece>(item);
      if (!piece || from != NodeId{1} || piece->offset != 0) return;
      item[item.size() - piece->bytes.size() + 56] ^= std::byte{1};
    });
  });
  cluster.start(4);
  EXPECT_TRUE(are_alike(cluster, {2, 3, 4}));
  EXPECT_EQ(cluster.any(4).counts().snapshots_refused, 1U);
  EXPECT_EQ(cluster.any(4).counts().snapshots_installed, 1U);
  cluster.kill(4);
  cluster.start(4);
  cluster.kill(1);
  put_many(cluster, 4, 0, 10);
}

// Unpacking would find fault with the second piece already.
TEST(ByzantineReplica, NothingOfASnapshotIsUnpackedBeforeItsDigestIsChecked) {
  ReplicaCluster cluster(kOftenCheckpoints, short_history());
  cluster.kill(4);
  put_many(cluster, 2, 0, 400);
  cluster.run_for(seconds(1));
  constexpr std::uint64_t kArrivingBytes = 3 * 4'096;
  cluster.tamper([](NodeId from, NodeId, std::vector<std::byte>& message) {
    for_each_item(message, [from](std::span<std::byte> item) {
      const auto piece = byzantine::decode<byzantine::Piece>(item);
      if (!piece || from != NodeId{1}) return;
      const bool is_lost = piece->offset >= kArrivingBytes;
      std::ranges::fill(is_lost ? item : item.last(piece->bytes.size()), std::byte{0xff});
    });
  });
  cluster.start(4);
  EXPECT_TRUE(cluster.run_until(
      [&] { return cluster.any(4).counts().arriving_bytes == kArrivingBytes; }, "three pieces"));
  cluster.run_until([&] { return cluster.any(4).counts().snapshots_installed == 1; }, "a true one");
  EXPECT_TRUE(are_alike(cluster, {2, 3, 4}));
  EXPECT_EQ(cluster.any(4).counts().snapshots_refused, 0U);
}

void restart_damaged(ReplicaCluster& cluster, std::uint16_t node, std::size_t offset) {
  cluster.kill(node);
  durable::Image image = cluster.files(node).image();
  image.at(durable::segment_name(1)).at(offset) ^= std::byte{1};
  cluster.replace_files(node, image);
  cluster.start(node);
}

void lose_last_vote(ReplicaCluster& cluster, std::uint16_t node) {
  const auto segment = cluster.files(node).image().at(durable::segment_name(1));
  const auto record = std::ranges::search(segment, bytes_of(cluster.member(node).core().voted()));
  // After a restart, the record cannot pass for a torn write.
  cluster.kill(node);
  cluster.start(node);
  restart_damaged(cluster, node, record.begin() - segment.begin());
}

host::ConsensusReport::Byzantine report_of(ReplicaCluster& cluster, std::uint16_t node) {
  host::ConsensusReport report{};
  cluster.any(node).fill_in(report);
  return report.byzantine;
}

TEST(ByzantineReplica, ReportsTheDelayByALeaderThatHasDied) {
  ReplicaCluster cluster(Mode{});
  put_many(cluster, 1, 0, 20);
  cluster.kill(1);
  put_many(cluster, 2, 0, 1);
  EXPECT_GT(report_of(cluster, 2).delay_ms[0], 50U);
}

TEST(ByzantineReplica, DamagedMembersReportThatTheyAbstainInTheOpenSlot) {
  ReplicaCluster cluster(Mode{});
  put_many(cluster, 1, 0, 20);
  cluster.run_for(milliseconds(200));
  const auto delay_ms = report_of(cluster, 2).delay_ms[0];
  // Nodes 2 and 3 vote to skip a leader that they do not hear. No vote arrives.
  cluster.tamper([](NodeId, NodeId, std::vector<std::byte>& message) {
    message.resize(byzantine::kMessageFront.size());
  });
  cluster.ask(2, machine::put("a", "b"));
  cluster.ask(3, machine::put("a", "b"));
  cluster.run_for(seconds(1));
  EXPECT_EQ(report_of(cluster, 2).delay_ms[0], delay_ms) << "no quorum is heard";
  lose_last_vote(cluster, 2);
  lose_last_vote(cluster, 3);
  cluster.tamper(nullptr);
  cluster.run_for(seconds(1));
  for (std::uint16_t node = 1; node <= 4; ++node) {
    EXPECT_EQ(report_of(cluster, node).abstains != 0, node == 2 || node == 3) << node;
  }
  EXPECT_NE(cluster.value_of(1, "key-19", Consistency::kStale), "-") << "a backup can be made";
}

TEST(ByzantineReplica, AMemberWithDamagedRecordsCastsNoVoteAgain) {
  ReplicaCluster cluster(Mode{});
  put_many(cluster, 1, 0, 20);
  cluster.run_for(milliseconds(200));
  const byzantine::Slot voted = cluster.member(3).core().voted().last();
  restart_damaged(cluster, 3, 2'000);
  EXPECT_EQ(cluster.member(3).core().voted().lost_until, voted);
  EXPECT_TRUE(are_alike(cluster, {1, 3}));
  cluster.kill(4);
  put_many(cluster, 3, 0, 5);
}

TEST(ByzantineReplica, MembersChangeOnlyWhenTwoOfFourAsk) {
  using enum raft::ConfChangeType;
  ReplicaCluster cluster(Mode{.nodes = 5});
  const auto outcome = [&](std::uint16_t at, raft::ConfChangeType type, std::uint16_t node) {
    return cluster.await(cluster.ask(at, {.type = type, .node = NodeId{node}})).outcome;
  };
  put_many(cluster, 1, 0, 3);
  EXPECT_EQ(cluster.told(5, machine::put("a", "b")).outcome, RegistryOutcome::kNotMember);
  EXPECT_EQ(outcome(1, kAddLearner, 6), RegistryOutcome::kUnknownKey);
  EXPECT_EQ(outcome(1, kAddLearner, 5), RegistryOutcome::kNeedsOthers);
  EXPECT_EQ(outcome(3, kRemoveNode, 1), RegistryOutcome::kNeedsOthers);
  EXPECT_EQ(cluster.member(2).core().ledger().epoch(), 0U);
  EXPECT_EQ(outcome(2, kAddLearner, 5), RegistryOutcome::kDone);
  EXPECT_TRUE(are_alike(cluster, {1, 2, 3, 4, 5}));
  put_many(cluster, 5, 0, 3);
  EXPECT_EQ(outcome(5, kAddNode, 5), RegistryOutcome::kNotVoter);
  EXPECT_EQ(outcome(1, kAddNode, 5), RegistryOutcome::kNeedsOthers);
  EXPECT_EQ(outcome(4, kAddNode, 5), RegistryOutcome::kDone);
  EXPECT_EQ(outcome(5, kRemoveNode, 1), RegistryOutcome::kNeedsOthers);
  EXPECT_EQ(outcome(4, kRemoveNode, 1), RegistryOutcome::kDone);
  cluster.kill(1);
  cluster.kill(2);
  put_many(cluster, 3, 0, 3);
  EXPECT_EQ(cluster.member(3).core().members().voters.count(), 4U);
}

TEST(ByzantineReplica, ANodeWhoseFoundersSurviveTooFewLiarsIsNotAdded) {
  ReplicaCluster cluster(Mode{.nodes = 5, .voters = 3});
  const auto add = [&](std::uint16_t node) {
    const MemberChange change{.type = raft::ConfChangeType::kAddNode, .node = NodeId{node}};
    return cluster.await(cluster.ask(1, change)).outcome;
  };
  cluster.run_for(seconds(1));
  EXPECT_EQ(add(4), RegistryOutcome::kDone);
  EXPECT_EQ(add(5), RegistryOutcome::kUnknownKey);
  EXPECT_EQ(report_of(cluster, 1).with_outdated_founding, raft::NodeSet{NodeId{5}}.bits());
}

TEST(ByzantineReplica, ADrainedMemberLeadsOnlyWhileTooFewOthersAreWilling) {
  ReplicaCluster cluster(Mode{});
  cluster.any(1).drain(true);
  cluster.run_until([&] { return cluster.any(1).leader() == NodeId{2}; }, "the next leader");
  put_many(cluster, 2, 0, 300);
  EXPECT_EQ(cluster.any(1).counts().byzantine.blocks_proposed, 0U);
  for (std::uint16_t node = 2; node <= 4; ++node) cluster.any(node).drain(true);
  cluster.run_for(seconds(1));
  const byzantine::Slot slot = cluster.member(1).core().slot();
  cluster.run_for(seconds(1));
  EXPECT_EQ(cluster.member(1).core().slot(), slot);
}

// Writes go on beside power cuts, cut links, lost messages, checkpoints and transfers.
TEST(ByzantineReplica, NoAnsweredWriteIsLostAndNobodyIsAccused) {
  std::uint64_t installed = 0;
  for (std::uint64_t seed = 1; seed <= std::max(sampled(2U), 1U); ++seed) {
    SCOPED_TRACE(seed);
    Prng prng(seed);
    ReplicaCluster cluster(kOftenCheckpoints, short_history(), seed);
    cluster.tamper([&](NodeId, NodeId, std::vector<std::byte>& message) {
      if (prng.below(300) == 0) message.resize(byzantine::kMessageFront.size());
    });
    std::map<std::uint16_t, durable::Image> before;  // each node's files, as it last started
    const auto any_node = [&] { return static_cast<std::uint16_t>(1 + prng.below(4)); };
    const auto cut_power = [&](std::uint16_t node) {
      if (!cluster.runs(node)) return;
      installed += cluster.any(node).counts().snapshots_installed;
      cluster.kill(node);
      const auto& operations = cluster.files(node).operations;
      before[node] =
          after_crash(before[node], operations, operations.size(), durable::Unflushed::kSome, prng);
      cluster.replace_files(node, before[node]);
    };
    std::map<std::string, std::uint64_t> asked;
    for (int round = 0; round < 10; ++round) {
      cluster.heal();
      for (std::uint16_t node = 1; node <= 4; ++node) {
        if (round % 5 == 4) cut_power(node);
        if (!cluster.runs(node)) cluster.start(node);
      }
      const int fault_at = static_cast<int>(prng.below(100));
      for (int i = 0; i < 200; ++i) {
        if (i == fault_at) round % 2 == 0 ? cut_power(any_node()) : cluster.isolate(any_node());
        const std::string key = absl::StrCat(round, "/", i);
        if (const auto node = any_node(); cluster.runs(node)) {
          asked[key] = cluster.ask(node, machine::put(key, "x"));
        }
        cluster.run_for(microseconds(static_cast<std::int64_t>(prng.below(8'000))));
      }
    }
    cluster.heal();
    cluster.tamper(nullptr);
    put_many(cluster, 1, 0, 1);
    ASSERT_TRUE(are_alike(cluster, {1, 2, 3, 4}));
    std::size_t answered = 0;
    for (const auto& [key, number] : asked) {
      const Told* const told = cluster.answer(number);
      if (told == nullptr || told->outcome != RegistryOutcome::kDone) continue;
      ++answered;
      ASSERT_EQ(cluster.value_of(1, key, Consistency::kStale), "x") << key;
    }
    EXPECT_GT(answered, asked.size() / 2);
    EXPECT_TRUE(cluster.member(1).core().accused().empty());
  }
  EXPECT_GT(installed, 0U);
}

}  // namespace
}  // namespace ringroad::consensus
