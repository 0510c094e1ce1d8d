#include "consensus/machine/streams.h"

#include <algorithm>
#include <charconv>
#include <iterator>
#include <utility>

#include "consensus/machine/entries.h"
#include "consensus/machine/groups.h"
#include "consensus/machine/payload.h"
#include "consensus/machine/planted.h"
#include "consensus/machine/queue.h"
#include "consensus/machine/retention.h"
#include "consensus/machine/stream_names.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::machine {

namespace {

// Each entry with pieces takes one of the cluster's streams. So it counts as at least this part of
// its own stream's limit, or of a TiB.
constexpr std::uint64_t kLargeEntriesOfLimit = 16'384;
std::uint64_t counted_bytes(std::uint64_t pieces_bytes, const Keep& keep, const Rules& rules) {
  if (rules.has_exact_limits && keep.bytes_max == kKeptBytesMax) return pieces_bytes;
  const std::uint64_t least =
      std::min(keep.bytes_max, std::uint64_t{1} << 40) / kLargeEntriesOfLimit;
  return pieces_bytes == 0 ? 0 : std::max(pieces_bytes, least);
}

// Lets the entries with pieces count as they would under the new limit.
void count_pieces_anew(const Streams::Map& map, Stream& stream, const Keep& keep,
                       const Rules& rules) {
  auto pieces = map.lower_bound(pieces_name(stream.id, stream.first));
  for (Stream::Span& span : stream.spans) {
    std::uint64_t before = 0, after = 0;
    for (const Blob end = pieces_name(stream.id, span.last + 1);
         pieces != map.end() && KeyLess{}(pieces->first, end); ++pieces) {
      before += counted_bytes(pieces->second.bytes, stream.keep, rules);
      after += counted_bytes(pieces->second.bytes, keep, rules);
    }
    before = std::min(before, span.bytes);
    span.bytes += after - before;
    stream.bytes += after - before;
  }
}

// A row that begins takes the place of the one that has rested longest. Null: an earlier request of
// the row is missing, or the row is forgotten.
Stream::Row* find_row(Stream& stream, const Request& request) {
  auto row = std::ranges::find(stream.rows, request.after, &Stream::Row::name);
  if (row == stream.rows.end()) {
    if (request.position.value != 0) return nullptr;
    *--row = {.name = request.after};
  }
  if (row->entries != request.position.value && !planted(Bug::kRowPassed)) return nullptr;
  std::rotate(stream.rows.begin(), row, row + 1);
  return &stream.rows.front();
}

// A post with terms that comes alone does not break its row, whatever becomes of it.
std::uint64_t entries_decided(const Request& request, const Answer& answer) {
  if (answer.status == Status::kOk && answer.count > 0) return answer.count;
  if (request.kind != Kind::kPost ||
      (answer.status != Status::kOk && answer.status != Status::kCompareFailed))
    return 0;
  const auto first = item_in<PostItem>(request.value);
  return first.terms && &first.payload.back() == &request.value.back() ? 1 : 0;
}

// A writer may count an entry's head in its own way, but not the rest.
PostTerms terms_of(const PostItem& item, Bytes stream, std::uint64_t pieces_bytes) {
  constexpr std::uint64_t kHeadBytes = 128;
  const auto size = [](std::uint64_t bytes) {
    return static_cast<std::uint32_t>(std::min(bytes, IndexedEntry::kBytesMax));
  };
  const std::uint64_t bytes = item.payload.size() + pieces_bytes;
  if (!item.terms) {
    const Bytes subject = PayloadBody::of(item.payload).value_or(PayloadBody{}).subject();
    return {.subject = subject.empty() ? stream.subspan(2) : subject, .size_bytes = size(bytes)};
  }
  PostTerms terms = *item.terms;
  const std::uint64_t least = bytes - std::min(bytes - 1, kHeadBytes + pieces_bytes / 64);
  terms.size_bytes = size(std::max<std::uint64_t>(terms.size_bytes, least));
  return terms;
}

bool has_valid_jobs(const Stream& stream, const Rules& rules) {
  if (stream.is_scheduled != (stream.keep.is_queue && rules.schedules_jobs) ||
      !(stream.is_scheduled ? stream.returned.empty() : stream.workers.empty())) {
    return false;
  }
  if (!stream.keep.is_queue) return stream.open_jobs() == 0 && stream.next == 1;
  const auto is_open = [&](std::uint64_t at, std::uint32_t attempt) {
    return at >= stream.first && at < (stream.is_scheduled ? stream.last + 1 : stream.next) &&
           attempt <= kAttemptsMax + 1;
  };
  for (const auto& [at, hold] : stream.held) {
    if (!is_open(at, hold.attempt) || hold.attempt == 0 || hold.lease == kNoLease) return false;
  }
  for (const auto& [at, attempt] : stream.returned) {
    if (!is_open(at, attempt) || stream.held.contains(at)) return false;
  }
  return stream.followers.empty() && stream.first <= stream.next && stream.next <= stream.last + 1;
}

}  // namespace

decltype(Stream::followers)::const_iterator Stream::slowest() const {
  return std::ranges::min_element(followers, {}, [](const auto& one) { return one.second; });
}

Blob pieces_name(StreamId owner, std::uint64_t position) {
  std::string name(kPiecesPrefix);
  for (const std::uint64_t number : {owner.value, position}) {
    for (int shift = 60; shift >= 0; shift -= 4) name += "0123456789abcdef"[number >> shift & 15];
  }
  return Blob(std::as_bytes(std::span(name)));
}

StreamId home_of(Bytes name, StreamId own) {
  const std::string_view text = text_in(name);
  if (!text.starts_with(kPiecesPrefix)) return own;
  const std::string_view digits = text.substr(kPiecesPrefix.size(), 16);
  std::from_chars(digits.data(), digits.data() + digits.size(), own.value, 16);
  return own;
}

Streams::Map::ConstIterator Streams::find(StreamId id) const {
  const auto name = names_.find(id);
  return name == names_.end() ? map_.end() : map_.find(name->second);
}

const Stream* Streams::find(Bytes name) const {
  const auto at = map_.find(name);
  return at == map_.end() ? nullptr : &at->second;
}

const Stream* Streams::find_for(const Request& read) const {
  const Stream* const stream =
      find(read.kind == Kind::kReadLog ? bytes_in(kOrderedLogStream) : read.key);
  if (stream == nullptr || read.revision.value == 0 || read.kind == Kind::kReadJob) return stream;
  if (read.after != stream->id.value) return nullptr;
  if (read.lease != kNoLease && position_of_job(*stream, read.lease.value) != read.revision.value)
    return nullptr;
  return find(pieces_name(stream->id, read.revision.value).bytes());
}

// ---- what follows from the map ----

void Streams::set_rules(const Rules& rules) {
  const Rules before = std::exchange(tables_.rules, rules);
  if (rules.bounds_work) tables_.work.set_bounded(true);
  if (rules.bounds_memory) tables_.shares.enable_reserves();
  if (before.schedules_jobs) return;
  absl::erase_if(
      due_, [&](const auto& due) { return due_of(*find(due.second.bytes()), rules) == kNever; });
  if (rules.schedules_jobs) upgrade_queues();
}

// A member also needs 2 KiB for each file of 4 MiB.
Streams::Sizes Streams::Sizes::of(const Stream& stream) {
  const std::uint64_t service_bytes =
      stream.service
          ? stream.service->clients.size() * 16 + stream.service->status.replicas.size() * 1024
          : 0;
  return {stream.followers.size(), stream.open_jobs(),
          std::bit_ceil(std::max(stream.spans.size(), kSpansMin)) * 80 +
              stream.workers.size() * 48 + (stream.lost.size() + stream.job_ids.size()) * 32 +
              (stream.bytes >> 22) * 2048 + service_bytes};
}

void Streams::count(std::int64_t sign, HolderId holder, const Sizes& sizes) {
  constexpr std::uint64_t kFollowerBytes = 32 + blob_bytes(kFollowerNameBytesMax);
  Shares& shares = tables_.shares;
  shares.add(holder, StateTable::kFollowers, times(sign, sizes.followers));
  shares.add(holder, StateTable::kConsumerBytes, times(sign, sizes.followers * kFollowerBytes));
  shares.add(holder, StateTable::kRunningJobs, times(sign, sizes.open_jobs),
             times(sign, sizes.memory_bytes));
}

// A stream counts for the program that made it, and pieces count for their entry's stream.
void Streams::count(std::int64_t sign, const Blob& name, const Stream& stream) {
  constexpr std::uint64_t kStreamBytes = 2048;  // with what a member knows of its files
  const StreamId home = home_of(name.bytes(), stream.id);
  tables_.shares.add(home == stream.id ? program_holder(stream.creator) : home.value,
                     StateTable::kStreams, sign,
                     times(sign, kStreamBytes + blob_bytes(name.size())));
  count(sign, home.value, Sizes::of(stream));
  count_subjects(sign, stream);
  tables_.work.add(3 * kRowWork + stream.followers.size() + stream.held.size() / 8);
}

// Dropping pieces invalidates the iterator.
void Streams::end_change(Map::Iterator at, std::uint64_t first_before, std::size_t deleted_before,
                         const Sizes& sizes_before) {
  Stream& stream = at->second;
  const StreamId id = stream.id;
  if (Entries entries(stream, tables_, news_, stream.used_at); stream.is_indexed()) {
    entries.update_span();
  } else if (stream.first != first_before) {
    entries.forget_dropped();
  }
  const std::uint64_t first = stream.first;
  enter(at->first, stream);
  tables_.work.add(kRowWork + stream.followers.size() / 4);
  if (const Sizes sizes = Sizes::of(stream); sizes != sizes_before) {
    const HolderId holder = home_of(at->first.bytes(), id).value;
    count(1, holder, sizes);
    count(-1, holder, sizes_before);
    if (stream.spans.size() < stream.spans.capacity() / 4) stream.spans.shrink_to_fit();
  }
  news_.changed.push_back({at->first, id, first});
  if (first != first_before && !drop_rows_before(id, first))
    tables_.tasks.add({id, {TaskKind::kDropRows}}, {});
  if (news_.deleted.size() == deleted_before || !has_pieces(id)) return;
  for (const auto& one : std::span(news_.deleted).subspan(deleted_before)) {
    drop_pieces(id, one.range.last + 1, one.range.first);
  }
}

void Streams::enter(const Blob& name, const Stream& stream) {
  if (const Nanos due = due_of(stream, rules()); due != kNever) due_.insert({due, name});
  few_copies_ += stream.keep.copies == 0 ? 0 : 1;
  buckets_ += stream.index.mirrored_subjects.size() > 0 ? 1 : 0;
  lost_entries_ += stream.lost_entries;
  unstored_jobs_ += stream.unstored_jobs;
}

void Streams::leave(const Blob& name, const Stream& stream) {
  if (const Nanos due = due_of(stream, rules()); due != kNever)
    RR_CHECK(due_.erase({due, name}) == 1);
  few_copies_ -= stream.keep.copies == 0 ? 0 : 1;
  buckets_ -= stream.index.mirrored_subjects.size() > 0 ? 1 : 0;
  lost_entries_ -= stream.lost_entries;
  unstored_jobs_ -= stream.unstored_jobs;
}

void Streams::erase(Map::Iterator at) {
  count(-1, at->first, at->second);
  leave(at->first, at->second);
  news_.changed.push_back({at->first, at->second.id, StreamNews::kAllGone});
  if (at->second.keep.is_queue) news_.revoked.push_back({at->second.id, kNoLease});
  names_.erase(at->second.id);
  if (tables_.has_rows(at->second.id)) removed_.insert(at->second.id);
  map_.erase(at);
}

// ---- pieces ----

std::optional<std::uint64_t> Streams::bytes_staged(Bytes name) const {
  if (name.empty()) return 0;
  const Stream* const staged = find(name);
  const bool is_whole = staged != nullptr && staged->first == 1 && !staged->keep.is_queue;
  return is_whole ? std::optional(staged->bytes) : std::nullopt;
}

// For the owner's last entry.
void Streams::take_over(Bytes staged, Bytes owner) {
  const Stream* const stream = find(owner);
  const auto from = map_.find(staged);
  if (stream == nullptr || from == map_.end()) return;
  if (stream->is_indexed() && !keeps(*stream, tables_, stream->last)) return erase(from);
  Blob name = pieces_name(stream->id, stream->last);
  if (map_.find(name) != map_.end()) return;
  Stream pieces = from->second;
  pieces.keep = {.copies = stream->keep.copies, .age_max = {}};
  const bool is_lost = std::exchange(pieces.lost_entries, 0) > 0 || !pieces.lost.empty();
  leave(from->first, from->second);
  count(-1, from->first, from->second);
  count(1, name, pieces);
  names_.erase(pieces.id);
  if (tables_.has_rows(pieces.id)) removed_.insert(pieces.id);
  news_.made_or_renamed.push_back(from->first);
  map_.erase(from);
  enter(name, pieces);
  news_.changed.push_back({name, pieces.id, pieces.first});
  const auto place = map_.lower_bound(name);
  map_.insert(place, std::move(name), std::move(pieces));
  if (is_lost) count_lost_entry(map_.find(owner));
}

// Those of the entries from `from` to before `end`. Only with `from` 0 can they be more than the
// entries that the command has deleted.
bool Streams::drop_pieces(StreamId owner, std::uint64_t end, std::uint64_t from) {
  const Blob first = pieces_name(owner, from), behind = pieces_name(owner, end);
  for (auto at = map_.lower_bound(first); at != map_.end() && KeyLess{}(at->first, behind);
       at = map_.lower_bound(first)) {
    if (from == 0 && !tables_.work.allows_more()) return false;
    erase(at);
  }
  return true;
}

bool Streams::drop_rows_before(StreamId owner, std::uint64_t end) {
  return tables_.ids.erase_within(owner, {1, end - 1}, true) && drop_pieces(owner, end);
}

bool Streams::has_pieces(StreamId owner) const {
  const auto at = map_.lower_bound(pieces_name(owner, 0));
  return at != map_.end() && home_of(at->first.bytes(), {}) == owner;
}

std::uint64_t Streams::counted_pieces_bytes(const Stream& owner, std::uint64_t position) const {
  const Stream* const pieces = find(pieces_name(owner.id, position).bytes());
  return pieces == nullptr ? 0 : counted_bytes(pieces->bytes, owner.keep, rules());
}

bool Streams::load(Bytes name, Stream stream, Index applied, Nanos clock) {
  const bool is_next = map_.size() == 0 || compare_bytes(map_.last_key().bytes(), name) < 0;
  if (name.empty() || !is_next || stream.id.value == 0 || stream.id.value > applied.value ||
      stream.first == 0 || stream.last > kKeptBytesMax || stream.used_at < Nanos{} ||
      stream.used_at > clock || stream.open_jobs() > kQueueOpenJobsMax ||
      followers() + stream.followers.size() > tables_.shares.ceiling(kFollowersMax) ||
      !has_valid_spans(stream, clock) || !has_valid_jobs(stream, rules()) ||
      names_.contains(stream.id) || !has_valid_losses(stream) ||
      (stream.service && (!rules().has_services || stream.keep.is_queue || stream.index.is_on)) ||
      (!rules().has_queue_settings && stream.rules != QueueRules{})) {
    return false;
  }
  for (const Stream::Span& span : stream.spans) stream.bytes += span.bytes;
  stream.is_inbox = is_inbox_name(text_in(name));
  stream.is_dead_letters = text_in(name).starts_with("d/");
  if (stream.index.is_on) {
    if (!rules().has_entry_tables || stream.index.backfill_end > stream.last + 1) return false;
    stream.index.mirrored_subjects = Blob(bytes_in(bucket_subjects_of(text_in(name))));
  }
  const auto at = map_.insert(map_.end(), Blob(name), std::move(stream));
  if (!text_in(name).starts_with(kPiecesPrefix)) names_[at->second.id] = at->first;
  enter(at->first, at->second);
  count(1, at->first, at->second);
  return true;
}

// ---- commands ----

Answer Streams::execute(const Request& request, Index index, Nanos now, const Leases& leases) {
  if (is_of_service(request.kind)) return execute_of_service(request, index, now, leases);
  if (rules().has_services && text_in(request.key).starts_with(kServicePrefix) &&
      request.kind != Kind::kRecordLoss && request.kind != Kind::kAcceptLosses &&
      (request.kind != Kind::kRemoveStream || !request.end.empty())) {
    return {.status = Status::kBadRequest};
  }
  if (request.kind == Kind::kDeclare) return declare(request, index, now);
  if (request.kind == Kind::kIndex) return declare_index(request, index, now);
  if (request.kind == Kind::kSeek && request.has(kOfRange)) return subscribe(request);
  if (request.kind == Kind::kRemoveStream && !request.end.empty() && rules().remembers_followers)
    return unsubscribe(request, now);
  const auto at = map_.find(request.key);
  if (at == map_.end()) return {.status = Status::kNotFound};
  if (request.kind != Kind::kRemoveStream && tables_.tasks.has(at->second.id, TaskKind::kImport))
    return rejected(Rejection::kNoIndex);
  if (is_of_index(request.kind)) return execute_on_index(at, request, index, now, leases);
  switch (request.kind) {
    case Kind::kPublish:
    case Kind::kPost:
      return publish(at, request, now);
    case Kind::kTake:
    case Kind::kClaim:
      return take(at, request, now, leases);
    case Kind::kSettle:
    case Kind::kReport:
    case Kind::kCancel:
      return settle(at, request, index, now);
    case Kind::kSetQueue:
      return set_queue(at, request, now);
    case Kind::kBury:
    case Kind::kBuryJob:
      return bury(at, request, index, now);
    case Kind::kDeleteLetter:
      return delete_letter(at, request, now);
    case Kind::kPurge:
      if (at->second.id.value != request.after || at->second.keep.is_queue) {
        return {.status = Status::kNotFound};
      }
      if (at->second.is_indexed()) return {.status = Status::kBadRequest};  // that is `erase`
      return change(at, [&](Stream& topic) {
        return Answer{.value = drop_before(topic, request.position.value)};
      });
    case Kind::kSeek:
      return change(at, [&](Stream& stream) { return seek(stream, request); });
    case Kind::kShortenKeyWindow:
      if (at->second.index.creator == Creator::kAgent) return {};  // they choose their own windows
      return shorten_key_window(at->second, request.time, now);
    case Kind::kConfigure: {
      const Keep keep = with_settings(at->second.keep, keep_in(request), request.limit);
      if (at->second.index.creator == Creator::kGateway) return rejected(Rejection::kOtherCreator);
      return is_valid(keep) ? configure(at, keep, now) : Answer{.status = Status::kCompareFailed};
    }
    case Kind::kRecordLoss:
      return record_loss(at, request);
    case Kind::kAcceptLosses:
      return change(at, [](Stream& stream) {
        return Answer{.value = std::exchange(stream.lost_entries, 0)};
      });
    default:
      RR_CHECK(request.kind == Kind::kRemoveStream);
  }
  if (!request.end.empty()) return remove_follower(at, request.end, now);
  if (at->second.index.creator == Creator::kGateway) return rejected(Rejection::kOtherCreator);
  if (at->second.service) drop_staged_snapshot(request.key);
  remove(map_.find(request.key));
  return {};
}

void Streams::remove(Map::Iterator at) {
  remember_followers(at->first.bytes(), at->second);
  const StreamId id = at->second.id;
  const Blob name = at->first;
  erase(at);
  (void)results_of(name.bytes(), {}, {});
  if (!drop_pieces(id, StreamNews::kAllGone)) tables_.tasks.add({id, {TaskKind::kDropRows}}, {});
}

// Finishing a job may need a stream for its dead letter or its result. These use the memory that
// is left for the system's keys.
bool Streams::may_make(Bytes name) const {
  const Shares& shares = tables_.shares;
  constexpr std::uint64_t kFewStreams = 64;
  const std::string_view text = text_in(name);
  const bool ends_job =
      text.starts_with("d/") ? find(bytes_in(std::string("q").append(text.substr(1)))) != nullptr
      : text.starts_with(kEndedPrefix)
          ? rules().ends_jobs_once
          : text.starts_with(kStagedPrefix) &&
                shares.used_by(program_holder(program_), StateTable::kStreams) < kFewStreams;
  const std::uint64_t bytes_max =
      with_reserve(shares.limit(StateTable::kMemory)) + shares.bytes_of_part(kSystemKeysPart);
  if (ends_job && shares.used(StateTable::kMemory) < bytes_max &&
      map_.size() < shares.ceiling(kStreamsMax)) {
    return true;
  }
  return shares.admits_row(program_holder(program_), StateTable::kStreams);
}

Streams::Map::Iterator Streams::find_or_make(Bytes name, const Keep& keep, Index index,
                                             std::uint64_t first) {
  auto at = map_.lower_bound(name);
  if (at != map_.end() && same_bytes(at->first.bytes(), name)) return at;
  if (!may_make(name)) return map_.end();
  Stream made;
  made.id = StreamId{index.value};
  made.keep = keep;
  made.creator = rules().bounds_memory ? program_ : 0;
  made.first = first;
  made.last = first - 1;
  made.next = keep.is_queue ? first : 1;
  made.is_scheduled = keep.is_queue && rules().schedules_jobs;
  made.is_inbox = is_inbox_name(text_in(name));
  made.is_dead_letters = text_in(name).starts_with("d/");
  if (!enter_followers(name, made)) return map_.end();
  at = map_.insert(at, Blob(name), std::move(made));
  news_.made_or_renamed.push_back(at->first);
  names_[at->second.id] = at->first;
  enter(at->first, at->second);
  count(1, at->first, at->second);
  return at;
}

bool Streams::make(Bytes name, const Keep& keep, Index index, std::uint64_t first) {
  const auto at = find_or_make(name, keep, index, first);
  return at != map_.end();
}

Answer Streams::declare(const Request& request, Index index, Nanos now) {
  const Keep keep = keep_in(request);
  const auto at = find_or_make(request.key, keep, index);
  if (at == map_.end()) return {.status = Status::kNoRoom};
  if (at->second.keep.is_queue != keep.is_queue) return {.status = Status::kCompareFailed};
  if (at->second.index.creator == Creator::kGateway && !request.has(kIfAbsent))
    return rejected(Rejection::kOtherCreator);
  return configure(at, Keep(request.has(kIfAbsent) ? at->second.keep : keep), now);
}

Answer Streams::configure(Map::Iterator at, const Keep& keep, Nanos now) {
  if (at->second.keep.copies != keep.copies) {
    news_.has_other_copies = true;
    const Blob end = pieces_name(at->second.id, StreamNews::kAllGone);
    for (auto pieces = map_.lower_bound(pieces_name(at->second.id, 0));
         pieces != map_.end() && KeyLess{}(pieces->first, end); ++pieces) {
      // Not by change(), which is too slow for the 90,000 that there may be.
      Stream& stream = map_.change(pieces);
      few_copies_ += (keep.copies == 0 ? 0 : 1) - (stream.keep.copies == 0 ? 0 : 1);
      stream.keep.copies = keep.copies;
      wake(pieces);
    }
  }
  const Blob name = at->first;
  const Answer answer = change(at, [&](Stream& stream) {
    if (rules().has_fine_spans && stream.keep.bytes_max != keep.bytes_max) {
      count_pieces_anew(map_, stream, keep, rules());
    }
    if (stream.keep.is_queue && stream.keep.patience != keep.patience)
      news_.revoked.push_back({stream.id, kNoLease});
    stream.keep = keep;
    stream.used_at = now;
    if (stream.is_indexed()) {
      Entries(stream, tables_, news_, now).begin_sweep();
    } else if (!stream.index.is_on) {
      (void)make_room(stream, 0, rules());
    }
    return Answer{.value = stream.last};
  });
  (void)results_of(name.bytes(), {}, now);
  return answer;
}

// Lost pieces count as one entry of their owner.
Answer Streams::record_loss(Map::Iterator at, const Request& request) {
  const StreamId id = at->second.id, home = home_of(request.key, id);
  if (id.value != request.after) return {.status = Status::kNotFound};
  const bool was_whole = at->second.lost.empty();
  const Answer answer = change(at, [&](Stream& stream) {
    const std::uint64_t added =
        add_lost(*this, stream, request.position.value, request.revision.value);
    if (home == id) stream.lost_entries += added;
    return Answer{.value = added};
  });
  if (home == id || !was_whole || answer.value == 0) return answer;
  if (const auto owner = find(home); owner != map_.end()) count_lost_entry(map_.find(owner->first));
  return answer;
}

void Streams::count_lost_entry(Map::Iterator owner) {
  change(owner, [](Stream& stream) { return Answer{.value = ++stream.lost_entries}; });
}

// Takes the entries up to the first one without room.
Answer Streams::publish(Map::Iterator at, const Request& request, Nanos now) {
  const auto pieces_bytes = bytes_staged(request.end);
  if (!pieces_bytes) return {.status = Status::kCompacted};
  std::vector<std::uint64_t> resubmitted;
  const Answer result = change(at, [&](Stream& stream) -> Answer {
    Stream::Row alone;
    Stream::Row* const row = request.after == 0 ? &alone : find_row(stream, request);
    if (row == nullptr) return {.status = Status::kStale};
    if (request.revision.value != 0 && request.revision.value != stream.last + 1) {
      return {.status = Status::kCompareFailed, .value = stream.last};
    }
    const Answer answer = post(stream, request, *pieces_bytes, now, resubmitted);
    row->entries += entries_decided(request, answer);
    return answer;
  });
  if (result.status == Status::kOk && result.count > 0 && !request.end.empty())
    take_over(request.end, request.key);
  delete_letters(request.key, resubmitted, now);
  return result;
}

// The answer tells of the entries that are kept, or else why the first one is not.
Answer Streams::post(Stream& stream, const Request& request, std::uint64_t pieces_bytes, Nanos now,
                     std::vector<std::uint64_t>& resubmitted) {
  const auto no_room = [](WhenFull what) {
    return Answer{.status = Status::kNoRoom, .value = static_cast<std::uint64_t>(what)};
  };
  const bool has_ids = rules().has_entry_tables && has_job_ids(text_in(request.key));
  Answer answer{.value = stream.last + 1};
  const auto stop = [&answer](const Answer& why) {
    answer.more = true;
    if (answer.count == 0) answer = why;
    return false;
  };
  const auto is_full = [&](StateTable table) {
    return !tables_.shares.admits_row(stream.id.value, table);
  };
  const bool ends_jobs = text_in(request.key).starts_with("d/");
  // The staged stream was its writer's, and would now count for this one.
  if (pieces_bytes != 0 && rules().bounds_memory && !stream.is_indexed() && !ends_jobs &&
      is_full(StateTable::kStreams)) {
    return no_room(WhenFull::kRefuse);
  }
  Entries entries(stream, tables_, news_, now);
  tables_.work.ensure(kBatchWork);
  for_each_post(request.kind, request.value, [&](const PostItem& item) {
    if (tables_.work.is_spent()) return stop({});
    tables_.work.add(kLookupWork);
    if (item.terms && !stream.is_indexed()) return stop(rejected(Rejection::kNoIndex));
    const bool has_key = !item.key.empty(), is_delayed = item.delay != Nanos{};
    const IdempotencyKeys::Key key{stream.id, has_key ? Blob(item.key) : Blob()};
    if (const auto* const first = has_key ? tables_.keys.find(key) : nullptr) {
      return stop({.value = stream.keep.is_queue && !item.terms ? first->id : first->position});
    }
    if (is_delayed && (!stream.is_scheduled || stream.is_inbox))
      return stop({.status = Status::kBadRequest});
    if ((has_key && is_full(StateTable::kMessageIdBytes)) ||
        (is_delayed && is_full(StateTable::kDelayedJobs))) {
      return stop(no_room(WhenFull::kRefuse));
    }
    if (rules().has_exact_limits && !item.terms && !ends_jobs && !stream.keep.is_temporary &&
        item.payload.size() + pieces_bytes > stream.keep.bytes_max) {
      return stop({.status = Status::kTooLarge, .value = stream.keep.bytes_max});
    }
    std::optional<PostTerms> terms;
    if (stream.index.is_on) {
      terms = terms_of(item, request.key, pieces_bytes);
      const Answer kept = append_indexed(stream, entries, item, *terms, pieces_bytes, now);
      if (kept.status != Status::kOk)
        return stop(item.terms ? kept : no_room(stream.when_full(rules())));
    } else if (const auto bytes =
                   item.payload.size() + counted_bytes(pieces_bytes, stream.keep, rules());
               !ends_jobs && needs_more_spans(stream, bytes, now, rules()) &&
               is_full(StateTable::kMemory)) {
      return stop(no_room(WhenFull::kRefuse));
    } else if (!append(stream, item.payload, pieces_bytes, now)) {
      return stop(no_room(stream.when_full(rules())));
    }
    const std::uint64_t id = job_id_of(item.payload);
    if (has_ids && id != 0 && !index_last_job(stream, id)) stream.unindexed_until = stream.last;
    if (has_ids && stream.is_scheduled) remember_job_id(stream, id);
    if (rules().ends_jobs_once && stream.is_scheduled && id >= kJobIdsFirst &&
        text_in(item.key).starts_with(kResubmitKeys)) {
      tables_.work.add(kRowWork);
      resubmitted.push_back(id);
    }
    if (has_key) tables_.keys.add(key, {now + item.key_window, stream.last, id});
    if (is_delayed) Queue(stream, tables_, news_, now).delay_last(item.delay);
    if (terms && stream.is_indexed()) entries.apply_rules(*terms);
    ++answer.count;
    return true;
  });
  return answer;
}

bool Streams::append(Stream& stream, Bytes payload, std::uint64_t pieces_bytes, Nanos now,
                     std::uint64_t bytes_min) {
  const std::uint64_t bytes =
      std::max(bytes_min, payload.size() + counted_bytes(pieces_bytes, stream.keep, rules()));
  const std::size_t spans = stream.spans.size();
  if (!make_room(stream, bytes, rules())) return false;
  add_to_spans(stream, bytes, now, rules(), [&] {
    return stream.spans.size() < spans ||
           tables_.shares.admits(stream.id.value, StateTable::kMemory);
  });
  stream.used_at = now;
  news_.add_entry(stream.id, stream.last, payload);
  return true;
}

void Streams::append_all(Bytes name, const EntryRun& entries, Nanos now) {
  change(map_.find(name), [&](Stream& stream) {
    entries.for_each([&](Bytes payload) {
      tables_.work.add(1);
      return append(stream, payload, 0, now);
    });
    return Answer{};
  });
}

void Streams::discard_some() {
  for_each_table(tables_, [this]<typename Table>(std::uint8_t, Table& table) {
    while (table.map().size() > 0 && tables_.work.allows_more())
      table.erase(table.map().lower_bound(typename Table::Key{}));
  });
  while (map_.size() > 0 && tables_.work.allows_more()) erase(map_.lower_bound(Bytes{}));
  forget_news();
}

}  // namespace ringroad::machine
