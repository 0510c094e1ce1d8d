// The tree of commands, and what is made from it: parsing, help, completion, man pages.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "tools/ringroad/parse.h"
#include "tools/ringroad/rpc/target.h"
#include "tools/ringroad/terminal/complete.h"
#include "tools/ringroad/terminal/help.h"
#include "tools/ringroad/terminal/manual.h"
#include "tools/ringroad/terminal/table.h"

namespace ringroad::cli {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

class TreeTest : public ::testing::Test {
 protected:
  std::string fault(const std::vector<std::string>& words) const {
    const auto parsed = parse(tree_, words);
    return parsed.ok() ? "" : std::string(parsed.status().message());
  }
  std::vector<std::string> candidates(const std::vector<std::string>& words) const {
    const Live live = [](Source source, const std::string& node) {
      if (source == Source::kPort) return std::vector<std::string>{"0", "1"};
      return std::vector<std::string>{node.empty() ? "2" : node + "2", "31"};
    };
    return complete(tree_, words, live).words;
  }
  const Tree tree_ = ringroad_tree();
};

TEST_F(TreeTest, IsComplete) {
  std::set<std::string> paths;
  for (const Command& command : tree_.commands) {
    EXPECT_TRUE(paths.insert(command.path).second) << command.path << " stands twice";
    EXPECT_TRUE(command.run) << command.path;
    EXPECT_FALSE(command.examples.empty()) << command.path;
    EXPECT_TRUE(command.summary.ends_with('.')) << command.path;
    EXPECT_TRUE(command.verb().empty() || tree_.find_noun(command.noun()) != nullptr);
    for (const Example& example : command.examples) {
      EXPECT_THAT(example.line, HasSubstr("ringroad")) << command.path;
    }
    for (const Option& option : command.options) {
      EXPECT_THAT(option.names, HasSubstr("--")) << command.path;
      for (const Option& global : tree_.globals) {
        for (const auto& name : option.all_names()) {
          EXPECT_THAT(global.all_names(), Not(Contains(name))) << command.path;
        }
      }
    }
  }
}

// Each example in help and man pages is a valid command.
TEST_F(TreeTest, ExamplesAreRightCommands) {
  for (const Command& command : tree_.commands) {
    for (const Example& example : command.examples) {
      // Other programs may stand before it in a pipe, and behind it.
      const std::size_t begin = example.line.find("| ringroad ");
      std::string line = example.line.substr(begin == std::string::npos ? 0 : begin + 2);
      line = line.substr(0, line.find(" | "));
      line = line.substr(0, std::min(line.find(" < "), line.find(" > ")));
      if (line.starts_with("source")) continue;
      auto words = split_line(line);
      ASSERT_TRUE(words.ok()) << line;
      words->erase(words->begin());
      const auto parsed = parse(tree_, *words);
      ASSERT_TRUE(parsed.ok()) << line << ": " << parsed.status();
      EXPECT_EQ(parsed->path, command.path) << line;
    }
  }
}

TEST_F(TreeTest, HelpFits80Columns) {
  std::vector<std::string> paths = {""};
  for (const Noun& noun : tree_.nouns) paths.push_back(noun.name);
  for (const Command& command : tree_.commands) paths.push_back(command.path);
  for (const auto& path : paths) {
    const std::string text =
        help_text(tree_, path) + group_help(tree_, path.empty() ? "all" : path);
    std::size_t begin = 0;
    while (begin < text.size()) {
      const std::size_t end = text.find('\n', begin);
      ASSERT_NE(end, std::string::npos) << path;
      EXPECT_LE(end - begin, 80U) << path << ": " << text.substr(begin, end - begin);
      begin = end + 1;
    }
  }
}

TEST_F(TreeTest, HelpIsOneScreenWithEachCommandInOneGroup) {
  const std::string screen = help_text(tree_, "");
  EXPECT_LE(std::ranges::count(screen, '\n'), 23);
  std::vector<std::string> grouped;
  for (const Group& group : tree_.groups) {
    const std::string text = group_help(tree_, group.name);
    for (const std::string& word : group.first_words) {
      grouped.push_back(word);
      EXPECT_THAT(screen, HasSubstr(" " + word));
      EXPECT_THAT(text, HasSubstr("\n  " + word + " ")) << group.name;
    }
  }
  EXPECT_THAT(grouped, testing::UnorderedElementsAreArray(tree_.first_words()));
  EXPECT_THAT(group_help(tree_, "agents"), Not(HasSubstr("link show")));
  EXPECT_EQ(group_help(tree_, "link"), "");
}

TEST_F(TreeTest, WordsForAnotherProgramArriveAsTheyWereTyped) {
  const auto parsed = parse(tree_, {"gen", "run", "--node", "2", "--", "-h", "--unknown", ""});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_THAT(parsed->given.all("ARGUMENT"),
              ElementsAre("run", "--node", "2", "--", "-h", "--unknown", ""));
  EXPECT_THAT(parse(tree_, {"-h", "init"})->given.all("ARGUMENT"), ElementsAre("--help"));
  EXPECT_THAT(fault({"--node", "2", "gen", "sink"}), HasSubstr("options of gen after it"));
}

TEST_F(TreeTest, AdviceGetsTheNodeOnlyWhereTheCommandTakesOne) {
  EXPECT_EQ(with_node("fix: ringroad link reset 3", "2"), "fix: ringroad link reset 3 --node 2");
  EXPECT_EQ(with_node("fix: ringroad deploy start 1", "2"), "fix: ringroad deploy start 1");
}

TEST_F(TreeTest, OptionsStandAnywhere) {
  for (const std::vector<std::string>& words :
       {std::vector<std::string>{"-o", "json", "link", "show", "2"},
        {"link", "-o", "json", "show", "2"},
        {"link", "show", "2", "--output=json"},
        {"link", "show", "-ojson", "2"}}) {
    const auto parsed = parse(tree_, words);
    ASSERT_TRUE(parsed.ok()) << parsed.status();
    EXPECT_EQ(parsed->path, "link show");
    EXPECT_EQ(parsed->given.text("PEER"), "2");
    EXPECT_EQ(parsed->globals.text("--output"), "json");
  }
}

TEST_F(TreeTest, BareWatchTakesNothingWithIt) {
  const auto bare = parse(tree_, {"--watch", "link", "show"});
  ASSERT_TRUE(bare.ok()) << bare.status();
  EXPECT_EQ(bare->globals.text("--watch"), "1");
  const auto valued = parse(tree_, {"link", "show", "--watch=0.5"});
  ASSERT_TRUE(valued.ok()) << valued.status();
  EXPECT_EQ(valued->globals.text("--watch"), "0.5");
  EXPECT_THAT(fault({"link", "reset", "2", "--watch"}), HasSubstr("--watch"));
}

TEST_F(TreeTest, NothingBehindAnEqualsSignTakesNoOtherWord) {
  EXPECT_THAT(fault({"cert", "create", "--cluster=", "folder"}),
              HasSubstr("--cluster= has no value"));
  EXPECT_THAT(fault({"--node=", "link", "show"}), HasSubstr("--node= has no value"));
  auto parsed = parse(tree_, {"cert", "create", "--cluster", "", "folder"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_TRUE(parsed->given.has("--cluster"));
  EXPECT_EQ(parsed->given.text("--cluster"), "");
  parsed = parse(tree_, {"send", "2", "7", "--", "--text="});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->given.text("TEXT"), "--text=");
}

TEST_F(TreeTest, WordsKeepTheirBlanksAndDashes) {
  auto parsed = parse(tree_, {"send", "2", "7", "a text"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->given.text("TEXT"), "a text");
  parsed = parse(tree_, {"send", "2", "7", "-"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->given.text("TEXT"), "-");
  parsed = parse(tree_, {"send", "2", "7", "--", "--watch"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->given.text("TEXT"), "--watch");
  parsed = parse(tree_, {"listen", "7", "8", "9"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_THAT(parsed->given.all("TYPE"), ElementsAre("7", "8", "9"));
  parsed = parse(tree_, {"complete", "--", "link", "show", ""});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_THAT(parsed->given.all("WORD"), ElementsAre("link", "show", ""));
}

// Words that a parser may take for something else, all commands' names among them.
std::vector<std::string> odd_words(const Tree& tree) {
  std::vector<std::string> words = {
      "-",  "--",    "--help", "-h",      "--version",   "-x",   "-5",     "--node=3", "--a=",
      "",   " ",     "a word", "a\nb",    "caf\xc3\xa9", "\xff", "\x1b[m", "[1,2]",    "{}",
      "%%", "\"q\"", "'q'",    "a,b;c=d", "$HOME",       "a\\b", "exit",   "help",     "ringroad"};
  words.emplace_back(50'000, 'x');
  for (const Command& command : tree.commands) {
    for (const std::string& word : {command.path, command.noun(), command.verb()}) {
      if (std::ranges::find(words, word) == words.end()) words.push_back(word);
    }
  }
  return words;
}

TEST_F(TreeTest, EachArgumentOfEachCommandArrivesAsItWasTyped) {
  const std::vector<std::string> words = odd_words(tree_);
  for (const Command& command : tree_.commands) {
    std::vector<std::string> typed = split_line(command.path).value();
    for (const Argument& argument : command.arguments) {
      for (const std::string& word : words) {
        if (!argument.words.empty()) break;
        if (!command.program.empty()) break;  // it passes on "--" too
        const bool is_like_option = word.starts_with("-") && word != "-" && word != "-5";
        for (const bool is_marked : {true, false}) {
          if (!is_marked && is_like_option) continue;
          std::vector<std::string> line = typed;
          if (is_marked) line.emplace_back("--");
          line.push_back(word);
          // The arguments behind it, which may be needed.
          for (const Argument* next = &argument + 1;
               next != command.arguments.data() + command.arguments.size(); ++next) {
            line.push_back(next->words.empty() ? "x" : next->words.front());
          }
          const auto parsed = parse(tree_, line);
          ASSERT_TRUE(parsed.ok()) << command.path << ": " << parsed.status();
          EXPECT_EQ(parsed->path, command.path);
          EXPECT_EQ(parsed->given.all(argument.name).front(), word) << command.path;
        }
      }
      typed.push_back(argument.words.empty() ? "x" : argument.words.front());
    }
  }
}

TEST_F(TreeTest, EachOptionOfEachCommandTakesTheNextWordAsItWasTyped) {
  const std::vector<std::string> words = odd_words(tree_);
  for (const Command& command : tree_.commands) {
    std::vector<std::string> typed = split_line(command.path).value();
    for (const Argument& argument : command.arguments) {
      typed.push_back(argument.words.empty() ? "x" : argument.words.front());
    }
    for (const Option& option : command.options) {
      if (option.value.empty() || !option.words.empty()) continue;
      for (const std::string& word : words) {
        std::vector<std::string> line = typed;
        line.push_back(option.long_name());
        line.push_back(word);
        const auto parsed = parse(tree_, line);
        ASSERT_TRUE(parsed.ok()) << command.path << ": " << parsed.status();
        EXPECT_EQ(parsed->path, command.path);
        EXPECT_EQ(parsed->given.text(option.long_name()), word) << command.path;
      }
    }
  }
}

TEST_F(TreeTest, OptionsAreWrittenAsInOtherPrograms) {
  for (const std::vector<std::string>& words :
       {std::vector<std::string>{"listen", "-jc", "3", "7"},
        {"listen", "-jc3", "7"},
        {"listen", "7", "--json", "--count=3"},
        {"listen", "--count", "2", "7", "--json=true", "--count", "3"},
        {"-j", "listen", "-c", "3", "--", "7"}}) {
    const auto parsed = parse(tree_, words);
    ASSERT_TRUE(parsed.ok()) << parsed.status();
    EXPECT_EQ(parsed->given.text("--count"), "3");
    EXPECT_TRUE(parsed->globals.has("--json"));
    EXPECT_THAT(parsed->given.all("TYPE"), ElementsAre("7"));
  }
  EXPECT_FALSE(parse(tree_, {"node", "show", "--json=false"})->globals.has("--json"));
  EXPECT_EQ(parse(tree_, {"ping", "2", "--version"})->path, "version");
  EXPECT_THAT(fault({"node show"}), HasSubstr("unknown command"));
  EXPECT_THAT(fault({"node", "show", "--json=x"}), HasSubstr("neither true nor false"));
  EXPECT_THAT(fault({"registry", "put", "k", "-x"}),
              HasSubstr("-- before an argument that begins with"));
}

TEST_F(TreeTest, FaultsNameWhatWasMeant) {
  EXPECT_THAT(fault({"cluster", "stats"}), HasSubstr("did you mean \"status\"?"));
  EXPECT_THAT(fault({"lnik", "show"}), HasSubstr("did you mean \"link\"?"));
  EXPECT_THAT(fault({"top", "--srot", "sent"}), HasSubstr("did you mean \"--sort\"?"));
  EXPECT_THAT(fault({"top", "--sort", "snet"}), HasSubstr("did you mean \"sent\"?"));
  EXPECT_THAT(fault({"link"}), HasSubstr("one of: show, reset"));
  EXPECT_THAT(fault({"ping"}), HasSubstr("needs NODE"));
  EXPECT_THAT(fault({"top", "--sort"}), HasSubstr("--sort"));
  EXPECT_THAT(fault({"node", "show", "more"}), HasSubstr("one word too many"));
  EXPECT_THAT(fault({"node", "show", "--output=\x1b[2J"}), Not(HasSubstr("\x1b")));
}

TEST_F(TreeTest, HelpIsAskedForBeforeAnythingIsMissing) {
  for (const std::vector<std::string>& words :
       {std::vector<std::string>{"link", "reset", "--help"}, {"link", "-h"}, {"--help"}}) {
    const auto parsed = parse(tree_, words);
    ASSERT_TRUE(parsed.ok()) << parsed.status();
    EXPECT_TRUE(parsed->wants_help);
  }
}

TEST_F(TreeTest, NumbersAndTimesAreChecked) {
  const auto parsed = parse(tree_, {"ping", "2", "-c", "1K", "-i", "250ms"});
  ASSERT_TRUE(parsed.ok()) << parsed.status();
  EXPECT_EQ(parsed->given.whole("--count", 0, 10'000, 4), 1'000U);
  EXPECT_THROW(parsed->given.whole("--count", 0, 10, 4), WrongValue);
  EXPECT_EQ(parsed->given.whole("--size", 0, 10, 7), 7U);
  EXPECT_EQ(parsed->given.seconds("--interval", 0, 1, 9), 0.25);
  EXPECT_THROW(parsed->given.seconds("--interval", 0, 0.1, 9), WrongValue);
  EXPECT_FALSE(node_id_of("NODE", "65").ok());
  EXPECT_FALSE(node_id_of("NODE", "0").ok());
  EXPECT_EQ(node_id_of("NODE", "64").value_or(0), 64U);
}

TEST(SplitLine, PartsAsAShellDoes) {
  const auto words = [](std::string_view line) { return split_line(line).value(); };
  EXPECT_THAT(words("  link  show\t2\n"), ElementsAre("link", "show", "2"));
  EXPECT_THAT(words("send 2 7 \"a b\" 'c\\d' e\\ f ''"),
              ElementsAre("send", "2", "7", "a b", "c\\d", "e f", ""));
  EXPECT_THAT(words(""), IsEmpty());
  EXPECT_FALSE(split_line("say \"so").ok());
}

TEST_F(TreeTest, CompletionFollowsTheTree) {
  EXPECT_THAT(candidates({"cl"}), ElementsAre("cluster"));
  EXPECT_THAT(candidates({"link", ""}), ElementsAre("show", "reset"));
  EXPECT_THAT(candidates({"link", "show", "--wa"}), ElementsAre("--watch"));
  EXPECT_THAT(candidates({"-o", "w"}), ElementsAre("wide"));
  EXPECT_THAT(candidates({"-j", "link", "sh"}), ElementsAre("show"));
  EXPECT_THAT(candidates({"top", "--sort=re"}), ElementsAre("received"));
  EXPECT_THAT(candidates({"top", "--sort", "=", "re"}), ElementsAre("received"));
  EXPECT_THAT(candidates({"link", "show", "--output", "="}), ElementsAre("table", "wide", "json"));
  EXPECT_THAT(candidates({"nothing", "like", "this", ""}), IsEmpty());
  EXPECT_THAT(candidates({}), IsEmpty());
}

TEST_F(TreeTest, CompletionKnowsWhatLives) {
  EXPECT_THAT(candidates({"link", "show", ""}), ElementsAre("2", "31"));
  EXPECT_THAT(candidates({"link", "show", "3"}), ElementsAre("31"));
  EXPECT_THAT(candidates({"link", "show", "3", ""}), IsEmpty());
  EXPECT_THAT(candidates({"--node", "4", "link", "show", ""}), ElementsAre("42", "31"));
  EXPECT_THAT(candidates({"link", "show", "--node=4", ""}), ElementsAre("42", "31"));
  EXPECT_THAT(candidates({"port", "show", ""}), ElementsAre("0", "1"));
  EXPECT_TRUE(complete(tree_, {"config", "check", "x"}, {}).wants_files);
}

TEST_F(TreeTest, EveryCommandPeopleTypeHasAPage) {
  std::set<std::string> names;
  for (const ManualPage& page : manual_pages(tree_)) {
    EXPECT_TRUE(names.insert(page.file_name).second);
    EXPECT_TRUE(page.text.starts_with(".TH ")) << page.file_name;
    EXPECT_EQ(page.text.find("\n\n"), std::string::npos) << page.file_name;
  }
  EXPECT_THAT(names, Contains("ringroad.1"));
  EXPECT_THAT(names, Contains("ringroad-cluster-status.1"));
  EXPECT_THAT(names, Not(Contains("ringroad-man.1")));
  EXPECT_THAT(names, Not(Contains("ringroad-gen.1")));  // it would hide that program's own page
}

}  // namespace
}  // namespace ringroad::cli
