// service list: the services that programs have registered, on all nodes.
#include <algorithm>
#include <tuple>
#include <vector>

#include "dataplane/system/text.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/terminal/draw.h"
#include "tools/ringroad/terminal/units.h"
#include "tools/ringroad/terminal/view.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

// All pages in one answer, in an order that people can follow.
absl::StatusOr<json> fetch_services(Session& session, const std::string& type) {
  json params = json::object();
  if (!type.empty()) params["type"] = type;
  std::vector<json> services;
  while (true) {
    auto page = session.ask("service.list", params);
    if (!page.ok()) return page.status();
    const json& found = list_of(*page, "services");
    services.insert(services.end(), found.begin(), found.end());
    const json next = child_of(*page, "next");
    if (next.is_number() && next > params.value("from", 0)) {
      params["from"] = next;
      continue;
    }
    std::ranges::sort(services, {}, [](const json& service) {
      return std::tuple(text_of(service, "type"), text_of(service, "name"),
                        count_of(service, "node_id"));
    });
    (*page)["services"] = services;
    (*page)["next"] = nullptr;
    return page;
  }
}

std::string service_endpoints(const json& service) {
  std::vector<std::string> texts;
  for (const json& endpoint : list_of(service, "endpoints")) {
    texts.push_back(endpoint_text(endpoint));
  }
  return or_dash(join(texts, ", "));
}

std::string draw_services(const json& answer, const Look& look) {
  const auto health = [](const json& service) {
    const std::string word = text_of(service, "health");
    return Cell{word, word == "healthy" ? Tone::kGood : Tone::kBad};
  };
  const Table table = table_of(list_of(answer, "services"),
                               {{{"TYPE", false, 8}, field("type")},
                                {{"NAME", false, 8}, field("name")},
                                {{"NODE", true}, field("node_id", id_text)},
                                {{"ZONE", false, 4}, field("zone")},
                                {{"HEALTH"}, health},
                                {{"AGE", true}, field("registered_seconds", age_text)},
                                {{"ENDPOINTS", false, 9}, service_endpoints},
                                {{"MESSAGES", true, 0, true}, field("message_type", id_text)},
                                {{"PROCESS", true, 0, true}, field("process_id", id_text)},
                                {{"METADATA", false, 8, true}, field("metadata")}});
  std::string text = table.is_empty() ? "no such service is registered\n" : table.text(look);
  if (flag_of(answer, "stale")) {
    const auto age = number_of(answer, "age_seconds");
    text += wrapped(cat("! the list may be out of date: no majority of the cluster has agreed with "
                        "it ",
                        age ? cat("for ", age_text(age)) : "yet", "; next: ringroad raft status"),
                    look.columns, "  ") +
            "\n";
  }
  return text;
}

absl::StatusOr<ExitCode> list_services(Session& session, const Given& given) {
  const std::string& type = given.text("TYPE");
  return show(session, {.fetch = [type](Session& asker) { return fetch_services(asker, type); },
                        .draw = draw_services});
}

}  // namespace

std::vector<Command> service_commands() {
  return {{.path = "service list",
           .summary = "Shows the services that programs have registered, on all nodes.",
           .details = "HEALTH is unreachable while this node has no link to the service's node. "
                      "AGE is the time since registration. With -o wide, MESSAGES is the message "
                      "type that the service receives.",
           .arguments = {{"TYPE", "only services of this type (default: all)", Source::kNothing,
                          Count::kMaybe}},
           .examples = {{"ringroad service list", "all services"},
                        {"ringroad service list inference -o wide",
                         "services of one type, with their metadata"}},
           .run = list_services,
           .is_view = true}};
}

}  // namespace ringroad::cli
