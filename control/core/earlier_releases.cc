// A message of SWIM has a header, then items. Numbers are little-endian.
//
//   header:  magic "RG", version 1, kind, sequence (4), subject (a node, or 0), 3 reserved
//   item:    type, reserved, bytes that follow (2)
//   item 1:  node, instance (8), incarnation (8), revision (4), then the fields 1 to 8. It lives.
//   item 2:  node, MemberState, instance (8), incarnation (8), accusers (8). It may not live.
//
// Of two items about a node, the one with the greater incarnation counts.
#include "control/core/earlier_releases.h"

#include <algorithm>
#include <utility>

#include "control/core/message_head.h"

namespace ringroad::control {
namespace {

// A message that is the value of one field: alone, or behind a head and some zeros.
struct FactMessage {
  Field field;
  std::uint32_t type;
  std::uint32_t magic = 0;  // of the head; 0: it has none
  std::size_t zeros = 0;
};
constexpr FactMessage kFactMessages[] = {
    {Field::kSummary, EarlierReleases::kControlType, 0x5343'5252},        // "RRCS"
    {Field::kTrouble, EarlierReleases::kControlType, 0x4343'5252},        // "RRCC"
    {Field::kHears, EarlierReleases::kControlType, 0x4843'5252, 6},       // "RRCH"
    {Field::kSecondAddress, EarlierReleases::kControlType, 0x5243'5252},  // "RRCR"
    {Field::kBalance, EarlierReleases::kBalanceType},
    {Field::kAudit, EarlierReleases::kAuditType},
};

template <typename C>
void code_fact_head(C& c, const FactMessage& kind, std::size_t bytes, NodeId from) {
  if (kind.magic != 0) code_message_head(c, kind.magic, bytes, from);
  c.reserved(kind.zeros);
}

constexpr std::uint8_t kSwimPing = 0, kSwimAck = 1, kSwimPingRequest = 2, kSwimNack = 3,
                       kSwimNews = 4, kSwimJoin = 5;
constexpr std::uint8_t kSwimRecord = 1, kSwimClaim = 2;

template <typename C>
void code_swim_header(C& c, auto& kind, auto& sequence, auto& subject) {
  code_constant<std::uint16_t>(c, 0x4752);
  code_constant<std::uint8_t>(c, 1);
  c.number(kind);
  c.number(sequence);
  c.number(subject);
  c.reserved(3);
}

// The dataplane has room for 128 messages, and a peer gets up to ten.
constexpr int kPeersToldAtOnce = 6;

}  // namespace

bool EarlierReleases::on_message(NodeId from, std::uint32_t type, std::span<const std::byte> bytes,
                                 Nanos now) {
  if (from == table_.self()) return false;
  if (type == kSwimType) return on_swim(from, bytes, now);
  for (const FactMessage& kind : kFactMessages) {
    Reader reader(bytes);
    code_fact_head(reader, kind, bytes.size(), from);
    if (kind.type != type || reader.wrong() != Wrong::kNothing) continue;
    return on_fact(from, kind.field, reader.rest(), now);
  }
  return false;
}

// Null if the node sends records. It then takes this node for an earlier one, but not for long.
NodeEntry* EarlierReleases::entry_of(NodeId from, Nanos now) {
  NodeEntry& entry = table_.at(from);
  if (entry.is_earlier_release) return &entry;
  if (entry.told_by != kNoNode && now - entry.told < seconds(2) && !entry.record.has_left) {
    return nullptr;
  }
  entry.is_earlier_release = true;
  entry.record = {.has_left = entry.record.has_left};
  return &entry;
}

// Three facts are sent only while there is something to tell. They end at the second summary after
// their last message.
bool EarlierReleases::on_fact(NodeId from, Field field, std::span<const std::byte> value,
                              Nanos now) {
  NodeRecord& lately = peers_[from.value].since_summary;
  if (!read_field(from, field, value, lately)) return false;
  NodeEntry* const entry = entry_of(from, now);
  if (entry != nullptr) {
    NodeRecord& record = entry->record;
    if (field == Field::kSummary) {
      record.summary = lately.summary;
      record.hears = lately.hears | lately.summary->links_up;
      record.trouble = lately.trouble;
      record.second_addresses = lately.second_addresses;
      record.has_left = false;
      entry->told = now;
      entry->told_by = from;
    } else if (field != Field::kHears && field != Field::kSecondAddress) {
      read_field(from, field, value, record);
    }
  }
  if (field == Field::kSummary) lately = {};
  return true;
}

bool EarlierReleases::on_swim(NodeId from, std::span<const std::byte> bytes, Nanos now) {
  std::uint8_t kind = 0, subject = 0;
  std::uint32_t sequence = 0;
  Reader reader(bytes);
  code_swim_header(reader, kind, sequence, subject);
  reader.require(subject <= kNodesMax);
  while (reader.wrong() == Wrong::kNothing && !reader.rest().empty()) {
    std::uint8_t type = 0;
    std::uint16_t size = 0;
    reader.number(type);
    reader.reserved(1);
    reader.number(size);
    reader.require(on_swim_item(from, type, reader.take(size), now));
  }
  if (!is_whole(reader)) return false;
  if (kind == kSwimPing || kind == kSwimJoin) send_swim(from, kSwimAck, sequence, table_.self());
  if (kind == kSwimPingRequest && subject != 0) {
    const bool is_alive = table_.at(NodeId{subject}).member == MemberState::kAlive;
    send_swim(from, is_alive ? kSwimAck : kSwimNack, sequence, NodeId{subject});
  }
  return true;
}

bool EarlierReleases::on_swim_item(NodeId from, std::uint8_t type, std::span<const std::byte> item,
                                   Nanos now) {
  if (type != kSwimRecord && type != kSwimClaim) return true;
  NodeId node;
  MemberState state = MemberState::kAlive;
  InstanceId instance;
  std::uint64_t incarnation = 0;
  Reader reader(item);
  code_node<std::uint8_t>(reader, node);
  if (type == kSwimClaim) code_enum(reader, state, static_cast<std::size_t>(MemberState::kCount));
  code_id(reader, instance);
  reader.number(incarnation);
  reader.reserved(type == kSwimRecord ? 4 : 8);
  if (reader.wrong() != Wrong::kNothing) return false;

  const bool is_untrue = state != MemberState::kAlive || instance != instance_;
  if (node == table_.self() && is_untrue && incarnation >= incarnation_) {
    incarnation_ = incarnation + 1;
  }
  NodeEntry* const entry = node == from ? entry_of(from, now) : nullptr;
  if (entry == nullptr) return true;
  if (type == kSwimClaim) {
    entry->record.has_left = state == MemberState::kLeft;
    return true;
  }
  return for_each_field(reader.rest(), [&](Field field, auto value) {
    if (field < Field::kHears) read_field(from, field, value, entry->record);
  });
}

// With one item: this node's record, or that it leaves.
void EarlierReleases::send_swim(NodeId to, std::uint8_t kind, std::uint32_t sequence,
                                NodeId subject) {
  const NodeRecord& own = table_.own().record;
  const std::vector<std::byte> fields = encode(NodeRecord{
      .identity = own.identity, .services = own.services, .load = own.load, .hears = own.hears});
  const auto size = static_cast<std::uint16_t>(own.has_left ? 26 : 21 + fields.size());
  const auto subject_byte = static_cast<std::uint8_t>(subject.value);
  std::vector<std::byte> bytes(std::size_t{16} + size);
  Writer writer(bytes);
  code_swim_header(writer, kind, sequence, subject_byte);
  writer.number(own.has_left ? kSwimClaim : kSwimRecord);
  writer.reserved(1);
  writer.number(size);
  writer.number(static_cast<std::uint8_t>(table_.self().value));
  if (own.has_left) writer.number(static_cast<std::uint8_t>(MemberState::kLeft));
  code_id(writer, instance_);
  writer.number(incarnation_);
  if (!own.has_left) {
    writer.number(++revision_);
    writer.bytes(fields);
  }
  outgoing_.push_back({to, kSwimType, std::move(bytes)});
}

void EarlierReleases::tick(Nanos now, std::uint64_t links) {
  int told = 0;
  for_each_node(links, [&](NodeId to) {
    Nanos& next = peers_[to.value].next_told;
    if (!table_.at(to).is_earlier_release || now < next || told == kPeersToldAtOnce) return;
    ++told;
    next = now + seconds(1);
    for_each_field(encode(table_.own().record), [&](Field field, auto value) {
      const auto* const kind = std::ranges::find(kFactMessages, field, &FactMessage::field);
      if (kind == std::end(kFactMessages)) return;
      const std::size_t head = kind->magic == 0 ? 0 : kMessageHeadBytes;
      std::vector<std::byte> bytes(head + kind->zeros + value.size());
      Writer writer(bytes);
      code_fact_head(writer, *kind, bytes.size(), table_.self());
      writer.bytes(value);
      outgoing_.push_back({to, kind->type, std::move(bytes)});
    });
  });
}

void EarlierReleases::leave(std::uint64_t links) {
  table_.own().record.has_left = true;
  for_each_node(links, [&](NodeId to) {
    if (table_.at(to).is_earlier_release) send_swim(to, kSwimNews, 0, kNoNode);
  });
}

std::vector<EarlierReleases::Outgoing> EarlierReleases::poll() {
  return std::exchange(outgoing_, {});
}

// A link may be cut a second after the last record, and control looks at its links once a second.
std::uint64_t EarlierReleases::vouched_for(Nanos dead_after, Nanos now) const {
  constexpr Nanos kLag = milliseconds(2'500);
  std::uint64_t earlier = 0, linked_by_earlier = 0, linked = 0, silent = 0;
  for (const NodeEntry& entry : table_.entries()) {
    if (entry.link_up && now - std::max(entry.link_since, entry.told + dead_after) >= kLag) {
      silent |= node_bit(entry.node);
    }
    if (entry.is_earlier_release) earlier |= node_bit(entry.node);
    // One late record does not end its word. Two nodes that are both cut off must not keep each
    // other alive, though.
    const bool is_believed =
        entry.member == MemberState::kAlive || (entry.lives() && now - entry.told < kLag);
    if (!is_believed || !entry.record.summary) continue;
    (entry.is_earlier_release ? linked_by_earlier : linked) |= entry.record.summary->links_up;
  }
  return (linked_by_earlier | (linked & earlier)) & ~silent & ~node_bit(table_.self());
}

}  // namespace ringroad::control
