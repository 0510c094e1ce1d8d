// The commands, described once: the parser, --help, completion in the shell and in bash, and the
// man pages are all made from this. Adding a command is one entry in its noun's file under
// commands/ and one function beside it.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "tools/ringroad/exit_code.h"

namespace ringroad::cli {

class Session;
struct Tree;

// Where the possible values of a word come from, for completion.
enum class Source : std::uint8_t { kNothing, kFile, kNode, kPeer, kPort, kCommand };

enum class Count : std::uint8_t { kOne, kMaybe, kAny };  // of a word; kAny: the last argument only

struct Argument {
  std::string name;  // "PEER"
  std::string help;
  Source source = Source::kNothing;
  Count count = Count::kOne;
  std::vector<std::string> words = {};  // the only ones allowed, when there are any
};

struct Option {
  std::string names;  // "-c,--count", the long name last
  std::string help;
  std::string value = {};  // "N"; empty: a switch
  Source source = Source::kNothing;
  std::vector<std::string> words = {};  // the only ones allowed, when there are any
  std::string when_bare = {};           // what it stands for without "=VALUE"; empty: not allowed
  Count count = Count::kOne;            // kAny: each time that it is given adds a value

  std::string long_name() const { return names.substr(names.find("--")); }
  std::vector<std::string> all_names() const;
};

struct Example {
  std::string line;     // "ringroad link reset 3"
  std::string meaning;  // "starts the link to node 3 anew"
};

// Thrown for a typed value that the command does not take; run.cc makes a status of it. Commands
// read some forty values, most of them inside expressions, before they do anything. A status of
// each would have to be checked and passed on at every place.
struct WrongValue {
  std::string text;
};

// The typed arguments and options of a command, by their names ("PEER", "--count").
class Given {
 public:
  bool has(const std::string& name) const;
  // The value, or the last of several; empty when there is none.
  const std::string& text(const std::string& name) const;
  const std::vector<std::string>& all(const std::string& name) const;
  // A whole number from `least` to `most`, or `otherwise` when none was given. This and the next
  // two throw a WrongValue.
  std::uint64_t whole(const std::string& name, std::uint64_t least, std::uint64_t most,
                      std::uint64_t otherwise) const;
  // A number of seconds, written "2", "0.5" or with a unit ("500ms", "2m").
  double seconds(const std::string& name, double least, double most, double otherwise) const;
  std::uint32_t node(const std::string& name) const;  // a node's id

  std::map<std::string, std::vector<std::string>> values;
};

using Run = std::function<absl::StatusOr<ExitCode>(Session&, const Given&)>;

struct Command {
  std::string path;     // "link reset", or "ping"
  std::string summary;  // one sentence: "Starts a link anew."
  std::string details;  // more of them; may be empty
  std::vector<Argument> arguments;
  std::vector<Option> options;
  std::vector<Example> examples;
  Run run;
  bool is_view = false;    // shows what changes: takes --watch
  bool is_hidden = false;  // of no use to people at a prompt
  // For a command that another program runs: that program and its first arguments. The words after
  // the command are not parsed, and arrive as the argument "ARGUMENT".
  std::vector<std::string> program = {};

  std::string noun() const { return path.substr(0, path.find(' ')); }
  std::string verb() const;  // empty when the noun is all
};

struct Noun {
  std::string name;
  std::string summary;
};

// The commands for one task, as the top of --help lists them.
struct Group {
  std::string name;
  std::string summary;
  std::vector<std::string> first_words;
};

struct Tree {
  std::vector<Group> groups;
  std::vector<Noun> nouns;  // of commands with a verb
  std::vector<Command> commands;
  std::vector<Option> globals;

  const Command* find(std::string_view path) const;
  const Noun* find_noun(std::string_view name) const;
  // The first words people may type, or the verbs of a noun; without hidden ones.
  std::vector<std::string> first_words() const;
  std::vector<std::string> verbs(std::string_view noun) const;
};

Tree ringroad_tree();

// A node's id, 1 to 64; `name` is the argument's, for the error.
absl::StatusOr<std::uint32_t> node_id_of(const std::string& name, const std::string& text);

}  // namespace ringroad::cli
