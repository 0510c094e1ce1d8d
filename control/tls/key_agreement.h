// Agrees with one peer's control process on secrets for the link between the two nodes, by TLS
// handshakes in frames that may be lost.
//
// The node with the lower id begins; the other one asks it to. Both may be asked for a secret again
// and again: a handshake under way goes on, and after a failure the next waits a few seconds.
//
// A peer whose certificate is revoked gets no new secret, and its link loses those it has. For
// secrets of an earlier control process, recall_peer() says with which certificate they were agreed
// on; without it, the next handshake shows that.
//
// Handed frames and the time; one thread's.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "control/core/handshake_stream.h"
#include "control/tls/handshake.h"
#include "dataplane/base/prng.h"

namespace ringroad::control {

class KeyAgreement {
 public:
  // Secrets are renewed after about that time.
  KeyAgreement(TlsHandshake::Ends ends, Nanos renewal, Prng prng)
      : ends_(std::move(ends)), renewal_(renewal), prng_(prng) {}

  // From the next handshake on. Null: there are none.
  void set_credentials(std::shared_ptr<const Credentials> credentials) {
    credentials_ = std::move(credentials);
  }

  // The link has no secret that both ends know.
  void want(Nanos now);
  // It may have one, but this end's control process or certificate is new.
  void renew_soon(Nanos now);
  void on_frame(std::span<const std::byte> frame, Nanos now);

  // The peer's certificate at the latest handshake; without `own`: not known.
  const PeerCertificate& peer() const { return peer_; }
  void recall_peer(PeerCertificate peer) { peer_ = std::move(peer); }
  // The key exchange behind the latest secret; empty: there was none in this process.
  const std::string& group() const { return group_; }

  // From now on a client begins a handshake only at take_turn(), which needs wants_turn().
  void wait_for_turns() { waits_for_turns_ = true; }
  bool wants_turn() const { return need_ != Need::kNone; }
  void take_turn(Nanos now);
  // The greatest goes first. A peer that has let a handshake time out cannot starve the others.
  auto urgency() const { return std::tuple(wants_turn(), !has_timed_out_, need_, -begun_.count); }
  // Until when others should wait for its handshake. That is soon over if the peer may be away.
  Nanos turn_end() const { return tls_ != nullptr ? turn_end_ : Nanos{}; }

  // The link's secrets have to end, since the peer is revoked.
  bool must_end_secrets() const { return must_end_secrets_; }
  void on_secrets_ended() { must_end_secrets_ = false; }

  struct Agreed {
    LinkSecret secret;
    bool sends;  // as Link::install_secret() asks
  };
  // A new secret. It has to be with the link before the next frame leaves, so poll_frame() waits
  // until it was taken.
  const std::optional<Agreed>& agreed() const { return agreed_; }
  std::optional<Agreed> take_agreed();
  // The next frame for the peer; empty: none now.
  std::vector<std::byte> poll_frame(Nanos now);
  Nanos next_deadline() const;

  // Why the latest handshake failed, as a sentence; empty when it did not.
  const std::string& problem() const { return problem_; }
  // Handshakes since the last call: those that both ends believe, and those that one gave up.
  std::uint64_t take_agreed_count() { return std::exchange(agreed_count_, 0); }
  std::uint64_t take_failed_count() { return std::exchange(failed_count_, 0); }

 private:
  // Why a client would begin a handshake. The later, the surer is the peer there.
  enum class Need : std::uint8_t { kNone, kRenewal, kLink, kPeerAsks };

  bool awaits_confirmation() const;
  void start(Need need, Nanos now);
  void begin(std::uint32_t handshake, Nanos now);
  void advance(std::span<const std::byte> input, Nanos now);
  void fail(std::string why, Nanos now);
  void settle(std::string problem);
  void end(Nanos now, Nanos pause);
  std::string revocation() const;

  const TlsHandshake::Ends ends_;
  const Nanos renewal_;
  Prng prng_;
  std::shared_ptr<const Credentials> credentials_;

  std::optional<HandshakeStream> stream_;
  std::unique_ptr<TlsHandshake> tls_;  // while it is under way
  std::optional<Agreed> agreed_;
  PeerCertificate peer_;
  std::string group_;
  bool must_end_secrets_ = false;
  bool has_refused_ = false;  // the latest handshake: either end
  bool has_failed_ = false;   // likewise, and that is counted
  std::string refusal_;       // to be sent
  bool asks_ = false;         // the peer shall begin
  Need need_ = Need::kNone;
  bool waits_for_turns_ = false;
  bool has_timed_out_ = false;  // since the latest secret
  Nanos turn_end_;
  bool is_wanted_ = false;  // the link is down without a secret
  Nanos begun_{};           // the latest handshake
  Nanos not_before_{};      // the next
  Nanos stream_ends_{};     // once there is no handshake
  Nanos renewal_time_ = kNever;
  std::string problem_;
  // The latest handshake's problem, unless the peer reports another before then.
  std::string likely_problem_;
  Nanos end_known_ = kNever;
  std::uint64_t agreed_count_ = 0, failed_count_ = 0;
};

}  // namespace ringroad::control
