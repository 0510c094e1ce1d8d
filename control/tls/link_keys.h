// Keeps a node's links in secrets: its credentials, an agreement with each peer's control process,
// and the frames and commands between these and the dataplane.
//
// Missing or wrong files keep nothing from starting: links stay down, and problem_of() says why.
// Changed files are taken up within seconds; wrong ones are named, and the old stay in force.
// So a link goes down within that time when its peer's certificate is revoked.
//
// The event loop's. It leaves all work on files to a CertificateKeeper, on another thread.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "asio/awaitable.hpp"
#include "asio/io_context.hpp"
#include "asio/steady_timer.hpp"
#include "control/base/control_counts.h"
#include "control/base/disk_thread.h"
#include "control/base/log.h"
#include "control/core/node_table.h"
#include "control/process/dataplane_channel.h"
#include "control/tls/certificate_keeper.h"
#include "control/tls/key_agreement.h"
#include "control/tls/removal_plan.h"
#include "dataplane/config/config.h"

namespace ringroad::control {

class LinkKeys {
 public:
  // All outlive it.
  LinkKeys(asio::io_context& loop, DataplaneChannel& channel, Log& log)
      : loop_(loop), timer_(loop), channel_(channel), log_(log) {}

  // At start, and when peers come or go. The first call waits for the files.
  void set_config(const NodeConfig& config);
  // Takes what concerns secrets; false: it does not.
  bool on_message(NodeId from, std::uint32_t type, std::span<const std::byte> payload);
  // Called at the end of each handshake: why it failed, or an empty text. Not for each failure that
  // is like the one before.
  void on_handshake(std::function<void(NodeId peer, const std::string& failure)> call) {
    on_handshake_ = std::move(call);
  }
  // Once a second.
  void tick(const NodeTable& table);
  // The members of the consensus configuration; 0: not known. Only members sign for others.
  void set_members(std::uint64_t members) { standing_.members = members; }
  // Only voters get an issuing key. `ask` returns their mask, or 0 if consensus does not answer.
  void ask_voters_by(std::function<asio::awaitable<std::uint64_t>()> ask) {
    ask_voters_ = std::move(ask);
  }
  void on_attached();
  void stop();

  // Why the links to these peers have no secret, where that is known.
  std::map<NodeId, std::string> problems() const;
  // The key exchange behind each link's latest secret, where this process agreed on it.
  std::map<NodeId, std::string> groups() const;
  // Facts about the files in force. None where frames are plain.
  CertificateFacts certificate() const;
  // The value of NodeRecord::issuer.
  std::uint8_t issuer_rank() const { return state_.issuer_rank; }
  const HandshakeCounts& counts() const { return counts_; }
  // Null: there are none.
  std::shared_ptr<const Credentials> credentials() const {
    return is_enabled_ ? state_.credentials : nullptr;
  }
  // For the remote listener, also where frames are plain.
  std::shared_ptr<const Credentials> remote_credentials() const {
    return state_.remote_credentials;
  }

  // The facts that are on the disk and in force. The reference ends with this turn of the loop.
  const TrustFacts& trust_facts() const { return *state_.trust; }
  // Changes with trust_facts().
  std::uint64_t trust_version() const { return state_.trust_version; }
  // Adds facts. They appear in trust_facts() later, revocations after one or two seconds.
  void learn(TrustFacts more);
  // See removal_plan.h. The node may be this one. The plan is empty where frames are plain.
  absl::StatusOr<RemovalPlan> plan_removal(NodeId node, bool keeps_access,
                                           bool revokes_people) const;

  RenewalFacts renewal_facts() const { return state_.renewal; }
  // Asks the first of these nodes that was not asked lately; it may be this one. A gateway's
  // certificate is asked from the issuers nearest to the root first. Call it each second.
  void renew(CertificateKind kind, std::span<const NodeId> ask, Nanos now);

 private:
  using Task = std::function<void(CertificateKeeper&)>;
  // Runs `task` on the thread, and then takes up its results. `pending` is true meanwhile.
  void run(Task task, bool* pending = nullptr);
  void take_up(CertificateState state, const Outbox& outbox);
  asio::awaitable<void> pass_on_if_voter(NodeId from, Task task);
  void recall_peers();
  void judge_some_peers(Nanos now);
  Nanos pump_one(NodeId peer, KeyAgreement& agreement, Nanos now);
  Nanos give_turns(Nanos now);
  void pump(NodeId only = kNoNode);
  bool install(NodeId peer, const KeyAgreement::Agreed& agreed);

  asio::io_context& loop_;
  asio::steady_timer timer_;
  DataplaneChannel& channel_;
  Log& log_;
  bool is_enabled_ = false;
  bool is_stopped_ = false;
  std::string cluster_, directory_;
  NodeId self_;
  Nanos renewal_;
  bool is_configured_ = false;
  CertificateState state_;
  Standing standing_;
  std::function<asio::awaitable<std::uint64_t>()> ask_voters_;
  std::set<NodeId> awaiting_voters_;
  std::map<NodeId, std::uint8_t> issuer_ranks_;
  bool is_ticking_ = false;
  std::map<CertificateKind, bool> is_renewing_;
  TrustFacts unsent_;  // to the thread, while it is learning others
  bool is_learning_ = false;
  Nanos next_pump_ = kNever;  // of the timer
  std::map<NodeId, KeyAgreement> agreements_;
  std::set<NodeId> unjudged_;           // by the latest credentials and facts
  std::map<NodeId, std::string> told_;  // problems in the log, without clocks
  HandshakeCounts counts_;
  std::function<void(NodeId, const std::string&)> on_handshake_ = [](NodeId, const std::string&) {};
  std::shared_ptr<bool> is_alive_ = std::make_shared<bool>(true);
  CertificateKeeper keeper_;    // the thread's
  DiskThread thread_{Nanos{}};  // last: it ends before the rest
};

}  // namespace ringroad::control
