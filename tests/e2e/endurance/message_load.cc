// Messages between all pairs of real nodes while a test does things to them, each one checked.
//
//   message-load SEED RATE BYTES_MAX SOCKET...
//
// The n-th socket is that of node n, and has a thread. Together they send RATE messages a second.
// The program says "ready" when all are bound, and runs until SIGTERM. Then it waits for the last
// outcomes, and prints JSON: counts, and the gaps in which a pair's receiver got nothing.
// It ends with 1 and the reasons if a promise of dist_net.h was broken:
//
//   - Each accepted message has exactly one outcome.
//   - A delivered one was received. One that was not sent, or had no receiver, was not.
//   - Messages of a sender and a priority come whole, at most once, and in order.
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <bit>
#include <cstring>
#include <deque>
#include <iostream>
#include <span>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "dataplane/base/prng.h"
#include "dataplane/client/dist_net.h"
#include "dataplane/system/clock.h"

namespace ringroad::e2e {
namespace {

constexpr std::uint32_t kType = 3'200, kBurst = 64;
constexpr std::array kPrioritiesUsed = {DIST_NET_PRIORITY_HIGH, DIST_NET_PRIORITY_NORMAL,
                                        DIST_NET_PRIORITY_LOW};
constexpr Nanos kGap = milliseconds(100), kLate = milliseconds(20), kLastOutcomes = seconds(30);
constexpr std::size_t kBrokenMax = 20;  // reasons of one node

// A message begins with it. The other bytes follow from it.
struct Stamp {
  std::uint32_t run, stream, number, size;
};

// The messages of one sender, receiver and priority.
struct Stream {
  std::vector<std::uint8_t> outcomes;   // the sender's: a dist_net_outcome_t each, or 0
  std::vector<std::uint32_t> received;  // the receiver's: their numbers, ascending
};

struct Shared {
  std::uint32_t nodes, bytes_max;
  Nanos interval;  // between two messages of a node
  std::uint32_t run = static_cast<std::uint32_t>(::getpid());
  std::vector<Stream> streams{std::size_t{nodes} * nodes * kPrioritiesUsed.size()};
  std::atomic<bool> is_ending = false;
  std::atomic<std::uint32_t> senders{nodes};  // that still send, or wait for outcomes

  std::uint32_t stream_of(std::uint32_t from, std::uint32_t to, std::uint32_t priority) const {
    return (priority * nodes + from - 1) * nodes + to - 1;
  }
  std::string name_of(std::size_t stream, std::size_t number) const {
    return absl::StrCat("message ", number, " from node ", stream / nodes % nodes + 1, " to node ",
                        stream % nodes + 1, " at priority ",
                        kPrioritiesUsed.at(stream / nodes / nodes));
  }
};

void fill(const Stamp& stamp, std::vector<std::uint64_t>& words) {
  words.resize((stamp.size + 7) / 8);
  std::uint64_t word = Prng{std::uint64_t{stamp.stream} << 32 | stamp.number}.next();
  for (std::uint64_t& each : words) each = word += 0x9e37'79b9'7f4a'7c15;
  std::memcpy(words.data(), &stamp, sizeof stamp);
}

// The program on one node. Its thread owns it until run() has returned.
class Talker {
 public:
  Talker(Shared& shared, std::uint32_t node, const char* socket, std::uint64_t seed)
      : shared_(shared), node_(node), random_(seed), heard_(shared.nodes + 1) {
    const dist_net_options_t options{nullptr, socket, nullptr, node, 0};
    if (dist_net_open(&options, &context_) != DIST_NET_SUCCESS ||
        dist_net_bind(context_, kType, DIST_NET_BIND_EXCLUSIVE) != DIST_NET_SUCCESS) {
      throw std::runtime_error(dist_net_last_error());
    }
    dist_net_set_spin(context_, 0);  // the nodes need the CPUs
  }
  Talker(const Talker&) = delete;
  Talker& operator=(const Talker&) = delete;
  ~Talker() { dist_net_close(context_); }

  void run() {
    Nanos due = monotonic_now();
    std::ranges::fill(heard_, due);
    while (!shared_.is_ending) {
      const Nanos now = monotonic_now();
      for (due = std::max(due, now - kLate); due <= now; due = due + shared_.interval) send();
      pass(due - now);
    }
    const Nanos end = monotonic_now();
    for (std::uint32_t from = 1; from <= shared_.nodes; ++from) hear(from, end);
    while (unresolved_ > 0 && monotonic_now() < end + kLastOutcomes) pass(kLate);
    --shared_.senders;
    while (shared_.senders > 0) pass(kLate);
    pass({});
  }

  std::vector<std::string> broken, gaps;

 private:
  void send() {
    to_ = to_ % shared_.nodes + 1;
    if (to_ == node_) to_ = to_ % shared_.nodes + 1;
    const auto priority = static_cast<std::uint32_t>(random_.below(kPrioritiesUsed.size()));
    const std::uint32_t stream = shared_.stream_of(node_, to_, priority);
    std::vector<std::uint8_t>& outcomes = shared_.streams[stream].outcomes;
    // Each power of two is as likely as the next.
    const std::uint32_t most =
        shared_.bytes_max >>
        random_.below(static_cast<unsigned>(std::bit_width(shared_.bytes_max)));
    const Stamp stamp{
        shared_.run, stream, static_cast<std::uint32_t>(outcomes.size()),
        static_cast<std::uint32_t>(std::max<std::uint64_t>(sizeof stamp, random_.below(most + 1)))};
    fill(stamp, words_);
    dist_net_outgoing_t message{.node = to_,
                                .type = kType,
                                .priority = kPrioritiesUsed[priority],
                                .flags = DIST_NET_WANT_OUTCOME,
                                .token = std::uint64_t{stream} << 32 | stamp.number,
                                .payload = words_.data(),
                                .size = stamp.size};
    if (dist_net_send(context_, &message, 1) != 1) return;
    outcomes.push_back(0);
    ++unresolved_;
  }

  void pass(Nanos patience) {
    const bool is_lost = dist_net_wait(context_, patience.count / 1'000) == DIST_NET_DISCONNECTED;
    receive();
    take_outcomes();
    if (is_lost && dist_net_reconnect(context_) != DIST_NET_SUCCESS) {
      const Nanos deadline = monotonic_now() + kLate;
      while (monotonic_now() < deadline) ::usleep(5'000);
    }
  }

  void receive() {
    std::array<dist_net_message_t, kBurst> messages;
    for (std::int32_t count = 0;
         (count = dist_net_receive(context_, messages.data(), kBurst)) > 0;) {
      const Nanos now = monotonic_now();
      for (const auto& message : std::span(messages).first(count)) on_message(message, now);
      dist_net_release(context_, messages.data(), count);
    }
  }

  void on_message(const dist_net_message_t& message, Nanos now) {
    Stamp stamp{};
    std::memcpy(&stamp, message.payload, std::min(sizeof stamp, message.size));
    const auto priority = static_cast<std::uint32_t>(
        std::ranges::find(kPrioritiesUsed, message.priority) - kPrioritiesUsed.begin());
    const bool fits = stamp.run == shared_.run && stamp.size == message.size &&
                      stamp.stream == shared_.stream_of(message.from, node_, priority);
    if (fits) fill(stamp, words_);
    if (!fits || std::memcmp(words_.data(), message.payload, message.size) != 0) {
      return on_broken(absl::StrCat("node ", node_, " got ", message.size, " bytes that node ",
                                    message.from, " has not sent"));
    }
    std::vector<std::uint32_t>& received = shared_.streams.at(stamp.stream).received;
    if (!received.empty() && stamp.number <= received.back()) {
      return on_broken(absl::StrCat(shared_.name_of(stamp.stream, stamp.number),
                                    " came after number ", received.back()));
    }
    received.push_back(stamp.number);
    if (!shared_.is_ending) hear(message.from, now);
  }

  void hear(std::uint32_t from, Nanos now) {
    const Nanos before = std::exchange(heard_.at(from), now);
    if (from == node_ || now - before <= kGap) return;
    gaps.push_back(absl::StrCat("[", from, ", ", node_, ", ", before.count, ", ", now.count, "]"));
  }

  void take_outcomes() {
    dist_net_outcome_report_t report;
    while (dist_net_poll_outcomes(context_, &report, 1) == 1) {
      const std::size_t stream = report.token >> 32, number = report.token & 0xffff'ffff;
      if (std::exchange(shared_.streams.at(stream).outcomes.at(number), report.outcome) == 0) {
        --unresolved_;
      } else {
        on_broken(shared_.name_of(stream, number) + " has two outcomes");
      }
    }
  }

  void on_broken(std::string reason) {
    if (broken.size() < kBrokenMax) broken.push_back(std::move(reason));
  }

  Shared& shared_;
  const std::uint32_t node_;
  Prng random_;
  dist_net_context_t* context_ = nullptr;
  std::uint32_t to_ = 0;
  std::uint64_t unresolved_ = 0;
  std::vector<Nanos> heard_;  // by node: when its latest message came
  std::vector<std::uint64_t> words_;
};

// Compares outcomes with what was received. Returns how many messages had each outcome.
std::array<std::uint64_t, 5> compare(const Shared& shared, std::vector<std::string>& broken) {
  std::array<std::uint64_t, 5> counts{};
  for (std::size_t i = 0; i < shared.streams.size(); ++i) {
    const Stream& stream = shared.streams[i];
    for (std::uint32_t number = 0; number < stream.outcomes.size(); ++number) {
      const auto outcome = static_cast<dist_net_outcome_t>(stream.outcomes[number]);
      const bool came = std::ranges::binary_search(stream.received, number);
      ++counts.at(outcome);
      if (outcome == DIST_NET_UNKNOWN ||
          (outcome != 0 && came == (outcome == DIST_NET_DELIVERED))) {
        continue;
      }
      if (broken.size() >= kBrokenMax) continue;
      broken.push_back(absl::StrCat(shared.name_of(i, number), came ? " came" : " did not come",
                                    ", and its outcome is ",
                                    outcome == 0 ? "missing" : dist_net_outcome_name(outcome)));
    }
  }
  return counts;
}

int run(std::span<char*> words) {
  const auto number = [&](std::size_t i) {
    return static_cast<std::uint32_t>(std::stoul(words[i]));
  };
  if (words.size() < 5 || number(1) == 0 || number(2) == 0) {
    std::cerr << "usage: message-load SEED RATE BYTES_MAX SOCKET SOCKET...\n";
    return 2;
  }
  sigset_t ending;
  sigemptyset(&ending);
  sigaddset(&ending, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &ending, nullptr);  // before there are threads

  const auto nodes = static_cast<std::uint32_t>(words.size() - 3);
  Shared shared{nodes, number(2), seconds(nodes) / number(1)};
  std::deque<Talker> talkers;
  for (std::uint32_t node = 1; node <= nodes; ++node) {
    talkers.emplace_back(shared, node, words[2 + node], std::uint64_t{number(0)} << 8 | node);
  }
  std::vector<std::thread> threads;
  for (Talker& talker : talkers) threads.emplace_back([&talker] { talker.run(); });
  std::cerr << "ready" << std::endl;
  for (int signal = 0; sigwait(&ending, &signal) != 0;) {
  }
  shared.is_ending = true;
  for (std::thread& thread : threads) thread.join();

  std::vector<std::string> broken, gaps;
  for (const Talker& talker : talkers) {
    broken.insert(broken.end(), talker.broken.begin(), talker.broken.end());
    gaps.insert(gaps.end(), talker.gaps.begin(), talker.gaps.end());
  }
  const std::array<std::uint64_t, 5> counts = compare(shared, broken);
  for (const std::string& reason : broken) std::cerr << reason << "\n";
  std::cout << "{\"delivered\": " << counts[DIST_NET_DELIVERED]
            << ", \"not_sent\": " << counts[DIST_NET_NOT_SENT]
            << ", \"no_receiver\": " << counts[DIST_NET_NO_RECEIVER]
            << ", \"unknown\": " << counts[DIST_NET_UNKNOWN] << ", \"gaps\": ["
            << absl::StrJoin(gaps, ", ") << "]}" << std::endl;
  return broken.empty() ? 0 : 1;
}

}  // namespace
}  // namespace ringroad::e2e

int main(int argc, char** argv) {
  try {
    return ringroad::e2e::run(std::span(argv, static_cast<std::size_t>(argc)).subspan(1));
  } catch (const std::exception& error) {
    std::cerr << "message-load: " << error.what() << "\n";
    return 1;
  }
}
