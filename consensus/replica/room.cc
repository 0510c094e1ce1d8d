#include "consensus/replica/room.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "consensus/machine/memory.h"
#include "consensus/machine/ordered_log.h"
#include "consensus/machine/stream_names.h"
#include "dataplane/base/agent_names.h"
#include "dataplane/base/text_bytes.h"
#include "dataplane/core/table_fixes.h"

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
         (key.starts_with(kAgentKeys) || key.starts_with(kAgentLeaders) ||
          key.starts_with(kPublisherKeys));
}

bool has_much_room(const machine::State& state) {
  return state.registry.keys().bytes() < state.limits.registry_bytes_max / 2 &&
         state.registry.keys().map().size() < state.limits.keys_max / 2;
}

// "; ringroad-gen of node 2 holds 900 of them"
std::string most_of(const LargestHolders::Holder& holder) {
  if (holder.used == 0) return "";
  return absl::StrCat("; ", holder.name, " holds ", holder.used, " of them");
}

std::string fix(StateTable table) {
  return absl::StrCat("; fix: ", kTableFixes[static_cast<std::size_t>(table)]);
}

// From where the largest holder is refused. 0: there is no limit.
std::uint64_t limit_of(StateTable table, const machine::State& state) {
  const machine::Limits& limits = state.limits;
  const std::uint64_t bytes_max = limits.registry_bytes_max;
  switch (table) {
    case StateTable::kKeys:
      return left_by_agents(limits.keys_max, kKeysPart);
    case StateTable::kKeyBytes:  // as soon as the largest value would be refused
      return left_by_agents(bytes_max, kBytesPart) -
             std::min<std::uint64_t>(machine::kValueBytesMax, bytes_max / 16);
    case StateTable::kStreams:
      return machine::kStreamsMaxForPieces;
    case StateTable::kLeases:
      return left_by_agents(limits.leases_max, kLeasesPart);
    case StateTable::kSessions:
      return left_to_programs(limits.sessions_max, kSessionsPart);
    default:
      return state.shares().limit(table) % machine::kUnlimited;
  }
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

Limit limit_met(const machine::State& state, const machine::Request& request, const Requester& who,
                std::uint64_t growth) {
  const machine::Limits& limits = state.limits;
  const machine::Shares& shares = state.shares();
  const auto fits = [&](StateTable table, std::uint64_t limit, std::uint64_t part, Share needed,
                        std::uint64_t more = 0) {
    if (who.share >= needed) return shares.used(table) + more < shares.ceiling(limit);
    // A program can spread its keys over any number of prefixes.
    const bool has_many_keys = !request.key.empty() && !is_of_agent(request, who.share) &&
                               who.key_memory_bytes > state.registry.keys().bytes() / 2;
    if (has_many_keys) return shares.used(table) + more < left_by_agents(limit, part);
    const bool has_agents_part = needed == Share::kOperators || is_of_agent(request, who.share);
    const Nanos stamp = who.holder.program == 0 ? Nanos{} : machine::with_holder({}, who.holder);
    return shares.admits(
        request.key.empty() ? machine::program_holder(machine::stamp_of(stamp))
                            : machine::key_holder(request.key),
        table, has_agents_part ? left_to_programs(limit, part) : left_by_agents(limit, part), more);
  };
  if (request.kind == Kind::kOpenSession) {
    return fits(StateTable::kSessions, limits.sessions_max, kSessionsPart, Share::kOperators)
               ? Limit::kNone
               : Limit::kSessions;
  }
  const machine::Registry& registry = state.registry;
  if (request.kind == Kind::kGrantLease) {
    return fits(StateTable::kLeases, limits.leases_max, kLeasesPart, Share::kServices)
               ? Limit::kNone
               : Limit::kLeases;
  }
  if (!writes_value(request)) return Limit::kNone;
  if (!machine::is_within_share(who.key_memory_bytes, shares.used(StateTable::kMemory),
                                shares.limit(StateTable::kMemory)) &&
      !text_in(request.key).starts_with(machine::kSystemKeys) &&
      registry.keys().find(request.key) == nullptr) {
    return Limit::kMemory;
  }
  if (request.lease == machine::kNoLease && has_much_room(state)) return Limit::kNone;
  const machine::KeyRecord* const old = registry.keys().find(request.key);
  if (request.lease != machine::kNoLease && (old == nullptr || old->lease != request.lease)) {
    const machine::Lease* const lease = registry.leases().find(request.lease);
    if (lease != nullptr && lease->keys >= limits.lease_keys_max) return Limit::kLeaseKeys;
  }
  const std::uint64_t own = growth_of(state, request);
  if (own == 0) return Limit::kNone;
  if (old == nullptr && !fits(StateTable::kKeys, limits.keys_max, kKeysPart, Share::kServices))
    return Limit::kKeys;
  return fits(StateTable::kKeyBytes, limits.registry_bytes_max, kBytesPart, Share::kServices,
              growth + own - 1)
             ? Limit::kNone
             : Limit::kBytes;
}

void count_room(const machine::State& state, ConsensusCounts& counts) {
  const machine::Limits& limits = state.limits;
  const auto room = [&](StateTable table, std::uint64_t most) {
    const std::uint64_t used = state.shares().used(table);
    return ConsensusCounts::Room{used, most};
  };
  counts.keys = room(StateTable::kKeys, limits.keys_max);
  counts.leases = room(StateTable::kLeases, limits.leases_max);
  counts.key_bytes = room(StateTable::kKeyBytes, limits.registry_bytes_max);
  counts.sessions = room(StateTable::kSessions, limits.sessions_max);
  counts.program_log_bytes = {
      state.log.bytes(),
      state.rules().stores_ordered_log
          ? machine::kOrderedLogBytes
          : std::min(limits.log_bytes_max,
                     state.shares().bytes_of_part(machine::kOrderedLogPart) / 5 * 4)};
  if (const machine::Stream* const stream = machine::ordered_stream(state))
    counts.program_log_bytes = {state.log.bytes() + stream->bytes, stream->keep.bytes_max};
}

void count_tables(const machine::State& state, const LargestHolders& holders,
                  const Programs& programs, ConsensusCounts& counts) {
  for (std::size_t i = 0; i < counts.tables.size(); ++i) {
    const auto table = static_cast<StateTable>(i);
    const LargestHolders::Holder holder = holders.of(table, state, programs);
    StateTableUse& use = counts.tables[i];
    use = {state.shares().used(table), limit_of(table, state), holder.used};
    holder.name.copy(use.holder.data(), use.holder.size() - 1);
  }
  counts.smallest_member = machine::smallest_member(state.cluster);
}

std::string describe_table(StateTable table, const machine::State& state,
                           const LargestHolders& holders, const Programs& programs) {
  const auto number = static_cast<std::size_t>(table);
  const LargestHolders::Holder holder = holders.of(table, state, programs);
  std::string text =
      absl::StrCat("the cluster's table ", kStateTableNames[number], " is full, with ",
                   state.shares().used(table), " of ", limit_of(table, state));
  if (table == StateTable::kMemory || table == StateTable::kConsumerBytes) {
    absl::StrAppend(&text, " by the memory budget of node ",
                    machine::smallest_member(state.cluster).value);
  }
  if (holder.used > 0) absl::StrAppend(&text, "; largest holder: ", holder.name);
  return text + fix(table);
}

std::string describe(Limit limit, const machine::State& state, machine::LeaseId lease,
                     const LargestHolders& holders, const Programs& programs) {
  const auto most = [&](StateTable table) { return most_of(holders.of(table, state, programs)); };
  const machine::Limits& limits = state.limits;
  const machine::Registry& registry = state.registry;
  switch (limit) {
    case Limit::kSessions:
      return absl::StrCat("the cluster has ", state.sessions.size(), " sessions of at most ",
                          limits.sessions_max, ", some of them left to operators and services",
                          most(StateTable::kSessions), fix(StateTable::kSessions),
                          "; next: ringroad registry session list");
    case Limit::kLeases:
      return absl::StrCat("the cluster has ", registry.leases().size(), " leases of at most ",
                          limits.leases_max, ", some of them left to services and agents",
                          most(StateTable::kLeases), fix(StateTable::kLeases),
                          "; next: ringroad registry lease list");
    case Limit::kLeaseKeys:
      return absl::StrCat("lease ", lease.value, " has ", limits.lease_keys_max,
                          " keys, as many as one may have; fix: a second lease, or in an agent: "
                          "follow a pattern, close followers or services, or open another agent");
    case Limit::kKeys:
      return absl::StrCat("the registry has ", registry.keys().map().size(), " keys of at most ",
                          limits.keys_max, ", some of them left to services and agents",
                          most(StateTable::kKeys), "; fix: delete some of them");
    case Limit::kBytes:
      return absl::StrCat("the registry's keys and values take ", registry.keys().bytes(),
                          " bytes of at most ", limits.registry_bytes_max,
                          ", some of them left to services and agents", most(StateTable::kKeyBytes),
                          "; fix: delete some of them");
    case Limit::kMemory:
      return describe_table(StateTable::kMemory, state, holders, programs);
    case Limit::kNone:
      break;
  }
  return "a limit of the cluster's state was reached just now; fix: try again";
}

std::string describe_group_limits() {
  return absl::StrCat(
      "a stream can have ", machine::kStreamGroupsMax, " consumers, with ",
      machine::kStreamFilterBytesMax, " bytes of filters in all, and ",
      machine::kStreamFollowersMax,
      " named followers; fix: delete unused consumers, or use wildcards in filters");
}

std::string describe_full(const machine::Streams& streams, const machine::Request& request) {
  const auto capture =
      request.kind == Kind::kPost ? streams.find_capture(request.key) : streams.map().end();
  const machine::Stream* const stream =
      capture != streams.map().end() ? &capture->second : streams.find(request.key);
  if (stream == nullptr && streams.map().size() < machine::kStreamsMax) {
    return absl::StrCat("more than ", machine::kStreamFollowersMax,
                        " named followers wait for it; fix: remove some of them");
  }
  if (stream == nullptr) {
    return absl::StrCat("the cluster has ", streams.map().size(), " streams of at most ",
                        machine::kStreamsMax, "; fix: remove some of them");
  }
  if (stream->service && request.kind == Kind::kPublishOutput) {
    const std::uint64_t published = stream->service->status.events - request.position.value;
    const machine::Bytes topic = machine::output_after(request.value, published).topic;
    return machine::stream_words(text_in(topic)) + ": " +
           describe_full(streams, {.kind = Kind::kPublish, .key = topic});
  }
  if (stream->service) {
    return absl::StrCat("a service has ", machine::kServiceReplicasMax, " replicas and ",
                        machine::kServiceClientsMax, " clients at most; fix: stop some of them");
  }
  if (request.kind == Kind::kSeek) {
    return absl::StrCat("it has ", stream->followers.size(), " named followers of at most ",
                        machine::kStreamFollowersMax, ", and the cluster ", streams.followers(),
                        " of ", machine::kFollowersMax, "; fix: remove some of them");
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
                        "; fix: more workers, or a higher limit");
  }
  if (stream->is_dead_letters)
    return absl::StrCat(kept, "; fix: resubmit or delete some of them, or raise their limit");
  const auto slowest = stream->slowest();
  if (slowest == stream->followers.end()) {
    return absl::StrCat(kept, ", and has no named follower that would read them",
                        "; fix: such a follower, or a higher limit");
  }
  const machine::Bytes name = slowest->first.bytes();
  return absl::StrCat(kept, ", and follower ", std::string(text_in(name)),
                      " has yet to read position ", slowest->second, " of ", stream->last,
                      "; fix: let it read, remove it (ringroad topic remove ",
                      std::string(text_in(request.key).substr(2)), " --follower ",
                      std::string(text_in(name)), "), or raise the limit");
}

}  // namespace ringroad::consensus
