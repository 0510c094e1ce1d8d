// Shared by all programs: reads their command line, and reports why they exit.
//
// CLI11 does the parsing. Its header costs each unit 13 s, so only command_line.cc includes it.
// App and Option forward to CLI11's classes of the same names, and behave as those do.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"

namespace CLI {  // NOLINT(readability-identifier-naming)
class App;
class Option;
class Validator;
}  // namespace CLI

namespace ringroad {
namespace args {

using Check = std::shared_ptr<const CLI::Validator>;

// Both bounds are allowed. command_line.cc lists the types.
template <typename Number>
Check range(Number least, Number most);
Check one_of(const std::vector<std::string>& words);
// For an option's function: ends the parsing with a usage error.
[[noreturn]] void reject(const std::string& option, const std::string& reason);

// Owned by its App. Each method returns this option.
class Option {
 public:
  explicit Option(CLI::Option* option) : option_(option) {}

  Option* required();
  Option* check(const Check& check);
  Option* capture_default_str();
  Option* type_name(const std::string& name);
  Option* group(const std::string& name);
  Option* expected(int count);
  Option* delimiter(char separator);
  Option* allow_extra_args(bool is_allowed);
  Option* excludes(const Option* other);

 private:
  CLI::Option* option_;
};

// A program, a subcommand or a group of options. The variables that it fills outlive the parsing.
class App {
 public:
  explicit App(const std::string& description, const std::string& name = "");
  ~App();

  // command_line.cc lists the types.
  template <typename Value>
  Option* add_option(const std::string& name, Value& value, const std::string& help = "");
  Option* add_option_function(const std::string& name,
                              const std::function<void(const std::string&)>& take,
                              const std::string& help);
  Option* add_flag(const std::string& name, bool& value, const std::string& help = "");
  App* add_subcommand(const std::string& name, const std::string& description);
  App* add_option_group(const std::string& name);
  void footer(const std::string& text);
  void require_subcommand(int count);
  void require_option(std::size_t least, std::size_t most);

  bool parsed() const;
  std::size_t count(const std::string& option) const;
  CLI::App& parser() { return *app_; }

 private:
  explicit App(CLI::App* part);
  Option* keep(CLI::Option* option);

  std::unique_ptr<CLI::App> program_;  // null in a subcommand or group
  CLI::App* app_;
  std::vector<std::unique_ptr<App>> parts_;
  std::vector<std::unique_ptr<Option>> options_;
};

}  // namespace args

// Returns an exit code when the program is to exit: 0 after --help, 2 when the line is wrong.
// "--name=" without a value is wrong: most often it comes from an empty shell variable.
[[nodiscard]] std::optional<int> parse_command_line(args::App& app, int argc,
                                                    const char* const* argv);

// Prints the reason and returns the exit code. Each line that is not indented begins with the
// program's name.
int fail(int code, const absl::Status& status);

}  // namespace ringroad
