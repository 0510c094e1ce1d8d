#include "consensus/lcore/consensus_lcore.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "consensus/machine/answer.h"
#include "dataplane/base/check.h"
#include "dataplane/host/registry_protocol.h"
#include "dataplane/system/clock.h"

namespace ringroad::consensus {

namespace {

constexpr std::uint32_t kBuffers = 256;
// Half of the outbound buffers are for links, in equal parts. A dead peer holds its part until the
// link is closed. The other half is for answers.
constexpr std::uint32_t kBuffersOnLinks = kBuffers / 2;
constexpr std::size_t kDiscoveredMembers = 6;
constexpr Nanos kPatienceMax = seconds(600);
// Bytes of a message beside one entry's payload: headers and the envelope.
constexpr std::uint32_t kMessageOverheadMax = 512;
constexpr std::uint64_t kUncommittedBytesMax = 64 << 20;
constexpr std::uint64_t kHeldBytesMax = ConsensusConfig::kLogBytesMax / 2;
constexpr std::uint64_t kInflightBytesMax = 4 << 20;
constexpr std::uint32_t kSnapshotChunksInflightMax = 32;
constexpr Nanos kPublishEvery = milliseconds(100);  // also the longest sleep
constexpr char kRestart[] = "; mend: make room there, then start this node again";

absl::Status refuse(const LcoreConfig& config, absl::StatusCode code, absl::string_view why) {
  return absl::Status(code, absl::StrCat("/consensus/directory: ", config.directory, ": ", why));
}

// A node that lost its log could vote twice in a term.
absl::Status no_log(const LcoreConfig& config, absl::string_view why) {
  const auto node = config.replica.raft.id.value;
  return refuse(
      config, absl::StatusCode::kNotFound,
      absl::StrCat(why, "; mend: ringroad-log format makes the log of a new node. If node ", node,
                   " was a member before: first ringroad cluster remove ", node,
                   " at another node, afterwards ringroad cluster add ", node,
                   " and ringroad cluster promote ", node));
}

// Checks that the folder belongs to this node and cluster.
absl::Status check_owner(const LcoreConfig& config, const durable::Recovered& recovered) {
  if (recovered.standing == durable::Standing::kFresh) {
    return no_log(config, "there is no log here yet");
  }
  if (recovered.standing == durable::Standing::kDamaged) return absl::OkStatus();
  const durable::Identity& owner = recovered.identity;
  if (owner.cluster != config.cluster) {
    return refuse(
        config, absl::StatusCode::kFailedPrecondition,
        absl::StrCat("the log is of cluster \"", owner.cluster, "\", not of \"", config.cluster,
                     "\"; mend: another directory, or the other cluster's /cluster/name"));
  }
  if (owner.node != config.replica.raft.id) {
    return refuse(
        config, absl::StatusCode::kFailedPrecondition,
        absl::StrCat("the log is node ", owner.node.value, "'s, not node ",
                     config.replica.raft.id.value, "'s; mend: each node its own directory"));
  }
  return absl::OkStatus();
}

// Zones get numbers in the order of the configuration. Only whether two are the same counts.
void set_zones(const NodeConfig& config, raft::Config& raft) {
  if (config.consensus.quorum_zones < 2) return;
  raft.quorum_zones = config.consensus.quorum_zones;
  std::map<std::string, raft::Zone> zones = {{"", raft::kNoZone}};
  const auto place = [&](NodeId node, const std::string& zone) {
    const raft::Zone next{static_cast<std::uint8_t>(zones.size())};
    raft.zones[node.value] = zones.emplace(zone, next).first->second;
  };
  place(config.local_node.node_id, config.local_node.zone);
  for (const PeerConfig& peer : config.cluster_nodes) place(peer.node_id, peer.zone);
}

// Nothing for what is no change of the members.
std::optional<raft::ConfChangeType> change_of(host::MembershipVerb verb) {
  switch (verb) {
    case host::MembershipVerb::kAdd:
      return raft::ConfChangeType::kAddNode;
    case host::MembershipVerb::kAddLearner:
      return raft::ConfChangeType::kAddLearner;
    case host::MembershipVerb::kRemove:
      return raft::ConfChangeType::kRemoveNode;
    default:
      return std::nullopt;
  }
}

// Whether a drained node refuses it. The replica tells what is wrong with one that cannot be read.
bool begins_work(std::span<const std::byte> bytes) {
  machine::Request request;
  return machine::decode(bytes, machine::kLevelKnown, request) == machine::Status::kOk &&
         machine::begins_work(request);
}

}  // namespace

LcoreConfig lcore_config(const NodeConfig& config) {
  LcoreConfig lcore;
  lcore.cluster = config.cluster_name;
  lcore.directory = config.consensus.directory;
  ReplicaConfig& replica = lcore.replica;
  replica.compaction_entries = config.consensus.compaction_entries;
  replica.kept_entries = replica.compaction_entries / 2;
  replica.held_entries_max = replica.compaction_entries * 16;
  replica.held_bytes_max = kHeldBytesMax;
  replica.catch_up_bytes_max = replica.log_bytes_max = ConsensusConfig::kLogBytesMax;
  // Flushing a snapshot delays the node's log for some milliseconds. The other nodes can commit
  // meanwhile if they make their snapshots at other entries.
  replica.compaction_percent = 300 + config.local_node.node_id.value % 4 * 25;
  replica.batch_bytes_max = config.limits.message_bytes_max / 2;
  replica.answer_bytes_max =
      std::min(replica.answer_bytes_max,
               config.limits.message_bytes_max - std::uint32_t{sizeof(host::RegistryReplyHeader)});
  raft::Config& raft = replica.raft;
  raft.id = config.local_node.node_id;
  raft.election_timeout = milliseconds(config.consensus.election_timeout_ms);
  raft.heartbeat_interval = milliseconds(config.consensus.heartbeat_interval_ms);
  // For lease reads only; other reads take a round of heartbeats.
  raft.read_mode = raft::ReadMode::kLease;
  // The links' limit of one message.
  raft.append_bytes_max = config.limits.message_bytes_max - kMessageOverheadMax;
  raft.snapshot_chunk_bytes_max = config.limits.message_bytes_max / 2;
  raft.snapshot_chunks_inflight_max = kSnapshotChunksInflightMax;
  raft.uncommitted_bytes_max = kUncommittedBytesMax;
  // As many small entries as fit before a snapshot is due. Memory is used only for entries that
  // exist.
  raft.log_entries_reserved = kHeldBytesMax / 64;
  raft.inflight_bytes_max = kInflightBytesMax;
  set_zones(config, raft);
  return lcore;
}

ConsensusLcore::ConsensusLcore(const LcoreConfig& config, Node& node, Loop& io, Loop& loop)
    : config_(config),
      node_(node),
      io_(io),
      log_done_(loop),
      waiting_(config.replica.requests.requests_max) {
  free_places_.reserve(waiting_.size());
  for (std::size_t i = waiting_.size(); i > 0; --i) {
    free_places_.push_back(static_cast<std::uint32_t>(i - 1));
  }
}

absl::StatusOr<std::unique_ptr<ConsensusLcore>> ConsensusLcore::create(
    const LcoreConfig& config, Node& node, Loop& io, Loop& loop, durable::WriterThread& writer,
    std::uint64_t seed, Nanos now) {
  std::unique_ptr<ConsensusLcore> made(new ConsensusLcore(config, node, io, loop));
  auto files = durable::PosixFileSystem::open_folder(config.directory);
  if (absl::IsNotFound(files.status())) return no_log(config, files.status().message());
  if (!files.ok()) return refuse(config, files.status().code(), files.status().message());
  made->files_ = *std::move(files);
  auto recovered = durable::recover(*made->files_);
  if (!recovered.ok() && !absl::IsDataLoss(recovered.status())) {
    return refuse(config, recovered.status().code(), recovered.status().message());
  }
  if (!recovered.ok()) {
    durable::Recovered nothing;
    nothing.standing = durable::Standing::kDamaged;
    nothing.why = std::string{recovered.status().message()};
    recovered = std::move(nothing);
  }
  if (auto status = check_owner(config, *recovered); !status.ok()) return status;
  for (const durable::Damage& damage : recovered->damages) {
    made->findings_.push_back(
        absl::StrCat(damage.file, " at byte ", damage.offset, ": ", damage.what));
  }

  const std::string name = absl::StrCat("consensus-", config.replica.raft.id.value);
  const std::uint32_t bytes = record_bytes(node.config().limits.message_bytes_max);
  auto inbound = LcoreBuffers::create(absl::StrCat(name, "-in").c_str(), kBuffers, bytes);
  if (!inbound.ok()) return inbound.status();
  made->inbound_ = *std::move(inbound);
  auto outbound = LcoreBuffers::create(absl::StrCat(name, "-out").c_str(), kBuffers, bytes);
  if (!outbound.ok()) return outbound.status();
  made->outbound_ = *std::move(outbound);
  made->empty_.reserve(kBuffers);
  for (LcoreBuffer& buffer : made->outbound_->all()) {
    buffer.pieces.reserve(config.replica.raft.append_entries_max + 1);
  }

  // Few of the peers that are discovered later take part in consensus.
  const std::size_t listed = node.config().cluster_nodes.size();
  const auto peers = static_cast<std::uint32_t>(
      std::max(listed, std::min(node.config().peers_planned(), kDiscoveredMembers)));
  made->buffers_per_peer_ = std::max(2U, kBuffersOnLinks / std::max(1U, peers));
  // Appends take half of them; the rest is for votes, heartbeats and responses.
  made->config_.replica.raft.inflight_messages_max = std::min(
      config.replica.raft.inflight_messages_max, std::max(1U, made->buffers_per_peer_ / 2));
  made->config_.replica.raft.snapshot_chunks_inflight_max =
      std::min(config.replica.raft.snapshot_chunks_inflight_max,
               made->config_.replica.raft.inflight_messages_max);
  made->channel_.set_owner(&made->log_done_);
  made->start(*recovered, writer, Prng{seed}, now);
  made->endpoint_ =
      std::make_unique<ConsensusEndpoint>(node, *made->inbound_, *made->outbound_, loop);
  return made;
}

// If the log cannot be opened, consensus stops on this node. Messaging continues.
void ConsensusLcore::start(const durable::Recovered& recovered, durable::WriterThread& writer,
                           Prng prng, Nanos now) {
  Outbox& outbox = *this;
  RequestSink& sink = *this;
  auto replica =
      Replica::start(config_.replica, *files_, recovered, channel_, outbox, sink, prng.fork(), now);
  absl::Status status = replica.status();
  if (status.ok()) {
    auto log = durable::LogWriter::open(*files_, config_.log, recovered);
    status = log.status();
    if (log.ok()) log_ = *std::move(log);
  }
  if (!status.ok()) {
    const char* const mend = absl::IsResourceExhausted(status) ? kRestart : "";
    replica_ = Replica::stopped(config_.replica, channel_, outbox, sink, prng.fork(), now,
                                absl::StrCat(config_.directory, ": ", status.message(), mend));
    return;
  }
  replica_ = *std::move(replica);
  writer.attach(*log_, *files_, channel_);
  writer_ = &writer;
}

ConsensusLcore::~ConsensusLcore() {
  if (writer_ != nullptr) writer_->detach(channel_);
  if (replica_ == nullptr) return;
  for (LcoreBuffer& buffer : outbound_->all()) let_go(buffer);
  replica_.reset();
}

// ---- passes ----

std::uint32_t ConsensusLcore::poll(Nanos) {
  const std::size_t taken = take_buffers();
  const Nanos now = monotonic_now();
  if (now - published_at_ >= kPublishEvery) publish(now);
  return pass(taken, now);
}

bool ConsensusLcore::arm() { return !inbound_->has_full() && !channel_.has_done(); }

Nanos ConsensusLcore::next_deadline() const {
  return std::min(replica_->next_deadline(), published_at_ + kPublishEvery);
}

std::uint32_t ConsensusLcore::pass(std::size_t taken, Nanos now) {
  take_back();
  replica_->tick(now);
  for (LcoreBuffer* const buffer : std::span(taken_).first(taken)) {
    if (buffer->kind == LcoreBuffer::Kind::kPeerMessage) {
      replica_->on_message(buffer->node, buffer->bytes());
    } else {
      BufferItem item;
      for (; peek(*buffer, item); take(*buffer, item)) take_request(item, now);
    }
    inbound_->give_empty(buffer);
  }
  auto work = static_cast<std::uint32_t>(taken);
  if (endpoint_->take_gone()) end_programs(now);
  for (std::uint64_t lost = endpoint_->take_unreachable(); lost != 0; lost &= lost - 1) {
    replica_->on_unreachable(NodeId{static_cast<std::uint16_t>(std::countr_zero(lost) + 1)});
  }
  work += replica_->poll(now);
  hand_over_answers();
  if (work > 0) io_.wake();
  return work;
}

void ConsensusLcore::publish(Nanos now) {
  published_at_ = now;
  if (stopped_.empty() && replica_->is_stopped()) {
    stopped_ = replica_->why_stopped();
    why_stopped_.store(&stopped_, std::memory_order_release);
  }
  wants_room_.store(replica_->wants_room(), std::memory_order_relaxed);
  snapshot_lacks_room_.store(replica_->snapshot_lacks_room(), std::memory_order_relaxed);
  endpoint_->publish(counts());
}

ConsensusCounts ConsensusLcore::counts() const {
  ConsensusCounts counts = replica_->counts();
  counts.not_sent = not_sent_;
  counts.answers_lost = answers_lost_;
  return counts;
}

std::size_t ConsensusLcore::take_buffers() {
  std::size_t taken = 0;
  while (taken < taken_.size() && (taken_[taken] = inbound_->take_full()) != nullptr) ++taken;
  return taken;
}

// ---- what leaves ----

void ConsensusLcore::take_back() {
  while (LcoreBuffer* const buffer = outbound_->take_empty()) {
    let_go(*buffer);
    empty_.push_back(buffer);
  }
}

// The first piece is the head, which lies in the buffer.
void ConsensusLcore::let_go(LcoreBuffer& buffer) {
  for (std::size_t i = 1; i < buffer.pieces.size(); ++i) {
    replica_->payloads().release(buffer.pieces[i].data());
  }
  buffer.pieces.clear();
}

LcoreBuffer* ConsensusLcore::take_empty() {
  if (empty_.empty()) take_back();
  if (empty_.empty()) return nullptr;
  LcoreBuffer* const buffer = empty_.back();
  empty_.pop_back();
  return buffer;
}

// ---- peers ----

void ConsensusLcore::send(const raft::Message& message) {
  const std::size_t bytes = raft::encoded_bytes(message);
  const bool may_take = bytes <= node_.config().limits.message_bytes_max &&
                        endpoint_->buffers_toward(message.to) < buffers_per_peer_;
  LcoreBuffer* const buffer = may_take ? take_empty() : nullptr;
  if (buffer == nullptr) {
    ++not_sent_;
    return;
  }
  buffer->kind = LcoreBuffer::Kind::kPeerMessage;
  buffer->node = message.to;
  buffer->length = static_cast<std::uint32_t>(bytes);
  std::size_t own_bytes = raft::encode_head(message, {buffer->data, outbound_->bytes_each()});
  if (message.chunk_bytes > 0) {
    // The chunk's buffer is used again, so it is copied. Such a message has no entries.
    RR_CHECK(message.entries.empty());
    std::memcpy(buffer->data + own_bytes, message.chunk, message.chunk_bytes);
    own_bytes += message.chunk_bytes;
  }
  buffer->pieces.emplace_back(buffer->data, own_bytes);
  raft::payload_pieces(message.entries, [this, buffer](std::span<const std::byte> piece) {
    replica_->payloads().reference(piece.data());
    buffer->pieces.push_back(piece);
  });
  endpoint_->add_buffer_toward(message.to);
  outbound_->give_full(buffer);
}

bool ConsensusLcore::has_room(NodeId peer) const {
  return endpoint_->buffers_toward(peer) < std::max(1U, buffers_per_peer_ / 2);
}

bool ConsensusLcore::is_connected(NodeId peer) const {
  return (node_.links_up() & std::uint64_t{1} << (peer.value - 1)) != 0;
}

// ---- programs ----

void ConsensusLcore::take_request(const BufferItem& item, Nanos now) {
  ProgramRequest request{.from = {.owner = static_cast<std::uint16_t>(item.record.owner),
                                  .generation = item.record.generation},
                         .header = {},
                         .body = item.bytes.subspan(sizeof(host::RegistryRequestHeader))};
  std::memcpy(&request.header, item.bytes.data(), sizeof request.header);
  if (request.header.version != host::kRegistryVersion) {
    return answer_plainly(request, RegistryOutcome::kOtherVersion);
  }
  switch (request.header.verb) {
    case host::RegistryVerb::kAsk:
      return submit(request, now);
    case host::RegistryVerb::kStatus:
      return report(request, now);
    case host::RegistryVerb::kChange:
      return change(request, now);
    case host::RegistryVerb::kLog:
      return show_log(request);
    case host::RegistryVerb::kNames:
      return show_names(request);
  }
  answer_plainly(request, RegistryOutcome::kMalformed);
}

host::RegistryReplyHeader ConsensusLcore::reply_header(std::uint64_t token, host::RegistryVerb verb,
                                                       RegistryOutcome outcome) const {
  return {.token = token,
          .version = host::kRegistryVersion,
          .verb = verb,
          .outcome = outcome,
          .zero = 0,
          .leader = replica_->raft().leader().value,
          .also_zero = 0};
}

std::span<std::byte> ConsensusLcore::begin_answer(const ProgramName& to, std::size_t bytes_max) {
  LcoreBuffer*& buffer = answers_[to.owner];
  const std::uint32_t bytes = record_bytes(static_cast<std::uint32_t>(bytes_max));
  RR_CHECK(bytes <= outbound_->bytes_each());
  if (buffer != nullptr && buffer->length + bytes > outbound_->bytes_each()) {
    outbound_->give_full(std::exchange(buffer, nullptr));
  }
  if (buffer == nullptr) {
    buffer = take_empty();
    if (buffer == nullptr) {
      ++answers_lost_;
      return {};
    }
    buffer->kind = LcoreBuffer::Kind::kAnswers;
    buffer->owner = to.owner;
    buffer->length = buffer->taken = 0;
    has_answers_.add(to.owner);
  }
  return {buffer->data + buffer->length + sizeof(BufferRecord), bytes_max};
}

void ConsensusLcore::finish_answer(const ProgramName& to, std::size_t length) {
  LcoreBuffer& buffer = *answers_[to.owner];
  constexpr std::int64_t kFlushMost = std::numeric_limits<std::uint32_t>::max();
  const std::int64_t flush_ns = std::min(replica_->latest_flush().count, kFlushMost);
  const BufferRecord record{.length = static_cast<std::uint32_t>(length),
                            .owner = to.owner,
                            .generation = to.generation,
                            .flush_ns = static_cast<std::uint32_t>(flush_ns)};
  std::memcpy(buffer.data + buffer.length, &record, sizeof record);
  buffer.length += record_bytes(record.length);
}

void ConsensusLcore::hand_over_answers() {
  has_answers_.for_each([&](std::size_t owner) {
    LcoreBuffer*& buffer = answers_[owner];
    if (buffer != nullptr) outbound_->give_full(std::exchange(buffer, nullptr));
  });
  has_answers_ = {};
}

void ConsensusLcore::submit(const ProgramRequest& request, Nanos now) {
  const host::RegistryRequestHeader& header = request.header;
  if (header.consistency > static_cast<std::uint8_t>(Consistency::kStale)) {
    return answer_plainly(request, RegistryOutcome::kMalformed);
  }
  if (replica_->is_drained() && (header.flags & host::kGoesOn) == 0 && begins_work(request.body)) {
    return answer_plainly(request, RegistryOutcome::kDraining);
  }
  if (request.body.size() > node_.config().limits.message_bytes_max - kMessageOverheadMax) {
    return answer_plainly(request, RegistryOutcome::kTooLarge);
  }
  const Share share = share_of(request);
  wait_for_replica(request, now, [&](std::uint64_t client, Nanos deadline) {
    return replica_->submit({.client = client,
                             .bytes = request.body,
                             .consistency = static_cast<Consistency>(header.consistency),
                             .waits = (header.flags & host::kWaits) != 0,
                             .deadline = deadline,
                             .program = {request.from.owner, request.from.generation},
                             .share = share},
                            now);
  });
}

template <typename Submit>
void ConsensusLcore::wait_for_replica(const ProgramRequest& request, Nanos now, Submit submit) {
  if (free_places_.empty()) return answer_plainly(request, RegistryOutcome::kBusy);
  const host::RegistryRequestHeader& header = request.header;
  const std::uint32_t place = free_places_.back();
  WaitingRequest& waiting = waiting_[place];
  waiting = {.generation = waiting.generation + 1,
             .is_used = true,
             .from = request.from,
             .token = header.token,
             .verb = header.verb,
             .kind = request.body.size() > 1 ? static_cast<machine::Kind>(request.body[1])
                                             : machine::Kind::kNone};
  free_places_.pop_back();
  const Nanos patience =
      std::min(milliseconds(static_cast<std::int64_t>(header.patience_ms)), kPatienceMax);
  if (submit(std::uint64_t{waiting.generation} << 32 | place, now + patience)) return;
  waiting.is_used = false;
  free_places_.push_back(place);
  answer_plainly(request, RegistryOutcome::kBusy);
}

void ConsensusLcore::change(const ProgramRequest& request, Nanos now) {
  host::MembershipRequest asked{};
  if (request.body.size() != sizeof asked) {
    return answer_plainly(request, RegistryOutcome::kMalformed);
  }
  std::memcpy(&asked, request.body.data(), sizeof asked);
  const std::optional<raft::ConfChangeType> type = change_of(asked.verb);
  if (!type || !raft::is_node(NodeId{asked.node})) {
    return answer_plainly(request, outcome_of(asked));
  }
  wait_for_replica(request, now, [&](std::uint64_t client, Nanos deadline) {
    return replica_->change_members(
        {.type = *type, .node = NodeId{asked.node}, .may_lose_quorum = asked.may_lose_quorum != 0},
        client, deadline);
  });
}

// An answer that is too large, or has no bytes (most commands'), is sent as its common part alone.
void ConsensusLcore::on_answer(std::uint64_t client, RegistryOutcome outcome,
                               const machine::Answer& answer, std::span<const std::byte> bytes) {
  const auto place = static_cast<std::uint32_t>(client);
  WaitingRequest& waiting = waiting_[place];
  RR_CHECK(waiting.is_used && waiting.generation == client >> 32);
  waiting.is_used = false;
  free_places_.push_back(place);
  if (endpoint_ != nullptr && endpoint_->generation(waiting.from.owner) != waiting.from.generation)
    return;  // the program is gone
  const auto reply = reply_header(waiting.token, waiting.verb, outcome);
  const bool fits = sizeof reply + bytes.size() <= node_.config().limits.message_bytes_max;
  const std::size_t rest =
      fits ? std::max(bytes.size(), machine::kAnswerHeaderBytes) : machine::kAnswerHeaderBytes;
  const std::span<std::byte> out = begin_answer(waiting.from, sizeof reply + rest);
  if (out.empty()) return;
  std::memcpy(out.data(), &reply, sizeof reply);
  std::size_t length = sizeof reply;
  if (!bytes.empty() && fits) {
    std::memcpy(out.data() + sizeof reply, bytes.data(), bytes.size());
    length += bytes.size();
  } else if (outcome == RegistryOutcome::kDone && waiting.verb == host::RegistryVerb::kAsk) {
    machine::Answer told = answer;
    if (!fits) {
      told = {
          .status = machine::Status::kTooLarge, .revision = answer.revision, .value = bytes.size()};
    }
    machine::AnswerWriter writer(out.subspan(sizeof reply));
    length += writer.finish(waiting.kind, told);
  }
  finish_answer(waiting.from, length);
}

}  // namespace ringroad::consensus
