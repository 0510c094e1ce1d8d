#include "drivers/bond.h"

#include <rte_errno.h>
#include <rte_eth_bond.h>
#include <rte_eth_bond_8023ad.h>
#include <rte_lcore.h>
#include <rte_log.h>
#include <rte_version.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <optional>
#include <utility>

#include "dataplane/system/clock.h"
#include "dataplane/system/text.h"
#include "drivers/device_calls.h"

namespace ringroad {
namespace {

#if RTE_VERSION < RTE_VERSION_NUM(23, 11, 0, 0)
using Lacp = struct rte_eth_bond_8023ad_slave_info;
constexpr auto kAddMember = rte_eth_bond_slave_add;
constexpr auto kListMembers = rte_eth_bond_slaves_get;
constexpr auto kGetLacp = rte_eth_bond_8023ad_slave_info;
#else
using Lacp = struct rte_eth_bond_8023ad_member_info;
constexpr auto kAddMember = rte_eth_bond_member_add;
constexpr auto kListMembers = rte_eth_bond_members_get;
constexpr auto kGetLacp = rte_eth_bond_8023ad_member_info;
#endif

class MemberIds {
 public:
  explicit MemberIds(std::uint16_t bond)
      : count_(std::max(kListMembers(bond, ids_.data(), kBondMembersMax), 0)) {}
  auto begin() const { return ids_.begin(); }
  auto end() const { return ids_.begin() + count_; }

 private:
  std::array<std::uint16_t, kBondMembersMax> ids_{};
  int count_;
};

// None while the member has no link.
std::optional<Lacp> lacp_of(std::uint16_t bond, std::uint16_t member) {
  Lacp lacp{};
  return kGetLacp(bond, member, &lacp) == 0 ? std::optional(lacp) : std::nullopt;
}

bool is_distributing(const Lacp& lacp) { return (lacp.actor_state & STATE_DISTRIBUTING) != 0; }

// IEEE 802.1AX names a group by the partner's system and key.
bool is_same_group(const Lacp& one, const Lacp& other) {
  return one.partner.key == other.partner.key &&
         std::ranges::equal(one.partner.system.addr_bytes, other.partner.system.addr_bytes);
}

// ---- where the bonding driver does less than a card's ----

// The name of the members' driver selects the workarounds for it. The driver does not report the
// members' MTU. Without flags, the port asks for the link and does not wait for an interrupt.
int get_info(std::uint16_t bond, rte_eth_dev_info* info) {
  if (const int error = rte_eth_dev_info_get(bond, info); error != 0) return error;
  info->dev_flags = nullptr;
  for (const std::uint16_t member : MemberIds(bond)) {
    rte_eth_dev_info own{};
    if (const int error = rte_eth_dev_info_get(member, &own); error != 0) return error;
    info->driver_name = own.driver_name;
    info->max_mtu = std::min(info->max_mtu, own.max_mtu);
  }
  return 0;
}

// The driver would report a carrier as a link, seconds before LACP lets packets pass.
int get_link(std::uint16_t bond, rte_eth_link* link) {
  *link = {};
  for (const std::uint16_t member : MemberIds(bond)) {
    rte_eth_link own{};
    if (!lacp_of(bond, member).transform(is_distributing).value_or(false)) continue;
    if (rte_eth_link_get_nowait(member, &own) != 0) continue;
    link->link_status = RTE_ETH_LINK_UP;
    if (own.link_speed != RTE_ETH_SPEED_NUM_UNKNOWN) link->link_speed += own.link_speed;
  }
  return 0;
}

// The switch sends the bond's packets to any member. Most releases of the driver leave each member
// with its own address, so the card would drop them. The bond filters what a promiscuous one takes.
int start(std::uint16_t bond) {
  if (rte_eth_dev_start(bond) != 0) return -EIO;  // the driver logs the cause, and returns -1
  rte_ether_addr address{};
  if (const int error = rte_eth_macaddr_get(bond, &address); error != 0) return error;
  for (const std::uint16_t member : MemberIds(bond)) {
    rte_ether_addr own{};
    if (rte_eth_macaddr_get(member, &own) == 0 && rte_is_same_ether_addr(&own, &address) != 0)
      continue;
    if (rte_eth_dev_default_mac_addr_set(member, &address) != 0)
      (void)rte_eth_promiscuous_enable(member);
  }
  return 0;
}

// The driver does not pass on its members' requests for a reset, or their removal.
template <auto kChange>
int change_callback(std::uint16_t bond, rte_eth_event_type event, rte_eth_dev_cb_fn callback,
                    void* argument) {
  for (const std::uint16_t member : MemberIds(bond)) {
    if (const int error = kChange(member, event, callback, argument); error != 0) return error;
  }
  return 0;
}

constexpr DeviceCalls kBondCalls{
    .get_info = get_info,
    .set_mac = rte_eth_bond_mac_address_set,
    // Members refuse an MTU until they are configured. The start gives them that of the bond.
    .set_mtu = [](std::uint16_t, std::uint16_t) { return -ENOTSUP; },
    .get_link = get_link,
    .add_callback = change_callback<rte_eth_dev_callback_register>,
    .remove_callback = change_callback<rte_eth_dev_callback_unregister>,
    .start = start,
    // The port then detaches and attaches the bond, which probes each member again.
    .reset = [](std::uint16_t) { return -ENODEV; }};

// Returns the id, or a negative errno. The driver would warn that it needs regular bursts.
int create_device(const std::string& name, int numa_node) {
  const int log = rte_log_register("pmd.net.bonding");
  const int level = rte_log_get_level(static_cast<std::uint32_t>(log));
  (void)rte_log_set_level(static_cast<std::uint32_t>(log), RTE_LOG_ERR);
  const auto lock = lock_buses();
  const int id =
      rte_eth_bond_create(name.c_str(), BONDING_MODE_8023AD, static_cast<std::uint8_t>(numa_node));
  (void)rte_log_set_level(static_cast<std::uint32_t>(log), static_cast<std::uint32_t>(level));
  return id;
}

// The memory plan has room at each card, and at the main lcore.
int numa_node_for(const Ethdev& member) {
  const int own = rte_eth_dev_socket_id(member.id());
  return own >= 0 ? own : static_cast<int>(rte_lcore_to_socket_id(rte_get_main_lcore()));
}

}  // namespace

Bond::Bond(std::vector<std::unique_ptr<Ethdev>> members)
    : Ethdev("net_bonding", "", RTE_MAX_ETHPORTS, kBondCalls, /*is_made_here=*/false),
      members_(std::move(members)) {
  is_attached_ = false;
}

Bond::~Bond() { disassemble(); }

absl::Status Bond::assemble() {
  const std::vector<const Ethdev*> present = cards();
  const std::string name = cat("net_bonding", present.front()->id());
  const int id = create_device(name, numa_node_for(*present.front()));
  if (id < 0) {
    return absl::FailedPreconditionError(
        "DPDK's bonding driver cannot make its device; see the driver's message above");
  }
  bus_name_ = name;
  id_ = static_cast<std::uint16_t>(id);
  const auto add = [this](const Ethdev* member) { return kAddMember(id_, member->id()) == 0; };
  if (rte_eth_bond_xmit_policy_set(id_, BALANCE_XMIT_POLICY_LAYER34) != 0 ||
      !std::ranges::all_of(present, add)) {
    disassemble();
    return absl::FailedPreconditionError(
        "DPDK's bonding driver refuses a member; see its message above, and use cards of one "
        "model");
  }
  is_attached_ = true;
  return absl::OkStatus();
}

// Closing the device stops its members, and takes them out of it.
void Bond::disassemble() {
  is_attached_ = false;
  if (bus_name_.empty()) return;
  const auto lock = lock_buses();
  (void)rte_eth_dev_stop(id_);
  (void)rte_eth_dev_close(id_);
  (void)rte_eth_bond_free(std::exchange(bus_name_, "").c_str());
}

void Bond::detach() {
  disassemble();
  for (const auto& member : members_) member->detach();
}

bool Bond::attach() {
  if (is_attached_) return true;
  if (monotonic_now() < next_probe_) return false;
  for (const auto& member : members_) (void)member->attach();
  if (cards().empty()) return false;
  if (!assemble().ok()) next_probe_ = monotonic_now() + seconds(5);  // the driver logs each failure
  return is_attached_;
}

bool Bond::take_removal() {
  bool is_wanted = false;
  for (const auto& member : members_) is_wanted |= member->take_removal();
  return is_wanted;
}

// Each transmit burst first sends the LACP packets that wait, also an empty one.
void Bond::send_own_packets() {
  rte_mbuf* none = nullptr;
  (void)rte_eth_tx_burst(id_, 0, &none, 0);
}

std::vector<const Ethdev*> Bond::cards() const {
  std::vector<const Ethdev*> present;
  for (const auto& member : members_) {
    if (member->is_attached()) present.push_back(member.get());
  }
  return present;
}

// The driver also distributes over members that end in different groups, so that is only reported.
MemberStates Bond::member_states() const {
  MemberStates states{};
  std::optional<Lacp> first_active;
  for (std::size_t i = 0; is_attached_ && i < members_.size(); ++i) {
    if (!members_[i]->is_attached()) continue;
    const std::optional<Lacp> lacp = lacp_of(id_, members_[i]->id());
    if (!lacp) {
      states[i] = MemberState::kNoLink;
    } else if ((lacp->actor_state & (STATE_DEFAULTED | STATE_EXPIRED)) != 0) {
      states[i] = MemberState::kNoPartner;
    } else if (!is_distributing(*lacp)) {
      states[i] = MemberState::kNotAggregated;
    } else {
      if (!first_active) first_active = lacp;
      states[i] =
          is_same_group(*lacp, *first_active) ? MemberState::kActive : MemberState::kOtherGroup;
    }
  }
  return states;
}

}  // namespace ringroad
