// The nodes that beacons told of, and when to tell and answer them. Signatures were checked before
// take(); all else that keeps a beacon from being believed is here.
//
// An instance is one run of a control process. Two that go on speaking for the same node are two
// machines with one id. Else the one that began last counts: the node restarted, or was replaced.
//
// Where beacons prove nothing, a link that works counts for more than they do:
//   - A node stays where it is until its link has been down for kHoldsFor.
//   - Then its link tries a new place for so long, beside the one where it was up last. The latter
//     is given up only for another place where the link was up.
//   - The instance that these rules accept speaks for the node, whichever began last.
// So false beacons can't keep a link from a node that is where it was.
//
// Pure, and bounded: kNodesMax nodes, kInstancesMax instances of each.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "control/core/beacon.h"
#include "dataplane/base/ids.h"
#include "dataplane/base/prng.h"
#include "dataplane/net/source_shares.h"

namespace ringroad::control {

// How a node came to be known, as a mask.
inline constexpr std::uint8_t kSeenByMulticast = 1;
inline constexpr std::uint8_t kSeenByAddress = 2;  // it wrote to this node, or was written to
inline constexpr std::uint8_t kSeenByDns = 4;
inline constexpr std::uint8_t kSeenByOther = 8;    // another node passed its beacon on
inline constexpr std::uint8_t kSeenByMemory = 16;  // of the run before
std::vector<std::string> seen_by_names(std::uint8_t means);

struct PeerPlace {
  IpAddress address;
  std::uint16_t port = 0;

  bool operator==(const PeerPlace&) const = default;
};

// A link that is up, and where it goes.
struct PeerLink {
  NodeId peer;
  PeerPlace place;
};

struct DiscoveredPeer {
  Beacon beacon;                    // the latest
  std::vector<std::byte> datagram;  // the same, signed; empty: it comes from memory
  Nanos first_heard, last_heard;
  std::uint8_t means = 0;
  // Where its link looks for it.
  PeerPlace place;
  std::optional<PeerPlace> former;  // there, too, if links can try two
  std::optional<PeerPlace> home;    // where the link was up last
  bool had_link = false;            // since `place` is tried
  Nanos held_until;                 // no further place is tried, if beacons prove nothing

  // As far as that is known.
  const PeerPlace& where() const { return home ? *home : former ? *former : place; }
};

// Two live machines with one id.
struct DuplicateId {
  NodeId node;
  IpAddress address;  // "::" of this node itself
  IpAddress other;
};
// The problem as text for people at node `self`, with its fix.
std::string describe(const DuplicateId& duplicate, NodeId self);

struct PeerBookOptions {
  bool is_signed = true;      // else beacons prove nothing
  bool tries_former = false;  // links can try two places of a node
};

class PeerBook {
 public:
  static constexpr std::uint64_t kClockToleranceMs = 300'000;
  static constexpr Nanos kAnswerInterval = milliseconds(900);  // a node
  static constexpr Nanos kDuplicateLasts = seconds(300);
  static constexpr Nanos kHoldsFor = seconds(10);
  static constexpr std::size_t kInstancesMax = 4;

  explicit PeerBook(NodeId self, PeerBookOptions options = {}) : self_(self), options_(options) {}

  // This node speaks as that instance from now on.
  void begin(std::uint64_t instance, std::uint64_t now_ms);

  enum class Age : std::uint8_t { kNew, kOld, kOtherClock, kOwn };
  Age age_of(const Beacon& beacon, std::uint64_t now_ms) const;
  // Whether one more signature may be checked now, of a datagram from there.
  bool may_check(const IpAddress& from, Nanos now) { return checks_.take(from, now); }

  // Takes a beacon that is kNew. Returns whether it names a node, or an address of one, that was
  // not known.
  bool take(const Beacon& beacon, std::span<const std::byte> datagram, std::uint8_t means,
            Nanos now);
  // Whether the beacon, which proves nothing, puts a node elsewhere that is held where it is. It is
  // not for take() then: contradict() notes who speaks.
  bool is_held(const Beacon& beacon, Nanos now) const;
  void contradict(const Beacon& beacon, Nanos now);
  // Takes a beacon that an earlier run of control has kept.
  void remember(const Beacon& beacon, Nanos last_heard);
  // Whether a node's beacon may be answered now.
  bool may_answer(NodeId node, Nanos now);
  // All links that are up. Often. Returns whether where() of a node has changed.
  bool note_links(std::span<const PeerLink> links, Nanos now);
  // Forgets who has been silent for longer and has no link. Returns whether there was one.
  bool forget(Nanos silence_max, std::uint64_t links_up, Nanos now);

  const std::map<NodeId, DiscoveredPeer>& peers() const { return peers_; }
  std::vector<DuplicateId> duplicates(Nanos now) const;

 private:
  struct Instance {
    std::uint64_t id = 0;
    std::uint64_t first_ms = 0, last_ms = 0;  // by the sender's clock
    Nanos began, heard;                       // first and last
    IpAddress address;
    int unexplained = 0;  // beacons that no restart and no move explains
  };
  std::vector<Instance>::iterator find_instance(const Beacon& beacon, Nanos now);
  bool note_instance(const Beacon& beacon, Nanos now);
  void move(DiscoveredPeer& peer, const PeerPlace& to, Nanos now) const;

  NodeId self_;
  PeerBookOptions options_;
  std::map<NodeId, DiscoveredPeer> peers_;
  std::map<NodeId, std::vector<Instance>> instances_;  // the first is the one that counts
  std::map<NodeId, Nanos> answered_;
  SourceShares checks_;
};

// When a node tells of itself: at once, then at intervals that double up to half a minute, or to
// some seconds while it has found nobody. Each is changed by up to a quarter, so that nodes that
// started together do not go on together.
class BeaconTimes {
 public:
  explicit BeaconTimes(Prng prng) : prng_(prng) {}

  void begin_again();
  bool is_due(Nanos now) const { return now >= next_; }
  void on_sent(Nanos now, bool has_found);
  std::uint32_t sent() const { return sent_; }  // since the beginning

 private:
  Prng prng_;
  Nanos next_;
  std::uint32_t sent_ = 0;
};

}  // namespace ringroad::control
