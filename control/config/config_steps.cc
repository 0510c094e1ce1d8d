#include "control/config/config_steps.h"

#include <bit>
#include <memory>
#include <span>

#include "dataplane/system/clock.h"

namespace ringroad::control {
namespace {

host::ControlCommand command_of(const ConfigStep& step) {
  using host::ControlCommandKind;
  const PeerConfig& peer = step.peer;
  if (step.kind == ConfigStep::Kind::kAddPeer) {
    const std::uint16_t second_port =
        peer.second_address ? peer.second_port.value_or(kUdpPortDefault) : std::uint16_t{0};
    const host::PeerParameters parameters{
        .address = peer.address,
        .second_address = peer.second_address.value_or(IpAddress{}),
        .port = peer.port,
        .second_port = second_port};
    return make_command(ControlCommandKind::kAddPeer, peer.node_id,
                        std::as_bytes(std::span(&parameters, 1)));
  }
  host::ControlCommand command = make_command(
      step.kind == ConfigStep::Kind::kRemovePeer     ? ControlCommandKind::kRemovePeer
      : step.kind == ConfigStep::Kind::kSetDeadAfter ? ControlCommandKind::kSetDeadAfter
                                                     : ControlCommandKind::kSetIdle,
      peer.node_id);
  command.value = step.value;
  return command;
}

}  // namespace

ClusterFacts DataplaneStepper::cluster() const {
  ClusterFacts facts;
  const auto report = std::make_unique<NodeReport>();
  if (!channel_.read_report(*report)) return facts;
  for (const NodeReport::LinkRow& link : report->present_links()) {
    if (link.state != LinkState::kUp || link.cipher == LinkCipher::kUnknown ||
        link.peer == kNoNode || link.peer.value > kNodesMax) {
      continue;
    }
    const auto group = state_.groups().find(link.peer);
    facts.links.push_back({.peer = link.peer,
                           .is_encrypted = link.cipher != LinkCipher::kPlain,
                           .round_trip = link.statistics.smallest_rtt,
                           .lacks_post_quantum = group != state_.groups().end() &&
                                                 group->second.find("MLKEM") == std::string::npos});
  }
  const ConsensusCounts& consensus = report->consensus;
  if (!consensus.is_here || consensus.is_stopped) return facts;
  facts.is_voter = consensus.is_voter;
  const NodeTable& table = state_.table();
  const std::uint64_t learners = table.mask_of([](const NodeEntry& node) {
    return node.record.summary && node.record.summary->consensus == ConsensusPart::kLearner;
  });
  facts.voters =
      consensus.byzantine.is_on ? consensus.byzantine.voters : consensus.members & ~learners;
  facts.quorum =
      consensus.byzantine.is_on ? consensus.byzantine.quorum : std::popcount(facts.voters) / 2 + 1;
  return facts;
}

asio::awaitable<absl::Status> DataplaneStepper::take(ConfigStep step) {
  using Answer = DataplaneChannel::Answer;
  // If the dataplane hangs, only the first step waits for the timeout. Later ones fail at once.
  if (const std::string fault = fault_(); !fault.empty()) co_return absl::UnavailableError(fault);
  if (step.kind == ConfigStep::Kind::kSetRights) {
    absl::Status status = co_await channel_.set_rights(step.rights);
    co_return status;
  }
  const host::ControlCommand command = command_of(step);
  const DataplaneChannel::Outcome outcome = co_await channel_.request(command, kCommandPatience);
  last_taken_ = monotonic_now();
  switch (outcome.answer) {
    case Answer::kUnreachable:
      co_return absl::UnavailableError("the dataplane went away meanwhile");
    case Answer::kTimedOut:
      co_return absl::DeadlineExceededError("the dataplane did not answer in time");
    case Answer::kBusy:
      co_return absl::ResourceExhaustedError("the dataplane has too many commands in flight");
    case Answer::kAnswered:
      break;
  }
  if (outcome.result == host::ControlResult::kDone) co_return absl::OkStatus();
  // The dataplane may know more than we believe: it was started with a file that changed since.
  if (step.kind == ConfigStep::Kind::kRemovePeer &&
      outcome.result == host::ControlResult::kNoSuchNode) {
    co_return absl::OkStatus();
  }
  if (step.kind == ConfigStep::Kind::kAddPeer && outcome.result == host::ControlResult::kExists) {
    ConfigStep removal = step;
    removal.kind = ConfigStep::Kind::kRemovePeer;
    if (auto removed = co_await take(removal); !removed.ok()) co_return removed;
    co_return co_await take(step);
  }
  co_return absl::FailedPreconditionError(describe(outcome.result));
}

}  // namespace ringroad::control
