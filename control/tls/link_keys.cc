#include "control/tls/link_keys.h"

#include <algorithm>
#include <chrono>
#include <cstring>
#include <utility>

#include "asio/co_spawn.hpp"
#include "asio/post.hpp"
#include "control/base/rethrow.h"
#include "control/core/summary.h"
#include "control/tls/judge.h"
#include "dataplane/base/wipe.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/random_seed.h"
#include "dataplane/system/secret_memory.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

constexpr int kTurnsMax = 2;
constexpr int kJudgedInATurnMax = 4;  // each takes a signature check for each link of its chain
constexpr Nanos kStallReported = seconds(10);

PeerCertificate copy_of(const PeerCertificate& peer) {
  X509_up_ref(peer.own.get());
  return {.own = Certificate(peer.own.get()),
          .others = CertificateStack(
              peer.others == nullptr ? nullptr : X509_chain_up_ref(peer.others.get()))};
}

}  // namespace

void LinkKeys::set_config(const NodeConfig& config) {
  is_enabled_ = config.security.tls_enabled;
  if (cluster_ != config.cluster_name || directory_ != config.security.tls_directory) {
    // Certificates name the cluster: all begins anew.
    agreements_.clear();
    state_.credentials = nullptr;
    state_.peers = nullptr;
  }
  cluster_ = config.cluster_name;
  self_ = config.local_node.node_id;
  directory_ = config.security.tls_directory;
  renewal_ = seconds(config.security.renew_keys_s);
  if (std::exchange(is_configured_, true)) {
    run([config](CertificateKeeper& keeper) { keeper.set_config(config, monotonic_now()); });
  } else {
    keeper_.set_config(config, monotonic_now());
    take_up(keeper_.state(), keeper_.take_outbox());
  }
  if (!is_enabled_) return;
  std::erase_if(agreements_, [&](const auto& entry) {
    return std::ranges::none_of(
        config.cluster_nodes, [&](const PeerConfig& peer) { return peer.node_id == entry.first; });
  });
  for (const PeerConfig& peer : config.cluster_nodes) {
    const TlsHandshake::Ends ends{cluster_, self_, peer.node_id, config.security.suite,
                                  config.security.post_quantum == PostQuantum::kRequired};
    const auto [place, is_new] =
        agreements_.try_emplace(peer.node_id, ends, renewal_, Prng{random_seed()});
    if (!is_new) continue;
    protect_secret(&place->second, sizeof place->second);
    place->second.wait_for_turns();
    place->second.set_credentials(state_.credentials);
  }
  recall_peers();
}

// Gives agreements the certificates that an earlier control process has agreed on secrets with.
void LinkKeys::recall_peers() {
  if (state_.peers == nullptr) return;
  for (const auto& [node, certificate] : *state_.peers) {
    const auto found = agreements_.find(node);
    if (found == agreements_.end() || found->second.peer().own != nullptr) continue;
    found->second.recall_peer(copy_of(*certificate));
    unjudged_.insert(node);  // the certificate may have been revoked since
  }
}

// ---- the certificate thread ----

void LinkKeys::run(Task task, bool* pending) {
  const std::weak_ptr<bool> is_alive = is_alive_;
  const bool is_queued = thread_.run([this, is_alive, pending, task = std::move(task)] {
    task(keeper_);
    asio::post(loop_, [this, is_alive, pending, state = keeper_.state(),
                       outbox = keeper_.take_outbox()]() mutable {
      if (is_alive.expired() || is_stopped_) return;
      if (pending != nullptr) *pending = false;
      take_up(std::move(state), outbox);
    });
  });
  if (pending != nullptr) *pending = is_queued;
}

void LinkKeys::take_up(CertificateState state, const Outbox& outbox) {
  for (const auto& line : outbox.lines) line(log_);
  static_assert(kRenewalBytesMax <= host::kControlPayloadMax);
  for (const auto& [peer, message] : outbox.messages) {
    if (message.size() <= kRenewalBytesMax)
      (void)channel_.send(peer, host::kSystemRenewal, message);
  }
  if (state.cluster != cluster_ || state.directory != directory_) return;  // an earlier task's
  const bool is_news = state.judgement_version != state_.judgement_version ||
                       state.credentials != state_.credentials;
  const bool had_peers = state_.peers != nullptr;
  state_ = std::move(state);
  if (!had_peers) recall_peers();
  if (is_news) {
    for (auto& [peer, agreement] : agreements_) {
      agreement.set_credentials(state_.credentials);
      unjudged_.insert(peer);
    }
  }
  if (!unjudged_.empty()) pump();
}

void LinkKeys::learn(TrustFacts more) {
  unsent_.merge(more);
  std::erase_if(unsent_, [this](const auto& fact) { return state_.trust->contains(fact.first); });
  if (unsent_.empty() || is_learning_) return;
  run([facts = unsent_](CertificateKeeper& keeper) { keeper.learn(facts, monotonic_now()); },
      &is_learning_);
  if (is_learning_) unsent_.clear();
}

absl::StatusOr<RemovalPlan> LinkKeys::plan_removal(NodeId node, bool keeps_access,
                                                   bool revokes_people) const {
  if (!is_enabled_) return RemovalPlan{};
  if (state_.credentials == nullptr) return absl::FailedPreconditionError(state_.fault);
  return control::plan_removal(*state_.credentials->issuers(), cluster_, node, keeps_access,
                               revokes_people);
}

void LinkKeys::renew(CertificateKind kind, std::span<const NodeId> ask, Nanos now) {
  if (!is_enabled_ || ask.empty() || is_renewing_[kind]) return;
  std::vector<NodeId> nodes(ask.begin(), ask.end());
  // Clients have to verify a gateway's chain, and some accept only a short one.
  if (kind == CertificateKind::kGateway) {
    std::ranges::stable_sort(nodes, {}, [this](NodeId node) { return issuer_ranks_[node]; });
  }
  run([kind, nodes, now](CertificateKeeper& keeper) { keeper.renew(kind, nodes, now); },
      &is_renewing_[kind]);
}

CertificateFacts LinkKeys::certificate() const {
  if (credentials() == nullptr) return {};
  CertificateFacts facts = state_.certificate;
  const std::optional<Nanos> since = thread_.stalled_since();
  if (since && monotonic_now() - *since > kStallReported) {
    facts.warnings.push_back(
        cat("it takes up no certificates or revocations, since its files do not respond; fix: "
            "check the disk of ",
            directory_));
  }
  return facts;
}

// ---- between agreements and the dataplane ----

bool LinkKeys::on_message(NodeId from, std::uint32_t type, std::span<const std::byte> payload) {
  const bool is_renewal = type == host::kSystemRenewal;
  if (type != host::kSystemHandshake && type != host::kSystemWantsSecret && !is_renewal) {
    return false;
  }
  const auto found = agreements_.find(from);
  if (!is_enabled_ || found == agreements_.end()) return true;
  const Nanos now = monotonic_now();
  if (is_renewal) {
    // Peers send again. A stalled disk must leave room in the queue for what is not repeated.
    if (now - thread_.stalled_since().value_or(now) > seconds(1)) return true;
    Task task = [from,
                 message = std::vector(payload.begin(), payload.end())](CertificateKeeper& keeper) {
      keeper.on_message(from, message, monotonic_now());
    };
    if (purpose_of_renewal(payload) != Purpose::kIssuer || !is_renewal_request(payload)) {
      run(std::move(task));
    } else if (ask_voters_ && awaiting_voters_.insert(from).second) {
      asio::co_spawn(loop_, pass_on_if_voter(from, std::move(task)), rethrow);
    }
    return true;
  }
  if (type == host::kSystemHandshake) {
    found->second.on_frame(payload, now);
  } else {
    found->second.want(now);
  }
  channel_.together([&] { pump(from); });
  return true;
}

asio::awaitable<void> LinkKeys::pass_on_if_voter(NodeId from, Task task) {
  const std::uint64_t voters = co_await ask_voters_();
  awaiting_voters_.erase(from);
  if (has_node(voters, from) && !is_stopped_) run(std::move(task));
}

void LinkKeys::tick(const NodeTable& table) {
  standing_.is_attached = channel_.is_attached();
  if (!is_ticking_) {
    run([standing =
             standing_](CertificateKeeper& keeper) { keeper.tick(standing, monotonic_now()); },
        &is_ticking_);
  }
  learn({});
  if (!is_enabled_) return;
  issuer_ranks_[self_] = state_.issuer_rank;
  for (const auto& [peer, agreement] : agreements_)
    issuer_ranks_[peer] = table.at(peer).record.issuer;
  pump();
}

// A few in each turn of the loop. A revoked peer's secrets end, and the others are renewed.
void LinkKeys::judge_some_peers(Nanos now) {
  for (int i = 0; i < kJudgedInATurnMax && !unjudged_.empty(); ++i) {
    const auto found = agreements_.find(unjudged_.extract(unjudged_.begin()).value());
    if (found != agreements_.end()) found->second.renew_soon(now);
  }
}

void LinkKeys::on_attached() {
  for (const auto& [peer, agreement] : agreements_) unjudged_.insert(peer);
  pump();
}

void LinkKeys::stop() {
  is_stopped_ = true;
  timer_.cancel();
}

// Returns its next deadline.
Nanos LinkKeys::pump_one(NodeId peer, KeyAgreement& agreement, Nanos now) {
  if (agreement.must_end_secrets()) {
    // Before it gets another.
    if (!channel_.post(make_command(host::ControlCommandKind::kEndSecrets, peer))) return kNever;
    agreement.on_secrets_ended();
  }
  if (agreement.agreed()) {
    if (install(peer, *agreement.agreed())) {
      const auto shown = std::make_shared<const PeerCertificate>(copy_of(agreement.peer()));
      run([peer, shown](CertificateKeeper& keeper) {
        keeper.remember_peer(peer, shown, monotonic_now());
      });
      (void)agreement.take_agreed();
    }
  }
  for (auto frame = agreement.poll_frame(now); !frame.empty(); frame = agreement.poll_frame(now)) {
    // If it finds no room, a frame with bytes is sent again later.
    if (!channel_.post(make_command(host::ControlCommandKind::kHandshake, peer, frame))) break;
  }
  const Nanos next = agreement.next_deadline();
  counts_.failed += agreement.take_failed_count();
  for (auto agreed = agreement.take_agreed_count(); agreed > 0; --agreed) {
    ++counts_.agreed;
    run([peer](CertificateKeeper& keeper) { keeper.on_handshake(peer); });
    on_handshake_(peer, "");
  }
  std::string& told = told_[peer];
  std::string problem = without_clocks(agreement.problem());
  if (problem == told) return next;
  told = std::move(problem);
  if (told.empty()) return next;
  log_.warning(agreement.problem(), {{"peer", peer.value}});
  on_handshake_(peer, agreement.problem());
  return next;
}

// Begins handshakes, a few at a time. Where many nodes share CPUs, thousands at once would all take
// too long, and begin again. Returns the next deadline.
Nanos LinkKeys::give_turns(Nanos now) {
  for (Nanos next = kNever;;) {
    const auto first = std::ranges::max_element(
        agreements_, {}, [](const auto& entry) { return entry.second.urgency(); });
    if (first == agreements_.end() || !first->second.wants_turn()) return next;
    int turns = 0;
    for (const auto& [peer, agreement] : agreements_) {
      if (agreement.turn_end() <= now) continue;
      ++turns;
      next = std::min(next, agreement.turn_end());
    }
    if (turns >= kTurnsMax) return next;
    first->second.take_turn(now);
    next = std::min(next, pump_one(first->first, first->second, now));
  }
}

void LinkKeys::pump(NodeId only) {
  if (!channel_.is_attached()) return;  // on_attached() goes on
  const Nanos now = monotonic_now();
  if (!unjudged_.empty()) only = kNoNode;
  judge_some_peers(now);
  Nanos next = unjudged_.empty() ? kNever : now;
  for (auto& [peer, agreement] : agreements_) {
    if (only == kNoNode || peer == only) next = std::min(next, pump_one(peer, agreement, now));
  }
  next = std::min(next, give_turns(now));
  if (only != kNoNode && next >= next_pump_) return;
  next_pump_ = next;
  if (next == kNever || is_stopped_) return;
  const Nanos wait = std::max(next - now, milliseconds(1));
  timer_.expires_after(std::chrono::nanoseconds(wait.count));
  timer_.async_wait([this](const asio::error_code& error) {
    if (!error && !is_stopped_) pump();
  });
}

// False when the dataplane can't take it now: the peer then waits for our last frames.
bool LinkKeys::install(NodeId peer, const KeyAgreement::Agreed& agreed) {
  host::SecretParameters parameters{};
  parameters.id = agreed.secret.id;
  parameters.sends = agreed.sends ? 1 : 0;
  std::ranges::copy(agreed.secret.bytes, parameters.bytes);
  host::ControlCommand command{};
  command.kind = host::ControlCommandKind::kInstallSecret;
  command.node = peer.value;
  command.length = sizeof parameters;
  std::memcpy(command.payload, &parameters, sizeof parameters);
  const bool is_posted = channel_.post(command);
  wipe(&command, sizeof command);
  wipe(&parameters, sizeof parameters);
  if (is_posted) log_.debug("a secret for a link", {{"peer", peer.value}});
  return is_posted;
}

std::map<NodeId, std::string> LinkKeys::groups() const {
  std::map<NodeId, std::string> all;
  for (const auto& [peer, agreement] : agreements_) {
    if (!agreement.group().empty()) all[peer] = agreement.group();
  }
  return all;
}

std::map<NodeId, std::string> LinkKeys::problems() const {
  std::map<NodeId, std::string> all;
  if (!is_enabled_) return all;
  for (const auto& [peer, agreement] : agreements_) {
    const std::string& problem = state_.credentials == nullptr ? state_.fault : agreement.problem();
    if (!problem.empty()) all[peer] = problem;
  }
  return all;
}

}  // namespace ringroad::control
