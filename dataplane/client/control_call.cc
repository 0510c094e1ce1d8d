#include "dataplane/client/control_call.h"

#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <string_view>

#include "dataplane/system/clock.h"
#include "dataplane/system/unix_socket.h"

namespace ringroad::client {
namespace {

using Json = nlohmann::json;

constexpr std::size_t kAnswerBytesMax = 256 * 1024;

// False when the time is over.
bool wait_for(int socket, short events, Nanos deadline) {
  while (true) {
    const std::int64_t left = (deadline - monotonic_now()).count / 1'000'000;
    if (left < 0) return false;
    pollfd waiting{socket, events, 0};
    const int ready = ::poll(&waiting, 1, static_cast<int>(std::min<std::int64_t>(left, 1'000)));
    if (ready > 0 || (ready < 0 && errno != EINTR)) return true;
  }
}

ControlFault too_late() { return {DIST_NET_TIMEOUT, "the node's control process does not answer"}; }

ControlFault connect(const std::string& path, FileDescriptor& socket) {
  const auto address = unix_address(path);
  if (!address) return {DIST_NET_INVALID_ARGUMENT, path + ": is no socket's path"};
  socket = connect_to(*address, SOCK_STREAM | SOCK_NONBLOCK);
  if (socket.valid()) return {};
  const int error = errno;
  const std::string text = path + ": " + std::strerror(error);
  if (error == EACCES || error == EPERM) {
    return {DIST_NET_DENIED, text + " (join the group that /control/group names)"};
  }
  if (error == EAGAIN) return {DIST_NET_WOULD_BLOCK, text};
  return {DIST_NET_UNAVAILABLE, text + " (is ringroad-control running?)"};
}

// Control refuses a client before its first request. Sending may fail then, but the answer is
// there.
ControlFault send_line(int socket, std::string_view line, Nanos deadline) {
  while (!line.empty()) {
    const ssize_t sent = ::send(socket, line.data(), line.size(), MSG_NOSIGNAL);
    if (sent > 0) {
      line.remove_prefix(static_cast<std::size_t>(sent));
    } else if (errno == EAGAIN) {
      if (!wait_for(socket, POLLOUT, deadline)) return too_late();
    } else if (errno != EINTR) {
      return {};
    }
  }
  return {};
}

ControlFault read_line(int socket, Nanos deadline, std::string& line) {
  char chunk[16 * 1024];
  while (line.size() <= kAnswerBytesMax) {
    const ssize_t got = ::recv(socket, chunk, sizeof chunk, 0);
    if (got > 0) {
      line.append(chunk, static_cast<std::size_t>(got));
      const std::size_t end = line.find('\n');
      if (end == std::string::npos) continue;
      line.resize(end);
      return {};
    }
    if (got < 0 && errno == EINTR) continue;
    if (got == 0 || errno != EAGAIN) {
      return {DIST_NET_UNAVAILABLE, "the node's control process hung up"};
    }
    if (!wait_for(socket, POLLIN, deadline)) return too_late();
  }
  return {DIST_NET_VERSION, "the control process's answer is too long"};
}

std::string text_at(const Json& object, const char* pointer) {
  const Json::json_pointer place{pointer};
  if (!object.contains(place) || !object[place].is_string()) return "";
  return object[place].get<std::string>();
}

ControlFault error_of(const Json& answer) {
  constexpr std::int64_t kNoSuchMethod = -32601;
  const std::string kind = text_at(answer, "/error/data/kind");
  const std::string text = text_at(answer, "/error/message");
  if (kind == "denied") return {DIST_NET_DENIED, text};
  if (kind == "busy") return {DIST_NET_WOULD_BLOCK, text};
  if (kind == "conflict") return {DIST_NET_NAME_TAKEN, text};
  if (kind == "not_found") return {DIST_NET_NO_SUCH_PROGRAM, text};
  if (kind == "unreachable") return {DIST_NET_NOT_CONNECTED, text};
  if (kind == "timed_out") return {DIST_NET_TIMEOUT, text};
  const Json::json_pointer code{"/error/code"};
  if (answer.contains(code) && answer[code] == kNoSuchMethod) {
    return {DIST_NET_VERSION, "the control process is older than this library; fix: restart it"};
  }
  return {DIST_NET_CONFIGURATION, text};
}

}  // namespace

ControlFault call_control(const std::string& socket, const char* method, const Json& params,
                          std::uint32_t timeout_ms, Json& result) {
  const Nanos deadline = monotonic_now() + milliseconds(timeout_ms);
  FileDescriptor connection;
  if (auto fault = connect(socket, connection)) return fault;
  const Json question = {{"jsonrpc", "2.0"}, {"id", 1}, {"method", method}, {"params", params}};
  if (auto fault = send_line(connection.get(), question.dump() + "\n", deadline)) return fault;
  std::string line;
  if (auto fault = read_line(connection.get(), deadline, line)) return fault;
  Json answer = Json::parse(line, nullptr, /*allow_exceptions=*/false);
  if (!answer.is_object()) return {DIST_NET_VERSION, "this is no control process's answer"};
  if (!answer.contains("result")) return error_of(answer);
  result = std::move(answer["result"]);
  return {};
}

}  // namespace ringroad::client
