// One request of the load on consensus: how it is written, and what its answer means. A part of
// ConsensusRole, which keeps the clients and the places for requests. A place is free again when
// its answer has come.
#include <algorithm>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "consensus/client/registry_words.h"
#include "dataplane/base/check.h"
#include "tools/ringroad-gen/consensus_role.h"

namespace ringroad::gen {

// It is sent at the end of the pass.
void ConsensusRole::begin(std::uint32_t c, Ask ask, Nanos intended, Nanos now) {
  Client& client = clients_[c];
  const std::uint32_t index = ask == Ask::kCheck    ? to_check_
                              : ask == Ask::kRemove ? 0
                                                    : client.free.back();
  Slot& slot = slots_[index];
  slot.ask = ask;
  slot.intended = intended;
  slot.first_asked = now;
  if (ask == Ask::kWrite) {
    const std::uint64_t count = slot.written + 1;
    std::memcpy(value_.data(), &count, sizeof count);
    static_assert(kDepthMax <= DIST_REGISTRY_WRITES_MAX);
    RR_CHECK(client.writes &&
             client.writes->add(
                 {.is_put = true, .key = bytes_in(slot.key), .value = value_, .token = index}, now,
                 load_.give_up));
  } else {
    client.registry.ask(question_of(slot), index, now + load_.give_up);
  }
  has_begun_ = true;
  slot.is_waiting = true;
  ++under_way_;
  if (takes_free(ask)) client.free.pop_back();
  if (state_.phase == ConsensusPhase::kMeasuring) ++state_.counters.asked;
}

// Requests that were given up are not checked, since their result is not known.
void ConsensusRole::end_requests() {
  for (Slot& slot : slots_) {
    slot.is_lost |= slot.is_waiting;
    slot.is_waiting = false;
  }
  for (Client& client : clients_) {
    client.writes.reset();
    client.registry.forget_all();
  }
  under_way_ = 0;
}

RegistryQuestion ConsensusRole::question_of(const Slot& slot) {
  using machine::Kind;
  switch (slot.ask) {
    case Ask::kRead:
      return {.request = {.kind = Kind::kGet, .key = bytes_in(slot.key)},
              .consistency = static_cast<std::uint8_t>(load_.reads)};
    case Ask::kCheck:
      return {.request = {.kind = Kind::kGet, .key = bytes_in(slot.key)}};
    case Ask::kRemove:
      return {.request = {.kind = Kind::kDelete,
                          .flags = machine::kOfRange,
                          .key = bytes_in(folder_),
                          .end = bytes_in(folder_end_)}};
    default:
      return {.request = {.kind = Kind::kOpenSession}};
  }
}

void ConsensusRole::take_ends(Client& client) {
  while (const auto end = client.registry.poll_end()) {
    if ((end->tag & WritePipeline::kTagBit) == 0) {
      on_end(static_cast<std::uint32_t>(end->tag), end->error, end->body);
    } else if (client.writes) {
      client.writes->on_end(*end, state_.at);
    }
  }
  for (dist_registry_write_t write; client.writes && client.writes->take_reports({&write, 1}) == 1;)
    on_end(static_cast<std::uint32_t>(write.token), write.error, {});
}

void ConsensusRole::on_end(std::uint32_t index, dist_registry_error_t error, machine::Bytes body) {
  Slot& slot = slots_[index];
  slot.is_waiting = false;
  --under_way_;
  const bool is_read = slot.ask == Ask::kRead || slot.ask == Ask::kCheck;
  if (error == DIST_REGISTRY_OK || (is_read && error == DIST_REGISTRY_NOT_FOUND)) {
    on_answer(slot, machine::AnswerReader(body));
  } else if (error < 0 || error == DIST_REGISTRY_SESSION_UNKNOWN) {
    ++state_.counters.unanswered;
    slot.is_lost = true;
    return;
  } else {
    if (++state_.counters.refused == 1) {
      failure_ = absl::StrCat("the registry refused a request for key \"", slot.key, "\" (",
                              text_of(error), "); fix: fewer clients, or less depth or size");
    }
    if (slot.ask == Ask::kRemove) has_keys_ = false;  // or it would be asked again
  }
  if (takes_free(slot.ask)) clients_[slot.client].free.push_back(index);
}

void ConsensusRole::on_answer(Slot& slot, machine::AnswerReader reader) {
  const machine::Answer& answer = reader.answer();
  const bool is_read = slot.ask == Ask::kRead || slot.ask == Ask::kCheck;
  if (slot.ask == Ask::kRemove) {
    has_keys_ = answer.more;
  } else if (slot.ask == Ask::kWrite) {
    ++slot.written;
    const Nanos gap = state_.at - std::max(last_write_answered_, Nanos{});
    if (last_write_answered_ != Nanos{}) watch_.longest_gap = std::max(watch_.longest_gap, gap);
    last_write_answered_ = state_.at;
    if (!watch_.resumed && slot.first_asked > watch_.since) watch_.resumed = state_.at;
  } else if (is_read) {
    machine::KeyItem item;
    std::uint64_t told = 0;
    if (answer.count == 1 && reader.take(item) && item.value.size() == load_.size) {
      std::memcpy(&told, item.value.data(), sizeof told);
    }
    // A stale read may return an earlier value, but never one that was not written yet.
    const bool may_lag = slot.ask == Ask::kRead && load_.reads == consensus::Consistency::kStale;
    const bool is_right = told == slot.written || (may_lag && told < slot.written);
    if (slot.ask == Ask::kCheck) {
      ++state_.counters.checked;
      state_.counters.missing += is_right ? 0 : 1;
    } else {
      state_.counters.wrong += is_right ? 0 : 1;
    }
  }
  const bool is_load = slot.ask == Ask::kWrite || slot.ask == Ask::kRead;
  if (state_.phase == ConsensusPhase::kMeasuring && is_load &&
      slot.intended >= state_.measured_from) {
    ++state_.counters.answered;
    ++(is_read ? state_.counters.reads : state_.counters.writes);
    latency_.note(is_read ? &state_.read_latency : &state_.write_latency, slot.intended);
  }
}

}  // namespace ringroad::gen
