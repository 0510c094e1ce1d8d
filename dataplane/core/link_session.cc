// Sessions. Each end names each session of its own by a random number. A session is up once an end
// has received its own number beside the peer's:
//
//   A: HELLO(a, 0)  ->              a is new, and knows nothing of B
//                   <-  B: HELLO(b, a)      B has heard a: A is up with (a, b)
//   A: DATA(a, b)   ->              A has heard b: B is up with (b, a)
//
// Anyone may start; hellos on a timer name no destination, each is answered by one frame at most. A
// hello alone never ends a session. A peer that came back gets a new number of ours, and only a
// frame with that number replaces the session. So hellos that were delayed, repeated or forged
// change nothing.
//
// A hello says in its packet number what its sender offers beyond version 1 of the frame. What both
// ends offer is used.
//
// Where both ends encrypt, a hello proves nothing: an end is up, or changes to another session,
// when it has opened an encrypted frame of it. So the answer to a hello is answered by such a
// frame:
//
//   A: HELLO(a, 0)  ->
//                   <-  B: HELLO(b, a)      both name the same secret
//   A: HELLO(a, b), PING(a, b)  ->          the latter encrypted: B is up
//                   <-  B: DATA(b, a)       encrypted: A is up
//
// An end expects that frame from one peer at a time. One that has named a number of ours keeps its
// place against hellos that name none, which anybody can send: so a flood of them keeps no link
// down.
//
// The hellos of a release that is too old look like ours. It shows itself by granting credit
// without an offer (frame.h). That ends the session before we have sent a message. From then on
// only a frame with an offer begins one, so the link stays down until the peer is upgraded.
#include "dataplane/core/link_session.h"

#include <algorithm>
#include <utility>

#include "dataplane/core/frame_sizes.h"

namespace ringroad {

namespace {

// Each proof takes a packet number, and anybody who sees the wire can ask for one.
constexpr Nanos kProofInterval = milliseconds(1);
constexpr std::size_t kHandshakesOut = 8;  // frames that wait to leave

}  // namespace

HelloRecord hello_of(const LinkConfig& config) {
  HelloRecord record;
  record.message_bytes_max = config.message_bytes_max;
  record.message_fragments_max = held_frames_share(config.kept_frames_max());
  record.frame_bytes_max = config.frame_bytes_max;
  return record;
}

HelloTerms terms_of(const HelloRecord& record, std::uint64_t offered) {
  return {record.message_bytes_max, record.message_fragments_max, record.frame_bytes_max,
          static_cast<std::uint32_t>(offered & ((1u << kFeatureBits) - 1))};
}

LinkSession::LinkSession(const LinkConfig& config, LinkSink& sink, LinkStatistics& statistics,
                         Prng prng, TableMemory* memory, Nanos now)
    : config_(config),
      statistics_(statistics),
      frame_limits_{config.self, config.peer, config.message_bytes_max, config.lane,
                    config.extensions},
      checksum_(sink.kernels(), config.frame_bytes_max, memory),
      aead_(config.encrypts
                ? std::make_unique<AeadSeal>(*sink.aead(), sink.kernels(), config.suite,
                                             config.frame_bytes_max,
                                             terms_of(hello_of(config), config.features), memory)
                : nullptr),
      sink_(sink),
      prng_(prng),
      handshakes_(config.encrypts ? kHandshakesOut : 0) {
  start_connecting(now);
}

// ---- beginning and end ----

// Random, so that nobody can answer who does not see our hellos. Under a secret no number comes
// twice: they are counted.
SessionId LinkSession::fresh_session() {
  for (;;) {
    if (aead_ == nullptr || last_session_ == 0) {
      last_session_ = static_cast<std::uint32_t>(prng_.next());
    } else if (++last_session_ == 0) {
      ++last_session_;
    }
    const SessionId session{last_session_};
    if (session.value != 0 && session != own_ && session != candidate_.own) return session;
  }
}

void LinkSession::start_connecting(Nanos now) {
  state_ = LinkState::kConnecting;
  own_ = fresh_session();
  peer_ = candidate_.own = candidate_.peer = reply_source_ = {};
  candidate_.hears = false;
  close_due_ = proof_due_ = false;
  hello_due_ = true;
  connecting_since_ = now;
  hello_time_ = now + config_.hello_interval;
  hello_interval_ = config_.hello_interval * 2;
}

void LinkSession::begin(bool replaces, Nanos now) {
  if (replaces) own_ = candidate_.own;
  peer_ = candidate_.peer;
  seal_ = agreed_seal(candidate_.features);
  RR_CHECK(seal_ != nullptr);
  if (seal_ == aead_.get()) aead_->begin_session(own_, peer_);
  peer_limits_ = candidate_.hello;
  tells_waits_ = (candidate_.features & config_.features & kFeatureWaits) != 0;
  lanes_ = std::min(lanes_of(candidate_.features), lanes_of(config_.features));
  candidate_ = {};
  hello_due_ = proof_due_ = wants_secret_ = false;
  extensions_ = 0;
  is_offer_due_ = config_.extensions != 0;
  state_ = LinkState::kUp;
  began_ = now;
  ++statistics_.sessions;
}

void LinkSession::close(std::uint16_t reason, std::uint64_t packet_number) {
  close_due_ = is_up();
  close_reason_ = reason;
  close_number_ = packet_number;
  hello_due_ = proof_due_ = false;
  handshake_count_ = 0;
  reply_source_ = {};
  state_ = LinkState::kClosed;
}

void LinkSession::on_time(Nanos keepalive_interval, Nanos now) {
  if (state_ == LinkState::kConnecting && now >= hello_time_) {
    hello_due_ = true;
    hello_time_ = now + hello_interval_;
    hello_interval_ =
        std::min(hello_interval_ * 2,
                 std::max(config_.hello_interval * kHelloIntervalsMax, keepalive_interval));
  }
  if (now >= retire_time_) {
    aead_->retire();
    retire_time_ = kNever;
  }
  if (aead_ != nullptr && aead_->failures() >= config_.forged_frames_max) wants_secret_ = true;
}

// ---- secrets ----

// How frames are closed between this end and one whose hello offers that; null: not at all.
FrameSeal* LinkSession::agreed_seal(std::uint64_t offered) {
  if (aead_ == nullptr) return &checksum_;  // the other end decides whether it accepts that
  const std::uint64_t secret = offered >> kFeatureBits;
  // Nobody shall give a plain lane to a link whose first one is encrypted.
  if (secret == kHelloPlain)
    return config_.accepts_plain && !is_first_sealed_ ? &checksum_ : nullptr;
  return secret == aead_->secret_id() ? aead_.get() : nullptr;
}

void LinkSession::install_secret(const LinkSecret& secret, bool sends, Nanos end) {
  RR_CHECK(aead_ != nullptr);
  aead_->install(secret, sends);
  sends_with_secret_ = sends;
  wants_secret_ = false;
  retire_time_ = kNever;  // until the peer has shown that it has the new one
  secret_end_ = end;
  repeat_hello();
}

bool LinkSession::end_secrets() {
  retire_time_ = secret_end_ = kNever;
  if (aead_ == nullptr || aead_->secret_id() == 0) return false;
  aead_->forget();
  ++secrets_ended_;
  wants_secret_ = true;
  proof_due_ = close_due_ = false;  // nothing is left to encrypt them with
  return is_sealed();
}

// ---- frames in ----

[[gnu::hot]] FrameError LinkSession::open(std::span<std::byte> frame, FrameSession session,
                                          Nanos now, FrameShape& shape) {
  FrameSeal* seal = &checksum_;
  if (aead_ != nullptr && shape.header.kind != static_cast<std::uint8_t>(FrameKind::kHello)) {
    if (session == FrameSession::kNone) return FrameError::kSession;
    seal = session == FrameSession::kPresent ? seal_ : agreed_seal(candidate_.features);
    if (seal == nullptr) return FrameError::kSession;
  }
  // A secret that this end does not know, or none where it has one.
  if ((shape.header.key_epoch != 0) != (seal != &checksum_)) return FrameError::kVersion;
  if (const FrameError error = seal->open(frame); error != FrameError::kNone) return error;
  if (seal != &checksum_ && retire_time_ == kNever && aead_->may_retire()) [[unlikely]]
    retire_time_ = now + kSecretRetires;
  return check_records(frame, seal->trailer_bytes(), frame_limits_, shape);
}

void LinkSession::reply_hello(SessionId own, SessionId peer) {
  reply_source_ = own;
  reply_destination_ = peer;
}

void LinkSession::note_candidate(SessionId peer, bool hears, const HelloRecord& record,
                                 std::uint64_t offered) {
  const bool is_same = peer == candidate_.peer;
  if (aead_ != nullptr && candidate_.hears && !hears && !is_same) return;
  candidate_.hears = hears || (is_same && candidate_.hears);
  candidate_.peer = peer;
  candidate_.hello = record;
  candidate_.features = offered;
  if (aead_ != nullptr) aead_->expect_peer(terms_of(record, offered));
}

LinkSession::Verdict LinkSession::on_hello(const FrameHeader& header, const HelloRecord& record,
                                           Nanos now) {
  const SessionId source{header.source_session};
  const SessionId destination{header.destination_session};
  const bool is_first = destination.value == 0;
  if (state_ == LinkState::kClosed) return {FrameError::kSession};
  const bool is_plain = header.packet_number >> kFeatureBits == kHelloPlain;
  encrypts_otherwise_ = is_plain != (aead_ == nullptr);
  const FrameSeal* const seal = agreed_seal(header.packet_number);
  if (seal == nullptr) {
    // A plain peer would take an answer for agreement; one that encrypts learns from it what we
    // have.
    if (is_plain) return {FrameError::kSession};
    wants_secret_ = state_ == LinkState::kConnecting || source != peer_;
  }
  if (state_ == LinkState::kConnecting) {
    if (!is_first && destination != own_) return {FrameError::kSession};
    const bool is_known = candidate_.hears && source == candidate_.peer;
    if (source != candidate_.peer && !candidate_.hears) candidate_since_ = now;
    note_candidate(source, !is_first, record, header.packet_number);
    if (is_first) {
      reply_hello(own_, source);
      return {};
    }
    if (seal == &checksum_) {
      return {.begins = !is_peer_outdated_};
    }
    // The peer shall know that we hear it, too. Now and then again, as the word may get lost.
    if (!is_known || now >= answer_time_) {
      reply_hello(own_, source);
      answer_time_ = now + config_.hello_interval * kHelloIntervalsMax;
    }
    if (seal != nullptr && now >= proof_time_) {
      aead_->follow();
      proof_due_ = true;
      proof_time_ = now + kProofInterval;
    }
    return {};
  }
  if (source == peer_) {
    if (is_first) {
      reply_hello(own_, source);
    } else if (destination != own_) {
      return {FrameError::kSession};
    }
    return {};
  }
  const bool is_known = candidate_.own.value != 0 && source == candidate_.peer;
  const bool names_candidate =
      candidate_.own.value != 0 && destination == candidate_.own && (is_known || aead_ != nullptr);
  if (!is_first && !names_candidate && destination != own_) return {FrameError::kSession};
  note_candidate(source, !is_first, record, header.packet_number);
  if (names_candidate) return {.begins = seal == &checksum_ && !is_peer_outdated_};
  // An encrypting end keeps a number that no frame was closed for: forged hellos use up none.
  if (!is_known && (aead_ == nullptr || candidate_.own.value == 0)) {
    candidate_.own = fresh_session();
  }
  reply_hello(candidate_.own, source);
  return {};
}

void LinkSession::set_peer_outdated(bool is_outdated) {
  if (!std::exchange(is_peer_outdated_, is_outdated) && is_outdated)
    sink_.on_peer_outdated(config_.peer);
}

void LinkSession::on_offer(std::uint64_t offer) {
  extensions_ = offer & (config_.extensions | kExtensionFullFrames);
  if (has_offer()) sink_.on_offer(config_.peer, uses(kExtensionCredit));
}

// ---- frames out ----

FrameHeader LinkSession::data_header(SessionId peer, std::uint64_t packet_number) const {
  FrameHeader header{};
  header.kind = static_cast<std::uint8_t>(FrameKind::kData);
  header.source_session = own_.value;
  header.destination_session = peer.value;
  header.packet_number = packet_number;
  return header;
}

[[gnu::always_inline]] inline std::size_t LinkSession::finish_frame(FrameDraft& draft,
                                                                    std::span<std::byte> out,
                                                                    FrameHeader& header,
                                                                    FrameSeal& seal) {
  header.lane = config_.lane;
  header.source_node = config_.self.value;
  header.destination_node = config_.peer.value;
  header.key_epoch = seal.key_epoch();
  const std::size_t size = draft.finish(header);
  seal.queue(out.first(size), {.pieces = std::span(draft.pieces).first(draft.piece_count),
                               .bytes = draft.payload_bytes(),
                               .reader = reader_});
  ++statistics_.frames_sent;
  statistics_.frame_bytes_sent += size;
  return size;
}

[[gnu::hot]] std::size_t LinkSession::finish(FrameDraft& draft, std::uint64_t packet_number,
                                             std::uint8_t flags, std::span<std::byte> out) {
  FrameHeader header = data_header(peer_, packet_number);
  header.flags = flags;
  return finish_frame(draft, out, header, *seal_);
}

std::size_t LinkSession::write_frame(std::uint64_t packet_number, std::span<std::byte> out) {
  if (is_proof_next()) return write_proof(packet_number, out);
  if (reply_source_.value != 0 || hello_due_) return write_hello(out);
  return close_due_ ? write_close(out) : write_handshake(out);
}

std::size_t LinkSession::write_hello(std::span<std::byte> out) {
  FrameHeader header{};
  header.kind = static_cast<std::uint8_t>(FrameKind::kHello);
  if (reply_source_.value != 0) {
    header.source_session = reply_source_.value;
    header.destination_session = reply_destination_.value;
    reply_source_ = {};
  } else {
    header.source_session = own_.value;
    hello_due_ = false;
  }
  const std::uint64_t secret =
      aead_ == nullptr ? kHelloPlain : std::max(kHelloNoSecret, aead_->secret_id());
  header.packet_number = config_.features | secret << kFeatureBits;
  const HelloRecord record = hello_of(config_);
  FrameDraft draft(checksum_.place(out.data()), config_.frame_bytes_max, checksum_.trailer_bytes());
  draft.add(record);
  return finish_frame(draft, out, header, checksum_);
}

std::size_t LinkSession::write_close(std::span<std::byte> out) {
  close_due_ = false;
  FrameHeader header = data_header(peer_, close_number_);
  FrameDraft draft(seal_->place(out.data()), config_.frame_bytes_max, seal_->trailer_bytes());
  CloseRecord record;
  record.reason = close_reason_;
  draft.add(record);
  return finish_frame(draft, out, header, *seal_);
}

std::size_t LinkSession::write_proof(std::uint64_t packet_number, std::span<std::byte> out) {
  proof_due_ = false;
  FrameHeader header = data_header(candidate_.peer, packet_number);
  FrameDraft draft(aead_->place(out.data()), config_.frame_bytes_max, aead_->trailer_bytes());
  draft.add(PingRecord{});
  return finish_frame(draft, out, header, *aead_);
}

// ---- lanes ----

LinkLead LinkSession::lead(Nanos dead_after) const {
  return {.lanes = lanes(),
          .began = began_,
          .is_sealed = is_sealed(),
          .dead_after = dead_after,
          .secret = aead_ == nullptr ? LinkSecret{} : aead_->latest_secret(),
          .sends_with_secret = sends_with_secret_,
          .secret_end = secret_end_,
          .secrets_ended = secrets_ended_};
}

bool LinkSession::lacks_secret_of(const LinkLead& first) const {
  return first.secret.id != 0 && first.secret.id != aead_->secret_id();
}

// Without a session, nothing would retire the secret before.
bool LinkSession::outlives_secrets_of(const LinkLead& first) const {
  return secrets_ended_ != first.secrets_ended || (lacks_secret_of(first) && !is_up());
}

bool LinkSession::follow(const LinkLead& first) {
  secrets_ended_ = first.secrets_ended;
  is_first_sealed_ = first.is_sealed;
  if (config_.lane >= first.lanes) return false;
  // The peer's lane may have followed first, and begun a session. That one goes on.
  const bool is_older =
      std::exchange(first_began_, first.began) != first.began && began_ < first.began;
  return state_ == LinkState::kClosed || (is_up() && (is_older || is_sealed() != first.is_sealed));
}

// ---- handshakes ----

bool LinkSession::send_handshake(std::span<const std::byte> bytes) {
  RR_CHECK(bytes.size() >= kRecordSlotBytes && bytes.size() <= kHandshakeBytesMax);
  const bool is_known = peer_.value != 0 || candidate_.peer.value != 0;
  if (state_ == LinkState::kClosed || !is_known || handshake_count_ == handshakes_.size()) {
    return false;
  }
  Handshake& last = handshakes_[(handshake_first_ + handshake_count_++) % handshakes_.size()];
  std::ranges::copy(bytes, last.bytes.begin());
  last.size = bytes.size();
  return true;
}

// A peer that came back listens to its new number, one that did not to its old: both get it.
std::size_t LinkSession::write_handshake(std::span<std::byte> out) {
  const bool has_both = candidate_.peer.value != 0 && peer_.value != 0;
  const bool to_candidate = candidate_.peer.value != 0 && handshake_turn_ == has_both;
  const Handshake& first = handshakes_[handshake_first_];
  handshake_turn_ = has_both && !handshake_turn_;
  if (!handshake_turn_) {
    handshake_first_ = (handshake_first_ + 1) % handshakes_.size();
    --handshake_count_;
  }
  FrameHeader header{};
  header.kind = static_cast<std::uint8_t>(FrameKind::kHandshake);
  header.source_session = own_.value;
  header.destination_session = to_candidate ? candidate_.peer.value : peer_.value;
  FrameDraft draft(checksum_.place(out.data()), config_.frame_bytes_max, checksum_.trailer_bytes());
  draft.pieces[draft.piece_count++] = {first.bytes.data(), first.size};
  draft.take_payload(first.size);
  return finish_frame(draft, out, header, checksum_);
}

FrameError LinkSession::on_handshake(const FrameHeader& header, const ReceivedFrame& frame,
                                     Nanos now) {
  if (aead_ == nullptr || config_.lane != 0) return FrameError::kKind;
  if (header.key_epoch != 0) return FrameError::kVersion;
  const std::size_t bytes = frame.bytes.size() - kFrameHeaderBytes - kChecksumBytes;
  if (header.record_slots != 0 || bytes > kHandshakeBytesMax) return FrameError::kLengths;
  // A sender that has not seen our hello costs control no time, and one that has, only a little.
  const SessionId destination{header.destination_session};
  const bool is_ours = destination == own_ || destination == candidate_.own;
  if (!is_ours || now < handshake_time_) return FrameError::kSession;
  const FrameError error = checksum_.open(frame.bytes);
  if (error != FrameError::kNone) return error;
  const Nanos earliest = now - kHandshakeInterval * kHandshakesMax;
  handshake_time_ = std::max(handshake_time_, earliest) + kHandshakeInterval;
  sink_.on_handshake(config_.peer, frame.bytes.subspan(kFrameHeaderBytes, bytes));
  return FrameError::kNone;
}

// ---- echoes ----

// An echo has no packet number. On a path with another delay it would overtake the session's
// frames, which would seem lost, or fall out of the window for duplicates.
std::size_t LinkSession::write_echo(Echo echo, std::span<std::byte> out) {
  FrameHeader header = data_header(peer_, static_cast<std::uint64_t>(echo));
  header.kind = static_cast<std::uint8_t>(FrameKind::kEcho);
  FrameDraft draft(checksum_.place(out.data()), config_.frame_bytes_max, checksum_.trailer_bytes());
  draft.add(PingRecord{});
  reader_ = FrameReader::kThisCore;
  return finish_frame(draft, out, header, checksum_);
}

FrameError LinkSession::on_echo(const FrameHeader& header, const ReceivedFrame& frame) {
  if (header.key_epoch != 0) return FrameError::kVersion;
  if (header.record_slots != 1 || frame.bytes.size() != kFrameBytesMin) return FrameError::kLengths;
  if (session_of(header) != FrameSession::kPresent) return FrameError::kSession;
  const FrameError error = checksum_.open(frame.bytes);
  if (error != FrameError::kNone) return error;
  const bool is_request = header.packet_number == static_cast<std::uint64_t>(Echo::kRequest);
  if (!is_request && header.packet_number != static_cast<std::uint64_t>(Echo::kReply)) {
    return FrameError::kRecord;
  }
  ++statistics_.frames_received;
  statistics_.frame_bytes_received += frame.bytes.size();
  sink_.on_echo(config_.peer, is_request ? Echo::kRequest : Echo::kReply);
  return FrameError::kNone;
}

}  // namespace ringroad
