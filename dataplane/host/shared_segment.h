// A sealed memfd and its mapping in this process.
//
// The dataplane creates it, maps it and sends the descriptor. The segment can neither shrink nor
// grow, so no access beyond its end can be provoked. After the application has mapped it,
// close_to_writers() forbids new writable mappings, write() and hole punching. Then populate() puts
// a page behind each address of a part. It returns an error if there is no memory, which could be a
// SIGBUS later.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "dataplane/system/file_descriptor.h"

namespace ringroad::host {

struct UnmapSegment {
  std::uint64_t bytes = 0;
  void operator()(std::byte* data) const;
};

class SharedSegment {
 public:
  // A memfd of `bytes`, sealed against shrinking and growing; not mapped.
  static absl::StatusOr<SharedSegment> create(const char* name, std::uint64_t bytes);

  // A segment that was received; not mapped.
  static SharedSegment adopt(FileDescriptor descriptor, std::uint64_t bytes);

  absl::Status map();
  absl::Status close_to_writers();
  absl::Status populate(std::uint64_t offset, std::uint64_t bytes);
  absl::Status populate() { return populate(0, bytes_); }
  // No seal may be added any more: for segments the dataplane does not map.
  absl::Status close_to_seals();

  // The mapping stays.
  void close_descriptor() { descriptor_.reset(); }

  std::byte* data() const { return data_.get(); }
  template <typename T>
  T* at(std::uint64_t offset) const {
    return reinterpret_cast<T*>(data() + offset);
  }
  std::uint64_t bytes() const { return bytes_; }
  int descriptor() const { return descriptor_.get(); }

 private:
  absl::Status seal(int seals);

  FileDescriptor descriptor_;
  std::uint64_t bytes_ = 0;
  std::unique_ptr<std::byte, UnmapSegment> data_;
};

}  // namespace ringroad::host
