// Answers the requests of the control socket: finds the method by its name and calls its function.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "control/methods/method.h"

namespace ringroad::control {

class Methods final : public RpcHandler {
 public:
  // Invariant: the interface describes exactly the methods that have a function.
  explicit Methods(MethodParts parts);

  asio::awaitable<RpcResult> call(std::string method, nlohmann::json params,
                                  std::shared_ptr<RpcClient> client) override;
  bool serves(const RpcClient& client) const override;
  void on_hung_up(const RpcClient& client) override;
  void on_gone(const RpcClient& client) override;

 private:
  MethodParts parts_;
  std::map<std::string, Method> methods_;
};

}  // namespace ringroad::control
