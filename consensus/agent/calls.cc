// A call goes to one agent. It goes to another one only when the first surely has not started it.
//
// Callers take turns among a name's servers, without knowing their load. A server tells the caller
// when a call has to wait (kQueued), and when that is over (kDequeued). While calls wait, the
// caller asks all servers to say when they are idle (kAskIdle, kIdle). It then takes calls back
// (kRecall, kRecalled), and sends them there. So a call's data travels again only to an idle
// server.
#include <algorithm>
#include <utility>

#include "consensus/agent/agent.h"

namespace ringroad::agent {

namespace {

constexpr Nanos kCallRoomPause = milliseconds(1);
constexpr std::size_t kUnreadPartsBytesMax = 256 << 20;
// A server forgets the question when it has answered, or restarts. New servers have not heard it.
constexpr Nanos kAskInterval = milliseconds(500);
// New calls avoid a server so long after one had to wait there.
constexpr Nanos kBusyTime = seconds(1);
constexpr std::size_t kServedNamesMax = 4096;
// A caller without a lease takes one for a longer call, so that its callee learns of its death.
constexpr Nanos kLeaseDelay = milliseconds(100);

Servers& servers_of(Agent& agent, const std::string& name) {
  if (const auto known = agent.servers.find(name); known != agent.servers.end())
    return known->second;
  if (agent.servers.size() >= kServedNamesMax)
    std::erase_if(agent.servers, [](const auto& one) { return !one.second.is_asking; });
  return agent.servers[name] = {.turn = agent.line().draw()};
}

void ask_who_is_idle(Agent& agent, const std::string& name) {
  Servers& servers = servers_of(agent, name);
  servers.is_asking = !servers.queued.empty();
  if (!servers.is_asking) return;
  agent.directory().for_each(
      join(kAgentServices, name, " "), [&](std::string_view, const Address& at) {
        agent.tell(at, {.type = Note::Type::kAskIdle, .name = bytes_in(name)});
      });
  agent.line().later(kAskInterval, [&agent, name] { ask_who_is_idle(agent, name); });
}

class Call final : public Source {
 public:
  Call(std::shared_ptr<Agent> agent, std::string name, Bytes data, Nanos deadline)
      : Source(std::move(agent)),
        name_(std::move(name)),
        data_(data.begin(), data.end()),
        deadline_(deadline),
        number_(++this->agent().last_call) {}

  using Callee = std::pair<std::string, Address>;
  // The agent with the name, then those that serve it. `takes_turn`: the call is about to go there.
  std::optional<Callee> choose(bool takes_turn = false) {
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
    if (serving.size() == 1 || !takes_turn) return Callee(serving.front());
    const auto idle =
        std::ranges::find(serving, idle_server_, [](const auto& one) { return one.second; });
    if (idle != serving.end()) return Callee(*idle);
    Servers& servers = servers_of(agent(), name_);
    std::erase_if(servers.busy_until,
                  [&](const auto& one) { return one.second <= agent().line().now(); });
    const auto is_busy = [&](const auto& one) { return servers.busy_until.contains(one.second); };
    if (!std::ranges::all_of(serving, is_busy)) std::erase_if(serving, is_busy);
    return Callee(serving[servers.turn++ % serving.size()]);
  }

  // False: it waits there already.
  bool move_to(const Address& server) {
    if (server == callee_.second || tried_.contains(server)) return false;
    idle_server_ = server;
    set_queued(false);
    agent().tell(callee_.second,
                 {.type = Note::Type::kRecall, .number = number_, .name = bytes_in(name_)});
    return true;
  }

  void begin() {
    agent().calls[number_] = this;
    const auto time_out = [this] {
      set_queued(false);
      if (has_lost_link_ && callee_.first.empty()) return end(DIST_AGENT_NO_RECEIVER, nobody());
      end(DIST_AGENT_TIMEOUT, name_ + " did not reply in time");
    };
    if (deadline_ <= agent().line().now()) return time_out();
    timer_ = agent().line().at(deadline_, time_out);
    if (!agent().presence().has_entered()) {
      agent().line().later(kLeaseDelay, [weak = std::weak_ptr(self<Call>())] {
        if (const auto call = weak.lock(); call && !call->has_ended())
          call->agent().presence().enter();
      });
    }
    send();
  }

  void on_note(const Address& from, const Note& note) override {
    if (has_ended() || from != callee_.second) return;
    set_queued(note.type == Note::Type::kQueued);
    if (note.type == Note::Type::kQueued || note.type == Note::Type::kDequeued) return;
    if (note.type == Note::Type::kNotServed) return try_another();
    if (note.type == Note::Type::kRecalled) {
      callee_ = {};
      return send();
    }
    if (queued_bytes() > kUnreadPartsBytesMax) return fail_with("256 MiB of parts were not read");
    const bool is_part = note.type == Note::Type::kPart;
    const dist_agent_kind_t kind = is_part                           ? DIST_AGENT_PART
                                   : note.type == Note::Type::kReply ? DIST_AGENT_REPLY
                                                                     : DIST_AGENT_FAILURE;
    if (kind != DIST_AGENT_FAILURE && note.part != parts_++) {
      return fail_with("a part of the reply was lost with the link");
    }
    push(agent().make_message(kind, name_, text_in(note.sender), note.data));
    is_answered_ = !is_part;
    if (is_answered_) end(DIST_AGENT_INVALID_ARGUMENT, "the call has ended");
  }

  void on_outcome(dist_net_outcome_t outcome) override {
    if (has_ended() || outcome == DIST_NET_DELIVERED) return;
    has_lost_link_ |= outcome == DIST_NET_NOT_SENT;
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
    return tried_.empty() && !has_lost_link_
               ? "no agent has or serves the name " + name_ + "; next: ringroad agent list"
               : "no agent takes calls to " + name_ +
                     ": those that should are gone, cut off, or do not serve it";
  }

 private:
  void send() {
    while (!has_ended()) {
      const auto callee = choose(true);
      // Its node may be restarting. Otherwise its lease will end.
      if (!callee && has_lost_link_ && !tried_.empty()) {
        tried_.clear();
        return agent().line().later(Line::kRetryPause, [call = self<Call>()] { call->send(); });
      }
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
      has_lost_link_ |= error == DIST_NET_NOT_CONNECTED;
      tried_.insert(callee->second);
    }
  }

  // A call to an agent by its own name has nowhere else to go.
  void set_queued(bool is_queued) {
    if (callee_.first == name_ && is_queued) return;
    if (std::exchange(is_queued_, is_queued) == is_queued) return;
    Servers& servers = servers_of(agent(), name_);
    if (!is_queued) {
      servers.queued.erase(number_);
      return;
    }
    servers.queued.insert(number_);
    servers.busy_until[callee_.second] = agent().line().now() + kBusyTime;
    if (!servers.is_asking) ask_who_is_idle(agent(), name_);
  }

  void try_another() {
    tried_.insert(std::exchange(callee_, {}).second);
    send();
  }

  void fail_with(std::string_view why) {
    if (has_ended()) return;
    set_queued(false);
    push(agent().make_message(DIST_AGENT_FAILURE, name_, callee_.first, bytes_in(why)));
    end(DIST_AGENT_INVALID_ARGUMENT, "the call has ended");
  }

  void on_close() override {
    set_queued(false);
    if (!is_answered_ && !callee_.first.empty())
      agent().tell(callee_.second,
                   {.type = Note::Type::kAbandon, .number = number_, .name = bytes_in(name_)});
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
  Address idle_server_;  // for which it was recalled
  std::uint32_t parts_ = 0;
  bool is_queued_ = false, is_answered_ = false, has_lost_link_ = false;
};

}  // namespace

// The calls that have waited longest move first.
void move_calls(Agent& agent, const std::string& name, const Address& server,
                std::uint32_t handlers) {
  const auto known = agent.servers.find(name);
  if (known == agent.servers.end()) return;
  Servers& servers = known->second;
  servers.busy_until.erase(server);
  std::uint32_t moved = 0;
  for (auto at = servers.queued.begin(); at != servers.queued.end() && moved < handlers;) {
    moved += static_cast<Call*>(agent.calls.at(*at++))->move_to(server) ? 1 : 0;
  }
  if (moved > 0 && !servers.queued.empty())
    agent.tell(server, {.type = Note::Type::kAskIdle, .name = bytes_in(name)});
}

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
