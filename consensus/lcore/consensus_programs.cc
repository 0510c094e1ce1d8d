// The part of ConsensusLcore that knows the programs of its node: who they are, what they may ask
// for, and when they are gone.
#include <algorithm>
#include <cstring>

#include "consensus/lcore/consensus_lcore.h"
#include "consensus/replica/needed_right.h"

namespace ringroad::consensus {

Share ConsensusLcore::share_of(const ProgramRequest& request) {
  const auto [owner, lane, generation] = request.from;
  KnownProgram& program = programs_[owner];
  if (!program.is_known || program.generation != generation) {
    const ProgramTable::Entry seat = attached_.entry(owner);
    program = {.is_known = true, .generation = generation, .is_owner = false};
    // A program that is gone has left no facts, if another one has its place already.
    const bool is_open = node_.config().rights.rules.empty() || owner == kInlineEndpoint;
    program.grant = is_open                         ? Rights::kEverything
                    : seat.generation == generation ? seat.facts.grant
                                                    : 0;
    if (seat.generation == generation && seat.facts.name[0] != '\0') {
      program.is_owner = seat.facts.is_owner;
      replica_->programs().set_name({owner, generation}, seat.facts.name);
    } else if (byzantine_ != nullptr && owner != kInlineEndpoint) {
      // Only a session with a holder is kept from other nodes.
      replica_->programs().set_name({owner, generation}, "unnamed");
    }
  }
  // A program of another user may claim what it likes.
  const std::uint8_t flags = request.header.flags;
  if (program.is_owner && (flags & host::kOfService) != 0) return Share::kServices;
  if (program.is_owner && (flags & host::kOfOperator) != 0) return Share::kOperators;
  // The library sets this flag only for agents, also in earlier releases.
  return (flags & host::kGoesOn) != 0 ? Share::kAgents : Share::kPrograms;
}

bool ConsensusLcore::is_denied(const ProgramRequest& request) {
  const Rights::Grant grant = programs_[request.from.owner].grant;
  machine::Request asked;
  if (grant == Rights::kEverything ||
      machine::decode(request.body, machine::kLevelKnown, asked) != machine::Status::kOk ||
      is_allowed(node_.config().rights, grant, asked)) {
    return false;
  }
  std::array<std::byte, machine::kAnswerHeaderBytes> answer{};
  machine::AnswerWriter(answer).finish(asked.kind, {.status = machine::Status::kDenied});
  answer_plainly(request, RegistryOutcome::kDone, answer);
  return true;
}

void ConsensusLcore::show_rights(const ProgramRequest& request) {
  (void)share_of(request);
  const std::string text = rights_text(node_.config().rights, programs_[request.from.owner].grant);
  const std::size_t room =
      node_.config().limits.message_bytes_max - sizeof(host::RegistryReplyHeader);
  answer_plainly(request, RegistryOutcome::kDone,
                 std::as_bytes(std::span(text)).first(std::min(text.size(), room)));
}

void ConsensusLcore::end_programs(Nanos now) {
  for (std::uint16_t owner = 0; owner < kEndpointsMax; ++owner) {
    const std::uint32_t generation = attached_.generation(owner);
    KnownProgram& program = programs_[owner];
    if (!program.is_known || program.generation >= generation) continue;
    program.is_known = false;
    replica_->end_programs(owner, generation, now);
  }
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
