// Methods that consensus answers, for a process that has no control process to ask.
#pragma once

#include <functional>
#include <string>

#include "control/rpc/message.h"

namespace ringroad::control {

// An error begins so if the same request will pass after some waiting. The rest is the progress.
inline constexpr char kNotYet[] = "nothing is changed yet: ";

// The result that control gives for the method. Attaches to the dataplane at `socket` as any
// program does. Blocks until there is an answer, or until soon after `is_given_up` says so.
RpcResult answer_of_consensus(const std::string& socket, const std::string& method,
                              const nlohmann::json& params,
                              const std::function<bool()>& is_given_up);

}  // namespace ringroad::control
