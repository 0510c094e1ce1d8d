// The sending half of an attachment: the transmit arena, the messages in it, and their outcomes.
// Not thread-safe: the Context holds its lock.
//
// All bookkeeping is in this process's own memory. Record and memory of a message are taken before
// its descriptor is written, so that a refusal changes nothing. The library knows exactly when
// ring, arena, units or quota are full. The dataplane advises it about the node's queues.
//
// Invariants: units_ counts one for each node a message is under way to and one more for each
// broadcast, and never exceeds kTransmitUnits. Outcomes that wait to be collected and those still
// owed never exceed kOutcomesMax.
//
// Three sources: transmit_admission.cc decides, transmit_half.cc sends, transmit_outcomes.cc gives
// back.
#pragma once

#include <array>
#include <bit>
#include <cstdint>
#include <span>
#include <vector>

#include "dataplane/base/ids.h"
#include "dataplane/base/tracing.h"
#include "dataplane/client/attachment.h"
#include "dataplane/client/dist_net.h"
#include "dataplane/host/block_allocator.h"
#include "dataplane/host/layout.h"
#include "dataplane/host/quota.h"

namespace ringroad::client {

class TransmitHalf {
 public:
  static constexpr std::uint32_t kOutcomesMax = 2 * host::kTransmitUnits;

  // What the program can still read of an attachment that has ended.
  struct Remainder {
    std::vector<dist_net_outcome_report_t> outcomes;  // not collected yet, oldest first
    dist_net_statistics_t statistics{};
  };

  // Continues with the outcomes and statistics of the previous attachment.
  TransmitHalf(Attachment& attachment, const Remainder& previous);

  // Copies of the payloads of up to `count` messages, in order. Sets `accepted` of those it took
  // and of the one it refused, if any. Returns how many it took.
  std::uint32_t send(dist_net_outgoing_t* messages, std::uint32_t count);
  // Building in place. commit() sends the message that was written into the claim, and sets
  // message.accepted.
  dist_net_error_t claim(std::size_t size, dist_net_claim_t& claim);
  dist_net_error_t commit(dist_net_claim_t& claim, dist_net_outgoing_t& message);
  dist_net_error_t abandon(dist_net_claim_t& claim);
  // As dist_net_claim_burst() and dist_net_commit_burst().
  std::int32_t claim_burst(std::size_t size, std::span<dist_net_claim_t> claims);
  std::uint32_t commit_burst(std::span<dist_net_claim_t> claims, dist_net_outgoing_t common);
  // Publishes all messages since the last flush to the dataplane, and wakes it.
  void flush();

  // Reads what ended since, and which nodes were chosen. Returns whether anything was given back.
  bool drain();
  bool has_completions() const;
  bool owes_outcomes() const { return outcomes_owed_ != 0; }
  // Whether outcomes wait to be taken that came since the last time it said so.
  bool has_new_outcomes();
  // After a refusal and a flush: whether the refused message may be accepted now. When it says no,
  // the dataplane will count a change as soon as a ring that was full has room, and when it has
  // chosen the nodes of all messages to services.
  bool finds_room();
  std::uint32_t take_outcomes(dist_net_outcome_report_t* reports, std::uint32_t count);
  // The attachment is lost: everything without outcome ends as unknown.
  void end_all();
  Remainder take_remainder();  // after end_all()

  bool is_known(std::uint32_t node) const;
  bool is_connected(std::uint32_t node) const;
  std::uint64_t peers() const;  // as configured now; bit n: node n + 1
  const dist_net_statistics_t& statistics() const { return statistics_; }
  std::uint32_t units_in_use() const { return units_; }

 private:
  // A message without outcome. `asked_` says more of those that need it.
  struct Record {
    std::uint32_t offset, length;
    // Equal in messages that were sent together. So they are given back together, too.
    struct Held {
      std::uint16_t order;  // of its block
      std::uint16_t priority;
      std::uint16_t to;
      std::uint8_t flags;
      bool in_use;
      static Held of(std::uint32_t order, std::uint32_t priority, std::uint32_t to,
                     std::uint32_t flags) {
        return {static_cast<std::uint16_t>(order), static_cast<std::uint16_t>(priority),
                static_cast<std::uint16_t>(to), static_cast<std::uint8_t>(flags), true};
      }
      std::uint32_t block_bytes() const { return host::BlockAllocator::kBlockBytes << order; }
      std::uint64_t word() const { return std::bit_cast<std::uint64_t>(*this); }
    } held;
  };
  static_assert(sizeof(Record) == 16);
  struct Asked {
    std::uint64_t token;  // with DIST_NET_WANT_OUTCOME; of a batch: its messages without outcome
    std::uint64_t peers;  // of a broadcast: not heard of yet; to a service: the nodes charged
  };
  // Messages sent together: their blocks' cache lines come over from the dataplane's core together.
  static constexpr std::uint32_t kRun = 32;
  struct Route {  // where a message may go
    std::uint64_t peers = 0;
    std::uint32_t units = 1;
    bool is_to_service = false;  // to one of the peers
    // Then its ServiceRef, and the type that it has at the first of the peers.
    std::uint32_t service = 0, type = 0;
    host::Quota room{};  // what a single node may still get, with this message
  };
  // Beside the program's flags of a record: its message goes to one node of `asked_`'s peers.
  static constexpr std::uint8_t kToService = 0x80;

  // The record is of a batch. Its length is the quota that its messages still take, in bytes.
  static constexpr std::uint8_t kBatch = 0x20;
  // With kBatch: it has several blocks in a row, as many as `asked_`'s peers says.
  static constexpr std::uint8_t kRow = 0x40;
  static constexpr std::uint32_t kBatchMin = 8, kBatchBytesMax = 4'096;
  // A batch's block may be twice as large as the quota that it takes. A small arena could fill up.
  static constexpr std::uint32_t kBatchArenaBytesMin = 4 * 1024 * 1024;

  std::uint32_t send_batch(dist_net_outgoing_t* messages, std::uint32_t count, host::Quota room);
  std::uint32_t commit_row(std::span<dist_net_claim_t> claims, const dist_net_outgoing_t& first,
                           host::Quota room);
  std::uint32_t batch_room(const dist_net_outgoing_t& first, host::Quota room) const;
  std::uint16_t describe_batch(const dist_net_outgoing_t& first, Record record, std::uint32_t count,
                               std::uint32_t length);
  void end_in_batch(const host::Completion& completion, std::uint32_t index);
  dist_net_error_t send_alone(dist_net_outgoing_t& message, const Route& route);
  std::uint32_t send_run(dist_net_outgoing_t* messages, std::uint32_t count, host::Quota room);
  std::uint32_t place_run(const dist_net_outgoing_t* messages, std::uint32_t limit,
                          std::uint32_t room_bytes, bool asks_for_lines,
                          std::span<std::uint32_t> blocks);
  std::uint32_t commit_run(std::span<dist_net_claim_t> claims, const dist_net_outgoing_t& first,
                           host::Quota room);
  template <typename Sized, typename TokenOf>
  void describe(const dist_net_outgoing_t& first, const Sized* messages,
                std::span<const std::uint32_t> blocks, TokenOf token_of);
  void ask_ahead(std::uint32_t run, std::uint32_t length);
  std::uint32_t run_room(const dist_net_outgoing_t& first, host::Quota room) const;
  void take_records(std::span<std::uint16_t> records);
  dist_net_error_t admit(dist_net_outgoing_t& message, Route& route);
  dist_net_error_t check(const dist_net_outgoing_t& message) const;
  dist_net_error_t find_route(const dist_net_outgoing_t& message, Route& route);
  dist_net_error_t find_service(const dist_net_outgoing_t& message, Route& route);
  dist_net_error_t find_peers(const dist_net_outgoing_t& message, Route& route);
  dist_net_error_t check_room(const dist_net_outgoing_t& message, std::uint32_t units);
  struct Share {  // of one node, in the units and the arena
    host::Quota used, limit;
  };
  Share share_of(std::uint16_t node, std::uint32_t priority) const;
  std::uint32_t bytes_ahead(std::uint16_t node, std::uint32_t priority) const;
  void charge(std::uint16_t node, std::uint32_t priority, host::Quota share) {
    quota_.take_many(node, share);
    priority_bytes_[node][priority] += share.bytes;
  }
  void refund(std::uint16_t node, std::uint32_t priority, host::Quota share) {
    quota_.give_back_many(node, share);
    priority_bytes_[node][priority] -= share.bytes;
  }
  enum class Reader : std::uint8_t { kHasRoom, kFull, kStopped };
  Reader reader_of(std::uint32_t node, const dist_net_outgoing_t& message) const;
  bool may_send(std::uint32_t node, const dist_net_outgoing_t& message, host::Quota& room,
                dist_net_error_details_t& refusal) const;
  dist_net_error_t would_block(const dist_net_error_details_t& refusal);
  // The dataplane traces messages. It is told when each was sent.
  bool wants_stamps() const {
    return kLooksForTrace && control_.verdict.wants_stamps.load(std::memory_order_relaxed) != 0;
  }
  void stamp();
  void write(dist_net_outgoing_t& message, const Route& route, std::uint32_t offset,
             std::uint32_t block_bytes);
  bool read_head();
  void end(const host::Completion& completion, std::uint32_t index);
  void end_run(const host::Completion& completion);
  void end_untaken();
  static constexpr std::uint32_t kCompletionsPerSort = 4'096;
  void sort_free_records();
  // Outcomes are read at the start of a send, to keep the arena's used part small and in the cache.
  // Below these limits that would fetch the dataplane's line for little.
  static constexpr std::uint32_t kDrainAboveUnits = 256;
  static constexpr std::uint32_t kDrainAboveBytes = 64 * 1024;
  bool should_drain() const {
    return units_ >= kDrainAboveUnits || block_bytes_ >= kDrainAboveBytes;
  }
  void give_back(Record& record, std::uint32_t index);
  void report(std::uint32_t index, std::uint32_t node, std::uint8_t result, std::uint32_t run = 1);
  void count(std::uint8_t result, std::uint32_t messages);

  Attachment& attachment_;
  host::ChannelControl& control_;
  host::TransmitDescriptor* ring_;
  std::uint64_t* masks_;
  const host::Completion* completions_;
  std::byte* arena_;
  std::uint32_t message_bytes_max_;
  std::uint32_t arena_bytes_;

  std::uint32_t tail_ = 0, shown_tail_ = 0, head_seen_ = 0, completion_head_ = 0;
  // Messages to services from head_seen_ on, and a place in the ring that none of them is before.
  std::uint32_t unchosen_ = 0, unchosen_from_ = 0;
  std::uint32_t units_ = 0;
  std::uint32_t block_bytes_ = 0;  // of records in use
  host::BlockAllocator blocks_;
  host::QuotaLedger quota_;
  std::vector<Record> records_;
  std::vector<Asked> asked_;  // by record
  // First in, first out, so that tokens in flight are consecutive and complete together. Uses only
  // as many records as were ever needed at once, so that they stay in the cache. Sorted now and
  // then, while messages wait for a slow receiver.
  std::vector<std::uint16_t> free_records_;
  std::uint32_t free_head_ = 0, free_tail_ = 0, records_used_ = 0;
  std::uint32_t sorted_at_ = 0;  // of completion_head_
  std::vector<dist_net_outcome_report_t> outcomes_;
  std::uint32_t outcome_head_ = 0, outcome_tail_ = 0, outcomes_owed_ = 0;
  std::uint32_t outcomes_told_ = 0;  // of outcome_tail_
  dist_net_statistics_t statistics_{};
  Nanos called_;                  // while it wants stamps: the call under way
  std::uint32_t priorities_ = 0;  // a bit for each that the program has tried to send with
  // The quota's bytes, by node and priority.
  std::array<std::array<std::uint32_t, kPriorities>, kNodesMax + 1> priority_bytes_{};
};

}  // namespace ringroad::client
