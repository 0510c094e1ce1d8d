// All that a node tells the others about itself. On the wire it is a list of fields: a byte for the
// number, a byte for the length, then the value. Numbers are little-endian.
//
// A new fact takes a member of NodeRecord, a Field, and a line in node_record.cc. A reader skips
// fields that it does not know, or whose value is out of range. Gossip passes them on as they came.
// An absent field is empty or 0.
//
// Pure. Records come from other nodes, which may be hostile.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "control/core/audit_mark.h"
#include "control/core/balance_news.h"
#include "control/core/consensus_trouble.h"
#include "control/core/summary.h"
#include "dataplane/net/address.h"

namespace ringroad::control {

// The previous release reads these values too, so their layouts stay.
enum class Field : std::uint8_t {
  kName = 1,
  kZone,
  kRegion,
  kVersion,
  kEndpoint,
  kServices,
  kLoad,
  kHears,
  kSummary,
  kTrouble,
  kBalance,
  kAudit,
  kSecondAddress,  // once for each
  kHasLeft,
  kStreams,
  kHistory,
  kAgreement,
  kSettings,
  kIssuer,
  kClock,
  kSilentPaths,
  kLostFiles,
  kUnsynced,
  kCardTroubles,
};

struct MemberEndpoint {
  IpAddress address;
  std::uint16_t port = 0;

  bool operator==(const MemberEndpoint&) const = default;
};

// The part of a record that seldom changes.
struct NodeIdentity {
  std::string name, zone, region, version;  // labels: see is_label()
  MemberEndpoint endpoint;

  bool operator==(const NodeIdentity&) const = default;
};

// Where a second machine uses a node's id. Of the record's own node that is proven. Of another node
// it means that frames in its name come from there.
struct SecondAddress {
  NodeId node;
  IpAddress address;

  bool operator==(const SecondAddress&) const = default;
};
inline constexpr std::size_t kSecondAddressesMax = 5;

// What a node's consensus belongs to.
struct History {
  std::uint64_t id = 0;  // 0: it has none yet
  bool is_byzantine = false;

  bool operator==(const History&) const = default;
};

// The settings that must be the same on all nodes, in the order of shared_setting_pointers().
struct SettingValues {
  static constexpr std::size_t kCountMax = 63;
  // Values from this one up are digests. Smaller ones are the setting's own number.
  static constexpr std::uint32_t kDigest = 0x8000'0000;

  std::vector<std::uint32_t> values;  // 0: the setting has no effect on this node

  bool operator==(const SettingValues&) const = default;
};

struct NodeRecord {
  NodeIdentity identity;
  std::uint16_t services = 0;  // registered there
  std::uint16_t load = 0;      // of its busiest io lcore, in thousandths
  std::uint64_t hears = 0;     // nodes whose frames reach it, with a link or without; node_bit()
  std::optional<Summary> summary;
  std::optional<ConsensusTrouble> trouble;  // while there is some, or a snapshot arrives
  std::optional<BalanceNews> balance;
  AuditMark audit;  // the last line of its audit log that is on the disk
  std::vector<SecondAddress> second_addresses;
  bool has_left = false;  // its control process has ended, and this is its last record
  StreamHealth streams;   // while they are in some state
  History history;
  // While it is broken, or consensus has stopped. Without `history` and `digests_compared`.
  std::optional<ConsensusCounts::Agreement> agreement;
  SettingValues settings;
  // 0: not known yet. 1: it cannot sign certificates. Otherwise it can, and this
  // is 2 plus the number of authorities above its own.
  std::uint8_t issuer = 0;
  std::uint32_t clock_seconds = 0;  // its time of day, since 1970
  std::uint64_t silent_paths = 0;   // peers to which one of two paths is silent; node_bit()
  LostFiles lost_files{};           // of its log directory
  // The name of the problem that keeps it from being in sync; empty if it is. 0.5.0 sends none.
  std::optional<std::string> unsynced{};
  std::uint8_t card_troubles = 0;  // see card_watch.h

  bool can_issue() const { return issuer >= 2; }
};

// Empty, or up to 63 letters, digits and "._-+~" that begin with a letter or digit.
bool is_label(std::string_view text);

// Invariant: the texts are labels, and the balance has at most kOrdersToldMax orders. The result
// fits a message: the settings, the clock, the silent paths and the cards' troubles are left out if
// nearly all other fields have their largest size.
std::vector<std::byte> encode(const NodeRecord& record);
// Nothing if a field is cut off.
std::optional<NodeRecord> decode_record(NodeId node, std::span<const std::byte> fields);

}  // namespace ringroad::control
