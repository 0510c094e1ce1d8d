#include "tools/ringroad-gateway/core/operation.h"

#include <array>

#include "tools/ringroad-gateway/core/subjects.h"

namespace ringroad::gateway {
namespace {

using Kind = Operation::Kind;

constexpr std::string_view kUnknown = "Unknown Protocol Operation";

struct Words {
  std::array<std::string_view, 4> at;
  std::size_t count = 0;  // may be more than `at` holds
};

constexpr bool is_blank(char c) { return c <= ' ' && (c == ' ' || c == '\t' || c == '\r'); }

Words words_of(std::string_view line) {
  Words words;
  for (std::size_t i = 0; i < line.size(); ++i) {
    if (is_blank(line[i])) continue;
    const std::size_t first = i;
    while (i < line.size() && !is_blank(line[i])) ++i;
    if (words.count < words.at.size()) words.at[words.count] = {line.data() + first, i - first};
    ++words.count;
  }
  return words;
}

// Takes the verb off the line if it begins with it, in upper or lower case.
bool take_verb(std::string_view& line, std::string_view verb, bool needs_blank = true) {
  if (line.size() < verb.size() + needs_blank) return false;
  for (std::size_t i = 0; i < verb.size(); ++i) {
    if ((line[i] & ~0x20) != verb[i]) return false;
  }
  if (needs_blank && line[verb.size()] != ' ' && line[verb.size()] != '\t') return false;
  line.remove_prefix(verb.size());
  return true;
}

void refuse(Operation& operation, std::string_view error = {}) {
  operation.kind = Kind::kWrong;
  operation.text = error;
}

// `operation.size` is that of the line.
void read_publication(Operation& operation, const Words& words, bool has_headers,
                      std::string_view input, std::size_t payload_bytes_max) {
  const std::size_t least = has_headers ? 3 : 2;
  std::uint64_t bytes = 0, header_bytes = 0;
  if (words.count < least || words.count > least + 1 ||
      !parse_count(words.at[words.count - 1], bytes) ||
      (has_headers && !parse_count(words.at[words.count - 2], header_bytes)) ||
      header_bytes > bytes) {
    return refuse(operation);
  }
  if (bytes > payload_bytes_max || header_bytes > kHeadersBytesMax) {
    return refuse(operation, "Maximum Payload Violation");
  }
  const char* const payload = input.data() + operation.size;
  operation.size += bytes + kLineEnd.size();
  if (input.size() < operation.size) return;
  if (payload[bytes] != '\r' || payload[bytes + 1] != '\n') return refuse(operation, kUnknown);
  operation.kind = has_headers ? Kind::kPublishWithHeaders : Kind::kPublish;
  operation.message.subject = words.at[0];
  if (words.count > least) operation.message.reply = words.at[1];
  operation.message.headers = {payload, header_bytes};
  operation.message.data = {payload + header_bytes, bytes - header_bytes};
}

void read_subscription(Operation& operation, const Words& words) {
  if (words.count < 2 || words.count > 3) return refuse(operation);
  operation.kind = Kind::kSubscribe;
  operation.message.subject = words.at[0];
  if (words.count == 3) operation.group = words.at[1];
  operation.id = words.at[words.count - 1];
}

void read_unsubscription(Operation& operation, const Words& words) {
  if (words.count < 1 || words.count > 2) return refuse(operation);
  operation.kind = Kind::kUnsubscribe;
  operation.id = words.at[0];
  if (words.count == 2 && !parse_count(words.at[1], operation.messages_max)) {
    operation.messages_max = 0;
  }
}

}  // namespace

Operation parse_operation(std::string_view input, std::size_t payload_bytes_max) {
  Operation operation;
  const std::size_t end = input.substr(0, kLineBytesMax).find('\n');
  if (end == std::string_view::npos) {
    if (input.size() >= kLineBytesMax) refuse(operation, "maximum control line exceeded");
    return operation;
  }
  std::string_view line = input.substr(0, end);
  operation.size = end + 1;
  if (take_verb(line, "PUB")) {
    read_publication(operation, words_of(line), false, input, payload_bytes_max);
  } else if (take_verb(line, "HPUB")) {
    read_publication(operation, words_of(line), true, input, payload_bytes_max);
  } else if (take_verb(line, "SUB")) {
    read_subscription(operation, words_of(line));
  } else if (take_verb(line, "UNSUB")) {
    read_unsubscription(operation, words_of(line));
  } else if (take_verb(line, "PING", false)) {
    operation.kind = Kind::kPing;
  } else if (take_verb(line, "PONG", false)) {
    operation.kind = Kind::kPong;
  } else if (take_verb(line, "CONNECT", false)) {
    operation.kind = Kind::kConnect;
    operation.text = line;
  } else {
    refuse(operation, kUnknown);
  }
  return operation;
}

}  // namespace ringroad::gateway
