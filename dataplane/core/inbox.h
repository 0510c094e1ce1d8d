// The space that a program has for messages, as flow control sees it (dataplane/flow/credit.h).
#pragma once

#include <cstdint>
#include <optional>

#include "dataplane/base/ids.h"
#include "dataplane/base/limits.h"

namespace ringroad {

// Messages, and the bytes of their blocks (block_bytes_of()).
struct Amount {
  std::uint32_t messages = 0, bytes = 0;

  constexpr Amount& operator+=(Amount other) { return *this = *this + other; }
  constexpr Amount& operator-=(Amount other) { return *this = *this - other; }
  constexpr Amount operator+(Amount other) const {
    return {messages + other.messages, bytes + other.bytes};
  }
  constexpr Amount operator-(Amount other) const {
    return {messages - other.messages, bytes - other.bytes};
  }
  bool operator==(const Amount&) const = default;
};

// What each peer may send without asking, in blocks of at most kSmallBlockBytes. An inbox keeps
// that much for all of them, besides the space that it shows.
inline constexpr Amount kStarterCredit{16, 8 * 1024};
inline constexpr Amount kStarterSpace{kStarterCredit.messages * kNodesMax,
                                      kStarterCredit.bytes * kNodesMax};
inline constexpr std::uint32_t kSmallBlockBytes = 4'096;

struct Space {
  Amount used;  // by messages that the program has not released
  // Messages that are sure to fit, in any order. Negative while starter credit takes some of it.
  std::int64_t free_messages = 0, free_bytes = 0;
  std::uint32_t bytes_max = 0;  // of an empty inbox
  std::uint32_t released = 0;   // messages so far; wraps
};

// Only the io lcore that delivers into it calls it.
class Inbox {
 public:
  // For messages whose blocks have up to `block_bytes`, which is at least kSmallBlockBytes. If the
  // result has fewer than `bytes_wanted`, it is exact. Empty: the program takes nothing any more.
  virtual std::optional<Space> space(std::uint32_t block_bytes, std::uint64_t bytes_wanted) = 0;
  // Whether the program has received all messages, even if it still holds them.
  virtual bool has_read_all() const = 0;
  // Space is wanted: until the next delivery, a release should wake the lcore. `is_blocking`:
  // messages are waiting for it, which counts against the program's health.
  virtual void await_space(bool is_blocking) = 0;
  // A message of a live type has skipped the program.
  virtual void on_missed() = 0;

 protected:
  ~Inbox() = default;
};

// The messages of one program and flow that wait because a receiver has no space.
struct Backlog {
  NodeId node;
  Priority priority;
  bool is_stopped = false;  // that receiver has stopped releasing messages
  MessageType type;
  std::uint16_t owner = 0;  // the program
  Amount amount;            // 0: the backlog is over

  bool is_of_flow(const Backlog& other) const {
    return owner == other.owner && node == other.node && priority == other.priority &&
           type == other.type;
  }
};

}  // namespace ringroad
