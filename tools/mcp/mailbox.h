// What comes for the agent: letters, calls, late replies, the results of its jobs, and notices
// about revoked work. Functions return a tool's text, and throw a Refusal or an Error. Any thread
// may use it.
//
// A message is shown, and stays until settle() says that the client has it. A call stays until it
// is answered. A letter starts when it is shown. The inbox is open only during a wait.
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
  // Inbox messages that the model never got go back without using an attempt.
  ~Mailbox();
  Mailbox(const Mailbox&) = delete;
  Mailbox& operator=(const Mailbox&) = delete;

  std::string wait_for_messages(Wait& wait, Duration time);
  std::string call(const std::string& whom, const std::string& text, Wait& wait, Duration time);
  std::string answer(const std::string& id, const std::string& text, bool is_failure);
  std::string submit(const std::string& queue, const std::string& text,
                     const WriteOptions& options);
  // Shows a call that came from another source, and keeps it for answer().
  std::string adopt(Message call, const Wait& wait);
  // Tells the model that a call or job which it works on was revoked.
  void add_notice(const std::string& id, const std::string& text);
  // The model has learned that in another way.
  void remove_notice(const std::string& id);
  // What waits. Nothing counts as shown by that.
  std::string look(Wait& wait);
  std::size_t count_unshown_calls();
  // Grows when something other than a letter comes.
  std::uint64_t arrivals() const { return arrivals_; }

  void settle(RequestNumber request, Fate fate);
  // The open ones, for a client that starts again.
  void show_calls_again();
  bool has_shown(RequestNumber request);
  // Of any request of the agent. A call is revoked after Terms::hold at the latest.
  void on_revoked(std::uint64_t request);

 private:
  enum class Kind { kLetter, kCall, kReply, kResult, kNotice };
  struct Item {
    std::string_view text() const { return message ? message->text() : reply; }

    Kind kind;
    std::string heading;
    std::optional<Message> message = {};
    std::string reply = {};  // its parts, joined
    std::string id = {};     // of a call, or of what a notice is about
    bool is_bad = false;     // a call has failed
    bool is_remark = false;  // the heading is all
    Showing showing = {};
  };
  struct OwnCall {
    std::string id, whom;
    Source replies;
    Clock::time_point end;
    std::string parts = {};
    RequestNumber shown_by = RequestNumber::kNone;  // none: the model knows its id
  };
  struct Submitted {
    std::string queue;
    bool is_watched = false;  // its key was a duplicate, so its result comes from `watcher_`
  };

  Source attach(Source source);
  Item item_of_call(Message call);
  std::optional<Item> poll_reply(OwnCall& call) const;
  std::string words_of(const Item& item, std::size_t bytes_max);
  std::string await_duplicate(const std::string& queue, std::uint64_t job);
  // These need the lock.
  bool has_room(Kind kind) const;
  void collect_letters(const Source& inbox);
  void collect_results(bool of_watched);
  bool has_unshown_result(std::uint64_t job) const;
  void push_notice(const std::string& id, const std::string& text);
  void erase_notice(const std::string& id);
  void collect();
  static void show(Item& item, const Wait& wait);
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
  std::atomic<int> submits_ = 0;  // under way. A result waits for them: its job may be one of them
  std::shared_ptr<const Source> results_;  // it ends before the items, so they are not read
  std::shared_ptr<const Source> watcher_;
  std::map<std::uint64_t, Submitted> submitted_;  // the jobs without a result
};

}  // namespace ringroad::mcp
