#include "consensus/lcore/consensus_lcore.h"

#include <algorithm>
#include <cstring>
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
  now_ = now;
  take_link_changes();
  replica_->tick(now);
  for (const NodeId peer : std::exchange(refused_, {})) replica_->on_unreachable(peer);
  deliver(now);
  std::uint32_t work = static_cast<std::uint32_t>(taken) + replica_->poll(now);
  work += resume_held();
  if (server_.has_unsent()) server_.flush(replica_->machine().applied().value);
  if (splitter_.has_unsent()) splitter_.flush();
  end_pass(work > 0);
  return work;
}

bool ConsensusLcore::arm() {
  const bool has_results = checker_ != nullptr && !replica_->is_stopped() && checker_->has_result();
  return RegistryLcore::arm() && !channel_.has_done() && !has_results;
}

Nanos ConsensusLcore::next_deadline() const {
  const bool has_unsent = server_.has_unsent() || splitter_.has_unsent();
  return std::min(replica_->next_deadline(),
                  has_unsent ? now_ + forward::kSendRetry : published_at_ + kPublishEvery);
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
  server_.set_health(health_of(present));
  const machine::ClusterRecord& cluster = replica_->machine().state().cluster;
  server_.set_history({cluster.history, cluster.number_base});
  share_buffers();
}

ConsensusCounts ConsensusLcore::counts() const {
  ConsensusCounts counts = replica_->counts();
  counts.not_sent += not_sent_;
  counts.undecodable += splitter_.malformed();
  counts.answers_lost = answers_lost_;
  counts.events_missed = losses_[static_cast<std::size_t>(host::Loss::kMissedEvents)];
  counts.publishes_failed = losses_[static_cast<std::size_t>(host::Loss::kFailedPublishes)];
  counts.checks_streams = !replica_->has_whole_streams();
  return counts;
}

// ---- programs ----

// Any program can set the flag, but only those of the node's own user or root get this share.
static bool is_of_record(const host::RegistryRequestHeader& header, Share share) {
  return (header.flags & host::kOfRecord) != 0 && share == Share::kServices;
}

void ConsensusLcore::on_request(const ProgramRequest& request, Nanos now) {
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
    case host::RegistryVerb::kCount:
      return count_losses(request);
    case host::RegistryVerb::kRights:
      break;  // answered by RegistryLcore
  }
  answer_plainly(request, RegistryOutcome::kMalformed);
}

void ConsensusLcore::submit(const ProgramRequest& request, Nanos now) {
  const Share share = share_of(request);
  if (replica_->is_drained() && (request.header.flags & host::kGoesOn) == 0 &&
      !is_of_record(request.header, share) && begins_work(request.body)) {
    return answer_plainly(request, RegistryOutcome::kDraining);
  }
  if (!is_denied(request)) submit_for_owner(request, share, now);
}

void ConsensusLcore::submit_allowed(const ProgramRequest& request, Share share, Nanos now) {
  const host::RegistryRequestHeader& header = request.header;
  if (header.consistency > static_cast<std::uint8_t>(Consistency::kStale)) {
    return answer_plainly(request, RegistryOutcome::kMalformed);
  }
  if (request.body.size() + kMessageOverheadMax > message_bytes_max_) {
    return answer_plainly(request, RegistryOutcome::kTooLarge);
  }
  wait_for_replica(request, now, [&](std::uint64_t client, Nanos deadline) {
    return replica_->submit(
        {.client = client,
         .bytes = request.body,
         .consistency = static_cast<Consistency>(header.consistency),
         .waits = (header.flags & host::kWaits) != 0,
         .deadline = deadline,
         .program = Program::on(request.from.node, request.from.owner, request.from.generation),
         .share = share,
         .is_of_record = is_of_record(header, share)},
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
    return replica_->change_members({.type = *type,
                                     .node = NodeId{asked.node},
                                     .may_lose_quorum = asked.may_lose_quorum != 0,
                                     .needs_member = *type == raft::ConfChangeType::kAddNode},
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
  if (waiting.from.node == kNoNode && !is_attached(waiting.from)) return;
  auto reply = reply_header(waiting.token, waiting.verb, outcome);
  reply.restore_tag = replica_->machine().state().cluster.restore_tag();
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
