// log_append: the throughput of the log writer on a disk. One thread appends batches of 64 KB to
// one log, and flushes each. It drops entries a few segments later, so that segments are reused as
// behind a snapshot. The log tries to compress the payloads, in vain.
//
// It writes into a folder of its own below --folder, and removes it at the end. Prints the bytes of
// entries a second.
#include <filesystem>
#include <string>
#include <vector>

#include "consensus/log/log_writer.h"
#include "consensus/log/posix_file_system.h"
#include "consensus/log/recovery.h"
#include "dataplane/base/prng.h"
#include "dataplane/system/command_line.h"
#include "dataplane/system/temporary_folder.h"
#include "perf/program.h"

namespace {

using namespace ringroad;
using namespace ringroad::raft;

// A snapshot comes after so many bytes. It lets go of the log.
constexpr std::uint64_t kKeptBytes = 128 << 20;

class Appender {
 public:
  Appender(std::size_t size, std::size_t batch) {
    Prng prng(1);
    payload_.resize(size * batch);
    for (std::byte& byte : payload_) byte = static_cast<std::byte>(prng.next());
    entries_.resize(batch);
    for (std::size_t i = 0; i < batch; ++i) {
      entries_[i] = {Term{1}, {}, payload_.data() + i * size, static_cast<std::uint32_t>(size)};
    }
    kept_ = std::max<std::uint64_t>(kKeptBytes / payload_.size(), 1) * batch;
  }

  absl::Status open(const std::string& folder) {
    const durable::LogConfig config;
    auto files = durable::PosixFileSystem::create(folder);
    if (!files.ok()) return files.status();
    files_ = *std::move(files);
    ConfState members;
    members.voters.insert(NodeId{1});
    absl::Status status = durable::format(*files_, config, {"perf", NodeId{1}, 1}, members);
    if (!status.ok()) return status;
    const auto recovered = durable::recover(*files_);
    if (!recovered.ok()) return recovered.status();
    auto log = durable::LogWriter::open(*files_, config, *recovered);
    if (!log.ok()) return log.status();
    log_ = *std::move(log);
    return absl::OkStatus();
  }

  absl::Status append() {
    for (Entry& e : entries_) e.index = last_ = next(last_);
    durable::Work work;
    work.hard_state = HardState{Term{1}, NodeId{1}, last_};
    work.entries = entries_;
    bool is_good =
        log_->append(work) == durable::Outcome::kOk && log_->flush() == durable::Outcome::kOk;
    if (last_.value > kept_) log_->release(Index{last_.value - kept_});
    is_good = is_good && log_->prepare() != durable::PoolStep::kFailed;
    if (is_good) return absl::OkStatus();
    return log_->failure().ok() ? absl::InternalError("the disk takes no more") : log_->failure();
  }

 private:
  std::unique_ptr<durable::PosixFileSystem> files_;
  std::unique_ptr<durable::LogWriter> log_;
  std::vector<std::byte> payload_;
  std::vector<Entry> entries_;
  std::uint64_t kept_;  // entries
  Index last_;
};

absl::Status measure(const std::string& folder, std::size_t size, std::size_t batch,
                     double run_seconds) {
  Appender appender(size, batch);
  absl::Status status = appender.open(folder + "/log");
  std::uint64_t bytes = 0;
  const auto append = [&] {
    for (int i = 0; i < 16 && status.ok(); ++i, bytes += batch * size) status = appender.append();
  };
  // Until segments are recycled.
  while (status.ok() && bytes < 320u << 20) append();
  bytes = 0;
  const double took = perf::run_for(run_seconds, append);
  if (status.ok()) perf::print_result({{"value", static_cast<double>(bytes) / took}});
  return status;
}

}  // namespace

int main(int argc, char** argv) {
  std::string folder = std::filesystem::temp_directory_path().string();
  std::size_t size = 4096, batch = 16;
  double run_seconds = 1;
  args::App app{"Bytes of entries a second through a log writer, each batch flushed"};
  app.add_option("--folder", folder, "on the disk to be measured")->capture_default_str();
  app.add_option("--size", size, "payload bytes of an entry")
      ->check(args::range(1, 1 << 20))
      ->capture_default_str();
  app.add_option("--batch", batch, "entries to a flush")
      ->check(args::range(1, 65'536))
      ->capture_default_str();
  app.add_option("--seconds", run_seconds, "how long to run")->capture_default_str();
  if (const auto code = parse_command_line(app, argc, argv)) return *code;
  const TemporaryFolder own(folder);
  if (own.path().empty()) return perf::fail("no directory can be made in " + folder);
  const absl::Status status = measure(own.path(), size, batch, run_seconds);
  return status.ok() ? 0 : perf::fail(std::string{status.message()});
}
