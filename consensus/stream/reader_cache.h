// Entries that the store has read ahead for programs that go through a stream from its files.
//
// A read from a file waits for the log's writer, so under load a reader would get one message for
// each flush, and never catch up. So when a read continues an earlier one, the next errands fetch
// what follows, and the replica answers from here.
//
// Pure; the replica's thread's.
#pragma once

#include <deque>
#include <vector>

#include "consensus/stream/remote_reads.h"

namespace ringroad::stream {

class ReaderCache {
 public:
  // Work for the store: the entries from `first` on, one message's worth in each page.
  struct Fetch {
    std::uint64_t reader = 0;
    machine::StreamId stream;
    std::uint64_t first = 0, last = 0;
    std::size_t pages_max = 0;
    std::vector<Read> pages = {};
  };

  // All readers together hold `bytes_max` at most.
  ReaderCache(std::size_t items_bytes_max, std::uint64_t bytes_max);

  // Gives the read entries, if it has as many as the answer can take.
  void serve(Read& read);
  // The store has answered this read of a program.
  void on_stored_read(const Read& read);
  void take_fetches(std::vector<Fetch>& fetches);
  void on_fetched(Fetch& fetch);
  // Forgets the readers that have not read since the previous call.
  void forget_idle();

 private:
  struct Reader {
    std::uint64_t id = 0;
    machine::StreamId stream;
    std::uint64_t next = 0;         // the position that it is expected to read
    std::uint64_t end = 0;          // behind `pages`, or else `next`
    std::uint64_t stream_last = 0;  // as of its latest read
    std::size_t pages_wanted = 0;   // doubles with each read
    bool is_idle = false;
    std::deque<Read> pages = {};
  };

  Reader* reader_of(const Read& read);
  void move_on(Reader& reader, const Read& read) const;

  const std::size_t items_bytes_max_, pages_max_;
  std::vector<Reader> readers_;
  std::uint64_t last_id_ = 0;
};

}  // namespace ringroad::stream
