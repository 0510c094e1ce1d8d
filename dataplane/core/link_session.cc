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
#include <algorithm>
#include <utility>

#include "dataplane/core/link.h"

namespace ringroad {

namespace {

// Each proof takes a packet number, and anybody who sees the wire can ask for one.
constexpr Nanos kProofInterval = milliseconds(1);
constexpr Nanos kFirstRoundTripMax = milliseconds(333);  // RFC 9002, section 6.2.2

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

// Random, so that nobody can answer who does not see our hellos. Under a secret no number comes
// twice: they are counted.
SessionId Link::fresh_session() {
  for (;;) {
    if (aead_ == nullptr || last_session_ == 0) {
      last_session_ = static_cast<std::uint32_t>(prng_.next());
    } else if (++last_session_ == 0) {
      ++last_session_;
    }
    const SessionId session{last_session_};
    if (session.value != 0 && session != own_session_ && session != candidate_own_) return session;
  }
}

void Link::start_connecting(Nanos now) {
  state_ = LinkState::kConnecting;
  own_session_ = fresh_session();
  peer_session_ = candidate_own_ = candidate_peer_ = reply_source_ = {};
  candidate_hears_ = false;
  close_due_ = proof_due_ = false;
  hello_due_ = true;
  connecting_since_ = now;
  hello_time_ = now + config_.hello_interval;
  hello_interval_ = config_.hello_interval * 2;
}

// The estimate until a round trip is measured (RFC 9002, section 6.2.2): that of the previous
// session, or else the time since the first hello. The peer may have been away for most of that
// time. So the first probe timeout, which is three estimates, stays within a third of dead_after.
Nanos Link::first_round_trip(Nanos now) const {
  const Nanos previous = statistics_.smallest_rtt;
  const Nanos estimate =
      previous > Nanos{} ? previous
                         : std::min({now - connecting_since_, dead_after_ / 9, kFirstRoundTripMax});
  return std::max(estimate, config_.initial_rtt);
}

// With the peer that is the candidate. A present session ends.
void Link::begin_session(Nanos now) {
  const SessionId own = is_up() ? candidate_own_ : own_session_;
  const SessionId peer = candidate_peer_;
  if (is_up()) {
    end_session(LinkState::kConnecting);
    sink_.on_link_state(config_.peer, LinkState::kConnecting);
  }
  seal_ = agreed_seal(candidate_features_);
  RR_CHECK(seal_ != nullptr);
  if (seal_ == aead_.get()) aead_->begin_session(own, peer);
  proof_due_ = wants_secret_ = false;
  own_session_ = own;
  peer_session_ = peer;
  candidate_own_ = candidate_peer_ = {};
  candidate_hears_ = false;
  hello_due_ = false;
  silence_ = {};
  state_ = LinkState::kUp;
  peer_limits_ = candidate_hello_;
  extensions_ = unasked_bytes_ = 0;
  is_offer_due_ = config_.extensions != 0;
  begin_path();
  tells_waits_ = (candidate_features_ & config_.features & kFeatureWaits) != 0;
  begin_window(now);
  lanes_ = std::min(lanes_of(candidate_features_), lanes_of(config_.features));
  began_ = now;
  round_trip_ = RoundTrip(first_round_trip(now), config_.probe_timeout_min);
  last_received_ = now;
  is_owed_ = false;
  // The first frame has the peer's credits, and proves that we received its hello.
  for (ReceiveStream& stream : receive_) stream.raise_limits();
  window_mask_ = 0xff;
  ++statistics_.sessions;
  sink_.on_link_state(config_.peer, LinkState::kUp);
}

// Takes an authentic frame that begins a session, or comes before the peer's offer is known.
FrameError Link::on_early_frame(const ReceivedFrame& frame, const FrameHeader& header,
                                FrameSession session, Nanos now) {
  std::uint64_t offer = 0;
  bool grants = false, needs_offer = false;
  const std::byte* at = frame.bytes.data() + kFrameHeaderBytes;
  for (const std::byte* const end = at + header.record_slots * kRecordSlotBytes; at < end;
       at += slots_of(at) * kRecordSlotBytes) {
    const auto kind = static_cast<RecordKind>(*at);
    grants = grants || kind == RecordKind::kWindow;
    needs_offer = needs_offer || kind == RecordKind::kMessage || kind == RecordKind::kFragment ||
                  kind == RecordKind::kRun || kind == RecordKind::kCredit;
    if (kind == RecordKind::kPing) offer |= load_record<PingRecord>(at).extensions;
  }
  if ((offer & kExtensionFullFrames) == 0 && (grants || is_peer_outdated_)) {
    if (session == FrameSession::kPresent) reset(now);
    if (!std::exchange(is_peer_outdated_, true)) sink_.on_peer_outdated(config_.peer);
    return FrameError::kVersion;
  }
  is_peer_outdated_ = false;
  if (session == FrameSession::kNext) begin_session(now);
  extensions_ = offer & (config_.extensions | kExtensionFullFrames);
  // The sink learns of the offer first. The peer repeats what has overtaken it.
  if (!has_offer()) return needs_offer ? FrameError::kSession : FrameError::kNone;
  sink_.on_offer(config_.peer, uses(kExtensionCredit));
  return FrameError::kNone;
}

void Link::reply_hello(SessionId own, SessionId peer) {
  reply_source_ = own;
  reply_destination_ = peer;
}

// How frames are closed between this end and one whose hello offers that; null: not at all.
FrameSeal* Link::agreed_seal(std::uint64_t offered) {
  if (aead_ == nullptr) return &checksum_;  // the other end decides whether it accepts that
  const std::uint64_t secret = offered >> kFeatureBits;
  // Nobody shall give a plain lane to a link whose first one is encrypted.
  if (secret == kHelloPlain)
    return config_.accepts_plain && !is_first_sealed_ ? &checksum_ : nullptr;
  return secret == aead_->secret_id() ? aead_.get() : nullptr;
}

Link::FrameSession Link::session_of(const FrameHeader& header) const {
  const SessionId source{header.source_session};
  const SessionId destination{header.destination_session};
  if (is_up() && source == peer_session_ && destination == own_session_) {
    return FrameSession::kPresent;
  }
  const SessionId next = is_up() ? candidate_own_ : own_session_;
  const bool is_next = source == candidate_peer_ && destination == next && next.value != 0;
  return is_next && state_ != LinkState::kClosed ? FrameSession::kNext : FrameSession::kNone;
}

void Link::install_secret(const LinkSecret& secret, bool sends, Nanos now) {
  RR_CHECK(aead_ != nullptr);
  begin_change();
  aead_->install(secret, sends);
  sends_with_secret_ = sends;
  wants_secret_ = false;
  retire_time_ = kNever;  // until the peer has shown that it has the new one
  secret_end_ = now + config_.secret_lifetime;
  if (state_ == LinkState::kConnecting) hello_due_ = true;
  // Without room the frames in flight are asked about anyway.
  if (state_ == LinkState::kUp && sends && sent_.has_room()) ping_due_ = true;
}

void Link::end_secrets(Nanos now) {
  begin_change();
  retire_time_ = secret_end_ = kNever;
  if (aead_ == nullptr || aead_->secret_id() == 0) return;
  aead_->forget();
  ++secrets_ended_;
  wants_secret_ = true;
  proof_due_ = close_due_ = false;  // nothing is left to encrypt them with
  if (state_ == LinkState::kUp && seal_ != &checksum_) reset(now);
}

void Link::note_candidate(SessionId peer, bool hears, const HelloRecord& record,
                          std::uint64_t offered) {
  const bool is_same = peer == candidate_peer_;
  if (aead_ != nullptr && candidate_hears_ && !hears && !is_same) return;
  candidate_hears_ = hears || (is_same && candidate_hears_);
  candidate_peer_ = peer;
  candidate_hello_ = record;
  candidate_features_ = offered;
  if (aead_ != nullptr) aead_->expect_peer(terms_of(record, offered));
}

FrameError Link::on_hello(const FrameHeader& header, const HelloRecord& record, Nanos now) {
  const SessionId source{header.source_session};
  const SessionId destination{header.destination_session};
  const bool is_first = destination.value == 0;
  if (state_ == LinkState::kClosed) return FrameError::kSession;
  const bool is_plain = header.packet_number >> kFeatureBits == kHelloPlain;
  encrypts_otherwise_ = is_plain != (aead_ == nullptr);
  const FrameSeal* const seal = agreed_seal(header.packet_number);
  if (seal == nullptr) {
    // A plain peer would take an answer for agreement; one that encrypts learns from it what we
    // have.
    if (is_plain) return FrameError::kSession;
    wants_secret_ = state_ == LinkState::kConnecting || source != peer_session_;
  }
  if (state_ == LinkState::kConnecting) {
    if (!is_first && destination != own_session_) return FrameError::kSession;
    const bool is_known = candidate_hears_ && source == candidate_peer_;
    note_candidate(source, !is_first, record, header.packet_number);
    if (is_first) {
      reply_hello(own_session_, source);
      return FrameError::kNone;
    }
    if (seal == &checksum_) {
      if (!is_peer_outdated_) begin_session(now);
      return FrameError::kNone;
    }
    // The peer shall know that we hear it, too. Now and then again, as the word may get lost.
    if (!is_known || now >= answer_time_) {
      reply_hello(own_session_, source);
      answer_time_ = now + config_.hello_interval * kHelloIntervalsMax;
    }
    if (seal != nullptr && now >= proof_time_) {
      aead_->follow();
      proof_due_ = true;
      proof_time_ = now + kProofInterval;
    }
    return FrameError::kNone;
  }
  if (source == peer_session_) {
    if (is_first) {
      reply_hello(own_session_, source);
    } else if (destination != own_session_) {
      return FrameError::kSession;
    }
    return FrameError::kNone;
  }
  const bool is_known = candidate_own_.value != 0 && source == candidate_peer_;
  const bool names_candidate =
      candidate_own_.value != 0 && destination == candidate_own_ && (is_known || aead_ != nullptr);
  if (!is_first && !names_candidate && destination != own_session_) return FrameError::kSession;
  note_candidate(source, !is_first, record, header.packet_number);
  if (names_candidate) {
    if (seal == &checksum_ && !is_peer_outdated_) begin_session(now);
    return FrameError::kNone;
  }
  // An encrypting end keeps a number that no frame was closed for: forged hellos use up none.
  if (!is_known && (aead_ == nullptr || candidate_own_.value == 0)) {
    candidate_own_ = fresh_session();
  }
  reply_hello(candidate_own_, source);
  return FrameError::kNone;
}

FrameHeader Link::data_header(SessionId peer, std::uint64_t packet_number) const {
  FrameHeader header{};
  header.kind = static_cast<std::uint8_t>(FrameKind::kData);
  header.source_session = own_session_.value;
  header.destination_session = peer.value;
  header.packet_number = packet_number;
  return header;
}

[[gnu::hot]] std::size_t Link::finish_frame(FrameDraft& draft, std::span<std::byte> out,
                                            FrameHeader& header, FrameSeal& seal) {
  header.lane = config_.lane;
  header.source_node = config_.self.value;
  header.destination_node = config_.peer.value;
  header.key_epoch = seal.key_epoch();
  const std::size_t size = draft.finish(header);
  seal.queue(out.first(size), {.pieces = std::span(draft.pieces).first(draft.piece_count),
                               .bytes = draft.payload_bytes(),
                               .reader = frame_reader_});
  ++statistics_.frames_sent;
  statistics_.frame_bytes_sent += size;
  return size;
}

std::size_t Link::write_hello(std::span<std::byte> out) {
  FrameHeader header{};
  header.kind = static_cast<std::uint8_t>(FrameKind::kHello);
  if (reply_source_.value != 0) {
    header.source_session = reply_source_.value;
    header.destination_session = reply_destination_.value;
    reply_source_ = {};
  } else {
    header.source_session = own_session_.value;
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

std::size_t Link::write_close(std::span<std::byte> out) {
  close_due_ = false;
  FrameHeader header = data_header(peer_session_, close_number_);
  FrameDraft draft(seal_->place(out.data()), config_.frame_bytes_max, seal_->trailer_bytes());
  CloseRecord record;
  record.reason = close_reason_;
  draft.add(record);
  return finish_frame(draft, out, header, *seal_);
}

std::size_t Link::write_proof(std::span<std::byte> out) {
  proof_due_ = false;
  FrameHeader header = data_header(candidate_peer_, sent_.next_number());
  sent_.skip();
  FrameDraft draft(aead_->place(out.data()), config_.frame_bytes_max, aead_->trailer_bytes());
  draft.add(PingRecord{});
  return finish_frame(draft, out, header, *aead_);
}

// ---- lanes ----

LinkLead Link::lead() const {
  return {.lanes = lanes(),
          .began = began_,
          .is_sealed = is_sealed(),
          .dead_after = dead_after_,
          .secret = aead_ == nullptr ? LinkSecret{} : aead_->latest_secret(),
          .sends_with_secret = sends_with_secret_,
          .secret_end = secret_end_,
          .secrets_ended = secrets_ended_};
}

void Link::follow(const LinkLead& first, Nanos now) {
  set_dead_after(first.dead_after);
  const bool is_new = first.secret.id != 0 && first.secret.id != aead_->secret_id();
  // Without a session, nothing would retire the secret before.
  if (secrets_ended_ != first.secrets_ended || (is_new && !is_up())) end_secrets(now);
  secrets_ended_ = first.secrets_ended;
  if (first.secret.id != 0 && first.secret.id != aead_->secret_id()) {
    install_secret(first.secret, first.sends_with_secret, now);
    secret_end_ = first.secret_end;
  }
  is_first_sealed_ = first.is_sealed;
  if (config_.lane >= first.lanes) return close(now);
  // The peer's lane may have followed first, and begun a session. That one goes on.
  const bool is_older =
      std::exchange(first_began_, first.began) != first.began && began_ < first.began;
  if (state_ == LinkState::kClosed || (is_up() && (is_older || is_sealed() != first.is_sealed))) {
    reset(now);
  }
}

// ---- handshakes ----

bool Link::send_handshake(std::span<const std::byte> bytes) {
  RR_CHECK(bytes.size() >= kRecordSlotBytes && bytes.size() <= kHandshakeBytesMax);
  const bool is_known = peer_session_.value != 0 || candidate_peer_.value != 0;
  if (state_ == LinkState::kClosed || !is_known || handshake_count_ == handshakes_.size()) {
    return false;
  }
  Handshake& last = handshakes_[(handshake_first_ + handshake_count_++) % handshakes_.size()];
  std::ranges::copy(bytes, last.bytes.begin());
  last.size = bytes.size();
  return true;
}

// A peer that came back listens to its new number, one that did not to its old: both get it.
std::size_t Link::write_handshake(std::span<std::byte> out) {
  const bool has_both = candidate_peer_.value != 0 && peer_session_.value != 0;
  const bool to_candidate = candidate_peer_.value != 0 && handshake_turn_ == has_both;
  const Handshake& first = handshakes_[handshake_first_];
  handshake_turn_ = has_both && !handshake_turn_;
  if (!handshake_turn_) {
    handshake_first_ = (handshake_first_ + 1) % handshakes_.size();
    --handshake_count_;
  }
  FrameHeader header{};
  header.kind = static_cast<std::uint8_t>(FrameKind::kHandshake);
  header.source_session = own_session_.value;
  header.destination_session = to_candidate ? candidate_peer_.value : peer_session_.value;
  FrameDraft draft(checksum_.place(out.data()), config_.frame_bytes_max, checksum_.trailer_bytes());
  draft.pieces[draft.piece_count++] = {first.bytes.data(), first.size};
  draft.take_payload(first.size);
  return finish_frame(draft, out, header, checksum_);
}

FrameError Link::on_handshake(const FrameHeader& header, const ReceivedFrame& frame, Nanos now) {
  if (aead_ == nullptr || config_.lane != 0) return FrameError::kKind;
  if (header.key_epoch != 0) return FrameError::kVersion;
  const std::size_t bytes = frame.bytes.size() - kFrameHeaderBytes - kChecksumBytes;
  if (header.record_slots != 0 || bytes > kHandshakeBytesMax) return FrameError::kLengths;
  // A sender that has not seen our hello costs control no time, and one that has, only a little.
  const SessionId destination{header.destination_session};
  const bool is_ours = destination == own_session_ || destination == candidate_own_;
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
std::size_t Link::write_echo(Echo echo, std::span<std::byte> out) {
  RR_CHECK(has_echoes());
  FrameHeader header = data_header(peer_session_, static_cast<std::uint64_t>(echo));
  header.kind = static_cast<std::uint8_t>(FrameKind::kEcho);
  FrameDraft draft(checksum_.place(out.data()), config_.frame_bytes_max, checksum_.trailer_bytes());
  draft.add(PingRecord{});
  frame_reader_ = FrameReader::kThisCore;
  return finish_frame(draft, out, header, checksum_);
}

FrameError Link::on_echo(const FrameHeader& header, const ReceivedFrame& frame) {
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
