#include "consensus/agent/job_reports.h"

#include <algorithm>
#include <utility>

#include "consensus/agent/burial.h"
#include "consensus/machine/payload.h"

namespace ringroad::agent {

using machine::Verdict;

JobReports::Row JobReports::row_of(const Hold& hold, machine::Settlement report) {
  report.attempt = hold.ticket;
  Row row{hold};
  machine::append_item(report, row.bytes);
  return row;
}

std::uint64_t JobReports::add(const Hold& hold, machine::Settlement report) {
  add_row(row_of(hold, report));
  const std::uint64_t request = confirmed_ + rows_.size();
  if (!machine::keeps_hold(report.verdict)) last_return_ = request;
  return request;
}

// Only a submitter or a queue takes a result. An inbox keeps none.
void JobReports::finish(const Message& job, Bytes result) {
  if (job.results == 0 && machine::is_inbox_name(stream_))
    return add_row(row_of(job.hold, {.position = job.position}));
  const bool fits = agent_.appenders().fits(result.size());
  Entry head = agent_.new_entry(job.id);
  head.attempt = static_cast<std::uint16_t>(job.attempt);
  head.body = fits ? result : Bytes();
  head.pieces_bytes = fits ? 0 : static_cast<std::uint32_t>(result.size());
  const std::string results = results_name(job.results, job.sender);
  Row row = row_of(job.hold, {job.position, 0, Verdict::kDone, bytes_in(results), encode(head)});
  if (fits) return add_row(std::move(row));
  row.large = std::make_shared<const Buffer>(result.begin(), result.end());
  row.has_submitter = job.results != 0;
  stage(std::move(row));
}

void JobReports::bury(const Message& job, std::string_view why, Verdict verdict) {
  const Entry entry{.time_ns = job.time_ns,
                    .id = job.id,
                    .results = job.results,
                    .headers_bytes = static_cast<std::uint16_t>(job.headers.size),
                    .sender = bytes_in(job.sender),
                    .body = bytes_of({job.headers.data, job.body_bytes()})};
  const Row spent =
      row_of(job.hold, {.position = job.position,
                        .verdict = Verdict::kSpent,
                        .delay = {},
                        .error = bytes_in(shortened(why, machine::kJobErrorBytesMax))});
  if (job.hold.restores != agent_.line().restores()) return;
  agent::bury(agent_.line(), agent_.appenders(),
              {.queue = stream_,
               .id = job.hold.stream,
               .worker = job.hold.lease,
               .job = {entry,
                       job.position,
                       job.attempt,
                       {why, machine::is_inbox_name(stream_), job.is_lost},
                       job.hold.ticket,
                       verdict},
               .agent = agent_.name()},
              [reports = shared_from_this(), spent](bool has_ended) {
                if (!has_ended) reports->add_and_send(spent);
              });
}

// A submitter gets a copy of its own.
void JobReports::stage(Row row) {
  if (row.hold.restores != agent_.line().restores()) return add_and_send(std::move(row));
  struct Staging {
    Row row;
    int left = 1;
    dist_agent_error_t error = DIST_AGENT_OK;
    std::string whole = {};
  };
  row.staged = join(machine::kStagedPrefix, std::to_string(agent_.line().draw()));
  const auto staging = std::make_shared<Staging>(Staging{row, row.has_submitter ? 2 : 1});
  const auto on_staged = [this, kept = shared_from_this(), staging](
                             const std::string& name, dist_agent_error_t error, std::string_view) {
    if (error == DIST_AGENT_OK) staging->whole = name;
    if (error != DIST_AGENT_OK) staging->error = error;
    if (--staging->left > 0) return;
    if (staging->error == DIST_AGENT_OK) return add_and_send(staging->row);
    if (!staging->whole.empty()) agent_.appenders().discard(staging->whole);
    if (staging->error != DIST_AGENT_FULL)
      return agent_.line().later(Line::kRetryPause, [kept, staging] { kept->stage(staging->row); });
    if (!staging->row.is_unstored) report_unstored(staging->row);
    wait_for_space(staging->row);
  };
  const Nanos deadline = agent_.line().now() + Line::kPatience;
  agent_.appenders().stage(*row.large, deadline, on_staged, row.staged);
  if (row.has_submitter) {
    agent_.appenders().stage(*row.large, deadline, on_staged,
                             join(row.staged, machine::kSecondCopy));
  }
}

// ---- requests ----

void JobReports::add_row(Row row) {
  Row* const last = rows_.size() > (is_sending_ ? 1 : 0) ? &rows_.back() : nullptr;
  const auto is_alone = [](const Row& one) { return one.large != nullptr || one.is_unstored; };
  const bool joins = last != nullptr && last->hold.stream == row.hold.stream &&
                     last->hold.lease == row.hold.lease &&
                     last->hold.restores == row.hold.restores && !is_alone(*last) &&
                     !is_alone(row) && last->count < machine::kTakenMax &&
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
                    std::bind_front(&JobReports::on_reply, shared_from_this()));
}

void JobReports::on_reply(const RegistryEnd& end) {
  Row& row = rows_.front();
  const bool has_no_space = end.error == DIST_REGISTRY_NO_ROOM;
  if (end.error == DIST_REGISTRY_COMPACTED && row.large != nullptr) {  // its pieces are missing
    stage(std::exchange(row, {}));
    return end_first(true);
  }
  if (has_no_space && row.is_unstored) {
    wait_for_space(std::exchange(row, {}));
    return end_first(true);
  }
  if (has_no_space && take_results_out()) return send_first();
  if (has_no_space || may_pass(end.error))
    return agent_.line().later(Line::kRetryPause,
                               [kept = shared_from_this()] { kept->send_first(); });
  end_first(end.reader().answer().count == row.count);
}

void JobReports::end_first(bool is_whole) {
  if (rows_.front().is_unstored) {
    unstored_ -= rows_.front().count;
    pause_ = {};
    offer_again(waiting_.size());
  }
  rows_.pop_front();
  is_sending_ = false;
  on_confirmed_(++confirmed_, is_whole);
  send();
}

// ---- results without space ----

// The first row then reports that they wait. False: it has none.
bool JobReports::take_results_out() {
  Row& row = rows_.front();
  Row results = row;
  results.count = 0;
  results.bytes.clear();
  Buffer rest;
  machine::for_each_item<machine::Settlement>(row.bytes, [&](machine::Settlement job) {
    if (machine::has_result(job)) {
      machine::append_item(job, results.bytes);
      ++results.count;
      job = {job.position, job.attempt, Verdict::kUnstored};
    }
    machine::append_item(job, rest);
    return true;
  });
  if (results.count == 0) return false;
  row = {row.hold, row.count, std::move(rest)};
  wait_for_space(std::move(results));
  return true;
}

void JobReports::report_unstored(const Row& results) {
  machine::for_each_item<machine::Settlement>(results.bytes, [&](const machine::Settlement& job) {
    add_row(row_of(results.hold, {.position = job.position, .verdict = Verdict::kUnstored}));
    return true;
  });
  send();
}

// The member refuses such a report by itself while a disk is full, so a try costs no log entry.
void JobReports::wait_for_space(Row row) {
  constexpr Nanos kPauseMax = seconds(1);
  if (!std::exchange(row.is_unstored, true)) unstored_ += row.count;
  waiting_.push_back(std::move(row));
  if (std::exchange(has_timer_, true)) return;
  pause_ = std::clamp(pause_ * 2, Line::kRetryPause, kPauseMax);
  agent_.line().later(pause_, [reports = shared_from_this()] {
    reports->has_timer_ = false;
    reports->extend_unstored();
    reports->offer_again(1);
  });
}

// Also often enough for the usual timeout, which is all that such a job gets at level 7.
void JobReports::extend_unstored() {
  const Nanos now = agent_.line().now();
  if (now < extend_at_) return;
  extend_at_ = now + machine::kUnstoredTimeout / 12;
  for (const Row& row : waiting_) report_unstored(row);
}

void JobReports::offer_again(std::size_t rows) {
  for (; rows > 0 && !waiting_.empty(); --rows, waiting_.pop_front())
    rows_.push_back(std::move(waiting_.front()));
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
