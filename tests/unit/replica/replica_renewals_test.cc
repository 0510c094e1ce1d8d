// Renewals through a follower that is behind. A stalled disk keeps it from applying anything.
#include <gtest/gtest.h>

#include "tests/unit/replica/replica_cluster.h"

namespace ringroad::consensus {
namespace {

class Renewals : public testing::Test {
 protected:
  static constexpr Nanos kTimeToLive = seconds(3), kPatience = milliseconds(500);

  Renewals() { cluster.set_step(microseconds(500)); }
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

TEST_F(Renewals, TheyDoNotWaitForTheOwnMember) {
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

TEST_F(Renewals, TheyGoOnUnderANewLeaderWhoseTermTheMemberHasNotReached) {
  const auto renewals = begin_lease_and_session();
  cluster.run_for(seconds(1));
  cluster.stall_disk(follower, true);
  cluster.replica(leader).transfer_leader(NodeId{other});
  cluster.run_for(seconds(1));
  ASSERT_EQ(cluster.leader(), other);
  expect_renewed_for_two_lives(renewals);
}

TEST_F(Renewals, NoneIsConfirmedWithoutACommitOrAfterTheEnd) {
  const auto renewals = begin_lease_and_session();
  cluster.stall_disk(follower, true);
  cluster.stall_disk(other, true);
  for (const auto& one : renewals) EXPECT_FALSE(is_renewed(cluster.told(follower, one, kPatience)));
  cluster.stall_disk(other, false);
  cluster.run_for(kTimeToLive * 2);
  for (const auto& one : renewals) EXPECT_FALSE(is_renewed(cluster.told(follower, one, kPatience)));
}

TEST_F(Renewals, ALateConfirmationAnswersNoLaterRenewal) {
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

}  // namespace
}  // namespace ringroad::consensus
