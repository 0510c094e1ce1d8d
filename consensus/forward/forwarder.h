// A node outside consensus: passes its programs' requests to a member, and fails over to another.
//
// It never repeats a request. When a connection ends, its requests end as "timed out". The
// programs' library repeats them, and sessions make each write take effect once. An idle node sends
// nothing.
//
// Invariant: each request gets one reply. The next member has applied all that the last one showed,
// so programs still read their own writes after a failover.
//
// Its timeouts grow with the round trips. It spreads over the nearest members, and returns to a
// much nearer one when that is ready again.
//
// It stays with one history while a member of it is ready. Otherwise it moves to one that was
// restored later, and to no other.
//
// Pure; one thread's.
#pragma once

#include <array>
#include <deque>
#include <string>
#include <string_view>

#include "absl/container/btree_map.h"
#include "consensus/forward/channel.h"
#include "dataplane/host/registry_protocol.h"

namespace ringroad::forward {

struct Asker {
  std::uint16_t program = 0;  // its index
  std::uint8_t lane = 0;
  std::uint32_t generation = 0;
};

class Forwarder {
 public:
  // Beyond this or Config::unsent_bytes_max, a request is refused as busy.
  static constexpr std::size_t kRequestsMax = 16'384;
  // For so long after the start, requests wait for links that may lead to a member.
  static constexpr Nanos kStartTime = seconds(5);

  struct Config {
    NodeId self;
    std::uint32_t message_bytes_max = kMessageBytesMin;
    std::size_t peers_expected = 0;
    // A member that is silent for so long gets a ping, and has as long to answer it. Two round
    // trips are added.
    Nanos timeout = milliseconds(300);
    std::uint64_t first_connection = 0;  // random, so that it differs after a restart
    // Of the link to a peer. 0: none was measured.
    std::function<Nanos(NodeId)> round_trip = [](NodeId) { return Nanos{}; };
    std::size_t unsent_bytes_max = 64 << 20;
  };
  // Must not call the forwarder.
  using OnReply = std::function<void(const Asker&, const host::RegistryReplyHeader&, Bytes body)>;

  Forwarder(const Config& config, Send send, OnReply on_reply, Nanos now);

  void set_name(const Asker& asker, std::string_view name);
  // The programs that had this index before `generation` are gone.
  void end_programs(std::uint16_t program, std::uint32_t generation);
  void submit(const Asker& asker, std::uint8_t share, const host::RegistryRequestHeader& header,
              Bytes body, Nanos now);
  void on_message(NodeId from, const Message& message, Nanos now);
  void on_unreachable(NodeId node);
  // After each batch of the calls above, and at next_deadline(). `links` are those that are up.
  void poll(Nanos now, raft::NodeSet links);
  Nanos next_deadline() const { return next_poll_; }

  // kNoNode: there is no connection.
  NodeId member() const { return channel_ ? channel_->peer() : kNoNode; }
  // No peer has ever answered as a member, and the last search has just failed.
  bool finds_no_consensus() const { return no_consensus_until_ != kNever; }

 private:
  struct Request {
    Asker asker;
    std::uint8_t share = 0;
    host::RegistryRequestHeader header{};
  };
  struct Queued {
    Request request;
    Nanos since;
    std::vector<std::byte> body;
  };
  struct Name {
    std::uint32_t generation = 0;
    std::string text;
  };
  // One probe to each of several peers.
  struct Round {
    Nanos begun, ends;
    raft::NodeSet asked, silent, ready = {}, degraded = {};
    Nanos first_ready_at = kNever;
  };

  Header header_of(Header::Type type) const;
  void fail(const Request& request, host::RegistryOutcome outcome);
  Nanos timeout_for(raft::NodeSet peers) const;
  void write(const Request& request, Bytes body, Nanos waited = {});
  void write_name(std::uint16_t program, const Name& name);
  bool on_record(const Record& record, Bytes body);
  void on_offer(NodeId from, const Message& message, Nanos now);
  bool accept_history(const History& offered, bool is_ready, Nanos now);

  bool is_much_nearer(NodeId node) const;
  void probe_nearer(Nanos now, raft::NodeSet links);
  void search(Nanos now, raft::NodeSet links);
  void begin_round(Nanos now, raft::NodeSet links);
  void expire_queued(Nanos now, raft::NodeSet links);
  void connect(raft::NodeSet candidates, Nanos now);
  void disconnect();
  void flush(Nanos now);

  const Config config_;
  const Send send_;
  const OnReply on_reply_;
  const Nanos started_at_;
  absl::btree_map<std::uint16_t, Name> names_;
  std::deque<Queued> queued_;  // while there is no connection
  std::size_t queued_bytes_ = 0;
  absl::btree_map<std::uint64_t, Request> in_flight_;  // by the token that the member sees
  std::uint64_t last_token_ = 0, last_connection_;

  std::optional<Channel> channel_;
  Health health_ = Health::kNoMember;
  Nanos ping_at_, probe_nearer_at_;
  std::uint32_t unanswered_pings_ = 0;
  std::uint64_t applied_ = 0;  // the highest index that a reply has shown

  std::optional<History> history_;  // of the latest connection
  Nanos first_connected_at_;
  // Since then, another history has been ready, and this one has not.
  std::optional<Nanos> other_ready_since_;

  std::optional<Round> round_;
  std::array<History, kNodesMax + 1> offered_histories_{};  // by node
  std::array<Header, kNodesMax + 1> offers_{};              // by node
  raft::NodeSet members_;                                   // all that ever answered as one
  std::optional<Nanos> behind_since_;  // since then, offers were below `applied_`
  Nanos offered_at_;                   // by any member
  Nanos no_consensus_until_ = kNever, next_poll_ = kNever;
};

}  // namespace ringroad::forward
