// The ordered log of dist_net_propose(), as the topic with a reserved name. It has requests of its
// own, since the Byzantine mode has it too, but no streams.
#include <algorithm>
#include <utility>

#include "consensus/agent/agent.h"

namespace ringroad::agent {

namespace {

RegistryQuestion reading_at(std::uint64_t position) {
  return {.request = {.kind = Kind::kReadLog, .position = machine::LogPosition{position}}};
}

class LogFollower final : public Source {
 public:
  LogFollower(std::shared_ptr<Agent> agent, std::uint64_t next)
      : Source(std::move(agent)), next_(next), expected_(next) {}

  void read() {
    is_resting_ = queued_bytes() >= kReadAheadBytes;
    if (has_ended() || is_resting_) return;
    RegistryQuestion question = reading_at(next_);
    question.flags = host::kWaits;
    reading_ = agent().line().ask(
        question, [follower = self<LogFollower>()](const auto& end) { follower->on_entries(end); });
  }

 private:
  void on_entries(const RegistryEnd& ended) {
    if (end_if_restored()) return;
    machine::AnswerReader reader = ended.reader();
    if (ended.error == DIST_REGISTRY_COMPACTED && reader.answer().value >= next_) {
      next_ = reader.answer().value + 1;
    } else if (ended.error != DIST_REGISTRY_OK) {
      return agent().line().later(Line::kRetryPause,
                                  [follower = self<LogFollower>()] { follower->read(); });
    }
    for (machine::LogItem item; reader.take(item);) {
      auto event = agent().make_message(DIST_AGENT_EVENT, kOrderedLogTopic, "", item.payload);
      event->position = item.position.value;
      event->missed = event->position - std::min(expected_, event->position);
      next_ = expected_ = event->position + 1;
      push(std::move(event));
    }
    read();
  }
  void on_taken() override {
    if (is_resting_ && queued_bytes() < kReadAheadBytes / 2) read();
  }
  void on_close() override { agent().line().forget(reading_); }

  std::uint64_t next_, expected_, reading_ = 0;
  bool is_resting_ = false;
};

}  // namespace

dist_agent_error_t follow_ordered_log(Agent& agent, const dist_agent_follow_t& how, Nanos deadline,
                                      SourceOut source) {
  if (how.follower != nullptr || how.from == DIST_AGENT_FROM_TIME) {
    return fail(DIST_AGENT_INVALID_ARGUMENT,
                "the ordered log keeps no times and no followers; fix: follow it from a position");
  }
  const Reply look = agent.line().ask(reading_at(0), deadline);
  if (!look.ok()) return look.fail("the ordered log");
  const std::uint64_t next = how.from == DIST_AGENT_FROM_NOW        ? look.reader().next().number
                             : how.from == DIST_AGENT_FROM_POSITION ? how.at
                                                                    : 1;
  if (const std::uint64_t end = look.reader().next().number; next > end)
    return fail_ahead("the ordered log", next, end - 1);
  const auto follower =
      std::make_shared<LogFollower>(agent.shared_from_this(), std::max<std::uint64_t>(next, 1));
  agent.sources.insert(source = follower);
  follower->read();
  return DIST_AGENT_OK;
}

dist_agent_error_t limit_ordered_log(Agent& agent, std::uint64_t bytes_max, Nanos deadline) {
  const std::string stream(machine::kOrderedLogStream);
  Buffer value;
  RegistryQuestion question = declaration(stream, {.bytes_max = bytes_max}, false, value);
  question.request.kind = Kind::kConfigure;
  question.request.limit = machine::kSetsBytes;
  Reply reply = agent.line().ask(question, deadline);
  // The previous level does not know that stream.
  if (reply.error == DIST_REGISTRY_NOT_FOUND) reply.error = DIST_REGISTRY_UNSUPPORTED;
  return reply.ok() ? DIST_AGENT_OK : reply.fail("the ordered log");
}

dist_agent_error_t append_to_ordered_log(Agent& agent, std::span<const dist_agent_bytes_t> events,
                                         Nanos deadline, dist_agent_written_t& written) {
  for (const dist_agent_bytes_t& event : events) {
    const Reply reply =
        agent.line().ask({.request = {.kind = Kind::kAppend, .value = bytes_of(event)}}, deadline);
    if (!reply.ok()) return reply.fail("the ordered log");
    if (written.count++ == 0) written.first = reply.answer().value;
  }
  return DIST_AGENT_OK;
}

}  // namespace ringroad::agent
