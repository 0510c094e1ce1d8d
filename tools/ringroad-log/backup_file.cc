#include "tools/ringroad-log/backup_file.h"

#include <fcntl.h>
#include <openssl/evp.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <vector>

#include "dataplane/base/check.h"
#include "dataplane/base/coder.h"
#include "dataplane/base/hex.h"
#include "dataplane/base/text_bytes.h"
#include "dataplane/system/file_descriptor.h"
#include "dataplane/system/open_file.h"
#include "dataplane/system/text.h"

namespace ringroad::backup {

namespace {

constexpr std::string_view kFirstLine = "ringroad-backup 1\n";
constexpr std::uint64_t kEnd = ~std::uint64_t{0};
// So much goes to the disk at a time: a node's log may share it.
constexpr std::uint64_t kFlushBytes = 16 << 20;

using Head = std::array<std::byte, 12>;
using Hash = std::array<std::byte, 32>;

Head head_of(std::uint64_t stream, std::size_t size) {
  Head head{};
  Writer writer(head);
  writer.number(stream);
  writer.number(static_cast<std::uint32_t>(size));
  return head;
}

Digest new_digest() {
  Digest digest(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  RR_CHECK(digest != nullptr && EVP_DigestInit_ex(digest.get(), EVP_sha256(), nullptr) == 1);
  return digest;
}

void update(const Digest& digest, Bytes bytes) {
  RR_CHECK(EVP_DigestUpdate(digest.get(), bytes.data(), bytes.size()) == 1);
}

// The digest begins anew.
Hash take_hash(Digest& digest) {
  Hash hash{};
  RR_CHECK(EVP_DigestFinal_ex(digest.get(), reinterpret_cast<unsigned char*>(hash.data()),
                              nullptr) == 1);
  digest = new_digest();
  return hash;
}

absl::Status check_first_line(std::string_view line) {
  if (line == kFirstLine) return absl::OkStatus();
  return absl::FailedPreconditionError(
      line.starts_with(kMagic) ? "is damaged, or a backup by a later release"
      : line.starts_with("{\"cluster\":")
          ? "has only keys; fix: start a new cluster, and run ringroad registry restore"
          : "is no backup by ringroad cluster backup or ringroad log backup");
}

}  // namespace

FileWriter::FileWriter(std::string path) : path_(std::move(path)), digest_(new_digest()) {}

FileWriter::~FileWriter() {
  if (file_ != nullptr) (void)std::fclose(file_);
  if (!draft_.empty()) ::unlink(draft_.c_str());
}

absl::Status FileWriter::failure() const {
  const char* const why = std::strerror(errno);
  return absl::FailedPreconditionError(cat(printable(path_), ": ", why));
}

absl::Status FileWriter::open() {
  if (path_ == "-")
    return absl::InvalidArgumentError("a backup cannot go to standard output; fix: name a file");
  std::error_code ignored;
  const std::string fault = std::filesystem::is_symlink(path_, ignored)
                                ? "is a link, not a regular file"
                                : file_type_fault(path_, Pipes::kRefused);
  if (!fault.empty())
    return absl::FailedPreconditionError(cat(printable(path_), ": ", fault, "; fix: another name"));
  std::string draft = path_ + ".part-XXXXXX";
  const int descriptor = ::mkostemp(draft.data(), O_CLOEXEC);
  if (descriptor < 0) return failure();
  draft_ = std::move(draft);
  file_ = ::fdopen(descriptor, "w");
  RR_CHECK(file_ != nullptr);
  return write(bytes_in(kFirstLine)) ? absl::OkStatus() : failure();
}

bool FileWriter::write(Bytes bytes) {
  update(digest_, bytes);
  const std::uint64_t before = std::exchange(bytes_, bytes_ + bytes.size());
  return std::fwrite(bytes.data(), 1, bytes.size(), file_) == bytes.size() &&
         (before / kFlushBytes == bytes_ / kFlushBytes || ::fdatasync(::fileno(file_)) == 0);
}

absl::Status FileWriter::add(std::uint64_t stream, Bytes bytes) {
  if (bytes.size() > kRecordBytesMax)
    return absl::InternalError("a page of the backup is too large");
  if (bytes.empty() || (write(head_of(stream, bytes.size())) && write(bytes)))
    return absl::OkStatus();
  return failure();
}

absl::StatusOr<std::string> FileWriter::finish() {
  if (!write(head_of(kEnd, sizeof(Hash)))) return failure();
  const Hash hash = take_hash(digest_);
  if (!write(hash) || std::fflush(file_) != 0 || ::fsync(::fileno(file_)) != 0 ||
      ::rename(draft_.c_str(), path_.c_str()) != 0) {
    return failure();
  }
  draft_.clear();
  const std::filesystem::path parent = std::filesystem::path(path_).parent_path() / ".";
  const FileDescriptor folder{::open(parent.c_str(), O_RDONLY | O_CLOEXEC)};
  if (folder.valid() && ::fsync(folder.get()) != 0) return failure();
  return hex_of(Bytes(hash));
}

absl::StatusOr<std::string> read_records(std::istream& file, const TakeRecord& take) {
  Digest digest = new_digest();
  std::vector<std::byte> bytes;
  const auto read = [&](std::size_t size) {
    bytes.resize(size);
    file.read(reinterpret_cast<char*>(bytes.data()), static_cast<std::streamsize>(size));
    update(digest, bytes);
    return file.good();
  };
  read(kFirstLine.size());
  if (absl::Status status = check_first_line(text_in(Bytes(bytes))); !status.ok()) return status;
  while (read(sizeof(Head))) {
    const auto stream = load_le<std::uint64_t>(bytes.data());
    const auto size = load_le<std::uint32_t>(&bytes[8]);
    if (size > kRecordBytesMax) return absl::DataLossError("a record has a wrong size");
    const Hash hash = stream == kEnd ? take_hash(digest) : Hash{};
    if (!read(size)) break;
    if (stream == kEnd) {
      if (!std::ranges::equal(bytes, hash)) return absl::DataLossError("its checksum is wrong");
      if (file.peek() != EOF) return absl::DataLossError("bytes follow its end");
      return hex_of(Bytes(hash));
    }
    if (absl::Status status = take(stream, bytes); !status.ok()) return status;
  }
  return absl::DataLossError(file.bad() ? "a part cannot be read" : "its end is missing");
}

void Meter::show(std::uint64_t bytes, std::uint64_t expected_bytes) {
  const auto now = std::chrono::steady_clock::now();
  if (now - told_at_ < std::chrono::seconds(2)) return;
  told_at_ = now;
  tell_(cat(megabytes(bytes), " of about ", megabytes(std::max(bytes, expected_bytes)), " are ",
            what_));
}

}  // namespace ringroad::backup
