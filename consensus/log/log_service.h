// The writing end of a node's channel: does the jobs in order, all that wait with one flush.
//
// If the disk has no room, a snapshot of the node's own is given up. Other jobs are tried again
// until they succeed. Meanwhile the channel reports wants_room(), so that a leader can step down.
// After a failed write or flush, that job and all later ones end with kFailed. So it is after an
// entry that is too large, since the next one would leave a gap.
//
// It has no thread and no clock. The writer thread (writer_thread.h) and the simulator call it.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "consensus/log/log_channel.h"
#include "consensus/log/snapshot_store.h"

namespace ringroad::raft::durable {

class LogService {
 public:
  // All three outlive it.
  LogService(LogWriter& log, FileSystem& files, LogChannel& channel)
      : log_(&log), files_(&files), channel_(&channel) {}

  // All that was submitted, with one flush. False when there was nothing, or no room for it.
  bool serve();
  // How often that took a flush.
  std::uint64_t flushes() const { return flushes_; }
  // Makes segments ahead of need and takes back old ones, a bounded piece at a time. Returns
  // whether there is more.
  bool prepare();
  // For idle moments: writes a mark that all is durable, and makes segments ahead.
  bool tidy_up();
  // Reports lost files on the channel. The log continues without them: the member's memory may hold
  // the last copy of the data, and a backup needs a running consensus.
  void check_files();

  LogChannel& channel() const { return *channel_; }

 private:
  // A snapshot that is read to be sent, and the chunk of it that is at hand.
  struct Sending {
    std::unique_ptr<SnapshotReader> reader;
    std::uint64_t chunk_number = 0;
    std::span<const std::byte> chunk;
    bool was_read = true;  // since this node's last snapshot

    bool hold(std::uint64_t number);
  };

  Outcome take(LogJob& job);
  Outcome write_pieces(LogJob& job);
  bool make_room(const LogJob& job);
  Outcome give_up(LogJob& job);
  void abandon_snapshot();
  void read(LogJob::Reading& reading);
  Sending* open(EntryId id);
  void close_unused();
  void stop(std::string why);

  LogWriter* log_;
  FileSystem* files_;
  LogChannel* channel_;
  std::unique_ptr<SnapshotWriter> snapshot_;
  bool may_give_up_ = false;     // it is the node's own
  std::size_t pieces_done_ = 0;  // of the job at hand
  bool has_failed_ = false;
  std::uint64_t flushes_ = 0;
  // Snapshots that peers receive, the one that was read last in front.
  std::vector<Sending> sending_;
};

}  // namespace ringroad::raft::durable
