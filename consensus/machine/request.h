// Requests to the replicated state, as bytes. Commands travel through the log and change the state.
// Queries go to one node and change nothing. Their sender is not trusted: decoding checks the whole
// request before anything uses it.
//
// Every request, little-endian:
//
//    0  version, 1: the level whose rules it follows
//    1  kind, 1
//    2  flags, 2
//    4  follows, 4: not 0: it is applied only if the session's request so many numbers earlier was
//       applied in full (sessions.h). The version is then 8
//    8  session, 8: 0 is none, then the next two are 0 as well. Queries have none.
//   16  number, 8: of the session's request, from 1 on
//   24  answered, 8: the client has the answers of all up to this one, which is below `number`
//   32  what the kind needs, and nothing behind it:
//
//   put               lease 8, key size 2, zero 2, value size 4, key, value
//   delete            key size 2, end size 2, limit 4, key, end
//   compare and swap  revision 8, lease 8, key size 2, zero 2, expected size 4, value size 4,
//                     zero 4, key, expected, value
//   grant lease       time to live 8 (ns)
//   keep lease        lease 8
//   revoke lease      lease 8
//   open session      time to live 8 (ns)
//   keep session      nothing
//   close session     nothing
//   append            payload size 4, zero 4, payload
//   advance clock     term 8, time 8 (ns)
//   raise level       level 4, zero 4
//   get               key size 2, zero 6, key
//   range             key size 2, end size 2, limit 4, key, end; with kAtRevision: revision 8 first
//   watch             revision 8, skip 4, zero 4, key size 2, end size 2, limit 4, key, end
//   read log          position 8, limit 4, zero 4
//   lease left        lease 8
//   read all          reading 8, key size 2, zero 6, key
//   list leases,      after 8, limit 4, zero 4
//   list sessions
//
// Level 2 adds streams (streams.h; stream_items.h has the parts of values). Its requests share one
// layout: position 8, after 8, lease 8, time 8, revision 8, limit 4, key size 2, end size 2, value
// size 4, zero 4, key, end, value. `key` names the stream, and `after` is its id.
//
//   declare           value: a keep. With kIfAbsent an existing stream keeps its own
//   remove stream     with `end`: only that follower
//   publish           value: entries. With `revision` only if the first gets that position. With
//                     `after`, which names a row of requests, only if that row has appended
//                     `position` entries so far. With `end` one entry, which takes over those
//                     pieces
//   take              up to `limit` jobs, for the holder of `lease`
//   settle            after, lease, value: settlements. With `end` one, as for publish
//   seek              after, end: the follower, position. With kIfAbsent it enters a follower
//   put while         as put, if the key `end` was created at `revision`
//   read stream       position, limit. It reads from the beginning if `after` is another stream's.
//                     With `time`, in ns since 1970, it only tells the first position since then.
//                     With `revision` it reads the pieces of the entry at that position
//   await jobs        whether take would get any
//   list streams      those of [key, end), limit
//
// Level 3 adds finer retention (retention.h), and these requests in the same layout:
//
//   configure         value: a keep, of which only the settings in the mask `limit` count
//   record loss       after. No member has the entries from `position` to `revision`
//   accept losses     the operator knows of the stream's losses so far
//   list losses       the streams from `key` on that have losses which nobody has accepted
//   back up           page `position` of the backup `after` (consensus/stream/backup_source.h)
//
// Level 4 adds scheduled jobs, idempotency keys and deleted entries (stream_tables.h; job_items.h
// has the parts of values and answers). Where it says "the job", `revision` is that job's id.
//
//   post              as publish, with posts as the value. It stops before a repeated key
//   claim             after. As take, under the ticket `revision`. The first `position` jobs start
//   report            as settle, with all verdicts
//   cancel            after, value: one settlement of the job. Without an id its position decides
//   purge             after. Drops a topic's entries before `position`
//   await work        whether a claim with `lease` would get any
//   read job          the job's entry
//   list jobs         after. The state of the job, or of those at the positions in the value
//
// Level 4 also has subjects and consumer groups. index_items.h lists those requests.
//
// Level 5 adds the cluster's record (cluster_record.h), and these commands in the layout of level
// 2:
//
//   name history      after: the id. `time`, in ns since 1970, is the leader's
//   describe member   limit: the node; after: its zone
//   take digest       changes nothing. Each member hashes its state as it is after this entry
//
// Level 6 bounds memory (shares.h) and work (work.h, tasks.h). It adds, in the same layout:
//
//   limit state         limit: the node; after: the bytes of state that it can hold, or 0
//   shorten key window  the stream's idempotency keys last for `time` at most
//
// Level 7 adds queues' settings and kept results (job_items.h), the verdicts from kPostponed on,
// and time that passes while nodes are down. In the same layout:
//
//   set queue      value: queue rules, of which only those in the mask `limit` count
//   delete letter  after. Deletes the dead letter at `position`
//   bury           after, value: a burial. The leader moves a spent job to the dead letters
//   list queues    the rules, delayed jobs and deleted entries of those in [key, end), limit
//   await ends     value: ids of jobs. Tells those that the queue no longer has
//   read stream    of kept results, with `revision`: `lease` is that job's id
//   report clock   limit: the member; after: the term; `time`: its wall clock, in ns since 1970.
//                  `revision` and `position`: see ClockReport (downtime.h)
//   hold leases    limit: a node; after: its run. It is away for `time` at most (absences.h).
//                  Without `time`, it is back. A member takes it only from that node itself
//
// Level 8 adds subscriptions (subscriptions.h), reports of gaps, and storing by subject (routes.h):
//
//   seek           with kOfRange: the follower subscribes to the pattern `key`
//   remove stream  with `end`, `key` may be such a pattern
//   acknowledge    with a lease and a time of a second or more: the group has a subscriber while
//                  the lease lasts, if the answer's value is 1. A shorter time ends that
//   deliver        position: the missed entries that the reader reports with the first offer
//   index          the stream's subjects follow the declaration in the value. With kShared, an
//                  existing stream gets its index as before level 8, without a creator
//   erase          with kFromFiles: each member also rewrites the files that have the entries
//   list streams   with kOfAgents: without those that have only the subjects of a declaration
//   keep leases    value: renewals (renewal_item.h). A member renews the leases of its agents
//   await streams  those that the log's entries from `position` on have changed: the stream `key`,
//                  or without one, all. With kOfRange: those that match the pattern `key`, and
//                  were made, appended to or removed
//
// It also ends each job by one command (streams_results.cc), and has the verdicts from kAhead on:
//
//   claim          value: a position item. The last so many of the starting jobs start ahead
//   report         kNoRoom: it has a result that cannot be stored, and has changed nothing
//   bury job       after, value: a burial. With `lease`, of a job that this worker holds; else of
//                  one that no worker holds. `end` names the letter's staged pieces. kStale: it has
//                  ended, or is another worker's. Repeat it unless has_buried() (job_items.h)
//   await revocation  after, lease. Whether that worker has lost a job, or the queue's timeout has
//                  changed, after the log's index `position`
//
// And it adds batches, in the same layout (batch_items.h). A batch stops before a refused write:
//
//   put batch      value: puts
//   append batch   value: proposals
//
// And replicated services (service_items.h). `key` is the service's stream, and `lease` a
// replica's:
//
//   submit          value: one entry for the service's log
//   report replica  after, lease, value: a report. Without `after` it makes the service if need be
//   begin snapshot  after, lease. Makes the staged stream `end`, in place of an earlier one
//   store snapshot  after, lease, end, value: a snapshot. kStale: its events are not published yet
//   publish output  after, value: outputs. The service has had `position` events before them.
//                   kNotFound with `more`: it is a topic that does not exist
//   list services   those of [key, end)
//
// `delete` and `watch` mean one key, or with kRange all of [key, end), where an empty end is the
// end of everything; `range` always does. A limit of 0 is the most there is.
//
// `read all` without a reading begins one: all keys as they are at that moment, whatever changes
// afterwards. The answer has its first page, and its number for the next ones. The key is then the
// last one that the client has. With kNextPage there is none, and the page follows that of the
// latest answer: so a client asks for several at once.
//
// A `range` that has more keeps its revision readable on that node (key_versions.h). Further pages
// name it, with kAtRevision.
//
// The lists begin with the first id behind `after`.
//
// A request has one encoding: fields that its kind does not use are zero, and decode() accepts only
// what encode() writes. So two nodes never differ over the same bytes.
#pragma once

#include <string>

#include "consensus/machine/bounds.h"
#include "consensus/machine/ids.h"
#include "consensus/machine/rules.h"
#include "consensus/machine/status.h"

namespace ringroad::machine {

enum class Kind : std::uint8_t {
  kNone = 0,
  kPut = 1,
  kDelete = 2,
  kCompareAndSwap = 3,
  kGrantLease = 4,
  kKeepLease = 5,
  kRevokeLease = 6,
  kOpenSession = 7,
  kKeepSession = 8,
  kCloseSession = 9,
  kAppend = 10,
  kDeclare = 11,
  kRemoveStream = 12,
  kPublish = 13,
  kTake = 14,
  kSettle = 15,
  kSeek = 16,
  kPutWhile = 17,
  kConfigure = 18,
  kAcceptLosses = 19,
  kPost = 20,
  kClaim = 21,
  kReport = 22,
  kCancel = 23,
  kPurge = 24,
  kIndex = 25,
  kBackfill = 26,
  kErase = 27,
  kDeclareGroup = 28,
  kDeliver = 29,
  kAcknowledge = 30,
  kJumpRevision = 31,  // level 5: past a backup's `revision`, at `time`. `limit` 1: only if behind
  kAdvanceClock = 32,
  kRaiseLevel = 33,
  kRecordLoss = 34,
  kNameHistory = 35,
  kDescribeMember = 36,
  kTakeDigest = 37,
  kLimitState = 38,
  kBury = 39,
  kReportClock = 40,
  kShortenKeyWindow = 48,  // from here on, clients' commands again
  kSetQueue = 49,
  kDeleteLetter = 50,
  kHoldLeases = 51,
  kBuryJob = 52,
  kKeepLeases = 53,
  kPutBatch = 54,
  kAppendBatch = 55,
  kSubmit = 56,
  kReportReplica = 57,
  kBeginSnapshot = 58,
  kStoreSnapshot = 59,
  kPublishOutput = 60,
  kGet = 64,
  kRange = 65,
  kWatch = 66,
  kReadLog = 67,
  kLeaseLeft = 68,
  kReadAll = 69,
  kListLeases = 70,
  kListSessions = 71,
  kReadStream = 72,
  kAwaitJobs = 73,
  kListStreams = 74,
  kListLosses = 75,
  kBackUp = 76,
  kAwaitWork = 77,
  kReadJob = 78,
  kListJobs = 79,
  kDescribeIndex = 80,
  kFindEntry = 81,
  kListSubjects = 82,
  kDescribeGroup = 83,
  kListOffers = 84,
  kListQueues = 85,
  kAwaitEnds = 86,
  kAwaitRevocation = 87,
  kAwaitStreams = 88,
  kListServices = 89,
};
constexpr bool is_batch(Kind kind) { return kind == Kind::kPutBatch || kind == Kind::kAppendBatch; }
constexpr bool is_of_service(Kind kind) {
  return (kind >= Kind::kSubmit && kind <= Kind::kPublishOutput) || kind == Kind::kListServices;
}
constexpr bool appends_to_log(Kind kind) {
  return kind == Kind::kAppend || kind == Kind::kAppendBatch;
}
// The writes that a client can pipeline in order.
constexpr bool may_follow(Kind kind) {
  return is_batch(kind) || kind == Kind::kPut || kind == Kind::kAppend;
}
constexpr Level level_of(Kind kind) {
  if (kind == Kind::kBuryJob || kind == Kind::kKeepLeases || kind == Kind::kAwaitStreams ||
      is_batch(kind) || is_of_service(kind)) {
    return kLevelKnown;
  }
  if (kind == Kind::kLimitState || kind == Kind::kShortenKeyWindow) return kLevelBounds;
  if ((kind >= Kind::kBury && kind < Kind::kGet) || kind >= Kind::kListQueues) return kLevelResults;
  if (kind == Kind::kJumpRevision) return kLevelHistory;
  if (kind >= Kind::kNameHistory && kind < Kind::kGet) return kLevelHistory;
  if ((kind >= Kind::kPost && kind < Kind::kAdvanceClock) || kind >= Kind::kAwaitWork) {
    return kLevelJobs;
  }
  if (kind == Kind::kConfigure || kind == Kind::kAcceptLosses || kind == Kind::kRecordLoss ||
      kind >= Kind::kListLosses) {
    return kLevelLosses;
  }
  const bool is_later =
      (kind >= Kind::kDeclare && kind <= Kind::kPutWhile) || kind >= Kind::kReadStream;
  return is_later ? kLevelStreams : kLevelFirst;
}
constexpr bool is_query(Kind kind) { return kind >= Kind::kGet; }
constexpr bool adds_entries(Kind kind) { return kind == Kind::kPublish || kind == Kind::kPost; }
// Proposed by the leader and the operator, never on a client's behalf: the node that takes requests
// from clients lets none of these in.
constexpr bool is_internal(Kind kind) {
  return (kind >= Kind::kAdvanceClock && kind < Kind::kShortenKeyWindow) ||
         kind == Kind::kKeepLeases;
}

// Exactly one of the first three in a compare and swap.
enum Flag : std::uint16_t {
  kIfRevision = 1,    // the key's last change was at `revision`
  kIfValue = 2,       // its value is `expected`
  kIfAbsent = 4,      // it is not there
  kThenDelete = 8,    // in place of the new value; not with kIfAbsent
  kOfRange = 16,      // delete, watch: all of [key, end); seek, await streams: a pattern
  kKeysOnly = 32,     // range: without values
  kNextPage = 64,     // read all
  kBackwards = 128,   // find entry
  kAtRevision = 256,  // range: as the keys were at `revision`
  kFromFiles = 512,   // erase
  kOfAgents = 1024,   // list streams
  kShared = 2048,     // index
};

struct Request {
  Level version = kLevelFirst;  // is written as the kind's level at least
  Kind kind = Kind::kNone;
  std::uint16_t flags = 0;
  std::uint32_t follows = 0;
  ClientId session;
  RequestNumber number;
  RequestNumber answered;

  Bytes key;
  Bytes end;
  Bytes value;  // or an application's payload
  Bytes expected;
  Revision revision;
  LeaseId lease;
  ReadingId reading;
  LogPosition position;
  std::uint64_t after = 0;  // lists: the last id that is known already
  std::uint32_t limit = 0;
  std::uint32_t skip = 0;  // watch: events of `revision` that are known already
  Nanos time;              // to live, or the leader's clock
  Term term;
  Level level;

  bool has(Flag flag) const { return (flags & flag) != 0; }
};

// Whether only a cluster with State::has_batches() takes it.
constexpr bool needs_batches(const Request& request) {
  return is_batch(request.kind) || request.follows != 0;
}

// Of a single write. See for_each_write() in batch_items.h.
constexpr bool writes_value(const Request& request) {
  return request.kind == Kind::kPut || request.kind == Kind::kPutWhile ||
         (request.kind == Kind::kCompareAndSwap && !request.has(kThenDelete));
}

// What a drained node refuses. It goes on to answer questions, to keep leases, and to delete.
constexpr bool begins_work(const Request& request) {
  return may_follow(request.kind) || request.kind == Kind::kGrantLease ||
         adds_entries(request.kind) || request.kind == Kind::kClaim ||
         request.kind == Kind::kTake || request.kind == Kind::kPutWhile ||
         request.kind == Kind::kDeliver || request.kind == Kind::kSubmit ||
         (request.kind == Kind::kCompareAndSwap && !request.has(kThenDelete));
}

std::size_t encoded_bytes(const Request& request);
// Writes encoded_bytes() bytes. Invariant: the request keeps to the table and the bounds above.
std::size_t encode(const Request& request, std::span<std::byte> to);

// kOk, kUnsupported (a version above `level`, or a kind that is not known), kTooLarge or
// kBadRequest. Byte strings point into `bytes`. A refused request may still have its kind set.
[[nodiscard]] Status decode(Bytes bytes, Level level, Request& request);

// The first key after `key`, where a range continues.
std::string successor(Bytes key);

}  // namespace ringroad::machine
