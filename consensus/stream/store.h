// The payloads of a node's streams, in files beside its log. Each file holds entries of one stream
// in a row, and is named stream-ID-POSITION after the first, both in 16 hexadecimal digits.
//
//   an entry, little-endian:   CRC32C 4, size 4, payload
//
// The CRC covers the stream's id 8, the position 8, the size 4 and the payload. A file ends before
// its first entry that is not intact. So a torn tail and damage both leave a gap, which the keeper
// fills from the log or from peers. Only the life that made a file appends to it.
//
// Nothing is flushed before a snapshot asks for it: until then the log has the entries. What finds
// no room stays in memory, can be read there, and is written later.
//
// Its memory is a kilobyte for each file of kFileBytes. Owned by the thread that writes the log.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "consensus/log/file_system.h"
#include "consensus/machine/stream_items.h"

namespace ringroad::stream {

using machine::Bytes;
using machine::StreamId;
using raft::durable::FileSystem;

class Store {
 public:
  static constexpr std::uint32_t kFileBytes = 4 << 20;

  // Only lists the folder. `files` outlives this.
  explicit Store(FileSystem& files);

  // Does nothing if it has that entry.
  void append(StreamId stream, std::uint64_t position, Bytes payload);
  // Writes what was appended. False: some of it found no room.
  bool write();
  // Removes the files that hold nothing from `first` on.
  void drop(StreamId stream, std::uint64_t first);
  // Removes the streams up to `last` that are not among `kept`, which ascends.
  void drop_others(const std::vector<StreamId>& kept, StreamId last);

  // Appends entries from `first` to `last` to `items`, as machine::LogItem. It stops at a gap, and
  // before `bytes_max` unless that is the first. Returns how many.
  std::uint32_t read(StreamId stream, std::uint64_t first, std::uint64_t last,
                     std::size_t bytes_max, std::vector<std::byte>& items);
  // The position behind the entries that one file has from `position` on. So `position` itself
  // means that the entry is lacking.
  std::uint64_t held_until(StreamId stream, std::uint64_t position);
  // The first position of [first, last] whose time is not before `time_ns`, if the times ascend.
  // One behind `last` if there is none, or a lacking one that it would have to look at.
  std::uint64_t first_since(StreamId stream, std::uint64_t first, std::uint64_t last,
                            std::uint64_t time_ns);

  // All that is appended now becomes durable by calls of flush_some(), after write() has succeeded.
  void begin_flush();
  // True when it is. Each call takes a few flushes, since the log waits meanwhile.
  bool flush_some();

  // Files that it has read whole, to learn what they hold.
  std::uint64_t files_scanned() const { return files_scanned_; }
  // The first error but want of room or a failed read. After it, nothing may be called durable.
  const absl::Status& failure() const { return failure_; }

 private:
  using Key = std::pair<StreamId, std::uint64_t>;  // with the first position
  struct Segment {
    struct Landmark {
      std::uint32_t entry, offset;
    };
    bool is_scanned = false;
    bool is_doubtful = false;  // a read failed, so it may hold more
    bool grows = false;
    std::uint32_t entries = 0;
    std::uint32_t bytes = 0;           // of those, with `unwritten`
    std::vector<Landmark> landmarks;   // one in kLandmarkBytes
    Landmark read_until{0, 0};         // where the next read will probably begin
    std::vector<std::byte> unwritten;  // the last ones

    void count(std::size_t entry_bytes);
  };
  using Place = absl::btree_map<Key, Segment>::iterator;

  // The last file of the stream that begins at or before `position`, scanned; else the map's end.
  Place place_of(StreamId stream, std::uint64_t position);
  void scan(Place place);
  // Into `buffer_`. Returns those of the bytes that can be read.
  Bytes load(Place place, std::uint32_t offset, std::size_t bytes);
  // Null: it cannot be opened, and `why` says so.
  raft::durable::File* open(const Key& key, bool is_new, absl::Status& why);
  Place remove(Place place);
  void fail(const absl::Status& status) { failure_.Update(status); }

  FileSystem& files_;
  absl::btree_map<Key, Segment> segments_;
  absl::btree_set<Key> to_write_, unflushed_, to_flush_;
  // The one used last is the first.
  std::list<std::pair<Key, std::unique_ptr<raft::durable::File>>> open_;
  std::vector<std::byte> buffer_;
  std::vector<std::byte> spare_;  // empty, for the next file with unwritten entries
  bool has_load_failed_ = false;  // the latest one
  std::uint64_t files_scanned_ = 0;
  absl::Status failure_;
};

}  // namespace ringroad::stream
