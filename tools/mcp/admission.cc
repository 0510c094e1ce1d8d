#include "tools/mcp/admission.h"

#include <openssl/crypto.h>

#include "absl/strings/match.h"
#include "control/rpc/message.h"
#include "dataplane/client/base64.h"
#include "dataplane/system/text.h"

namespace ringroad::mcp {
namespace {

control::HttpAnswer refused(int status, std::string why, std::string more = "") {
  control::HttpAnswer answer =
      http_fault(status, nullptr, {Fault::kInvalidRequest, std::move(why)});
  answer.more = std::move(more);
  return answer;
}

// RFC 6750, 2.1.
bool has_token(const control::HttpRequest& request, std::string_view token) {
  constexpr std::string_view kScheme = "Bearer ";
  const std::string_view shown = request.field("Authorization").value_or("");
  return absl::StartsWithIgnoreCase(to_absl(shown), to_absl(kScheme)) &&
         shown.size() == kScheme.size() + token.size() &&
         CRYPTO_memcmp(shown.data() + kScheme.size(), token.data(), token.size()) == 0;
}

// We serve no page. Some programs name the server itself as their origin.
bool is_own_origin(std::string_view origin, std::uint16_t port) {
  return origin == cat("http://127.0.0.1:", port) || origin == cat("http://localhost:", port);
}

// A value that is no plain ASCII comes as =?base64?...?=
std::optional<std::string> decoded_field(const control::HttpRequest& header,
                                         std::string_view name) {
  constexpr std::string_view kBegin = "=?base64?", kEnd = "?=";
  const auto value = header.field(name);
  if (!value) return std::nullopt;
  if (!value->starts_with(kBegin) || !value->substr(kBegin.size()).ends_with(kEnd)) {
    return std::string(*value);
  }
  return client::from_base64(
      value->substr(kBegin.size(), value->size() - kBegin.size() - kEnd.size()));
}

}  // namespace

control::HttpAnswer http_fault(int status, const Json& id, const Fault& fault) {
  return {.status = status, .type = "application/json", .body = fault_line(id, fault)};
}

std::optional<control::HttpAnswer> refusal_of(const control::HttpRequest& request,
                                              const Door& door) {
  if (const auto origin = request.field("Origin"); origin && !is_own_origin(*origin, door.port)) {
    return refused(403, "pages in a browser may not use this server");
  }
  if (door.token.empty() && !door.is_own_user) {
    return refused(403,
                   "only programs of the server's own user may connect, to 127.0.0.1 or localhost; "
                   "fix: ringroad mcp --token-file FILE");
  }
  if (!door.token.empty() && !has_token(request, door.token)) {
    return refused(401, "the header needs the server's token: Authorization: Bearer TOKEN",
                   "WWW-Authenticate: Bearer\r\n");
  }
  if (request.path != kHttpPath) return refused(404, cat("the only path is ", kHttpPath));
  if (request.method == "GET" || request.method == "DELETE") return std::nullopt;
  if (request.method != "POST") {
    return refused(405, "POST, GET and DELETE only", "Allow: POST, GET, DELETE\r\n");
  }
  if (!absl::StartsWithIgnoreCase(to_absl(request.field("Content-Type").value_or("")),
                                  "application/json")) {
    return refused(415, "the Content-Type is application/json");
  }
  const auto coding = request.field("Transfer-Encoding");
  if (coding ? !absl::EqualsIgnoreCase(to_absl(*coding), "chunked") : !request.content_length) {
    return refused(411, "the header needs a Content-Length, or Transfer-Encoding: chunked");
  }
  if (request.content_length > control::kRpcLineBytesMax)
    return http_fault(413, nullptr, too_long());
  return std::nullopt;
}

std::optional<Fault> mismatch_of(const control::HttpRequest& header, const Request& request) {
  const auto mismatch = [](const char* field) {
    return Fault{Fault::kHeaderMismatch, cat(field, " is missing, or differs from the body")};
  };
  constexpr char kVersion[] = "MCP-Protocol-Version";
  const auto version = header.field(kVersion);
  if (version && *version != kStatelessVersion && !is_session_version(*version)) {
    return unsupported_version(*version);
  }
  if (!request.id) return std::nullopt;
  if (version == kStatelessVersion && !request.is_stateless && !request.names_version)
    return missing_version();
  if (request.is_stateless != (version == kStatelessVersion)) return mismatch(kVersion);
  if (!request.is_stateless) return std::nullopt;
  if (header.field("Mcp-Method") != request.method_name) return mismatch("Mcp-Method");
  if (!request.subject.empty() && decoded_field(header, "Mcp-Name") != request.subject) {
    return mismatch("Mcp-Name");
  }
  return std::nullopt;
}

}  // namespace ringroad::mcp
