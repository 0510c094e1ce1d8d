// Finds the problems of the cluster, in words that show where to look next. Each problem is one
// sentence about one node, the commands that show more, and the process whose restart mends it.
//
// Each cause is reported once. A node that nobody sees is one problem, and not one for each of its
// links. A port that is down hides the problems of its links. If a slow program is known, no node
// is blamed for waiting for it. Nothing is claimed that is not known: a silent node may know
// better.
//
// Pure: the caller passes the state of this node, and the table has that of the others.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "control/core/card_watch.h"
#include "control/core/certificate_facts.h"
#include "control/core/consensus_trouble.h"
#include "control/core/disagreement.h"
#include "control/core/lifecycle/verdict.h"
#include "control/core/node_table.h"
#include "control/core/partition.h"
#include "control/core/rates.h"
#include "dataplane/base/ids.h"

namespace ringroad::control {

// The process whose restart fixes a problem, at the node that the problem names.
enum class Restart : std::uint8_t { kNothing, kDataplane, kControl, kNetwork };
const char* restart_name(Restart restart);  // "dataplane"; of nothing: ""

enum class ProblemSeverity : std::uint8_t { kWarning, kWrong };

// Which answer of the node's shows more of it.
enum class ProblemSubject : std::uint8_t { kNode, kPort, kLink, kProgram, kConfig };
const char* subject_name(ProblemSubject subject);  // "node"

// A port that is down while the other one works, one that sends and receives nothing, or a bond's
// member that is not active.
struct PortFault {
  std::size_t index = 0;
  bool is_silent = false;  // otherwise it is down
  Nanos since;
  std::uint64_t packets_sent = 0;    // while it was silent
  std::uint64_t of_other_vlans = 0;  // packets that came, and were dropped
  std::string member;                // its name, the cause and the fix; empty: it is the whole port
};
std::string describe(const PortFault& fault, Nanos now);  // without the node's name

// The path of one port gets no replies from these peers, while their links are up on the other.
struct SilentPath {
  std::size_t index = 0;  // of the port, and of each peer's endpoint
  std::uint64_t peers = 0;
  Nanos silence;  // the shortest among them
};
std::string describe(const SilentPath& path);  // without the node's name and the fix
std::uint64_t silent_peers(const std::vector<SilentPath>& paths);

struct Problem {
  ProblemKind kind{};
  ProblemSeverity severity = ProblemSeverity::kWarning;
  ProblemSubject subject = ProblemSubject::kNode;
  std::string text;  // "link to node 1 is down for 38 s; node 2 sees node 3"
  NodeId node;
  NodeId peer;  // kNoNode: none
  std::vector<std::string> next;
  Restart restart = Restart::kNothing;
  std::optional<PortFault> port;  // set if it is about one port of this node
  std::uint64_t affected = 0;     // the nodes to which the flags of its kind apply
  std::uint64_t still_ready = 0;  // those among them whose programs do not suffer from it
  std::uint64_t concerned = 0;    // nodes that it concerns besides `node` and `peer`

  const char* name() const { return rule_of(kind).name; }
};

// Where this node does not run as its configuration says.
struct ConfigGaps {
  std::string file_fault;          // what is wrong with the file; empty: nothing
  std::vector<std::string> unmet;  // what the dataplane would not change: "adding node 4: no room"
  // JSON pointers of what takes a restart, by the processes that have to be restarted.
  std::map<std::string, std::vector<std::string>> restarts;
};

// A sentence for each, without the node's name.
std::vector<std::string> describe(const ConfigGaps& gaps);
std::string describe_restart(const std::string& processes,
                             const std::vector<std::string>& pointers);

// Nodes that are known here, compared with the members of consensus; masks of node_bit().
struct MemberGaps {
  std::uint64_t not_members = 0;  // run consensus, and are no members
  std::uint64_t not_known = 0;    // members, and neither configured nor discovered here
  std::uint64_t gone = 0;         // members that gossip has missed for long

  bool empty() const { return (not_members | not_known | gone) == 0; }
};

// Facts that only this node's control process knows, beyond the summary for the others.
struct LocalFacts {
  struct Link {
    NodeId peer;
    bool up = false;
    Nanos since;
    std::string refusal;    // why the two ends refuse each other; empty: not known, or they do not
    bool is_plain = false;  // though this node encrypts
    // A queue whose messages wait for the peer's credit, over more than one look.
    bool waiting = false;
    int waiting_looks = 0;  // how many in a row, a second apart
    std::uint32_t waiting_messages = 0;
    std::uint32_t waiting_priority = 0;
    LossWindow::Counts loss;  // while it is up
    // Set if the path carries shorter frames than both ends take; else 0.
    std::uint32_t path_frame_bytes = 0, frame_bytes_max = 0;
  };
  bool attached = false;
  std::string away_reason;  // why not attached
  Nanos away_since;
  Nanos still_for;           // attached, and not heard of for so long; 0: it moves
  bool is_starting = false;  // attached, and without a report so far
  std::vector<Link> links;
  std::uint64_t required_peers = 0;  // those of /cluster_nodes, without the discovered ones
  bool port_up = true;               // at least one
  Nanos port_since;
  std::vector<PortFault> port_faults;
  std::vector<CardTrouble> card_troubles;
  std::vector<SilentPath> silent_paths;
  std::uint32_t buffers = 0, buffers_free = 0;
  bool runs_consensus = false;
  // As of the latest report, however briefly they have lasted.
  bool lacks_leader = false, is_removed = false, is_catching_up = false, lags = false;
  bool checks_streams = false;
  bool consensus_stopped = false, consensus_wants_room = false;
  StopCause stop_cause = StopCause::kDisk;
  LostFiles lost_files{};
  bool awaits_history = false;
  std::vector<Disagreement> disagreements;
  int leaderless_looks = 0;  // in a row, a second apart, at which nobody led
  ConsensusTrouble consensus;
  TableUses tables{};
  NodeId smallest_member;
  StreamHealth streams;
  // Each member learns all evidence itself, so nobody tells of it.
  ConsensusCounts::Byzantine byzantine;
  std::uint64_t of_other_mode = 0;  // peers whose consensus runs in it
  bool unread = false;          // messages wait here for a program to read, over more than one look
  std::string unread_programs;  // which: "sink (process 4711)"; empty: not known
  std::string slow_programs;    // likewise, those that take fewer than come for them
  double unclaimed_per_second = 0;  // messages no program is bound for, over more than one look
  double drops_per_second = 0;
  std::string drop_reason;  // the commonest of the last second
  ConfigGaps gaps;
  CertificateFacts certificate;
  std::string audit_fault;   // why the audit log is not written; empty: nothing is wrong with it
  std::string record_fault;  // what is wrong with the cluster's record here; empty: nothing
  std::vector<std::string> discovery;  // what keeps nodes from finding each other, a sentence each
  NetworkShape network;                // without sides: not known
  std::uint64_t members = 0;           // of consensus, if this node runs it
  MemberGaps member_gaps;
  std::string zone_fault;  // why entries are in fewer zones than asked for; empty: they are not
};

// Fewer free than this and the node will soon refuse packets.
bool are_buffers_low(std::uint32_t buffers, std::uint32_t buffers_free);

// Whether an operator of this node has to know of the problem: it is the node's own, of one of its
// links at either end, or of the whole cluster.
bool concerns(const Problem& problem, NodeId self);

// Those that status lists, the gravest first.
std::vector<Problem> find_problems(const NodeTable& table, const LocalFacts& local, Nanos now);
// The same, and those of the unlisted kinds.
std::vector<Problem> find_all_problems(const NodeTable& table, const LocalFacts& local, Nanos now);

// Why the other voters could not elect a leader without `node`, with the fix. Empty if they could.
std::string describe_stranding(const NodeTable& table, const NetworkShape& network, NodeId node);

// "38 s", "12 min", "3 h", "2 d"
std::string describe_age(Nanos age);
// Why consensus has stopped on `node`, and the fix.
std::string describe_stop(StopCause cause, NodeId node);
// For a dataplane: "has not moved for 38 s: it is stopped, or stuck"
std::string describe_stillness(Nanos still_for);

}  // namespace ringroad::control
