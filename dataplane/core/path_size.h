// How long the frames may be that the path to a peer carries (RFC 8899). Owned by a link, which
// sends the probes and tells what became of its frames.
//
// A session begins with frames that nearly every path carries. A probe, a frame of pings, shows
// whether the longest arrive that both ends take. Where it is lost three times, the ordinary size
// is tried, and then halving finds the longest that do. Frames that vanish again and again while
// shorter ones arrive make it begin anew, from less; so do the words of a router, which may be
// forged and are believed only down to kFirstBytes.
//
// Invariant: least_bytes() <= frame_bytes() <= what both ends take.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "dataplane/base/ids.h"
#include "dataplane/core/frame.h"

namespace ringroad {

class PathSize {
 public:
  // As RFC 9000, section 14.1: IPv6 asks every path to carry packets of 1,280 bytes.
  static constexpr std::uint32_t kFirstBytes = 1'200;
  // Nested IPv4 tunnels may carry less. This is the payload of a packet of 576 bytes (RFC 791).
  static constexpr std::uint32_t kLeastBytes = 548;
  static constexpr Nanos kSearchAgain = seconds(60);  // after less was found than both ends take

  // A session begins. Both ends take frames of `agreed_bytes`, closed by `trailer_bytes`. Most
  // paths carry frames of `ordinary_bytes`.
  void begin(std::uint32_t agreed_bytes, std::uint32_t trailer_bytes,
             std::uint32_t ordinary_bytes) {
    *this = PathSize{};
    agreed_ = agreed_bytes;
    trailer_ = trailer_bytes;
    ordinary_ = ordinary_bytes;
    bytes_ = first_bytes();
    if (!is_narrow()) bytes_ = agreed_;  // longer by less than a record: no probe tells them apart
  }

  // The size of frames that are sent now.
  std::uint32_t frame_bytes() const { return bytes_; }
  std::uint32_t least_bytes() const { return std::min(agreed_, kLeastBytes); }
  // Both ends take longer frames than are sent.
  bool is_narrow() const { return bytes_ < probe_size(agreed_); }
  // The frames that messages will surely travel in: the longest, until a search has ended.
  std::uint32_t sure_bytes() const { return is_narrow() && !is_known_ ? agreed_ : bytes_; }

  // ---- the search ----

  // The size of the probe to send now, a number of ping records in a frame; 0: none. One of the
  // next two functions gets its result.
  std::uint32_t next_probe(Nanos now) {
    if (probe_ != 0 || !is_narrow() || now < rest_until_) return 0;
    const bool may_be_ordinary =
        bytes_ + kStepBytes <= probe_size(ordinary_) && ordinary_ < failed_;
    const std::uint32_t between = may_be_ordinary ? ordinary_ : (bytes_ + failed_) / 2;
    const std::uint32_t wanted = probe_size(hint_ != 0 ? hint_ : failed_ == 0 ? agreed_ : between);
    if (failed_ != 0 && wanted < bytes_ + kStepBytes) {
      // All shorter probes have arrived, so the peer may only have been busy at first.
      if (failed_ == probe_size(agreed_) && !std::exchange(has_retried_, true)) {
        failed_ = 0;
        return probe_ = probe_size(agreed_);
      }
      start_search();
      is_known_ = true;
      rest_until_ = now + kSearchAgain;
      return 0;
    }
    return probe_ = wanted;
  }
  void on_probe_acked(std::uint32_t bytes) {
    if (bytes != probe_) return;  // of a search that was given up
    // Too short by less than a record. Should that matter, the frames will vanish.
    bytes_ = bytes;
    const std::uint32_t most = failed_ == 0 ? agreed_ : failed_ - 1;
    for (const std::uint32_t usual : {ordinary_, agreed_}) {
      if (bytes == probe_size(usual) && usual <= most && !has_fallen_) bytes_ = usual;
    }
    probe_ = hint_ = tries_ = 0;
  }
  void on_probe_lost(std::uint32_t bytes) {
    if (bytes != probe_) return;
    probe_ = 0;
    if (++tries_ < kTriesMax) return;
    failed_ = bytes;
    hint_ = tries_ = 0;
  }

  // A router on the way carries none longer than `bytes`, it says. Returns whether that is news.
  [[nodiscard]] bool on_limit(std::uint32_t bytes) {
    bytes = std::max(bytes, first_bytes());
    if (bytes >= std::max(bytes_, probe_)) return false;
    start_search();
    failed_ = bytes + 1;
    hint_ = bytes;
    if (bytes < bytes_) shorten(bytes);
    return true;
  }

  // ---- the fate of all other frames ----

  // An acknowledgement came; what it says of frames follows.
  void on_ack() { passed_ = 0; }
  void on_acked(std::uint32_t bytes) {
    is_counted_ = false;
    passed_ = std::max(passed_, bytes);
    if (bytes >= lost_bytes_) forget_losses();
  }
  // A frame that is no longer than those which just arrived was lost for another reason.
  void on_lost(std::uint32_t bytes) {
    if (bytes <= std::max(passed_, least_bytes()) || bytes > bytes_) return;
    lost_bytes_ = std::min(lost_bytes_, bytes);
    losses_ += is_counted_ ? 0u : 1u;
    is_counted_ = true;
  }
  // Likewise, but at most one counts in a round trip: a full queue also drops many long frames
  // while shorter ones pass.
  void on_lost(std::uint32_t bytes, Nanos sent, Nanos now) {
    if (sent < counted_at_) return;
    const std::uint32_t before = losses_;
    on_lost(bytes);
    if (losses_ != before) counted_at_ = now;
  }
  // Nothing was heard of it, nor of any other, for a probe timeout.
  void on_unanswered(std::uint32_t bytes) {
    on_ack();
    on_lost(bytes);
  }

  // A frame that was taken for unanswered has arrived: it was the peer that took its time.
  void on_late_ack() { forget_losses(); }

  // Whether frames vanish that are longer than others which arrive. Ask after an acknowledgement.
  bool has_black_hole() const { return losses_ >= kLossesMax; }
  // Sends shorter ones, and searches anew.
  void fall() {
    start_search();
    const std::uint32_t below_ordinary = bytes_ > first_bytes() ? first_bytes() : least_bytes();
    shorten(bytes_ > ordinary_ ? ordinary_ : below_ordinary);
  }

 private:
  static constexpr std::uint32_t kTriesMax = 3;  // RFC 8899, section 5.1.2
  // With a shorter frame acknowledged between each two. A peer that has no room behind a lost frame
  // acknowledges only pings, too, until that frame arrives. It is sent again in each such round.
  // Shorter frames would be harmful then: the peer has no room for its parts.
  static constexpr std::uint32_t kLossesMax = 5;
  static constexpr std::uint32_t kStepBytes = 32;
  static constexpr std::uint32_t kNoLoss = ~std::uint32_t{0};

  std::uint32_t first_bytes() const { return std::min(agreed_, kFirstBytes); }
  // The longest frame of whole records that is no longer than `bytes`.
  std::uint32_t probe_size(std::uint32_t bytes) const {
    constexpr auto kSlot = static_cast<std::uint32_t>(kRecordSlotBytes);
    const std::uint32_t around = static_cast<std::uint32_t>(kFrameHeaderBytes) + trailer_;
    return around + (bytes - around) / kSlot * kSlot;
  }
  void start_search() {
    probe_ = failed_ = hint_ = tries_ = 0;
    has_retried_ = false;
    rest_until_ = {};
  }
  void shorten(std::uint32_t bytes) {
    bytes_ = bytes;
    has_fallen_ = true;
    is_known_ = false;
    forget_losses();
  }
  void forget_losses() {
    losses_ = 0;
    lost_bytes_ = kNoLoss;
  }

  std::uint32_t agreed_ = 0, trailer_ = 0, ordinary_ = 0, bytes_ = 0;
  bool has_fallen_ = false;  // in this session
  bool is_known_ = false;    // a search has ended with less than both ends take

  std::uint32_t probe_ = 0;   // under way; 0: none
  std::uint32_t tries_ = 0;   // of this size that were lost
  std::uint32_t failed_ = 0;  // the shortest that does not arrive; 0: none is known
  std::uint32_t hint_ = 0;    // a router's word, to be tried next
  bool has_retried_ = false;  // the longest size, at the end of this search
  Nanos rest_until_{};

  std::uint32_t passed_ = 0;  // the longest of the latest acknowledgement
  std::uint32_t losses_ = 0;  // since one of lost_bytes_ or more arrived
  std::uint32_t lost_bytes_ = kNoLoss;
  Nanos counted_at_{};
  bool is_counted_ = false;  // since the latest frame was acknowledged
};

}  // namespace ringroad
