// consensus status, or raft status, and the changes of the members of consensus: cluster add,
// promote, remove, transfer-leader.
#include <algorithm>

#include "control/core/consensus_trouble.h"
#include "control/tls/peer_certificates.h"
#include "control/tls/revocation_lists.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/formats/slots.h"
#include "tools/ringroad/formats/survival.h"
#include "tools/ringroad/rpc/attachment.h"
#include "tools/ringroad/rpc/consensus.h"
#include "tools/ringroad/terminal/draw.h"
#include "tools/ringroad/terminal/units.h"
#include "tools/ringroad/terminal/view.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

std::string ids_text(const json& ids) {
  std::string text;
  for (const json& id : ids) text += cat(text.empty() ? "" : ", ", id.dump());
  return or_dash(text);
}

// "12.0 MB of 150.0 MB": how much of the leader's snapshot has arrived; "-" without one.
std::string arriving_text(const json& member) {
  const std::uint64_t expected = count_of(member, "snapshot_expected_bytes");
  return expected == 0 ? "-"
                       : cat(bytes_text(number_of(member, "snapshot_received_bytes")), " of ",
                             bytes_text(expected));
}

bool has_slots(const json& answer) { return child_of(answer, "byzantine").is_object(); }

// A node may know that it is behind, and not by how much.
std::string lag_text(const json& answer) {
  const std::uint64_t count = count_of(answer, "entries_behind");
  const char* what = has_slots(answer) ? "slots" : "entries";
  const std::string age = age_text(number_of(answer, "behind_seconds"));
  return count == 0 ? cat("has lacked ", what, " for ", age)
                    : cat("lacks ", with_commas(count), " ", what, ", and some for ", age);
}

std::string slow_disk_text(double flush_seconds) {
  const Nanos flush{static_cast<std::int64_t>(std::clamp(flush_seconds, 0.0, 1e9) * 1e9)};
  if (flush >= control::kDiskStallMin) {
    return cat("stalls: a flush has waited for ", age_text(flush_seconds));
  }
  if (flush < control::kQuickFlush) return "stalled a moment ago, and is quick again";
  return cat("a flush takes ", latency_text(flush_seconds), ", too long for a leader");
}

// What this node has had of its own to wait for, for a second or more.
template <typename Fact>
std::string trouble_text(const json& answer, const Fact& fact) {
  std::string text;
  const auto time = [&](const char* key) { return number_of(answer, key).value_or(0); };
  if (time("behind_seconds") >= 1) {
    std::string arriving;
    for (const json& member : list_of(answer, "members")) {
      const bool is_self = count_of(member, "node_id") == count_of(answer, "node_id");
      if (is_self && arriving_text(member) != "-") {
        arriving = cat("; the leader's snapshot arrives: ", arriving_text(member));
      }
    }
    text += fact("behind", lag_text(answer) + arriving);
  }
  if (time("change_waits_seconds") >= 1) {
    text +=
        fact("change", cat("of the members waits for ", age_text(time("change_waits_seconds"))));
  }
  if (time("leases_still_seconds") >= 1) {
    text += fact("leases", cat("do not run for ", age_text(time("leases_still_seconds"))));
  }
  if (flag_of(answer, "disk_slow")) {
    text += fact("disk", slow_disk_text(time("flush_seconds")));
  }
  return text;
}

// "repairing; entries unchecked: 1,200". Empty: all is well.
std::string streams_text(const json& answer) {
  const json& streams = child_of(answer, "streams");
  std::string text;
  for (const json& state : list_of(streams, "states")) {
    if (state.is_string()) text += cat(text.empty() ? "" : ", ", state.get<std::string>());
  }
  for (const char* what : {"unchecked", "missing", "lost"}) {
    const std::uint64_t count = count_of(streams, cat(what, "_entries").c_str());
    if (count > 0) text += cat("; entries ", what, ": ", with_commas(count));
  }
  return text.empty() && child_of(answer, "streams_whole") == false ? "not known to be whole yet"
                                                                    : text;
}

// "node 1  follower, node 2 leads, term 4"
std::string status_head(const json& answer, const Look& look) {
  const std::uint64_t self = count_of(answer, "node_id"), leader = count_of(answer, "leader_id");
  const bool is_stopped = !text_of(answer, "stopped").empty();
  const auto head = [&](const std::string& role) {
    return cat("node ", self, "  ",
               toned(look, is_stopped || leader == 0 ? Tone::kBad : Tone::kGood,
                     is_stopped ? "stopped" : role));
  };
  if (!has_slots(answer)) {
    return cat(head(text_of(answer, "role")),
               leader != 0 ? cat(", node ", leader, " leads") : ", no leader", ", term ",
               with_commas(count_of(answer, "term")), "\n");
  }
  return cat(head(ids_of(answer, "voters").contains(self)     ? "voter"
                  : ids_of(answer, "learners").contains(self) ? "learner"
                                                              : "no member"),
             ", Byzantine mode, ",
             leader != 0 ? cat("node ", leader, " has the turn to lead") : "no quorum is linked",
             "\n");
}

std::string tables_text(const json& answer, const Look& look) {
  const json& tables = list_of(answer, "tables");
  if (tables.empty()) return "";
  const auto amount = [](const char* key) {
    return [key](const json& table) {
      return text_of(table, "name").ends_with("_bytes") ? bytes_text(number_of(table, key))
                                                        : figure_text(table, key);
    };
  };
  const auto share = [](const json& table) {
    const std::uint64_t limit = count_of(table, "limit");
    const std::string state = text_of(table, "state");
    if (state == "full") return Cell{"full", Tone::kBad};
    return Cell{limit == 0 ? "-" : cat(count_of(table, "used") * 100 / limit, " %"),
                state == "nearly_full" ? Tone::kWarning : Tone::kPlain};
  };
  return table_of(tables, {{{"TABLE"}, field("name")},
                           {{"USED", true}, amount("used")},
                           {{"LIMIT", true}, amount("limit")},
                           {{"USE", true}, share},
                           {{"LARGEST HOLDER", false, 14}, field("holder")},
                           {{"HOLDS", true}, amount("holder_used")}})
      .text(look);
}

std::string draw_status(const json& answer, const Look& look) {
  const auto fact = [&](std::string_view label, std::string_view text) {
    return fact_line(look, label, text);
  };
  const auto number = [&](const char* key) { return with_commas(count_of(answer, key)); };
  const std::string stopped = text_of(answer, "stopped");
  std::string text = status_head(answer, look);
  if (!stopped.empty()) text += fact("stopped", stopped);
  if (flag_of(answer, "drained")) {
    text += fact("drained", cat("takes no new work from programs; undo: ringroad node undrain ",
                                count_of(answer, "node_id")));
  }
  text += trouble_text(answer, fact);
  if (flag_of(answer, "files_lost")) {
    text += fact("files",
                 "deleted, moved or replaced; before any restart: ringroad cluster backup FILE");
  }
  if (flag_of(answer, "wants_room")) {
    text += fact("disk", "no space for another segment of the log: it waits until there is");
  }
  if (const std::string streams = streams_text(answer); !streams.empty()) {
    text += fact("streams", streams);
  }
  text += fact("members", cat("voters ", ids_text(child_of(answer, "voters")), "; learners ",
                              ids_text(child_of(answer, "learners")),
                              flag_of(answer, "joint") ? "; a change is in progress" : ""));
  text += has_slots(answer)
              ? slots_facts(answer, look)
              : fact("log", cat("entries ", number("first_index"), " to ", number("last_index"),
                                ", durable to ", number("durable_index"), ", committed to ",
                                number("commit_index"), ", applied to ", number("applied_index")));
  text += fact("snapshot", count_of(answer, "snapshot_index") == 0
                               ? std::string("none yet")
                               : cat("at ", number("snapshot_index")));
  text += fact("registry", cat("revision ", number("registry_revision"), ", ", number("keys"),
                               " keys, ", number("leases"), " leases, ", number("sessions"),
                               " sessions; the log is at ", number("log_position")));
  if (child_of(answer, "registry_bytes_max").is_number()) {
    const auto of = [&](const char* used, const char* most) {
      return cat(with_commas(count_of(answer, used)), " of ", with_commas(count_of(answer, most)));
    };
    const auto bytes = [&](const char* used, const char* most) {
      return cat(bytes_text(number_of(answer, used)), " of ", bytes_text(number_of(answer, most)));
    };
    // Without the control process, there are no tables.
    const std::string registry =
        !list_of(answer, "tables").empty()
            ? ""
            : cat("keys ", of("keys", "keys_max"), ", ",
                  bytes("registry_bytes", "registry_bytes_max"), "; leases ",
                  of("leases", "leases_max"), "; sessions ", of("sessions", "sessions_max"), "; ");
    text += fact("space", cat(registry, "the log ", bytes("log_bytes", "log_bytes_max")));
  }
  if (const std::uint64_t smallest = count_of(answer, "smallest_member_id"); smallest != 0) {
    text += fact("limits", cat("follow the memory budget of node ", smallest));
  }
  text += fact("requests",
               cat(counts_text(answer, "requests"), "; ", number("requests_waiting"), " waiting"));
  text += tables_text(answer, look);
  if (has_slots(answer)) return text + keys_table(answer, look);
  if (text_of(answer, "role") != "leader") return text;
  const std::uint64_t last = count_of(answer, "last_index");
  const auto behind = [last](const json& member) {
    const std::uint64_t match = count_of(member, "match_index");
    return with_commas(last > match ? last - match : 0);
  };
  const auto votes = [](const json& member) { return flag_of(member, "votes") ? "yes" : "no"; };
  const auto heard = [](const json& member) {
    return flag_of(member, "active") ? Cell{"yes"} : Cell{"no", Tone::kBad};
  };
  const json& members = list_of(answer, "members");
  const bool has_snapshot =
      std::ranges::any_of(members, [](const json& member) { return arriving_text(member) != "-"; });
  return text + table_of(members, {{{"MEMBER", true}, field("node_id", id_text)},
                                   {{"VOTES"}, votes},
                                   {{"HAS LOG TO", true}, field("match_index", figure_text)},
                                   {{"BEHIND", true}, behind},
                                   {{"HEARD"}, heard},
                                   {{"SNAPSHOT", false, 8, !has_snapshot}, arriving_text}})
                    .text(look);
}

// Only control has the verdict. While it is away, the dataplane's own report has to do.
ExitCode judge(const json& answer) {
  const bool is_halted = child_of(answer, "halted").is_boolean()
                             ? flag_of(answer, "halted")
                             : !child_of(answer, "stopped").is_null() ||
                                   flag_of(answer, "wants_room") || flag_of(answer, "files_lost") ||
                                   !list_of(child_of(answer, "byzantine"), "accused").empty();
  return child_of(answer, "leader_id").is_number() && !is_halted ? ExitCode::kOk
                                                                 : ExitCode::kUnhealthy;
}

// "node 3 is removed; voters: 1, 2".
std::string change_text(const json& answer) {
  const std::string text =
      cat("node ", count_of(answer, "node_id"), " ", text_of(answer, "change"));
  const json& learners = list_of(answer, "learners");
  const std::string survival =
      child_of(answer, "liars_max").is_number()
          ? survival_text(list_of(answer, "voters").size(), count_of(answer, "liars_max")) + "\n"
          : "";
  return cat(text, "; voters: ", ids_text(list_of(answer, "voters")),
             learners.empty() ? "" : cat("; without a vote: ", ids_text(learners)), "\n", survival);
}

// Under Raft it first tries without force, to learn what is at stake. In the Byzantine mode that
// would be a wish of its own.
absl::StatusOr<json> force_change(Session& session, const std::string& method, json params) {
  const auto status = ask_consensus(session, "raft.status");
  if (!status.ok()) return status.status();
  if (!has_slots(*status)) {
    auto plain = ask_consensus(session, method, params);
    if (plain.ok() || absl::IsCancelled(plain.status())) return plain;
    tell_risks(session, plain.status());
    if (flag_of(data_of_rpc_error(plain.status()), "loses_entries")) {
      session.tell(
          cat("entries that only node ", count_of(params, "node_id"), " has will be lost"));
    }
  }
  params["may_lose_quorum"] = true;
  return ask_consensus(session, method, std::move(params));
}

absl::StatusOr<json> change_members(Session& session, const Given& given, const char* method,
                                    json params = json::object()) {
  params["node_id"] = given.node("NODE");
  return given.has("--force") ? force_change(session, method, params)
                              : ask_until_safe(session, method, params);
}

// Only control can revoke. It leaves the peers' certificates of an encrypted node beside its
// socket.
absl::Status check_control_for_removal(Session& session) {
  if (!absl::IsUnavailable(session.client().status())) return absl::OkStatus();
  const auto socket = host_socket(session);
  if (!socket.ok() || ::access(control::peer_certificates_file(*socket).c_str(), F_OK) != 0)
    return absl::OkStatus();
  return absl::UnavailableError(
      "nothing is changed: this node's control process is away, so the machine would keep its "
      "access; fix: start that process, or run this on another member");
}

// Waits until the revocation holds on the running nodes.
absl::StatusOr<ExitCode> confirm_revocation(Session& session, json answer,
                                            const std::string& text) {
  const std::uint64_t node = count_of(answer, "node_id");
  const double timeout = std::clamp(session.timeout(), 0.1, 60.0);
  const auto revoked =
      session.ask("certificate.revoke", {{"node_id", node}, {"timeout_seconds", timeout}},
                  3 * timeout + Session::kTimeoutSeconds);
  if (!revoked.ok()) {
    return with_text(
        revoked.status(),
        cat("node ", node, " is removed, but may keep its access: ", message_of(revoked.status())));
  }
  const json& linked = list_of(*revoked, "still_linked");
  const json& roots = list_of(*revoked, "other_roots");
  answer.update({{"revoked", true}, {"still_linked", linked}, {"other_roots", roots}});
  session.print(answer, text + (roots.empty() ? "its certificates are revoked\n"
                                              : "its certificates from one CA are revoked\n"));
  if (!roots.empty())
    return control::trusts_other_root(
        "the node that answers",
        printable(roots.front().is_string() ? roots.front().get<std::string>() : ""));
  if (linked.empty()) return ExitCode::kOk;
  return absl::FailedPreconditionError(cat("these nodes still have a link to node ", node, ": ",
                                           ids_text(linked),
                                           "; fix: start their control processes"));
}

absl::StatusOr<ExitCode> remove_member(Session& session, const Given& given) {
  const bool keeps_access = given.has("--keep-access");
  if (keeps_access && given.has("--revoke"))
    return absl::InvalidArgumentError("--keep-access and --revoke contradict each other");
  if (auto status = check_control_for_removal(session); !status.ok()) return status;
  json params = json::object();
  if (keeps_access) params["keep_access"] = true;
  if (given.has("--issued")) params["issued"] = given.text("--issued");
  const auto answer = change_members(session, given, "cluster.remove", params);
  if (!answer.ok()) return answer.status();
  const std::string text = session.with_node(change_text(*answer));
  if (flag_of(*answer, "has_authority")) {
    session.tell(
        "its machine has the cluster's only authority, and can still issue certificates with it; "
        "fix: move that key to a member, or see \"Replace the authority\" in machines.md");
  }
  // The second request explains why nothing was revoked. A node of 0.5.0 revokes only by that.
  const bool is_unsaid = !answer->contains("revoked") && !session.is_control_away;
  if (flag_of(*answer, "revoked") || given.has("--revoke") || (is_unsaid && !keeps_access))
    return confirm_revocation(session, *answer, text);
  return session.print(*answer, text);
}

Run changing(const char* method) {
  return [method](Session& session, const Given& given) -> absl::StatusOr<ExitCode> {
    const auto answer = change_members(session, given, method);
    if (!answer.ok()) return answer.status();
    return session.print(*answer, session.with_node(change_text(*answer)));
  };
}

Command status_command(const char* noun) {
  const std::string line = cat("ringroad ", noun, " status");
  return {
      .path = cat(noun, " status"),
      .summary = "Shows this node's consensus state: leader, members, log and registry.",
      .details =
          "Exits with 5 if there is no leader, consensus has stopped on this node, or its disk is "
          "full. Only the leader knows HEARD and BEHIND. New keys, leases and sessions are "
          "rejected at their limits. The programs' ordered log drops its oldest entries instead, "
          "and keeps 64 MiB in total. In Byzantine mode the command shows slots, each member's "
          "key, how many faulty voters are tolerated, and pending requests to change the "
          "membership. It then also exits with 5 if a member is proven to have lied.",
      .examples = {{line, "the local node"},
                   {cat(line, " --node 2 --watch"), "node 2, every second"}},
      .run = showing({.fetch = [](Session& asked) { return ask_consensus(asked, "raft.status"); },
                      .draw = draw_status,
                      .judge = judge}),
      .is_view = true};
}

}  // namespace

std::vector<Command> raft_commands() {
  const Argument node{"NODE", "the node's id", Source::kNode};
  const Option force{"--force", "proceed even if this may stop all writes or lose stream entries"};
  const std::string waits =
      "Waits for any membership change in progress, then for this one to complete. Exits with 1 "
      "unless a majority of the new voters responds: without one, the cluster could neither write "
      "nor undo the change, and if those voters are permanently lost, so is the registry. In "
      "Byzantine mode a single voter cannot change the membership. Within 10 minutes, run the same "
      "command on one more voter than may be faulty (2 of 4). Each run except the last exits with "
      "1 and prints the next command. That mode requires a quorum instead of a majority.";
  return {
      status_command("consensus"),
      status_command("raft"),
      {.path = "cluster add",
       .summary = "Adds a node to consensus as a non-voting member.",
       .details =
           cat("Create its data directory with ringroad log format --join. Once it has caught up, "
               "run cluster promote. ",
               waits),
       .arguments = {node},
       .options = {force},
       .examples = {{"ringroad cluster add 4", "node 4 begins to catch up"}},
       .run = changing("cluster.add")},
      {.path = "cluster promote",
       .summary = "Promotes a non-voting member to a voter.",
       .details = cat(waits,
                      " The command also waits, showing progress, until the node has all entries "
                      "of its streams."),
       .arguments = {node},
       .options = {force},
       .examples = {{"ringroad cluster promote 4", "make node 4 a voter"}},
       .run = changing("cluster.promote")},
      {.path = "cluster remove",
       .summary = "Removes a node from consensus; a leader transfers leadership first.",
       .details = cat(waits,
                      " The command also waits, showing progress, until the remaining members have "
                      "checked their streams and have all entries. It fails if they cannot recover "
                      "them. With --force, it reports the risk before proceeding. The machine's "
                      "certificates and its issuing key are revoked, also if it was removed "
                      "earlier."),
       .arguments = {node},
       .options = {force,
                   {"--keep-access", "leave its certificate valid, to add the machine again"},
                   {"--issued",
                    "for the certificates that it has issued to people and clients",
                    "CHOICE",
                    Source::kNothing,
                    {"keep", "revoke"}},
                   {"--revoke", "fail unless a certificate was revoked"}},
       .examples = {{"ringroad cluster remove 4", "the machine of node 4 loses all access"},
                    {"ringroad cluster remove 4 --keep-access", "before it gets a new disk"},
                    {"ringroad cluster remove 4 --timeout 30", "on a busy cluster"}},
       .run = remove_member},
      {.path = "cluster transfer-leader",
       .summary = "Makes another node the leader.",
       .details = "Waits until the node is the leader. A drained node is rejected, because it "
                  "would transfer leadership again. In Byzantine mode leadership rotates among the "
                  "voters, and the command exits with 1.",
       .arguments = {node},
       .examples = {{"ringroad cluster transfer-leader 2", "before stopping the current leader"}},
       .run = changing("cluster.transfer_leader")},
  };
}

}  // namespace ringroad::cli
