// The io lcore's end of consensus. It passes messages and requests to the consensus lcore, sends
// its messages and answers, and reports peers that messages do not reach.
//
// Each io lcore has one for its programs; only lane 0's talks to peers. Nothing is allocated after
// construction. The other end is a RegistryLcore in another loop, for which this lcore stands in
// when it has only a few bytes to pass on (dataplane/loop/loop.h).
//
// A buffer stays with its link until the message's outcome. Answers wait in a queue while their
// program has no room; a full queue drops the oldest, and the program's request times out. A peer's
// message without a free buffer stays with the link, which tries again.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

#include "consensus/core/node_set.h"
#include "consensus/lcore/bulk_queue.h"
#include "consensus/lcore/lcore_buffer.h"
#include "consensus/lcore/program_table.h"
#include "consensus/log/log_channel.h"
#include "dataplane/base/endpoint_set.h"
#include "dataplane/base/sequence_lock.h"
#include "dataplane/core/endpoint.h"
#include "dataplane/core/local_service.h"
#include "dataplane/loop/loop.h"
#include "dataplane/node/node.h"

namespace ringroad::consensus {

struct alignas(8) LinkLimit {
  std::uint32_t session = 0;    // differs from those of the peer's earlier sessions
  std::uint32_t bytes_max = 0;  // of a message; 0: the link is down
};

class ConsensusEndpoint final : public Endpoint, public LocalService {
 public:
  // All outlive it. It fills `inbound` and empties `outbound`. `is_forwarding` is null on a node
  // with a log. On others, requests have no receiver while it is false. `log` is null
  // there.
  ConsensusEndpoint(Node& node, LcoreBuffers& inbound, LcoreBuffers& outbound, const Loop& io_loop,
                    Loop& loop, ProgramTable& programs, const std::atomic<bool>* is_forwarding,
                    raft::durable::LogChannel* log);

  DeliverResult on_message(const InboundMessage& message) override;
  void on_outcome(NodeId peer, std::uint64_t token, Outcome outcome) override;
  std::uint32_t poll(Nanos now, Sender& sender) override;
  void publish() override;
  bool arm() override;
  void disarm() override {}
  void set_trace(MessageTrace* trace) override { trace_ = trace; }

  DeliverResult on_request(std::uint16_t owner, const InboundMessage& message) override;
  void on_attached(std::uint16_t owner, const ProgramFacts& facts) override;
  void on_detached(std::uint16_t owner) override;
  void report(ConsensusCounts& out) override;

  // From the loop's thread: peers that a message did not reach since the last call. Bit n is node n
  // + 1.
  std::uint64_t take_unreachable() {
    // A write would take the line from the io lcore in each pass.
    if (unreachable_.load(std::memory_order_relaxed) == 0) return 0;
    return unreachable_.exchange(0, std::memory_order_relaxed);
  }
  // From the loop's thread: the peers whose link_limit() has changed since the last call.
  std::uint64_t take_changed_links() {
    if (changed_links_.load(std::memory_order_relaxed) == 0) return 0;
    return changed_links_.exchange(0, std::memory_order_acquire);
  }
  LinkLimit link_limit(NodeId peer) const {
    return link_limits_[peer.value - 1U].load(std::memory_order_relaxed);
  }
  // From the loop's thread. See Outbox::round_trip().
  Nanos round_trip(NodeId peer) const {
    return Nanos{round_trips_[peer.value - 1U].load(std::memory_order_relaxed)};
  }
  // From the loop's thread: when the link last received a frame, a few milliseconds late.
  Nanos heard_at(NodeId peer) const {
    return Nanos{heard_at_[peer.value - 1U].load(std::memory_order_relaxed)};
  }
  // From the loop's thread: messages to the peer without an outcome yet, in buffers of that size.
  std::uint32_t buffers_toward(NodeId peer, bool is_small = false) const {
    return toward_[peer.value - 1U][is_small ? 1 : 0].load(std::memory_order_relaxed);
  }
  void add_buffer_toward(const LcoreBuffer& buffer) {
    toward(buffer).fetch_add(1, std::memory_order_relaxed);
  }
  // From the loop's thread: its counts, for report().
  void publish(const ConsensusCounts& counts) { published_.write(counts); }

 private:
  static constexpr std::size_t kAnswersWaiting = 64;

  std::atomic<std::uint32_t>& toward(const LcoreBuffer& buffer) {
    return toward_[buffer.node.value - 1U][buffer.is_small ? 1 : 0];
  }
  void publish_links(Nanos now);
  void pass_requests();
  bool stand_in();
  std::uint32_t send_bulk(NodeId peer, Nanos now, Sender& sender);
  void send(LcoreBuffer* buffer, Sender& sender);
  bool answer(LcoreBuffer* buffer);
  void drop_oldest_answers();
  void give_back(LcoreBuffer* buffer);
  void trace_request(std::uint16_t owner, const InboundMessage& message);
  void trace_answer(const BufferItem& item);

  Node& node_;
  LcoreBuffers& inbound_;
  LcoreBuffers& outbound_;
  const Loop& io_loop_;
  Loop& loop_;  // the consensus lcore's
  ProgramTable& programs_;
  const std::atomic<bool>* const is_forwarding_;
  raft::durable::LogChannel* const log_;
  bool delays_writer_ = false;                           // until the next pass
  bool has_news_ = false;                                // wake the loop after this pass
  std::size_t passed_bytes_ = 0;                         // in this pass
  LcoreBuffer* requests_ = nullptr;                      // of this pass
  std::array<LcoreBuffer*, kAnswersWaiting> waiting_{};  // answers, in order
  std::size_t waiting_count_ = 0;
  raft::NodeSet has_bulk_;  // the peers whose queue is not empty
  std::array<BulkQueue, kNodesMax> bulk_;
  std::uint64_t node_changes_ = 0;  // at the last publish_links()
  Nanos publish_links_at_;
  std::array<Nanos, kNodesMax> sessions_began_{};
  // Both lcores write these. The first two seldom change, and the loop reads them in each pass.
  alignas(64) std::atomic<std::uint64_t> unreachable_{0};
  std::atomic<std::uint64_t> changed_links_{0};
  std::array<std::atomic<LinkLimit>, kNodesMax> link_limits_{};
  alignas(64) std::array<std::atomic<std::int64_t>, kNodesMax> round_trips_{}, heard_at_{};
  alignas(64) std::array<std::array<std::atomic<std::uint32_t>, 2>, kNodesMax> toward_{};
  alignas(64) ConsensusCounts own_;            // counted by the io lcore
  SequenceLocked<ConsensusCounts> published_;  // by the loop
  ConsensusCounts last_read_;                  // of `published_`
  MessageTrace* trace_ = nullptr;
};

}  // namespace ringroad::consensus
