#include "dataplane/core/aead_seal.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "dataplane/base/byte_order.h"
#include "dataplane/base/check.h"
#include "dataplane/base/copy_bytes.h"
#include "dataplane/base/wipe.h"
#include "dataplane/core/frame_codec.h"

namespace ringroad {
namespace {

constexpr std::size_t kHeader = kFrameHeaderBytes;
// Payloads of at least this length are encrypted from where they lie; shorter ones are packed
// first, since each piece costs a call of the library.
constexpr std::size_t kPackedBytesMax = 1'024;
constexpr std::size_t kPiecesMax = 64;

std::uint64_t packet_number_of(const std::byte* header) {
  return load_le<std::uint64_t>(header + offsetof(FrameHeader, packet_number));
}

}  // namespace

AeadSeal::AeadSeal(AeadLibrary& library, const Kernels& kernels, AeadSuite suite,
                   std::uint32_t frame_bytes_max, const HelloTerms& own, TableMemory* memory)
    : FrameSeal(trailer_bytes_of(suite)),
      library_(library),
      kernels_(kernels),
      stage_bytes_((kQueuedMax - 1) * kQueuedFrameBytesMax + frame_bytes_max, memory),
      pieces_(kPiecesMax + 1),
      own_terms_(own) {
  stage_ = stage_bytes_.data();
  out_.key = library.make_key(suite);
  for (Key& key : in_) key.key = library.make_key(suite);
  library.protect(this, sizeof *this);
}

AeadSeal::~AeadSeal() {
  wipe(&out_.iv, sizeof out_.iv);
  for (Key& key : in_) wipe(&key.iv, sizeof key.iv);
  wipe(stage_bytes_.data(), stage_bytes_.size());
}

// ---- secrets ----

void AeadSeal::install(const LinkSecret& secret, bool sends) {
  RR_CHECK(is_secret_id(secret.id));
  if (secret_id() != 0 && is_proven_) newest_ ^= 1;
  LinkSecret& other = secrets_[newest_ ^ 1];
  forget(secrets_[newest_]);
  secrets_[newest_] = secret;
  // Frames name a secret by its low byte. Should both have the same, the older one ends now.
  if (((other.id ^ secret.id) & 0xff) == 0) forget(other);
  is_proven_ = false;
  failures_ = 0;
  use(sends || other.id == 0 ? newest_ : newest_ ^ 1);
}

void AeadSeal::retire() {
  forget(secrets_[newest_ ^ 1]);
  use(newest_);
}

void AeadSeal::forget() {
  for (LinkSecret& secret : secrets_) forget(secret);
  use(newest_);
}

void AeadSeal::forget(LinkSecret& secret) {
  if (secret.id == 0) return;
  for (Key& key : in_) {
    if (key.name.secret == secret.id) drop(key);
  }
  if (out_.name.secret == secret.id) drop(out_);
  wipe(&secret, sizeof secret);
}

void AeadSeal::drop(Key& key) {
  key.key->set(std::array<std::byte, kAeadKeyBytes>{});
  wipe(&key.iv, sizeof key.iv);
  key.name = {};
  key.used = 0;
}

void AeadSeal::use(std::size_t secret) {
  sending_ = secret;
  key_epoch_ = static_cast<std::uint8_t>(secrets_[secret].id);
}

// ---- keys ----

AeadSeal::KeyName AeadSeal::name_of(const FrameHeader& header, std::uint32_t peer,
                                    std::uint64_t secret) const {
  return {.secret = secret,
          .nodes = std::uint64_t{header.source_node} |
                   std::uint64_t{header.destination_node} << 16 | std::uint64_t{header.lane} << 32,
          .source_session = header.source_session,
          .destination_session = header.destination_session,
          .block = header.packet_number >> kKeyPacketsLog2,
          .peer = peer == peer_session_ ? peer_terms_ : expected_terms_};
}

void AeadSeal::derive(Key& key, const KeyName& name, const LinkSecret& secret, bool is_ours) {
  static constexpr char kLabel[16] = "ringroad frame";
  std::array<std::byte, sizeof kLabel + 24 + 2 * sizeof(HelloTerms)> info;
  std::memcpy(info.data(), kLabel, sizeof kLabel);
  std::memcpy(info.data() + 16, &name.nodes, 8);
  std::memcpy(info.data() + 24, &name.source_session, 4);
  std::memcpy(info.data() + 28, &name.destination_session, 4);
  std::memcpy(info.data() + 32, &name.block, 8);
  // The sender's terms first.
  std::memcpy(info.data() + 40, is_ours ? &own_terms_ : &name.peer, sizeof(HelloTerms));
  std::memcpy(info.data() + 56, is_ours ? &name.peer : &own_terms_, sizeof(HelloTerms));
  std::array<std::byte, kAeadKeyBytes + kAeadNonceBytes> out;
  library_.expand(secret.bytes, info, out);
  key.key->set(std::span(out).first<kAeadKeyBytes>());
  std::copy_n(out.begin() + kAeadKeyBytes, kAeadNonceBytes, key.iv.begin());
  key.name = name;
  wipe(out.data(), out.size());
}

AeadNonce AeadSeal::nonce_of(const Key& key, std::uint64_t packet_number) {
  // In the two words that a nonce is returned in: a store across both would stall their loads.
  const std::uint64_t number = std::byteswap(packet_number);
  AeadNonce nonce;
  store_le(nonce.data(), load_le<std::uint64_t>(key.iv.data()) ^ number << 32);
  store_le(&nonce[8],
           load_le<std::uint32_t>(&key.iv[8]) ^ static_cast<std::uint32_t>(number >> 32));
  return nonce;
}

// ---- out ----

// Derives the key for the frame with this header, if it is new.
void AeadSeal::prepare_key(const std::byte* at) {
  const auto header = load_record<FrameHeader>(at);
  const LinkSecret& secret = secrets_[sending_];
  const KeyName name = name_of(header, header.destination_session, secret.id);
  if (out_.name != name) [[unlikely]] {
    RR_CHECK(secret.id != 0);
    derive(out_, name, secret, true);
  }
}

void AeadSeal::close(std::span<std::byte> frame, const FramePayloads& payloads) {
  const std::size_t covered = frame.size() - kHeader - trailer_bytes();
  const std::size_t records = covered - payloads.bytes;
  const bool is_long = payloads.bytes >= kAwayBytesMin;
  std::size_t count = 1;
  pieces_[0] = {stage_ + kHeader, records};
  if (payloads.pieces.size() <= kPiecesMax &&
      payloads.bytes >= payloads.pieces.size() * kPackedBytesMax) {
    for (const Piece& piece : payloads.pieces) pieces_[count++] = piece;
  } else {
    kernels_.pack(stage_ + kHeader + records, payloads.pieces.data(), payloads.pieces.size());
    pieces_[0].bytes = covered;
  }
  prepare_key(stage_);
  encrypt(stage_, std::span(pieces_).first(count), frame, payloads.reader, is_long);
}

void AeadSeal::queue(std::span<std::byte> frame, const FramePayloads& payloads) {
  if (frame.size() > kQueuedFrameBytesMax) return close(frame, payloads);
  kernels_.pack(stage_ + (frame.size() - trailer_bytes() - payloads.bytes), payloads.pieces.data(),
                payloads.pieces.size());
  queued_[queued_count_++] = frame;
  queued_reader_ = payloads.reader;
  if (queued_count_ == kQueuedMax) return close_queued();
  stage_ += kQueuedFrameBytesMax;
}

// The frames are of one session, so only their numbers can call for another key.
void AeadSeal::close_queued() {
  const std::span queued = std::span(queued_).first(std::exchange(queued_count_, 0));
  std::byte* plain = stage_ = stage_bytes_.data();
  for (std::size_t i = 0; i < queued.size(); ++i, plain += kQueuedFrameBytesMax) {
    if (i == 0 || packet_number_of(plain) >> kKeyPacketsLog2 != out_.name.block) prepare_key(plain);
    const Piece covered{plain + kHeader, queued[i].size() - kHeader - trailer_bytes()};
    encrypt(plain, {&covered, 1}, queued[i], queued_reader_, /*is_long=*/false);
  }
}

// `plain` has the header, and room for the frame. `is_long`: it has kAwayBytesMin of payloads.
[[gnu::always_inline]] inline void AeadSeal::encrypt(std::byte* plain,
                                                     std::span<const Piece> pieces,
                                                     std::span<std::byte> frame, FrameReader reader,
                                                     bool is_long) {
  const AeadNonce nonce = nonce_of(out_, packet_number_of(plain));
  const bool goes_away = reader != FrameReader::kThisCore;
  if (goes_away) {
    // Parts of these lines are written, for which the rest is needed from the other core. They come
    // while the frame is encrypted.
    prefetch_to_write(frame.data());
    prefetch_to_write(frame.data() + frame.size() - 1);
    // So do all lines of a frame that is copied through the cache.
    for (std::size_t at = kCacheLineBytes; !is_long && at < frame.size(); at += kCacheLineBytes) {
      prefetch_to_write(frame.data() + at);
    }
  }
  const std::size_t covered = frame.size() - kHeader - trailer_bytes();
  const bool is_far = reader == FrameReader::kFarCore;
  // Do not read back memory that another core can write: it could change a frame before its tag is
  // computed. So such a frame is encrypted here, and then copied.
  std::byte* const out = goes_away ? plain : frame.data();
  if (!goes_away) std::memcpy(out, plain, kHeader);
  out_.key->seal(nonce, {plain, kHeader}, pieces, covered, out + kHeader);
  if (!goes_away) return;
  if (!is_long) {
    std::memcpy(frame.data(), plain, frame.size());
  } else {
    (is_far ? kernels_.copy_away : kernels_.copy)(frame.data(), plain, frame.size());
  }
}

// ---- in ----

void AeadSeal::begin_session(SessionId own, SessionId peer) {
  own_session_ = own.value;
  peer_session_ = peer.value;
  peer_terms_ = expected_terms_;
  latest_in_ = nullptr;
  seen_.reset();
  seen_.add(last_packet_);
}

// Whether an honest peer could send that number now: in the present block of numbers or the next.
// A session that has not begun begins with the first.
bool AeadSeal::can_come(const FrameHeader& header) const {
  const bool is_current =
      header.source_session == peer_session_ && header.destination_session == own_session_;
  const std::uint64_t present = is_current ? seen_.next() >> kKeyPacketsLog2 : 0;
  const std::uint64_t block = header.packet_number >> kKeyPacketsLog2;
  return block == present || (is_current && block == present + 1);
}

AeadSeal::Key* AeadSeal::key_for(const FrameHeader& header) {
  const LinkSecret* secret = nullptr;
  for (const LinkSecret& each : secrets_) {
    if (each.id != 0 && static_cast<std::uint8_t>(each.id) == header.key_epoch) secret = &each;
  }
  if (secret == nullptr) return nullptr;
  const KeyName name = name_of(header, header.source_session, secret->id);
  Key* oldest = in_.data();
  for (Key& key : in_) {
    if (key.name == name) return &key;
    if (key.used < oldest->used) oldest = &key;
  }
  if (!can_come(header)) return nullptr;
  derive(*oldest, name, *secret, false);
  oldest->used = 0;  // the first to go, until it has opened a frame
  return oldest;
}

FrameError AeadSeal::open(std::span<std::byte> frame) {
  const auto header = load_record<FrameHeader>(frame.data());
  if (frame.size() < kHeader + trailer_bytes()) return FrameError::kTruncated;
  const std::uint64_t number = header.packet_number;
  const bool is_current =
      header.source_session == peer_session_ && header.destination_session == own_session_;
  if (is_current && !seen_.is_new(number)) return FrameError::kDuplicate;
  const bool has_key = is_current && latest_in_ != nullptr && latest_in_->used == opened_ &&
                       static_cast<std::uint8_t>(latest_in_->name.secret) == header.key_epoch &&
                       latest_in_->name.block == number >> kKeyPacketsLog2;
  Key* const key = has_key ? latest_in_ : key_for(header);
  if (key == nullptr) return FrameError::kChecksum;
  if (!key->key->open(nonce_of(*key, number), frame.first(kHeader), frame.subspan(kHeader))) {
    ++failures_;
    return FrameError::kChecksum;
  }
  key->used = ++opened_;
  last_packet_ = number;
  latest_in_ = is_current ? key : nullptr;
  if (key->name.secret == secret_id()) {
    is_proven_ = true;
    follow();
  }
  if (is_current) seen_.add(number);
  return FrameError::kNone;
}

}  // namespace ringroad
