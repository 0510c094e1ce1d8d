#include "tools/mcp/mailbox.h"

#include <algorithm>
#include <utility>

#include "absl/cleanup/cleanup.h"
#include "dataplane/system/text.h"

namespace ringroad::mcp {
namespace {

constexpr std::size_t kItemsOfKindMax = 50;  // further ones stay in their sources
constexpr std::size_t kOwnCallsMax = 64;
constexpr std::size_t kSubmittedMax = 10'000;
constexpr std::size_t kReplyBytesMax = 16 << 20;
// For letters that the library holds already, but cannot hand out yet.
constexpr Duration kGatherTime = std::chrono::milliseconds(500);
constexpr Duration kLetterHold = std::chrono::years(1);

}  // namespace

Mailbox::Mailbox(Member& member) : member_(member) {
  if (member.terms.is_read_only) return;
  try {
    calls_ = attach(member.agent.take("", 1, member.terms.timeout));
  } catch (const Error& error) {
    if (error.code() != DIST_AGENT_DENIED) throw;  // then it only takes no calls
  }
  if (member.is_remembered()) {
    results_ = std::make_shared<Source>(attach(member.agent.kept_results()));
  }
}

Mailbox::~Mailbox() {
  for (const Item& item : items_) {
    if (item.kind == Kind::kLetter && item.message && !item.showing.may_be_read())
      (void)dist_agent_pass(item.message->handle());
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
  (void)call.start(member_.terms.hold);  // a revoked one goes by on_revoked()
  return {.kind = Kind::kCall,
          .heading = cat("Call ", id, " ", from_agent(call)),
          .message = std::move(call),
          .id = id};
}

std::optional<Mailbox::Item> Mailbox::poll_reply(OwnCall& call) const {
  const auto no_reply = [&](std::string_view why) {
    return Item{
        .kind = Kind::kReply,
        .heading = cat("No reply to your ", call.id, " of ", in_quotes(call.whom), ": ", why),
        .is_bad = true,
        .is_remark = true};
  };
  try {
    while (const auto reply = call.replies.poll()) {
      if (reply->kind() == DIST_AGENT_FAILURE) {
        return Item{.kind = Kind::kReply,
                    .heading = cat("Failure of your ", call.id, ", ", from_agent(*reply)),
                    .reply = std::string(reply->text()),
                    .is_bad = true};
      }
      call.parts += reply->text();
      if (reply->kind() == DIST_AGENT_REPLY) {
        return Item{.kind = Kind::kReply,
                    .heading = cat("Reply to your ", call.id, " ", from_agent(*reply)),
                    .reply = std::move(call.parts)};
      }
      if (call.parts.size() > kReplyBytesMax) return no_reply("its parts are too long.");
    }
  } catch (const Error& error) {
    if (error.code() == DIST_AGENT_FULL) return no_reply("too many requests wait at that agent.");
    if (error.code() != DIST_AGENT_NO_RECEIVER) throw;
    return no_reply("that agent takes no calls now.");
  }
  if (Clock::now() < call.end) return std::nullopt;
  return no_reply(cat("none came within ", time_text(member_.terms.hold), "."));
}

// Each kind has its own room, so that none holds up another. A call takes room until its answer.
bool Mailbox::has_room(Kind kind) const {
  std::size_t count = 0, bytes = 0;
  for (const Item& item : items_) {
    if (item.kind != kind || (item.showing.is_shown() && kind != Kind::kCall)) continue;
    ++count;
    bytes += item.text().size();
  }
  return count < (kind == Kind::kLetter ? kTextsMax : kItemsOfKindMax) && bytes < kShownBytesMax;
}

void Mailbox::collect_letters(const Source& inbox) {
  while (auto letter = has_room(Kind::kLetter) ? inbox.take() : std::nullopt) {
    Showing showing;
    if (letter->attempt() > 1) showing.mark_as_repeat();
    items_.push_back({.kind = Kind::kLetter,
                      .heading = "Letter " + from_agent(*letter),
                      .message = std::move(letter),
                      .showing = showing});
  }
}

bool Mailbox::has_unshown_result(std::uint64_t job) const {
  return std::ranges::any_of(items_, [job](const Item& item) {
    return item.kind == Kind::kResult && item.message && item.message->id() == job &&
           !item.showing.is_shown();
  });
}

void Mailbox::collect_results(bool of_watched) {
  const auto remark = [this](std::string text) {
    items_.push_back({.kind = Kind::kResult, .heading = std::move(text), .is_remark = true});
  };
  std::shared_ptr<const Source>& source = of_watched ? watcher_ : results_;
  while (source && submits_ == 0 && has_room(Kind::kResult)) {
    std::optional<Message> result;
    try {
      result = source->poll();
    } catch (const Error& error) {
      if (error.code() == DIST_AGENT_INTERRUPTED) throw;
      source.reset();
      std::erase_if(submitted_,
                    [&](const auto& job) { return job.second.is_watched == of_watched; });
      remark(cat("No results come for your ", of_watched ? "repeated " : "",
                 "jobs so far: ", one_line(error.what())));
    }
    if (!result) return;
    if (result->missed() > 0) {
      remark(cat("Missed: ", plural(result->missed(), "result"), " of your jobs, now gone."));
    }
    if (result->id() == 0) continue;
    const auto known = submitted_.extract(result->id());
    // A job that an earlier server of this name submitted can have its result in both sources.
    if (!known && (of_watched || has_unshown_result(result->id()))) continue;
    const std::string id = job_name(result->id());
    const std::string job =
        known ? cat("your ", id, " in ", in_quotes(known.mapped().queue)) : "your earlier " + id;
    if (of_watched &&
        (result->state() == DIST_AGENT_JOB_UNKNOWN || result->state() == DIST_AGENT_JOB_EXPIRED)) {
      remark(cat("The result of ", job, " is no longer kept."));
      continue;
    }
    items_.push_back({.kind = Kind::kResult,
                      .heading = result_heading(*result, job),
                      .message = std::move(result)});
    if (!known) items_.back().showing.mark_as_repeat();
  }
}

void Mailbox::collect() {
  for (auto call = own_calls_.begin(); call != own_calls_.end() && has_room(Kind::kReply);) {
    auto reply = poll_reply(*call);
    call = reply ? own_calls_.erase(call) : std::next(call);
    if (reply) items_.push_back(*std::move(reply));
  }
  while (auto call = calls_ && has_room(Kind::kCall) ? calls_->take() : std::nullopt) {
    if (!call->revoked()) items_.push_back(item_of_call(*std::move(call)));
  }
  for (const bool of_watched : {false, true}) collect_results(of_watched);
}

void Mailbox::push_notice(const std::string& id, const std::string& text) {
  if (!has_room(Kind::kNotice)) return;
  items_.push_back({.kind = Kind::kNotice, .heading = text, .id = id, .is_remark = true});
  ++arrivals_;
  member_.bell.ring();
}

void Mailbox::erase_notice(const std::string& id) {
  items_.remove_if([&](const Item& item) { return item.kind == Kind::kNotice && item.id == id; });
}

void Mailbox::add_notice(const std::string& id, const std::string& text) {
  const std::lock_guard lock(mutex_);
  push_notice(id, text);
}

void Mailbox::remove_notice(const std::string& id) {
  const std::lock_guard lock(mutex_);
  erase_notice(id);
}

// ---- what is shown ----

std::size_t Mailbox::count_unshown() const {
  return static_cast<std::size_t>(
      std::ranges::count_if(items_, [](const Item& item) { return !item.showing.is_shown(); }));
}

std::size_t Mailbox::count_unshown_calls() {
  const std::lock_guard lock(mutex_);
  collect();
  return static_cast<std::size_t>(std::ranges::count_if(items_, [](const Item& item) {
    return item.kind == Kind::kCall && !item.showing.is_shown();
  }));
}

std::string Mailbox::words_of(const Item& item, std::size_t bytes_max) {
  if (item.is_remark) return item.heading + "\n";
  return member_.quoter.quote(item.heading + item.showing.remark(), item.text(), bytes_max);
}

std::string Mailbox::advice() const {
  std::vector<std::string> open;
  for (const Item& item : items_) {
    if (item.kind == Kind::kCall && item.showing.is_shown() && open.size() < kTextsMax) {
      open.push_back("id=" + item.id);
    }
  }
  return open.empty() ? "" : cat("answer_call ", join(open, ", "), "; then ");
}

// A letter stays with this agent until its client has it.
void Mailbox::show(Item& item, const Wait& wait) {
  item.showing.show(wait.request());
  if (item.kind == Kind::kLetter && item.message) (void)item.message->start(kLetterHold);
}

std::string Mailbox::show_news(const Wait& wait) {
  if (wait.is_ended()) return "";
  const std::size_t bytes_max = count_unshown() == 1 ? kLongBytesMax : kShortBytesMax;
  std::string text;
  std::size_t count = 0, bytes = 0;
  for (Item& item : items_) {
    if (item.showing.is_shown()) continue;
    text += words_of(item, bytes_max);
    show(item, wait);
    bytes += item.text().size();
    if (++count == kTextsMax || bytes >= kShownBytesMax) break;
  }
  return text;
}

std::string Mailbox::show_one(Item item, const Wait& wait) {
  if (!wait.is_ended()) show(item, wait);
  items_.push_back(std::move(item));
  member_.bell.ring();
  return words_of(items_.back(), kLongBytesMax);
}

// ---- tools ----

std::string Mailbox::wait_for_messages(Wait& wait, Duration time) {
  const Source inbox = member_.bell.attach(member_.agent.inbox(kTextsMax));
  const auto has_news = [&] {
    const std::lock_guard lock(mutex_);
    collect_letters(inbox);
    collect();
    return count_unshown() > 0;
  };
  const auto end = Clock::now() + time;
  std::string text;
  StreamInfo kept;
  const auto has_all_letters = [&] {
    has_news();
    const std::lock_guard lock(mutex_);
    return !has_room(Kind::kLetter) ||
           std::cmp_greater_equal(std::ranges::count(items_, Kind::kLetter, &Item::kind),
                                  kept.in_work);
  };
  while (text.empty() && wait.until(time_until(end), has_news)) {
    kept = member_.glance(DIST_AGENT_INBOX, member_.agent.name());
    (void)wait.until(kGatherTime, has_all_letters);
    const std::lock_guard lock(mutex_);
    text = show_news(wait);
  }
  const bool is_quiet = text.empty();
  if (is_quiet) {
    text = cat("Nothing came within ", time_text(time), ".\n", member_.remark_on_node(wait));
  }
  const std::lock_guard lock(mutex_);
  if (const std::size_t left = count_unshown() + kept.waiting; left > 0 && !is_quiet) {
    text += cat("Left out: at least ", plural(left, "more message"), ".\n");
  }
  if (!submitted_.empty()) {
    text += cat("Without a result yet: ", plural(submitted_.size(), "job"), " of yours.\n");
  }
  return cat(text, "Next: ", advice(), "wait_for_messages again, if you expect more.");
}

std::string Mailbox::adopt(Message call, const Wait& wait) {
  const std::lock_guard lock(mutex_);
  Item item = item_of_call(std::move(call));
  const std::string next = "Next: answer_call id=" + item.id;
  return show_one(std::move(item), wait) + next;
}

std::string Mailbox::answer(const std::string& id, const std::string& text, bool is_failure) {
  if (id.starts_with("job-")) throw Refusal{"That is a job's id.\nNext: finish_job."};
  std::list<Item> taken;  // a reply may wait for room, so not under the lock
  {
    const std::lock_guard lock(mutex_);
    erase_notice(id);
    const auto item = std::ranges::find_if(items_, [&](const Item& one) { return one.id == id; });
    if (item == items_.end()) {
      throw Refusal{
          cat("No call ", in_quotes(id),
              " is open. It is answered, its caller has stopped waiting, or it is older than ",
              time_text(member_.terms.hold), ".\nNext: ", advice(),
              "send_letter to reach its caller.")};
    }
    taken.splice(taken.end(), items_, item);
  }
  const Message& call = *taken.front().message;
  is_failure ? call.fail(text) : call.finish(text);
  return cat("Sent to ", in_quotes(call.sender()), ", who gets it if it still waits.\n",
             "Next: wait_for_messages, if you expect more.");
}

std::string Mailbox::call(const std::string& whom, const std::string& text, Wait& wait,
                          Duration time) {
  if (const std::lock_guard lock(mutex_); own_calls_.size() >= kOwnCallsMax) {
    throw Refusal{cat(kOwnCallsMax, " of your calls wait for a reply.\nNext: wait_for_messages.")};
  }
  member_.check_node();
  const auto end = Clock::now() + member_.terms.hold;  // before the library's, which rings the bell
  OwnCall own{member_.quoter.make_id("call"), whom,
              member_.bell.attach(member_.agent.begin_call(whom, text, member_.terms.hold)), end};
  std::optional<Item> reply;
  if (wait.until(time, [&] { return (reply = poll_reply(own)).has_value(); })) {
    const bool is_bad = reply->is_bad;
    const std::lock_guard lock(mutex_);
    const std::string words = show_one(*std::move(reply), wait);
    if (is_bad) throw Refusal{words + "Next: list_agents, or send_letter."};
    return words + "Next: call_agent again, if you have another question.";
  }
  const std::string id = own.id;
  own.replies = attach(std::move(own.replies));
  own.shown_by = wait.request();
  const std::lock_guard lock(mutex_);
  // Closing its source revokes the call. settle() does that for a later cancellation.
  if (wait.is_ended()) throw Refusal{"The call was cancelled.\nNext: call_agent, to ask again."};
  own_calls_.push_back(std::move(own));
  member_.bell.ring();
  return cat("No reply yet to your ", id, ". It stays open for ", time_text(member_.terms.hold),
             ", so do not repeat it.\nNext: wait_for_messages brings the reply.");
}

std::string Mailbox::submit(const std::string& queue, const std::string& text,
                            const WriteOptions& options) {
  std::unique_lock lock(mutex_);
  if (submitted_.size() >= kSubmittedMax) {
    throw Refusal{cat(plural(kSubmittedMax, "job"),
                      " of yours have no result yet.\nNext: wait_for_messages.")};
  }
  if (!results_) {
    lock.unlock();
    auto made = std::make_shared<Source>(
        attach(member_.is_remembered() ? member_.agent.kept_results()
                                       : member_.agent.results(member_.terms.timeout)));
    lock.lock();
    if (!results_) results_ = std::move(made);
  }
  const auto results = results_;
  ++submits_;
  lock.unlock();
  const absl::Cleanup at_end = [&] {
    --submits_;
    member_.bell.ring();
  };
  const auto [count, job] = member_.agent.submit_with(queue, text, options, results.get());
  if (count == 0) {
    return cat("Not stored again: ", job_name(job), " has that key.", await_duplicate(queue, job));
  }
  lock.lock();
  submitted_[job] = {queue};
  return cat("The queue ", in_quotes(queue), " keeps it as ", job_name(job),
             " until an agent has finished it.\nNext: wait_for_messages brings its result.");
}

// Makes wait_for_messages bring the result of a key's first job. Returns the end of a tool's text.
std::string Mailbox::await_duplicate(const std::string& queue, std::uint64_t job) {
  constexpr char kComes[] = "\nNext: wait_for_messages brings its result.";
  const auto is_expected = [&] { return submitted_.contains(job) || has_unshown_result(job); };
  if (const std::lock_guard lock(mutex_); is_expected()) return kComes;
  try {
    (void)member_.queue(queue).result(job);  // a watcher would report these errors only later
  } catch (const Error& error) {
    if (error.code() != DIST_AGENT_NOT_FOUND) throw;
    return " Its result is no longer kept.\nNext: submit_job with another key, to run it again.";
  }
  const std::lock_guard lock(mutex_);
  if (is_expected()) return kComes;
  if (!watcher_) watcher_ = std::make_shared<Source>(attach(job_watcher(member_.agent)));
  member_.queue(queue).watch(job, *watcher_);
  submitted_[job] = {queue, true};
  return kComes;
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
    const bool waits = item.kind == Kind::kCall || !item.showing.is_shown();
    if (item.kind == Kind::kLetter || !waits) continue;
    if (++count <= kTextsMax) text += words_of(item, kShortBytesMax);
  }
  if (count > kTextsMax) text += cat("Left out: ", plural(count - kTextsMax, "message"), ".\n");
  if (text.empty()) return "The inbox is empty.";
  return member_.terms.is_read_only ? text : text + "Next: wait_for_messages takes them.";
}

// ---- what the client has ----

void Mailbox::settle(RequestNumber request, Fate fate) {
  const std::lock_guard lock(mutex_);
  items_.remove_if([&](Item& item) {
    if (!item.showing.settle(request, fate) || item.kind == Kind::kCall) return false;
    // If it fails, the letter comes again.
    if (item.kind == Kind::kLetter) (void)dist_agent_finish(item.message->handle(), "", 0);
    return true;
  });
  own_calls_.remove_if([&](OwnCall& call) {
    if (call.shown_by != request) return false;
    call.shown_by = RequestNumber::kNone;
    return fate == Fate::kLost;
  });
  member_.bell.ring();
}

void Mailbox::show_calls_again() {
  const std::lock_guard lock(mutex_);
  for (Item& item : items_) {
    if (item.kind != Kind::kCall || !item.showing.is_shown()) continue;
    item.showing = {};
    item.showing.mark_as_repeat();
  }
  member_.bell.ring();
}

bool Mailbox::has_shown(RequestNumber request) {
  const std::lock_guard lock(mutex_);
  return std::ranges::count(own_calls_, request, &OwnCall::shown_by) > 0 ||
         std::ranges::any_of(items_,
                             [&](const Item& item) { return item.showing.is_shown_by(request); });
}

void Mailbox::on_revoked(std::uint64_t request) {
  std::list<Item> revoked;  // a call fails when it ends, which may wait for room
  const std::lock_guard lock(mutex_);
  const auto call = std::ranges::find_if(items_, [request](const Item& item) {
    return item.kind == Kind::kCall && item.message->request() == request;
  });
  if (call == items_.end()) return;
  if (call->showing.is_shown()) {
    push_notice(call->id,
                cat("The caller of ", call->id, " has stopped waiting, or the call is older than ",
                    time_text(member_.terms.hold), ". Stop working on it."));
  }
  revoked.splice(revoked.end(), items_, call);
}

}  // namespace ringroad::mcp
