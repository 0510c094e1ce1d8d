#include "control/cluster/rival_watch.h"

#include <algorithm>
#include <cstring>

#include "control/core/summary.h"
#include "dataplane/host/control_protocol.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

constexpr Nanos kSeenLately = seconds(3);  // hellos come several times a second
constexpr Nanos kToldLasts = seconds(60);
constexpr Nanos kGreetingPause = seconds(5);
// So much time has a second machine to prove that it is one.
constexpr Nanos kProofWithin = seconds(12);
constexpr std::size_t kUnprovenMax = 4;  // anybody can make them up

bool is_known_address(const NodeConfig& config, const IpAddress& address) {
  return std::ranges::any_of(config.cluster_nodes, [&](const PeerConfig& peer) {
    return peer.address == address || peer.second_address == address;
  });
}

}  // namespace

void RivalWatch::note(std::optional<Sight>& sight, const IpAddress& address, Nanos now) {
  if (!sight || now - sight->last > kSeenLately) sight = Sight{.first = now};
  sight->address = address;
  sight->last = now;
}

bool RivalWatch::on_message(NodeId from, std::uint32_t type, std::span<const std::byte> payload,
                            Nanos now) {
  if (type == host::kSystemUnknownSource) {
    IpAddress address;
    if (payload.size() != address.bytes.size()) return true;
    std::memcpy(address.bytes.data(), payload.data(), payload.size());
    note(strangers_[from.value], address, now);
    return true;
  }
  if (type != host::kSystemControl) return false;
  const std::optional<RivalLetter> letter = decode_rival_letter(from, payload);
  if (!letter) return false;
  if (letter->node == from) note(told_[from.value], letter->address, now);
  if (letter->node == self_ && now >= next_greeting_) {
    next_greeting_ = now + kGreetingPause;
    discovery_.greet(letter->address);
  }
  return true;
}

std::vector<std::string> RivalWatch::tick(const NodeModel& state, Nanos now) {
  const std::vector<Rivals> rivals = find(state, now);
  log_new(rivals);
  if (state.is_live()) write_letters(state, rivals, now);
  std::vector<std::string> problems = discovery_.problems(now);
  for (const Rivals& each : rivals) {
    std::string text = describe(each, self_);
    if (std::ranges::find(problems, text) == problems.end()) problems.push_back(std::move(text));
  }
  std::ranges::move(unproven(state, now), std::back_inserter(problems));
  return problems;
}

// Several ways may find the same two.
std::vector<Rivals> RivalWatch::find(const NodeModel& state, Nanos now) const {
  std::vector<Rivals> rivals = discovery_.rivals(now);
  std::ranges::copy(gossip_.rivals(), std::back_inserter(rivals));
  for (Rivals& each : rivals) {
    if (each.node == self_) each.address = state.config().local_node.bind_address;
  }
  for (const PeerConfig& peer : state.config().cluster_nodes) {
    const std::optional<Sight>& told = told_[peer.node_id.value];
    if (!told || now - told->last > kToldLasts || told->address == peer.address) continue;
    rivals.push_back({.node = peer.node_id, .address = peer.address, .other = told->address});
  }
  return rivals;
}

void RivalWatch::log_new(const std::vector<Rivals>& rivals) {
  std::uint64_t all = 0;
  for (const Rivals& each : rivals) {
    const std::uint64_t bit = node_bit(each.node);
    if (((all | known_) & bit) == 0) {
      ++found_;
      log_.error("two live machines have one node id", {{"node", each.node.value},
                                                        {"address", to_string(each.address)},
                                                        {"other", to_string(each.other)}});
    }
    all |= bit;
  }
  known_ = all;
}

void RivalWatch::write_letters(const NodeModel& state, const std::vector<Rivals>& rivals,
                               Nanos now) {
  const auto own = std::ranges::find(rivals, self_, &Rivals::node);
  for (const PeerLink& link : state.peer_links()) {
    if (own != rivals.end()) send(link.peer, {.node = self_, .address = own->other});
    const std::optional<Sight>& stranger = strangers_[link.peer.value];
    if (stranger && now - stranger->last < kSeenLately) {
      send(link.peer, {.node = link.peer, .address = stranger->address});
    }
  }
}

// A message that finds no room is made up for by the next.
void RivalWatch::send(NodeId to, const RivalLetter& letter) {
  (void)channel_.send(to, host::kSystemControl, encode(self_, letter));
}

// With discovery, beacons say where nodes are.
std::vector<std::string> RivalWatch::unproven(const NodeModel& state, Nanos now) const {
  std::vector<std::string> sentences;
  if (discovery_.is_on()) return sentences;
  for (const PeerConfig& peer : state.config().cluster_nodes) {
    const std::optional<Sight>& seen = strangers_[peer.node_id.value];
    const bool is_shown = seen && now - seen->last < kSeenLately &&
                          now - seen->first >= kProofWithin &&
                          (known_ & node_bit(peer.node_id)) == 0;
    if (!is_shown || is_known_address(state.config(), seen->address)) continue;
    sentences.push_back(cat("frames in the name of node ", peer.node_id.value, " come from ",
                            to_string(seen->address), ", but /cluster_nodes has it at ",
                            to_string(peer.address),
                            "; mend: correct that if the node has moved, or give the other machine "
                            "another /local_node/node_id"));
    if (sentences.size() == kUnprovenMax) break;
  }
  return sentences;
}

}  // namespace ringroad::control
