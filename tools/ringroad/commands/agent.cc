// agent list, call: the programs with a name, on all nodes.
#include "dataplane/system/text.h"
#include "tools/ringroad/agents/streams.h"
#include "tools/ringroad/commands/agents.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/terminal/draw.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

json fetch_agents(const Session& session, const Agent& agent, const std::string& service) {
  json agents = json::array();
  for (const AgentInfo& other : agent.agents(timeout_of(session))) {
    const bool serves = std::ranges::find(other.services, service) != other.services.end();
    if (other.name == agent.name() || !(service.empty() || serves)) continue;
    agents.push_back({{"name", other.name}, {"node_id", other.node}, {"services", other.services}});
  }
  return {{"schema_version", 1}, {"agents", agents}};
}

std::string draw_agents(const json& answer, const Look& look) {
  const auto services = [](const json& agent) {
    const auto names = list_of(agent, "services").get<std::vector<std::string>>();
    return or_dash(printable(join(names, ", ")));
  };
  const Table table =
      table_of(list_of(answer, "agents"), {{{"AGENT", false, 16}, field("name")},
                                           {{"NODE", true}, field("node_id", id_text)},
                                           {{"SERVES", false, 16}, services}});
  return table.is_empty() ? "no such agent is there\n" : table.text(look);
}

absl::StatusOr<ExitCode> list_agents(Session& session, const Given& given) {
  const std::string& service = typed_name(given, "SERVICE");
  return show_as_agent(
      session, [&](const Agent& agent) { return fetch_agents(session, agent, service); },
      draw_agents);
}

// One call. The parts of its reply are printed as they come.
absl::Status call_once(Session& session, const Agent& agent, const std::string& whom,
                       const std::string& request, const EntryPrinter& printer) {
  bool is_line_open = false;
  for (const Message& reply : agent.begin_call(whom, request, timeout_of(session))) {
    if (reply.kind() == DIST_AGENT_FAILURE) {
      if (session.is_json()) printer.print(reply);
      if (is_line_open && session.out.is_terminal()) session.out.write("\n");
      return absl::InternalError(cat(printable(whom), " failed: ", printable(reply.text())));
    }
    is_line_open = reply.kind() == DIST_AGENT_PART && !session.is_json();
    printer.print(reply);
    if (session.interrupts.stop_signal() != 0) return interrupted();
  }
  return absl::OkStatus();
}

absl::StatusOr<ExitCode> call_agent(Session& session, const Given& given) {
  const std::string& whom = typed_name(given, "NAME");
  EntryReader reader(session, given);
  const EntryPrinter printer(session, given);
  const AgentPlan plan{.name = typed_name(given, "--name"),
                       .is_tool = !reader.reads_lines(),
                       .ends_with_reader = true};
  return run_agent(session, plan, [&](const Agent& agent) -> absl::StatusOr<ExitCode> {
    reader.tell_terminal();
    while (!reader.is_at_end()) {
      const auto requests = reader.next(agent.data_bytes_max());
      if (!requests.ok()) return requests.status();
      for (const std::string& request : *requests) {
        const auto status = call_once(session, agent, whom, request, printer);
        if (!status.ok()) return status;
        if (session.out.is_closed()) return ExitCode::kOk;
      }
    }
    return ExitCode::kOk;
  });
}

}  // namespace

std::vector<Command> agent_commands() {
  return {
      {.path = "agent list",
       .summary = "Lists the agents on all nodes, and their services.",
       .details = "An agent that was killed stays listed until its lease expires. The topic, queue "
                  "and agent commands also appear as agents while they run.",
       .arguments = {{"SERVICE", "only agents that provide this service (default: all)",
                      Source::kNothing, Count::kMaybe}},
       .examples = {{"ringroad agent list", "all agents"},
                    {"ringroad agent list resize --watch", "watch the workers of a queue"}},
       .run = list_agents,
       .is_view = true},
      {.path = "agent call",
       .summary = "Calls an agent or a service, and prints the reply.",
       .details = "Requests are sent one at a time, and each reply is printed on its own line. "
                  "Calls are not retried, and the command stops at the first failure. Exits with 1 "
                  "if no agent or service has the name or the agent returns an error, and with 6 "
                  "after --timeout. For an agent that may be offline, use queue submit --inbox.",
       .arguments = {{"NAME", "the name of an agent or a service"}, text_argument("request")},
       .options = joined({input_options("request"), {raw_option()}}),
       .examples = {{"ringroad agent call bob 'how are you?'", "one call"},
                    {"ringroad agent call translate < words.txt", "a call for each line"},
                    {"ringroad agent call shrink -f a.png --raw > b.png",
                     "send a file and save the reply"}},
       .run = call_agent},
  };
}

}  // namespace ringroad::cli
