#include "consensus/lcore/consensus_lcore.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <limits>
#include <optional>
#include <utility>

#include "consensus/machine/answer.h"
#include "dataplane/base/check.h"
#include "dataplane/host/registry_protocol.h"
#include "dataplane/system/clock.h"

namespace ringroad::consensus {

namespace {

constexpr Nanos kPatienceMax = seconds(600);
constexpr Nanos kPublishEvery = milliseconds(100);  // also the longest sleep

// Nothing for what is no change of the members.
std::optional<raft::ConfChangeType> change_of(host::MembershipVerb verb) {
  switch (verb) {
    case host::MembershipVerb::kAdd:
      return raft::ConfChangeType::kAddNode;
    case host::MembershipVerb::kAddLearner:
      return raft::ConfChangeType::kAddLearner;
    case host::MembershipVerb::kRemove:
      return raft::ConfChangeType::kRemoveNode;
    default:
      return std::nullopt;
  }
}

// Whether a drained node refuses it. The replica tells what is wrong with one that cannot be read.
bool begins_work(std::span<const std::byte> bytes) {
  machine::Request request;
  return machine::decode(bytes, machine::kLevelKnown, request) == machine::Status::kOk &&
         machine::begins_work(request);
}

}  // namespace

// ---- passes ----

std::uint32_t ConsensusLcore::poll(Nanos) {
  const std::size_t taken = take_buffers();
  const Nanos now = monotonic_now();
  // Rather early than by a wake-up of its own.
  if (now - published_at_ >= kPublishEvery * 2 / 5) publish(now);
  return pass(taken, now);
}

bool ConsensusLcore::arm() {
  const bool has_results = checker_ != nullptr && !replica_->is_stopped() && checker_->has_result();
  const auto has_sent = [](const IoLcore& io) { return io.inbound->has_full(); };
  return std::ranges::none_of(io_, has_sent) && !channel_.has_done() && !has_results;
}

Nanos ConsensusLcore::next_deadline() const {
  return std::min(replica_->next_deadline(), published_at_ + kPublishEvery);
}

std::uint32_t ConsensusLcore::pass(std::size_t taken, Nanos now) {
  take_back();
  replica_->tick(now);
  for (const IoLcore& io : io_) {
    for (LcoreBuffer* const buffer : std::span(io.taken).first(io.taken_count)) {
      if (buffer->kind == LcoreBuffer::Kind::kPeerMessage) {
        replica_->on_message(buffer->node, buffer->bytes());
      } else {
        BufferItem item;
        for (; peek(*buffer, item); take(*buffer, item)) take_request(item, buffer->lane, now);
      }
      io.inbound->give_empty(buffer);
    }
  }
  auto work = static_cast<std::uint32_t>(taken);
  if (attached_.take_gone()) end_programs(now);
  for (std::uint64_t lost = endpoint_->take_unreachable(); lost != 0; lost &= lost - 1) {
    replica_->on_unreachable(NodeId{static_cast<std::uint16_t>(std::countr_zero(lost) + 1)});
  }
  work += replica_->poll(now);
  hand_over_answers();
  if (!std::exchange(has_sent_, false) && work == 0) return 0;
  // If the io lcore waits for an empty buffer, it has filled more than a pass takes.
  for (const IoLcore& io : io_) {
    if (io.outbound->has_full() || io.taken_count == kBuffersPerPass) io.loop->wake();
  }
  return work;
}

void ConsensusLcore::publish(Nanos now) {
  published_at_ = now;
  if (stopped_.empty() && replica_->is_stopped()) {
    stopped_ = replica_->why_stopped();
    why_stopped_.store(&stopped_, std::memory_order_release);
  }
  wants_room_.store(replica_->wants_room(), std::memory_order_relaxed);
  snapshot_lacks_room_.store(replica_->snapshot_lacks_room(), std::memory_order_relaxed);
  const ConsensusCounts present = counts();
  if (replica_->keeper().is_whole()) {
    entries_repaired_.store(present.streams.entries_fetched, std::memory_order_relaxed);
  }
  entries_lost_.store(present.streams.health.entries_lost, std::memory_order_relaxed);
  endpoint_->publish(present);
}

ConsensusCounts ConsensusLcore::counts() const {
  ConsensusCounts counts = replica_->counts();
  counts.not_sent += not_sent_;
  counts.answers_lost = answers_lost_;
  counts.checks_streams = !replica_->has_whole_streams();
  return counts;
}

std::size_t ConsensusLcore::take_buffers() {
  std::size_t taken = 0;
  for (IoLcore& io : io_) {
    std::size_t& count = io.taken_count = 0;
    while (count < kBuffersPerPass && (io.taken[count] = io.inbound->take_full()) != nullptr)
      ++count;
    taken += count;
  }
  return taken;
}

// ---- what leaves ----

void ConsensusLcore::take_back() {
  for (const IoLcore& io : io_) {
    io.outbound->take_back([this](LcoreBuffer& buffer) { let_go(buffer); });
  }
}

// The first piece is the head, which lies in the buffer.
void ConsensusLcore::let_go(LcoreBuffer& buffer) {
  for (std::size_t i = 1; i < buffer.pieces.size(); ++i) {
    raft_->payloads().release(buffer.pieces[i].data());
  }
  buffer.pieces.clear();
}

LcoreBuffer* ConsensusLcore::take_empty(std::size_t lane) {
  if (LcoreBuffer* const buffer = io_[lane].outbound->take_empty()) return buffer;
  take_back();
  return io_[lane].outbound->take_empty();
}

// ---- peers ----

LcoreBuffer* ConsensusLcore::take_empty_for(NodeId peer, std::size_t bytes) {
  const bool may_take = bytes <= node_.config().limits.message_bytes_max &&
                        endpoint_->buffers_toward(peer) < buffers_per_peer_;
  LcoreBuffer* const buffer = may_take ? take_empty(0) : nullptr;
  if (buffer == nullptr) return nullptr;
  buffer->kind = LcoreBuffer::Kind::kPeerMessage;
  buffer->node = peer;
  buffer->length = static_cast<std::uint32_t>(bytes);
  endpoint_->add_buffer_toward(peer);
  return buffer;
}

bool ConsensusLcore::send_bytes(NodeId to, std::span<const std::byte> message) {
  LcoreBuffer* const buffer = take_empty_for(to, message.size());
  if (buffer == nullptr) return false;
  std::memcpy(buffer->data, message.data(), message.size());
  buffer->pieces.emplace_back(buffer->data, message.size());
  outbound_->give_full(buffer);
  has_sent_ = true;
  return true;
}

void ConsensusLcore::send(const raft::Message& message) {
  LcoreBuffer* const buffer = take_empty_for(message.to, raft::encoded_bytes(message));
  if (buffer == nullptr) {
    ++not_sent_;
    return;
  }
  std::size_t own_bytes = raft::encode_head(message, {buffer->data, outbound_->bytes_each()});
  if (message.chunk_bytes > 0) {
    // The chunk's buffer is used again, so it is copied. Such a message has no entries.
    RR_CHECK(message.entries.empty());
    std::memcpy(buffer->data + own_bytes, message.chunk, message.chunk_bytes);
    own_bytes += message.chunk_bytes;
  }
  buffer->pieces.emplace_back(buffer->data, own_bytes);
  raft::payload_pieces(message.entries, [this, buffer](std::span<const std::byte> piece) {
    raft_->payloads().reference(piece.data());
    buffer->pieces.push_back(piece);
  });
  outbound_->give_full(buffer);
}

bool ConsensusLcore::has_room(NodeId peer) const {
  return endpoint_->buffers_toward(peer) < std::max(1U, buffers_per_peer_ / 2);
}

bool ConsensusLcore::is_connected(NodeId peer) const {
  return (node_.links_up() & std::uint64_t{1} << (peer.value - 1)) != 0;
}

// ---- programs ----

void ConsensusLcore::take_request(const BufferItem& item, std::uint8_t lane, Nanos now) {
  // Its program has gone, and the next one with that index has overtaken it on another lane.
  if (item.record.generation < programs_[item.record.owner].generation) return;
  ProgramRequest request{.from = {.owner = static_cast<std::uint16_t>(item.record.owner),
                                  .lane = lane,
                                  .generation = item.record.generation},
                         .header = {},
                         .body = item.bytes.subspan(sizeof(host::RegistryRequestHeader))};
  std::memcpy(&request.header, item.bytes.data(), sizeof request.header);
  if (request.header.version != host::kRegistryVersion) {
    return answer_plainly(request, RegistryOutcome::kOtherVersion);
  }
  switch (request.header.verb) {
    case host::RegistryVerb::kAsk:
      return submit(request, now);
    case host::RegistryVerb::kStatus:
      return report(request, now);
    case host::RegistryVerb::kChange:
      return change(request, now);
    case host::RegistryVerb::kLog:
      return show_log(request);
    case host::RegistryVerb::kNames:
      return show_names(request);
    case host::RegistryVerb::kEvidence:
      return show_evidence(request);
    case host::RegistryVerb::kRights:
      return show_rights(request);
  }
  answer_plainly(request, RegistryOutcome::kMalformed);
}

host::RegistryReplyHeader ConsensusLcore::reply_header(std::uint64_t token, host::RegistryVerb verb,
                                                       RegistryOutcome outcome) const {
  return {.token = token,
          .version = host::kRegistryVersion,
          .verb = verb,
          .outcome = outcome,
          .zero = 0,
          .leader = replica_->leader().value,
          .also_zero = 0};
}

std::span<std::byte> ConsensusLcore::begin_answer(const ProgramName& to, std::size_t bytes_max) {
  LcoreBuffer*& buffer = answers_[to.owner];
  const std::uint32_t bytes = record_bytes(static_cast<std::uint32_t>(bytes_max));
  RR_CHECK(bytes <= outbound_->bytes_each());
  if (buffer != nullptr &&
      (buffer->lane != to.lane || buffer->length + bytes > outbound_->bytes_each())) {
    give_full(std::exchange(buffer, nullptr));
  }
  if (buffer == nullptr) {
    buffer = take_empty(to.lane);
    if (buffer == nullptr) {
      ++answers_lost_;
      return {};
    }
    buffer->kind = LcoreBuffer::Kind::kAnswers;
    buffer->owner = to.owner;
    buffer->length = buffer->taken = 0;
    has_answers_.add(to.owner);
  }
  return {buffer->data + buffer->length + sizeof(BufferRecord), bytes_max};
}

void ConsensusLcore::finish_answer(const ProgramName& to, std::size_t length) {
  LcoreBuffer& buffer = *answers_[to.owner];
  constexpr std::int64_t kFlushMost = std::numeric_limits<std::uint32_t>::max();
  const std::int64_t flush_ns = std::min(replica_->latest_flush().count, kFlushMost);
  const BufferRecord record{.length = static_cast<std::uint32_t>(length),
                            .owner = to.owner,
                            .generation = to.generation,
                            .flush_ns = static_cast<std::uint32_t>(flush_ns)};
  std::memcpy(buffer.data + buffer.length, &record, sizeof record);
  buffer.length += record_bytes(record.length);
}

void ConsensusLcore::hand_over_answers() {
  has_answers_.for_each([&](std::size_t owner) {
    LcoreBuffer*& buffer = answers_[owner];
    if (buffer != nullptr) give_full(std::exchange(buffer, nullptr));
  });
  has_answers_ = {};
}

void ConsensusLcore::submit(const ProgramRequest& request, Nanos now) {
  const host::RegistryRequestHeader& header = request.header;
  if (header.consistency > static_cast<std::uint8_t>(Consistency::kStale)) {
    return answer_plainly(request, RegistryOutcome::kMalformed);
  }
  if (replica_->is_drained() && (header.flags & host::kGoesOn) == 0 && begins_work(request.body)) {
    return answer_plainly(request, RegistryOutcome::kDraining);
  }
  if (request.body.size() > node_.config().limits.message_bytes_max - kMessageOverheadMax) {
    return answer_plainly(request, RegistryOutcome::kTooLarge);
  }
  const Share share = share_of(request);
  if (is_denied(request)) return;
  wait_for_replica(request, now, [&](std::uint64_t client, Nanos deadline) {
    return replica_->submit({.client = client,
                             .bytes = request.body,
                             .consistency = static_cast<Consistency>(header.consistency),
                             .waits = (header.flags & host::kWaits) != 0,
                             .deadline = deadline,
                             .program = {request.from.owner, request.from.generation},
                             .share = share},
                            now);
  });
}

template <typename Submit>
void ConsensusLcore::wait_for_replica(const ProgramRequest& request, Nanos now, Submit submit) {
  if (free_places_.empty()) return answer_plainly(request, RegistryOutcome::kBusy);
  const host::RegistryRequestHeader& header = request.header;
  const std::uint32_t place = free_places_.back();
  WaitingRequest& waiting = waiting_[place];
  waiting = {.generation = waiting.generation + 1,
             .is_used = true,
             .from = request.from,
             .token = header.token,
             .verb = header.verb,
             .kind = request.body.size() > 1 ? static_cast<machine::Kind>(request.body[1])
                                             : machine::Kind::kNone};
  free_places_.pop_back();
  const Nanos patience =
      std::min(milliseconds(static_cast<std::int64_t>(header.patience_ms)), kPatienceMax);
  if (submit(std::uint64_t{waiting.generation} << 32 | place, now + patience)) return;
  waiting.is_used = false;
  free_places_.push_back(place);
  answer_plainly(request, RegistryOutcome::kBusy);
}

void ConsensusLcore::change(const ProgramRequest& request, Nanos now) {
  host::MembershipRequest asked{};
  if (request.body.size() != sizeof asked) {
    return answer_plainly(request, RegistryOutcome::kMalformed);
  }
  std::memcpy(&asked, request.body.data(), sizeof asked);
  const std::optional<raft::ConfChangeType> type = change_of(asked.verb);
  if (!type || !raft::is_node(NodeId{asked.node})) {
    return answer_plainly(request, outcome_of(asked));
  }
  wait_for_replica(request, now, [&](std::uint64_t client, Nanos deadline) {
    return replica_->change_members(
        {.type = *type, .node = NodeId{asked.node}, .may_lose_quorum = asked.may_lose_quorum != 0},
        client, deadline);
  });
}

// An answer that is too large, or has no bytes (most commands'), is sent as its common part alone.
void ConsensusLcore::on_answer(std::uint64_t client, RegistryOutcome outcome,
                               const machine::Answer& answer, std::span<const std::byte> bytes) {
  const auto place = static_cast<std::uint32_t>(client);
  WaitingRequest& waiting = waiting_[place];
  RR_CHECK(waiting.is_used && waiting.generation == client >> 32);
  waiting.is_used = false;
  free_places_.push_back(place);
  if (attached_.generation(waiting.from.owner) != waiting.from.generation)
    return;  // the program is gone
  const auto reply = reply_header(waiting.token, waiting.verb, outcome);
  const bool fits = sizeof reply + bytes.size() <= node_.config().limits.message_bytes_max;
  const std::size_t rest =
      fits ? std::max(bytes.size(), machine::kAnswerHeaderBytes) : machine::kAnswerHeaderBytes;
  const std::span<std::byte> out = begin_answer(waiting.from, sizeof reply + rest);
  if (out.empty()) return;
  std::memcpy(out.data(), &reply, sizeof reply);
  std::size_t length = sizeof reply;
  if (!bytes.empty() && fits) {
    std::memcpy(out.data() + sizeof reply, bytes.data(), bytes.size());
    length += bytes.size();
  } else if (outcome == RegistryOutcome::kDone && waiting.verb == host::RegistryVerb::kAsk) {
    machine::Answer told = answer;
    if (!fits) {
      told = {
          .status = machine::Status::kTooLarge, .revision = answer.revision, .value = bytes.size()};
    }
    machine::AnswerWriter writer(out.subspan(sizeof reply));
    length += writer.finish(waiting.kind, told);
  }
  finish_answer(waiting.from, length);
}

}  // namespace ringroad::consensus
