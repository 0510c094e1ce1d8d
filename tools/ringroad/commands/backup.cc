// registry backup, registry restore: the registry into a file, and into another cluster.
#include <algorithm>
#include <chrono>
#include <filesystem>
#include <optional>
#include <utility>

#include "consensus/machine/record_keys.h"
#include "dataplane/system/file.h"
#include "dataplane/system/text.h"
#include "tools/ringroad-log/backup_file.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/exit_code.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/formats/registry_backup.h"
#include "tools/ringroad/rpc/consensus.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

absl::Status on_file(const std::string& path, const absl::Status& status) {
  return with_text(status, cat(printable(path), ": ", message_of(status)));
}

// Tells every few seconds how far long work is.
class Progress {
 public:
  explicit Progress(Session& session) : session_(session) {}

  void tell(std::uint64_t done, std::uint64_t all, std::string_view what) {
    if (Clock::now() < next_) return;
    next_ = Clock::now() + kInterval;
    session_.tell(cat(text(done, all), " are ", what));
  }
  static std::string text(std::uint64_t done, std::uint64_t all) {
    return cat(with_commas(done), " of ", plural(all, "key"));
  }

 private:
  static constexpr std::chrono::seconds kInterval{2};

  Session& session_;
  Deadline next_ = Clock::now() + kInterval;
};

// Reads the registry as it was at one revision, while others write.
class RegistryReader {
 public:
  RegistryReader(Session& session, std::string consistency)
      : session_(session), consistency_(std::move(consistency)) {}

  absl::Status read() {
    const auto cluster = session_.ask("cluster.status");
    if (!cluster.ok()) return cluster.status();
    cluster_ = text_of(*cluster, "cluster");
    history_ = text_of(*cluster, "history");
    for (int attempt = 1;; ++attempt) {
      const absl::Status status = read_once();
      if (status.ok() || attempt == kAttempts || !may_begin_again(status)) return status;
      session_.tell(cat("the node was interrupted; the backup begins again (", attempt + 1, " of ",
                        kAttempts, ")"));
      if (session_.interrupts.wait(-1, 0, Clock::now() + kPause) == Interrupts::Wake::kStopped) {
        return interrupted();
      }
    }
  }

  const std::string& cluster() const { return cluster_; }
  std::uint64_t revision() const { return revision_; }
  BackupWriter& backup() { return *backup_; }

 private:
  static constexpr int kAttempts = 5;
  static constexpr std::chrono::seconds kPause{1};

  // The node gave the reading up, or was restarted in the middle of it.
  bool may_begin_again(const absl::Status& status) const {
    return absl::IsAborted(status) ||
           (backup_ && (absl::IsUnavailable(status) || absl::IsDeadlineExceeded(status)));
  }

  absl::Status read_once() {
    json params = {{"consistency", consistency_}};
    Progress progress(session_);
    for (bool more = true; more;) {
      if (session_.interrupts.stop_signal() != 0) return interrupted();
      const auto page = ask_consensus(session_, "registry.read_all", params);
      if (!page.ok()) return page.status();
      const std::uint64_t total = count_of(*page, "keys_total");
      if (!params.contains("reading")) {
        revision_ = count_of(*page, "revision");
        backup_.emplace(cluster_, revision_, total, history_);
      }
      const json& keys = list_of(*page, "keys");
      for (const json& item : keys) {
        backup_->add(child_of(item, "key"), child_of(item, "value"), count_of(item, "lease"));
      }
      if (backup_->bytes() > kBackupBytesMax) {
        return absl::FailedPreconditionError(cat("the backup would be larger than ",
                                                 megabytes(kBackupBytesMax),
                                                 ", the most that registry restore reads"));
      }
      more = flag_of(*page, "more");
      if (more ? keys.empty() : backup_->keys() != total) {
        return absl::InternalError(
            cat("the node has sent ", Progress::text(backup_->keys(), total), " and no more"));
      }
      params["reading"] = child_of(*page, "reading");
      if (more) params["after"] = child_of(keys.back(), "key");
      progress.tell(backup_->keys(), total, "read");
    }
    return absl::OkStatus();
  }

  Session& session_;
  const std::string consistency_;
  std::string cluster_, history_;
  std::uint64_t revision_ = 0;
  std::optional<BackupWriter> backup_;
};

absl::StatusOr<ExitCode> back_up(Session& session, const Given& given) {
  const std::string& path = given.text("FILE");
  RegistryReader reader(session, given.has("--stale") ? "stale" : "linearizable");
  if (auto status = reader.read(); !status.ok()) return status;
  const std::uint64_t keys = reader.backup().keys(), leased = reader.backup().leased();
  // Values may be secrets.
  if (auto status = replace_files({{.path = path, .text = reader.backup().finish(), .mode = 0600}});
      !status.ok()) {
    return status;
  }
  return session.print({{"schema_version", 1},
                        {"file", path},
                        {"cluster", reader.cluster()},
                        {"revision", reader.revision()},
                        {"keys", keys},
                        {"keys_with_lease", leased}},
                       cat(printable(path), ": ", plural(keys, "key"), " of cluster ",
                           reader.cluster(), " at revision ", reader.revision(), "\n"));
}

// Apart from the cluster's record, which even a new cluster has.
absl::StatusOr<bool> has_keys(Session& session) {
  json params = {{"prefix", ""}, {"limit", 1}};
  for (;; params["from"] = machine::kRecordKeysEnd) {
    const auto first = ask_consensus(session, "registry.range", params);
    if (!first.ok()) return first.status();
    const json& keys = list_of(*first, "keys");
    if (keys.empty()) return false;
    if (!text_of(keys.front(), "key").starts_with(machine::kRecordKeys)) return true;
  }
}

// Writes the keys that have no lease and are not the old cluster's record, many with each request.
class RegistryWriter {
 public:
  RegistryWriter(Session& session, const RegistryBackup& backup)
      : session_(session), progress_(session) {
    for (const auto& [key, item] : backup.keys) {
      if (item.lease == 0 && !key.starts_with(machine::kRecordKeys))
        items_.push_back({&key, &item.value});
    }
  }

  absl::Status write() {
    while (written_ < items_.size()) {
      if (session_.interrupts.stop_signal() != 0) return interrupted();
      const auto answer = ask_consensus(session_, "registry.put_all", {{"items", next()}});
      if (!answer.ok()) return answer.status();
      const std::uint64_t count = count_of(*answer, "written");
      if (count == 0 || count > items_.size() - written_) {
        return absl::InternalError("the node does not say what it has written");
      }
      written_ += count;
      progress_.tell(written_, items_.size(), "restored");
    }
    return absl::OkStatus();
  }

  std::uint64_t written() const { return written_; }
  std::string progress() const { return Progress::text(written_, items_.size()); }

 private:
  struct Item {
    const std::string* key;
    const std::string* value;
  };
  static constexpr std::size_t kItemsMax = 1024;
  // A request has at most 1 MiB, with two digits for each byte.
  static constexpr std::size_t kItemBytesMax = 400'000;

  json next() const {
    json items = json::array();
    std::size_t bytes = 0;
    for (std::size_t i = written_; i < items_.size() && items.size() < kItemsMax; ++i) {
      const auto& [key, value] = items_[i];
      bytes += key->size() + value->size();
      if (bytes > kItemBytesMax && !items.empty()) break;
      items.push_back({{"key", bytes_json(*key)}, {"value", bytes_json(*value)}});
    }
    return items;
  }

  Session& session_;
  std::vector<Item> items_;
  std::size_t written_ = 0;
  Progress progress_;
};

// Where the cluster or the user's rights do not allow it, the keys are still restored.
// A registry that is in use needs no jump if the backup is its own, or if an earlier restore has
// moved it to the clock's microseconds and past the backup. Its watches then keep running.
absl::Status jump_past(Session& session, const RegistryBackup& backup, bool if_behind) {
  constexpr std::uint64_t kJumpedRevisionMin = 1'000'000'000'000'000;
  std::uint64_t revision = backup.revision;
  if (if_behind) {
    const auto cluster = session.ask("cluster.status");
    if (!cluster.ok()) return cluster.status();
    if (backup.history.empty() || backup.history != text_of(*cluster, "history"))
      revision = std::max(revision, kJumpedRevisionMin);
  }
  const auto answer =
      ask_consensus(session, "registry.jump", {{"revision", revision}, {"if_behind", if_behind}});
  const bool is_denied = absl::IsPermissionDenied(answer.status());
  if (!answer.ok() && !is_denied) return answer.status();
  if (!answer.ok() || !flag_of(*answer, "supported")) {
    session.tell(cat("revisions and fencing numbers do not jump ahead: that needs ",
                     is_denied ? "an unrestricted user" : "Raft"));
  }
  return absl::OkStatus();
}

absl::StatusOr<ExitCode> restore(Session& session, const Given& given) {
  const std::string& path = given.text("FILE");
  if (std::error_code ignored; std::filesystem::is_regular_file(path, ignored) &&
                               read_file(path, backup::kMagic.size()) == backup::kMagic) {
    return absl::FailedPreconditionError(
        cat(printable(path), ": is a backup of a whole cluster; fix: ringroad log restore --help"));
  }
  const auto text = read_text_file(path, kBackupBytesMax);
  if (!text.ok()) return text.status();
  const auto backup = read_backup(*text);
  if (!backup.ok()) return on_file(path, backup.status());
  // /rights may allow a user to write these keys, but not to list all.
  const auto is_used = given.has("--overwrite") ? absl::StatusOr<bool>(false) : has_keys(session);
  if (!is_used.ok()) return is_used.status();
  if (*is_used) {
    return absl::FailedPreconditionError(
        "the registry has keys already; fix: --overwrite writes over those that the backup has, "
        "and keeps the others");
  }
  if (auto status = jump_past(session, *backup, given.has("--overwrite")); !status.ok()) {
    return status;
  }
  const std::uint64_t leased = backup->leased();
  RegistryWriter writer(session, *backup);
  if (auto status = writer.write(); !status.ok()) {
    session.tell(cat(writer.progress(),
                     " are restored; the rest: ringroad registry restore --overwrite ",
                     shell_word(path)));
    return status;
  }
  if (leased > 0) {
    session.tell(cat(plural(leased, "key"),
                     " with a lease left out: the programs that hold the leases write them again"));
  }
  return session.print({{"schema_version", 1},
                        {"file", path},
                        {"cluster", backup->cluster},
                        {"revision", backup->revision},
                        {"keys", writer.written()},
                        {"keys_with_lease", leased}},
                       cat("restored ", plural(writer.written(), "key"), " of cluster ",
                           backup->cluster, " from revision ", backup->revision, "\n"));
}

}  // namespace

std::vector<Command> backup_commands() {
  return {
      {.path = "registry backup",
       .summary = "Saves all keys and values to a file, as of one revision.",
       .details = "Writes can continue during the backup. It does not include streams or the "
                  "programs' ordered log; use cluster backup for those.",
       .arguments = {{"FILE", "the output file; replaced if it exists", Source::kFile}},
       .options = {{"--stale", "read this node's local copy; use when no majority is available"}},
       .examples = {{"ringroad registry backup registry.json", "write a backup with a checksum"}},
       .run = back_up},
      {.path = "registry restore",
       .summary = "Writes the keys of a backup into a new cluster's registry.",
       .details = "Verifies the whole file first. Skips keys with a lease, because their programs "
                  "write them again.",
       .arguments = {{"FILE", "a file from registry backup", Source::kFile}},
       .options = {{"--overwrite", "restore even if the registry already has keys"}},
       .examples = {{"ringroad registry restore registry.json", "into an empty registry"}},
       .run = restore},
  };
}

}  // namespace ringroad::cli
