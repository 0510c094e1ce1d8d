#include "consensus/agent/job_reports.h"

#include <algorithm>
#include <utility>

namespace ringroad::agent {

using machine::Verdict;

JobReports::Row JobReports::row_of(const Hold& hold, machine::Settlement report) {
  report.attempt = hold.ticket;
  Row row{hold};
  machine::append_item(report, row.bytes);
  return row;
}

// Of its result: a submitter, or the queue, which keeps it.
bool JobReports::has_reader(const Message& job) const {
  return job.results != 0 || !machine::is_inbox_name(stream_);
}

JobReports::Row JobReports::ending_of(const Message& job, Verdict verdict, Bytes result) const {
  if (!has_reader(job)) return row_of(job.hold, {.position = job.position, .verdict = verdict});
  Entry head = agent_.new_entry(job.id);
  head.attempt = static_cast<std::uint16_t>(job.attempt);
  head.is_failure = verdict != Verdict::kDone;
  if (agent_.appenders().fits(result.size())) {
    head.body = result;
  } else {
    head.pieces_bytes = static_cast<std::uint32_t>(result.size());
  }
  const std::string results = results_name(job.results, job.sender);
  return row_of(job.hold, {job.position, 0, verdict, bytes_in(results), encode(head)});
}

std::uint64_t JobReports::add(const Hold& hold, machine::Settlement report) {
  add_row(row_of(hold, report));
  const std::uint64_t request = confirmed_ + rows_.size();
  if (report.verdict != Verdict::kWorking && report.verdict != Verdict::kWaiting)
    last_return_ = request;
  return request;
}

// A job comes again if its submitter cannot get its large result. The queue's copy is optional.
void JobReports::finish(const Message& job, Bytes result) {
  Row row = ending_of(job, Verdict::kDone, result);
  if (!has_reader(job) || agent_.appenders().fits(result.size())) return add_row(std::move(row));
  struct Staging {
    Row row;
    int left = 1;
    bool has_failed = false;
  };
  const bool has_submitter = job.results != 0;
  const std::string name = join(machine::kStagedPrefix, std::to_string(agent_.line().draw()));
  const auto staging = std::make_shared<Staging>(Staging{std::move(row), has_submitter ? 2 : 1});
  const auto on_staged = [reports = shared_from_this(), staging, name, has_submitter](
                             const std::string& staged, dist_agent_error_t error,
                             std::string_view) {
    if (staged == name && error == DIST_AGENT_OK) staging->row.staged = name;
    staging->has_failed |= staged == name && error != DIST_AGENT_OK && has_submitter;
    if (--staging->left == 0 && !staging->has_failed)
      reports->add_and_send(std::move(staging->row));
  };
  const Nanos deadline = agent_.line().now() + Line::kPatience;
  agent_.appenders().stage(result, deadline, on_staged, name);
  if (has_submitter)
    agent_.appenders().stage(result, deadline, on_staged, join(name, machine::kSecondCopy));
}

void JobReports::bury(const Message& job, std::string_view why, Verdict verdict) {
  why = shortened(why, agent_.line().inline_bytes_max());
  const auto author = std::make_shared<Author>();
  author->on_written = [reports = shared_from_this(),
                        row = ending_of(job, verdict, bytes_in(why))](const Written& written) {
    if (written.error == DIST_AGENT_OK) reports->add_and_send(row);
  };
  Buffer headers;
  append_bytes(bytes_of(job.headers), headers);
  const std::uint64_t marks =
      encode(DeadLetter{why, machine::is_inbox_name(stream_), job.is_lost}, headers);
  const Entry head{.time_ns = job.time_ns,
                   .id = job.id,
                   .results = marks,
                   .attempt = static_cast<std::uint16_t>(job.attempt)};
  const auto data = std::make_shared<const std::string>(job.text());
  const auto write = [&agent = agent_, author, head, headers, data,
                      sender = std::string(job.sender),
                      dead = stream_name(DIST_AGENT_DEAD_LETTERS, job.name)] {
    Draft draft{.head = head,
                .headers = headers,
                .data = bytes_in(*data),
                .deadline = agent.line().now() + Line::kPatience};
    draft.head.sender = bytes_in(sender);
    const auto appender = agent.appenders().of(dead);
    appender->add(author, draft);
    appender->go_on();
  };
  // It is also buried if that cannot be found out.
  const auto is_held = std::make_shared<bool>(true);
  list_jobs(
      agent_.line(), stream_, job.hold.stream, {job.position},
      [is_held, hold = job.hold](const machine::JobItem& now) {
        *is_held = now.lease == hold.lease && now.ticket == hold.ticket;
      },
      [is_held, write] {
        if (*is_held) write();
      });
}

void JobReports::add_row(Row row) {
  Row* const last = rows_.size() > (is_sending_ ? 1 : 0) ? &rows_.back() : nullptr;
  const bool joins = last != nullptr && last->hold.stream == row.hold.stream &&
                     last->hold.lease == row.hold.lease &&
                     last->hold.restores == row.hold.restores && last->staged.empty() &&
                     row.staged.empty() && last->count < machine::kTakenMax &&
                     last->bytes.size() + row.bytes.size() <= agent_.line().value_bytes_max();
  if (!joins) return rows_.push_back(std::move(row));
  append_bytes(row.bytes, last->bytes);
  ++last->count;
}

void JobReports::add_and_send(Row row) {
  add_row(std::move(row));
  send();
}

void JobReports::send() {
  if (!rows_.empty() && !std::exchange(is_sending_, true)) send_first();
}

void JobReports::send_first() {
  const auto on_end = [this, kept = shared_from_this()](const RegistryEnd& end) {
    if (end.error < 0 || end.error == DIST_REGISTRY_SESSION_UNKNOWN) {
      return agent_.line().later(Line::kRetryPause, [kept] { kept->send_first(); });
    }
    end_first(end.reader().answer().count == rows_.front().count);
  };
  const Row& row = rows_.front();
  if (row.hold.restores != agent_.line().restores()) {
    return agent_.line().later({}, [kept = shared_from_this()] { kept->end_first(false); });
  }
  agent_.line().ask({.request = {.kind = Kind::kReport,
                                 .key = bytes_in(stream_),
                                 .end = bytes_in(row.staged),
                                 .value = row.bytes,
                                 .lease = row.hold.lease,
                                 .after = row.hold.stream.value}},
                    on_end);
}

void JobReports::end_first(bool is_whole) {
  rows_.pop_front();
  is_sending_ = false;
  on_confirmed_(++confirmed_, is_whole);
  send();
}

void list_jobs(Line& line, const std::string& queue, machine::StreamId id,
               const std::vector<std::uint64_t>& positions,
               const std::function<void(const machine::JobItem&)>& on_job,
               const std::function<void()>& on_end) {
  constexpr std::size_t kPositionsInRequest = 256;
  if (positions.empty()) return on_end();
  Buffer value;
  for (std::size_t i = 0; i < std::min(positions.size(), kPositionsInRequest); ++i) {
    machine::append_item(machine::PositionItem{positions[i]}, value);
  }
  line.ask({.request = {.kind = Kind::kListJobs,
                        .key = bytes_in(queue),
                        .value = value,
                        .after = id.value},
            .consistency = DIST_REGISTRY_LEASE},
           [=, &line](const RegistryEnd& end) {
             if (end.error == DIST_REGISTRY_NOT_FOUND) {
               for (const std::uint64_t position : positions) on_job({.position = position});
             }
             machine::AnswerReader reader = end.reader();
             auto next = positions.begin();
             for (machine::JobItem job; next != positions.end() && reader.take(job); ++next)
               on_job(job);
             if (next == positions.begin()) return on_end();
             list_jobs(line, queue, id, {next, positions.end()}, on_job, on_end);
           });
}

}  // namespace ringroad::agent
