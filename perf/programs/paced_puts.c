/* Starts --rate puts a second, whether or not earlier ones have ended, until SIGTERM. Then it waits
 * for the last ones, and prints each put's start (CLOCK_MONOTONIC) and latency in ns. */
#include <signal.h>
#include <stdio.h>
#include <time.h>

#include "perf/programs/puts.h"

/* The library waits in steps of a millisecond, so a put may start that late. Any further delay
 * counts as latency. */
enum { kStepNs = 1000000, kSecondNs = 1000000000, kPutsMax = 1 << 20 };

static volatile sig_atomic_t is_stopping;
static struct {
  uint64_t started_ns, ended_ns;
} times[kPutsMax];

static void stop(int number) { is_stopping = number; }

int main(int argc, char** argv) {
  const struct Options options = read_options(argc, argv);
  if (options.rate <= 0) die("--rate", "is required");
  signal(SIGTERM, stop);
  open_store(&options);
  uint32_t started = 0, ended = 0;
  for (uint64_t due = now_ns(); !is_stopping || ended < started;) {
    const uint64_t now = now_ns();
    if (!is_stopping && now >= due && started - ended < kSlotsMax) {
      static _Alignas(64) char value[16384];
      char key[16];
      if (started == kPutsMax) die("--rate", "is too high for so long a run");
      snprintf(key, sizeof key, "perf/%04u", started % kSlotsMax);
      write_message(value, options.size, started);
      times[started].started_ns = now < due + kStepNs ? now : due + kStepNs;
      start_put(started++, key, value, options.size);
      due += (uint64_t)(kSecondNs / options.rate);
    } else if (ended == started) {
      const struct timespec until = {(time_t)(due / kSecondNs), (long)(due % kSecondNs)};
      clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, NULL);
    } else {
      uint32_t numbers[kSlotsMax];
      const uint32_t count = poll_puts(1, numbers);
      for (uint32_t i = 0; i < count; ++i) times[numbers[i]].ended_ns = now_ns();
      if (ended == 0 && count > 0) fputs("ready\n", stderr);
      ended += count;
    }
  }
  for (uint32_t i = 0; i < started; ++i)
    printf("%lu %lu\n", times[i].started_ns, times[i].ended_ns - times[i].started_ns);
  return 0;
}
