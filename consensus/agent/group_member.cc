// An agent as a member of a topic's consumer group.
#include <utility>

#include "consensus/agent/group_reader.h"
#include "consensus/agent/job_timeout.h"
#include "consensus/agent/request_source.h"
#include "consensus/machine/backoff.h"

namespace ringroad::agent {
namespace {

using machine::Verdict;

// A member that lives extends its events. So this is how long those of a dead one wait.
constexpr Nanos kGroupTimeout = seconds(10);

class GroupMember final : public RequestSource, GroupReader::Host {
 public:
  GroupMember(const std::shared_ptr<Agent>& agent, const std::string& stream,
              const std::string& group, std::uint32_t window)
      : RequestSource(agent),
        stream_(stream),
        group_(group),
        window_(window),
        reader_(std::make_shared<GroupReader>(agent->line(), agent->appenders(), agent->name(),
                                              stream, group, static_cast<Host&>(*this))) {}

  void begin() { reader_->poll(); }

 private:
  dist_agent_error_t send_result(const Message& event, Note::Type, Bytes) override {
    return settle(event, Verdict::kDone, {});
  }

  dist_agent_error_t send_failure(const Message& event, const Failure& failure) override {
    // An open member would get the event again at once, so a handler's pass waits for the backoff.
    if (failure.verdict == Verdict::kPassed && (is_closed() || !event.progress.has_started()))
      return settle(event, Verdict::kUntried, {});
    const Nanos backoff = machine::backoff_after(event.attempt, agent().line().draw());
    return settle(event, failure.verdict == Verdict::kDead ? Verdict::kDead : Verdict::kRetry,
                  failure.delay == machine::kBackoff ? backoff : failure.delay);
  }

  void send_extension(Message& event) override {
    if (end_if_restored()) return;
    on_start(event);
    reader_->settle({event.position, event.attempt, Verdict::kWorking});
    reader_->poll();
  }

  void on_start(Message& event) override {
    const Nanos usual_end = agent().line().now() + JobTimeout::kRunTimeMax;
    held_[{event.position, event.attempt}] =
        event.run_until == kNever ? usual_end : event.run_until;
  }

  dist_agent_error_t settle(const Message& event, Verdict verdict, Nanos delay) {
    held_.erase({event.position, event.attempt});
    if (end_if_restored()) return DIST_AGENT_OK;  // another event may have its position
    reader_->settle(
        {.position = event.position, .attempt = event.attempt, .verdict = verdict, .delay = delay});
    reader_->poll();
    return DIST_AGENT_OK;
  }

  void extend_later() {
    if (held_.empty() || std::exchange(has_timer_, true)) return;
    agent().line().later(kGroupTimeout / 4, [member = self<GroupMember>()] {
      member->has_timer_ = false;
      if (member->end_if_restored()) return;
      for (const auto& [event, until] : member->held_) {
        if (member->agent().line().now() < until)
          member->reader_->settle({event.first, event.second, Verdict::kWorking});
      }
      member->reader_->poll();
      member->extend_later();
    });
  }

  void on_close() override {
    reader_->close();
    for (const MessagePointer& event : queue_) settle(*event, Verdict::kUntried, {});
  }

  std::size_t wanted() override {
    return end_if_restored() || has_ended() ? 0 : window_ - std::min(window_, held_.size());
  }
  std::size_t choose(std::span<const Delivery> offered) override { return offered.size(); }

  void on_delivered(std::span<Delivery> delivered) override {
    if (!delivered.empty()) add_missed(reader_->missed());
    for (const auto& [offer, entry, number, remaining] : delivered) {
      auto event = agent().make_message(DIST_AGENT_EVENT, std::string_view(stream_).substr(2),
                                        entry.sender, bytes_in(entry.headers));
      event->append(bytes_in(entry.data), entry.headers.size());
      event->position = event->id = offer.position;
      event->attempt = offer.attempt;
      event->time_ns = entry.time_ns;
      on_start(*event);
      push(std::move(event));
    }
    extend_later();
  }

  void on_error(const Reply& reply) override {
    if (reply.error != DIST_REGISTRY_NOT_FOUND && reply.error != DIST_REGISTRY_DENIED &&
        reply.error != DIST_REGISTRY_TOO_LARGE)
      return;
    const auto error = reply.fail(
        std::string("group ").append(group_).append(" of ").append(stream_words(stream_)));
    end(error, last_error());
  }

  const std::string stream_, group_;
  const std::size_t window_;
  const std::shared_ptr<GroupReader> reader_;
  // By position and attempt: until when it is extended.
  std::map<std::pair<std::uint64_t, std::uint32_t>, Nanos> held_;
  bool has_timer_ = false;
};

}  // namespace

dist_agent_error_t consume(Agent& agent, const std::string& topic, const dist_agent_follow_t& how,
                           std::uint32_t window, Nanos deadline, SourceOut source) {
  const std::string stream = stream_name(DIST_AGENT_TOPIC, topic), group = how.follower;
  Buffer timeouts, value;
  machine::append_item(machine::PositionItem{kGroupTimeout.count}, timeouts);
  machine::GroupDeclaration declaration{.rules = {.is_follower = true}, .timeouts = timeouts};
  if (const auto error = find_start(agent.line(), stream, how, machine::kKeptBytesMax, deadline,
                                    declaration.start))
    return error;
  machine::append_item(declaration, value);
  const Reply reply = agent.line().ask({.request = {.kind = Kind::kDeclareGroup,
                                                    .flags = machine::kIfAbsent,
                                                    .key = bytes_in(stream),
                                                    .end = bytes_in(group),
                                                    .value = value}},
                                       deadline);
  if (reply.error == DIST_REGISTRY_NOT_FOUND) {
    return fail(DIST_AGENT_NOT_FOUND,
                stream_words(stream) + ": a group needs a kept topic; fix: declare it first");
  }
  if (reply.error == DIST_REGISTRY_COMPARE_FAILED) {
    const std::string_view why =
        reply.reason().empty()
            ? "it has no space for more groups and named followers; fix: remove some"
            : reply.reason();
    return fail(DIST_AGENT_FULL, stream_words(stream).append(": ").append(why));
  }
  if (!reply.ok()) return reply.fail(stream_words(stream));
  const auto member =
      std::make_shared<GroupMember>(agent.shared_from_this(), stream, group, window);
  agent.sources.insert(source = member);
  member->begin();
  return DIST_AGENT_OK;
}

}  // namespace ringroad::agent
