#include "consensus/stream/stream_file.h"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>

#include "absl/strings/str_format.h"
#include "dataplane/kernels/crc32c.h"

namespace ringroad::stream {

namespace {

constexpr std::size_t kSmallestEntryBytes = kEntryHeadBytes + machine::kEntryBytesMin;
constexpr std::size_t kGuessCostBytes = 4096;  // beside its payload
// A wrong guess of offset and position passes a CRC once in 2^32. After this many guesses, a find
// needs a second proof.
constexpr std::uint64_t kGuessesTrustedMax = 1024;

// A filler has the CRC of its position with this bit flipped.
constexpr std::uint64_t kFillerBit = 0x8000'0000;
constexpr std::size_t kPrefixStepBytes = 64;

std::uint32_t crc_of_front(StreamId stream, std::uint64_t position, std::size_t payload_bytes) {
  std::array<std::byte, 20> front;
  store_le(front.data(), stream.value);
  store_le(front.data() + 8, position);
  store_le(front.data() + 16, static_cast<std::uint32_t>(payload_bytes));
  return crc32c(front);
}

// Polynomials modulo that of CRC32C, with the constant term in the highest bit.
constexpr std::uint32_t kPolynomial = 0x82f63b78;
constexpr std::uint32_t kInverseOfX = kPolynomial << 1 | 1;

constexpr std::uint32_t product_of(std::uint32_t a, std::uint32_t b) {
  std::uint32_t product = 0;
  for (; a != 0; a <<= 1) {
    product ^= (a >> 31) * b;
    b = b >> 1 ^ (b & 1) * kPolynomial;
  }
  return product;
}

// x to the power of -1, -2, -4 and so on.
constexpr auto kInversePowers = [] {
  std::array<std::uint32_t, 32> powers{kInverseOfX};
  for (std::size_t i = 1; i < powers.size(); ++i) {
    powers[i] = product_of(powers[i - 1], powers[i - 1]);
  }
  return powers;
}();

// Two CRCs differ by this after the same further bytes. Returns how they differed before those.
std::uint32_t difference_before(std::uint32_t difference, std::size_t bytes) {
  for (std::size_t bits = 8 * bytes; bits != 0; bits &= bits - 1) {
    difference = product_of(difference, kInversePowers[std::countr_zero(bits)]);
  }
  return difference;
}

bool is_possible(std::size_t entry_bytes, std::size_t bytes_left) {
  return entry_bytes >= kSmallestEntryBytes && entry_bytes <= bytes_left &&
         entry_bytes <= kEntryHeadBytes + machine::kEntryBytesMax;
}

}  // namespace

std::string file_name_of(const FileKey& key) {
  return absl::StrFormat("stream-%016x-%016x", key.first.value, key.second);
}

std::optional<FileKey> file_key_of(const std::string& name) {
  FileKey key;
  if (name.size() != 40) return std::nullopt;
  std::from_chars(&name[7], &name[23], key.first.value, 16);
  std::from_chars(&name[24], name.data() + 40, key.second, 16);
  const bool is_ours = key.second <= machine::kKeptBytesMax && name == file_name_of(key);
  return is_ours ? std::optional(key) : std::nullopt;
}

std::uint32_t crc_of(StreamId stream, std::uint64_t position, Bytes payload) {
  return crc32c_extend(crc_of_front(stream, position, payload.size()), payload);
}

void write_entry(StreamId stream, std::uint64_t position, Bytes payload, std::byte* to) {
  store_le(to, crc_of(stream, position, payload));
  store_le(to + 4, static_cast<std::uint32_t>(payload.size()));
  std::ranges::copy(payload, to + kEntryHeadBytes);
}

void append_entry(StreamId stream, std::uint64_t position, Bytes payload,
                  std::vector<std::byte>& file) {
  const std::size_t before = file.size();
  file.resize(before + kEntryHeadBytes + payload.size());
  write_entry(stream, position, payload, &file[before]);
}

void append_filler(StreamId stream, std::uint64_t position, std::vector<std::byte>& file) {
  constexpr std::array<std::byte, machine::kEntryBytesMin> kZeros{};
  append_entry(stream, position ^ kFillerBit, kZeros, file);
}

std::size_t size_of_first(Bytes bytes) {
  if (bytes.size() < kEntryHeadBytes) return kEntryHeadBytes;
  return kEntryHeadBytes + load_le<std::uint32_t>(bytes.data() + 4);
}

bool begins_with_entry(StreamId stream, std::uint64_t position, Bytes bytes) {
  const std::size_t size = size_of_first(bytes);
  return is_possible(size, bytes.size()) &&
         load_le<std::uint32_t>(bytes.data()) ==
             crc_of(stream, position, bytes.first(size).subspan(kEntryHeadBytes));
}

std::optional<EntryScanner::Entry> EntryScanner::next() {
  while (!is_intact(at_)) {
    if (at_.offset + kSmallestEntryBytes > file_.size()) return std::nullopt;
    if (is_filler(at_)) {
      at_ = {at_.position + 1, at_.offset + kSmallestEntryBytes};
      continue;
    }
    // The surer ways come first: the search also looks into payloads.
    std::optional<Entry> behind = behind_flipped_size();
    if (!behind) behind = follow_sizes(at_);
    if (!behind) behind = search();
    at_ = behind.value_or(Entry{.offset = file_.size()});
  }
  Entry found = at_;
  found.bytes = file_.subspan(at_.offset, size_of_first(file_.subspan(at_.offset)));
  at_ = {found.position + 1, found.offset + found.bytes.size()};
  return found;
}

bool EntryScanner::is_intact(const Entry& at) const {
  return begins_with_entry(stream_, at.position, file_.subspan(at.offset));
}

bool EntryScanner::is_filler(const Entry& at) const {
  return size_of_first(file_.subspan(at.offset)) == kSmallestEntryBytes &&
         is_intact({at.position ^ kFillerBit, at.offset});
}

std::optional<Bytes> EntryScanner::try_payload(std::size_t offset, std::size_t size) {
  if (!is_possible(size, file_.size() - offset) || budget_bytes_ < size + kGuessCostBytes) {
    return std::nullopt;
  }
  budget_bytes_ -= size + kGuessCostBytes;
  return file_.subspan(offset, size).subspan(kEntryHeadBytes);
}

// If one bit of the size has flipped, the entry's own CRC tells which.
std::optional<EntryScanner::Entry> EntryScanner::behind_flipped_size() {
  const std::byte* const head = &file_[at_.offset];
  for (std::uint32_t bit = 1; bit != 0; bit <<= 1) {
    const std::size_t size = kEntryHeadBytes + (load_le<std::uint32_t>(head + 4) ^ bit);
    const auto payload = try_payload(at_.offset, size);
    if (payload && crc_of(stream_, at_.position, *payload) == load_le<std::uint32_t>(head)) {
      return Entry{at_.position + 1, at_.offset + size};
    }
  }
  return std::nullopt;
}

// The next intact entry behind `from`, if the sizes up to it are right.
std::optional<EntryScanner::Entry> EntryScanner::follow_sizes(Entry from) {
  for (std::uint64_t guesses = 0; guesses < kGuessesTrustedMax; ++guesses) {
    const std::size_t size = size_of_first(file_.subspan(from.offset));
    if (!try_payload(from.offset, size)) break;
    from = {from.position + 1, from.offset + size};
    if (is_intact(from) || is_filler(from)) return from;
  }
  return std::nullopt;
}

std::uint32_t EntryScanner::crc_of_prefix(std::size_t bytes) {
  const std::size_t steps = bytes / kPrefixStepBytes;
  while (prefix_crcs_.size() <= steps) {
    const std::size_t known = (prefix_crcs_.size() - 1) * kPrefixStepBytes;
    prefix_crcs_.push_back(
        crc32c_extend(prefix_crcs_.back(), file_.subspan(known, kPrefixStepBytes)));
  }
  return crc32c_extend(prefix_crcs_[steps], file_.first(bytes).subspan(steps * kPrefixStepBytes));
}

// The one position with those upper 32 bits that fits the CRC at `offset`. The entry's CRC and the
// file's run over the same payload. So the time does not depend on its size.
std::uint64_t EntryScanner::position_at(std::size_t offset, std::size_t size, std::uint64_t upper) {
  const std::size_t payload_bytes = size - kEntryHeadBytes;
  const std::uint32_t at_end =
      load_le<std::uint32_t>(&file_[offset]) ^ crc_of_prefix(offset + size);
  const std::uint32_t of_front =
      difference_before(at_end, payload_bytes) ^ crc_of_prefix(offset + kEntryHeadBytes);
  return upper << 32 |
         difference_before(of_front ^ crc_of_front(stream_, upper << 32, payload_bytes), 8 + 4);
}

// Tries each offset. The position has to be one that the damaged bytes leave room for.
std::optional<EntryScanner::Entry> EntryScanner::search() {
  std::uint64_t guesses = 0;
  for (std::size_t offset = at_.offset + kSmallestEntryBytes; offset < file_.size(); ++offset) {
    const std::size_t size = size_of_first(file_.subspan(offset));
    if (!is_possible(size, file_.size() - offset)) continue;
    const std::uint64_t highest = at_.position + (offset - at_.offset) / kSmallestEntryBytes;
    guesses += highest - at_.position;
    for (std::uint64_t upper = at_.position >> 32; upper <= highest >> 32; ++upper) {
      const Entry found{position_at(offset, size, upper), offset};
      if (found.position <= at_.position || found.position > highest) continue;
      if (guesses <= kGuessesTrustedMax || offset + size == file_.size() ||
          is_intact({found.position + 1, offset + size}) || follow_sizes(found)) {
        return found;
      }
    }
  }
  return std::nullopt;
}

}  // namespace ringroad::stream
