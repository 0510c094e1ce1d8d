#include "tools/ringroad/terminal/help.h"

#include "dataplane/system/text.h"
#include "tools/ringroad/terminal/table.h"

namespace ringroad::cli {
namespace {

constexpr std::size_t kColumns = 80;
constexpr std::size_t kLeft = 24;  // up to where explanations begin

std::string entry(std::string_view left, std::string_view right) {
  std::string text = cat("  ", left);
  text =
      width_of(text) + 2 > kLeft ? cat(text, "\n", std::string(kLeft, ' ')) : padded(text, kLeft);
  return cat(text, hanging(right, kLeft, kColumns), "\n");
}

std::string option_left(const Option& option) {
  std::string names = join(option.all_names(), ", ");
  if (!option.names.starts_with("-") || option.names.starts_with("--")) names = "    " + names;
  if (option.value.empty()) return names;
  return option.when_bare.empty() ? cat(names, " ", option.value)
                                  : cat(names, "[=", option.value, "]");
}

std::string options_text(std::string_view title, const std::vector<Option>& options) {
  if (options.empty()) return {};
  std::string text = cat("\n", title, ":\n");
  for (const Option& option : options) text += entry(option_left(option), option.help);
  return text;
}

std::string commands_text(const Tree& tree, std::string_view noun) {
  std::string text;
  for (const Command& command : tree.commands) {
    if (command.is_hidden || command.noun() != noun) continue;
    text += entry(command.path, command.summary);
  }
  return text;
}

// "ringroad link reset [OPTION...] PEER"
std::string usage_text(const Command& command) {
  std::string text = cat("ringroad ", command.path, " [OPTION...]");
  for (const Argument& argument : command.arguments) {
    const char* const more = argument.count == Count::kAny ? "..." : "";
    text += argument.count == Count::kOne ? cat(" ", argument.name)
                                          : cat(" [", argument.name, more, "]");
  }
  return text;
}

std::string command_help(const Tree& tree, const Command& command) {
  std::string text = cat(wrapped(command.summary, kColumns, ""), "\n");
  if (!command.details.empty()) text += cat("\n", wrapped(command.details, kColumns, ""), "\n");
  text += cat("\nusage: ", usage_text(command), "\n");
  if (!command.arguments.empty()) {
    text += "\narguments:\n";
    for (const Argument& argument : command.arguments) text += entry(argument.name, argument.help);
  }
  text += options_text("options", command.options);
  text += options_text("options for all commands", tree.globals);
  text += "\nexamples:\n";
  for (const Example& example : command.examples) {
    text += cat("  ", example.line, "\n", entry("", example.meaning));
  }
  return text;
}

std::string overview(const Tree& tree) {
  constexpr std::size_t kIndent = 12;
  std::string text = cat(kIntroduction, "\n\nusage: ringroad COMMAND [OPTION...]\n\n");
  for (const Group& group : tree.groups) {
    text += cat(padded(group.name, kIndent - 2), group.summary, "\n", std::string(kIndent, ' '),
                join(group.first_words, ", "), "\n");
  }
  return cat(text, "\nfirst try:  ringroad cluster status    or ringroad doctor\n",
             "more help:  ringroad help GROUP, ringroad help all, ringroad COMMAND --help\n");
}

}  // namespace

std::string group_help(const Tree& tree, const std::string& name) {
  std::string summary, commands;
  bool has_globals = false;
  for (const Group& group : tree.groups) {
    if (name != group.name && name != "all") continue;
    summary = name == "all" ? kIntroduction : group.summary;
    for (const std::string& word : group.first_words) {
      commands += commands_text(tree, word);
      const Command* command = tree.find(word);
      has_globals = has_globals || command == nullptr || command->program.empty();
    }
  }
  if (commands.empty()) return {};
  return cat(summary,
             "\n\nusage: ringroad COMMAND [OPTION...]\n\ncommands (add --help for details):\n",
             commands, has_globals ? options_text("options for all commands", tree.globals) : "",
             "\nexit codes: ", kExitCodes, "\n");
}

std::string help_text(const Tree& tree, const std::string& path) {
  if (const Command* command = tree.find(path)) return command_help(tree, *command);
  if (const Noun* noun = tree.find_noun(path)) {
    return cat(noun->summary, "\n\nusage: ringroad ", noun->name,
               " COMMAND [OPTION...]\n\ncommands:\n", commands_text(tree, noun->name),
               "\nadd --help to a command for details\n");
  }
  return overview(tree);
}

}  // namespace ringroad::cli
