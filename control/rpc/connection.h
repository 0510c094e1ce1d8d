// One client of the RPC server: two coroutines, one that reads lines and has them answered, one
// that writes. Kept alive by the coroutines and by the server's list.
//
// Invariant: at most kRpcRequestsMax requests are under way: a line waits until all that it asks
// for find room, and no other is read meanwhile. Those of a batch are answered one after the other.
// Invariant: at most RpcLimits::waiting_bytes_max bytes wait to be written, or a single answer.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "asio/awaitable.hpp"
#include "asio/steady_timer.hpp"
#include "control/rpc/server.h"
#include "dataplane/system/seats.h"

namespace ringroad::control {

class RpcServer::Connection final : public RpcClient,
                                    public std::enable_shared_from_this<Connection> {
 public:
  Connection(RpcServer& server, std::shared_ptr<RpcStream> stream, RpcPeer peer);

  void start();
  // At once; what waits to be written is lost.
  void close();

  Seat seat() const;
  bool is_over(const RpcStream& stream) const { return stream_.get() == &stream; }

  void notify(const std::string& name, const nlohmann::json& params) override;
  std::size_t waiting_bytes() const override { return waiting_bytes_; }
  RpcRole role() const override { return peer_.role; }
  bool may_open(const std::string& socket) const override {
    return !peer_.user || control::may_open(*peer_.user, socket);
  }
  const PeerIdentity* user() const override { return peer_.user ? &*peer_.user : nullptr; }
  std::uint32_t process() const override {
    return peer_.user ? static_cast<std::uint32_t>(peer_.user->process) : 0;
  }
  std::string who() const override { return peer_.user ? "uid " + peer_.name : peer_.name; }

 private:
  using Self = std::shared_ptr<Connection>;

  asio::awaitable<void> read(Self self);
  asio::awaitable<void> write(Self self);
  asio::awaitable<void> answer(Self self, RpcLine line);
  asio::awaitable<RpcResult> result_of(RpcRequest request);
  std::optional<RpcError> refusal_of(const std::string& method) const;
  bool take_line(std::string& line);
  void watch_line();
  void watch_client();
  void send(std::string line);
  void close_slow(const char* what);
  void finish();

  RpcServer& server_;
  const RpcPeer peer_;
  const std::shared_ptr<RpcStream> stream_;
  asio::steady_timer line_timer_, read_timer_;  // patience with a line; with a reader
  asio::steady_timer room_, news_;              // cancelled to wake who waits for a request's end,
                                                // or for something to write
  std::string input_;
  std::size_t taken_ = 0;    // of input_, from the front
  std::size_t scanned_ = 0;  // of input_, without a newline
  std::deque<std::string> output_;
  std::size_t written_ = 0;  // of the first of them
  std::size_t waiting_bytes_ = 0;
  std::size_t under_way_ = 0;
  std::uint64_t last_active_;
  bool has_asked_ = false;  // a whole request, ever
  bool line_watched_ = false;
  bool is_read_ = false;  // nothing more comes
  bool is_closed_ = false;
};

}  // namespace ringroad::control
