// write_flush: the least that appending to a log costs. Batches are written one behind another into
// files of 64 MiB that were filled with zeros before, each batch with one pwrite and one fdatasync;
// behind the last file's end it goes on at the first one's beginning.
//
// It writes into a folder of its own below --folder, and removes it at the end. Prints bytes a
// second, and the share of its time that it spent in flushes of more than kHeldUp: while a disk
// or its host stand still, nothing that waits for a flush is answered either.
#include <fcntl.h>
#include <unistd.h>

#include <filesystem>
#include <string>
#include <vector>

#include "dataplane/system/command_line.h"
#include "dataplane/system/temporary_folder.h"
#include "perf/program.h"

namespace {

using namespace ringroad;

constexpr std::size_t kFileBytes = std::size_t{64} << 20;
constexpr Nanos kHeldUp = milliseconds(2);

struct Measured {
  double bytes_per_s = 0;  // 0: a write or a flush has failed
  double held_up_share = 0;
};

bool write_all(int file, const std::vector<unsigned char>& bytes, std::size_t offset) {
  return ::pwrite(file, bytes.data(), bytes.size(), static_cast<off_t>(offset)) ==
         static_cast<ssize_t>(bytes.size());
}

// A file of zeros, all of it on the disk; below 0 when that fails.
int make_file(const std::string& path) {
  const int file = ::open(path.c_str(), O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  const std::vector<unsigned char> zeros(std::size_t{1} << 20);
  for (std::size_t at = 0; file >= 0 && at < kFileBytes; at += zeros.size()) {
    if (!write_all(file, zeros, at)) return -1;
  }
  return file >= 0 && ::fsync(file) == 0 ? file : -1;
}

Measured measure(const std::string& folder, std::size_t bytes, double run_seconds) {
  std::vector<unsigned char> batch(bytes);
  for (std::size_t i = 0; i < bytes; ++i) {
    batch[i] = static_cast<unsigned char>((i * 2654435761u) >> 13);
  }
  std::vector<int> files;
  for (int i = 0; i < 3; ++i) {
    files.push_back(make_file(folder + "/" + std::to_string(i)));
    if (files.back() < 0) return {};
  }
  std::uint64_t batches = 0;
  std::size_t file = 0, at = 0;
  const Nanos begin = monotonic_now();
  Nanos now = begin, held_up{};
  do {
    if (at + bytes > kFileBytes) {
      file = (file + 1) % files.size();
      at = 0;
    }
    if (!write_all(files[file], batch, at) || ::fdatasync(files[file]) != 0) return {};
    at += bytes;
    ++batches;
    const Nanos before = std::exchange(now, monotonic_now());
    if (now - before > kHeldUp) held_up = held_up + (now - before);
  } while (static_cast<double>((now - begin).count) < run_seconds * 1e9);
  const auto all = static_cast<double>((now - begin).count);
  return {static_cast<double>(batches * bytes) / (all / 1e9),
          static_cast<double>(held_up.count) / all};
}

}  // namespace

int main(int argc, char** argv) {
  std::string folder = std::filesystem::temp_directory_path().string();
  std::size_t bytes = 65'536;
  double run_seconds = 1;
  args::App app{"Bytes a second by pwrite and fdatasync"};
  app.add_option("--folder", folder, "on the disk to be measured")->capture_default_str();
  app.add_option("--bytes", bytes, "of a batch")->check(args::range(1, 1 << 26));
  app.add_option("--seconds", run_seconds, "how long to run")->capture_default_str();
  if (const auto code = parse_command_line(app, argc, argv)) return *code;
  const TemporaryFolder own(folder);
  const Measured measured =
      own.path().empty() ? Measured{} : measure(own.path(), bytes, run_seconds);
  if (measured.bytes_per_s == 0) return perf::fail(folder + " cannot be written and flushed");
  perf::print_result({{"value", measured.bytes_per_s}, {"held_up_share", measured.held_up_share}});
  return 0;
}
