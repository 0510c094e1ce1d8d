// The replica's part in streams: requests that need the disk, and the keeper's errands.
#include <algorithm>
#include <cstring>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "consensus/replica/replica.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::consensus {

namespace {

using machine::Kind;

// A read that has met a gap is tried again after this time.
constexpr Nanos kGapPause = milliseconds(20);
// For lost entries, in one answer. So many fit into the smallest message.
constexpr std::uint64_t kStandInsMax = 56;

// A healthy worker on a nearby node claims within this time, and two writes of the log.
constexpr Nanos kClaimTime = milliseconds(25);

}  // namespace

// ---- what the machine has done ----

// The machine is another one, or has a higher level.
void Replica::on_new_streams() {
  if (!machine_->rules().has_streams) return;
  keeper_.on_index(machine_->state().streams, machine_->applied());
  const std::size_t known = streams_woken_.size();
  watches_.take_of_streams(streams_woken_);
  watches_.revocations.on_new_state(machine_->applied(), streams_woken_);
  watches_.workers.on_new_state();
  wake_from(known);
  for (const RequestSlot slot : std::exchange(awaiting_level_, {})) {
    if (const Request* const request = requests_.find(slot))
      submit_of_streams(slot, request->decoded());
  }
}

void Replica::take_stream_news() {
  const machine::StreamNews& news = machine_->state().streams.news();
  watches_.workers.on_news(news);
  if (news.changed.empty()) return;
  keeper_.on_news(news, machine_->applied());
  const std::size_t known = streams_woken_.size();
  for (const auto& one : news.changed) watches_.take_of_stream(one.name.bytes(), streams_woken_);
  for (const RequestSlot slot : std::span(streams_woken_).subspan(known))
    move_on(requests_.at(slot), machine_->applied());
  watches_.revocations.on_news(news, machine_->applied(), streams_woken_);
  wake_from(known);
}

// `watches_` has let go of these.
void Replica::wake_from(std::size_t first) {
  for (const RequestSlot slot : std::span(streams_woken_).subspan(first)) {
    requests_.at(slot).state = Request::State::kReading;
  }
}

std::uint32_t Replica::serve_streams() {
  if (backup_.id != 0) tend_backup();
  if (now_ >= burials_.next_at) read_spent_jobs();
  if (now_ >= read_gaps_at_) {
    std::ranges::copy(std::exchange(at_gaps_, {}), std::back_inserter(streams_woken_));
    read_gaps_at_ = kNever;
  }
  invite_workers();
  auto work = static_cast<std::uint32_t>(streams_woken_.size());
  for (const RequestSlot slot : streams_woken_) {
    if (requests_.find(slot) != nullptr && !answer_query(slot)) wait_for_change(slot);
  }
  streams_woken_.clear();
  if (!machine_->rules().has_streams || !can_take_ready()) return work;
  if (durable::Errand* const errand = keeper_.poll_errand(machine_->state(), now_)) {
    durable::LogJob& job = claim();
    job.must_sync = false;
    job.errand = errand;
    on_errand(last_place());
    channel_.submit();
    ++work;
  }
  return work;
}

void Replica::finish_errand() {
  if (const absl::Status status = keeper_.on_errand_done(now_); !status.ok()) {
    stop(absl::StrCat(status.message(),
                      "; fix: a disk that takes writes, then a restart of this node"));
  }
}

// ---- workers that wait ----

// The election timeout includes two round trips on a long path.
void Replica::invite_workers() {
  const Nanos grace = kClaimTime + (latest_flush_ + timeout() - config_.raft.election_timeout) * 2;
  const std::size_t known = streams_woken_.size();
  watches_.workers.poll(machine_->state(), now_, grace, streams_woken_);
  wake_from(known);
  for (const RequestSlot slot : std::span(streams_woken_).subspan(known))
    requests_.at(slot).is_invited = true;
}

std::optional<machine::Next> Replica::lacks_news_for_worker(const Request& request) const {
  if (!request.asked_to_wait ||
      (request.kind != Kind::kAwaitWork && request.kind != Kind::kAwaitRevocation)) {
    return std::nullopt;
  }
  const machine::Request asked = request.decoded();
  if (asked.kind == Kind::kAwaitRevocation) {
    if (watches_.revocations.has_news(asked)) return std::nullopt;
    return machine::Next{std::max(asked.position.value, machine_->applied().value)};
  }
  if (request.is_invited || !WaitingWorkers::takes_turns(machine_->state(), asked))
    return std::nullopt;
  return machine::Next{.skip = machine_->level().value};
}

void Replica::answer_without_news(RequestSlot slot, machine::Next next) {
  const machine::Answer result{.revision = machine_->revision()};
  reason_.resize(machine::kAnswerHeaderBytes);
  machine::AnswerWriter(reason_).finish(requests_.at(slot).kind, result, next);
  answer(slot, RegistryOutcome::kDone, result, reason_);
}

// ---- reads ----

// `index` is the machine's answer: which entries to read.
void Replica::read_stream(RequestSlot slot, const machine::AnswerReader& index) {
  const machine::Request request = requests_.at(slot).decoded();
  const bool by_time = request.time != Nanos{};
  const std::uint64_t first = index.next().number;
  const machine::Stream& stream = *machine_->state().streams.find_for(request);
  keeper_.read({.token = token_of(slot),
                .stream = stream.id,
                .home = request.revision.value == 0 || request.kind == Kind::kReadJob
                            ? stream.id
                            : machine::StreamId{request.after},
                .copies = stream.keep.copies,
                .first = first,
                .last = by_time ? stream.last : first + index.answer().count - 1,
                .since_ns = static_cast<std::uint64_t>(request.time.count),
                .is_known_lost = by_time ? !stream.lost.empty() : stream.lost_until(first) > first,
                .item_bytes = stream::mean_item_bytes(stream),
                .stream_last = stream.last});
}

void Replica::on_stream_read(const stream::Read& read) {
  if (read.purpose == stream::Read::Purpose::kBackup) return on_backup_read(read);
  if (read.purpose == stream::Read::Purpose::kBurial) return on_burial_read(read);
  const RequestSlot slot = slot_of(read);
  if (requests_.find(slot) == nullptr) return;
  query_work_ += read.count + read.items.size() / 128;  // so that many readers take turns
  if (lacks_reply_space(requests_.at(slot))) return ask_again_soon(slot);
  if (requests_.at(slot).kind == Kind::kReadLog)
    return read.is_lacking ? ask_again_soon(slot) : answer_with_log_entries(slot, read);
  if (!read.is_lacking) return answer_with_entries(slot, read);
  stream::Read lost = read;
  if (stand_in_for_lost(slot, lost)) return answer_with_entries(slot, lost);
  ask_again_soon(slot);
}

void Replica::ask_again_soon(RequestSlot slot) {
  at_gaps_.push_back(slot);
  read_gaps_at_ = std::min(read_gaps_at_, now_ + kGapPause);
}

// A reader passes a gap only when the cluster has recorded the loss. Pieces simply end there.
bool Replica::stand_in_for_lost(RequestSlot slot, stream::Read& read) {
  const machine::Stream* const stream =
      machine_->state().streams.find_for(requests_.at(slot).decoded());
  if (stream == nullptr || stream->id != read.stream) return false;
  // A search by time may end among deleted entries.
  const bool is_deleted = machine_->state().streams.tables().deleted.has(stream->id, read.first);
  if (is_deleted) return read.since_ns != 0;
  const std::uint64_t lost_until = stream->lost_until(read.first);
  if (read.since_ns == 0 && read.home == read.stream) {
    const std::uint64_t end =
        std::min({lost_until, read.gap_until, read.last + 1, read.first + kStandInsMax});
    for (machine::LogPosition at{read.first}; at.value < end; at = next(at), ++read.count) {
      machine::append_item(machine::LogItem{at, bytes_in(machine::kLostEntry)}, read.items);
    }
  }
  return lost_until > read.first;
}

void Replica::answer_with_entries(RequestSlot slot, const stream::Read& read) {
  const machine::Answer result{.more = read.first + read.count <= read.last,
                               .count = read.count,
                               .revision = machine_->revision(),
                               .value = read.stream.value};
  reason_.resize(machine::kAnswerHeaderBytes);
  const std::uint32_t missed =
      machine_->state().streams.missed_in_removed(requests_.at(slot).decoded());
  machine::AnswerWriter(reason_).finish(Kind::kReadStream, result,
                                        {read.first + read.count, missed});
  reason_.append_range(read.items);
  answer(slot, RegistryOutcome::kDone, result, reason_);
}

// Leaves out the heads that the stream's entries have.
void Replica::answer_with_log_entries(RequestSlot slot, const stream::Read& read) {
  reason_.resize(machine::kAnswerHeaderBytes + read.items.size() -
                 read.count * machine::kEntryBytesMin);
  Writer writer{std::span(reason_).subspan(machine::kAnswerHeaderBytes)};
  machine::for_each_item<machine::LogItem>(read.items, [&](machine::LogItem item) {
    item.payload = item.payload.subspan(machine::kEntryBytesMin);
    code(writer, item);
    return true;
  });
  const std::uint64_t next = read.first + read.count;
  const machine::Answer result{.more = next <= machine_->log_last().value,
                               .count = read.count,
                               .revision = machine_->revision()};
  machine::AnswerWriter(reason_).finish(Kind::kReadLog, result, {next});
  answer(slot, RegistryOutcome::kDone, result, reason_);
}

// ---- commands ----

// A job frees its disk only when it ends, so results get half of the reserve. A dead letter only
// takes its job's place. Other commands add next to nothing, and let a full cluster drain.
std::optional<stream::Keeper::FullDisk> Replica::disk_without_space_for(
    const machine::Request& command) const {
  // A service frees its disk by a snapshot, which needs its events published.
  const bool is_output = command.kind == Kind::kPublishOutput;
  const bool adds = machine::adds_entries(command.kind) || appends_to_log(command.kind) ||
                    is_output ||
                    (command.kind == Kind::kSubmit &&
                     machine::item_in<machine::ServiceEntry>(command.value).is_of_client());
  if (!adds && command.kind != Kind::kReport && command.kind != Kind::kBuryJob) return std::nullopt;
  const auto full = keeper_.full_disk(now_);
  if (!full) return full;
  const std::string_view name = text_in(command.key);
  const bool has_reserve = full->free_bytes >= stream::kReserveBytes / 2;
  const bool has_space =
      command.kind == Kind::kBuryJob || (adds && name.starts_with("d/")) ? has_disk_for_letters()
      : adds ? has_reserve && (is_output || name.starts_with(machine::kStagedPrefix))
             : has_reserve || !machine_->state().streams.stores_result(command);
  return has_space ? std::nullopt : full;
}

// Queues a command above level 1, or refuses it. One that a session has done before gets its answer
// from the state, also while a disk is full.
void Replica::submit_of_streams(RequestSlot slot, const machine::Request& request) {
  const auto full = disk_without_space_for(request);
  const machine::Session* const session = machine_->state().sessions.find(request.session);
  if (full && (session == nullptr || session->find(request.number) == nullptr)) {
    const NodeId node = full->peer == kNoNode ? config_.raft.id : full->peer;
    return refuse(slot,
                  {.status = machine::Status::kNoRoom,
                   .value = static_cast<std::uint64_t>(machine::WhenFull::kRefuse)},
                  absl::StrCat("the disk of node ", node.value, " has ", full->free_bytes >> 20,
                               " MiB free, and streams leave ", stream::kReserveBytes >> 20,
                               " to the log; fix: free some space, or let streams keep less"));
  }
  if (awaits_level()) return awaiting_level_.push_back(slot);
  if (keeps_streams()) return queue_of_streams(slot, request);
  refuse(slot, {.status = machine::Status::kUnsupported},
         request.kind == Kind::kPutWhile
             ? "the Byzantine mode has no write that depends on a term; fix: store the term's "
               "number in the value, and write with a compare and swap"
             : "the Byzantine mode keeps no streams; fix: a cluster with /consensus/mode \"raft\"");
}

// A member that is behind may not know all members. Under load each is a little behind.
void Replica::record_loss(const machine::Request& loss) {
  const bool is_current = vitals_.behind_for(now_) < timeout();
  if (!awaits_level() && may_propose() && is_current) propose_own(loss);
}

void Replica::refuse(RequestSlot slot, machine::Answer result, const std::string& reason) {
  result.revision = machine_->revision();
  answer(slot, RegistryOutcome::kDone, result,
         with_reason(requests_.at(slot).kind, result, reason));
}

// The reason follows the answer as a text. Valid until the next answer.
std::span<const std::byte> Replica::with_reason(Kind kind, const machine::Answer& result,
                                                const std::string& reason) {
  reason_.resize(machine::kAnswerHeaderBytes + reason.size());
  machine::AnswerWriter(reason_).finish(kind, result);
  std::memcpy(reason_.data() + machine::kAnswerHeaderBytes, reason.data(), reason.size());
  return reason_;
}

}  // namespace ringroad::consensus
