#include "tools/mcp/topics.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "dataplane/base/agent_names.h"
#include "dataplane/system/text.h"

namespace ringroad::mcp {
namespace {

constexpr std::size_t kFollowedMax = 32;
constexpr std::size_t kDroppedMax = 64;

}  // namespace

bool is_pattern(std::string_view name) { return name.find_first_of("*>") != name.npos; }

std::shared_ptr<Topics::Followed> Topics::open(const std::string& topic,
                                               std::optional<std::uint64_t> from,
                                               std::uint64_t history) {
  // A position of another history is refused here, before the saved one is removed.
  if (from && history != 0) {
    (void)member_.agent.topic(topic).follow(
        {.since = Since::position(*from, history), .timeout = member_.terms.timeout});
  }
  {
    const std::lock_guard lock(mutex_);
    if (from) followed_.erase(topic);
    if (const auto known = followed_.find(topic); known != followed_.end()) return known->second;
  }
  const Terms& terms = member_.terms;
  const bool is_named = member_.is_remembered() && topic != kOrderedLogTopic;
  const std::string follower(is_named ? member_.agent.name() : "");
  try {
    if (from && is_named) {
      member_.agent.remove_follower(DIST_AGENT_TOPIC, topic, follower, terms.timeout);
    }
  } catch (const Error& error) {
    if (error.code() != DIST_AGENT_NOT_FOUND && error.code() != DIST_AGENT_UNSUPPORTED) throw;
  }
  const FollowOptions options{.since = from ? Since::position(*from, history) : Since::beginning(),
                              .follower = follower,
                              .timeout = terms.timeout};
  const auto made = std::make_shared<Followed>(
      Followed{{}, member_.bell.attach(member_.agent.topic(topic).follow(options)), Clock::now()});
  const std::lock_guard lock(mutex_);
  if (followed_.size() >= kFollowedMax && !followed_.contains(topic)) drop_unused();
  return followed_.try_emplace(topic, made).first->second;
}

// A topic that another request reads is not dropped, since that promises its later events.
void Topics::drop_unused() {
  const auto is_read = [](const auto& one) { return one.second.use_count() > 1; };
  const auto oldest = std::ranges::min_element(
      followed_, {}, [&](const auto& one) { return std::pair(is_read(one), one.second->used); });
  if (is_read(*oldest) || dropped_.size() >= kDroppedMax) {
    throw Refusal{cat("You follow ", kFollowedMax, " topics, and none can be dropped now.\n",
                      "Next: finish a follow_topic of one of them, such as ",
                      in_quotes(oldest->first), ". A pattern follows many topics as one.")};
  }
  dropped_.push_back({oldest->first});
  followed_.erase(oldest);
}

std::string Topics::show_dropped(const Wait& wait) {
  const std::lock_guard lock(mutex_);
  std::vector<std::string> names;
  for (Dropped& one : dropped_) {
    if (one.showing.is_shown() || wait.is_ended()) continue;
    names.push_back(in_quotes(one.topic));
    one.showing.show(wait.request());
  }
  if (names.empty()) return "";
  return cat("Stopped following ", join(names, ", "), ": you can follow ", kFollowedMax,
             " topics at once. Its unread live events are lost, and so are new ones until you "
             "follow it again. A pattern follows many topics as one.\n");
}

bool Topics::collect(const std::string& topic, Followed& followed) {
  const std::lock_guard lock(mutex_);
  followed.used = Clock::now();
  std::size_t count = 0, bytes = 0;
  const auto add_up = [&](const Event& event) {
    if (event.showing.is_shown()) return;
    ++count;
    bytes += event.message.size();
  };
  std::ranges::for_each(followed.events, add_up);
  try {
    while (count <= kTextsMax && bytes < kShownBytesMax) {  // one more shows that there is a rest
      auto event = followed.source.poll();
      if (!event) break;
      add_up(followed.events.emplace_back(Event{*std::move(event)}));
    }
  } catch (const Error&) {
    if (count > 0) return true;
    followed_.erase(topic);  // its source has ended, so the next tool begins anew
    throw;
  }
  return count > 0;
}

std::string Topics::show(Followed& followed, std::uint64_t last, const Wait& wait) {
  const std::lock_guard lock(mutex_);
  if (wait.is_ended()) return "";
  std::string text;
  std::size_t shown = 0, left = 0;
  std::uint64_t position = 0;
  for (Event& event : followed.events) {
    if (event.showing.is_shown()) continue;
    if (shown == kTextsMax) {
      ++left;
      continue;
    }
    text += member_.quote_event(event.message, event.showing.remark());
    event.showing.show(wait.request());
    position = event.message.position();
    ++shown;
  }
  if (shown == 0) return "";
  if (position != 0 && position < last) {
    return cat(text, "Left out: ", plural(last - position, "later event"),
               ".\nNext: follow_topic again; with from=", last, " it skips to the last one.");
  }
  if (left > 0) text += cat("Left out: at least ", plural(left, "later event"), ".\n");
  return text + "Next: follow_topic again for later events.";
}

std::string Topics::follow(const std::string& topic, std::optional<std::uint64_t> from,
                           std::uint64_t history, Wait& wait, Duration time) {
  if (from && is_pattern(topic)) {
    throw Refusal{"A pattern has no position.\nNext: follow_topic with one topic's name."};
  }
  const std::shared_ptr<Followed> followed = open(topic, from, history);
  const auto end = Clock::now() + time;
  while (wait.until(time_until(end), [&] { return collect(topic, *followed); })) {
    const std::uint64_t last = is_pattern(topic) ? 0 : member_.glance(DIST_AGENT_TOPIC, topic).last;
    collect(topic, *followed);
    if (std::string text = show(*followed, last, wait); !text.empty())
      return show_dropped(wait) + text;
  }
  const std::uint64_t lost = followed->source.skipped();
  return cat(show_dropped(wait),
             lost == 0 ? "" : cat("Missed: ", plural(lost, "event"), ", now gone.\n"),
             "No new event came within ", time_text(time), ". Later ones wait for you.\n",
             member_.remark_on_node(wait), "Next: follow_topic again, or list_streams.");
}

void Topics::settle(RequestNumber request, Fate fate) {
  const std::lock_guard lock(mutex_);
  for (const auto& [topic, followed] : followed_) {
    // The first one last, so that the position is saved in one write.
    std::list<Event>& events = followed->events;
    for (auto at = events.end(); at != events.begin();) {
      if ((--at)->showing.settle(request, fate)) at = events.erase(at);
    }
  }
  dropped_.remove_if([&](Dropped& one) { return one.showing.settle(request, fate); });
  member_.bell.ring();
}

bool Topics::has_shown(RequestNumber request) {
  const std::lock_guard lock(mutex_);
  const auto is_of_request = [&](const auto& one) { return one.showing.is_shown_by(request); };
  if (std::ranges::any_of(dropped_, is_of_request)) return true;
  return std::ranges::any_of(followed_, [&](const auto& one) {
    return std::ranges::any_of(one.second->events, is_of_request);
  });
}

}  // namespace ringroad::mcp
