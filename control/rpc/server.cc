#include "control/rpc/server.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <vector>

#include "absl/strings/str_cat.h"
#include "asio/co_spawn.hpp"
#include "control/base/accept_loop.h"
#include "control/base/rethrow.h"
#include "control/rpc/connection.h"
#include "control/rpc/socket_stream.h"
#include "dataplane/config/config.h"
#include "dataplane/system/advice.h"
#include "dataplane/system/seats.h"
#include "dataplane/system/unix_listener.h"

namespace ringroad::control {

using Protocol = asio::local::stream_protocol;

RpcServer::RpcServer(asio::io_context& loop, Options options, const RpcInterface& interface,
                     RpcHandler& handler, Log& log)
    : loop_(loop),
      options_(std::move(options)),
      interface_(interface),
      handler_(handler),
      log_(log),
      acceptor_(loop),
      pause_(loop) {}

RpcServer::~RpcServer() = default;

absl::Status RpcServer::start() {
  std::string group = options_.group;
  if (!group.empty()) group_ = find_group(group);
  if (!group.empty() && !group_) {
    log_.warning("no such group: only our own user and root may use the control socket",
                 {{"group", group}, {"mend", Advice().add_group(group)}});
    group.clear();
  }
  auto listener = UnixListener::open(options_.socket, {.type = SOCK_STREAM, .group = group});
  if (listener.status().code() == absl::StatusCode::kPermissionDenied && group_) {
    // The group exists, but we may not give it a file: then it cannot open the socket either.
    // That is usual where the packages have made the default group, and a user runs a node.
    if (group != ControlConfig::kDefaultGroup) {
      log_.warning("the control socket stays our own user's",
                   {{"group", group}, {"reason", std::string(listener.status().message())}});
    }
    group_.reset();
    listener = UnixListener::open(options_.socket, {.type = SOCK_STREAM});
  }
  if (!listener.ok()) return listener.status();
  listener_ = *std::move(listener);
  const int descriptor = ::fcntl(listener_.get(), F_DUPFD_CLOEXEC, 0);  // asio closes its own
  asio::error_code error;
  acceptor_.assign(Protocol(), descriptor, error);
  if (error) return absl::InternalError(error.message());
  asio::co_spawn(loop_,
                 accept_loop(acceptor_, pause_, telling(log_, "accept on the control socket"),
                             [this](Protocol::socket socket) { check_user(std::move(socket)); }),
                 rethrow);
  return absl::OkStatus();
}

void RpcServer::stop() {
  if (is_stopped_) return;
  is_stopped_ = true;
  asio::error_code ignored;
  acceptor_.close(ignored);
  pause_.cancel();
  listener_ = {};
  const auto connections = connections_;  // each takes itself off the list
  for (const auto& connection : connections) connection->close();
}

void RpcServer::check_user(Protocol::socket socket) {
  const auto peer = identify_peer(socket.native_handle());
  if (!peer || !may_ask(*peer, group_)) {
    if (const std::uint64_t refused = counts_.refused + 1; is_worth_a_line(refused)) {
      log_.warning("refused a user of the control socket",
                   {{"user_id", peer ? peer->user : 0}, {"refused", refused}});
    }
    const std::string reason =
        absl::StrCat("only root", group_ ? ", " : " and ", "the daemon's own user",
                     group_ ? absl::StrCat(" and the group \"", options_.group, "\"") : "",
                     " may use this socket");
    handler_.on_refused(peer ? absl::StrCat("uid ", peer->user) : "unknown", reason);
    return refuse(socket, RpcError::denied(reason));
  }
  welcome(std::make_unique<SocketStream>(std::move(socket)),
          {.name = std::to_string(peer->user),
           .role = is_owner(peer->user) ? RpcRole::kOwner : RpcRole::kOperator,
           .user = peer});
}

void RpcServer::hang_up(const RpcStream& stream) {
  for (const auto& connection : connections_) {
    if (!connection->is_over(stream)) continue;
    // Kept meanwhile, since it takes itself off the list.
    return std::shared_ptr(connection)->close();
  }
}

void RpcServer::welcome(std::shared_ptr<RpcStream> stream, RpcPeer peer) {
  if (is_stopped_) return stream->close();
  if (connections_.size() >= options_.limits.connections_max) make_room();
  auto connection = std::make_shared<Connection>(*this, std::move(stream), std::move(peer));
  connections_.insert(connection);
  ++counts_.connections;
  connection->start();
}

asio::awaitable<RpcResult> RpcServer::call(RpcRequest request, std::shared_ptr<RpcClient> client) {
  const std::string fault = interface_.check_params(request.method, request.params);
  if (!fault.empty()) co_return RpcError::invalid_params(absl::StrCat("/params", fault));
  RpcResult result;
  try {
    result = co_await handler_.call(std::move(request.method), std::move(request.params),
                                    std::move(client));
  } catch (const std::exception& error) {
    log_.error("a method failed", {{"reason", error.what()}});
    result = RpcError::internal(error.what());
  }
  co_return result;
}

asio::awaitable<RpcServer::LastWord> RpcServer::answer_unauthenticated(std::string line,
                                                                       RpcError refusal) {
  RpcLine asked = parse_rpc_line(line);
  RpcRequest& request = asked.requests.front();
  const nlohmann::json id = request.id.value_or(nullptr);
  const bool may_ask = !asked.is_batch && !request.error && interface_.has_method(request.method) &&
                       interface_.role_of(request.method) == RpcRole::kAnybody;
  RpcResult result = std::move(refusal);
  if (may_ask) result = co_await call(std::move(request), nullptr);
  co_return LastWord{.line = print_line(make_response(id, result)) + "\n", .is_refusal = !may_ask};
}

void RpcServer::make_room() {
  std::vector<Seat> seats;
  std::vector<std::shared_ptr<Connection>> holders;
  for (const auto& connection : connections_) {
    seats.push_back(connection->seat());
    holders.push_back(connection);
  }
  const std::size_t displaced = choose_displaced(seats);
  if (const std::uint64_t count = ++counts_.displaced; is_worth_a_line(count)) {
    log_.info("all connections of the control socket are taken: one is closed",
              {{"user_id", seats[displaced].user},
               {"busy", seats[displaced].is_busy},
               {"displaced", count}});
  }
  holders[displaced]->close();
}

// One line that fits an empty socket's buffer, if the client is still there.
void RpcServer::refuse(Protocol::socket& socket, const RpcError& error) {
  ++counts_.refused;
  const std::string line = print_line(make_response(nullptr, error)) + "\n";
  [[maybe_unused]] const ssize_t ignored =
      ::send(socket.native_handle(), line.data(), line.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
}

}  // namespace ringroad::control
