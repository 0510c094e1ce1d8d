// How messages ended: gives back what they held, and keeps the outcomes that were asked for.
#include <algorithm>
#include <array>
#include <bit>
#include <iterator>
#include <utility>

#include "dataplane/client/transmit_half.h"
#include "dataplane/core/message.h"

namespace ringroad::client {
namespace {

using host::kTransmitUnits;

dist_net_error_t error_of(SendResult result) {
  constexpr dist_net_error_t kErrors[] = {
      DIST_NET_SUCCESS,      DIST_NET_WOULD_BLOCK,  DIST_NET_NOT_CONNECTED, DIST_NET_TOO_LARGE,
      DIST_NET_NO_SUCH_NODE, DIST_NET_BAD_PRIORITY, DIST_NET_DENIED};
  const auto index = static_cast<std::size_t>(result);
  return index < std::size(kErrors) ? kErrors[index] : DIST_NET_INVALID_ARGUMENT;
}

}  // namespace

bool TransmitHalf::has_completions() const {
  // Uses the published index, since completion_head_ belongs to the sending thread.
  return control_.dataplane.completion_tail.load(std::memory_order_acquire) !=
         control_.application.completion_head.load(std::memory_order_relaxed);
}

// Sees how far the dataplane has taken descriptors. A message to a service among them now counts
// for the chosen node alone, so a stalled node's messages fill no other node's quota. Returns
// whether a quota got room.
bool TransmitHalf::read_head() {
  head_seen_ = control_.dataplane.transmit_head.load(std::memory_order_acquire);
  if (unchosen_ == 0 || tail_ - unchosen_from_ <= tail_ - head_seen_) return false;
  // Locals, because the compiler must assume that each refund changes any member.
  const std::uint32_t head = head_seen_;
  std::uint32_t unchosen = unchosen_;
  std::uint64_t refunded = 0;
  for (std::uint32_t at = unchosen_from_; at != head && unchosen != 0; ++at) {
    const host::TransmitDescriptor sent = ring_[at % host::kTransmitRing];
    if (sent.to != host::kToOneOf) continue;
    --unchosen;
    const std::uint64_t others = asked_[sent.token].peers & ~masks_[at % host::kTransmitRing];
    asked_[sent.token].peers ^= others;
    refunded |= others;
    const host::Quota share{1, host::BlockAllocator::block_bytes(sent.length)};
    const std::uint32_t priority = sent.options & host::kTransmitPriority;
    for (std::uint64_t left = others; left != 0; left &= left - 1) {
      refund(static_cast<std::uint16_t>(std::countr_zero(left) + 1), priority, share);
    }
  }
  unchosen_ = unchosen;
  unchosen_from_ = head;
  return refunded != 0;
}

bool TransmitHalf::drain() {
  const std::uint32_t tail = control_.dataplane.completion_tail.load(std::memory_order_acquire);
  // The dataplane publishes its head first, so each choice is read before its record is freed.
  const bool has_refunded = unchosen_ != 0 && read_head();
  if (tail == completion_head_) return has_refunded;
  for (; completion_head_ != tail; ++completion_head_) {
    const host::Completion& completion = completions_[completion_head_ % host::kCompletionRing];
    end_run(completion);
  }
  control_.application.completion_head.store(completion_head_, std::memory_order_release);
  if (attachment_.wake_dataplane(host::kWakeForCompletions)) ++statistics_.bells_rung;
  if (completion_head_ - sorted_at_ >= kCompletionsPerSort) [[unlikely]]
    sort_free_records();
  return true;
}

// Messages that waited for a slow receiver end long after their neighbours. In time that shuffles
// the free records, and then no two messages complete together.
void TransmitHalf::sort_free_records() {
  sorted_at_ = completion_head_;
  if (control_.verdict.backlogs.load(std::memory_order_relaxed) == 0) return;
  free_head_ = free_tail_ = 0;
  for (std::uint32_t index = 0; index < records_used_; ++index) {
    if (records_[index].held.in_use) continue;
    free_records_[free_tail_++] = static_cast<std::uint16_t>(index);
  }
}

bool TransmitHalf::finds_room() {
  const auto is_ring_full = [this] { return tail_ - head_seen_ >= host::kTransmitRing; };
  const bool was_ring_full = is_ring_full();
  bool has_room = drain();
  if (is_ring_full() || (!has_room && unchosen_ != 0)) {
    std::atomic<std::uint32_t>& awaited = control_.application.awaited_head;
    if (unchosen_ != 0 && awaited.load(std::memory_order_relaxed) != tail_) {
      awaited.store(tail_, std::memory_order_relaxed);
    }
    // Pairs with the dataplane's between showing its head and looking whether we wait for that.
    host::full_fence();
    has_room = read_head() || has_room;
  }
  has_room = has_room || (was_ring_full && !is_ring_full());
  // The call tries again, and only its last refusal counts.
  if (has_room && dist_net_error_details().error == DIST_NET_WOULD_BLOCK) --statistics_.would_block;
  return has_room;
}

// Ends what `completion` speaks of. Messages to one node, the common ones, are given back together.
void TransmitHalf::end_run(const host::Completion& completion) {
  const auto first = static_cast<std::uint32_t>(completion.token);
  if ((completion.flags & host::kCompletionOfBatch) != 0) return end(completion, first);
  const bool is_final = (completion.flags & host::kCompletionFinal) != 0;
  Record* const records = records_.data();
  std::uint16_t* const free_records = free_records_.data();
  std::array<std::uint32_t, kRun> offsets;
  std::uint32_t index = first;
  const std::uint32_t last = first + completion.count;
  while (index != last) {
    const Record::Held held = records[std::min(index, kTransmitUnits - 1)].held;
    const bool is_plain = is_final && index < kTransmitUnits && held.in_use &&
                          (held.flags & ~DIST_NET_WANT_OUTCOME) == 0 && held.to != kBroadcast.value;
    if (!is_plain) {
      end(completion, index++);
      continue;
    }
    // The following messages that are like it.
    const std::uint32_t limit = std::min({last - index, kRun, kTransmitUnits - index});
    std::uint32_t run = 0, charged = 0, free_tail = free_tail_;
    for (; run < limit && records[index].held.word() == held.word(); ++run, ++index) {
      records[index].held.in_use = false;
      offsets[run] = records[index].offset;
      charged += host::BlockAllocator::block_bytes(records[index].length);
      free_records[free_tail++ % kTransmitUnits] = static_cast<std::uint16_t>(index);
    }
    free_tail_ = free_tail;
    units_ -= run;
    block_bytes_ -= run * held.block_bytes();
    refund(held.to, held.priority, {run, charged});
    blocks_.release_burst(std::span{offsets}.first(run),
                          static_cast<host::BlockAllocator::Order>(held.order));
    report(index - run, held.to, completion.result, run);
  }
}

void TransmitHalf::end(const host::Completion& completion, std::uint32_t index) {
  if (index >= kTransmitUnits || !records_[index].held.in_use) return;
  Record& record = records_[index];
  if ((record.held.flags & kBatch) != 0) return end_in_batch(completion, index);
  const host::Quota share{1, host::BlockAllocator::block_bytes(record.length)};
  if ((completion.flags & host::kCompletionFinal) == 0) {
    const std::uint64_t bit = std::uint64_t{1} << ((completion.peer - 1) & 63);
    std::uint64_t& peers = asked_[index].peers;
    if (record.held.to != kBroadcast.value || (peers & bit) == 0) return;
    peers &= ~bit;
    --units_;
    refund(completion.peer, record.held.priority, share);
    report(index, completion.peer, completion.result);
    return;
  }
  const bool is_to_service = (record.held.flags & kToService) != 0;
  if (record.held.to != kBroadcast.value) {
    refund(record.held.to, record.held.priority, share);
    report(index, record.held.to, completion.result);
  } else {
    // The nodes of a service, or a broadcast that was refused as a whole.
    for (std::uint64_t left = asked_[index].peers; left != 0; left &= left - 1) {
      const auto node = static_cast<std::uint16_t>(std::countr_zero(left) + 1);
      refund(node, record.held.priority, share);
      if (is_to_service) continue;
      --units_;
      report(index, node, completion.result);
    }
  }
  if (is_to_service) {
    const bool is_chosen = (completion.flags & host::kCompletionChosen) != 0;
    report(index, is_chosen ? completion.peer : 0u, completion.result);
  }
  --units_;
  give_back(record, index);
}

// Some messages of a batch, or all that are left when the attachment ends.
void TransmitHalf::end_in_batch(const host::Completion& completion, std::uint32_t index) {
  Record& record = records_[index];
  std::uint64_t& left = asked_[index].token;
  host::Quota ended{static_cast<std::uint32_t>(left), record.length};
  if ((completion.flags & host::kCompletionOfBatch) != 0 && completion.count < left) {
    ended = {completion.count, static_cast<std::uint32_t>(completion.token >> 32)};
  }
  refund(record.held.to, record.held.priority, ended);
  units_ -= ended.messages;
  record.length -= ended.bytes;
  left -= ended.messages;
  count(completion.result, ended.messages);
  if (left == 0) give_back(record, index);
}

void TransmitHalf::give_back(Record& record, std::uint32_t index) {
  const std::uint32_t block = record.held.block_bytes();
  const auto count =
      static_cast<std::uint32_t>((record.held.flags & kRow) != 0 ? asked_[index].peers : 1);
  if (count == 1) {
    blocks_.release(record.offset, block);
  } else {
    std::array<std::uint32_t, host::kBatchMax> offsets;
    for (std::uint32_t i = 0; i < offsets.size(); ++i) offsets[i] = record.offset + i * block;
    blocks_.release_burst(std::span{offsets}.first(count),
                          static_cast<host::BlockAllocator::Order>(record.held.order));
  }
  block_bytes_ -= count * block;
  record.held.in_use = false;
  free_records_[free_tail_++ % kTransmitUnits] = static_cast<std::uint16_t>(index);
}

void TransmitHalf::count(std::uint8_t result, std::uint32_t messages) {
  switch (static_cast<Outcome>(result)) {
    case Outcome::kDelivered:
      statistics_.delivered += messages;
      return;
    case Outcome::kNoReceiver:
      statistics_.no_receiver += messages;
      return;
    case Outcome::kUnknown:
      statistics_.unknown += messages;
      return;
    case Outcome::kNotSent:
      statistics_.not_sent += messages;
      return;
  }
  statistics_.not_sent += messages;
  statistics_.refused_late += messages;
}

// For `run` records from `index` on, which have the same flags.
void TransmitHalf::report(std::uint32_t index, std::uint32_t node, std::uint8_t result,
                          std::uint32_t run) {
  count(result, run);
  if ((records_[index].held.flags & DIST_NET_WANT_OUTCOME) == 0) return;
  outcomes_owed_ -= run;
  const bool is_refusal = result >= host::kRefused;
  const auto outcome = is_refusal ? DIST_NET_NOT_SENT : static_cast<dist_net_outcome_t>(result);
  const auto error =
      is_refusal ? error_of(static_cast<SendResult>(result - host::kRefused)) : DIST_NET_SUCCESS;
  const std::uint32_t tail = std::exchange(outcome_tail_, outcome_tail_ + run);
  for (std::uint32_t i = 0; i < run; ++i) {
    outcomes_[(tail + i) % kOutcomesMax] = {
        .token = asked_[index + i].token, .node = node, .outcome = outcome, .error = error};
  }
}

bool TransmitHalf::has_new_outcomes() {
  return outcome_head_ != outcome_tail_ &&
         std::exchange(outcomes_told_, outcome_tail_) != outcome_tail_;
}

std::uint32_t TransmitHalf::take_outcomes(dist_net_outcome_report_t* reports, std::uint32_t count) {
  const std::uint32_t taken = std::min(count, outcome_tail_ - outcome_head_);
  const std::uint32_t head = std::exchange(outcome_head_, outcome_head_ + taken) % kOutcomesMax;
  const std::uint32_t before_wrap = std::min(taken, kOutcomesMax - head);
  std::copy_n(&outcomes_[0], taken - before_wrap,
              std::copy_n(&outcomes_[head], before_wrap, reports));
  return taken;
}

// A dataplane that ended in order has never taken the messages that it left in the ring.
void TransmitHalf::end_untaken() {
  const auto verdict = control_.verdict.value.load(std::memory_order_acquire);
  const std::uint32_t head = control_.dataplane.transmit_head.load(std::memory_order_acquire);
  if (verdict != host::Verdict::kStopped || tail_ - head > host::kTransmitRing) return;
  for (std::uint32_t at = head; at != tail_; ++at) {
    const std::uint16_t index = ring_[at % host::kTransmitRing].token;
    const std::uint16_t to = records_[index % kTransmitUnits].held.to;
    const auto outcome = static_cast<std::uint8_t>(Outcome::kNotSent);
    end({index, 1, to, outcome, host::kCompletionFinal}, index);
  }
}

void TransmitHalf::end_all() {
  drain();
  end_untaken();
  for (std::uint32_t index = 0; index < kTransmitUnits; ++index) {
    if (!records_[index].held.in_use) continue;
    end({index, 1, records_[index].held.to, static_cast<std::uint8_t>(Outcome::kUnknown),
         host::kCompletionFinal},
        index);
  }
}

TransmitHalf::Remainder TransmitHalf::take_remainder() {
  const std::uint32_t count = outcome_tail_ - outcome_head_;
  Remainder remainder{std::vector<dist_net_outcome_report_t>(count), statistics_};
  take_outcomes(remainder.outcomes.data(), count);
  return remainder;
}

}  // namespace ringroad::client
