// Who is there, and who serves and follows what. Each agent writes that into the registry, under
// its lease, and has a copy of all of it:
//
//   ringroad/agents/name/AGENT
//   ringroad/agents/serves/SERVICE AGENT
//   ringroad/agents/follows/PATTERN AGENT TYPE
//
// Each has the value "NODE TYPE": where the notes go.
#pragma once

#include "consensus/agent/line.h"

namespace ringroad::agent {

inline std::string join(std::string_view a, std::string_view b, std::string_view c = {},
                        std::string_view d = {}) {
  return std::string(a).append(b).append(c).append(d);
}

// The copy.
class Directory {
 public:
  using Keys = std::map<std::string, Address, std::less<>>;
  using OnChange = std::function<void(std::string_view key, const Address& address, bool came)>;

  Directory(Line& line, OnChange on_change) : line_(line), on_change_(std::move(on_change)) {}

  // Waits until the copy has all that was written before this call.
  dist_agent_error_t sync(Nanos deadline);
  // Begins to make the copy, and does not wait.
  void start();
  bool is_started() const { return syncs_wanted_ > 0; }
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
  void descend(std::string& key, std::string_view rest, std::vector<Address>& found) const;
  void list(const std::string& from);
  void on_page(const RegistryEnd& end);
  void watch();
  void on_events(const RegistryEnd& end, std::uint64_t syncs);
  void set(std::string_view key, std::optional<Address> address);

  Line& line_;
  OnChange on_change_;
  Keys keys_, listed_;
  machine::Next next_;         // 0: the keys have to be listed
  std::uint64_t waiting_ = 0;  // the tag of a watch that waits
  std::uint64_t syncs_wanted_ = 0, syncs_done_ = 0, version_ = 0;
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
  dist_agent_error_t await_name(Nanos deadline);
  // A key stays until it is withdrawn as often as it was wanted. `type` is that of its address.
  void want(const std::string& key, std::uint32_t type);
  // Wants it, and waits until it is written. An error withdraws it.
  dist_agent_error_t announce(const std::string& key, std::uint32_t type, Nanos deadline);
  void withdraw(const std::string& key);
  // Writes the keys again. Those that are denied now go, and those that are allowed again return.
  void on_rights();

  const std::string& name() const { return name_; }
  bool is_denied(const std::string& key) const { return denied_.contains(key); }
  bool has_entered() const { return has_entered_; }
  bool is_named() const { return is_named_; }
  machine::LeaseId lease() const { return lease_; }
  // The cluster has not ended that lease yet.
  bool surely_has(machine::LeaseId lease) const;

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
  std::function<void()> on_named_;
  machine::LeaseId lease_;
  Nanos lasts_until_;
  bool has_entered_ = false, is_named_ = false, has_left_ = false;
  struct Wanted {
    std::uint32_t count = 0, type = 0;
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
