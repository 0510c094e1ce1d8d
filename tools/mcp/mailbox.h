// What comes for the agent: letters, calls, late replies, and the results of its jobs. Functions
// return a tool's text, and throw a Refusal or an Error. Any thread may use it.
//
// A message is shown, and stays until settle() says that the client has it. A call stays until it
// is answered. The inbox is open only during a wait: a letter that the library holds unseen would
// use up its attempts.
#pragma once

#include <atomic>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "tools/mcp/member.h"

namespace ringroad::mcp {

class Mailbox {
 public:
  explicit Mailbox(Member& member);

  std::string wait_for_messages(Wait& wait, Duration time);
  std::string call(const std::string& whom, const std::string& text, Wait& wait, Duration time);
  std::string answer(const std::string& id, const std::string& text, bool is_failure);
  std::string submit(const std::string& queue, const std::string& text,
                     const WriteOptions& options);
  // Shows a call that came from another source, and keeps it for answer().
  std::string adopt(Message call, const Wait& wait);
  // What waits. Nothing counts as shown by that.
  std::string look(Wait& wait);
  std::size_t count_unshown_calls();
  // Grows when something other than a letter comes.
  std::uint64_t arrivals() const { return arrivals_; }

  void settle(RequestNumber request, Fate fate);
  // The open ones, for a client that starts again.
  void show_calls_again();
  bool has_shown(RequestNumber request);
  // Several times a second: extends letters, and ends calls that were open for too long.
  void tend(Clock::time_point now);

 private:
  enum class Kind { kLetter, kCall, kReply, kResult };
  struct Item {
    std::string_view text() const { return message ? message->text() : reply; }

    Kind kind;
    std::string heading;
    std::optional<Message> message = {};
    std::string reply = {};  // its parts, joined
    std::string id = {};     // of a call
    Clock::time_point end = {};
    Extension extension = {};
    bool is_bad = false;     // a call has failed
    bool is_remark = false;  // the heading is all
    Showing showing = {};
  };
  struct OwnCall {
    std::string id, whom;
    Source replies;
    Clock::time_point end;
    std::string parts = {};
  };

  Source attach(Source source);
  Item item_of_call(Message call);
  std::optional<Item> poll_reply(OwnCall& call) const;
  std::string words_of(const Item& item, std::size_t bytes_max);
  // These need the lock.
  bool has_room(Kind kind) const;
  void collect_letters(const Source& inbox);
  void collect_results();
  void collect();
  // Empty: another request has shown them.
  std::string show_news(const Wait& wait);
  // Keeps the item, and returns its words.
  std::string show_one(Item item, const Wait& wait);
  std::size_t count_unshown() const;
  std::string advice() const;

  Member& member_;
  std::atomic<std::uint64_t> arrivals_ = 0;
  std::mutex mutex_;
  std::optional<Source> calls_;
  std::list<Item> items_;
  std::list<OwnCall> own_calls_;
  Duration inbox_patience_{};
  std::atomic<int> submits_ = 0;  // under way. A result waits for them: its job may be one of them
  std::shared_ptr<const Source> results_;  // it ends before the items, so they are not read
  std::map<std::uint64_t, std::string> submitted_;  // the queue of each job without a result
};

}  // namespace ringroad::mcp
