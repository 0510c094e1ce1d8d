// The phases of a run, the times of requests, and the choice of their nodes.
#include "tools/ringroad-gen/consensus_role.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "dataplane/base/check.h"
#include "dataplane/base/endpoint_set.h"
#include "dataplane/base/limits.h"
#include "dataplane/core/local_service.h"
#include "dataplane/host/registry_protocol.h"

namespace ringroad::gen {
namespace {

constexpr Nanos kServeInterval = milliseconds(5);
constexpr Nanos kOverdue = milliseconds(500);  // beyond the node's own patience
constexpr Nanos kDrainMax = seconds(20);

}  // namespace

ConsensusRole::Client::Client(std::uint16_t name, const ConsensusLoad& load)
    : registry({.name = name, .patience = load.patience, .grace = kOverdue, .insists = true}),
      writes(std::in_place, registry, load.message_bytes_max) {}

ConsensusRole::ConsensusRole(const ConsensusLoad& load)
    : load_(load),
      prng_(load.seed),
      folder_(absl::StrCat("gen/", absl::Hex(load.seed), "/")),
      folder_end_(absl::StrCat("gen/", absl::Hex(load.seed), "0")),
      latency_(load.clock) {
  RR_CHECK(load_.depth >= 1 && load_.depth <= kDepthMax && load_.size >= sizeof(Slot::written));
  RR_CHECK(!load_.nodes.empty());
  value_.resize(load_.size);
  Prng fill = prng_.fork();
  if (!load_.is_compressible) {
    for (std::byte& byte : value_) byte = static_cast<std::byte>(fill.next());
  }
  for (std::uint32_t c = 0; c < load_.clients; ++c)
    clients_.emplace_back(static_cast<std::uint16_t>(c), load_);
  slots_.resize(std::size_t{load_.clients} * load_.depth);
  for (std::uint32_t i = 0; i < slots_.size(); ++i) {
    slots_[i].client = i / load_.depth;
    slots_[i].key = absl::StrCat(folder_, i);
    clients_[slots_[i].client].free.push_back(i);
  }
  for (const NodeId node : load_.nodes) alive_.insert(node);
}

// ---- passes ----

std::uint32_t ConsensusRole::poll(Nanos now, Sender& sender) {
  state_.at = now;
  if (phase_since_ == Nanos{}) phase_since_ = now;
  if (reader_.is_wanted()) [[unlikely]]
    reader_.answer([this](ConsensusSnapshot& out) { snapshot(out); });
  if (done()) return 0;
  advance(now);
  std::uint32_t work = 0;
  if (state_.phase == ConsensusPhase::kOpening) {
    for (std::uint32_t c = 0; c < clients_.size(); ++c) {
      Client& client = clients_[c];
      const bool has_begun = client.registry.has_session() || client.free.size() < load_.depth;
      if (has_begun || home(c) != sender.self()) continue;
      begin(c, Ask::kOpen, now, now);
      ++work;
    }
  } else if (state_.phase == ConsensusPhase::kWarmingUp ||
             state_.phase == ConsensusPhase::kMeasuring) {
    work += load_.rate_per_s > 0 ? ask_as_due(now, sender) : ask_new(now, sender);
  } else if (state_.phase == ConsensusPhase::kChecking) {
    for (; to_check_ < slots_.size(); ++to_check_) {
      const Slot& slot = slots_[to_check_];
      if (slot.written == 0 || slot.is_lost) continue;
      if (home(slot.client) != sender.self()) break;
      begin(slot.client, Ask::kCheck, now, now);
      ++work;
    }
  } else if (state_.phase == ConsensusPhase::kRemoving) {
    const bool is_next = has_keys_ && under_way_ == 0 && home(0) == sender.self();
    if (is_next) begin(0, Ask::kRemove, now, now);
    work += is_next ? 1 : 0;
  }
  if (std::exchange(has_begun_, false) || now >= serve_at_) work += serve_clients(now, sender);
  return work;
}

void ConsensusRole::advance(Nanos now) {
  const auto enter = [&](ConsensusPhase phase) {
    state_.phase = phase;
    phase_since_ = now;
  };
  const bool is_stopping = is_stopping_.load(std::memory_order_relaxed);
  if (!failure_.empty() && state_.phase != ConsensusPhase::kRemoving) {
    if (state_.phase == ConsensusPhase::kOpening || state_.counters.refused == 0) {
      is_done_.store(true, std::memory_order_relaxed);
      return;
    }
    end_requests();
    enter(ConsensusPhase::kRemoving);
  }
  switch (state_.phase) {
    case ConsensusPhase::kOpening:
      if (is_stopping) {
        is_done_.store(true, std::memory_order_relaxed);
      } else if (std::ranges::all_of(clients_, &RegistryClient::has_session, &Client::registry)) {
        enter(ConsensusPhase::kWarmingUp);
        if (load_.rate_per_s > 0) schedule_ = Schedule(load_.rate_per_s, now, 0, load_.batch);
      }
      break;
    case ConsensusPhase::kWarmingUp:
      if (is_stopping || now - phase_since_ >= load_.warmup) {
        enter(ConsensusPhase::kMeasuring);
        state_.measured_from = now;
      }
      break;
    case ConsensusPhase::kMeasuring:
      if (is_stopping || now - phase_since_ >= load_.duration) {
        enter(ConsensusPhase::kDraining);
        state_.measured_until = now;
      }
      break;
    case ConsensusPhase::kDraining:
      if (under_way_ == 0 || now - phase_since_ >= kDrainMax) {
        state_.counters.unanswered += under_way_;
        end_requests();
        enter(ConsensusPhase::kChecking);
      }
      break;
    case ConsensusPhase::kChecking:
      if ((to_check_ == slots_.size() && under_way_ == 0) || now - phase_since_ >= kDrainMax) {
        state_.counters.missing += under_way_ + (slots_.size() - to_check_);
        end_requests();
        enter(ConsensusPhase::kRemoving);
      }
      break;
    case ConsensusPhase::kRemoving:
      if (!has_keys_ || now - phase_since_ >= kDrainMax) {
        enter(ConsensusPhase::kDone);
        is_done_.store(true, std::memory_order_relaxed);
      }
      break;
    case ConsensusPhase::kDone:
      break;
  }
}

// Each client in turn, as many at a time as belong together.
std::uint32_t ConsensusRole::ask_new(Nanos now, Sender& sender) {
  std::uint32_t asked = 0;
  for (std::uint32_t c = 0; c < clients_.size(); ++c) {
    if (home(c) != sender.self()) continue;
    const Client& client = clients_[c];
    while (client.free.size() >= load_.batch) {
      for (std::uint32_t i = 0; i < load_.batch; ++i) {
        const Ask ask = prng_.below(100) < load_.read_percent ? Ask::kRead : Ask::kWrite;
        begin(c, ask, now, now);
        ++asked;
      }
    }
  }
  return asked;
}

// Serves the clients in turn, a batch at a time.
std::uint32_t ConsensusRole::ask_as_due(Nanos now, Sender& sender) {
  std::uint32_t asked = 0;
  has_due_ = false;
  while (schedule_.is_due(now)) {
    std::uint32_t tries = 0;
    while (tries < clients_.size() && clients_[next_client_].free.size() < load_.batch) {
      next_client_ = (next_client_ + 1) % load_.clients;
      ++tries;
    }
    if (tries == clients_.size()) {
      ++state_.counters.late;
      return asked;
    }
    if (home(next_client_) != sender.self()) {
      has_due_ = true;  // its own node's pass is next
      return asked;
    }
    for (std::uint32_t i = 0; i < load_.batch; ++i) {
      const Ask ask = prng_.below(100) < load_.read_percent ? Ask::kRead : Ask::kWrite;
      begin(next_client_, ask, schedule_.intended(now), now);
      ++asked;
    }
    schedule_.advance();
    next_client_ = (next_client_ + 1) % load_.clients;
  }
  return asked;
}

// The node that a client asks: the leader, or with `spreads` one of its own, while they live.
NodeId ConsensusRole::home(std::uint32_t client) const {
  if (!load_.spreads && state_.leader != kNoNode && is_alive(state_.leader)) return state_.leader;
  for (std::size_t i = 0; i < load_.nodes.size(); ++i) {
    const NodeId node = load_.nodes[(client + i) % load_.nodes.size()];
    if (is_alive(node)) return node;
  }
  return kNoNode;
}

// Requests that wait for the pass of their own node, or for room there, go in the next pass.
std::uint32_t ConsensusRole::serve_clients(Nanos now, Sender& sender) {
  const std::uint64_t repeated = state_.counters.repeated;
  serve_at_ = now + kServeInterval;
  for (std::uint32_t c = 0; c < clients_.size(); ++c) {
    Client& client = clients_[c];
    RegistryClient& registry = client.registry;
    if (client.writes) client.writes->send(now, true);
    if (registry.next_deadline() <= now) {
      registry.on_time(now);
      if (home(c) == sender.self()) send(client, now, sender);
    }
    take_ends(client);
    if (registry.next_deadline() <= now) serve_at_ = now;
    if (client.writes) serve_at_ = std::min(serve_at_, client.writes->next_deadline());
  }
  return static_cast<std::uint32_t>(state_.counters.repeated - repeated);
}

void ConsensusRole::send(Client& client, Nanos now, Sender& sender) {
  while (const auto request = client.registry.poll_request(now)) {
    const SendResult result =
        sender.send({.to = sender.self(),
                     .type = kRegistryRequest,
                     .priority = Priority{1},
                     .owner = kInlineEndpoint,
                     .length = static_cast<std::uint32_t>(request->bytes.size()),
                     .payload = request->bytes.data(),
                     .token = request->token});
    if (result != SendResult::kAccepted) return;
    client.registry.on_sent(now);
    client.nodes_asked.insert(sender.self());
    state_.counters.repeated += request->is_repeated ? 1 : 0;
  }
}

Nanos ConsensusRole::next_deadline() const {
  if (done()) return kNever;
  Nanos next = under_way_ > 0 ? serve_at_ : state_.at + kServeInterval;
  if (load_.rate_per_s > 0 && state_.phase != ConsensusPhase::kOpening) {
    next = std::min(next, schedule_.intended(state_.at));
  }
  return next;
}

void ConsensusRole::publish() { latency_.settle(state_.at); }

// ---- what comes back ----

void ConsensusRole::on_outcome(NodeId /*peer*/, std::uint64_t /*token*/, Outcome outcome) {
  if (outcome == Outcome::kNoReceiver && failure_.empty()) {
    failure_ =
        "this node takes no part in consensus; fix: give it /consensus/directory and a log "
        "(ringroad log format), or ask another node with --node";
  }
}

DeliverResult ConsensusRole::on_message(const InboundMessage& message) {
  host::RegistryReplyHeader header;
  if (message.type != kRegistryReply || message.length < sizeof header) {
    return DeliverResult::kNoReceiver;
  }
  std::span<const std::byte> bytes;
  if (message.pieces.size() == 1) {
    bytes = message.pieces.front();
  } else {
    answer_.resize(message.length);
    message.copy_to(answer_.data());
    bytes = answer_;
  }
  std::memcpy(&header, bytes.data(), sizeof header);
  const std::uint16_t client = RegistryClient::name_of(header.token);
  if (client >= clients_.size()) return DeliverResult::kDelivered;
  if (header.leader != 0) state_.leader = NodeId{header.leader};
  const auto outcome = static_cast<std::size_t>(header.outcome);
  if (outcome < state_.counters.outcomes.size()) ++state_.counters.outcomes[outcome];
  if (header.outcome == host::RegistryOutcome::kMalformed ||
      header.outcome == host::RegistryOutcome::kOtherVersion) {
    failure_ = "the node does not understand what it is asked; fix: use a generator of its version";
  }
  Client& asker = clients_[client];
  asker.registry.on_reply(bytes, state_.at);
  take_ends(asker);
  if (asker.writes) serve_at_ = std::min(serve_at_, asker.writes->next_deadline());
  return DeliverResult::kDelivered;
}

// ---- an embedded cluster's nodes ----

void ConsensusRole::on_node_gone(NodeId node) {
  alive_.erase(node);
  if (state_.leader == node) state_.leader = kNoNode;
  for (Client& client : clients_) {
    if (!client.nodes_asked.contains(node)) continue;
    client.nodes_asked.erase(node);
    client.registry.on_lost();
    serve_at_ = state_.at;
  }
}

void ConsensusRole::on_node_back(NodeId node) { alive_.insert(node); }

void ConsensusRole::begin_watch(Nanos now) {
  watch_ = {.since = now, .longest_gap = {}, .resumed = {}};
}

}  // namespace ringroad::gen
