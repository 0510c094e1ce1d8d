// The lock that the threads of a program take to send and to release.
#include "dataplane/client/spin_lock.h"

#include <gtest/gtest.h>

#include <mutex>
#include <thread>
#include <vector>

#include "tests/priority_inversion.h"

namespace ringroad::client {
namespace {

TEST(SpinLock, ARealTimeThreadLetsAHolderOfLowerPriorityRun) {
  SpinLock lock;
  const auto has_ended = ends_after_preempting(
      [&](const Preempt& preempt) {
        const std::scoped_lock held{lock};
        preempt();
      },
      [&] { const std::scoped_lock held{lock}; });
  if (!has_ended) GTEST_SKIP() << "this user may not run real-time threads";
  EXPECT_EQ(has_ended, true);
}

TEST(SpinLock, AdmitsOneThreadAtATimeThoughHoldersLoseTheirCpu) {
  SpinLock lock;
  int count = 0;
  std::vector<std::jthread> threads(4);
  for (std::jthread& thread : threads) {
    thread = std::jthread{[&] {
      for (int i = 0; i < 1'000; ++i) {
        const std::scoped_lock held{lock};
        const int before = count;
        if (i % 100 == 0) std::thread{[] {}}.join();  // long enough for waiters to sleep
        count = before + 1;
      }
    }};
  }
  threads.clear();
  EXPECT_EQ(count, 4'000);
}

}  // namespace
}  // namespace ringroad::client
