#include "consensus/agent/note_rights.h"

#include "consensus/agent/formats.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::agent {

namespace {

// `later_bytes` follow in further pieces. They must all belong to an event whose topic is here.
bool may_publish(const Permit& permit, Bytes events, std::uint64_t later_bytes) {
  for (std::string_view allowed; events.size() >= kEventHeadBytes;) {
    const auto name_bytes = std::to_integer<std::size_t>(events[9]);
    const std::uint64_t bytes = kEventHeadBytes + name_bytes + load_le<std::uint16_t>(&events[10]) +
                                load_le<std::uint32_t>(&events[12]);
    if (events.size() < kEventHeadBytes + name_bytes) return false;
    const std::string_view topic = text_in(events.subspan(kEventHeadBytes, name_bytes));
    if (topic.empty() || (topic != allowed && !permit.allows(Right::kPublish, topic))) return false;
    if (bytes >= events.size()) return bytes - events.size() == later_bytes;
    allowed = topic;
    events = events.subspan(bytes);
  }
  return false;
}

// A reply has the name of its service.
bool may_send(const Permit& permit, const Note& note, std::uint64_t later_bytes) {
  if (!permit.may_be(text_in(note.sender))) return false;
  if (note.type == Note::Type::kCall) return permit.allows(Right::kCall, text_in(note.name));
  if (note.type < Note::Type::kNotServed) return permit.may_be(text_in(note.name));
  return note.type != Note::Type::kEvents || may_publish(permit, note.data, later_bytes);
}

}  // namespace

// A receiver drops later pieces unless it has the first one, with the same size of the whole.
NoteCheck check_note(const Permit& permit, std::span<const std::byte> message) {
  const auto note = decode_note(message);
  if (!note) return {};
  if (note->type != Note::Type::kPiece) return {may_send(permit, *note, 0), note->reply_type};
  if (note->part != 0) return {true, note->reply_type};
  const auto head = decode_note(note->data);
  return {head && note->number >= note->data.size() &&
              may_send(permit, *head, note->number - note->data.size()),
          note->reply_type};
}

}  // namespace ringroad::agent
