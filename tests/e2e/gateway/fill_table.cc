// Fills a table that the public API fills only one request at a time, or not at all.
//
//   fill-table NODE streams|followers|leases|sessions
//
// It prints the refusal, and waits for SIGTERM. Then it removes all that was acknowledged, and
// fails if something is missing. It leaves its sessions for the node to close.
#include <poll.h>

#include <csignal>
#include <cstdio>
#include <string>
#include <vector>

#include "consensus/machine/stream_items.h"
#include "dataplane/base/check.h"
#include "dataplane/client/registry_transport.h"
#include "dataplane/system/clock.h"

namespace ringroad {
namespace {

using machine::Kind;

constexpr std::uint64_t kFollowersPerTopic = 1'000;

std::string long_name(std::uint64_t number) {
  return std::to_string(number) + std::string(240, 'x');
}
std::string topic(std::uint64_t number) { return "t/filler" + long_name(number); }

class Filler {
 public:
  Filler(dist_net_context_t* context, std::string table)
      : context_(context), table_(std::move(table)) {
    machine::append_item(machine::Keep{}, keep_);
  }

  // Returns the first refusal.
  std::string fill() {
    std::string refusal;
    const auto take = [&](const RegistryEnd& end) {
      if (end.error == DIST_REGISTRY_OK) {
        created_.push_back(table_ == "leases" ? end.reader().answer().value : end.tag);
      } else if (refusal.empty()) {
        refusal.append(dist_registry_strerror(end.error)).append(": ").append(reason_of(end));
      }
    };
    for (std::uint64_t number = 0; refusal.empty(); ++number) {
      create(number);
      await(table_ == "sessions" ? 0 : kInFlightMax, take);
    }
    await(0, take);
    return refusal;
  }

  void remove_all() {
    if (table_ == "sessions") return;
    const auto take = [](const RegistryEnd& end) {
      if (end.error != DIST_REGISTRY_OK) std::fputs(dist_registry_strerror(end.error), stderr);
      RR_CHECK(end.error == DIST_REGISTRY_OK);
    };
    for (const std::uint64_t number : created_) {
      if (table_ == "leases") {
        ask({.kind = Kind::kRevokeLease, .lease = machine::LeaseId{number}}, number);
      } else if (is_topic(number)) {
        ask({.kind = Kind::kRemoveStream, .key = bytes_in(topic(number))}, number);
      }
      await(kInFlightMax, take);
    }
    await(0, take);
  }

 private:
  static constexpr std::size_t kInFlightMax = 500;

  bool is_topic(std::uint64_t number) const {
    return table_ == "streams" || number % kFollowersPerTopic == 0;
  }

  void create(std::uint64_t number) {
    if (table_ == "sessions") return ask({.kind = Kind::kOpenSession}, number);
    if (table_ == "leases") return ask({.kind = Kind::kGrantLease, .time = seconds(3'600)}, number);
    if (is_topic(number)) {
      return ask({.kind = Kind::kDeclare, .key = bytes_in(topic(number)), .value = keep_}, number);
    }
    ask({.kind = Kind::kSeek,
         .flags = machine::kIfAbsent,
         .key = bytes_in(topic(number - number % kFollowersPerTopic)),
         .end = bytes_in(long_name(number)),
         .position = machine::LogPosition{1}},
        number);
  }

  void ask(const machine::Request& request, std::uint64_t tag) {
    client_.ask({.request = request}, tag, monotonic_now() + seconds(60));
    ++in_flight_;
  }

  void await(std::size_t in_flight_max, const client::TakeEnd& take) {
    while (in_flight_ > in_flight_max) {
      RR_CHECK(client::exchange(context_, client_, [&](const RegistryEnd& end) {
        --in_flight_;
        take(end);
      }));
      if (in_flight_ <= in_flight_max) return;
      pollfd events{dist_net_event_fd(context_), POLLIN, 0};
      if (dist_net_arm(context_)) ::poll(&events, 1, 10);
      dist_net_disarm(context_);
    }
  }

  dist_net_context_t* const context_;
  const std::string table_;
  RegistryClient client_{{.insists = true}};
  std::vector<std::byte> keep_;
  std::vector<std::uint64_t> created_;
  std::size_t in_flight_ = 0;
};

}  // namespace
}  // namespace ringroad

int main(int argc, char** argv) {
  RR_CHECK(argc == 3);
  sigset_t stop;
  sigemptyset(&stop);
  sigaddset(&stop, SIGTERM);
  sigprocmask(SIG_BLOCK, &stop, nullptr);
  dist_net_options_t options{};
  options.node_id = static_cast<raft_node_id_t>(std::stoul(argv[1]));
  dist_net_context_t* context = nullptr;
  RR_CHECK(dist_net_open(&options, &context) == DIST_NET_SUCCESS);

  ringroad::Filler filler(context, argv[2]);
  std::printf("refused: %s\n", filler.fill().c_str());
  std::fflush(stdout);
  int received = 0;
  sigwait(&stop, &received);
  filler.remove_all();
  dist_net_close(context);
}
