// A registry handle against a node that answers as the test says.
#include <gtest/gtest.h>

#include <cstring>
#include <deque>

#include "consensus/machine/answer.h"
#include "dataplane/client/dist_registry.h"
#include "dataplane/host/registry_protocol.h"
#include "tests/unit/host/fake_node.h"

namespace ringroad::host::test {
namespace {

constexpr RegistryOutcome kAnswered = RegistryOutcome::kDone;
constexpr RegistryOutcome kNoQuorum = RegistryOutcome::kNoQuorum;
constexpr RegistryOutcome kTimedOut = RegistryOutcome::kTimedOut;

// Opens and closes every session; answers writes with the outcomes given, one after the other.
class Consensus {
 public:
  explicit Consensus(NodeThread& node, std::deque<RegistryOutcome> outcomes)
      : outcomes_(std::move(outcomes)) {
    node.pause();
    node.node.registry.reply_to = [this](std::string_view question) { return answer(question); };
    node.resume();
  }

 private:
  std::string answer(std::string_view question) {
    RegistryRequestHeader asked{};
    std::memcpy(&asked, question.data(), sizeof asked);
    const auto kind = static_cast<machine::Kind>(question[sizeof asked + 1]);
    RegistryReplyHeader reply{};
    reply.token = asked.token;
    reply.version = kRegistryVersion;
    if (kind != machine::Kind::kOpenSession && kind != machine::Kind::kCloseSession) {
      reply.outcome = outcomes_.front();
      outcomes_.pop_front();
    }
    std::string bytes(sizeof reply, '\0');
    std::memcpy(bytes.data(), &reply, sizeof reply);
    return reply.outcome == kAnswered ? bytes + told(kind) : bytes;
  }

  static std::string told(machine::Kind kind) {
    std::string bytes(machine::kAnswerHeaderBytes, '\0');
    machine::AnswerWriter(std::as_writable_bytes(std::span(bytes)))
        .finish(kind, {.revision = machine::Revision{1}, .value = 1});
    return bytes;
  }

  std::deque<RegistryOutcome> outcomes_;
};

dist_registry_error_t put(const std::string& socket) {
  const dist_net_options_t options{nullptr, socket.c_str(), nullptr, DIST_NET_ANY_NODE, 0};
  dist_registry_t* registry = nullptr;
  EXPECT_EQ(dist_registry_open(&options, &registry), DIST_NET_SUCCESS) << dist_net_last_error();
  const auto error = dist_registry_put(registry, "key", 3, "value", 5, 0, 5'000, nullptr);
  dist_registry_close(registry);
  return error;
}

TEST(Registry, AWriteThatWasNeverTakenIsSaidToBeUndone) {
  NodeThread node;
  const Consensus consensus(node, {kNoQuorum});
  EXPECT_EQ(put(node.socket), DIST_REGISTRY_NO_QUORUM);
}

TEST(Registry, AWriteWhoseFirstAskingMayHaveDoneItIsNotSaidToBeUndoneByTheSecond) {
  NodeThread node;
  const Consensus consensus(node, {kTimedOut, kNoQuorum});
  EXPECT_EQ(put(node.socket), DIST_REGISTRY_TIMED_OUT);
}

TEST(Registry, AWriteThatIsAskedAgainAndAnsweredIsDone) {
  NodeThread node;
  const Consensus consensus(node, {kTimedOut, kAnswered});
  EXPECT_EQ(put(node.socket), DIST_REGISTRY_OK);
}

TEST(Registry, ACallWithATooLongKeyAsksNothingAndCanBeRepeated) {
  NodeThread node;
  const Consensus consensus(node, {kTimedOut});
  const dist_net_options_t options{nullptr, node.socket.c_str(), nullptr, DIST_NET_ANY_NODE, 0};
  dist_registry_t* registry = nullptr;
  ASSERT_EQ(dist_registry_open(&options, &registry), DIST_NET_SUCCESS) << dist_net_last_error();
  const std::string end(machine::kKeyBytesMax + 1, 'x');
  dist_registry_item_t items[2];
  std::uint32_t count = 2;
  EXPECT_EQ(dist_registry_range(registry, "a", 1, end.data(), end.size(), DIST_REGISTRY_STALE,
                                5'000, items, &count, nullptr),
            DIST_REGISTRY_TOO_LARGE);
  EXPECT_EQ(count, 2u);
  dist_registry_event_t event;
  dist_registry_watch_t watch{};
  EXPECT_EQ(dist_registry_watch(registry, "a", 1, end.data(), end.size(), 5'000, &event, 1, &watch),
            DIST_REGISTRY_TOO_LARGE);
  EXPECT_EQ(watch.next_revision, 0u);
  dist_registry_close(registry);
}

}  // namespace
}  // namespace ringroad::host::test
