// The caller's thread reads and writes. So a client that does not read stops only its own requests.
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <deque>
#include <utility>

#include "dataplane/base/check.h"
#include "dataplane/system/file_descriptor.h"
#include "tools/mcp/transports.h"

namespace ringroad::mcp {
namespace {

// A process that dies closes its pipes one after the other.
constexpr int kDeathMs = 200;
// For requests of a script that has closed our input at once.
constexpr Duration kLastAnswers{1'000};

// Of our output. A socket names more than there are.
std::uint64_t unread_bytes() {
  struct stat file{};
  int bytes = 0;
  if (fstat(STDOUT_FILENO, &file) == 0 && (S_ISFIFO(file.st_mode) || S_ISSOCK(file.st_mode))) {
    (void)ioctl(STDOUT_FILENO, S_ISFIFO(file.st_mode) ? FIONREAD : TIOCOUTQ, &bytes);
  }
  return static_cast<std::uint64_t>(bytes);
}

// Lines of any thread, for the one that writes.
class Outbox {
 public:
  Outbox() : filled_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) { RR_CHECK(filled_.valid()); }

  // For the lines of the request with that id.
  Send sender_for(Json id) {
    return [this, id = std::move(id)](std::string text, bool is_last) {
      add({std::move(text), is_last ? std::optional(id) : std::nullopt});
    };
  }
  void write(cli::Output& out) {
    eventfd_t ignored = 0;
    (void)eventfd_read(filled_.get(), &ignored);
    std::unique_lock lock(mutex_);
    const std::vector<Line> lines = std::exchange(lines_, {});
    lock.unlock();
    for (const Line& line : lines) {
      out.write(line.text + "\n");
      written_bytes_ += line.text.size() + 1;
      if (line.id && !out.is_closed()) unread_.push_back({*line.id, written_bytes_});
    }
  }
  // Tells the server of the answers that the client has taken out of the pipe.
  void tell_delivered(Server& server, const ClientPointer& client) {
    const std::uint64_t unread = unread_.empty() ? 0 : unread_bytes();
    for (; !unread_.empty() && unread_.front().end + unread <= written_bytes_;
         unread_.pop_front()) {
      server.on_delivered(client, unread_.front().id);
    }
  }
  int descriptor() const { return filled_.get(); }

 private:
  struct Line {
    std::string text;
    std::optional<Json> id;  // of the request that it answers
  };
  struct Written {
    Json id;
    std::uint64_t end;
  };

  // A notification that waits here is not added again.
  void add(Line line) {
    const std::lock_guard lock(mutex_);
    if (line.text.empty() ||
        (!line.id && std::ranges::find(lines_, line.text, &Line::text) != lines_.end())) {
      return;
    }
    lines_.push_back(std::move(line));
    RR_CHECK(eventfd_write(filled_.get(), 1) == 0);
  }

  FileDescriptor filled_;
  std::mutex mutex_;
  std::vector<Line> lines_;
  // Of the thread that writes.
  std::uint64_t written_bytes_ = 0;
  std::deque<Written> unread_;
};

// Reads what is there, and hands over each whole request. False at the end of the input.
bool read_requests(RequestLine& line, const std::function<void(Request)>& on_request) {
  char bytes[16 * 1024];
  const ssize_t count = ::read(STDIN_FILENO, bytes, sizeof bytes);
  if (count < 0 && (errno == EINTR || errno == EAGAIN)) return true;
  for (const char byte : count > 0 ? std::string_view(bytes, static_cast<std::size_t>(count))
                                   : std::string_view("\n")) {
    if (byte != '\n') {
      line.add(byte);
    } else if (auto request = line.take()) {
      on_request(*std::move(request));
    }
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
  const auto client = std::make_shared<Client>(Client{outbox.sender_for(nullptr)});
  RequestLine line;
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
    has_input = read_requests(line, [&](Request request) {
      outbox.tell_delivered(server, client);
      const Send send = outbox.sender_for(request.id.value_or(nullptr));
      server.receive(client, std::move(request), send);
    });
  }
  // A client that ends in order closes our input, and goes on reading. One that is killed does not.
  outbox.tell_delivered(server, client);
  outbox.write(session.out);
  if (!has_input && server.has_unconfirmed() && !has_reader_left(kDeathMs)) server.confirm(client);
  server.finish(has_input || has_reader_left(0) ? Duration::zero() : kLastAnswers);
  outbox.write(session.out);
  return absl::OkStatus();
}

}  // namespace ringroad::mcp
