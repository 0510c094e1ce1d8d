/* Replicates numbered commands. `submit` keeps --window of them unacknowledged, with one call each.
 * `read` checks their order and every byte on the member --peer, and counts them in the file
 * --counters. A command is done when it is acknowledged, and all readers have counted it.
 * Commands.java has the same commands and counters. */
#include "perf/programs/commands.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum { kMembers = 3, kWindowMax = 1 << 16 };
static const uint64_t kStallNs = 10'000'000'000;

static struct Options options;
static struct Counter {
  alignas(128) _Atomic uint64_t checked;
}* counters;
static uint64_t submitted, acknowledged, done, checked;

static void map_counters(void) {
  if (options.counters == nullptr) die("--counters", "is required");
  const size_t size = kMembers * sizeof *counters;
  const int file = open(options.counters, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (file < 0 || ftruncate(file, (off_t)size) != 0) die(options.counters, strerror(errno));
  counters = mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (counters == MAP_FAILED) die(options.counters, strerror(errno));
  close(file);
}

/* Small numbers have many zero bytes, which would compress. */
static uint64_t scrambled(uint64_t number) { return (number + 1) * 6364136223846793005; }

void on_command(const void* command, size_t size) {
  if (size != options.size) die("a command", "has the wrong size");
  check_message(command, size, scrambled(checked++));
}

void check_echo(const void* echo, size_t size, uint64_t number) {
  if (size != options.size) die("an echo", "has the wrong size");
  check_message(echo, 32, scrambled(number));
}

static _Noreturn void run_reader(void) {
  if (options.peer == 0 || options.peer > kMembers) die("--peer", "is 1 to 3");
  open_reader(&options);
  fputs("ready\n", stderr);
  for (;;) {
    read_commands();
    atomic_store_explicit(&counters[options.peer - 1].checked, checked, memory_order_relaxed);
  }
}

/* Returns how many commands have become done since the last call. */
static uint64_t count_done(uint64_t now) {
  static uint64_t progress_ns;
  uint64_t least = acknowledged;
  for (int member = 0; member < kMembers; ++member) {
    const uint64_t count = atomic_load_explicit(&counters[member].checked, memory_order_relaxed);
    if (count < least) least = count;
  }
  const uint64_t more = least - done;
  done = least;
  if (more != 0 || progress_ns == 0) progress_ns = now;
  if (now - progress_ns > kStallNs) {
    die(least == acknowledged ? "the cluster" : "a reader", "has made no progress for 10 s");
  }
  return more;
}

static uint64_t step(void) {
  static alignas(64) char command[16384];
  static uint64_t started_ns[kWindowMax];
  static uint64_t first_ns;
  uint32_t wait_us = kWaitMs * 1000;
  for (const uint64_t now = now_ns(); submitted - acknowledged < options.window;) {
    if (first_ns == 0) first_ns = now;
    /* With a rate, a command's latency counts from when it was due. */
    const uint64_t due =
        options.rate == 0 ? now : first_ns + (uint64_t)((double)submitted * 1e9 / options.rate);
    if (due > now) {
      wait_us = (uint32_t)((due - now) / 1000);
      break;
    }
    write_message(command, options.size, scrambled(submitted));
    if (!submit_command(command, options.size)) break;
    started_ns[submitted++ % kWindowMax] = due;
  }
  const uint64_t end = acknowledged + poll_acknowledgements(wait_us);
  const uint64_t now = now_ns();
  while (acknowledged < end) record_latency(now - started_ns[acknowledged++ % kWindowMax]);
  return count_done(now);
}

int main(int argc, char** argv) {
  options = read_options(argc, argv);
  map_counters();
  if (strcmp(options.role, "read") == 0) run_reader();
  if (options.window == 0 || options.window > kWindowMax) die("--window", "is 1 to 65,536");
  open_writer(&options);
  measure(&options, step);
  options.window = 0; /* the run fails unless the remaining commands arrive too */
  while (done < submitted) step();
  return 0;
}
