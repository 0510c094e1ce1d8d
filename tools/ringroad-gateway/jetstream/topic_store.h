// A stream in a kept topic. The gateway follows the topic from its beginning, once somebody reads
// the stream here. It remembers each message's subject, and the latest messages whole. Earlier
// ones are read again.
//
// When an agent removes the topic, the stream is empty. It begins anew with the next topic of that
// name. The store sees that from positions that go back.
#pragma once

#include <deque>
#include <set>
#include <unordered_map>

#include "tools/ringroad-gateway/cluster/mailbox.h"
#include "tools/ringroad-gateway/jetstream/store.h"

namespace ringroad::gateway {

inline constexpr std::string_view kMessageIdHeader = "Nats-Msg-Id";

// None: the cluster does not answer. A stream that is not there is empty, and its `keep` all 0.
std::optional<dist_agent_stream_info_t> describe(dist_agent_t* agent, dist_agent_stream_t kind,
                                                 const std::string& name);
Entry entry_of(const dist_agent_message_t& message);

// The values of Nats-Msg-Id that a stream has had lately.
class MessageIds {
 public:
  void add(std::string_view id, std::uint64_t sequence, Nanos time);
  // 0: none since then.
  std::uint64_t find(const std::string& id, Nanos since) const;
  void forget_before(Nanos time);

 private:
  struct Seen {
    std::uint64_t sequence = 0;
    Nanos time;
  };
  void forget_oldest();

  std::unordered_map<std::string, Seen> seen_;
  std::deque<std::pair<Nanos, std::string>> order_;
  std::size_t bytes_ = 0;
};

class TopicStore final : public Store {
 public:
  // `bell` rings when messages have come. `ids` learns theirs. All outlive it.
  TopicStore(dist_agent_t* agent, std::string topic, Bell& bell, MessageIds& ids)
      : agent_(agent), topic_(std::move(topic)), bell_(bell), ids_(ids) {}

  // Hides the messages before `first`, and all but the latest `messages_max` unless that is 0.
  void limit(std::uint64_t first, std::uint64_t messages_max);
  // That `first`, until the stream begins anew.
  std::uint64_t purged() const { return purged_; }

  bool is_followed() const { return is_followed_; }
  Nanos used_at() const { return used_at_; }
  // Begins to follow the topic. True: so much is still to be read that catch_up() would take long.
  bool is_loading();
  // The state without times and subjects, where these would take long or there are none.
  std::optional<StoreState> glance();
  // Stops following, and frees its memory. No consumer may run.
  void rest();

  void poll() override;
  void tick(Nanos now) override;
  bool catch_up() override;
  StoreState state() override;
  std::uint64_t last() const override { return first_ + index_.size() - 1; }
  std::uint64_t generation() const override { return generation_; }
  bool has_had(std::uint64_t sequence, Nanos time) override;
  std::uint64_t last_of(std::string_view subject) const override;
  void visit(std::uint64_t after, const Visitor& visitor) override;
  std::optional<std::uint64_t> count(std::uint64_t after) const override;
  std::uint64_t removals(std::uint64_t after) const override {
    return (first_ > after + 1 ? first_ : 0) + losses_;
  }
  bool has(std::uint64_t sequence) const override {
    return sequence >= first_ && sequence <= last() && !lost_.contains(sequence);
  }
  const Entry* get(std::uint64_t sequence) override;
  std::optional<std::uint64_t> last_before(Nanos time) override;

 private:
  using Subjects = std::map<std::string, std::uint64_t, std::less<>>;  // with the last of each
  struct Reader {
    Source source;
    std::uint64_t next = 0;
    Nanos used_at;
  };

  Source follow(dist_agent_from_t from, std::uint64_t at) const;
  bool look();
  bool attach();
  void forget();
  void begin_anew();
  void hide_excess(std::uint64_t last);
  StoreState state_of(std::uint64_t messages) const;
  void add(const dist_agent_message_t& message);
  void drop_before(std::uint64_t first);
  void skip(std::uint64_t first, std::uint64_t end);
  Reader* reader_for(std::uint64_t sequence);

  dist_agent_t* const agent_;
  const std::string topic_;
  Bell& bell_;
  MessageIds& ids_;
  std::uint64_t purged_ = 0, messages_max_ = 0, generation_ = 0;
  bool is_followed_ = false, is_loading_ = false;
  bool has_doubt_ = false;  // a message could not be read
  Source tail_;
  std::uint64_t tail_position_ = 0;  // of its latest message
  Nanos used_at_, moved_at_;         // by a request; when the tail was last not stuck
  std::uint64_t first_ = 1;
  Subjects subjects_;
  std::deque<Subjects::iterator> index_;  // from `first_` on; the map's end: never read
  std::deque<Entry> latest_;              // the end of the index
  std::size_t latest_bytes_ = 0;
  std::set<std::uint64_t> lost_;  // of the index
  std::uint64_t losses_ = 0;
  std::vector<Reader> readers_;
  Entry read_;
  dist_agent_stream_info_t described_{};
  std::uint64_t last_at_tick_ = 0;
};

}  // namespace ringroad::gateway
