// A link whose peer is a fuzzer: frames, sessions, reassembly, acknowledgements and outcomes.
//
// The input is a list of frames, each `length:u16` and its bytes, fed to a link that is up with a
// session both sides know. A frame of more than a header has its addresses, sessions, length and
// checksum put right first when its first byte is even, so that the search gets past them; an odd
// first byte leaves it as it is. With bit 1 of that byte set, the frame waits for the next, and
// they arrive as a run. Bit 2 of a run's last frame says that they are borrowed, like a socket's.
// After each run the link is polled, so that what it made of it is sent. The peer offers all
// features when the input's length is odd: a byte behind the last frame changes nothing else. What
// must hold: no invariant breaks, no frame is released twice or kept beyond the limit, nothing is
// delivered twice.
#pragma once

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <map>
#include <memory>
#include <span>
#include <utility>
#include <vector>

#include "dataplane/base/check.h"
#include "dataplane/core/frame_codec.h"
#include "dataplane/core/link.h"
#include "dataplane/kernels/choose.h"
#include "dataplane/kernels/crc32c.h"
#include "tests/fuzz/input.h"
#include "tests/unit/core/frame_records.h"

namespace ringroad::fuzz {

class FuzzedLink final : public LinkSink {
 public:
  // With a library frames are encrypted. It outlives the link.
  explicit FuzzedLink(std::uint64_t peer_features, AeadLibrary* library = nullptr)
      : library_(library) {
    LinkConfig config;
    config.self = NodeId{1};
    config.peer = NodeId{2};
    config.message_bytes_max = 4'000;
    config.window_messages = 16;
    config.queue_messages_max = 16;
    config.flight_frames_max = 16;
    config.held_frames_max = kHeldMax;
    config.copied_frames_max = 4;
    config.backs_off_on_loss = config.pads_frames = true;
    config.encrypts = library != nullptr;
    ring_.set_peers(1);
    link_ = std::make_unique<Link>(config, *this, Prng{1}, now_);
    out_.resize(config.frame_bytes_max);
    connect(peer_features);
  }
  ~FuzzedLink() {
    link_.reset();
    RR_CHECK(held_.empty());
  }

  DeliverResult on_message(const InboundMessage& message) override {
    std::size_t total = 0;
    std::byte sum{};
    for (const auto piece : message.pieces) {
      total += piece.size();
      for (const std::byte byte : piece) sum ^= byte;
    }
    RR_CHECK(total == message.length);
    sum_ ^= sum;
    if (message.type.value % 8 == 1) return DeliverResult::kNoReceiver;
    if (message.type.value % 8 == 2 && is_busy_) return DeliverResult::kBusy;
    return DeliverResult::kDelivered;
  }
  std::size_t on_messages(const InboundBurst& burst) override {
    std::size_t taken = 0;
    const std::uint32_t kind = burst.type.value % 8;
    if (kind == 1 || (kind == 2 && is_busy_)) return 0;
    for (; taken < burst.payloads.size() && (kind != 3 || taken < 2); ++taken) {
      std::array<std::span<const std::byte>, 2> pieces;
      RR_CHECK(on_message(burst.message(taken, pieces)) == DeliverResult::kDelivered);
    }
    return taken;
  }
  void on_outcome(const OutboundMessage& message, Outcome) override {
    RR_CHECK(message.token < 16 && is_open_[message.token]);
    is_open_[message.token] = false;
  }
  void on_note(const InboundMessage& note) override {
    RR_CHECK(note.length <= kNoteBytesMax && note.priority.value != 0);
    (void)on_message(note);
  }
  // Each record is answered by one, and so is each loss.
  void on_credit(NodeId peer, const CreditRecord& record, std::uint64_t) override {
    RR_CHECK(record.priority > 0 && record.priority < kPriorities);
    on_credit_lost(peer);
  }
  void on_credit_lost(NodeId) override {
    has_credit_ = true;
    link_->note_credit(is_busy_);
  }
  bool poll_credit(NodeId, CreditRecord& out) override {
    out = {.priority = 1};
    return std::exchange(has_credit_, false);
  }
  void release_frame(std::uintptr_t handle) override { RR_CHECK(held_.erase(handle) == 1); }
  const std::byte* copy_frame(std::span<const std::byte> frame, std::uintptr_t& handle) override {
    handle = ++last_handle_;
    if (handle % 5 == 0) return nullptr;
    return (held_[handle] = std::make_unique<std::vector<std::byte>>(frame.begin(), frame.end()))
        ->data();
  }
  void on_link_state(NodeId, LinkState) override {}
  const Kernels& kernels() const override { return best_kernels(); }
  AeadLibrary* aead() override { return library_; }
  RingShares* ring_shares() override { return &ring_; }

  void feed(std::span<const std::uint8_t> raw) {
    const auto as_bytes = std::as_bytes(raw);
    auto frame = std::make_unique<std::vector<std::byte>>(as_bytes.begin(), as_bytes.end());
    if (raw.size() >= kFrameBytesMin && raw[0] % 2 == 0) put_right(*frame);
    const std::span<std::byte> bytes(*frame);
    const auto handle = ++last_handle_;
    held_[handle] = std::move(frame);
    run_.push_back({.bytes = bytes, .handle = handle});
    const std::uint8_t choices = raw.empty() ? 0 : raw[0];
    if ((choices & 2) == 0) receive_run((choices & 4) != 0);
  }

  // Hands over the frames that wait.
  void receive_run(bool are_borrowed = false) {
    for (std::span rest{run_}; !rest.empty();) {
      const std::size_t taken = link_->on_frames(rest, {.are_borrowed = are_borrowed}, now_);
      for (const ReceivedFrame& frame : rest.first(taken)) {
        if (frame.disposition == FrameDisposition::kDone) {
          RR_CHECK(held_.erase(frame.handle) == 1);
        } else {
          RR_CHECK(frame.error == FrameError::kNone && !are_borrowed);
        }
      }
      rest = rest.subspan(taken);
    }
    run_.clear();
    RR_CHECK(held_.size() <= kHeldMax);
    now_ = now_ + microseconds(300);
    link_->on_time(now_);
    is_busy_ = !is_busy_;
    if (link_->has_stalled()) link_->redeliver(now_);
    poll();
    offer();
  }

 private:
  static constexpr std::uint32_t kPeerSession = 0x1234;
  static constexpr std::uint32_t kHeldMax = 24;
  static constexpr std::uint64_t kSecret = 2;

  void put_right(std::vector<std::byte>& frame) {
    auto header = load_record<FrameHeader>(frame.data());
    header.version = kFrameVersion;
    header.kind =
        static_cast<std::uint8_t>(header.kind % 8 == 1 ? FrameKind::kHello : FrameKind::kData);
    header.lane = header.key_epoch = 0;
    header.flags &= kFlagAckMayWait | kFlagClaimsRing;
    header.source_node = 2;
    header.destination_node = 1;
    header.frame_bytes = static_cast<std::uint32_t>(frame.size());
    if (header.source_session % 2 == 0) header.source_session = kPeerSession;
    if (header.destination_session % 4 != 0) header.destination_session = own_session_;
    store_record(frame.data(), header);
    const std::size_t covered = frame.size() - kChecksumBytes;
    if (peer_ != nullptr && header.kind == static_cast<std::uint8_t>(FrameKind::kData)) {
      encrypt(frame, covered);
    } else {
      store_record(frame.data() + covered, ringroad::crc32c(std::span(frame).first(covered)));
    }
  }

  // The frame gets a tag in place of its checksum.
  void encrypt(std::vector<std::byte>& frame, std::size_t covered) {
    if (covered + kAeadTagBytes > kFrameBytesMax) return;
    frame.resize(covered + kAeadTagBytes);
    auto header = load_record<FrameHeader>(frame.data());
    header.key_epoch = peer_->key_epoch();
    header.frame_bytes = static_cast<std::uint32_t>(frame.size());
    store_record(frame.data(), header);
    std::memcpy(peer_->place(frame.data()), frame.data(), covered);
    peer_->close(frame, {});
  }

  void connect(std::uint64_t features) {
    poll();
    FrameHeader header{};
    header.kind = static_cast<std::uint8_t>(FrameKind::kHello);
    header.source_node = 2;
    header.destination_node = 1;
    header.source_session = kPeerSession;
    header.destination_session = own_session_;
    header.packet_number = features | (library_ == nullptr ? kHelloPlain : kSecret) << kFeatureBits;
    HelloRecord record;
    record.message_bytes_max = 4'000;
    record.message_fragments_max = 8;
    record.frame_bytes_max = 9'000;
    if (library_ != nullptr) share_secret(terms_of(record, features));
    auto hello = test::frame_of(header, "", record);
    ReceivedFrame received{.bytes = hello};
    link_->on_frame(received, now_);
    header.kind = static_cast<std::uint8_t>(FrameKind::kData);
    header.packet_number = 1'000;  // the fuzzer has the lower ones
    auto offer = test::frame_of(header, "", PingRecord{.extensions = kExtensions});
    if (library_ != nullptr) encrypt(offer, offer.size() - kChecksumBytes);
    received.bytes = offer;
    link_->on_frame(received, now_);
    RR_CHECK(link_->state() == LinkState::kUp);
    poll();
  }

  void share_secret(const HelloTerms& peer_terms) {
    const LinkSecret secret{.bytes = {}, .id = kSecret};
    const LinkConfig& config = link_->config();
    peer_ = std::make_unique<AeadSeal>(*library_, best_kernels(), config.suite,
                                       std::uint32_t{kFrameBytesMax}, peer_terms);
    peer_->expect_peer(terms_of(hello_of(config), config.features));
    peer_->install(secret, true);
    link_->install_secret(secret, false, now_);
  }

  void poll() {
    for (int i = 0; i < 100; ++i) {
      const std::size_t size = link_->poll_frame(now_, out_);
      if (size == 0) return;
      RR_CHECK(size <= out_.size());
      own_session_ = load_record<FrameHeader>(out_.data()).source_session;
    }
    std::abort();  // frames without end
  }

  // The next two that are free, alike.
  void offer() {
    std::uint64_t token = 0;
    while (token < 16 && (is_open_[token] || is_open_[token + 1])) token += 2;
    for (const std::uint64_t end = std::min<std::uint64_t>(token + 2, 16); token < end; ++token) {
      const std::uint64_t pair = token / 2;
      OutboundMessage message{};
      message.priority = Priority{static_cast<std::uint8_t>(pair % 3)};
      message.length = static_cast<std::uint32_t>(pair % 4 == 0 ? 3'000 : pair * 20);
      message.payload = payload_;
      message.token = token;
      is_open_[token] = true;
      if (link_->offer(message) != SendResult::kAccepted) is_open_[token] = false;
    }
  }

  Nanos now_ = seconds(1);
  RingShares ring_{16};
  std::unique_ptr<Link> link_;
  std::vector<std::byte> out_;
  std::uint32_t own_session_ = 0;
  std::map<std::uintptr_t, std::unique_ptr<std::vector<std::byte>>> held_;
  std::vector<ReceivedFrame> run_;  // that waits for its last frame
  std::uintptr_t last_handle_ = 0;
  bool is_open_[16] = {};
  AeadLibrary* const library_;
  std::unique_ptr<AeadSeal> peer_;  // closes the peer's frames; null: plain
  bool is_busy_ = false;
  bool has_credit_ = false;
  std::byte sum_{};
  std::byte payload_[4'000] = {};
};

inline void feed_frames(FuzzedLink& link, Input input) {
  while (input.size() >= 2) link.feed(input.take_piece());
  link.receive_run();
}

}  // namespace ringroad::fuzz
