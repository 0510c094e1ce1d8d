#include "control/tls/link_keys.h"

#include <algorithm>
#include <chrono>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "control/tls/judge.h"
#include "control/tls/peer_certificates.h"
#include "dataplane/base/wipe.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/random_seed.h"
#include "dataplane/system/secret_memory.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

constexpr Nanos kLookInterval = seconds(5);
// A new revocation list ends links. It first has to reach a node that revokes itself, or leave one.
constexpr Nanos kListPause = milliseconds(900);
constexpr int kTurnsMax = 2;

}  // namespace

void LinkKeys::set_config(const NodeConfig& config) {
  is_enabled_ = config.security.tls_enabled;
  if (!is_enabled_) return;
  if (cluster_ != config.cluster_name || directory_ != config.security.tls_directory) {
    // Certificates name the cluster: all begins anew.
    agreements_.clear();
    credentials_.reset();
    files_seen_.clear();
    in_file_.clear();
  }
  cluster_ = config.cluster_name;
  self_ = config.local_node.node_id;
  directory_ = config.security.tls_directory;
  renewal_ = seconds(config.security.renew_keys_s);
  std::erase_if(agreements_, [&](const auto& entry) {
    return std::ranges::none_of(
        config.cluster_nodes, [&](const PeerConfig& peer) { return peer.node_id == entry.first; });
  });
  peers_file_ = peer_certificates_file(config.host.socket);
  bool must_read = in_file_.empty();  // reading costs half a millisecond a certificate
  for (const PeerConfig& peer : config.cluster_nodes) {
    const TlsHandshake::Ends ends{cluster_, self_, peer.node_id, config.security.suite,
                                  config.security.post_quantum == PostQuantum::kRequired};
    const auto [place, is_new] =
        agreements_.try_emplace(peer.node_id, ends, renewal_, Prng{random_seed()});
    if (!is_new) continue;
    protect_secret(&place->second, sizeof place->second);
    place->second.wait_for_turns();
    place->second.set_credentials(credentials_);
    must_read = must_read || in_file_.contains(peer.node_id);
  }
  if (must_read) recall_peers();
  renewer_.set_config(config);
  revocations_.set_config(config);
  next_look_ = {};
}

// ---- whom the links' secrets were agreed on with ----

void LinkKeys::recall_peers() {
  for (auto& [node, certificate] : read_peer_certificates(peers_file_, cluster_)) {
    in_file_.try_emplace(node, pem_of(certificate));
    const auto found = agreements_.find(node);
    if (found == agreements_.end() || found->second.peer().own != nullptr) continue;
    found->second.recall_peer(std::move(certificate));
    // Else read_files() does it. The certificate may have been revoked since.
    if (credentials_ != nullptr) found->second.renew_soon(monotonic_now());
  }
}

void LinkKeys::remember_peer(NodeId peer, const KeyAgreement& agreement) {
  const std::string part = pem_of(agreement.peer());
  if (std::exchange(in_file_[peer], part) == part) return;
  const absl::Status status = write_peer_certificates(peers_file_, in_file_);
  if (status.ok()) return;
  log_.warning(
      cat("peers' certificates are not kept for the next control process: ", message_of(status)));
}

// ---- the node's files ----

void LinkKeys::look_at_files() {
  read_files();
  if (credentials_ != nullptr) renewer_.look(*credentials_);
}

void LinkKeys::read_files() {
  const std::string seen =
      stamp_of_files(directory_, {"ca.pem", "node.pem", "node.key", "crl.pem"});
  if (seen == files_seen_) return;
  files_seen_ = seen;
  auto read = Credentials::read(directory_, cluster_, self_);
  if (!read.ok()) {
    fault_ = std::string(read.status().message());
    if (absl::IsNotFound(read.status())) {
      absl::StrAppend(&fault_, "; fix: ringroad cert create --cluster ", cluster_, " --nodes ",
                      self_.value, " DIR, where DIR has the authority, then copy DIR/node-",
                      self_.value, " to ", directory_);
    }
    log_.error(fault_, {{"in force", credentials_ == nullptr ? "none" : "the files before"}});
    return;
  }
  fault_.clear();
  const bool is_renewed = credentials_ != nullptr;
  credentials_ = *std::move(read);
  log_.info(is_renewed ? "certificate taken up" : "certificate read",
            {{"directory", directory_},
             {"valid_until", time_text(X509_get0_notAfter(credentials_->certificate()))}});
  const Nanos now = monotonic_now();
  for (auto& [peer, agreement] : agreements_) {
    agreement.set_credentials(credentials_);
    agreement.renew_soon(now);
  }
}

CertificateFacts LinkKeys::certificate() const {
  if (!is_enabled_ || credentials_ == nullptr) return {};
  CertificateFacts facts = credentials_->facts();
  facts.fault = fault_;
  facts.gateway_ends = renewer_.gateway().ends;
  facts.has_gateway_ended = renewer_.gateway().has_ended;
  return facts;
}

// Warns once of each certificate that ends soon, or has ended.
void LinkKeys::warn_of_files() {
  CertificateFacts facts = certificate();
  facts.fault.clear();  // read_files() has told it
  std::vector<std::string> sentences = describe(facts, self_);
  if (sentences == warned_of_) return;
  warned_of_ = std::move(sentences);
  for (const std::string& sentence : warned_of_) log_.warning(sentence);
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
  if (is_renewal && is_revocation_message(payload)) {
    revocations_.on_message(from, payload, now);
    if (revocations_.take_change()) next_look_ = now + kListPause;
    return true;
  }
  if (is_renewal) {
    if (credentials_ != nullptr && renewer_.on_message(from, payload, *credentials_, now)) {
      look_at_files();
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

void LinkKeys::tick(const NodeTable& table, Nanos now) {
  if (!is_enabled_) return;
  revocations_.tick(now);
  if (revocations_.take_change()) next_look_ = now + kListPause;
  if (now >= next_look_) {
    next_look_ = now + kLookInterval;
    look_at_files();
    warn_of_files();
  }
  if (credentials_ != nullptr && renewer_.tick(*credentials_, table, now)) look_at_files();
  pump();
}

void LinkKeys::on_attached() {
  const Nanos now = monotonic_now();
  for (auto& [peer, agreement] : agreements_) agreement.renew_soon(now);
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
    remember_peer(peer, agreement);
    if (install(peer, *agreement.agreed())) (void)agreement.take_agreed();
  }
  for (auto frame = agreement.poll_frame(now); !frame.empty(); frame = agreement.poll_frame(now)) {
    // If it finds no room, a frame with bytes is sent again later.
    if (!channel_.post(make_command(host::ControlCommandKind::kHandshake, peer, frame))) break;
  }
  const Nanos next = agreement.next_deadline();
  counts_.failed += agreement.take_failed_count();
  for (auto agreed = agreement.take_agreed_count(); agreed > 0; --agreed) {
    ++counts_.agreed;
    revocations_.on_handshake(peer);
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
  Nanos next = kNever;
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
    const std::string& problem = credentials_ == nullptr ? fault_ : agreement.problem();
    if (!problem.empty()) all[peer] = problem;
  }
  return all;
}

}  // namespace ringroad::control
