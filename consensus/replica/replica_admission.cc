// When a command may enter the log. Writers wait while the log or the state is nearly full, and
// costly commands wait for each other. All others pass them.
#include <algorithm>

#include "consensus/replica/replica.h"

namespace ringroad::consensus {

namespace {

bool adds_to_registry(const machine::Request& command) {
  return machine::writes_value(command) || may_follow(command.kind);
}

}  // namespace

// Each limit has a reserve for the programs that use little of it (machine/shares.h).
bool Replica::has_slot_for(const ClientRequest& request, const machine::Request& decoded) const {
  using machine::is_within_share;
  const RequestLimits& limits = config_.requests;
  const RequestTable::Use& own = requests_.use_of(request.program);
  if (request.waits && !is_within_share(own.waiting, watches_.size(), limits.waiting_max))
    return false;
  const bool would_wait =
      adds_to_registry(decoded) && (!held_writes_.empty() || is_log_nearly_full());
  if ((writes_stream(decoded) || would_wait) &&
      (!is_within_share(own.bytes, requests_.bytes(), limits.bytes_max / 2 + 1) ||
       !is_within_share(own.requests - own.waiting,
                        stream_writes_.waiting.size() + held_writes_.size(),
                        limits.requests_max / 8 + 1))) {
    return false;
  }
  return request.share == Share::kServices || decoded.kind == machine::Kind::kKeepLease ||
         (is_within_share(own.requests, requests_.size(),
                          limits.requests_max - limits.requests_max / 8) &&
          is_within_share(own.bytes, requests_.bytes(), limits.bytes_max - limits.bytes_max / 8));
}

// A program's changes of keys keep their order, so its deletions wait behind its own writes.
void Replica::submit_of_registry(RequestSlot slot, const machine::Request& command) {
  using machine::Kind;
  Request& request = requests_.at(slot);
  // It may follow an append to the ordered log, and must not pass that.
  if (command.follows != 0 && !stream_writes_.waiting.empty())
    return stream_writes_.waiting.push_back(slot);
  const bool deletes = command.kind == Kind::kDelete || command.kind == Kind::kCompareAndSwap ||
                       command.kind == Kind::kRevokeLease;
  const bool waits = adds_to_registry(command)
                         ? !held_writes_.empty() || is_log_nearly_full()
                         : deletes && held_programs_.contains(request.program.place);
  if (!waits) return queue_for(request).push_back(slot);
  request.met_full_log = true;
  held_writes_.push_back(slot);
  held_programs_.insert(request.program.place);
}

void Replica::queue_of_streams(RequestSlot slot, const machine::Request& command) {
  if (machine::writes_value(command)) return submit_of_registry(slot, command);
  if (may_be_costly(command.kind)) return costly_.waiting.push_back(slot);
  if (!writes_stream(command)) return to_propose_.push_back(slot);
  requests_.at(slot).met_full_log = is_log_nearly_full();
  stream_writes_.waiting.push_back(slot);
}

void Replica::admit_commands() {
  const auto admit = [this](std::deque<RequestSlot>& queue, const auto& take) {
    for (; !queue.empty(); queue.pop_front()) {
      Request* const request = requests_.find(queue.front());
      if (request == nullptr) continue;
      if (!take(*request)) return;
      to_propose_.push_back(queue.front());
    }
  };
  const auto enter = [this](WorkWindow& window, Request& request) {
    if (!window.has_space((timeout() - config_.raft.election_timeout) / 2)) return false;
    window.on_admitted(now_);
    return request.is_admitted = true;
  };
  admit(costly_.waiting, [&](Request& request) { return enter(costly_, request); });
  admit(stream_writes_.waiting, [&](Request& request) {
    if (stream_bytes_in_flight_ >= stream_bytes_allowed() || is_log_nearly_full() ||
        !enter(stream_writes_, request)) {
      return false;
    }
    stream_bytes_in_flight_ += request.entry.size();
    return true;
  });
  if (held_writes_.empty()) return;
  std::uint64_t bytes = 0;
  admit(held_writes_, [&](const Request& request) {
    return std::exchange(bytes, bytes + request.entry.size()) < config_.batch_bytes_max &&
           !is_log_nearly_full();
  });
  if (held_writes_.empty()) held_programs_.clear();
}

// Slower publishers give expiry and consumers time to free memory before anybody is refused.
std::uint64_t Replica::stream_bytes_allowed() const {
  const machine::Shares& shares = machine_->state().shares();
  const bool is_nearly_full =
      shares.used(StateTable::kMemory) >= shares.limit(StateTable::kMemory) / 16 * 15;
  return is_nearly_full ? config_.stream_bytes_in_flight_max / 16 : stream_window_bytes_;
}

// On a slow path a full window holds up all other writes for seconds. So it halves in each round in
// which writes take over two election timeouts, and otherwise grows by a quarter.
void Replica::size_windows(const Request& committed) {
  if (may_be_costly(committed.kind)) return costly_.on_applied(command_work_);
  stream_writes_.on_applied(command_work_);
  const std::uint64_t bytes = committed.entry.size(), most = config_.stream_bytes_in_flight_max;
  const bool is_late =
      timeout() != config_.raft.election_timeout && now_ - committed.proposed_at > timeout() * 2;
  stream_window_bytes_ = is_late ? stream_window_bytes_ - std::min(stream_window_bytes_, bytes / 2)
                                 : stream_window_bytes_ + bytes / 4;
  stream_window_bytes_ = std::clamp(stream_window_bytes_, most / 16, most);
}

void Replica::leave_window(const Request& request) {
  if (may_be_costly(request.kind)) return costly_.on_ended();
  stream_writes_.on_ended();
  stream_bytes_in_flight_ -= request.entry.size();
}

}  // namespace ringroad::consensus
