// The generator as a program of a node that has nothing to tell it.
#include "tools/ringroad-gen/application_driver.h"

#include <gtest/gtest.h>

#include <atomic>
#include <thread>
#include <vector>

#include "tests/unit/host/client.h"
#include "tests/unit/host/fake_node.h"

namespace ringroad::gen {
namespace {

// Its next message has always fallen due since its last poll, as on a crowded machine.
class LateRole final : public Role {
 public:
  std::vector<Binding> bindings() const override { return {}; }
  bool done() const override { return polls_ >= 1'000; }
  void stop() override {}
  DeliverResult on_message(const InboundMessage&) override { return DeliverResult::kNoReceiver; }
  void on_outcome(NodeId, std::uint64_t, Outcome) override {}
  std::uint32_t poll(Nanos now, Sender&) override {
    ++polls_;
    due_ = now - milliseconds(1);
    return 0;
  }
  void publish() override {}
  bool arm() override { return true; }
  void disarm() override {}
  Nanos next_deadline() const override { return due_; }

 private:
  std::atomic<int> polls_{0};
  Nanos due_{};
};

TEST(ApplicationDriver, DoesNotSleepPastADeadlineThatItHasMissed) {
  host::test::NodeThread node;
  const auto driver = attach_to(node.socket, /*spin_us=*/0);
  ASSERT_TRUE(driver.ok()) << driver.status();
  LateRole role;
  const std::jthread running{[&] { (*driver)->run(role).IgnoreError(); }};
  EXPECT_TRUE(host::test::eventually([&] { return role.done(); }));
  node.stop();  // ends a sleep
}

}  // namespace
}  // namespace ringroad::gen
