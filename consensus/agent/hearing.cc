// How live events get into sources: of followers, and of a listener.
#include <algorithm>
#include <utility>

#include "consensus/agent/agent.h"

namespace ringroad::agent {

namespace {

constexpr std::size_t kLiveBytesMax = 64 << 20;  // beyond it, live events are missed
constexpr std::size_t kUnpackedBytes = 64 << 10;
constexpr std::size_t kPublishersMax = 65'536;  // whose events are counted
// A lease holds 1,024 keys.
constexpr std::size_t kPatternKeysMax = 512;

class Listener final : public Hearer {
 public:
  explicit Listener(std::shared_ptr<Agent> agent) : Hearer(std::move(agent)) {}

  void begin() { hear(">", this->agent().line().address().type); }

  // With many patterns it wants all events in place of the further ones.
  dist_agent_error_t want(const std::string& pattern, bool is_wanted) override {
    const auto at = is_wanted ? wanted_.try_emplace(pattern).first : wanted_.find(pattern);
    if (at == wanted_.end()) return DIST_AGENT_OK;
    Wanted& wanted = at->second;
    if (is_wanted && wanted.count++ == 0) {
      wanted.has_own_key = own_keys_ < kPatternKeysMax;
      own_keys_ += wanted.has_own_key ? 1 : 0;
      agent().presence().want(key_of(*at), type());
    } else if (!is_wanted && --wanted.count == 0) {
      own_keys_ -= wanted.has_own_key ? 1 : 0;
      agent().presence().withdraw(key_of(*at));
      wanted_.erase(at);
    }
    return DIST_AGENT_OK;
  }

 private:
  struct Wanted {
    std::uint32_t count = 0;
    bool has_own_key = false;
  };

  std::string key_of(const std::pair<const std::string, Wanted>& one) const {
    return pattern_key(one.second.has_own_key ? one.first : ">");
  }
  void on_close() override {
    Hearer::on_close();
    for (const auto& one : wanted_) agent().presence().withdraw(key_of(one));
  }

  std::map<std::string, Wanted> wanted_;
  std::size_t own_keys_ = 0;
};

}  // namespace

void Hearer::hear(std::string pattern, std::uint32_t type) {
  heard_ = std::move(pattern);
  type_ = type;
  agent().hearers.emplace(type, this);
}

std::string Hearer::pattern_key(std::string_view pattern) const {
  return join(kAgentPatterns, pattern, " ", join(agent().name(), " ", std::to_string(type_)));
}

void Hearer::on_close() {
  if (agent().hearers.erase({type_, this}) == 1) agent().line().unbind_pattern(type_);
}

void Hearer::on_events(const Address& from, const Note& note) {
  if (packed_bytes_ > kLiveBytesMax || has_lost_right()) return;
  auto kept =
      std::make_shared<EventBatch>(EventBatch{from,
                                              std::string(text_in(note.sender)),
                                              {note.data.begin(), note.data.end()},
                                              agent().directory().sync_for_note(note.part)});
  if (packed_.empty() && (queue_.empty() || queued_bytes() < kUnpackedBytes)) return unpack(kept);
  packed_bytes_ += kept->weight();
  packed_.push_back(std::move(kept));
}

// While kept events fill the queue, live ones join it at the pace of the program.
void Hearer::on_taken() {
  for (bool is_first = true;
       !packed_.empty() && (queue_.empty() || (is_first && queue_.back()->position != 0));
       is_first = false) {
    const std::shared_ptr<EventBatch> first = std::move(packed_.front());
    packed_.pop_front();
    packed_bytes_ -= first->weight();
    unpack(first);
  }
}

// Most events of a note have the topic of the one before.
void Hearer::unpack(const std::shared_ptr<EventBatch>& note) {
  std::string_view topic;
  std::uint64_t* expected = nullptr;
  bool is_heard = false;
  if (published_.size() > kPublishersMax) published_.clear();
  machine::for_each_item<LiveEvent>(note->events, [&](const LiveEvent& event) {
    if (text_in(event.name) != topic) {
      topic = text_in(event.name);
      is_heard = fault_of_name(topic).empty() && matches(heard_, topic);
      if (is_heard) note->names.emplace_front(topic);
      expected = nullptr;
    }
    if (is_heard && expected == nullptr && event.number != 0) {
      expected =
          &published_.try_emplace({note->from, std::string(topic)}, event.number).first->second;
    }
    if (is_heard) {
      auto message =
          agent().make_event(note, note->names.front(), note->sender, event.headers, event.data);
      if (event.number != 0) {
        message->missed = event.number - std::min(*expected, event.number);
        *expected = event.number + 1;
      }
      push(std::move(message));
    }
    return true;
  });
}

dist_agent_error_t listen(Agent& agent, SourceOut source) {
  agent.directory().begin_publishing();  // a listener's program posts
  // Without a quorum the copy of the directory comes later.
  if (agent.directory().sync(agent.line().now() + seconds(5)) == DIST_AGENT_INTERRUPTED) {
    return DIST_AGENT_INTERRUPTED;
  }
  const auto listener = std::make_shared<Listener>(agent.shared_from_this());
  agent.sources.insert(source = listener);
  listener->begin();
  return DIST_AGENT_OK;
}

}  // namespace ringroad::agent
