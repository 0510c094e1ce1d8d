// Fuzzes what the log may hold: any bytes as commands (commands.h), each applied as an entry.
//
// Invariants: a request that decodes has this one encoding; two machines that apply the same are
// alike after each; the state never grows beyond its limits; and a snapshot taken at the end gives
// it back.
#include "tests/fuzz/machine/commands.h"

namespace {

using namespace ringroad::machine;

void check_encoding(Bytes command) {
  Request request;
  if (decode(command, kLevelKnown, request) != Status::kOk) return;
  RR_CHECK(std::ranges::equal(encoded(request), command));
}

// Requests of streams share one body. Each kind allows only some of its fields.
void check_stream_request(ringroad::fuzz::Input input) {
  constexpr std::array<std::string_view, 5> kNames = {"", "t/a", "q/a", "s/a", "g"};
  const auto kind = static_cast<Kind>(input.take<std::uint8_t>() % 96);
  const auto field = [used = input.take<std::uint8_t>()](unsigned bit) { return used >> bit & 1U; };
  auto command = encoded({.kind = Kind::kPublish,
                          .key = bytes_of(kNames[input.take<std::uint8_t>() % kNames.size()]),
                          .end = bytes_of(kNames[input.take<std::uint8_t>() % kNames.size()]),
                          .value = std::as_bytes(input.take_bytes(field(0) * std::size_t{256})),
                          .revision = Revision{field(1)},
                          .lease = LeaseId{field(2)},
                          .position = LogPosition{field(3)},
                          .after = field(4),
                          .limit = field(5),
                          .time = ringroad::seconds(field(6))});
  command[0] = static_cast<std::byte>(level_of(kind).value);
  command[1] = static_cast<std::byte>(kind);
  check_encoding(command);
}

void check_limits(const State& state) {
  RR_CHECK(state.registry.keys().map().size() <= kFuzzLimits.keys_max);
  RR_CHECK(state.registry.leases().size() <= kFuzzLimits.leases_max);
  RR_CHECK(state.sessions.map().size() <= kFuzzLimits.sessions_max);
  RR_CHECK(state.log.last().value - state.log.compacted().value <= kFuzzLimits.log_entries_max);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  ringroad::fuzz::Input input(data, size);
  check_stream_request(input);
  Driven first(kFuzzLimits), second(kFuzzLimits);
  while (!input.empty() && !first.machine().is_halted()) {
    const Bytes command = std::as_bytes(input.take_piece());
    check_encoding(command);
    RR_CHECK(first.apply(command) == second.apply(command));
    RR_CHECK(first.hash() == second.hash());
    check_limits(first.machine().state());
  }
  const auto again = restored(snapshot_of(first.machine(), 100), 100);
  RR_CHECK(again != nullptr && hash_of(*again) == first.hash());
  return 0;
}
