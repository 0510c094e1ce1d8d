// A follower's backlog on a real link, beside urgent messages and those of a program. Virtual time.
#include "consensus/lcore/bulk_queue.h"

#include <gtest/gtest.h>

#include <array>
#include <string>

#include "tests/sim/link/stream_end.h"

namespace ringroad::sim {
namespace {

// A leader always has 32 appends of 64 KiB without an outcome.
class Backlog {
 public:
  static constexpr std::uint32_t kAppendBytes = 64 * 1024, kShortBytes = 100;

  Backlog(Nanos round_trip, std::uint64_t bits_per_second)
      : out_(Prng{1}, round_trip / 2, bits_per_second),
        back_(Prng{2}, round_trip / 2, bits_per_second) {
    while (leader_.link.state() != LinkState::kUp) step();
    has_backlog = true;
    run(seconds(2));
  }

  void run(Nanos span) {
    for (const Nanos end = now_ + span; now_ < end;) step();
  }
  // Until a short message has arrived, or for `limit`.
  Nanos delay_of(Priority priority, Nanos limit) {
    const Nanos began = now_;
    const auto short_ones = [this] { return follower_.received_bytes % kAppendBytes; };
    const std::uint64_t before = short_ones();
    EXPECT_EQ(offer(priority, kShortBytes), SendResult::kAccepted);
    while (short_ones() == before && now_ - began < limit) step();
    return now_ - began;
  }
  // The bytes that arrive in that time: of appends, and of the program.
  std::pair<double, double> measure(Nanos span) {
    const std::uint64_t before = follower_.received_bytes;
    follower_.urgent_times.clear();
    run(span);
    const std::uint64_t appended = follower_.urgent_times.size() * kAppendBytes;
    return {static_cast<double>(appended),
            static_cast<double>(follower_.received_bytes - before - appended)};
  }
  // How long a frame that leaves now waits on the path.
  Nanos queue() const { return out_.queue(now_); }

  bool has_backlog = false, program_floods = false;
  Priority flood_priority{4};

 private:
  static LinkConfig config_of(std::uint16_t self, std::uint16_t peer) {
    return {.self = NodeId{self}, .peer = NodeId{peer}, .backs_off_on_loss = true};
  }
  SendResult offer(Priority priority, std::uint32_t bytes) {
    OutboundMessage message{};
    message.to = NodeId{2};
    message.priority = priority;
    message.length = bytes;
    message.payload = payload_.data();
    return leader_.link.offer(message);
  }
  void exchange(StreamEnd& from, SimulatedPath& path, StreamEnd& to) {
    if (now_ >= from.link.next_deadline()) from.link.on_time(now_);
    while (from.link.has_work()) {
      auto frame = path.take_buffer(from.link.config().frame_bytes_max);
      frame->size = from.link.poll_frame(now_, frame->bytes);
      if (frame->size == 0) break;
      if (path.queue(now_) < milliseconds(50)) path.send(std::move(frame), now_);
    }
    while (path.next_arrival() <= now_) to.receive(path.arrive(), now_, path);
  }
  void step() {
    now_ = now_ + microseconds(100);
    Link& link = leader_.link;
    for (; has_backlog && queued_ + link.unresolved(Priority{0}) < appends_.size(); ++queued_) {
      queue_.push(&appends_[pushed_++ % appends_.size()]);
    }
    while (const consensus::LcoreBuffer* const append = queue_.poll_message(&link, now_)) {
      EXPECT_EQ(append, &appends_[(pushed_ - queued_--) % appends_.size()]);
      EXPECT_EQ(offer(Priority{0}, kAppendBytes), SendResult::kAccepted);
    }
    if (program_floods && link.unresolved(flood_priority) < 256)
      (void)offer(flood_priority, 16 * 1024);
    exchange(leader_, out_, follower_);
    exchange(follower_, back_, leader_);
  }

  Nanos now_ = seconds(1);
  const std::vector<std::byte> payload_ = std::vector<std::byte>(kAppendBytes);
  SimulatedPath out_, back_;
  StreamEnd leader_{config_of(1, 2), 1, now_}, follower_{config_of(2, 1), 2, now_};
  std::array<consensus::LcoreBuffer, 32> appends_;
  consensus::BulkQueue queue_;
  std::size_t pushed_ = 0, queued_ = 0;
};

constexpr std::array<std::uint64_t, 4> kMegabits{2, 5, 20, 100};
constexpr std::array<Nanos, 2> kRoundTrips{milliseconds(2), milliseconds(30)};

template <typename Check>
void on_each_path(Check check) {
  for (const std::uint64_t megabits : kMegabits) {
    for (const Nanos round_trip : kRoundTrips) {
      SCOPED_TRACE(std::to_string(megabits) + " Mb/s, " + std::to_string(round_trip.count) + " ns");
      Backlog backlog(round_trip, megabits * 1'000'000);
      check(backlog, static_cast<std::int64_t>(megabits) * 125'000);
    }
  }
}

// They wait for the path's queue, a window and an append, whatever the backlog is.
TEST(BulkQueue, ShortMessagesOfAnyPriorityPassABacklog) {
  on_each_path([](Backlog& backlog, std::int64_t bytes_per_second) {
    const Nanos limit = milliseconds(250) + seconds(Backlog::kAppendBytes) / bytes_per_second;
    for (std::uint8_t priority = 0; priority < kPriorities; ++priority) {
      EXPECT_LT(backlog.delay_of(Priority{priority}, limit).count, limit.count) << +priority;
      backlog.run(milliseconds(110));
    }
  });
}

// They wait for the frames that have left, as a heartbeat would, but for no turn of the backlog.
TEST(BulkQueue, UrgentMessagesOfProgramsWaitOnlyForThePath) {
  Backlog backlog(milliseconds(1), 1'000'000'000);
  for (std::uint8_t priority = 1; priority <= kUrgentPriorityMax; ++priority) {
    for (int i = 0; i < 20; ++i) {
      const Nanos limit = backlog.queue() + milliseconds(3);
      EXPECT_LT(backlog.delay_of(Priority{priority}, seconds(1)).count, limit.count) << +priority;
      backlog.run(milliseconds(7));
    }
  }
}

TEST(BulkQueue, ABacklogKeepsHalfThePathBesideAnUrgentFlood) {
  on_each_path([](Backlog& backlog, std::int64_t bytes_per_second) {
    backlog.program_floods = true;
    backlog.flood_priority = Priority{1};
    const auto [appended, of_program] = backlog.measure(seconds(4));
    EXPECT_GT((appended + of_program) / static_cast<double>(bytes_per_second * 4), 0.8);
    EXPECT_NEAR(appended / (appended + of_program), 0.5, 0.1);
  });
}

TEST(BulkQueue, ABacklogFillsThePathAndLeavesAQuarterToAProgramThatWantsIt) {
  on_each_path([](Backlog& backlog, std::int64_t bytes_per_second) {
    const auto most = static_cast<double>(bytes_per_second) * 4;
    EXPECT_GT(backlog.measure(seconds(4)).first / most, 0.8);
    backlog.program_floods = true;
    const auto [appended, of_program] = backlog.measure(seconds(4));
    EXPECT_GT((appended + of_program) / most, 0.8);
    EXPECT_NEAR(of_program / (appended + of_program), 0.25, 0.1);
  });
}

TEST(BulkQueue, AppendsAfterAQuietTimeDoNotWaitForAProgram) {
  for (std::int64_t quiet_ms = 500; quiet_ms < 530; quiet_ms += 5) {
    Backlog backlog(milliseconds(2), 100'000'000);
    backlog.program_floods = true;
    backlog.run(milliseconds(quiet_ms));
    backlog.has_backlog = false;
    backlog.run(milliseconds(quiet_ms));
    backlog.has_backlog = true;
    backlog.delay_of(Priority{0}, milliseconds(1));  // a heartbeat is ahead of them
    EXPECT_GT(backlog.measure(milliseconds(90)).first, 0) << quiet_ms;
  }
}

}  // namespace
}  // namespace ringroad::sim
