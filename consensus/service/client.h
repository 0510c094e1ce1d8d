// A client of a replicated service. It appends its commands to the service's log, and gets the
// replies from a replica as notes.
//
// Replicas apply only a client's next number, so the client may store a batch twice. It has to
// store each one behind the one before, and checks that by their positions.
#pragma once

#include <span>
#include <string>

#include "consensus/client/fifo.h"
#include "consensus/service/batch_queue.h"

namespace ringroad::service {

class Client final : Port::Listener {
 public:
  // `port` outlives it. `name` may be empty.
  Client(Port& port, const std::string& service, std::string name, std::uint32_t window);

  // A replica has told it where to continue.
  bool is_open() const { return phase_ == Phase::kOpen; }
  // Why it is not open yet.
  dist_net_error_t why_not_open(std::string& text) const;
  LeaseId lease() const { return lease_; }
  std::uint64_t last_number() const { return submitted_; }
  // The number of the latest reply that this run or an earlier one has had.
  std::uint64_t last_delivered() const { return delivered_; }

  // Copies the command. False: the window is full. Invariant: it is open, and the command fits.
  [[nodiscard]] bool submit(Bytes command);
  // Does all that is due, and never waits. `flushes`: no further command will come soon.
  void exchange(bool flushes);
  // After submit(): whether a batch should leave now. It reads the clock only now and then.
  bool is_due() const {
    const Nanos due = batches_.due_at(false);
    return due == Nanos{} || (due != kNever && submitted_ % 16 == 0 && port_.now() >= due);
  }
  Nanos next_deadline() const;
  bool has_replies() const { return received_ > delivered_; }
  // The replies are valid until the next call, which also tells the service to forget them.
  std::uint32_t take_replies(std::span<dist_service_reply_t> replies);
  // The next call takes the last `count` of those replies again.
  void put_back(std::uint32_t count);
  // Tells the service now to forget the replies that were taken. is_idle() then follows.
  void confirm_replies();
  bool is_idle() const { return batches_.empty(); }

 private:
  enum class Phase : std::uint8_t { kStarting, kOpening, kOpen };

  void on_end(const RegistryEnd& end) override;
  void on_note(Bytes bytes) override;
  void on_replies(const Note& note, Bytes replies);
  BatchQueue::Batch& add_batch();
  void take_ended(Nanos now);
  void ask_for_replies(Nanos now);
  void send_next(Nanos now);
  bool awaits_replies() const {
    return phase_ == Phase::kOpening ? is_idle() : stored_ > received_;
  }

  Port& port_;
  const std::string stream_, name_;
  const std::uint32_t window_;
  const std::uint64_t id_;
  Phase phase_ = Phase::kStarting;
  LeaseId lease_;
  Question grant_{port_, Asker::kLease};
  BatchQueue batches_{port_, Asker::kBatch};
  std::uint64_t stored_at_ = 0;  // the position of the latest batch that was stored in order
  Nanos commit_time_;            // of that one, until the next batch tells it
  bool lacks_service_ = false;

  // Numbers of commands, in descending order, but for `stored_`.
  std::uint64_t submitted_ = 0, stored_ = 0, received_ = 0, delivered_ = 0, answered_ = 0;
  Fifo<std::byte> arrived_;  // replies that are not confirmed
  Buffer handed_;            // a copy of those that the program has views of

  // The replica that answered first. While there is none, all answer.
  LeaseId answerer_;
  std::uint64_t chooses_at_ = 1;  // by the reply to this command
  Nanos choose_again_at_ = kNever;
  bool wants_replies_again_ = false;
  Nanos progress_at_, patience_;
};

}  // namespace ringroad::service
