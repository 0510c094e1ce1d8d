// Work that a command has begun and the readings of the clock continue, from level 6 on. Tasks are
// replicated rows, so they survive restarts and leaders, and can outlive their stream.
//
// Pure.
#pragma once

#include "consensus/machine/stream_table.h"

namespace ringroad::machine {

// Each kind says which fields of Task it uses.
enum class TaskKind : std::uint8_t {
  kDropRows,     // the pieces and job ids of entries that are gone
  kDropPending,  // of the group `number`: the rows of entries that are gone, or all if it is gone
  kAdvanceQueue,
  // The `erase` whose last position is `number`, with the filter `text`. It began at `first`, and
  // is at `position` before `end`. It keeps its `count` for the client until `time`.
  kErase,
  kRollup,  // the entries of the subject `text` before the position `number`
  // Applies the window `time`, set at the clock's `first`, to the keys of the entries before `end`.
  // It is at the key `text`.
  kShortenWindow,
  // Deletes the registry's keys that are older than the revision `end`. It is at the key `text`,
  // whose first `count` bytes are the prefix. Until then, the stream or record `name` is not
  // reused.
  kEraseKeys,
  // Lists a new bucket's keys from `text` on, appends them by revision, and then skips to `end`.
  kImport,
  kImportKey,  // no task itself: the key `text` at the revision `number`, as listed by kImport
};
inline constexpr std::size_t kTaskKinds = 9;

struct TaskId {
  TaskKind kind = {};
  std::uint64_t number = 0;
  auto operator<=>(const TaskId&) const = default;
};

struct Task {
  std::uint64_t first = 0, position = 0, end = 0, count = 0;
  Nanos time = {};
  Blob text = {}, name = {};
};

class Tasks : public StreamTable<std::pair<StreamId, TaskId>, Task> {
 public:
  static constexpr std::uint64_t kRowBytes = 192;

  bool has(StreamId stream, TaskKind kind) const {
    return map_.size() > 0 && find({stream, {kind}}) != nullptr;
  }
  // The first task from that key on.
  std::optional<Key> next_from(Key key) const;
  static Key after(const Key& key) { return {key.first, {key.second.kind, key.second.number + 1}}; }
  void remove(const Key& key);

  // Replaces one with the same key.
  void add(const Key& key, Value task);
  void erase(Map::Iterator at);
};

}  // namespace ringroad::machine
