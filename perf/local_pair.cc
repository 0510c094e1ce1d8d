// local_pair: two programs of one node over a direct channel, by reference, the dataplane asleep.
//
//   latency  one message at a time, payload untouched: the answer to a message is the next one, as
//            in the baseline (bounce). The send time travels in the type field, so one-way delay is
//            read off the TSC, of which two CPUs may disagree: by half of what the quickest message
//            one way seems to take longer than the quickest the other way. Every message of both
//            ways is recorded. Nothing else is under way, so an interruption of the machine delays
//            one message. Prints the p99 in ns.
//   rate     the sender writes every byte of the payload, the receiver reads every byte; bursts of
//            32 messages and 128 KB at most on both sides, as in the baseline (rte_ring_pair).
//
// Prints one JSON object. Two processes, a CPU each, both polling.
#include <sys/mman.h>
#include <x86intrin.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <limits>
#include <new>

#include "dataplane/base/histogram.h"
#include "dataplane/system/command_line.h"
#include "perf/dataplane_child.h"

namespace {

using namespace ringroad;
using perf::fail_call;

constexpr std::uint32_t kBurst = 32;
constexpr std::size_t kBurstBytes = 128 * 1'024;  // or one message
constexpr std::uint32_t kStop = 0xffff'ffff;
constexpr std::uint32_t kTicksMask = 0x7fff'ffff;
constexpr std::uint32_t kWarmUp = 20'000;  // messages each way, which tell how clocks differ
constexpr std::uint32_t kFlags = DIST_NET_ACCEPT_LOCAL | DIST_NET_BY_REFERENCE;

double tsc_hz() {
  const std::uint64_t ticks = __rdtsc();
  const double took = perf::run_for(0.05, [] { _mm_pause(); });
  return static_cast<double>(__rdtsc() - ticks) / took;
}

// Sums every word, so that every byte is read.
std::uint64_t read_all(const void* data, std::size_t size) {
  std::uint64_t sum = 0, word = 0;
  const char* bytes = static_cast<const char*>(data);
  for (std::size_t i = 0; i + 8 <= size; i += 8) {
    std::memcpy(&word, bytes + i, 8);
    sum += word;
  }
  return sum;
}

std::uint32_t burst_of(std::size_t size) {
  return static_cast<std::uint32_t>(std::clamp<std::size_t>(kBurstBytes / size, 1, kBurst));
}

// The rate's receiving end. False when the sender said stop.
struct Receiver {
  dist_net_local_t* channel = nullptr;
  std::uint32_t burst;
  std::uint64_t received = 0, sum = 0;

  bool pass() {
    std::array<dist_net_message_t, kBurst> messages;
    const std::int32_t count = dist_net_local_receive(channel, messages.data(), burst);
    if (count < 0) fail_call("receive");
    for (std::int32_t i = 0; i < count; ++i) {
      if (messages[i].type == kStop) return false;
      sum += read_all(messages[i].payload, messages[i].size);
      ++received;
    }
    dist_net_local_release(channel, messages.data(), static_cast<std::uint32_t>(count));
    return true;
  }
};

void send_rate(dist_net_local_t* channel, std::size_t size, double run_seconds) {
  std::array<dist_net_claim_t, kBurst> claims;
  std::array<std::uint32_t, kBurst> types;
  types.fill(1);
  const std::uint32_t burst = burst_of(size);
  const auto pass = [&] {
    const std::int32_t claimed = dist_net_local_claim_burst(channel, size, claims.data(), burst);
    for (std::int32_t i = 0; i < claimed; ++i) std::memset(claims[i].data, 0x5a, size);
    if (claimed > 0 && dist_net_local_commit_burst(channel, claims.data(), types.data(),
                                                   static_cast<std::uint32_t>(claimed),
                                                   0) != static_cast<std::uint32_t>(claimed)) {
      fail_call("commit");
    }
  };
  perf::run_for(run_seconds, [&] {
    for (int i = 0; i < 64; ++i) pass();
  });
}

std::uint32_t ticks_now() { return static_cast<std::uint32_t>(__rdtsc()) & kTicksMask; }

// Sends one message, payload untouched, with the time at which it leaves, or with kStop.
void send_now(dist_net_local_t* channel, std::size_t size, bool stop = false) {
  dist_net_claim_t claim;
  while (dist_net_local_claim(channel, size, &claim) == DIST_NET_WOULD_BLOCK) _mm_pause();
  const std::uint32_t type = stop ? kStop : ticks_now();
  if (dist_net_local_commit(channel, &claim, type, size, 0) != DIST_NET_SUCCESS)
    fail_call("commit");
}

// Delays of the messages toward one end, in memory that both ends share. They take turns, so each
// finds the other's `least` complete once its own is.
struct Delays {
  Histogram ticks;
  std::int32_t least = std::numeric_limits<std::int32_t>::max();  // while warming up
  std::uint32_t received = 0;
  const Delays* opposite = nullptr;

  void record(std::uint32_t sent_at, std::uint32_t now) {
    // A difference of 31 bits, with its sign.
    const std::int32_t seen = static_cast<std::int32_t>((now - sent_at) << 1) >> 1;
    if (++received <= kWarmUp) {
      least = std::min(least, seen);
    } else {
      ticks.record(static_cast<std::uint64_t>(std::max(0, seen - (least - opposite->least) / 2)));
    }
  }
};

// Takes the one message that is under way and records its delay; false for kStop.
bool receive_one(dist_net_local_t* channel, Delays& delays) {
  dist_net_message_t message;
  std::int32_t count = 0;
  while ((count = dist_net_local_receive(channel, &message, 1)) == 0) {
    _mm_pause();  // as in bounce
  }
  const std::uint32_t now = ticks_now();
  if (count < 0) fail_call("receive");
  if (message.type == kStop) return false;
  delays.record(message.type, now);
  dist_net_local_release(channel, &message, 1);
  return true;
}

// Opens the bouts: sends, awaits the answer, sends again.
void send_and_await(dist_net_local_t* channel, std::size_t size, double run_seconds,
                    Delays& delays) {
  perf::run_for(run_seconds, [&] {
    for (int i = 0; i < 64; ++i) {
      send_now(channel, size);
      receive_one(channel, delays);
    }
  });
}

void run_sender(const std::string& socket, std::size_t size, bool touch, double run_seconds,
                Delays& delays) {
  dist_net_context_t* context = perf::attach(socket, "sender", kFlags);
  dist_net_local_t* channel = nullptr;
  const Nanos begin = monotonic_now();
  while (dist_net_local_open(context, "receiver", &channel) != DIST_NET_SUCCESS) {
    if (perf::seconds_since(begin) > 10) fail_call("open");
  }
  if (touch) {
    send_rate(channel, size, run_seconds);
  } else {
    send_and_await(channel, size, run_seconds, delays);
  }
  send_now(channel, size, true);
  // Stays until the receiver has disconnected. Otherwise its unread messages would be lost.
  std::array<dist_net_message_t, 1> none;
  while (dist_net_local_receive(channel, none.data(), 1) >= 0) _mm_pause();
  dist_net_local_close(channel);
  dist_net_close(context);
}

// One for each end.
Delays* make_delays() {
  void* at = mmap(nullptr, 2 * sizeof(Delays), PROT_READ | PROT_WRITE,
                  MAP_SHARED | MAP_ANONYMOUS | MAP_POPULATE, -1, 0);
  if (at == MAP_FAILED) std::perror("mmap"), std::exit(1);
  Delays* const delays = new (at) Delays[2];
  delays[0].opposite = &delays[1];
  delays[1].opposite = &delays[0];
  return delays;
}

}  // namespace

int main(int argc, char** argv) {
  std::string mode = "latency";
  std::size_t size = 1'024;
  double run_seconds = 1;
  int cpus[2] = {0, 1};
  args::App app{"Latency and rate of a direct channel between two programs of one node"};
  app.add_option("mode", mode, "latency or rate")->check(args::one_of({"latency", "rate"}));
  app.add_option("--size", size, "message bytes")
      ->check(args::range(1, 1 << 18))
      ->capture_default_str();
  app.add_option("--seconds", run_seconds, "how long to run")->capture_default_str();
  app.add_option("--cpu-sender", cpus[0])->capture_default_str();
  app.add_option("--cpu-receiver", cpus[1])->capture_default_str();
  if (const auto code = parse_command_line(app, argc, argv)) return *code;
  const bool touch = mode == "rate";

  perf::DataplaneChild dataplane(R"({"idle": "adaptive"})");
  const std::string socket = dataplane.socket();
  Delays* const delays = make_delays();
  const pid_t sender = fork();
  if (sender == 0) {
    perf::end_with_parent();
    perf::pin_to(cpus[0]);
    run_sender(socket, size, touch, run_seconds, delays[0]);
    _exit(0);
  }
  perf::pin_to(cpus[1]);
  const double hz = tsc_hz();
  dist_net_context_t* context = perf::attach(socket, "receiver", kFlags);
  Receiver receiver{.burst = burst_of(size)};
  const Nanos begin = monotonic_now();
  while (dist_net_local_accept(context, &receiver.channel) != DIST_NET_SUCCESS) {
    if (perf::seconds_since(begin) > 10) fail_call("accept");
  }
  double took = 0;
  if (touch) {
    while (receiver.received == 0 && receiver.pass()) {
    }
    const Nanos first = monotonic_now();
    while (receiver.pass()) {
    }
    took = perf::seconds_since(first);
  } else {
    while (receive_one(receiver.channel, delays[1])) send_now(receiver.channel, size);
  }
  const bool is_by_reference = dist_net_local_is_by_reference(receiver.channel);
  dist_net_local_close(receiver.channel);
  dist_net_close(context);
  waitpid(sender, nullptr, 0);
  if (!is_by_reference) return perf::fail("the channel copies payloads");
  if (touch) {
    perf::keep(&receiver.sum);
    perf::print_result({{"value", static_cast<double>(receiver.received) / took}});
    return 0;
  }
  Histogram& ticks = delays[1].ticks;
  ticks.add(delays[0].ticks);
  perf::print_result({{"p99_ns", static_cast<double>(ticks.quantile(0.99)) / hz * 1e9}});
  return 0;
}
