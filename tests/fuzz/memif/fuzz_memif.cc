// Fuzzes one end of a memif: the peer's control messages, and what the peer writes into the memory
// that they share. The input's first byte is the role. Then come actions, a byte each, with the
// bytes that they need behind them.
//
// Found wrong: an access outside the regions, a packet longer than its buffer, a broken invariant.
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstring>

#include "dataplane/base/check.h"
#include "drivers/memif/session.h"
#include "tests/fuzz/input.h"

namespace {

using namespace ringroad;
using namespace ringroad::memif;
using fuzz::Input;

constexpr SlaveLayout kLayout{.ring_size_log2 = 2, .buffer_bytes = 128};

// Its regions are all the same memory, which has our layout unless the input says otherwise.
class Peer {
 public:
  explicit Peer(Role ours) {
    config_.role = ours;
    config_.log2_ring_size = kLayout.ring_size_log2;
    config_.buffer_bytes = kLayout.buffer_bytes;
    int ends[2];
    RR_CHECK(::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, ends) == 0);
    socket_.reset(ends[1]);
    session_.emplace(config_, FileDescriptor{ends[0]});
    if (ours == Role::kSlave) return;
    memory_.emplace(*Region::create(kLayout.region_bytes()));
    Rings rings{nullptr};
    rings.attach_as_slave(*memory_, kLayout);
    rings.offer_buffers();
  }

  // False: the session is over.
  bool say(Input& input) {
    Incoming incoming;
    const auto descriptor = input.take<std::uint8_t>() % 3;
    if (descriptor == 1 && memory_) incoming.fd.reset(::dup(memory_->fd()));
    if (descriptor == 2) incoming.fd.reset(::eventfd(0, 0));
    const auto bytes = input.take_bytes(input.take<std::uint8_t>() % (sizeof(Message) + 1));
    std::ranges::copy(bytes, reinterpret_cast<std::uint8_t*>(&incoming.message));
    const bool begins =
        incoming.message.kind == MessageKind::kInit && config_.role == Role::kMaster;
    const Init init = incoming.message.init;
    if (!(begins ? session_->accept(init) : session_->on_message(std::move(incoming))).ok()) {
      return false;
    }
    for (Incoming answer; receive_message(socket_.get(), &answer) == SocketResult::kDone;) {
      if (answer.message.kind != MessageKind::kAddRegion) continue;
      memory_.emplace(*Region::map(std::move(answer.fd), answer.message.add_region.size));
    }
    return true;
  }

  void scribble(Input& input) {
    const std::size_t at = input.take<std::uint16_t>();
    const auto value = input.take<std::uint32_t>();
    if (memory_) std::memcpy(memory_->base() + at % (memory_->size() - 4), &value, sizeof value);
  }

  // A pass of our end.
  void move_packets(std::uint16_t size) {
    if (!session_->is_connected()) return;
    Rings& rings = session_->pairs().front()->rings;
    Statistics statistics;
    std::vector<std::byte> packet(size % 1'024 + 1);  // a sanitizer knows its end
    const auto length = static_cast<std::uint32_t>(packet.size());
    ReceiveBuffer in{packet.data(), length};
    if (rings.receive({&in, 1}, &statistics) == 1) RR_CHECK(in.length <= length);
    const TransmitBuffer out{packet.data(), length};
    (void)rings.transmit({&out, 1}, &statistics);
    if (std::span<std::byte> room; rings.claim(length, &room, &statistics) == Claim::kReady) {
      RR_CHECK(room.size() >= length);
      std::ranges::fill(room, std::byte{1});
      rings.commit(length, &statistics);
    }
    (void)rings.publish();
    if (rings.arm()) rings.disarm();
  }

 private:
  Config config_;
  FileDescriptor socket_;
  std::optional<Session> session_;
  std::optional<Region> memory_;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  Input input(data, size);
  Peer peer(input.take<std::uint8_t>() % 2 == 0 ? Role::kMaster : Role::kSlave);
  while (!input.empty()) {
    const auto action = input.take<std::uint8_t>() % 3;
    if (action == 0 && !peer.say(input)) break;
    if (action == 1) peer.scribble(input);
    if (action == 2) peer.move_packets(input.take<std::uint16_t>());
  }
  return 0;
}
