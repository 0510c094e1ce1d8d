// A backup of a whole cluster as a file. Little-endian:
//
//   "ringroad-backup 1\n"
//   records   stream 8, size 4, bytes. Those of stream 0 come first, and together are a snapshot
//             (consensus/machine/snapshot.h). The others hold entries of the stream with that id,
//             as in an answer to `read stream`. Positions ascend; one that is left out was lost
//   the end   a record of stream 2^64 - 1 with the SHA-256 of all bytes before the hash
//
// Both directions hold one record in memory.
#pragma once

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <istream>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "absl/status/statusor.h"

struct evp_md_ctx_st;

namespace ringroad::backup {

inline constexpr std::string_view kMagic = "ringroad-backup ";
inline constexpr std::size_t kRecordBytesMax = 2 << 20;

using Bytes = std::span<const std::byte>;
using Digest = std::unique_ptr<evp_md_ctx_st, void (*)(evp_md_ctx_st*)>;

// Writes a draft beside the path, which only its owner may read. Without finish() it is removed.
class FileWriter {
 public:
  explicit FileWriter(std::string path);
  ~FileWriter();
  FileWriter(const FileWriter&) = delete;
  FileWriter& operator=(const FileWriter&) = delete;

  [[nodiscard]] absl::Status open();
  [[nodiscard]] absl::Status add(std::uint64_t stream, Bytes bytes);
  // Makes the file durable under its path. Returns the checksum, in hexadecimal digits.
  [[nodiscard]] absl::StatusOr<std::string> finish();
  std::uint64_t bytes() const { return bytes_; }

 private:
  bool write(Bytes bytes);
  absl::Status failure() const;

  const std::string path_;
  std::string draft_;
  std::FILE* file_ = nullptr;
  Digest digest_;
  std::uint64_t bytes_ = 0;
};

using TakeRecord = std::function<absl::Status(std::uint64_t stream, Bytes)>;
// Gives each record to `take`, whose error ends the reading. Records are known to be undamaged only
// when this returns the checksum. kDataLoss: damaged; kFailedPrecondition: of another format.
absl::StatusOr<std::string> read_records(std::istream& file, const TakeRecord& take);

// Tells every few seconds how far long work is.
class Meter {
 public:
  Meter(std::string what, std::function<void(const std::string&)> tell)
      : what_(std::move(what)), tell_(std::move(tell)) {}
  void show(std::uint64_t bytes, std::uint64_t expected_bytes);

 private:
  const std::string what_;
  const std::function<void(const std::string&)> tell_;
  std::chrono::steady_clock::time_point told_at_ = std::chrono::steady_clock::now();
};

}  // namespace ringroad::backup
