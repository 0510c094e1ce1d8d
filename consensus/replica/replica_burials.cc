// The leader moves jobs without an attempt left to the dead letters, so that they need no worker.
// The state has no payloads, so it reads each job and proposes its letter. The command has no
// effect unless the job is still spent, so it may be lost or repeated.
#include <algorithm>

#include "consensus/agent/formats.h"
#include "consensus/replica/replica.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::consensus {

namespace {

// Each round reads up to so many jobs, and about so many bytes.
constexpr Nanos kBurialInterval = milliseconds(100);
constexpr std::uint64_t kBurialsMax = 256, kBurialBytesMax = 256 << 10;
// A read may never end, if the job's only copy is away.
constexpr std::uint32_t kBurialReadsMax = 1024;

// Or each round would put the jobs' data into the log in vain.
bool may_bury(const machine::Streams& streams, const machine::Blob& queue) {
  if (queue.size() <= 2) return false;
  const machine::Stream* const letters =
      streams.find(bytes_in(std::string("d").append(text_in(queue.bytes()).substr(1))));
  return letters == nullptr ||
         letters->when_full(streams.rules()) == machine::WhenFull::kDropOldest ||
         letters->spans.empty() ||
         letters->bytes + stream::mean_item_bytes(*streams.find(queue.bytes())) <=
             letters->keep.bytes_max;
}

}  // namespace

bool Replica::has_disk_for_letters() const {
  const auto full = keeper_.full_disk(now_);
  return !full || full->free_bytes >= stream::kReserveBytes / 8;
}

void Replica::read_spent_jobs() {
  const machine::Streams& streams = machine_->state().streams;
  const auto& spent = streams.tables().jobs.spent();
  burials_.next_at = now_ + kBurialInterval;
  if (spent.empty() || leader_ != config_.raft.id || is_log_nearly_full() ||
      !has_disk_for_letters()) {
    return;
  }
  auto at = spent.lower_bound(burials_.next);
  if (at == spent.end()) at = spent.begin();
  for (std::uint64_t jobs = 0, bytes = 0;
       at != spent.end() && jobs < kBurialsMax && bytes < kBurialBytesMax &&
       burials_.reads < kBurialReadsMax;
       ++at, ++jobs) {
    const auto [id, position] = *at;
    const auto found = streams.find(id);
    if (found == streams.map().end() || !may_bury(streams, found->first)) continue;
    const machine::Stream& queue = found->second;
    bytes += stream::mean_item_bytes(queue);
    ++burials_.reads;
    keeper_.read({.stream = id,
                  .home = id,
                  .copies = queue.keep.copies,
                  .first = position,
                  .last = position,
                  .is_known_lost = queue.lost_until(position) > position,
                  .purpose = stream::Read::Purpose::kBurial,
                  .item_bytes = stream::mean_item_bytes(queue)});
  }
  burials_.next = at == spent.end() ? machine::EntryKey{} : *at;
  // The next pass over the same jobs waits until these proposals can have been committed.
  if (at == spent.end()) burials_.next_at = now_ + timeout();
}

void Replica::on_burial_read(const stream::Read& read) {
  --burials_.reads;
  const machine::Streams& streams = machine_->state().streams;
  const auto queue = streams.find(read.stream);
  if (queue == streams.map().end() || leader_ != config_.raft.id) return;
  if (read.is_lacking) {
    if (queue->second.lost_until(read.first) == read.first) return;
    return propose_burial(queue->first, read.stream,
                          {machine::LogPosition{read.first}, bytes_in(machine::kLostEntry)});
  }
  machine::for_each_item<machine::LogItem>(read.items, [&](const machine::LogItem& job) {
    propose_burial(queue->first, read.stream, job);
    return true;
  });
}

void Replica::propose_burial(const machine::Blob& queue, machine::StreamId id,
                             const machine::LogItem& job) {
  const machine::JobRecord* const record =
      machine_->state().streams.tables().jobs.find({id, job.position.value});
  if (record == nullptr || !record->is_spent) return;
  const agent::Entry signature{.time_ns = static_cast<std::uint64_t>(config_.wall_clock().count),
                               .sender = bytes_in("ringroad")};
  const std::string_view why =
      record->error.size() > 0 ? text_in(record->error.bytes()) : "its last attempt has failed";
  const bool is_lost = text_in(job.payload) == machine::kLostEntry;
  agent::Entry unreadable = signature;
  unreadable.body = is_lost ? bytes_in("the job's data is lost") : job.payload;
  const agent::DeadJob dead{
      .entry = is_lost ? unreadable : agent::decode_entry(job.payload).value_or(unreadable),
      .position = job.position.value,
      .attempt = record->attempts,
      .marks = {why, machine::is_inbox_name(text_in(queue.bytes())), is_lost}};
  agent::Buffer body;
  // The headers of a large job are in its pieces, so only its result can have the error.
  const bool has_space = job.payload.size() + 2048 < machine::kValueBytesMax;
  const agent::Buffer value = agent::burial_of(
      dead, agent::letter_of(dead, dead.entry.pieces_bytes == 0 && has_space ? &body : nullptr),
      signature);
  if (value.size() > machine::kValueBytesMax) return;
  (void)propose_own(
      {.kind = machine::Kind::kBury, .key = queue.bytes(), .value = value, .after = id.value});
}

}  // namespace ringroad::consensus
