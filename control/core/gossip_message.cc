#include "control/core/gossip_message.h"

#include <algorithm>

#include "control/core/message_head.h"

namespace ringroad::control {
namespace {

constexpr std::uint32_t kGossipMagic = 0x4e43'5252;  // "RRCN"
constexpr std::size_t kGossipHeadBytes = 26, kRecordHeadBytes = 21;

template <typename C, Coded<GossipRecord> R>
void code_record(C& c, R& record) {
  auto age_ms = static_cast<std::uint16_t>(
      std::clamp<std::int64_t>(record.age.count / milliseconds(1).count, 0, 0xffff));
  auto size = static_cast<std::uint16_t>(record.fields.size());
  code_node<std::uint8_t>(c, record.node);
  code_id(c, record.instance);
  c.number(record.version);
  c.number(age_ms);
  c.number(size);
  if constexpr (C::kReads) {
    c.require(record.instance != InstanceId{});
    record.age = milliseconds(age_ms);
    record.fields = c.take(size);
  } else {
    RR_CHECK(size <= kFieldsBytesMax);
    c.bytes(record.fields);
  }
}

}  // namespace

std::vector<std::vector<std::byte>> encode(NodeId from, const GossipMessage& message) {
  std::vector<std::vector<std::byte>> messages;
  std::span<const GossipRecord> rest = message.records;
  do {
    std::size_t size = kGossipHeadBytes, count = 0;
    for (; count < rest.size(); ++count) {
      const std::size_t with_it = size + kRecordHeadBytes + rest[count].fields.size();
      if (count > 0 && with_it > kGossipBytesMax) break;
      size = with_it;
    }
    const std::uint64_t wanted = messages.empty() ? message.wanted : 0;
    Writer writer(messages.emplace_back(size));
    code_message_head(writer, kGossipMagic, size, from);
    writer.number(wanted);
    writer.number(message.digest);
    for (const GossipRecord& record : rest.first(count)) code_record(writer, record);
    rest = rest.subspan(count);
  } while (!rest.empty());
  return messages;
}

std::optional<GossipMessage> decode_gossip(NodeId from, std::span<const std::byte> bytes) {
  if (bytes.size() > kGossipBytesMax) return std::nullopt;
  GossipMessage message;
  Reader reader(bytes);
  code_message_head(reader, kGossipMagic, bytes.size(), from);
  reader.number(message.wanted);
  reader.number(message.digest);
  while (reader.wrong() == Wrong::kNothing && !reader.rest().empty()) {
    code_record(reader, message.records.emplace_back());
  }
  if (!is_whole(reader)) return std::nullopt;
  return message;
}

}  // namespace ringroad::control
