#include "dataplane/client/transmit_half.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>
#include <utility>

#include "dataplane/base/agent_names.h"
#include "dataplane/base/copy_bytes.h"
#include "dataplane/base/stream_bytes.h"
#include "dataplane/client/error.h"
#include "dataplane/core/message.h"
#include "dataplane/host/send_stamp.h"
#include "dataplane/system/clock.h"

namespace ringroad::client {

using host::BlockAllocator;
using host::kTransmitUnits;

namespace {

// The common part of the messages of a run. It is copied without the members behind it: these were
// written a moment ago, and a wide load would wait until they have left for the cache.
struct Kind {
  std::uint32_t node, type, priority, flags;

  explicit Kind(const dist_net_outgoing_t& message)
      : node(message.node), type(message.type), priority(message.priority), flags(message.flags) {}
  bool is_of(const dist_net_outgoing_t& message) const {
    return message.node == node && message.type == type && message.priority == priority &&
           message.flags == flags;
  }
};

}  // namespace

TransmitHalf::TransmitHalf(Attachment& attachment, const Remainder& previous)
    : attachment_(attachment),
      control_(attachment.control()),
      ring_(attachment.at<host::TransmitDescriptor>(attachment.offer().geometry.transmit_ring)),
      masks_(attachment.at<std::uint64_t>(host::transmit_masks(attachment.offer().geometry))),
      completions_(attachment.at<host::Completion>(attachment.offer().geometry.completion_ring)),
      arena_(attachment.at<std::byte>(attachment.offer().geometry.transmit_arena)),
      message_bytes_max_(attachment.offer().message_bytes_max),
      arena_bytes_(attachment.offer().geometry.transmit_arena_bytes),
      blocks_(arena_bytes_),
      quota_(host::Quota::of(attachment.offer().quota_percent, arena_bytes_, message_bytes_max_)),
      records_(kTransmitUnits),
      asked_(kTransmitUnits),
      free_records_(kTransmitUnits),
      outcomes_(kOutcomesMax),
      outcome_tail_(static_cast<std::uint32_t>(previous.outcomes.size())),
      statistics_(previous.statistics) {
  std::ranges::copy(previous.outcomes, outcomes_.begin());
}

std::uint32_t TransmitHalf::send(dist_net_outgoing_t* messages, std::uint32_t count) {
  if (wants_stamps()) [[unlikely]]
    called_ = monotonic_now();
  std::uint32_t sent = 0;
  while (sent < count) {
    dist_net_outgoing_t& first = messages[sent];
    Route route;
    if (admit(first, route) != DIST_NET_SUCCESS) break;
    std::uint32_t run = 0;
    if (first.node < DIST_NET_BROADCAST) {
      if (count - sent >= kBatchMin && first.size <= host::kBatchLengthMax)
        run = send_batch(&first, count - sent, route.room);
      if (run == 0) run = send_run(&first, count - sent, route.room);
    }
    if (run == 0 && send_alone(first, route) != DIST_NET_SUCCESS) break;
    sent += std::max(run, 1u);
  }
  return sent;
}

// How many messages like `first`, which was admitted, a batch may have.
std::uint32_t TransmitHalf::batch_room(const dist_net_outgoing_t& first, host::Quota room) const {
  if (first.flags != 0 || first.node == attachment_.offer().node_id ||
      is_type_of_agents(first.type) || first.size > host::kBatchLengthMax || wants_stamps()) {
    return 0;
  }
  return std::min({host::kBatchMax, kTransmitUnits - units_, room.messages});
}

// `length` is that of its descriptor. Returns the index of its record.
std::uint16_t TransmitHalf::describe_batch(const dist_net_outgoing_t& first, Record record,
                                           std::uint32_t count, std::uint32_t length) {
  std::uint16_t index = 0;
  take_records({&index, 1});
  records_[index] = record;
  asked_[index].token = count;
  const unsigned row = (record.held.flags & kRow) != 0 ? host::kTransmitRow : 0;
  ring_[tail_++ % host::kTransmitRing] = {
      .offset = record.offset,
      .length = length,
      .type = first.type,
      .token = index,
      .to = static_cast<std::uint8_t>(host::kToBatch + first.node),
      .options = static_cast<std::uint8_t>(first.priority | row)};
  units_ += count;
  charge(record.held.to, first.priority, {count, record.length});
  statistics_.messages_sent += count;
  return index;
}

// Sends the small messages at the front that go to one peer, in one block and with one descriptor.
// The first one was admitted. Returns how many; 0: they are too few, or need outcomes of their own.
std::uint32_t TransmitHalf::send_batch(dist_net_outgoing_t* messages, std::uint32_t count,
                                       host::Quota room) {
  if (arena_bytes_ < kBatchArenaBytesMin) return 0;
  const Kind kind{messages[0]};
  const std::uint32_t limit = std::min(count, batch_room(messages[0], room));
  const std::uint32_t length_max = std::min(host::kBatchLengthMax, message_bytes_max_);
  std::uint32_t batch = 0, bytes = host::kBatchMax, charged = 0;
  for (; batch < limit; ++batch) {
    const dist_net_outgoing_t& message = messages[batch];
    if (!kind.is_of(message) || message.size > length_max || message.payload == nullptr) break;
    const auto length = static_cast<std::uint32_t>(message.size);
    const std::uint32_t charge = BlockAllocator::block_bytes(length);
    if (bytes + length > kBatchBytesMax || charged + charge > room.bytes) break;
    bytes += length;
    charged += charge;
  }
  const std::uint32_t offset = batch < kBatchMin ? BlockAllocator::kNone : blocks_.allocate(bytes);
  if (offset == BlockAllocator::kNone) return 0;
  std::byte* const block = arena_ + offset;
  for (std::uint32_t at = 0; at < bytes; at += kCacheLineBytes) prefetch_to_write(block + at);
  std::byte* to = block + host::kBatchMax;
  for (std::uint32_t i = 0; i < batch; ++i) {
    const std::size_t length = messages[i].size;
    messages[i].accepted = 1;
    block[i] = static_cast<std::byte>(length);
    copy_bytes(to, static_cast<const std::byte*>(messages[i].payload), length);
    to += length;
  }
  const auto held =
      Record::Held::of(BlockAllocator::order_of(bytes), kind.priority, kind.node, kBatch);
  describe_batch(messages[0], {offset, charged, held}, batch, batch);
  block_bytes_ += BlockAllocator::block_bytes(bytes);
  statistics_.bytes_sent += bytes - host::kBatchMax;
  return batch;
}

// How many messages like `first`, which was admitted, there is room for.
std::uint32_t TransmitHalf::run_room(const dist_net_outgoing_t& first, host::Quota room) const {
  const std::uint32_t outcomes =
      (first.flags & DIST_NET_WANT_OUTCOME) == 0
          ? kRun
          : kOutcomesMax - outcomes_owed_ - (outcome_tail_ - outcome_head_);
  return std::min({kRun, host::kTransmitRing - (tail_ - head_seen_), kTransmitUnits - units_,
                   room.messages, outcomes});
}

// Sends the messages at the front that differ in payload and token only, as far as there is room
// for them. The first one was admitted. Returns how many; 0: it has no payload, there is no block
// for it, or it may exceed what is worth having under way.
std::uint32_t TransmitHalf::send_run(dist_net_outgoing_t* messages, std::uint32_t count,
                                     host::Quota room) {
  const std::size_t first_size = messages[0].size;
  const std::uint32_t limit = std::min(count, run_room(messages[0], room));
  // A run whose first payload says that it is long enough; the others are mostly like it.
  const bool is_near = control_.verdict.is_near.load(std::memory_order_relaxed) != 0;
  const bool streams = !is_near && is_worth_streaming(limit, first_size);
  std::array<std::uint32_t, kRun> blocks;
  const std::uint32_t run = place_run(messages, limit, room.bytes, !streams, blocks);
  if (run == 0) return 0;
  std::byte* const arena = arena_;
  for (std::uint32_t i = 0; i < run; ++i) {
    std::byte* const to = arena + (blocks[i] & ~BlockAllocator::kOrderMask);
    const auto* const payload = static_cast<const std::byte*>(messages[i].payload);
    messages[i].accepted = 1;
    if (streams) {
      stream_bytes(to, payload, messages[i].size);
    } else {
      copy_payload(to, payload, messages[i].size);
    }
  }
  // While what was streamed leaves.
  describe(messages[0], messages, std::span{blocks}.first(run),
           [messages](std::uint32_t i) { return messages[i].token; });
  if (streams) end_stream();
  ask_ahead(run, streams ? 0 : static_cast<std::uint32_t>(first_size));
  return run;
}

// Writes records and descriptors of a run that lies in these blocks.
template <typename Sized, typename TokenOf>
void TransmitHalf::describe(const dist_net_outgoing_t& first, const Sized* messages,
                            std::span<const std::uint32_t> blocks, TokenOf token_of) {
  const Kind kind{first};
  const auto count = static_cast<std::uint32_t>(blocks.size());
  std::array<std::uint16_t, kRun> indices;
  take_records(std::span{indices}.first(count));
  const std::uint64_t header =
      kind.type | std::uint64_t{kind.node} << 48 | std::uint64_t{kind.priority} << 56;
  const std::uint64_t held = Record::Held::of(0, kind.priority, kind.node, kind.flags).word();
  // Locals, since the messages might be any of ours as far as the compiler knows.
  host::TransmitDescriptor* const ring = ring_;
  Record* const records = records_.data();
  const std::uint32_t tail = tail_;
  std::uint64_t bytes = 0;
  for (std::uint32_t i = 0; i < count; ++i) {
    const std::uint64_t length = messages[i].size, index = indices[i];
    const std::uint64_t place = (blocks[i] & ~BlockAllocator::kOrderMask) | length << 32;
    host::write_words(&records[index], place, held | (blocks[i] & BlockAllocator::kOrderMask));
    host::write_words(&ring[(tail + i) % host::kTransmitRing], place, header | index << 32);
    bytes += length;
  }
  if (kind.flags != 0) {
    for (std::uint32_t i = 0; i < count; ++i) asked_[indices[i]].token = token_of(i);
    outcomes_owed_ += count;
  }
  tail_ = tail + count;
  units_ += count;
  statistics_.messages_sent += count;
  statistics_.bytes_sent += bytes;
}

// The next run is likely to be as this one: asks for the lines it will write while the program is
// busy with other things.
void TransmitHalf::ask_ahead(std::uint32_t run, std::uint32_t length) {
  for (std::uint32_t i = 0; i < run; i += host::kDescriptorsALine) {
    prefetch_to_write(&ring_[(tail_ + i) % host::kTransmitRing]);
  }
  if (length == 0) return;
  blocks_.foresee(length, run,
                  [this](std::uint32_t offset) { prefetch_to_write(arena_ + offset); });
}

// Finds how many of the messages differ from the first in payload and token only, and a block for
// each: its offset, and in the bits below that its order. Fewer when blocks or the quota give out.
std::uint32_t TransmitHalf::place_run(const dist_net_outgoing_t* messages, std::uint32_t limit,
                                      std::uint32_t room_bytes, bool asks_for_lines,
                                      std::span<std::uint32_t> blocks) {
  const Kind kind{messages[0]};
  const auto node = static_cast<std::uint16_t>(kind.node);
  std::uint32_t placed = 0;
  while (placed < limit && messages[placed].size <= message_bytes_max_) {
    // Blocks of one size at a time.
    const auto length = static_cast<std::uint32_t>(messages[placed].size);
    auto lengths = BlockAllocator::lengths_like(length);
    const std::uint32_t block_bytes = lengths.most;
    const std::uint32_t order = BlockAllocator::order_of(length);
    lengths.most = std::min(lengths.most, message_bytes_max_);
    const std::uint32_t most = std::min(limit - placed, room_bytes / block_bytes);
    const dist_net_outgoing_t* const first = messages + placed;
    std::uint32_t alike = 0;
    while (alike < most && kind.is_of(first[alike]) && lengths.has(first[alike].size) &&
           (first[alike].payload != nullptr || first[alike].size == 0)) {
      ++alike;
    }
    const std::span found =
        blocks.subspan(placed, blocks_.allocate_burst(length, blocks.subspan(placed, alike)));
    if (asks_for_lines && !BlockAllocator::can_foresee(length)) {
      for (const std::uint32_t offset : found) prefetch_to_write(arena_ + offset);
    }
    if (order != 0) {
      for (std::uint32_t& block : found) block |= order;
    }
    const auto count = static_cast<std::uint32_t>(found.size());
    block_bytes_ += count * block_bytes;
    charge(node, kind.priority, {count, count * block_bytes});
    room_bytes -= count * block_bytes;
    placed += count;
    if (count == 0 || count != alike) break;
  }
  return placed;
}

void TransmitHalf::take_records(std::span<std::uint16_t> records) {
  const std::uint32_t head = free_head_;
  const std::size_t free = std::min<std::size_t>(records.size(), free_tail_ - head);
  for (std::uint32_t i = 0; i < free; ++i) {
    records[i] = free_records_[(head + i) % kTransmitUnits];
  }
  free_head_ = head + static_cast<std::uint32_t>(free);
  for (std::uint16_t& record : records.subspan(free)) {
    record = static_cast<std::uint16_t>(records_used_++);
  }
}

// A message that was admitted.
dist_net_error_t TransmitHalf::send_alone(dist_net_outgoing_t& message, const Route& route) {
  if (message.payload == nullptr && message.size != 0) return fail(DIST_NET_INVALID_ARGUMENT);
  dist_net_claim_t claimed;
  const dist_net_error_t error = claim(message.size, claimed);
  if (error != DIST_NET_SUCCESS) return error;
  if (message.size != 0) std::memcpy(claimed.data, message.payload, message.size);
  write(message, route, claimed.reserved[0], claimed.reserved[1]);
  return DIST_NET_SUCCESS;
}

// A claim remembers its block in `reserved`: offset, and the size that was allocated for.
dist_net_error_t TransmitHalf::claim(std::size_t size, dist_net_claim_t& claim) {
  if (size > message_bytes_max_) {
    return fail({DIST_NET_TOO_LARGE, DIST_NET_REASON_NONE, 0, 0, size, message_bytes_max_});
  }
  const std::uint32_t block_bytes = BlockAllocator::block_bytes(static_cast<std::uint32_t>(size));
  std::uint32_t offset = blocks_.allocate(block_bytes);
  if (offset == BlockAllocator::kNone && drain()) offset = blocks_.allocate(block_bytes);
  if (offset == BlockAllocator::kNone) {
    return would_block({DIST_NET_WOULD_BLOCK, DIST_NET_REASON_ARENA, 0, 0, 0, 0});
  }
  claim = {arena_ + offset, size, {offset, block_bytes}};
  return DIST_NET_SUCCESS;
}

dist_net_error_t TransmitHalf::commit(dist_net_claim_t& claim, dist_net_outgoing_t& message) {
  if (wants_stamps()) [[unlikely]]
    called_ = monotonic_now();
  message.accepted = 0;
  if (claim.data == nullptr || message.size > claim.size || message.size > claim.reserved[1] ||
      claim.data != arena_ + claim.reserved[0]) {
    return fail(DIST_NET_INVALID_ARGUMENT);
  }
  Route route;
  const dist_net_error_t error = admit(message, route);
  if (error != DIST_NET_SUCCESS) return error;
  write(message, route, claim.reserved[0], claim.reserved[1]);
  claim = {};
  return DIST_NET_SUCCESS;
}

std::int32_t TransmitHalf::claim_burst(std::size_t size, std::span<dist_net_claim_t> claims) {
  if (claims.empty()) return 0;
  if (should_drain()) drain();
  if (const dist_net_error_t error = claim(size, claims.front()); error != DIST_NET_SUCCESS) {
    return error;
  }
  const std::uint32_t block_bytes = claims.front().reserved[1];
  std::byte* const arena = arena_;
  std::array<std::uint32_t, kRun> offsets;
  std::size_t count = 1;
  while (count < claims.size()) {
    const std::span wanted =
        std::span(offsets).first(std::min(offsets.size(), claims.size() - count));
    const std::size_t found = blocks_.allocate_burst(block_bytes, wanted);
    for (const std::uint32_t offset : wanted.first(found)) {
      claims[count++] = {arena + offset, size, {offset, block_bytes}};
    }
    if (found < wanted.size()) break;
  }
  return static_cast<std::int32_t>(count);
}

std::uint32_t TransmitHalf::commit_burst(std::span<dist_net_claim_t> claims,
                                         dist_net_outgoing_t common) {
  if (wants_stamps()) [[unlikely]]
    called_ = monotonic_now();
  std::uint32_t done = 0;
  while (done < claims.size()) {
    common.size = claims[done].size;
    std::uint32_t run = 0;
    if (common.node < DIST_NET_BROADCAST && done + 1 < claims.size()) {
      Route route;
      if (admit(common, route) != DIST_NET_SUCCESS) break;
      run = commit_row(claims.subspan(done), common, route.room);
      if (run == 0) run = commit_run(claims.subspan(done), common, route.room);
    }
    if (run == 0 && commit(claims[done], common) != DIST_NET_SUCCESS) break;
    done += std::max(run, 1U);
    common.token += std::max(run, 1U);
  }
  return done;
}

// Commits the small claims at the front as a batch, if they have one size and lie side by side, as
// those of a burst mostly do. The first one was admitted. Returns how many; 0: they are too few.
std::uint32_t TransmitHalf::commit_row(std::span<dist_net_claim_t> claims,
                                       const dist_net_outgoing_t& first, host::Quota room) {
  const auto length = static_cast<std::uint32_t>(first.size);
  const std::uint32_t block = block_bytes_of(length), offset = claims.front().reserved[0];
  const std::size_t limit =
      std::min<std::size_t>({claims.size(), batch_room(first, room), room.bytes / block});
  const std::byte* data = arena_ + offset;
  auto reserved = std::bit_cast<std::uint64_t>(std::array{offset, block});
  std::uint32_t count = 0;
  for (const dist_net_claim_t& claim : claims.first(limit)) {
    if (claim.data != data || claim.size != length ||
        std::bit_cast<std::uint64_t>(claim.reserved) != reserved) {
      break;
    }
    data += block;
    reserved += block;
    ++count;
  }
  if (count < kBatchMin) return 0;
  const auto held =
      Record::Held::of(BlockAllocator::order_of(block), first.priority, first.node, kBatch | kRow);
  asked_[describe_batch(first, {offset, count * block, held}, count, count | length << 8)].peers =
      count;
  block_bytes_ += count * block;
  statistics_.bytes_sent += std::uint64_t{count} * length;
  std::ranges::fill(claims.first(count), dist_net_claim_t{});
  return count;
}

// Commits the valid claims at the front that have the block size of the first, which was admitted.
// A message may be shorter than its claim: it takes only the quota that its own length needs.
std::uint32_t TransmitHalf::commit_run(std::span<dist_net_claim_t> claims,
                                       const dist_net_outgoing_t& first, host::Quota room) {
  const auto node = static_cast<std::uint16_t>(first.node);
  const std::uint32_t block_bytes = claims.front().reserved[1];
  if (block_bytes == 0) return 0;
  const std::uint32_t order = BlockAllocator::order_of(block_bytes);
  const std::uint32_t length_max = std::min(block_bytes, message_bytes_max_);
  const std::uint32_t limit = std::min(run_room(first, room), room.bytes / block_bytes);
  std::array<std::uint32_t, kRun> blocks;
  std::uint32_t count = 0, charged = 0;
  for (const dist_net_claim_t& claim : claims.first(std::min<std::size_t>(claims.size(), limit))) {
    if (claim.size > length_max || claim.reserved[1] != block_bytes ||
        claim.data != arena_ + claim.reserved[0]) {
      break;
    }
    blocks[count++] = claim.reserved[0] | order;
    charged += BlockAllocator::block_bytes(static_cast<std::uint32_t>(claim.size));
  }
  block_bytes_ += count * block_bytes;
  charge(node, first.priority, {count, charged});
  describe(first, claims.data(), std::span(blocks).first(count),
           [&first](std::uint32_t i) { return first.token + i; });
  std::ranges::fill(claims.first(count), dist_net_claim_t{});
  return count;
}

dist_net_error_t TransmitHalf::abandon(dist_net_claim_t& claim) {
  if (claim.data == nullptr || claim.data != arena_ + claim.reserved[0]) {
    return fail(DIST_NET_INVALID_ARGUMENT);
  }
  blocks_.release(claim.reserved[0], claim.reserved[1]);
  claim = {};
  return DIST_NET_SUCCESS;
}

void TransmitHalf::write(dist_net_outgoing_t& message, const Route& route, std::uint32_t offset,
                         std::uint32_t block_bytes) {
  const bool wants_outcome = (message.flags & DIST_NET_WANT_OUTCOME) != 0;
  std::uint16_t index = 0;
  take_records({&index, 1});
  const auto length = static_cast<std::uint32_t>(message.size);
  const bool is_to_node = route.peers == 0;
  const auto to = is_to_node ? static_cast<std::uint16_t>(message.node) : kBroadcast.value;
  const std::uint32_t messages = is_to_node || route.is_to_service ? 1 : route.units - 1;
  unsigned flags = message.flags;
  if (route.is_to_service) flags |= kToService;
  asked_[index] = {.token = message.token, .peers = route.peers};
  records_[index] = {
      .offset = offset,
      .length = length,
      .held = Record::Held::of(BlockAllocator::order_of(block_bytes), message.priority, to, flags)};
  units_ += route.units;
  block_bytes_ += block_bytes;
  message.accepted = messages;
  if (wants_outcome) outcomes_owed_ += messages;
  statistics_.messages_sent += messages;
  statistics_.bytes_sent += std::uint64_t{length} * messages;
  // A broadcast's quota for a peer comes back with that peer's outcome. A message to a service
  // counts for each node that may get it, until read_head() sees the choice.
  const host::Quota share{1, BlockAllocator::block_bytes(length)};
  if (is_to_node) charge(to, message.priority, share);
  for (std::uint64_t left = route.peers; left != 0; left &= left - 1) {
    charge(static_cast<std::uint16_t>(std::countr_zero(left) + 1), message.priority, share);
  }
  if (route.is_to_service && unchosen_++ == 0) unchosen_from_ = tail_;
  if (!is_to_node) masks_[tail_ % host::kTransmitRing] = route.peers;
  if (route.is_to_service) {
    const std::uint32_t services = host::transmit_services(attachment_.offer().geometry);
    attachment_.at<std::uint32_t>(services)[tail_ % host::kTransmitRing] = route.service;
  }
  const bool is_broadcast = !is_to_node && !route.is_to_service;
  if (is_broadcast) note_accepted_nodes(route.peers);
  const std::uint8_t each = is_broadcast ? host::kTransmitEachOutcome : std::uint8_t{0};
  ring_[tail_ % host::kTransmitRing] = {
      .offset = offset,
      .length = length,
      .type = route.is_to_service ? route.type : message.type,
      .token = index,
      .to = is_broadcast          ? host::kToPeers
            : route.is_to_service ? host::kToOneOf
                                  : static_cast<std::uint8_t>(to),
      .options = static_cast<std::uint8_t>(message.priority | each)};
  ++tail_;
}

void TransmitHalf::stamp() {
  const Nanos now = monotonic_now();
  // The dataplane may have asked for stamps in the middle of the call.
  const Nanos called = std::exchange(called_, Nanos{});
  const std::uint64_t stamp =
      host::SendStamp{.called = called == Nanos{} ? now : called, .committed = now}.encode();
  for (std::uint32_t at = shown_tail_; at != tail_; ++at) {
    const std::uint32_t place = at % host::kTransmitRing;
    if (ring_[place].to <= kNodesMax) masks_[place] = stamp;
  }
}

void TransmitHalf::flush() {
  if (tail_ == shown_tail_) return;
  if (wants_stamps()) [[unlikely]]
    stamp();
  control_.application.transmit_tail.store(tail_, std::memory_order_release);
  shown_tail_ = tail_;
  if (attachment_.wake_dataplane(host::kWakeForSends)) ++statistics_.bells_rung;
}

}  // namespace ringroad::client
