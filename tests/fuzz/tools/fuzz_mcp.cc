// What clients send to `ringroad mcp`, and what other agents make it show. The input is an HTTP
// request if it parses as one, and else a message. It is also a URI, and a foreign text.
#include "control/rpc/message.h"
#include "dataplane/base/check.h"
#include "dataplane/system/text.h"
#include "tools/mcp/admission.h"
#include "tools/mcp/resources.h"
#include "tools/mcp/tool.h"

namespace ringroad::mcp {
namespace {

void check_line(const std::string& line) {
  RR_CHECK(line.find('\n') == line.npos && Json::accept(line));
}

// Arguments that pass can be read as their parameters say.
void try_arguments(const Tool& tool, const Json& given) try {
  const Arguments arguments = check_arguments(tool, given);
  RR_CHECK(arguments.wait() > Duration{} && arguments.wait().count() <= kWaitSecondsMax * 1'000);
  for (const Parameter& parameter : tool.parameters) {
    if (parameter.name == nullptr) break;
    if (parameter.type == Parameter::kName) RR_CHECK(!arguments.text(parameter.name).empty());
    if (parameter.type == Parameter::kText) (void)arguments.text(parameter.name);
    if (parameter.type == Parameter::kNumber) {
      RR_CHECK(arguments.number(parameter.name) || !parameter.is_required);
    }
  }
} catch (const Refusal& refusal) {
  RR_CHECK(split_lines(refusal.text).size() == 2);
}

Request try_message(std::string_view line) {
  const Request request = parse_request(line);
  if (request.fault) {
    check_line(fault_line(request.id.value(), *request.fault));
  } else if (request.id) {
    check_line(result_line(request, Json::object()));
    for (const Tool& tool : all_tools()) try_arguments(tool, child_of(request.params, "arguments"));
  }
  return request;
}

// The refusal of a line that is too long has the request's id.
void try_long_line(std::string_view text, const Request& whole) {
  constexpr std::size_t kBytesMax = 16, kOutlineBytesMax = 4'096;
  RequestLine line(kBytesMax);
  for (const char byte : text) line.add(byte);
  const std::optional<Request> taken = line.take();
  RR_CHECK(!line.take());
  if (!taken || text.size() <= kBytesMax) return;
  for (const Request& one :
       taken->batch.empty() ? std::span(&*taken, 1) : std::span(taken->batch)) {
    check_line(fault_line(one.id.value(), one.fault.value()));
  }
  if (whole.id && !whole.fault && whole.batch.empty() && text.size() <= kOutlineBytesMax)
    RR_CHECK(taken->id == whole.id);
}

void try_http(const control::HttpRequest& header, std::string_view whole) {
  constexpr std::string_view kToken = "0123456789abcdef";
  RR_CHECK(refusal_of(header, {"", 8811, false}).has_value());
  RR_CHECK(refusal_of(header, {kToken, 8811, true}) || whole.find(kToken) != whole.npos);
  if (refusal_of(header, {"", 8811, true}) || header.method != "POST") return;
  control::HttpRequest head = header;
  head.body.clear();
  control::HttpBodyDecoder decoder(head, 4096);
  const std::size_t step = 1 + whole.size() % 7;
  for (std::size_t at = 0; at < header.body.size(); at += step) {
    decoder.decode(std::string_view(header.body).substr(at, step));
  }
  RR_CHECK(decoder.body().size() <= 4096);
  if (const auto fault = mismatch_of(header, try_message(header.body))) {
    check_line(http_fault(400, nullptr, *fault).body);
  }
}

void try_quoting(std::string_view text) {
  Quoter quoter;
  const std::vector<std::string> lines = split_lines(quoter.quote(in_quotes(text), text, 64));
  const std::size_t own_lines = text.size() > 64 ? 2 : 1;
  std::size_t marked = 0;
  for (const std::string& line : lines) {
    marked += line.starts_with("> ") ? 1 : 0;
    RR_CHECK(line.find_first_of("\r\v\f\x1b") == line.npos && line.find("\u2028") == line.npos);
  }
  RR_CHECK(marked + own_lines == lines.size());
}

}  // namespace
}  // namespace ringroad::mcp

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace ringroad;
  const std::string_view text{reinterpret_cast<const char*>(data), size};
  if (const auto header = control::parse_http_request(text)) {
    mcp::try_http(*header, text);
  } else {
    mcp::try_long_line(text, mcp::try_message(text));
  }
  if (const auto resource = mcp::parse_uri(text)) {
    RR_CHECK(mcp::parse_uri(mcp::uri_of(*resource)) == resource);
  }
  mcp::try_quoting(text);
  return 0;
}
