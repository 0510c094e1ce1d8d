// One attachment to the dataplane: its socket, the mapped segment and the bells. Knows how to
// attach and how to ask; the rings are TransmitHalf's and ReceiveHalf's.
//
// request() may be called by any thread (a mutex: these are slow). Mapped until destroyed.
#pragma once

#include <deque>
#include <mutex>
#include <span>
#include <string>

#include "dataplane/client/dist_net.h"
#include "dataplane/client/fork.h"
#include "dataplane/host/layout.h"
#include "dataplane/host/protocol.h"
#include "dataplane/host/socket.h"
#include "dataplane/system/file_descriptor.h"

namespace ringroad::client {

inline constexpr std::uint32_t kLcoreFlags = 0x1f00;  // of DIST_NET_ON_LCORE()

// A local channel somebody opened to us: its segment and our end of its bell.
struct IncomingChannel {
  std::uint32_t id = 0;
  std::string from;
  bool by_reference = false;
  std::uint32_t arena_bytes = 0;
  FileDescriptor segment, bell;
};

class Attachment {
 public:
  Attachment() = default;
  Attachment(const Attachment&) = delete;
  Attachment& operator=(const Attachment&) = delete;
  ~Attachment();

  // Connects and attaches; fills everything below. Waits at most some seconds.
  dist_net_error_t attach(const std::string& socket, const std::string& name, std::uint32_t flags);

  // Sends a request and waits for its answer (Answer, Opened or Counted) in `reply`.
  template <typename Message>
  dist_net_error_t request(const Message& message, host::SocketMessage& reply) {
    const std::scoped_lock lock{mutex_};
    return request_locked(message, reply);
  }
  // As request(), for requests whose reply is only an Answer. `gives_reason`: a Reason follows a
  // refusal.
  template <typename Message>
  dist_net_error_t ask(const Message& message, bool gives_reason = false) {
    const std::scoped_lock lock{mutex_};
    host::SocketMessage reply;
    const dist_net_error_t error = request_locked(message, reply);
    if (error != DIST_NET_SUCCESS) return error;
    const auto* answer = reply.as<host::Answer>();
    const bool is_refused = answer != nullptr && answer->reply != host::Reply::kDone;
    return read_answer(reply, is_refused && gives_reason ? receive_reason() : "");
  }
  dist_net_error_t ask_for(const host::Bind& message) { return ask(message, true); }
  dist_net_error_t ask_for(const host::Unbind& message) { return ask(message); }
  // Says something that has no answer.
  void close_channel(std::uint32_t id);

  // Takes in what came unasked. False when the dataplane has hung up.
  bool listen();
  bool take_incoming(IncomingChannel& incoming);
  bool has_incoming();

  // The segment.
  host::ChannelControl& control() const { return *reinterpret_cast<host::ChannelControl*>(data_); }
  template <typename T>
  T* at(std::uint32_t offset) const {
    return reinterpret_cast<T*>(data_ + offset);
  }
  const host::Offer& offer() const { return offer_; }
  std::uint32_t lanes() const { return control().verdict.lanes.load(); }
  std::uint32_t home() const { return control().verdict.home.load(); }
  int socket() const { return socket_.get(); }
  int bell() const { return bell_.get(); }
  // Wakes the dataplane if it sleeps and wants to be woken for any of `reasons`. It sees what was
  // published before, or gets a signal.
  bool wake_dataplane(std::uint32_t reasons);

  // `reason`: the dataplane's, or empty.
  static dist_net_error_t read_answer(const host::SocketMessage& reply,
                                      const std::string& reason = "");

  // A fork leaves the attachment to the parent. In the child, payloads that the program holds stay
  // readable as they are, and nothing that is written to the segment gets out.
  void before_fork(std::span<std::byte> held);
  void after_fork(bool is_child);

 private:
  template <typename Message>
  dist_net_error_t request_locked(const Message& message, host::SocketMessage& reply) {
    if (host::send_message(socket_.get(), message) != SocketResult::kDone) return lost();
    return receive_reply(reply);
  }
  dist_net_error_t lost();
  dist_net_error_t receive_reply(host::SocketMessage& reply);
  dist_net_error_t wait_for_message(host::SocketMessage& message);
  std::string receive_reason();
  dist_net_error_t map(host::SocketMessage& message);
  dist_net_error_t confirm_mapping(std::uint32_t flags);
  bool take_unasked(host::SocketMessage& message);

  std::mutex mutex_;
  FileDescriptor socket_, dataplane_bell_, bell_;
  std::byte* data_ = nullptr;
  host::Offer offer_{};
  std::deque<IncomingChannel> incoming_;
  bool is_closed_ = false;
  KeptPages payloads_;  // during a fork
  std::byte* payloads_at_ = nullptr;
};

}  // namespace ringroad::client
