#include "dataplane/client/agent/directory.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "dataplane/base/limits.h"
#include "dataplane/system/clock.h"

namespace ringroad::agent {

namespace {

constexpr std::int64_t kRenewalsInLease = 4;

std::optional<Address> address_in(std::string_view text) {
  Address address;
  const char* const end = text.data() + text.size();
  const char* const space = std::from_chars(text.data(), end, address.node).ptr;
  if (space == end || std::from_chars(space + 1, end, address.type).ptr != end) return std::nullopt;
  const bool is_good =
      address.node >= 1 && address.node <= kNodesMax && address.type <= DIST_NET_TYPE_MAX;
  return is_good ? std::optional(address) : std::nullopt;
}

}  // namespace

// ---- the copy ----

dist_agent_error_t Directory::sync(Lock& lock, Nanos deadline) {
  const std::uint64_t wanted = ++syncs_wanted_;
  if (wanted == 1) list(std::string(kDirectory));
  if (waiting_ != 0) {
    line_.forget(std::exchange(waiting_, 0));
    watch();
  }
  const auto error = line_.wait(lock, synced_, deadline, [&] { return syncs_done_ >= wanted; });
  if (error != DIST_AGENT_TIMEOUT) return error;
  return fail(error, "the cluster did not tell in time who is there; next: ringroad raft status");
}

void Directory::set(std::string_view key, std::optional<Address> address) {
  if (const auto old = keys_.find(key); old != keys_.end()) {
    if (old->second == address) return;
    const auto gone = keys_.extract(old);
    on_change_(gone.key(), gone.mapped(), false);
  }
  ++version_;
  if (!address) return;
  keys_.emplace(key, *address);
  on_change_(key, *address, true);
}

void Directory::list(const std::string& from) {
  const std::string end = end_of(std::string(kDirectory));
  line_.ask({.request = {.kind = Kind::kRange, .key = bytes_in(from), .end = bytes_in(end)}},
            [this](const RegistryEnd& ended) { on_page(ended); });
}

// Later pages may be newer than the first. The watch then tells their changes once more.
void Directory::on_page(const RegistryEnd& end) {
  if (end.error != DIST_REGISTRY_OK) {
    next_ = {};
    listed_.clear();
    return line_.later(Line::kRetryPause, [this] { list(std::string(kDirectory)); });
  }
  machine::AnswerReader reader = end.reader();
  if (next_.number == 0) next_.number = reader.answer().revision.value + 1;
  Bytes last;
  for (machine::KeyItem item; reader.take(item); last = item.key) {
    const auto address = address_in(text_in(item.value));
    if (address) listed_.emplace(text_in(item.key), *address);
  }
  if (reader.answer().more) return list(machine::successor(last));
  for (const auto& [key, address] : Keys(keys_)) {
    if (!listed_.contains(key)) set(key, std::nullopt);
  }
  for (const auto& [key, address] : std::exchange(listed_, {})) set(key, address);
  watch();
}

void Directory::watch() {
  const bool waits = syncs_done_ == syncs_wanted_;
  const std::string end = end_of(std::string(kDirectory));
  RegistryQuestion question{.request = {.kind = Kind::kWatch,
                                        .flags = machine::kOfRange,
                                        .key = bytes_in(kDirectory),
                                        .end = bytes_in(end),
                                        .revision = machine::Revision{next_.number},
                                        .skip = next_.skip}};
  if (waits) question.flags = host::kWaits;
  const std::uint64_t tag = line_.ask(
      question, [this, syncs = syncs_wanted_](const auto& ended) { on_events(ended, syncs); });
  waiting_ = waits ? tag : 0;
}

void Directory::on_events(const RegistryEnd& end, std::uint64_t syncs) {
  const bool has_waited = std::exchange(waiting_, 0) != 0;
  if (end.error == DIST_REGISTRY_COMPACTED) {
    next_ = {};
    return list(std::string(kDirectory));
  }
  if (has_waited) next_ = end.next;
  if (end.error != DIST_REGISTRY_OK) return line_.later(Line::kRetryPause, [this] { watch(); });
  machine::AnswerReader reader = end.reader();
  if (!has_waited) next_ = reader.next();
  for (machine::EventItem event; reader.take(event);) {
    const bool is_put = event.type == machine::EventType::kPut;
    set(text_in(event.key.key), is_put ? address_in(text_in(event.key.value)) : std::nullopt);
  }
  if (!reader.answer().more) {
    syncs_done_ = syncs;
    synced_.notify_all();
  }
  watch();
}

// ---- the agent's own part ----

std::string Presence::address_text() const {
  return join(std::to_string(line_.address().node), " ", std::to_string(line_.address().type));
}

bool Presence::surely_has(machine::LeaseId lease) const {
  return lease == lease_ && monotonic_now() < lasts_until_;
}

void Presence::note_trouble(const RegistryEnd& end) {
  trouble_ = {end.error, false, {end.body.begin(), end.body.end()}};
  changed_.notify_all();
}

dist_agent_error_t Presence::enter(Lock& lock, Nanos deadline) {
  grant();
  return await_name(lock, deadline);
}

dist_agent_error_t Presence::await_name(Lock& lock, Nanos deadline) {
  const auto error = line_.wait(lock, changed_, deadline, [this] {
    return is_named_ || trouble_.error == DIST_REGISTRY_NO_CONSENSUS ||
           trouble_.error == DIST_REGISTRY_NO_ROOM;
  });
  if (error == DIST_AGENT_INTERRUPTED) return error;
  if (is_named_) return DIST_AGENT_OK;
  if (trouble_.error == DIST_REGISTRY_TIMED_OUT) {
    return fail(DIST_AGENT_TIMEOUT, "agent " + name_ + ": the cluster did not give it its name " +
                                        "in time; next: ringroad raft status");
  }
  if (trouble_.error != DIST_REGISTRY_COMPARE_FAILED) return trouble_.fail("agent " + name_);
  return fail(DIST_AGENT_NAME_TAKEN, "another agent has the name " + name_ +
                                         "; mend: another name; next: ringroad agent list");
}

// A short patience, so that the reason of a failure is known soon.
void Presence::grant() {
  if (has_left_) return;
  const Nanos asked_at = monotonic_now();
  const auto on_end = [this, asked_at](const RegistryEnd& end) {
    if (end.error != DIST_REGISTRY_OK) {
      note_trouble(end);
      return line_.later(Line::kRetryPause, [this] { grant(); });
    }
    trouble_ = {};
    lease_ = machine::LeaseId{end.reader().answer().value};
    lasts_until_ = asked_at + time_to_live_;
    if (has_left_) return leave();
    line_.later(time_to_live_ / kRenewalsInLease, [this, lease = lease_] { renew(lease); });
    claim_name(lease_);
  };
  line_.ask({.request = {.kind = Kind::kGrantLease, .time = time_to_live_}, .flags = host::kGoesOn},
            on_end, seconds(2));
}

// A renewal may be lost with a leader, so the next one does not wait for it.
void Presence::renew(machine::LeaseId lease) {
  if (lease != lease_) return;
  const auto on_end = [this, lease, asked_at = monotonic_now()](const RegistryEnd& end) {
    if (end.error == DIST_REGISTRY_LEASE_UNKNOWN) lose(lease);
    if (end.error != DIST_REGISTRY_OK || lease != lease_) return;
    lasts_until_ = std::max(lasts_until_, asked_at + time_to_live_);
  };
  line_.ask({.request = {.kind = Kind::kKeepLease, .lease = lease}}, on_end, time_to_live_);
  line_.later(time_to_live_ / kRenewalsInLease, [this, lease] { renew(lease); });
}

void Presence::lose(machine::LeaseId lease) {
  if (lease != lease_) return;
  lease_ = machine::kNoLease;
  is_named_ = false;
  written_.clear();
  line_.later(Nanos{}, [this] { grant(); });
}

void Presence::leave() {
  has_left_ = true;
  if (lease_ == machine::kNoLease) return;
  line_.ask({.request = {.kind = Kind::kRevokeLease, .lease = lease_}}, [](const RegistryEnd&) {});
  lose(lease_);
}

void Presence::claim_name(machine::LeaseId lease) {
  if (lease != lease_) return;
  const std::string key = join(kNames, name_), value = address_text();
  const auto on_end = [this, lease](const RegistryEnd& end) {
    if (lease != lease_) return;
    note_trouble(end);
    if (end.error == DIST_REGISTRY_COMPARE_FAILED || end.error == DIST_REGISTRY_NO_ROOM) {
      return line_.later(Line::kRetryPause, [this, lease] { claim_name(lease); });
    }
    if (end.error != DIST_REGISTRY_OK) return lose(lease);  // which may have the name
    trouble_ = {};
    is_named_ = true;
    write_keys();
    on_named_();
  };
  line_.ask({.request = {.kind = Kind::kCompareAndSwap,
                         .flags = machine::kIfAbsent,
                         .key = bytes_in(key),
                         .value = bytes_in(value),
                         .lease = lease},
             .flags = host::kGoesOn},
            on_end);
}

// One at a time, so that no two writes of a key pass each other.
void Presence::write_keys() {
  if (!is_named_ || is_writing_) return;
  const auto lacking =
      std::ranges::find_if(wanted_, [&](const auto& one) { return !written_.contains(one.first); });
  const auto surplus =
      std::ranges::find_if(written_, [&](const auto& key) { return !wanted_.contains(key); });
  const bool puts = lacking != wanted_.end();
  if (!puts && surplus == written_.end()) return;
  const std::string key = puts ? lacking->first : *surplus, value = address_text();
  machine::Request request{.kind = Kind::kDelete, .key = bytes_in(key)};
  if (puts) {
    request = {.kind = Kind::kPut, .key = bytes_in(key), .value = bytes_in(value), .lease = lease_};
  } else {
    written_.erase(surplus);
  }
  is_writing_ = true;
  line_.ask({.request = request, .flags = host::kGoesOn}, [this, key, puts,
                                                           lease = lease_](const RegistryEnd& end) {
    const bool is_done = end.error == DIST_REGISTRY_OK || end.error == DIST_REGISTRY_NOT_FOUND;
    if (lease == lease_ && puts == is_done) written_.insert(key);
    trouble_ = {};
    if (!is_done) note_trouble(end);
    changed_.notify_all();
    line_.later(is_done ? Nanos{} : Line::kRetryPause, [this] {
      is_writing_ = false;
      write_keys();
    });
  });
}

dist_agent_error_t Presence::announce(Lock& lock, const std::string& key, Nanos deadline) {
  ++wanted_[key];
  trouble_ = {};
  write_keys();
  const auto error = line_.wait(lock, changed_, deadline, [&] {
    return written_.contains(key) || trouble_.error == DIST_REGISTRY_NO_ROOM;
  });
  if (written_.contains(key)) return DIST_AGENT_OK;
  withdraw(key);
  return error == DIST_AGENT_INTERRUPTED ? error : trouble_.fail("agent " + name_);
}

void Presence::withdraw(const std::string& key) {
  const auto at = wanted_.find(key);
  if (at != wanted_.end() && --at->second == 0) wanted_.erase(at);
  write_keys();
}

}  // namespace ringroad::agent
