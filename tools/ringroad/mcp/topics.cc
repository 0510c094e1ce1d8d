#include "tools/ringroad/mcp/topics.h"

#include <algorithm>
#include <utility>

#include "dataplane/system/text.h"

namespace ringroad::mcp {
namespace {

constexpr std::size_t kFollowedMax = 32;  // for another, the one that was unused longest ends

}  // namespace

bool is_pattern(std::string_view name) { return name.find_first_of("*>") != name.npos; }

std::shared_ptr<Topics::Followed> Topics::open(const std::string& topic,
                                               std::optional<std::uint64_t> from) {
  {
    const std::lock_guard lock(mutex_);
    if (from) followed_.erase(topic);
    if (const auto known = followed_.find(topic); known != followed_.end()) return known->second;
  }
  const Terms& terms = member_.terms;
  const bool is_named = terms.has_lasting_name && !terms.is_read_only;
  const std::string follower(is_named ? member_.agent.name() : "");
  try {
    if (from && is_named) {
      member_.agent.remove_follower(DIST_AGENT_TOPIC, topic, follower, terms.timeout);
    }
  } catch (const Error& error) {
    if (error.code() != DIST_AGENT_NOT_FOUND && error.code() != DIST_AGENT_UNSUPPORTED) throw;
  }
  const FollowOptions options{.since = from ? Since::position(*from) : Since::beginning(),
                              .follower = follower,
                              .timeout = terms.timeout};
  const auto made = std::make_shared<Followed>(Followed{
      {}, member_.bell.attach(member_.agent.topic(topic).follow(options)), 0, Clock::now()});
  const std::lock_guard lock(mutex_);
  if (followed_.size() >= kFollowedMax) {
    followed_.erase(
        std::ranges::min_element(followed_, {}, [](const auto& one) { return one.second->used; }));
  }
  return followed_.try_emplace(topic, made).first->second;
}

std::string Topics::follow(const std::string& topic, std::optional<std::uint64_t> from, Wait& wait,
                           Duration time) {
  if (from && is_pattern(topic)) {
    throw Refusal{"A pattern has no position.\nNext: follow_topic with one topic's name."};
  }
  const std::shared_ptr<Followed> followed = open(topic, from);
  wait.until(time, [&] {
    const std::lock_guard lock(mutex_);
    followed->used = Clock::now();
    while (followed->events.size() <= followed->shown + kTextsMax) {  // one more shows a rest
      auto event = followed->source.poll();
      if (!event) break;
      followed->events.push_back(*std::move(event));
    }
    return followed->events.size() > followed->shown;
  });
  const std::uint64_t last = is_pattern(topic) ? 0 : member_.glance(DIST_AGENT_TOPIC, topic).last;
  const std::lock_guard lock(mutex_);
  const std::size_t end = std::min(followed->events.size(), followed->shown + kTextsMax);
  if (end == followed->shown || wait.is_ended()) {
    return cat("No new event came within ", time_text(time),
               ". Later ones wait for you.\nNext: follow_topic again, or list_streams.");
  }
  std::string text;
  for (; followed->shown < end; ++followed->shown) {
    text += member_.quote_event(followed->events[followed->shown]);
  }
  const std::uint64_t position = followed->events[end - 1].position();
  if (position != 0 && position < last) {
    return cat(text, "Left out: ", plural(last - position, "later event"),
               ".\nNext: follow_topic again; with from=", last, " it skips to the last one.");
  }
  if (end < followed->events.size()) text += "Left out: at least 1 later event.\n";
  return text + "Next: follow_topic again for later events.";
}

void Topics::confirm() {
  const std::lock_guard lock(mutex_);
  for (const auto& [topic, followed] : followed_) {
    // The first one last, so that the position is saved in one write.
    for (; followed->shown > 0; --followed->shown) {
      followed->events.erase(followed->events.begin() +
                             static_cast<std::ptrdiff_t>(followed->shown - 1));
    }
  }
}

void Topics::show_again() {
  const std::lock_guard lock(mutex_);
  for (const auto& [topic, followed] : followed_) followed->shown = 0;
  member_.bell.ring();
}

bool Topics::has_shown() {
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(followed_, [](const auto& one) { return one.second->shown > 0; });
}

}  // namespace ringroad::mcp
