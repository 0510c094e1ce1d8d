// What members and forwarding nodes share on the consensus lcore: the buffers to and from the io
// lcores, and the programs of this node with their rights.
//
// The loop's thread makes all calls but construction, add_lanes(), attach_endpoints() and
// destruction. No loop polls the node during those.
#pragma once

#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "consensus/core/node_set.h"
#include "consensus/lcore/consensus_endpoint.h"
#include "consensus/machine/answer.h"
#include "consensus/replica/needed_right.h"
#include "consensus/replica/programs.h"
#include "dataplane/host/registry_protocol.h"
#include "dataplane/lanes/lanes.h"

namespace ringroad::consensus {

class RegistryLcore : public Pollable {
 public:
  bool arm() override;
  void disarm() override {}

 protected:
  static constexpr std::uint32_t kBuffers = 256;        // for each io lcore and direction
  static constexpr std::uint32_t kSmallBuffers = 1024;  // for messages to other members
  static constexpr std::size_t kBuffersPerPass = 64;    // of each io lcore

  // A program's label is its name. Unless it runs as root or the node's user, zeros follow up to
  // this offset, and then "user:NAME".
  static constexpr std::size_t kLabelUserOffset = sizeof ProgramFacts::name, kUserBytesMax = 512;
  // The program's node puts the Scope into the top bits of a request's flags, whatever they were.
  static constexpr int kScopeShift = 6;
  static Scope scope_in(std::uint8_t flags) { return static_cast<Scope>(flags >> kScopeShift); }

  // A program: its index, and its generation among the programs with that index.
  struct ProgramName {
    std::uint16_t owner = 0;
    std::uint8_t lane = 0;  // its home
    std::uint32_t generation = 0;
    // Of a program on a node that forwards to this one.
    NodeId node = kNoNode;
    std::uint64_t connection = 0;
    // Not 0: the member asks by itself, on behalf of this held request.
    std::uint64_t held = 0;
  };
  struct ProgramRequest {
    ProgramName from;
    host::RegistryRequestHeader header;
    std::span<const std::byte> body;
  };

  RegistryLcore(Node& node, Loop& loop, std::uint32_t message_bytes_max)
      : node_(node), loop_(loop), message_bytes_max_(message_bytes_max) {}

  absl::Status add_lanes(Lanes& lanes);
  // From here on the io lcores use this object. See ConsensusEndpoint for `is_forwarding`.
  void attach_endpoints(Lanes& lanes, const std::atomic<bool>* is_forwarding,
                        raft::durable::LogChannel* log);

  // The three steps of a pass. deliver() calls the on_ methods. `has_worked` wakes the io lcores.
  std::size_t take_buffers();
  void deliver(Nanos now);
  void end_pass(bool has_worked);
  // A pass is due by then, to tell waiting programs of changed rights.
  Nanos rights_deadline() const;

  virtual void on_peer_message(NodeId from, std::span<const std::byte> bytes, Nanos now) = 0;
  virtual void on_unreachable(NodeId peer) = 0;
  virtual void on_request(const ProgramRequest& request, Nanos now) = 0;
  // From share_of(), for a program's first request. The label is empty if it is not known.
  virtual void on_program(const ProgramName& program, std::string_view label) = 0;
  // The programs that had this index before `generation` are gone.
  virtual void on_programs_gone(std::uint16_t owner, std::uint32_t generation, Nanos now) = 0;
  // A sent buffer is back.
  virtual void let_go(LcoreBuffer& buffer) { buffer.pieces.clear(); }
  virtual NodeId leader() const { return kNoNode; }

  // A buffer for a message of that size. Null when none is free, or the peer has its share.
  // `fits_small`: a small buffer holds all of it that is copied.
  LcoreBuffer* take_empty_for(NodeId peer, std::size_t bytes, bool fits_small);
  bool send_parts(NodeId to, std::span<const std::byte> head, std::span<const std::byte> rest,
                  bool may_use_small = false, bool is_urgent = false);

  // Its share of the replicated state's room. Learns who the program is.
  Share share_of(const ProgramRequest& request);
  // Null if the program is unrestricted. Follows share_of().
  const Permit* permit_of(const ProgramRequest& request) const;
  // Answers a request that /rights does not allow. Follows share_of().
  bool is_denied(const ProgramRequest& request);
  bool is_attached(const ProgramName& program) const {
    return attached_.generation(program.owner) == program.generation;
  }

  host::RegistryReplyHeader reply_header(std::uint64_t token, host::RegistryVerb verb,
                                         host::RegistryOutcome outcome) const;
  void answer(const ProgramName& to, const host::RegistryReplyHeader& reply,
              std::span<const std::byte> body);
  void answer_plainly(const ProgramRequest& request, host::RegistryOutcome outcome,
                      std::span<const std::byte> body = {}) {
    answer(request.from, reply_header(request.header.token, request.header.verb, outcome), body);
  }
  // With an answer of the replicated state that has no items.
  void answer_with(const ProgramRequest& request, machine::Kind kind,
                   const machine::Answer& result);
  // Room for an answer of at most `bytes_max`; empty without a free buffer. finish_answer() sends
  // the first `length` bytes of it.
  virtual std::span<std::byte> begin_answer(const ProgramName& to, std::size_t bytes_max);
  virtual void finish_answer(const ProgramName& to, std::size_t length) {
    finish_local_answer(to, length, {});
  }
  void finish_local_answer(const ProgramName& to, std::size_t length, Nanos latest_flush);

  Node& node_;
  Loop& loop_;
  const std::uint32_t message_bytes_max_;
  // Those of lane 0, for the messages to peers.
  LcoreBuffers* outbound_ = nullptr;
  ConsensusEndpoint* endpoint_ = nullptr;
  std::uint32_t buffers_per_peer_ = 0, small_buffers_per_peer_ = 0;  // most on one link
  std::uint64_t answers_lost_ = 0;                     // that found no buffer or connection
  std::array<std::uint64_t, host::kLosses> losses_{};  // as programs have reported

 private:
  struct IoLcore {
    Loop* loop = nullptr;
    std::unique_ptr<LcoreBuffers> inbound, outbound;
    std::unique_ptr<ConsensusEndpoint> endpoint;
    std::array<LcoreBuffer*, kBuffersPerPass> taken{};  // in this pass
    std::size_t taken_count = 0;
  };
  struct KnownProgram {
    bool is_known = false;
    std::uint32_t generation = 0;
    bool is_owner = false;
    const PermitSlot* slot = nullptr;
    bool is_anonymous = false;  // it has gone, and left no facts

    // A request that waits until the program has another permit than this.
    std::optional<ProgramRequest> rights_wait = {};
    const Permit* told_permit = nullptr;

    const Permit* permit() const { return slot == nullptr ? nullptr : slot->load(); }
  };

  // An empty buffer for that io lcore; nullptr when all are in use.
  LcoreBuffer* take_empty(std::size_t lane, bool is_small = false);
  void give_full(LcoreBuffer* buffer);
  void take_back();
  void take_request(const BufferItem& item, std::uint8_t lane, Nanos now);
  Scope scope_for(const ProgramRequest& request);
  void show_rights(const ProgramRequest& request, Nanos now);
  void tell_changed_rights(Nanos now);
  void end_programs(Nanos now);

  ProgramTable attached_;
  std::vector<IoLcore> io_;  // by lane
  // Answers of this pass, by program, and which programs have some.
  std::array<LcoreBuffer*, kEndpointsMax> answers_{};
  EndpointSet has_answers_;
  std::array<KnownProgram, kEndpointsMax> programs_{};
  Nanos check_rights_at_ = kNever;
  bool has_sent_ = false;  // in this pass, which may have had no other work
};

}  // namespace ringroad::consensus
