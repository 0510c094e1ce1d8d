// Datagrams from anybody on the network: a list of them, each behind a byte of time and two of its
// length. What is believed is in range and reads the same once written again, and a book of peers
// stays small.
#include <algorithm>
#include <cstdint>
#include <span>

#include "control/core/peer_book.h"
#include "dataplane/base/check.h"
#include "dataplane/base/limits.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace ringroad;
  using namespace ringroad::control;
  std::span<const std::byte> input(reinterpret_cast<const std::byte*>(data), size);
  PeerBook book(NodeId{1}, {.is_signed = false, .tries_former = true});
  book.begin(1, 0);
  Nanos now;
  while (input.size() >= 3) {
    now = now + seconds(std::to_integer<int>(input[0]));
    const std::size_t length =
        std::min(input.size() - 3, std::to_integer<std::size_t>(input[1]) << 8 |
                                       std::to_integer<std::size_t>(input[2]));
    const auto datagram = input.subspan(3, length);
    input = input.subspan(3 + length);
    const auto received = decode_beacon(datagram);
    if (!received) continue;
    const Beacon& beacon = received->beacon;
    RR_CHECK(beacon.node.value >= 1 && beacon.node.value <= kNodesMax);
    RR_CHECK(received->told.size() + received->signature.size() == datagram.size());
    RR_CHECK(decode_beacon(encode(beacon)).has_value());
    if (book.age_of(beacon, beacon.time_ms) != PeerBook::Age::kNew) continue;
    book.take(beacon, datagram, kSeenByMulticast, now);
    RR_CHECK(book.age_of(beacon, beacon.time_ms) == PeerBook::Age::kOld);
    RR_CHECK(book.peers().size() < kNodesMax && !book.peers().contains(NodeId{1}));
    RR_CHECK(book.duplicates(now).size() <= kNodesMax);
    book.forget(seconds(300), 0, now);
  }
  return 0;
}
