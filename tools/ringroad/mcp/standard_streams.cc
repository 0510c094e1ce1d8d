// The caller's thread reads and writes. So a client that does not read stops only its own requests.
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "control/rpc/message.h"
#include "dataplane/base/check.h"
#include "dataplane/system/file_descriptor.h"
#include "tools/ringroad/mcp/transports.h"

namespace ringroad::mcp {
namespace {

// A process that dies closes its pipes one after the other.
constexpr int kDeathMs = 200;
// For requests of a script that has closed our input at once.
constexpr Duration kLastAnswers{1'000};

// Lines of any thread, for the one that writes.
class Outbox {
 public:
  Outbox() : filled_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) { RR_CHECK(filled_.valid()); }

  void add(std::string line, bool is_last) {
    const std::lock_guard lock(mutex_);
    if (line.empty() || (!is_last && std::ranges::find(lines_, line) != lines_.end())) return;
    lines_.push_back(std::move(line));
    RR_CHECK(eventfd_write(filled_.get(), 1) == 0);
  }
  void write(cli::Output& out) {
    eventfd_t ignored = 0;
    (void)eventfd_read(filled_.get(), &ignored);
    std::unique_lock lock(mutex_);
    const std::vector<std::string> lines = std::exchange(lines_, {});
    lock.unlock();
    for (const std::string& line : lines) out.write(line + "\n");
  }
  int descriptor() const { return filled_.get(); }

 private:
  FileDescriptor filled_;
  std::mutex mutex_;
  std::vector<std::string> lines_;
};

// Reads what is there, and hands over each whole line. One that is too long is cut a byte above the
// limit, so that its parser refuses it. False at the end of the input.
bool read_lines(std::string& line, const std::function<void(const std::string&)>& on_line) {
  char bytes[16 * 1024];
  const ssize_t count = ::read(STDIN_FILENO, bytes, sizeof bytes);
  if (count < 0 && (errno == EINTR || errno == EAGAIN)) return true;
  for (const char byte : count > 0 ? std::string_view(bytes, static_cast<std::size_t>(count))
                                   : std::string_view("\n")) {
    if (byte != '\n') {
      if (line.size() <= control::kRpcLineBytesMax) line += byte;
      continue;
    }
    if (line.find_first_not_of(" \t\r") != line.npos) on_line(line);
    line.clear();
  }
  return count > 0;
}

bool has_reader_left(int patience_ms) {
  pollfd output{STDOUT_FILENO, 0, 0};
  return poll(&output, 1, patience_ms) != 0;
}

}  // namespace

absl::Status serve_standard_streams(Server& server, cli::Session& session, int signals) {
  Outbox outbox;
  const Send send = [&](std::string line, bool is_last) { outbox.add(std::move(line), is_last); };
  const auto client = std::make_shared<Client>(Client{send});
  std::string line;
  bool has_input = true;
  while (has_input && !session.out.is_closed() && session.interrupts.stop_signal() == 0) {
    pollfd polled[] = {{STDIN_FILENO, POLLIN, 0},
                       {STDOUT_FILENO, 0, 0},
                       {outbox.descriptor(), POLLIN, 0},
                       {signals, POLLIN, 0}};
    if (poll(polled, std::size(polled), -1) < 0) continue;
    if (polled[1].revents != 0) break;
    outbox.write(session.out);
    if (polled[0].revents == 0) continue;
    has_input = read_lines(line, [&](const std::string& whole) {
      server.receive(client, parse_request(whole), send);
    });
  }
  // A client that ends in order closes our input, and goes on reading. One that is killed does not.
  const bool is_idle = !has_input && server.is_idle();
  outbox.write(session.out);
  if (is_idle && server.desk().has_shown() && !has_reader_left(kDeathMs)) server.desk().confirm();
  server.finish(has_input || has_reader_left(0) ? Duration::zero() : kLastAnswers);
  outbox.write(session.out);
  return absl::OkStatus();
}

}  // namespace ringroad::mcp
