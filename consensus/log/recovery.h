// Reads a node's folder after a crash or a damage of its disk. recover() only reads.
// LogWriter::open() then changes the files, by clear_leftovers().
//
// The rules:
// - Each record names the position up to which the log was durable. `proven` is the highest of
//   them.
// - Behind `proven`, a record that is missing or not intact was never acknowledged. The log is cut
//   there.
// - Before it, such a record is damage. Nothing is cut, and its entries are faulty.
// - The next intact header shows what an unreadable stretch did to the log. If it dropped entries,
//   all entries that were not committed before it are faulty, since nothing says which ones it
//   dropped.
// - An unreadable part of the disk never counts as a torn tail. If the latest records may be there,
//   the hard state is unknown.
// - The last index is that of the latest header. So lost entries are faulty, and the log is no
//   shorter.
//
// A node that lost anything has `state.awaited` and may have hard_state_lost. All later records
// repeat them until LogWriter::readmit(), so that another crash does not clear them.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "consensus/log/file_system.h"
#include "consensus/log/identity.h"
#include "consensus/log/log_state.h"
#include "consensus/log/on_progress.h"
#include "consensus/log/segment_pool.h"
#include "consensus/log/snapshot_store.h"

namespace ringroad::raft::durable {

enum class Standing : std::uint8_t {
  kFresh,    // nothing was ever promised from here
  kKnown,    // a node's, with a log
  kDamaged,  // identity or log is gone: nothing here can be gone on from
};
const char* name_of(Standing standing);

struct IndexRange {
  Index first, last;
  bool operator==(const IndexRange&) const = default;
};

struct Damage {
  std::string file;
  std::uint64_t offset = 0;
  std::string what;
  // The entries it may have held; none when first > last.
  IndexRange entries{Index{1}, Index{0}};
};

// Intact entries that stand in one record.
struct EntryRun {
  Index first, last;
  std::uint64_t epoch = 0;
  std::uint64_t offset = 0;
  std::uint64_t bytes = 0;  // of the record's body, decompressed
};

// Bytes of records that were cut.
struct CutExtent {
  std::uint64_t epoch = 0;
  std::uint64_t from = 0;
  std::uint64_t to = 0;
};

struct SegmentFile {
  std::uint64_t epoch = 0;
  std::uint64_t bytes = 0;
};

struct Recovered {
  Standing standing = Standing::kFresh;
  std::string why;  // kDamaged
  Identity identity;

  // The log as its last record has it, after the snapshot was taken into account.
  LogState state;
  // Empty when the latest is not known: the node must not vote until it is admitted anew. The
  // latest that is known stands in `state`.
  std::optional<HardState> hard_state;
  // Whether the latest configuration is state.configuration, and the first members are known: both
  // stand in each segment's header.
  bool configuration_is_certain = true;
  bool first_members_are_known = false;
  // The latest intact one (index 0: none), whose bytes SnapshotReader gives.
  Snapshot snapshot;
  std::vector<EntryRun> runs;  // ascending, behind the snapshot
  std::vector<IndexRange> faulty;
  std::vector<Damage> damages;

  EntryId base() const { return snapshot.last(); }
  Index first_index() const { return next(snapshot.index); }
  Index last_index() const { return state.last.index; }
  // The last entry before the first faulty one: a core can start with the entries up to it.
  Index intact_last() const;
  bool is_intact() const { return standing != Standing::kDamaged && damages.empty(); }

  // For the writer.
  std::vector<UsedSegment> segments;  // the last is active
  std::uint64_t offset = 0;           // in it, where writing goes on
  Position proven = 0;                // up to where a record says that all is durable
  std::vector<SegmentFile> ahead;     // files of epochs to come, ascending
  std::vector<CutExtent> cut;
  bool snapshot_not_in_log = false;
  bool snapshot_replaces = false;
};

// Fails only when the folder cannot be read at all.
[[nodiscard]] absl::StatusOr<Recovered> recover(FileSystem& files,
                                                const OnProgress& on_progress = {});

// Gives the entries that are there, record by record.
class EntryReader {
 public:
  EntryReader(FileSystem& files, const Recovered& recovered) : files_(files), rec_(recovered) {}
  // The next ones; empty at the end. They live until the next call. kDataLoss if the disk returns
  // other bytes than during recovery.
  [[nodiscard]] absl::StatusOr<std::span<const Entry>> next();

 private:
  FileSystem& files_;
  const Recovered& rec_;
  std::size_t run_ = 0;
  std::unique_ptr<File> file_;
  std::uint64_t epoch_ = 0;
  std::vector<std::byte> record_;
  std::vector<std::byte> scratch_;
  std::vector<Entry> entries_;
};

// For LogWriter::open(). Makes the recovered records durable, fills the cut part with zeros, and
// removes unfinished files. It also removes segments that were made ahead with another size or
// after a gap.
[[nodiscard]] absl::Status clear_leftovers(FileSystem& files, const Recovered& recovered,
                                           std::uint64_t segment_bytes);
// Up to which epoch segments are there after that.
std::uint64_t epoch_made_for(const Recovered& recovered, std::uint64_t segment_bytes);

}  // namespace ringroad::raft::durable
