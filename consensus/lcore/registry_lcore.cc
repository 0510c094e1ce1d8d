#include "consensus/lcore/registry_lcore.h"

#include <rte_mempool.h>

#include <algorithm>
#include <cstring>
#include <limits>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "consensus/agent/rights_digest.h"
#include "dataplane/base/check.h"
#include "dataplane/base/text_bytes.h"
#include "dataplane/host/permits.h"

namespace ringroad::consensus {

using host::RegistryOutcome;

namespace {

// The thread that changes permits does not wake this lcore. Any pass after this time compares them,
// and one comes after twice as long at the latest.
constexpr Nanos kRightsCheckInterval = milliseconds(250);

}  // namespace

absl::Status RegistryLcore::add_lanes(Lanes& lanes) {
  // Invariant: while the io lcore waits for a buffer, a full pass comes, which wakes it.
  static_assert(kBuffers > 2 * kBuffersPerPass);
  for (std::size_t lane = 0; lane < lanes.count(); ++lane) {
    IoLcore& io = io_.emplace_back();
    io.loop = &lanes.lane(lane).loop();
    for (const auto& [direction, pool] : {std::pair{"-in", &io.inbound}, {"-out", &io.outbound}}) {
      const std::string name =
          absl::StrCat("consensus-", node_.config().local_node.node_id.value, "-", lane, direction);
      const std::uint32_t small = lane == 0 && pool == &io.outbound ? kSmallBuffers : 0;
      auto made = LcoreBuffers::create(name.c_str(), kBuffers, record_bytes(message_bytes_max_),
                                       small, lanes.lane(lane).node().pool()->socket_id);
      if (!made.ok()) return made.status();
      *pool = *std::move(made);
      for (LcoreBuffer& buffer : (*pool)->all()) buffer.lane = static_cast<std::uint8_t>(lane);
    }
  }
  outbound_ = io_.front().outbound.get();
  return absl::OkStatus();
}

void RegistryLcore::attach_endpoints(Lanes& lanes, const std::atomic<bool>* is_forwarding,
                                     raft::durable::LogChannel* log) {
  for (std::size_t lane = 0; lane < lanes.count(); ++lane) {
    IoLcore& io = io_[lane];
    io.endpoint =
        std::make_unique<ConsensusEndpoint>(lanes.lane(lane).node(), *io.inbound, *io.outbound,
                                            *io.loop, loop_, attached_, is_forwarding, log);
  }
  endpoint_ = io_.front().endpoint.get();
}

// ---- passes ----

bool RegistryLcore::arm() {
  return std::ranges::none_of(io_, [](const IoLcore& io) { return io.inbound->has_full(); });
}

std::size_t RegistryLcore::take_buffers() {
  std::size_t taken = 0;
  for (IoLcore& io : io_) {
    std::size_t& count = io.taken_count = 0;
    while (count < kBuffersPerPass && (io.taken[count] = io.inbound->take_full()) != nullptr)
      ++count;
    taken += count;
  }
  return taken;
}

void RegistryLcore::deliver(Nanos now) {
  take_back();
  for (const IoLcore& io : io_) {
    for (LcoreBuffer* const buffer : std::span(io.taken).first(io.taken_count)) {
      if (buffer->kind == LcoreBuffer::Kind::kPeerMessage) {
        on_peer_message(buffer->node, buffer->bytes(), now);
      } else {
        BufferItem item;
        for (; peek(*buffer, item); take(*buffer, item)) take_request(item, buffer->lane, now);
      }
      io.inbound->give_empty(buffer);
    }
  }
  if (attached_.take_gone()) end_programs(now);
  if (now >= check_rights_at_) tell_changed_rights(now);
  for (const NodeId peer : raft::NodeSet{endpoint_->take_unreachable()}) on_unreachable(peer);
}

void RegistryLcore::end_pass(bool has_worked) {
  has_answers_.for_each([&](std::size_t owner) {
    LcoreBuffer*& buffer = answers_[owner];
    if (buffer != nullptr) give_full(std::exchange(buffer, nullptr));
  });
  has_answers_ = {};
  if (!std::exchange(has_sent_, false) && !has_worked) return;
  // If the io lcore waits for an empty buffer, it has filled more than a pass takes.
  for (const IoLcore& io : io_) {
    if (io.outbound->has_full() || io.taken_count == kBuffersPerPass) io.loop->wake();
  }
}

// ---- buffers ----

void RegistryLcore::take_back() {
  for (const IoLcore& io : io_) {
    io.outbound->take_back([this](LcoreBuffer& buffer) { let_go(buffer); });
  }
}

LcoreBuffer* RegistryLcore::take_empty(std::size_t lane, bool is_small) {
  if (LcoreBuffer* const buffer = io_[lane].outbound->take_empty(is_small)) return buffer;
  take_back();
  return io_[lane].outbound->take_empty(is_small);
}

void RegistryLcore::give_full(LcoreBuffer* buffer) {
  io_[buffer->lane].outbound->give_full(buffer);
  has_sent_ = true;
}

LcoreBuffer* RegistryLcore::take_empty_for(NodeId peer, std::size_t bytes, bool fits_small) {
  if (bytes > message_bytes_max_) return nullptr;
  LcoreBuffer* buffer = nullptr;
  if (fits_small && endpoint_->buffers_toward(peer, true) < small_buffers_per_peer_) {
    buffer = take_empty(0, true);
  }
  if (buffer == nullptr && endpoint_->buffers_toward(peer) < buffers_per_peer_)
    buffer = take_empty(0);
  if (buffer == nullptr) return nullptr;
  buffer->kind = LcoreBuffer::Kind::kPeerMessage;
  buffer->node = peer;
  buffer->is_urgent = false;
  buffer->length = static_cast<std::uint32_t>(bytes);
  endpoint_->add_buffer_toward(*buffer);
  return buffer;
}

bool RegistryLcore::send_parts(NodeId to, std::span<const std::byte> head,
                               std::span<const std::byte> rest, bool may_use_small,
                               bool is_urgent) {
  const std::size_t bytes = head.size() + rest.size();
  LcoreBuffer* const buffer =
      take_empty_for(to, bytes, may_use_small && bytes <= LcoreBuffers::kSmallBytes);
  if (buffer == nullptr) return false;
  std::ranges::copy(rest, std::ranges::copy(head, buffer->data).out);
  buffer->pieces.emplace_back(buffer->bytes());
  buffer->is_urgent = is_urgent;
  give_full(buffer);
  return true;
}

// ---- programs ----

void RegistryLcore::take_request(const BufferItem& item, std::uint8_t lane, Nanos now) {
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
  if (request.header.verb == host::RegistryVerb::kRights) return show_rights(request, now);
  if (request.header.verb == host::RegistryVerb::kChange) {
    (void)share_of(request);
    if (permit_of(request) != nullptr) return answer_plainly(request, RegistryOutcome::kDenied);
  }
  request.header.flags =
      static_cast<std::uint8_t>((request.header.flags & ((1 << kScopeShift) - 1)) |
                                static_cast<int>(scope_for(request)) << kScopeShift);
  on_request(request, now);
}

Scope RegistryLcore::scope_for(const ProgramRequest& request) {
  if (request.header.verb != host::RegistryVerb::kAsk || request.body.size() < 2 ||
      !may_have_owner(static_cast<machine::Kind>(request.body[1]))) {
    return Scope::kUnchecked;
  }
  (void)share_of(request);
  const PermitSlot* const slot = programs_[request.from.owner].slot;
  const bool has_rules = slot != nullptr ? host::UserSlot::of(*slot).has_rules.load()
                                         : !node_.config().rights.rules.empty();
  const Permit* const permit = permit_of(request);
  machine::Request asked;
  if ((permit == nullptr && !has_rules) ||
      machine::decode(request.body, machine::kLevelKnown, asked) != machine::Status::kOk) {
    return Scope::kUnchecked;
  }
  return scope_of(permit, asked);
}

Share RegistryLcore::share_of(const ProgramRequest& request) {
  const std::uint16_t owner = request.from.owner;
  const std::uint32_t generation = request.from.generation;
  KnownProgram& program = programs_[owner];
  if (!program.is_known || program.generation != generation) {
    const ProgramTable::Entry seat = attached_.entry(owner);
    program = {.is_known = true, .generation = generation, .is_owner = false};
    // A program that is gone has left no facts, if another one has its place already.
    program.is_anonymous = seat.generation != generation && owner != kInlineEndpoint;
    program.slot = seat.generation == generation ? seat.facts.permit : nullptr;
    const bool is_named = seat.generation == generation && seat.facts.name[0] != '\0';
    program.is_owner = is_named && seat.facts.is_owner;
    std::string label = is_named ? seat.facts.name : "";
    if (program.slot != nullptr && !seat.facts.is_owner) {
      label.resize(kLabelUserOffset);
      label += host::UserSlot::of(*program.slot).user;
    }
    on_program(request.from, label);
  }
  // A program of another user may claim what it likes.
  const std::uint8_t flags = request.header.flags;
  if (program.is_owner && (flags & (host::kOfService | host::kOfRecord)) != 0)
    return Share::kServices;
  if (program.is_owner && (flags & host::kOfOperator) != 0) return Share::kOperators;
  // The library sets this flag only for agents, and for the leases that it renews itself.
  return (flags & host::kGoesOn) != 0 ? Share::kAgents : Share::kPrograms;
}

const Permit* RegistryLcore::permit_of(const ProgramRequest& request) const {
  static const Rights kNoRules;
  static const Permit kNothing{&kNoRules};
  const KnownProgram& program = programs_[request.from.owner];
  return program.is_anonymous && attached_.has_restricted() ? &kNothing : program.permit();
}

bool RegistryLcore::is_denied(const ProgramRequest& request) {
  const Permit* const permit = permit_of(request);
  machine::Request asked;
  if (permit == nullptr ||
      machine::decode(request.body, machine::kLevelKnown, asked) != machine::Status::kOk ||
      is_allowed(*permit->rights, permit->grant, asked)) {
    return false;
  }
  answer_with(request, asked.kind, {.status = machine::Status::kDenied});
  return true;
}

void RegistryLcore::show_rights(const ProgramRequest& request, Nanos now) {
  (void)share_of(request);
  KnownProgram& program = programs_[request.from.owner];
  program.told_permit = program.permit();
  program.rights_wait.reset();
  const std::string text = rights_text(program.told_permit)
                               .substr(0, message_bytes_max_ - sizeof(host::RegistryReplyHeader));
  if (text_in(request.body) != agent::rights_digest(text))
    return answer_plainly(request, RegistryOutcome::kDone, bytes_in(text));
  program.rights_wait = {.from = request.from, .header = request.header, .body = {}};
  check_rights_at_ = std::min(check_rights_at_, now + kRightsCheckInterval);
}

void RegistryLcore::tell_changed_rights(Nanos now) {
  check_rights_at_ = kNever;
  for (const KnownProgram& program : programs_) {
    if (!program.is_known || !program.rights_wait) continue;
    check_rights_at_ = now + kRightsCheckInterval;
    if (program.permit() != program.told_permit)
      show_rights(ProgramRequest(*program.rights_wait), now);
  }
}

Nanos RegistryLcore::rights_deadline() const {
  return check_rights_at_ == kNever ? kNever : check_rights_at_ + kRightsCheckInterval;
}

void RegistryLcore::end_programs(Nanos now) {
  for (std::uint16_t owner = 0; owner < kEndpointsMax; ++owner) {
    const std::uint32_t generation = attached_.generation(owner);
    KnownProgram& program = programs_[owner];
    if (!program.is_known || program.generation >= generation) continue;
    program.is_known = false;
    on_programs_gone(owner, generation, now);
  }
}

// ---- answers ----

host::RegistryReplyHeader RegistryLcore::reply_header(std::uint64_t token, host::RegistryVerb verb,
                                                      RegistryOutcome outcome) const {
  return {.token = token,
          .version = host::kRegistryVersion,
          .verb = verb,
          .outcome = outcome,
          .zero = 0,
          .leader = leader().value,
          .restore_tag = 0};
}

void RegistryLcore::answer(const ProgramName& to, const host::RegistryReplyHeader& reply,
                           std::span<const std::byte> body) {
  const std::span<std::byte> out = begin_answer(to, sizeof reply + body.size());
  if (out.empty()) return;
  std::memcpy(out.data(), &reply, sizeof reply);
  std::ranges::copy(body, out.subspan(sizeof reply).begin());
  finish_answer(to, out.size());
}

void RegistryLcore::answer_with(const ProgramRequest& request, machine::Kind kind,
                                const machine::Answer& result) {
  std::array<std::byte, machine::kAnswerHeaderBytes> bytes{};
  machine::AnswerWriter(bytes).finish(kind, result);
  answer_plainly(request, RegistryOutcome::kDone, bytes);
}

std::span<std::byte> RegistryLcore::begin_answer(const ProgramName& to, std::size_t bytes_max) {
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

void RegistryLcore::finish_local_answer(const ProgramName& to, std::size_t length,
                                        Nanos latest_flush) {
  LcoreBuffer& buffer = *answers_[to.owner];
  if (const Permit* const permit = programs_[to.owner].permit()) {
    const std::span<std::byte> bytes(buffer.data + buffer.length + sizeof(BufferRecord), length);
    host::RegistryReplyHeader reply{};
    std::memcpy(&reply, bytes.data(), sizeof reply);
    length = sizeof reply + redact(*permit, reply.verb, bytes.subspan(sizeof reply));
  }
  constexpr std::int64_t kFlushMost = std::numeric_limits<std::uint32_t>::max();
  const std::int64_t flush_ns = std::min(latest_flush.count, kFlushMost);
  const BufferRecord record{.length = static_cast<std::uint32_t>(length),
                            .owner = to.owner,
                            .generation = to.generation,
                            .flush_ns = static_cast<std::uint32_t>(flush_ns)};
  std::memcpy(buffer.data + buffer.length, &record, sizeof record);
  buffer.length += record_bytes(record.length);
}

}  // namespace ringroad::consensus
