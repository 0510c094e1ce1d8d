// How a ConsensusLcore starts from its configuration and its folder, in either mode, and ends.
#include <algorithm>
#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/string_view.h"
#include "consensus/lcore/consensus_lcore.h"
#include "consensus/lcore/outbox_between.h"
#include "consensus/replica/byzantine_folder.h"
#include "dataplane/system/clock.h"

namespace ringroad::consensus {

namespace {

constexpr char kRestart[] = "; fix: free some space there, then start this node again";

absl::Status refuse(const LcoreConfig& config, absl::StatusCode code, absl::string_view why) {
  return absl::Status(code, absl::StrCat("/consensus/directory: ", config.directory, ": ", why));
}

// A node that lost its log could vote twice in a term.
absl::Status no_log(const LcoreConfig& config, absl::string_view why) {
  const auto node = config.replica.raft.id.value;
  return refuse(
      config, absl::StatusCode::kNotFound,
      absl::StrCat(
          why, "; fix: ringroad log format makes the log of a new node. If node ", node,
          " was a member before: first ringroad cluster remove ", node,
          " --keep-access at another node, then ringroad log format --join, ringroad cluster add ",
          node, " and ringroad cluster promote ", node));
}

// Checks that the folder belongs to this node, cluster and mode.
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
                     "\"; fix: another directory, or the other cluster's /cluster/name"));
  }
  if (owner.node != config.replica.raft.id) {
    return refuse(
        config, absl::StatusCode::kFailedPrecondition,
        absl::StrCat("the log is node ", owner.node.value, "'s, not node ",
                     config.replica.raft.id.value, "'s; fix: each node its own directory"));
  }
  if (owner.is_byzantine != (config.mode == ConsensusMode::kByzantine)) {
    const char* const mode = owner.is_byzantine ? "\"byzantine\"" : "\"raft\"";
    return refuse(config, absl::StatusCode::kFailedPrecondition,
                  absl::StrCat("the log is of mode ", mode,
                               ", and a cluster keeps its mode; fix: ", "/consensus/mode ", mode,
                               ", or a new cluster by ringroad log "
                               "format --mode, and a backup restored there"));
  }
  return absl::OkStatus();
}

void set_zones(const NodeConfig& config, ReplicaConfig& replica) {
  if (config.consensus.quorum_zones < 2) return;
  replica.commits_by_zones = true;
  replica.raft.quorum_zones = config.consensus.quorum_zones;
  for (const PeerConfig& peer : config.cluster_nodes) {
    replica.listed_zones.at(peer.node_id.value) =
        machine::zone_number(std::as_bytes(std::span(peer.zone)));
  }
}

}  // namespace

LcoreConfig lcore_config(const NodeConfig& config, const MemoryLimits& memory) {
  LcoreConfig lcore;
  lcore.cluster = config.cluster_name;
  lcore.directory = config.consensus.directory;
  lcore.mode = config.consensus.mode;
  lcore.memory = memory;
  lcore.replica = replica_config_of(config, memory);
  lcore.replica.wall_clock = wall_clock_now;
  set_zones(config, lcore.replica);
  return lcore;
}

ConsensusLcore::ConsensusLcore(const LcoreConfig& config, Node& node, Loop& loop, Prng prng)
    : RegistryLcore(node, loop, node.config().limits.message_bytes_max),
      config_(config),
      log_done_(loop),
      server_(
          message_bytes_max_, [this](auto... all) { return send_to_forwarder(all...); }, *this,
          config.memory.reply_bytes()),
      splitter_(message_bytes_max_, static_cast<std::uint32_t>(prng.next()),
                [this](NodeId to, forward::Bytes head, forward::Bytes rest) {
                  return has_spare_buffers(to) && send_parts(to, head, rest, true);
                }),
      waiting_(config.replica.requests.requests_max) {
  free_places_.reserve(waiting_.size());
  for (std::size_t i = waiting_.size(); i > 0; --i) {
    free_places_.push_back(static_cast<std::uint32_t>(i - 1));
  }
}

absl::StatusOr<std::unique_ptr<ConsensusLcore>> ConsensusLcore::create(
    const LcoreConfig& config, Lanes& lanes, Loop& loop, durable::WriterThread& writer,
    std::uint64_t seed, Nanos now) {
  Node& node = lanes.first();
  Prng prng{seed};
  std::unique_ptr<ConsensusLcore> made(new ConsensusLcore(config, node, loop, prng.fork()));
  auto files = durable::PosixFileSystem::open_for_writing(config.directory);
  if (absl::IsNotFound(files.status())) return no_log(config, files.status().message());
  if (!files.ok()) return refuse(config, files.status().code(), files.status().message());
  made->files_ = *std::move(files);
  auto recovered = durable::recover(*made->files_, config.replica.on_progress);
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

  if (auto status = made->add_lanes(lanes); !status.ok()) return status;
  for (LcoreBuffer& buffer : made->outbound_->all()) {
    const std::size_t entries = buffer.is_small
                                    ? LcoreBuffers::kSmallBytes / raft::kEntryOverheadBytes
                                    : config.replica.raft.append_entries_max;
    buffer.pieces.reserve(entries + 1);
  }

  made->channel_.set_owner(&made->log_done_);
  made->start(*recovered, writer, prng.fork(), now);
  made->share_buffers();
  made->attach_endpoints(lanes, nullptr, &made->channel_);
  return made;
}

// If the log cannot be opened, consensus stops on this node. Messaging continues.
void ConsensusLcore::start(const durable::Recovered& recovered, durable::WriterThread& writer,
                           Prng prng, Nanos now) {
  const bool is_byzantine = recovered.identity.is_byzantine;
  absl::Status status = is_byzantine ? start_byzantine(recovered, prng.fork(), now)
                                     : start_raft(recovered, prng.fork(), now);
  if (status.ok()) {
    auto log = durable::LogWriter::open(*files_, config_.log, recovered);
    status = log.status();
    if (log.ok()) log_ = *std::move(log);
  }
  if (!status.ok()) {
    const char* const mend = absl::IsResourceExhausted(status) ? kRestart : "";
    auto stopped =
        RaftReplica::stopped(config_.replica, channel_, *this, *this, prng.fork(), now,
                             absl::StrCat(config_.directory, ": ", status.message(), mend));
    raft_ = stopped.get();
    byzantine_ = nullptr;
    replica_ = std::move(stopped);
    return;
  }
  writer.attach(*log_, *files_, channel_);
  writer_ = &writer;
}

absl::Status ConsensusLcore::start_raft(const durable::Recovered& recovered, Prng prng, Nanos now) {
  auto replica =
      RaftReplica::start(config_.replica, *files_, recovered, channel_, *this, *this, prng, now);
  if (!replica.ok()) return replica.status();
  raft_ = replica->get();
  replica_ = *std::move(replica);
  return absl::OkStatus();
}

absl::Status ConsensusLcore::start_byzantine(const durable::Recovered& recovered, Prng prng,
                                             Nanos now) {
  const auto folder = read_byzantine_folder(*files_);
  if (!folder.ok()) return folder.status();
  auto key = p256::PrivateKey::read(folder->key);
  if (!key.ok()) {
    return absl::DataLossError(absl::StrCat("its file signing-key: ", key.status().message()));
  }
  signer_ = std::make_unique<NodeSigner>(*std::move(key));
  checker_ = std::make_unique<CheckerThread>(loop_, config_.checker_cpus);
  Outbox& links = *this;
  between_ = outbox_between(links, *signer_, folder->founding, config_.replica.raft.id);
  auto replica = ByzantineReplica::start(config_.replica, {folder->founding, *signer_, *checker_},
                                         *files_, recovered, channel_,
                                         between_ != nullptr ? *between_ : links, *this, prng, now);
  if (!replica.ok()) return replica.status();
  byzantine_ = replica->get();
  replica_ = *std::move(replica);
  return absl::OkStatus();
}

ConsensusLcore::~ConsensusLcore() {
  if (writer_ != nullptr) writer_->detach(channel_);
  if (replica_ == nullptr) return;
  for (LcoreBuffer& buffer : outbound_->all()) let_go(buffer);
  replica_.reset();
}

}  // namespace ringroad::consensus
