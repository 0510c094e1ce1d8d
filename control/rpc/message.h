// JSON-RPC 2.0 (www.jsonrpc.org/specification) as text: what one line asks for, and how answers are
// written. No socket: handed a line, it says what to do with it.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "absl/status/status.h"
#include "nlohmann/json.hpp"

namespace ringroad::control {

// One line, without its newline.
inline constexpr std::size_t kRpcLineBytesMax = 1024 * 1024;
// Requests of one connection that may be under way, and those of one batch.
inline constexpr std::size_t kRpcRequestsMax = 32;

struct RpcError {
  int code = 0;
  std::string message;
  std::string kind;                 // of the interface's own errors; empty: JSON-RPC's
  std::vector<std::string> faults;  // of invalid_config
  // Further members of the error's "data". A refusal that --force overrides has "risks", a list of
  // sentences, and "loses_entries". It also has "waits_for" if the request will pass later.
  nlohmann::json details{};

  static RpcError parse(std::string text) { return {-32700, std::move(text), "", {}}; }
  static RpcError invalid_request(std::string text) { return {-32600, std::move(text), "", {}}; }
  static RpcError no_such_method(std::string text) { return {-32601, std::move(text), "", {}}; }
  static RpcError invalid_params(std::string text) { return {-32602, std::move(text), "", {}}; }
  static RpcError internal(std::string text) { return {-32603, std::move(text), "", {}}; }
  static RpcError not_found(std::string text) { return {-32001, std::move(text), "not_found", {}}; }
  static RpcError unreachable(std::string text) {
    return {-32002, std::move(text), "unreachable", {}};
  }
  static RpcError denied(std::string text) { return {-32003, std::move(text), "denied", {}}; }
  static RpcError timed_out(std::string text) { return {-32004, std::move(text), "timed_out", {}}; }
  static RpcError failed(std::string text) { return {-32005, std::move(text), "failed", {}}; }
  static RpcError invalid_config(std::string text, std::vector<std::string> faults) {
    return {-32006, std::move(text), "invalid_config", std::move(faults)};
  }
  static RpcError conflict(std::string text) { return {-32007, std::move(text), "conflict", {}}; }
  static RpcError busy(std::string text) { return {-32008, std::move(text), "busy", {}}; }
  // Unavailable becomes unreachable, DeadlineExceeded timed_out, PermissionDenied denied; any other
  // status failed.
  static RpcError of(const absl::Status& status);
};

using RpcResult = std::variant<nlohmann::json, RpcError>;

struct RpcRequest {
  std::optional<nlohmann::json> id;  // none: a notification, which is never answered
  std::string method;
  nlohmann::json params = nlohmann::json::object();
  std::optional<RpcError> error;  // what is wrong with it; then it is answered with that
};

struct RpcLine {
  bool is_batch = false;  // its answers go into one array
  std::vector<RpcRequest> requests;
};

// Finds the ids of requests in a text that cannot be parsed, so that the errors can have them. A
// client waits for an answer with its id. It takes the text byte by byte, and keeps little of it.
class RpcIds {
 public:
  void add(char byte);
  // A request with the error for each id. Without any, or if the text has no end: one with null.
  RpcLine refuse(const RpcError& error) const;

 private:
  static constexpr std::size_t kMemberBytesMax = 4'096;
  void end_member();

  std::vector<nlohmann::json> ids_;
  std::string member_;  // of a request, without the blanks between its words
  std::int64_t depth_ = 0;
  bool is_batch_ = false, has_id_ = false, is_in_string_ = false, is_escaped_ = false,
       has_ended_ = false;
};

// Never empty: a line without a request becomes one with an error and the id null.
RpcLine parse_rpc_line(std::string_view line);

// Each is one line without its newline, and valid UTF-8 for any value.
nlohmann::json make_response(const nlohmann::json& id, const RpcResult& result);
std::string print_line(const nlohmann::json& message);
std::string print_notification(const std::string& method, const nlohmann::json& params);

}  // namespace ringroad::control
