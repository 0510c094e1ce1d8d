#include "consensus/agent/burial.h"

#include <memory>
#include <utility>

namespace ringroad::agent {

namespace {

class BurialTask final : public std::enable_shared_from_this<BurialTask> {
 public:
  BurialTask(Line& line, Appenders& appenders, const Burial& burial,
             std::function<void(bool)> on_end)
      : line_(line),
        appenders_(appenders),
        queue_(burial.queue),
        id_(burial.id),
        worker_(burial.worker),
        on_end_(std::move(on_end)) {
    DeadJob job = burial.job;
    job.marks.error = shortened(job.marks.error, line.inline_bytes_max());
    Buffer body;
    Entry letter = letter_of(job, &body);
    if (!letter.body.empty() && !appenders.fits(letter.body.size() + job.marks.error.size())) {
      append_bytes(std::exchange(letter.body, {}), large_);
      letter.pieces_bytes = static_cast<std::uint32_t>(large_.size());
    }
    value_ = burial_of(job, letter,
                       {.time_ns = static_cast<std::uint64_t>(line.wall_clock().count),
                        .sender = bytes_in(burial.agent)});
  }

  // After a restore, another job may have the position.
  void go_on() {
    if (line_.restores() != restores_) return end(true);
    if (!large_.empty() && staged_.empty()) return stage();
    line_.ask({.request = {.kind = Kind::kBuryJob,
                           .key = bytes_in(queue_),
                           .end = bytes_in(staged_),
                           .value = value_,
                           .lease = worker_,
                           .after = id_.value}},
              std::bind_front(&BurialTask::on_reply, shared_from_this()));
  }

 private:
  void stage() {
    appenders_.stage(large_, line_.now() + Line::kPatience,
                     [task = shared_from_this()](const std::string& staged,
                                                 dist_agent_error_t error, std::string_view) {
                       if (error == DIST_AGENT_FULL) return task->end(false);
                       if (error != DIST_AGENT_OK) return task->go_on_later();
                       task->staged_ = staged;
                       task->go_on();
                     });
  }

  void on_reply(const RegistryEnd& ended) {
    const machine::Answer answer = ended.reader().answer();
    if (ended.error == DIST_REGISTRY_OK)
      return machine::has_buried(answer) ? on_end_(true) : go_on();
    if (answer.status == machine::Status::kStale || ended.error == DIST_REGISTRY_NOT_FOUND)
      return end(true);
    if (ended.error == DIST_REGISTRY_COMPACTED) {  // its pieces have expired
      staged_.clear();
    } else if (!may_pass(ended.error)) {
      return end(false);
    }
    go_on_later();
  }

  void go_on_later() {
    line_.later(Line::kRetryPause, [task = shared_from_this()] { task->go_on(); });
  }

  void end(bool has_ended) {
    if (!staged_.empty()) appenders_.discard(staged_);
    on_end_(has_ended);
  }

  Line& line_;
  Appenders& appenders_;
  const std::string queue_;
  const machine::StreamId id_;
  const machine::LeaseId worker_;
  const std::uint32_t restores_ = line_.restores();
  const std::function<void(bool)> on_end_;
  Buffer value_, large_;
  std::string staged_;
};

}  // namespace

void bury(Line& line, Appenders& appenders, const Burial& burial,
          std::function<void(bool)> on_end) {
  std::make_shared<BurialTask>(line, appenders, burial, std::move(on_end))->go_on();
}

}  // namespace ringroad::agent
