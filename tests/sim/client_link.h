// Carries a RegistryClient's requests to a simulated cluster and its answers back, as a program's
// attachment does. Also the paths that such simulations put between the nodes.
#pragma once

#include <cstring>
#include <functional>
#include <map>

#include "consensus/client/registry_client.h"
#include "tests/unit/stream/stream_cluster.h"

namespace ringroad::consensus {

class ClientLink {
 public:
  struct Sent {
    host::RegistryRequestHeader header{};
    machine::Bytes body;  // valid until the next call
  };

  ClientLink(ReplicaCluster& cluster, RegistryClient& client,
             std::function<void(const RegistryEnd&)> on_end)
      : cluster_(cluster), client_(client), on_end_(std::move(on_end)) {}

  // The caller submits it, or replies to it.
  std::optional<Sent> next_request() {
    const auto request = client_.poll_request(cluster_.now());
    if (!request) return std::nullopt;
    Sent sent{.body = request->bytes.subspan(sizeof(host::RegistryRequestHeader))};
    std::memcpy(&sent.header, request->bytes.data(), sizeof sent.header);
    client_.on_sent(cluster_.now());
    return sent;
  }

  void submit(std::uint16_t node, const Sent& sent, Program program = {}) {
    const auto& [header, body] = sent;
    const auto number = cluster_.submit(
        node, {.bytes = body,
               .consistency = Consistency{header.consistency},
               .waits = (header.flags & host::kWaits) != 0,
               .deadline = cluster_.now() + milliseconds(header.patience_ms),
               .program = program,
               .share = (header.flags & host::kGoesOn) != 0 ? Share::kAgents : Share::kServices});
    if (!number) return reply(header, RegistryOutcome::kBusy, {});
    in_flight_[*number] = {header, static_cast<machine::Kind>(body[1])};
  }

  bool has_replies() const {
    return std::ranges::any_of(
        in_flight_, [this](const auto& one) { return cluster_.answer(one.first) != nullptr; });
  }
  void take_replies(const std::function<void(machine::Kind, const machine::Answer&)>& see = {}) {
    std::erase_if(in_flight_, [&](const auto& one) {
      const auto& [header, kind] = one.second;
      auto told = cluster_.take_answer(one.first);
      if (!told) return false;
      if (told->outcome == RegistryOutcome::kDone && told->bytes.empty()) {
        told->bytes.resize(machine::kAnswerHeaderBytes);
        machine::AnswerWriter(told->bytes).finish(kind, told->answer);
      }
      if (see) see(kind, told->answer);
      reply(header, told->outcome, told->bytes);
      return true;
    });
  }

  void reply(const host::RegistryRequestHeader& request, RegistryOutcome outcome,
             machine::Bytes body) {
    const host::RegistryReplyHeader header{request.token, request.version, request.verb, outcome};
    std::vector<std::byte> bytes(std::from_range, std::as_bytes(std::span(&header, 1)));
    bytes.append_range(body);
    client_.on_reply(bytes, cluster_.now());
    while (const auto end = client_.poll_end()) on_end_(*end);
  }

  // While the node is down.
  void lose() {
    in_flight_.clear();
    client_.on_lost();
    client_.on_unsent(DIST_REGISTRY_DISCONNECTED, cluster_.now());
  }

 private:
  ReplicaCluster& cluster_;
  RegistryClient& client_;
  const std::function<void(const RegistryEnd&)> on_end_;
  std::map<std::uint64_t, std::pair<host::RegistryRequestHeader, machine::Kind>> in_flight_;
};

// Up to 300 ms, from 10 Mb/s on, with or without loss. A quarter of the paths are local.
inline ReplicaCluster::Path random_path(std::uint64_t seed) {
  Prng prng(seed);
  const std::uint64_t microseconds_max = prng.below(4) == 0 ? 1'000 : 300'000;
  return {.round_trip = microseconds(static_cast<std::int64_t>(5 + prng.below(microseconds_max))),
          .bits_per_second = std::uint64_t{10'000'000} << prng.below(14),
          .loss_ppm = prng.below(2) == 0 ? 0U : 10'000U};
}

// The nodes' timers then follow the path.
inline void restart_on_paths(ReplicaCluster& cluster, const ReplicaCluster::Path& path,
                             ReplicaConfig config) {
  config.raft.follows_round_trips = true;
  config.raft.read_mode = raft::ReadMode::kLease;
  cluster.configure(config);
  for (const std::uint16_t node : kNodes) cluster.kill(node);
  cluster.set_all_paths(path);
  for (const std::uint16_t node : kNodes) cluster.start(node);
}

}  // namespace ringroad::consensus
