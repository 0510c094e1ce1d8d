// Frames closed by encryption. Header in clear and authenticated; records and payloads encrypted;
// behind them a tag of 16 bytes. A suite with random nonces puts the nonce behind that.
//
// Control gives both ends of a link the same secret. All keys follow from it by HKDF over the
// nodes, both session numbers, the lane and the high bits of the packet number. So no update has to
// be agreed, and no key closes more frames than its cipher allows. Other nonces are the packet
// number (RFC 8446, 5.3). Invariant: no two frames have the same key and nonce, since an end never
// gives a session number twice under one secret, nor a packet number twice in a session.
//
// Keys depend on what both ends said in their hellos, too, so that nobody can change that on the
// way.
//
// A new secret opens frames at once. The end that was told to sends with it; the other follows when
// it has opened such a frame. Until then a further secret takes its place, and not that of the one
// that works. The one before opens frames until retire().
//
// Deriving a key takes some microseconds. A frame of the present session causes it only where its
// packet number can come next. Owned by a link; allocates nothing after construction.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <vector>

#include "dataplane/base/ids.h"
#include "dataplane/base/wipe.h"
#include "dataplane/core/aead.h"
#include "dataplane/core/frame_seal.h"
#include "dataplane/core/received_packets.h"

namespace ringroad {

// Frames of a key: AES-GCM allows 2^23 in 16 KiB each (RFC 9001, 6.6).
inline constexpr unsigned kKeyPacketsLog2 = 22;

// A secret that both ends have. The id is from 2 to kSecretIdMax, and its low byte, which frames
// name, is not 0. Each copy is wiped at its end.
struct LinkSecret {
  std::array<std::byte, kAeadKeyBytes> bytes{};
  std::uint64_t id = 0;

  ~LinkSecret() { wipe(this, sizeof *this); }
};
inline constexpr std::uint64_t kSecretIdMax = (std::uint64_t{1} << 56) - 1;
constexpr bool is_secret_id(std::uint64_t id) {
  return id > 1 && id <= kSecretIdMax && (id & 0xff) != 0;
}

// The terms in an end's hello: limits of messages, fragments and frames, and features.
using HelloTerms = std::array<std::uint32_t, 4>;

class AeadSeal final : public FrameSeal {
 public:
  // `library` and `kernels` outlive it. Frames have at most `frame_bytes_max`.
  AeadSeal(AeadLibrary& library, const Kernels& kernels, AeadSuite suite,
           std::uint32_t frame_bytes_max, const HelloTerms& own = {},
           TableMemory* memory = nullptr);
  ~AeadSeal();

  // `sends`: close the next frames with it, too, whether or not the peer has shown that it has it.
  void install(const LinkSecret& secret, bool sends);
  // The peer has shown that it has the latest secret, and there is one before.
  bool may_retire() const { return is_proven_ && secrets_[newest_ ^ 1].id != 0; }
  // Forgets the secret before the latest.
  void retire();
  // Forgets all secrets.
  void forget();
  // The id of the latest secret. 0: there is none.
  std::uint64_t secret_id() const { return secrets_[newest_].id; }
  const LinkSecret& latest_secret() const { return secrets_[newest_]; }
  // Frames that a key was there for and that it did not open, since the latest secret came.
  std::uint64_t failures() const { return failures_; }
  // Close frames with the latest from now on: the peer has it.
  void follow() { use(newest_); }

  // The hello of the peer with which the next session may begin. Costs nothing: its key is derived
  // for the first frame that names our session number.
  void expect_peer(const HelloTerms& terms) { expected_terms_ = terms; }
  // The session has begun that the frame opened last belongs to.
  void begin_session(SessionId own, SessionId peer);

  void close(std::span<std::byte> frame, const FramePayloads& payloads) override;
  void queue(std::span<std::byte> frame, const FramePayloads& payloads) override;
  void close_queued() override;
  FrameError open(std::span<std::byte> frame) override;

 private:
  // The use of a key, from which it is derived.
  struct KeyName {
    std::uint64_t secret = 0;  // 0: no key
    std::uint64_t nodes = 0;   // both ids and the lane
    std::uint32_t source_session = 0, destination_session = 0;
    std::uint64_t block = 0;
    HelloTerms peer{};
    // Without the call of memcmp() that comparing the arrays would take.
    bool operator==(const KeyName& other) const {
      return ((secret ^ other.secret) | (nodes ^ other.nodes) | (block ^ other.block) |
              (source_session ^ other.source_session) |
              (destination_session ^ other.destination_session) | (peer[0] ^ other.peer[0]) |
              (peer[1] ^ other.peer[1]) | (peer[2] ^ other.peer[2]) | (peer[3] ^ other.peer[3])) ==
             0;
    }
  };
  struct Key {
    KeyName name;
    std::unique_ptr<AeadKey> key;
    AeadNonce iv{};
    std::uint64_t used = 0;  // when, in frames opened; 0: never
  };
  static constexpr std::size_t kKeysIn = 4;
  // Queued frames lie in the stage, in plain text. Together they fit the first-level cache.
  static constexpr std::size_t kQueuedMax = 8, kQueuedFrameBytesMax = 1'536;

  void use(std::size_t secret);
  void forget(LinkSecret& secret);
  static void drop(Key& key);
  KeyName name_of(const FrameHeader& header, std::uint32_t peer, std::uint64_t secret) const;
  void derive(Key& key, const KeyName& name, const LinkSecret& secret, bool is_ours);
  void encrypt(std::byte* plain, std::span<const Piece> pieces, std::span<std::byte> frame,
               FrameReader reader, bool is_long);
  void prepare_key(const std::byte* header);
  Key* key_for(const FrameHeader& header);
  bool can_come(const FrameHeader& header) const;
  static AeadNonce nonce_of(const Key& key, std::uint64_t packet_number);

  AeadLibrary& library_;
  const Kernels& kernels_;
  Table<std::byte> stage_bytes_;
  std::vector<Piece> pieces_;
  std::array<std::span<std::byte>, kQueuedMax> queued_;  // where they go
  std::size_t queued_count_ = 0;
  FrameReader queued_reader_ = FrameReader::kThisCore;
  std::array<LinkSecret, 2> secrets_;  // the latest and the one before
  std::size_t newest_ = 0, sending_ = 0;
  bool is_proven_ = false;  // a frame was opened with the latest
  Key out_;
  std::array<Key, kKeysIn> in_;
  Key* latest_in_ = nullptr;  // that opened the latest frame of the present session

  // The peer's packets of this session.
  std::uint32_t own_session_ = 0, peer_session_ = 0;
  HelloTerms peer_terms_{};
  PacketWindow seen_;
  std::uint64_t opened_ = 0, failures_ = 0, last_packet_ = 0;

  const HelloTerms own_terms_;
  HelloTerms expected_terms_{};
};

}  // namespace ringroad
