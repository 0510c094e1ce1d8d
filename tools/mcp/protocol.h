// The messages of the Model Context Protocol (modelcontextprotocol.io/specification). Pure.
//
// Up to the version 2025-11-25 a client begins with `initialize`, and has a session. From
// 2026-07-28 on it is stateless: each request names its version. One server speaks both ways.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "control/rpc/message.h"
#include "nlohmann/json.hpp"
#include "tools/ringroad/formats/fields.h"

namespace ringroad::mcp {

using Json = nlohmann::json;
using cli::child_of;

inline constexpr std::string_view kStatelessVersion = "2026-07-28";
inline constexpr std::array<std::string_view, 4> kSessionVersions = {"2025-11-25", "2025-06-18",
                                                                     "2025-03-26", "2024-11-05"};
bool is_session_version(std::string_view version);
Json all_versions();

// An error of the protocol. That of a tool is a result, since the model shall read it.
struct Fault {
  enum Code {
    kBusy = -32000,
    kNoResource = -32002,  // in sessions; otherwise kInvalidParams
    kHeaderMismatch = -32020,
    kUnsupportedVersion = -32022,
    kInvalidRequest = -32600,
    kNoMethod = -32601,
    kInvalidParams = -32602,
    kInternal = -32603,
  };
  int code;
  std::string message;
  Json data = nullptr;
};
Fault unsupported_version(std::string_view version);
Fault missing_version();
Fault invalid_cursor();
Fault too_long();

enum class Method {
  kInitialize,
  kDiscover,
  kPing,
  kListTools,
  kCallTool,
  kListResources,
  kListTemplates,
  kReadResource,
  kSubscribe,
  kUnsubscribe,
  kListen,
  kCancel,
  kOther,  // a notification that means nothing here
};

struct Request {
  std::optional<Json> id;  // none: a notification
  Method method = Method::kOther;
  std::string method_name;
  std::string subject;  // the tool's name, or the resource's URI
  Json params;          // an object
  bool is_stateless = false, names_version = false;
  // Of a batch. Its `id` is then the array of their ids, or none if all are notifications.
  std::vector<Request> batch;
  std::optional<Fault> fault;  // then it has an id, perhaps null, and is answered with this
};
Request parse_request(std::string_view line);

// Collects a line byte by byte. Of a line that is too long it keeps only the ids, for the errors.
// Clients often write the id behind the parameters.
class RequestLine {
 public:
  explicit RequestLine(std::size_t bytes_max = control::kRpcLineBytesMax) : bytes_max_(bytes_max) {}

  void add(char byte);
  // Starts the next line. Nothing: this one was blank.
  std::optional<Request> take();

 private:
  std::size_t bytes_max_;
  std::string text_;
  std::optional<control::RpcIds> too_long_;
};

// Each is one line without its end.
std::string result_line(const Request& request, Json result);
// It leaves out an id that names no single request.
std::string fault_line(const Json& id, const Fault& fault);

Json server_info();

}  // namespace ringroad::mcp
