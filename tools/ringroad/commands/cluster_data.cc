// cluster backup, cluster losses, cluster accept-losses.
#include <algorithm>

#include "absl/strings/escaping.h"
#include "dataplane/base/text_bytes.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/text.h"
#include "tools/ringroad-log/backup_file.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/exit_code.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/rpc/consensus.h"
#include "tools/ringroad/terminal/draw.h"
#include "tools/ringroad/terminal/view.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

constexpr std::uint64_t kReadBytesMin = 1 << 20;
// A frozen disk never finishes its snapshot, and a scheduled backup has to fail then.
constexpr Nanos kSnapshotWaitMax = seconds(600);

// The path is idle for one round trip in each read. So reads grow until they take several round
// trips, but stay well within the timeout.
std::uint64_t next_read_bytes(std::uint64_t bytes, Nanos took, Nanos round_trip,
                              double timeout_seconds) {
  const double wanted_ns =
      std::min(8.0 * static_cast<double>(round_trip.count), timeout_seconds * 1e9 / 3);
  const double factor = std::min(wanted_ns / static_cast<double>(took.count + 1), 2.0);
  return std::max(static_cast<std::uint64_t>(static_cast<double>(bytes) * factor), kReadBytesMin);
}

// Returns how many entries were left out, since the cluster has lost them.
absl::StatusOr<std::uint64_t> copy_pages(Session& session, backup::FileWriter& file) {
  const Nanos begun_at = monotonic_now();
  const auto begun = ask_consensus(session, "backup.begin");
  if (!begun.ok()) return begun.status();
  const Nanos round_trip = monotonic_now() - begun_at;
  const std::uint64_t read_bytes_max = count_of(*begun, "read_bytes_max");
  backup::Meter meter("written", [&](const std::string& line) { session.tell(line); });
  std::uint64_t next = 1, lost = 0, read_bytes = kReadBytesMin;
  std::string bytes;
  for (bool more = true; more;) {
    if (session.interrupts.stop_signal() != 0) return interrupted();
    json params = {{"backup", count_of(*begun, "backup")}, {"page", next}};
    read_bytes = std::min(read_bytes, read_bytes_max);
    params["bytes"] = read_bytes;
    const Nanos asked_at = monotonic_now();
    const auto answer = ask_consensus(session, "backup.read", params);
    // The node begins only after the snapshot that it is writing.
    if (next == 1 && absl::IsDeadlineExceeded(answer.status()) && is_rpc_error(answer.status()) &&
        !session.settings.timeout_seconds && asked_at - begun_at < kSnapshotWaitMax) {
      session.tell("waits: the node has to finish a snapshot first");
      continue;
    }
    if (!answer.ok()) return answer.status();
    read_bytes =
        next_read_bytes(read_bytes, monotonic_now() - asked_at, round_trip, session.timeout());
    const json& pages = list_of(*answer, "pages");
    if (pages.empty()) return absl::InternalError("the node has sent no page of the backup");
    for (const json& page : pages) {
      const json& text = child_of(page, "base64");
      if (!text.is_string() || !absl::Base64Unescape(text.get_ref<const std::string&>(), &bytes)) {
        return absl::InternalError("the node has sent a page that cannot be read");
      }
      if (auto status = file.add(count_of(page, "stream"), bytes_in(bytes)); !status.ok())
        return status;
      lost += count_of(page, "lost_entries");
    }
    next += pages.size();
    more = flag_of(*answer, "more");
    meter.show(file.bytes(), count_of(*answer, "expected_bytes"));
  }
  return lost;
}

absl::StatusOr<ExitCode> back_up_cluster(Session& session, const Given& given) {
  const std::string& path = given.text("FILE");
  backup::FileWriter file(path);
  if (auto status = file.open(); !status.ok()) return status;
  const auto lost = copy_pages(session, file);
  if (!lost.ok()) return lost.status();
  const auto checksum = file.finish();
  if (!checksum.ok()) return checksum.status();
  if (*lost > 0)
    session.tell(cat("entries left out, since the cluster has lost them: ", with_commas(*lost)));
  return session.print({{"schema_version", 1},
                        {"file", path},
                        {"bytes", file.bytes()},
                        {"checksum", *checksum},
                        {"lost_entries", *lost}},
                       cat(printable(path), ": ", plural(file.bytes(), "byte"), ", checksum ",
                           checksum->substr(0, 16), "\n"));
}

std::string losses_text(const json& answer, const char* last_line) {
  std::string text;
  for (const json& row : list_of(answer, "losses")) {
    const std::uint64_t count = count_of(row, "lost_entries");
    text += cat(printable(text_of(row, "stream")), ": ", with_commas(count),
                count == 1 ? " entry" : " entries", " lost\n");
  }
  return text.empty() ? "no stream has a loss that was not accepted\n" : text + last_line;
}

ExitCode judge_losses(const json& answer) {
  return list_of(answer, "losses").empty() ? ExitCode::kOk : ExitCode::kUnhealthy;
}

std::string draw_losses(const json& answer, const Look& /*look*/) {
  return losses_text(answer, "when that is dealt with: ringroad cluster accept-losses\n");
}

absl::StatusOr<ExitCode> accept_losses(Session& session, const Given& /*given*/) {
  const auto answer = ask_consensus(session, "cluster.accept_losses");
  if (!answer.ok()) return answer.status();
  return session.print(*answer, losses_text(*answer, "these losses are accepted\n"));
}

}  // namespace

std::vector<Command> cluster_data_commands() {
  return {
      {.path = "cluster backup",
       .summary = "Saves a point-in-time backup of all keys and streams to a file.",
       .details = "Includes follower positions, open jobs and the ordered log. Writes can continue "
                  "during the backup. ringroad log restore creates a new cluster's data "
                  "directories from the file. If the majority is lost, use ringroad log backup on "
                  "one node's data directory instead.",
       .arguments = {{"FILE", "the output file; replaced once the backup is complete",
                      Source::kFile}},
       .examples = {{"ringroad cluster backup cluster.backup", "write a backup with a checksum"}},
       .run = back_up_cluster},
      {.path = "cluster losses",
       .summary = "Lists streams with entries that were lost on all members.",
       .details = "Exits with 5 if there are any. Followers skip lost entries and count them as "
                  "missed. A lost job becomes a dead letter.",
       .examples = {{"ringroad cluster losses", "after cluster status has reported a loss"}},
       .run =
           showing({.fetch = [](Session& asked) { return ask_consensus(asked, "cluster.losses"); },
                    .draw = draw_losses,
                    .judge = judge_losses}),
       .is_view = true},
      {.path = "cluster accept-losses",
       .summary = "Acknowledges lost entries, so that the cluster is reported as healthy again.",
       .details = "Changes no entries. Any later loss is reported as a new problem.",
       .examples = {{"ringroad cluster accept-losses", "after reviewing cluster losses"}},
       .run = accept_losses},
  };
}

}  // namespace ringroad::cli
