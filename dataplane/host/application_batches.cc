// Batches of small messages to one peer (kToBatch in layout.h). While its messages are with the
// link, a batch has one unit, and the others that it counts for are only reserved. A message that
// has to wait for the link gets a unit of its own. Its token says all that this takes.
#include <algorithm>
#include <bit>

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
  const std::uint32_t count = batch.length(), arena_bytes = geometry_.transmit_arena_bytes;
  // Messages of agents may have to wait one by one: see copy_and_check().
  if (count == 0 || count > kBatchMax || batch.offset() > arena_bytes - kBatchMax ||
      (batch.options() & ~kTransmitPriority) != 0 || is_type_of_agents(batch.type())) {
    violation(1);
    return true;
  }
  if (units_in_use() + count > kTransmitUnits || !has_completion_room(count)) return false;
  Descriptor whole{.offset = batch.offset(),
                   .type = batch.type(),
                   .token = batch.token(),
                   .to = static_cast<std::uint16_t>(batch.to() - kToBatch),
                   .priority = batch.options(),
                   .flags = kInBatch};
  const OutboundMessage model{.to = NodeId{whole.to},
                              .type = MessageType{whole.type},
                              .priority = Priority{whole.priority},
                              .owner = config_.index};
  keep_in_memory(model);
  const std::byte* const block = transmit_arena_ + whole.offset;
  const std::uint64_t common = std::uint64_t{1} << kBatchTokenShift | free_units_.back();
  const std::uint32_t room = arena_bytes - whole.offset;
  const std::span messages = std::span(outbound_).first(count);
  std::uint32_t offset = kBatchMax, longest = 0;
  for (std::uint32_t i = 0; i < count && offset <= room; ++i) {
    const std::uint32_t length = word_once<std::uint8_t>(block + i);
    messages[i] = model;
    messages[i].length = length;
    messages[i].payload = block + offset;
    messages[i].token = common | length << 16 | std::uint64_t{offset} << 32;
    offset += length;
    longest = std::max(longest, length);
  }
  if (offset > room) {
    violation(1);
    return true;
  }
  add(counters_.messages_taken, count);
  add(counters_.bytes_taken, offset - kBatchMax);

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
  std::uint32_t count = 0, block_bytes = 0;
  for (const OutboundMessage& message : messages) {
    if (!is_batch_token(message.token) || read_token(message.token).unit != index) break;
    block_bytes += BlockAllocator::block_bytes(message.length);
    ++count;
  }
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
