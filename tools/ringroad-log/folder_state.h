// The replicated state and the streams of a folder of Raft, read without a node or a write.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "consensus/log/recovery.h"
#include "consensus/machine/machine.h"
#include "consensus/stream/store.h"

namespace ringroad::log_tool {

struct StreamGap {
  machine::StreamId id;
  std::string stream;  // "topic news"
  std::uint64_t first = 0, last = 0;
  bool is_in_log = false;  // so the node's next start repairs it

  std::string text() const;
};

class FolderState {
 public:
  // Applies all intact entries of the log: the node may not have heard that the last ones were
  // acknowledged. `files` outlives the result.
  static absl::StatusOr<std::unique_ptr<FolderState>> open(
      raft::durable::FileSystem& files, const raft::durable::Recovered& recovered);

  machine::State& state() { return machine_->state(); }
  // Appends the next few entries from `first` on as machine::LogItem. Returns how many.
  std::uint64_t read(const machine::Stream& stream, std::uint64_t first,
                     std::vector<std::byte>& items);
  // What the files lack from `first` on.
  StreamGap gap_at(const machine::Blob& name, const machine::Stream& stream, std::uint64_t first);
  // Reads all files of the streams that the node has to keep. Leaves out recorded losses, and an
  // end that only the log has yet.
  std::vector<StreamGap> find_gaps();

 private:
  explicit FolderState(raft::durable::FileSystem& files)
      : store_(files, raft::durable::OpenMode::kRead) {}
  void apply(const raft::Entry& entry);
  std::uint64_t log_begins_at(const machine::Stream& stream) const;

  stream::Store store_;
  std::unique_ptr<machine::Machine> machine_;
  std::map<stream::FileKey, std::vector<std::byte>> in_log_;
  NodeId node_;
  raft::NodeSet members_;
};

}  // namespace ringroad::log_tool
