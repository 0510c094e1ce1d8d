// lb show, lb drain, lb undrain, lb weight, lb explain: how programs' requests are spread over
// nodes and services. Orders reach the programs of all nodes, whichever node is asked.
#include "absl/strings/numbers.h"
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

// People look first for the reason why a node gets no work.
std::string balance_state(const json& node) {
  if (flag_of(node, "draining")) return "draining";
  return text_of(node, "health");
}

// Of nodes, or of a service's instances.
std::string draw_members(const json& members, bool are_instances, const Look& look) {
  const auto is_near = [](const json& node) { return flag_of(node, "near") ? "yes" : "no"; };
  std::vector<RowColumn> columns = {{{"NODE", true}, field("node_id", id_text)},
                                    {{"STATE"}, balance_state},
                                    {{"SHARE", true}, field("share", share_text)},
                                    {{"REQUESTS/s", true}, field("requests_per_second", rate_text)},
                                    {{"ERRORS", true}, field("error_share", share_text)},
                                    {{"LATENCY", true}, field("latency_seconds", latency_text)},
                                    {{"LOAD", true}, field("load", share_text)},
                                    {{"FIRST"}, is_near},
                                    {{"WEIGHT", true, 0, true}, field("weight", share_text)},
                                    {{"CPU", true, 0, true}, field("cpu", share_text)},
                                    {{"MEMORY", true, 0, true}, field("memory", share_text)},
                                    {{"NETWORK", true, 0, true}, field("network", share_text)}};
  if (are_instances) columns.insert(columns.begin(), {{"INSTANCE", false, 8}, field("name")});
  return table_of(members, columns).text(look);
}

std::string draw_balanced_services(const json& services, const Look& look) {
  const auto healthy = [](const json& service) {
    const auto count = count_of(service, "healthy"), all = count_of(service, "instances");
    return Cell{cat(count, "/", all), count == all ? Tone::kGood : Tone::kBad};
  };
  return table_of(services, {{{"SERVICE", false, 8}, field("type")},
                             {{"HEALTHY", true}, healthy},
                             {{"USED", true}, field("used", id_text)},
                             {{"REQUESTS/s", true}, field("requests_per_second", rate_text)},
                             {{"ERRORS", true}, field("error_share", share_text)},
                             {{"LATENCY", true}, field("latency_seconds", latency_text)}})
      .text(look);
}

std::string draw_balance(const json& answer, const Look& look) {
  const json& services = list_of(answer, "services");
  const json& instances = list_of(answer, "instances");
  const auto left_out = [](std::uint64_t all, const json& shown, const char* what) {
    if (all <= shown.size()) return std::string();
    return cat("and ", all - shown.size(), " more ", what, "; next: ringroad service list\n");
  };
  std::string text;
  if (!instances.empty() && !services.empty()) {
    text = draw_members(instances, true, look) +
           left_out(count_of(services.front(), "instances"), instances, "instances");
  } else {
    text = draw_members(list_of(answer, "nodes"), false, look);
    if (!services.empty()) text += "\n" + draw_balanced_services(services, look);
    text += left_out(count_of(answer, "service_count"), services, "services");
  }
  if (!flag_of(answer, "published")) {
    text += "! programs cannot read the table; next: the log of ringroad-control\n";
  }
  return text;
}

std::string draw_explanation(const json& answer, const Look& look) {
  const json model = child_of(answer, "model");
  std::string weights;
  for (const auto& [name, weight] : child_of(model, "weights").items()) {
    weights += cat(weights.empty() ? "" : ", ", printable(name), " ",
                   absl::StrFormat("%.3f", weight.is_number() ? weight.get<double>() : 0.0));
  }
  std::string text =
      cat(fact_line(look, "model",
                    flag_of(model, "used") ? "in use by the adaptive algorithm"
                                           : "not in use: adaptive works as least loaded"),
          fact_line(look, "error",
                    absl::StrFormat("%.2f; %.2f if nothing were to change (logarithms of times)",
                                    number_of(model, "error").value_or(0),
                                    number_of(model, "error_without").value_or(0))),
          fact_line(look, "weights", weights),
          fact_line(look, "choices", counts_text(answer, "decisions_total")));
  const bool is_service = !list_of(answer, "instances").empty();
  for (const json& node : list_of(answer, is_service ? "instances" : "nodes")) {
    text += fact_line(look, cat("node ", count_of(node, "node_id")),
                      cat(is_service ? printable(text_of(node, "name")) + ": " : "",
                          balance_state(node), "; each request in its queue takes ",
                          latency_text(number_of(node, "service_seconds"))));
  }
  return text;
}

Run showing_balance(std::string (*draw)(const json&, const Look&)) {
  return [draw](Session& session, const Given& given) {
    json params = json::object();
    if (!given.text("SERVICE").empty()) params["service"] = given.text("SERVICE");
    return show(session, {.fetch = asking("lb.status", params), .draw = draw});
  };
}

absl::StatusOr<ExitCode> order(Session& session, const Given& given, json change) {
  const auto node = given.node("NODE");
  change["node_id"] = node;
  const auto answer = session.ask("lb.order", change);
  if (!answer.ok()) return answer.status();
  const std::string weight = share_text(number_of(*answer, "weight"));
  return session.print(
      *answer, flag_of(*answer, "draining")
                   ? cat("node ", node, ": gets no new requests, and keeps its sessions; undo: ",
                         "ringroad lb undrain ", node, "\n")
                   : cat("node ", node, ": gets ", weight, " of a full share\n"));
}

Run draining(bool is_draining) {
  return [is_draining](Session& session, const Given& given) {
    return order(session, given, {{"draining", is_draining}});
  };
}

absl::StatusOr<ExitCode> weigh_node(Session& session, const Given& given) {
  double weight = 0;
  if (!absl::SimpleAtod(given.text("WEIGHT"), &weight) || !(weight >= 0 && weight <= 1)) {
    return absl::InvalidArgumentError(
        cat("WEIGHT: \"", printable(given.text("WEIGHT")), "\" is not a number from 0 to 1"));
  }
  return order(session, given, {{"weight", weight}});
}

}  // namespace

std::vector<Command> balance_commands() {
  const Argument node{"NODE", "a node's id", Source::kNode};
  const Argument service{"SERVICE", "a service's type, to show its instances", Source::kNothing,
                         Count::kMaybe};
  return {
      {.path = "lb show",
       .summary = "Shows how programs' requests are spread over nodes and services.",
       .details =
           "The table of nodes is for requests without a service. Each service is balanced "
           "by itself. SHARE is the fraction of a full share that a node or an instance gets. "
           "It is reduced by the node's weight, and during a slow start. Those marked FIRST "
           "get all requests as far as their load and their shares allow.",
       .arguments = {service},
       .examples = {{"ringroad lb show --watch", "live"},
                    {"ringroad lb show inference", "the instances of one service"}},
       .run = showing_balance(draw_balance),
       .is_view = true},
      {.path = "lb drain",
       .summary = "Stops sending new requests to a node.",
       .details = "Consistent-hash sessions stay on the node until they have been idle for one to "
                  "two minutes.",
       .arguments = {node},
       .examples = {{"ringroad lb drain 2", "before the services of node 2 are restarted"}},
       .run = draining(true)},
      {.path = "lb undrain",
       .summary = "Resumes sending requests to a drained node.",
       .arguments = {node},
       .examples = {{"ringroad lb undrain 2", "return node 2 to service"}},
       .run = draining(false)},
      {.path = "lb weight",
       .summary = "Sets a node's load-balancing weight.",
       .arguments = {node, {"WEIGHT", "0 (no requests) to 1 (a full share)"}},
       .examples = {{"ringroad lb weight 2 0.5", "node 2 gets half as much as the others"}},
       .run = weigh_node},
      {.path = "lb explain",
       .summary = "Shows the weights and the error of the adaptive algorithm's model.",
       .arguments = {service},
       .examples = {{"ringroad lb explain", "once"}},
       .run = showing_balance(draw_explanation),
       .is_view = true},
  };
}

}  // namespace ringroad::cli
