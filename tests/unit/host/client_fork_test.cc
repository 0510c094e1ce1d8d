// Programs that fork: what the parent has open stays its own, whatever the child does.
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <cstring>
#include <functional>
#include <thread>

#include "dataplane/client/dist_net.h"
#include "tests/unit/host/client.h"
#include "tests/unit/host/fake_node.h"

namespace ringroad::host::test {
namespace {

// Runs `work` in a child, which ends with 0 if it returns true.
pid_t fork_child(const std::function<bool()>& work) {
  const pid_t child = ::fork();
  if (child == 0) ::_exit(work() ? 0 : 1);
  return child;
}

bool ends_well(pid_t child) {
  int status = 0;
  return ::waitpid(child, &status, 0) == child && WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

std::string text_of(const dist_net_message_t& message) {
  return {static_cast<const char*>(message.payload), message.size};
}

struct ForkingProgram : testing::Test {
  void SetUp() override {
    ASSERT_EQ(dist_net_bind(client, 7, DIST_NET_BIND_EXCLUSIVE), DIST_NET_SUCCESS);
    for (const char* text : {"first", "second"}) {
      ASSERT_EQ(client.send(1, 7, text), DIST_NET_SUCCESS);
    }
    for (dist_net_message_t& message : held) {
      ASSERT_TRUE(eventually([&] { return dist_net_receive(client, &message, 1) == 1; }));
    }
  }
  // More than a program may hold, and more than its memory for them takes.
  void exchange_messages() {
    for (int i = 0; i < 2'500; ++i) {
      const std::string text = std::to_string(i) + std::string(500, '.');
      ASSERT_EQ(client.send(1, 7, text), DIST_NET_SUCCESS) << dist_net_last_error();
      ASSERT_EQ(client.receive(), text);
    }
  }

  NodeThread node;
  Client client{node.socket};
  dist_net_message_t held[2]{};
};

TEST_F(ForkingProgram, StaysAttachedWhenItsChildGivesBackAllItHolds) {
  EXPECT_TRUE(ends_well(fork_child([&] {
    dist_net_release(client, held, 2);
    const bool is_told = client.send(1, 7, "x") == DIST_NET_DISCONNECTED &&
                         std::strstr(dist_net_last_error(), "forked") != nullptr;
    dist_net_close(client);
    return is_told;
  })));
  exchange_messages();
  EXPECT_EQ(text_of(held[0]), "first");
  EXPECT_EQ(text_of(held[1]), "second");
}

TEST_F(ForkingProgram, LeavesItsChildThePayloadsAsTheyWere) {
  int pipe[2];
  ASSERT_EQ(::pipe(pipe), 0);
  const pid_t child = fork_child([&] {
    char go = 0;
    return ::read(pipe[0], &go, 1) == 1 && text_of(held[0]) == "first" &&
           text_of(held[1]) == "second";
  });
  dist_net_release(client, held, 2);
  exchange_messages();
  ASSERT_EQ(::write(pipe[1], "x", 1), 1);
  EXPECT_TRUE(ends_well(child));
  ::close(pipe[0]);
  ::close(pipe[1]);
}

TEST_F(ForkingProgram, HasChildrenThatAttachAnew) {
  EXPECT_TRUE(ends_well(fork_child([&] {
    // The parent has the type, and keeps it.
    if (dist_net_reconnect(client) != DIST_NET_TYPE_TAKEN) return false;
    return client.send(1, 7, "from the child", DIST_NET_WANT_OUTCOME) == DIST_NET_SUCCESS &&
           client.outcome().outcome == DIST_NET_DELIVERED;
  })));
  EXPECT_EQ(client.receive(), "from the child");
}

TEST_F(ForkingProgram, MayForkWhileItsThreadsAreBusy) {
  std::atomic<bool> is_over{false};
  std::thread sending{[&] {
    while (!is_over) client.send(1, 8, "x");
  }};
  for (int i = 0; i < 30; ++i) {
    EXPECT_TRUE(ends_well(fork_child([&] {
      dist_net_close(client);
      return true;
    })));
  }
  is_over = true;
  sending.join();
  // The node may not have taken all that the thread has sent.
  ASSERT_TRUE(eventually(
      [&] { return client.send(1, 8, "last", DIST_NET_WANT_OUTCOME) == DIST_NET_SUCCESS; }));
  EXPECT_EQ(client.outcome().outcome, DIST_NET_NO_RECEIVER);
  exchange_messages();
}

TEST(Fork, AProgramThatHasEndedIsGoneThoughItsChildLives) {
  NodeThread node;
  int pipe[2];
  ASSERT_EQ(::pipe(pipe), 0);
  const pid_t program = fork_child([&] {
    Client client{node.socket};
    if (dist_net_bind(client, 7, DIST_NET_BIND_EXCLUSIVE) != DIST_NET_SUCCESS) return false;
    if (::fork() == 0) {  // ends when the test closes the pipe
      ::close(pipe[1]);
      char nothing;
      ::_exit(static_cast<int>(::read(pipe[0], &nothing, 1)));
    }
    ::_exit(0);
  });
  EXPECT_TRUE(ends_well(program));
  Client next{node.socket};
  EXPECT_TRUE(eventually(
      [&] { return dist_net_bind(next, 7, DIST_NET_BIND_EXCLUSIVE) == DIST_NET_SUCCESS; }));
  ::close(pipe[0]);
  ::close(pipe[1]);
}

TEST(Fork, LeavesLocalChannelsToTheParent) {
  NodeThread node;
  const std::uint32_t flags = DIST_NET_ACCEPT_LOCAL | DIST_NET_BY_REFERENCE;
  Client one{node.socket, "one", flags}, two{node.socket, "two", flags};
  dist_net_local_t *to_two = nullptr, *to_one = nullptr;
  ASSERT_EQ(dist_net_local_open(one, "two", &to_two), DIST_NET_SUCCESS);
  ASSERT_TRUE(eventually([&] { return dist_net_local_accept(two, &to_one) == DIST_NET_SUCCESS; }));
  ASSERT_EQ(dist_net_local_send(to_two, 1, "held", 4, 0), DIST_NET_SUCCESS);
  dist_net_message_t message;
  ASSERT_EQ(dist_net_local_receive(to_one, &message, 1), 1);
  EXPECT_TRUE(ends_well(fork_child([&] {
    const bool is_kept = text_of(message) == "held" &&
                         dist_net_local_send(to_one, 1, "x", 1, 0) == DIST_NET_DISCONNECTED;
    dist_net_local_release(to_one, &message, 1);
    dist_net_local_close(to_one);
    dist_net_local_close(to_two);
    return is_kept;
  })));
  dist_net_local_release(to_one, &message, 1);
  for (int i = 0; i < 3'000; ++i) {
    ASSERT_EQ(dist_net_local_send(to_two, 1, "on", 2, 0), DIST_NET_SUCCESS) << i;
    ASSERT_EQ(dist_net_local_receive(to_one, &message, 1), 1) << i;
    ASSERT_EQ(text_of(message), "on");
    dist_net_local_release(to_one, &message, 1);
  }
}

}  // namespace
}  // namespace ringroad::host::test
