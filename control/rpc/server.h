// JSON-RPC 2.0 on a Unix stream socket, a JSON object a line; streams from elsewhere may join it.
//
// Everything that a client can do has a limit: who may connect, how many connections there are, the
// length of a line and the time that it takes, and the requests under way. So have the answers that
// wait to be read. A client that exceeds a limit gets an error if possible, is disconnected and
// counted. Other clients notice nothing. After its first request, a client may be silent for any
// time. But if all connections are taken and another client comes, one is closed (seats.h). A
// client that is disconnected between two requests connects again. One event loop's; the counts may
// be read from any thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "asio/awaitable.hpp"
#include "asio/io_context.hpp"
#include "asio/local/stream_protocol.hpp"
#include "asio/steady_timer.hpp"
#include "control/base/control_counts.h"
#include "control/base/log.h"
#include "control/rpc/interface.h"
#include "control/rpc/message.h"
#include "control/rpc/peer_check.h"
#include "control/rpc/stream.h"
#include "dataplane/base/ids.h"
#include "dataplane/system/unix_listener.h"

namespace ringroad::control {

// A connected client, as methods see it.
class RpcClient {
 public:
  virtual void notify(const std::string& name, const nlohmann::json& params) = 0;
  // Bytes of answers and notifications that it has not taken yet.
  virtual std::size_t waiting_bytes() const = 0;
  // An owner is root, or the user that we run as; other users of the socket are operators. Nobody
  // is an owner from another machine.
  virtual RpcRole role() const = 0;
  bool is_owner() const { return role() == RpcRole::kOwner; }
  // Whether another Unix socket may be opened for it. A user of this machine needs the right to do
  // that himself. For a client on another machine, the method's role is enough.
  virtual bool may_open(const std::string& socket) const = 0;
  // Null for a client on another machine, and for a part of this process.
  virtual const PeerIdentity* user() const { return nullptr; }
  // Its id on this machine; 0 if it is not known.
  virtual std::uint32_t process() const { return 0; }
  // For the audit log: "uid 1000".
  virtual std::string who() const { return "unknown"; }

 protected:
  ~RpcClient() = default;
};

// The client at a stream's other end.
struct RpcPeer {
  std::string name;  // a user's id, or the URI of a certificate
  RpcRole role = RpcRole::kViewer;
  std::optional<PeerIdentity> user;  // of this machine; none: it is on another
};

class RpcHandler {
 public:
  // A known method; its parameters passed the schema, with `defaults` not filled in. By value:
  // a coroutine's arguments outlive its caller's.
  virtual asio::awaitable<RpcResult> call(std::string method, nlohmann::json params,
                                          std::shared_ptr<RpcClient> client) = 0;
  // Whether the client still has something running that it started.
  virtual bool serves(const RpcClient& /*client*/) const { return false; }
  // The client sends nothing more, and everything that was started for it ends.
  virtual void on_hung_up(const RpcClient& /*client*/) {}
  // It is gone, and so is the reader of what is under way for it.
  virtual void on_gone(const RpcClient& /*client*/) {}
  // Somebody may not ask, or not that. `who` is as RpcClient says, or an address; `reason` is what
  // he was told. There may be any number of them.
  virtual void on_refused(const std::string& /*who*/, const std::string& /*reason*/) {}

 protected:
  ~RpcHandler() = default;
};

struct RpcLimits {
  std::size_t connections_max = 64;
  std::size_t waiting_bytes_max = 4 * 1024 * 1024;
  Nanos line_patience = seconds(10);  // from a line's first byte, or for the first request from
                                      // the connection's begin, to its last byte
  Nanos read_patience = seconds(10);  // without any byte taken by the client
};

class RpcServer {
 public:
  struct Options {
    std::string socket;
    std::string group;  // may be empty
    RpcLimits limits;
  };
  // All of them outlive the server, and the server outlives its coroutines.
  RpcServer(asio::io_context& loop, Options options, const RpcInterface& interface,
            RpcHandler& handler, Log& log);
  ~RpcServer();
  RpcServer(const RpcServer&) = delete;
  RpcServer& operator=(const RpcServer&) = delete;

  // Binds, listens and serves. Without the group, or the right to hand the socket to it, one
  // warning is logged and only our own user and root may connect.
  absl::Status start();
  // Serves a client that another listener has let in, with the same bounds.
  void welcome(std::shared_ptr<RpcStream> stream, RpcPeer peer);
  // At once, if that stream is still served.
  void hang_up(const RpcStream& stream);
  // The answer to the only line of a client that has proved nothing: `refusal`, unless the line
  // asks one method that anybody may call. Such a method gets no client.
  struct LastWord {
    std::string line;
    bool is_refusal = true;
  };
  asio::awaitable<LastWord> answer_unauthenticated(std::string line, RpcError refusal);
  // Whether the user may connect to the socket. Once start() has returned.
  bool admits(uid_t user) const {
    return is_owner(user) || (group_ && may_ask(identity_of(user), group_));
  }
  // Another listener has refused somebody.
  void note_refused(const std::string& who, const std::string& reason) {
    handler_.on_refused(who, reason);
  }
  // Hangs up on all and removes the socket.
  void stop();

  const RpcCounts& counts() const { return counts_; }

 private:
  class Connection;

  // Checks the parameters of a known method and calls it.
  asio::awaitable<RpcResult> call(RpcRequest request, std::shared_ptr<RpcClient> client);
  void check_user(asio::local::stream_protocol::socket socket);
  void make_room();
  void refuse(asio::local::stream_protocol::socket& socket, const RpcError& error);

  asio::io_context& loop_;
  Options options_;
  const RpcInterface& interface_;
  RpcHandler& handler_;
  Log& log_;
  std::optional<gid_t> group_;
  UnixListener listener_;
  asio::local::stream_protocol::acceptor acceptor_;
  asio::steady_timer pause_;
  std::set<std::shared_ptr<Connection>> connections_;
  std::uint64_t activity_ = 0;  // counts connections and requests
  RpcCounts counts_;
  bool is_stopped_ = false;
};

}  // namespace ringroad::control
