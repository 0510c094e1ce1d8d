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

void Replica::read_spent_jobs() {
  const machine::Streams& streams = machine_->state().streams;
  const auto& spent = streams.tables().jobs.spent();
  burials_.next_at = now_ + kBurialInterval;
  if (spent.empty() || leader_ != config_.raft.id || is_log_nearly_full()) return;
  const auto full = keeper_.full_disk(now_);
  if (full && full->free_bytes < stream::kReserveBytes / 2) return;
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

// A job that no member has is left to the workers, which write a letter without its data.
void Replica::on_burial_read(const stream::Read& read) {
  --burials_.reads;
  const machine::Streams& streams = machine_->state().streams;
  const auto queue = streams.find(read.stream);
  if (read.is_lacking || queue == streams.map().end() || leader_ != config_.raft.id) return;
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
  const auto entry = agent::decode_entry(job.payload);
  if (!entry) return;
  const std::string_view why =
      record->error.size() > 0 ? text_in(record->error.bytes()) : "its last attempt has failed";
  const auto attempt = static_cast<std::uint16_t>(record->attempts);
  // The headers of a large job are in its pieces, so only its result can have the error.
  agent::Entry letter = *entry;
  agent::Buffer body;
  agent::append_bytes(entry->body.first(entry->pieces_bytes == 0 ? entry->headers_bytes : 0), body);
  const agent::DeadLetter marks{why, machine::is_inbox_name(text_in(queue.bytes()))};
  letter.attempt = attempt;
  letter.results = agent::marks_of(marks);
  if (entry->pieces_bytes == 0 && job.payload.size() + 2048 < machine::kValueBytesMax) {
    letter.results = encode(marks, body);
    letter.headers_bytes = static_cast<std::uint16_t>(body.size());
    agent::append_bytes(entry->body.subspan(entry->headers_bytes), body);
    letter.body = body;
  }
  const agent::Buffer payload = encode(letter);
  const agent::Buffer result =
      encode(agent::Entry{.time_ns = static_cast<std::uint64_t>(config_.wall_clock().count),
                          .id = entry->id,
                          .attempt = attempt,
                          .is_failure = true,
                          .sender = bytes_in("ringroad"),
                          .body = bytes_in(why)});
  const std::string results = agent::results_name(entry->results, text_in(entry->sender));
  agent::Buffer value;
  machine::append_item(
      machine::Burial{{job.position.value, 0, machine::Verdict::kDead, bytes_in(results), result},
                      {payload}},
      value);
  if (value.size() > machine::kValueBytesMax) return;
  (void)propose_own(
      {.kind = machine::Kind::kBury, .key = queue.bytes(), .value = value, .after = id.value});
}

}  // namespace ringroad::consensus
