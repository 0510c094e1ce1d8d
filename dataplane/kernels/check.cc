#include "dataplane/kernels/check.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <vector>

#include "absl/strings/str_format.h"
#include "dataplane/base/check.h"
#include "dataplane/base/prng.h"
#include "dataplane/kernels/choose.h"
#include "dataplane/kernels/crc32c.h"

namespace ringroad {
namespace {

constexpr std::size_t kAlignments = 64;
constexpr std::byte kUntouched{0xa5};

// Bytes that end where the next page faults.
class GuardedBytes {
 public:
  explicit GuardedBytes(std::size_t bytes) {
    const auto page = static_cast<std::size_t>(getpagesize());
    mapped_ = (bytes + page - 1) / page * page + page;
    void* start =
        mmap(nullptr, mapped_, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    RR_CHECK(start != MAP_FAILED);
    start_ = static_cast<std::byte*>(start);
    RR_CHECK(mprotect(start_ + mapped_ - page, page, PROT_NONE) == 0);
    end_ = start_ + mapped_ - page;
  }
  ~GuardedBytes() { munmap(start_, mapped_); }
  GuardedBytes(const GuardedBytes&) = delete;
  GuardedBytes& operator=(const GuardedBytes&) = delete;

  std::byte* end() const { return end_; }

 private:
  std::size_t mapped_ = 0;
  std::byte* start_ = nullptr;
  std::byte* end_ = nullptr;
};

class Checker {
 public:
  Checker(const Kernels& kernels, std::size_t length_max, std::uint64_t seed)
      : kernels_(kernels),
        prng_(seed),
        source_(length_max + kAlignments),
        target_(length_max + 2 * kAlignments),
        whole_(length_max) {
    for (std::byte* at = source_.end() - length_max - kAlignments; at != source_.end(); ++at) {
      *at = static_cast<std::byte>(prng_.next());
    }
  }

  // The target ends `gap` bytes before the page that faults. The source ends elsewhere, so that
  // each length meets every alignment of both, and mostly two that differ.
  bool check(std::size_t length, std::size_t gap) {
    const std::size_t source_gap = (gap * 29 + length) % kAlignments;
    const std::byte* const source_end = source_.end() - source_gap;
    const std::byte* const from = source_end - length;
    const std::uint32_t before = static_cast<std::uint32_t>(prng_.next());
    ++result_.cases;
    if (kernels_.crc32c(before, from, length) != crc32c_inline_extend(before, {from, length})) {
      return fail("crc32c", length, source_gap, 1);
    }
    std::byte* const to = target_.end() - gap - length;
    if (!moves(kernels_.copy, "copy", to, from, length, gap) ||
        !moves(kernels_.copy_away, "copy_away", to, from, length, gap)) {
      return false;
    }
    cut(source_end, length);
    const std::uint32_t want = crc32c_inline_extend(before, {whole_.data(), length});
    if (!copies(kernels_.gather, "gather", to, length, gap, before, want) ||
        !copies(kernels_.gather_away, "gather_away", to, length, gap, before, want)) {
      return false;
    }
    clear(to, length, gap);
    kernels_.pack(to, pieces_.data(), pieces_.size());
    return holds(to, whole_.data(), length) || fail("pack", length, gap, pieces_.size());
  }

  KernelCheck result() && { return std::move(result_); }

 private:
  bool copies(decltype(Kernels::gather) gather, const char* name, std::byte* to, std::size_t length,
              std::size_t gap, std::uint32_t before, std::uint32_t want) {
    clear(to, length, gap);
    const std::uint32_t got = gather(before, to, pieces_.data(), pieces_.size(), length);
    return (got == want && holds(to, whole_.data(), length)) ||
           fail(name, length, gap, pieces_.size());
  }

  bool moves(decltype(Kernels::copy) copy, const char* name, std::byte* to, const std::byte* from,
             std::size_t length, std::size_t gap) {
    clear(to, length, gap);
    copy(to, from, length);
    return holds(to, from, length) || fail(name, length, gap, 1);
  }

  static void clear(std::byte* to, std::size_t length, std::size_t gap) {
    std::memset(to - kAlignments, static_cast<int>(kUntouched), length + kAlignments + gap);
  }
  // Whether `to` holds those bytes, and nothing beside them.
  bool holds(const std::byte* to, const std::byte* from, std::size_t length) const {
    const auto is_untouched = [](std::byte byte) { return byte == kUntouched; };
    return std::memcmp(to, from, length) == 0 && std::all_of(to - kAlignments, to, is_untouched) &&
           std::all_of<const std::byte*>(to + length, target_.end(), is_untouched);
  }

  // One piece, pieces of one length, often a cache line, or of any, a few of them empty. Each lies
  // below the one before, so that none goes on where another ended. whole_ has them in order.
  void cut(const std::byte* end, std::size_t length) {
    pieces_.clear();
    const std::uint64_t way = prng_.below(3);
    const std::size_t equal = prng_.below(2) == 0 ? 64 : 1 + prng_.below(200);
    for (std::size_t at = 0; at < length;) {
      const std::size_t wanted = way == 0 ? length : way == 1 ? equal : prng_.below(300);
      const std::size_t bytes = std::min(wanted, length - at);
      end -= bytes;
      std::memcpy(&whole_[at], end, bytes);
      pieces_.push_back({end, bytes});
      at += bytes;
    }
  }

  bool fail(const char* what, std::size_t length, std::size_t gap, std::size_t pieces) {
    result_.problem = absl::StrFormat(
        "%s kernels: %s is wrong for %u bytes in %u pieces, %u bytes before the end of a page",
        kernel_set_name(kernels_.set), what, length, pieces, gap);
    return false;
  }

  const Kernels& kernels_;
  Prng prng_;
  GuardedBytes source_, target_;
  std::vector<Piece> pieces_;
  std::vector<std::byte> whole_;
  KernelCheck result_;
};

}  // namespace

KernelCheck check_kernels(const Kernels& kernels, std::size_t length_max, std::uint64_t seed) {
  Checker checker{kernels, length_max, seed};
  for (std::size_t length = 0; length <= length_max; ++length) {
    for (std::size_t gap = 0; gap < kAlignments; ++gap) {
      if (!checker.check(length, gap)) return std::move(checker).result();
    }
  }
  return std::move(checker).result();
}

}  // namespace ringroad
