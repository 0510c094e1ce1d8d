#include "consensus/replica/room.h"

#include <algorithm>

#include "absl/container/btree_map.h"
#include "absl/strings/str_cat.h"
#include "consensus/machine/holder.h"
#include "dataplane/base/agent_names.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::consensus {

namespace {

using machine::Kind;

// What only services may use: keys and bytes for all of their slots, a session and some leases for
// each node.
constexpr std::uint64_t left_to_programs(std::uint64_t limit, std::uint64_t part) {
  return limit - limit / part;
}
constexpr std::uint64_t kSessionsPart = 8;
constexpr std::uint64_t kLeasesPart = 16;
constexpr std::uint64_t kKeysPart = 64;
constexpr std::uint64_t kBytesPart = 32;

// Below the services' part, a further one is left to agents: their leases, names and patterns.
constexpr std::uint64_t kAgentsPart = 64, kAgentsLeasesPart = 16;
constexpr std::size_t kAgentValueBytesMax = 512;

constexpr std::uint64_t left_by_agents(std::uint64_t limit, std::uint64_t part) {
  return left_to_programs(limit, part) -
         limit / (part == kLeasesPart ? kAgentsLeasesPart : kAgentsPart);
}

bool is_of_agent(const machine::Request& request, Share share) {
  if (request.kind == Kind::kGrantLease) return share == Share::kAgents;
  const std::string_view key = text_in(request.key);
  return request.lease != machine::kNoLease && request.value.size() <= kAgentValueBytesMax &&
         (key.starts_with(kAgentKeys) || key.starts_with(kAgentLeaders));
}

bool writes_value(const machine::Request& request) {
  return request.kind == Kind::kPut || request.kind == Kind::kPutWhile ||
         (request.kind == Kind::kCompareAndSwap && !request.has(machine::kThenDelete));
}

bool has_much_room(const machine::State& state) {
  return state.registry.keys().bytes() < state.limits.registry_bytes_max / 2 &&
         state.registry.keys().map().size() < state.limits.keys_max / 2;
}

// "; ringroad-gen of node 2 holds 900 of them"
template <typename Map>
std::string most_of(const Map& map, const Programs& programs) {
  absl::btree_map<std::uint32_t, std::uint64_t> counts;
  const auto key_of = [](const machine::Holder& holder) {
    return std::uint32_t{holder.node.value} * machine::kProgramNumbers + holder.program;
  };
  for (const auto& [id, record] : map) {
    const machine::Holder holder = machine::holder_of(record.time_to_live);
    if (holder.node != kNoNode) ++counts[key_of(holder)];
  }
  if (counts.empty()) return "";
  const auto most = std::ranges::max_element(
      counts, [](const auto& a, const auto& b) { return a.second < b.second; });
  const auto name = programs.names().find(most->first % machine::kProgramNumbers);
  return absl::StrCat("; ", name == programs.names().end() ? "a program" : name->second,
                      " of node ", most->first / machine::kProgramNumbers, " holds ", most->second,
                      " of them");
}

}  // namespace

// Where a registry has much room, nothing needs to be looked up.
std::uint64_t growth_of(const machine::State& state, const machine::Request& request) {
  if (!writes_value(request) || has_much_room(state)) return 0;
  const auto stored = [&](std::size_t value_bytes) {
    return machine::KeyTable::stored_bytes(request.key.size(), value_bytes);
  };
  const machine::KeyRecord* const old = state.registry.keys().find(request.key);
  const std::uint64_t before = old == nullptr ? 0 : stored(old->value.size());
  return std::max(stored(request.value.size()), before) - before;
}

Limit limit_met(const machine::State& state, const machine::Request& request, Share share,
                std::uint64_t growth) {
  const machine::Limits& limits = state.limits;
  const auto room = [&](std::uint64_t limit, std::uint64_t part, Share needed) {
    if (share >= needed) return limit;
    const bool has_agents_part = needed == Share::kOperators || is_of_agent(request, share);
    return has_agents_part ? left_to_programs(limit, part) : left_by_agents(limit, part);
  };
  if (request.kind == Kind::kOpenSession) {
    const auto most = room(limits.sessions_max, kSessionsPart, Share::kOperators);
    return state.sessions.size() >= most ? Limit::kSessions : Limit::kNone;
  }
  const machine::Registry& registry = state.registry;
  if (request.kind == Kind::kGrantLease) {
    const auto most = room(limits.leases_max, kLeasesPart, Share::kServices);
    return registry.leases().size() >= most ? Limit::kLeases : Limit::kNone;
  }
  if (!writes_value(request)) return Limit::kNone;
  if (request.lease == machine::kNoLease && has_much_room(state)) return Limit::kNone;
  const machine::KeyRecord* const old = registry.keys().find(request.key);
  if (request.lease != machine::kNoLease && (old == nullptr || old->lease != request.lease)) {
    const machine::Lease* const lease = registry.leases().find(request.lease);
    if (lease != nullptr && lease->keys >= limits.lease_keys_max) return Limit::kLeaseKeys;
  }
  const std::uint64_t own = growth_of(state, request);
  if (own == 0) return Limit::kNone;
  const auto keys_most = room(limits.keys_max, kKeysPart, Share::kServices);
  if (old == nullptr && registry.keys().map().size() >= keys_most) return Limit::kKeys;
  const auto bytes_most = room(limits.registry_bytes_max, kBytesPart, Share::kServices);
  return registry.keys().bytes() + growth + own > bytes_most ? Limit::kBytes : Limit::kNone;
}

void count_room(const machine::State& state, ConsensusCounts& counts) {
  const machine::Limits& limits = state.limits;
  const machine::KeyTable& keys = state.registry.keys();
  const auto room = [](std::uint64_t used, std::uint64_t most, std::uint64_t part) {
    return ConsensusCounts::Room{used, most, used >= left_by_agents(most, part)};
  };
  counts.keys = room(keys.map().size(), limits.keys_max, kKeysPart);
  counts.leases = room(state.registry.leases().size(), limits.leases_max, kLeasesPart);
  // Full as soon as the largest value would be refused.
  const std::uint64_t bytes_max = limits.registry_bytes_max;
  const std::uint64_t slack = std::min<std::uint64_t>(machine::kValueBytesMax, bytes_max / 16);
  counts.key_bytes = {keys.bytes(), bytes_max,
                      keys.bytes() + slack > left_by_agents(bytes_max, kBytesPart)};
  counts.sessions = {state.sessions.size(), limits.sessions_max,
                     state.sessions.size() >= left_to_programs(limits.sessions_max, kSessionsPart)};
  counts.program_log_bytes = {state.log.bytes(), limits.log_bytes_max};
}

std::string describe(Limit limit, const machine::State& state, machine::LeaseId lease,
                     const Programs& programs) {
  const machine::Limits& limits = state.limits;
  const machine::Registry& registry = state.registry;
  switch (limit) {
    case Limit::kSessions:
      return absl::StrCat("the cluster has ", state.sessions.size(), " sessions of at most ",
                          limits.sessions_max, ", some of them left to operators and services",
                          most_of(state.sessions.map(), programs),
                          "; next: ringroad registry session list");
    case Limit::kLeases:
      return absl::StrCat("the cluster has ", registry.leases().size(), " leases of at most ",
                          limits.leases_max, ", some of them left to services and agents",
                          most_of(registry.leases().map(), programs),
                          "; next: ringroad registry lease list");
    case Limit::kLeaseKeys:
      return absl::StrCat("lease ", lease.value, " has ", limits.lease_keys_max,
                          " keys, as many as one may have; mend: a second lease");
    case Limit::kKeys:
      return absl::StrCat("the registry has ", registry.keys().map().size(), " keys of at most ",
                          limits.keys_max,
                          ", some of them left to services and agents; mend: delete some of them");
    case Limit::kBytes:
      return absl::StrCat("the registry's keys and values take ", registry.keys().bytes(),
                          " bytes of at most ", limits.registry_bytes_max,
                          ", some of them left to services and agents; mend: delete some of them");
    case Limit::kNone:
      break;
  }
  return "a limit of the cluster's state was reached just now; mend: try again";
}

std::string describe_full(const machine::Streams& streams, const machine::Request& request) {
  const machine::Stream* const stream = streams.find(request.key);
  if (stream == nullptr) {
    return absl::StrCat("the cluster has ", streams.map().size(), " streams of at most ",
                        machine::kStreamsMax, "; mend: remove some of them");
  }
  if (request.kind == Kind::kSeek) {
    return absl::StrCat("it has ", stream->followers.size(), " named followers of at most ",
                        machine::kStreamFollowersMax, ", and the cluster ", streams.followers(),
                        " of ", machine::kFollowersMax, "; mend: remove some of them");
  }
  machine::PostItem first;
  machine::for_each_post(request.kind, request.value, [&](const machine::PostItem& item) {
    first = item;
    return false;
  });
  if (!first.key.empty() && streams.tables().keys.is_full()) {
    return absl::StrCat("the cluster remembers ", streams.tables().keys.map().size(),
                        " idempotency keys, and has no room for more; mend: a shorter key window");
  }
  if (first.delay != Nanos{} && streams.tables().jobs.is_full()) {
    return absl::StrCat("the cluster has ", machine::JobRecords::kDelayedMax,
                        " jobs that are delayed or retried; mend: let some finish, or cancel them");
  }
  if (stream->index.is_on && streams.tables().entries.is_full()) {
    return "the cluster's index of subjects is full; fix: let the gateway's streams keep less";
  }
  if (const machine::IndexRules& rules = stream->index.rules;
      rules.refuses_full_subject || rules.is_sealed ||
      (rules.entries_max != 0 && stream->entries() >= rules.entries_max)) {
    return absl::StrCat("it keeps ", stream->entries(),
                        " entries, and its JetStream stream is sealed or at a limit");
  }
  const std::string kept =
      absl::StrCat("it keeps ", stream->bytes, " bytes of at most ", stream->keep.bytes_max);
  if (stream->keep.is_queue) {
    return absl::StrCat(kept, ", from job ", stream->first, " on, which ",
                        stream->held.contains(stream->first) ? "is in work" : "no worker has",
                        "; mend: more workers, or a higher limit");
  }
  const auto slowest = stream->slowest();
  if (slowest == stream->followers.end()) {
    return absl::StrCat(kept, ", and has no named follower that would read them",
                        "; mend: such a follower, or a higher limit");
  }
  const machine::Bytes name = slowest->first.bytes();
  return absl::StrCat(kept, ", and follower ", std::string(text_in(name)),
                      " has yet to read position ", slowest->second, " of ", stream->last,
                      "; mend: let it read, or remove it");
}

}  // namespace ringroad::consensus
