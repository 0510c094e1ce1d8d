// Methods that consensus answers, for a process that has no control process to ask.
#pragma once

#include <functional>
#include <string>

#include "control/rpc/message.h"

namespace ringroad::control {

// The result that control gives for the method. Attaches to the dataplane at `socket` as any
// program does. Blocks until there is an answer, or until soon after `is_given_up` says so.
RpcResult answer_of_consensus(const std::string& socket, const std::string& method,
                              const nlohmann::json& params,
                              const std::function<bool()>& is_given_up);

}  // namespace ringroad::control
