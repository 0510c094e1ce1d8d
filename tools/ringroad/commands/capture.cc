// capture: the packets of a port, as a pcapng file or a line each. The control process sends them
// as notifications over the connection that started the capture. This command writes them as they
// come. The file is complete however the capture ends: by packets, time, ctrl-C or a full disk.
#include <algorithm>

#include "absl/strings/escaping.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/formats/capture_sink.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/formats/filter_text.h"
#include "tools/ringroad/session.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

constexpr double kAfterEndSeconds = 10;  // beyond the capture's own end

absl::StatusOr<json> request_of(const Given& given) {
  const auto port = given.whole("--port", 0, 63, 0);
  const auto count = given.whole("--count", 1, 100'000'000, 1'000);
  const auto seconds = given.seconds("--for", 0.001, 86'400, 60);
  const auto snap = given.whole("--snap", 14, 65'535, 65'535);
  const auto program = compile_filter(given.text("--filter"));
  if (!program.ok()) {
    return absl::InvalidArgumentError(cat("--filter: ", message_of(program.status())));
  }
  json request = {{"port", port},
                  {"program", *program},
                  {"packets_max", count},
                  {"seconds_max", seconds},
                  {"snap_bytes", snap}};
  if (given.has("--direction")) request["direction"] = given.text("--direction");
  return request;
}

// Packets until the capture's end, which is returned.
class Receiving {
 public:
  Receiving(Session& session, RpcConnection& client, CaptureSink& sink, double seconds)
      : session_(session),
        client_(client),
        sink_(sink),
        deadline_(deadline_in(seconds + kAfterEndSeconds)) {}

  absl::StatusOr<json> run() {
    for (;;) {
      if (sink_.is_closed() || !trouble_.ok()) {
        if (auto status = stop(); !status.ok()) return status;
      }
      auto notification = client_.next_notification(std::min(deadline_, deadline_in(0.5)));
      if (absl::IsCancelled(notification.status())) {
        session_.interrupts.clear();
        if (is_stopping_) return notification.status();
        if (auto status = stop(); !status.ok()) return status;
        continue;
      }
      show_progress();
      if (absl::IsDeadlineExceeded(notification.status()) && Clock::now() < deadline_) continue;
      if (!notification.ok()) return notification.status();
      const json& params = child_of(*notification, "params");
      const std::string method = text_of(*notification, "method");
      if (method == "capture.end") return trouble_.ok() ? absl::StatusOr<json>{params} : trouble_;
      if (method == "capture.packet") on_packet(params);
    }
  }

  std::uint64_t packets() const { return packets_; }

 private:
  // Packets that control has already sent are still written.
  absl::Status stop() {
    if (is_stopping_) return absl::OkStatus();
    is_stopping_ = true;
    deadline_ = deadline_in(kAfterEndSeconds);
    const auto answer = client_.call("capture.stop", json::object(), kAfterEndSeconds);
    // It may have ended by itself a moment before.
    return answer.ok() || absl::IsNotFound(answer.status()) ? absl::OkStatus() : answer.status();
  }

  void on_packet(const json& params) {
    const json& encoded = child_of(params, "bytes");
    std::string bytes;
    if (!encoded.is_string() ||
        !absl::Base64Unescape(to_absl(encoded.get_ref<const std::string&>()), &bytes)) {
      trouble_ = absl::InternalError("capture.packet: bytes are not base64");
      return;
    }
    const PcapngPacket packet{.time_nanoseconds = count_of(params, "time_nanoseconds"),
                              .length = static_cast<std::uint32_t>(std::max<std::uint64_t>(
                                  count_of(params, "length"), bytes.size())),
                              .is_outgoing = text_of(params, "direction") == "out",
                              .bytes = std::as_bytes(std::span{bytes})};
    if (trouble_.ok()) trouble_ = sink_.packet(params, packet);
    if (trouble_.ok()) ++packets_;
  }

  void show_progress() {
    if (!sink_.is_file() || !session_.talk.is_screen() || Clock::now() < next_progress_) return;
    session_.talk.write(cat("\r", with_commas(packets_), " packets"));
    next_progress_ = deadline_in(0.5);
    has_progress_ = true;
  }

 public:
  void end_progress() {
    if (has_progress_) session_.talk.write("\r\x1b[K");
  }

 private:
  Session& session_;
  RpcConnection& client_;
  CaptureSink& sink_;
  Deadline deadline_;
  Deadline next_progress_ = deadline_in(0.5);
  bool has_progress_ = false;
  bool is_stopping_ = false;
  std::uint64_t packets_ = 0;
  absl::Status trouble_;
};

absl::StatusOr<ExitCode> capture(Session& session, const Given& given) {
  const auto request = request_of(given);
  if (!request.ok()) return request.status();
  if (asks_for_loopback((*request)["program"])) {
    session.tell(
        "--filter: a name or address in it is of the loopback (127.0.0.0/8), which no packet of a "
        "port has; write the node's address, as its configuration has it");
  }
  const std::string& path = given.text("--write");
  // Asks before it opens the file, so that a refusal changes nothing there.
  if (path == "-" && session.out.is_terminal()) return CaptureSink::open(session, path).status();
  const auto started = session.ask("capture.start", *request);
  if (!started.ok()) return started.status();
  auto sink = CaptureSink::open(session, path);
  if (!sink.ok()) {
    session.hang_up();  // which ends the capture
    return sink.status();
  }
  const std::string port = text_of(*started, "port_name");
  auto begun = sink->begin(port, static_cast<std::uint32_t>(count_of(*request, "snap_bytes")),
                           given.text("--filter"));
  if (!begun.ok()) {
    session.hang_up();
    return begun;
  }
  const auto client = session.client();
  if (!client.ok()) return client.status();
  session.tell(cat("captures ", port, "; ctrl-C ends it"));
  Receiving receiving{session, **client, *sink, number_of(*request, "seconds_max").value_or(0)};
  const auto end = receiving.run();
  receiving.end_progress();
  session.hang_up();
  if (!end.ok()) {
    if (absl::IsCancelled(end.status())) return end.status();
    return with_text(end.status(),
                     cat(message_of(end.status()), sink->kept_text(receiving.packets())));
  }
  const std::string reason = text_of(*end, "reason");
  session.tell(cat(with_commas(receiving.packets()),
                   receiving.packets() == 1 ? " packet captured, " : " packets captured, ",
                   with_commas(count_of(*end, "filtered")), " filtered out, ",
                   with_commas(count_of(*end, "dropped")), " missed; ended by: ", reason));
  return reason == "dataplane gone" ? ExitCode::kUnreachable : ExitCode::kOk;
}

}  // namespace

std::vector<Command> capture_commands() {
  return {
      {.path = "capture",
       .summary = "Captures a port's packets, as text or to a pcapng file.",
       .details = "Stops on ctrl-C, or by default after 1,000 packets or 60 s. The file is always "
                  "valid pcapng. If the disk fills up, or the node or its control process stops, "
                  "the file holds all packets captured so far. The command then reports their "
                  "number and the cause, and exits with a nonzero code.",
       .options =
           {{"--port", "the port's index (default: 0)", "INDEX", Source::kPort},
            {"--filter", "in tcpdump syntax: \"udp port 8801 and host 10.77.0.2\"", "EXPRESSION"},
            {"--direction",
             "in, out or both (default: both)",
             "WHICH",
             Source::kNothing,
             {"in", "out", "both"}},
            {"-c,--count", "stop after N packets (default: 1,000)", "N"},
            {"--for", "stop after this time (default: 60)", "SECONDS"},
            {"--snap", "maximum bytes per packet (default: 65,535, the whole packet)", "BYTES"},
            {"-w,--write", "write a pcapng file; -: standard output", "FILE", Source::kFile}},
       .examples = {{"ringroad capture -c 20", "twenty packets, one per line"},
                    {"ringroad capture --filter arp -w - | tshark -r -",
                     "pipe ARP packets to another tool"}},
       .run = capture}};
}

}  // namespace ringroad::cli
