// How entries get into streams, and events to the followers of a live topic.
#include <algorithm>
#include <utility>

#include "dataplane/client/agent/agent.h"
#include "dataplane/system/clock.h"

namespace ringroad::agent {

namespace {

// A publisher takes a topic for live this long, before it looks whether it was declared since.
constexpr Nanos kLiveFor = seconds(1);
// A follower without room is waited for once.
constexpr Nanos kFollowerPatience = milliseconds(50);
constexpr std::size_t kLiveTopicsMax = 65'536;
constexpr Nanos kFullPauseMin = milliseconds(2), kFullPauseMax = milliseconds(100);

Bytes bytes_of(const dist_agent_bytes_t& data) {
  return {static_cast<const std::byte*>(data.data), data.size};
}

// As many as one request holds.
Buffer row_of(Agent& agent, Entry entry, std::span<const dist_agent_bytes_t> data) {
  Buffer row;
  entry.time_ns = static_cast<std::uint64_t>(wall_clock_now().count);
  for (const dist_agent_bytes_t& one :
       data.first(std::min<std::size_t>(data.size(), machine::kScanMax))) {
    entry.data = bytes_of(one);
    const Buffer bytes = agent.encode_entry(entry);
    if (row.size() + sizeof(std::uint32_t) + bytes.size() > agent.line().value_bytes_max()) break;
    machine::append_item(machine::EntryItem{bytes}, row);
    if (entry.id != 0) ++entry.id;
  }
  return row;
}

const std::vector<Address>& followers_of(Agent& agent, const std::string& topic) {
  Agent::LiveTopic& live = agent.live_topics[topic];
  const std::uint64_t version = agent.directory().version();
  if (std::exchange(live.directory_version, version) == version) return live.followers;
  live.followers.clear();
  agent.directory().for_each(kFollows, [&](std::string_view rest, const Address& address) {
    if (matches(rest.substr(0, rest.find(' ')), topic)) live.followers.push_back(address);
  });
  std::ranges::sort(live.followers);
  live.followers.erase(std::unique(live.followers.begin(), live.followers.end()),
                       live.followers.end());
  return live.followers;
}

dist_agent_error_t send_live(Agent& agent, Lock& lock, const std::string& topic,
                             std::span<const dist_agent_bytes_t> events,
                             dist_agent_written_t& written) {
  const std::vector<Address> followers = followers_of(agent, topic);
  for (const dist_agent_bytes_t& event : events) {
    const Buffer note = agent.encode_note({.type = Note::Type::kEvent,
                                           .number = agent.live_topics[topic].events++,
                                           .name = bytes_in(topic),
                                           .data = bytes_of(event)});
    for (const Address& follower : followers) {
      dist_net_error_t error = agent.line().send(follower, note);
      if (error == DIST_NET_WOULD_BLOCK && !agent.stuck_followers.contains(follower)) {
        error = agent.line().send(lock, follower, note, monotonic_now() + kFollowerPatience);
      }
      if (error == DIST_NET_DISCONNECTED) {
        return fail(DIST_AGENT_UNAVAILABLE, "topic " + topic + ": this node's dataplane is gone");
      }
      if (error == DIST_NET_WOULD_BLOCK) agent.stuck_followers.insert(follower);
      if (error == DIST_NET_SUCCESS) agent.stuck_followers.erase(follower);
    }
    ++written.count;
  }
  return DIST_AGENT_OK;
}

}  // namespace

machine::Keep default_keep(const std::string& stream) {
  const bool is_queue = stream.starts_with(stream_name(DIST_AGENT_QUEUE, "")) ||
                        stream.starts_with(stream_name(DIST_AGENT_INBOX, ""));
  return {.is_queue = is_queue,
          .when_full = is_queue ? machine::WhenFull::kWait : machine::WhenFull::kDropOldest};
}

RegistryQuestion declaration(const std::string& stream, const machine::Keep& keep,
                             bool is_only_if_absent, Buffer& value) {
  machine::append_item(keep, value);
  return {
      .request = {.kind = Kind::kDeclare,
                  .flags = static_cast<std::uint16_t>(is_only_if_absent ? machine::kIfAbsent : 0),
                  .key = bytes_in(stream),
                  .value = value}};
}

RegistryQuestion look_at(const std::string& stream, bool may_be_stale) {
  RegistryQuestion question{.request = {.kind = Kind::kReadStream,
                                        .key = bytes_in(stream),
                                        .position = machine::LogPosition{machine::kKeptBytesMax}}};
  if (may_be_stale) question.consistency = DIST_REGISTRY_STALE;
  return question;
}

// One request is under way at a time, so entries keep their order when a leader changes.
dist_agent_error_t append(Agent& agent, Lock& lock, const std::string& stream, Entry model,
                          std::span<const dist_agent_bytes_t> data, Nanos deadline,
                          dist_agent_written_t& written) {
  Line& line = agent.line();
  for (Nanos pause = kFullPauseMin; !data.empty();) {
    const Buffer row = row_of(agent, model, data);
    Reply reply =
        line.ask(lock, {.request = {.kind = Kind::kPublish, .key = bytes_in(stream), .value = row}},
                 deadline);
    const machine::Answer answer = reply.answer();
    if (reply.ok()) {
      const std::size_t count = std::min<std::size_t>(answer.count, data.size());
      if (written.first == 0) written.first = answer.value;
      written.count += count;
      if (model.id != 0) model.id += count;
      data = data.subspan(count);
      pause = kFullPauseMin;
      continue;
    }
    if (reply.error == DIST_REGISTRY_NOT_FOUND && default_keep(stream).is_queue) {
      Buffer value;
      reply = line.ask(lock, declaration(stream, default_keep(stream), true, value), deadline);
      if (reply.ok()) continue;
    }
    // The last try needs time for its answer, which names who holds the stream up.
    const bool waits = answer.status == machine::Status::kNoRoom &&
                       answer.value == static_cast<std::uint64_t>(machine::WhenFull::kWait) &&
                       monotonic_now() + pause + kFullPauseMax < deadline;
    if (!waits) return reply.fail(stream_words(stream));
    if (const auto error = line.pause(lock, pause); error != DIST_AGENT_OK) return error;
    pause = std::min(pause * 2, kFullPauseMax);
  }
  return DIST_AGENT_OK;
}

// A topic is kept unless it is known to be live.
dist_agent_error_t publish(Agent& agent, Lock& lock, const std::string& topic,
                           std::span<const dist_agent_bytes_t> events, Nanos deadline,
                           dist_agent_written_t& written) {
  const auto known = agent.live_topics.find(topic);
  const bool was_live = known != agent.live_topics.end();
  if (was_live && monotonic_now() < known->second.known_until) {
    return send_live(agent, lock, topic, events, written);
  }
  const std::string stream = stream_name(DIST_AGENT_TOPIC, topic);
  if (!agent.kept_topics.contains(topic)) {
    // A write would raise the cluster's level. Later looks need no leader, as live events do not.
    const Reply look = agent.line().ask(lock, look_at(stream, was_live), deadline);
    if (!look.ok() && look.error != DIST_REGISTRY_UNSUPPORTED) {
      return look.fail(stream_words(stream));
    }
    if (agent.kept_topics.size() == kLiveTopicsMax) agent.kept_topics.clear();
    if (look.ok() && look.answer().value != 0) agent.kept_topics.insert(topic);
  }
  if (agent.kept_topics.contains(topic)) {
    agent.live_topics.erase(topic);
    const auto error = append(agent, lock, stream, {}, events, deadline, written);
    if (error == DIST_AGENT_NOT_FOUND) agent.kept_topics.erase(topic);
    if (error != DIST_AGENT_NOT_FOUND || written.count > 0) return error;
  }
  if (!was_live) {
    if (const auto error = agent.directory().sync(lock, deadline); error != DIST_AGENT_OK) {
      return error;
    }
    if (agent.live_topics.size() == kLiveTopicsMax) agent.live_topics.clear();
  }
  agent.live_topics[topic].known_until = monotonic_now() + kLiveFor;
  return send_live(agent, lock, topic, events, written);
}

dist_agent_error_t list_streams(Agent& agent, Lock& lock, std::string from, const std::string& end,
                                Nanos deadline,
                                const std::function<void(const machine::StreamItem&)>& visit) {
  for (bool has_more = true; has_more;) {
    const Reply reply = agent.line().ask(
        lock,
        {.request = {.kind = Kind::kListStreams, .key = bytes_in(from), .end = bytes_in(end)}},
        deadline);
    if (!reply.ok()) return reply.fail("the list of streams");
    machine::AnswerReader reader = reply.reader();
    for (machine::StreamItem item; reader.take(item);) {
      visit(item);
      from = machine::successor(item.name);
    }
    has_more = reader.answer().more;
  }
  return DIST_AGENT_OK;
}

}  // namespace ringroad::agent
