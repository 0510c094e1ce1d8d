// The way of an incoming beacon: it is decoded, and its cluster, its age, its signature and the way
// to its address are checked. Then the book takes it, and it may be answered. Its way out: tell(),
// by the times of BeaconTimes, and the answers.
#include "control/discovery/discovery.h"

#include <algorithm>
#include <set>
#include <string_view>

#include "control/core/summary.h"
#include "control/discovery/peer_file.h"
#include "control/tls/signature.h"
#include "dataplane/base/limits.h"
#include "dataplane/config/check.h"
#include "dataplane/core/frame_codec.h"
#include "dataplane/system/random_seed.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

// The first beacons ask for answers. One in kBeaconsBetweenRounds also goes to all known nodes,
// since multicast may not reach them, and asks the listed addresses for everybody.
constexpr std::uint32_t kAskingBeacons = 3, kBeaconsBetweenRounds = 4;
constexpr std::size_t kPassedOnMost = 32;
// While known nodes have no link, so many of them are asked in each interval.
constexpr Nanos kSearchInterval = seconds(5);
constexpr std::size_t kTargetsPerTurn = 16;
constexpr Nanos kPassedOnYoungerThan = seconds(240);  // older ones would not be believed
constexpr Nanos kFileInterval = seconds(1);
constexpr Nanos kAnswersWithin = seconds(15);  // several are asked for
constexpr int kFoundLinesMax = 16;  // in the log of one second: anybody can make up nodes
constexpr Nanos kFamilyPatience = seconds(60);  // twice the longest interval of beacons
// A clock that was set back by more begins another instance: the times of this one can't go back.
// After less, others still believe those times.
constexpr std::uint64_t kClockStepMs = PeerBook::kClockToleranceMs;
// How long a link has to be down before a signed beacon moves it. Less than PeerBook::kHoldsFor,
// which applies once two machines are known to run as that node.
constexpr Nanos kSignedHoldsFor = seconds(3);

// The dataplane holds few datagrams to hosts whose MAC it asks for. So that silent ones do not keep
// it from the others for ever, each turn begins further on.
std::vector<IpAddress> in_turn(const std::set<IpAddress>& all, std::uint32_t turn) {
  std::vector<IpAddress> targets(all.begin(), all.end());
  if (targets.empty()) return targets;
  const auto first = static_cast<std::ptrdiff_t>(turn * kTargetsPerTurn % targets.size());
  std::ranges::rotate(targets, targets.begin() + first);
  return targets;
}

std::vector<std::byte> frame_of(std::span<const std::byte> beacon, NodeId self) {
  FrameHeader header{};
  header.version = kFrameVersion;
  header.kind = static_cast<std::uint8_t>(FrameKind::kBeacon);
  header.source_node = header.destination_node = self.value;
  std::vector<std::byte> frame(kFrameHeaderBytes + beacon.size());
  header.frame_bytes = static_cast<std::uint32_t>(frame.size());
  store_record(frame.data(), header);
  std::ranges::copy(beacon, frame.begin() + kFrameHeaderBytes);
  return frame;
}

std::string_view text_of_bytes(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

}  // namespace

Discovery::Discovery(asio::io_context& loop, Log& log, Surroundings node)
    : log_(log), node_(std::move(node)), dns_(loop), times_(Prng{random_seed()}) {
  config_.ports.resize(1);
}

void Discovery::set_config(const NodeConfig& config) {
  const bool was_on = is_on();
  const bool is_same_node = config.cluster_name == config_.cluster_name &&
                            config.local_node.node_id == config_.local_node.node_id;
  // New addresses have their own time to answer.
  if (config.discovery.addresses != config_.discovery.addresses) asked_.reset();
  config_ = config;
  const DiscoveryConfig& own = config_.discovery;
  dns_.set_question(
      {.domain = own.dns_domain, .resolvers = own.dns_resolvers, .cluster = config_.cluster_name});
  if (was_on == is_on() && is_same_node) return;
  // With two ports, second endpoints belong to the second port's network.
  const bool is_signed = config_.security.tls_enabled;
  book_ =
      PeerBook(config_.local_node.node_id,
               {.is_signed = is_signed, .tries_former = !is_signed && config_.ports.size() == 1});
  deferred_.clear();
  node_.receive(is_on());
  begin();
  if (is_on()) remember_peers();
}

// As another instance than before.
void Discovery::begin() {
  instance_ = std::max<std::uint64_t>(1, random_seed());
  last_ms_ = wall_clock_ms();
  book_.begin(instance_, last_ms_);
  times_.begin_again();
  asked_.reset();
}

// ---- the file ----

void Discovery::remember_peers() {
  const PeerFileOwner owner{config_.cluster_name, config_.security.tls_enabled};
  for (const std::string& file : node_.files) {
    const std::vector<Beacon> peers = read_peer_file(file, owner);
    for (const Beacon& peer : peers) {
      const bool is_other = peer.node != config_.local_node.node_id;
      if (is_other && can_reach(config_, peer.address)) book_.remember(peer, monotonic_now());
    }
    if (!peers.empty()) return;
  }
}

void Discovery::keep_peers() {
  std::vector<Beacon> peers;
  for (const auto& [node, peer] : book_.peers()) {
    Beacon& kept = peers.emplace_back(peer.beacon);
    kept.address = peer.where().address;
    kept.port = peer.where().port;
  }
  const PeerFileOwner owner{config_.cluster_name, config_.security.tls_enabled};
  std::string fault;
  for (const std::string& file : node_.files) {
    const absl::Status status = write_peer_file(file, owner, peers);
    if (status.ok()) return;
    fault = message_of(status);
  }
  log_.warning("discovered peers are not kept for the next start", {{"reason", fault}});
}

// ---- out ----

std::uint64_t Discovery::wall_clock_ms() const {
  return static_cast<std::uint64_t>(
      std::max<std::int64_t>(0, node_.wall_clock().count / 1'000'000));
}

std::uint64_t Discovery::next_time_ms() {
  const std::uint64_t now = wall_clock_ms();
  if (now + kClockStepMs < last_ms_) begin();
  last_ms_ = std::max(now, last_ms_ + 1);
  return last_ms_;
}

// Empty: it can't be signed.
std::vector<std::byte> Discovery::make_beacon(const IpAddress& own_address, std::uint16_t flags) {
  const std::uint64_t time_ms = next_time_ms();
  const LocalNodeConfig& self = config_.local_node;
  std::vector<std::byte> datagram = encode(Beacon{.flags = flags,
                                                  .instance = instance_,
                                                  .time_ms = time_ms,
                                                  .address = self.advertised(own_address),
                                                  .port = self.bind_port,
                                                  .node = self.node_id,
                                                  .cluster = config_.cluster_name,
                                                  .name = self.name,
                                                  .zone = self.zone});
  if (!config_.security.tls_enabled) return datagram;
  const auto credentials = node_.credentials();
  if (credentials == nullptr) return {};  // LinkKeys says why
  const auto signature = make_signature(*credentials, text_of_bytes(datagram), Signed::kBeacon);
  if (!signature.ok()) {
    signing_fault_ = message_of(signature.status());
    return {};
  }
  const auto bytes = std::as_bytes(std::span(*signature));
  datagram.insert(datagram.end(), bytes.begin(), bytes.end());
  if (datagram.size() > kDatagramBytesMax) {
    signing_fault_ =
        cat("its certificates take a beacon to ", datagram.size(), " bytes of at most ",
            kDatagramBytesMax, "; fix: a P-256 key, signed by the authority itself");
    return {};
  }
  signing_fault_.clear();
  return datagram;
}

// Returns whether one was sent. Each family has a beacon of its own, with this node's address
// there.
bool Discovery::send_to(std::span<const IpAddress> targets, std::uint16_t flags,
                        std::uint16_t port) {
  bool is_sent = false;
  for (const bool is_ipv4 : {true, false}) {
    const IpNetwork own = is_ipv4 ? config_.ipv4() : config_.ipv6();
    std::vector<std::byte> datagram;
    for (const IpAddress& target : targets) {
      const bool is_group = target == kDiscoveryGroup || target == kDiscoveryGroupIpv6;
      if (target.is_ipv4() != is_ipv4 || !own.has_address() || target == own.address) continue;
      if (target == config_.local_node.advertise_address) continue;
      if (!is_group && !can_reach(config_, target)) continue;
      if (datagram.empty()) datagram = make_beacon(own.address, flags);
      if (datagram.empty()) return is_sent;
      if (!node_.send(target, port, datagram)) continue;
      ++counts_.sent;
      is_sent = true;
    }
  }
  return is_sent;
}

std::set<IpAddress> Discovery::listed_addresses() const {
  std::set<IpAddress> listed(config_.discovery.addresses.begin(),
                             config_.discovery.addresses.end());
  listed.insert(dns_.addresses().begin(), dns_.addresses().end());
  return listed;
}

void Discovery::tell(Nanos now) {
  const std::uint32_t sent = times_.sent();
  const bool has_found = !book_.peers().empty();
  const bool asks = sent < kAskingBeacons || !has_found;
  const bool is_round = sent % kBeaconsBetweenRounds == 0;
  const std::uint16_t wanted = asks ? kBeaconWantsAnswer : 0;
  bool is_sent = false;
  if (config_.discovery.multicast) {
    const IpAddress groups[] = {kDiscoveryGroup, kDiscoveryGroupIpv6};
    is_sent = send_to(groups, static_cast<std::uint16_t>(kBeaconToGroup | wanted));
  }
  const std::uint16_t wants_all = kBeaconWantsAnswer | kBeaconWantsOthers;
  const std::vector<IpAddress> asked = in_turn(listed_addresses(), sent);
  if (send_to(asked, asks || is_round ? wants_all : std::uint16_t{0})) {
    is_sent = true;
    if (!asked_) asked_ = now;
  }
  if (is_round) {
    std::set<IpAddress> known;
    for (const PeerConfig& peer : config_.cluster_nodes) known.insert(peer.address);
    for (const auto& [node, peer] : book_.peers()) {
      known.insert(peer.place.address);
      if (peer.former) known.insert(peer.former->address);
    }
    for (const IpAddress& address : asked) known.erase(address);
    is_sent = send_to(in_turn(known, sent / kBeaconsBetweenRounds), wanted) || is_sent;
  }
  // Without credentials, or room toward the dataplane, it is tried again in a second.
  const bool has_targets = config_.discovery.multicast || !asked.empty() || (is_round && has_found);
  if (is_sent || !has_targets) times_.on_sent(now, has_found);
}

// A known node without a link may have missed this node's new address, or have a new one itself.
// So it is told again, and a node that has a link is asked for its latest beacon.
void Discovery::search(Nanos now, std::span<const PeerLink> links, std::uint64_t links_up) {
  std::set<IpAddress> missing;
  for (const auto& [node, peer] : book_.peers()) {
    if ((links_up & node_bit(node)) == 0) missing.insert(peer.place.address);
  }
  if (missing.empty() || search_at_ == Nanos{}) search_at_ = now + kSearchInterval;
  if (now < search_at_) return;
  search_at_ = now + kSearchInterval;
  std::vector<IpAddress> targets = in_turn(missing, searches_++);
  targets.resize(std::min(targets.size(), kTargetsPerTurn));
  send_to(targets, kBeaconWantsAnswer);
  if (!links.empty()) ask(links[searches_ % links.size()].place.address, kDiscoveryPort);
}

bool Discovery::ask(const IpAddress& address, std::uint16_t port) {
  const std::uint16_t wants_all = kBeaconWantsAnswer | kBeaconWantsOthers;
  return is_on() && send_to({&address, 1}, wants_all, port);
}

void Discovery::greet(const IpAddress& address, bool wants_answer) {
  const IpNetwork own = address.is_ipv4() ? config_.ipv4() : config_.ipv6();
  if (!own.has_address() || address == own.address || !can_reach(config_, address)) return;
  const std::uint16_t wanted = wants_answer ? kBeaconWantsAnswer : 0;
  const std::vector<std::byte> beacon =
      make_beacon(own.address, static_cast<std::uint16_t>(kBeaconInFrame | wanted));
  if (beacon.empty()) return;
  // A machine with a copy of this node's configuration has its port, too.
  const std::uint16_t port = config_.local_node.bind_port;
  if (node_.send(address, port, frame_of(beacon, config_.local_node.node_id))) ++counts_.sent;
}

// ---- in ----

void Discovery::on_datagram(const IpAddress& from, std::span<const std::byte> datagram, Nanos now) {
  const auto received = decode_beacon(datagram);
  if (!received) {
    ++counts_.malformed;
    return;
  }
  const Beacon& beacon = received->beacon;
  if (!is_on() && beacon.node != config_.local_node.node_id) return;
  if (beacon.cluster != config_.cluster_name) {
    ++counts_.other_cluster;
    return;
  }
  switch (book_.age_of(beacon, wall_clock_ms())) {
    case PeerBook::Age::kNew:
      break;
    case PeerBook::Age::kOwn:
      return;
    case PeerBook::Age::kOld:
      ++counts_.old;
      return;
    case PeerBook::Age::kOtherClock:
      ++counts_.other_clock;
      return;
  }
  if (config_.security.tls_enabled && !is_signed_right(*received, from, now)) return;
  if (!can_reach(config_, beacon.address)) {
    ++counts_.unreachable;
    return;
  }
  const bool is_second = is_second_address(beacon, now);
  if (!is_second && is_held(beacon, now)) {
    ++counts_.elsewhere;
    book_.contradict(beacon, now);
    if (config_.security.tls_enabled) {
      deferred_[beacon.node] = {beacon, {datagram.begin(), datagram.end()}, means_of(beacon, from)};
    }
    return answer(beacon, from, false, now);
  }
  ++counts_.received;
  if (is_second) return;
  if (const auto found = deferred_.find(beacon.node); found != deferred_.end()) {
    // It would be older than this one.
    if (found->second.beacon.time_ms <= beacon.time_ms) deferred_.erase(found);
  }
  const bool is_news = take(beacon, datagram, means_of(beacon, from), now);
  answer(beacon, from, is_news, now);
  if (is_news) on_news();
}

bool Discovery::is_duplicate(NodeId node, Nanos now) const {
  return std::ranges::count(book_.duplicates(now), node, &DuplicateId::node) != 0;
}

// Whether the beacon puts a node elsewhere that stays where it is for now.
bool Discovery::is_held(const Beacon& beacon, Nanos now) const {
  if (!config_.security.tls_enabled) return book_.is_held(beacon, now);
  const DiscoveredPeer* const known = find(beacon.node);
  if (known == nullptr || known->beacon.instance == beacon.instance) return false;
  if (!is_duplicate(beacon.node, now)) {
    return book_.is_held(beacon, now + PeerBook::kHoldsFor - kSignedHoldsFor);
  }
  // A link that went down with this node's dataplane says nothing about the peer.
  return book_.is_held(beacon, now - attached_ < PeerBook::kHoldsFor ? Nanos{} : now);
}

// A node that has moved would otherwise wait for its next beacon, for up to half a minute. Returns
// whether there is news.
bool Discovery::take_deferred(Nanos now) {
  bool is_news = false;
  for (auto at = deferred_.begin(); at != deferred_.end();) {
    const auto& [beacon, datagram, means] = at->second;
    if (is_held(beacon, now)) {
      ++at;
      continue;
    }
    // A clone may be gone by now. If not, it sends another beacon.
    if (!is_duplicate(beacon.node, now)) is_news = take(beacon, datagram, means, now) || is_news;
    at = deferred_.erase(at);
  }
  return is_news;
}

bool Discovery::take(const Beacon& beacon, std::span<const std::byte> datagram, std::uint8_t means,
                     Nanos now) {
  const bool is_news = book_.take(beacon, datagram, means, now);
  if (is_news && ++found_ <= kFoundLinesMax) {
    log_.info("node found", {{"node", beacon.node.value},
                             {"name", beacon.name},
                             {"address", to_string(beacon.address, beacon.port)},
                             {"by", join(seen_by_names(means), ", ")}});
  }
  return is_news;
}

bool Discovery::is_signed_right(const ReceivedBeacon& received, const IpAddress& from, Nanos now) {
  if (received.signature.empty()) {
    ++counts_.without_signature;
    return false;
  }
  if (!book_.may_check(from, now)) {
    ++counts_.too_many;
    return false;
  }
  const auto credentials = node_.credentials();
  if (credentials == nullptr) return false;  // nobody can be believed yet
  const auto signer = check_signature(*credentials, config_.cluster_name,
                                      config_.local_node.node_id, text_of_bytes(received.told),
                                      text_of_bytes(received.signature), Signed::kBeacon);
  if (signer.ok() && *signer == received.beacon.node) return true;
  ++counts_.wrong_signature;
  if (is_worth_a_line(counts_.wrong_signature)) {
    const std::string reason(signer.ok() ? "another node signed it" : message_of(signer.status()));
    log_.warning("a beacon that proves nothing", {{"node", received.beacon.node.value},
                                                  {"reason", reason},
                                                  {"so far", counts_.wrong_signature}});
  }
  return false;
}

// A node with addresses of both families tells each of them to its own. One is enough: the family
// of this node's bind_address, if it can be had. After a restart, the other one may be heard first:
// a live link does not move for that.
bool Discovery::is_second_address(const Beacon& beacon, Nanos now) const {
  const DiscoveredPeer* const known = find(beacon.node);
  const bool prefers_ipv4 = config_.local_node.bind_address.is_ipv4();
  if (known == nullptr || beacon.address.is_ipv4() == prefers_ipv4) return false;
  const PeerPlace& place = known->had_link ? known->where() : known->place;
  return place.address.is_ipv4() == prefers_ipv4 &&
         (known->beacon.instance == beacon.instance || now - known->last_heard < kFamilyPatience);
}

std::uint8_t Discovery::means_of(const Beacon& beacon, const IpAddress& from) const {
  if (from != beacon.address) return kSeenByOther;
  if (beacon.has(kBeaconToGroup)) return kSeenByMulticast;
  const std::vector<IpAddress>& named = dns_.addresses();
  return std::ranges::find(named, from) != named.end() ? kSeenByDns : kSeenByAddress;
}

void Discovery::answer(const Beacon& beacon, const IpAddress& from, bool is_news, Nanos now) {
  const bool asks = from == beacon.address && beacon.has(kBeaconWantsAnswer);
  // Nodes that start together hear each other's multicast soon enough.
  const bool tells_soon =
      config_.discovery.multicast && beacon.has(kBeaconToGroup) && times_.sent() < kAskingBeacons;
  if (!(asks || is_news) || tells_soon || !book_.may_answer(beacon.node, now)) return;
  if (beacon.has(kBeaconInFrame)) return greet(beacon.address, false);
  send_to({&beacon.address, 1}, 0);
  if (asks && beacon.has(kBeaconWantsOthers)) pass_on(beacon.node, beacon.address, now);
}

// A node that asks again gets the next ones.
void Discovery::pass_on(NodeId asker, const IpAddress& to, Nanos now) {
  std::vector<const DiscoveredPeer*> others;
  for (const auto& [node, peer] : book_.peers()) {
    const bool is_young = now - peer.last_heard < kPassedOnYoungerThan;
    if (node != asker && is_young && !peer.datagram.empty()) others.push_back(&peer);
  }
  const std::size_t count = std::min(others.size(), kPassedOnMost);
  for (std::size_t i = 0; i < count; ++i) {
    const DiscoveredPeer& other = *others[(passed_on_ + i) % others.size()];
    if (!node_.send(to, kDiscoveryPort, other.datagram)) break;
  }
  passed_on_ += count;
}

void Discovery::on_news() {
  is_file_old_ = true;
  node_.on_change();
}

// ---- time ----

void Discovery::on_attached(Nanos now) {
  attached_ = now;
  if (!is_on()) return;
  times_.begin_again();
  asked_.reset();
  tell(now);
}

void Discovery::tick(Nanos now, std::span<const PeerLink> links, std::uint64_t kept) {
  if (!is_on()) return;
  found_ = 0;
  dns_.tick(now);
  if (times_.is_due(now)) tell(now);
  std::uint64_t links_up = 0;
  for (const PeerLink& link : links) links_up |= node_bit(link.peer);
  search(now, links, links_up);
  is_content_ = !links.empty() || kept == node_bit(config_.local_node.node_id);
  const bool has_moved = book_.note_links(links, now);
  const bool has_taken = take_deferred(now);
  const bool has_forgotten =
      book_.forget(seconds(config_.discovery.forget_after_s), links_up | kept, now);
  if (has_moved || has_taken || has_forgotten) on_news();
  if (!is_file_old_ || now < next_file_) return;
  is_file_old_ = false;
  next_file_ = now + kFileInterval;
  keep_peers();
}

// ---- what it knows ----

const DiscoveredPeer* Discovery::find_at(const IpAddress& address, Nanos since) const {
  for (const auto& [node, peer] : book_.peers()) {
    if (peer.beacon.address == address && peer.last_heard >= since) return &peer;
  }
  return nullptr;
}

NodeConfig Discovery::with_peers(const NodeConfig& config) const {
  NodeConfig whole = config;
  if (is_on()) whole.cluster_nodes = desired_peers(config, book_).peers;
  return whole;
}

const DiscoveredPeer* Discovery::find(NodeId node) const {
  const auto found = book_.peers().find(node);
  return found == book_.peers().end() ? nullptr : &found->second;
}

// One of them must answer, unless others are known. Empty: nothing is wrong.
std::string Discovery::silence_of_addresses(Nanos now) const {
  constexpr std::size_t kShown = 4;
  const bool is_alone = book_.peers().empty() && !is_content_;
  if (!is_alone || !asked_ || now - *asked_ < kAnswersWithin) return "";
  std::vector<std::string> texts;
  for (const IpAddress& address : listed_addresses()) {
    if (address != config_.ipv4().address && address != config_.ipv6().address &&
        address != config_.local_node.advertise_address) {
      texts.push_back(to_string(address));
    }
  }
  if (texts.empty()) return "";
  const std::size_t further = texts.size() - std::min(texts.size(), kShown);
  texts.resize(texts.size() - further);
  return cat("no node answers at ", join(texts, ", "),
             further == 0 ? "" : cat(" and ", further, " more"),
             "; fix: in /discovery/addresses or DNS, name a node of this cluster that runs");
}

std::vector<std::string> Discovery::problems(Nanos now) const {
  std::vector<std::string> problems;
  for (const DuplicateId& duplicate : book_.duplicates(now)) {
    problems.push_back(describe(duplicate, config_.local_node.node_id));
  }
  if (!is_on()) return problems;
  for (std::string& conflict : desired_peers(config_, book_).conflicts) {
    problems.push_back(std::move(conflict));
  }
  if (!signing_fault_.empty()) problems.push_back(cat("no node can find it: ", signing_fault_));
  for (std::string& fault : dns_.left_out()) problems.push_back(std::move(fault));
  if (dns_.addresses().empty() && !dns_.fault().empty()) {
    problems.push_back(cat("discovery by DNS finds nobody: ", printable(dns_.fault())));
  }
  if (std::string silence = silence_of_addresses(now); !silence.empty()) {
    problems.push_back(std::move(silence));
  }
  return problems;
}

DiscoveryCounts Discovery::counts() const {
  DiscoveryCounts counts = counts_;
  counts.peers = book_.peers().size();
  return counts;
}

}  // namespace ringroad::control
