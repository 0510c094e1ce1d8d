// A backup of a running member, page by page: the replicated state at one index, and then the
// entries that its streams had at that index. Meanwhile no member removes a file
// (Keeper::hold_files()).
//
// A `back up` request without an id begins one, and gets the id as its answer's `value`. The state
// is taken with page 1, when the peers hold their files. In the answer with a page:
//
//   value      the stream whose entries follow, as in `read stream`; 0: bytes of a snapshot follow
//   count      entries that were left out, since they are lost
//   next       about how many bytes all pages have
//   more       it is not the last one
//
// Entries are read ahead of the client, so that those on other members arrive at the path's rate.
//
// Pure; the replica's thread's.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "consensus/machine/snapshot.h"
#include "consensus/stream/read_ahead.h"

namespace ringroad::stream {

class BackupSource {
 public:
  enum class Page : std::uint8_t {
    kMade,
    kAwaitsRead,
    kLacking,  // entries are lacking that are not known to be lost; see lacking_stream()
  };

  // Invariant: no snapshot of the state is being written. The state outlives this.
  BackupSource(machine::State& state, std::size_t page_bytes, std::size_t items_bytes_max,
               std::uint64_t ahead_bytes_max);
  ~BackupSource();
  BackupSource(const BackupSource&) = delete;
  BackupSource& operator=(const BackupSource&) = delete;

  // Makes the next page, if it can. `now` is the present index of streams.
  [[nodiscard]] Page make_page(const machine::Streams& now);
  machine::StreamId lacking_stream() const { return ahead_.front().range->home; }
  // The caller gives the result to on_read().
  std::optional<Read> next_read();
  void on_read(const Read& read) { ahead_.on_read(read); }
  std::uint64_t pages() const { return pages_; }
  machine::Bytes page() const { return page_; }  // the latest
  bool is_done() const {
    return !uses_state() && state_pages_.empty() && parts_.empty() && streams_.empty();
  }

  // The member can make no snapshot of its own meanwhile.
  bool uses_state() const { return writer_ != nullptr; }
  // Puts a further page of the state aside, so that this ends without waiting for the client.
  // False: `ahead_bytes_max` are aside already.
  bool copy_state();

 private:
  // Consecutive entries of a stream.
  struct Part {
    machine::Blob name;
    machine::StreamId id;
    std::uint8_t copies = 0;
    std::uint64_t first = 0, last = 0;
    std::uint64_t item_bytes = 0;
    machine::LostRanges lost;
  };

  void list_streams(std::uint64_t rows_max);
  void end_listing();
  bool cut_part();
  std::uint64_t count_lost(const Read& read, const machine::Streams& now) const;
  void set_page(machine::StreamId stream, machine::Bytes bytes, std::uint32_t lost);

  const std::size_t page_bytes_;
  const std::uint64_t ahead_bytes_max_;
  machine::Streams* listed_;  // null once the next two are complete
  std::deque<Part> streams_;  // what is not in `parts_` yet, including deleted entries
  std::deque<std::pair<machine::EntryKey, std::uint64_t>> deleted_;  // as machine::DeletedRanges
  std::unique_ptr<machine::SnapshotWriter> writer_;
  std::deque<std::vector<std::byte>> state_pages_;
  std::deque<Part> parts_;
  ReadAhead ahead_;  // has the first `parts_ahead_` of them
  std::size_t parts_ahead_ = 0, parts_done_ = 0;
  bool has_retried_ = false;  // the read for the next page
  std::uint64_t bytes_expected_ = 0, pages_ = 0;
  std::vector<std::byte> page_;
};

}  // namespace ringroad::stream
