#include "tools/mcp/protocol.h"

#include <algorithm>
#include <utility>

#include "control/rpc/message.h"
#include "dataplane/system/text.h"

namespace ringroad::mcp {
namespace {

constexpr char kVersionKey[] = "io.modelcontextprotocol/protocolVersion";
constexpr char kCapabilitiesKey[] = "io.modelcontextprotocol/clientCapabilities";
constexpr std::size_t kEchoBytesMax = 100;  // of a client's word in an error

enum class Era { kBoth, kSession, kStateless };
struct MethodRow {
  std::string_view name;
  Method method;
  Era era = Era::kBoth;
  const char* subject = nullptr;  // the parameter that names it
};
constexpr MethodRow kMethods[] = {
    {"initialize", Method::kInitialize, Era::kSession},
    {"server/discover", Method::kDiscover},
    {"ping", Method::kPing, Era::kSession},
    {"tools/list", Method::kListTools},
    {"tools/call", Method::kCallTool, Era::kBoth, "name"},
    {"resources/list", Method::kListResources},
    {"resources/templates/list", Method::kListTemplates},
    {"resources/read", Method::kReadResource, Era::kBoth, "uri"},
    {"resources/subscribe", Method::kSubscribe, Era::kSession, "uri"},
    {"resources/unsubscribe", Method::kUnsubscribe, Era::kSession, "uri"},
    {"subscriptions/listen", Method::kListen, Era::kStateless},
};

std::optional<Fault> take_version(Request& request) {
  const Json& meta = child_of(request.params, "_meta");
  const Json& version = child_of(meta, kVersionKey);
  if (version.is_null()) return std::nullopt;
  request.names_version = true;
  if (!version.is_string()) return Fault{Fault::kInvalidParams, cat(kVersionKey, ": a string")};
  const auto& name = version.get_ref<const std::string&>();
  if (is_session_version(name)) return std::nullopt;
  request.is_stateless = true;
  if (name != kStatelessVersion) return unsupported_version(name);
  if (child_of(meta, kCapabilitiesKey).is_object()) return std::nullopt;
  return Fault{Fault::kInvalidParams, cat("/params/_meta needs the object ", kCapabilitiesKey)};
}

std::optional<Fault> take_method(Request& request) {
  const auto* row = std::ranges::find(kMethods, request.method_name, &MethodRow::name);
  if (row == std::end(kMethods)) {
    return Fault{Fault::kNoMethod,
                 cat("this server does not offer ", request.method_name.substr(0, kEchoBytesMax))};
  }
  if (row->era == (request.is_stateless ? Era::kSession : Era::kStateless)) {
    return Fault{Fault::kNoMethod, cat("no method ", request.method_name.substr(0, kEchoBytesMax),
                                       " in this version of the protocol")};
  }
  request.method = row->method;
  if (request.method == Method::kDiscover) request.is_stateless = true;
  if (row->subject == nullptr) return std::nullopt;
  const Json& subject = child_of(request.params, row->subject);
  if (!subject.is_string()) {
    return Fault{Fault::kInvalidParams, cat("/params/", row->subject, ": a string")};
  }
  request.subject = subject.get<std::string>();
  return std::nullopt;
}

// The lists of tools and templates have one page, so no cursor into them is valid.
std::optional<Fault> check_cursor(const Request& request) {
  const Json& cursor = child_of(request.params, "cursor");
  const bool has_one_page =
      request.method == Method::kListTools || request.method == Method::kListTemplates;
  if (!has_one_page || cursor.is_null() || cursor == "") return std::nullopt;
  return invalid_cursor();
}

Request request_of(control::RpcRequest read) {
  Request request;
  request.id = std::move(read.id);
  request.method_name = std::move(read.method);
  request.params = std::move(read.params);
  if (!request.id) {
    if (request.method_name == "notifications/cancelled") request.method = Method::kCancel;
  } else if (read.error) {
    request.fault = Fault{read.error->code, read.error->message};
  } else if (request.id->is_null()) {
    request.fault = Fault{Fault::kInvalidRequest, "/id: a string or a number"};
  } else {
    request.fault = take_version(request);
    if (!request.fault) request.fault = take_method(request);
    if (!request.fault) request.fault = check_cursor(request);
  }
  return request;
}

}  // namespace

bool is_session_version(std::string_view version) {
  return std::ranges::find(kSessionVersions, version) != kSessionVersions.end();
}

Json all_versions() {
  Json versions = Json::array();
  versions.push_back(std::string(kStatelessVersion));
  for (const std::string_view version : kSessionVersions) versions.push_back(std::string(version));
  return versions;
}

Fault unsupported_version(std::string_view version) {
  Fault fault{Fault::kUnsupportedVersion, "this version of the protocol is not supported"};
  fault.data["supported"] = all_versions();
  fault.data["requested"] = std::string(version.substr(0, kEchoBytesMax));
  return fault;
}

Fault missing_version() {
  return {Fault::kInvalidParams, cat("/params/_meta needs ", kVersionKey)};
}

Fault invalid_cursor() {
  return {Fault::kInvalidParams, "/params/cursor: not one that this server gave"};
}

Fault too_long() {
  return {Fault::kInvalidRequest,
          cat("a request has at most ", plural(control::kRpcLineBytesMax, "byte"))};
}

namespace {

Request request_of_line(control::RpcLine read) {
  Request request;
  if (!read.is_batch) return request_of(std::move(read.requests.front()));
  Json ids = Json::array();
  for (control::RpcRequest& one : read.requests) {
    Request& part = request.batch.emplace_back(request_of(std::move(one)));
    if (part.id) ids.push_back(*part.id);
    if (part.is_stateless || part.method == Method::kInitialize) {
      part.fault = Fault{Fault::kInvalidRequest, "this request cannot be part of a batch"};
    }
  }
  if (!ids.empty()) request.id = std::move(ids);
  return request;
}

}  // namespace

Request parse_request(std::string_view line) {
  return request_of_line(control::parse_rpc_line(line));
}

void RequestLine::add(char byte) {
  if (too_long_) return too_long_->add(byte);
  text_ += byte;
  if (text_.size() <= bytes_max_) return;
  too_long_.emplace();
  for (const char earlier : std::exchange(text_, {})) too_long_->add(earlier);
}

std::optional<Request> RequestLine::take() {
  const RequestLine line = std::exchange(*this, RequestLine(bytes_max_));
  if (line.too_long_) {
    return request_of_line(
        line.too_long_->refuse({.code = too_long().code, .message = too_long().message}));
  }
  if (line.text_.find_first_not_of(" \t\r") == std::string::npos) return std::nullopt;
  return parse_request(line.text_);
}

Json server_info() {
  Json info;
  info["name"] = "ringroad";
  info["version"] = RINGROAD_VERSION;
  return info;
}

std::string result_line(const Request& request, Json result) {
  if (request.is_stateless) {
    result["resultType"] = "complete";
    result["_meta"]["io.modelcontextprotocol/serverInfo"] = server_info();
    if (request.method != Method::kCallTool && request.method != Method::kListen) {
      result["ttlMs"] = 0;  // other agents change resources at any time
      result["cacheScope"] = "private";
    }
  }
  return control::print_line(control::make_response(*request.id, std::move(result)));
}

std::string fault_line(const Json& id, const Fault& fault) {
  Json response = control::make_response(id, control::RpcError{fault.code, fault.message, "", {}});
  if (id.is_null() || id.is_array()) response.erase("id");
  if (!fault.data.is_null()) response["error"]["data"] = fault.data;
  return control::print_line(response);
}

}  // namespace ringroad::mcp
