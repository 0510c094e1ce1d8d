// Where captured packets go: a pcapng file, standard output, or lines for people. A file on a disk
// always has whole packets: after a failed write, the part of a packet is cut off.
#pragma once

#include <sys/types.h>

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "dataplane/system/file_descriptor.h"
#include "nlohmann/json.hpp"
#include "tools/ringroad/formats/pcapng.h"
#include "tools/ringroad/session.h"

namespace ringroad::cli {

class CaptureSink {
 public:
  // `path` "-": standard output as a file; empty: lines, or JSON, as the session has it.
  static absl::StatusOr<CaptureSink> open(Session& session, const std::string& path);

  bool is_file() const { return !path_.empty(); }
  bool is_closed() const { return session_.out.is_closed(); }

  // Writes the file's head. If that fails, no file stays.
  absl::Status begin(const std::string& port, std::uint32_t snap, const std::string& filter);
  // `params` are the notification's.
  absl::Status packet(const nlohmann::json& params, const PcapngPacket& packet);
  // For a capture that failed: "; 12 packets are kept in x.pcapng, whole".
  std::string kept_text(std::uint64_t packets) const;

 private:
  CaptureSink(Session& session, std::string path) : session_(session), path_(std::move(path)) {}

  absl::Status put(std::string_view bytes);
  void look_at_file();

  Session& session_;
  std::string path_;
  FileDescriptor file_;      // none: the session's output
  bool is_on_disk_ = false;  // what is written can be cut off again
  off_t whole_ = 0;          // then: up to here are whole packets
};

}  // namespace ringroad::cli
