// app show: the programs attached to the node, with their messages sent, received and refused.
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/terminal/draw.h"
#include "tools/ringroad/terminal/units.h"
#include "tools/ringroad/terminal/view.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

Cell reads(const json& app) {
  const json& does_read = child_of(app, "does_read");
  if (!does_read.is_boolean()) return "-";
  return does_read.get<bool>() ? Cell{"yes"} : Cell{"NO", Tone::kBad};
}

std::string applications_text(const json& answer, const Look& look) {
  const Table table =
      table_of(list_of(answer, "applications"),
               {{{"APP", true}, field("application_id", id_text)},
                {{"NAME", false, 8}, field("name")},
                {{"PROCESS", true}, field("process_id", id_text)},
                {{"USER", true, 0, true}, field("user_id", id_text)},
                {{"SINCE", true}, field("attached_seconds", age_text)},
                {{"TYPES", true}, field("bindings", id_text)},
                {{"SENT/s", true}, field("messages_sent_per_second", rate_text)},
                {{"RECV/s", true}, field("messages_received_per_second", rate_text)},
                {{"REFUSED", true}, field("refused_total", rate_text)},
                {{"WAITED", true}, field("waited_total", rate_text)},
                {{"READS"}, reads},
                {{"BUSY", true, 0, true}, field("receive_busy_total", rate_text)},
                {{"VIOLATIONS", true, 0, true}, field("violations_total", rate_text)},
                {{"OUTCOMES", false, 8, true}, field("outcomes", counts_text)}});
  const std::string programs = table.is_empty() ? "no program is attached\n" : table.text(look);
  return programs + problems_text(answer, look);
}

}  // namespace

std::vector<Command> app_commands() {
  return {{.path = "app show",
           .summary = "Shows the programs attached to the node.",
           .details =
               "TYPES is the number of message types that a program is bound to. REFUSED counts "
               "its messages that the node rejected, and WAITED those that waited for space in its "
               "queue. READS is NO if a program has messages waiting but is not reading them.",
           .examples =
               {{"ringroad app show", "all programs"},
                {"ringroad app show -o wide",
                 "also outcomes, and deliveries deferred because a program is not reading (BUSY)"}},
           .run = showing({.fetch = asking("app.list"), .draw = applications_text}),
           .is_view = true}};
}

}  // namespace ringroad::cli
