// Messages of hostile members, of this release and of earlier ones. A node still sends a bounded
// number of messages that others can read, keeps its own state, and holds only values in range.
//
// The input is a list of messages: a byte for the sender, a byte for the time that passes before it
// in units of 20 ms, two of a length, little-endian, then the bytes. Each is tried as every type.
#include <cstddef>
#include <cstdint>
#include <span>

#include "control/core/gossip.h"
#include "dataplane/base/check.h"
#include "dataplane/base/endpoint_set.h"
#include "tests/fuzz/input.h"

namespace {

using namespace ringroad;
using namespace ringroad::control;

constexpr NodeId kSelf{1};
constexpr std::uint64_t kLinks = 0b1110;

void check_sent(const Gossip::Output& output) {
  RR_CHECK(output.messages.size() <= 4 * kNodesMax && output.events.size() <= 3 * kNodesMax);
  for (const auto& [to, bytes] : output.messages) {
    const auto message = decode_gossip(kSelf, bytes);
    RR_CHECK(message && has_node(kLinks, to));
    for (const GossipRecord& each : message->records) {
      RR_CHECK(decode_record(each.node, each.fields));
    }
  }
}

// Its values are in range, and read the same once written again.
void check_held(NodeId node, NodeRecord record) {
  if (const auto& summary = record.summary) {
    RR_CHECK(summary->node == node && !has_node(summary->links_up, node));
    RR_CHECK(summary->applications <= kEndpointsMax && summary->links_configured < kNodesMax);
    RR_CHECK(summary->messages_sent_per_second >= 0 && summary->uptime >= Nanos{});
  }
  RR_CHECK(!record.trouble || record.trouble->behind_for >= Nanos{});
  RR_CHECK(record.second_addresses.size() <= kSecondAddressesMax);
  record.balance.reset();  // it may have more orders than a field holds
  const std::vector<std::byte> fields = encode(record);
  RR_CHECK(encode(decode_record(node, fields).value()) == fields);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  Nanos now = seconds(1);
  NodeTable table(kSelf, {}, now);
  Gossip gossip(table, 1, kLanTimers, now);
  table.own().record = {.identity = {.name = "one"}, .summary = Summary{}};
  gossip.publish();
  fuzz::Input input(data, size);
  while (input.size() >= 4) {
    const NodeId from{
        static_cast<std::uint16_t>((input.take<std::uint8_t>() - 1u) % kNodesMax + 1)};
    const Nanos until = now + milliseconds(20) * input.take<std::uint8_t>();
    for (; now < until; now = now + milliseconds(100)) {
      check_sent(gossip.tick(now, kLinks));
    }
    const auto bytes = std::as_bytes(input.take_piece());
    gossip.on_message(from, bytes, now);
  }
  RR_CHECK(table.own().member == control::MemberState::kAlive &&
           table.own().record.identity.name == "one");
  for (const NodeEntry& entry : table.entries()) {
    if (entry.node != kSelf) check_held(entry.node, entry.record);
  }
  return 0;
}
