// The part of ConsensusLcore that tells the replica about programs: those of this node, and those
// of the nodes that forward to it.
#include <algorithm>
#include <cstring>

#include "consensus/lcore/consensus_lcore.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::consensus {

void ConsensusLcore::on_program(const ProgramName& program, std::string_view label) {
  const Program known = Program::on(program.node, program.owner, program.generation);
  const std::string_view user = label.substr(std::min(label.size(), kLabelUserOffset));
  users_[known.place] = {known.generation, std::string(user.substr(0, kUserBytesMax))};
  std::string_view name = label.substr(0, std::min(label.find('\0'), kLabelUserOffset - 1));
  // In the Byzantine mode, only a session with a holder is kept from other nodes.
  if (name.empty() && byzantine_ != nullptr && program.owner != kInlineEndpoint) name = "unnamed";
  if (name.empty()) return;
  replica_->programs().set_name(known, name);
}

// A Byzantine member serves no other node, which would have to trust it alone.
forward::Health ConsensusLcore::health_of(const ConsensusCounts& counts) const {
  if (raft_ == nullptr || counts.is_stopped ||
      !raft::NodeSet{counts.members}.contains(config_.replica.raft.id)) {
    return forward::Health::kNoMember;
  }
  const bool is_ready = counts.leader != kNoNode && !counts.is_drained && !counts.wants_room &&
                        !counts.agreement.is_stalled() && !counts.agreement.awaits_history &&
                        counts.behind_for < replica_->timeout() * 4;
  return is_ready ? forward::Health::kReady : forward::Health::kDegraded;
}

// Each may have one buffer in flight. Further ones come from a small shared budget, so that busy or
// dead forwarding nodes cannot take the buffers that Raft needs.
bool ConsensusLcore::send_to_forwarder(NodeId to, forward::Bytes head, forward::Bytes rest) {
  forwarders_.insert(to);
  if (endpoint_->buffers_toward(to) > 0) {
    std::uint32_t in_flight = 0;
    for (const NodeId node : forwarders_) in_flight += endpoint_->buffers_toward(node);
    if (in_flight >= kBuffers / 8) return false;
  }
  return send_parts(to, head, rest);
}

// The forwarding node has checked the program's rights, and chosen its share and its scope.
bool ConsensusLcore::on_record(NodeId node, std::uint64_t connection, const forward::Record& record,
                               forward::Bytes body) {
  using Type = forward::Record::Type;
  const ProgramName from{.owner = record.program,
                         .generation = record.generation,
                         .node = node,
                         .connection = connection};
  const auto share = static_cast<Share>(record.share);
  if (from.owner >= kEndpointsMax || share > Share::kServices) return false;
  if (record.type == Type::kName) {
    on_program(from, text_in(body));
    return true;
  }
  if (record.type == Type::kGone) {
    replica_->end_programs(Program::on(node, from.owner, 0).place, from.generation, now_);
    return true;
  }
  host::RegistryRequestHeader header{};
  if (record.type != Type::kRequest || body.size() < sizeof header) return false;
  std::memcpy(&header, body.data(), sizeof header);
  const ProgramRequest request{from, header, body.subspan(sizeof header)};
  if (header.version != host::kRegistryVersion) {
    answer_plainly(request, RegistryOutcome::kOtherVersion);
  } else if (header.verb == host::RegistryVerb::kAsk) {
    submit_for_owner(request, share, now_);
  } else if (header.verb == host::RegistryVerb::kNames) {
    show_names(request);
  } else if (header.verb == host::RegistryVerb::kCount) {
    count_losses(request);
  } else {
    answer_plainly(request, RegistryOutcome::kMalformed);
  }
  return true;
}

void ConsensusLcore::count_losses(const ProgramRequest& request) {
  if (request.body.size() != 1 + sizeof(std::uint64_t) ||
      std::to_integer<std::size_t>(request.body[0]) >= losses_.size())
    return answer_plainly(request, RegistryOutcome::kMalformed);
  losses_[std::to_integer<std::size_t>(request.body[0])] +=
      load_le<std::uint64_t>(&request.body[1]);
  answer_plainly(request, RegistryOutcome::kDone);
}

std::span<std::byte> ConsensusLcore::begin_answer(const ProgramName& to, std::size_t bytes_max) {
  if (to.node == kNoNode && to.held == 0) return RegistryLcore::begin_answer(to, bytes_max);
  if (remote_answer_.size() < bytes_max) remote_answer_.resize(bytes_max);
  return std::span(remote_answer_).first(bytes_max);
}

void ConsensusLcore::finish_answer(const ProgramName& to, std::size_t length) {
  if (to.held != 0) return on_own_reply(to.held, std::span(remote_answer_).first(length));
  if (to.node == kNoNode) return finish_local_answer(to, length, replica_->latest_flush());
  if (!server_.reply(to.node, to.connection, std::span(remote_answer_).first(length)))
    ++answers_lost_;
}

void ConsensusLcore::show_names(const ProgramRequest& request) {
  const auto reply =
      reply_header(request.header.token, host::RegistryVerb::kNames, RegistryOutcome::kDone);
  const auto& names = replica_->programs().names();
  const std::size_t room = node_.config().limits.message_bytes_max - sizeof reply;
  const std::size_t rows = std::min(names.size(), room / sizeof(host::NameRow));
  const std::span<std::byte> out =
      begin_answer(request.from, sizeof reply + rows * sizeof(host::NameRow));
  if (out.empty()) return;
  std::memcpy(out.data(), &reply, sizeof reply);
  std::size_t length = sizeof reply;
  for (const auto& [number, name] : names) {
    if (length == out.size()) break;
    host::NameRow row{.number = number, .name = {}};
    std::memcpy(row.name, name.data(), std::min(name.size(), sizeof row.name - 1));
    std::memcpy(out.data() + length, &row, sizeof row);
    length += sizeof row;
  }
  finish_answer(request.from, length);
}

}  // namespace ringroad::consensus
