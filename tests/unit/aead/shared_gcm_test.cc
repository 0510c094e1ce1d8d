// Encryption from and to memory that another core can write meanwhile. Here, this process writes it
// after each instruction that touches it.
#include <gtest/gtest.h>
#include <pthread.h>
#include <sys/mman.h>
#include <ucontext.h>

#include <algorithm>
#include <csignal>
#include <cstring>
#include <functional>
#include <vector>

#include "dataplane/aead/libraries.h"
#include "dataplane/aead/shared_gcm.h"
#include "dataplane/base/prng.h"
#include "tests/sanitized.h"

namespace ringroad {
namespace {

using Bytes = std::vector<std::byte>;

class SharedGcm : public ::testing::TestWithParam<KernelSet> {
 protected:
  SharedGcm() : fast_(make_ipsec_mb(GetParam())), key_(fast_->make_key(AeadSuite::kAes256Gcm)) {
    key_->set(std::array<std::byte, kAeadKeyBytes>{std::byte{7}});
  }
  void SetUp() override {
    if (shared_gcm::cipher_for(GetParam()) != &cipher()) GTEST_SKIP() << "this CPU lacks it";
  }
  static const shared_gcm::Cipher& cipher() {
    return GetParam() == KernelSet::kAvx2 ? shared_gcm::kAvx2Cipher : shared_gcm::kAvx512Cipher;
  }

  void fill(std::span<std::byte> bytes) {
    for (std::byte& byte : bytes) byte = std::byte(prng_.next());
  }
  Bytes sealed(const Bytes& plain) const {
    Bytes out(plain.size() + kAeadTagBytes);
    const Piece whole{plain.data(), plain.size()};
    key_->seal(nonce_, header_, {&whole, 1}, plain.size(), out.data());
    return out;
  }

  // Some are empty, some lie in one vector of the cipher's, some reach over several runs. Each is
  // copied to below the one before it, so that bytes read beyond its end are wrong. `room` has the
  // size of `bytes`.
  std::vector<Piece> cut(std::span<const std::byte> bytes, std::span<std::byte> room) {
    std::vector<Piece> pieces;
    while (!bytes.empty()) {
      const std::size_t most = prng_.below(3) == 0 ? 70 : 2'000;
      const std::size_t length = std::min<std::size_t>(prng_.below(most), bytes.size());
      const std::span<std::byte> place = room.last(length);
      std::ranges::copy(bytes.first(length), place.begin());
      pieces.push_back({length == 0 ? nullptr : place.data(), length});
      bytes = bytes.subspan(length);
      room = room.first(room.size() - length);
    }
    return pieces;
  }

  Prng prng_{1};
  const std::unique_ptr<AeadLibrary> fast_;
  const std::unique_ptr<AeadKey> key_;
  AeadNonce nonce_{};
  Bytes header_ = Bytes(32);
};

// Memory between two pages that nobody may touch.
class GuardedRoom {
 public:
  explicit GuardedRoom(std::size_t pages)
      : all_bytes_((pages + 2) * kPage),
        all_(static_cast<std::byte*>(
            mmap(nullptr, all_bytes_, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0))) {
    mprotect(all_ + kPage, pages * kPage, PROT_READ | PROT_WRITE);
  }
  ~GuardedRoom() { munmap(all_, all_bytes_); }

  std::span<std::byte> whole() const { return {all_ + kPage, all_bytes_ - 2 * kPage}; }
  // At the very begin, at the very end, or anywhere between.
  std::span<std::byte> take(std::size_t bytes, Prng& prng) const {
    const std::size_t last = whole().size() - bytes;
    const std::size_t places[] = {0, last, prng.below(last + 1)};
    return whole().subspan(places[prng.below(3)], bytes);
  }
  // Up to 64 bytes on both sides of what was taken: marks them, or tells whether the marks stand.
  void mark_beside(std::span<std::byte> taken) const {
    for (const auto side : beside(taken)) std::memcpy(side.data(), kMarks.data(), side.size());
  }
  bool is_marked_beside(std::span<std::byte> taken) const {
    return std::ranges::all_of(beside(taken), [](std::span<const std::byte> side) {
      return std::memcmp(side.data(), kMarks.data(), side.size()) == 0;
    });
  }

 private:
  static constexpr std::size_t kPage = 4'096;
  static constexpr auto kMarks = [] {
    std::array<std::byte, 64> marks;
    marks.fill(std::byte{0x5a});
    return marks;
  }();

  std::array<std::span<std::byte>, 2> beside(std::span<std::byte> taken) const {
    const auto before = static_cast<std::size_t>(taken.data() - whole().data());
    const std::size_t end = before + taken.size();
    return {whole().first(before).last(std::min(before, kMarks.size())),
            whole().subspan(end, std::min(whole().size() - end, kMarks.size()))};
  }

  const std::size_t all_bytes_;
  std::byte* const all_;
};

TEST_P(SharedGcm, AgreesWithBothLibrariesOnRandomFramesWhereverTheyLie) {
  constexpr std::size_t kBytesMax = 66'000;
  const auto is_same = [](std::span<const std::byte> a, const std::byte* b) {
    return std::memcmp(a.data(), b, a.size()) == 0;  // quicker than the library's, unoptimized
  };
  const auto library = make_openssl();
  const auto other = library->make_key(AeadSuite::kAes256Gcm);
  const GuardedRoom headers(1), plains(17), cuts(17), closed(17), opened(17);
  fill(headers.whole());
  fill(plains.whole());
  Bytes wanted(kBytesMax + kAeadTagBytes), again = wanted;
  for (std::size_t frame = 0; frame < sampled<std::size_t>(100'000); ++frame) {
    if (frame % 50 == 0) {
      std::array<std::byte, kAeadKeyBytes> secret;
      fill(secret);
      key_->set(secret);
      other->set(secret);
    }
    fill(nonce_);
    const std::span<std::byte> header = headers.take(prng_.below(65), prng_);
    const std::size_t most = frame % 50 == 0 ? kBytesMax : 600;
    const std::size_t bytes = frame < 2'000 ? frame : prng_.below(most + 1);
    const std::span<std::byte> plain = plains.take(bytes, prng_);
    const Piece whole{plain.data(), bytes};
    other->seal(nonce_, header, {&whole, 1}, bytes, wanted.data());
    key_->seal(nonce_, header, {&whole, 1}, bytes, again.data());

    const std::span<std::byte> there = closed.take(bytes + kAeadTagBytes, prng_);
    closed.mark_beside(there);
    const std::vector<Piece> pieces = cut(plain, cuts.take(bytes, prng_));
    key_->seal_shared(nonce_, header, pieces, bytes, there.data(), frame % 2 == 0);
    ASSERT_TRUE(is_same(there, wanted.data())) << bytes << " bytes";
    ASSERT_TRUE(is_same(there, again.data())) << bytes << " bytes";
    ASSERT_TRUE(closed.is_marked_beside(there)) << bytes << " bytes";

    const std::span<std::byte> here = opened.take(bytes, prng_);
    opened.mark_beside(here);
    ASSERT_TRUE(key_->open_shared(nonce_, header, there, here.data()));
    ASSERT_TRUE(is_same(here, plain.data())) << bytes << " bytes";
    ASSERT_TRUE(opened.is_marked_beside(here)) << bytes << " bytes";
    Bytes in_place(there.begin(), there.end());
    ASSERT_TRUE(key_->open_shared(nonce_, header, in_place, in_place.data()));
    ASSERT_TRUE(is_same(plain, in_place.data())) << bytes << " bytes";
    there[prng_.below(there.size())] ^= std::byte{1};
    ASSERT_FALSE(key_->open_shared(nonce_, header, there, here.data()));
  }
}

// The part of a core dump about a thread that has just done some work: its stack and its wide
// registers.
class Remains {
 public:
  explicit Remains(std::function<void()> work) : work_(std::move(work)) {
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    pthread_attr_setstack(&attributes, stack_.whole().data(), stack_.whole().size());
    pthread_t thread;
    EXPECT_EQ(pthread_create(&thread, &attributes, run, this), 0);
    pthread_join(thread, nullptr);
    pthread_attr_destroy(&attributes);
  }

  bool have(std::span<const std::uint8_t, 16> secret) const {
    const auto stack = stack_.whole();
    return memmem(stack.data(), stack.size(), secret.data(), secret.size()) != nullptr ||
           memmem(registers_.data(), registers_.size(), secret.data(), secret.size()) != nullptr;
  }

 private:
  static void* run(void* argument) {
    auto* const self = static_cast<Remains*>(argument);
    self->work_();
    if (!__builtin_cpu_supports("avx512f")) {
      asm volatile(
          ".irp i,0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15\n\t"
          "vmovdqu %%ymm\\i,\\i*64(%0)\n\t"
          ".endr"
          :
          : "r"(self->registers_.data())
          : "memory");
      return nullptr;
    }
    asm volatile(
        ".irp i,0,1,2,3,4,5,6,7,8,9,10,11,12,13,14,15\n\t"
        "vmovdqu64 %%zmm\\i,\\i*64(%0)\n\t"
        ".endr\n\t"
        ".irp i,16,17,18,19,20,21,22,23,24,25,26,27,28,29,30,31\n\t"
        "vmovdqu64 %%zmm\\i,\\i*64(%0)\n\t"
        ".endr"
        :
        : "r"(self->registers_.data())
        : "memory");
    return nullptr;
  }

  const std::function<void()> work_;
  const GuardedRoom stack_{256};
  std::array<std::byte, 32 * 64> registers_{};
};

// Not of instrumented code, which keeps more there. clang leaves powers of the hash's key.
TEST_P(SharedGcm, LeavesNoKeyOnTheStackOrInRegisters) {
#ifdef RINGROAD_IS_SANITIZED
  GTEST_SKIP() << "a sanitizer is at work";
#endif
  const auto key = std::make_unique<shared_gcm::Key>();
  const auto rounds = std::make_unique<std::array<std::uint8_t, sizeof key->rounds>>();
  for (std::uint8_t& byte : *rounds) byte = static_cast<std::uint8_t>(prng_.next());
  const Bytes plain(5'000);
  Bytes out(plain.size() + kAeadTagBytes), back(out.size());
  const auto seal = [&](bool is_far) {
    const Piece pieces[] = {{plain.data(), 1'000}, {plain.data(), 30}, {plain.data(), 3'970}};
    cipher().seal(*key, nonce_.data(), header_.data(), header_.size(), pieces, plain.size(),
                  out.data(), is_far);
  };
  const std::function<void()> works[] = {
      [&] { shared_gcm::prepare(*key, rounds->data(), cipher()); }, [&] { seal(false); },
      [&] { seal(true); },
      [&] {
        cipher().open(*key, nonce_.data(), header_.data(), header_.size(), out.data(), plain.size(),
                      back.data(), back.data() + plain.size());
      }};
  for (std::size_t i = 0; i < std::size(works); ++i) {
    const Remains remains(works[i]);
    for (const auto& round : key->rounds) EXPECT_FALSE(remains.have(round)) << "work " << i;
#ifndef __clang__
    for (std::size_t power = 0; power <= shared_gcm::kBlocks; ++power) {
      EXPECT_FALSE(remains.have(key->powers[power])) << "work " << i << ", power " << power;
    }
#endif
  }
  const Remains copies([&] {
    std::array<std::uint8_t, 16> copy;
    std::copy_n(key->rounds[14], copy.size(), copy.begin());
    asm volatile("" : : "r"(copy.data()) : "memory");
  });
  EXPECT_TRUE(copies.have(key->rounds[14])) << "the search finds what is there";
}

// Pages that nobody may touch but one instruction at a time; after each comes a call.
class WatchedPages {
 public:
  explicit WatchedPages(std::function<void()> after_touch) : after_touch_(std::move(after_touch)) {
    pages_ = static_cast<std::byte*>(
        mmap(nullptr, kBytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0));
    watched_ = this;
    struct sigaction action{};
    action.sa_flags = SA_SIGINFO;
    action.sa_sigaction = on_fault;
    sigaction(SIGSEGV, &action, &fault_before_);
    action.sa_sigaction = on_step;
    sigaction(SIGTRAP, &action, &step_before_);
  }
  ~WatchedPages() {
    sigaction(SIGSEGV, &fault_before_, nullptr);
    sigaction(SIGTRAP, &step_before_, nullptr);
    munmap(pages_, kBytes);
  }

  std::byte* data() const { return pages_; }
  void allow(bool is_allowed) const {
    mprotect(pages_, kBytes, is_allowed ? PROT_READ | PROT_WRITE : PROT_NONE);
  }

 private:
  static constexpr std::size_t kBytes = 4 * 4'096;
  static constexpr greg_t kSingleStep = 0x100;

  static greg_t& flags_of(void* context) {
    return static_cast<ucontext_t*>(context)->uc_mcontext.gregs[REG_EFL];
  }
  static void on_fault(int, siginfo_t* fault, void* context) {
    const auto* const at = static_cast<const std::byte*>(fault->si_addr);
    if (at < watched_->pages_ || at >= watched_->pages_ + kBytes) std::abort();
    watched_->allow(true);
    flags_of(context) |= kSingleStep;
  }
  static void on_step(int, siginfo_t*, void* context) {
    flags_of(context) &= ~kSingleStep;
    watched_->after_touch_();
    watched_->allow(false);
  }

  static inline WatchedPages* watched_ = nullptr;
  const std::function<void()> after_touch_;
  std::byte* pages_;
  struct sigaction fault_before_{}, step_before_{};
};

constexpr std::size_t kOffset = 74;  // as behind a packet's headers

TEST_P(SharedGcm, OpensWhatWasAuthenticatedWhileAnotherCoreWritesThere) {
  Bytes plain(3'000);
  fill(plain);
  const Bytes wanted = sealed(plain);
  // One of the reads finds other bytes than those before and after it.
  std::size_t reads = 0, odd_read = 0;
  std::byte* place = nullptr;
  const auto change = [&] {
    for (std::size_t i = 0; i < plain.size(); ++i) place[i] ^= std::byte{0xff};
  };
  WatchedPages pages([&] {
    const std::size_t read = reads++;
    if (read == odd_read || read + 1 == odd_read) change();
  });
  place = pages.data() + kOffset;
  std::size_t refused = 0;
  do {
    pages.allow(true);
    std::copy(wanted.begin(), wanted.end(), place);
    if (odd_read == 0) change();
    pages.allow(false);
    reads = 0;
    Bytes opened(plain.size());
    if (key_->open_shared(nonce_, header_, {place, wanted.size()}, opened.data())) {
      ASSERT_EQ(opened, plain) << "read " << odd_read;
    } else {
      ++refused;
    }
  } while (++odd_read < reads);
  EXPECT_GE(refused, plain.size() / (16 * cipher().vector_blocks));
  EXPECT_GE(refused + 2, reads) << "all reads but those of the tag";
}

// Otherwise two payloads could be encrypted with the same key and nonce.
TEST_P(SharedGcm, EncryptsOnePayloadWhileAProgramChangesIt) {
  Bytes plain(3'000);
  fill(plain);
  // Each touch finds other bytes than the one before.
  std::byte* place = nullptr;
  WatchedPages pages([&] {
    for (std::size_t i = 0; i < plain.size(); ++i) place[i] ^= std::byte{0xff};
  });
  place = pages.data() + kOffset;
  std::ranges::copy(plain, place);
  pages.allow(false);
  Bytes closed(plain.size() + kAeadTagBytes), opened(plain.size());
  const std::size_t cut = 1'000;
  const Piece pieces[] = {{place, cut}, {place + cut, plain.size() - cut}};
  key_->seal_shared(nonce_, header_, pieces, plain.size(), closed.data(), true);
  pages.allow(true);
  ASSERT_TRUE(key_->open_shared(nonce_, header_, closed, opened.data()));
  for (std::size_t i = 0; i < plain.size(); ++i) {
    ASSERT_TRUE(opened[i] == plain[i] || opened[i] == ~plain[i]) << "byte " << i;
  }
  EXPECT_NE(opened, plain);
}

TEST_P(SharedGcm, ReadsNothingBackOfWhatItWrote) {
  Bytes plain(3'000);
  fill(plain);
  const Bytes wanted = sealed(plain);
  const Piece whole{plain.data(), plain.size()};
  for (const bool is_far : {false, true}) {
    // Another core overwrites the bytes as soon as they are written.
    Bytes written(wanted.size());
    std::vector<int> writes(wanted.size());
    std::byte* place = nullptr;
    WatchedPages pages([&] {
      for (std::size_t i = 0; i < wanted.size(); ++i) {
        if (place[i] == ~wanted[i]) continue;
        written[i] = place[i];
        ++writes[i];
        place[i] = ~wanted[i];
      }
    });
    place = pages.data() + kOffset;
    std::transform(wanted.begin(), wanted.end(), place, [](std::byte byte) { return ~byte; });
    pages.allow(false);
    key_->seal_shared(nonce_, header_, {&whole, 1}, plain.size(), place, is_far);
    pages.allow(true);
    EXPECT_EQ(written, wanted);
    EXPECT_EQ(std::count(writes.begin(), writes.end(), 1), writes.size()) << "each once";
  }
}

INSTANTIATE_TEST_SUITE_P(Widths, SharedGcm, testing::Values(KernelSet::kAvx2, KernelSet::kAvx512),
                         [](const auto& set) {
                           return set.param == KernelSet::kAvx2 ? "avx2" : "avx512";
                         });

}  // namespace
}  // namespace ringroad
