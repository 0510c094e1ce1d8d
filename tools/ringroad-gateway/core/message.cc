#include "tools/ringroad-gateway/core/message.h"

#include "tools/ringroad-gateway/core/subjects.h"

namespace ringroad::gateway {
namespace {

constexpr std::string_view kVersion = "NATS/1.0";
constexpr std::string_view kSubjectLine = "Ringroad-Subject: ", kShownLine = "Ringroad-Shown: ",
                           kReplyLine = "Ringroad-Reply: ", kGroupsLine = "Ringroad-Groups: ",
                           kOriginLine = "Ringroad-Origin: ", kNatsLine = "Ringroad-Nats: ";

// Takes the first line off the text if it begins with `name`.
std::string_view take_line(std::string_view& text, std::string_view name) {
  if (!text.starts_with(name)) return {};
  const std::string_view value = text.substr(name.size(), text.find(kLineEnd) - name.size());
  text.remove_prefix(std::min(text.size(), name.size() + value.size() + kLineEnd.size()));
  return value;
}

std::string_view take_subject(std::string_view& text, std::string_view name) {
  const std::string_view subject = take_line(text, name);
  return is_word(subject) ? subject : std::string_view();
}

}  // namespace

OwnedMessage OwnedMessage::of(const Message& message) {
  return {std::string(message.subject), std::string(message.reply), std::string(message.headers),
          std::string(message.data),    std::string(message.shown), std::string(message.origin)};
}

std::optional<std::string_view> header_of(std::string_view headers, std::string_view name) {
  for (std::size_t at = 0; (at = headers.find(kLineEnd, at)) != std::string_view::npos;) {
    at += kLineEnd.size();
    std::string_view line = headers.substr(at, headers.find(kLineEnd, at) - at);
    if (!line.starts_with(name) || !line.substr(name.size()).starts_with(':')) continue;
    line.remove_prefix(name.size() + 1);
    while (line.starts_with(' ')) line.remove_prefix(1);
    return line;
  }
  return std::nullopt;
}

void add_header(std::string& headers, std::string_view name, std::string_view value) {
  if (headers.ends_with("\r\n\r\n")) {
    headers.resize(headers.size() - kLineEnd.size());
  } else {
    headers.assign(kVersion).append(kLineEnd);
  }
  headers.append(name).append(": ").append(value).append("\r\n\r\n");
}

std::string status_headers(std::string_view status) {
  return std::string(kVersion).append(" ").append(status).append("\r\n\r\n");
}

std::string encode_envelope(const Message& message, std::string_view topic,
                            std::string_view groups) {
  std::string text;
  const auto add = [&](std::string_view name, std::string_view value) {
    if (!value.empty()) text.append(name).append(value).append(kLineEnd);
  };
  if (message.subject != topic) add(kSubjectLine, message.subject);
  add(kShownLine, message.shown);
  add(kOriginLine, message.origin);
  add(kReplyLine, message.reply);
  add(kGroupsLine, groups);
  std::string_view headers = message.headers;
  for (int i = 0; i < 2 && headers.ends_with(kLineEnd); ++i) headers.remove_suffix(kLineEnd.size());
  add(kNatsLine, headers);
  return text;
}

Envelope decode_envelope(std::string_view text) {
  Envelope envelope;
  envelope.subject = take_subject(text, kSubjectLine);
  envelope.shown = take_subject(text, kShownLine);
  envelope.origin = take_subject(text, kOriginLine);
  envelope.reply = take_subject(text, kReplyLine);
  envelope.groups = take_line(text, kGroupsLine);
  if (text.empty()) return envelope;
  if (text.starts_with(kNatsLine)) {
    text.remove_prefix(kNatsLine.size());
  } else {
    envelope.headers.append(kVersion).append(kLineEnd);
  }
  envelope.headers.append(text).append(text.ends_with(kLineEnd) ? "\r\n" : "\r\n\r\n");
  return envelope;
}

}  // namespace ringroad::gateway
