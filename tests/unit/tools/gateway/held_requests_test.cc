#include "tools/ringroad-gateway/core/held_requests.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>

namespace ringroad::gateway {
namespace {

using Serial = HeldRequests::Serial;
using Serials = std::vector<Serial>;

constexpr std::uint64_t kClient = 7, kOther = 8;
constexpr std::size_t kWindow = 16;

// An endless queue, and one client that works on its jobs in turn. Times are in seconds.
class SequentialWorker {
 public:
  explicit SequentialWorker(int patience) : patience_(patience) {}

  void work(int jobs, int job_time) {
    for (int job = 0; job < jobs; ++job) {
      pause(job_time);
      const Serial serial = backlog_.front();
      backlog_.pop_front();
      in_time += deadlines_.contains(serial) && !is_revoked(serial) ? 1 : 0;
      const Serials later = deadlines_.erase(serial) == 1
                                ? held_.on_reply(serial, seconds(now_))
                                : held_.on_late_reply(serial, kClient, seconds(now_));
      for (const Serial one : later) {
        if (!is_revoked(one)) deadlines_.at(one) = now_ + patience_;
      }
    }
  }

  void pause(int time) {
    for (const int end = now_ + time; now_ < end;) {
      while (deadlines_.size() < kWindow) {
        backlog_.push_back(++last_);
        held_.add(last_, true, seconds(now_));
        held_.on_handed(backlog_.back(), kClient);
        deadlines_[backlog_.back()] = now_ + patience_;
      }
      backlog_max = std::max(backlog_max, backlog_.size());
      ++now_;
      for (const auto& [one, deadline] : deadlines_) {
        if (is_revoked(one)) held_.on_revoked(one, seconds(now_));
      }
      for (const Serial one : held_.poll_expired(seconds(now_))) deadlines_.erase(one);
    }
  }

  int in_time = 0;
  std::size_t backlog_max = 0;

 private:
  bool is_revoked(Serial serial) const { return now_ >= deadlines_.at(serial); }

  const int patience_;
  int now_ = 0;
  Serial last_ = 0;
  HeldRequests held_;
  std::map<Serial, int> deadlines_;  // of the jobs in the window
  std::deque<Serial> backlog_;
};

TEST(HeldRequests, ASequentialWorkerFinishesEachJobThatFitsThePatience) {
  for (const int patience : {5, 30, 600, 3600}) {
    for (const int job_time : {1, 3, 4, 10, 29, 65, 300, 599, 3599}) {
      if (job_time >= patience) continue;
      SequentialWorker worker(patience);
      worker.work(20, job_time);
      EXPECT_EQ(worker.in_time, 20) << patience << " " << job_time;
      EXPECT_EQ(worker.backlog_max, kWindow);
    }
  }
}

TEST(HeldRequests, AWorkerRecoversFromAStallOfAnyLength) {
  for (const int stall : {31, 89, 91, 200, 1000}) {
    for (const int job_time : {1, 4, 29}) {
      SequentialWorker worker(30);
      worker.pause(stall);
      const int stale = static_cast<int>(worker.backlog_max);
      worker.work(stale + 16, job_time);
      worker.in_time = 0;
      worker.work(40, job_time);
      EXPECT_EQ(worker.in_time, 40) << stall << " " << job_time;
    }
  }
}

TEST(HeldRequests, ExpiredJobsAreNotReplacedWhileTheWorkerStillRepliesToThem) {
  for (const int job_time : {6, 20, 59}) {
    SequentialWorker worker(5);
    worker.work(100, job_time);
    EXPECT_EQ(worker.backlog_max, kWindow) << job_time;
  }
}

TEST(HeldRequests, ASilentClientLosesACallWhenItIsRevokedAndAJobAMinuteLater) {
  for (const int revoked_at : {1, 59, 61, 3600, 86'000}) {
    HeldRequests held;
    const Serial call = 1, job = 2;
    for (const Serial serial : {call, job}) {
      held.add(serial, serial == job, Nanos{});
      held.on_handed(serial, kClient);
    }
    const auto expired_at = [&](int now) { return held.poll_expired(seconds(now)); };
    EXPECT_EQ(expired_at(revoked_at), Serials{});
    for (const Serial serial : {call, job}) held.on_revoked(serial, seconds(revoked_at));
    EXPECT_EQ(expired_at(revoked_at), Serials{call});
    EXPECT_EQ(expired_at(revoked_at + 59), Serials{});
    EXPECT_EQ(expired_at(revoked_at + 60), Serials{job});
    EXPECT_EQ(held.on_disconnect(kClient), Serials{});
  }
}

TEST(HeldRequests, AReplyRestartsOnlyTheLaterJobsOfTheSameClient) {
  HeldRequests held;
  for (Serial serial = 1; serial <= 6; ++serial) {
    held.add(serial, serial != 4, Nanos{});
    held.on_handed(serial, serial == 5 ? kOther : kClient);
  }
  EXPECT_EQ(held.on_reply(2, seconds(1)), (Serials{3, 6}));
  EXPECT_EQ(held.on_reply(3, seconds(1) + milliseconds(1)), Serials{});  // a quick one
  EXPECT_EQ(held.on_reply(4, seconds(2)), Serials{6});
  EXPECT_EQ(held.on_late_reply(99, kClient, seconds(3)), Serials{});
  EXPECT_EQ(held.on_late_reply(2, kClient, seconds(4)), Serials{6});
  EXPECT_EQ(held.on_late_reply(2, kClient, seconds(5)), Serials{});
}

TEST(HeldRequests, ARequestGoesBackWhenTheLastClientThatHasItDisconnects) {
  HeldRequests held;
  for (Serial serial = 1; serial <= 3; ++serial) {
    held.add(serial, serial != 1, Nanos{});
    held.on_handed(serial, kClient);
    held.on_revoked(serial, Nanos{});
  }
  held.on_handed(2, kClient);  // it is in two queue groups
  held.on_handed(3, kOther);
  EXPECT_EQ(held.on_disconnect(kClient), (Serials{1, 2}));
  EXPECT_EQ(held.on_disconnect(kOther), Serials{3});
  EXPECT_EQ(held.poll_expired(seconds(1'000'000)), Serials{});
}

}  // namespace
}  // namespace ringroad::gateway
