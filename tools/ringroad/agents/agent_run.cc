#include "tools/ringroad/agents/agent_run.h"

#include <poll.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <future>
#include <thread>

#include "dataplane/base/check.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/rpc/attachment.h"

namespace ringroad::cli {
namespace {

constexpr std::size_t kNameBytesMax = 255;
constexpr Duration kOpeningTurn{50};  // between two looks at ctrl-C, while the agent opens

// A thread that interrupts the agent at a signal, or when the output's reader has left. It leaves
// the signal pending, so that Interrupts still reads it.
class Interrupter {
 public:
  Interrupter(const Agent& agent, bool watches_output) : end_(eventfd(0, EFD_CLOEXEC)) {
    sigset_t stopping;
    sigemptyset(&stopping);
    for (const int number : {SIGINT, SIGTERM, SIGHUP}) sigaddset(&stopping, number);
    signals_.reset(signalfd(-1, &stopping, SFD_CLOEXEC));
    RR_CHECK(signals_.valid() && end_.valid());
    thread_ = std::thread([this, &agent, watches_output] {
      pollfd polled[] = {{end_.get(), POLLIN, 0},
                         {signals_.get(), POLLIN, 0},
                         {watches_output ? STDOUT_FILENO : -1, 0, 0}};
      while (poll(polled, 3, -1) < 0 && errno == EINTR) continue;
      if (polled[0].revents == 0) agent.interrupt();
    });
  }
  ~Interrupter() {
    RR_CHECK(eventfd_write(end_.get(), 1) == 0);
    thread_.join();
  }
  Interrupter(const Interrupter&) = delete;

 private:
  FileDescriptor end_, signals_;
  std::thread thread_;
};

// Nothing interrupts an agent that is still opening. So a thread opens it, and ctrl-C leaves that
// thread behind.
std::optional<Agent> open_agent(Session& session, const std::string& name,
                                const AgentOptions& options) {
  std::packaged_task<Agent()> open([name, options] { return Agent(name, options); });
  std::future<Agent> opened = open.get_future();
  std::thread opener(std::move(open));
  while (opened.wait_for(kOpeningTurn) != std::future_status::ready) {
    if (session.interrupts.stop_signal() == 0) continue;
    opener.detach();
    return std::nullopt;
  }
  opener.join();
  return opened.get();
}

absl::StatusCode code_of(dist_agent_error_t error) {
  switch (error) {
    case DIST_AGENT_TIMEOUT:
      return absl::StatusCode::kDeadlineExceeded;
    case DIST_AGENT_TOO_LARGE:
    case DIST_AGENT_INVALID_ARGUMENT:
      return absl::StatusCode::kInvalidArgument;
    case DIST_AGENT_NOT_FOUND:
      return absl::StatusCode::kNotFound;
    case DIST_AGENT_UNAVAILABLE:
      return absl::StatusCode::kUnavailable;
    case DIST_AGENT_DENIED:
      return absl::StatusCode::kPermissionDenied;
    case DIST_AGENT_NOT_LAST:
      return absl::StatusCode::kAborted;
    default:
      return absl::StatusCode::kInternal;
  }
}

absl::StatusOr<ExitCode> open_and_work(Session& session, const AgentPlan& plan,
                                       const AgentWork& work) {
  const auto socket = host_socket(session);
  if (!socket.ok()) return socket.status();
  if (access(socket->c_str(), W_OK) != 0 && errno == EACCES) return socket_denied(*socket);
  try {
    const auto agent = open_agent(session, plan.name,
                                  {.socket = *socket,
                                   .is_tool = plan.is_tool,
                                   .timeout = timeout_of(session),
                                   .is_lazy = plan.is_lazy});
    if (!agent || session.interrupts.stop_signal() != 0) return interrupted();
    const Interrupter interrupter(*agent, plan.ends_with_reader);
    return work(*agent);
  } catch (const Error& error) {
    const bool has_reader_left =
        error.code() == DIST_AGENT_INTERRUPTED && session.interrupts.stop_signal() == 0;
    if (has_reader_left) return ExitCode::kOk;
    return status_of(error);
  }
}

}  // namespace

absl::StatusOr<ExitCode> run_agent(Session& session, const AgentPlan& plan, const AgentWork& work) {
  // Before a job is taken, which would lose an attempt.
  if (auto status = session.out.check_writable(); plan.ends_with_reader && !status.ok())
    return status;
  const auto code = open_and_work(session, plan, work);
  // Only now, since a second signal may come while the agent closes. timeout(1) sends two.
  if (plan.is_endless && code.ok() && session.interrupts.stop_signal() != 0) {
    session.interrupts.clear();
  }
  return code;
}

absl::Status status_of(const Error& error) {
  if (error.code() == DIST_AGENT_INTERRUPTED) return interrupted();
  const std::string_view text = error.what();
  const bool has_advice = text.find("fix: ") != text.npos || text.find("next: ") != text.npos;
  const bool needs_advice = !has_advice && error.code() == DIST_AGENT_UNAVAILABLE;
  return {code_of(error.code()), cat(text, needs_advice ? "; next: ringroad cluster status" : "")};
}

const std::string& typed_name(const Given& given, const char* word) {
  const std::string& name = given.text(word);
  if (given.has(word) && (name.empty() || name.size() > kNameBytesMax)) {
    throw WrongValue{
        cat(word, ": a name has 1 to ", kNameBytesMax, " bytes, not ", with_commas(name.size()))};
  }
  return name;
}

Duration duration_of(double seconds) {
  return std::chrono::round<Duration>(std::chrono::duration<double>(seconds));
}

Duration time_until(Deadline deadline) {
  if (deadline == kForever) return ringroad::kForever;
  return std::chrono::ceil<Duration>(deadline - Clock::now());
}

Option name_option() { return {"--name", "this agent's name (default: random)", "NAME"}; }

}  // namespace ringroad::cli
