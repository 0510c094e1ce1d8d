// Programs that call the library seldom and never sleep in it, while their dataplane crashes or the
// other end of a channel goes away.
#include <gtest/gtest.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <memory>
#include <utility>

#include "dataplane/client/dist_net.h"
#include "dataplane/client/hang_up_check.h"
#include "tests/unit/host/client.h"

namespace ringroad::host::test {
namespace {

using client::HangUpCheck;

// From then on, the very first call has to notice what happened before.
void await_next_check() {
  const Nanos due = HangUpCheck::now() + HangUpCheck::kProgressAgeMax;
  ASSERT_TRUE(eventually([&] { return HangUpCheck::now() > due; }));
}

// The node runs in a child process, so that it can end without a word to its program.
struct CrashedNode : testing::Test {
  void SetUp() override {
    const std::string socket = directory / "s";
    child = ::fork();
    ASSERT_GE(child, 0);
    if (child == 0) {
      ::prctl(PR_SET_PDEATHSIG, SIGKILL);
      ::setenv("TMPDIR", directory.path().c_str(), 1);  // it cannot remove its own files
      NodeThread node({NodeId{2}}, [&](HostServerConfig& config) { config.socket = socket; });
      for (;;) ::pause();
    }
    ASSERT_TRUE(eventually([&] {
      program = std::make_unique<Client>(socket);
      return program->error == DIST_NET_SUCCESS;
    }));
    ASSERT_TRUE(eventually([&] { return dist_net_is_connected(*program, 2); }));
    ASSERT_EQ(program->send(2, 1, "early", DIST_NET_WANT_OUTCOME), DIST_NET_SUCCESS);
    ASSERT_EQ(program->outcome().outcome, DIST_NET_DELIVERED);
  }
  void TearDown() override { crash(); }
  void crash() {
    if (child <= 0) return;
    ::kill(child, SIGKILL);
    ::waitpid(std::exchange(child, 0), nullptr, 0);
    await_next_check();
  }

  TemporaryDirectory directory;
  pid_t child = 0;
  std::unique_ptr<Client> program;
};

TEST_F(CrashedNode, IsNoticedByASendThatHasRoom) {
  crash();
  EXPECT_EQ(program->send(2, 1, "x"), DIST_NET_DISCONNECTED);
}

TEST_F(CrashedNode, IsNoticedByAClaimThatHasNoRoom) {
  dist_net_claim_t claim;
  while (dist_net_claim(*program, 65'536, &claim) == DIST_NET_SUCCESS) {
  }
  ASSERT_EQ(dist_net_error_details().error, DIST_NET_WOULD_BLOCK);
  crash();
  EXPECT_EQ(dist_net_claim(*program, 65'536, &claim), DIST_NET_DISCONNECTED);
}

TEST_F(CrashedNode, IsNoticedByAPollForOutcomesWhichEndsTheMessagesInFlight) {
  ::kill(child, SIGSTOP);
  ASSERT_EQ(::waitpid(child, nullptr, WUNTRACED), child);
  ASSERT_EQ(program->send(2, 1, "lost", DIST_NET_WANT_OUTCOME), DIST_NET_SUCCESS);
  crash();
  dist_net_outcome_report_t report{};
  ASSERT_EQ(dist_net_poll_outcomes(*program, &report, 1), 1);
  EXPECT_EQ(report.outcome, DIST_NET_UNKNOWN);
  EXPECT_EQ(dist_net_poll_outcomes(*program, &report, 1), DIST_NET_DISCONNECTED);
}

TEST_F(CrashedNode, IsNoticedByAReceive) {
  crash();
  dist_net_message_t message;
  EXPECT_EQ(dist_net_receive(*program, &message, 1), DIST_NET_DISCONNECTED);
}

TEST_F(CrashedNode, IsNoticedByAQuestionForALink) {
  crash();
  EXPECT_FALSE(dist_net_is_connected(*program, 2));
}

TEST_F(CrashedNode, HasNoLinksInItsInfo) {
  crash();
  dist_net_node_info_t info;
  ASSERT_EQ(dist_net_get_node_info(*program, &info), DIST_NET_SUCCESS);
  EXPECT_FALSE(info.connected[0]);
}

TEST_F(CrashedNode, EndsAWaitThatOnlySpins) {
  dist_net_set_spin(*program, 60'000'000);
  ASSERT_TRUE(eventually([&] { return dist_net_wait(*program, 0) == DIST_NET_TIMEOUT; }));
  dist_net_statistics_t before{}, after{};
  dist_net_get_statistics(*program, &before);
  crash();
  EXPECT_EQ(dist_net_wait(*program, 10'000'000), DIST_NET_DISCONNECTED);
  dist_net_get_statistics(*program, &after);
  EXPECT_EQ(after.sleeps, before.sleeps);
}

// The other end has sent one message, and has closed the channel.
struct ClosedChannel : testing::Test {
  void SetUp() override {
    dist_net_local_t* other = nullptr;
    ASSERT_EQ(dist_net_local_open(leaver, "survivor", &other), DIST_NET_SUCCESS);
    ASSERT_TRUE(eventually([&] { return dist_net_local_accept(survivor, &channel) == 0; }));
    ASSERT_EQ(dist_net_local_send(channel, 0, "early", 5, 0), DIST_NET_SUCCESS);
    ASSERT_EQ(dist_net_local_send(other, 0, "last", 4, 0), DIST_NET_SUCCESS);
    dist_net_local_close(other);
    // The node answers in order, so it has let go of the channel's bells by then.
    ASSERT_EQ(dist_net_bind(leaver, 7, DIST_NET_BIND_SHARED), DIST_NET_SUCCESS);
    await_next_check();
  }

  NodeThread node;
  Client leaver{node.socket, "leaver"}, survivor{node.socket, "survivor", DIST_NET_ACCEPT_LOCAL};
  dist_net_local_t* channel = nullptr;
  dist_net_message_t message{};
};

TEST_F(ClosedChannel, IsNoticedByASendThatHasRoomAndKeepsItsLastMessage) {
  EXPECT_EQ(dist_net_local_send(channel, 0, "x", 1, 0), DIST_NET_DISCONNECTED);
  EXPECT_EQ(dist_net_local_receive(channel, &message, 1), 1);
}

TEST_F(ClosedChannel, IsNoticedByTheReceiveAfterItsLastMessage) {
  EXPECT_EQ(dist_net_local_receive(channel, &message, 1), 1);
  EXPECT_EQ(dist_net_local_receive(channel, &message, 1), DIST_NET_DISCONNECTED);
}

// The socket is closed, so a result of false shows that the kernel was not asked.
TEST(HangUpCheck, MakesNoSystemCallWhileTheOtherEndMakesProgress) {
  BellPair bell;
  ASSERT_TRUE(make_bell(bell));
  bell.ringer.reset();
  HangUpCheck check;
  std::uint32_t progress = 0;
  const auto finds = [&] {
    return check.finds_hang_up(bell.listener.get(), [&] { return progress; });
  };
  Nanos before = HangUpCheck::now();
  EXPECT_TRUE(finds());
  for (const Nanos end = before + milliseconds(20); before < end;) {
    const Nanos began = HangUpCheck::now();
    ++progress;
    if (finds()) {
      EXPECT_GT(HangUpCheck::now() - before, HangUpCheck::kProgressAgeMax);
    }
    before = began;
  }
  EXPECT_TRUE(eventually(finds));
}

}  // namespace
}  // namespace ringroad::host::test
