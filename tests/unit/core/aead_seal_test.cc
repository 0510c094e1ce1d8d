#include "dataplane/core/aead_seal.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <memory>
#include <new>
#include <string>

#include "dataplane/aead/libraries.h"
#include "dataplane/core/frame_codec.h"
#include "dataplane/core/received_packets.h"
#include "dataplane/kernels/choose.h"

namespace ringroad {
namespace {

constexpr std::uint32_t kFrameBytes = 9'000;
using Frame = std::vector<std::byte>;

// Counts the keys that are derived.
class CountingLibrary final : public AeadLibrary {
 public:
  const char* name() const override { return library_->name(); }
  std::unique_ptr<AeadKey> make_key(AeadSuite suite) override { return library_->make_key(suite); }
  void expand(std::span<const std::byte, kAeadKeyBytes> secret, std::span<const std::byte> info,
              std::span<std::byte> out) override {
    ++derived;
    library_->expand(secret, info, out);
  }

  int derived = 0;

 private:
  std::unique_ptr<AeadLibrary> library_ = make_ipsec_mb();
};

LinkSecret secret_of(std::uint64_t id) {
  LinkSecret secret;
  secret.bytes.fill(std::byte(id ^ id >> 8));
  secret.id = id;
  return secret;
}

// A frame of one record and that payload, in pieces of up to `piece` bytes.
Frame closed(AeadSeal& seal, std::uint64_t number, const std::string& payload,
             std::size_t piece = 100, std::uint32_t own_session = 7, std::uint32_t peer = 8,
             FrameReader reader = FrameReader::kThisCore) {
  Frame frame(kFrameHeaderBytes + kRecordSlotBytes + payload.size() + seal.trailer_bytes());
  const FrameHeader header{.version = kFrameVersion,
                           .kind = static_cast<std::uint8_t>(FrameKind::kData),
                           .key_epoch = seal.key_epoch(),
                           .source_node = 1,
                           .destination_node = 2,
                           .destination_session = peer,
                           .record_slots = 1,
                           .packet_number = number,
                           .frame_bytes = static_cast<std::uint32_t>(frame.size()),
                           .source_session = own_session};
  std::byte* const place = seal.place(frame.data());
  store_record(place, header);
  store_record(place + kFrameHeaderBytes, PingRecord{});
  std::vector<Piece> pieces;
  for (std::size_t at = 0; at < payload.size(); at += piece) {
    pieces.push_back({reinterpret_cast<const std::byte*>(payload.data()) + at,
                      std::min(piece, payload.size() - at)});
  }
  seal.close(frame, {.pieces = pieces, .bytes = payload.size(), .reader = reader});
  return frame;
}

std::string payload_of(const Frame& frame) {
  const auto* at =
      reinterpret_cast<const char*>(frame.data()) + kFrameHeaderBytes + kRecordSlotBytes;
  return {at, frame.size() - kFrameHeaderBytes - kRecordSlotBytes - kAeadTagBytes};
}

struct Way {
  const char* name;
  AeadSuite suite;
  const Kernels* kernels;
};

class Sealed : public ::testing::TestWithParam<Way> {
 protected:
  Sealed() {
    sender_.install(secret_of(0x102), true);
    receiver_.install(secret_of(0x102), false);
    EXPECT_EQ(open(closed(sender_, 0, "first")), FrameError::kNone);
    receiver_.begin_session(SessionId{8}, SessionId{7});
  }
  FrameError open(Frame frame) { return receiver_.open(frame); }

  CountingLibrary library_;
  AeadSeal sender_{library_, *GetParam().kernels, GetParam().suite, kFrameBytes};
  AeadSeal receiver_{library_, *GetParam().kernels, GetParam().suite, kFrameBytes};
};

// The widest kernels let the cipher itself read and write shared memory, where it can.
INSTANTIATE_TEST_SUITE_P(
    , Sealed,
    ::testing::Values(Way{"AesGcm", AeadSuite::kAes256Gcm, &kPortableKernels},
                      Way{"AesGcmWide", AeadSuite::kAes256Gcm, &best_kernels()},
                      Way{"ChaCha", AeadSuite::kChaCha20Poly1305, &kPortableKernels}),
    [](const auto& way) { return way.param.name; });

TEST(RandomNonces, TravelBehindTheTagAndAreProtectedAsAllElse) {
  const auto library = make_openssl();
  AeadSeal sender(*library, best_kernels(), AeadSuite::kAes256GcmRandomNonce, kFrameBytes);
  AeadSeal receiver(*library, best_kernels(), AeadSuite::kAes256GcmRandomNonce, kFrameBytes);
  sender.install(secret_of(0x102), true);
  receiver.install(secret_of(0x102), false);
  ASSERT_EQ(sender.trailer_bytes(), kAeadTagBytes + kAeadNonceBytes);

  Frame frame = closed(sender, 0, "ten boxes", 4, 7, 8, FrameReader::kFarCore);
  const Frame again = closed(sender, 0, "ten boxes");
  EXPECT_FALSE(
      std::equal(frame.end() - kAeadNonceBytes, frame.end(), again.end() - kAeadNonceBytes));
  for (std::size_t at = 0; at < frame.size(); ++at) {
    Frame changed = frame;
    changed[at] ^= std::byte{1};
    EXPECT_NE(receiver.open(changed), FrameError::kNone) << "byte " << at;
  }
  ASSERT_EQ(receiver.open(frame), FrameError::kNone);
  EXPECT_TRUE(payload_of(frame).starts_with("ten boxes"));
  receiver.begin_session(SessionId{8}, SessionId{7});
  frame = again;
  EXPECT_EQ(receiver.open(frame), FrameError::kDuplicate) << "its number counts, not its nonce";
}

TEST_P(Sealed, HidesPayloadsAndGivesThemBack) {
  const std::string text(5'000, 'x');
  for (const std::size_t piece : {64u, 2'500u, 5'000u}) {
    Frame frame = closed(sender_, piece, text, piece);
    EXPECT_EQ(payload_of(frame).find("xxxx"), std::string::npos);
    ASSERT_EQ(receiver_.open(frame), FrameError::kNone);
    EXPECT_EQ(payload_of(frame), text);
  }
}

TEST_P(Sealed, WritesTheSameForEveryReader) {
  const std::string text(5'000, 'x');
  for (const std::size_t piece : {64u, 2'500u}) {
    const Frame here = closed(sender_, 1, text, piece);
    EXPECT_EQ(closed(sender_, 1, text, piece, 7, 8, FrameReader::kOtherCore), here);
    EXPECT_EQ(closed(sender_, 1, text, piece, 7, 8, FrameReader::kFarCore), here);
  }
}

TEST(SealedKernels, AgreeOnLongFrames) {
  const auto library = make_ipsec_mb();
  AeadSeal wide(*library, best_kernels(), AeadSuite::kAes256Gcm, kFrameBytes);
  AeadSeal narrow(*library, kPortableKernels, AeadSuite::kAes256Gcm, kFrameBytes);
  for (AeadSeal* const seal : {&wide, &narrow}) seal->install(secret_of(0x102), true);
  std::string text;
  for (std::size_t i = 0; i < kAwayBytesMin + 20; ++i) text += static_cast<char>(i * i >> 3);
  for (std::size_t bytes = kAwayBytesMin - 100; bytes <= text.size(); ++bytes) {
    const std::string payload = text.substr(0, bytes);
    const Frame there = closed(wide, bytes, payload, 700);
    ASSERT_EQ(closed(narrow, bytes, payload, 700), there) << bytes;
    ASSERT_EQ(closed(wide, bytes, payload, 40), there) << bytes;
    for (AeadSeal* const seal : {&wide, &narrow}) {
      Frame frame = there, changed = there;
      ASSERT_EQ(seal->open(frame), FrameError::kNone) << bytes;
      ASSERT_EQ(payload_of(frame), payload);
      changed[bytes] ^= std::byte{1};
      ASSERT_EQ(seal->open(changed), FrameError::kChecksum) << bytes;
    }
  }
}

TEST_P(Sealed, RefusesWhatWasChangedCutOrIsForeignAndGoesOn) {
  const Frame frame = closed(sender_, 1, "payload");
  for (std::size_t i = 0; i < frame.size(); ++i) {
    Frame changed = frame;
    changed[i] ^= std::byte{0x10};
    EXPECT_NE(open(changed), FrameError::kNone) << "byte " << i;
  }
  EXPECT_NE(open(Frame(frame.begin(), frame.end() - 1)), FrameError::kNone);
  AeadSeal foreign(library_, *GetParam().kernels, GetParam().suite, kFrameBytes);
  LinkSecret other = secret_of(0x102);
  other.bytes[0] ^= std::byte{1};
  foreign.install(other, true);
  EXPECT_EQ(open(closed(foreign, 1, "payload")), FrameError::kChecksum);
  EXPECT_EQ(open(frame), FrameError::kNone);
}

TEST_P(Sealed, OpensEachFrameOnce) {
  const Frame early = closed(sender_, 5, "a"), late = closed(sender_, 3, "b");
  EXPECT_EQ(open(early), FrameError::kNone);
  EXPECT_EQ(open(late), FrameError::kNone);
  EXPECT_EQ(open(early), FrameError::kDuplicate);
  EXPECT_EQ(open(late), FrameError::kDuplicate);
  EXPECT_EQ(open(closed(sender_, 0, "first")), FrameError::kDuplicate) << "opened the session";
  EXPECT_EQ(open(closed(sender_, 5 + kPacketWindow, "c")), FrameError::kNone);
  EXPECT_EQ(open(closed(sender_, 4, "too old")), FrameError::kDuplicate);
  EXPECT_EQ(open(closed(sender_, 6, "just in time")), FrameError::kNone);
}

TEST_P(Sealed, ChangesKeysWithTheNumbers) {
  constexpr std::uint64_t kBlock = std::uint64_t{1} << kKeyPacketsLog2;
  EXPECT_EQ(open(closed(sender_, 2 * kBlock, "a")), FrameError::kChecksum) << "not yet";
  EXPECT_EQ(open(closed(sender_, kBlock, "b")), FrameError::kNone);
  EXPECT_EQ(open(closed(sender_, kBlock - 1, "c")), FrameError::kNone) << "overtaken";
  EXPECT_EQ(open(closed(sender_, 2 * kBlock, "d")), FrameError::kNone);
}

// Nobody can make an end derive keys at will.
TEST_P(Sealed, DerivesNoKeyForNumbersAndSecretsThatCannotCome) {
  Frame frame = closed(sender_, 1, "x");
  const int before = library_.derived;
  for (std::uint64_t number = 1; number < 100; ++number) {
    const std::uint64_t far = number << (kKeyPacketsLog2 + 1);
    std::memcpy(frame.data() + offsetof(FrameHeader, packet_number), &far, sizeof far);
    EXPECT_EQ(open(frame), FrameError::kChecksum);
    frame[offsetof(FrameHeader, key_epoch)] = std::byte(number + 2);
  }
  EXPECT_EQ(library_.derived, before);
}

TEST_P(Sealed, FollowsToANewSecretAndForgetsTheOld) {
  const Frame before = closed(sender_, 10, "old"), late = closed(sender_, 11, "old");
  receiver_.install(secret_of(0x203), false);
  EXPECT_EQ(receiver_.key_epoch(), 2) << "the peer may not have the new one";
  sender_.install(secret_of(0x203), true);
  EXPECT_EQ(open(before), FrameError::kNone);
  EXPECT_EQ(receiver_.key_epoch(), 2);
  EXPECT_EQ(open(closed(sender_, 12, "new")), FrameError::kNone);
  EXPECT_EQ(receiver_.key_epoch(), 3);
  receiver_.retire();
  EXPECT_EQ(open(late), FrameError::kChecksum);
  EXPECT_EQ(open(closed(sender_, 13, "new")), FrameError::kNone);
}

// Anybody can send hellos.
TEST_P(Sealed, DerivesNoKeyForAHello) {
  const int before = library_.derived;
  for (std::uint32_t bytes = 512; bytes < 1'512; ++bytes) receiver_.expect_peer({1, 1, bytes, 1});
  EXPECT_EQ(library_.derived, before);
  EXPECT_EQ(open(closed(sender_, 1, "x")), FrameError::kNone);
  EXPECT_EQ(library_.derived, before) << "the present session's key stays";
}

TEST_P(Sealed, EndsTheOldSecretWhoseNameTheNewOneHas) {
  const Frame old = closed(sender_, 1, "old");
  sender_.install(secret_of(0x302), true);
  receiver_.install(secret_of(0x302), true);
  EXPECT_EQ(open(old), FrameError::kChecksum);
  EXPECT_EQ(open(closed(sender_, 2, "new")), FrameError::kNone);
}

// The object's memory is read when the object is gone, as somebody with a core dump could.
TEST(SealedMemory, HasNoSecretThatWasForgotten) {
  alignas(AeadSeal) std::array<std::byte, sizeof(AeadSeal)> memory{};
  const auto library = make_ipsec_mb();
  const LinkSecret secret = secret_of(0x102);
  const auto has_secret = [&] { return !std::ranges::search(memory, secret.bytes).empty(); };
  auto* const seal =
      new (memory.data()) AeadSeal(*library, kPortableKernels, AeadSuite::kAes256Gcm, kFrameBytes);
  seal->install(secret, true);
  EXPECT_TRUE(has_secret());
  seal->forget();
  EXPECT_FALSE(has_secret());
  seal->install(secret, true);
  std::destroy_at(seal);
  EXPECT_FALSE(has_secret());
}

}  // namespace
}  // namespace ringroad
