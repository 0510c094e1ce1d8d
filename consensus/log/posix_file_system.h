// A folder of the operating system's: pwrite, pread, fdatasync, rename, fsync of the folder.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "consensus/log/file_system.h"
#include "dataplane/system/file_descriptor.h"

namespace ringroad::raft::durable {

class PosixFileSystem : public FileSystem {
 public:
  // As open_for_writing(). The folder is made when it is not there (not those above it).
  static absl::StatusOr<std::unique_ptr<PosixFileSystem>> create(const std::string& path);
  // kNotFound without the folder; kUnavailable while another writer has it.
  static absl::StatusOr<std::unique_ptr<PosixFileSystem>> open_for_writing(const std::string& path);
  // For readers, of which there may be many beside the writer. kNotFound without the folder.
  static absl::StatusOr<std::unique_ptr<PosixFileSystem>> open_folder(const std::string& path);

  absl::StatusOr<std::unique_ptr<File>> open(const std::string& name, OpenMode mode) override;
  absl::Status rename(const std::string& from, const std::string& to) override;
  absl::Status remove(const std::string& name) override;
  absl::Status flush_folder() override;
  absl::StatusOr<std::vector<std::string>> list() override;
  absl::StatusOr<std::uint64_t> free_bytes() override;
  // Of the snapshots, only the latest counts. Files of streams do not: their keeper repairs them.
  LostFiles find_lost() override;
  bool has_changed() override;

 private:
  using FileId = std::pair<std::uint64_t, std::uint64_t>;  // device and inode

  PosixFileSystem(std::string path, FileDescriptor folder);
  void watch(const std::string& name);

  std::string path_;
  std::string absolute_path_;  // a program with an embedded node may change its directory
  FileDescriptor folder_;
  std::pair<std::int64_t, std::int64_t> changed_at_;  // the folder's: seconds and nanoseconds
  // The log's files by name. rename() and remove() update it, so compaction loses no file.
  std::map<std::string, FileId> watched_;
};

}  // namespace ringroad::raft::durable
