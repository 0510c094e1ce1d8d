// Calls of the registry's C API (dist_registry.h) for clients of the control socket. They block
// until consensus answers, so each runs in a thread of its own.
//
// A call attaches to the dataplane as any program does, and detaches at its end. A client of this
// machine must have the right to do that itself.
//
// Invariant: at most kRegistryCallsMax calls run, half of them for watches and for clients who may
// only look. More are refused, none waits for its turn.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "asio/awaitable.hpp"
#include "control/rpc/server.h"
#include "dataplane/client/dist_registry.h"

namespace ringroad::control {

inline constexpr std::size_t kRegistryCallsMax = 16;
inline constexpr std::size_t kRegistryCallsOfClientMax = 8;
inline constexpr std::size_t kRegistryCallsOfViewersMax = 8;  // of all together, and watches

class RegistryCalls {
 public:
  // Runs in the call's thread. It ends within `timeout_ms`, or soon after its client is gone.
  using Call = RpcResult (*)(dist_registry_t* registry, const nlohmann::json& params);

  // `socket` is the dataplane's.
  explicit RegistryCalls(std::string socket);
  // Waits for the threads.
  ~RegistryCalls();

  // Errors: denied, busy, unreachable (no dataplane), and those of the call.
  asio::awaitable<RpcResult> run(Call call, nlohmann::json params,
                                 std::shared_ptr<RpcClient> client, bool waits);
  // Ends the client's calls.
  void on_gone(const RpcClient& client);

 private:
  struct Running;

  std::optional<RpcError> refusal(const RpcClient& client, bool only_looks) const;

  const std::string socket_;
  std::vector<std::shared_ptr<Running>> running_;
};

// Attaches to the dataplane at `socket`, calls, and detaches. Blocks until the call ends, which is
// soon after the flag is set.
RpcResult call_registry(const std::string& socket, RegistryCalls::Call call,
                        const nlohmann::json& params, const std::atomic<bool>& is_given_up);

// How long a call may wait for consensus: the parameter timeout_seconds, in milliseconds.
std::uint32_t timeout_ms(const nlohmann::json& params);

// The kind of error that a refusal of consensus is, its text, and the command that helps.
RpcError error_of(dist_registry_error_t error);

}  // namespace ringroad::control
