// Messages of a peer, given to both ends of forwarding. No request may get two replies.
#include <set>

#include "consensus/forward/forwarder.h"
#include "consensus/forward/server.h"
#include "tests/fuzz/input.h"

namespace ringroad::forward {
namespace {

bool check_sent(NodeId, Bytes head, Bytes rest) {
  RR_CHECK(decode(head) && head.size() + rest.size() <= kMessageBytesMin);
  return true;
}

struct Echo final : Server::Handler {
  void on_connected(NodeId) override {}
  bool on_record(NodeId node, std::uint64_t connection, const Record&, Bytes body) override {
    return server.reply(node, connection, body);
  }
  Server server{kMessageBytesMin, check_sent, *this};
};

void run(fuzz::Input input) {
  constexpr NodeId kPeer{1};
  std::set<std::uint64_t> open;
  Nanos now;
  Forwarder forwarder(
      {.self = NodeId{2}}, check_sent,
      [&](const Asker&, const auto& reply, Bytes) { RR_CHECK(open.erase(reply.token) == 1); }, now);
  Echo member;
  member.server.set_health(Health::kReady);
  for (host::RegistryRequestHeader request{}; !input.empty(); ++request.token) {
    open.insert(request.token);
    forwarder.submit({}, 0, request, {}, now);
    now = now + milliseconds(input.take<std::uint8_t>());
    forwarder.poll(now, {kPeer});
    if (const auto message = decode(std::as_bytes(input.take_piece()))) {
      forwarder.on_message(kPeer, *message, now);
      member.server.on_message(kPeer, *message);
      member.server.flush(1);
    }
  }
}

}  // namespace
}  // namespace ringroad::forward

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  ringroad::forward::run({data, size});
  return 0;
}
