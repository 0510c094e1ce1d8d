#include "dataplane/client/agent/agent.h"

#include <utility>

#include "dataplane/system/clock.h"
#include "dataplane/system/random_seed.h"

namespace ringroad::agent {

namespace {

// For what waits to be sent, and then for the end of the lease.
constexpr Nanos kClosePatience = milliseconds(1500), kLeaveTime = milliseconds(400);

std::size_t weight_of(const Message& message) { return sizeof message + message.size; }

class PresenceSource final : public Source {
 public:
  PresenceSource(std::shared_ptr<Agent> agent, std::string service)
      : Source(std::move(agent)),
        service_(std::move(service)),
        prefix_(service_.empty() ? std::string(kNames) : join(kServes, service_, " ")) {}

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
      return end(DIST_AGENT_FULL, "100000 changes of presence were not read; mend: ask anew");
    }
    auto message =
        std::make_unique<Message>(came ? DIST_AGENT_CAME : DIST_AGENT_WENT, service_, who, Bytes{});
    message->node = address.node;
    push(std::move(message));
  }

  const std::string service_, prefix_;
};

}  // namespace

Message::Message(dist_agent_kind_t of_kind, std::string_view of_name, std::string_view from,
                 Bytes bytes)
    : dist_agent_message_t{}, name_text(of_name), sender_text(from), data_text(text_in(bytes)) {
  kind = of_kind;
  data = data_text.data();
  size = data_text.size();
  name = name_text.c_str();
  sender = sender_text.c_str();
}

// ---- sources ----

void Source::push(std::unique_ptr<Message> message) {
  queued_bytes_ += weight_of(*message);
  queue_.push_back(std::move(message));
  filled_.notify_one();
}

void Source::end(dist_agent_error_t error, std::string why) {
  if (has_ended()) return;
  end_ = error;
  why_ = std::move(why);
  filled_.notify_all();
}

// A call that nobody waits for any more is left out.
dist_agent_error_t Source::next(Lock& lock, Nanos deadline, std::unique_ptr<Message>& message) {
  do {
    const auto error = agent_->line().wait(lock, filled_, deadline,
                                           [this] { return !queue_.empty() || has_ended(); });
    if (error == DIST_AGENT_TIMEOUT) return fail(error, "no message came in time");
    if (error != DIST_AGENT_OK) return error;
    if (queue_.empty()) return fail(end_, why_);
    message = std::move(queue_.front());
    queue_.pop_front();
    queued_bytes_ -= weight_of(*message);
    on_taken();
  } while (message->deadline != kNever && message->deadline <= monotonic_now());
  message->source = shared_from_this();
  return DIST_AGENT_OK;
}

void Source::close() {
  if (std::exchange(is_closed_, true)) return;
  end(DIST_AGENT_INTERRUPTED, "the source is closed");
  on_close();
  queue_.clear();
  agent_->sources.erase(shared_from_this());
}

dist_agent_error_t Source::answer(Lock&, const Message&, Note::Type, Bytes) {
  return fail(DIST_AGENT_INVALID_ARGUMENT, "only a call or a job takes an answer");
}

dist_agent_error_t watch_presence(Agent& agent, Lock& lock, const char* service, Nanos deadline,
                                  SourceOut source) {
  if (const auto error = agent.directory().sync(lock, deadline); error != DIST_AGENT_OK) {
    return error;
  }
  const auto made =
      std::make_shared<PresenceSource>(agent.shared_from_this(), service == nullptr ? "" : service);
  made->tell_all();
  agent.sources.insert(source = made);
  return DIST_AGENT_OK;
}

// ---- the agent ----

Agent::Agent(std::string name, Nanos time_to_live)
    : last_call(random_seed() >> 24),
      directory_(line_,
                 [this](std::string_view key, const Address& address, bool came) {
                   if (!came) stuck_followers.erase(address);
                   for (const auto& source : sources) source->on_directory(key, address, came);
                 }),
      presence_(line_, std::move(name), time_to_live, [this] {
        for (const auto& source : sources) source->on_named();
      }) {}

dist_agent_error_t Agent::open(const dist_net_options_t* where, Nanos deadline) {
  if (const auto error = line_.start(where, *this); error != DIST_AGENT_OK) return error;
  Lock lock = line_.lock();
  return presence_.enter(lock, deadline);
}

void Agent::close() {
  Lock lock = line_.lock();
  while (!sources.empty()) std::shared_ptr(*sources.begin())->close();
  if (presence_.is_named()) line_.finish_questions(lock, monotonic_now() + kClosePatience);
  const bool has_lease = presence_.lease() != machine::kNoLease;
  presence_.leave();
  if (has_lease) line_.finish_questions(lock, monotonic_now() + kLeaveTime);
  lock.unlock();
  line_.stop();
}

Buffer Agent::encode_note(Note note) const {
  note.reply_type = line_.address().type;
  note.sender = bytes_in(name());
  return encode(note);
}

Buffer Agent::encode_entry(Entry entry) const {
  if (entry.time_ns == 0) entry.time_ns = static_cast<std::uint64_t>(wall_clock_now().count);
  if (entry.sender.empty()) entry.sender = bytes_in(name());
  return encode(entry);
}

void Agent::on_note(raft_node_id_t from, const Note& note) {
  const Address sender{from, note.reply_type};
  if (note.type == Note::Type::kEvent) {
    for (const auto& source : sources) source->on_event(sender, note);
  } else if (note.type != Note::Type::kCall) {
    const auto call = calls.find(note.number);
    if (call != calls.end()) call->second->on_note(sender, note);
  } else if (const auto service = services.find(text_in(note.name)); service != services.end()) {
    service->second->on_note(sender, note);
  } else {
    (void)line_.send(
        sender,
        encode_note({.type = Note::Type::kNotServed, .number = note.number, .name = note.name}));
  }
}

void Agent::on_outcome(std::uint64_t token, dist_net_outcome_t outcome) {
  if (const auto call = calls.find(token); call != calls.end()) call->second->on_outcome(outcome);
}

}  // namespace ringroad::agent
