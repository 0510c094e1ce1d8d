// A peer's pieces, between changes of the link and messages of our own. Nothing is sent above the
// link's limit, and nothing is reassembled that has not arrived.
#include <utility>

#include "consensus/forward/message_splitter.h"
#include "tests/fuzz/input.h"

namespace ringroad::forward {
namespace {

void run_splitter(fuzz::Input input) {
  constexpr NodeId kPeer{1};
  bool has_room = true;
  std::uint32_t link_bytes_max = kMessageBytesMin;
  MessageSplitter splitter(kMessageBytesMin, 0, [&](NodeId to, Bytes head, Bytes rest) {
    RR_CHECK(to == kPeer && head.size() + rest.size() <= link_bytes_max);
    return has_room;
  });
  std::size_t arrived_bytes = 0;
  while (!input.empty()) {
    const auto action = input.take<std::uint8_t>();
    has_room = (action & 0x10) == 0;
    if (action % 4 == 0) {
      const Bytes piece = std::as_bytes(input.take_piece());
      arrived_bytes += piece.size();
      if (const auto whole = splitter.receive(kPeer, piece)) {
        RR_CHECK(whole->size() <= std::exchange(arrived_bytes, 0));
      }
    } else if (action % 4 == 1) {
      splitter.on_link_up(kPeer, action >> 2 & 1, input.take<std::uint16_t>());
      link_bytes_max = splitter.link_bytes_max(kPeer);
    } else if (action % 4 == 2) {
      (void)splitter.queue(kPeer, std::vector<std::byte>(input.take<std::uint16_t>()));
    } else {
      splitter.on_link_down(kPeer);
    }
    splitter.flush();
  }
}

}  // namespace
}  // namespace ringroad::forward

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  ringroad::forward::run_splitter({data, size});
  return 0;
}
