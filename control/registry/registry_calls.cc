#include "control/registry/registry_calls.h"

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "consensus/replica/needed_right.h"
#include "dataplane/base/hex.h"
#include "dataplane/base/text_bytes.h"
#include "dataplane/host/permits.h"

namespace ringroad::control {
namespace {

constexpr double kTimeoutSeconds = 5;

std::size_t bytes_counted(const nlohmann::json& params) {
  return kRegistryCallBytesLeast +
         params.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace).size();
}

}  // namespace

RegistryCall::RegistryCall(RegistryLink& link, const RpcClient* client, const Permit* permit,
                           const nlohmann::json& params)
    : link_(link),
      client_(client),
      permit_(permit),
      patience_{static_cast<std::int64_t>(params.value("timeout_seconds", kTimeoutSeconds) * 1e9)} {
}

asio::awaitable<RegistryReply> RegistryCall::ask(RegistryQuestion question) {
  const machine::Kind kind = question.request.kind;
  if (is_restricted() && kind == machine::Kind::kGrantLease) return grant_own_lease(question);
  if (is_restricted() && kind == machine::Kind::kRevokeLease) return revoke_own_lease(question);
  return ask_one(question);
}

asio::awaitable<RegistryReply> RegistryCall::grant_own_lease(RegistryQuestion grant) {
  RegistryReply granted = co_await ask_one(grant);
  if (!granted.ok()) co_return granted;
  RegistryQuestion put{
      .request = {.kind = machine::Kind::kPut, .lease = machine::LeaseId{granted.answer().value}},
      .flags = host::kOfService};
  const std::string key = consensus::owner_key_of(put.request);
  const std::string user = host::user_identity(client_->user()->user);
  put.request.key = bytes_in(key);
  put.request.value = bytes_in(user);
  // If this fails, the lease still works, and ends by its time to live.
  co_await link_.ask(put, patience_, this);
  co_return granted;
}

asio::awaitable<RegistryReply> RegistryCall::revoke_own_lease(RegistryQuestion revoke) {
  const std::string key = consensus::owner_key_of(revoke.request);
  RegistryQuestion question{.request = {.kind = machine::Kind::kGet, .key = bytes_in(key)}};
  RegistryReply reply = co_await ask_one(question);
  if (!reply.ok() && reply.error != DIST_REGISTRY_NOT_FOUND) co_return reply;
  machine::KeyItem owner;
  const bool is_own = reply.ok() && reply.reader().take(owner) &&
                      text_in(owner.value) == host::user_identity(client_->user()->user);
  // A lease that does not exist is reported as such.
  if (!is_own) revoke.request.kind = machine::Kind::kLeaseLeft;
  reply = co_await ask_one(revoke);
  if (!is_own && reply.ok()) reply = {.error = DIST_REGISTRY_DENIED};
  co_return reply;
}

asio::awaitable<RegistryReply> RegistryCall::ask_one(RegistryQuestion question) {
  const std::span<RegistryQuestion> one(&question, 1);
  std::vector<RegistryReply> replies = co_await ask_all(one);
  co_return std::move(replies.front());
}

asio::awaitable<std::vector<RegistryReply>> RegistryCall::ask_all(
    std::span<RegistryQuestion> questions) {
  for (RegistryQuestion& question : questions) {
    question.flags |= host::kOfOperator;
    if (is_restricted()) question.flags &= static_cast<std::uint8_t>(~host::kOfService);
  }
  const auto denied = std::ranges::find_if(questions, [this](const RegistryQuestion& question) {
    return is_restricted() && question.verb == host::RegistryVerb::kAsk &&
           !consensus::is_allowed(*permit_->rights, permit_->grant, question.request);
  });
  const std::span<RegistryQuestion> allowed(questions.begin(), denied);
  std::vector<RegistryReply> replies(allowed.size());
  if (!is_given_up_ && !allowed.empty()) replies = co_await link_.ask_all(allowed, patience_, this);
  for (std::size_t i = 0; is_restricted() && i < replies.size(); ++i) {
    replies[i].body.resize(consensus::redact(*permit_, questions[i].verb, replies[i].body));
  }
  replies.resize(questions.size(), {.error = DIST_REGISTRY_DENIED});
  co_return replies;
}

asio::awaitable<RpcResult> RegistryCalls::run(Method method, nlohmann::json params,
                                              std::shared_ptr<RpcClient> client,
                                              const Permit* permit) {
  if (client != nullptr && !client->may_open(link_.socket())) {
    co_return may_not_open(absl::StrCat(link_.socket(), ": ", std::strerror(EACCES)));
  }
  const std::size_t bytes = bytes_counted(params);
  const std::size_t of_viewer = client != nullptr && client->role() == RpcRole::kViewer ? bytes : 0;
  if (bytes_ + bytes > kRegistryCallBytesMax ||
      viewers_bytes_ + of_viewer > kRegistryCallBytesMax / 2) {
    co_return RpcError::busy(absl::StrCat(running_.size(),
                                          " requests wait for consensus already; fix: try again "
                                          "when one of them has its answer"));
  }
  if (auto error = read_bytes(params)) co_return *error;
  bytes_ += bytes;
  viewers_bytes_ += of_viewer;
  const auto call = running_.emplace(running_.end(), link_, client.get(), permit, params);
  RpcResult result;
  try {
    result = co_await method(*call, params);
  } catch (const std::exception& failure) {
    result = RpcError::internal(failure.what());
  }
  running_.erase(call);
  bytes_ -= bytes;
  viewers_bytes_ -= of_viewer;
  co_return result;
}

void RegistryCalls::on_gone(const RpcClient& client) {
  for (RegistryCall& call : running_) {
    if (call.client_ != &client) continue;
    call.is_given_up_ = true;
    link_.give_up(&call);
  }
}

std::optional<RpcError> read_bytes(nlohmann::json& params) {
  for (auto& [name, value] : params.items()) {
    if (!value.is_object()) continue;
    const auto digits = value.at("hex").get<std::string>();
    const bool is_hex = digits.size() % 2 == 0 &&
                        digits.find_first_not_of("0123456789abcdefABCDEF") == std::string::npos;
    if (!is_hex) {
      return RpcError::invalid_params(absl::StrCat("/params/", name, "/hex: \"",
                                                   digits.substr(0, 20),
                                                   "\" is not bytes; expected two digits a byte"));
    }
    value = bytes_of_hex(digits);
  }
  return std::nullopt;
}

}  // namespace ringroad::control
