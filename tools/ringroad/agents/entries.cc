#include "tools/ringroad/agents/entries.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "absl/strings/ascii.h"
#include "dataplane/base/edited_text.h"
#include "dataplane/base/hex.h"
#include "dataplane/system/file.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/agents/job_id.h"
#include "tools/ringroad/formats/fields.h"
#include "tools/ringroad/terminal/draw.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

constexpr std::size_t kInputPieceBytes = 64 * 1024;
constexpr std::size_t kBlankBytesMax = 1024;  // around the largest entry
constexpr const char* kNotText = "not UTF-8; fix: convert it, or use --file or --as hex for bytes";

Option form_option(const std::string& help) {
  return {"--as", help, "FORM", Source::kNothing, {"text", "hex"}};
}

// Appends what the descriptor has next. Returns false at its end.
absl::StatusOr<bool> append_input(Session& session, int descriptor, const std::string& name,
                                  std::string& text) {
  for (;;) {
    const auto wake = session.interrupts.wait(descriptor, POLLIN, kForever);
    if (wake == Interrupts::Wake::kStopped) return interrupted();
    char bytes[kInputPieceBytes];
    const ssize_t size = read(descriptor, bytes, sizeof bytes);
    if (size >= 0) {
      text.append(bytes, static_cast<std::size_t>(size));
      return size > 0;
    }
    if (errno != EINTR && errno != EAGAIN) {
      return absl::InternalError(cat(name, ": ", std::strerror(errno)));
    }
  }
}

// All of a file, or of standard input for "-". It stops reading beyond `bytes_max`.
absl::StatusOr<std::string> content_of(Session& session, const std::string& path,
                                       std::size_t bytes_max) {
  const bool is_input = path == "-";
  const std::string name = is_input ? "standard input" : printable(path);
  FileDescriptor file;
  // Without O_NONBLOCK, a named pipe would wait for its writer here, deaf to ctrl-C.
  if (!is_input) {
    auto opened = open_named_file(path, O_RDONLY | O_NONBLOCK, Pipes::kAllowed);
    if (!opened.ok()) return opened.status();
    file = *std::move(opened);
  }
  if (is_input && isatty(STDIN_FILENO) == 1) {
    session.tell("reads standard input until its end (ctrl-D)");
  }
  std::string content;
  while (content.size() <= bytes_max) {
    const auto has_more =
        append_input(session, is_input ? STDIN_FILENO : file.get(), name, content);
    if (!has_more.ok()) return has_more.status();
    if (!*has_more) break;
  }
  return content;
}

json json_of(const Message& message) {
  json line = {{"schema_version", 1},        {"name", message.name()},
               {"sender", message.sender()}, {"bytes", message.size()},
               {"text", message.text()},     {"hex", hex_of(message.text())}};
  const auto kind = message.kind();
  if (kind == DIST_AGENT_EVENT || kind == DIST_AGENT_JOB) {
    line["position"] = message.position();
    line["history"] = message.history();
    line["time_ns"] = message.time().time_since_epoch().count();
  } else {
    line["kind"] = kind == DIST_AGENT_PART    ? "part"
                   : kind == DIST_AGENT_REPLY ? "reply"
                                              : "failure";
  }
  if (kind == DIST_AGENT_EVENT) line["missed"] = message.missed();
  const bool has_state = message.state() != DIST_AGENT_JOB_UNKNOWN;
  if (has_state) line["state"] = final_state_name(message.state());
  if (message.attempt() != 0 || has_state) {
    line["id"] = message.id();
    line["attempt"] = message.attempt();
  }
  if (!message.last_error().empty()) line["last_error"] = printable(message.last_error());
  return line;
}

bool is_pipe(int descriptor) {
  struct stat status{};
  return fstat(descriptor, &status) == 0 && S_ISFIFO(status.st_mode);
}

// No event tells that a pipe is empty. So this looks again and again, ever more rarely.
bool await_empty_pipe(Session& session, Deadline deadline) {
  constexpr long kPauseNsMax = 20'000'000;
  bool has_reader = true;
  for (long pause_ns = 10'000;; pause_ns = std::min(2 * pause_ns, kPauseNsMax)) {
    int unread = 0;
    if (ioctl(STDOUT_FILENO, FIONREAD, &unread) != 0 || unread == 0) return true;
    if (!has_reader || session.interrupts.stop_signal() != 0 || Clock::now() >= deadline) {
      return false;
    }
    pollfd polled{STDOUT_FILENO, 0, 0};
    const timespec pause{0, pause_ns};
    has_reader = ppoll(&polled, 1, &pause, nullptr) <= 0;
  }
}

}  // namespace

// ---- In ----------------------------------------------------------------------------------------

Argument text_argument(const std::string& entry) {
  return {
      "TEXT",
      cat("one ", entry, " per argument; -: all of standard input; if omitted: one per input line"),
      Source::kNothing, Count::kAny};
}

std::vector<Option> input_options(const std::string& entry) {
  return {{.names = "-f,--file",
           .help = cat("send this file as one ", entry, "; may be repeated"),
           .value = "FILE",
           .source = Source::kFile,
           .count = Count::kAny},
          form_option("text, or hex with two digits per byte (default: text)"),
          name_option()};
}

EntryReader::EntryReader(Session& session, const Given& given)
    : session_(session),
      words_(given.all("TEXT")),
      files_(given.all("--file")),
      is_hex_(given.text("--as") == "hex") {
  if (!words_.empty() && !files_.empty()) {
    throw WrongValue{"TEXT and --file: leave out one of the two"};
  }
}

void EntryReader::tell_terminal() const {
  if (reads_lines() && isatty(STDIN_FILENO) == 1) {
    session_.tell("reads lines from standard input until its end (ctrl-D)");
  }
}

bool EntryReader::would_wait() const {
  pollfd polled{STDIN_FILENO, POLLIN, 0};
  return reads_lines() && fault_.ok() && poll(&polled, 1, 0) == 0;
}

absl::StatusOr<std::vector<std::string>> EntryReader::next(std::size_t bytes_max) {
  std::vector<std::string> entries;
  if (fault_.ok()) {
    fault_ = reads_lines() ? add_lines(bytes_max, entries) : add_whole(bytes_max, entries);
  }
  if (fault_.ok()) return entries;
  is_at_end_ = false;  // the error is still to come
  if (entries.empty()) return fault_;
  return entries;
}

absl::Status EntryReader::add_whole(std::size_t bytes_max, std::vector<std::string>& entries) {
  const auto words = files_.empty() ? words_ : files_;
  for (std::size_t bytes = 0; count_ < words.size() && bytes < kInputPieceBytes;) {
    absl::StatusOr<std::string> entry = words[count_];
    if (!files_.empty() || *entry == "-") {
      entry = content_of(session_, words[count_], 2 * bytes_max + kBlankBytesMax);
      if (!entry.ok()) return entry.status();
    }
    bytes += entry->size();
    if (auto status = add(*std::move(entry), bytes_max, entries); !status.ok()) return status;
  }
  is_at_end_ = count_ == words.size();
  return absl::OkStatus();
}

absl::Status EntryReader::add_lines(std::size_t bytes_max, std::vector<std::string>& entries) {
  const std::size_t searched = line_.size();  // a line may have 16 MiB
  const auto has_more = append_input(session_, STDIN_FILENO, "standard input", line_);
  if (!has_more.ok()) return has_more.status();
  is_at_end_ = !*has_more;
  const auto add_line = [&](std::string_view line) {
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (!is_utf8_text(line)) return refuse(kNotText);
    return add(std::string(count_ == 0 ? without_byte_order_mark(line) : line), bytes_max, entries);
  };
  std::size_t begin = 0;
  for (std::size_t end = 0; (end = line_.find('\n', std::max(begin, searched))) != line_.npos;
       begin = end + 1) {
    auto status = add_line(std::string_view(line_).substr(begin, end - begin));
    if (!status.ok()) return status;
  }
  line_.erase(0, begin);
  // A line without an end is the last one, or one that add() refuses.
  const bool is_too_long = line_.size() > (is_hex_ ? 2 : 1) * bytes_max + kBlankBytesMax;
  if (is_too_long) return add(std::exchange(line_, {}), bytes_max, entries);
  if (!is_at_end_ || without_byte_order_mark(line_).empty()) return absl::OkStatus();
  return add_line(std::exchange(line_, {}));
}

absl::Status EntryReader::add(std::string entry, std::size_t bytes_max,
                              std::vector<std::string>& entries) {
  if (is_hex_ && entry.size() <= 2 * bytes_max + kBlankBytesMax) {
    if (!is_utf8_text(entry)) return refuse(kNotUtf8);
    entry = normalized_text(entry);
    absl::StripAsciiWhitespace(&entry);
  }
  if (entry.size() > (is_hex_ ? 2 : 1) * bytes_max) {
    return refuse(cat("larger than ", with_commas(bytes_max), " bytes; fix: split it"));
  }
  if (is_hex_) {
    if (entry.size() % 2 != 0 || entry.find_first_not_of("0123456789abcdefABCDEF") != entry.npos) {
      return refuse("not pairs of hexadecimal digits");
    }
    entry = bytes_of_hex(entry);
  }
  entries.push_back(std::move(entry));
  ++count_;
  return absl::OkStatus();
}

absl::Status EntryReader::refuse(std::string_view why) const {
  const std::string place = reads_lines()           ? cat("line ", with_commas(count_ + 1))
                            : !files_.empty()       ? printable(files_[count_])
                            : words_[count_] == "-" ? "standard input"
                                                    : cat("TEXT ", count_ + 1);
  return absl::InvalidArgumentError(cat(place, ": ", why));
}

// ---- Out ---------------------------------------------------------------------------------------

Option raw_option() {
  return {"--raw", "print only the bytes, without a newline; not for a terminal"};
}

std::vector<Option> output_options() {
  return {form_option("text, or hex with two digits per byte (default: text); -j prints both"),
          raw_option()};
}

EntryPrinter::EntryPrinter(Session& session, const Given& given)
    : session_(session),
      is_hex_(given.text("--as") == "hex"),
      is_raw_(given.has("--raw")),
      is_pipe_(is_pipe(STDOUT_FILENO)) {
  if (is_raw_ && (is_hex_ || session.settings.format != Format::kTable)) {
    throw WrongValue{"--raw prints only the bytes; leave it out, or else --as, -j and -o"};
  }
  if (is_raw_ && session.out.is_terminal()) {
    throw WrongValue{
        "--raw: standard output is a terminal, which obeys some bytes; write them into a file: "
        "--raw > FILE"};
  }
}

std::string EntryPrinter::data_text(std::string_view data) const {
  if (is_hex_) return hex_of(data);
  return session_.out.is_terminal() ? printable_lines(data) : std::string(data);
}

std::string EntryPrinter::line_of(std::uint64_t number, std::string_view reply) const {
  if (!session_.is_json()) return cat(data_text(reply), is_raw_ ? "" : "\n");
  const json line = {{"schema_version", 1},
                     {"number", number},
                     {"bytes", reply.size()},
                     {"text", reply},
                     {"hex", hex_of(reply)}};
  return json_text(line) + "\n";
}

std::string EntryPrinter::line_of(const Message& message) const {
  if (session_.is_json()) return json_text(json_of(message)) + "\n";
  const auto kind = message.kind();
  if (is_raw_ || kind == DIST_AGENT_PART) return data_text(message.text());
  std::string front;
  if (session_.settings.format == Format::kWide && kind != DIST_AGENT_REPLY) {
    front = cat(printable(message.name()), "  ",
                message.position() == 0 ? "-" : cat(message.position()), "  ",
                or_dash(printable(message.sender())), "  ");
  }
  return cat(front, data_text(message.text()), "\n");
}

bool EntryPrinter::hand_over(const Message& message, Deadline deadline) const {
  print(message);
  return !session_.out.is_closed() && (!is_pipe_ || await_empty_pipe(session_, deadline));
}

std::vector<Option> until_options() {
  return {{"-c,--count", "stop after N; 0: no limit (default: 0)", "N"},
          {"--for", "stop after this time", "SECONDS"}};
}

Until::Until(const Given& given) : count_max(given.whole("--count", 0, 1'000'000'000'000, 0)) {
  if (given.has("--for")) deadline = deadline_in(given.seconds("--for", 0.001, 1e9, 0));
}

bool Until::is_over(Session& session) const {
  return is_interrupted || (count_max != 0 && count == count_max) || session.out.is_closed() ||
         session.interrupts.stop_signal() != 0 || Clock::now() >= deadline;
}

std::optional<Message> Until::next(Session& session, const ringroad::Source& source,
                                   Duration turn) try {
  if (is_over(session)) return std::nullopt;
  return source.poll(std::min(turn, time_until(deadline)));
} catch (const Error& error) {
  if (error.code() != DIST_AGENT_INTERRUPTED) throw;
  is_interrupted = true;
  return std::nullopt;
}

ExitCode Until::exit_code() const {
  const bool is_late = Clock::now() >= deadline && count < std::max<std::uint64_t>(count_max, 1);
  return is_late ? ExitCode::kTimedOut : ExitCode::kOk;
}

}  // namespace ringroad::cli
