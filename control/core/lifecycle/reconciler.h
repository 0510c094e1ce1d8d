// Decides what a node's control process does next about its cluster. The record and the node's
// observations go in, and one step comes out. The caller takes the step, reads the record again,
// and asks for the next one. Any step may fail or be cut short by a crash: it is then chosen again.
//
// The steps that need no quorum come first, so a node recovers without one.
//
// Invariants:
// - A node may stop only while it has the turn, and nothing in the verdict blocks it.
// - While a running member has asked for the turn, no voter is added, and at least three remain.
// - A fact is never replaced by a smaller one, here or in the record.
//
// Pure. Masks have bit n-1 for node n.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "control/core/lifecycle/membership_policy.h"
#include "control/core/lifecycle/record.h"
#include "control/core/lifecycle/trust_facts.h"

namespace ringroad::control {

// What a node keeps on its disk.
struct RecordCopy {
  // The node writes each version of a setting into its file once. A later edit of the file stays,
  // and enters the record when all members have made it.
  struct Applied {
    Fact fact;
    std::string value;  // in the file, just after that
  };
  Facts facts;
  std::map<std::string, Applied> applied;  // by the fact's name
};

struct Observations {
  struct Setting {
    std::string name;            // of its fact
    std::string value;           // in this node's file; empty: the default
    bool is_everywhere = false;  // all members run with that value
  };

  NodeId self;
  MembershipFacts membership;
  bool leads = false;           // under Raft
  bool takes_any_role = false;  // it was made by init or join, or membership is automatic
  bool is_drained = false, is_in_sync = false;
  std::uint64_t run = 0;      // changes with each start of the dataplane
  std::string stop_obstacle;  // from the verdict
  std::vector<Setting> settings;
  std::map<std::string, std::string> tokens;  // descriptions of its unused ones, by id
  RenewalFacts renewal;
  bool do_voters_issue = false;
  std::vector<NodeId> issuers;  // the running nodes that can issue, the shortest chain first
};

// Replaces or removes one key, unless somebody has changed it since `revision` (0: it was absent).
struct RecordWrite {
  std::string name;
  NodeId author;
  std::optional<Fact> content;  // nothing: remove it
  std::uint64_t revision = 0;
};

struct Step {
  enum class Kind : std::uint8_t {
    kNone,
    kLearn,          // add `facts` to the copy
    kApplySetting,   // write the copy's fact `name` into the configuration
    kWithdrawToken,  // `name` is its id
    kRenew,          // get the `certificates` from the first of `issuers` that answers
    kUndrain,
    kWrite,  // `writes`, in any order
    kDrain,
    kChangeMembers,  // `change`
  };
  Kind kind = Kind::kNone;
  std::string name = {};
  Facts facts = {};
  std::vector<CertificateKind> certificates = {};
  std::vector<NodeId> issuers = {};
  std::vector<RecordWrite> writes = {};
  MembershipStep change = {};
};

class Reconciler {
 public:
  // A node that waits for its turn has to ask again within this time.
  static constexpr Nanos kWaitLasts = seconds(10);
  // A node that may stop has this long to do so.
  static constexpr Nanos kTurnLasts = seconds(60);
  // As long as the Byzantine mode waits for further voters to ask for a change of members.
  static constexpr Nanos kRequestLasts = seconds(600);
  // The members' files must have agreed for this long before they change the record.
  static constexpr Nanos kSeedAfter = seconds(60);

  // `record` is null while it cannot be read.
  Step next(const Record* record, const RecordCopy& copy, const Observations& seen, Nanos now);
  // Other kinds of steps go first for a while.
  void on_failed(const Step& step, Nanos now);

  // Writes a request, or in the Byzantine mode this voter's vote for a fact. It is dropped after
  // kRequestLasts, or when it is done.
  void propose(const std::string& name, Fact fact, Nanos now);
  // Proposes that `revocations`, names of facts with spaces between them, hold once `node` is no
  // member. Consensus may be asked to remove it when is_written() says so. Returns the name.
  std::string request_removal(NodeId node, std::string revocations, const Record* record,
                              Nanos now);
  bool is_written(const std::string& name, const Record* record, NodeId self) const;
  // Consensus has refused. A request that has replaced another one stays, since the removal that
  // the other one was for may still take effect.
  void retract(const std::string& name);

  // The one "may I stop?". Returns what the node still waits for; empty: it may stop now.
  // A node that is `leaving` is about to be removed, and first has its vote taken over.
  std::string ask_to_stop(bool is_leaving, const Record* record, const Observations& seen,
                          Nanos now);
  void cancel_stop(Nanos now);
  bool wants_to_stop() const { return stop_.has_value(); }

  // Call it when the request to remove `node` is in the record. Returns the member that may be
  // about to stop, and that the remaining voters could not spare; or kNoNode.
  static NodeId delays_removal(NodeId node, const Record& record, const Observations& seen);
  // Whether no learner is left to promote, as far as this node knows.
  static bool are_voters_settled(const Record* record, const Observations& seen);

 private:
  struct Proposal {
    // Under Raft all nodes share the key, so a proposal is written once, and later ones replace it.
    enum class State : std::uint8_t { kWanted, kWritten, kRetracted };
    Fact fact;
    Nanos until;
    State state = State::kWanted;
    bool has_replaced = false;
  };
  struct Stop {
    Nanos since, until;
    std::uint64_t run = 0;
    bool is_leaving = false, is_granted = false;
    // The version of its claim. A claim whose removal may still be on its way is never used again.
    Nanos ticket;
  };

  void forget_ended(const Record* record, const RecordCopy& copy, const Observations& seen,
                    Nanos now);
  Facts facts_to_learn(const Record& record, const RecordCopy& copy, const Observations& seen,
                       Nanos now);
  std::vector<RecordWrite> writes_to_make(const Record& record, const RecordCopy& copy,
                                          const Observations& seen, Nanos now);
  Facts own_claims(const Record& record, const Observations& seen, Nanos now);
  bool is_obsolete(const RecordEntry& entry, const Record& record, const Observations& seen,
                   Nanos now);
  std::string why_not_stop(const Record& record, const Observations& seen, Nanos now) const;
  bool has_turn(const Record& record, const Observations& seen, Nanos now);
  std::optional<Fact> wanted_turn(const Record& record, const Observations& seen, Nanos now);
  bool must_undrain(const Record& record, const Observations& seen, Nanos now);
  MembershipStep change_of_members(const Record& record, const Observations& seen, Nanos now);

  MembershipPolicy policy_;
  std::map<std::string, Proposal> proposals_;
  std::optional<Stop> stop_;
  // When a turn ends that this process finds in the record, and was not asked for.
  std::optional<Nanos> turn_ends_;
  std::map<std::string, Nanos> agreed_since_;                        // by the setting's name
  std::map<std::string, std::pair<std::uint64_t, Nanos>> requests_;  // revision, and first seen
  std::map<std::pair<Step::Kind, std::string>, Nanos> paused_until_;
};

}  // namespace ringroad::control
