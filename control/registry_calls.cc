#include "control/registry_calls.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <system_error>

#include "absl/strings/str_cat.h"
#include "asio/thread_pool.hpp"
#include "control/worker.h"
#include "dataplane/client/registry.h"

namespace ringroad::control {
namespace {

constexpr double kTimeoutSeconds = 5;

constexpr const char* kMayNotOpen =
    "; mend: ask as the user that runs the node, or join the group that /host/group of its "
    "configuration names";

RpcError error_of_opening(dist_net_error_t error, const std::string& socket) {
  const std::string said = dist_net_last_error();
  if (said.find(std::strerror(EACCES)) != std::string::npos) {
    return RpcError::denied(
        absl::StrCat("the dataplane's socket may not be opened: ", said, kMayNotOpen));
  }
  switch (error) {
    case DIST_NET_TIMEOUT:
      return RpcError::unreachable(absl::StrCat("the dataplane at ", socket,
                                                " does not answer; next: ringroad cluster status"));
    case DIST_NET_UNAVAILABLE:
    case DIST_NET_DISCONNECTED:
      return RpcError::unreachable(
          absl::StrCat("no dataplane listens there (", said, "); next: ringroad cluster status"));
    case DIST_NET_LIMIT_REACHED:
      return RpcError::busy(absl::StrCat("the node has as many programs as there may be (", said,
                                         "); next: ringroad app show"));
    default:
      return RpcError::failed(absl::StrCat("the node did not take this program in (", said,
                                           "); next: ringroad doctor"));
  }
}

}  // namespace

struct RegistryCalls::Running {
  Running(const RpcClient* asker, bool looks) : client(asker), only_looks(looks) {}

  const RpcClient* const client;
  const bool only_looks;
  std::atomic<bool> is_given_up{false};
  asio::thread_pool thread{1};  // last: it ends before the rest
};

RegistryCalls::RegistryCalls(std::string socket) : socket_(std::move(socket)) {}

RegistryCalls::~RegistryCalls() {
  for (const auto& running : running_) running->is_given_up = true;
  for (const auto& running : running_) running->thread.join();
}

std::optional<RpcError> RegistryCalls::refusal(const RpcClient& client, bool only_looks) const {
  if (!client.may_open(socket_)) {
    return RpcError::denied(absl::StrCat("the dataplane's socket may not be opened: ", socket_,
                                         ": ", std::strerror(EACCES), kMayNotOpen));
  }
  std::size_t own = 0, of_viewers = 0;
  for (const auto& running : running_) {
    if (running->client == &client) ++own;
    if (running->only_looks) ++of_viewers;
  }
  const bool has_room = running_.size() < kRegistryCallsMax && own < kRegistryCallsOfClientMax &&
                        (!only_looks || of_viewers < kRegistryCallsOfViewersMax);
  if (has_room) return std::nullopt;
  return RpcError::busy(absl::StrCat(running_.size(),
                                     " requests wait for consensus already; mend: try again when "
                                     "one of them has its answer"));
}

asio::awaitable<RpcResult> RegistryCalls::run(Call call, nlohmann::json params,
                                              std::shared_ptr<RpcClient> client, bool waits) {
  const bool only_looks = waits || client->role() == RpcRole::kViewer;
  if (auto error = refusal(*client, only_looks)) co_return *error;
  std::shared_ptr<Running> running;
  try {
    running = std::make_shared<Running>(client.get(), only_looks);
  } catch (const std::system_error& failure) {
    co_return RpcError::busy(absl::StrCat("no thread can be started to ask consensus: ",
                                          failure.what(), "; mend: try again; ulimit -u"));
  }
  running_.push_back(running);
  // The thread must not own `running`, which waits for its end.
  Work work = [this, call, params = std::move(params), &is_given_up = running->is_given_up] {
    return call_registry(socket_, call, params, is_given_up);
  };
  RpcResult result = co_await run_in(running->thread, std::move(work));
  std::erase(running_, running);
  co_return result;
}

void RegistryCalls::on_gone(const RpcClient& client) {
  for (const auto& running : running_) {
    if (running->client == &client) running->is_given_up = true;
  }
}

RpcResult call_registry(const std::string& socket, RegistryCalls::Call call,
                        const nlohmann::json& params, const std::atomic<bool>& is_given_up) {
  dist_net_options_t options{};
  options.socket = socket.c_str();
  options.flags = DIST_NET_TOOL;
  dist_net_context_t* context = nullptr;
  const dist_net_error_t error = dist_net_open(&options, &context);
  if (error != DIST_NET_SUCCESS) return error_of_opening(error, socket);
  const auto registry = std::make_unique<dist_registry_t>(context);
  registry->end_when(is_given_up);
  registry->ask_for(host::kOfOperator);
  try {
    RpcResult result = call(registry.get(), params);
    auto* const refusal = std::get_if<RpcError>(&result);
    if (refusal != nullptr && !registry->reason().empty()) {
      refusal->message = absl::StrCat("consensus: no room: ", registry->reason());
    }
    return result;
  } catch (const std::exception& failure) {
    return RpcError::internal(failure.what());
  }
}

std::uint32_t timeout_ms(const nlohmann::json& params) {
  return static_cast<std::uint32_t>(params.value("timeout_seconds", kTimeoutSeconds) * 1e3);
}

RpcError error_of(dist_registry_error_t error) {
  const std::string text = absl::StrCat("consensus: ", dist_registry_strerror(error));
  const std::string looking = absl::StrCat(text, "; next: ringroad raft status");
  switch (error) {
    case DIST_REGISTRY_NOT_FOUND:
    case DIST_REGISTRY_LEASE_UNKNOWN:
      return RpcError::not_found(text);
    case DIST_REGISTRY_NO_LEADER:
    case DIST_REGISTRY_NO_QUORUM:
    case DIST_REGISTRY_STOPPED:
    case DIST_REGISTRY_NOT_MEMBER:
    case DIST_REGISTRY_TRANSFERRING:
      return RpcError::unreachable(looking);
    case DIST_REGISTRY_DRAINING:
      return RpcError::unreachable(absl::StrCat(
          text, "; mend: ask another node (--node N), or end that: ringroad node undrain N"));
    case DIST_REGISTRY_OTHER_CHANGE:
      return RpcError::conflict(absl::StrCat(
          text, ", or this one from before; mend: try again when it is done; next: ringroad raft ",
          "status"));
    case DIST_REGISTRY_BUSY:
      return RpcError::busy(
          absl::StrCat(text, "; mend: try again, or ask another node (--node N)"));
    case DIST_REGISTRY_OTHER_VERSION:
      return RpcError::failed(
          absl::StrCat(text, "; mend: restart ringroad-dataplane; next: ringroad version"));
    case DIST_REGISTRY_NO_CONSENSUS:
      return RpcError::unreachable(
          absl::StrCat(text,
                       "; mend: set it in the node's configuration, and make its folder with "
                       "ringroad-log format"));
    case DIST_REGISTRY_DISCONNECTED:
      return RpcError::unreachable(absl::StrCat(text, "; next: ringroad cluster status"));
    case DIST_REGISTRY_TIMED_OUT:
      return RpcError::timed_out(looking);
    case DIST_REGISTRY_TOO_LARGE:
    case DIST_REGISTRY_BAD_REQUEST:
    case DIST_REGISTRY_INVALID_ARGUMENT:
      return RpcError::invalid_params(text);
    default:
      return RpcError::failed(looking);
  }
}

}  // namespace ringroad::control
