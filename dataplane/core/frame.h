// The Ringroad frame: what follows the UDP header. All fields are little-endian.
//
//   offset  bytes  field
//   0       1      version (kFrameVersion)
//   1       1      kind (FrameKind)
//   2       1      lane, 0 to 15
//   3       1      key epoch: the low byte of the secret's id; 0: the frame is not encrypted
//   4       2      source node
//   6       2      destination node
//   8       4      destination session: chosen by the receiver; 0 only in a hello
//   12      2      record slots: 16 bytes each, directly after the header
//   14      1      padding bytes, after the payloads
//   15      1      flags: kFlagAckMayWait with kExtensionDelayedAcks, and kFlagClaimsRing with
//                  kExtensionCredit
//   16      8      packet number
//   24      4      frame bytes: header, records, payloads and trailer together
//   28      4      source session
//   32      16*n   records
//   ...            payloads of message, fragment and run records, in the records' order
//   ...            padding: zeros
//   last 4         CRC32C of everything before it; or, where a secret is named, the last 16 are a
//                  tag, everything behind the header is encrypted, and the header is authenticated
//
// Records (16-byte slots; the first byte is the kind, the second the priority where it has one):
//
//   message    kind prio flags:u16  type:u32  sequence:u32  length:u32
//   fragment   kind prio flags:u16  type:u32  sequence:u32  message length:u32
//              + one slot: offset:u32  length:u32  zero:u64
//              Its frame may have messages and a second fragment, all of one priority and with
//              consecutive sequences: the end of one message, whole ones, and the start of the
//              next.
//   outcome    kind prio outcome:u16  first sequence:u32  count:u32  zero:u32
//   ack        kind range count:u8 stalled:u8 ring share:u8  waited:u32  largest packet number:u64
//              + one slot for each two ranges: {gap:u32 length:u32} twice. The first range ends at
//              `largest` (gap 0); each next ends `gap` packets below the start of the one before.
//              Lengths count packets and are at least 1; in the last slot an unused pair is zero.
//              `stalled` has a bit for each priority whose receiver does not read and of which a
//              frame was left unacknowledged for want of room: send no more of it than probes.
//              `ring share` is 0 but with kExtensionCredit and kFeatureWaits: how many of the
//              peer's frames may wait in this end's card, as ring_share_code() writes it.
//              `waited` is 0 but for a peer whose hello offered kFeatureWaits: the nanoseconds that
//              packet `largest` may have spent at this end before the acknowledgement left.
//   window     kind prio zero:u16  message limit:u32  byte limit:u64 (both absolute: the sequence,
//              and the payload bytes since the session began, that must not be reached)
//   ping       kind zero*7  extensions:u64 (asks for an acknowledgement)
//   close      kind zero  reason:u16  zero*12
//              Reason 1: its sender has told the outcome of all that it delivered, priority 0
//              aside. So nothing else that was on its way there was delivered.
//   run        kind prio count:u16  type:u32  first sequence:u32  length:u32
//              Messages that differ in nothing but their sequences, which are consecutive, and
//              their payloads: `count` times `length` bytes. It ends no later than the frame's
//              1,024th message.
//   credit     kind prio ...  (four slots: see credit_record.h). Only with kExtensionCredit, and
//              for priorities 1 to 7. A link carries it for its sink, and does not repeat it.
//   hello      kind zero  protocol:u16  message bytes max:u32  message fragments max:u32
//              frame bytes max:u32 (only in a frame of kind hello, which has this one record).
//              `frame bytes max` is the longest frame that its sender takes, at least
//              kFrameBytesMaxLeast. In the session, both ends send frames of at most the smaller of
//              the two, and cut messages by it. A message of more fragments than the peer can
//              surely hold at once is not sent.
//
// A hello counts as no packet: the place of its packet number holds what its sender offers. The low
// 8 bits are a bit a feature (kFeatureRuns); those not known mean nothing. The others say how it
// encrypts (kHelloPlain). An end that offers nothing sends 0.
//
// Those 8 bits are used up. Further features are extensions, which an end offers in a ping of the
// session: a bit for each one that it can read. The offer goes with each window record until one is
// acknowledged, so an end has the offer before it may send a message. Unknown bits mean nothing.
// Messages and credit that overtake the offer are dropped like lost ones. Encryption protects the
// offer like any other record. A peer that does not offer kExtensionFullFrames is too old, and is
// refused.
//
// Each lane of a link has sessions, packet numbers, sequences and windows of its own, and its own
// hellos. The hellos of lane 0 say how many lanes each end has (lanes_feature()), and the link has
// the smaller number. Handshakes and messages of priority 0 are sent on lane 0 alone.
//
// A frame of kind handshake has no records. Its payload, at most kHandshakeBytesMax, passes between
// the control processes of two ends that encrypt, and is theirs to check. It names the session
// number that its receiver gave in a hello, and counts as no packet.
//
// A frame of kind beacon belongs to no link: source and destination are one node, since two
// machines may run as it. The header alone counts, and a control process' beacon fills the rest
// (control/core/beacon.h), without records and trailer. UDP's checksum covers it.
//
// A frame of kind echo tests one of two paths, and is sent only with kExtensionEchoes. It has one
// ping record, names both session numbers, and counts as no packet: the place of its packet number
// holds an Echo. A request is answered on the path that it came by. Like a hello it is never
// encrypted, and changes nothing in the session. Who sees the wire can only hide a silent path, or
// make one seem silent by dropping echoes.
//
// `flags` are 0 or one mark (core/message.h). A note (kMarkNote) is a message of at most
// kNoteBytesMax for the peer's credit ledger. It needs kExtensionCredit and a priority from 1 to 7.
// It has a message record of its own, and always ends as delivered.
//
// A cancelled message (kMarkCancelled) has length 0 and no payload. Its type field holds the
// payload bytes that its sender charged to the peer's credit, so that both ends count the same.
//
// Sequences are cut to 32 bits. The receiver widens them to the value nearest to the next one that
// it expects. Every frame but a bare acknowledgement (records ack, window and outcome-free) asks to
// be acknowledged. Nothing is read from a frame before its trailer was found right and its lengths
// were found to add up exactly.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "dataplane/base/ids.h"
#include "dataplane/base/limits.h"

namespace ringroad {

inline constexpr std::uint8_t kFrameVersion = 1;

enum class FrameKind : std::uint8_t {
  kHello = 1,
  kData = 2,
  kHandshake = 3,
  kBeacon = 4,
  kEcho = 5
};

enum class Echo : std::uint8_t { kRequest = 1, kReply = 2 };

enum class RecordKind : std::uint8_t {
  kMessage = 1,
  kFragment = 2,
  kOutcome = 3,
  kAck = 4,
  kWindow = 5,
  kPing = 6,
  kClose = 7,
  kHello = 8,
  kRun = 9,
  kCredit = 10,
};

inline constexpr std::uint64_t kFeatureRuns = 1;   // reads records of kind run, as all peers do
inline constexpr std::uint64_t kFeatureWaits = 2;  // reads how long a packet may have waited
// Feature 8 must stay unused: release 0.5.0 returns messages to a peer that offers it.
inline constexpr std::uint64_t kFeatures = kFeatureRuns | kFeatureWaits;  // of every link
inline constexpr unsigned kFeatureBits = 8;
// The upper four of them count the lanes beside the first.
constexpr std::uint64_t lanes_feature(std::uint32_t lanes) { return std::uint64_t{lanes - 1} << 4; }
constexpr std::uint32_t lanes_of(std::uint64_t features) { return (features >> 4 & 0xf) + 1; }
static_assert(lanes_of(lanes_feature(kLanesMax)) == kLanesMax);
// Above the features, what a hello's sender has to encrypt with: the id of its latest secret, or:
inline constexpr std::uint64_t kHelloPlain = 0;     // it does not encrypt
inline constexpr std::uint64_t kHelloNoSecret = 1;  // it has none yet

inline constexpr std::uint64_t kExtensionFullFrames = 1;   // fragments beside messages, and padding
inline constexpr std::uint64_t kExtensionDelayedAcks = 2;  // kFlagAckMayWait
inline constexpr std::uint64_t kExtensionCredit = 8;       // credit records, notes and ring shares
inline constexpr std::uint64_t kExtensions =
    kExtensionFullFrames | kExtensionDelayedAcks | kExtensionCredit;
// Frames of kind echo. Only an end that has two ports, and two endpoints of its peer, offers it.
inline constexpr std::uint64_t kExtensionEchoes = 4;

// More frames follow soon, and the sender's window does not need an acknowledgement yet.
inline constexpr std::uint8_t kFlagAckMayWait = 1;
// The sender has use for more than its even share of the receiver's ring (ring_shares.h).
inline constexpr std::uint8_t kFlagClaimsRing = 2;

inline constexpr std::uint16_t kCloseTellsAll = 1;  // a reason

struct FrameHeader {
  std::uint8_t version;
  std::uint8_t kind;
  std::uint8_t lane;
  std::uint8_t key_epoch;
  std::uint16_t source_node;
  std::uint16_t destination_node;
  std::uint32_t destination_session;
  std::uint16_t record_slots;
  std::uint8_t padding_bytes;
  std::uint8_t flags;
  std::uint64_t packet_number;
  std::uint32_t frame_bytes;
  std::uint32_t source_session;
};
static_assert(sizeof(FrameHeader) == 32);
static_assert(offsetof(FrameHeader, packet_number) == 16);

inline constexpr std::size_t kFrameHeaderBytes = sizeof(FrameHeader);
inline constexpr std::size_t kRecordSlotBytes = 16;
inline constexpr std::size_t kChecksumBytes = 4;  // the trailer of a frame that is not encrypted
inline constexpr std::size_t kHandshakeBytesMax = 448;
inline constexpr std::size_t kFrameBytesMin = kFrameHeaderBytes + kRecordSlotBytes + kChecksumBytes;

inline constexpr std::uint32_t kFrameFragmentsMax = 2;
inline constexpr std::uint32_t kNoteBytesMax = 32;

// Every node takes frames of this size. The largest acknowledgement fits, with room for more
// records.
inline constexpr std::uint32_t kFrameBytesMaxLeast = 512;

// Why a frame was refused; each has a counter.
enum class FrameError : std::uint8_t {
  kNone,
  kTruncated,  // shorter than a header, or than it says
  kVersion,
  kKind,
  kChecksum,
  kLengths,      // records and payloads do not add up to the frame
  kRecord,       // an unknown or malformed record
  kDestination,  // not for this node
  kSource,       // from no configured peer
  kSession,      // of a session that is over, or never was
  kDuplicate,    // packet number seen before, or too old to tell
  kCount,
};
const char* frame_error_name(FrameError error);

}  // namespace ringroad
