#include "dataplane/lanes/program_inbox.h"

namespace ringroad {

ProgramInbox::ProgramInbox(Endpoint& program, Loop& home, NodeId node, std::uint32_t rings,
                           std::uint32_t message_bytes_max)
    : program_(program), home_(home), node_(node), reader_(make_area(rings, message_bytes_max)) {
  for (std::uint32_t ring = 0; ring < rings; ++ring) {
    std::construct_at(&reader_.area().rings(ring));
    receivers_.push_back(std::make_unique<host::LaneReceiver>(reader_.area(), ring, *this, false));
  }
}

host::LaneArea ProgramInbox::make_area(std::uint32_t rings, std::uint32_t message_bytes_max) {
  constexpr std::uint32_t kArenaBytes = 1 << 20;  // a link's first window
  host::LaneArea area{.lanes = rings,
                      .arena_bytes = std::max(kArenaBytes, std::bit_ceil(message_bytes_max))};
  memory_ = std::make_unique_for_overwrite<CacheLine[]>(area.bytes() / sizeof(CacheLine));
  area.base = reinterpret_cast<std::byte*>(memory_.get());
  return area;
}

// The other lcores get their slots back only at the end, so they cannot keep it going.
bool ProgramInbox::drain() {
  for (is_full_ = false; !is_full_;) {
    const host::LaneReader::Run run = reader_.peek(host::kLocalBurst);
    if (run.descriptors.empty()) break;
    const std::size_t count = deliver(run);
    for (const auto& done : run.descriptors.first(count))
      reader_.give_back(run.lane, done.handle());
    reader_.pop(run.lane, count);
    home_.count_crossed(count, 0);
    delivered_ += static_cast<std::uint32_t>(count);
    is_full_ = count == 0;
  }
  reader_.publish_returns();
  return !is_full_;
}

// Offers the messages at the front that are alike. Returns how many the program took.
std::size_t ProgramInbox::deliver(const host::LaneReader::Run& run) {
  const host::ReceiveDescriptor& first = run.descriptors.front();
  std::array<std::span<const std::byte>, host::kLocalBurst> payloads;
  std::size_t count = 0;
  for (const host::ReceiveDescriptor& next : run.descriptors) {
    if (next.from() != first.from() || next.type != first.type ||
        next.priority() != first.priority()) {
      break;
    }
    payloads[count++] = {reader_.area().arena(run.lane) + next.offset, next.length};
  }
  const InboundBurst burst{
      NodeId{static_cast<std::uint16_t>(first.from())}, MessageType{first.type},
      Priority{static_cast<std::uint8_t>(first.priority())}, std::span(payloads).first(count)};
  if (const std::size_t taken = program_.on_messages(burst); taken != 0) return taken;
  const InboundMessage one{burst.from, burst.type, burst.priority, first.length,
                           burst.payloads.first(1)};
  return program_.on_message(one) == DeliverResult::kBusy ? 0 : 1;
}

}  // namespace ringroad
