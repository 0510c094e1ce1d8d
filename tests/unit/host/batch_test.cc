// Messages that the library sends together: small ones with one descriptor, and bursts of claims.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "dataplane/base/prng.h"
#include "tests/unit/host/client.h"

namespace ringroad::host::test {
namespace {

class Batches : public testing::Test {
 protected:
  Batches() {
    node_.pause();
    node_.node.keep_bytes = true;
    node_.resume();
  }

  // Returns how many the call accepted.
  std::uint32_t send(std::size_t count, std::size_t size_max, std::uint32_t flags = 0) {
    std::vector<std::string> payloads;
    std::vector<dist_net_outgoing_t> messages;
    payloads.reserve(count);
    while (messages.size() < count) {
      std::string& payload = payloads.emplace_back(prng_.below(size_max + 1), '\0');
      for (char& byte : payload) byte = static_cast<char>(prng_.next());
      messages.push_back({2, 7, 4, flags, 0, payload.data(), payload.size(), 0});
    }
    const std::uint32_t accepted =
        dist_net_send(client_, messages.data(), static_cast<std::uint32_t>(count));
    sent_.insert(sent_.end(), payloads.begin(), payloads.begin() + accepted);
    return accepted;
  }
  // Once each accepted message has an outcome.
  dist_net_statistics_t statistics() {
    dist_net_statistics_t all{};
    EXPECT_TRUE(eventually([&] {
      dist_net_outcome_report_t report;
      (void)dist_net_poll_outcomes(client_, &report, 1);
      (void)dist_net_get_statistics(client_, &all);
      return all.delivered + all.no_receiver + all.not_sent + all.unknown == sent_.size();
    }));
    return all;
  }

  NodeThread node_{{NodeId{2}}, [](HostServerConfig& config) { config.limits = {}; }};
  Client client_{node_.socket};
  Prng prng_{1};
  std::vector<std::string> sent_;
};

TEST_F(Batches, NeedFewerDescriptorsThanMessagesWithOutcomes) {
  node_.pause();
  EXPECT_EQ(send(2'000, 64), 2'000u);
  node_.resume();
  EXPECT_EQ(statistics().delivered, 2'000u);
  node_.pause();
  EXPECT_EQ(send(2'000, 64, DIST_NET_WANT_OUTCOME), kTransmitRing);
  node_.resume();
}

TEST_F(Batches, ArriveInOrderAmongOtherMessagesAndGiveBackTheirQuota) {
  for (int round = 0; round < 300; ++round) {
    node_.node.peer(2).queue_max = round % 3 == 0 ? 20 : ~0U;  // the rest of a batch waits
    node_.node.peer(2).answers_together = static_cast<std::uint32_t>(prng_.below(4) * 13);
    const std::size_t count = 1 + prng_.below(200);
    ASSERT_EQ(send(count, round % 2 == 0 ? 255 : 280), count);
    ASSERT_EQ(statistics().delivered, sent_.size());
    // The dataplane shows a moment later that nothing waits any more.
    ASSERT_TRUE(eventually([&] { return send(1, 8) == 1; }));
    (void)statistics();
  }
  node_.pause();
  EXPECT_TRUE(node_.node.sent == sent_);
  EXPECT_EQ(send(3'000, 64), kTransmitUnits / 2);
  node_.resume();
}

// The claims are 20 times the quota in all, so a leak on either side would block them.
TEST_F(Batches, OfShortenedClaimsGiveBackTheQuotaThatTheyTook) {
  const dist_net_outgoing_t common{2, 7, 4, 0, 0, nullptr, 0, 0};
  std::vector<dist_net_claim_t> claims(50);
  for (int round = 0; round < 100; ++round) {
    ASSERT_EQ(dist_net_claim_burst(client_, 16'384, claims.data(), 50), 50);
    for (dist_net_claim_t& claim : claims) {
      claim.size = prng_.below(2) == 0 ? prng_.below(16'384) : prng_.below(100);
      sent_.emplace_back();
    }
    ASSERT_EQ(dist_net_commit_burst(client_, claims.data(), 50, &common), 50u) << round;
    ASSERT_EQ(statistics().delivered, sent_.size());
  }
}

TEST_F(Batches, CountEachMessageWhenTheLinkGoesDown) {
  node_.pause();
  ASSERT_EQ(send(100, 64), 100u);
  node_.node.peer(2).connected = false;
  node_.resume();
  EXPECT_EQ(statistics().not_sent, 100u);
}

TEST_F(Batches, CountEachMessageWhenTheNodeStops) {
  node_.node.peer(2).answers = false;
  ASSERT_EQ(send(100, 64), 100u);
  node_.stop();
  (void)dist_net_wait(client_, 1'000'000);
  EXPECT_EQ(statistics().delivered, 0u);
}

}  // namespace
}  // namespace ringroad::host::test
