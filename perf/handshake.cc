// handshake: what agreeing on a link's secret costs two control processes: TLS 1.3 with both ends'
// certificates, carried by frames. Both ends run in this process, and no frame is lost.
//
// `--directory` holds node-1 and node-2, as `ringroad cert create --cluster perf` makes them.
// Prints one JSON object: `value` is handshakes a second.
#include <array>
#include <string>

#include "control/core/handshake_stream.h"
#include "control/tls/handshake.h"
#include "dataplane/system/command_line.h"
#include "perf/microbenchmark.h"

namespace {

using namespace ringroad;
using control::HandshakeStream;
using control::TlsHandshake;

constexpr char kCluster[] = "perf";

struct End {
  End(const std::shared_ptr<const control::Credentials>& credentials, NodeId self, NodeId peer,
      std::uint32_t number)
      : tls(credentials, {kCluster, self, peer}), stream(number) {}

  // Takes what has come, and sends the answer. False: the handshake failed.
  bool turn(HandshakeStream& peer, Nanos now) {
    if (tls.step(stream.read()) == TlsHandshake::State::kFailed) return false;
    if (!stream.write(tls.take_output())) return false;
    for (auto frame = stream.poll_frame(now); !frame.empty(); frame = stream.poll_frame(now)) {
      const auto header = control::read_handshake_header(frame);
      if (!header) return false;
      peer.on_frame(*header, std::span(frame).subspan(control::kHandshakeHeader), now);
    }
    return true;
  }

  TlsHandshake tls;
  HandshakeStream stream;
};

bool shake_hands(const std::array<std::shared_ptr<const control::Credentials>, 2>& credentials,
                 std::uint32_t number, Nanos now) {
  End client(credentials[0], NodeId{1}, NodeId{2}, number);
  End server(credentials[1], NodeId{2}, NodeId{1}, number);
  while (client.tls.state() != TlsHandshake::State::kDone ||
         server.tls.state() != TlsHandshake::State::kDone) {
    if (!client.turn(server.stream, now) || !server.turn(client.stream, now)) {
      perf::fail(client.tls.failure() + server.tls.failure());
      return false;
    }
  }
  return client.tls.secret().id == server.tls.secret().id;
}

}  // namespace

int main(int argc, char** argv) {
  std::string directory;
  double seconds_wanted = 1;
  args::App app{"Handshakes a second of two control processes in one"};
  app.add_option("--directory", directory, "with node-1 and node-2")->required();
  app.add_option("--seconds", seconds_wanted)->capture_default_str();
  if (const auto code = parse_command_line(app, argc, argv)) return *code;
  std::array<std::shared_ptr<const control::Credentials>, 2> credentials;
  for (std::uint16_t node = 1; node <= 2; ++node) {
    auto read = control::Credentials::read(directory + "/node-" + std::to_string(node), kCluster,
                                           NodeId{node});
    if (!read.ok()) return perf::fail(std::string{read.status().message()});
    credentials[node - 1U] = *std::move(read);
  }
  std::uint32_t count = 0;
  const perf::Cost cost = perf::microbenchmark(seconds_wanted, [&] {
    if (!shake_hands(credentials, ++count, monotonic_now())) std::exit(1);
  });
  perf::print_result({{"value", 1 / cost.seconds}});
  return 0;
}
