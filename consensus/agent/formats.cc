#include "consensus/agent/formats.h"

#include <algorithm>
#include <array>

#include "dataplane/base/text_bytes.h"
#include "dataplane/base/utf8.h"

namespace ringroad::agent {

namespace {

constexpr std::uint8_t kFormatVersion = 1;
constexpr std::string_view kErrorHeader = "Ringroad-Error: ";
constexpr std::size_t kErrorLineBytesMin = kErrorHeader.size() + 2, kDeadErrorBytesMax = 4096;
constexpr std::uint64_t kOfInbox = 1 << 16, kDataLost = 1 << 17;

template <typename C>
void code_version(C& c) {
  std::uint8_t version = kFormatVersion;
  c.number(version);
  if constexpr (C::kReads) c.require(version == kFormatVersion);
}

template <typename C, typename B>
void code_rest(C& c, B& data) {
  if constexpr (C::kReads) {
    data = c.rest();
  } else {
    c.bytes(data);
  }
}

// Of the character at the front; 0 if it is not UTF-8, or a control character.
std::size_t character_bytes(std::string_view text) {
  const Utf8Character character = first_character(text);
  return character.is_control() ? 0 : character.bytes;
}

// Most names are ASCII without wildcards, and each entry's sender is checked. This is one pass.
bool is_usual_name(std::string_view name) {
  char before = '.';
  for (const char c : name) {
    if (c <= '*' || c == '>' || c > '~' || (c == '.' && before == '.')) return false;
    before = c;
  }
  return before != '.';
}

}  // namespace

template <typename C, Coded<Note> N>
void code(C& c, N& n) {
  code_version(c);
  code_enum(c, n.type, 15);
  c.template size<std::uint8_t>(n.name, kNameBytesMax);
  c.template size<std::uint8_t>(n.sender, kNameBytesMax);
  c.number(n.reply_type);
  c.number(n.number);
  code_nanos(c, n.time_left);
  c.number(n.part);
  c.bytes(n.name);
  c.bytes(n.sender);
  code_rest(c, n.data);
  if constexpr (C::kReads) {
    c.require(n.time_left >= Nanos{} && n.time_left <= machine::kKeptTimeMax &&
              n.reply_type <= DIST_NET_TYPE_MAX && fault_of_name(text_in(n.name)).empty());
  }
}

template <typename C, Coded<Entry> E>
void code(C& c, E& e) {
  c.number(e.time_ns);
  c.number(e.id);
  c.number(e.results);
  c.number(e.attempt);
  c.number(e.headers_bytes);
  code_version(c);
  code_flag(c, e.is_failure);
  bool has_pieces = e.pieces_bytes != 0;
  code_flag(c, has_pieces);
  c.template size<std::uint8_t>(e.sender, kNameBytesMax);
  c.bytes(e.sender);
  if (has_pieces) c.number(e.pieces_bytes);
  code_rest(c, e.body);
  if constexpr (C::kReads) {
    c.require(has_pieces == (e.pieces_bytes != 0) && (!has_pieces || e.body.empty()) &&
              e.headers_bytes <= e.pieces_bytes + e.body.size() &&
              e.pieces_bytes <= kDataBytesMax + e.headers_bytes);
  }
}

namespace {

template <typename Item>
[[gnu::flatten]] std::optional<Item> decode_as(Bytes bytes, std::string_view valid_name = "") {
  Reader reader(bytes);
  Item item;
  code(reader, item);
  const std::string_view sender = text_in(item.sender);
  const bool is_good = reader.wrong() == Wrong::kNothing &&
                       ((!sender.empty() && sender == valid_name) || fault_of_name(sender).empty());
  return is_good ? std::optional(item) : std::nullopt;
}

}  // namespace

void append_bytes(Bytes bytes, Buffer& to) { to.append_range(bytes); }

[[gnu::flatten]] void append_entry(const Entry& head, Bytes headers, Bytes data, Buffer& row) {
  const std::size_t at = row.size();
  row.resize(at + sizeof(std::uint32_t));
  machine::append_item(head, row);
  append_bytes(headers, row);
  append_bytes(data, row);
  Writer(std::span(row).subspan(at))
      .number(static_cast<std::uint32_t>(row.size() - at - sizeof(std::uint32_t)));
}

void append_note(const Note& note, Buffer& to) { machine::append_item(note, to); }

Buffer encode(const Note& note) {
  Buffer bytes;
  machine::append_item(note, bytes);
  return bytes;
}

Buffer encode(const Entry& entry) {
  Buffer bytes;
  machine::append_item(entry, bytes);
  return bytes;
}

std::optional<Note> decode_note(Bytes bytes) { return decode_as<Note>(bytes); }
std::optional<Entry> decode_entry(Bytes bytes, std::string_view valid_name) {
  return decode_as<Entry>(bytes, valid_name);
}

std::string_view shortened(std::string_view text, std::size_t bytes_max) {
  if (text.size() <= bytes_max) return text;
  while (bytes_max > 0 && (static_cast<unsigned char>(text[bytes_max]) & 0xc0) == 0x80) --bytes_max;
  return text.substr(0, bytes_max);
}

// The error is added as far as it fits.
Entry letter_of(const DeadJob& job, Buffer* body) {
  Entry letter = job.entry;
  letter.attempt = static_cast<std::uint16_t>(job.attempt);
  letter.results = (job.marks.is_of_inbox ? kOfInbox : 0) | (job.marks.is_lost ? kDataLost : 0);
  const std::size_t room = DIST_AGENT_HEADERS_BYTES_MAX - letter.headers_bytes;
  if (body == nullptr || room < kErrorLineBytesMin) return letter;
  std::string line(kErrorHeader);
  line += shortened(job.marks.error, std::min(room - kErrorLineBytesMin, kDeadErrorBytesMax));
  std::ranges::replace_if(line, [](char c) { return c == '\r' || c == '\n'; }, ' ');
  append_bytes(letter.body.first(letter.headers_bytes), *body);
  append_bytes(bytes_in(line += "\r\n"), *body);
  append_bytes(letter.body.subspan(letter.headers_bytes), *body);
  letter.results |= line.size();
  letter.headers_bytes += static_cast<std::uint16_t>(line.size());
  letter.body = *body;
  return letter;
}

Buffer burial_of(const DeadJob& job, const Entry& letter, Entry signature) {
  signature.id = job.entry.id;
  signature.attempt = letter.attempt;
  signature.is_failure = true;
  signature.body = bytes_in(job.marks.error);
  const std::string results = results_name(job.entry.results, text_in(job.entry.sender));
  Buffer value;
  machine::append_item(
      machine::Burial{{job.position, job.ticket, job.verdict, bytes_in(results), encode(signature)},
                      {encode(letter)}},
      value);
  return value;
}

DeadLetter decode_dead_letter(std::uint64_t results, Bytes headers) {
  DeadLetter letter{.is_of_inbox = (results & kOfInbox) != 0,
                    .is_lost = (results & kDataLost) != 0};
  const std::size_t bytes = results % kOfInbox;
  if (bytes < kErrorLineBytesMin || bytes > headers.size()) return letter;
  letter.header_bytes = bytes;
  letter.error =
      text_in(headers.last(bytes)).substr(kErrorHeader.size(), bytes - kErrorLineBytesMin);
  return letter;
}

std::string_view fault_of_name(std::string_view name, bool is_pattern) {
  if (name.empty() || name.size() > kNameBytesMax) return "a name has 1 to 255 bytes";
  if (is_usual_name(name)) return {};
  for (std::string_view rest = name; !rest.empty();) {
    const std::size_t size = character_bytes(rest);
    if (size == 0 || rest[0] == ' ') return "a name is UTF-8 without spaces and control characters";
    rest.remove_prefix(size);
  }
  if (name.back() == '.') return "a dot stands between two parts of a name";
  while (!name.empty()) {
    const std::string_view part = take_part(name);
    if (part.empty()) return "a dot stands between two parts of a name";
    if (part.find_first_of("*>") == std::string_view::npos) continue;
    if (!is_pattern) return "only a follower's pattern may have * or >";
    if (part.size() > 1 || (part == ">" && !name.empty())) {
      return "* stands for a whole part, and > for all parts at the end";
    }
  }
  return {};
}

std::string stream_name(dist_agent_stream_t kind, std::string_view name) {
  return std::string{kStreamLetters[kind], '/'}.append(name);
}

std::string results_name(std::uint64_t results, std::string_view submitter) {
  if (results == kKeptResults) return std::string("k/").append(submitter);
  return std::string("r/").append(std::to_string(results));
}

std::string end_of(std::string prefix) {
  ++prefix.back();
  return prefix;
}

}  // namespace ringroad::agent
