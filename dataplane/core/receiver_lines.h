// What a program of this node has sent to receivers that have no room: messages that came back, and
// all that the program sends to the same receivers after them. They wait here, in a line for each
// receiver and priority, and so stand in nobody's way. The other end is receiver_gates.h.
//
// While there is no room, the first of a line is tried again after 1 to 16 ms, a long one after up
// to 128 ms. When it is delivered, more follow, at first one at a time and then ever more together.
//
// Order: all messages of the program have a number. A line is sorted by it, and its first message
// leaves only when none with a lower number is under way outside the lines: that one may be for the
// same receiver, whose other types nobody knows here. Those that leave outside later can't overtake
// it: the receiver's gate closes for them.
//
// Messages are named by an index below the number given at construction; the caller owns them. A
// line that was empty for kForgotten ends. Pure; nothing is allocated after construction.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "dataplane/base/ids.h"
#include "dataplane/base/limits.h"
#include "dataplane/core/message.h"

namespace ringroad {

class ReceiverLines {
 public:
  static constexpr std::uint16_t kNone = 0xffff;
  static constexpr std::size_t kLinesMax = 256, kTypesMax = 1'024;
  static constexpr Nanos kRetryLeast = milliseconds(1), kRetryMost = milliseconds(16);
  static constexpr Nanos kForgotten = seconds(1);
  // A line is full, and the program shall send it no more for now, when it has this share of what
  // the other lines leave of the program's messages, or of its bytes. So many full lines together
  // still leave room for the receivers that read.
  static constexpr std::uint32_t kShareOfMessages = 16, kShareOfBytes = 8;

  struct Receiver {
    NodeId node;
    Priority priority;
    std::uint16_t program = 0;  // its index over there
  };
  struct Message {
    std::uint16_t index = 0;
    std::uint32_t number = 0;  // consecutive; wraps
    MessageType type;
    std::uint32_t length = 0;
  };
  // How lines reach the node. Its methods may call on_returned() and on_ended().
  class Carrier {
   public:
    // With kMarkInLine, and the first of a line with kMarkBeginsLine, too.
    virtual SendResult send_in_line(std::uint16_t index, std::uint8_t marks) = 0;
    // The lowest number among the messages to that node and priority that are under way outside the
    // lines and not newer than `newest`. False: there is none.
    virtual bool find_oldest(NodeId node, Priority priority, std::uint32_t newest,
                             std::uint32_t& number) = 0;
    // The message was refused for good, and is the caller's again.
    virtual void on_refused(std::uint16_t index, SendResult why) = 0;

   protected:
    ~Carrier() = default;
  };

  // What the program can have under way.
  ReceiverLines(std::uint32_t messages_max, std::uint32_t bytes_max);

  bool empty() const { return used_.empty(); }
  // False: find() has no line for that type. Cheap enough for each message.
  bool may_have(MessageType type) const { return (type_bits_ & bit_of(type)) != 0; }
  // The line that a message of that type has to join; kNone: it goes its own way.
  std::uint16_t find(NodeId node, Priority priority, MessageType type) const;
  std::uint16_t find(const Receiver& receiver) const;
  // Behind all that are in that line.
  void join(std::uint16_t line, const Message& message);
  // A message has come back, which had left by a line or not. Makes a line if there is none. False:
  // there is no room for another.
  [[nodiscard]] bool on_returned(const Receiver& receiver, const Message& message, bool was_in_line,
                                 Nanos now);
  // A message that had left its line has another outcome.
  void on_ended(std::uint16_t index, bool is_delivered, Nanos now);

  // Sends what may leave. `newest`: the number of the program's latest message. Returns how many
  // left.
  std::uint32_t poll(Nanos now, std::uint32_t newest, Carrier& carrier);
  Nanos next_deadline() const;

  struct Waiting {
    std::uint32_t messages = 0, bytes = 0;
  };
  // Messages that wait in lines to that node; for node 0, in all lines.
  const Waiting& waiting(NodeId node) const { return waiting_[node.value]; }
  // Whether anything of the above, or of the following, changed since the last call.
  bool has_changed() { return std::exchange(has_changed_, false); }
  // Calls visit(node, type) for the types whose receiver shall get no more for now.
  template <typename Visit>
  void for_each_full(Visit visit) const {
    for (const Type& type : types_) {
      const Line& line = lines_[type.line];
      if (line.is_full) visit(line.receiver.node, type.type);
    }
  }

 private:
  struct Line {
    Receiver receiver;
    std::uint16_t first = kNone, last = kNone;
    Waiting waiting;
    std::uint32_t under_way = 0;
    std::uint32_t window = 1;  // how many may be
    bool is_begun = false;     // the gate is open
    bool is_full = false;
    // Messages from `limit` on wait for those outside the lines that are not newer than `newest`.
    bool has_limit = false;
    std::uint32_t limit = 0, newest = 0;
    bool has_looked = false;  // for those messages, before the line began
    bool is_blocked = false;  // the node's queue, or a receiver on this node, had no room
    Nanos retry_time{}, delay = kRetryLeast;
    Nanos used{};
  };
  struct Type {
    MessageType type;
    std::uint16_t line = 0;
  };
  struct Node {  // of a list
    std::uint32_t number, length;
    std::uint16_t next, line;
  };
  static constexpr std::uint32_t kWindowMost = 256;
  static constexpr Nanos kLookAgain = microseconds(100);

  static std::uint64_t bit_of(MessageType type) { return std::uint64_t{1} << (type.value % 64); }
  static bool is_before(std::uint32_t a, std::uint32_t b) {
    return static_cast<std::int32_t>(a - b) < 0;
  }
  void note_type(std::uint16_t line, MessageType type);
  void insert(std::uint16_t line, const Message& message);
  void count(Line& line, std::uint32_t messages, std::uint32_t bytes, bool is_more);
  std::uint32_t advance(std::uint16_t index, Nanos now, std::uint32_t newest, Carrier& carrier);
  bool may_leave(Line& line, Nanos now, std::uint32_t newest, Carrier& carrier);
  void end(std::uint16_t index);

  const Waiting most_;
  std::vector<Line> lines_;
  std::vector<std::uint16_t> free_, used_;
  std::vector<Type> types_;
  std::uint64_t type_bits_ = 0;  // bit_of() each of them
  std::unique_ptr<Node[]> nodes_;
  std::array<Waiting, kNodesMax + 1> waiting_{};
  bool has_changed_ = false;
};

}  // namespace ringroad
