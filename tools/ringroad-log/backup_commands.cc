#include "tools/ringroad-log/backup_commands.h"

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <fstream>

#include "consensus/lcore/replica_settings.h"
#include "consensus/log/log_writer.h"
#include "consensus/log/posix_file_system.h"
#include "consensus/log/snapshot_store.h"
#include "consensus/machine/snapshot.h"
#include "dataplane/system/file.h"
#include "dataplane/system/open_file.h"
#include "dataplane/system/text.h"
#include "nlohmann/json.hpp"
#include "tools/ringroad-log/backup_file.h"
#include "tools/ringroad-log/folder_state.h"

namespace ringroad::log_tool {

namespace {

constexpr std::uint64_t kGapsToldMax = 20;

backup::Meter meter_on(std::ostream& err, const char* what) {
  return {what, [&err](const std::string& line) { err << line << "\n"; }};
}

// All entries count as lost until they are found.
BackupSummary summary_of(const machine::State& state) {
  BackupSummary summary{
      .checksum = "", .index = state.applied, .keys = state.registry.keys().map().size()};
  for (const auto& [name, stream] : state.streams.map()) {
    summary.streams += machine::home_of(name.bytes(), stream.id) == stream.id ? 1 : 0;
    summary.lost_entries += stream.entries();
  }
  return summary;
}

void count_found(BackupSummary& summary, std::uint64_t entries) {
  summary.entries += entries;
  summary.lost_entries -= entries;
}

void print_summary(const std::string& path, const BackupSummary& summary, bool is_json,
                   std::ostream& out) {
  if (is_json) {
    nlohmann::json answer = {
        {"checksum", summary.checksum}, {"index", summary.index.value},
        {"keys", summary.keys},         {"streams", summary.streams},
        {"entries", summary.entries},   {"lost_entries", summary.lost_entries}};
    if (summary.message_bytes_needed != 0) {
      answer["message_bytes_needed"] = summary.message_bytes_needed;
    }
    out << answer.dump(2) << "\n";
    return;
  }
  out << printable(path) << ": " << plural(summary.keys, "key") << ", "
      << plural(summary.streams, "stream") << " with " << with_commas(summary.entries) << " entries"
      << (summary.lost_entries == 0
              ? ""
              : cat(" (", with_commas(summary.lost_entries), " more are missing)"))
      << ", at index " << summary.index.value << ", checksum " << summary.checksum.substr(0, 16)
      << "\n";
}

// From the file's beginning, with progress.
absl::StatusOr<std::string> read_all(std::istream& file, backup::Meter meter,
                                     const backup::TakeRecord& take) {
  file.clear();
  const auto size = static_cast<std::uint64_t>(file.seekg(0, std::ios::end).tellg());
  std::uint64_t done = 0;
  return backup::read_records(file.seekg(0), [&](std::uint64_t stream, backup::Bytes bytes) {
    meter.show(done += bytes.size(), size);
    return take(stream, bytes);
  });
}

// Whether the records of a backup fit together.
class RecordChecker {
 public:
  bool take(std::uint64_t stream, backup::Bytes bytes) {
    if (stream == 0) return !summary_ && take_state(bytes);
    if (!summary_ || !ranges_.contains(stream)) return false;
    Range& range = ranges_.at(stream);
    std::uint64_t count = 0;
    bool fits = true;
    const bool is_row = machine::for_each_item<machine::LogItem>(bytes, [&](const auto& item) {
      fits = item.position.value >= range.next && item.position.value <= range.last &&
             item.payload.size() >= machine::kEntryBytesMin;
      range.next = item.position.value + 1;
      note_size(item.payload.size());
      ++count;
      return fits;
    });
    count_found(*summary_, count);
    return is_row && fits;
  }

  // Nothing while the state is not whole.
  const std::optional<BackupSummary>& summary() const { return summary_; }

 private:
  struct Range {
    std::uint64_t next = 0, last = 0;
  };

  void note_size(std::uint64_t item_bytes) {
    summary_->message_bytes_needed =
        std::max(summary_->message_bytes_needed, item_bytes + consensus::kMessageOverheadMax);
  }

  void note_sizes(const machine::State& state) {
    note_size(0);
    for (const auto& [key, record] : state.registry.keys().map()) {
      note_size(key.size() + record.value.size());
    }
    for (auto at = state.log.first(); at <= state.log.last(); ++at.value) {
      note_size(state.log.item(at).payload.size());
    }
  }

  bool take_state(backup::Bytes bytes) {
    if (!state_.feed(bytes)) return false;
    const auto state = state_.finish();
    if (state == nullptr) return true;
    summary_ = summary_of(*state);
    note_sizes(*state);
    for (const auto& [name, stream] : std::as_const(state->streams).map()) {
      ranges_[stream.id.value] = {stream.first, stream.last};
    }
    return state->applied.value > 0 && state->applied.value < machine::kNumberBaseMax / 4 &&
           state->registry.revision().value < machine::kNumberBaseMax / 4;
  }

  machine::SnapshotReader state_;
  std::optional<BackupSummary> summary_;
  std::map<std::uint64_t, Range> ranges_;
};

template <typename Write>
absl::Status write_state(machine::State& state, Write write) {
  std::vector<std::byte> piece(machine::kPayloadBytesMax);
  absl::Status status;
  for (machine::SnapshotWriter writer(state); status.ok() && !writer.is_done();) {
    status = write(std::span(piece).first(writer.write(piece)));
  }
  return status;
}

absl::StatusOr<BackupSummary> write_backup(FolderState& folder, const std::string& path,
                                           std::ostream& err) {
  backup::FileWriter file(path);
  if (absl::Status status = file.open(); !status.ok()) return status;
  const auto add_state = [&file](backup::Bytes piece) { return file.add(0, piece); };
  if (absl::Status status = write_state(folder.state(), add_state); !status.ok()) return status;
  const machine::Streams::Map& streams = folder.state().streams.map();
  BackupSummary summary = summary_of(folder.state());
  backup::Meter meter = meter_on(err, "written");
  std::uint64_t expected_bytes = file.bytes(), gaps = 0;
  for (const auto& [name, stream] : streams) {
    if (machine::home_of(name.bytes(), stream.id) == stream.id) expected_bytes += stream.bytes;
  }
  std::vector<std::byte> items;
  for (const auto& [name, stream] : streams) {
    for (std::uint64_t at = 0;
         (at = folder.state().streams.kept_from(stream, at).first) <= stream.last; items.clear()) {
      const std::uint64_t count = folder.read(stream, at, items);
      if (absl::Status status = file.add(stream.id.value, items); !status.ok()) return status;
      count_found(summary, count);
      meter.show(file.bytes(), expected_bytes);
      at += count;
      if (count > 0) continue;
      const StreamGap gap = folder.gap_at(name, stream, at);
      if (++gaps <= kGapsToldMax) err << "not in this directory: " << gap.text() << "\n";
      at = gap.last + 1;
    }
  }
  auto checksum = file.finish();
  if (!checksum.ok()) return checksum.status();
  summary.checksum = *std::move(checksum);
  return summary;
}

// `files` is empty. It becomes a node's folder only with the last step.
absl::Status write_folder(std::istream& file, const BackupSummary& checked,
                          const raft::durable::Identity& identity, const raft::ConfState& members,
                          raft::durable::FileSystem& files, std::ostream& err) {
  raft::Snapshot snapshot{.index = checked.index, .term = raft::Term{1}, .conf = members};
  const auto state = raft::durable::SnapshotWriter::begin(files, snapshot.last());
  if (!state.ok()) return state.status();
  machine::SnapshotReader reader;
  stream::Store store(files);
  std::pair<std::uint64_t, std::uint64_t> next;  // a stream and a position
  const auto take = [&](std::uint64_t stream, backup::Bytes bytes) -> absl::Status {
    if (stream == 0) {
      const auto whole = reader.feed(bytes) ? reader.finish() : nullptr;
      if (whole == nullptr) return absl::OkStatus();
      machine::begin_new_history(*whole, std::as_bytes(std::span(checked.checksum)),
                                 members.voters | members.learners);
      return write_state(*whole, [&state](backup::Bytes piece) { return (*state)->append(piece); });
    }
    machine::for_each_item<machine::LogItem>(bytes, [&](const auto& item) {
      // Else each run between deleted entries would get a file of its own.
      if (next.first == stream && next.second < item.position.value) {
        store.forget(machine::StreamId{stream}, {next.second, item.position.value - 1});
      }
      next = {stream, item.position.value + 1};
      store.append(machine::StreamId{stream}, item.position.value, item.payload);
      return true;
    });
    if (store.write() || !store.failure().ok()) return store.failure();
    return absl::ResourceExhaustedError(
        "the disk has no space for the streams; fix: free some space");
  };
  const auto checksum = read_all(file, meter_on(err, "restored"), take);
  if (!checksum.ok()) return checksum.status();
  if (*checksum != checked.checksum) return absl::DataLossError("the file has changed meanwhile");
  for (store.begin_flush(); !store.flush_some();) {
    if (!store.failure().ok()) return store.failure();
  }
  snapshot.size_bytes = (*state)->bytes();
  if (absl::Status status = (*state)->finish(snapshot); !status.ok()) return status;
  return raft::durable::format_behind(files, {}, identity, snapshot);
}

absl::Status check_empty(const std::string& folder) {
  std::vector<std::string> names = names_in(folder);
  std::erase(names, "lost+found");
  if (names.empty()) return absl::OkStatus();
  return absl::FailedPreconditionError(
      cat(printable(folder), ": is not empty; fix: move it away, or name a new directory"));
}

int refuse_file(const std::string& path, const absl::Status& status, std::ostream& err) {
  const bool is_damaged = absl::IsDataLoss(status);
  err << "ringroad-log: " << printable(path) << (is_damaged ? ": is damaged: " : ": ")
      << status.message() << (is_damaged ? "; nothing is changed; fix: use another copy\n" : "\n");
  return is_damaged ? kExitDamaged : kExitFailed;
}

absl::Status can_back_up(const raft::durable::Recovered& found) {
  if (found.standing == raft::durable::Standing::kDamaged) return absl::DataLossError(found.why);
  if (found.identity.is_byzantine) {
    return absl::FailedPreconditionError(
        "the Byzantine mode keeps only keys; fix: start the node, and run ringroad registry "
        "backup --stale");
  }
  return found.intact_last().value > 0
             ? absl::OkStatus()
             : absl::FailedPreconditionError("its log has no intact entry");
}

}  // namespace

absl::StatusOr<BackupSummary> check_backup(std::istream& file, std::ostream& err) {
  RecordChecker checker;
  bool fits = true;
  const auto checksum =
      read_all(file, meter_on(err, "checked"), [&](std::uint64_t stream, auto bytes) {
        fits = fits && checker.take(stream, bytes);
        return absl::OkStatus();
      });
  if (!checksum.ok()) return checksum.status();
  std::optional<BackupSummary> summary = checker.summary();
  if (!fits || !summary) {
    return absl::FailedPreconditionError(
        "holds no state that this release understands; fix: use the release that made it");
  }
  summary->checksum = *checksum;
  return *summary;
}

int back_up(raft::durable::FileSystem& files, const Options& options, std::ostream& out,
            std::ostream& err) {
  const auto found = recover_log(files);
  if (!found.ok()) return fail(found.status(), err);
  if (absl::Status status = can_back_up(*found); !status.ok()) return fail(status, err);
  const auto folder = FolderState::open(files, *found);
  if (!folder.ok()) return fail(folder.status(), err);
  const auto summary = write_backup(**folder, options.file, err);
  if (!summary.ok()) return fail(summary.status(), err);
  const bool is_cut = summary->index < found->last_index();
  if (is_cut)
    err << "the log is damaged: its entries behind " << summary->index.value << " are left out\n";
  print_summary(options.file, *summary, options.is_json, out);
  return is_cut || summary->lost_entries > 0 ? kExitDamaged : kExitOk;
}

int restore(const Options& options, const FormatOptions& node, std::ostream& out,
            std::ostream& err) {
  const std::optional<raft::ConfState> members = first_members(node, err);
  if (!members) return kExitUsage;
  if (absl::Status status = check_empty(node.folder); !status.ok()) return fail(status, err);
  if (const std::string fault = file_type_fault(options.file, Pipes::kRefused); !fault.empty()) {
    return refuse_file(options.file, absl::FailedPreconditionError(fault), err);
  }
  std::ifstream file(options.file, std::ios::binary);
  if (!file) return fail(absl::ErrnoToStatus(errno, printable(options.file)), err);
  const auto summary = check_backup(file, err);
  if (!summary.ok()) return refuse_file(options.file, summary.status(), err);
  const auto files = raft::durable::PosixFileSystem::create(node.folder);
  if (!files.ok()) return fail(files.status(), err);
  if (absl::Status status = check_empty(node.folder); !status.ok()) return fail(status, err);
  const absl::Status status =
      write_folder(file, *summary, identity_of(node), *members, **files, err);
  if (!status.ok()) {
    for (const std::string& name : names_in(node.folder)) (*files)->remove(name).IgnoreError();
    return fail(status, err);
  }
  if (summary->message_bytes_needed > kMessageBytesMaxDefault) {
    err << "the backup has entries above the default message size: to read them, all nodes need a "
           "/limits/message_bytes_max of at least "
        << summary->message_bytes_needed << "\n";
  }
  print_summary(node.folder, *summary, options.is_json, out);
  return kExitOk;
}

}  // namespace ringroad::log_tool
