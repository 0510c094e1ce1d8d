// Followers of the streams that hold the results of jobs.
#include <utility>

#include "consensus/agent/follower.h"

namespace ringroad::agent {

namespace {

constexpr Nanos kKeptResultsAge = seconds(7 * 86'400);
constexpr Nanos kResultsAge = seconds(3600), kKeepInterval = kResultsAge / 8;

// Its stream goes with it, or by its age if the program is killed.
class Results final : public Follower {
 public:
  Results(std::shared_ptr<Agent> agent, std::uint64_t number)
      : Follower(std::move(agent), results_name(number), ""), number_(number) {}

  std::uint64_t results() const override { return number_; }
  dist_agent_error_t expect_results(Nanos) override { return DIST_AGENT_OK; }

  dist_agent_error_t make(Nanos deadline) {
    Buffer value;
    const Reply reply = line().ask(declaration(pattern(), kKeep, true, value), deadline);
    if (!reply.ok()) return reply.fail("a stream for results");
    is_made_ = true;
    keep_later(kKeepInterval);
    read_from_here();
    return DIST_AGENT_OK;
  }

 private:
  static constexpr machine::Keep kKeep{.is_temporary = true, .age_max = kResultsAge};

  // The stream lasts while it is declared now and then.
  void keep_later(Nanos pause) {
    line().later(pause, [weak = std::weak_ptr(self<Results>())] {
      if (const auto own = weak.lock()) own->look([own](bool is_there) { own->keep(is_there); });
    });
  }

  void keep(bool is_there) {
    keep_later(is_there ? kKeepInterval : Line::kRetryPause);
    if (!is_there) return;
    Buffer value;
    line().ask(declaration(pattern(), kKeep, true, value), [](const RegistryEnd&) {});
  }

  void on_dropped(const std::function<void()>& read_on) override {
    look([read_on](bool) { read_on(); });
  }

  // This node may be behind, so the leader says whether results were dropped.
  void look(std::function<void(bool is_there)> on_end) {
    if (has_ended()) return;
    line().ask({.request = {.kind = Kind::kReadStream,
                            .key = bytes_in(pattern()),
                            .position = machine::LogPosition{next_position()},
                            .limit = 1}},
               [own = self<Results>(), on_end = std::move(on_end)](const RegistryEnd& ended) {
                 if (ended.error == DIST_REGISTRY_OK && !own->has_ended())
                   own->on_look(ended.reader());
                 on_end(ended.error == DIST_REGISTRY_OK && !own->has_ended());
               });
  }

  void on_look(const machine::AnswerReader& reader) {
    if (reader.answer().value == 0) {
      return end(DIST_AGENT_FULL,
                 "results were dropped unread, since the agent was away for an hour; fix: submit "
                 "the open jobs again");
    }
    const std::uint64_t first = reader.next().number;
    if (reader.answer().count != 0 || first <= next_position()) return;
    defer(0, [this, first, expected = std::exchange(next_position(), first)] {
      auto last = agent().make_message(DIST_AGENT_FAILURE, "", "");
      last->position = first - 1;
      last->missed = last->position - expected;
      tell_dropped(*last);
      push(std::move(last));
      return false;
    });
  }

  static void tell_dropped(Message& result) {
    result.kind = DIST_AGENT_FAILURE;
    result.id = 0;
    ++result.missed;
    result.clear_body();
    result.append(bytes_in("results were dropped unread"));
  }

  bool admits(Message& result, bool is_whole) override {
    if (!is_whole) tell_dropped(result);
    return true;
  }

  void on_close() override {
    Follower::on_close();
    if (!is_made_) return;
    line().ask({.request = {.kind = Kind::kRemoveStream, .key = bytes_in(pattern())}},
               [](const RegistryEnd&) {});
  }

  const std::uint64_t number_;
  bool is_made_ = false;
};

// The agent is a named follower of its stream. Only a submit makes that.
class KeptResults final : public Follower {
 public:
  explicit KeptResults(const std::shared_ptr<Agent>& agent)
      : Follower(agent, results_name(kKeptResults, agent->name()), agent->name()) {}

  using Follower::read_from_here;
  std::uint64_t results() const override { return kKeptResults; }

  dist_agent_error_t expect_results(Nanos deadline) override {
    constexpr machine::Keep kKeep{.is_temporary = true, .age_max = kKeptResultsAge};
    Buffer value;
    const Reply reply = line().ask(declaration(pattern(), kKeep, true, value), deadline);
    return reply.ok() ? DIST_AGENT_OK : reply.fail(stream_words(pattern()));
  }
};

}  // namespace

dist_agent_error_t await_results(Agent& agent, Nanos deadline, SourceOut source) {
  const auto results = std::make_shared<Results>(agent.shared_from_this(), agent.line().draw() | 1);
  agent.sources.insert(source = results);
  return results->make(deadline);
}

dist_agent_error_t await_kept_results(Agent& agent, SourceOut source) {
  const auto results = std::make_shared<KeptResults>(agent.shared_from_this());
  agent.sources.insert(source = results);
  results->read_from_here();
  return DIST_AGENT_OK;
}

}  // namespace ringroad::agent
