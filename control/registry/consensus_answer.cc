#include "control/registry/consensus_answer.h"

#include <chrono>

#include "asio/co_spawn.hpp"
#include "control/base/rethrow.h"
#include "control/methods/method.h"

namespace ringroad::control {
namespace {

constexpr std::chrono::milliseconds kGiveUpLookPause{20};

RegistryCalls::Method find_consensus_method(const std::string& name) {
  for (const auto& group :
       {consensus_methods(), registry_methods(), stream_methods(), replicated_methods()}) {
    for (const Method& known : group) {
      if (known.name == name) return known.ask;
    }
  }
  return nullptr;
}

}  // namespace

RpcResult answer_of_consensus(const std::string& socket, const std::string& method,
                              const nlohmann::json& params,
                              const std::function<bool()>& is_given_up) {
  const RegistryCalls::Method ask = find_consensus_method(method);
  if (ask == nullptr) return RpcError::no_such_method(method);
  asio::io_context loop{1};
  RegistryLink link(loop, socket);
  RegistryCalls calls(link);
  RpcResult answer;
  asio::co_spawn(loop, link.run(), rethrow);
  asio::co_spawn(loop, calls.run(ask, params, nullptr),
                 [&](const std::exception_ptr& failure, RpcResult result) {
                   rethrow(failure);
                   answer = std::move(result);
                   link.stop();
                 });
  while (!loop.stopped()) {
    loop.run_for(kGiveUpLookPause);
    if (is_given_up()) link.stop();
  }
  return answer;
}

}  // namespace ringroad::control
