#include "tools/ringroad-fabric/control_client.h"

#include <sys/socket.h>
#include <sys/time.h>

#include <array>
#include <cerrno>
#include <cstring>

#include "dataplane/config/parse_json.h"
#include "dataplane/system/text.h"
#include "dataplane/system/unix_socket.h"
#include "nlohmann/json.hpp"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/terminal/draw.h"

namespace ringroad::fabric {
namespace {

using nlohmann::json;

constexpr timeval kPatience = {.tv_sec = 5, .tv_usec = 0};

constexpr cli::Look kLook = {.is_wide = true};

std::string format_ports(const json& answer) {
  const auto peer = [](const json& port) {
    return cli::flag_of(port, "connected") ? cli::text_of(port, "peer") : "(not connected)";
  };
  const cli::Table table =
      cli::table_of(cli::list_of(answer, "ports"),
                    {{{"PORT"}, cli::field("port", cli::id_text)},
                     {{"PEER"}, peer},
                     {{"RECEIVED", true}, cli::field("frames_received", cli::figure_text)},
                     {{"SENT", true}, cli::field("frames_sent", cli::figure_text)},
                     {{"FLOODED", true}, cli::field("frames_flooded", cli::figure_text)},
                     {{"QUEUED", true}, cli::field("frames_queued", cli::figure_text)},
                     {{"DROPPED"}, cli::field("drops", cli::counts_text)}});
  return cat(table.text(kLook), cli::figure_text(answer, "frames_delayed"), " frames delayed");
}

std::string format_faults_answer(const json& answer) {
  std::string text = cat("seed ", answer.at("seed").dump());
  if (answer.at("faults").empty()) return cat(text, ", no faults set and none happened");
  for (const json& pair : answer.at("faults")) {
    text += cat("\n", pair.at("from").dump(), "->", pair.at("to").dump(), "  ",
                pair.at("settings").get<std::string>());
    std::string counts;
    for (const auto& [name, count] : pair.items()) {
      if (!name.starts_with("frames_") || count == 0) continue;
      counts += cat(counts.empty() ? "" : ", ", name.substr(7), " ", count.dump());
    }
    if (!counts.empty()) text += cat("  (", counts, ")");
  }
  return text;
}

std::string format_macs(const json& answer) {
  const auto age = [](const json& station) {
    return cat(cli::count_of(station, "age_ms"), " ms ago");
  };
  return cli::table_of(cli::list_of(answer, "macs"),
                       {{{"MAC"}, cli::field("mac")},
                        {{"PORT", true}, cli::field("port", cli::id_text)},
                        {{"LAST SEEN", true}, age}})
      .text(kLook);
}

}  // namespace

absl::StatusOr<std::string> ask(const std::string& socket_path, std::string_view line) {
  if (line.find('\n') != std::string_view::npos) {
    return absl::InvalidArgumentError("a command is one line");
  }
  const auto address = unix_address(socket_path);
  const FileDescriptor socket = address ? connect_to(*address, SOCK_STREAM) : FileDescriptor{};
  if (!socket.valid()) {
    const char* const why = std::strerror(address ? errno : ENAMETOOLONG);
    return absl::UnavailableError(cat("cannot connect to ", printable(socket_path), ": ", why,
                                      "; fix: start a fabric with this path as its --control"));
  }
  setsockopt(socket.get(), SOL_SOCKET, SO_RCVTIMEO, &kPatience, sizeof kPatience);
  const std::string request = cat(line, "\n");
  // A server that is full says so and closes before it reads: its word is read all the same.
  const ssize_t sent = send(socket.get(), request.data(), request.size(), MSG_NOSIGNAL);
  if (sent >= 0 && static_cast<std::size_t>(sent) < request.size()) {
    return absl::UnavailableError(cat(socket_path, ": the command was cut short"));
  }
  std::string answer;
  std::array<char, 4'096> bytes;
  while (answer.empty() || answer.back() != '\n') {
    const ssize_t n = recv(socket.get(), bytes.data(), bytes.size(), 0);
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) {
      return absl::UnavailableError(cat(
          socket_path, n == 0 ? ": the fabric hung up" : ": the fabric did not answer in time"));
    }
    answer.append(bytes.data(), static_cast<std::size_t>(n));
  }
  answer.pop_back();
  return answer;
}

bool is_refusal(std::string_view answer) {
  const json parsed = parse_json(answer);
  return !parsed.is_object() || !parsed.value("ok", false);
}

std::string format_answer(std::string_view answer) {
  const json parsed = parse_json(answer);
  if (!parsed.is_object()) return cat("not an answer of a fabric: ", answer);
  if (parsed.contains("error")) return parsed.at("error").get<std::string>();
  if (parsed.contains("ports")) return format_ports(parsed);
  if (parsed.contains("faults") && parsed.contains("seed")) return format_faults_answer(parsed);
  if (parsed.contains("macs")) return format_macs(parsed);
  if (parsed.size() == 1) return "ok";
  return parsed.dump(2);
}

}  // namespace ringroad::fabric
