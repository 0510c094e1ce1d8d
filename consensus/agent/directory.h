// Who is there, and who serves and follows what. Each agent writes that into the registry, under
// its lease, and has a copy of all of it:
//
//   ringroad/agents/name/AGENT
//   ringroad/agents/serves/SERVICE AGENT
//   ringroad/agents/follows/PATTERN AGENT TYPE
//
// Each has the value "NODE TYPE": where the notes go.
//
// A copy lags behind the registry, so a request can overtake the key of a follower that sends it.
// Therefore notes name the revision of their sender's recent key. A publisher of live events holds
// such a message back from its program until the copy has that revision. It does the same with an
// entry of a stream, for the revision at which the entry was read.
#pragma once

#include <algorithm>

#include "consensus/agent/line.h"

namespace ringroad::agent {

inline std::string join(std::string_view a, std::string_view b, std::string_view c = {},
                        std::string_view d = {}) {
  return std::string(a).append(b).append(c).append(d);
}

// The low 32 bits of a revision, as notes carry it. It is named only for a while, since it wraps.
class RecentRevision {
 public:
  static bool is_later(std::uint32_t one, std::uint32_t other) {
    return static_cast<std::int32_t>(one - other) > 0;
  }

  // 0: there is none.
  std::uint32_t at(Nanos now) const { return now < until_ ? revision_ : 0; }
  void raise(std::uint32_t revision, Nanos now) {
    if (revision == 0 || revision == revision_ || (now < until_ && !is_later(revision, revision_)))
      return;
    revision_ = revision;
    until_ = now + kLifetime;
  }

 private:
  static constexpr Nanos kLifetime = seconds(10);

  std::uint32_t revision_ = 0;
  Nanos until_;
};

// The copy.
class Directory {
 public:
  using Keys = std::map<std::string, Address, std::less<>>;
  using OnChange = std::function<void(std::string_view key, const Address& address, bool came)>;

  // Numbers the requests to catch up. 0: none is needed.
  using Sync = std::uint64_t;

  // `on_synced` is called whenever is_over() may have changed.
  Directory(Line& line, OnChange on_change, std::function<void()> on_synced)
      : line_(line), on_change_(std::move(on_change)), on_synced_(std::move(on_synced)) {}

  // Waits until the copy has all that was written before this call.
  dist_agent_error_t sync(Nanos deadline);
  // Begins to make the copy, and does not wait.
  void start();
  bool is_started() const { return syncs_wanted_ > 0; }

  // As sync(), without waiting. 0: an earlier one is overdue, as it is without a leader.
  Sync begin_sync();
  // It is done or overdue.
  bool is_over(Sync sync) const { return sync <= std::max(syncs_done_, syncs_overdue_); }
  // The agent publishes live events from now on. sync() follows.
  void begin_publishing() { is_publishing_ = true; }
  // What a message waits for: one of a note with that RecentRevision, or an entry just read.
  Sync sync_for_note(std::uint32_t revision);
  Sync sync_for_entry();

  // Calls `visit` with the rest of each key that begins so, and its address.
  template <typename Visit>
  void for_each(std::string_view prefix, Visit visit) const {
    for (auto at = keys_.lower_bound(prefix); at != keys_.end() && at->first.starts_with(prefix);
         ++at) {
      visit(std::string_view(at->first).substr(prefix.size()), at->second);
    }
  }
  // The addresses of all patterns that match, each once.
  void find_followers(std::string_view topic, std::vector<Address>& found) const;
  const Keys& keys() const { return keys_; }
  // Counts the changes.
  std::uint64_t version() const { return version_; }

 private:
  void list(const std::string& from);
  void on_page(const RegistryEnd& end);
  RegistryQuestion changes() const;
  void watch();
  void stop_waiting();
  void probe();
  void limit_syncs();
  void end_syncs(Sync last);
  void on_events(const RegistryEnd& end, std::uint64_t syncs);
  void set(std::string_view key, std::optional<Address> address);

  Line& line_;
  OnChange on_change_;
  std::function<void()> on_synced_;
  const std::string keys_end_ = end_of(std::string(kAgentKeys));
  Keys keys_, listed_;
  machine::Next next_;         // 0: the keys have to be listed
  std::uint64_t waiting_ = 0;  // the tag of a watch that waits
  std::uint64_t probed_ = 0;   // `waiting_`, while a probe is under way beside it
  Sync syncs_wanted_ = 0, syncs_done_ = 0, syncs_overdue_ = 0;
  std::uint64_t version_ = 0;
  bool is_publishing_ = false, has_sync_timer_ = false;
  Signal synced_;
};

// An agent's own part: its lease, its name and its other keys. It makes them again after it has
// lost the lease, as a program does that was halted.
class Presence {
 public:
  // `on_named` is called whenever the agent has got its name.
  Presence(Line& line, std::string name, Nanos time_to_live, std::function<void()> on_named)
      : line_(line),
        name_(std::move(name)),
        time_to_live_(time_to_live),
        on_named_(std::move(on_named)) {}

  // Asks for the lease and the name, once. await_name() and want() do that too.
  void enter();
  // Revokes the lease.
  void leave();
  dist_agent_error_t await_name(Nanos deadline, const std::function<bool()>& is_cancelled = {});
  // After a change of `is_cancelled`.
  void wake_waiters() { changed_.notify_all(); }
  // A key stays until it is withdrawn as often as it was wanted. `type` is that of its address.
  void want(const std::string& key, std::uint32_t type);
  // Wants it, waits until it is written, and calls spread_keys(). An error withdraws it.
  dist_agent_error_t announce(const std::string& key, std::uint32_t type, Nanos deadline);
  void withdraw(const std::string& key);
  // Makes the agent's notes name the revision of its latest key.
  void spread_keys();
  std::uint32_t recent_revision(Nanos now) const { return recent_.at(now); }
  // Since when the oldest key that is neither written nor refused is wanted. kNever: there is none.
  Nanos unwritten_since() const;
  // Calls it once, when the next write of a key has ended.
  void notify(std::function<void()> on_written) { on_written_ = std::move(on_written); }
  // Writes the keys again. Those that are denied now go, and those that are allowed again return.
  void on_rights();

  const std::string& name() const { return name_; }
  bool is_denied(const std::string& key) const { return denied_.contains(key); }
  bool has_entered() const { return has_entered_; }
  bool is_named() const { return is_named_; }
  machine::LeaseId lease() const { return lease_; }
  // That lease has been renewed in time ever since then. So the cluster has ended neither the
  // lease nor a role under it, as it does during a restart (machine/absences.h).
  bool surely_has(machine::LeaseId lease, Nanos since) const;

 private:
  void grant();
  void renew(machine::LeaseId lease);
  void lose(machine::LeaseId lease);
  void claim_name(machine::LeaseId lease);
  void write_keys();
  void write_key(const std::string& key);
  void note_trouble(const RegistryEnd& end);
  std::string address_text(std::uint32_t type) const;

  Line& line_;
  const std::string name_;
  const Nanos time_to_live_;
  std::function<void()> on_named_, on_written_;
  machine::Revision last_put_;
  RecentRevision recent_;
  machine::LeaseId lease_;
  Nanos lasts_until_;
  Nanos lapsed_until_;           // when a renewal last came too late
  std::uint64_t name_wait_ = 0;  // the tag of the wait for another agent to give the name up
  bool has_entered_ = false, is_named_ = false, has_left_ = false;
  struct Wanted {
    std::uint32_t count = 0, type = 0;
    Nanos since = {};
    Reply refusal = {};  // the latest
  };
  std::map<std::string, Wanted> wanted_;
  std::set<std::string> written_, writing_, to_write_;
  std::set<std::string> rechecked_;  // written under earlier rights
  std::set<std::string> denied_;     // since then
  Reply trouble_;                    // the latest
  Signal changed_;
};

}  // namespace ringroad::agent
