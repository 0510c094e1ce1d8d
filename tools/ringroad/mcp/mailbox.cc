#include "tools/ringroad/mcp/mailbox.h"

#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "dataplane/system/text.h"

namespace ringroad::mcp {
namespace {

constexpr std::size_t kItemsMax = 100;  // further ones stay in their sources
constexpr std::size_t kOwnCallsMax = 64;
constexpr std::size_t kSubmittedMax = 10'000;
constexpr std::size_t kReplyBytesMax = 16 << 20;

}  // namespace

Mailbox::Mailbox(Member& member) : member_(member) {
  if (member.terms.is_read_only) return;
  try {
    calls_ = attach(member.agent.take("", 1, member.terms.timeout));
  } catch (const Error& error) {
    if (error.code() != DIST_AGENT_DENIED) throw;  // then it only takes no calls
  }
}

Source Mailbox::attach(Source source) {
  const auto on_ready = [](void* context) {
    auto& self = *static_cast<Mailbox*>(context);
    ++self.arrivals_;
    self.member_.bell.ring();
  };
  dist_agent_notify(source.handle(), on_ready, this);
  return source;
}

// ---- what comes ----

Mailbox::Item Mailbox::item_of_call(Message call) {
  const std::string id = member_.quoter.make_id("call");
  return {.heading = cat("Call ", id, " ", from_agent(call)),
          .text = std::string(call.text()),
          .call = std::move(call),
          .id = id,
          .end = Clock::now() + member_.terms.hold};
}

std::optional<Mailbox::Item> Mailbox::poll_reply(OwnCall& call) const {
  const auto no_reply = [&](std::string_view why) {
    return Item{
        .heading = cat("No reply to your ", call.id, " of ", in_quotes(call.whom), ": ", why),
        .is_bad = true,
        .is_remark = true};
  };
  try {
    while (const auto reply = call.replies.poll()) {
      if (reply->kind() == DIST_AGENT_FAILURE) {
        return Item{.heading = cat("Failure of your ", call.id, ", ", from_agent(*reply)),
                    .text = std::string(reply->text()),
                    .is_bad = true};
      }
      call.parts += reply->text();
      if (reply->kind() == DIST_AGENT_REPLY) {
        return Item{.heading = cat("Reply to your ", call.id, " ", from_agent(*reply)),
                    .text = std::move(call.parts)};
      }
      if (call.parts.size() > kReplyBytesMax) return no_reply("its parts are too long.");
    }
  } catch (const Error& error) {
    if (error.code() != DIST_AGENT_NO_RECEIVER) throw;
    return no_reply("that agent takes no calls now.");
  }
  if (Clock::now() < call.end) return std::nullopt;
  return no_reply(cat("none came within ", time_text(member_.terms.hold), "."));
}

void Mailbox::collect() {
  for (auto call = own_calls_.begin(); call != own_calls_.end();) {
    auto reply = poll_reply(*call);
    call = reply ? own_calls_.erase(call) : std::next(call);
    if (reply) items_.push_back(*std::move(reply));
  }
  // Calls that stay open leave room for results.
  while (calls_ && items_.size() < kItemsMax / 2) {
    auto call = calls_->poll();
    if (!call) break;
    items_.push_back(item_of_call(*std::move(call)));
  }
  while (results_ && submits_ == 0 && items_.size() < kItemsMax) {
    const auto result = results_->poll();
    if (!result) break;
    const auto job = submitted_.extract(result->id());
    const std::string which = job ? job.mapped() : "job";
    items_.push_back(
        {.heading = result->kind() == DIST_AGENT_REPLY
                        ? cat("Result of your ", which, " ", from_agent(*result))
                        : cat("Failure of your ", which, " after ",
                              plural(result->attempt(), "attempt"), ", ", from_agent(*result)),
         .text = std::string(result->text())});
  }
}

std::size_t Mailbox::count_unshown() const {
  return static_cast<std::size_t>(std::ranges::count(items_, false, &Item::is_shown));
}

std::string Mailbox::words_of(const Item& item, std::size_t bytes_max) {
  if (item.is_remark) return item.heading + "\n";
  return member_.quoter.quote(item.heading, item.text, bytes_max);
}

std::string Mailbox::advice() const {
  std::vector<std::string> open;
  for (const Item& item : items_) {
    if (item.call && item.is_shown && open.size() < kTextsMax) open.push_back("id=" + item.id);
  }
  return open.empty() ? "" : cat("answer_call ", join(open, ", "), "; then ");
}

// ---- tools ----

std::string Mailbox::wait_for_messages(Wait& wait, Duration time) {
  std::optional<Source> inbox;
  try {
    const std::lock_guard lock(mutex_);
    if (count_unshown() < kTextsMax) inbox = member_.bell.attach(member_.agent.inbox(kTextsMax));
  } catch (const Error& error) {
    if (error.code() != DIST_AGENT_DENIED) throw;  // replies and results still come
  }
  const auto has_news = [&] {
    const std::lock_guard lock(mutex_);
    while (auto letter = inbox ? inbox->poll() : std::nullopt) {
      items_.push_back({.heading = cat("Letter ", from_agent(*letter),
                                       letter->attempt() > 1 ? ", perhaps shown before" : ""),
                        .text = std::string(letter->text()),
                        .letter = std::move(letter),
                        .extension = Extension(inbox_patience_)});
    }
    collect();
    return count_unshown() > 0;
  };
  StreamInfo kept;
  if (wait.until(time, has_news)) {
    kept = member_.glance(DIST_AGENT_INBOX, member_.agent.name());
    has_news();
  }
  inbox.reset();
  const std::lock_guard lock(mutex_);
  if (kept.keep.patience != Duration{}) inbox_patience_ = kept.keep.patience;
  const std::size_t bytes_max = count_unshown() == 1 ? kLongBytesMax : kShortBytesMax;
  std::string text;
  std::size_t shown = 0;
  for (Item& item : items_) {
    if (item.is_shown || shown == kTextsMax || wait.is_ended()) continue;
    text += words_of(item, bytes_max);
    item.is_shown = true;
    item.extension = Extension(inbox_patience_);
    ++shown;
  }
  if (shown == 0) text = cat("Nothing came within ", time_text(time), ".\n");
  if (const std::size_t left = count_unshown() + kept.waiting; left > 0) {
    text += cat("Left out: at least ", plural(left, "more message"), ".\n");
  }
  if (!submitted_.empty()) {
    text += cat("Without a result yet: ", plural(submitted_.size(), "job"), " of yours.\n");
  }
  return cat(text, "Next: ", advice(), "wait_for_messages again, if you expect more.");
}

std::string Mailbox::adopt(Message call) {
  Item item = item_of_call(std::move(call));
  item.is_shown = true;
  const std::string text = cat(words_of(item, kLongBytesMax), "Next: answer_call id=", item.id);
  const std::lock_guard lock(mutex_);
  items_.push_back(std::move(item));
  return text;
}

std::string Mailbox::answer(const std::string& id, const std::string& text, bool is_failure) {
  std::list<Item> taken;  // a reply may wait for room, so not under the lock
  {
    const std::lock_guard lock(mutex_);
    const auto item =
        std::ranges::find_if(items_, [&](const Item& one) { return one.call && one.id == id; });
    if (item == items_.end()) {
      throw Refusal{cat("No call ", in_quotes(id), " is open. It is answered, or older than ",
                        time_text(member_.terms.hold), ".\nNext: ", advice(),
                        "send_letter to reach its caller.")};
    }
    taken.splice(taken.end(), items_, item);
  }
  const Message& call = *taken.front().call;
  is_failure ? call.fail(text) : call.finish(text);
  return cat("Sent to ", in_quotes(call.sender()), ", who gets it if it still waits.\n",
             "Next: wait_for_messages, if you expect more.");
}

std::string Mailbox::call(const std::string& whom, const std::string& text, Wait& wait,
                          Duration time) {
  if (const std::lock_guard lock(mutex_); own_calls_.size() >= kOwnCallsMax) {
    throw Refusal{cat(kOwnCallsMax, " of your calls wait for a reply.\nNext: wait_for_messages.")};
  }
  // Without a node the call itself would block for all its time. This fails sooner.
  (void)member_.agent.agents(member_.terms.timeout);
  OwnCall own{member_.quoter.make_id("call"), whom,
              member_.bell.attach(member_.agent.begin_call(whom, text, member_.terms.hold)),
              Clock::now() + member_.terms.hold};
  std::optional<Item> reply;
  if (wait.until(time, [&] { return (reply = poll_reply(own)).has_value(); })) {
    const std::string words = words_of(*reply, kLongBytesMax);
    if (reply->is_bad) throw Refusal{words + "Next: list_agents, or send_letter."};
    return words;
  }
  // Also if it was cancelled: the other agent has the call, and its reply shall not be lost.
  const std::string id = own.id;
  own.replies = attach(std::move(own.replies));
  const std::lock_guard lock(mutex_);
  own_calls_.push_back(std::move(own));
  member_.bell.ring();
  return cat("No reply yet to your ", id, ". It stays open for ", time_text(member_.terms.hold),
             ", so do not repeat it.\nNext: wait_for_messages brings the reply.");
}

std::string Mailbox::submit(const std::string& queue, const std::string& text) {
  std::unique_lock lock(mutex_);
  if (submitted_.size() >= kSubmittedMax) {
    throw Refusal{cat(plural(kSubmittedMax, "job"),
                      " of yours have no result yet.\nNext: wait_for_messages.")};
  }
  if (!results_) {
    lock.unlock();
    Source made = attach(member_.agent.results(member_.terms.timeout));
    lock.lock();
    if (!results_) results_ = std::move(made);
  }
  ++submits_;
  lock.unlock();
  const absl::Cleanup at_end = [&] {
    --submits_;
    member_.bell.ring();
  };
  const std::uint64_t job = member_.agent.submit(queue, text, &*results_, member_.terms.timeout);
  const std::string id = member_.quoter.make_id("job");
  lock.lock();
  submitted_[job] = cat(id, " in ", in_quotes(queue));
  return cat("The queue ", in_quotes(queue), " keeps it as ", id,
             " until an agent has finished it.\nNext: wait_for_messages brings its result.");
}

std::string Mailbox::look(Wait& wait) {
  std::string text;
  if (const auto kept = member_.describe(DIST_AGENT_INBOX, member_.agent.name())) {
    text = member_.quote_latest(DIST_AGENT_INBOX, *kept, wait);
  }
  const std::lock_guard lock(mutex_);
  collect();
  std::size_t count = 0;
  for (const Item& item : items_) {
    if (!item.letter && ++count <= kTextsMax) text += words_of(item, kShortBytesMax);
  }
  if (count > kTextsMax) text += cat("Left out: ", plural(count - kTextsMax, "message"), ".\n");
  if (text.empty()) return "The inbox is empty.";
  return member_.terms.is_read_only ? text : text + "Next: wait_for_messages takes them.";
}

// ---- what the client has ----

void Mailbox::confirm() {
  const std::lock_guard lock(mutex_);
  items_.remove_if([](const Item& item) {
    if (!item.is_shown || item.call) return false;
    // If it fails, the letter comes again.
    if (item.letter) (void)dist_agent_finish(item.letter->handle(), "", 0);
    return true;
  });
}

void Mailbox::show_again() {
  const std::lock_guard lock(mutex_);
  for (Item& item : items_) item.is_shown = false;
  member_.bell.ring();
}

bool Mailbox::has_shown() {
  const std::lock_guard lock(mutex_);
  return count_unshown() < items_.size();
}

void Mailbox::tend(Clock::time_point now) {
  std::list<Item> late;  // a call fails when it ends, which may wait for room
  const std::lock_guard lock(mutex_);
  for (auto next = items_.begin(); next != items_.end();) {
    const auto item = next++;
    if (item->letter) item->extension.maybe_extend(*item->letter, now);
    if (item->call && now >= item->end) late.splice(late.end(), items_, item);
  }
}

}  // namespace ringroad::mcp
