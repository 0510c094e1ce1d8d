#include "consensus/agent/job_timeout.h"

#include "gtest/gtest.h"

namespace ringroad::agent {
namespace {

// When the cluster would take a job from a handler that never ends.
Nanos time_until_taken_back(Nanos of_queue) {
  const JobTimeout timeout(of_queue);
  Nanos extended_at;
  for (Nanos now; now < extended_at + of_queue; now = now + timeout.check_interval()) {
    if (timeout.extends_running(now - extended_at, now, true)) extended_at = now;
  }
  return extended_at + of_queue;
}

TEST(JobTimeout, IsAnHourByDefaultAndElseWhatTheProgramChose) {
  EXPECT_GE(time_until_taken_back(seconds(30)), seconds(3600));
  EXPECT_LE(time_until_taken_back(seconds(30)), seconds(3630));
  for (const Nanos chosen : {milliseconds(100), seconds(30), seconds(7200)}) {
    EXPECT_LT(time_until_taken_back(JobTimeout::chosen(chosen)), chosen + microseconds(1));
  }
}

}  // namespace
}  // namespace ringroad::agent
