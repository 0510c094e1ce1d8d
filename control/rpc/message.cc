#include "control/rpc/message.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "dataplane/config/fault.h"
#include "dataplane/config/parse_json.h"
#include "dataplane/config/strict_json.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;

static_assert(kRpcLineBytesMax == kConfigBytesMax, "the strict reader's bound is the line's too");

bool is_id(const Json& value) { return value.is_null() || value.is_string() || value.is_number(); }

RpcRequest refused(Json id, RpcError error) {
  RpcRequest request;
  request.id = std::move(id);
  request.error = std::move(error);
  return request;
}

RpcRequest read_request(const Json& value) {
  if (!value.is_object()) {
    return refused(nullptr, RpcError::invalid_request("a request is an object"));
  }
  const auto id = value.find("id");
  if (id != value.end() && !is_id(*id)) {
    return refused(nullptr, RpcError::invalid_request("/id: a string, a number or null"));
  }
  const Json answer_to = id == value.end() ? Json(nullptr) : *id;
  const auto version = value.find("jsonrpc");
  if (version == value.end() || *version != "2.0") {
    return refused(answer_to, RpcError::invalid_request("/jsonrpc: \"2.0\" has to stand here"));
  }
  const auto method = value.find("method");
  if (method == value.end() || !method->is_string()) {
    return refused(answer_to, RpcError::invalid_request("/method: the name of one, a string"));
  }
  RpcRequest request;
  if (id != value.end()) request.id = *id;
  request.method = method->get<std::string>();
  const auto params = value.find("params");
  if (params == value.end()) return request;
  if (params->is_object()) {
    request.params = *params;
  } else if (!params->is_array()) {
    return refused(answer_to, RpcError::invalid_request("/params: an object"));
  } else if (!params->empty()) {
    request.error = RpcError::invalid_params("/params: by name, in an object, not by position");
  }
  return request;
}

}  // namespace

RpcError RpcError::of(const absl::Status& status) {
  std::string text(status.message());
  if (absl::IsUnavailable(status)) return unreachable(std::move(text));
  if (absl::IsDeadlineExceeded(status)) return timed_out(std::move(text));
  if (absl::IsPermissionDenied(status)) return denied(std::move(text));
  return failed(std::move(text));
}

void RpcIds::add(char byte) {
  if (has_ended_) return;
  const std::int64_t request_depth = is_batch_ ? 2 : 1;
  if (is_in_string_) {
    is_in_string_ = is_escaped_ || byte != '"';
    is_escaped_ = !is_escaped_ && byte == '\\';
  } else if (byte == '"') {
    is_in_string_ = true;
  } else if (byte == '{' || byte == '[') {
    if (depth_ == 0) is_batch_ = byte == '[';
    if (++depth_ <= request_depth) {
      has_id_ = false;
      return member_.clear();
    }
  } else if (byte == '}' || byte == ']') {
    has_ended_ = depth_ <= 1;
    if (depth_-- == request_depth) return end_member();
  } else if (byte == ',' && depth_ == request_depth) {
    return end_member();
  } else if (byte == ' ' || byte == '\t' || byte == '\r' || byte == '\n') {
    return;
  }
  if (member_.size() <= kMemberBytesMax) member_ += byte;
}

void RpcIds::end_member() {
  const std::string member = std::exchange(member_, {});
  if (has_id_ || member.size() > kMemberBytesMax) return;
  const Json object = parse_json("{" + member + "}");
  Json id = object.is_object() ? object.value("id", Json()) : Json();
  has_id_ = (id.is_string() || id.is_number()) && ids_.size() <= kRpcRequestsMax;
  if (has_id_) ids_.push_back(std::move(id));
}

RpcLine RpcIds::refuse(const RpcError& error) const {
  if (!has_ended_ || ids_.empty() || ids_.size() > kRpcRequestsMax) {
    return {.requests = {refused(nullptr, error)}};
  }
  RpcLine line{.is_batch = is_batch_};
  for (const Json& id : ids_) line.requests.push_back(refused(id, error));
  return line;
}

RpcLine parse_rpc_line(std::string_view text) {
  RpcLine line;
  ConfigFaults faults("request");
  const Json document = parse_strict_json(text, faults);
  if (!faults.empty()) {
    RpcIds ids;
    for (const char byte : text) ids.add(byte);
    return ids.refuse(RpcError::parse(std::string(faults.status().message())));
  }
  if (!document.is_array()) {
    line.requests.push_back(read_request(document));
  } else if (document.empty()) {
    line.requests.push_back(refused(nullptr, RpcError::invalid_request("an empty batch")));
  } else if (document.size() > kRpcRequestsMax) {
    line.requests.push_back(refused(
        nullptr, RpcError::invalid_request(absl::StrCat("a batch of ", document.size(),
                                                        " requests; at most ", kRpcRequestsMax))));
  } else {
    line.is_batch = true;
    for (const Json& value : document) line.requests.push_back(read_request(value));
  }
  return line;
}

Json make_response(const Json& id, const RpcResult& result) {
  Json response = {{"jsonrpc", "2.0"}, {"id", id}};
  if (const Json* value = std::get_if<Json>(&result)) {
    response["result"] = *value;
    return response;
  }
  const RpcError& error = std::get<RpcError>(result);
  response["error"] = {{"code", error.code}, {"message", error.message}};
  if (error.details.is_object()) response["error"]["data"] = error.details;
  if (!error.kind.empty()) response["error"]["data"]["kind"] = error.kind;
  if (!error.faults.empty()) response["error"]["data"]["faults"] = error.faults;
  return response;
}

std::string print_line(const Json& message) {
  return message.dump(-1, ' ', false, Json::error_handler_t::replace);
}

std::string print_notification(const std::string& method, const Json& params) {
  return print_line({{"jsonrpc", "2.0"}, {"method", method}, {"params", params}});
}

}  // namespace ringroad::control
