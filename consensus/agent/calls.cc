// A call goes to one agent. It goes to another one only when the first surely has not started it.
//
// Callers take turns among a name's servers, without knowing their load. A server tells the caller
// when a call has to wait (kQueued), and when that is over (kDequeued). While calls wait, the
// caller asks all servers to say when they are idle (kAskIdle, kIdle). It then takes calls back
// (kRecall, kRecalled), and sends them there. So a call's data travels again only to an idle
// server.
//
// A server with too many waiting bytes refuses a call (kNotServed with a `part` of 1). If no other
// server takes it, the caller sends it again after growing pauses.
//
// A link may break with notes in flight. Replies are sent again (reliable_sender.h), and the caller
// puts their parts in order. A call is not: its caller asks whether it has arrived (kAskArrived),
// and gets kRecalled if it has not. Each sending of a call has a new number, so that a repeated
// answer to an earlier one has no effect.
//
// A callee that has forgotten which replies it gave up (lost_calls.h) knows only of recent calls.
// Its kRecalled then has that age limit as `time_left`. A question with a `part` of 1 says that the
// caller checks it.
#include <algorithm>
#include <utility>

#include "consensus/agent/agent.h"

namespace ringroad::agent {

namespace {

constexpr Nanos kCallRoomPause = milliseconds(1);
// Each try at a full server sends the call's data again.
constexpr Nanos kSpacePauseMin = milliseconds(50), kSpacePauseMax = seconds(2);
// So refused calls to one name take turns at this rate, however many there are.
constexpr std::int64_t kResentBytesPerSecond = 32 << 20;
constexpr std::size_t kUnreadPartsBytesMax = 256 << 20;
// A server forgets the question when it has answered, or restarts. New servers have not heard it.
constexpr Nanos kAskInterval = milliseconds(500);
// New calls avoid a server so long after one had to wait there.
constexpr Nanos kBusyTime = seconds(1);
constexpr std::size_t kServedNamesMax = 4096;
// A caller without a lease takes one for a longer call, so that its callee learns of its death.
constexpr Nanos kLeaseDelay = milliseconds(100);
// Agents attach again so soon after their node has restarted.
constexpr Nanos kAttachTime = milliseconds(500);
// A callee that may have lost the reply does not answer kAskArrived.
constexpr int kQuestionsMax = 10;
constexpr Nanos kQuestionPause = milliseconds(200);

constexpr std::string_view kPartLost = "a part of the reply was lost with the link";

Servers& servers_of(Agent& agent, const std::string& name) {
  if (const auto known = agent.servers.find(name); known != agent.servers.end())
    return known->second;
  if (agent.servers.size() >= kServedNamesMax)
    std::erase_if(agent.servers, [](const auto& one) { return !one.second.is_asking; });
  return agent.servers[name] = {.turn = agent.line().draw()};
}

void expire_busy_times(Servers& servers, Nanos now) {
  std::erase_if(servers.busy_until, [now](const auto& one) { return one.second <= now; });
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
    expire_busy_times(servers, agent().line().now());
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
      if ((has_lost_link_ || unattached_since_ != kNever || has_synced_) && callee_.first.empty())
        return end(DIST_AGENT_NO_RECEIVER, nobody());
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
    if (note.type == Note::Type::kRecalled && is_older_than(note.time_left)) return;
    has_arrived_ = true;
    set_queued(note.type == Note::Type::kQueued);
    if (note.type == Note::Type::kQueued || note.type == Note::Type::kDequeued) return;
    if (note.type == Note::Type::kNotServed) {
      if (note.part != 0) full_.insert(from);
      return try_another();
    }
    if (note.type == Note::Type::kRecalled) return send_again();
    if (queued_bytes() + early_bytes_ > kUnreadPartsBytesMax)
      return fail_with("256 MiB of parts were not read");
    const dist_agent_kind_t kind = note.type == Note::Type::kPart    ? DIST_AGENT_PART
                                   : note.type == Note::Type::kReply ? DIST_AGENT_REPLY
                                                                     : DIST_AGENT_FAILURE;
    MessagePointer part = agent().make_message(kind, name_, text_in(note.sender), note.data);
    const Nanos revision = std::max(note.time_left - ReliableSender::kRetryTime, Nanos{});
    part->sync = agent().directory().sync_for_note(static_cast<std::uint32_t>(revision.count));
    on_part(std::move(part), note);
  }

  void on_outcome(dist_net_outcome_t outcome) override {
    if (has_ended() || outcome == DIST_NET_DELIVERED) return;
    if (outcome == DIST_NET_UNKNOWN) return ask_whether_arrived(number_, kQuestionsMax);
    has_lost_link_ |= outcome == DIST_NET_NOT_SENT;
    if (outcome == DIST_NET_NO_RECEIVER)
      unattached_since_ = std::min(unattached_since_, agent().line().now());
    try_another();
  }

  // Its reply may still be on its way.
  void on_directory(std::string_view key, const Address& address, bool came) override {
    if (came || address != callee_.second || !key.starts_with(kAgentNames)) return;
    agent().line().later(Line::kRetryPause, [call = self<Call>(), address] {
      if (call->callee_.second != address) return;
      call->fail_with("the agent is gone, and the call may have been done");
    });
  }

  void on_synced() override {
    Source::on_synced();
    if (sync_ == 0 || !agent().directory().is_over(sync_)) return;
    sync_ = 0;
    send();
  }

  std::string nobody() const {
    return tried_.empty() && !has_lost_link_ && unattached_since_ == kNever
               ? "no agent has or serves the name " + name_ + "; next: ringroad agent list"
               : "no agent takes calls to " + name_ +
                     ": those that should are gone, cut off, or do not serve it";
  }

 private:
  // 0 is no limit. The margin is for clocks that run at different rates.
  bool is_older_than(Nanos limit) const {
    return limit != Nanos{} && agent().line().now() - sent_at_ >= limit - limit / 100;
  }

  // The note's `time_left` says how long its sender repeats the parts before it.
  void on_part(MessagePointer part, const Note& note) {
    const bool is_repeated = note.time_left > Nanos{};
    if (note.part == parts_ || (part->kind == DIST_AGENT_FAILURE && !is_repeated)) {
      deliver(std::move(part));
    } else if (note.part > parts_ && !is_repeated) {
      fail_with(kPartLost);
    } else if (note.part > parts_ && !early_.contains(note.part)) {
      if (early_.empty()) fail_unless_it_comes(note.time_left);
      early_bytes_ += sizeof(Message) + part->size;
      early_.emplace(note.part, std::move(part));
    }
    while (!has_ended() && !early_.empty() && early_.begin()->first == parts_) {
      early_bytes_ -= sizeof(Message) + early_.begin()->second->size;
      deliver(std::move(early_.extract(early_.begin()).mapped()));
    }
  }

  void deliver(MessagePointer part) {
    ++parts_;
    is_answered_ = part->kind != DIST_AGENT_PART;
    push(std::move(part));
    if (is_answered_) end(DIST_AGENT_INVALID_ARGUMENT, "the call has ended");
  }

  void fail_unless_it_comes(Nanos timeout) {
    Line& line = agent().line();
    line.cancel(gap_timer_);
    gap_timer_ = line.at(line.now() + timeout, [this, timeout, missing = parts_] {
      if (parts_ == missing) return fail_with(kPartLost);
      if (!early_.empty()) fail_unless_it_comes(timeout);
    });
  }

  // Only questions that leave this node count, since the link may be down for a restart.
  void ask_whether_arrived(std::uint64_t number, int questions_left) {
    if (has_ended() || has_arrived_ || number != number_) return;
    if (questions_left == 0) return fail_with("the link failed, and the call may have been done");
    Line& line = agent().line();
    const Buffer question = agent().encode_note(
        {.type = Note::Type::kAskArrived, .number = number_, .part = 1, .name = bytes_in(name_)});
    if (line.send(callee_.second, question) == DIST_NET_SUCCESS) --questions_left;
    line.later(kQuestionPause + line.write_time(), [call = self<Call>(), number, questions_left] {
      call->ask_whether_arrived(number, questions_left);
    });
  }

  void send() {
    while (!has_ended()) {
      const auto callee = choose(true);
      if (!callee && !full_.empty()) return wait_for_space();
      // Its node may be restarting. Otherwise its lease will end.
      const bool may_attach =
          unattached_since_ != kNever && agent().line().now() - unattached_since_ < kAttachTime;
      if (!callee && (has_lost_link_ || may_attach) && !tried_.empty()) {
        tried_.clear();
        return agent().line().later(Line::kRetryPause, [call = self<Call>()] { call->send(); });
      }
      // The copy of the directory may still have a former server in place of the new one.
      if (!callee && !std::exchange(has_synced_, true)) sync_ = agent().directory().begin_sync();
      if (sync_ != 0) return;
      if (!callee) return end(DIST_AGENT_NO_RECEIVER, nobody());
      const Nanos now = agent().line().now();
      RecentRevision recent;
      recent.raise(agent().callers_revision.at(now), now);
      recent.raise(agent().presence().recent_revision(now), now);
      dist_net_error_t error = DIST_NET_WOULD_BLOCK;
      if (agent().line().courier().room(callee->second, now) == Room::kFree) {
        error = agent().line().send(
            callee->second,
            agent().encode_note({.number = number_,
                                 .time_left = std::max(deadline_ - now, Nanos{}),
                                 .part = recent.at(now),
                                 .name = bytes_in(name_),
                                 .data = data_}),
            number_);
      }
      if (error == DIST_NET_SUCCESS) {
        callee_ = *callee;
        sent_at_ = now;
        return;
      }
      if (error == DIST_NET_WOULD_BLOCK || error == DIST_NET_DISCONNECTED) {
        return agent().line().later(kCallRoomPause, [call = self<Call>()] { call->send(); });
      }
      has_lost_link_ |= error == DIST_NET_NOT_CONNECTED;
      tried_.insert(callee->second);
    }
  }

  // It gives up before the deadline, since a timeout would leave open whether the call has run.
  void wait_for_space() {
    Line& line = agent().line();
    const Nanos left = deadline_ - line.now();
    if (left < kSpacePauseMin * 2 + line.write_time() * 2) {
      return end(DIST_AGENT_FULL,
                 "64 MiB of requests wait at each agent that serves " + name_ +
                     ", so this call has not run; fix: a longer timeout, fewer calls at once, or "
                     "more workers");
    }
    for (const Address& server : std::exchange(full_, {})) tried_.erase(server);
    const Nanos jitter = full_pause_ * static_cast<std::int64_t>(line.draw() % 64) / 128;
    Nanos& latest = servers_of(agent(), name_).resend_at;
    const Nanos turn =
        std::max(latest, line.now()) + seconds(1) * std::ssize(data_) / kResentBytesPerSecond;
    const Nanos pause = std::max(full_pause_ - jitter, turn - line.now());
    if (pause < left / 2) latest = turn;
    line.later(std::min(pause, left / 2), [call = self<Call>()] { call->send(); });
    full_pause_ = std::min(full_pause_ * 2, kSpacePauseMax);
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
    expire_busy_times(servers, agent().line().now());
    servers.busy_until[callee_.second] = agent().line().now() + kBusyTime;
    if (!servers.is_asking) ask_who_is_idle(agent(), name_);
  }

  void try_another() {
    tried_.insert(callee_.second);
    send_again();
  }

  void send_again() {
    set_queued(false);
    callee_ = {};
    has_arrived_ = false;
    agent().calls.erase(std::exchange(number_, ++agent().last_call));
    agent().calls[number_] = this;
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
    agent().line().cancel(gap_timer_);
  }

  const std::string name_;
  const Buffer data_;
  const Nanos deadline_;
  std::uint64_t number_;
  Nanos sent_at_;
  Line::Timer timer_, gap_timer_;
  Nanos unattached_since_ = kNever;  // a callee's node has first reported no receiver
  Callee callee_;
  std::set<Address> tried_;
  std::set<Address> full_;  // those of `tried_` that had no space
  Nanos full_pause_ = kSpacePauseMin;
  Address idle_server_;  // for which it was recalled
  std::uint32_t parts_ = 0;
  std::map<std::uint32_t, MessagePointer> early_;  // parts behind a missing one
  std::size_t early_bytes_ = 0;
  Directory::Sync sync_ = 0;  // that it waits for
  bool has_synced_ = false;
  bool is_queued_ = false, is_answered_ = false, has_lost_link_ = false, has_arrived_ = false;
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
