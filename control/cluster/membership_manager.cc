#include "control/cluster/membership_manager.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "asio/co_spawn.hpp"
#include "control/base/rethrow.h"
#include "control/rpc/inner_client.h"
#include "control/state/zones.h"

namespace ringroad::control {
namespace {

// Since a member left or failed, until cluster.status asks whether to remove it.
constexpr Nanos kGoneForLong = seconds(600);
// Between two looks at the members: often only where something is to do.
constexpr Nanos kLookOften = seconds(5);
constexpr Nanos kLookSeldom = seconds(60);
// A learner that lacks no more than this has caught up: a link brings as many at once.
constexpr std::uint64_t kEntriesLacking = 256;

std::uint64_t mask_of(const nlohmann::json& nodes) {
  std::uint64_t mask = 0;
  for (const auto& node : nodes) mask |= node_bit(NodeId{node.get<std::uint16_t>()});
  return mask;
}

}  // namespace

MembershipFacts membership_facts(const nlohmann::json& raft_status, const NodeModel& state,
                                 Nanos now) {
  const NodeTable& table = state.table();
  const ConsensusConfig& config = state.config().consensus;
  MembershipFacts facts;
  facts.is_automatic = config.membership == MembershipMode::kAutomatic;
  facts.missing_max = seconds(config.remove_missing_after_s);
  facts.seen = table.mask_of(&NodeEntry::lives);
  facts.leader = table.self();
  facts.voters = mask_of(raft_status.at("voters"));
  facts.learners = mask_of(raft_status.at("learners"));
  facts.is_joint = raft_status.at("joint").get<bool>();
  facts.living = node_bit(table.self());
  const auto last = raft_status.at("last_index").get<std::uint64_t>();
  for (const auto& member : raft_status.at("members")) {
    const std::uint64_t bit = node_bit(NodeId{member.at("node_id").get<std::uint16_t>()});
    // Only the leader knows who answers it. The others go by their links and by gossip.
    const nlohmann::json& active = member.at("active");
    const bool is_heard = ((state.links_up() | facts.seen) & bit) != 0;
    if (active.is_null() ? is_heard : active == true) facts.living |= bit;
    if (!member.at("match_index").is_number()) continue;  // told by a leader only
    const bool lacks_few = member["match_index"].get<std::uint64_t>() + kEntriesLacking >= last;
    if (lacks_few) facts.caught_up |= bit & facts.learners;
  }
  for (const NodeEntry& node : table.nodes()) {
    const bool is_there = node.link_up && node.is_fresh(now);
    if (!is_there || node.record.summary->consensus == ConsensusPart::kNone ||
        node.record.summary->consensus == ConsensusPart::kStopped) {
      continue;
    }
    facts.candidates |= node_bit(node.node);
  }
  // The leader counts anew who answers it several times a second: one look may miss somebody.
  facts.living |= facts.candidates & (facts.voters | facts.learners);
  facts.candidates &= ~foreign_nodes(state.disagreements(), table.self());
  return facts;
}

MembershipManager::MembershipManager(asio::io_context& loop, RpcHandler& methods, NodeModel& state,
                                     Log& log, Nanos now)
    : loop_(loop),
      methods_(methods),
      state_(state),
      log_(log),
      self_(std::make_shared<InnerClient>(RpcRole::kOwner, "ringroad-control")),
      last_look_(now) {}

void MembershipManager::stop() {
  is_stopping_ = true;
  methods_.on_gone(*self_);
}

void MembershipManager::report_zone_fault() {
  std::string fault =
      zone_fault(state_.config(), state_.table(), state_.report().consensus.voters_without_zone);
  if (!fault.empty() && fault != zone_fault_) log_.warning(fault);
  zone_fault_ = std::move(fault);
}

void MembershipManager::tick(const MembershipFacts& members, Nanos now) {
  const ConsensusCounts& consensus = state_.report().consensus;
  const bool takes_part = state_.is_live() && consensus.is_here && !consensus.is_stopped;
  if (!takes_part) state_.known().member_gaps = {};
  if (takes_part) report_zone_fault();
  if (!takes_part || is_busy_ || is_stopping_) return;

  const std::string& zone = state_.config().consensus.leader_zone;
  if (!zone.empty() && hand_overs_.is_due(now)) {
    const std::uint64_t preferred = nodes_in_zone(state_.config(), state_.table(), zone);
    const NodeId node = better_leader(state_.table(), preferred, now);
    if (node != kNoNode) {
      hand_overs_.on_hand_over(now);
      is_busy_ = true;
      asio::co_spawn(loop_, hand_over(node), rethrow);
      return;
    }
  }
  if (now - last_look_ >= (state_.known().member_gaps.empty() ? kLookSeldom : kLookOften))
    find_member_gaps(members, now);
}

asio::awaitable<void> MembershipManager::hand_over(NodeId node) {
  constexpr const char* kWhat = "leadership to the preferred zone";
  std::string name = "cluster.transfer_leader";
  nlohmann::json params = {{"node_id", node.value}};
  const RpcResult result = co_await methods_.call(std::move(name), std::move(params), self_);
  if (const auto* error = std::get_if<RpcError>(&result)) {
    log_.warning(absl::StrCat(kWhat, ": failed"),
                 {{"node", node.value}, {"reason", error->message}});
  } else {
    log_.info(kWhat, {{"node", node.value}});
  }
  is_busy_ = false;
}

void MembershipManager::find_member_gaps(const MembershipFacts& facts, Nanos now) {
  last_look_ = now;
  const std::uint64_t members = facts.voters | facts.learners;
  const std::uint64_t known = state_.table().mask_of(&NodeEntry::is_configured);
  const std::uint64_t gone = members & known & state_.table().gone_for(kGoneForLong, now);
  state_.known().member_gaps = {.not_members = facts.is_automatic ? 0 : facts.candidates & ~members,
                                .not_known = members & ~known,
                                .gone = facts.is_automatic ? 0 : gone};
}

}  // namespace ringroad::control
