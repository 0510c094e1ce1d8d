// The tasks (tasks.h) that change only streams, and the commands that begin them.
#include "consensus/machine/entries.h"
#include "consensus/machine/groups.h"
#include "consensus/machine/queue.h"
#include "consensus/machine/streams.h"

namespace ringroad::machine {

namespace {

// Beyond so many tasks, only its client continues an erase.
constexpr std::size_t kEraseTasksMax = 256;
constexpr Nanos kEraseCountKept = seconds(30);

}  // namespace

// The client repeats the command until it is done. The task makes that independent of round trips.
Answer Streams::erase_entries(Stream& stream, const Request& request, Nanos now) {
  Scan scan{.position = request.position.value,
            .end = std::min(request.revision.value, stream.last) + 1};
  const Tasks::Key key{stream.id,
                       {TaskKind::kErase, std::min(request.revision.value, kKeptBytesMax)}};
  const Task* const known = tables_.tasks.find(key);
  const bool continues = known != nullptr && same_bytes(known->text.bytes(), request.value) &&
                         known->first <= scan.position && scan.position <= known->position;
  const bool may_begin =
      known == nullptr && tables_.work.is_bounded() && tables_.tasks.map().size() < kEraseTasksMax;
  Task task = continues ? *known : Task{.first = scan.position, .position = scan.position};
  scan.position = task.position;
  const std::uint64_t count =
      std::exchange(task.count, 0) +
      Entries(stream, tables_, news_, now).remove_passing(request.value, scan);
  if (count > 0 && request.has(kFromFiles)) {
    const PositionRange range{request.position.value, scan.end - 1};
    IndexState& index = stream.index;
    if (index.erased_first == 0 || range.first < index.erased_first)
      index.erased_first = range.first;
    index.erased_last = std::max(index.erased_last, range.last);
    news_.erased.push_back({stream.id, range});
  }
  if (scan.is_done() && continues) tables_.tasks.remove(key);
  if (!scan.is_done() && (continues || may_begin)) {
    // Or each further entry would have to be matched with every group.
    if (may_begin && request.value.empty() && scan.position <= stream.first &&
        !stream.keep.is_queue) {
      tables_.groups.for_each(
          stream.id, [&](auto at) { Group(stream, tables_, news_, now, at).skip_to(scan.end); });
    }
    tables_.tasks.add(key, {.first = task.first,
                            .position = scan.position,
                            .end = scan.end,
                            .time = now + kEraseCountKept,
                            .text = Blob(request.value)});
  }
  return {
      .more = !scan.is_done(), .count = static_cast<std::uint32_t>(count), .value = scan.position};
}

Answer Streams::shorten_key_window(const Stream& stream, Nanos window, Nanos now) {
  Task task{.first = static_cast<std::uint64_t>(now.count), .end = stream.last + 1, .time = window};
  if (!shorten_some_keys(stream.id, task))
    tables_.tasks.add({stream.id, {TaskKind::kShortenWindow}}, std::move(task));
  return {};
}

// Only the index knows when an entry was stored. Without it, the window begins with the command.
bool Streams::shorten_some_keys(StreamId stream, Task& task) {
  IdempotencyKeys& keys = tables_.keys;
  for (auto at = keys.map().lower_bound(NameInStream{stream, task.text});
       at != keys.map().end() && at->first.first == stream;) {
    auto [key, record] = *at;
    task.text = key.second;
    if (!tables_.work.allows_more()) return false;
    tables_.work.add(kLookupWork);
    const IndexedEntry* const entry = tables_.entries.entry(stream, record.position);
    const Nanos stored_at = entry != nullptr ? std::min(entry->stored_at(), kClockMax)
                                             : Nanos{static_cast<std::int64_t>(task.first)};
    const Nanos expires_at = stored_at + task.time + kClockStep * 2;
    if (record.position >= task.end || record.expires_at <= expires_at) {
      ++at;
      continue;
    }
    record.expires_at = expires_at;
    keys.erase(at);
    keys.add_unless_taken(key, record);
    at = keys.map().lower_bound(key);
  }
  return true;
}

bool Streams::continue_task(const Tasks::Key& key, Task& task, Nanos now) {
  const StreamId id = key.first;
  const TaskId what = key.second;
  const auto name = names_.find(id);
  if (name == names_.end())
    return what.kind != TaskKind::kDropRows || drop_rows_before(id, StreamNews::kAllGone);
  const auto at = map_.find(name->second);
  if (what.kind == TaskKind::kDropRows) return drop_rows_before(id, at->second.first);
  if (what.kind == TaskKind::kShortenWindow) return shorten_some_keys(id, task);
  if (what.kind == TaskKind::kErase && task.position >= task.end) return task.time <= now;
  bool is_done = true;
  change(at, [&](Stream& stream) {
    Entries entries(stream, tables_, news_, now);
    if (what.kind == TaskKind::kDropPending) {
      is_done = drop_pending(stream, tables_, news_, now, what.number);
    } else if (what.kind == TaskKind::kAdvanceQueue) {
      is_done = !stream.is_scheduled || Queue(stream, tables_, news_, now).advance_some();
    } else if (what.kind == TaskKind::kRollup && stream.is_indexed()) {
      is_done = entries.roll_up(task.text.bytes(), what.number);
    } else if (stream.is_indexed()) {
      Scan scan{.position = task.position, .end = task.end};
      task.count += entries.remove_passing(task.text.bytes(), scan);
      task.position = scan.position;
      if (!scan.is_done()) tables_.work.postpone();
      is_done = false;
    }
    return Answer{};
  });
  return is_done;
}

bool Streams::accept_row(const Tasks::Key& key, const Task& task) {
  const TaskKind kind = key.second.kind;
  const bool is_window = task.time <= kKeptTimeMax && task.first <= std::uint64_t{kClockMax.count};
  return rules().bounds_work && key.second.number != kEndOfStream && task.time >= Nanos{} &&
         (kind != TaskKind::kShortenWindow || is_window) &&
         (kind != TaskKind::kImport || (task.end <= kKeptBytesMax / 2 && key.second.number == 0));
}

}  // namespace ringroad::machine
