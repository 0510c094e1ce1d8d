// The messages over the node's Unix socket (SOCK_SEQPACKET, so each arrives whole). Each is a fixed
// struct that begins with a Header. Descriptors travel by SCM_RIGHTS.
//
//   application              dataplane
//   Hello               ->
//                       <-   Offer + memfd, its bell to ring, its bell to hear
//   Mapped              ->                           (only now is the arena sealed and live)
//                       <-   Answer                 (refused: then a Reason, and the end)
//   Bind, Unbind, Open, Count -> (one at a time)
//                       <-   Answer, Opened + segment and bell, or Counted
//                       <-   Incoming + segment, bell (unasked: another application opened)
//   Close               ->                           (of a local channel; not answered)
//
// Either side may close the connection, which ends the attachment. The dataplane closes it if a
// program sends anything else, or answers too late.
#pragma once

#include <cstddef>
#include <cstdint>
#include <type_traits>

#include "dataplane/base/limits.h"
#include "dataplane/host/layout.h"

namespace ringroad::host {

// Of all that a library and its node exchange: these messages, the shared memory, the tables of the
// control process, and the requests to consensus. Hello, Answer and Reason must keep their kinds
// and layouts, so that two different versions can still tell each other so.
inline constexpr std::uint32_t kChannelVersion = 7;
inline constexpr const char* kLibraryIsOlder =
    "this program has loaded a libringroad that is older than its node; fix: restart the program, "
    "so that it loads the node's library. If it brings its own, update that. No rebuild is needed";
inline constexpr const char* kNodeIsOlder =
    "the running node is older than the libringroad that this program has loaded; fix: restart the "
    "node, so that it runs the new release. If that is not installed there, upgrade it";

inline constexpr std::size_t kApplicationNameMax = 32;  // with its final 0
inline constexpr std::size_t kSocketMessageMax = 1'024;
inline constexpr std::size_t kLocalChannelsMax = 16;  // an application

enum class Kind : std::uint32_t {
  kHello = 1,
  kOffer,
  kMapped,
  kAnswer,
  kBind,
  kUnbind,
  kOpen,
  kOpened,
  kIncoming,
  kClose,
  kCount,
  kCounted,
  kControlHello,  // of the control process: control_protocol.h
  kControlOffer,
  kReason,
  kSetRights,
};

struct Header {
  Kind kind;
  std::uint32_t bytes;  // of the whole message
};

inline constexpr std::uint32_t kHelloAcceptsLocal = 1;  // others on this node may open channels
inline constexpr std::uint32_t kHelloByReference = 2;   // and share memory with us, in our group
inline constexpr std::uint32_t kHelloIsTool = 4;        // an operator's: takes no program's place
inline constexpr std::uint32_t kHelloFlagsKnown =
    kHelloAcceptsLocal | kHelloByReference | kHelloIsTool;

struct Hello {
  static constexpr Kind kKind = Kind::kHello;
  Header header;
  std::uint32_t version;  // kChannelVersion
  std::uint32_t zero;
  std::uint32_t flags;
  char name[kApplicationNameMax];
};

struct Offer {
  static constexpr Kind kKind = Kind::kOffer;
  Header header;
  std::uint16_t node_id;
  std::uint16_t application_id;
  std::uint32_t bind_address;  // host order
  std::uint16_t bind_port;
  std::uint16_t peer_count;
  std::uint32_t message_bytes_max;
  std::uint32_t quota_percent;
  std::uint32_t never_sleeps;  // no need to look at dataplane_asleep
  std::uint16_t peers[kNodesMax];
  ChannelGeometry geometry;
};

struct Mapped {
  static constexpr Kind kKind = Kind::kMapped;
  static constexpr std::uint32_t kAnyHome = ~std::uint32_t{0};
  Header header;
  std::uint32_t home;  // the io lcore that it asks for
};

enum class Reply : std::uint32_t {
  kDone = 0,
  kVersion,        // library and dataplane have different versions of the channel
  kTooMany,        // applications, bindings or channels
  kNoMemory,       // for the arenas, or no open files
  kTaken,          // somebody else is bound to that type
  kNoSuchProgram,  // nobody of that name accepts local channels
  kNameTaken,
  kUnwilling,  // the other side does not answer
};

struct Answer {
  static constexpr Kind kKind = Kind::kAnswer;
  Header header;
  Reply reply;
};

// What a refusal is about, for people. Follows each Answer that refuses a Hello, Mapped or Bind.
struct Reason {
  static constexpr Kind kKind = Kind::kReason;
  static constexpr std::size_t kBytes = 480;  // with its final 0
  Header header;
  char text[kBytes];
};

struct Bind {
  static constexpr Kind kKind = Kind::kBind;
  Header header;
  std::uint32_t type;
  std::uint32_t mode;  // a BindMode
};

struct Unbind {
  static constexpr Kind kKind = Kind::kUnbind;
  Header header;
  std::uint32_t type;
  std::uint32_t mode;
};

struct Open {
  static constexpr Kind kKind = Kind::kOpen;
  Header header;
  char name[kApplicationNameMax];
};

struct Opened {
  static constexpr Kind kKind = Kind::kOpened;
  Header header;
  std::uint32_t channel;  // names it in Close
  std::uint32_t by_reference;
  std::uint32_t arena_bytes;  // each direction; pair_layout.h has the rest
};

struct Incoming {
  static constexpr Kind kKind = Kind::kIncoming;
  Header header;
  std::uint32_t channel;  // names it in Close
  std::uint32_t by_reference;
  std::uint32_t arena_bytes;
  char from[kApplicationNameMax];
};

struct Close {
  static constexpr Kind kKind = Kind::kClose;
  Header header;
  std::uint32_t channel;
};

// Instead of a Hello, by the node's own user or root. A file with the rules comes along
// (permits.h). They hold once the Answer has come.
struct SetRights {
  static constexpr Kind kKind = Kind::kSetRights;
  Header header;
  std::uint32_t bytes;
};

struct Count {
  static constexpr Kind kKind = Kind::kCount;
  Header header;
};

// The dataplane's counters of this application since it attached.
struct ChannelCounts {
  std::uint64_t messages_taken;     // from the transmit ring
  std::uint64_t bytes_taken;        //
  std::uint64_t messages_refused;   // completed as kRefused + reason
  std::uint64_t messages_waited;    // the node's queue was full: kept until there was room
  std::uint64_t messages_received;  // put into the receive ring
  std::uint64_t bytes_received;     //
  std::uint64_t receive_busy;       // deliveries put off: slots or arena full
  std::uint64_t outcomes[5];        // by Outcome
  std::uint64_t violations;         // descriptors and indices no library writes
  std::uint64_t bells;              // wake-ups sent
};

struct Counted {
  static constexpr Kind kKind = Kind::kCounted;
  Header header;
  ChannelCounts counts;
};

static_assert(sizeof(Offer) <= kSocketMessageMax);

template <typename Message>
constexpr Message make_message() {
  static_assert(std::is_trivially_copyable_v<Message>);
  Message message{};
  message.header = {Message::kKind, sizeof(Message)};
  return message;
}

}  // namespace ringroad::host
