#include "control/audit/audited_handler.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "absl/strings/str_cat.h"
#include "control/tls/judge.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;

// Methods for operators that change nothing. A backup is logged when it begins.
constexpr std::array<std::string_view, 4> kLookers = {"backup.read", "capture.stop",
                                                      "signature.make", "trace"};

// Arrays are logged by their size.
constexpr std::array<std::string_view, 24> kTold = {
    "address", "peer_id",   "node_id",     "version",   "expected_version",
    "port",    "direction", "packets_max", "key",       "seconds_max",
    "prefix",  "lease",     "ttl_seconds", "if_absent", "if_revision",
    "weight",  "draining",  "items",       "force",     "keep_access",
    "issued",  "id",        "leave",       "cancel"};

constexpr std::size_t kValueBytesMax = 256;
constexpr std::size_t kRefusalKindsMax = 1'024;  // the others count as one

bool only_reads(const RpcInterface& interface, const std::string& method) {
  if (std::ranges::find(kLookers, std::string_view(method)) != kLookers.end()) return true;
  return interface.has_method(method) && interface.role_of(method) == RpcRole::kViewer;
}

std::string end_of(const RpcResult& result) {
  const auto* error = std::get_if<RpcError>(&result);
  if (error == nullptr) return "done";
  return error->kind.empty() ? absl::StrCat("error ", error->code) : error->kind;
}

}  // namespace

std::optional<AuditFields> change_of(const RpcInterface& interface, const std::string& method,
                                     const Json& params, const std::string& who) {
  if (only_reads(interface, method)) return std::nullopt;
  if (params.value("dry_run", false)) return std::nullopt;
  AuditFields told = AuditFields::object();
  for (const auto& [name, value] : params.items()) {
    if (std::ranges::find(kTold, std::string_view(name)) == kTold.end()) continue;
    if (value.is_array()) {
      told[name] = value.size();
      continue;
    }
    const bool is_short = value.is_number() || value.is_boolean();
    const std::string text = value.is_string()
                                 ? value.get<std::string>()
                                 : value.dump(-1, ' ', false, Json::error_handler_t::replace);
    told[name] = is_short ? AuditFields(value) : AuditFields(text.substr(0, kValueBytesMax));
  }
  AuditFields change = AuditFields::object();
  change["who"] = who;
  change["method"] = method;
  change["params"] = std::move(told);
  return change;
}

asio::awaitable<RpcResult> AuditedHandler::call(std::string method, Json params,
                                                std::shared_ptr<RpcClient> client) {
  const bool is_unauthenticated = client == nullptr;
  std::optional<AuditFields> change =
      change_of(interface_, method, params, is_unauthenticated ? "stranger" : client->who());
  const auto note = [&](const std::string& result) {
    // Unauthenticated clients can be refused without end, and must not fill the disk with that.
    if (!change || (is_unauthenticated && result != "done")) return;
    (*change)["result"] = result;
    log_.write("change", *change);
  };
  RpcResult result;
  try {
    result = co_await methods_.call(std::move(method), std::move(params), std::move(client));
  } catch (...) {
    note("failed");
    throw;
  }
  note(end_of(result));
  co_return result;
}

void AuditedHandler::on_refused(const std::string& who, const std::string& reason) {
  std::string kind = absl::StrCat(who, " ", without_clocks(reason));
  if (refused_.size() >= kRefusalKindsMax && !refused_.contains(kind)) kind.clear();
  const std::uint64_t count = ++refused_[kind];
  if (!is_worth_a_line(count)) return;
  log_.write("refusal", {{"who", who}, {"reason", reason}, {"count", count}});
}

}  // namespace ringroad::control
