#include "consensus/forward/forwarder.h"

#include <algorithm>
#include <utility>

namespace ringroad::forward {

namespace {

using host::RegistryOutcome;

// After the first ready offer, a round waits so long for further ones, so that nodes spread over
// the members.
constexpr Nanos kOfferWait = milliseconds(20);
// After so many timeouts, ready members of another history are accepted. So are those that stay
// behind: a cluster whose members were all rolled back keeps its id.
constexpr std::int64_t kTimeoutsUntilRestored = 10;
constexpr std::int64_t kTimeoutsInQueue = 2;
constexpr Nanos kNoConsensusLasts = seconds(1);
// Members count as equally near within this time, plus a quarter of the round trip.
constexpr Nanos kNearMargin = milliseconds(5);
constexpr Nanos kProbeNearerInterval = seconds(10);
// A client waits 100 ms beyond its patience (RegistryClient::Options). Half of that is for the
// path.
constexpr Nanos kClientGrace = milliseconds(50);

}  // namespace

Forwarder::Forwarder(const Config& config, Send send, OnReply on_reply, Nanos now)
    : config_(config),
      send_(std::move(send)),
      on_reply_(std::move(on_reply)),
      started_at_(now),
      last_connection_(config.first_connection) {}

Header Forwarder::header_of(Header::Type type) const {
  return {.type = type, .message_bytes_max = config_.message_bytes_max};
}

Nanos Forwarder::timeout_for(raft::NodeSet peers) const {
  Nanos longest;
  for (const NodeId node : peers) longest = std::max(longest, config_.round_trip(node));
  return config_.timeout + longest * 2;
}

// ---- programs ----

void Forwarder::set_name(const Asker& asker, std::string_view name) {
  write_name(asker.program, names_[asker.program] = {asker.generation, std::string(name)});
}

void Forwarder::write_name(std::uint16_t program, const Name& name) {
  if (!channel_) return;
  channel_->write({.type = Record::Type::kName, .program = program, .generation = name.generation},
                  std::as_bytes(std::span(name.text)));
}

// Only the present member closes their sessions. Those that it never saw expire.
void Forwarder::end_programs(std::uint16_t program, std::uint32_t generation) {
  names_.erase(program);
  if (!channel_) return;
  channel_->write({.type = Record::Type::kGone, .program = program, .generation = generation}, {});
}

void Forwarder::submit(const Asker& asker, std::uint8_t share,
                       const host::RegistryRequestHeader& header, Bytes body, Nanos now) {
  const Request request{asker, share, header};
  const std::size_t unsent = channel_ ? channel_->unsent_bytes() : queued_bytes_;
  if (sizeof header + body.size() > kRecordBytesMax)
    return fail(request, RegistryOutcome::kTooLarge);
  if (queued_.size() + in_flight_.size() >= kRequestsMax || unsent > config_.unsent_bytes_max) {
    return fail(request, RegistryOutcome::kBusy);
  }
  if (channel_) return write(request, body);
  queued_.push_back({request, now, {body.begin(), body.end()}});
  queued_bytes_ += body.size();
}

// A read that waits for news is answered at its deadline, so it gets less time than the client has.
// Other requests keep all of it: they are answered when they are done.
void Forwarder::write(const Request& request, Bytes body, Nanos waited) {
  RR_CHECK(channel_.has_value());
  host::RegistryRequestHeader header = request.header;
  header.token = ++last_token_;
  const Nanos patience = milliseconds(header.patience_ms);
  const Nanos spent = waited + config_.round_trip(member()) * 5 / 4 - kClientGrace;
  const Nanos left = std::clamp(patience - spent, patience / 4, patience);
  if ((header.flags & host::kWaits) != 0) {
    header.patience_ms = static_cast<std::uint32_t>(left.count / milliseconds(1).count);
  }
  in_flight_.emplace_hint(in_flight_.end(), header.token, request);
  channel_->write({.share = request.share,
                   .program = request.asker.program,
                   .generation = request.asker.generation},
                  raw_bytes(header), body);
}

void Forwarder::fail(const Request& request, RegistryOutcome outcome) {
  host::RegistryReplyHeader reply{};
  reply.token = request.header.token;
  reply.version = host::kRegistryVersion;
  reply.verb = request.header.verb;
  reply.outcome = outcome;
  on_reply_(request.asker, reply, {});
}

// ---- peers ----

void Forwarder::on_message(NodeId from, const Message& message, Nanos now) {
  const Header& header = message.header;
  if (header.type == Header::Type::kOffer) return on_offer(from, message, now);
  if (header.type == Header::Type::kProbe) {
    send_(from, raw_bytes(header_of(Header::Type::kOffer)), {});
    return;
  }
  if (!channel_ || from != channel_->peer() || header.connection != channel_->id()) return;
  applied_ = std::max(applied_, header.applied);
  health_ = header.health;
  if (health_ == Health::kReady) other_ready_since_.reset();
  ping_at_ = now + timeout_for({from});
  unanswered_pings_ = 0;
  const auto take = [this](const Record& record, Bytes body) { return on_record(record, body); };
  if (header.type != Header::Type::kReplies || health_ == Health::kNoMember ||
      !channel_->receive(message, take)) {
    disconnect();
  }
}

bool Forwarder::on_record(const Record& record, Bytes body) {
  host::RegistryReplyHeader reply{};
  if (record.type != Record::Type::kReply || body.size() < sizeof reply) return false;
  std::memcpy(&reply, body.data(), sizeof reply);
  // These concern only that member. Another one can serve the request.
  if (reply.outcome == RegistryOutcome::kStopped || reply.outcome == RegistryOutcome::kNotMember) {
    return false;
  }
  const auto at = in_flight_.find(reply.token);
  if (at == in_flight_.end()) return false;
  reply.token = at->second.header.token;
  if (body.size() > config_.message_bytes_max) {
    fail(at->second, RegistryOutcome::kTooLarge);
  } else {
    on_reply_(at->second.asker, reply, body.subspan(sizeof reply));
  }
  in_flight_.erase(at);
  return true;
}

bool Forwarder::accept_history(const History& offered, bool is_ready, Nanos now) {
  if (!history_) return true;
  if (offered.number_base == history_->number_base &&
      (offered.id == history_->id || offered.id == 0 || history_->id == 0)) {
    if (is_ready) other_ready_since_.reset();
    return true;
  }
  if (offered.number_base <= history_->number_base) return false;
  // The first choice is corrected at once: the restored members' offers may only have been slower.
  if (now - first_connected_at_ >= kStartTime) {
    if (!is_ready) return false;
    if (!other_ready_since_) other_ready_since_ = now;
    if (now - *other_ready_since_ < timeout_for(members_) * kTimeoutsUntilRestored) return false;
  }
  history_ = offered;
  applied_ = 0;
  other_ready_since_.reset();
  disconnect();
  return true;
}

void Forwarder::on_offer(NodeId from, const Message& message, Nanos now) {
  const Header& offer = message.header;
  History offered;
  if (message.payload.size() >= sizeof offered) {
    std::memcpy(&offered, message.payload.data(), sizeof offered);
  }
  if (round_) round_->silent.erase(from);
  if (offer.health == Health::kNoMember) return;
  members_.insert(from);
  offered_at_ = now;
  no_consensus_until_ = kNever;
  // The present member's history gets its id some time after its start.
  if (from == member() && offered.id != 0) history_ = offered;
  const bool is_ready = offer.health == Health::kReady;
  if (!accept_history(offered, is_ready, now) || from == member()) return;
  if (channel_ && is_ready && offer.applied >= applied_ && is_much_nearer(from)) disconnect();
  if (!round_) return;
  if (!channel_ && offer.applied < applied_) {
    round_->ends = std::min(round_->ends, round_->begun + config_.timeout / 4);
    if (!is_ready) return;
    if (!behind_since_) behind_since_ = now;
    if (now - *behind_since_ < timeout_for(members_) * kTimeoutsUntilRestored) return;
  }
  offers_[from.value] = offer;
  offered_histories_[from.value] = offered;
  if (is_ready) round_->first_ready_at = std::min(round_->first_ready_at, now);
  (is_ready ? round_->ready : round_->degraded).insert(from);
}

void Forwarder::on_unreachable(NodeId node) {
  if (round_) round_->silent.erase(node);
  if (node == member()) disconnect();
}

// ---- choosing a member ----

void Forwarder::poll(Nanos now, raft::NodeSet links) {
  next_poll_ = kNever;
  if (now >= no_consensus_until_) no_consensus_until_ = kNever;
  if (channel_ && !links.contains(member())) disconnect();
  flush(now);
  const bool is_suspect = health_ != Health::kReady || unanswered_pings_ > 1;
  if (!queued_.empty() || (!in_flight_.empty() && is_suspect)) {
    search(now, links);
    expire_queued(now, links);
    next_poll_ = std::min(next_poll_, now + kOfferWait);
  } else if (!channel_ || !is_suspect) {
    round_.reset();
    if (!in_flight_.empty()) probe_nearer(now, links);
  }
  next_poll_ = std::min(next_poll_, no_consensus_until_);
}

void Forwarder::flush(Nanos now) {
  if (!channel_) return;
  if (!in_flight_.empty() && now >= ping_at_) {
    ping_at_ = now + timeout_for({member()});
    ++unanswered_pings_;
    channel_->force_message();
  }
  channel_->flush(header_of(unanswered_pings_ > 0 ? Header::Type::kPing : Header::Type::kRequests),
                  send_);
  if (!in_flight_.empty()) next_poll_ = ping_at_;
  if (channel_->has_unsent()) next_poll_ = now + kSendRetry;
}

bool Forwarder::is_much_nearer(NodeId node) const {
  return config_.round_trip(node) * 2 + kOfferWait < config_.round_trip(member());
}

void Forwarder::probe_nearer(Nanos now, raft::NodeSet links) {
  if (now < probe_nearer_at_) return;
  probe_nearer_at_ = now + kProbeNearerInterval;
  for (const NodeId node : links) {
    if (is_much_nearer(node)) send_(node, raw_bytes(header_of(Header::Type::kProbe)), {});
  }
}

void Forwarder::search(Nanos now, raft::NodeSet links) {
  if (!round_) return begin_round(now, (links & members_).empty() ? links : links & members_);
  const bool is_over = now >= round_->ends, has_all = round_->silent.empty();
  if (!round_->ready.empty() &&
      (has_all || is_over || now - round_->first_ready_at >= kOfferWait)) {
    // While the old member replies, `applied_` moves on. So a new round makes the choice.
    return channel_ ? disconnect() : connect(round_->ready, now);
  }
  if (!channel_ && !round_->degraded.empty() && (has_all || is_over)) {
    return connect(round_->degraded, now);
  }
  if (is_over || (members_.empty() && !(links - round_->asked).empty())) begin_round(now, links);
}

void Forwarder::begin_round(Nanos now, raft::NodeSet links) {
  round_ = Round{.begun = now, .ends = now + timeout_for(links), .asked = links, .silent = links};
  for (const NodeId node : links) send_(node, raw_bytes(header_of(Header::Type::kProbe)), {});
}

void Forwarder::expire_queued(Nanos now, raft::NodeSet links) {
  if (now - started_at_ < kStartTime && links.count() < config_.peers_expected) return;
  const bool all_declined = members_.empty() && round_ && round_->silent.empty();
  while (!queued_.empty() &&
         (all_declined || now - queued_.front().since >= timeout_for(links) * kTimeoutsInQueue)) {
    // No reply can say "no consensus". The library retries after "no leader", and learns it then.
    if (members_.empty()) no_consensus_until_ = now + kNoConsensusLasts;
    const bool should_retry = members_.empty() || offered_at_ > queued_.front().since;
    fail(queued_.front().request,
         should_retry ? RegistryOutcome::kNoLeader : RegistryOutcome::kNoQuorum);
    queued_bytes_ -= queued_.front().body.size();
    queued_.pop_front();
  }
}

void Forwarder::connect(raft::NodeSet candidates, Nanos now) {
  // The first connection may have a choice of histories, and takes the one restored last.
  const auto base_of = [this](NodeId node) { return offered_histories_[node.value].number_base; };
  std::uint64_t latest = 0;
  for (const NodeId node : candidates) latest = std::max(latest, base_of(node));
  for (const NodeId node : candidates) {
    if (base_of(node) < latest) candidates.erase(node);
  }
  Nanos nearest = kNever;
  for (const NodeId node : candidates) nearest = std::min(nearest, config_.round_trip(node));
  raft::NodeSet near;
  for (const NodeId node : candidates) {
    if (config_.round_trip(node) <= nearest * 5 / 4 + kNearMargin) near.insert(node);
  }
  // Another thread measures the round trips, so they may all have grown meanwhile.
  if (!near.empty()) candidates = near;
  auto chosen = candidates.begin();
  for (std::uint32_t skip = config_.self.value % candidates.count(); skip > 0; --skip) ++chosen;
  const Header& offer = offers_[(*chosen).value];
  channel_.emplace(*chosen, ++last_connection_,
                   std::min(config_.message_bytes_max, offer.message_bytes_max));
  const History& offered = offered_histories_[(*chosen).value];
  if (!history_) first_connected_at_ = now;
  if (!history_ || offered.id != 0) history_ = offered;
  health_ = offer.health;
  applied_ = std::min(applied_, offer.applied);
  ping_at_ = now + timeout_for({*chosen});
  probe_nearer_at_ = now + kProbeNearerInterval;
  unanswered_pings_ = 0;
  round_.reset();
  behind_since_.reset();
  for (const auto& [program, name] : names_) write_name(program, name);
  for (const Queued& queued : std::exchange(queued_, {})) {
    write(queued.request, queued.body, now - queued.since);
  }
  queued_bytes_ = 0;
  flush(now);
}

void Forwarder::disconnect() {
  channel_.reset();
  round_.reset();
  for (const auto& [token, request] : in_flight_) fail(request, RegistryOutcome::kTimedOut);
  in_flight_.clear();
}

}  // namespace ringroad::forward
