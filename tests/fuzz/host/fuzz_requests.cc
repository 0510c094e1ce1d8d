// Fuzzes the node's socket with four programs. Each piece of the input is a byte that says which
// program, and a message of that one without its length. An empty message makes it connect anew.
//
// Found wrong: a change of the node for a program that is not attached, or one that stays attached
// when all have gone.
#include <sys/socket.h>

#include <sys/mman.h>
#include <cstring>

#include "dataplane/base/check.h"
#include "dataplane/host/control_protocol.h"
#include "dataplane/host/host_server.h"
#include "tests/fuzz/input.h"
#include "tests/temporary_directory.h"

namespace {

using namespace ringroad;
using namespace ringroad::host;

class CheckingNode final : public HostedNode {
 public:
  void attach(std::uint16_t index, Endpoint&, std::size_t home) override {
    RR_CHECK(home < 2 && !attached.test(index));
    attached.set(index);
  }
  void detach(std::uint16_t index) override {
    RR_CHECK(attached.test(index));
    attached.reset(index);
  }
  BindResult bind(std::uint16_t index, MessageType type, BindMode) override {
    RR_CHECK(attached.test(index));
    return type.value % 2 == 0 ? BindResult::kBound : BindResult::kTaken;
  }
  void unbind(std::uint16_t index, MessageType, BindMode) override {
    RR_CHECK(attached.test(index));
  }
  void set_control(ControlChannel*) override {}

  std::bitset<kEndpointsMax> attached;
};

void send_rights(int socket, std::span<const std::uint8_t> rules) {
  const FileDescriptor file{::memfd_create("rights", MFD_CLOEXEC)};
  RR_CHECK(::write(file.get(), rules.data(), rules.size()) == std::ssize(rules));
  auto request = make_message<SetRights>();
  request.bytes = static_cast<std::uint32_t>(rules.size());
  (void)send_message(socket, request, std::array{file.get()});
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const TemporaryDirectory kDirectory;
  HostServerConfig config{.socket = kDirectory / "node.sock", .self = NodeId{1}, .lanes = 2};
  config.limits.applications_max = size % 2 == 0 ? 3 : 1;
  config.limits.message_bytes_max = 1'024;
  config.limits.application_arena_bytes = 64 * 1'024;
  CheckingNode node;
  const std::unique_ptr<HostServer> server = *HostServer::create(config);
  server->set_node(node);
  Nanos now = seconds(1);
  std::array<FileDescriptor, 4> programs;
  std::vector<FileDescriptor> crowd;
  fuzz::Input input(data, size);
  for (int count = 0; count < 64 && !input.empty(); ++count) {
    FileDescriptor& program = programs[input.take<std::uint8_t>() % programs.size()];
    const auto piece = input.take_piece();
    if (piece.size() == 1 && piece.front() == 0xff) {  // more than the node lets wait
      while (crowd.size() < 200) {
        crowd.push_back(connect_to(*unix_address(config.socket), SOCK_SEQPACKET | SOCK_NONBLOCK));
        server->service(now);
      }
    } else if (piece.empty()) {
      program = connect_to(*unix_address(config.socket), SOCK_SEQPACKET | SOCK_NONBLOCK);
    } else if (piece.size() == 1 && Kind{piece.front()} == Kind::kControlHello) {
      auto hello = make_message<ControlHello>();
      hello.version = kControlVersion;
      hello.report_bytes = sizeof(NodeReport);
      (void)send_message(program.get(), hello);
    } else if (Kind{piece.front()} == Kind::kSetRights && count % 2 == 1) {
      send_rights(program.get(), piece.subspan(1));
    } else {
      std::vector<std::uint8_t> message(sizeof(Header) - 1 + piece.size());
      std::ranges::copy(piece, message.begin() + sizeof(Header) - 1);
      const Header header{Kind{piece.front()}, static_cast<std::uint32_t>(message.size())};
      std::memcpy(message.data(), &header, sizeof header);
      // The input has a version's distance from ours, so that the seeds stay valid.
      if (header.kind == Kind::kHello && piece.size() > 1)
        message[sizeof header] += kChannelVersion;
      (void)send_bytes(program.get(), std::as_bytes(std::span(message)), {});
    }
    server->service(now = now + milliseconds(100));
  }
  programs = {};
  for (int pass = 0; pass < 8; ++pass) server->service(now = now + seconds(10));
  RR_CHECK(node.attached.none() && server->attached_count() == 0);
  return 0;
}
