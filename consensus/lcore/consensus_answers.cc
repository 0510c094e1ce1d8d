// The part of ConsensusLcore that answers programs about consensus itself: its status, changes of
// members and leadership, and the log's entries in words.
#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "consensus/core/conf_change.h"
#include "consensus/lcore/consensus_lcore.h"
#include "consensus/replica/needed_right.h"
#include "consensus/replica/request_table.h"

namespace ringroad::consensus {

namespace {

std::string text_of(machine::Bytes bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

// "put color, 4 bytes"
std::string describe(const machine::Request& request) {
  const std::string key = text_of(request.key);
  const std::string value = absl::StrCat(", ", request.value.size(), " bytes");
  switch (request.kind) {
    case machine::Kind::kPut:
      return absl::StrCat("put ", key, value);
    case machine::Kind::kDelete:
      return absl::StrCat("delete ", key,
                          request.has(machine::kOfRange) ? " and what follows" : "");
    case machine::Kind::kCompareAndSwap:
      return absl::StrCat("compare and swap ", key, value);
    case machine::Kind::kGrantLease:
      return absl::StrCat("grant a lease, ", request.time.count / 1'000'000, " ms");
    case machine::Kind::kKeepLease:
      return absl::StrCat("keep lease ", request.lease.value);
    case machine::Kind::kKeepLeases:
      return absl::StrCat("keep leases", value);
    case machine::Kind::kRevokeLease:
      return absl::StrCat("revoke lease ", request.lease.value);
    case machine::Kind::kOpenSession:
      return "open a session";
    case machine::Kind::kKeepSession:
      return absl::StrCat("keep session ", request.session.value);
    case machine::Kind::kCloseSession:
      return absl::StrCat("close session ", request.session.value);
    case machine::Kind::kAppend:
      return absl::StrCat("append", value);
    case machine::Kind::kPutBatch:
      return absl::StrCat("put several keys", value);
    case machine::Kind::kAppendBatch:
      return absl::StrCat("append several entries", value);
    case machine::Kind::kSubmit:
      return absl::StrCat("submit to ", key, value);
    case machine::Kind::kReportReplica:
      return absl::StrCat("a replica's report for ", key);
    case machine::Kind::kBeginSnapshot:
    case machine::Kind::kStoreSnapshot:
      return absl::StrCat("store a snapshot of ", key);
    case machine::Kind::kPublishOutput:
      return absl::StrCat("publish events of ", key, value);
    case machine::Kind::kDeclare:
      return absl::StrCat("declare stream ", key);
    case machine::Kind::kConfigure:
      return absl::StrCat("change settings of ", key);
    case machine::Kind::kRecordLoss:
      return absl::StrCat("record a loss in ", key);
    case machine::Kind::kNameHistory:
      return absl::StrCat("name the history ", absl::Hex(request.after, absl::kZeroPad16));
    case machine::Kind::kDescribeMember:
      return absl::StrCat("record the zone of node ", request.limit);
    case machine::Kind::kLimitState:
      return absl::StrCat("record the memory of node ", request.limit);
    case machine::Kind::kReportClock:
      return absl::StrCat("the clock of node ", request.limit);
    case machine::Kind::kHoldLeases:
      return absl::StrCat("node ", request.limit,
                          request.time == Nanos{} ? " is back" : " is about to restart");
    case machine::Kind::kShortenKeyWindow:
      return absl::StrCat("shorten the duplicate window of ", key);
    case machine::Kind::kJumpRevision:
      return absl::StrCat("jump past revision ", request.revision.value);
    case machine::Kind::kTakeDigest:
      return "compare the members' states";
    case machine::Kind::kAcceptLosses:
      return absl::StrCat("accept the losses of ", key);
    case machine::Kind::kRemoveStream:
      return absl::StrCat(request.end.empty() ? "remove stream " : "remove a follower of ", key);
    case machine::Kind::kCancel:
      return absl::StrCat("cancel a job of ", key);
    case machine::Kind::kIndex:
    case machine::Kind::kBackfill:
      return absl::StrCat("change the index of ", key);
    case machine::Kind::kDeclareGroup:
      return absl::StrCat("declare a group of ", key);
    case machine::Kind::kDeliver:
      return absl::StrCat("deliver entries of ", key);
    case machine::Kind::kAcknowledge:
      return absl::StrCat("acknowledge entries of ", key);
    case machine::Kind::kErase:
    case machine::Kind::kPurge:
      return absl::StrCat("purge ", key);
    case machine::Kind::kPublish:
    case machine::Kind::kPost:
      return absl::StrCat("publish in ", key, value);
    case machine::Kind::kTake:
    case machine::Kind::kClaim:
      return absl::StrCat("take jobs of ", key);
    case machine::Kind::kSettle:
    case machine::Kind::kReport:
      return absl::StrCat("settle jobs of ", key);
    case machine::Kind::kSetQueue:
      return absl::StrCat("change the rules of ", key);
    case machine::Kind::kBury:
    case machine::Kind::kBuryJob:
      return absl::StrCat("bury a job of ", key);
    case machine::Kind::kDeleteLetter:
      return absl::StrCat("delete an entry of ", key);
    case machine::Kind::kSeek:
      return absl::StrCat("move a follower of ", key);
    case machine::Kind::kPutWhile:
      return absl::StrCat("put ", key, " as a leader", value);
    case machine::Kind::kAdvanceClock:
      return "the leader's clock";
    case machine::Kind::kRaiseLevel:
      return absl::StrCat("raise the level to ", request.level.value);
    default:
      return "a question";
  }
}

std::string describe(const raft::Entry& entry) {
  if (entry.is_conf_change()) {
    const auto change = raft::decode_conf_change(entry.payload());
    if (!change) return "a change of members that cannot be read";
    if (change->leaves_joint()) return "ends a change of members";
    std::string text;
    for (const raft::ConfChangeSingle& single : change->changes()) {
      const char* verb = single.type == raft::ConfChangeType::kAddNode      ? "make a voter of"
                         : single.type == raft::ConfChangeType::kRemoveNode ? "remove"
                         : single.type == raft::ConfChangeType::kAddLearner ? "let follow"
                                                                            : "update";
      absl::StrAppend(&text, text.empty() ? "" : ", ", verb, " node ", single.node.value);
    }
    return text;
  }
  if (entry.size_bytes == 0) return "a leader's first";
  if (entry.size_bytes < kEnvelopeBytes) return "cannot be read";
  if (entry.size_bytes == kEnvelopeBytes) return "check that writes commit";
  machine::Request request;
  const machine::Status status =
      machine::decode(entry.payload().subspan(kEnvelopeBytes), machine::kLevelKnown, request);
  return status == machine::Status::kOk ? describe(request) : "cannot be read";
}

host::LogRow row_of(const raft::Entry& entry) {
  host::LogRow row{};
  row.index = entry.index.value;
  row.term = entry.term.value;
  row.size_bytes = entry.size_bytes;
  row.kind = entry.is_conf_change()  ? host::LogEntryKind::kMembers
             : entry.size_bytes == 0 ? host::LogEntryKind::kEmpty
                                     : host::LogEntryKind::kRequest;
  if (row.kind == host::LogEntryKind::kRequest) {
    if (const auto envelope = read_envelope(entry.payload())) row.node = envelope->node.value;
  }
  const std::string what = describe(entry);
  std::memcpy(row.what, what.data(), std::min(what.size(), sizeof row.what - 1));
  return row;
}

}  // namespace

// Of a change that is not one of the members.
RegistryOutcome ConsensusLcore::outcome_of(const host::MembershipRequest& asked) {
  const NodeId node{asked.node};
  if (!raft::is_node(node)) return RegistryOutcome::kMalformed;
  if (replica_->is_stopped()) return RegistryOutcome::kStopped;
  switch (asked.verb) {
    case host::MembershipVerb::kDrain:
    case host::MembershipVerb::kUndrain:
      if (node != config_.replica.raft.id) return RegistryOutcome::kMalformed;
      replica_->drain(asked.verb == host::MembershipVerb::kDrain);
      return RegistryOutcome::kDone;
    case host::MembershipVerb::kTransfer:
      if (raft_ == nullptr) return RegistryOutcome::kOtherMode;
      // Raft would drop the transfer without an answer.
      if (!raft_->raft().tracker().configuration().all_voters().contains(node)) {
        return RegistryOutcome::kNotVoter;
      }
      if (raft_->leader() == kNoNode) return RegistryOutcome::kNoLeader;
      raft_->transfer_leader(node);
      return RegistryOutcome::kDone;
    default:
      return RegistryOutcome::kMalformed;
  }
}

void ConsensusLcore::drain() {
  replica_->drain(true);
  replica_->leave();
}

bool ConsensusLcore::announce_restart() {
  if (raft_ == nullptr) return true;
  raft_->announce_restart();
  return !raft_->is_announcing_restart();
}

bool ConsensusLcore::leads_others() const {
  if (!leads() || replica_->is_stopped()) return false;
  return raft_ != nullptr ? raft_->raft().tracker().configuration().all_voters().count() > 1
                          : byzantine_->core().members().voters.count() > 1;
}

void ConsensusLcore::show_evidence(const ProgramRequest& request) {
  if (byzantine_ == nullptr) {
    const bool is_of_mode = config_.mode == ConsensusMode::kByzantine;
    return answer_plainly(request,
                          is_of_mode ? RegistryOutcome::kStopped : RegistryOutcome::kOtherMode);
  }
  const auto answer_with = [&](std::span<const std::byte> body) {
    const auto reply =
        reply_header(request.header.token, request.header.verb, RegistryOutcome::kDone);
    const std::span<std::byte> out = begin_answer(request.from, sizeof reply + body.size());
    if (out.empty()) return;
    std::memcpy(out.data(), &reply, sizeof reply);
    std::ranges::copy(body, out.begin() + sizeof reply);
    finish_answer(request.from, sizeof reply + body.size());
  };
  if (request.body.empty()) {                // question_for_founding()
    constexpr std::size_t kBytesMax = 4000;  // fits the least message, and has room for 27 voters
    const std::string text = byzantine_->current_founding();
    return answer_with(
        std::as_bytes(std::span(text)).first(text.size() <= kBytesMax ? text.size() : 0));
  }
  NodeId node;
  if (request.body.size() != sizeof node.value) {
    return answer_plainly(request, RegistryOutcome::kMalformed);
  }
  std::memcpy(&node.value, request.body.data(), sizeof node.value);
  const std::optional<host::EvidenceRow> row = byzantine_->evidence(node);
  if (!row) return answer_plainly(request, RegistryOutcome::kDone);
  answer_with(std::as_bytes(std::span(&*row, 1)));
}

void ConsensusLcore::show_log(const ProgramRequest& request) {
  if (raft_ == nullptr) return answer_plainly(request, RegistryOutcome::kOtherMode);
  host::LogRequest asked{};
  if (request.body.size() != sizeof asked) {
    return answer_plainly(request, RegistryOutcome::kMalformed);
  }
  std::memcpy(&asked, request.body.data(), sizeof asked);
  const auto reply =
      reply_header(request.header.token, host::RegistryVerb::kLog, RegistryOutcome::kDone);
  (void)share_of(request);
  const bool is_restricted = permit_of(request) != nullptr;
  const raft::Log& log = raft_->raft().log();
  host::LogPage page{.first = log.first_index().value,
                     .last = log.last_index().value,
                     .commit = log.committed().value,
                     .applied = log.applied().value,
                     .stable = log.stable().value,
                     .rows = 0,
                     .zero = 0};
  const std::size_t bytes_max = node_.config().limits.message_bytes_max;
  const std::span<std::byte> out = begin_answer(request.from, bytes_max);
  if (out.empty()) return;
  const std::size_t room = bytes_max - sizeof reply - sizeof page;
  const std::uint64_t rows_max =
      std::min<std::uint64_t>({asked.count, host::kLogRowsMax, room / sizeof(host::LogRow)});
  const std::uint64_t from = std::max(asked.from, page.first);
  if (from <= page.last && rows_max > 0) {
    const auto entries = log.range(Index{from}, std::min(rows_max, page.last - from + 1));
    for (const raft::Entry& entry : entries) {
      host::LogRow row = row_of(entry);
      if (is_restricted) redact(row);
      std::byte* const at = out.data() + sizeof reply + sizeof page + page.rows * sizeof row;
      std::memcpy(at, &row, sizeof row);
      ++page.rows;
    }
  }
  std::memcpy(out.data(), &reply, sizeof reply);
  std::memcpy(out.data() + sizeof reply, &page, sizeof page);
  finish_answer(request.from, sizeof reply + sizeof page + page.rows * sizeof(host::LogRow));
}

void ConsensusLcore::report(const ProgramRequest& request, Nanos now) {
  const auto reply =
      reply_header(request.header.token, host::RegistryVerb::kStatus, RegistryOutcome::kDone);
  const std::span<std::byte> out =
      begin_answer(request.from, sizeof reply + sizeof(host::ConsensusReport));
  if (out.empty()) return;
  const ConsensusCounts counts = replica_->counts();
  const machine::State& state = replica_->machine().state();
  host::ConsensusReport report{};
  report.time_ns = static_cast<std::uint64_t>(now.count);
  replica_->fill_in(report);
  report.node = config_.replica.raft.id.value;
  report.leader = counts.leader.value;
  report.wants_room = counts.wants_room ? 1 : 0;
  report.is_drained = counts.is_drained ? 1 : 0;
  report.checks_streams = replica_->has_whole_streams() ? 0 : 1;
  report.level = static_cast<std::uint8_t>(state.level.value);
  report.term = counts.term;
  report.commit = counts.commit_index;
  report.applied = counts.applied_index;
  report.first = counts.first_index;
  report.last = counts.last_index;
  report.stable = counts.stable_index;
  report.snapshot = counts.snapshot_index;
  report.elections_won = counts.elections_won;
  report.proposals = counts.proposals_sent;
  report.entries_applied = counts.entries_applied;
  report.reads = counts.reads_answered;
  report.snapshots_made = counts.snapshots_made;
  report.snapshots_installed = counts.snapshots_installed;
  report.requests_waiting = counts.requests_waiting;
  std::ranges::copy(counts.answers, std::begin(report.answers));
  report.revision = replica_->machine().revision().value;
  report.log_position = replica_->machine().log_last().value;
  report.keys = state.registry.keys().map().size();
  report.leases = state.registry.leases().size();
  report.sessions = state.sessions.map().size();
  const machine::Limits& limits = state.limits;
  report.keys_room = {report.keys, limits.keys_max};
  report.bytes_room = {state.registry.keys().bytes(), limits.registry_bytes_max};
  report.leases_room = {report.leases, limits.leases_max};
  report.sessions_room = {report.sessions, limits.sessions_max};
  report.log_bytes_room = {counts.program_log_bytes.used, counts.program_log_bytes.most};
  report.history_bytes_room = {
      state.registry.history().bytes(),
      std::min(limits.history_bytes_max,
               state.shares().bytes_of_part(machine::kEventsPart) / 5 * 4)};
  const std::string& why = replica_->why_stopped();
  std::memcpy(report.stopped, why.data(), std::min(why.size(), sizeof report.stopped - 1));
  std::memcpy(out.data(), &reply, sizeof reply);
  std::memcpy(out.data() + sizeof reply, &report, sizeof report);
  finish_answer(request.from, sizeof reply + sizeof report);
}

}  // namespace ringroad::consensus
