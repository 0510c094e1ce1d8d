// The part of ConsensusLcore that keeps the owner keys (consensus/replica/owners.h). A request that
// is not allowed at once is held, while the member reads or writes the key with requests of its
// own:
//
//   follower or group   read ── check ── claim, if it is unowned ── submit
//   revoke a lease      read ── check ── submit
//   grant a lease       submit ── write the key ── reply
#include <cstring>

#include "consensus/lcore/consensus_lcore.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::consensus {

namespace {

using machine::Kind;

constexpr std::size_t kHeldRequestsMax = 1024;
constexpr Nanos kSweepInterval = seconds(2);
// Names no held request, so the reply is dropped.
constexpr std::uint64_t kNoReplyWanted = UINT64_MAX;

}  // namespace

Actor ConsensusLcore::actor_of(const ProgramRequest& request) const {
  const ProgramName& from = request.from;
  const auto user = users_.find(Program::on(from.node, from.owner, from.generation).place);
  const bool is_known = user != users_.end() && user->second.generation == from.generation;
  return {scope_in(request.header.flags), is_known ? user->second.name : std::string_view()};
}

void ConsensusLcore::submit_for_owner(const ProgramRequest& request, Share share, Nanos now) {
  machine::Request asked;
  if (scope_in(request.header.flags) == Scope::kUnchecked ||
      machine::decode(request.body, machine::kLevelKnown, asked) != machine::Status::kOk ||
      !has_owner(asked)) {
    return submit_allowed(request, share, now);
  }
  const Actor actor = actor_of(request);
  const bool is_grant = asked.kind == Kind::kGrantLease;
  if (is_grant ? actor.user.empty()
               : check_owner(replica_->machine().state(), actor, asked) == Ownership::kAllowed) {
    return submit_allowed(request, share, now);
  }
  if (held_.size() >= kHeldRequestsMax || held_bytes_ > config_.memory.held_request_bytes()) {
    return answer_plainly(request, RegistryOutcome::kBusy);
  }
  HeldRequest& held = held_[++last_held_];
  held = {.step = is_grant ? HeldRequest::Step::kGranting : HeldRequest::Step::kReading,
          .from = request.from,
          .header = request.header,
          .body = {request.body.begin(), request.body.end()},
          .share = share,
          .user = std::string(actor.user),
          .deadline = now + milliseconds(std::int64_t{request.header.patience_ms})};
  held_bytes_ += held.body.size();
  ProgramRequest own = request;
  own.from.held = last_held_;
  if (is_grant) return submit_allowed(own, share, now);
  submit_own(own.from, {.kind = Kind::kGet, .key = bytes_in(owner_key_of(asked))}, share,
             held.deadline);
}

void ConsensusLcore::submit_own(const ProgramName& from, const machine::Request& request,
                                Share share, Nanos deadline) {
  std::vector<std::byte> body(machine::encoded_bytes(request));
  machine::encode(request, body);
  const host::RegistryRequestHeader header{
      .token = 0,
      .version = host::kRegistryVersion,
      .verb = host::RegistryVerb::kAsk,
      .consistency = static_cast<std::uint8_t>(Consistency::kLinearizable),
      .flags = 0,
      .patience_ms = milliseconds_until(deadline)};
  submit_allowed({from, header, body}, share, now_);
}

std::uint32_t ConsensusLcore::milliseconds_until(Nanos deadline) const {
  return static_cast<std::uint32_t>(std::max(deadline - now_, Nanos{}).count / 1'000'000);
}

// The replica is running, so the next step waits for resume_held().
void ConsensusLcore::on_own_reply(std::uint64_t id, std::span<const std::byte> bytes) {
  host::RegistryReplyHeader reply{};
  std::memcpy(&reply, bytes.data(), sizeof reply);
  own_replies_.push_back({id, reply.outcome, {bytes.begin() + sizeof reply, bytes.end()}});
}

std::uint32_t ConsensusLcore::resume_held() {
  if (now_ >= sweep_at_) sweep_owners();
  std::size_t count = 0;
  for (; count < own_replies_.size(); ++count) {  // a step may add replies
    const OwnReply reply = std::move(own_replies_[count]);
    const auto at = held_.find(reply.held);
    if (at == held_.end() || take_step(at->second, reply)) continue;
    held_bytes_ -= at->second.body.size();
    held_.erase(at);
  }
  own_replies_.clear();
  return static_cast<std::uint32_t>(count);
}

// Returns whether the request is still held.
bool ConsensusLcore::take_step(HeldRequest& held, const OwnReply& reply) {
  using Step = HeldRequest::Step;
  if (held.from.node == kNoNode && !is_attached(held.from)) return false;
  ProgramRequest request{held.from, held.header, held.body};
  request.header.patience_ms = milliseconds_until(held.deadline);
  ProgramName own = held.from;
  own.held = reply.held;
  machine::Request asked;
  RR_CHECK(machine::decode(held.body, machine::kLevelKnown, asked) == machine::Status::kOk);
  if (held.step == Step::kRecordingGrant) {
    answer_with(request, asked.kind, held.granted);
    return false;
  }
  if (reply.outcome != RegistryOutcome::kDone) {
    answer_plainly(request, reply.outcome);
    return false;
  }
  const machine::Answer result = machine::AnswerReader(reply.body).answer();
  if (held.step == Step::kGranting) {
    // The program chooses its session and number, so a repeated answer may name any lease.
    if (result.status != machine::Status::kOk || result.repeated) {
      answer_plainly(request, reply.outcome, reply.body);
      return false;
    }
    held.step = Step::kRecordingGrant;
    held.granted = result;
    asked.lease = machine::LeaseId{result.value};
    submit_own(own,
               {.kind = Kind::kPut,
                .key = bytes_in(owner_key_of(asked)),
                .value = bytes_in(held.user),
                .lease = asked.lease},
               Share::kServices, held.deadline);
    return true;
  }
  // A full registry leaves the follower without an owner, and does not stop it.
  const bool has_claimed =
      held.step == Step::kClaiming && result.status != machine::Status::kCompareFailed;
  const machine::State& state = replica_->machine().state();
  const Actor actor{scope_in(held.header.flags), held.user};
  const Ownership ownership = check_owner(state, actor, asked);
  if (ownership == Ownership::kUnowned && !has_claimed) {
    held.step = Step::kClaiming;
    submit_own(own, claim_of(state, actor, owner_key_of(asked)), held.share, held.deadline);
    return true;
  }
  if (ownership == Ownership::kDenied) {
    answer_with(request, asked.kind, {.status = machine::Status::kDenied});
  } else if (ownership == Ownership::kClaimed) {
    owner_sweep_.contest(owner_key_of(asked));
    answer_plainly(request, RegistryOutcome::kBusy);  // the library tries again
  } else if (ownership == Ownership::kAbsent && actor.scope != Scope::kAll) {
    // It could appear before the request is applied.
    answer_with(request, asked.kind,
                {.status = asked.kind == Kind::kRevokeLease ? machine::Status::kLeaseUnknown
                                                            : machine::Status::kNotFound,
                 .revision = state.registry.revision()});
  } else {
    submit_allowed(request, held.share, now_);
  }
  return false;
}

void ConsensusLcore::sweep_owners() {
  sweep_at_ = now_ + kSweepInterval;
  // A program that has gone gets no replies.
  std::erase_if(held_, [this](const auto& one) {
    const HeldRequest& held = one.second;
    const bool is_gone = held.from.node == kNoNode && !is_attached(held.from);
    if (is_gone) held_bytes_ -= held.body.size();
    return is_gone;
  });
  if (raft_ == nullptr || replica_->is_stopped()) return;
  for (const auto& [key, revision] : owner_sweep_.step(replica_->machine().state(), leads())) {
    submit_own({.held = kNoReplyWanted},
               {.kind = Kind::kCompareAndSwap,
                .flags = machine::kIfRevision | machine::kThenDelete,
                .key = bytes_in(key),
                .revision = revision},
               Share::kServices, sweep_at_);
  }
}

}  // namespace ringroad::consensus
