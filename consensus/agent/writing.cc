// How entries get into streams, and events to the followers of a live topic.
#include <algorithm>
#include <utility>

#include "consensus/agent/agent.h"
#include "consensus/machine/payload.h"
#include "dataplane/base/gateway_name.h"

namespace ringroad::agent {

namespace {

// Of a call that waits, and of one source of receipts with those that are not read.
constexpr std::size_t kCallAheadBytes = 2 << 20, kPostedBytesMax = 32 << 20;
// A request that is under way at the deadline ends within it, and tells why.
constexpr Nanos kEndPatience = milliseconds(300);

// The node may be restarting.
dist_agent_error_t await_dataplane(Line& line, Nanos deadline) {
  constexpr Nanos kLookInterval = milliseconds(10);
  do {
    if (line.now() >= deadline)
      return fail(DIST_AGENT_UNAVAILABLE,
                  "live events were not sent: this node's dataplane is gone");
    if (const auto error = line.pause(kLookInterval)) return error;
  } while (!line.is_attached());
  return DIST_AGENT_OK;
}

// Events that were on their way when the dataplane ended are lost, and followers see them as
// missed.
dist_agent_error_t send_live(Agent& agent, const std::string& topic,
                             std::span<const dist_agent_bytes_t> events, Nanos begun_at,
                             Nanos deadline, dist_agent_written_t& written,
                             const char* to = nullptr) {
  if (const auto error =
          agent.line().is_attached() ? DIST_AGENT_OK : await_dataplane(agent.line(), deadline))
    return error;
  Nanos now = begun_at;
  for (const dist_agent_bytes_t& event : events) {
    while (!agent.live().add(topic, {}, bytes_of(event), {false, to}, now)) {
      if (const auto error =
              agent.live().flush() ? DIST_AGENT_OK : await_dataplane(agent.line(), deadline))
        return error;
      if (now > deadline + kEndPatience) {
        return fail(DIST_AGENT_TIMEOUT, "topic " + topic + ": its followers read too slowly");
      }
      agent.line().give_way();
      now = agent.line().now();
    }
    ++written.count;
  }
  return agent.live().flush_soon(begun_at) ? DIST_AGENT_OK
                                           : await_dataplane(agent.line(), deadline);
}

// A gateway does not read kept topics for its clients' subscriptions. So it gets a live copy.
std::vector<std::string> gateways_following(Agent& agent, const std::string& topic) {
  const std::vector<Address>& followers = agent.live().followers_of(topic);
  std::vector<std::string> gateways;
  if (followers.empty()) return gateways;
  const auto note = [&](std::string_view node, const Address& address) {
    if (std::ranges::binary_search(followers, address)) {
      gateways.push_back(join(kGatewayNamePrefix, node));
    }
  };
  agent.directory().for_each(join(kAgentNames, kGatewayNamePrefix), note);
  return gateways;
}

void tell_gateways(Agent& agent, const std::string& topic,
                   std::span<const dist_agent_bytes_t> events, Nanos deadline) {
  if (agent.directory().version() == 0 && agent.directory().sync(deadline)) return;
  for (const std::string& gateway : gateways_following(agent, topic)) {
    dist_agent_written_t sent{};
    (void)send_live(agent, topic, events, agent.line().now(), deadline, sent, gateway.c_str());
  }
}

// Adds entries that are kept to what a write came to.
void add_written(const Written& some, dist_agent_written_t& written) {
  if (written.count == 0) written.first = some.first;
  written.count += some.is_duplicate ? 0 : some.tokens.size();
}

// One write that nobody waits for.
class Write final : public Source {
 public:
  Write(std::shared_ptr<Agent> agent, std::string stream)
      : Source(std::move(agent)), stream_(std::move(stream)) {}

  void begin(const Entry& model, std::span<const dist_agent_bytes_t> entries,
             const WriteOptions& options, Nanos deadline) {
    first_id_ = model.id;
    entries_ = entries.size();
    if (entries.empty()) return finish(DIST_AGENT_OK, {});
    if (is_of_topic()) gateways_ = gateways_following(agent(), stream_.substr(2));
    author_->on_written = [this](const Written& some) {
      if (some.error == DIST_AGENT_OK) add_written(some, written_);
      if (some.error != DIST_AGENT_OK || author_->unwritten_bytes == 0)
        finish(some.error, some.why);
    };
    timer_ = agent().line().at(deadline + kEndPatience, [this] {
      const auto error = Reply{}.fail(stream_words(stream_));
      finish(error, last_error());
    });
    const auto appender = agent().appenders().of(stream_);
    Draft draft{.head = model, .deadline = deadline, .options = options};
    for (const dist_agent_bytes_t& entry : entries) {
      draft.data = bytes_of(entry);
      appender->add(author_, draft);
      if (model.id != 0) ++draft.head.id;
      if (!gateways_.empty()) events_.emplace_back(text_in(draft.data));
    }
    appender->go_on();
  }

 private:
  bool is_of_topic() const { return first_id_ == 0; }

  void on_close() override {
    author_->has_given_up = true;
    agent().line().cancel(timer_);
  }

  void finish(dist_agent_error_t error, std::string_view why) {
    on_close();
    const std::string name = stream_.substr(2);
    events_.resize(std::min<std::size_t>(events_.size(), written_.count));
    for (const std::string& gateway : gateways_) {
      for (const std::string& event : events_)
        (void)agent().live().add(name, {}, bytes_in(event), {false, gateway.c_str()},
                                 agent().line().now());
      (void)agent().live().flush();
    }
    const bool is_duplicate = error == DIST_AGENT_OK && written_.count < entries_;
    auto receipt = agent().make_message(DIST_AGENT_RECEIPT, name, "", bytes_in(why));
    receipt->error = error;
    receipt->id = is_of_topic() || is_duplicate ? written_.first : first_id_;
    receipt->position = written_.count;
    push(std::move(receipt));
    end(DIST_AGENT_INVALID_ARGUMENT, "the write has ended");
  }

  const std::string stream_;
  const std::shared_ptr<Author> author_ = std::make_shared<Author>();
  std::uint64_t first_id_ = 0, entries_ = 0;
  dist_agent_written_t written_{};
  std::vector<std::string> gateways_, events_;
  Line::Timer timer_;
};

class Receipts final : public Source {
 public:
  Receipts(std::shared_ptr<Agent> agent, Nanos patience)
      : Source(std::move(agent)), patience_(patience) {}

  void begin() {
    author_->adds_singly = true;
    author_->on_written = [weak = std::weak_ptr(self<Receipts>())](const Written& written) {
      if (const auto receipts = weak.lock()) receipts->tell(written);
    };
  }
  bool has_room() const { return author_->unwritten_bytes + queued_bytes() < kPostedBytesMax; }
  const std::shared_ptr<Author>& author() const { return author_; }
  Nanos patience() const { return patience_; }

  // Until the program has read that a stream's posts have stopped, further ones fail as well.
  bool fails_at_once(std::string_view stream, std::uint64_t token) {
    const auto stop = stops_.empty() ? stops_.end() : stops_.find(stream);
    if (stop == stops_.end()) return false;
    tell({.tokens = {&token, 1}, .error = stop->second.error, .why = stop->second.why});
    return true;
  }

 private:
  struct Stop {
    std::uint64_t receipt = 0;  // how many came before it
    dist_agent_error_t error = DIST_AGENT_OK;
    std::string why;
  };

  void on_taken() override {
    ++taken_;
    if (!stops_.empty())
      std::erase_if(stops_, [this](const auto& one) { return one.second.receipt < taken_; });
  }

  void tell(const Written& written) {
    if (!written.stopped_stream.empty()) {
      stops_.try_emplace(std::string(written.stopped_stream), told_, written.error,
                         std::string(written.why));
    }
    told_ += written.tokens.size();
    defer(written.tokens.size() * sizeof(Message),
          [this, tokens = std::vector(std::from_range, written.tokens), next = std::size_t{0},
           first = written.first, error = written.error, why = std::string(written.why),
           history = agent().line().history()] mutable {
            auto receipt = agent().make_message(DIST_AGENT_RECEIPT, "", "", bytes_in(why));
            receipt->id = tokens[next];
            receipt->error = error;
            receipt->position = first + (error == DIST_AGENT_OK ? next : 0);
            if (receipt->position != 0) receipt->history = history;
            push_stamped(std::move(receipt));
            return ++next < tokens.size();
          });
  }

  const Nanos patience_;
  const std::shared_ptr<Author> author_ = std::make_shared<Author>();
  std::uint64_t told_ = 0, taken_ = 0;
  std::map<std::string, Stop, std::less<>> stops_;
};

dist_agent_error_t append_to_topic(Agent& agent, const std::string& topic,
                                   std::span<const dist_agent_bytes_t> events,
                                   const WriteOptions& options, Nanos deadline,
                                   dist_agent_written_t& written) {
  const auto error = append(agent, stream_name(DIST_AGENT_TOPIC, topic), agent.new_entry(), events,
                            deadline, written, options);
  if (written.count > 0) tell_gateways(agent, topic, events.first(written.count), deadline);
  if (error != DIST_AGENT_NOT_FOUND) return error;
  return fail(error, "topic " + topic +
                         " was durable and has been removed, so the event was not stored; fix: "
                         "declare it again, or publish live events from a new agent");
}

// The entries name their subject, and the cluster finds their stream.
dist_agent_error_t append_by_subject(Agent& agent, const std::string& topic, bool are_jobs,
                                     std::span<const dist_agent_bytes_t> events,
                                     WriteOptions options, Nanos deadline,
                                     dist_agent_written_t& written) {
  const std::string headers = join(machine::kSubjectHeader, topic, "\r\n");
  const Entry model = agent.new_entry();
  machine::PostTerms terms{.subject = bytes_in(topic)};
  options.terms = &terms;
  const auto draft_of = [&](std::size_t i) {
    terms.size_bytes = static_cast<std::uint32_t>(headers.size() + events[i].size);
    Draft draft{.head = model,
                .headers = bytes_in(headers),
                .data = bytes_of(events[i]),
                .deadline = deadline,
                .options = options};
    if (are_jobs) draft.head.id = agent.take_job_ids(topic, 1);
    return draft;
  };
  const auto error = append_each(agent, stream_name(DIST_AGENT_TOPIC, topic), events.size(),
                                 draft_of, deadline, written);
  if (error != DIST_AGENT_NOT_LAST) return error;
  return fail(DIST_AGENT_FULL, "topic " + topic +
                                   ": the NATS stream with this subject is full or sealed; fix: "
                                   "raise its limits, or purge it");
}

// The agent may not know the topic's followers yet.
dist_agent_error_t find_route(Agent& agent, const std::string& topic, Nanos deadline,
                              Route& route) {
  const bool is_new = !agent.routes().has_seen(topic);
  if (const auto error = agent.routes().look_up(topic, deadline, route)) return error;
  if (route == Route::kDurable) return DIST_AGENT_OK;
  // A command that publishes once would gain nothing by a lease.
  if (route == Route::kLive && (!is_new || agent.presence().has_entered()))
    agent.routes().lease().start(agent.name());
  agent.directory().begin_publishing();
  if (!is_new) return DIST_AGENT_OK;
  const auto error = agent.directory().sync(deadline);
  if (error != DIST_AGENT_OK) agent.routes().forget(topic);
  return error;
}

}  // namespace

dist_agent_error_t declare(Agent& agent, const std::string& stream, const machine::Keep& keep,
                           Nanos deadline) {
  Buffer value;
  const Reply reply = agent.line().ask(declaration(stream, keep, true, value), deadline);
  if (!reply.ok()) return reply.fail(stream_words(stream));
  if (!stream.starts_with(stream_name(DIST_AGENT_TOPIC, ""))) return DIST_AGENT_OK;
  agent.routes().set(stream.substr(2), Route::kDurable);
  const auto known = std::make_shared<std::pair<Signal, bool>>();
  await_publishers(agent.line(), [known] {
    known->second = true;
    known->first.notify_all();
  });
  const auto error = agent.line().wait(known->first, deadline, [&] { return known->second; });
  if (error != DIST_AGENT_TIMEOUT) return error;
  return fail(error, stream_words(stream) +
                         " is declared, but a publisher of live events has not confirmed that; "
                         "fix: declare it again, with a timeout above 3 s");
}

dist_agent_error_t append_each(Agent& agent, const std::string& stream, std::size_t count,
                               const std::function<Draft(std::size_t)>& draft_of, Nanos deadline,
                               dist_agent_written_t& written) {
  Signal changed;
  dist_agent_error_t error = DIST_AGENT_OK;
  std::string why;
  const auto author = std::make_shared<Author>();
  // Also after an exception, since the callback points into this frame.
  const std::unique_ptr<Author, void (*)(Author*)> gives_up(
      author.get(), [](Author* one) { one->has_given_up = true; });
  author->on_written = [&](const Written& some) {
    changed.notify_one();
    if (some.error == DIST_AGENT_OK) return add_written(some, written);
    error = some.error;
    why = some.why;
    author->has_given_up = true;
  };
  for (std::size_t added = 0;
       error == DIST_AGENT_OK && (added < count || author->unwritten_bytes > 0);) {
    const auto appender = agent.appenders().of(stream);
    while (added < count && author->unwritten_bytes < kCallAheadBytes) {
      appender->add(author, draft_of(added++));
    }
    appender->go_on();
    const std::size_t low = added == count ? 0 : kCallAheadBytes / 2;
    const auto waited = agent.line().wait(changed, deadline + kEndPatience, [&] {
      return error != DIST_AGENT_OK || author->unwritten_bytes <= low;
    });
    if (waited != DIST_AGENT_OK) {
      return Reply{.is_interrupted = waited == DIST_AGENT_INTERRUPTED, .body = {}}.fail(
          stream_words(stream));
    }
  }
  return error == DIST_AGENT_OK ? error : fail(error, why);
}

dist_agent_error_t append(Agent& agent, const std::string& stream, const Entry& model,
                          std::span<const dist_agent_bytes_t> data, Nanos deadline,
                          dist_agent_written_t& written, const WriteOptions& options) {
  const auto draft_of = [&](std::size_t i) {
    Draft draft{.head = model, .data = bytes_of(data[i]), .deadline = deadline, .options = options};
    if (model.id != 0) draft.head.id += i;
    return draft;
  };
  return append_each(agent, stream, data.size(), draft_of, deadline, written);
}

dist_agent_error_t submit(Agent& agent, const std::string& queue,
                          std::span<const dist_agent_bytes_t> jobs, Source* results,
                          const WriteOptions& options, Nanos deadline,
                          dist_agent_written_t& written) {
  if (const auto error = results ? results->expect_results(deadline) : DIST_AGENT_OK) return error;
  const std::string stream = stream_name(DIST_AGENT_QUEUE, queue);
  Entry model = agent.new_entry(agent.take_job_ids(stream, jobs.size()));
  model.results = results ? results->results() : 0;
  const auto error = append(agent, stream, model, jobs, deadline, written, options);
  const bool is_duplicate = error == DIST_AGENT_OK && written.count < jobs.size();
  if (!is_duplicate) written.first = model.id;
  return error;
}

dist_agent_error_t begin_write(Agent& agent, dist_agent_stream_t kind, const std::string& name,
                               std::span<const dist_agent_bytes_t> entries, Source* results,
                               const WriteOptions& options, Nanos deadline, SourceOut receipt) {
  const bool is_topic = kind == DIST_AGENT_TOPIC;
  if (is_topic && agent.routes().known(name, agent.line().now()) != Route::kDurable)
    return fail(DIST_AGENT_NOT_FOUND, "topic " + name + " is not known to be kept");
  if (const auto error = results ? results->expect_results(deadline) : DIST_AGENT_OK) return error;
  const std::string stream = stream_name(kind, name);
  Entry model = agent.new_entry(is_topic ? 0 : agent.take_job_ids(stream, entries.size()));
  model.results = results ? results->results() : 0;
  const auto write = std::make_shared<Write>(agent.shared_from_this(), stream);
  agent.sources.insert(receipt = write);
  write->begin(model, entries, options, deadline);
  return DIST_AGENT_OK;
}

dist_agent_error_t await_receipts(Agent& agent, Nanos patience, SourceOut source) {
  const auto receipts = std::make_shared<Receipts>(agent.shared_from_this(), patience);
  agent.sources.insert(source = receipts);
  receipts->begin();
  return DIST_AGENT_OK;
}

dist_agent_error_t post(Agent& agent, std::span<const dist_agent_post_t> posts, Source* source,
                        std::size_t& taken) {
  auto* const receipts = dynamic_cast<Receipts*>(source);
  const Nanos now = agent.line().now();
  Entry head = agent.new_entry();
  std::set<std::shared_ptr<Appender>> appenders;
  dist_agent_error_t error = DIST_AGENT_OK;
  for (const dist_agent_post_t& one : posts) {
    const Bytes headers = bytes_of(one.headers), data = bytes_of(one.data);
    if ((one.flags & DIST_AGENT_LIVE) != 0) {
      error = agent.line().require(Right::kPublish, one.name);
      if (error == DIST_AGENT_OK &&
          !agent.live().add(one.name, headers, data, {true, one.to}, now)) {
        error = fail(DIST_AGENT_FULL, "a follower has to catch up");
      }
    } else if (receipts == nullptr) {
      error = fail(DIST_AGENT_INVALID_ARGUMENT, "`receipts` is not from dist_agent_receipts()");
    } else if (!receipts->has_room()) {
      error = fail(DIST_AGENT_FULL, "32 MiB of posts are not kept yet, or receipts not read");
    } else if (const std::string stream = stream_name(one.kind, one.name);
               !receipts->fails_at_once(stream, one.token)) {
      head.id = one.kind == DIST_AGENT_TOPIC ? 0 : agent.take_job_ids(stream, 1);
      const auto appender = agent.appenders().of(stream);
      const std::uint64_t position = (one.flags & DIST_AGENT_IF_LAST) != 0
                                         ? std::min(one.last, machine::kKeptBytesMax) + 1
                                         : 0;
      if (appender->add(receipts->author(),
                        {head, headers, data, one.token, position, now + receipts->patience()}))
        appenders.insert(appender);
    }
    if (error != DIST_AGENT_OK) break;
    ++taken;
  }
  for (const auto& appender : appenders) appender->go_on();
  (void)agent.live().flush();
  return error;
}

dist_agent_error_t last_stored(Source& source, Nanos deadline, std::uint64_t& token) {
  constexpr Nanos kLookInterval = milliseconds(2);
  const auto* const receipts = dynamic_cast<Receipts*>(&source);
  if (receipts == nullptr)
    return fail(DIST_AGENT_INVALID_ARGUMENT, "`receipts` is not from dist_agent_receipts()");
  Line& line = source.agent().line();
  const std::shared_ptr<const Author> author = receipts->author();
  while (source.agent().appenders().has_entries_of(*author)) {
    if (line.now() >= deadline)
      return fail(DIST_AGENT_TIMEOUT, "the cluster has not said what became of the posts");
    if (const auto error = line.pause(kLookInterval)) return error;
  }
  if (author->is_last_unknown) {
    return fail(
        DIST_AGENT_UNAVAILABLE,
        "the cluster no longer knows which posts it has stored; fix: read the stream's end");
  }
  token = author->last_stored.value_or(token);
  return author->last_stored ? DIST_AGENT_OK : fail(DIST_AGENT_NOT_FOUND, "no post was stored");
}

std::uint32_t audience_of(Agent& agent, std::string_view name) {
  const auto is_other = [&](const Address& address) { return address != agent.line().address(); };
  std::uint32_t audience =
      std::ranges::any_of(agent.live().followers_of(name), is_other) ? DIST_AGENT_FOLLOWED : 0;
  const auto note = [&](std::string_view, const Address& address) {
    if (is_other(address)) audience |= DIST_AGENT_SERVED;
  };
  const Directory::Keys& keys = agent.directory().keys();
  if (const auto at = keys.find(join(kAgentNames, name)); at != keys.end()) note({}, at->second);
  agent.directory().for_each(join(kAgentServices, name, " "), note);
  return audience;
}

dist_agent_error_t publish(Agent& agent, const std::string& topic,
                           std::span<const dist_agent_bytes_t> events, std::int64_t timeout_ms,
                           dist_agent_written_t& written, const WriteOptions& options) {
  const Nanos now = agent.line().now(), deadline = deadline_in(timeout_ms, now);
  if (topic == kOrderedLogTopic && options.key.empty())
    return append_to_ordered_log(agent, events, deadline, written);
  if (const auto error = agent.line().require(Right::kPublish, topic)) return error;
  Route route = agent.routes().known(topic, now);
  if (route == Route::kLive && options.key.empty())
    return send_live(agent, topic, events, now, deadline, written);
  if (route == Route::kUnknown) {
    if (const auto error = find_route(agent, topic, deadline, route)) return error;
  }
  while (route == Route::kIntoStream || route == Route::kIntoQueue) {
    const auto error = append_by_subject(agent, topic, route == Route::kIntoQueue, events, options,
                                         deadline, written);
    // Followers of the subject do not read that stream.
    dist_agent_written_t sent{};
    (void)send_live(agent, topic, events.first(written.count), agent.line().now(), deadline, sent);
    if (error != DIST_AGENT_NOT_FOUND && error != DIST_AGENT_FULL) return error;
    // The stream may have given up the subject, and a topic may have it now.
    const std::string why = auto(last_error());  // a copy, since find_route() overwrites it
    const Route tried = route;
    if (const auto other = find_route(agent, topic, deadline, route);
        other || route == tried || written.count > 0)
      return fail(error, why);
  }
  if (route == Route::kDurable)
    return append_to_topic(agent, topic, events, options, deadline, written);
  if (options.key.empty())
    return send_live(agent, topic, events, agent.line().now(), deadline, written);
  return fail(DIST_AGENT_NOT_FOUND,
              "topic " + topic + " keeps nothing, so it has no idempotency keys; fix: declare it");
}

dist_agent_error_t list_streams(Agent& agent, std::string from, const std::string& end,
                                Nanos deadline,
                                const std::function<void(const machine::StreamItem&)>& visit) {
  for (bool has_more = true; has_more;) {
    const Reply reply = agent.line().ask(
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
