// The protocol between a program and its node's consensus: fixed headers before a request or an
// answer of the replicated state (consensus/machine/request.h, answer.h). They travel as messages
// of the types in local_service.h. The program is not trusted: the node checks lengths and values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <iterator>
#include <string_view>
#include <type_traits>

namespace ringroad::host {

inline constexpr std::uint8_t kRegistryVersion = 2;

enum class RegistryVerb : std::uint8_t {
  kAsk = 0,     // the rest is a request of the replicated state
  kStatus = 1,  // answered by a ConsensusReport
  kChange = 2,  // the rest is a MembershipRequest
  kLog = 3,     // the rest is a LogRequest; answered by a LogPage and its rows
  kNames = 4,   // answered by NameRows: of programs that this node has seen
  // The rest is a node's id in 2 bytes; answered by its EvidenceRow, or by nothing. Without an id,
  // the answer is the Byzantine cluster's founding record.
  kEvidence = 5,
  kRights = 6,  // answered by the line "all", or by lines such as "call PATTERN"
  kCount = 7,   // the rest is a Loss, and how many there were in 8 bytes
};

// What only a program can see, and its node counts in a metric.
enum class Loss : std::uint8_t { kMissedEvents, kFailedPublishes };
inline constexpr std::size_t kLosses = 2;

// Bits of a request's flags.
inline constexpr std::uint8_t kWaits = 1;   // for a change instead of an empty answer
inline constexpr std::uint8_t kGoesOn = 2;  // a drained node takes it, since it is no new work
// Only a program of the node's own user, or of root, may set these.
inline constexpr std::uint8_t kOfOperator = 4;  // it may use sessions that are left to operators
inline constexpr std::uint8_t kOfService = 8;   // it may use all that is left to services
inline constexpr std::uint8_t kOfRecord = 16;   // it may write the keys under kRecordKeys

// The keys of the cluster's record (control/core/lifecycle/record.h). Only control writes them.
inline constexpr std::string_view kRecordKeys = "ringroad/cluster/";

struct RegistryRequestHeader {
  std::uint64_t token;  // chosen by the program; returned in the reply
  std::uint8_t version;
  RegistryVerb verb;
  std::uint8_t consistency;  // a consensus::Consistency
  std::uint8_t flags;
  std::uint32_t patience_ms;
};
static_assert(sizeof(RegistryRequestHeader) == 16);

// How a request ended; with kDone the answer of the replicated state follows. A number never
// changes its meaning.
enum class RegistryOutcome : std::uint8_t {
  kDone = 0,           // answered; for kChange: the members are so; of others: begun
  kNoLeader = 1,       // not done: none was elected in time
  kNoQuorum = 2,       // not done: this node does not reach a majority
  kLogFull = 3,        // not done: the leader's log takes no more until it commits, or has room
  kTimedOut = 4,       // may have been done, or still be
  kNotMember = 5,      // not done: this node, or the leader it knows, is no member
  kStopped = 6,        // may have been done: consensus on this node has ended
  kTooLarge = 7,       // not done: no message between the nodes holds it
  kMalformed = 8,      // not done: the request is invalid
  kBusy = 9,           // not done: this node has no room for another request
  kTransferring = 10,  // not done: leadership is being handed over
  kDraining = 11,      // not done: this node is drained
  kNotVoter = 12,      // not done: the named node is no voter and cannot lead
  kOtherVersion = 13,  // not done: the reply's header has this node's version
  kOtherChange = 14,   // not done: another change of the members is under way
  kLosesQuorum = 15,   // not done: the voters that answer would be no majority any more
  // Of the Byzantine mode.
  kNeedsOthers = 16,  // not done yet: this node wishes for the change, and more voters have to
  kOtherMode = 17,    // not done: this mode of consensus has no such thing
  kUnknownKey = 18,   // not done: the named node has no key of its own, or an old founding
  // Of streams.
  // Not done: it may drop a needed copy of a stream. An answer follows, with the reason as text,
  // and `more` if waiting will help. So it may behind kLosesQuorum.
  kLosesStream = 19,
  kDenied = 20,  // not done: /rights restricts the user, who may not change the members
};
inline constexpr std::uint8_t kRegistryOutcomes = 21;
constexpr const char* name_of(RegistryOutcome outcome) {
  constexpr const char* kNames[] = {"answered",     "no leader",     "no quorum",    "log full",
                                    "timed out",    "not a member",  "stopped",      "too large",
                                    "malformed",    "busy",          "transferring", "draining",
                                    "not a voter",  "other version", "other change", "loses quorum",
                                    "needs others", "other mode",    "unknown key",  "loses stream",
                                    "denied"};
  static_assert(std::size(kNames) == kRegistryOutcomes);
  return kNames[static_cast<std::size_t>(outcome)];
}

struct RegistryReplyHeader {
  std::uint64_t token;
  std::uint8_t version;
  RegistryVerb verb;
  RegistryOutcome outcome;
  std::uint8_t zero;
  std::uint16_t leader;  // as this node knows; 0: none
  // Changes when the cluster is restored from a backup (machine::ClusterRecord). 0: not known.
  std::uint16_t restore_tag;
};
static_assert(sizeof(RegistryReplyHeader) == 16);

enum class MembershipVerb : std::uint8_t {
  kAdd,
  kAddLearner,
  kRemove,
  kTransfer,
  kDrain,    // the node that gets the request: see dist_registry.h
  kUndrain,  // likewise
};

struct MembershipRequest {
  MembershipVerb verb;
  std::uint8_t may_lose_quorum;  // kAdd to kRemove: see kLosesQuorum and kLosesStream
  std::uint16_t node;
};

struct LogRequest {
  std::uint64_t from;   // an index; 0: the first entry that is held
  std::uint32_t count;  // at most; a page may hold fewer
  std::uint32_t zero;
};
static_assert(sizeof(LogRequest) == 16);

// Entries in the node's memory, starting with `from` or the first one.
struct LogPage {
  std::uint64_t first, last;  // of all that are held
  std::uint64_t commit, applied, stable;
  std::uint32_t rows;  // LogRows that follow
  std::uint32_t zero;
};
static_assert(sizeof(LogPage) == 48);

enum class LogEntryKind : std::uint8_t {
  kEmpty = 0,    // a new leader's first
  kRequest = 1,  // of a program, or of the leader's clock
  kMembers = 2,  // a change of the members
};

struct LogRow {
  std::uint64_t index, term;
  std::uint32_t size_bytes;  // of the payload
  LogEntryKind kind;
  std::uint8_t zero;
  std::uint16_t node;  // where the request came from; 0: unknown
  char what[104];      // "put color, 4 bytes"; ends with a zero; keys are not escaped
};
static_assert(sizeof(LogRow) == 128);
inline constexpr std::uint32_t kLogRowsMax = 64;  // of a page

// A program's name, by the number that stands for it in leases and sessions (machine/holder.h).
struct NameRow {
  std::uint32_t number;
  char name[32];  // ends with a zero
};
static_assert(sizeof(NameRow) == 36);

struct ConsensusReport {
  std::uint64_t time_ns;
  std::uint16_t node, leader;
  std::uint8_t role;  // a raft::Role
  std::uint8_t wants_room;
  std::uint8_t is_joint;
  std::uint8_t zone_rule_degraded;
  std::uint8_t is_drained;
  std::uint8_t checks_streams;  // it may lack entries that it has to keep, and fetches those
  std::uint8_t level;           // the cluster's, as far as this node has applied it
  std::uint8_t reserved[5];
  std::uint64_t term, commit, applied, first, last, stable, snapshot;
  std::uint64_t voters, learners;  // bit n - 1: node n
  std::uint64_t elections_won, proposals, entries_applied, reads, snapshots_made,
      snapshots_installed, requests_waiting;
  std::uint64_t answers[8];  // by outcome
  std::uint64_t revision, log_position, keys, leases, sessions;
  struct Member {
    std::uint64_t match, next;
    std::uint8_t state;  // a raft::ProgressState; of a leader only
    std::uint8_t is_active;
    std::uint8_t reserved[6];
  } members[64];
  char stopped[512];  // why consensus stopped; "" while it runs
  // How full the replicated state is.
  struct Room {
    std::uint64_t used, most;
  };
  Room keys_room, bytes_room, leases_room, sessions_room;
  Room log_bytes_room;      // of the ordered log; the oldest entries go first
  Room history_bytes_room;  // likewise, of the events that watches can go back to
  // All zeros under Raft. Of `members`, `match` is the slot that one has applied, and `is_active`
  // says that it was heard of lately. `term` is the epoch.
  struct Byzantine {
    std::uint64_t is_on;
    std::uint64_t slot, finalized_slot, applied_slot;  // numbers within the epoch
    std::uint64_t liars_max, quorum;                   // counts of voters
    std::uint64_t accused;                             // members against which there is evidence
    std::uint64_t with_evidence;                       // those, and former members
    std::uint8_t cluster[32];                          // as signed texts name it
    struct Node {
      // Bytes 1 to 16 of its public key; of a node that is no member, the key that it offers.
      // Zeros: none.
      std::uint8_t key[16];
      std::uint8_t wishes_for_node;  // 0: it wishes for no change
      MembershipVerb wishes_to;      // kAdd, kAddLearner or kRemove
    } nodes[64];
    std::uint64_t abstains;  // 1: its disk may have lost a vote of this slot, so it casts none
    std::uint64_t with_outdated_founding;  // nodes that offer a key, and cannot be added
    std::uint32_t delay_ms[64];            // how long commands were overdue while that member led
  } byzantine;
};
static_assert(std::is_trivially_copyable_v<ConsensusReport>);
static_assert(sizeof(RegistryReplyHeader) + sizeof(ConsensusReport) <= 4096);  // the least message

// Two texts that one member has signed, and that contradict each other.
// consensus/byzantine/statement.h has their layout.
struct EvidenceRow {
  std::uint8_t key[65];  // a point of P-256, uncompressed
  struct Signed {
    std::uint8_t text[107];
    std::uint8_t signature[64];  // ECDSA over the text's SHA-256: r, then s
  } both[2];
};

}  // namespace ringroad::host
