// Whom a link talks to: hellos, session numbers, the peer's offer, secrets, handshakes, echoes and
// lanes. It opens and closes the link's frames. link_session.cc describes how a session comes up.
//
// Owned by a Link, which begins and ends its other parts together with the session.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "dataplane/base/prng.h"
#include "dataplane/core/aead_seal.h"
#include "dataplane/core/frame_codec.h"
#include "dataplane/core/link_types.h"

namespace ringroad {

HelloRecord hello_of(const LinkConfig& config);
// `offered` is the hello's packet number, of which the secret's name is left out.
HelloTerms terms_of(const HelloRecord& record, std::uint64_t offered);

// What lane 0 of a link tells the others.
struct LinkLead {
  std::uint32_t lanes = 0;  // of its session; 0: it is not up
  Nanos began;              // that session
  bool is_sealed = false;
  Nanos dead_after;
  LinkSecret secret;  // the latest; with id 0: none
  bool sends_with_secret = false;
  Nanos secret_end = kNever;
  std::uint32_t secrets_ended = 0;  // how often it has forgotten them all
};

// The session that a frame belongs to. A frame of the next one begins it.
enum class FrameSession : std::uint8_t { kNone, kPresent, kNext };

class LinkSession {
 public:
  // What the link has to do about a hello.
  struct Verdict {
    FrameError error = FrameError::kNone;
    bool begins = false;  // begin a session with the candidate
  };

  LinkSession(const LinkConfig& config, LinkSink& sink, LinkStatistics& statistics, Prng prng,
              TableMemory* memory, Nanos now);

  LinkState state() const { return state_; }
  bool is_up() const { return state_ == LinkState::kUp; }
  SessionId own() const { return own_; }
  SessionId peer() const { return peer_; }
  Nanos connecting_since() const { return connecting_since_; }
  // The same, or when the peer's present attempt was first heard, if that is later.
  Nanos trying_since() const { return std::max(connecting_since_, candidate_since_); }
  bool encrypts_otherwise() const { return encrypts_otherwise_; }
  bool is_peer_outdated() const { return is_peer_outdated_; }

  // Of the latest session.
  Nanos began() const { return began_; }
  const HelloRecord& peer_limits() const { return peer_limits_; }
  std::uint32_t lanes() const { return is_up() ? lanes_ : 0; }
  bool tells_waits() const { return tells_waits_; }  // both ends have kFeatureWaits
  // Whether both ends offer it, as far as the peer has said so.
  bool uses(std::uint64_t extension) const { return (extensions_ & extension) != 0; }
  bool has_offer() const { return uses(kExtensionFullFrames); }
  // Our offer goes with each grant until one is acknowledged.
  bool is_offer_due() const { return is_offer_due_; }
  void on_grant_acked() { is_offer_due_ = false; }

  // ---- beginning and end ----

  [[gnu::cold]] void start_connecting(Nanos now);
  // With the peer that is the candidate. `replaces`: the link was up when that peer said hello.
  [[gnu::cold]] void begin(bool replaces, Nanos now);
  // Until begin() or start_connecting().
  void end() { state_ = LinkState::kConnecting; }
  // A session that is up says goodbye in a frame with this number.
  void close(std::uint16_t reason, std::uint64_t packet_number);
  void repeat_hello() { hello_due_ = hello_due_ || state_ == LinkState::kConnecting; }

  // Hellos get rarer up to `keepalive_interval`. The link ends the secrets at secret_end().
  void on_time(Nanos keepalive_interval, Nanos now);
  Nanos next_deadline() const {
    const Nanos secret_time = std::min(retire_time_, secret_end_);
    return state_ == LinkState::kConnecting ? std::min(secret_time, hello_time_) : secret_time;
  }

  // ---- secrets ----

  bool is_sealed() const { return is_up() && seal_ != &checksum_; }
  bool wants_secret() const { return wants_secret_; }
  Nanos secret_end() const { return secret_end_; }
  [[gnu::cold]] void install_secret(const LinkSecret& secret, bool sends, Nanos end);
  // Returns whether the session must end with them.
  [[nodiscard, gnu::cold]] bool end_secrets();
  [[nodiscard]] bool send_handshake(std::span<const std::byte> bytes);

  // ---- lanes ----

  [[gnu::cold]] LinkLead lead(Nanos dead_after) const;
  // Whether this lane lacks lane 0's secret, and whether it has to end its own secrets first.
  bool lacks_secret_of(const LinkLead& first) const;
  bool outlives_secrets_of(const LinkLead& first) const;
  // Returns whether this lane has to connect anew.
  [[nodiscard, gnu::cold]] bool follow(const LinkLead& first);

  // ---- frames in ----

  FrameSession session_of(const FrameHeader& header) const {
    const SessionId source{header.source_session}, destination{header.destination_session};
    if (is_up() && source == peer_ && destination == own_) return FrameSession::kPresent;
    const SessionId next = is_up() ? candidate_.own : own_;
    const bool is_next = source == candidate_.peer && destination == next && next.value != 0;
    return is_next && state_ != LinkState::kClosed ? FrameSession::kNext : FrameSession::kNone;
  }
  const FrameLimits& frame_limits() const { return frame_limits_; }
  // Decrypts and checks a hello or a data frame, whose header in `shape` was found right.
  FrameError open(std::span<std::byte> frame, FrameSession session, Nanos now, FrameShape& shape);
  [[gnu::cold]] Verdict on_hello(const FrameHeader& header, const HelloRecord& record, Nanos now);
  // A frame has shown whether the peer's release is too old.
  [[gnu::cold]] void set_peer_outdated(bool is_outdated);
  // `offer` is 0 if the frame had none.
  [[gnu::cold]] void on_offer(std::uint64_t offer);
  [[gnu::cold]] FrameError on_handshake(const FrameHeader& header, const ReceivedFrame& frame,
                                        Nanos now);
  [[gnu::cold]] FrameError on_echo(const FrameHeader& header, const ReceivedFrame& frame);

  // ---- frames out ----

  // A hello, a close, a proof or a handshake waits.
  bool has_frame() const {
    return hello_due_ || close_due_ || proof_due_ || reply_source_.value != 0 ||
           handshake_count_ != 0;
  }
  // Whether the next of them is a proof, which uses up `packet_number`.
  bool is_proof_next() const {
    return proof_due_ && !hello_due_ && !close_due_ && reply_source_.value == 0;
  }
  [[gnu::cold]] std::size_t write_frame(std::uint64_t packet_number, std::span<std::byte> out);
  [[gnu::cold]] std::size_t write_echo(Echo echo, std::span<std::byte> out);

  // A data frame of this session is drafted, finished, and complete after close_frames().
  std::uint32_t trailer_bytes() const { return seal_->trailer_bytes(); }
  void set_reader(FrameReader reader) { reader_ = reader; }
  FrameDraft draft(std::span<std::byte> out, std::uint32_t frame_bytes) const {
    return {seal_->place(out.data()), frame_bytes, trailer_bytes()};
  }
  // Returns its size.
  std::size_t finish(FrameDraft& draft, std::uint64_t packet_number, std::uint8_t flags,
                     std::span<std::byte> out);
  void close_frames() {
    if (aead_ != nullptr) aead_->close_queued();
  }

 private:
  static constexpr int kHelloIntervalsMax = 16;  // as hellos get rarer

  // While up: the session we would have with a peer that came back. Otherwise only the peer's half.
  struct Candidate {
    SessionId own, peer;
    bool hears = false;  // it named a number of ours
    HelloRecord hello;
    std::uint64_t features = 0;
  };
  struct Handshake {
    std::array<std::byte, kHandshakeBytesMax> bytes;
    std::size_t size = 0;
  };

  SessionId fresh_session();
  FrameSeal* agreed_seal(std::uint64_t offered);
  void reply_hello(SessionId own, SessionId peer);
  void note_candidate(SessionId peer, bool hears, const HelloRecord& record, std::uint64_t offered);
  FrameHeader data_header(SessionId peer, std::uint64_t packet_number) const;
  std::size_t write_hello(std::span<std::byte> out);
  std::size_t write_close(std::span<std::byte> out);
  std::size_t write_proof(std::uint64_t packet_number, std::span<std::byte> out);
  std::size_t write_handshake(std::span<std::byte> out);
  std::size_t finish_frame(FrameDraft& draft, std::span<std::byte> out, FrameHeader& header,
                           FrameSeal& seal);

  // What each frame needs comes first.
  LinkState state_ = LinkState::kConnecting;
  bool hello_due_ = false;
  bool proof_due_ = false;  // connecting: the peer shall see that we have the secret
  bool close_due_ = false;
  bool is_offer_due_ = false;
  bool tells_waits_ = false;
  FrameReader reader_ = FrameReader::kThisCore;
  SessionId reply_source_, reply_destination_;  // a hello to answer with; 0: none
  SessionId own_, peer_;                        // the latter while up
  std::size_t handshake_count_ = 0;
  std::uint64_t extensions_ = 0;
  FrameSeal* seal_ = &checksum_;  // of this session's frames; hellos have checksum_
  const LinkConfig& config_;
  LinkStatistics& statistics_;
  const FrameLimits frame_limits_;
  ChecksumSeal checksum_;
  const std::unique_ptr<AeadSeal> aead_;  // null: does not encrypt

  Nanos retire_time_ = kNever;  // of the secret before the latest
  Nanos secret_end_ = kNever;
  bool wants_secret_ = false;
  bool sends_with_secret_ = false;  // as install_secret() was told
  std::uint32_t secrets_ended_ = 0;

  LinkSink& sink_;
  Prng prng_;
  std::uint32_t last_session_ = 0;  // drawn
  Candidate candidate_;
  Nanos connecting_since_, candidate_since_;
  Nanos hello_time_, hello_interval_;
  Nanos proof_time_;                 // not before
  Nanos answer_time_;                // when a hello of a peer that hears us is answered again
  bool encrypts_otherwise_ = false;  // the peer, by its latest hello
  bool is_peer_outdated_ = false;

  Nanos began_;
  HelloRecord peer_limits_;
  std::uint32_t lanes_ = 0;
  Nanos first_began_;             // lane 0's, as of the latest follow()
  bool is_first_sealed_ = false;  // likewise
  std::uint64_t close_number_ = 0;
  std::uint16_t close_reason_ = 0;

  std::vector<Handshake> handshakes_;  // a ring of those to send; empty where frames are plain
  std::size_t handshake_first_ = 0;
  bool handshake_turn_ = false;  // the oldest has left for the present session's peer
  Nanos handshake_time_;         // when one more may come in
};

}  // namespace ringroad
