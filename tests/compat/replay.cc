// Replays the log in a node's directory as the node's start does, and prints the level, the number
// of entries after the snapshot, and the digest of the resulting state. It may write there.
#include <cinttypes>
#include <cstdio>
#include <cstdlib>

#include "consensus/lcore/signatures.h"
#include "consensus/log/posix_file_system.h"
#include "consensus/replica/byzantine_folder.h"
#include "consensus/replica/byzantine_replica.h"
#include "consensus/replica/raft_replica.h"

namespace ringroad::consensus {
namespace {

template <typename T>
T or_exit(absl::StatusOr<T> result) {
  if (result.ok()) return *std::move(result);
  std::fprintf(stderr, "%s\n", result.status().ToString().c_str());
  std::_Exit(1);
}

// No peer and no program is there.
struct Alone final : Outbox, RequestSink, Checker {
  void send(const raft::Message&) override {}
  bool is_connected(NodeId) const override { return false; }
  void on_answer(std::uint64_t, RegistryOutcome, const machine::Answer&,
                 std::span<const std::byte>) override {}
  void submit(std::span<const byzantine::Check>) override {}
  std::optional<bool> poll() override { return std::nullopt; }
};

void print(const Replica& replica, std::uint64_t entries) {
  const machine::Machine& machine = replica.machine();
  std::printf("level %u, %" PRIu64 " entries, %016" PRIx64 "\n", machine.level().value, entries,
              machine::hash_of(machine.state()));
}

void replay(const char* directory) {
  const auto files = or_exit(durable::PosixFileSystem::open_for_writing(directory));
  durable::Recovered recovered = or_exit(durable::recover(*files));
  durable::LogChannel channel(Replica::kJobs);
  Alone alone;
  ReplicaConfig config;
  config.raft.id = recovered.identity.node;
  if (recovered.identity.is_byzantine) {
    const ByzantineFolder folder = or_exit(read_byzantine_folder(*files));
    NodeSigner signer(or_exit(p256::PrivateKey::read(folder.key)));
    const auto replica =
        or_exit(ByzantineReplica::start(config, {folder.founding, signer, alone}, *files, recovered,
                                        channel, alone, alone, Prng{1}, Nanos{}));
    const Index before = replica->machine().applied();
    while (replica->poll(Nanos{}) > 0) {
    }
    return print(*replica, replica->machine().applied().value - before.value);
  }
  // With no memory for entries, the start itself applies all committed ones.
  config.log_bytes_max = 0;
  if (recovered.hard_state) recovered.hard_state->commit = recovered.intact_last();
  const auto replica = or_exit(
      RaftReplica::start(config, *files, recovered, channel, alone, alone, Prng{1}, Nanos{}));
  print(*replica, replica->machine().applied().value - recovered.snapshot.index.value);
}

}  // namespace
}  // namespace ringroad::consensus

int main(int count, char** words) {
  if (count != 2) return 2;
  ringroad::consensus::replay(words[1]);
}
