// Tells the cluster what became of one worker's jobs, in order. Reports that gather while a request
// is in flight share the next one. Requests keep this object alive.
#pragma once

#include "consensus/agent/agent.h"

namespace ringroad::agent {

class JobReports final : public std::enable_shared_from_this<JobReports> {
 public:
  // Gets a request's number, and whether all its reports took effect.
  using OnConfirmed = std::function<void(std::uint64_t request, bool is_whole)>;

  JobReports(Agent& agent, std::string stream) : agent_(agent), stream_(std::move(stream)) {}

  // These three only queue the report. add() returns the number of its request.
  std::uint64_t add(const Hold& hold, machine::Settlement report);
  void finish(const Message& job, Bytes result);
  // The job ends only when the dead letters have it. Otherwise it is given out again. One that was
  // cancelled, or is another worker's, is not buried.
  void bury(const Message& job, std::string_view why, machine::Verdict verdict);

  void send();
  void set_listener(OnConfirmed on_confirmed) { on_confirmed_ = std::move(on_confirmed); }
  // A job is on its way back.
  bool is_returning() const { return confirmed_ < last_return_; }
  bool is_idle() const { return rows_.empty(); }

 private:
  struct Row {
    Hold hold;
    std::uint32_t count = 1;
    Buffer bytes = {};
    std::string staged = {};  // the pieces of its one result
  };

  static Row row_of(const Hold& hold, machine::Settlement report);
  Row ending_of(const Message& job, machine::Verdict verdict, Bytes result) const;
  bool has_reader(const Message& job) const;
  void add_row(Row row);
  void add_and_send(Row row);
  void send_first();
  void end_first(bool is_whole);

  Agent& agent_;
  const std::string stream_;
  std::deque<Row> rows_;
  std::uint64_t confirmed_ = 0, last_return_ = 0;  // requests
  bool is_sending_ = false;
  OnConfirmed on_confirmed_;
};

// The state of the jobs at these positions, in their order. Those of a removed queue are gone.
// After an error `on_end` comes early.
void list_jobs(Line& line, const std::string& queue, machine::StreamId id,
               const std::vector<std::uint64_t>& positions,
               const std::function<void(const machine::JobItem&)>& on_job,
               const std::function<void()>& on_end);

}  // namespace ringroad::agent
