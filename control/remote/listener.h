// Lets people and nodes ask this node from other machines: the control socket's JSON-RPC over
// mutual TLS 1.3. A certificate says who asks, and what that role may do (rpc/interface.h).
//
// Until a client has proved who it is, it costs little: at most kGuestsMax are being greeted, each
// for a few seconds; when another comes the oldest makes room. A client that is refused gets the
// reason in answer to its first line. Then the RPC server's bounds hold.
//
// A browser whose certificate is believed gets the live page (page/page_answers.h).
//
// The latest credentials judge new connections, and those that stay. The event loop's.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "asio/awaitable.hpp"
#include "asio/io_context.hpp"
#include "asio/ip/tcp.hpp"
#include "asio/steady_timer.hpp"
#include "control/base/log.h"
#include "control/rpc/server.h"
#include "control/tls/tls_stream.h"

namespace ringroad::control {

inline constexpr std::size_t kGuestsMax = 32;

class RemoteListener {
 public:
  struct Options {
    std::string listen;  // "address:port"; port 0: the kernel chooses
    std::string cluster;
    NodeId node;
    // Null: there are none. Nothing else may use their TLS context.
    std::function<std::shared_ptr<const Credentials>()> credentials;
    Nanos patience = seconds(5);  // with a client that has not proved who it is, and with a browser
    std::function<std::string()> page_json = {};  // for viewers
  };
  // All of them outlive it.
  RemoteListener(asio::io_context& loop, Options options, RpcServer& server, Log& log);
  ~RemoteListener();
  RemoteListener(const RemoteListener&) = delete;
  RemoteListener& operator=(const RemoteListener&) = delete;

  // Missing certificates are no error: they are looked for again when somebody comes.
  absl::Status start();
  void stop();
  // Once a second: hangs up on clients whose certificate has expired or was revoked.
  void tick(Nanos now);
  // Where it listens in fact.
  std::string address() const;

  struct Counts {
    std::atomic<std::uint64_t> accepted{0};  // believed, and handed to the server
    std::atomic<std::uint64_t> refused{0};   // told why
    std::atomic<std::uint64_t> failed{0};    // no TLS, too slow, or made room for another
  };
  const Counts& counts() const { return counts_; }

 private:
  struct Guest;
  using GuestPointer = std::shared_ptr<Guest>;

  void receive(asio::ip::tcp::socket socket);
  asio::awaitable<void> greet(GuestPointer guest);
  asio::awaitable<void> refuse(GuestPointer guest);
  void note_refusal(const Guest& guest, const std::string& reason);

  asio::io_context& loop_;
  const Options options_;
  RpcServer& server_;
  Log& log_;
  asio::ip::tcp::acceptor acceptor_;
  asio::steady_timer pause_;
  std::list<GuestPointer> guests_;                 // the oldest first
  std::vector<std::weak_ptr<TlsStream>> members_;  // who was let in
  Nanos next_look_{};                              // at their certificates
  Counts counts_;
  bool is_stopped_ = false;
};

}  // namespace ringroad::control
