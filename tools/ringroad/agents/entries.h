// Events and jobs on a command line: where they are read from, and how they are printed. Topics and
// queues share the options for both.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "tools/ringroad/agents/agent_run.h"

namespace ringroad::cli {

// ---- In ----

Argument text_argument(const std::string& entry);  // `entry`: "event" or "job"
std::vector<Option> input_options(const std::string& entry);

// The typed words, the files of --file, or else the lines of standard input.
class EntryReader {
 public:
  EntryReader(Session& session, const Given& given);  // throws a WrongValue

  bool reads_lines() const { return words_.empty() && files_.empty(); }
  bool is_at_end() const { return is_at_end_; }
  bool would_wait() const;
  void tell_terminal() const;  // that it waits for lines
  // Waits for input, and returns the entries that it completes; perhaps none. An entry that is
  // wrong is an error of its own call, so all before it are returned first.
  absl::StatusOr<std::vector<std::string>> next(std::size_t bytes_max);

 private:
  absl::Status add_whole(std::size_t bytes_max, std::vector<std::string>& entries);
  absl::Status add_lines(std::size_t bytes_max, std::vector<std::string>& entries);
  absl::Status add(std::string entry, std::size_t bytes_max, std::vector<std::string>& entries);
  absl::Status refuse(std::string_view why) const;

  Session& session_;
  std::span<const std::string> words_, files_;
  bool is_hex_;
  bool is_at_end_ = false;
  std::uint64_t count_ = 0;  // of entries so far
  std::string line_;         // its end has not come yet
  absl::Status fault_;
};

// ---- Out ----

Option raw_option();
std::vector<Option> output_options();  // that one, and --as

// Prints a message as a line, as JSON, or as its bytes alone.
class EntryPrinter {
 public:
  EntryPrinter(Session& session, const Given& given);  // throws a WrongValue

  // A part of a reply has no line's end behind it, except in JSON.
  std::string line_of(const Message& message) const;
  // Of a replicated service's reply.
  std::string line_of(std::uint64_t number, std::string_view reply) const;
  void print(const Message& message) const { session_.out.write(line_of(message)); }
  // Prints, and waits until a pipe's reader has taken all of it. False: it has left, or a signal or
  // the deadline has come first.
  [[nodiscard]] bool hand_over(const Message& message, Deadline deadline) const;

 private:
  std::string data_text(std::string_view data) const;

  Session& session_;
  bool is_hex_, is_raw_, is_pipe_;
};

std::vector<Option> until_options();

// When a command that prints what comes has had enough.
struct Until {
  explicit Until(const Given& given);  // throws a WrongValue

  // The next message. None: the count is reached, the time is over, a signal has come, or the
  // reader has left. With `turn`, also when nothing has come for so long.
  std::optional<Message> next(Session& session, const ringroad::Source& source,
                              Duration turn = ringroad::kForever);
  bool is_over(Session& session) const;
  ExitCode exit_code() const;

  std::uint64_t count_max;  // 0: any number
  Deadline deadline = kForever;
  std::uint64_t count = 0;  // that the command has printed
  bool is_interrupted = false;
};

}  // namespace ringroad::cli
