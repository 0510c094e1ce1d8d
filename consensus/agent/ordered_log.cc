// The ordered log of dist_net_propose(), as the topic with a reserved name. It has requests of its
// own, since the Byzantine mode has it too, but no streams.
#include <algorithm>
#include <utility>

#include "consensus/agent/agent.h"
#include "consensus/machine/batch_items.h"

namespace ringroad::agent {

namespace {

RegistryQuestion reading_at(std::uint64_t position) {
  return {.request = {.kind = Kind::kReadLog, .position = machine::LogPosition{position}}};
}

// Returns how many of the first events fit.
std::size_t fill_batch(std::span<const dist_agent_bytes_t> events, std::size_t bytes_max,
                       Buffer& row) {
  row.clear();
  for (std::size_t count = 0; count < events.size(); ++count) {
    const std::size_t used = row.size(), bytes = machine::kProposalHeadBytes + events[count].size;
    if (used + bytes > bytes_max) return count;
    row.resize(used + bytes);
    Writer writer{std::span(row).subspan(used)};
    machine::write_proposal(writer, bytes_of(events[count]));
  }
  return events.size();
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
    if (reader.answer().count > 0) take(reader.rest());
    read();
  }
  void take(Bytes items) {
    const auto batch = std::make_shared<EventBatch>();
    batch->events.assign_range(items);
    batch->sync = agent().directory().sync_for_entry();
    batch->names.emplace_front(kOrderedLogTopic);
    std::size_t count = 0;
    machine::for_each_item<machine::LogItem>(items, [&](const machine::LogItem& item) {
      next_ = item.position.value + 1;
      return ++count > 0;
    });
    if (count == 0) return;
    defer(batch->weight(), [this, batch, count, rest = Bytes(batch->events),
                            history = agent().line().history()] mutable {
      const auto item = machine::take_item<machine::LogItem>(rest);
      auto event = agent().make_event(batch, batch->names.front(), batch->sender, {}, item.payload);
      event->position = item.position.value;
      event->history = history;
      event->missed = event->position - std::min(expected_, event->position);
      expected_ = event->position + 1;
      push_stamped(std::move(event));
      return --count > 0;
    });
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
  Buffer row;
  // A refused batch says nothing about its first event, and some clusters take no batches.
  for (std::size_t count_max = machine::kBatchProposalsMax; written.count < events.size();) {
    const auto rest = events.subspan(written.count);
    const std::size_t count = fill_batch(rest.first(std::min(rest.size(), count_max)),
                                         agent.line().inline_bytes_max(), row);
    const Reply reply =
        agent.line().ask({.request = {.kind = count > 1 ? Kind::kAppendBatch : Kind::kAppend,
                                      .value = count > 1 ? Bytes(row) : bytes_of(rest.front())}},
                         deadline);
    if (reply.ok()) {
      if (written.count == 0) written.first = reply.answer().value;
      written.count += count > 1 ? std::min<std::size_t>(reply.answer().count, count) : 1;
    } else if (count > 1 && !may_pass(reply.error)) {
      count_max = 1;
    } else {
      return reply.fail("the ordered log");
    }
  }
  return DIST_AGENT_OK;
}

}  // namespace ringroad::agent
