/* Keeps --window puts in flight, each on a key of its own. Values differ, and do not compress. */
#include "perf/programs/puts.h"

#include <stdio.h>

static struct Options options;
static char keys[kSlotsMax][16];
static uint64_t started_ns[kSlotsMax];

static void put(uint32_t slot, uint64_t now) {
  static _Alignas(64) char value[8192];
  static uint64_t number;
  number = number * 6364136223846793005 + 1;
  write_message(value, options.size, number);
  started_ns[slot] = now;
  start_put(slot, keys[slot], value, options.size);
}

static uint64_t step(void) {
  uint32_t slots[kSlotsMax];
  const uint32_t count = finish_puts(slots);
  const uint64_t now = now_ns();
  for (uint32_t i = 0; i < count; ++i) {
    record_latency(now - started_ns[slots[i]]);
    put(slots[i], now);
  }
  return count;
}

int main(int argc, char** argv) {
  options = read_options(argc, argv);
  if (options.window == 0 || options.window > kSlotsMax) die("--window", "is 1 to 1,024");
  open_store(&options);
  for (uint32_t slot = 0; slot < options.window; ++slot) {
    snprintf(keys[slot], sizeof keys[slot], "perf/%04u", slot);
    put(slot, now_ns());
  }
  measure(&options, step);
  return 0;
}
