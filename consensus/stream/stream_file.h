// The format of a stream's files. Each holds consecutive entries of one stream, and is named
// stream-ID-POSITION after the first, both in 16 hexadecimal digits.
//
//   an entry, little-endian:   CRC32C 4, size 4, payload
//
// The CRC covers the stream's id 8, the position 8, the size 4 and the payload. A file stores no
// positions, but an intact entry's position can be computed from its CRC. So the entries behind any
// damage can be found.
//
// Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "consensus/machine/stream_items.h"

namespace ringroad::stream {

using machine::Bytes;
using machine::StreamId;
using FileKey = std::pair<StreamId, std::uint64_t>;  // with the first position

inline constexpr std::size_t kEntryHeadBytes = 8;
inline constexpr std::size_t kItemHeadBytes = 16;     // of a LogItem, as which an entry is read
inline constexpr std::uint32_t kFileBytes = 4 << 20;  // a file this large takes no further entry
inline constexpr std::size_t kFileBytesMax = kFileBytes + kEntryHeadBytes + machine::kEntryBytesMax;

std::string file_name_of(const FileKey& key);
// Nothing if that is no file of a stream.
std::optional<FileKey> file_key_of(const std::string& name);

std::uint32_t crc_of(StreamId stream, std::uint64_t position, Bytes payload);
// The digest of consecutive entries is the sum of this over their CRCs. Members exchange such sums,
// so it cannot change. It is not linear, or equal changes in two entries could cancel out.
constexpr std::uint32_t digest_of_crc(std::uint32_t crc) {
  crc *= 0x9e3779b1;
  return (crc ^ crc >> 15) * 0x85ebca6b;
}

// `to` has room for the head and the payload.
void write_entry(StreamId stream, std::uint64_t position, Bytes payload, std::byte* to);
void append_entry(StreamId stream, std::uint64_t position, Bytes payload,
                  std::vector<std::byte>& file);
// Stands for an entry that is missing: the smallest size, and a wrong CRC.
void append_filler(StreamId stream, std::uint64_t position, std::vector<std::byte>& file);

// Of the entry at the front of `bytes`, with its head. More than there is if the head is cut.
std::size_t size_of_first(Bytes bytes);
// Whether `bytes` begin with the whole, undamaged entry of that position.
bool begins_with_entry(StreamId stream, std::uint64_t position, Bytes bytes);

// Finds the intact entries of a file, in order.
class EntryScanner {
 public:
  struct Entry {
    std::uint64_t position = 0;
    std::size_t offset = 0;
    Bytes bytes = {};  // with the head; they point into the file
  };

  EntryScanner(const FileKey& key, Bytes file)
      : stream_(key.first), file_(file), at_{.position = key.second} {}

  std::optional<Entry> next();

 private:
  bool is_intact(const Entry& at) const;
  bool is_filler(const Entry& at) const;
  // The payload whose head is there, if its size is possible and the budget covers a check of it.
  std::optional<Bytes> try_payload(std::size_t offset, std::size_t size);
  std::optional<Entry> behind_flipped_size();
  std::optional<Entry> follow_sizes(Entry from);
  std::optional<Entry> search();
  std::uint32_t crc_of_prefix(std::size_t bytes);
  std::uint64_t position_at(std::size_t offset, std::size_t size, std::uint64_t upper);

  const StreamId stream_;
  const Bytes file_;
  Entry at_;
  std::vector<std::uint32_t> prefix_crcs_ = {0};  // of the file, in steps, as far as needed
  // Bytes that it may check by doubtful sizes. After them, only search() is used.
  std::size_t budget_bytes_ = 256 << 20;
};

}  // namespace ringroad::stream
