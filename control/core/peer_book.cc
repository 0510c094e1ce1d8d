#include "control/core/peer_book.h"

#include <algorithm>
#include <iterator>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "dataplane/base/check.h"

namespace ringroad::control {
namespace {

// Fewer might have been on their way when the later instance began.
constexpr int kBeaconsOfADuplicate = 2;
constexpr Nanos kBeaconIntervalMax = seconds(30), kBeaconIntervalMaxAlone = seconds(8);

auto told_by(const Beacon& beacon) {
  return std::tie(beacon.instance, beacon.address, beacon.port, beacon.name, beacon.zone);
}

PeerPlace place_of(const Beacon& beacon) {
  return {.address = beacon.address, .port = beacon.port};
}

// A node with addresses of both families tells them in turn.
bool is_other_family(const Beacon& a, const Beacon& b) {
  return a.instance == b.instance && a.address.is_ipv4() != b.address.is_ipv4();
}

}  // namespace

std::vector<std::string> seen_by_names(std::uint8_t means) {
  constexpr const char* kNames[] = {"multicast", "address", "dns", "another node", "memory"};
  std::vector<std::string> names;
  for (std::size_t i = 0; i < std::size(kNames); ++i) {
    if ((means >> i & 1) != 0) names.emplace_back(kNames[i]);
  }
  return names;
}

void PeerBook::begin(std::uint64_t instance, std::uint64_t now_ms) {
  // It is heard whenever it is asked for.
  instances_[self_] = {
      Instance{.id = instance, .first_ms = now_ms, .last_ms = now_ms, .heard = kNever}};
}

PeerBook::Age PeerBook::age_of(const Beacon& beacon, std::uint64_t now_ms) const {
  const auto known = instances_.find(beacon.node);
  if (known != instances_.end()) {
    const std::vector<Instance>& all = known->second;
    const auto found = std::ranges::find(all, beacon.instance, &Instance::id);
    if (beacon.node == self_ && found == all.begin()) return Age::kOwn;
    if (found != all.end() && beacon.time_ms <= found->last_ms) return Age::kOld;
  }
  const std::uint64_t apart = std::max(beacon.time_ms, now_ms) - std::min(beacon.time_ms, now_ms);
  return apart > kClockToleranceMs ? Age::kOtherClock : Age::kNew;
}

bool PeerBook::take(const Beacon& beacon, std::span<const std::byte> datagram, std::uint8_t means,
                    Nanos now) {
  if (!note_instance(beacon, now)) return false;
  const auto [at, is_new] = peers_.try_emplace(beacon.node);
  DiscoveredPeer& peer = at->second;
  const bool is_news = is_new || told_by(peer.beacon) != told_by(beacon);
  const PeerPlace told = place_of(beacon);
  if (is_new) {
    peer.first_heard = now;
    peer.place = told;
    peer.held_until = now + kHoldsFor;
  } else if (told != peer.place && told != peer.former) {
    move(peer, told, now);
  }
  peer.beacon = beacon;
  peer.datagram.assign(datagram.begin(), datagram.end());
  peer.last_heard = now;
  peer.means = static_cast<std::uint8_t>(peer.means | means);
  return is_news;
}

void PeerBook::move(DiscoveredPeer& peer, const PeerPlace& to, Nanos now) const {
  peer.former = options_.tries_former ? std::optional(peer.where()) : std::nullopt;
  if (!options_.tries_former) peer.home.reset();
  peer.place = to;
  peer.had_link = false;
  peer.held_until = now + kHoldsFor;
}

bool PeerBook::is_held(const Beacon& beacon, Nanos now) const {
  const auto known = peers_.find(beacon.node);
  if (known == peers_.end()) return false;
  const DiscoveredPeer& peer = known->second;
  const PeerPlace told = place_of(beacon);
  const bool is_there =
      peer.had_link ? told == peer.home : told == peer.place || told == peer.former;
  const bool may_choose = !peer.had_link && is_other_family(peer.beacon, beacon);
  return !is_there && !may_choose && now < peer.held_until;
}

// The node may have moved. If both go on speaking, they are two machines.
void PeerBook::contradict(const Beacon& beacon, Nanos now) {
  const std::vector<Instance>& all = instances_[beacon.node];
  if (all.empty() || all.front().id == beacon.instance) return;
  const auto at = find_instance(beacon, now);
  if (all.front().heard > at->began) ++at->unexplained;
}

// A link that goes elsewhere is about to end.
bool PeerBook::note_links(std::span<const PeerLink> links, Nanos now) {
  bool has_changed = false;
  for (const PeerLink& link : links) {
    const auto known = peers_.find(link.peer);
    if (known == peers_.end()) continue;
    DiscoveredPeer& peer = known->second;
    if (link.place != peer.place && link.place != peer.former) continue;
    has_changed = has_changed || link.place != peer.where();
    peer.home = link.place;
    peer.had_link = true;
    peer.held_until = now + kHoldsFor;
  }
  return has_changed;
}

// Finds the run that sent the beacon, or adds it.
std::vector<PeerBook::Instance>::iterator PeerBook::find_instance(const Beacon& beacon, Nanos now) {
  std::vector<Instance>& all = instances_[beacon.node];
  auto at = std::ranges::find(all, beacon.instance, &Instance::id);
  if (at == all.end()) {
    if (all.size() == kInstancesMax) all.pop_back();
    at = all.insert(all.end(),
                    Instance{.id = beacon.instance, .first_ms = beacon.time_ms, .began = now});
  }
  at->last_ms = beacon.time_ms;
  at->heard = now;
  at->address = beacon.address;
  return at;
}

// Returns whether the beacon speaks for its node.
bool PeerBook::note_instance(const Beacon& beacon, Nanos now) {
  std::vector<Instance>& all = instances_[beacon.node];
  const auto at = find_instance(beacon, now);
  if (at == all.begin()) return beacon.node != self_;
  Instance& first = all.front();
  const bool is_successor = at->first_ms > first.first_ms && at->last_ms > first.last_ms;
  if (beacon.node != self_ && (is_successor || now - first.heard > kDuplicateLasts)) {
    first.unexplained = at->unexplained = 0;
    std::rotate(all.begin(), at, at + 1);
    return true;
  }
  if (beacon.time_ms > first.first_ms) ++at->unexplained;
  if (beacon.node == self_ || options_.is_signed) return false;
  std::swap(first.unexplained, at->unexplained);  // they are those of the other machine
  std::rotate(all.begin(), at, at + 1);
  return true;
}

void PeerBook::remember(const Beacon& beacon, Nanos last_heard) {
  RR_CHECK(beacon.node != self_);
  peers_[beacon.node] = {.beacon = beacon,
                         .datagram = {},
                         .first_heard = last_heard,
                         .last_heard = last_heard,
                         .means = kSeenByMemory,
                         .place = place_of(beacon),
                         .former = std::nullopt,
                         .home = std::nullopt,
                         .held_until = last_heard + kHoldsFor};
}

bool PeerBook::may_answer(NodeId node, Nanos now) {
  const auto [at, is_first] = answered_.try_emplace(node, now);
  if (!is_first && now - at->second < kAnswerInterval) return false;
  at->second = now;
  return true;
}

bool PeerBook::forget(Nanos silence_max, std::uint64_t links_up, Nanos now) {
  return std::erase_if(peers_, [&](const auto& entry) {
           const auto& [node, peer] = entry;
           const bool has_link = (links_up >> (node.value - 1) & 1) != 0;
           return !has_link && now - peer.last_heard > silence_max;
         }) > 0;
}

// The text does not depend on which of the two was known first.
std::string describe(const DuplicateId& duplicate, NodeId self) {
  const auto [low, high] = std::minmax(duplicate.address, duplicate.other);
  const std::string who =
      duplicate.node == self ? absl::StrCat("another live machine, at ", to_string(duplicate.other),
                                            ", is node ", duplicate.node.value, " too")
                             : absl::StrCat("two live machines are node ", duplicate.node.value,
                                            ", at ", to_string(low), " and ", to_string(high));
  return absl::StrCat(who, "; fix: give one of them another /local_node/node_id");
}

std::vector<DuplicateId> PeerBook::duplicates(Nanos now) const {
  std::vector<DuplicateId> found;
  for (const auto& [node, all] : instances_) {
    const auto other = std::ranges::find_if(all, [&](const Instance& instance) {
      return instance.unexplained >= kBeaconsOfADuplicate &&
             now - instance.heard <= kDuplicateLasts;
    });
    if (other == all.end() || now - all.front().heard > kDuplicateLasts) continue;
    found.push_back({.node = node, .address = all.front().address, .other = other->address});
  }
  return found;
}

void BeaconTimes::begin_again() {
  next_ = {};
  sent_ = 0;
}

void BeaconTimes::on_sent(Nanos now, bool has_found) {
  const Nanos most = has_found ? kBeaconIntervalMax : kBeaconIntervalMaxAlone;
  const Nanos interval = std::min(most, seconds(std::int64_t{1} << std::min(sent_, 5u)));
  const auto half = static_cast<std::uint64_t>(interval.count / 2);
  next_ = now + interval * 3 / 4 + Nanos{static_cast<std::int64_t>(prng_.below(half))};
  ++sent_;
}

}  // namespace ringroad::control
