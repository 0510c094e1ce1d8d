// Two nodes, two links, a bad wire, and a ledger of every message: the world in which links are
// tried. Deterministic: the same Scenario gives the same run to the nanosecond.
//
// The ledger checks these, at every step or at the end:
//   - ids at one (direction, priority) arrive in strictly ascending order, so at most once;
//   - a payload arrives as it was sent;
//   - every accepted message has one outcome (none when its node was restarted under it);
//   - kDelivered: the receiver took it. kNoReceiver: it refused it. kNotSent: it never saw it;
//   - held frames never exceed their limit, and each is released once;
//   - no key and nonce close two frames;
//   - no frame is longer than its receiver takes, or uses what it has not offered;
//   - once the faults end, everything ends within a bound of virtual time;
//   - a link allocates nothing after construction (the program counts).
// A message's payload is freed at its outcome. So a later access is an error under
// AddressSanitizer, and otherwise a wrong payload.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "dataplane/core/link.h"
#include "tests/sim/link/nonce_ledger.h"
#include "tests/sim/link/payload.h"
#include "tests/sim/link/route.h"
#include "tests/sim/link/simulated_path.h"

namespace ringroad::sim {

struct Scenario {
  std::uint64_t seed = 1;
  LinkConfig link;                         // of both ends, but for self and peer
  std::uint32_t frame_bytes_max_of_1 = 0;  // node 1's, where it is another than link's
  // What each node offers.
  std::array<std::uint64_t, 2> features{kFeatures, kFeatures};
  std::array<std::uint64_t, 2> extensions{kExtensions, kExtensions};
  Nanos poll_interval{};  // of a node's port: what arrives meanwhile is received as a run
  bool are_frames_borrowed = false;
  std::uint32_t priorities = kPriorities;  // how many are used
  // Both ends encrypt, and are given secrets as control would: new ones on demand, and at times
  // without.
  std::uint32_t renew_ppm = 0;  // per tick
  std::uint32_t messages = 10'000;
  std::uint32_t size_max = 64;       // most messages are no longer than this
  std::uint32_t rare_size_max = 64;  // one in 64 may be this long
  std::uint32_t alike_ppm = 0;       // messages as long as the one offered before
  std::uint32_t burst_max = 64;      // offered at a time, each way
  Nanos tick = microseconds(20);     // between the applications' turns
  Nanos latency = microseconds(10);
  std::uint64_t bits_per_second = 10'000'000'000;
  PathFaults faults[2];
  // In place of the three above: one for each equal part of the messages.
  std::vector<Route> routes;
  std::uint32_t no_receiver_ppm = 0;
  std::uint32_t busy_ppm = 0;      // per tick: a priority's receiver stops reading for a while
  std::uint32_t blackout_ppm = 0;  // per tick
  Nanos blackout_max = milliseconds(5);
  std::uint32_t restart_ppm = 0;  // per tick
  std::uint32_t forget_ppm = 0;   // per tick
  Nanos time_max = seconds(600);  // for offering all messages
};

// A scenario drawn from the seed; `messages` small ones, fewer when they are long. Every third seed
// has a node's default settings and random routes.
Scenario draw_scenario(std::uint64_t seed, std::uint32_t messages);

struct Report {
  std::string failure;  // empty: all held
  std::uint64_t delivered = 0;
  std::uint64_t bursts = 0;            // handed over together
  std::uint64_t joined = 0;            // messages in bursts that came in two frames
  std::uint64_t frames_with_runs = 0;  // sent, not encrypted
  std::uint64_t sealed_frames = 0;     // sent
  std::uint64_t secrets = 0;           // given
  std::uint64_t delivered_bytes = 0;
  std::uint64_t restarts = 0, sessions = 0, retransmitted = 0, refused_frames = 0, held_full = 0;
  std::array<std::uint64_t, 5> outcomes{};
  Nanos virtual_time{};
};

class LinkWorld {
 public:
  explicit LinkWorld(const Scenario& scenario);
  ~LinkWorld();

  // Offers all messages under faults, heals, drains, and checks.
  Report run();

 private:
  class Node;
  friend class Node;
  struct Entry {
    Payload payload;
    std::uint32_t length = 0;
    std::uint8_t sender = 0;
    std::uint8_t priority = 0;
    std::uint8_t outcome = 0;  // 0: none yet
    bool orphaned = false;     // its node was restarted under it
    std::uint8_t delivered = 0;
    std::uint8_t refused = 0;
    std::uint16_t owner = 0;
  };
  // A message that a link refused has no number yet: the next one of this length is the same.
  struct Refused {
    std::uint64_t id = 0;
    std::uint32_t length = 0;
    Payload payload;
  };

  void fail(const std::string& what);
  OutboundMessage draw_message(std::size_t from, std::uint64_t id, std::uint32_t length,
                               std::uint8_t priority);
  void note_accepted(std::size_t from, const OutboundMessage& message, Payload payload);
  bool offer_one(std::size_t from, std::uint32_t length, std::uint8_t priority);
  void offer_burst(std::size_t from, std::uint64_t most);
  void application_turn(std::size_t from);
  void cause_trouble();
  void follow_routes();
  void heal();
  void give_secrets();
  void restart(std::size_t which);
  void step(Nanos limit);
  void pump(std::size_t from);
  void check_sent(std::size_t from, std::span<const std::byte> frame);
  Nanos next_poll(std::size_t node) const;
  std::uint8_t draw_priority();
  bool is_drained() const;
  Nanos drain_time() const;
  void check_ledger();
  std::uint32_t draw_length();

  Scenario scenario_;
  Prng prng_;
  Nanos now_ = seconds(1);
  Nanos next_tick_ = now_;
  std::array<std::unique_ptr<SimulatedPath>, 2> paths_;  // from node 0, from node 1
  std::array<std::unique_ptr<Node>, 2> nodes_;
  std::vector<Entry> ledger_;
  Refused refused_;
  std::uint64_t last_id_[2][kPriorities] = {};  // delivered or refused, by sender
  bool healed_ = false;
  std::size_t routes_taken_ = 0;
  Nanos buffer_ = kNever;  // of the route; kNever: senders wait for the path
  NonceLedger nonces_;
  // A secret on its way to the two ends.
  LinkSecret secret_;
  std::array<Nanos, 2> secret_time_{kNever, kNever};
  Nanos wanted_secret_time_;  // not before
  Report report_;
};

// Whether a link is running: set around every call into one, cleared in its callbacks, and read by
// the program's operator new.
inline thread_local bool inside_link = false;

}  // namespace ringroad::sim
