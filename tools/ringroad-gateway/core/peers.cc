#include "tools/ringroad-gateway/core/peers.h"

#include <algorithm>

#include "dataplane/base/limits.h"

namespace ringroad::gateway {
namespace {

// So many subscriptions in a row make one announcement. A long one has a longer pause.
constexpr Nanos kAnnouncementPause = milliseconds(5);
constexpr std::size_t kPauseNsPerByte = 100;

bool is_address(std::string_view text) {
  return is_word(text) && std::ranges::all_of(text, [](char c) {
           return c > ' ' && c <= 'z' && c != '"' && c != '\\';
         });
}

}  // namespace

void Peers::on_own_group(std::string_view pattern, std::string_view group, bool has_come) {
  std::string line = std::string(pattern).append(" ").append(group).append("\n");
  if (has_come) {
    own_groups_.insert(std::move(line));
  } else {
    own_groups_.erase(line);
  }
  announce_at_ = std::min(announce_at_, pause_ends_at_);
}

std::string Peers::poll_announcement(Nanos now) {
  if (now < announce_at_) return {};
  announce_at_ = now + kAnnouncementInterval;
  std::string text = own_address_ + "\n";
  for (const std::string& line : own_groups_) text += line;
  pause_ends_at_ = now + std::max(kAnnouncementPause, Nanos(text.size() * kPauseNsPerByte));
  return text;
}

void Peers::clear(Peer& peer) {
  for (Member& member : peer.members) index_.remove(member.pattern, member.group, member);
  peer.members.clear();
}

void Peers::read_announcement(std::string_view sender, std::string_view text, Nanos now) {
  if (!sender.starts_with(kGatewayNamePrefix) || sender == own_name_) return;
  auto at = peers_.find(sender);
  const std::string_view address = text.substr(0, text.find('\n'));
  if (!is_address(address)) {
    if (at == peers_.end()) return;
    clear(at->second);
    peers_.erase(at);
    has_news_ = true;
    return;
  }
  if (at == peers_.end()) {
    if (peers_.size() == kNodesMax) return;
    at = peers_.try_emplace(std::string(sender)).first;
    announce_at_ = now;  // it does not know this one either
    has_met_ = true;
  }
  Peer& peer = at->second;
  peer.heard_at = now;
  if (peer.text == text) return;
  has_news_ |= peer.address != address;
  clear(peer);
  std::string_view rest = peer.text = text;
  peer.address = take_until(rest, '\n');
  while (!rest.empty()) {
    std::string_view group = take_until(rest, '\n');
    const std::string_view pattern = take_until(group, ' ');
    if (!is_pattern(pattern) || !is_word(group)) continue;
    peer.members.push_back({at->first, pattern, group});
    index_.add(pattern, group, peer.members.back());
  }
}

void Peers::forget_silent(Nanos now) {
  for (const std::string& name : names()) {
    if (now - peers_.at(name).heard_at > kPatience) read_announcement(name, {}, now);
  }
}

std::vector<std::string> Peers::names() const {
  std::vector<std::string> names;
  for (const auto& [name, peer] : peers_) names.push_back(name);
  return names;
}

std::vector<std::string> Peers::addresses() const {
  std::vector<std::string> addresses = {own_address_};
  for (const auto& [name, peer] : peers_) addresses.emplace_back(peer.address);
  return addresses;
}

std::map<std::string_view, std::set<std::string_view>> Peers::gateways_by_group(
    std::string_view subject) {
  std::map<std::string_view, std::set<std::string_view>> found;
  for (const auto* const group : index_.match(subject)) {
    for (const Member* const member : group->second) found[member->group].insert(member->gateway);
  }
  return found;
}

std::map<std::string, std::string> Peers::share_out(std::string_view subject,
                                                    std::span<const std::string> served) {
  std::map<std::string, std::string> shares;
  for (const auto& [group, gateways] : gateways_by_group(subject)) {
    if (std::ranges::find(served, group) != served.end()) continue;
    const auto chosen =
        std::next(gateways.begin(), static_cast<long>(prng_.below(gateways.size())));
    std::string& groups = shares[std::string(*chosen)];
    groups.append(groups.empty() ? "" : " ").append(group);
  }
  return shares;
}

bool Peers::is_own_turn(std::string_view subject, std::string_view group, std::uint64_t lot) {
  std::set<std::string_view> gateways = std::move(gateways_by_group(subject)[group]);
  gateways.insert(own_name_);
  return *std::next(gateways.begin(), static_cast<long>(lot % gateways.size())) == own_name_;
}

}  // namespace ringroad::gateway
