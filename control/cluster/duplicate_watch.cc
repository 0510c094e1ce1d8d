#include "control/cluster/duplicate_watch.h"

#include <algorithm>
#include <cstring>

#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

constexpr Nanos kSeenLately = seconds(3);  // hellos come several times a second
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

void DuplicateWatch::on_unknown_source(NodeId node, std::span<const std::byte> payload, Nanos now) {
  IpAddress address;
  if (payload.size() != address.bytes.size()) return;
  std::memcpy(address.bytes.data(), payload.data(), payload.size());
  const UnknownSource* const before = source_of(node, now);
  sources_[node.value] = {address, before != nullptr ? before->first : now, now};
}

// Null unless its frames came lately.
const DuplicateWatch::UnknownSource* DuplicateWatch::source_of(NodeId node, Nanos now) const {
  const std::optional<UnknownSource>& source = sources_[node.value];
  return source && now - source->last < kSeenLately ? &*source : nullptr;
}

std::vector<std::string> DuplicateWatch::tick(NodeModel& state, Nanos now) {
  const std::vector<DuplicateId> duplicates = find(state, now);
  log_new(duplicates);
  state.table().own().record.second_addresses = addresses_to_publish(state, duplicates, now);
  std::vector<std::string> problems = discovery_.problems(now);
  for (const DuplicateId& each : duplicates) {
    std::string text = describe(each, state.table().self());
    if (std::ranges::find(problems, text) == problems.end()) problems.push_back(std::move(text));
  }
  std::ranges::move(unproven(state, now), std::back_inserter(problems));
  return problems;
}

// Several ways may find the same two. Greets a machine that is said to run as this node.
std::vector<DuplicateId> DuplicateWatch::find(const NodeModel& state, Nanos now) {
  const NodeId self = state.table().self();
  std::vector<DuplicateId> found = discovery_.duplicates(now);
  for (const NodeEntry& entry : state.table().entries()) {
    if (entry.duplicate) {
      found.push_back(
          {entry.node, entry.record.identity.endpoint.address, entry.duplicate->address});
    }
    const PeerConfig* const peer = state.find_peer(entry.node);
    if (peer == nullptr || !entry.is_fresh(now)) continue;
    for (const auto& [node, address] : entry.record.second_addresses) {
      if (node == entry.node && address != peer->address) {
        found.push_back({node, peer->address, address});
      }
      if (node == self && now >= next_greeting_) {
        next_greeting_ = now + kGreetingPause;
        discovery_.greet(address);
      }
    }
  }
  for (DuplicateId& each : found) {
    if (each.node == self) each.address = state.config().local_node.bind_address;
  }
  return found;
}

void DuplicateWatch::log_new(const std::vector<DuplicateId>& duplicates) {
  std::uint64_t all = 0;
  for (const DuplicateId& each : duplicates) {
    if (!has_node(all | known_, each.node)) {
      ++found_;
      log_.error("two live machines have one node id", {{"node", each.node.value},
                                                        {"address", to_string(each.address)},
                                                        {"other", to_string(each.other)}});
    }
    all |= node_bit(each.node);
  }
  known_ = all;
}

// Unknown sources take turns if there are more than a record holds.
std::vector<SecondAddress> DuplicateWatch::addresses_to_publish(
    const NodeModel& state, const std::vector<DuplicateId>& duplicates, Nanos now) {
  std::vector<SecondAddress> told;
  const NodeId self = state.table().self();
  const auto own = std::ranges::find(duplicates, self, &DuplicateId::node);
  if (own != duplicates.end()) told.push_back({self, own->other});
  for (std::size_t i = 0; i < kNodesMax && told.size() < kSecondAddressesMax; ++i) {
    source_told_ = static_cast<std::uint16_t>(source_told_ % kNodesMax + 1);
    const NodeId node{source_told_};
    const UnknownSource* const source = node == self ? nullptr : source_of(node, now);
    if (source != nullptr) told.push_back({node, source->address});
  }
  return told;
}

// With discovery, beacons say where nodes are.
std::vector<std::string> DuplicateWatch::unproven(const NodeModel& state, Nanos now) const {
  std::vector<std::string> sentences;
  if (discovery_.is_on()) return sentences;
  for (const PeerConfig& peer : state.config().cluster_nodes) {
    const UnknownSource* const seen = source_of(peer.node_id, now);
    const bool is_shown =
        seen != nullptr && now - seen->first >= kProofWithin && !has_node(known_, peer.node_id);
    if (!is_shown || is_known_address(state.config(), seen->address)) continue;
    sentences.push_back(cat("frames in the name of node ", peer.node_id.value, " come from ",
                            to_string(seen->address), ", but /cluster_nodes has it at ",
                            to_string(peer.address),
                            "; fix: correct that if the node has moved, or give the other machine "
                            "another /local_node/node_id"));
    if (sentences.size() == kUnprovenMax) break;
  }
  return sentences;
}

}  // namespace ringroad::control
