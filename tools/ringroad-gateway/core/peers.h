// The other gateways of the cluster, and their queue groups. Each announces itself once a second,
// and when its groups change: a line with its address, and a line "pattern group" for each.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "dataplane/base/gateway_name.h"
#include "dataplane/base/ids.h"
#include "dataplane/base/prng.h"
#include "tools/ringroad-gateway/core/subjects.h"

namespace ringroad::gateway {

class Peers {
 public:
  static constexpr Nanos kAnnouncementInterval = seconds(1);
  static constexpr Nanos kPatience = milliseconds(3500);

  Peers(std::string own_name, std::string own_address, Prng prng)
      : own_name_(std::move(own_name)), own_address_(std::move(own_address)), prng_(prng) {}

  void on_own_group(std::string_view pattern, std::string_view group, bool has_come);
  // What to announce now. Empty: nothing.
  std::string poll_announcement(Nanos now);
  Nanos announce_at() const { return announce_at_; }
  // An empty text says farewell.
  void read_announcement(std::string_view sender, std::string_view text, Nanos now);
  void forget_silent(Nanos now);

  std::vector<std::string> names() const;
  // Of all gateways, the own one first.
  std::vector<std::string> addresses() const;
  bool has_news() { return std::exchange(has_news_, false); }  // of addresses()
  // It has known others, and hears none now.
  bool is_forsaken() const { return has_met_ && peers_.empty(); }
  bool has_groups() const { return !index_.is_empty(); }

  // For a client's message: gives each matching group that is not `served` to one gateway. Returns
  // the groups by gateway, between spaces.
  std::map<std::string, std::string> share_out(std::string_view subject,
                                               std::span<const std::string> served);
  // For an agent's event, which all gateways get: whether this one serves the group. All come to
  // the same choice by the same `lot`.
  bool is_own_turn(std::string_view subject, std::string_view group, std::uint64_t lot);

 private:
  struct Member {
    std::string_view gateway, pattern, group;
    std::size_t slot = 0;
  };
  struct Peer {
    std::string text;  // the others refer to it
    std::string_view address;
    std::deque<Member> members;
    Nanos heard_at;
  };

  void clear(Peer& peer);
  std::map<std::string_view, std::set<std::string_view>> gateways_by_group(
      std::string_view subject);

  const std::string own_name_, own_address_;
  Prng prng_;
  std::set<std::string> own_groups_;  // their lines
  Nanos announce_at_, pause_ends_at_;
  std::map<std::string, Peer, std::less<>> peers_;
  SubjectIndex<Member> index_;
  bool has_news_ = false, has_met_ = false;
};

}  // namespace ringroad::gateway
