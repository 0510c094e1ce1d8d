// ringroad-gateway: lets clients of NATS take part in a cluster. README.md beside it has the plan.
//
// Exit codes: 0 stopped as asked, or not configured; 1 failed; 2 the command line or the
// configuration is wrong.
#include <sys/signalfd.h>
#include <sys/stat.h>

#include <iostream>

#include "dataplane/aead/fips.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/command_line.h"
#include "dataplane/system/program.h"
#include "dataplane/system/service_notifier.h"
#include "dataplane/system/stop_signals.h"
#include "tools/ringroad-gateway/cluster/services.h"
#include "tools/ringroad-gateway/jetstream/thread.h"
#include "tools/ringroad-gateway/log.h"
#include "tools/ringroad-gateway/server/server.h"

namespace {

using namespace ringroad;
using namespace ringroad::gateway;

constexpr int kFailed = 1, kUsage = 2;
// An earlier gateway of the node keeps its name until its lease ends.
constexpr std::int64_t kStartPatienceMs = 30'000;
// Files that keep changing, or look unfinished, are read after so many checks. A revocation must
// not wait for ever.
constexpr int kUnsettledChecksMax = 10;

// The configuration, and the files that it names.
class Files {
 public:
  explicit Files(std::string path) : path_(std::move(path)) {}

  absl::Status read() {
    stamp_ = stamp();
    unsettled_checks_ = 0;
    auto read = read_config(path_);
    if (!read.ok()) return read.status();
    if (door == nullptr && read->security.fips) {
      const std::string fault = use_fips_alone();
      if (!fault.empty()) return absl::FailedPreconditionError("/security/tls/fips: " + fault);
    }
    if (!read->gateway.listen.empty()) {
      if (!parse_ip_endpoint(read->gateway.listen)) {
        return absl::InvalidArgumentError(
            cat(path_, ": /gateway/listen: \"", read->gateway.listen,
                "\" is no address and port; fix: one like 0.0.0.0:4222 or [::]:4222"));
      }
      auto made = Door::read(*read);
      if (!made.ok()) return made.status();
      door = *std::move(made);
    }
    config = *std::move(read);
    return absl::OkStatus();
  }
  bool have_changed() const { return stamp() != stamp_; }
  // Call it once a second. A half-written file would revoke clients, so it waits for the writer.
  bool are_due() {
    if (!have_changed()) return false;
    const std::string before = std::exchange(checked_stamp_, stamp());
    if (++unsettled_checks_ > kUnsettledChecksMax) return true;
    if (before != checked_stamp_) return false;
    if (!Door::has_unfinished_tokens(config.gateway)) return true;
    if (std::exchange(logged_stamp_, before) != before)
      log("waiting for the rest of /gateway/tokens_file: it is empty, or its last line has no end");
    return false;
  }

  NodeConfig config;
  std::shared_ptr<const Door> door;

 private:
  std::string stamp() const {
    std::vector<std::string> paths = Door::files_of(config);
    paths.push_back(path_);
    std::string text;
    for (const std::string& path : paths) {
      struct stat file{};
      ::stat(path.c_str(), &file);
      text += cat(file.st_ino, " ", file.st_size, " ", file.st_ctim.tv_sec, ".",
                  file.st_ctim.tv_nsec, "\n");
    }
    return text;
  }

  const std::string path_;
  std::string stamp_, checked_stamp_, logged_stamp_;
  int unsettled_checks_ = 0;
};

absl::Status agent_error() { return absl::UnavailableError(dist_agent_last_error()); }

// True: /gateway has changed.
bool run_loop(Server& server, Files& files, JetStreamThread& jetstream, ServiceNotifier& notifier) {
  const GatewayConfig started = files.config.gateway;
  for (Nanos tick_at; server.poll(tick_at);) {
    const Nanos now = monotonic_now();
    if (now < tick_at) continue;
    tick_at = now + seconds(1);
    const bool has_quorum = jetstream.has_quorum(now);
    if (!has_quorum && server.is_almost_cut_off()) jetstream.dismiss("409 Leadership Change");
    server.tick(now, has_quorum);
    notifier.ping();
    notifier.status(plural(server.connection_count(), "connection"));
    if (!files.are_due()) continue;
    if (const absl::Status status = files.read(); !status.ok()) {
      log(cat("the changed files are not used: ", message_of(status)));
    } else if (files.config.gateway != started) {
      return true;
    } else if (!files.have_changed()) {  // else a writer began while they were read
      server.replace_door(files.door);
    }
  }
  return false;
}

absl::StatusOr<bool> serve(Files& files, int stop, ServiceNotifier& notifier) {
  const NodeConfig config = files.config;
  auto listener = Listener::open(parse_ip_endpoint(config.gateway.listen).value());
  if (!listener.ok()) return listener.status();
  const std::string where = to_string(listener->place.address, listener->place.port);

  Mailbox loop;
  Interest interest;
  const dist_net_options_t node{.socket = config.host.socket.c_str()};
  const std::string name = cat(kGatewayNamePrefix, config.local_node.node_id.value);
  dist_agent_t* opened = nullptr;
  if (dist_agent_open(name.c_str(), &node, 0, kStartPatienceMs, &opened) != DIST_AGENT_OK) {
    return agent_error();
  }
  const AgentHandle agent(opened);
  dist_agent_source_t* listening = nullptr;
  if (dist_agent_listen(agent.get(), &listening) != DIST_AGENT_OK) return agent_error();
  const Source events(listening);
  dist_agent_source_t* following = nullptr;
  if (dist_agent_follow(agent.get(), kEngineTopic, nullptr, kStartPatienceMs, &following) !=
      DIST_AGENT_OK)
    return agent_error();
  const Source release_mark(following);
  Services services(agent.get(), loop);
  const auto jetstream = JetStreamThread::start(name, node, loop, interest);
  if (!jetstream.ok()) return jetstream.status();

  Server server(config, files.door, *std::move(listener),
                {agent.get(), events, loop, services.mailbox(), (*jetstream)->mailbox(), interest},
                stop);
  if (!config.gateway.tls_enabled)
    log("warning: without TLS, the network sees messages and tokens");
  log(cat("ready at ", where, " as agent ", name));
  notifier.ready("0 connections");
  const bool has_changed = run_loop(server, files, **jetstream, notifier);
  log(has_changed ? "/gateway has changed: starting again" : "stopping");
  if (!has_changed) notifier.stopping();
  (*jetstream)->dismiss("409 Server Shutdown");
  server.leave();
  if (!server.failure().empty()) return absl::UnavailableError(server.failure());
  return has_changed;
}

int run(Files& files) {
  raise_file_limit();
  const sigset_t signals = block_stop_signals();
  const FileDescriptor stop{signalfd(-1, &signals, SFD_CLOEXEC)};
  ServiceNotifier notifier;
  while (!files.config.gateway.listen.empty()) {
    const absl::StatusOr<bool> has_changed = serve(files, stop.get(), notifier);
    if (!has_changed.ok()) return fail(kFailed, has_changed.status());
    if (!*has_changed) return 0;
  }
  log("this node has no gateway; to have one, set /gateway/listen to \"0.0.0.0:4222\"");
  notifier.ready("/gateway/listen is not set");
  return 0;
}

int run_command_line(int argc, char** argv) {
  args::App app(
      "The gateway of one Ringroad node. It lets NATS clients, in any language and on any\n"
      "machine, publish, subscribe, send requests, and use streams and key-value buckets.\n\n"
      "It reads /gateway and /rights from the node's configuration. It reloads them, its\n"
      "certificates and its tokens automatically when they change.");
  app.footer(
      "Signals: SIGINT and SIGTERM stop it; its clients fail over to the other gateways.\n"
      "Exit codes: 0 stopped on request or not configured, 1 failed, 2 invalid command line or\n"
      "configuration.");
  std::string path;
  bool check = false;
  app.add_option("-c,--config", path, "the node's configuration, a JSON file")
      ->required()
      ->type_name("FILE");
  app.add_flag("--check", check,
               "validate the configuration and the files it refers to, then exit");
  if (const auto code = parse_command_line(app, argc, argv)) return *code;
  Files files(path);
  if (const absl::Status status = files.read(); !status.ok()) return fail(kUsage, status);
  if (!check) return run(files);
  const std::string& listen = files.config.gateway.listen;
  std::cout << path << ": right: " << (listen.empty() ? "no gateway" : "a gateway at " + listen)
            << "\n";
  return 0;
}

}  // namespace

int main(int argc, char** argv) { return ringroad::run_main(argc, argv, run_command_line); }
