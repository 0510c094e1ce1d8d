#include "consensus/lcore/consensus_endpoint.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "consensus/forward/channel.h"
#include "consensus/machine/request.h"
#include "dataplane/core/message_trace.h"
#include "dataplane/host/registry_protocol.h"

namespace ringroad::consensus {

namespace {

constexpr std::uint32_t kBurst = 64;
// Within a session, a link's round trip changes without notice, and so does its limit, with the
// MTU.
constexpr Nanos kLinkLimitInterval = milliseconds(25);
constexpr Priority kAnswerPriority{1};
constexpr std::size_t kLittleBytesMax = 4096;  // of a pass

LcoreBuffer* take_warm(LcoreBuffers& buffers) {
  buffers.take_back([](LcoreBuffer&) {});
  return buffers.take_empty();
}

// The status, the log, changes of members and backups of streams are about one member's own state.
bool is_served_without_log(std::span<const std::byte> request, bool is_forwarding) {
  host::RegistryRequestHeader header;
  std::memcpy(&header, request.data(), sizeof header);
  if (header.verb == host::RegistryVerb::kRights) return true;
  const bool is_backup =
      request.size() > sizeof header + 1 &&
      static_cast<machine::Kind>(request[sizeof header + 1]) == machine::Kind::kBackUp;
  return is_forwarding && !is_backup &&
         (header.verb == host::RegistryVerb::kAsk || header.verb == host::RegistryVerb::kNames ||
          header.verb == host::RegistryVerb::kCount);
}

}  // namespace

ConsensusEndpoint::ConsensusEndpoint(Node& node, LcoreBuffers& inbound, LcoreBuffers& outbound,
                                     const Loop& io_loop, Loop& loop, ProgramTable& programs,
                                     const std::atomic<bool>* is_forwarding,
                                     raft::durable::LogChannel* log)
    : node_(node),
      inbound_(inbound),
      outbound_(outbound),
      io_loop_(io_loop),
      loop_(loop),
      programs_(programs),
      is_forwarding_(is_forwarding),
      log_(log) {
  node_.attach_consensus(*this, *this);
}

// ---- in ----

DeliverResult ConsensusEndpoint::on_message(const InboundMessage& message) {
  if (message.length > inbound_.bytes_each()) return DeliverResult::kNoReceiver;
  LcoreBuffer* const buffer = take_warm(inbound_);
  if (buffer == nullptr) return DeliverResult::kBusy;
  buffer->kind = LcoreBuffer::Kind::kPeerMessage;
  buffer->node = message.from;
  buffer->length = message.length;
  message.copy_to(buffer->data);
  // A leader learns from the outcome that this node has no log.
  const bool is_unwanted = is_forwarding_ != nullptr && !forward::decode(buffer->bytes());
  inbound_.give_full(buffer);
  has_news_ = true;
  passed_bytes_ += message.length;
  ++own_.messages_received;
  return is_unwanted ? DeliverResult::kNoReceiver : DeliverResult::kDelivered;
}

DeliverResult ConsensusEndpoint::on_request(std::uint16_t owner, const InboundMessage& message) {
  if (message.length < sizeof(host::RegistryRequestHeader) ||
      record_bytes(message.length) > inbound_.bytes_each() || owner >= kEndpointsMax) {
    return DeliverResult::kNoReceiver;
  }
  const std::uint32_t bytes = record_bytes(message.length);
  if (requests_ != nullptr && requests_->length + bytes > inbound_.bytes_each()) pass_requests();
  if (requests_ == nullptr) {
    requests_ = take_warm(inbound_);
    if (requests_ == nullptr) return DeliverResult::kBusy;
    requests_->kind = LcoreBuffer::Kind::kRequests;
    requests_->length = requests_->taken = 0;
  }
  const BufferRecord record{
      .length = message.length, .owner = owner, .generation = programs_.generation(owner)};
  std::memcpy(requests_->data + requests_->length, &record, sizeof record);
  std::byte* const request = requests_->data + requests_->length + sizeof record;
  message.copy_to(request);
  if (is_forwarding_ != nullptr &&
      !is_served_without_log({request, message.length}, *is_forwarding_)) {
    return DeliverResult::kNoReceiver;
  }
  requests_->length += bytes;
  passed_bytes_ += bytes;
  if (kLooksForTrace && trace_ != nullptr) [[unlikely]]
    trace_request(owner, message);
  return DeliverResult::kDelivered;
}

// Queries write nothing. The kind is the second byte of an encoded request.
void ConsensusEndpoint::trace_request(std::uint16_t owner, const InboundMessage& message) {
  const std::span<const std::byte> bytes = message.pieces.front();
  host::RegistryRequestHeader header;
  if (bytes.size() < sizeof header + 2) return;
  std::memcpy(&header, bytes.data(), sizeof header);
  const auto kind = static_cast<machine::Kind>(bytes[sizeof header + 1]);
  if (header.verb != host::RegistryVerb::kAsk || machine::is_query(kind)) return;
  trace_->on_write(owner, header.token, message);
}

void ConsensusEndpoint::trace_answer(const BufferItem& item) {
  host::RegistryReplyHeader header;
  if (item.bytes.size() < sizeof header) return;
  std::memcpy(&header, item.bytes.data(), sizeof header);
  if (header.outcome != host::RegistryOutcome::kDone) return;
  trace_->on_written(static_cast<std::uint16_t>(item.record.owner), header.token,
                     Nanos{item.record.flush_ns});
}

void ConsensusEndpoint::on_attached(std::uint16_t owner, const ProgramFacts& facts) {
  programs_.attach(owner, facts);
}

void ConsensusEndpoint::on_detached(std::uint16_t owner) {
  programs_.detach(owner);
  has_news_ = true;
}

// ---- out ----

// A session is known by its start, since a peer that is added again counts its sessions from 1.
void ConsensusEndpoint::publish_links(Nanos now) {
  node_changes_ = node_.changes();
  publish_links_at_ = now + kLinkLimitInterval;
  for (std::uint16_t i = 0; i < kNodesMax; ++i) {
    const Link* const link = node_.link(NodeId{static_cast<std::uint16_t>(i + 1)});
    const LinkLimit before = link_limits_[i].load(std::memory_order_relaxed);
    LinkLimit limit{before.session, link == nullptr ? 0 : link->message_bytes_max()};
    if (limit.bytes_max != 0) {
      const Nanos began = link->began();
      if (std::exchange(sessions_began_[i], began) != began) ++limit.session;
      heard_at_[i].store(link->last_received().count, std::memory_order_relaxed);
      if (const Nanos round_trip = link->statistics().smoothed_rtt; round_trip > Nanos{}) {
        round_trips_[i].store(round_trip.count, std::memory_order_relaxed);
      }
    }
    if (limit.session == before.session && limit.bytes_max == before.bytes_max) continue;
    link_limits_[i].store(limit, std::memory_order_relaxed);
    changed_links_.fetch_or(std::uint64_t{1} << i, std::memory_order_release);
    has_news_ = true;
  }
}

// Before the links send, so that what consensus answers leaves in the same pass.
bool ConsensusEndpoint::stand_in() {
  if (passed_bytes_ == 0 || passed_bytes_ > kLittleBytesMax || log_ == nullptr ||
      !io_loop_.may_stand_in()) {
    return false;
  }
  pass_requests();
  passed_bytes_ = 0;
  has_news_ = false;
  log_->delay_writer();
  loop_.hand_over(Loop::Amount::kLittle);
  delays_writer_ = outbound_.has_full();
  if (!delays_writer_) log_->resume_writer();
  return true;
}

std::uint32_t ConsensusEndpoint::poll(Nanos now, Sender& sender) {
  if (std::exchange(delays_writer_, false)) log_->resume_writer();
  if (now >= publish_links_at_ || node_.changes() != node_changes_) publish_links(now);
  std::uint32_t work = stand_in() ? 1 : 0;  // so another pass follows
  for (const NodeId peer : raft::NodeSet{has_bulk_}) work += send_bulk(peer, now, sender);
  std::size_t kept = 0;
  for (std::size_t i = 0; i < waiting_count_; ++i) {
    if (!answer(waiting_[i])) waiting_[kept++] = waiting_[i];
  }
  work += static_cast<std::uint32_t>(waiting_count_ - kept);
  waiting_count_ = kept;
  for (std::uint32_t i = 0; i < kBurst; ++i) {
    LcoreBuffer* const buffer = outbound_.take_full();
    if (buffer == nullptr) break;
    ++work;
    if (buffer->kind == LcoreBuffer::Kind::kPeerMessage && buffer->is_urgent) {
      send(buffer, sender);
    } else if (buffer->kind == LcoreBuffer::Kind::kPeerMessage) {
      bulk_[buffer->node.value - 1U].push(buffer);
      send_bulk(buffer->node, now, sender);
    } else if (!answer(buffer)) {
      if (waiting_count_ == kAnswersWaiting) drop_oldest_answers();
      waiting_[waiting_count_++] = buffer;
    }
  }
  return work;
}

void ConsensusEndpoint::drop_oldest_answers() {
  BufferItem item;
  for (; peek(*waiting_[0], item); take(*waiting_[0], item)) ++own_.answers_lost;
  give_back(waiting_[0]);
  std::move(waiting_.begin() + 1, waiting_.end(), waiting_.begin());
  --waiting_count_;
}

std::uint32_t ConsensusEndpoint::send_bulk(NodeId peer, Nanos now, Sender& sender) {
  BulkQueue& queue = bulk_[peer.value - 1U];
  const Link* const link = node_.link(peer);
  std::uint32_t sent = 0;
  for (; LcoreBuffer* const buffer = queue.poll_message(link, now); ++sent) send(buffer, sender);
  if (queue.empty()) {
    has_bulk_.erase(peer);
  } else {
    has_bulk_.insert(peer);
  }
  return sent;
}

void ConsensusEndpoint::send(LcoreBuffer* buffer, Sender& sender) {
  const SendResult result =
      sender.send({.to = buffer->node,
                   .piece_count = static_cast<std::uint16_t>(buffer->pieces.size()),
                   .type = Node::kConsensusMessage,
                   .priority = kConsensusPriority,
                   .owner = Node::kConsensusIndex,
                   .length = buffer->length,
                   .pieces = buffer->pieces.data(),
                   .token = reinterpret_cast<std::uintptr_t>(buffer)});
  if (result == SendResult::kAccepted) {
    ++own_.messages_sent;
    return;
  }
  on_outcome(buffer->node, reinterpret_cast<std::uintptr_t>(buffer), Outcome::kNotSent);
}

void ConsensusEndpoint::on_outcome(NodeId peer, std::uint64_t token, Outcome outcome) {
  if (outcome != Outcome::kDelivered) {
    ++own_.not_sent;
    unreachable_.fetch_or(std::uint64_t{1} << (peer.value - 1), std::memory_order_relaxed);
    has_news_ = true;
  }
  auto* const buffer = reinterpret_cast<LcoreBuffer*>(token);
  toward(*buffer).fetch_sub(1, std::memory_order_relaxed);
  give_back(buffer);
}

// False: the program has no room for all answers now.
bool ConsensusEndpoint::answer(LcoreBuffer* buffer) {
  BufferItem item;
  for (; peek(*buffer, item); take(*buffer, item)) {
    DeliverResult result = DeliverResult::kNoReceiver;
    if (programs_.generation(buffer->owner) == item.record.generation) {
      result = node_.answer(buffer->owner, {.from = node_.config().local_node.node_id,
                                            .type = kRegistryReply,
                                            .priority = kAnswerPriority,
                                            .length = item.record.length,
                                            .pieces = {&item.bytes, 1}});
    }
    if (result == DeliverResult::kBusy) return false;
    if (result != DeliverResult::kDelivered) ++own_.answers_lost;
    if (kLooksForTrace && trace_ != nullptr) [[unlikely]]
      trace_answer(item);
  }
  give_back(buffer);
  return true;
}

void ConsensusEndpoint::give_back(LcoreBuffer* buffer) { outbound_.give_empty(buffer); }

// ---- sleep ----

void ConsensusEndpoint::pass_requests() {
  if (requests_ == nullptr) return;
  inbound_.give_full(std::exchange(requests_, nullptr));
  has_news_ = true;
}

void ConsensusEndpoint::publish() {
  pass_requests();
  if (!std::exchange(has_news_, false)) return;
  std::exchange(passed_bytes_, 0) > 0 ? loop_.hand_over(Loop::Amount::kMuch) : loop_.wake();
}

bool ConsensusEndpoint::arm() { return !outbound_.has_full(); }

void ConsensusEndpoint::report(ConsensusCounts& out) {
  if (is_forwarding_ != nullptr) return;
  published_.update(last_read_);
  out = last_read_;
  out.is_here = true;
  out.messages_received = own_.messages_received;
  out.messages_sent = own_.messages_sent;
  out.not_sent += own_.not_sent;
  out.answers_lost += own_.answers_lost;
}

}  // namespace ringroad::consensus
