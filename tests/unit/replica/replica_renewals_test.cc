// Renewals through a follower that is behind. A stalled disk keeps it from applying anything.
#include <gtest/gtest.h>

#include "consensus/machine/renewal_item.h"
#include "tests/unit/replica/replica_cluster.h"

namespace ringroad::consensus {
namespace {

// The renewals of agents share entries.
class Renewals : public testing::TestWithParam<Share> {
 protected:
  static constexpr Nanos kTimeToLive = seconds(3), kPatience = milliseconds(500);

  Renewals() {
    cluster.set_step(microseconds(500));
    cluster.ask_as({}, GetParam());
  }
  std::array<machine::Request, 2> begin_lease_and_session() {
    const auto lease = cluster.told(follower, machine::grant(kTimeToLive)).answer.value;
    const auto session = cluster.told(follower, machine::open_session(kTimeToLive)).answer.value;
    return {machine::of_lease(machine::Kind::kKeepLease, lease),
            machine::of_session(machine::Kind::kKeepSession, session)};
  }
  static bool is_renewed(const Told& told) {
    return told.outcome == RegistryOutcome::kDone && told.answer.status == machine::Status::kOk &&
           told.answer.value == static_cast<std::uint64_t>(kTimeToLive.count);
  }
  void expect_renewed_for_two_lives(const std::array<machine::Request, 2>& renewals) {
    for (int round = 0; round < 8; ++round) {
      for (const auto& one : renewals) EXPECT_TRUE(is_renewed(cluster.told(follower, one)));
      cluster.run_for(kTimeToLive / 4);
    }
  }

  ReplicaCluster cluster{3};
  const std::uint16_t leader = cluster.leader(), follower = cluster.follower();
  const std::uint16_t other = static_cast<std::uint16_t>(6 - leader - follower);
};

INSTANTIATE_TEST_SUITE_P(Of, Renewals, testing::Values(Share::kServices, Share::kAgents));

TEST_P(Renewals, TheyDoNotWaitForTheOwnMember) {
  const auto renewals = begin_lease_and_session();
  cluster.stall_disk(follower, true);
  expect_renewed_for_two_lives(renewals);
  for (const std::size_t count : {13, 14, 15, 300}) {
    std::vector<std::uint64_t> asked(count);
    for (std::uint64_t& number : asked) number = cluster.ask(follower, renewals[0]);
    for (const std::uint64_t number : asked) EXPECT_TRUE(is_renewed(cluster.await(number)));
  }
  cluster.stall_disk(follower, false);  // the cluster fails the test on a second answer
  EXPECT_EQ(cluster.value_of(follower, "key"), "-");
}

TEST_P(Renewals, TheyGoOnUnderANewLeaderWhoseTermTheMemberHasNotReached) {
  const auto renewals = begin_lease_and_session();
  cluster.run_for(seconds(1));
  cluster.stall_disk(follower, true);
  cluster.replica(leader).transfer_leader(NodeId{other});
  cluster.run_for(seconds(1));
  ASSERT_EQ(cluster.leader(), other);
  expect_renewed_for_two_lives(renewals);
}

TEST_P(Renewals, NoneIsConfirmedWithoutACommitOrAfterTheEnd) {
  const auto renewals = begin_lease_and_session();
  cluster.stall_disk(follower, true);
  cluster.stall_disk(other, true);
  for (const auto& one : renewals) EXPECT_FALSE(is_renewed(cluster.told(follower, one, kPatience)));
  cluster.stall_disk(other, false);
  cluster.run_for(kTimeToLive * 2);
  for (const auto& one : renewals) EXPECT_FALSE(is_renewed(cluster.told(follower, one, kPatience)));
}

TEST_P(Renewals, ALateConfirmationAnswersNoLaterRenewal) {
  const machine::Request renewal = begin_lease_and_session()[0];
  std::vector<std::byte> late;
  cluster.tamper([&late](NodeId, NodeId, std::vector<std::byte>& bytes) {
    const auto message = stream::decode(bytes);
    if (!message || message->type != stream::PeerMessage::Type::kRenewed) return;
    if (late.empty()) late = bytes;
    bytes = late;
  });
  cluster.stall_disk(follower, true);
  EXPECT_TRUE(is_renewed(cluster.told(follower, renewal, kPatience)));
  EXPECT_FALSE(is_renewed(cluster.told(follower, renewal, kPatience)));
  cluster.stall_disk(follower, false);
  EXPECT_TRUE(is_renewed(cluster.told(follower, renewal, kPatience))) << "by its own log";
}

TEST_P(Renewals, AShortLeaseLastsWhileItIsRenewed) {
  const auto lease = cluster.told(follower, machine::grant(milliseconds(10))).answer.value;
  for (const Nanos end = cluster.now() + seconds(1); cluster.now() < end;) {
    const Nanos asked_at = cluster.now();
    const Told told = cluster.told(follower, machine::of_lease(machine::Kind::kKeepLease, lease));
    ASSERT_EQ(told.answer.status, machine::Status::kOk);
    ASSERT_LT(cluster.now() - asked_at, milliseconds(10));
  }
}

TEST_P(Renewals, NoProgramMayAskForASharedEntry) {
  std::vector<std::byte> value;
  machine::append_item(machine::RenewalItem{}, value);
  const Told told = cluster.told(follower, {.kind = machine::Kind::kKeepLeases, .value = value});
  EXPECT_EQ(told.answer.status, machine::Status::kBadRequest);
}

TEST(RenewalsOfAgents, TheyWorkAtThePreviousLevel) {
  ReplicaCluster cluster{3};
  for (const std::uint16_t node : std::array<std::uint16_t, 3>{1, 2, 3})
    cluster.set_release_level(node, machine::kLevelPrevious);
  cluster.ask_as({}, Share::kAgents);
  const std::uint16_t follower = cluster.follower();
  const auto lease = cluster.told(follower, machine::grant(seconds(3))).answer.value;
  cluster.run_for(seconds(1));
  ASSERT_EQ(cluster.any(follower).machine().level(), machine::kLevelPrevious);
  const Told told = cluster.told(follower, machine::of_lease(machine::Kind::kKeepLease, lease));
  EXPECT_EQ(told.answer.value, seconds(3).count);
}

}  // namespace
}  // namespace ringroad::consensus
