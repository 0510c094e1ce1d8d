#include "control/services/receivers.h"

namespace ringroad::control {

void Receivers::look(const std::set<std::uint32_t>& offering, const Seen& seen, Nanos now) {
  std::erase_if(known_, [&](const auto& one) { return !offering.contains(one.first); });
  for (const std::uint32_t process : offering) {
    if (seen.processes.contains(process)) {
      known_[process] = {.dataplane = seen.dataplane};
      continue;
    }
    const auto found = known_.find(process);
    if (found == known_.end()) continue;
    Receiver& receiver = found->second;
    if (receiver.missed_by != seen.dataplane) {
      receiver.missed_by = seen.dataplane;
      receiver.missed_since = now;
    }
    if (now - receiver.missed_since < kReconnectWithin) continue;
    if (receiver.dataplane == seen.dataplane) {
      known_.erase(found);  // it has left by itself
    } else {
      receiver.is_lost = true;
    }
  }
}

bool Receivers::is_lost(std::uint32_t process) const {
  const auto found = known_.find(process);
  return found != known_.end() && found->second.is_lost;
}

nlohmann::json Receivers::saved() const {
  nlohmann::json rows = nlohmann::json::array();
  for (const auto& [process, receiver] : known_) {
    rows.push_back(nlohmann::json::array({process, receiver.dataplane.count, receiver.is_lost}));
  }
  return rows;
}

void Receivers::restore(const nlohmann::json& saved) {
  for (const nlohmann::json& row : saved) {
    const bool is_row = row.is_array() && row.size() >= 3 && row[0].is_number_integer() &&
                        row[1].is_number_integer() && row[2].is_boolean();
    if (!is_row) continue;
    known_[row[0].get<std::uint32_t>()] = {.dataplane = Nanos{row[1].get<std::int64_t>()},
                                           .is_lost = row[2].get<bool>()};
  }
}

}  // namespace ringroad::control
