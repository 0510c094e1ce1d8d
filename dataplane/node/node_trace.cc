#include "dataplane/node/node_trace.h"

#include <span>

#include "dataplane/core/link.h"
#include "dataplane/host/send_stamp.h"
#include "dataplane/system/clock.h"

namespace ringroad {
namespace {

// After that, a message is given up that no program reads, and a write without an answer.
constexpr Nanos kTracePatience = seconds(5);

}  // namespace

void NodeTrace::begin(const host::TraceParameters& parameters, host::ControlChannel& channel,
                      Nanos now) {
  channel_ = &channel;
  parameters_ = parameters;
  set_every(parameters.every);
  begun_ = monotonic_now();
  end_ = now + milliseconds(parameters.time_ms);
  sent_ = {};
  arrival_count_ = 0;
  write_ = {};
  update(now);
}

void NodeTrace::end() {
  if (channel_ == nullptr) return;
  channel_ = nullptr;
  node_.set_trace(nullptr, false);
}

void NodeTrace::update(Nanos now) {
  if (channel_ == nullptr) return;
  if (now >= end_) return end();
  records_left_ = kRecordsMost;
  node_.set_trace(this, parameters_.to != 0);
}

void NodeTrace::hand_over(const TraceRecord& record) {
  if (channel_ == nullptr || records_left_ == 0) return;
  --records_left_;
  constexpr auto kBytes = static_cast<std::uint32_t>(sizeof record);
  channel_->capture({.time = begun_,
                     .length = kBytes,
                     .captured_length = kBytes,
                     .direction = host::kCaptureTrace},
                    std::as_bytes(std::span{&record, 1}));
}

// ---- programs ----

NodeTrace::Sending& NodeTrace::place_of(const std::byte* payload) {
  constexpr std::uint64_t kSpread = 0x9e37'79b9'7f4a'7c15;  // Knuth's multiplicative hash
  return sendings_[reinterpret_cast<std::uintptr_t>(payload) * kSpread >> (64 - kSendingBits)];
}

const NodeTrace::Sending* NodeTrace::find(const std::byte* payload) {
  const Sending& sending = place_of(payload);
  return sending.payload == payload && sending.taken >= begun_ ? &sending : nullptr;
}

void NodeTrace::on_taken(const std::byte* payload, std::uint64_t stamp, Nanos now) {
  const auto [called, committed] = host::SendStamp::decode(stamp, now);
  const bool is_known = stamp != 0 && committed >= begun_;
  place_of(payload) = {.payload = payload,
                       .called = is_known ? called : Nanos{},
                       .committed = is_known ? committed : Nanos{},
                       .taken = now};
}

// ---- out ----

void NodeTrace::on_packed(const Frame& frame, const OutboundMessage& message) {
  sent_.event = TraceEvent::kNone;
  const bool is_wanted = parameters_.to == kBroadcast.value || NodeId{parameters_.to} == frame.peer;
  if (!is_wanted || message.piece_count != 0) return;
  const Sending* const sending = find(message.payload);
  if (sending == nullptr) return;
  sent_ = {.event = TraceEvent::kSent,
           .lane = frame.lane,
           .priority = message.priority,
           .from = node_.config().local_node.node_id,
           .to = frame.peer,
           .session = frame.session,
           .length = message.length,
           .packet = frame.packet,
           .called = sending->called,
           .committed = sending->committed,
           .taken = sending->taken,
           .first = monotonic_now()};
}

void NodeTrace::on_closed() {
  if (sent_.event == TraceEvent::kNone) return;
  sent_.second = monotonic_now();
  hand_over(sent_);
}

// ---- in ----

void NodeTrace::on_arrived() {
  if (parameters_.from != 0) arrived_ = monotonic_now();
}

void NodeTrace::on_opened(const Frame& frame, Priority priority, std::uint64_t sequence) {
  if (frame.peer.value != parameters_.from || arrival_count_ == kArrivals) return;
  arrivals_[arrival_count_++] = {.record = {.event = TraceEvent::kReceived,
                                            .lane = frame.lane,
                                            .priority = priority,
                                            .from = frame.peer,
                                            .to = node_.config().local_node.node_id,
                                            .session = frame.session,
                                            .packet = frame.packet,
                                            .first = arrived_,
                                            .second = monotonic_now()},
                                 .sequence = sequence};
}

bool NodeTrace::is_delivered(const Arrival& arrival) const {
  const TraceRecord& record = arrival.record;
  const Link* const link = node_.link(record.from);
  return link != nullptr && link->has_taken(record.session, record.priority, arrival.sequence);
}

// ---- writes ----

void NodeTrace::on_write(std::uint16_t owner, std::uint64_t token, const InboundMessage& message) {
  const Nanos now = monotonic_now();
  if (write_.state != Write::State::kNone && now - write_.record.taken < kTracePatience) return;
  const Sending* const sending = find(message.pieces.front().data());
  if (sending == nullptr) return;
  const NodeId self = node_.config().local_node.node_id;
  write_ = {.state = Write::State::kAsked,
            .owner = owner,
            .token = token,
            .record = {.event = TraceEvent::kWritten,
                       .priority = message.priority,
                       .from = self,
                       .to = self,
                       .length = message.length,
                       .called = sending->called,
                       .committed = sending->committed,
                       .taken = sending->taken}};
}

void NodeTrace::on_written(std::uint16_t owner, std::uint64_t token, Nanos flush) {
  if (write_.state != Write::State::kAsked || write_.owner != owner || write_.token != token) {
    return;
  }
  write_.state = Write::State::kAnswered;
  write_.record.first = flush;
}

// ---- the end of a pass ----

void NodeTrace::on_published() {
  if (arrival_count_ == 0 && write_.state != Write::State::kAnswered) return;
  const Nanos now = monotonic_now();
  std::size_t kept = 0;
  for (std::size_t i = 0; i < arrival_count_; ++i) {
    Arrival& arrival = arrivals_[i];
    if (is_delivered(arrival)) {
      arrival.record.delivered = now;
      hand_over(arrival.record);
    } else if (now - arrival.record.first < kTracePatience) {
      arrivals_[kept++] = arrival;
    }
  }
  arrival_count_ = kept;
  if (write_.state != Write::State::kAnswered) return;
  write_.record.second = now;
  hand_over(write_.record);
  write_.state = Write::State::kNone;
}

}  // namespace ringroad
