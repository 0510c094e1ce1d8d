#include "dataplane/system/command_line.h"

#include <CLI/CLI.hpp>
#include <cerrno>
#include <cstdint>
#include <iostream>
#include <sstream>

#include "dataplane/system/text.h"
#include "dataplane/system/typed_words.h"

namespace ringroad {
namespace args {

template <typename Number>
Check range(Number least, Number most) {
  return std::make_shared<CLI::Validator>(CLI::Range(least, most));
}
template Check range(int, int);
template Check range(std::uint32_t, std::uint32_t);
template Check range(std::uint64_t, std::uint64_t);
template Check range(double, double);

Check one_of(const std::vector<std::string>& words) {
  return std::make_shared<CLI::Validator>(CLI::IsMember(words));
}

void reject(const std::string& option, const std::string& reason) {
  throw CLI::ValidationError(option, reason);
}

Option* Option::required() {
  option_->required();
  return this;
}

Option* Option::check(const Check& check) {
  option_->check(*check);
  return this;
}

Option* Option::capture_default_str() {
  option_->capture_default_str();
  return this;
}

Option* Option::type_name(const std::string& name) {
  option_->type_name(name);
  return this;
}

Option* Option::group(const std::string& name) {
  option_->group(name);
  return this;
}

Option* Option::expected(int count) {
  option_->expected(count);
  return this;
}

Option* Option::delimiter(char separator) {
  option_->delimiter(separator);
  return this;
}

Option* Option::allow_extra_args(bool is_allowed) {
  option_->allow_extra_args(is_allowed);
  return this;
}

Option* Option::excludes(const Option* other) {
  option_->excludes(other->option_);
  return this;
}

App::App(const std::string& description, const std::string& name)
    : program_(std::make_unique<CLI::App>(description, name)), app_(program_.get()) {}
App::App(CLI::App* part) : app_(part) {}
App::~App() = default;

Option* App::keep(CLI::Option* option) {
  return options_.emplace_back(std::make_unique<Option>(option)).get();
}

template <typename Value>
Option* App::add_option(const std::string& name, Value& value, const std::string& help) {
  return keep(app_->add_option(name, value, help));
}
using Text = const std::string&;
template Option* App::add_option(Text, int&, Text);
template Option* App::add_option(Text, std::int64_t&, Text);
template Option* App::add_option(Text, std::uint16_t&, Text);
template Option* App::add_option(Text, std::uint32_t&, Text);
template Option* App::add_option(Text, std::uint64_t&, Text);
template Option* App::add_option(Text, double&, Text);
template Option* App::add_option(Text, std::string&, Text);
template Option* App::add_option(Text, std::optional<std::uint32_t>&, Text);
template Option* App::add_option(Text, std::optional<std::uint64_t>&, Text);
template Option* App::add_option(Text, std::optional<std::string>&, Text);
template Option* App::add_option(Text, std::vector<int>&, Text);
template Option* App::add_option(Text, std::vector<std::uint32_t>&, Text);
template Option* App::add_option(Text, std::vector<std::uint64_t>&, Text);
template Option* App::add_option(Text, std::vector<std::string>&, Text);

Option* App::add_option_function(const std::string& name,
                                 const std::function<void(const std::string&)>& take,
                                 const std::string& help) {
  return keep(app_->add_option_function<std::string>(name, take, help));
}

Option* App::add_flag(const std::string& name, bool& value, const std::string& help) {
  return keep(app_->add_flag(name, value, help));
}

App* App::add_subcommand(const std::string& name, const std::string& description) {
  return parts_.emplace_back(new App(app_->add_subcommand(name, description))).get();
}

App* App::add_option_group(const std::string& name) {
  return parts_.emplace_back(new App(app_->add_option_group(name))).get();
}

void App::footer(const std::string& text) { app_->footer(text); }
void App::require_subcommand(int count) { app_->require_subcommand(count); }
void App::require_option(std::size_t least, std::size_t most) { app_->require_option(least, most); }
bool App::parsed() const { return app_->parsed(); }
std::size_t App::count(const std::string& option) const { return app_->count(option); }

}  // namespace args
namespace {

// CLI11 would take the next word for the value of "--name=".
void refuse_empty_values(const std::vector<std::string>& words) {
  for (const std::string& word : words) {
    if (word == "--") return;
    if (!word.starts_with("--") || word.find('=') != word.size() - 1) continue;
    throw CLI::ArgumentMismatch(word + " has no value; write it behind the \"=\", or " +
                                word.substr(0, word.size() - 1) + " \"\" for an empty one");
  }
}

}  // namespace

std::optional<int> parse_command_line(args::App& app, int argc, const char* const* argv) {
  try {
    refuse_empty_values({argv, argv + argc});
    app.parser().parse(argc, argv);
  } catch (const CLI::ParseError& error) {
    std::ostringstream refusal;
    const bool is_help = app.parser().exit(error, std::cout, refusal) == 0;
    std::cerr << with_short_words(refusal.str(), {argv, argv + argc});
    return is_help ? 0 : 2;
  }
  return std::nullopt;
}

int fail(int code, const absl::Status& status) {
  const std::string text = with_short_words(std::string(message_of(status)), words_of_process());
  for (const std::string& line : split_lines(text)) {
    if (!line.starts_with("  ")) std::cerr << program_invocation_short_name << ": ";
    std::cerr << line << "\n";
  }
  return code;
}

}  // namespace ringroad
