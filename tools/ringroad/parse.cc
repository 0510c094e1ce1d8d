#include "tools/ringroad/parse.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "dataplane/config/did_you_mean.h"
#include "dataplane/system/text.h"

namespace ringroad::cli {
namespace {

absl::Status refuse(const std::string& path, std::string_view what) {
  return absl::InvalidArgumentError(
      cat(what, what.ends_with("?") ? " See: ringroad " : "; see: ringroad ", path,
          path.empty() ? "" : " ", "--help"));
}

std::string meant(std::string_view given, const std::vector<std::string>& known) {
  const auto nearest = did_you_mean(given, known);
  return nearest ? cat("; did you mean \"", *nearest, "\"?") : std::string{};
}

std::string one_of(const std::vector<std::string>& words) {
  return cat(" (one of: ", join(words, ", "), ")");
}

// "-" stands for standard input, and "-5" is a number: no option's name is one.
bool is_option(const std::string& word) {
  return word.size() > 1 && word[0] == '-' && (word[1] < '0' || word[1] > '9');
}

std::vector<std::string> option_names(const Tree& tree, const Command* command) {
  std::vector<std::string> names;
  const auto add = [&](const std::vector<Option>& options) {
    for (const Option& option : options) {
      for (auto& name : option.all_names()) names.push_back(std::move(name));
    }
  };
  if (command != nullptr) add(command->options);
  add(tree.globals);
  return names;
}

absl::Status unknown_option(const Tree& tree, const std::string& path, const std::string& name) {
  const Command* command = tree.find(path);
  std::string text =
      cat("unknown option \"", printable(name), "\"", meant(name, option_names(tree, command)));
  if (command != nullptr && !command->arguments.empty()) {
    text += cat(text.ends_with("?") ? " Write" : "; write",
                " -- before an argument that begins with \"-\"");
  }
  return refuse(path, text);
}

absl::Status unknown_command(const Tree& tree, const std::string& path, const std::string& word) {
  const auto known = path.empty() ? tree.first_words() : tree.verbs(path);
  return refuse(path, cat("unknown command \"", path, path.empty() ? "" : " ", printable(word),
                          "\"", meant(word, known), one_of(known)));
}

absl::Status check_words(const std::string& path, const std::string& name,
                         const std::vector<std::string>& allowed, const Given& given) {
  for (const std::string& value : given.all(name)) {
    if (allowed.empty() || std::find(allowed.begin(), allowed.end(), value) != allowed.end()) {
      continue;
    }
    return refuse(path, cat(name, ": \"", printable(value), "\" is not known",
                            meant(value, allowed), one_of(allowed)));
  }
  return absl::OkStatus();
}

absl::Status check(const Tree& tree, const Parsed& parsed) {
  for (const Option& option : tree.globals) {
    const auto status = check_words(parsed.path, option.long_name(), option.words, parsed.globals);
    if (!status.ok()) return status;
  }
  const std::string& format = parsed.globals.text("--output");
  if (parsed.globals.has("--json") && !format.empty() && format != "json") {
    return refuse(parsed.path, cat("--json and --output ", format, " ask for two forms at once"));
  }
  if (parsed.command == nullptr) return absl::OkStatus();
  for (const Option& option : parsed.command->options) {
    const auto status = check_words(parsed.path, option.long_name(), option.words, parsed.given);
    if (!status.ok()) return status;
  }
  for (const Argument& argument : parsed.command->arguments) {
    if (argument.count == Count::kOne && !parsed.given.has(argument.name)) {
      return refuse(parsed.path, cat(parsed.path, " needs ", argument.name, ": ", argument.help));
    }
    const auto status = check_words(parsed.path, argument.name, argument.words, parsed.given);
    if (!status.ok()) return status;
  }
  if (parsed.globals.has("--watch") && !parsed.command->is_view) {
    return refuse(parsed.path, cat("--watch: ", parsed.path, " shows nothing that changes"));
  }
  return absl::OkStatus();
}

// Hands the words out to the arguments in their order; the last one may take any number.
absl::Status name_arguments(const Command& command, const std::vector<std::string>& words,
                            Given& given) {
  std::size_t at = 0;
  for (const std::string& word : words) {
    if (at == command.arguments.size()) {
      return refuse(command.path,
                    cat("\"", printable(word), "\" is one word too many for ", command.path));
    }
    const Argument& argument = command.arguments[at];
    given.values[argument.name].push_back(word);
    if (argument.count != Count::kAny) ++at;
  }
  return absl::OkStatus();
}

// The other program has its own options and its own help.
absl::StatusOr<Parsed> for_program(const Command& command, const Line& line) {
  Parsed parsed{.path = command.path, .command = &command};
  std::vector<std::string>& words = parsed.given.values[command.arguments.front().name];
  words = line.arguments();
  for (const auto& [name, values] : line.globals().values) {
    if (name != "--help") {
      return refuse(command.path, cat(name, ": write the options of ", command.path, " after it"));
    }
    words.push_back(name);
  }
  return parsed;
}

}  // namespace

absl::Status Line::take(const std::string& word) {
  if (open_ != nullptr) {
    set(*std::exchange(open_, nullptr), word);
  } else if (command_ != nullptr && !command_->program.empty()) {
    arguments_.push_back(word);
  } else if (is_plain_ || !is_option(word)) {
    if (command_ == nullptr) return take_name(word);
    arguments_.push_back(word);
  } else if (word == "--") {
    is_plain_ = true;
  } else {
    return word[1] == '-' ? take_long(word) : take_short(word);
  }
  return absl::OkStatus();
}

absl::Status Line::take_name(const std::string& word) {
  const std::string before = path_;
  path_ += (path_.empty() ? "" : " ") + word;
  // "link show" in one word is no command.
  command_ = word.find(' ') == std::string::npos ? tree_.find(path_) : nullptr;
  const bool is_known = command_ != nullptr || (before.empty() && tree_.find_noun(word) != nullptr);
  return is_known ? absl::OkStatus() : unknown_command(tree_, before, word);
}

// "--name", "--name value" or "--name=value"
absl::Status Line::take_long(const std::string& word) {
  const std::size_t equals = word.find('=');
  const std::string name = word.substr(0, equals);
  const Option* option = find_option(name);
  if (option == nullptr) return unknown_option(tree_, path_, name);
  if (equals == std::string::npos) {
    take_bare(*option);
    return absl::OkStatus();
  }
  const std::string value = word.substr(equals + 1);
  // Most often it comes from a shell's variable that was empty.
  if (value.empty()) {
    return refuse(path_, cat(name, "= has no value; write it behind the \"=\", or ", name,
                             " \"\" for an empty one"));
  }
  if (!option->value.empty()) {
    set(*option, value);
    return absl::OkStatus();
  }
  bool is_on = false;
  if (!absl::SimpleAtob(to_absl(value), &is_on)) {
    return refuse(path_, cat(name, ": \"", printable(value), "\" is neither true nor false"));
  }
  if (is_on) take_bare(*option);
  return absl::OkStatus();
}

// "-j", "-c 3", "-c3" or "-jc3"
absl::Status Line::take_short(const std::string& word) {
  for (std::size_t at = 1; at < word.size(); ++at) {
    const Option* option = find_option(cat("-", word.substr(at, 1)));
    if (option == nullptr) return unknown_option(tree_, path_, cat("-", word.substr(at)));
    if (!option->value.empty() && at + 1 < word.size()) {
      set(*option, word.substr(at + 1));
      break;
    }
    take_bare(*option);
  }
  return absl::OkStatus();
}

void Line::take_bare(const Option& option) {
  if (option.value.empty()) {
    set(option, "1");
  } else if (!option.when_bare.empty()) {
    set(option, option.when_bare);
  } else {
    open_ = &option;
  }
}

void Line::set(const Option& option, std::string value) {
  const auto& globals = tree_.globals;
  const bool is_global = std::ranges::find(globals, option.names, &Option::names) != globals.end();
  auto& values = (is_global ? globals_ : given_).values[option.long_name()];
  if (option.count != Count::kAny) values.clear();  // the last one counts
  values.push_back(std::move(value));
}

const Option* Line::find_option(const std::string& name) const {
  const auto find = [&](const std::vector<Option>& options) -> const Option* {
    for (const Option& option : options) {
      const auto names = option.all_names();
      if (std::ranges::find(names, name) != names.end()) return &option;
    }
    return nullptr;
  };
  const Option* own = command_ != nullptr ? find(command_->options) : nullptr;
  return own != nullptr ? own : find(tree_.globals);
}

absl::StatusOr<Parsed> parse(const Tree& tree, const std::vector<std::string>& words) {
  Line line{tree};
  for (const std::string& word : words) {
    if (auto status = line.take(word); !status.ok()) return status;
  }
  if (line.open() != nullptr) {
    return refuse(line.path(),
                  cat(line.open()->long_name(), " needs a value: ", line.open()->value));
  }
  Parsed parsed{.path = line.path(), .given = line.given(), .globals = line.globals()};
  const bool asks_version = parsed.globals.has("--version");
  if (asks_version) parsed.path = "version";
  if (const Command* command = tree.find(parsed.path); command && !command->program.empty()) {
    return for_program(*command, line);
  }
  parsed.wants_help = parsed.globals.has("--help");
  if (parsed.wants_help) return parsed;
  parsed.command = tree.find(parsed.path);
  if (parsed.command == nullptr && !parsed.path.empty()) {
    return refuse(parsed.path, cat(parsed.path, " needs a verb", one_of(tree.verbs(parsed.path))));
  }
  if (parsed.command != nullptr && !asks_version) {
    auto status = name_arguments(*parsed.command, line.arguments(), parsed.given);
    if (!status.ok()) return status;
  }
  if (auto status = check(tree, parsed); !status.ok()) return status;
  return parsed;
}

absl::StatusOr<std::vector<std::string>> split_line(std::string_view line) {
  std::vector<std::string> words;
  bool is_in_word = false;
  char quote = 0;
  for (std::size_t i = 0; i < line.size(); ++i) {
    const char c = line[i];
    const bool is_blank = c == ' ' || c == '\t' || c == '\n' || c == '\r';
    if (quote == 0 && is_blank) {
      is_in_word = false;
      continue;
    }
    if (!is_in_word) words.emplace_back();
    is_in_word = true;
    if (c == quote) {
      quote = 0;
    } else if (quote == 0 && (c == '\'' || c == '"')) {
      quote = c;
    } else if (c == '\\' && quote != '\'' && i + 1 < line.size()) {
      words.back() += line[++i];
    } else {
      words.back() += c;
    }
  }
  if (quote != 0) return absl::InvalidArgumentError("a quote is opened and not closed");
  return words;
}

}  // namespace ringroad::cli
