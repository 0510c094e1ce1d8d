// A member's end of forwarding: at most one connection for each other node. Pure; one thread's.
#pragma once

#include <map>

#include "consensus/forward/channel.h"

namespace ringroad::forward {

class Server {
 public:
  // Its methods may call reply().
  class Handler {
   public:
    // What is known of that node's programs no longer holds.
    virtual void on_connected(NodeId node) = 0;
    // False: it is malformed, and ends the connection.
    virtual bool on_record(NodeId node, std::uint64_t connection, const Record& record,
                           Bytes body) = 0;

   protected:
    ~Handler() = default;
  };

  // With more than `unsent_bytes_max` of replies for all nodes together, the connection that has
  // the most is closed. Its programs then repeat their requests.
  Server(std::uint32_t message_bytes_max, Send send, Handler& handler,
         std::size_t unsent_bytes_max = 32 << 20)
      : message_bytes_max_(message_bytes_max),
        unsent_bytes_max_(unsent_bytes_max),
        send_(std::move(send)),
        handler_(handler) {}

  void set_health(Health health) { health_ = health; }
  // Connected nodes are told of a change.
  void set_history(History history);
  void on_message(NodeId from, const Message& message);
  void on_unreachable(NodeId node);
  // False: that connection has ended, and the reply is dropped.
  [[nodiscard]] bool reply(NodeId node, std::uint64_t connection, Bytes bytes);

  // False: a further large reply should wait, or the connection may be closed.
  bool has_space_for(NodeId node) const {
    return unsent_bytes_ < unsent_bytes_max_ / 2 || !to_flush_.contains(node);
  }
  bool has_unsent() const { return !(to_offer_ | to_flush_).empty(); }
  // `applied` is the log index up to which replies may have seen the state.
  void flush(std::uint64_t applied);

 private:
  Header header_of(Header::Type type, std::uint64_t applied) const;
  void reset(NodeId node, std::uint64_t connection);
  void drop_longest_queue();

  const std::uint32_t message_bytes_max_;
  const std::size_t unsent_bytes_max_;
  std::size_t unsent_bytes_ = 0;
  const Send send_;
  Handler& handler_;
  Health health_ = Health::kNoMember;
  History history_;
  std::map<NodeId, Channel> channels_;
  raft::NodeSet to_offer_, to_flush_;
  raft::NodeSet to_reset_;  // their replies were dropped
};

}  // namespace ringroad::forward
