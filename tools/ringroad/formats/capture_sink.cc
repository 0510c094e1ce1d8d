#include "tools/ringroad/formats/capture_sink.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "absl/strings/str_format.h"
#include "dataplane/system/open_file.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/formats/capture_line.h"
#include "tools/ringroad/formats/fields.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

std::string sink_name_of(const std::string& path) {
  return path == "-" ? "standard output" : printable(path);
}

// All nine digits, which a number of the JSON library does not have.
std::string json_line(json params, const PcapngPacket& packet) {
  params.erase("time_nanoseconds");
  const std::string rest = json_text(params);
  return absl::StrFormat("{\"schema_version\":1,\"time_seconds\":%d.%09d,%s\n",
                         packet.time_nanoseconds / 1'000'000'000,
                         packet.time_nanoseconds % 1'000'000'000, rest.substr(1));
}

}  // namespace

absl::StatusOr<CaptureSink> CaptureSink::open(Session& session, const std::string& path) {
  CaptureSink sink{session, path};
  if (path == "-" && session.out.is_terminal()) {
    return absl::InvalidArgumentError(
        "-w -: standard output is a terminal, which cannot show a pcapng file; pipe it, or name "
        "a file");
  }
  if (path.empty()) return sink;
  if (path == "-") sink.file_.reset(fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0));
  for (bool is_first = true; path != "-" && !sink.file_.valid(); is_first = false) {
    OpenedFile opened = open_file(path, O_WRONLY | O_CREAT | O_TRUNC, Pipes::kAllowed, 0640);
    if (!opened.file.valid()) {
      if (errno != ENXIO) return absl::InternalError(cat(sink_name_of(path), ": ", opened.fault));
      if (is_first) session.tell(cat("waiting: ", printable(path), " ", opened.fault));
      if (session.interrupts.stop_signal() != 0) return interrupted();
    }
    sink.file_ = std::move(opened.file);
  }
  if (!sink.file_.valid()) {
    return absl::InternalError(cat(sink_name_of(path), ": ", std::strerror(errno)));
  }
  sink.look_at_file();
  return sink;
}

void CaptureSink::look_at_file() {
  struct stat info{};
  is_on_disk_ = fstat(file_.get(), &info) == 0 && S_ISREG(info.st_mode);
  if (is_on_disk_) {
    const bool appends = (fcntl(file_.get(), F_GETFL) & O_APPEND) != 0;
    whole_ = appends ? info.st_size : std::max<off_t>(lseek(file_.get(), 0, SEEK_CUR), 0);
  } else if (path_ == "-") {
    file_ = {};  // a pipe: the session's output waits for it, and for ctrl-C
  }
}

absl::Status CaptureSink::begin(const std::string& port, std::uint32_t snap,
                                const std::string& filter) {
  if (!is_file()) return absl::OkStatus();
  absl::Status status = put(pcapng_head(port, snap, filter.empty() ? "" : cat("filter: ", filter)));
  if (!status.ok() && is_on_disk_ && path_ != "-") unlink(path_.c_str());
  return status;
}

absl::Status CaptureSink::packet(const json& params, const PcapngPacket& packet) {
  if (is_file()) return put(pcapng_packet(packet));
  if (session_.is_json()) {
    session_.out.write(json_line(params, packet));
  } else {
    session_.out.write(
        capture_line(packet.time_nanoseconds, packet.is_outgoing, packet.length, packet.bytes));
  }
  return absl::OkStatus();
}

std::string CaptureSink::kept_text(std::uint64_t packets) const {
  if (!is_file()) return "";
  const std::string count = plural(packets, "packet");
  if (!is_on_disk_) return cat("; ", count, packets == 1 ? " was" : " were", " written before");
  return cat("; ", count, packets == 1 ? " is" : " are", " kept in ", sink_name_of(path_),
             ", whole");
}

absl::Status CaptureSink::put(std::string_view bytes) {
  if (!file_.valid()) {
    session_.out.write(bytes);
    return session_.out.status();
  }
  const auto block = static_cast<off_t>(bytes.size());
  while (!bytes.empty()) {
    const ssize_t n = ::write(file_.get(), bytes.data(), bytes.size());
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) {
      const int error = errno;
      // Should that fail as well, readers find the last packet cut short.
      if (is_on_disk_) (void)!ftruncate(file_.get(), whole_);
      return absl::DataLossError(cat(sink_name_of(path_), ": ", std::strerror(error)));
    }
    bytes.remove_prefix(static_cast<std::size_t>(n));
  }
  whole_ += block;
  return absl::OkStatus();
}

}  // namespace ringroad::cli
