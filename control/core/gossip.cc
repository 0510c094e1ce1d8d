// The timers, counted from when a node's record is due:
//
//   ping_timeout / 2                  it is asked for, and again after each ping_timeout
//   probe_interval + 2 round trips    the node is suspected
//   answer_timeout() + suspicion_min  it has failed
//   5 * suspicion_max                 it has failed, even if this node hears nobody
//
// A link needs about a round trip to resend a lost record, and so does a request to another peer.
#include "control/core/gossip.h"

#include <algorithm>
#include <bit>
#include <utility>

namespace ringroad::control {
namespace {

constexpr Nanos kRecordInterval = seconds(1);
// So many other nodes do not all die at once.
constexpr int kOthersMin = 3;
constexpr std::int64_t kDeafSuspicionsMax = 5;  // times suspicion_max
constexpr unsigned kHealthWorst = 8;
// A run and its successor never send together for so long, even if their records come late.
constexpr Nanos kOverlapMin = seconds(1);
// How long a second machine is named after its last record, and a last record is passed on.
constexpr Nanos kLastRecordLasts = seconds(60);
// Messages with records of other nodes in one tick. The dataplane has room for 128 messages.
constexpr std::size_t kPassedOnMax = 48;
constexpr int kPassedOnToOneMax = 16;  // nodes whose records one peer gets in a tick
// 64 needless records a second are fine, and 128 at once. A flood of them is remembered for 10 s.
constexpr Nanos kSurplusEach = seconds(1) / 64, kSurplusFine = seconds(2),
                kSurplusMax = seconds(12);
constexpr int kHelpersFew = 2;
// One overloaded peer must not delay the detection of other failures by much.
constexpr Nanos kRoundTripMax = milliseconds(500);

}  // namespace

Gossip::Gossip(NodeTable& table, std::uint64_t seed, const GossipTimers& timers, Nanos now)
    : table_(table),
      timers_(timers),
      interval_(std::min(kRecordInterval, timers.probe_interval * 4)),
      tick_interval_(std::clamp(timers.ping_timeout / 3, milliseconds(2), milliseconds(50))),
      prng_(seed),
      ticked_(now),
      round_begun_(now - interval_),
      heard_(now) {
  peer_of(table.self()).run = {.instance = InstanceId{prng_.next() | 1}, .first = now};
  table.own().member = MemberState::kAlive;
  table.own().member_since = now;
}

void Gossip::publish() {
  peer_of(table_.self()).run.fields = encode(table_.own().record);
  has_news_ = true;
}

void Gossip::leave() {
  table_.own().record.has_left = true;
  publish();
  round_begun_ = ticked_ - interval_;
}

void Gossip::set_round_trip(Nanos round_trip) { round_trip_ = std::min(round_trip, kRoundTripMax); }

Nanos Gossip::due_of(const NodeEntry& entry) const {
  return std::max(entry.told + interval_, peer_of(entry.node).excused_until);
}

// ---- records that come ----

bool Gossip::on_message(NodeId from, std::span<const std::byte> bytes, Nanos now) {
  const std::optional<GossipMessage> message = decode_gossip(from, bytes);
  if (!message || from == table_.self()) return false;
  peer_of(from).owed |= message->wanted;
  peer_of(from).digest = message->digest;
  return std::ranges::all_of(message->records,
                             [&](const GossipRecord& record) { return take(from, record, now); });
}

// A node's own record always counts. One that is passed on counts only while we lack a recent one,
// so nobody speaks for a node that we hear. False: the record is malformed.
bool Gossip::take(NodeId from, const GossipRecord& record, Nanos now) {
  NodeEntry& entry = table_.at(record.node);
  Peer& peer = peer_of(record.node);
  const bool is_direct = record.node == from;
  const Nanos sent = is_direct ? now : now - record.age;
  const bool is_overdue = now - entry.told >= interval_ + timers_.ping_timeout / 2;
  const bool is_lacking = entry.told_by == kNoNode || (is_overdue && sent > entry.told);
  const bool counts = is_direct || (is_lacking && record.node != table_.self());
  if (!counts)
    surplus_until_ = std::min(std::max(surplus_until_, now) + kSurplusEach, now + kSurplusMax);
  const bool is_held = record.instance == peer.run.instance;
  if ((is_held && !counts) || !is_news(record, is_direct)) return true;

  Run& run = is_held ? peer.run : peer.other;
  std::optional<NodeRecord> decoded;
  if (!is_held || !std::ranges::equal(record.fields, run.fields)) {
    decoded = decode_record(record.node, record.fields);
    if (!decoded) return false;
    if (run.instance != record.instance) run = {.instance = record.instance, .first = sent};
    run.endpoint = decoded->identity.endpoint;
    run.fields.assign(record.fields.begin(), record.fields.end());
  }
  run.version = record.version;
  run.latest = sent;
  if (!counts) return true;

  if (!std::exchange(run.was_held, true)) {
    if (entry.member) peer.change = GossipEventKind::kReplaced;
  } else if (is_held && decoded && decoded->identity != entry.record.identity) {
    peer.change = peer.change.value_or(GossipEventKind::kChanged);
  }
  if (!is_held) std::swap(peer.run, peer.other);
  if (decoded) entry.record = *std::move(decoded);
  entry.told = sent;
  entry.told_by = from;
  return true;
}

// A version that a third node passed on may be invented. It must not bar the true ones.
bool Gossip::is_news(const GossipRecord& record, bool is_direct) const {
  const NodeEntry& entry = table_.at(record.node);
  const Peer& peer = peer_of(record.node);
  if (record.instance != peer.run.instance) {
    return is_direct || record.instance != peer.other.instance ||
           record.version > peer.other.version;
  }
  if (record.version > peer.run.version) return true;
  if (entry.is_direct()) return false;
  return is_direct || (entry.lives() && record.version != peer.run.version);
}

// ---- a tick ----

Gossip::Output Gossip::tick(Nanos now, std::uint64_t links) {
  Run& own = peer_of(table_.self()).run;
  ++own.version;
  own.latest = now;
  const Survey seen = survey(now);
  excuse(seen, now);
  choose_helpers(seen, now);
  Output output;
  update(table_.own(), MemberState::kAlive, now, output);
  for (NodeEntry& entry : table_.entries()) {
    if (entry.told_by == kNoNode || entry.node == table_.self()) continue;
    update(entry, judge(entry, seen, now), now, output);
    maybe_ask_for(entry, seen, now);
  }
  maybe_begin_round(seen, links, now);
  write_messages(seen, links, now, output);
  return output;
}

Gossip::Survey Gossip::survey(Nanos now) const {
  Survey survey{.recent = node_bit(table_.self()), .heard = heard_};
  for (const NodeEntry& entry : table_.entries()) {
    if (entry.told_by == kNoNode && !entry.member) continue;
    const Peer& peer = peer_of(entry.node);
    if (entry.member == MemberState::kAlive) survey.digest += peer.run.instance.value;
    if (entry.duplicate) survey.digest += peer.other.instance.value;
    if (entry.node == table_.self()) continue;
    const std::uint64_t bit = node_bit(entry.node);
    if (entry.lives()) survey.living |= bit;
    if (entry.is_direct()) survey.heard = std::max(survey.heard, entry.told);
    if (entry.lives() && entry.is_direct()) survey.askable |= bit;
    const Nanos age = now - entry.told;
    if (age < interval_ || (age < kLastRecordLasts && entry.record.has_left)) survey.recent |= bit;
  }
  return survey;
}

// Time in which this node slept does not count. After it has heard nobody, all get their whole time
// again, since links come back one by one.
void Gossip::excuse(const Survey& survey, Nanos now) {
  const Nanos slept = now - std::exchange(ticked_, now) - tick_interval_ * 2;
  const Nanos silence = survey.heard - std::exchange(heard_, survey.heard);
  const bool was_deaf = silence > kRecordInterval + timers_.ping_timeout &&
                        std::popcount(survey.living) >= kOthersMin;
  if (slept <= Nanos{} && !was_deaf) return;
  has_slept_ |= slept > timers_.ping_timeout;
  for_each_node(survey.living, [&](NodeId node) {
    const NodeEntry& entry = table_.at(node);
    const Nanos due = std::min(due_of(entry) + std::max(slept, Nanos{}), now + interval_);
    peer_of(node).excused_until = was_deaf ? std::max(due, now) : due;
  });
}

// That a node leaves is believed at once of the node itself only.
std::optional<MemberState> Gossip::judge(const NodeEntry& entry, const Survey& survey,
                                         Nanos now) const {
  const Nanos suspect_after = timers_.probe_interval + round_trip_ * 2;
  const bool is_recent = now - entry.told < interval_ + suspect_after;
  const Nanos due = due_of(entry), late = now - due;
  if (is_recent && !entry.record.has_left) return MemberState::kAlive;
  if (entry.is_direct() && entry.record.has_left) return MemberState::kLeft;
  if (!entry.lives() || late < suspect_after) return entry.member;
  const bool doubts_itself = survey.heard <= due + answer_timeout() &&
                             std::popcount(survey.living) >= kOthersMin &&
                             late < timers_.suspicion_max * kDeafSuspicionsMax;
  if (late < answer_timeout() + timers_.suspicion_min || doubts_itself)
    return MemberState::kSuspect;
  return entry.record.has_left ? MemberState::kLeft : MemberState::kFailed;
}

void Gossip::update(NodeEntry& entry, std::optional<MemberState> state, Nanos now, Output& output) {
  using enum GossipEventKind;
  Peer& peer = peer_of(entry.node);
  const auto tell = [&](GossipEventKind kind, const MemberEndpoint& other = {}) {
    output.events.push_back({kind, entry.node, entry.record.identity.endpoint, other});
  };
  if (const auto change = std::exchange(peer.change, std::nullopt)) {
    tell(*change, *change == kReplaced ? peer.other.endpoint : MemberEndpoint{});
  }
  if (state != entry.member) {
    if (state == MemberState::kFailed) tell(kFailed);
    if (state == MemberState::kLeft) tell(kLeft);
    if (state == MemberState::kAlive && !entry.lives()) {
      tell(entry.is_listed(now) ? kReturned : kJoined);
    }
    entry.member = state;
    entry.member_since = now;
  }
  const Nanos both_until = std::min(peer.run.latest, peer.other.latest);
  const bool is_duplicate =
      now - both_until < kLastRecordLasts &&
      both_until - std::max(peer.run.first, peer.other.first) >= kOverlapMin + round_trip_;
  if (is_duplicate && !entry.duplicate) tell(kDuplicate, peer.other.endpoint);
  entry.duplicate = is_duplicate ? std::optional(peer.other.endpoint) : std::nullopt;
}

void Gossip::choose_helpers(const Survey& survey, Nanos now) {
  helpers_ = survey.askable;
  if (surplus_until_ - now <= kSurplusFine) return;
  while (std::popcount(helpers_) > kHelpersFew)
    helpers_ &= ~(std::uint64_t{1} << prng_.below(kNodesMax));
}

void Gossip::maybe_ask_for(const NodeEntry& entry, const Survey& survey, Nanos now) {
  Nanos& asked = peer_of(entry.node).asked;
  const Nanos overdue = entry.told + interval_ + timers_.ping_timeout / 2;
  const bool is_first = asked < overdue;
  if (!entry.lives() || now < overdue) return;
  if (!is_first && now - asked < timers_.ping_timeout) return;
  asked = now;
  const std::uint64_t again =
      helpers_ == survey.askable ? helpers_ | node_bit(entry.node) : helpers_;
  for_each_node(is_first ? node_bit(entry.told_by) : again,
                [&](NodeId peer) { peer_of(peer).wanted |= node_bit(entry.node); });
}

// Peers with a new link exchange their records at once.
void Gossip::maybe_begin_round(const Survey& survey, std::uint64_t links, Nanos now) {
  const std::uint64_t own_bit = node_bit(table_.self());
  for_each_node(links & ~std::exchange(links_, links), [&](NodeId peer) {
    peer_of(peer).owed |= own_bit;
    peer_of(peer).wanted |= node_bit(peer);
  });
  if (now - round_begun_ < (has_news_ ? interval_ / 2 : interval_ - tick_interval_ / 2)) return;
  round_begun_ = now;
  has_news_ = false;
  const std::uint64_t duplicates =
      table_.mask_of([](const NodeEntry& entry) { return entry.duplicate.has_value(); });
  std::vector<NodeId> differing;
  for_each_node(links, [&](NodeId node) {
    Peer& peer = peer_of(node);
    peer.owed |= own_bit;
    peer.wanted |= duplicates;  // any peer may be the one that hears the second machine
    if (has_node(survey.askable, node) && peer.digest != survey.digest) differing.push_back(node);
  });
  if (!differing.empty()) peer_of(differing[prng_.below(differing.size())]).wanted = kEveryNode;

  const bool is_deaf = survey.living != 0 && now - heard_ > interval_ + answer_timeout();
  const bool is_unwell = std::exchange(has_slept_, false) || is_deaf;
  health_ = is_unwell ? std::min(health_ + 1, kHealthWorst) : std::max(health_, 1u) - 1;
}

// The own record never waits. Those of others may wait for a later tick, so chance picks the peer
// that is served first.
void Gossip::write_messages(const Survey& survey, std::uint64_t links, Nanos now, Output& output) {
  const std::uint64_t own_bit = node_bit(table_.self());
  std::size_t passed_on = 0;
  const auto write_to = [&](NodeId to) {
    Peer& peer = peer_of(to);
    std::uint64_t others = passed_on < kPassedOnMax ? peer.owed & survey.recent & ~own_bit : 0;
    while (std::popcount(others) > kPassedOnToOneMax) others &= others - 1;
    const std::uint64_t nodes = others | (peer.owed & own_bit);
    if (nodes == 0 && peer.wanted == 0) return;
    peer.owed &= ~nodes;
    GossipMessage message{.wanted = std::exchange(peer.wanted, 0), .digest = survey.digest};
    for_each_node(nodes, [&](NodeId node) {
      const auto add = [&](const Run& run) {
        message.records.push_back({node, run.instance, run.version, now - run.latest, run.fields});
      };
      add(peer_of(node).run);
      if (table_.at(node).duplicate && node != table_.self()) add(peer_of(node).other);
    });
    for (std::vector<std::byte>& bytes : encode(table_.self(), message)) {
      output.messages.push_back({to, std::move(bytes)});
      if (others != 0) ++passed_on;
    }
  };
  const std::uint64_t first = kEveryNode << prng_.below(kNodesMax);
  for_each_node(links & ~own_bit & first, write_to);
  for_each_node(links & ~own_bit & ~first, write_to);
}

}  // namespace ringroad::control
