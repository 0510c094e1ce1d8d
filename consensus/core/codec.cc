// The codec at work; the layout and how it grows are in codec.h.
//
// Each part is described once, for writing and reading (coder.h). A header of any version can be
// read by any other: what is not there is 0. Each refusal has its own DecodeResult.
//
// Reserved bytes are demanded to be 0: a later version may then give them a meaning. Indexes and
// terms are passed on as they are, however absurd; Raft::step() judges them.
#include "consensus/core/codec.h"

#include <algorithm>
#include <array>

#include "dataplane/base/byte_order.h"
#include "dataplane/base/check.h"
#include "dataplane/base/coder.h"

namespace ringroad::raft {

namespace {

static_assert(kEntryOverheadBytes == 24, "an entry's header on the wire");

enum Flag : std::uint8_t { kReject = 1, kIsTransfer = 2, kHasSnapshot = 4 };
constexpr std::uint8_t kKnownFlags = kReject | kIsTransfer | kHasSnapshot;

constexpr std::size_t kEntryTypes = static_cast<std::size_t>(EntryType::kConfChangeV2) + 1;

// The fields of a header that a message lacks.
struct Header {
  std::uint8_t version = 0;
  std::uint16_t bytes = 0;
  std::uint8_t flags = 0;
  std::uint32_t entries = 0;
};

template <typename C, typename H, typename M>
void code_header(C& c, H& h, M& m) {
  c.number(h.version);
  code_enum(c, m.type, kMessageTypes);
  c.number(h.bytes);
  code_id(c, m.from);
  code_id(c, m.to);
  c.number(h.flags);
  c.zeros(3);
  c.number(h.entries);
  code_id(c, m.term);
  code_id(c, m.log_term);
  code_id(c, m.index);
  code_id(c, m.commit);
  code_id(c, m.reject_hint);
  c.number(m.context);
  code_nanos(c, m.sent_at);
  if (m.type == MessageType::kHeartbeatResponse) {
    code_nanos(c, m.promise);
  } else {
    c.number(m.chunk_offset);
  }
  c.number(m.chunk_bytes);
  c.zeros(4);
  code_id(c, m.known_commit);
}

template <typename C, typename S>
void code_nodes(C& c, S& nodes) {
  std::uint64_t bits = nodes.bits();
  c.number(bits);
  if constexpr (C::kReads) nodes = NodeSet{bits};
}

template <typename C, typename S>
void code_snapshot(C& c, S& s) {
  code_id(c, s.index);
  code_id(c, s.term);
  c.number(s.size_bytes);
  code_nodes(c, s.conf.voters);
  code_nodes(c, s.conf.learners);
  code_nodes(c, s.conf.voters_outgoing);
  code_nodes(c, s.conf.learners_next);
  code_flag(c, s.conf.auto_leave);
  c.zeros(7);
}

template <typename C, typename E>
void code_entry(C& c, E& e) {
  code_id(c, e.term);
  code_id(c, e.index);
  c.number(e.size_bytes);
  code_enum(c, e.type, kEntryTypes);
  c.zeros(3);
}

DecodeResult read_snapshot(Reader& rest, Snapshot& s) {
  const auto from = rest.rest();
  code_snapshot(rest, s);
  if (rest.wrong() == Wrong::kNothing) return DecodeResult::kOk;
  if (rest.wrong() == Wrong::kShort) return DecodeResult::kSnapshotShort;
  return from[56] > std::byte{1} ? DecodeResult::kSnapshotFlag : DecodeResult::kReserved;
}

DecodeResult read_entries(Reader& rest, std::uint32_t count, std::vector<Entry>& entries) {
  // Before room is made for them: the input is at least as long as it says.
  const auto headers = rest.take(kEntryOverheadBytes * count);
  if (rest.wrong() != Wrong::kNothing) return DecodeResult::kEntriesShort;
  for (std::uint32_t i = 0; i < count; ++i) {
    // With a constant size, the compiler leaves out the checks of each field.
    const std::byte* const header = headers.data() + kEntryOverheadBytes * i;
    Reader reader({header, kEntryOverheadBytes});
    code_entry(reader, entries.emplace_back());
    if (reader.wrong() == Wrong::kNothing) continue;
    return header[20] < std::byte{kEntryTypes} ? DecodeResult::kReserved : DecodeResult::kEntryType;
  }
  for (Entry& entry : entries) entry.data = rest.take(entry.size_bytes).data();
  return rest.wrong() == Wrong::kNothing ? DecodeResult::kOk : DecodeResult::kEntriesShort;
}

}  // namespace

std::string_view name_of(DecodeResult result) {
  static constexpr std::array<std::string_view, kDecodeResults> kNames = {
      "ok",           "too short",    "version",        "type",          "header size",
      "unknown flag", "no such node", "reserved bytes", "snapshot",      "snapshot's flag",
      "entries",      "entry type",   "chunk",          "trailing bytes"};
  return kNames[static_cast<std::size_t>(result)];
}

std::size_t encoded_bytes(const Message& m) {
  return m.prefix.size() + kMessageHeaderBytes + (m.snapshot.empty() ? 0 : kSnapshotBytes) +
         stored_bytes(m.entries) + m.chunk_bytes;
}

std::size_t encode(const Message& m, std::span<std::byte> to) {
  RR_CHECK(m.chunk_bytes == 0 || m.chunk != nullptr);
  Writer out(to.subspan(encode_head(m, to)));
  payload_pieces(m.entries, [&out](auto piece) { out.bytes(piece); });
  out.bytes({m.chunk, m.chunk_bytes});
  return to.size() - out.room();
}

std::size_t encode_head(const Message& m, std::span<std::byte> to) {
  const int flags = (m.reject ? kReject : 0) | (m.is_transfer ? kIsTransfer : 0) |
                    (m.snapshot.empty() ? 0 : kHasSnapshot);
  const Header header{.version = kMessageVersion,
                      .bytes = kMessageHeaderBytes,
                      .flags = static_cast<std::uint8_t>(flags),
                      .entries = static_cast<std::uint32_t>(m.entries.size())};
  Writer out(to);
  out.bytes(m.prefix);
  code_header(out, header, m);
  if (!m.snapshot.empty()) code_snapshot(out, m.snapshot);
  for (const Entry& entry : m.entries) {
    Writer writer({out.take(kEntryOverheadBytes), kEntryOverheadBytes});
    code_entry(writer, entry);
  }
  return to.size() - out.room();
}

DecodeResult decode(std::span<const std::byte> bytes, std::vector<Entry>& entries, Message& m) {
  entries.clear();
  m = {};
  if (bytes.size() < kMessageHeaderBytesMin) return DecodeResult::kTooShort;
  const auto header_bytes = load_le<std::uint16_t>(bytes.data() + 2);
  if (bytes[0] == std::byte{}) return DecodeResult::kVersion;
  if (header_bytes < kMessageHeaderBytesMin || header_bytes > bytes.size()) {
    return DecodeResult::kHeaderBytes;
  }
  // As far as it goes and its reader knows it; behind its end all fields read as 0.
  std::array<std::byte, kMessageHeaderBytes> known{};
  std::copy_n(bytes.begin(), std::min<std::size_t>(header_bytes, kMessageHeaderBytes),
              known.begin());
  Reader reader(known);
  Header header;
  code_header(reader, header, m);
  if (!travels(m.type)) return DecodeResult::kType;
  if ((header.flags & ~kKnownFlags) != 0) return DecodeResult::kFlags;
  if (!is_node(m.from) || !is_node(m.to)) return DecodeResult::kNode;
  if (reader.wrong() != Wrong::kNothing) return DecodeResult::kReserved;
  m.reject = (header.flags & kReject) != 0;
  m.is_transfer = (header.flags & kIsTransfer) != 0;

  Reader rest(bytes.subspan(header_bytes));
  if ((header.flags & kHasSnapshot) != 0) {
    const DecodeResult result = read_snapshot(rest, m.snapshot);
    if (result != DecodeResult::kOk) return result;
  }
  const DecodeResult result = read_entries(rest, header.entries, entries);
  if (result != DecodeResult::kOk) return result;
  m.entries = entries;
  m.chunk = rest.take(m.chunk_bytes).data();
  if (rest.wrong() != Wrong::kNothing) return DecodeResult::kChunkShort;
  return rest.rest().empty() ? DecodeResult::kOk : DecodeResult::kTrailingBytes;
}

}  // namespace ringroad::raft
