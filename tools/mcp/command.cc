// mcp: a language model as an agent.
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "absl/strings/ascii.h"
#include "control/http/http_server.h"
#include "dataplane/system/file.h"
#include "dataplane/system/stop_signals.h"
#include "dataplane/system/text.h"
#include "tools/mcp/transports.h"
#include "tools/ringroad/agents/agent_run.h"
#include "tools/ringroad/commands/commands.h"
#include "tools/ringroad/rpc/attachment.h"

namespace ringroad::cli {
namespace {

constexpr std::size_t kTokenBytesMin = 16, kTokenBytesMax = 1'024;
constexpr double kHoldSeconds = 600, kHoldSecondsMax = 86'400;

absl::StatusOr<std::string> read_token(const std::string& path) {
  const auto text = read_text_file(path, kTokenBytesMax);
  if (!text.ok()) return text.status();
  const std::string token(absl::StripAsciiWhitespace(*text));
  if (token.size() >= kTokenBytesMin && std::ranges::all_of(token, absl::ascii_isgraph)) {
    return token;
  }
  return absl::InvalidArgumentError(
      cat(printable(path), ": a token is one word of at least ", kTokenBytesMin,
          " characters; fix: (umask 077; head -c 24 /dev/urandom | base64 > ",
          shell_word(printable(path)), ")"));
}

absl::StatusOr<mcp::HttpTerms> http_terms_of(Session& session, const Given& given) {
  const std::string& typed = given.text("--listen");
  const auto place =
      parse_ip_endpoint(typed.find(':') == typed.npos ? "127.0.0.1:" + typed : typed);
  if (!place || !place->address.is_ipv4()) {
    throw WrongValue{"--listen: a port, or an IPv4 address and a port, as in 127.0.0.1:8811"};
  }
  if (given.has("--token-file")) {
    const std::string& path = given.text("--token-file");
    const auto token = read_token(path);
    if (!token.ok()) return token.status();
    if (struct stat file{}; stat(path.c_str(), &file) == 0 && (file.st_mode & S_IROTH) != 0) {
      session.tell(
          cat("other users may read the token, and then act as this agent; fix: chmod "
              "o-r ",
              shell_word(printable(path))));
    }
    return mcp::HttpTerms{*place, *token};
  }
  if (!control::is_loopback_name(to_string(place->address))) {
    throw WrongValue{"--listen: other machines could act as this agent; fix: --token-file FILE"};
  }
  return mcp::HttpTerms{*place, ""};
}

absl::StatusOr<ExitCode> serve_model(Session& session, const Given& given) {
  std::optional<mcp::HttpTerms> http;
  if (given.has("--listen")) {
    const auto terms = http_terms_of(session, given);
    if (!terms.ok()) return terms.status();
    http = *terms;
  } else if (given.has("--token-file")) {
    throw WrongValue{"--token-file needs --listen"};
  }
  const AgentPlan plan{.name = typed_name(given, "--agent"), .is_tool = false, .is_endless = true};
  const Duration hold = duration_of(given.seconds("--hold", 1, kHoldSecondsMax, kHoldSeconds));
  const auto socket = host_socket(session);
  if (!socket.ok()) return socket.status();
  return run_agent(session, plan, [&](const Agent& agent) -> absl::StatusOr<ExitCode> {
    session.hang_up();
    const sigset_t stopping = block_stop_signals({SIGHUP});
    const FileDescriptor signals(signalfd(-1, &stopping, SFD_CLOEXEC));
    if (!signals.valid()) return absl::ErrnoToStatus(errno, "signalfd");
    mcp::Server server(agent, {.socket = *socket,
                               .is_read_only = given.has("--read-only"),
                               .timeout = timeout_of(session),
                               .hold = hold});
    if (!http && isatty(STDIN_FILENO) == 1) {
      session.tell("waits for a model's client on standard input; next: ringroad mcp --help");
    }
    const auto status = http ? mcp::serve_http(server, *http, session, signals.get())
                             : mcp::serve_standard_streams(server, session, signals.get());
    if (!status.ok()) return status;
    return ExitCode::kOk;
  });
}

}  // namespace

std::vector<Command> mcp_commands() {
  return {
      {.path = "mcp",
       .summary = "Connects a language model as an agent, using the Model Context Protocol.",
       .details = "The MCP client starts this command and talks to it over standard input and "
                  "output. The model gets tools for messages, calls, topics, jobs and shared "
                  "notes, with the permissions of the user who runs the command. With --listen, "
                  "clients connect over HTTP instead, and all act as the same agent.",
       .options = {{"--agent", "the model's agent name (default: random)", "NAME"},
                   {"--read-only", "offer only the read-only tools"},
                   {"--hold", "how long a job or a call may stay open (default: 10m)", "SECONDS"},
                   {"--listen", "serve HTTP on this port of 127.0.0.1, or on ADDRESS:PORT", "PORT"},
                   {"--token-file",
                    "the token that HTTP clients must present; without it, only this user's "
                    "programs on this machine may connect",
                    "FILE", Source::kFile}},
       .examples = {{"ringroad mcp --agent alice", "the command for a client's settings"},
                    {"ringroad mcp --read-only", "give the model read-only access"},
                    {"ringroad mcp --agent alice --listen 8811", "at http://127.0.0.1:8811/mcp"}},
       .run = serve_model},
  };
}

}  // namespace ringroad::cli
