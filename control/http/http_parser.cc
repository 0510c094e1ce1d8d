#include "control/http/http_parser.h"

#include <algorithm>
#include <limits>
#include <stdexcept>

#include "boost/beast/http/parser.hpp"
#include "boost/beast/http/string_body.hpp"

namespace ringroad::control {
namespace {

namespace http = boost::beast::http;
using RequestParser = http::request_parser<http::string_body>;

// A chunk of one byte takes six on the wire.
constexpr std::size_t kEncodedBytesPerByte = 6;

// Removes what the parser has consumed from `bytes`.
boost::beast::error_code feed(RequestParser& parser, std::string_view& bytes) try {
  boost::beast::error_code error;
  bytes.remove_prefix(parser.put(boost::asio::const_buffer(bytes.data(), bytes.size()), error));
  return error;
} catch (const std::length_error&) {  // a field that is too long
  return http::error::bad_value;
}

// RFC 9112, 2.2: a recipient may take a single LF as the end of a line. Beast does not.
std::string take_header(std::string_view& text) {
  std::string header;
  for (std::size_t end = text.find('\n'); end != text.npos; end = text.find('\n')) {
    std::string_view line = text.substr(0, end);
    text.remove_prefix(end + 1);
    if (line.ends_with('\r')) line.remove_suffix(1);
    header.append(line).append("\r\n");
    if (line.empty()) break;
  }
  return header;
}

// RFC 9112, 3.2.2: a client may name us in front of the path, as it does to a proxy.
std::string_view path_of(std::string_view target) {
  constexpr std::string_view kScheme = "http://";
  if (target.starts_with(kScheme)) {
    const std::size_t path = target.find('/', kScheme.size());
    target = path == std::string_view::npos ? "/" : target.substr(path);
  }
  return target.substr(0, target.find('?'));
}

std::string_view view_of(boost::beast::string_view text) { return {text.data(), text.size()}; }

}  // namespace

std::optional<HttpRequest> parse_http_request(std::string_view text) {
  HttpRequest request;
  request.header = take_header(text);
  request.body = text;
  RequestParser parser;
  parser.header_limit(2 * kHttpRequestBytesMax);  // with the added CRs
  parser.body_limit(std::numeric_limits<std::uint64_t>::max());
  std::string_view header = request.header;
  if (feed(parser, header) || !parser.is_header_done()) return std::nullopt;
  request.method = view_of(parser.get().method_string());
  request.path = path_of(view_of(parser.get().target()));
  for (const auto& field : parser.get()) {
    request.fields.emplace_back(view_of(field.name_string()), view_of(field.value()));
  }
  const std::string_view host = request.field("Host").value_or("");
  request.host = host.substr(0, host.find(':'));
  if (const auto length = parser.content_length()) request.content_length = *length;
  return request;
}

std::optional<std::string_view> HttpRequest::field(std::string_view name) const {
  for (const auto& [key, value] : fields) {
    if (boost::beast::iequals(key, {name.data(), name.size()})) return value;
  }
  return std::nullopt;
}

struct HttpBodyDecoder::Parser {
  RequestParser beast;
};

HttpBodyDecoder::HttpBodyDecoder(const HttpRequest& request, std::size_t bytes_max)
    : parser_(std::make_unique<Parser>()),
      unparsed_(request.header),
      encoded_bytes_left_(bytes_max * kEncodedBytesPerByte + kHttpRequestBytesMax) {
  parser_->beast.header_limit(2 * kHttpRequestBytesMax);
  parser_->beast.body_limit(bytes_max);
  decode(request.body);
}

HttpBodyDecoder::~HttpBodyDecoder() = default;

const std::string& HttpBodyDecoder::body() const { return parser_->beast.get().body(); }

void HttpBodyDecoder::decode(std::string_view bytes) {
  if (state_ != State::kIncomplete) return;
  encoded_bytes_left_ -= std::min(encoded_bytes_left_, bytes.size());
  std::string_view rest = unparsed_.append(bytes);
  boost::beast::error_code error;
  while (!error && !rest.empty() && !parser_->beast.is_done()) error = feed(parser_->beast, rest);
  unparsed_.erase(0, unparsed_.size() - rest.size());
  if (error && error != http::error::need_more) {
    state_ = error == http::error::body_limit ? State::kTooLarge : State::kMalformed;
  } else if (parser_->beast.is_done()) {
    state_ = State::kComplete;
  } else if (encoded_bytes_left_ == 0 || unparsed_.size() > kHttpRequestBytesMax) {
    state_ = State::kTooLarge;
  }
}

}  // namespace ringroad::control
