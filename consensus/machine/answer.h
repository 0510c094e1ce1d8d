// Answers of the replicated state, in memory and as bytes.
//
// An answer, little-endian:
//
//    0  version, 1: 1
//    1  kind, 1: of the request; 0 when that could not be told
//    2  status, 1
//    3  flags, 1: 1 repeated (the request had been applied before; this is what it came to then),
//       2 more (there is more than is told or was done)
//    4  count, 4: keys deleted, or items that follow
//    8  revision, 8: the registry's when this was answered; read all: the one that is read
//   16  value, 8: see Answer
//   24  next, 8: watch: the revision to go on from; read log: the position; read all: how many keys
//       there are in all
//   32  skip, 4: watch: events of `next` that were told already; read all: keys in earlier pages
//   36  zero, 4
//   40  the items of a query's answer:
//
//   get, range,    created 8, modified 8, version 8, lease 8, key size 2, zero 2, value size 4,
//   read all       key, value
//   watch          type 1, zero 7, then the same: what the key became, or, when it was deleted,
//                  what it was, with version 0 if that is not known any more; `modified` is the
//                  event's revision
//   read log       position 8, payload size 4, zero 4, payload
//   list leases,   id 8, time to live 8 (ns), what is left of it 8, keys 4, first key's
//   list sessions  size 2, zero 2, first key; a session has no keys
//   read stream    as read log; `next` is the position to go on from. If the reader's topic was
//                  removed, `skip` counts the entries that it had not read there
//   list streams   streams (stream_items.h); `next` counts the members
//   list losses    as read log, with the number of lost entries and the stream's name
//   read job       as read stream. kNotFound: the entries up to `next` may have it, unindexed.
//                  `more` then says that the queue of that name once had the job
//   list jobs      jobs (job_items.h)
//   list queues    queues (job_items.h)
//   list services  services (service_items.h)
//   put batch      the version of each stored key, as positions; 0: the history has it no more
//   await ends     ids, as positions
//   await revocation  none; `value` is the queue's timeout in ns, and `next` the applied index
//   await streams  streams; a removed one has only its name. `next` is the position to go on from,
//                  also with kCompacted, after which the reader has to list the streams
#pragma once

#include "consensus/machine/request.h"
#include "consensus/machine/status.h"
#include "dataplane/base/coder.h"

namespace ringroad::machine {

// The part that every answer has. Small, since sessions remember them.
struct Answer {
  Status status = Status::kOk;
  bool repeated = false;
  bool more = false;
  std::uint32_t count = 0;
  Revision revision;
  // put, compare and swap: the key's version after it, or, when the comparison failed, the revision
  //   of its last change, 0 when it is not there
  // grant lease, open session: the new one
  // keep lease, keep session: the time to live, in ns
  // batches: `count` writes are stored, the first at this revision or position
  // append: the position; advance clock: the clock; raise level: the level
  // lease left: what is left of it at least, in ns
  // read all: the reading's number
  // declare: the stream's last position; take: see Taken; seek: the follower's position
  //   (seek: `count` has the entries that the follower has missed in removed topics)
  // publish: the first new position, with `count` entries taken; kNoRoom: the stream's WhenFull
  // post: likewise; with `count` 0, the job's id or event's position that has the first one's key
  // read stream, await work: the stream's id, 0 if there is none
  // await work, list streams: `skip` is the level, which the previous release's library reads
  // kCompacted: the last revision or position that is gone; the registry's own revision, when a
  //   watch is to begin further ahead
  // kTooLarge: the bytes an answer needs
  std::uint64_t value = 0;

  constexpr bool operator==(const Answer&) const = default;
};

// Where a watch or a reader of the log continues.
struct Next {
  std::uint64_t number = 0;
  std::uint32_t skip = 0;
  constexpr bool operator==(const Next&) const = default;
};

// A key, as an answer describes it.
struct KeyItem {
  Revision created;
  Revision modified;
  std::uint64_t version = 0;
  LeaseId lease;
  Bytes key;
  Bytes value;
};
enum class EventType : std::uint8_t { kPut = 0, kDelete = 1, kExpire = 2 };
inline constexpr std::size_t kEventTypes = 3;
struct EventItem {
  EventType type = EventType::kPut;
  KeyItem key;
};
struct LogItem {
  LogPosition position;
  Bytes payload;
};

// A lease or a session. The time to live says who holds it (holder.h).
struct HoldItem {
  std::uint64_t id = 0;
  Nanos time_to_live;
  Nanos left;  // at least
  std::uint32_t keys = 0;
  Bytes first_key;
};

template <typename C, Coded<KeyItem> K>
void code(C& c, K& k) {
  c.number(k.created.value);
  c.number(k.modified.value);
  c.number(k.version);
  c.number(k.lease.value);
  c.template size<std::uint16_t>(k.key, kKeyBytesMax);
  c.zeros(2);
  c.template size<std::uint32_t>(k.value, kValueBytesMax);
  c.bytes(k.key);
  c.bytes(k.value);
}
template <typename C, Coded<EventItem> E>
void code(C& c, E& e) {
  code_enum(c, e.type, kEventTypes);
  c.zeros(7);
  code(c, e.key);
}
template <typename C, Coded<LogItem> L>
void code(C& c, L& l) {
  c.number(l.position.value);
  c.template size<std::uint32_t>(l.payload, kEntryBytesMax);
  c.zeros(4);
  c.bytes(l.payload);
}

template <typename C, Coded<HoldItem> H>
void code(C& c, H& h) {
  c.number(h.id);
  code_nanos(c, h.time_to_live);
  code_nanos(c, h.left);
  c.number(h.keys);
  c.template size<std::uint16_t>(h.first_key, kKeyBytesMax);
  c.zeros(2);
  c.bytes(h.first_key);
}

inline constexpr std::size_t kAnswerHeaderBytes = 40;

// Writes an answer: first the items, as many as fit, then what all of them have in common.
class AnswerWriter {
 public:
  // Invariant: room for a header.
  explicit AnswerWriter(std::span<std::byte> to);
  // One of the items above, or one of streams. False, and nothing is written, when it does
  // not fit.
  template <typename Item>
  [[nodiscard]] bool add(const Item& item);
  std::uint32_t items() const { return items_; }
  // The size that the answer needs for the item that did not fit.
  std::uint64_t bytes_wanted() const { return bytes_wanted_; }
  // Returns the bytes of the whole answer. An answer with items counts those.
  std::size_t finish(Kind kind, const Answer& answer, Next next = {});

 private:
  std::span<std::byte> to_;
  std::size_t used_ = kAnswerHeaderBytes;
  std::uint32_t items_ = 0;
  std::uint64_t bytes_wanted_ = 0;
};

// Reads an answer. Items point into the bytes.
class AnswerReader {
 public:
  explicit AnswerReader(Bytes bytes);
  // Whether the header is valid. Items are checked as they are taken.
  bool is_good() const { return is_good_; }
  Kind kind() const { return kind_; }
  const Answer& answer() const { return answer_; }
  Next next() const { return next_; }
  // False when there is none left, or none of this type.
  template <typename Item>
  [[nodiscard]] bool take(Item& item);
  // What has not been taken. A refusal for want of room is followed by a text that says why.
  Bytes rest() const { return rest_; }

 private:
  Bytes rest_;
  bool is_good_ = false;
  Kind kind_ = Kind::kNone;
  Answer answer_;
  Next next_;
};

}  // namespace ringroad::machine
