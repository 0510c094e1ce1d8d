// link show, link reset: the node's links to its peers; all of them in a table, or one in detail.
// A link may also be named by both its ends ("1-3"), as problems name it, and is then looked at
// from the end that is asked.
#include <algorithm>

#include "absl/strings/str_format.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/terminal/draw.h"
#include "tools/ringroad/terminal/units.h"
#include "tools/ringroad/terminal/view.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

std::uint64_t queued(const json& link) {
  std::uint64_t messages = 0;
  for (const json& queue : list_of(link, "queues")) messages += count_of(queue, "messages");
  return messages;
}

// "priority 2: 1,024 messages, waits for byte credit"
std::string queues_text(const json& link) {
  std::string text;
  for (const json& queue : list_of(link, "queues")) {
    const std::string waits = text_of(queue, "waits_for");
    if (count_of(queue, "messages") == 0 && waits == "nothing") continue;
    text += cat(text.empty() ? "" : "; ", "priority ", count_of(queue, "priority"), ": ",
                plural(count_of(queue, "messages"), "message"),
                waits == "nothing" ? "" : ", waits for ", waits == "nothing" ? "" : waits);
  }
  return or_dash(text);
}

// The problems of all links, each once: several links may have the same one.
json problems_of(const json& answer) {
  json problems = json::array();
  for (const json& link : list_of(answer, "links")) {
    for (const json& problem : list_of(link, "problems")) {
      if (std::find(problems.begin(), problems.end(), problem) == problems.end()) {
        problems.push_back(problem);
      }
    }
  }
  return problems;
}

// Why there is nothing to show; only where nothing is wrong are there really no links.
std::string none_text(const json& answer, const Look& look) {
  const std::string problems = problems_text(answer, look);
  return problems.empty()
             ? "no links: no other node is configured; next: ringroad cluster members\n"
             : problems;
}

std::string links_table(const json& answer, const Look& look) {
  const auto queued_text = [](const json& link) {
    return rate_text(static_cast<double>(queued(link)));
  };
  const Table table =
      table_of(list_of(answer, "links"),
               {{{"PEER", true}, field("peer_id", id_text)},
                {{"NAME", false, 5}, field("name")},
                {{"ADDRESS", false, 0, true}, endpoint_text},
                {{"STATE"}, state_cell},
                {{"SINCE", true}, field("since_seconds", age_text)},
                {{"SENT/s", true}, field("messages_sent_per_second", rate_text)},
                {{"RECV/s", true}, field("messages_received_per_second", rate_text)},
                {{"p50", true, 0, true}, field("round_trip_p50_seconds", latency_text)},
                {{"p99", true}, field("round_trip_p99_seconds", latency_text)},
                {{"RESENT", true}, field("messages_retransmitted_total", rate_text)},
                {{"QUEUED", true}, queued_text},
                {{"SESSIONS", true, 0, true}, field("sessions", id_text)},
                {{"CIPHER", false, 0, true}, field("cipher")},
                {{"GROUP", false, 0, true}, field("group")},
                {{"LOST", true, 0, true}, field("frames_lost_total", figure_text)},
                {{"PROBES", true, 0, true}, field("probes_sent_total", figure_text)},
                {{"WAITS", false, 5, true}, queues_text},
                {{"REFUSED", false, 5, true}, field("refused", counts_text)}});
  if (table.is_empty()) return none_text(answer, look);
  return table.text(look) + problems_text({{"problems", problems_of(answer)}}, look);
}

std::string traffic_text(const json& link, const std::string& verb) {
  const auto key = [&](const std::string& front, const char* back) { return front + verb + back; };
  return cat(rate_text(number_of(link, key("messages_", "_per_second").c_str())), " messages/s, ",
             bytes_text(number_of(link, key("payload_bytes_", "_per_second").c_str())),
             "/s; in all ", plural(count_of(link, key("messages_", "_total").c_str()), "message"),
             ", ", bytes_text(number_of(link, key("payload_bytes_", "_total").c_str())), " in ",
             plural(count_of(link, key("frames_", "_total").c_str()), "frame"));
}

// "up to 1,472 bytes; node 3 takes up to 8,972", and where the path carries less: "up to 1,472
// bytes, which is what the path carries; both ends take 8,972"
std::string frames_text(const json& link) {
  if (!number_of(link, "frame_bytes_max")) return "-";
  const std::uint64_t path = count_of(link, "path_frame_bytes");
  if (path != 0 && path < count_of(link, "frame_bytes_max")) {
    return cat("up to ", with_commas(path),
               " bytes, which is what the path carries; both ends take ",
               figure_text(link, "frame_bytes_max"));
  }
  return cat("up to ", figure_text(link, "frame_bytes_max"), " bytes; node ",
             count_of(link, "peer_id"), " takes up to ", figure_text(link, "peer_frame_bytes_max"));
}

// "port 0 to 10.0.1.2: in use; port 1 to 10.0.2.2: silent for 38 s"
std::string paths_text(const json& link) {
  std::string text;
  for (const json& path : list_of(link, "paths")) {
    const auto silence = number_of(path, "silent_seconds");
    text += cat(text.empty() ? "" : "; ", "port ", count_of(path, "port_index"), " to ",
                text_of(path, "address"), ": ", text_of(path, "state"),
                silence ? cat(" for ", age_text(silence)) : "");
  }
  return text;
}

std::string lanes_text(const json& link) {
  const std::uint64_t lanes = count_of(link, "lanes");
  return lanes > 1 ? cat("; ", lanes, " lanes") : "";
}

std::string cipher_text(const json& link, const Look& look) {
  const std::string cipher = text_of(link, "cipher"), group = text_of(link, "group");
  if (look.is_wide && !group.empty()) return cat(cipher, "; keys agreed on by ", group);
  return cipher == "plain" ? std::string(kPlainText) : or_dash(cipher);
}

// "; in the last 10 s 4.2 % of frames lost, 5.0 % of messages sent again"
std::string lately_text(const json& link) {
  const double lost = number_of(link, "loss_share").value_or(0);
  const double resent = number_of(link, "resent_share").value_or(0);
  if (lost == 0 && resent == 0) return "";
  return absl::StrFormat(
      "; in the last 10 s %.1f %% of frames lost, %.1f %% of messages sent again", lost * 100,
      resent * 100);
}

std::string link_text(const json& answer, const json& link, const Look& look) {
  const std::string state = text_of(link, "state"), limit = text_of(link, "limited_by");
  const std::string paths = paths_text(link);
  const auto fact = [&](std::string_view label, std::string_view text) {
    return fact_line(look, label, text);
  };
  return cat(
      "link ", count_of(answer, "node_id"), "-", count_of(link, "peer_id"), "  to ",
      shortened(text_of(link, "name"), look.is_wide ? 1'000 : look.columns - 48), " at ",
      endpoint_text(link), "  ", toned(look, tone_of_state(state), state), "\n",
      fact("since", cat(age_text(number_of(link, "since_seconds")), "; came up ",
                        plural(count_of(link, "sessions"), "time"))),
      paths.empty() ? "" : fact("paths", paths),
      fact("round trip",
           cat("p50 ", latency_text(number_of(link, "round_trip_p50_seconds")), ", p99 ",
               latency_text(number_of(link, "round_trip_p99_seconds")), ", smoothed ",
               latency_text(number_of(link, "round_trip_seconds")), ", smallest ",
               latency_text(number_of(link, "round_trip_smallest_seconds")))),
      fact("frames", frames_text(link) + lanes_text(link)), fact("cipher", cipher_text(link, look)),
      fact("sent", traffic_text(link, "sent")), fact("received", traffic_text(link, "received")),
      fact("repaired",
           cat(plural(count_of(link, "frames_lost_total"), "frame"), " lost, ",
               plural(count_of(link, "messages_retransmitted_total"), "message"), " sent again, ",
               plural(count_of(link, "probes_sent_total"), "probe"), lately_text(link))),
      fact("queues", queues_text(link)), limit.empty() ? "" : fact("limited by", limit),
      fact("outcomes", counts_text(link, "outcomes")),
      fact("refused", counts_text(link, "refused")), problems_text(link, look));
}

std::string draw_one(const json& answer, const Look& look) {
  std::string text;
  for (const json& link : list_of(answer, "links")) text += link_text(answer, link, look);
  return text.empty() ? none_text(answer, look) : text;
}

// PEER is an id, or a pair "1-3" as problems name links: then the other end of the two.
absl::StatusOr<std::uint32_t> peer_of(Session& session, const std::string& text) {
  const std::size_t dash = text.find('-');
  if (dash == std::string::npos) return node_id_of("PEER", text);
  const auto first = node_id_of("PEER", text.substr(0, dash));
  if (!first.ok()) return first.status();
  const auto second = node_id_of("PEER", text.substr(dash + 1));
  if (!second.ok()) return second.status();
  const auto status = session.ask("node.status");
  if (!status.ok()) return status.status();
  const auto self = count_of(*status, "node_id");
  if (self == *first) return *second;
  if (self == *second) return *first;
  return absl::NotFoundError(cat("node ", self, " is neither end of link ", text,
                                 "; next: ringroad link show ", *second, " --node ", *first));
}

absl::StatusOr<ExitCode> show_links(Session& session, const Given& given) {
  if (!given.has("PEER")) {
    return show(session, {.fetch = asking("link.list"), .draw = links_table});
  }
  const auto peer = peer_of(session, given.text("PEER"));
  if (!peer.ok()) return peer.status();
  return show(session, {.fetch = asking("link.list", {{"peer_id", *peer}}), .draw = draw_one});
}

absl::StatusOr<ExitCode> reset_link(Session& session, const Given& given) {
  const auto peer = peer_of(session, given.text("PEER"));
  if (!peer.ok()) return peer.status();
  const auto answer = session.ask("link.reset", {{"peer_id", *peer}});
  if (!answer.ok()) return answer.status();
  return session.print(
      *answer, session.with_node(cat("link to node ", *peer,
                                     " starts again; next: ringroad link show ", *peer, "\n")));
}

}  // namespace

std::vector<Command> link_commands() {
  const Argument peer{"PEER", "the other node's id, or both ends as in 1-3", Source::kPeer};
  Argument maybe_peer = peer;
  maybe_peer.count = Count::kMaybe;
  return {
      {.path = "link show",
       .summary = "Shows the node's links, or one of them in detail.",
       .details = "SENT/s and RECV/s count messages in the last second. p99 is the 99th percentile "
                  "of the round-trip time. RESENT counts retransmitted messages, and QUEUED those "
                  "not yet acknowledged.",
       .arguments = {maybe_peer},
       .examples = {{"ringroad link show", "all links"},
                    {"ringroad link show 3 --watch", "watch the link to node 3"}},
       .run = show_links,
       .is_view = true},
      {.path = "link reset",
       .summary = "Drops a link's session and starts a new one.",
       .details = "Messages in flight get the outcome \"unknown\": delivered once, or not at all.",
       .arguments = {peer},
       .examples = {{"ringroad link reset 3", "restart the link to node 3"}},
       .run = reset_link},
  };
}

}  // namespace ringroad::cli
