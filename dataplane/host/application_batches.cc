// Batches of small messages to one peer (kToBatch in layout.h). While its messages are with the
// link, a batch has one unit, and the others that it counts for are only reserved. A message that
// has to wait for the link gets a unit of its own. Its token says all that this takes.
#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "dataplane/base/check.h"
#include "dataplane/host/application.h"

namespace ringroad::host {
namespace {

struct BatchToken {
  std::uint16_t unit;
  std::uint16_t length;
  std::uint16_t offset;  // from the batch's
  std::uint16_t is_of_batch;
};
static_assert(kBatchMax * (kBatchLengthMax + 1) <= 0xffff && kBatchMax <= kPeerBurst);

BatchToken read_token(std::uint64_t token) { return std::bit_cast<BatchToken>(token); }

}  // namespace

// Takes all of its messages. False, and none is taken: units or completions have no room for them.
bool Application::take_batch(const DescriptorWords& batch, Sender& sender) {
  const bool is_row = (batch.options() & kTransmitRow) != 0;
  const std::uint32_t count = is_row ? batch.length() & 0xff : batch.length();
  const std::uint32_t row_length = batch.length() >> 8;
  const std::uint32_t arena_bytes = geometry_.transmit_arena_bytes;
  // Messages of agents may have to wait one by one: see copy_and_check().
  if (count == 0 || count > kBatchMax || row_length > kBatchLengthMax ||
      batch.offset() > arena_bytes - kBatchMax ||
      (batch.options() & ~(kTransmitPriority | kTransmitRow)) != 0 ||
      is_type_of_agents(batch.type())) {
    violation(1);
    return true;
  }
  if (units_in_use() + count > kTransmitUnits || !has_completion_room(count)) return false;
  Descriptor whole{.offset = batch.offset(),
                   .type = batch.type(),
                   .token = batch.token(),
                   .to = static_cast<std::uint16_t>(batch.to() - kToBatch),
                   .priority = static_cast<std::uint8_t>(batch.options() & kTransmitPriority),
                   .flags = kInBatch};
  const OutboundMessage model{.to = NodeId{whole.to},
                              .type = MessageType{whole.type},
                              .priority = Priority{whole.priority},
                              .owner = config_.index,
                              .length = row_length};
  keep_in_memory(model);
  const std::byte* const block = transmit_arena_ + whole.offset;
  const std::uint64_t common = std::uint64_t{1} << kBatchTokenShift | free_units_.back();
  const std::uint32_t room = arena_bytes - whole.offset;
  const std::span messages = std::span(outbound_).first(count);
  std::uint32_t end = kBatchMax, bytes = 0, longest = row_length;
  if (is_row) {
    const std::uint32_t stride = block_bytes_of(row_length);
    end = count * stride;
    bytes = count * row_length;
    std::uint64_t token = common | row_length << 16;
    const std::byte* payload = block;
    for (OutboundMessage& message : end <= room ? messages : messages.first(0)) {
      std::memcpy(static_cast<void*>(&message), &model, offsetof(OutboundMessage, payload));
      message.payload = std::exchange(payload, payload + stride);
      message.token = std::exchange(token, token + (std::uint64_t{stride} << 32));
    }
  } else {
    for (std::uint32_t i = 0; i < count && end <= room; ++i) {
      const std::uint32_t length = word_once<std::uint8_t>(block + i);
      messages[i] = model;
      messages[i].length = length;
      messages[i].payload = block + end;
      messages[i].token = common | length << 16 | std::uint64_t{end} << 32;
      end += length;
      longest = std::max(longest, length);
    }
    bytes = end - kBatchMax;
  }
  if (end > room) {
    violation(1);
    return true;
  }
  add(counters_.messages_taken, count);
  add(counters_.bytes_taken, bytes);

  if (!may_burst(whole.to, whole.priority, whole.type) || longest > config_.message_bytes_max)
      [[unlikely]] {
    for (const OutboundMessage& message : messages) {
      Descriptor one = whole;
      one.offset += read_token(message.token).offset;
      one.length = message.length;
      const bool is_taken = take(one, sender);
      RR_CHECK(is_taken);
    }
    return true;
  }
  units_[new_unit(whole)].remaining = static_cast<std::uint16_t>(count);
  reserved_units_ += count - 1;
  offer_burst(messages, sender);
  return true;
}

// The unit of the message with this token. One of a batch leaves the batch for it.
std::uint16_t Application::unit_of(std::uint64_t token) {
  if (!is_batch_token(token)) [[likely]] {
    RR_CHECK(token < kTransmitUnits);
    return static_cast<std::uint16_t>(token);
  }
  const BatchToken message = read_token(token);
  Unit own = units_[message.unit];
  RR_CHECK(own.in_use && own.remaining > 0);
  std::uint16_t index = message.unit;
  if (--units_[index].remaining > 0) {
    --reserved_units_;
    index = free_units_.back();
    free_units_.pop_back();
  }
  own.offset += message.offset;
  own.length = message.length;
  own.remaining = 0;
  units_[index] = own;
  return index;
}

// Ends the messages at the front that are of the first one's batch. Returns how many.
std::size_t Application::end_in_batch(std::span<const OutboundMessage> messages, Outcome outcome) {
  const std::uint16_t index = read_token(messages.front().token).unit;
  // Neighbours mostly differ only in their offsets.
  constexpr std::uint64_t kOffset = std::uint64_t{0xffff} << 32;
  const OutboundMessage* next = messages.data();
  const OutboundMessage* const end = next + messages.size();
  std::uint32_t block_bytes = 0;
  while (next != end && is_batch_token(next->token) && read_token(next->token).unit == index) {
    const OutboundMessage* const first = next;
    const std::uint64_t alike = first->token | kOffset;
    ++next;
    while (next != end && (next->token | kOffset) == alike) ++next;
    block_bytes += static_cast<std::uint32_t>(next - first) * block_bytes_of(first->length);
  }
  const auto count = static_cast<std::uint32_t>(next - messages.data());
  Unit& batch = units_[index];
  RR_CHECK(batch.in_use && batch.remaining >= count);
  batch.remaining = static_cast<std::uint16_t>(batch.remaining - count);
  batch.in_use = batch.remaining > 0;
  reserved_units_ -= batch.in_use ? count : count - 1;
  if (!batch.in_use) free_units_.push_back(index);  // has room
  add(counters_.outcomes[static_cast<std::size_t>(outcome)], count);
  complete({batch.token | std::uint64_t{block_bytes} << 32, count, batch.to,
            static_cast<std::uint8_t>(outcome), kCompletionFinal | kCompletionOfBatch});
  return count;
}

}  // namespace ringroad::host
