#include "consensus/replica/programs.h"

#include <algorithm>

#include "consensus/machine/holder.h"

namespace ringroad::consensus {

Programs::Programs() {
  constexpr std::string_view kOperators = "ringroad";  // the command that they use
  operators_ = machine::number_of_program(kOperators);
  names_[operators_] = std::string(kOperators);
}

void Programs::set_name(const Program& program, std::string_view name) {
  const std::uint32_t number = machine::number_of_program(name);
  named_[program.place] = {.generation = program.generation, .number = number};
  if (names_.size() < kNamesMax || names_.contains(number)) names_[number] = std::string(name);
}

std::uint32_t Programs::number_of(const Program& program) const {
  const auto named = named_.find(program.place);
  const bool is_known = named != named_.end() && named->second.generation == program.generation;
  return is_known ? named->second.number : 0;
}

void Programs::own(ClientId session, const Program& program, Nanos now) {
  Session& owned = sessions_[session];
  if (owned.program == program && owned.close_at == kNever) return;
  owned = {.program = program, .close_at = is_gone(program) ? now + kGrace : kNever};
  next_due_ = std::min({next_due_, owned.close_at, now + kTidyInterval});
}

void Programs::abandon(ClientId session, Nanos now) {
  sessions_[session] = {.program = {}, .close_at = now};
  next_due_ = std::min(next_due_, now);
}

void Programs::end(std::uint32_t place, std::uint32_t generation, Nanos now) {
  std::uint32_t& first_alive = first_alive_[place];
  first_alive = std::max(first_alive, generation);
  for (auto& [id, session] : sessions_) {
    if (session.close_at != kNever || !is_gone(session.program)) continue;
    session.close_at = now + kGrace;
    next_due_ = std::min(next_due_, session.close_at);
  }
}

void Programs::forget(NodeId node) {
  const auto is_on_node = [node](const auto& one) { return Program{one.first}.node() == node; };
  absl::erase_if(named_, is_on_node);
  absl::erase_if(first_alive_, is_on_node);
  absl::erase_if(sessions_, [node](const auto& one) {
    return one.second.program.node() == node && one.second.close_at == kNever;
  });
}

}  // namespace ringroad::consensus
