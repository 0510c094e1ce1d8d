#include "tools/ringroad/terminal/manual.h"

#include <algorithm>

#include "dataplane/system/text.h"
#include "tools/ringroad/terminal/help.h"

namespace ringroad::cli {
namespace {

// Text as roff takes it literally.
std::string roff(std::string_view text) {
  std::string escaped;
  for (const char c : text) {
    if (c == '\\') {
      escaped += "\\e";
    } else if (c == '\n') {
      escaped += "\n.br\n\\&";
    } else if (c == '-') {
      escaped += "\\-";
    } else if ((c == '.' || c == '\'') && escaped.empty()) {
      escaped += cat("\\&", std::string(1, c));
    } else {
      escaped += c;
    }
  }
  return escaped;
}

std::string dashed(std::string text) {
  std::replace(text.begin(), text.end(), ' ', '-');
  return text;
}

std::string head(const std::string& name, std::string_view summary) {
  std::string title = dashed(name);
  std::transform(title.begin(), title.end(), title.begin(),
                 [](char c) { return c >= 'a' && c <= 'z' ? static_cast<char>(c - 32) : c; });
  // whatis(1) wants no full stop.
  if (summary.ends_with('.')) summary.remove_suffix(1);
  return cat(".TH ", roff(title), " 1 \"\" \"ringroad ", RINGROAD_VERSION,
             "\" \"Ringroad\"\n.SH NAME\n", roff(dashed(name)), " \\- ", roff(summary), "\n");
}

std::string entry(std::string_view bold, std::string_view italic, std::string_view text) {
  return cat(".TP\n\\fB", roff(bold), "\\fR", italic.empty() ? "" : " ",
             italic.empty() ? "" : cat("\\fI", roff(italic), "\\fR"), "\n", roff(text), "\n");
}

std::string options_section(std::string_view title, const std::vector<Option>& options) {
  if (options.empty()) return {};
  std::string text = cat(".SH ", title, "\n");
  for (const Option& option : options) {
    const std::string value =
        option.when_bare.empty() ? option.value : cat("[=", option.value, "]");
    text += entry(join(option.all_names(), ", "), value, option.help);
  }
  return text;
}

std::string exit_status() { return cat(".SH EXIT STATUS\n", kExitCodes, ".\n"); }

constexpr const char* kEnvironment =
    ".SH ENVIRONMENT\n"
    ".TP\n\\fBRINGROAD_NODE\\fR\nThe target node when \\-\\-node is not given.\n"
    ".TP\n\\fBRINGROAD_IDENTITY\\fR\nThe credentials to use when \\-\\-identity is not given.\n"
    ".TP\n\\fBRINGROAD_RUNTIME_DIR\\fR\nThe directory of the sockets; by default "
    "/var/tmp/ringroad\\-UID or /run/ringroad.\n"
    ".TP\n\\fBNO_COLOR\\fR\nDisables colour when set and not empty.\n"
    ".TP\n\\fBTERM\\fR\nDisables colour and cursor movement when dumb, empty or unset.\n"
    ".TP\n\\fBXDG_STATE_HOME\\fR\nWhere the shell's history is kept, in ringroad/history.\n";

ManualPage command_page(const Tree& tree, const Command& command) {
  std::string text = head(cat("ringroad ", command.path), command.summary);
  text += cat(".SH SYNOPSIS\n\\fBringroad ", roff(command.path), "\\fR [\\fIOPTION\\fR...]");
  for (const Argument& argument : command.arguments) {
    const std::string word = cat("\\fI", argument.name, "\\fR");
    const char* const more = argument.count == Count::kAny ? "..." : "";
    text += argument.count == Count::kOne ? cat(" ", word) : cat(" [", word, more, "]");
  }
  text += cat("\n.SH DESCRIPTION\n", roff(command.summary), "\n");
  if (!command.details.empty()) text += cat(".PP\n", roff(command.details), "\n");
  for (const Argument& argument : command.arguments)
    text += entry(argument.name, "", argument.help);
  text += options_section("OPTIONS", command.options);
  if (command.program.empty()) text += options_section("OPTIONS FOR ALL COMMANDS", tree.globals);
  text += ".SH EXAMPLES\n";
  for (const Example& example : command.examples) text += entry(example.line, "", example.meaning);
  text += cat(exit_status(), ".SH SEE ALSO\n\\fBringroad\\fR(1)\n");
  return {cat("ringroad-", dashed(command.path), ".1"), text};
}

}  // namespace

std::vector<ManualPage> manual_pages(const Tree& tree) {
  std::vector<ManualPage> pages;
  std::string text = head("ringroad", "sets up, inspects and manages a Ringroad cluster");
  text +=
      cat(".SH SYNOPSIS\n\\fBringroad\\fR \\fICOMMAND\\fR [\\fIOPTION\\fR...]\n.SH DESCRIPTION\n",
          kIntroduction, "\n.SH COMMANDS\n");
  for (const Command& command : tree.commands) {
    if (command.is_hidden) continue;
    text += cat(".TP\n\\fBringroad\\-", roff(dashed(command.path)), "\\fR(1)\n",
                roff(command.summary), "\n");
    // ringroad-gen and the like have their own pages, under the same names.
    if (command.program.size() != 1) pages.push_back(command_page(tree, command));
  }
  text += options_section("OPTIONS FOR ALL COMMANDS", tree.globals);
  text += cat(kEnvironment, exit_status());
  pages.insert(pages.begin(), {"ringroad.1", text});
  return pages;
}

}  // namespace ringroad::cli
