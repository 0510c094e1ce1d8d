// A call goes to one agent. It goes to another one only when the first surely has not got it.
#include <algorithm>
#include <utility>

#include "consensus/agent/agent.h"

namespace ringroad::agent {

namespace {

constexpr Nanos kCallRoomPause = milliseconds(1);
constexpr std::size_t kUnreadPartsBytesMax = 256 << 20;

class Call final : public Source {
 public:
  Call(std::shared_ptr<Agent> agent, std::string name, Bytes data, Nanos deadline)
      : Source(std::move(agent)),
        name_(std::move(name)),
        data_(data.begin(), data.end()),
        deadline_(deadline),
        number_(++this->agent().last_call) {}

  using Callee = std::pair<std::string, Address>;
  // The agent with the name, then those that serve it; each call begins with another of these.
  std::optional<Callee> choose() const {
    const Directory& directory = agent().directory();
    const auto named = directory.keys().find(join(kAgentNames, name_));
    if (named != directory.keys().end() && !tried_.contains(named->second)) {
      return Callee{name_, named->second};
    }
    std::vector<std::pair<std::string_view, Address>> serving;
    directory.for_each(join(kAgentServices, name_, " "),
                       [&](std::string_view who, const Address& at) {
                         if (!tried_.contains(at)) serving.emplace_back(who, at);
                       });
    if (serving.empty()) return std::nullopt;
    return Callee(serving[number_ % serving.size()]);
  }

  void begin() {
    agent().calls[number_] = this;
    const auto time_out = [this] { end(DIST_AGENT_TIMEOUT, name_ + " did not reply in time"); };
    if (deadline_ <= agent().line().now()) return time_out();
    timer_ = agent().line().at(deadline_, time_out);
    send();
  }

  void on_note(const Address& from, const Note& note) override {
    if (has_ended() || from != callee_.second) return;
    if (note.type == Note::Type::kNotServed) return try_another();
    if (queued_bytes() > kUnreadPartsBytesMax) return fail_with("256 MiB of parts were not read");
    const bool is_part = note.type == Note::Type::kPart;
    const dist_agent_kind_t kind = is_part                           ? DIST_AGENT_PART
                                   : note.type == Note::Type::kReply ? DIST_AGENT_REPLY
                                                                     : DIST_AGENT_FAILURE;
    if (kind != DIST_AGENT_FAILURE && note.part != parts_++) {
      return fail_with("a part of the reply was lost with the link");
    }
    push(agent().make_message(kind, name_, text_in(note.sender), note.data));
    if (!is_part) end(DIST_AGENT_INVALID_ARGUMENT, "the call has ended");
  }

  void on_outcome(dist_net_outcome_t outcome) override {
    if (has_ended() || outcome == DIST_NET_DELIVERED) return;
    if (outcome != DIST_NET_UNKNOWN) return try_another();
    fail_with("the link failed, and the call may have been done");
  }

  // Its reply may still be on its way.
  void on_directory(std::string_view key, const Address& address, bool came) override {
    if (came || address != callee_.second || !key.starts_with(kAgentNames)) return;
    agent().line().later(Line::kRetryPause, [call = self<Call>(), address] {
      if (call->callee_.second != address) return;
      call->fail_with("the agent is gone, and the call may have been done");
    });
  }

  std::string nobody() const {
    return tried_.empty()
               ? "no agent has or serves the name " + name_ + "; next: ringroad agent list"
               : "no agent takes calls to " + name_ +
                     ": those that should are gone, cut off, or do not serve it";
  }

 private:
  void send() {
    while (!has_ended()) {
      const auto callee = choose();
      if (!callee) return end(DIST_AGENT_NO_RECEIVER, nobody());
      const Nanos now = agent().line().now();
      dist_net_error_t error = DIST_NET_WOULD_BLOCK;
      if (agent().line().courier().room(callee->second, now) == Room::kFree) {
        error = agent().line().send(
            callee->second,
            agent().encode_note({.number = number_,
                                 .time_left = std::max(deadline_ - now, Nanos{}),
                                 .name = bytes_in(name_),
                                 .data = data_}),
            number_);
      }
      if (error == DIST_NET_SUCCESS) {
        callee_ = *callee;
        return;
      }
      if (error == DIST_NET_WOULD_BLOCK || error == DIST_NET_DISCONNECTED) {
        return agent().line().later(kCallRoomPause, [call = self<Call>()] { call->send(); });
      }
      tried_.insert(callee->second);
    }
  }

  void try_another() {
    tried_.insert(std::exchange(callee_, {}).second);
    send();
  }

  void fail_with(std::string_view why) {
    if (has_ended()) return;
    push(agent().make_message(DIST_AGENT_FAILURE, name_, callee_.first, bytes_in(why)));
    end(DIST_AGENT_INVALID_ARGUMENT, "the call has ended");
  }

  void on_close() override {
    agent().calls.erase(number_);
    agent().line().cancel(timer_);
  }

  const std::string name_;
  const Buffer data_;
  const Nanos deadline_;
  const std::uint64_t number_;
  Line::Timer timer_;
  Callee callee_;
  std::set<Address> tried_;
  std::uint32_t parts_ = 0;
};

}  // namespace

dist_agent_error_t begin_call(Agent& agent, const std::string& name, Bytes data, Nanos deadline,
                              SourceOut source) {
  if (const auto error = agent.line().require(Right::kCall, name)) return error;
  const auto call = std::make_shared<Call>(agent.shared_from_this(), name, data, deadline);
  if (!call->choose()) {
    if (const auto error = agent.directory().sync(deadline); error != DIST_AGENT_OK) {
      return error;
    }
    if (!call->choose()) return fail(DIST_AGENT_NO_RECEIVER, call->nobody());
  }
  agent.sources.insert(source = call);
  call->begin();
  return DIST_AGENT_OK;
}

}  // namespace ringroad::agent
