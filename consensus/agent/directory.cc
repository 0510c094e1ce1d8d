#include "consensus/agent/directory.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "consensus/agent/key_change.h"
#include "dataplane/base/limits.h"

namespace ringroad::agent {

namespace {

constexpr std::int64_t kRenewalsInLease = 4;
constexpr std::size_t kKeysUnderWay = 64;
// Longer than an election. Calls and live events must go on without a leader.
constexpr Nanos kSyncPatience = milliseconds(500);

bool is_refusal(dist_registry_error_t error) {
  return error == DIST_REGISTRY_NO_ROOM || error == DIST_REGISTRY_DENIED;
}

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

void Directory::start() {
  if (is_started()) return;
  ++syncs_wanted_;
  list(std::string(kAgentKeys));
}

dist_agent_error_t Directory::sync(Nanos deadline) {
  const std::uint64_t wanted = ++syncs_wanted_;
  if (wanted == 1) list(std::string(kAgentKeys));
  stop_waiting();
  const auto error = line_.wait(synced_, deadline, [&] { return syncs_done_ >= wanted; });
  if (error != DIST_AGENT_TIMEOUT) return error;
  return fail(error, "the cluster did not tell in time who is there; next: ringroad raft status");
}

Directory::Sync Directory::begin_sync() {
  if (syncs_overdue_ > syncs_done_) return 0;
  start();
  ++syncs_wanted_;
  stop_waiting();
  limit_syncs();
  return syncs_wanted_;
}

Directory::Sync Directory::sync_for_note(std::uint32_t revision) {
  if (revision == 0 || !is_publishing_) return 0;
  const auto own = static_cast<std::uint32_t>(next_.number - 1);
  const bool is_listed = syncs_done_ != 0 && next_.number != 0;
  return is_listed && !RecentRevision::is_later(revision, own) ? 0 : begin_sync();
}

Directory::Sync Directory::sync_for_entry() {
  const bool is_current = syncs_done_ != 0 && line_.revision().value < next_.number;
  if (!is_publishing_ || is_current || syncs_overdue_ > syncs_done_) return 0;
  ++syncs_wanted_;
  probe();
  limit_syncs();
  return syncs_wanted_;
}

// Most revisions change other keys. The agent's own node can tell that, while the watch waits on.
// A watch that does not wait ends the syncs by itself.
void Directory::probe() {
  if (waiting_ == 0 || std::exchange(probed_, waiting_) == waiting_) return;
  RegistryQuestion question = changes();
  question.consistency = DIST_REGISTRY_STALE;
  line_.ask(question, [this, tag = waiting_, syncs = syncs_wanted_,
                       revision = line_.revision()](const RegistryEnd& end) {
    if (tag != waiting_) return;
    probed_ = 0;
    if (end.error != DIST_REGISTRY_OK) return stop_waiting();
    const machine::AnswerReader reader = end.reader();
    if (reader.answer().count != 0 || reader.next().number <= revision.value) return stop_waiting();
    next_ = reader.next();
    end_syncs(syncs);
    if (syncs_done_ < syncs_wanted_) probe();
  });
}

void Directory::limit_syncs() {
  if (is_over(syncs_wanted_) || std::exchange(has_sync_timer_, true)) return;
  line_.later(kSyncPatience + line_.write_time() * 2, [this, syncs = syncs_wanted_] {
    has_sync_timer_ = false;
    if (syncs_done_ >= syncs) return limit_syncs();
    syncs_overdue_ = syncs_wanted_;
    on_synced_();
  });
}

void Directory::end_syncs(Sync last) {
  if (last <= syncs_done_) return;
  syncs_done_ = last;
  synced_.notify_all();
  on_synced_();
}

void Directory::find_followers(std::string_view topic, std::vector<Address>& found) const {
  found.clear();
  std::string key(kAgentPatterns);
  const auto has_prefix = [this](std::string_view prefix) {
    const auto first = keys_.lower_bound(prefix);
    return first != keys_.end() && first->first.starts_with(prefix);
  };
  for_each_pattern_of(topic, key, has_prefix, [&](std::string_view pattern) {
    for_each(pattern, [&](std::string_view, const Address& at) { found.push_back(at); });
  });
  std::ranges::sort(found);
  found.erase(std::unique(found.begin(), found.end()), found.end());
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
  line_.ask({.request = {.kind = Kind::kRange, .key = bytes_in(from), .end = bytes_in(keys_end_)}},
            [this](const RegistryEnd& ended) { on_page(ended); });
}

// Later pages may be newer than the first. The watch then tells their changes once more.
void Directory::on_page(const RegistryEnd& end) {
  if (end.error != DIST_REGISTRY_OK) {
    next_ = {};
    listed_.clear();
    return line_.later(Line::kRetryPause, [this] { list(std::string(kAgentKeys)); });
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

RegistryQuestion Directory::changes() const {
  return {.request = {.kind = Kind::kWatch,
                      .flags = machine::kOfRange,
                      .key = bytes_in(kAgentKeys),
                      .end = bytes_in(keys_end_),
                      .revision = machine::Revision{next_.number},
                      .skip = next_.skip}};
}

void Directory::stop_waiting() {
  if (waiting_ == 0) return;
  line_.forget(std::exchange(waiting_, 0));
  watch();
}

void Directory::watch() {
  const bool waits = syncs_done_ == syncs_wanted_;
  RegistryQuestion question = changes();
  if (waits) question.flags = host::kWaits;
  const std::uint64_t tag = line_.ask(
      question, [this, syncs = syncs_wanted_](const auto& ended) { on_events(ended, syncs); });
  waiting_ = waits ? tag : 0;
}

void Directory::on_events(const RegistryEnd& end, std::uint64_t syncs) {
  const bool has_waited = std::exchange(waiting_, 0) != 0;
  if (end.error == DIST_REGISTRY_COMPACTED) {
    next_ = {};
    return list(std::string(kAgentKeys));
  }
  if (has_waited) next_ = end.next;
  if (end.error != DIST_REGISTRY_OK) return line_.later(Line::kRetryPause, [this] { watch(); });
  machine::AnswerReader reader = end.reader();
  if (!has_waited) next_ = reader.next();
  for (machine::EventItem event; reader.take(event);) {
    const bool is_put = event.type == machine::EventType::kPut;
    set(text_in(event.key.key), is_put ? address_in(text_in(event.key.value)) : std::nullopt);
  }
  if (!reader.answer().more) end_syncs(syncs);
  watch();
}

// ---- the agent's own part ----

std::string Presence::address_text(std::uint32_t type) const {
  return join(std::to_string(line_.address().node), " ", std::to_string(type));
}

bool Presence::surely_has(machine::LeaseId lease, Nanos since) const {
  return lease == lease_ && since >= lapsed_until_ && line_.now() < lasts_until_;
}

void Presence::note_trouble(const RegistryEnd& end) {
  trouble_ = Reply::of(end);
  changed_.notify_all();
}

void Presence::enter() {
  if (!std::exchange(has_entered_, true)) grant();
}

dist_agent_error_t Presence::await_name(Nanos deadline, const std::function<bool()>& is_cancelled) {
  enter();
  const auto error = line_.wait(changed_, deadline, [&] {
    return is_named_ || (is_cancelled && is_cancelled()) ||
           trouble_.error == DIST_REGISTRY_NO_CONSENSUS || is_refusal(trouble_.error);
  });
  if (error == DIST_AGENT_INTERRUPTED) return error;
  if (is_named_) return DIST_AGENT_OK;
  if (trouble_.error == DIST_REGISTRY_TIMED_OUT) {
    return fail(DIST_AGENT_TIMEOUT, "agent " + name_ + ": the cluster did not give it its name " +
                                        "in time; next: ringroad raft status");
  }
  if (trouble_.error != DIST_REGISTRY_COMPARE_FAILED) return trouble_.fail("agent " + name_);
  return fail(DIST_AGENT_NAME_TAKEN, "another agent has the name " + name_ +
                                         "; fix: another name; next: ringroad agent list");
}

// A short patience, so that the reason of a failure is known soon.
void Presence::grant() {
  if (has_left_) return;
  const Nanos asked_at = line_.now();
  const auto on_end = [this, asked_at](const RegistryEnd& end) {
    if (end.error != DIST_REGISTRY_OK) {
      note_trouble(end);
      return line_.later(Line::kRetryPause, [this] { grant(); });
    }
    trouble_ = {};
    lease_ = machine::LeaseId{end.reader().answer().value};
    lasts_until_ = asked_at + time_to_live_;
    if (has_left_) return leave();
    line_.at(asked_at + time_to_live_ / kRenewalsInLease, [this, lease = lease_] { renew(lease); });
    claim_name(lease_);
  };
  line_.ask({.request = {.kind = Kind::kGrantLease, .time = time_to_live_}, .flags = host::kGoesOn},
            on_end, seconds(2));
}

// A renewal may be lost with a leader, so the next one does not wait for it.
void Presence::renew(machine::LeaseId lease) {
  if (lease != lease_) return;
  const auto on_end = [this, lease, asked_at = line_.now()](const RegistryEnd& end) {
    if (end.error == DIST_REGISTRY_LEASE_UNKNOWN) lose(lease);
    if (end.error != DIST_REGISTRY_OK || lease != lease_) return;
    if (line_.now() >= lasts_until_) lapsed_until_ = line_.now();
    lasts_until_ = std::max(lasts_until_, asked_at + time_to_live_);
  };
  line_.renew(lease, on_end, time_to_live_);
  line_.later(time_to_live_ / kRenewalsInLease, [this, lease] { renew(lease); });
}

void Presence::lose(machine::LeaseId lease) {
  if (lease != lease_) return;
  lease_ = machine::kNoLease;
  is_named_ = false;
  line_.forget(name_wait_);
  written_.clear();
  rechecked_ = denied_;
  for (const auto& [key, wanted] : wanted_) to_write_.insert(key);
  line_.later(Nanos{}, [this] { grant(); });
}

void Presence::leave() {
  has_left_ = true;
  if (lease_ == machine::kNoLease) return;
  line_.ask({.request = {.kind = Kind::kRevokeLease, .lease = lease_}}, [](const RegistryEnd&) {});
  lose(lease_);
}

void Presence::on_rights() {
  for (const auto& [key, wanted] : wanted_) {
    if (written_.contains(key) || denied_.contains(key)) rechecked_.insert(key);
    to_write_.insert(key);
  }
  write_keys();
}

void Presence::claim_name(machine::LeaseId lease) {
  if (lease != lease_) return;
  const std::string key = join(kAgentNames, name_), value = address_text(line_.address().type);
  const auto on_end = [this, key, lease](const RegistryEnd& end) {
    if (lease != lease_) return;
    note_trouble(end);
    const auto again = [this, lease] { claim_name(lease); };
    if (end.error == DIST_REGISTRY_COMPARE_FAILED) {
      name_wait_ = await_key_change(line_, bytes_in(key), end.reader().answer().revision, again);
      return;
    }
    if (is_refusal(end.error)) return line_.later(Line::kRetryPause, again);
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

// One at a time for each key, so that no two writes of it pass each other.
void Presence::write_keys() {
  for (auto at = to_write_.begin();
       is_named_ && at != to_write_.end() && writing_.size() < kKeysUnderWay;) {
    if (writing_.contains(*at)) {
      ++at;
    } else {
      write_key(to_write_.extract(at++).value());
    }
  }
}

void Presence::write_key(const std::string& key) {
  const auto wanted = wanted_.find(key);
  const bool rechecks = rechecked_.erase(key) == 1;
  const bool puts = wanted != wanted_.end() && (rechecks || !denied_.contains(key));
  const bool is_there = written_.contains(key);
  if (!rechecks && puts == is_there) return;
  const std::string value = puts ? address_text(wanted->second.type) : "";
  machine::Request request{.kind = Kind::kDelete, .key = bytes_in(key)};
  if (puts) {
    request = {.kind = Kind::kPut, .key = bytes_in(key), .value = bytes_in(value), .lease = lease_};
  }
  written_.erase(key);
  writing_.insert(key);
  const auto on_end = [this, key, puts, is_there, lease = lease_](const RegistryEnd& end) {
    const bool is_done = end.error == DIST_REGISTRY_OK || end.error == DIST_REGISTRY_NOT_FOUND;
    if (lease == lease_ && (is_done ? puts : is_there)) written_.insert(key);
    if (puts && is_done) {
      denied_.erase(key);
      last_put_ = std::max(last_put_, end.reader().answer().revision);
    }
    if (puts && wanted_.contains(key) && end.error == DIST_REGISTRY_DENIED) {
      denied_.insert(key);
      to_write_.insert(key);
    }
    if (const auto still = wanted_.find(key); still != wanted_.end()) {
      still->second.refusal = is_done ? Reply{} : Reply::of(end);
    }
    changed_.notify_all();
    if (on_written_) std::exchange(on_written_, nullptr)();
    if (end.error != DIST_REGISTRY_DENIED) to_write_.insert(key);
    line_.later(is_done ? Nanos{} : Line::kRetryPause, [this, key] {
      writing_.erase(key);
      write_keys();
    });
  };
  line_.ask({.request = request, .flags = host::kGoesOn}, on_end);
}

void Presence::want(const std::string& key, std::uint32_t type) {
  enter();
  denied_.erase(key);
  Wanted& wanted = wanted_[key];
  wanted = {.count = wanted.count + 1,
            .type = type,
            .since = wanted.count == 0 ? line_.now() : wanted.since};
  to_write_.insert(key);
  write_keys();
}

dist_agent_error_t Presence::announce(const std::string& key, std::uint32_t type, Nanos deadline) {
  want(key, type);
  const Reply& refusal = wanted_.at(key).refusal;
  auto error = line_.wait(changed_, deadline,
                          [&] { return written_.contains(key) || is_refusal(refusal.error); });
  if (written_.contains(key)) {
    spread_keys();
    return DIST_AGENT_OK;
  }
  if (error != DIST_AGENT_INTERRUPTED) {
    const std::string_view what = std::string_view(key).substr(kAgentKeys.size());
    const std::size_t slash = what.find('/');
    error = refusal.fail(join("agent ", name_, join(" ", what.substr(0, slash), " "),
                              what.substr(slash + 1, what.find(' ') - slash - 1)));
  }
  withdraw(key);
  return error;
}

// A revision whose low bits are 0 is named as the next one, which only costs a sync.
void Presence::spread_keys() {
  if (last_put_.value == 0) return;
  recent_.raise(std::max(static_cast<std::uint32_t>(last_put_.value), 1U), line_.now());
}

Nanos Presence::unwritten_since() const {
  Nanos since = kNever;
  for (const auto& [key, wanted] : wanted_) {
    if (wanted.since < since && !written_.contains(key) && !is_refusal(wanted.refusal.error))
      since = wanted.since;
  }
  return since;
}

void Presence::withdraw(const std::string& key) {
  const auto at = wanted_.find(key);
  if (at == wanted_.end() || --at->second.count > 0) return;
  denied_.erase(key);
  wanted_.erase(at);
  to_write_.insert(key);
  write_keys();
}

}  // namespace ringroad::agent
