// The replica's part in streams: requests that need the disk, and the keeper's errands.
#include <algorithm>
#include <cstring>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "consensus/replica/replica.h"

namespace ringroad::consensus {

namespace {

using machine::Kind;

// A read that has met a gap is tried again after this time.
constexpr Nanos kGapPause = milliseconds(20);

// A job ends only when its dead letter, or the pieces of its result, are kept. Until then it keeps
// the disk of all jobs behind it. So these get half of the reserve.
bool may_use_reserve(const machine::Request& request, const stream::Keeper::FullDisk& full) {
  const std::string_view name = text_in(request.key);
  return full.free_bytes >= stream::kReserveBytes / 2 &&
         (name.starts_with("d/") || name.starts_with(machine::kStagedPrefix));
}

}  // namespace

// ---- what the machine has done ----

// The machine is another one, or has just come to know streams.
void Replica::on_new_streams() {
  if (machine_->level() < machine::kLevelStreams) return;
  keeper_.on_index(machine_->state().streams, machine_->applied());
  const std::size_t known = streams_woken_.size();
  watches_.take_of_streams(streams_woken_);
  wake_from(known);
  std::ranges::copy(std::exchange(to_raise_, {}), std::back_inserter(to_propose_));
}

void Replica::take_stream_news() {
  const machine::StreamNews& news = machine_->state().streams.news();
  if (news.changed.empty()) return;
  keeper_.on_news(news);
  const std::size_t known = streams_woken_.size();
  for (const auto& one : news.changed) watches_.take_of_stream(one.name.bytes(), streams_woken_);
  wake_from(known);
}

// `watches_` has let go of these.
void Replica::wake_from(std::size_t first) {
  for (const RequestSlot slot : std::span(streams_woken_).subspan(first)) {
    requests_.at(slot).state = Request::State::kReading;
  }
}

std::uint32_t Replica::serve_streams() {
  if (machine_->level() < machine::kLevelStreams) return 0;
  if (now_ >= read_gaps_at_) {
    std::ranges::copy(std::exchange(at_gaps_, {}), std::back_inserter(streams_woken_));
    read_gaps_at_ = kNever;
  }
  auto work = static_cast<std::uint32_t>(streams_woken_.size());
  for (const RequestSlot slot : streams_woken_) {
    if (requests_.find(slot) != nullptr && !answer_query(slot)) wait_for_change(slot);
  }
  streams_woken_.clear();
  if (!can_take_ready()) return work;
  if (durable::Errand* const errand =
          keeper_.poll_errand(machine_->state().streams, machine_->applied(), now_)) {
    durable::LogJob& job = claim();
    job.must_sync = false;
    job.errand = errand;
    channel_.submit();
    ++work;
  }
  return work;
}

void Replica::finish_errand() {
  if (const absl::Status status = keeper_.on_errand_done(now_); !status.ok()) {
    stop(absl::StrCat(status.message(),
                      "; mend: a disk that takes writes, then a restart of this node"));
  }
}

// ---- reads ----

// `index` is the machine's answer: which entries to read.
void Replica::read_stream(RequestSlot slot, const machine::AnswerReader& index) {
  const machine::Request request = requests_.at(slot).decoded();
  const bool by_time = request.time != Nanos{};
  const std::uint64_t first = index.next().number;
  const machine::Stream& stream = *machine_->state().streams.find_for(request);
  keeper_.read({.token = std::uint64_t{slot.generation} << 32 | slot.index,
                .stream = stream.id,
                .home = request.revision.value == 0 ? stream.id : machine::StreamId{request.after},
                .copies = stream.keep.copies,
                .first = first,
                .last = by_time ? stream.last : first + index.answer().count - 1,
                .since_ns = static_cast<std::uint64_t>(request.time.count)});
}

void Replica::on_stream_read(const stream::Read& read) {
  const RequestSlot slot{static_cast<std::uint32_t>(read.token),
                         static_cast<std::uint32_t>(read.token >> 32)};
  if (requests_.find(slot) == nullptr) return;
  if (read.is_lacking) {
    at_gaps_.push_back(slot);
    read_gaps_at_ = std::min(read_gaps_at_, now_ + kGapPause);
    return;
  }
  const machine::Answer result{.more = read.first + read.count <= read.last,
                               .count = read.count,
                               .revision = machine_->revision(),
                               .value = read.stream.value};
  reason_.resize(machine::kAnswerHeaderBytes);
  machine::AnswerWriter(reason_).finish(Kind::kReadStream, result, {read.first + read.count});
  reason_.insert(reason_.end(), read.items.begin(), read.items.end());
  answer(slot, RegistryOutcome::kDone, result, reason_);
}

// ---- commands ----

// Queues a command of level 2, or refuses it. One that a session has done before gets its answer
// from the state, also while a disk is full.
void Replica::submit_of_streams(RequestSlot slot, const machine::Request& request) {
  const auto full = request.kind == Kind::kPublish ? keeper_.full_disk(now_) : std::nullopt;
  const machine::Session* const session = machine_->state().sessions.find(request.session);
  if (full && !may_use_reserve(request, *full) &&
      (session == nullptr || session->find(request.number) == nullptr)) {
    const NodeId node = full->peer == kNoNode ? config_.raft.id : full->peer;
    return refuse(slot,
                  {.status = machine::Status::kNoRoom,
                   .value = static_cast<std::uint64_t>(machine::WhenFull::kRefuse)},
                  absl::StrCat("the disk of node ", node.value, " has ", full->free_bytes >> 20,
                               " MiB free, and streams leave ", stream::kReserveBytes >> 20,
                               " to the log; mend: make room, or let streams keep less"));
  }
  if (machine_->level() >= machine::kLevelStreams) return to_propose_.push_back(slot);
  if (may_raise_level()) return to_raise_.push_back(slot);
  refuse(slot, {.status = machine::Status::kUnsupported},
         "the Byzantine mode keeps no streams; mend: a cluster with /consensus/mode \"raft\"");
}

// The reason follows the answer as a text.
void Replica::refuse(RequestSlot slot, machine::Answer result, const std::string& reason) {
  result.revision = machine_->revision();
  reason_.resize(machine::kAnswerHeaderBytes + reason.size());
  machine::AnswerWriter(reason_).finish(requests_.at(slot).kind, result);
  std::memcpy(reason_.data() + machine::kAnswerHeaderBytes, reason.data(), reason.size());
  answer(slot, RegistryOutcome::kDone, result, reason_);
}

}  // namespace ringroad::consensus
