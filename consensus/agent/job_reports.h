// Tells the cluster what became of one worker's jobs, in order. Reports that gather while a request
// is in flight share the next one. Requests keep this object alive.
//
// A job is done only when its result is stored. If there is no space for that, the result stays
// here and is offered again, while the job is extended.
#pragma once

#include "consensus/agent/agent.h"

namespace ringroad::agent {

class JobReports final : public std::enable_shared_from_this<JobReports> {
 public:
  // Gets a request's number, and whether all its reports took effect.
  using OnConfirmed = std::function<void(std::uint64_t request, bool is_whole)>;

  JobReports(Agent& agent, std::string stream) : agent_(agent), stream_(std::move(stream)) {}

  // These two only queue the report. add() returns the number of its request.
  std::uint64_t add(const Hold& hold, machine::Settlement report);
  void finish(const Message& job, Bytes result);
  // A job whose dead letter has no space stays in its queue, and the leader buries it later.
  void bury(const Message& job, std::string_view why, machine::Verdict verdict);

  void send();
  void set_listener(OnConfirmed on_confirmed) { on_confirmed_ = std::move(on_confirmed); }
  // A job is on its way back.
  bool is_returning() const { return confirmed_ < last_return_; }
  bool is_idle() const { return rows_.empty(); }
  // Finished jobs whose results have found no space.
  std::uint32_t unstored() const { return unstored_; }

 private:
  struct Row {
    Hold hold;
    std::uint32_t count = 1;
    Buffer bytes = {};
    // Of a row with one result that needs pieces.
    std::shared_ptr<const Buffer> large = {};
    std::string staged = {};
    bool has_submitter = false;
    bool is_unstored = false;  // it counts in `unstored_`
  };

  static Row row_of(const Hold& hold, machine::Settlement report);
  void add_row(Row row);
  void add_and_send(Row row);
  void stage(Row row);
  void send_first();
  void on_reply(const RegistryEnd& end);
  void end_first(bool is_whole);
  bool take_results_out();
  void report_unstored(const Row& results);
  void wait_for_space(Row row);
  void extend_unstored();
  void offer_again(std::size_t rows);

  Agent& agent_;
  const std::string stream_;
  std::deque<Row> rows_;
  std::deque<Row> waiting_;  // for space
  std::uint32_t unstored_ = 0;
  Nanos pause_;  // until the first of them is offered again
  Nanos extend_at_;
  bool has_timer_ = false;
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
