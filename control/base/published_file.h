// A file that control publishes for programs, which map it read-only. Those who may attach to the
// node can read it: our own user, root, and /host/group. It gets its name when it is filled, so
// nobody sees a part of it. It is never shortened: a newer one replaces it by a rename. Only its
// owner could shorten it, which would end the programs that read it: they trust that user.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <utility>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "dataplane/system/file_descriptor.h"

namespace ringroad::control {

class PublishedFile {
 public:
  // A draft of zeros, mapped. Its memory may only be written where reserve() has found room. Makes
  // the folder, too. An error begins with the path.
  static absl::StatusOr<std::unique_ptr<PublishedFile>> make(const std::string& path,
                                                             const std::string& group,
                                                             std::size_t bytes);
  // The file of an earlier control process, so that programs need not open another one. Else a new
  // one, with room for its first `reserved_bytes` and with its name.
  static absl::StatusOr<std::unique_ptr<PublishedFile>> continue_or_make(
      const std::string& path, const std::string& group, std::size_t bytes,
      std::size_t reserved_bytes);
  ~PublishedFile();
  PublishedFile(const PublishedFile&) = delete;
  PublishedFile& operator=(const PublishedFile&) = delete;

  void* memory() { return memory_; }
  // A full file system is an error here, and not a signal when the memory is written.
  absl::Status reserve(std::size_t offset, std::size_t bytes);
  // Gives it its name, once.
  absl::Status publish();

 private:
  PublishedFile(std::string path, FileDescriptor file, std::size_t bytes);

  std::string draft() const { return path_ + ".new"; }

  const std::string path_;
  const FileDescriptor file_;
  const std::size_t bytes_;
  void* memory_ = nullptr;  // null: it cannot be mapped
  bool is_published_ = false;
};

}  // namespace ringroad::control
