#include "perf/programs/load.h"

#include <arpa/inet.h>
#include <errno.h>
#include <getopt.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { kBucketNs = 50, kBuckets = 1 << 21 };
static uint32_t latencies[kBuckets];
static uint64_t latency_count;
static bool is_measuring;

void die(const char* what, const char* why) {
  fprintf(stderr, "%s: %s: %s\n", program_invocation_short_name, what, why);
  _Exit(1);
}

struct Options read_options(int argc, char** argv) {
  static const struct option kKnown[] = {
      {"address", 1, nullptr, 'a'},     {"peer", 1, nullptr, 'n'},     {"size", 1, nullptr, 'b'},
      {"size-max", 1, nullptr, 'm'},    {"seconds", 1, nullptr, 's'},  {"warmup", 1, nullptr, 'u'},
      {"rate", 1, nullptr, 'r'},        {"window", 1, nullptr, 'w'},   {"poll", 0, nullptr, 'p'},
      {"pid", 1, nullptr, 'i'},         {"pair", 1, nullptr, 't'},     {"batch", 1, nullptr, 'c'},
      {"first-trips", 1, nullptr, 'f'}, {"counters", 1, nullptr, 'o'}, {}};
  struct Options options = {.size = 64, .seconds = 1, .warmup_seconds = 0.2, .window = 1000};
  bool is_wrong = false;
  for (int key; (key = getopt_long(argc, argv, "", kKnown, nullptr)) != -1;) {
    const double number = optarg == nullptr ? 0 : strtod(optarg, nullptr);
    if (key == 'a') options.address = optarg;
    if (key == 'o') options.counters = optarg;
    if (key == 'n') options.peer = (uint32_t)number;
    if (key == 't') options.pair = (uint32_t)number;
    if (key == 'b') options.size = (size_t)number;
    if (key == 'm') options.size_max = (size_t)number;
    if (key == 's') options.seconds = number;
    if (key == 'u') options.warmup_seconds = number;
    if (key == 'r') options.rate = number;
    if (key == 'w') options.window = (uint32_t)number;
    if (key == 'c') options.batch_bytes = (size_t)number;
    if (key == 'f') options.first_trips = (uint32_t)number;
    if (key == 'p') options.polls = true;
    is_wrong = is_wrong || key == '?' || (key == 'i' && options.pid_count == kPidsMax);
    if (key == 'i' && !is_wrong) options.pids[options.pid_count++] = (int)number;
  }
  if (options.size_max < options.size) options.size_max = options.size;
  if (is_wrong || optind + 1 != argc || options.address == nullptr || options.size == 0 ||
      options.size % 32 != 0 || options.size_max % 32 != 0 || options.size_max > 16384 ||
      (options.batch_bytes != 0 && options.batch_bytes < options.size_max)) {
    die("usage",
        "source|sink|ping|pong|put|submit|read --address A [--peer NODE] [--size 32,64,...,16384] "
        "[--size-max BYTES] [--seconds S] [--warmup S] [--rate N] [--window N] [--poll] [--pair N] "
        "[--batch BYTES] [--first-trips N] [--counters FILE] [--pid PID]...");
  }
  options.role = argv[optind];
  return options;
}

static uint64_t read_clock(clockid_t clock) {
  struct timespec time;
  if (clock_gettime(clock, &time) != 0) die("a measured process has ended", strerror(errno));
  return (uint64_t)time.tv_sec * 1000000000 + (uint64_t)time.tv_nsec;
}

uint64_t now_ns(void) { return read_clock(CLOCK_MONOTONIC); }

struct CpuTimes {
  uint64_t ns[1 + kPidsMax]; /* of this process, and of each --pid */
};
struct Ticks {
  double user, kernel; /* of all these processes */
};

/* Fields 14 and 15 of proc_pid_stat(5). The second field is a name in parentheses. */
static void add_ticks(int pid, struct Ticks* ticks) {
  char text[1024];
  snprintf(text, sizeof text, "/proc/%d/stat", pid);
  FILE* file = fopen(text, "re");
  if (file == nullptr || fgets(text, sizeof text, file) == nullptr) die("--pid", "no such process");
  fclose(file);
  char* at = strrchr(text, ')');
  for (int field = 2; field < 14 && at != nullptr; ++field) at = strchr(at + 1, ' ');
  if (at == nullptr) die("/proc", "has an unknown format");
  ticks->user += strtod(at, &at);
  ticks->kernel += strtod(at, nullptr);
}

static struct CpuTimes read_cpu_times(const struct Options* options) {
  struct CpuTimes times = {0};
  for (int i = 0; i <= options->pid_count; ++i) {
    const int pid = i == 0 ? getpid() : options->pids[i - 1];
    clockid_t clock;
    if (clock_getcpuclockid(pid, &clock) != 0) die("--pid", "no such process");
    times.ns[i] = read_clock(clock);
  }
  return times;
}

static struct Ticks read_ticks(const struct Options* options) {
  struct Ticks ticks = {0};
  add_ticks(getpid(), &ticks);
  for (int i = 0; i < options->pid_count; ++i) add_ticks(options->pids[i], &ticks);
  return ticks;
}

int open_tcp(const struct Options* options, bool listens) {
  char host[16] = "", port[6] = "";
  struct sockaddr_in at = {.sin_family = AF_INET};
  if (sscanf(options->address, "%15[^:]:%5s", host, port) != 2 ||
      inet_pton(AF_INET, host, &at.sin_addr) != 1) {
    die(options->address, "is not HOST:PORT");
  }
  at.sin_port = htons((uint16_t)strtoul(port, nullptr, 10));
  const int on = 1;
  int stream = socket(AF_INET, SOCK_STREAM, 0);
  if (stream < 0) die("socket", strerror(errno));
  setsockopt(stream, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  setsockopt(stream, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  if (listens) {
    if (bind(stream, (struct sockaddr*)&at, sizeof at) != 0 || listen(stream, 1) != 0) {
      die(options->address, strerror(errno));
    }
    fputs("ready\n", stderr);
    stream = accept(stream, nullptr, nullptr);
  }
  if (stream < 0 || (!listens && connect(stream, (struct sockaddr*)&at, sizeof at) != 0)) {
    die(options->address, strerror(errno));
  }
  return stream;
}

/* Each word depends on the message's number and on its position. */
typedef uint64_t words __attribute__((vector_size(16), aligned(1), may_alias));
static const uint64_t kStep = 0x9e3779b97f4a7c15;
enum { kWordsBytes = 16 };

void write_message(void* message, size_t size, uint64_t number) {
  words next = {number, ~number * kStep};
  for (words *at = message, *end = at + size / kWordsBytes; at != end; at += 2, next += kStep) {
    at[0] = next;
    at[1] = ~next;
  }
}

void check_message(const void* message, size_t size, uint64_t number) {
  words next = {number, ~number * kStep}, wrong = {0, 0};
  for (const words *at = message, *end = at + size / kWordsBytes; at != end;
       at += 2, next += kStep) {
    wrong |= (at[0] ^ next) | (at[1] ^ ~next);
  }
  if ((wrong[0] | wrong[1]) != 0) die("a message", "was lost, reordered or damaged");
}

void record_latency(uint64_t ns) {
  if (!is_measuring) return;
  ++latencies[ns / kBucketNs < kBuckets ? ns / kBucketNs : kBuckets - 1];
  ++latency_count;
}

/* Rounded up. 0 without samples. */
static unsigned percentile_ns(uint64_t percent) {
  unsigned bucket = 0;
  for (uint64_t seen = 0; seen * 100 < latency_count * percent;) seen += latencies[bucket++];
  return bucket * kBucketNs;
}

static uint64_t run_for(double seconds, uint64_t (*step)(void)) {
  const uint64_t end = now_ns() + (uint64_t)(seconds * 1e9);
  uint64_t count = 0;
  while (count == 0 || now_ns() < end) count += step();
  return count;
}

void measure(const struct Options* options, uint64_t (*step)(void)) {
  uint64_t unmeasured = run_for(0, step); /* the connection may take a while */
  fputs("measures\n", stderr);
  const struct Ticks first = read_ticks(options); /* slow, so it comes before the warm-up */
  unmeasured += run_for(options->warmup_seconds, step);
  is_measuring = true;
  const struct CpuTimes before = read_cpu_times(options);
  const uint64_t began = now_ns();
  const double count = (double)run_for(options->seconds, step);
  const double took = (double)(now_ns() - began);
  const struct CpuTimes after = read_cpu_times(options);
  const struct Ticks last = read_ticks(options);
  const double kernel = last.kernel - first.kernel, ticks = kernel + last.user - first.user;
  double cpu = 0;
  printf("{\"with_warmup\": %.0f, ", count + (double)unmeasured);
  printf("\"kernel_share\": %.3f, \"process_ns\": [", ticks > 0 ? kernel / ticks : 0);
  for (int i = 0; i <= options->pid_count; ++i) {
    const double each = (double)(after.ns[i] - before.ns[i]) / count;
    printf("%s%.1f", i == 0 ? "" : ", ", each);
    cpu += each;
  }
  printf("], \"per_s\": %.0f, \"cpu_ns\": %.1f, \"p50_ns\": %u, \"p95_ns\": %u, \"p99_ns\": %u}\n",
         count * 1e9 / took, cpu, percentile_ns(50), percentile_ns(95), percentile_ns(99));
  fflush(stdout);
}
