// Inspects, lists and cancels jobs, submits dead letters again, and changes a queue's rules.
#include <algorithm>
#include <array>

#include "consensus/agent/agent.h"

namespace ringroad::agent {

namespace {

constexpr std::size_t kResubmitStep = 256, kResubmitStepBytes = 4 << 20;

struct FoundJob {
  Reply reply;  // holds the entry's bytes
  Entry entry;
  std::uint64_t stream = 0, position = 0;
  machine::Revision indexed_id;  // 0: only the position names it
};

std::string job_words(const std::string& stream, std::uint64_t id) {
  return join("job ", std::to_string(id), " of ", stream_words(stream));
}

dist_agent_error_t no_such_job(const std::string& stream, std::uint64_t id) {
  return fail(DIST_AGENT_NOT_FOUND,
              job_words(stream, id) + ": it has ended, or there never was one");
}

bool take_job(std::uint64_t id, FoundJob& job) {
  machine::AnswerReader reader = job.reply.reader();
  job.stream = reader.answer().value;
  for (machine::LogItem item; job.reply.ok() && reader.take(item);) {
    job.entry = decode_entry(item.payload).value_or(Entry{});
    job.position = item.position.value;
    if (job.entry.id == id) return true;
  }
  return false;
}

// The index lacks jobs that were stored without an id, and a few others. Those are searched.
dist_agent_error_t find_job(Line& line, const std::string& stream, std::uint64_t id, Nanos deadline,
                            FoundJob& job) {
  if (id == 0) return no_such_job(stream, id);
  job.indexed_id = machine::Revision{id};
  job.reply = line.ask(
      {.request = {.kind = Kind::kReadJob, .key = bytes_in(stream), .revision = job.indexed_id}},
      deadline);
  if (job.reply.ok()) return take_job(id, job) ? DIST_AGENT_OK : no_such_job(stream, id);
  if (job.reply.error != DIST_REGISTRY_NOT_FOUND) return job.reply.fail(job_words(stream, id));
  job.indexed_id = {};
  const std::uint64_t last = job.reply.reader().next().number;
  for (machine::LogPosition at{1}; at.value <= last; at.value = job.position + 1) {
    job.reply =
        line.ask({.request = {.kind = Kind::kReadStream, .key = bytes_in(stream), .position = at},
                  .consistency = DIST_REGISTRY_LEASE},
                 deadline);
    if (!job.reply.ok()) return job.reply.fail(job_words(stream, id));
    if (take_job(id, job)) return DIST_AGENT_OK;
    if (job.reply.answer().count == 0) break;
  }
  return no_such_job(stream, id);
}

// `state` points into `reply`.
dist_agent_error_t read_state(Line& line, const std::string& stream, const FoundJob& job,
                              Nanos deadline, Reply& reply, machine::JobItem& state) {
  Buffer position;
  if (job.indexed_id.value == 0)
    machine::append_item(machine::PositionItem{job.position}, position);
  reply = line.ask({.request = {.kind = Kind::kListJobs,
                                .key = bytes_in(stream),
                                .value = position,
                                .revision = job.indexed_id,
                                .after = job.stream}},
                   deadline);
  if (!reply.ok()) return reply.fail(job_words(stream, job.entry.id));
  const bool is_there = reply.reader().take(state) && state.state != machine::JobState::kGone;
  return is_there ? DIST_AGENT_OK : no_such_job(stream, job.entry.id);
}

// Empty if it cannot be read. A large letter has its headers in its first piece.
std::string error_of_dead_letter(Line& line, const std::string& stream, const FoundJob& job,
                                 Nanos deadline) {
  Bytes body = job.entry.body;
  Reply reply;
  if (job.entry.pieces_bytes != 0) {
    reply = line.ask({.request = {.kind = Kind::kReadStream,
                                  .key = bytes_in(stream),
                                  .revision = machine::Revision{job.position},
                                  .position = machine::LogPosition{1},
                                  .after = job.stream,
                                  .limit = 1}},
                     deadline);
    if (machine::LogItem piece; reply.reader().take(piece))
      body = piece.payload.subspan(machine::kEntryBytesMin);
  }
  if (body.size() < job.entry.headers_bytes) return "";
  return std::string(
      decode_dead_letter(job.entry.results, body.first(job.entry.headers_bytes)).error);
}

void show_job(const FoundJob& job, dist_agent_job_state_t state, const machine::JobItem& item,
              const std::string& why, const std::function<void(const dist_agent_job_t&)>& visit) {
  static constexpr std::array kStateNames = {"",         "waiting", "delayed",
                                             "reserved", "running", "dead"};
  static_assert(static_cast<int>(machine::JobState::kRunning) == DIST_AGENT_JOB_RUNNING);
  const std::string sender(text_in(job.entry.sender));
  visit({.id = job.entry.id,
         .state = state,
         .state_name = kStateNames[state],
         .attempts = state == DIST_AGENT_JOB_DEAD ? job.entry.attempt : item.attempts,
         .due_in_ms = static_cast<std::uint64_t>(item.due_in.count / 1'000'000),
         .time_ns = job.entry.time_ns,
         .size = job.entry.body.size() + job.entry.pieces_bytes - job.entry.headers_bytes,
         .sender = sender.c_str(),
         .last_error = why.c_str(),
         .position = job.position});
}

// The first entries that the stream keeps from that position on.
Reply read_from(Line& line, const std::string& stream, std::uint64_t position, std::uint32_t limit,
                Nanos deadline) {
  return line.ask({.request = {.kind = Kind::kReadStream,
                               .key = bytes_in(stream),
                               .position = machine::LogPosition{position},
                               .limit = limit}},
                  deadline);
}

// Each has a key, so that a step can be repeated, also by two programs at once.
dist_agent_error_t move_back(Agent& agent, dist_agent_stream_t usual_kind,
                             const std::vector<MessagePointer>& letters, Nanos deadline,
                             std::uint64_t& count) {
  const Message& last = *letters.back();
  std::map<dist_agent_stream_t, std::vector<const Message*>> by_kind;
  for (const auto& letter : letters) {
    const DeadLetter marks = decode_dead_letter(letter->results, {});
    const auto kind = marks.is_of_inbox ? DIST_AGENT_INBOX : DIST_AGENT_QUEUE;
    if (!marks.is_lost) by_kind[letter->results == 0 ? usual_kind : kind].push_back(letter.get());
  }
  for (const auto& group : by_kind) {
    std::string key;
    const auto draft_of = [&](std::size_t i) {
      const Message& letter = *group.second[i];
      key = join(machine::kResubmitKeys, std::to_string(letter.stream.value), ".",
                 std::to_string(letter.position));
      Entry head = agent.new_entry(letter.id);
      if (!agent.line().is_restricted() && *letter.sender != '\0')
        head.sender = bytes_in(letter.sender);
      return Draft{.head = head,
                   .headers = bytes_of(letter.headers),
                   .data = bytes_in(letter.text()),
                   .deadline = deadline,
                   .options = {.key = key}};
    };
    dist_agent_written_t written{};
    const auto error = append_each(agent, stream_name(group.first, last.name), group.second.size(),
                                   draft_of, deadline, written);
    count += written.count;
    if (error != DIST_AGENT_OK) return error;
  }
  return DIST_AGENT_OK;
}

dist_agent_error_t purge_through(Agent& agent, const Message& last, Nanos deadline) {
  const std::string dead = stream_name(DIST_AGENT_DEAD_LETTERS, last.name);
  const Reply reply =
      agent.line().ask({.request = {.kind = Kind::kPurge,
                                    .key = bytes_in(dead),
                                    .position = machine::LogPosition{last.position + 1},
                                    .after = last.stream.value}},
                       deadline);
  return reply.ok() ? DIST_AGENT_OK : reply.fail(stream_words(dead));
}

}  // namespace

dist_agent_error_t inspect_job(Agent& agent, const std::string& queue, std::uint64_t id,
                               Nanos deadline,
                               const std::function<void(const dist_agent_job_t&)>& visit) {
  const std::string stream = stream_name(DIST_AGENT_QUEUE, queue);
  FoundJob job;
  Reply reply;
  machine::JobItem item;
  auto error = find_job(agent.line(), stream, id, deadline, job);
  if (error == DIST_AGENT_OK) error = read_state(agent.line(), stream, job, deadline, reply, item);
  auto state = static_cast<dist_agent_job_state_t>(item.state);
  std::string why(text_in(item.error));
  if (error == DIST_AGENT_NOT_FOUND) {
    const std::string dead = stream_name(DIST_AGENT_DEAD_LETTERS, queue);
    error = find_job(agent.line(), dead, id, deadline, job);
    if (error == DIST_AGENT_DENIED)
      error = DIST_AGENT_NOT_FOUND;  // among those that the index lacks
    if (error == DIST_AGENT_OK) why = error_of_dead_letter(agent.line(), dead, job, deadline);
    state = DIST_AGENT_JOB_DEAD;
  }
  if (error != DIST_AGENT_OK)
    return error == DIST_AGENT_NOT_FOUND ? no_such_job(stream, id) : error;
  show_job(job, state, item, why, visit);
  return DIST_AGENT_OK;
}

dist_agent_error_t cancel_job(Agent& agent, const std::string& queue, std::uint64_t id,
                              Nanos deadline) {
  const std::string stream = stream_name(DIST_AGENT_QUEUE, queue);
  FoundJob job;
  Reply reply;
  machine::JobItem state;
  if (const auto error = find_job(agent.line(), stream, id, deadline, job)) return error;
  if (const auto error = read_state(agent.line(), stream, job, deadline, reply, state))
    return error;
  const std::string why = "cancelled by " + agent.name();
  Entry failure = agent.new_entry(id);
  failure.attempt = static_cast<std::uint16_t>(state.attempts);
  failure.is_failure = true;
  failure.results = kCancelledJob;
  failure.body = bytes_in(why);
  const std::string results = results_name(job.entry.results, text_in(job.entry.sender));
  const Buffer result = encode(failure);
  Buffer value;
  machine::append_item(
      machine::Settlement{.position = job.position, .results = bytes_in(results), .result = result},
      value);
  reply = agent.line().ask({.request = {.kind = Kind::kCancel,
                                        .key = bytes_in(stream),
                                        .value = value,
                                        .revision = job.indexed_id,
                                        .after = job.stream}},
                           deadline);
  if (!reply.ok()) return reply.fail(job_words(stream, id));
  return reply.answer().count == 1 ? DIST_AGENT_OK : no_such_job(stream, id);
}

// Letters that come meanwhile stay, or jobs that fail at once would never let it end.
dist_agent_error_t resubmit_dead_letters(Agent& agent, dist_agent_stream_t kind,
                                         const std::string& name, Nanos step_timeout,
                                         std::uint64_t& count) {
  const std::string dead = stream_name(DIST_AGENT_DEAD_LETTERS, name);
  const auto deadline = [&] { return agent.line().now() + step_timeout; };
  std::uint64_t next = 1, last = 0;
  auto error = list_streams(agent, dead, dead + '\0', deadline(), [&](const auto& stream) {
    next = stream.first;
    last = stream.last;
  });
  if (error != DIST_AGENT_OK || next > last) return error;
  std::shared_ptr<Source> source;
  error = follow(agent, name, {DIST_AGENT_DEAD_LETTERS, DIST_AGENT_FROM_POSITION, next, nullptr},
                 deadline(), source);
  while (error == DIST_AGENT_OK && next + source->skipped() <= last) {
    if (!source->has_message()) {  // the rest may have been deleted
      const Reply rest = read_from(agent.line(), dead, next, 1, deadline());
      if (rest.ok() && (rest.answer().count == 0 || rest.reader().next().number > last + 1)) break;
    }
    std::vector<MessagePointer> letters;
    std::size_t bytes = 0;
    do {
      error = source->next(deadline(), letters.emplace_back());
      if (error != DIST_AGENT_OK) break;
      next = letters.back()->position + 1;
      bytes += letters.back()->size;
    } while (source->has_message() && next <= last && letters.size() < kResubmitStep &&
             bytes < kResubmitStepBytes);
    if (error == DIST_AGENT_OK) error = move_back(agent, kind, letters, deadline(), count);
    if (error == DIST_AGENT_OK) error = purge_through(agent, *letters.back(), deadline());
  }
  source->close();
  return error;
}

dist_agent_error_t delete_dead_letter(Agent& agent, const std::string& queue, std::uint64_t id,
                                      bool resubmits, Nanos deadline) {
  const std::string dead = stream_name(DIST_AGENT_DEAD_LETTERS, queue);
  const auto none = [&] {
    return fail(DIST_AGENT_NOT_FOUND,
                join("queue ", queue, " has no dead letter with the id ", std::to_string(id)));
  };
  FoundJob letter;
  if (const auto error = find_job(agent.line(), dead, id, deadline, letter))
    return error == DIST_AGENT_NOT_FOUND ? none() : error;
  if (resubmits) {
    std::shared_ptr<Source> source;
    std::vector<MessagePointer> read(1);
    std::uint64_t count = 0;
    auto error = follow(
        agent, queue, {DIST_AGENT_DEAD_LETTERS, DIST_AGENT_FROM_POSITION, letter.position, nullptr},
        deadline, source);
    if (error == DIST_AGENT_OK) error = source->next(deadline, read.front());
    source->close();
    if (error == DIST_AGENT_OK && read.front()->position != letter.position) return none();
    if (error == DIST_AGENT_OK) error = move_back(agent, DIST_AGENT_QUEUE, read, deadline, count);
    if (error != DIST_AGENT_OK) return error;
  }
  const Reply reply =
      agent.line().ask({.request = {.kind = Kind::kDeleteLetter,
                                    .key = bytes_in(dead),
                                    .position = machine::LogPosition{letter.position},
                                    .after = letter.stream}},
                       deadline);
  if (reply.error == DIST_REGISTRY_NOT_FOUND) return resubmits ? DIST_AGENT_OK : none();
  return reply.ok() ? DIST_AGENT_OK : reply.fail(job_words(dead, id));
}

dist_agent_error_t list_job_page(Agent& agent, dist_agent_stream_t kind, const std::string& queue,
                                 std::uint64_t after, std::uint32_t limit, Nanos deadline,
                                 const std::function<void(const dist_agent_job_t&)>& visit) {
  constexpr std::uint32_t kJobsInRequest =
      100;  // with the longest errors, their states fit a reply
  const std::string stream = stream_name(kind, queue);
  const bool are_dead = kind == DIST_AGENT_DEAD_LETTERS;
  for (FoundJob job{.reply = {}, .entry = {}, .position = after, .indexed_id = {}}; limit > 0;) {
    const Reply read = read_from(agent.line(), stream, job.position + 1,
                                 std::min(limit, kJobsInRequest), deadline);
    if (!read.ok()) return read.fail(stream_words(stream));
    job.stream = read.answer().value;
    if (job.stream == 0 && !are_dead)
      return fail(DIST_AGENT_NOT_FOUND, stream_words(stream) + ": there is none");
    if (read.answer().count == 0) break;
    Buffer positions;
    machine::AnswerReader entries = read.reader();
    for (machine::LogItem item; entries.take(item);)
      machine::append_item(machine::PositionItem{item.position.value}, positions);
    Reply listed;
    if (!are_dead) {
      listed = agent.line().ask({.request = {.kind = Kind::kListJobs,
                                             .key = bytes_in(stream),
                                             .value = positions,
                                             .after = job.stream}},
                                deadline);
      if (!listed.ok()) return listed.fail(stream_words(stream));
    }
    machine::AnswerReader states = listed.reader();
    machine::JobItem state;
    entries = read.reader();
    for (machine::LogItem item; entries.take(item) && (are_dead || states.take(state));) {
      job.entry = decode_entry(item.payload).value_or(Entry{.body = item.payload});
      job.position = item.position.value;
      if (!are_dead && state.state == machine::JobState::kGone) continue;
      --limit;
      show_job(job,
               are_dead ? DIST_AGENT_JOB_DEAD : static_cast<dist_agent_job_state_t>(state.state),
               state,
               are_dead ? error_of_dead_letter(agent.line(), stream, job, deadline)
                        : std::string(text_in(state.error)),
               visit);
    }
  }
  return DIST_AGENT_OK;
}

dist_agent_error_t set_queue(Agent& agent, const std::string& queue,
                             const machine::QueueRules& rules, std::uint32_t which,
                             Nanos deadline) {
  const std::string stream = stream_name(DIST_AGENT_QUEUE, queue);
  Buffer keep, value;
  machine::append_item(rules, value);
  const RegistryQuestion change{
      .request = {
          .kind = Kind::kSetQueue, .key = bytes_in(stream), .value = value, .limit = which}};
  Reply reply = agent.line().ask(change, deadline);
  if (reply.error == DIST_REGISTRY_NOT_FOUND) {
    reply = agent.line().ask(declaration(stream, default_keep(stream), true, keep), deadline);
    if (reply.ok()) reply = agent.line().ask(change, deadline);
  }
  return reply.ok() ? DIST_AGENT_OK : reply.fail(stream_words(stream));
}

}  // namespace ringroad::agent
