// Once a declaration has returned, each later publish is stored or fails.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "dataplane/base/text_bytes.h"
#include "tests/sim/agents/world.h"
#include "tests/unit/stream/index_commands.h"

namespace ringroad::agent {
namespace {

class Routes : public testing::TestWithParam<int> {
 protected:
  static World& with_round_trip(World& world) {
    if (GetParam() != 0) world.set_paths({.round_trip = milliseconds(GetParam())});
    return world;
  }

  // Returns the event's position. 0: it went live, or has failed.
  std::uint64_t publish(const std::string& topic) {
    const dist_agent_bytes_t event{"e", 1};
    dist_agent_written_t written{};
    error_ = agent::publish(writer_, topic, {&event, 1}, 5000, written);
    return written.first;
  }
  // Until a live publish needs no answer of the cluster.
  void warm_up(const std::string& topic) {
    for (int i = 0; i < 2; ++i) {
      ASSERT_EQ(publish(topic), 0U);
      ASSERT_EQ(error_, DIST_AGENT_OK);
      world_.run_for(seconds(5));
    }
    publish(topic);
    ASSERT_EQ(writer_.routes().known(topic, world_.now()), Route::kLive);
  }
  // Returns how long it took.
  Nanos declare(const std::string& topic) {
    const Nanos begun_at = world_.now();
    error_ = agent::declare(owner_, "t/" + topic, machine::kUsualTopic, world_.soon());
    return world_.now() - begun_at;
  }
  // As a gateway does.
  machine::Answer create(const std::string& stream, std::string_view subjects,
                         bool removes = false) {
    const machine::Keep keep = stream[0] == 'q' ? machine::kUsualQueue : machine::Keep{};
    Buffer value;
    machine::append_item(machine::IndexDeclaration{.removes = removes, .keep = keep}, value);
    append_bytes(bytes_in(subjects), value);
    const Reply reply = owner_.line().ask(
        {.request = {.kind = Kind::kIndex, .key = bytes_in(stream), .value = value}},
        world_.soon());
    bool is_over = false;
    await_publishers(owner_.line(), [&is_over] { is_over = true; });
    EXPECT_TRUE(world_.run_until([&] { return is_over; }));
    return reply.answer();
  }
  std::uint64_t stored_in(std::string_view stream) {
    world_.run_for(seconds(2));
    return world_.index().find(bytes_in(stream))->last;
  }

  World world_;
  Agent& owner_ = with_round_trip(world_).open("owner", 1);
  Agent& writer_ = world_.open("writer", 2);
  dist_agent_error_t error_ = DIST_AGENT_OK;
};

INSTANTIATE_TEST_SUITE_P(RoundTripMs, Routes, testing::Values(0, 30, 300));

TEST_P(Routes, ARunningPublisherStoresItsNextEvent) {
  warm_up("news");
  EXPECT_LT(declare("news"), milliseconds(100 + 12 * GetParam()));
  EXPECT_EQ(publish("news"), 1U);
}

TEST_P(Routes, ALivePublishNeverWaitsForOtherNodes) {
  warm_up("news");
  for (int i = 0; i < 40; ++i) {
    world_.run_for(milliseconds(330));
    if (i % 10 == 0) declare("other." + std::to_string(i));
    const Nanos begun_at = world_.now();
    EXPECT_EQ(publish("news"), 0U);
    EXPECT_LT(world_.now() - begun_at, milliseconds(10)) << i;
  }
}

TEST_P(Routes, AHaltedPublisherDelaysADeclarationByOneLease) {
  warm_up("news");
  World::halt(writer_);
  EXPECT_LT(declare("news"), kRouteLeaseTime + milliseconds(100 + 4 * GetParam()));
  ASSERT_EQ(error_, DIST_AGENT_OK);
  World::halt(writer_, false);
  EXPECT_EQ(publish("news"), 1U);
}

TEST_P(Routes, APublisherThatIsCutOffFails) {
  warm_up("news");
  world_.cluster.isolate(2);
  declare("news");
  ASSERT_EQ(error_, DIST_AGENT_OK);
  publish("news");
  EXPECT_NE(error_, DIST_AGENT_OK);
}

TEST_P(Routes, AStreamStoresTheEventsOnItsSubjectsUntilItIsRemoved) {
  warm_up("orders.new");
  ASSERT_EQ(create("t/ORDERS", "other orders.>").status, machine::Status::kOk);
  ASSERT_EQ(create("q/WORK", "work.*").status, machine::Status::kOk);
  EXPECT_EQ(publish("orders.new"), 1U);
  EXPECT_EQ(publish("orders.old.x"), 2U);
  EXPECT_EQ(publish("work.x"), 1U);
  EXPECT_EQ(publish("work.x.y"), 0U);
  EXPECT_EQ(stored_in("t/ORDERS"), 2U);
  EXPECT_EQ(stored_in("q/WORK"), 1U);
  EXPECT_EQ(rejection_in(world_.cluster.told(1, machine::remove_stream("t/ORDERS")).answer),
            machine::Rejection::kOtherCreator);
  ASSERT_EQ(create("t/ORDERS", "", true).status, machine::Status::kOk);
  EXPECT_EQ(publish("orders.new"), 0U);
  EXPECT_EQ(error_, DIST_AGENT_OK);
  declare("orders.old.x");
  EXPECT_EQ(publish("orders.old.x"), 1U);
}

TEST_P(Routes, ASubjectHasOneStream) {
  declare("pay.in");
  for (const char* const subjects : {"pay.*", "x *.in", ">"})
    EXPECT_EQ(rejection_in(create("t/PAY", subjects)), machine::Rejection::kOverlap) << subjects;
  EXPECT_EQ(create("t/PAY", "pay.out.*").status, machine::Status::kOk);
  declare("pay.out.eu");
  EXPECT_EQ(error_, DIST_AGENT_INVALID_ARGUMENT);
  EXPECT_THAT(last_error(), testing::HasSubstr("already stores that subject"));
}

}  // namespace
}  // namespace ringroad::agent
