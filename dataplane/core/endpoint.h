// Endpoints send and receive messages on an io lcore: an attached program, the inline generator,
// the control process's channel, consensus. Only the lcore that owns an endpoint calls it. No call
// blocks or allocates.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>

#include "dataplane/base/ids.h"
#include "dataplane/core/inbox.h"
#include "dataplane/core/message.h"

namespace ringroad {

class MessageTrace;
struct ProgramFacts;

// The io lcore as its endpoints see it.
class Sender {
 public:
  // Queues `message` on the link to message.to, or delivers it within this node when message.to is
  // the node itself. Without credit, it waits in the node. On kAccepted exactly one on_outcome
  // follows for (message.to, message.token), possibly before this returns; on anything else none
  // does.
  [[nodiscard]] virtual SendResult send(const OutboundMessage& message) = 0;
  // Sends in order up to the first that is not accepted. Returns how many were; when that is not
  // all, `refusal` says why.
  [[nodiscard]] virtual std::uint32_t send_burst(std::span<const OutboundMessage> messages,
                                                 SendResult& refusal) {
    std::uint32_t accepted = 0;
    for (const OutboundMessage& message : messages) {
      refusal = send(message);
      if (refusal != SendResult::kAccepted) break;
      ++accepted;
    }
    return accepted;
  }

  // A burst from endpoint `owner` of this node to the endpoints here that are bound to its type.
  // Returns how many, from the first on, were delivered: that is their outcome, and no on_outcome
  // follows for them. The next one, if any, is for send() to deliver or to refuse. Priority and
  // lengths are valid.
  [[nodiscard]] virtual std::size_t deliver_local(std::uint16_t /*owner*/,
                                                  const InboundBurst& /*burst*/) {
    return 0;
  }

  virtual NodeId self() const = 0;
  // The configured peers, in ascending order, without self.
  virtual std::span<const NodeId> peers() const = 0;
  virtual bool is_connected(NodeId peer) const = 0;
  // How many bytes are worth having on their way to the peer: more would only wait.
  virtual std::uint64_t queue_bytes(NodeId /*peer*/) { return ~std::uint64_t{0}; }
  // The one program that gets messages of that type on this node. 0xffff: none, or several.
  virtual std::uint16_t receiver_of(MessageType /*type*/) const { return 0xffff; }
  // Why (peer, priority) accepts nothing now, for error texts.
  virtual Backpressure backpressure(NodeId peer, Priority priority) const = 0;

 protected:
  ~Sender() = default;
};

class Endpoint {
 public:
  virtual ~Endpoint() = default;

  // A message of a type this endpoint is bound to. The endpoint copies the bytes that it keeps.
  [[nodiscard]] virtual DeliverResult on_message(const InboundMessage& message) = 0;
  // A burst of them. Returns how many, from the first on, are now delivered; the next one, if any,
  // is for on_message() to take or to refuse.
  [[nodiscard]] virtual std::size_t on_messages(const InboundBurst& /*burst*/) { return 0; }
  // Its space for messages on this io lcore. Null: it takes what comes, or holds up the link.
  virtual Inbox* inbox() { return nullptr; }
  // One of its backlogs has changed.
  virtual void on_backlog(const Backlog& /*backlog*/) {}

  // The payload named by `token` is the endpoint's again. Called for every accepted message.
  virtual void on_outcome(NodeId peer, std::uint64_t token, Outcome outcome) = 0;
  // The same of several messages to one peer that ended alike; they live during the call only.
  virtual void on_outcomes(std::span<const OutboundMessage> messages, Outcome outcome) {
    for (const OutboundMessage& message : messages) on_outcome(message.to, message.token, outcome);
  }

  // Sends the endpoint's messages in bursts, and does its periodic work. Returns how many pieces of
  // work it did; 0 lets the lcore go to sleep.
  virtual std::uint32_t poll(Nanos now, Sender& sender) = 0;

  // Publish deliveries and outcomes, and wake the other side if it sleeps. At the end of each pass,
  // and before frames acknowledge what was received in it.
  virtual void publish() = 0;

  // The lcore is about to sleep: from here on, senders must wake it. Returns false when there is
  // work already, in which case the lcore does not sleep. disarm() follows in every case.
  virtual bool arm() = 0;
  virtual void disarm() = 0;

  // As LinkSink::on_handshake(); the system's endpoint only.
  virtual void on_handshake(NodeId /*peer*/, std::span<const std::byte> /*bytes*/) {}

  // The endpoint was attached, or the configured peers changed while the node runs: the sender has
  // them, and which of them are connected.
  virtual void on_peers(const Sender& /*sender*/) {}

  // The endpoint by which another io lcore delivers to this program. Null: it has none.
  virtual Endpoint* on_lane(std::size_t /*lane*/) { return nullptr; }

  // Null: it is no program of a user's.
  virtual const ProgramFacts* facts() const { return nullptr; }

  // Tells `trace` of what its program sends, until the next call. Null: nothing is traced.
  virtual void set_trace(MessageTrace* /*trace*/) {}

  // The earliest time at which poll() has something to do unasked.
  virtual Nanos next_deadline() const { return kNever; }

  // A resting endpoint has nothing to publish and no deadline. Unless has_stirred(), it needs a
  // poll() only now and then. So a pass reads just one word of each idle program.
  bool is_resting() const { return watched_ != nullptr; }
  bool has_stirred() const { return watched_->load(std::memory_order_relaxed) != unchanged_; }

 protected:
  // Each call that gives the endpoint work has to end its rest.
  void rest_while(const std::atomic<std::uint32_t>& word, std::uint32_t value) {
    watched_ = &word;
    unchanged_ = value;
  }
  void end_rest() { watched_ = nullptr; }

 private:
  const std::atomic<std::uint32_t>* watched_ = nullptr;
  std::uint32_t unchanged_ = 0;
};

}  // namespace ringroad
