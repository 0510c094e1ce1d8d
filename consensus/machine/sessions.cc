#include "consensus/machine/sessions.h"

#include <algorithm>
#include <bit>
#include <utility>

namespace ringroad::machine {

namespace {
constexpr std::size_t kSlotsMin = 16;
}

const Answer* Session::find(RequestNumber number) const {
  if (slots.empty()) return nullptr;
  const Remembered& slot = slots[number.value & (slots.size() - 1)];
  return slot.number == number ? &slot.answer : nullptr;
}

bool Session::has_applied_in_full(RequestNumber number) const {
  if (number <= answered) return true;
  const Answer* const answer = find(number);
  return answer != nullptr && answer->status == Status::kOk && !answer->more;
}

void Session::remember(RequestNumber number, const Answer& answer) {
  RR_CHECK(answered < number);
  const std::size_t span = number.value - answered.value;
  if (span > slots.size()) {
    std::vector<Remembered> bigger(std::bit_ceil(std::max(span, kSlotsMin)));
    for (const Remembered& slot : slots) {
      if (slot.number > answered) bigger[slot.number.value & (bigger.size() - 1)] = slot;
    }
    slots = std::move(bigger);
  }
  slots[number.value & (slots.size() - 1)] = {number, answer};
  highest = std::max(highest, number);
}

Answer Sessions::open(ClientId id, Nanos time_to_live) {
  if (is_full(limits_->sessions_max)) return {.status = Status::kNoRoom};
  add(id, {.time_to_live = time_to_live});
  return {.value = id.value};
}

Answer Sessions::keep(ClientId id) {
  const Session* session = renew(id);
  if (session == nullptr) return {.status = Status::kSessionUnknown};
  return {.value = static_cast<std::uint64_t>(session->time_to_live.count)};
}

Answer Sessions::close(ClientId id) {
  return {.status = remove(id) ? Status::kOk : Status::kSessionUnknown};
}

void Sessions::on_clock(Nanos now, const Absences& absences) {
  Deadlines::on_clock(now);
  for (std::uint32_t i = 0; i < kExpirationsMax && any_due(now); ++i) {
    if (!extend_first_due(now, absences)) remove(first_due());
  }
}

}  // namespace ringroad::machine
