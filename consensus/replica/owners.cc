#include "consensus/replica/owners.h"

#include <utility>

#include "consensus/machine/index_items.h"

namespace ringroad::consensus {

namespace {

using machine::Kind;

// Either a follower, or a group that is not the gateway's.
bool has_follower(const machine::State& state, machine::Bytes stream_name, machine::Bytes name) {
  const machine::Stream* const stream = state.streams.find(stream_name);
  if (stream == nullptr) return state.streams.find_gap(stream_name, name) != nullptr;
  const machine::GroupRecord* const group = state.streams.tables().groups.named(stream->id, name);
  return stream->followers.contains(name) || (group != nullptr && group->record_key.size() == 0);
}

bool reaches_gateway_group(const machine::State& state, const machine::Request& request) {
  if (request.kind == Kind::kDeclareGroup &&
      !machine::item_in<machine::RecordWrite>(request.value).key.empty()) {
    return true;
  }
  const machine::Stream* const stream = state.streams.find(request.key);
  if (stream == nullptr) return false;
  const auto* const group = state.streams.tables().groups.named(stream->id, request.end);
  // A plain follower may have the same name.
  return group != nullptr && group->record_key.size() > 0 &&
         (request.kind != Kind::kSeek || group->rules.is_follower);
}

// Removing a follower from a pattern also removes it from the topics that match.
bool reaches_other_owner(const machine::State& state, const Actor& actor,
                         const machine::Request& request) {
  const std::string_view pattern = text_in(request.key);
  if (request.kind != Kind::kRemoveStream || is_literal_name(pattern)) return false;
  const std::string prefix =
      std::string(kFollowerOwnerKeys).append(pattern.substr(0, pattern.find_first_of("*>")));
  const auto& keys = state.registry.keys().map();
  for (auto at = keys.lower_bound(bytes_in(prefix));
       at != keys.end() && text_in(at->first.bytes()).starts_with(prefix); ++at) {
    const std::string_view names = text_in(at->first.bytes()).substr(kFollowerOwnerKeys.size());
    const std::string_view stream = names.substr(0, names.find(' '));
    if (names.substr(names.find(' ') + 1) == text_in(request.end) && is_literal_name(stream) &&
        matches(pattern.substr(2), stream.substr(2)) &&
        text_in(at->second.value.bytes()) != actor.name())
      return true;
  }
  return false;
}

}  // namespace

Ownership check_owner(const machine::State& state, const Actor& actor,
                      const machine::Request& request) {
  using enum Ownership;
  if (actor.scope == Scope::kUnchecked) return kAllowed;
  // A repeated request only gets its first answer again.
  const machine::Session* const session = state.sessions.find(request.session);
  if (session != nullptr && session->find(request.number) != nullptr) return kAllowed;
  if (actor.user.empty() && actor.scope != Scope::kAll) return kDenied;
  const machine::KeyRecord* const owner =
      state.registry.keys().find(bytes_in(owner_key_of(request)));
  const bool is_own = owner != nullptr && text_in(owner->value.bytes()) == actor.name();
  const Ownership by_owner = is_own || actor.scope != Scope::kOwn ? kAllowed : kDenied;
  if (request.kind == Kind::kRevokeLease) {
    return state.registry.leases().find(request.lease) == nullptr ? kAbsent : by_owner;
  }
  if (reaches_gateway_group(state, request)) return actor.scope == Scope::kAll ? kAllowed : kDenied;
  if (actor.scope == Scope::kOwn && reaches_other_owner(state, actor, request)) return kDenied;
  if (has_follower(state, request.key, request.end)) {
    // One from before the rules belongs to the first user who reads with it.
    return owner == nullptr && request.kind != Kind::kRemoveStream ? kUnowned : by_owner;
  }
  const bool creates = request.kind == Kind::kDeclareGroup || request.has(machine::kIfAbsent);
  const bool subscribes = request.kind == Kind::kSeek && request.has(machine::kOfRange);
  if (!creates || (!subscribes && state.streams.find(request.key) == nullptr)) return kAbsent;
  return owner == nullptr || is_own ? kUnowned : kClaimed;
}

machine::Request claim_of(const machine::State& state, const Actor& actor, std::string_view key) {
  const machine::KeyRecord* const old = state.registry.keys().find(bytes_in(key));
  return {.kind = Kind::kCompareAndSwap,
          .flags = old == nullptr ? machine::kIfAbsent : machine::kIfRevision,
          .key = bytes_in(key),
          .value = bytes_in(actor.name()),
          .revision = old == nullptr ? machine::Revision{} : old->modified};
}

std::vector<OwnerSweep::Orphan> OwnerSweep::step(const machine::State& state, bool is_in_charge) {
  const machine::Revision settled = std::exchange(previous_revision_, state.registry.revision());
  std::vector<Orphan> orphans;
  const auto look_at = [&](std::string_view key, machine::Revision modified) {
    const std::string_view names = key.substr(kFollowerOwnerKeys.size());
    const std::size_t space = names.find(' ');
    const bool is_used =
        space != names.npos &&
        has_follower(state, bytes_in(names.substr(0, space)), bytes_in(names.substr(space + 1)));
    if (!is_used && modified <= settled) orphans.push_back({std::string(key), modified});
  };
  for (const std::string& key : std::exchange(contested_, {})) {
    if (const machine::KeyRecord* const owner = state.registry.keys().find(bytes_in(key)))
      look_at(key, owner->modified);
  }
  if (!is_in_charge) return orphans;
  const auto& keys = state.registry.keys().map();
  auto at = keys.lower_bound(bytes_in(next_key_));
  next_key_ = kFollowerOwnerKeys;
  for (std::size_t count = 0; at != keys.end(); ++at, ++count) {
    const std::string_view key = text_in(at->first.bytes());
    if (!key.starts_with(kFollowerOwnerKeys)) break;
    if (count == kKeysPerStep) {
      next_key_ = key;
      break;
    }
    look_at(key, at->second.modified);
  }
  return orphans;
}

}  // namespace ringroad::consensus
