// Reconcilers on one registry without delays, and a liar that can write any key.
// tests/sim/lifecycle has the faults and the races.
#include "control/core/lifecycle/reconciler.h"

#include <gtest/gtest.h>

#include <ranges>

#include "dataplane/base/prng.h"
#include "summaries.h"

namespace ringroad::control {
namespace {

constexpr NodeId kNewcomer{4};
constexpr const char* kSize = "setting/size";

class ReconcilerTest : public testing::Test {
 protected:
  struct Node {
    Reconciler reconciler;
    RecordCopy copy;
    Observations seen;
  };

  void begin(RecordMembers members) {
    members_ = members;
    for_each_node(members.all(), [&](NodeId id) {
      Observations& seen = nodes_[id].seen;
      seen.self = id;
      seen.membership = {
          .voters = members.voters, .learners = members.learners, .living = members.all()};
      seen.is_in_sync = true;
      seen.run = 1;
      seen.settings = {{kSize, "", false}};
    });
  }
  Record record() const {
    return {std::ranges::to<std::vector>(std::views::values(keys_)), members_};
  }
  void write(const std::string& name, NodeId author, std::optional<Fact> content) {
    keys_[record_key(name, author)] = {name, author, std::move(content), ++revision_};
  }
  void take(Node& node, const Step& step) {
    using enum Step::Kind;
    merge(node.copy.facts, step.facts);
    if (step.kind == kDrain || step.kind == kUndrain) node.seen.is_drained = step.kind == kDrain;
    if (step.kind == kWithdrawToken) node.seen.tokens.erase(step.name);
    if (step.kind == kApplySetting) {
      const Fact& fact = node.copy.facts.at(step.name);
      node.seen.settings[0].value = fact.value;
      node.copy.applied[step.name] = {fact, fact.value};
    }
    for (const RecordWrite& one : step.writes) {
      if (one.content) write(one.name, one.author, one.content);
      if (!one.content) keys_.erase(record_key(one.name, one.author));
    }
  }
  // Until no node has a step left.
  void settle(Nanos after = milliseconds(1)) {
    now_ = now_ + after;
    for (int round = 0, steps = 1; std::exchange(steps, 0) > 0; ++round) {
      ASSERT_LT(round, 50) << "the nodes keep undoing each other's steps";
      for (auto& [id, node] : nodes_) {
        const Record now = record();
        const Step step = node.reconciler.next(&now, node.copy, node.seen, now_);
        steps += step.kind != Step::Kind::kNone;
        take(node, step);
      }
    }
  }
  std::string ask_to_stop(NodeId id) {
    for (int i = 0;; ++i, settle()) {
      const Record now = record();
      std::string why = nodes_[id].reconciler.ask_to_stop(false, &now, nodes_[id].seen, now_);
      if (i == 1) return why;
    }
  }
  std::string setting_of(NodeId id) { return nodes_[id].seen.settings[0].value; }

  RecordMembers members_;
  std::map<NodeId, Node> nodes_;
  std::map<std::string, RecordEntry> keys_;
  std::uint64_t revision_ = 0;
  Nanos now_ = kStart;
};

TEST_F(ReconcilerTest, TheNextNodeStopsOnlyWhenTheFirstIsBackAndInSync) {
  begin({.voters = bits({kOne, kTwo, kThree})});
  EXPECT_EQ(ask_to_stop(kTwo), "");
  EXPECT_TRUE(nodes_[kTwo].seen.is_drained);
  EXPECT_EQ(ask_to_stop(kOne), "it is the turn of node 2 to stop");
  nodes_[kTwo].reconciler = {};
  Observations& restarted = nodes_[kTwo].seen;
  restarted.run = 2;
  restarted.is_drained = restarted.is_in_sync = false;
  EXPECT_EQ(ask_to_stop(kOne), "it is the turn of node 2 to stop");
  EXPECT_FALSE(nodes_[kOne].seen.is_drained);
  restarted.is_in_sync = true;
  EXPECT_EQ(ask_to_stop(kOne), "");
}

TEST_F(ReconcilerTest, ATurnThatIsNotUsedEndsItsOwnDrainAndNoOperators) {
  begin({.voters = bits({kOne, kTwo, kThree})});
  for (const bool was_drained : {false, true}) {
    nodes_[kTwo].seen.is_drained = was_drained;
    ASSERT_EQ(ask_to_stop(kTwo), "");
    settle(Reconciler::kTurnLasts - seconds(1));
    EXPECT_EQ(record().turn(), kTwo);
    settle(seconds(1));
    EXPECT_EQ(record().turn(), kNoNode);
    EXPECT_EQ(nodes_[kTwo].seen.is_drained, was_drained);
  }
}

TEST_F(ReconcilerTest, ANodeThatMayNotStopDoesNotKeepAnotherFromIt) {
  begin({.voters = bits({kOne, kTwo, kThree})});
  nodes_[kOne].seen.stop_obstacle = "node 2 is not in sync";
  EXPECT_EQ(ask_to_stop(kOne), "node 2 is not in sync");
  EXPECT_EQ(ask_to_stop(kTwo), "");
}

TEST_F(ReconcilerTest, FilesChangeTheRecordOnlyWhenAllMembersAgree) {
  begin({.voters = bits({kOne, kTwo})});
  for (const char* const value : {"seed", "edited by hand"}) {
    const std::string before = setting_of(kTwo);
    nodes_[kOne].seen.settings[0] = {kSize, value, false};
    settle();
    settle(Reconciler::kSeedAfter);
    EXPECT_EQ(setting_of(kOne), value);
    EXPECT_EQ(setting_of(kTwo), before);
    for (auto& [id, node] : nodes_) node.seen.settings[0] = {kSize, value, true};
    settle();
    settle(Reconciler::kSeedAfter);
    EXPECT_EQ(record().facts().at(kSize).value, value);
  }
}

TEST_F(ReconcilerTest, WhatStaysValidIsWrittenBeforeAnyRevocation) {
  begin({.voters = bits({kOne})});
  Node& node = nodes_[kOne];
  node.copy.facts = {{"revoked/issuer", {}}, {"valid/member", {}}};
  const Record empty = record();
  const Step step = node.reconciler.next(&empty, node.copy, node.seen, now_);
  ASSERT_EQ(step.writes.size(), 1U);
  EXPECT_EQ(step.writes[0].name, "valid/member");
}

TEST_F(ReconcilerTest, TheLastVoterWritesARevocationBeforeItEndsTheRemovedOnesLink) {
  begin({.voters = bits({kOne})});
  const std::string revocation = std::string(kRevokedFacts) + "machine-2";
  write(std::string(kRemoveRequests) + "2", kNoNode, Fact{1, revocation});
  Node& node = nodes_[kOne];
  const Record before = record();
  take(node, node.reconciler.next(&before, node.copy, node.seen, now_));
  EXPECT_TRUE(record().facts().contains(revocation));
  EXPECT_FALSE(node.copy.facts.contains(revocation));
  settle();
  EXPECT_TRUE(node.copy.facts.contains(revocation));
}

TEST_F(ReconcilerTest, CertificatesAreRenewedWithoutTheRecord) {
  begin({.voters = bits({kOne}), .learners = bits({kTwo})});
  for (auto& [id, node] : nodes_) {
    node.seen.renewal = {.is_node_due = true, .lacks_issuer_key = true};
    node.seen.issuers = {kThree};
    const Step step = node.reconciler.next(nullptr, node.copy, node.seen, now_);
    EXPECT_EQ(step.issuers, std::vector{kThree});
    EXPECT_EQ(step.certificates.size(), id == kOne ? 2U : 1U) << "only a voter gets an issuing key";
  }
}

TEST_F(ReconcilerTest, OneLiarCannotChangeTheRecordAndTwoVotersCan) {
  for (std::uint64_t seed = 1; seed <= 100; ++seed) {
    Prng prng(seed);
    nodes_.clear();
    keys_.clear();
    begin({.voters = bits({kOne, kTwo, kThree, kNewcomer}), .is_byzantine = true, .liars_max = 1});
    nodes_.erase(kNewcomer);
    nodes_[kThree].seen.tokens["a"] = "unused";
    nodes_[kOne].reconciler.propose(kSize, {1, "agreed"}, now_);
    settle();
    ASSERT_EQ(setting_of(kOne), "") << "one voter is not enough";
    nodes_[kTwo].reconciler.propose(kSize, {1, "agreed"}, now_);
    for (const NodeId id : {kOne, kTwo}) nodes_[id].copy.facts["revoked/thief"] = {};
    settle();

    const std::map<std::string, RecordEntry> signed_before = keys_;
    const std::vector<std::pair<std::string, Fact>> lies = {
        {kSize, {9, "lie"}},
        {"revoked/honest", {}},
        {"request/remove/9", {1, "revoked/honest"}},
        {"request/withdraw/a", {1, "yes yes"}},
        {"node/1/turn", {1, "1 serving"}}};
    for (int i = 0; i < 30; ++i, settle()) {
      const auto& [name, fact] = lies[prng.below(lies.size())];
      const std::uint64_t what = prng.below(5);
      if (what == 0) write(name, kNewcomer, fact);
      if (what == 1) write(name, kNoNode, fact);
      if (what == 2) write(name, kOne, std::nullopt);  // it cannot sign as another node
      if (what == 3) keys_.clear();
      if (what == 4) keys_.insert(signed_before.begin(), signed_before.end());
    }
    const Facts agreed = {{"revoked/thief", {}}, {kSize, {1, "agreed"}}};
    ASSERT_EQ(record().facts(), agreed) << "seed " << seed;
    ASSERT_EQ(record().turn(), kNoNode) << "seed " << seed;
    ASSERT_EQ(record().tokens().size(), 1U) << "seed " << seed;
    for (const auto& [id, node] : nodes_) ASSERT_EQ(node.copy.facts, agreed) << "seed " << seed;
  }
}

TEST(RecordEntry, HasOneSpellingOfItsAuthor) {
  EXPECT_EQ(parse_record_entry("revoked/a 2", "0 ", 1).author, kTwo);
  for (const char* key : {"revoked/a 02", "revoked/a 2 ", "revoked/a 65", "revoked/a 0"})
    EXPECT_FALSE(parse_record_entry(key, "0 ", 1).content) << key;
  for (const char* text : {"", "7", "-1 a", "99999999999999999999 a"})
    EXPECT_FALSE(parse_record_entry("revoked/a", text, 1).content) << text;
}

}  // namespace
}  // namespace ringroad::control
