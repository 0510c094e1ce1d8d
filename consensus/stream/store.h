// The payloads of a node's streams, in files beside its log (stream_file.h).
//
// Damage and torn writes leave gaps, which the keeper fills from the log or from peers. A file with
// a gap inside is replaced as a whole. Only the process that made a file appends to it.
//
// Nothing is flushed before a snapshot asks for it: until then the log has the entries. What finds
// no room stays in memory, can be read there, and is written later.
//
// Its memory is about 2 KiB for each file of kFileBytes. Owned by the thread that writes the log.
#pragma once

#include <cstdint>
#include <list>
#include <memory>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "consensus/log/file_system.h"
#include "consensus/machine/stream_tables.h"
#include "consensus/stream/stream_file.h"

namespace ringroad::stream {

using raft::durable::FileSystem;

class Store {
 public:
  static constexpr std::uint64_t kNoPosition = ~std::uint64_t{0};
  // The log waits while a file is removed, which can take a millisecond.
  static constexpr std::size_t kRemovalsAtOnce = 2;

  // Only lists the folder. `files` outlives this. With kRead, nothing may be appended or dropped.
  explicit Store(FileSystem& files, raft::durable::OpenMode mode = raft::durable::OpenMode::kWrite);

  // The entry can be read after the next write().
  void append(StreamId stream, std::uint64_t position, Bytes payload);
  // The same for `count` entries from that position on.
  void append(StreamId stream, std::uint64_t position, machine::EntryRun entries,
              std::uint64_t count);
  // Writes what was appended. False: some of it found no room.
  bool write();
  // Removes the files that hold nothing from `first` on, up to `files_max`. Returns how many.
  std::size_t drop(StreamId stream, std::uint64_t first, std::size_t files_max = SIZE_MAX);
  // These entries are deleted. compact_next() frees their space.
  void forget(StreamId stream, machine::PositionRange range);
  // compact_next() rewrites the files that have these positions, without their deleted entries and
  // those before `first`.
  void erase(StreamId stream, machine::PositionRange range, std::uint64_t first);
  // Some of those files are left, perhaps because the disk is full.
  bool has_erasures() const { return !to_erase_.empty(); }
  // Removes a few files without a needed entry, or rewrites a mostly deleted one. False: done.
  bool compact_next();
  // Removes the streams up to `last` that are not among `kept`, which ascends.
  void drop_others(const std::vector<StreamId>& kept, StreamId last);

  // Appends entries from `first` to `last` to `items`, as machine::LogItem. It stops at a gap, and
  // before `bytes_max` unless that is the first. Returns how many.
  std::uint32_t read(StreamId stream, std::uint64_t first, std::uint64_t last,
                     std::size_t bytes_max, std::vector<std::byte>& items);
  // The position behind the entries that one file has from `position` on. So `position` itself
  // means that the entry is lacking.
  std::uint64_t held_until(StreamId stream, std::uint64_t position);
  // The first position behind a lacking one that it may have; else kNoPosition.
  std::uint64_t gap_until(StreamId stream, std::uint64_t position);
  // It has the entry, or a file that cannot be opened now may have it.
  bool may_hold(StreamId stream, std::uint64_t position);
  // The first position of [first, last] whose time is not before `time_ns`, if the times ascend.
  // One behind `last` if there is none, or the beginning of a gap that may have it.
  std::uint64_t first_since(StreamId stream, std::uint64_t first, std::uint64_t last,
                            std::uint64_t time_ns);

  struct Digest {
    std::uint64_t last = 0;  // 0: it lacks the first entry
    std::uint32_t value = 0;
    std::uint64_t bytes_read = 0;
  };
  // Of the entries from `first` to `last`, or to an earlier gap or end of a file. It reads only the
  // two ends of that range. The rest counts as it was when it was written or last scanned.
  Digest digest(StreamId stream, std::uint64_t first, std::uint64_t last);

  // All that is appended now becomes durable by calls of flush_some(), after write() has succeeded.
  void begin_flush();
  // True when it is. Each call takes a few flushes, since the log waits meanwhile.
  bool flush_some();

  // Each call of scrub_next() then reads one of the present files from the disk, to find damage.
  void begin_scrub();
  void scrub_next();
  // held_until() reads each present file of the stream from the disk again. Id 0: of all streams.
  void distrust(StreamId stream);

  std::size_t files() const { return segments_.size(); }
  // Of the files that it has read whole, to learn what they hold.
  std::uint64_t bytes_scanned() const { return bytes_scanned_; }
  // How often a file had lost entries when it was read again.
  std::uint64_t damages_found() const { return damages_found_; }
  // The first error but want of room or a failed read. After it, nothing may be called durable.
  const absl::Status& failure() const { return failure_; }

 private:
  using Key = FileKey;
  struct Segment {
    struct Landmark {
      std::uint32_t entry, offset;
      std::uint32_t digest = 0;  // of the intact entries before it
    };
    struct Gap {
      std::uint32_t entry, end;
    };
    bool is_scanned = false;
    bool is_doubtful = false;  // a read failed, so it may hold more
    bool is_unread = false;    // and that failure may pass
    bool is_distrusted = false;
    bool grows = false;
    bool replaces_file = false;          // `unwritten` has all of it
    std::uint32_t entries = 0;           // up to the last intact one
    std::uint32_t bytes = 0;             // of those, with `unwritten`
    std::uint32_t digest = 0;            // of those
    std::vector<Landmark> landmarks;     // one in kLandmarkBytes, and one behind each gap
    std::vector<Gap> gaps;               // among the entries
    std::uint32_t rewritten_from = ~0U;  // an offset; see write_again()
    Landmark read_until{0, 0};           // where the next read will probably begin
    std::vector<std::byte> unwritten;    // the last ones

    void count(std::uint32_t entry, std::size_t offset, Bytes entry_bytes);
    void count_all(const Key& key, Bytes file);
    std::uint32_t intact_entries() const;
    // The first gap that ends behind the entry. The last one begins at the file's end.
    Gap gap_from(std::uint64_t entry) const;
    Landmark landmark_before(std::uint64_t entry) const;
  };
  using Place = absl::btree_map<Key, Segment>::iterator;

  // The last file of the stream that begins at or before `position`, scanned; else the map's end.
  Place place_of(StreamId stream, std::uint64_t position);
  void scan(Place place);
  void scan_from_disk(Place place);
  std::uint64_t next_file_at(StreamId stream, std::uint64_t position) const;
  bool has_payload(StreamId stream, std::uint64_t position, Bytes payload);
  bool add_to_digest(StreamId stream, machine::PositionRange range, Digest& digest);
  void write_again(Place place, std::uint64_t position);
  bool patch(Place place);
  std::uint64_t needed_entries(Place place) const;
  bool may_continue(Place place, std::uint64_t position) const;
  bool rewrite(Place place, std::uint64_t first_kept = 0);
  bool erase_next();
  absl::Status write_file(const Key& key, const Segment& segment);
  // Into `buffer_`. What cannot be read is zeros, or left out at the end.
  Bytes load(Place place, std::uint32_t offset, std::size_t bytes);
  // Null: it cannot be opened, and `why` says so.
  raft::durable::File* open(const Key& key, bool is_new, absl::Status& why);
  // Flushes first, since Linux may forget the write errors of a file that nobody has open.
  void close(const Key& key);
  void discard(const Key& key);
  Place remove(Place place);
  void fail(const absl::Status& status) { failure_.Update(status); }

  FileSystem& files_;
  const raft::durable::OpenMode mode_;
  absl::btree_map<Key, Segment> segments_;
  absl::btree_set<Key> to_write_, unflushed_, to_flush_, to_scrub_, to_compact_;
  machine::DeletedRanges deleted_;
  absl::btree_map<Key, std::uint64_t> to_erase_;  // with the stream's first position
  absl::btree_set<Key> dirty_;  // open files that this process has written and not flushed
  // Payloads for gaps inside of files, by stream and position, until write().
  absl::btree_map<Key, std::vector<std::byte>> patches_;
  // The one used last is the first.
  std::list<std::pair<Key, std::unique_ptr<raft::durable::File>>> open_;
  std::vector<std::byte> buffer_;
  std::vector<std::byte> spare_;  // empty, for the next file with unwritten entries
  bool has_load_failed_ = false, has_open_failed_ = false;  // of the latest one
  // Its failure may pass, so its zeros must not replace anything.
  bool must_load_again_ = false;
  bool may_scan_again_ = true;  // one doubtful file between two writes
  std::uint64_t bytes_scanned_ = 0, damages_found_ = 0;
  absl::Status failure_;
};

}  // namespace ringroad::stream
