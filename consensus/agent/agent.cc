#include "consensus/agent/agent.h"

#include <utility>

namespace ringroad::agent {

namespace {

// For what waits to be sent, and then for the end of the lease. A session may have to be opened
// first, and the last reports wait for the ones before them.
constexpr Nanos kClosePatience = milliseconds(1500), kLeaveTime = milliseconds(400);
constexpr std::int64_t kWritesToClose = 3;

constexpr std::size_t kSpareMessagesMax = 4096, kSpareBytesMax = 2048;

class PresenceSource final : public Source {
 public:
  PresenceSource(std::shared_ptr<Agent> agent, std::string service)
      : Source(std::move(agent)),
        service_(std::move(service)),
        prefix_(service_.empty() ? std::string(kAgentNames) : join(kAgentServices, service_, " ")) {
  }

  void tell_all() {
    agent().directory().for_each(prefix_, [this](std::string_view who, const Address& address) {
      tell(who, address, true);
    });
  }
  void on_directory(std::string_view key, const Address& address, bool came) override {
    if (key.starts_with(prefix_)) tell(key.substr(prefix_.size()), address, came);
  }

 private:
  static constexpr std::size_t kUnreadMax = 100'000;

  void tell(std::string_view who, const Address& address, bool came) {
    if (has_ended() || !fault_of_name(who).empty()) return;
    if (queue_.size() == kUnreadMax) {
      return end(DIST_AGENT_FULL, "100000 changes of presence were not read; fix: ask again");
    }
    auto message = agent().make_message(came ? DIST_AGENT_CAME : DIST_AGENT_WENT, service_, who);
    message->node = address.node;
    push(std::move(message));
  }

  const std::string service_, prefix_;
};

}  // namespace

dist_agent_error_t watch_presence(Agent& agent, const char* service, Nanos deadline,
                                  SourceOut source) {
  if (const auto error = agent.directory().sync(deadline); error != DIST_AGENT_OK) {
    return error;
  }
  const auto made =
      std::make_shared<PresenceSource>(agent.shared_from_this(), service == nullptr ? "" : service);
  made->tell_all();
  agent.sources.insert(source = made);
  return DIST_AGENT_OK;
}

// ---- the agent ----

Agent::Agent(std::unique_ptr<Line> line, std::string name, Nanos time_to_live)
    : last_call(line->draw() >> 24),
      owned_line_(std::move(line)),
      directory_(
          line_,
          [this](std::string_view key, const Address& address, bool came) {
            on_directory(key, address, came);
          },
          [this] { on_synced(); }),
      presence_(line_, std::move(name), time_to_live, [this] {
        for (const auto& source : sources) source->on_named();
      }) {
  line_.set_listener(*this);
}

dist_agent_error_t Agent::open(bool is_lazy, Nanos deadline) {
  if (!is_lazy) return presence_.await_name(deadline);
  const Nanos asked_at = line_.now();
  const Reply reply = line_.ask({.request = {.kind = Kind::kListSessions, .limit = 1}}, deadline);
  if (reply.ok()) line_.on_write_time(line_.now() - asked_at);  // such a read takes as long
  is_lazy_ = reply.ok();
  return reply.ok() ? DIST_AGENT_OK : reply.fail("agent " + name());
}

void Agent::close() {
  live_.end_gathering();
  while (!sources.empty()) std::shared_ptr(*sources.begin())->close();
  if (presence_.is_named() || is_lazy_) {
    reliable_sender_.retry_now();
    line_.finish_questions(line_.now() + kClosePatience + line_.write_time() * kWritesToClose,
                           [this] { return reliable_sender_.awaits_outcomes(); });
  }
  const bool has_lease = presence_.lease() != machine::kNoLease || routes_.lease().is_started();
  routes_.lease().stop();
  presence_.leave();
  if (has_lease) line_.finish_questions(line_.now() + kLeaveTime + line_.write_time());
}

void Agent::clear() {
  appenders_.clear();
  closing_inboxes.clear();
}

Buffer Agent::encode_note(Note note) const {
  note.reply_type = line_.address().type;
  note.sender = bytes_in(name());
  return encode(note);
}

std::uint64_t Agent::take_job_ids(const std::string& stream, std::size_t count) {
  constexpr std::size_t kCountersMax = 1024;
  if (next_job_ids_.size() == kCountersMax && !next_job_ids_.contains(stream))
    next_job_ids_.clear();
  std::uint64_t& next = next_job_ids_[stream];
  if (next == 0) next = kJobIdsFirst + line_.draw() % kJobIdsDrawn;
  return std::exchange(next, next + count);
}

Entry Agent::new_entry(std::uint64_t id) const {
  return {.time_ns = static_cast<std::uint64_t>(line_.wall_clock().count),
          .id = id,
          .sender = bytes_in(name())};
}

MessagePointer Agent::spare_message() {
  if (spare_messages_.empty()) return std::make_unique<Message>();
  MessagePointer message = std::move(spare_messages_.back());
  spare_messages_.pop_back();
  return message;
}

MessagePointer Agent::make_message(dist_agent_kind_t kind, std::string_view name,
                                   std::string_view sender, Bytes data) {
  MessagePointer message = spare_message();
  message->begin(kind, name, sender, data);
  return message;
}

MessagePointer Agent::make_event(std::shared_ptr<const EventBatch> batch, const std::string& topic,
                                 const std::string& sender, Bytes headers, Bytes data) {
  MessagePointer message = spare_message();
  static_cast<dist_agent_message_t&>(*message) = {.kind = DIST_AGENT_EVENT,
                                                  .data = data.data(),
                                                  .size = data.size(),
                                                  .name = topic.c_str(),
                                                  .sender = sender.c_str(),
                                                  .headers = {headers.data(), headers.size()},
                                                  .last_error = ""};
  message->sync = batch->sync;
  message->batch = std::move(batch);
  return message;
}

void Agent::recycle(MessagePointer message) {
  if (spare_messages_.size() == kSpareMessagesMax) return;
  if (message->batch == nullptr) {
    if (message->bytes.capacity() > kSpareBytesMax) return;
    if (message->kind != DIST_AGENT_RECEIPT) static_cast<MessageState&>(*message) = {};
  }
  static_cast<MessageCore&>(*message) = {};
  spare_messages_.push_back(std::move(message));
}

void Agent::on_note(const Address& sender, std::uint32_t type, const Note& note) {
  if (note.type == Note::Type::kEvents) {
    for (auto at = hearers.lower_bound({type, nullptr}); at != hearers.end() && at->first == type;
         ++at) {
      at->second->on_events(sender, note);
    }
  } else if (type != line_.address().type) {
    return;
  } else if (note.type == Note::Type::kCall ||
             (note.type >= Note::Type::kAbandon && note.type <= Note::Type::kAskIdle)) {
    on_note_to_service(sender, note);
  } else if (note.type == Note::Type::kAskArrived) {
    answer_whether_arrived(sender, note);
  } else if (note.type == Note::Type::kIdle) {
    move_calls(*this, std::string(text_in(note.name)), sender, note.part);
  } else if (const auto call = calls.find(note.number); call != calls.end()) {
    call->second->on_note(sender, note);
  }
}

void Agent::on_note_to_service(const Address& caller, const Note& note) {
  if (note.type == Note::Type::kAbandon || note.type == Note::Type::kRecall) {
    const auto open = open_calls.find({caller, note.number});
    if (open != open_calls.end())
      open->second.service->on_withdrawn(*open->second.message, note.type);
  } else if (const auto service = services.find(text_in(note.name)); service != services.end()) {
    service->second->on_note(caller, note);
  } else if (note.type == Note::Type::kCall) {
    tell(caller, {.type = Note::Type::kNotServed, .number = note.number, .name = note.name});
  }
}

// A reply that was confirmed has reached the caller before this answer. One that was given up has
// not, so then only silence is safe.
void Agent::answer_whether_arrived(const Address& caller, const Note& question) {
  Note answer{.type = Note::Type::kDequeued, .number = question.number, .name = question.name};
  if (const auto open = open_calls.find({caller, question.number}); open != open_calls.end()) {
    const Message& call = *open->second.message;
    if (call.is_known_queued && call.source == nullptr) answer.type = Note::Type::kQueued;
  } else if (!reliable_sender_.is_sending(caller, question.number)) {
    const LostCalls& lost = reliable_sender_.lost_calls();
    if (lost.contains(caller, question.number)) return;
    if (const auto forgotten_at = lost.forgotten_at()) {
      if (question.part == 0) return;  // a caller of 0.5.0 would ignore the limit
      answer.time_left = std::clamp(line_.now() - *forgotten_at, Nanos{1}, machine::kKeptTimeMax);
    }
    answer.type = Note::Type::kRecalled;
  }
  tell(caller, answer);
}

void Agent::tell(const Address& to, const Note& note) {
  if (note.number != 0) return reliable_sender_.tell(to, note.number, encode_note(note));
  if (line_.courier().room(to, line_.now()) != Room::kNone) (void)line_.send(to, encode_note(note));
}

void Agent::on_directory(std::string_view key, const Address& address, bool came) {
  const bool is_name = key.starts_with(kAgentNames);
  if (!came && (is_name || address.type >= kPatternTypeFirst))
    line_.courier().on_gone(address, line_.now());
  for (auto at = open_calls.lower_bound({address, 0});
       !came && is_name && at != open_calls.end() && at->first.first == address;) {
    const OpenCall open = (at++)->second;
    open.service->on_withdrawn(*open.message, Note::Type::kNotServed);
  }
  for (const auto& source : sources) source->on_directory(key, address, came);
}

void Agent::on_other_version(const std::string& why) {
  for (const auto& source : sources) source->end(DIST_AGENT_UNAVAILABLE, why);
}

void Agent::on_synced() {
  for (const auto& source : sources) source->on_synced();
}

void Agent::on_outcome(std::uint64_t token, dist_net_outcome_t outcome) {
  if (const auto call = calls.find(token); call != calls.end()) call->second->on_outcome(outcome);
  reliable_sender_.on_outcome(token, outcome);
}

}  // namespace ringroad::agent
