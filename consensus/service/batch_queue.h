// Batches that must be stored in order, with several in flight: a client's commands, a service's
// events, or the pieces of a snapshot. Storing one twice is harmless to all three. So after any
// failure, the first one that is not known to be stored goes again, and all behind it.
//
// It allocates nothing once it has reached its usual size.
#pragma once

#include <list>

#include "consensus/service/port.h"

namespace ringroad::service {

class BatchQueue {
 public:
  struct Batch {
    std::uint64_t first = 0, count = 0;  // the numbers of its items
    Buffer bytes = {};
    bool is_closed = false;  // it takes no further item
    // Of its latest request.
    std::uint64_t tag = 0;
    RegistryClient::Place place = 0;
    Nanos sent_at = {};
    bool has_ended = false, is_answered = false;
    machine::Answer answer = {};

    bool is_stored() const { return is_answered && answer.status == Status::kOk; }
  };

  BatchQueue(Port& port, Asker asker) : port_(port), last_tag_(tag_of(asker)) {}

  bool empty() const { return batches_.empty(); }
  // About the memory that the batches take.
  std::size_t bytes() const { return batches_.size() * kMessageBytes; }
  Batch& front() { return batches_.front(); }
  // The last batch, if it has space for so many more bytes. Else null.
  Batch* open_batch(std::size_t bytes) {
    if (batches_.empty()) return nullptr;
    Batch& last = batches_.back();
    return last.is_closed || last.bytes.size() + bytes > kBatchBytesMax ? nullptr : &last;
  }
  Batch& add(std::uint64_t first);
  bool has_unsent() const { return next_ != batches_.end(); }

  // When the next batch leaves. `flushes`: no further item will come soon.
  Nanos due_at(bool flushes) const;
  // Invariant, for both: has_unsent().
  Batch& next() { return *next_; }
  void send_next(const machine::Request& request, Nanos now);
  void on_end(const RegistryEnd& end);

  // The first batch, if its request has ended. The caller then calls pop() or restart().
  const Batch* ended() const {
    return !batches_.empty() && batches_.front().has_ended ? &batches_.front() : nullptr;
  }
  void pop();
  // All batches go again, from that time on.
  void restart(Nanos at);

 private:
  static constexpr std::size_t kInFlightMax = 32;

  Port& port_;
  std::list<Batch> batches_, spare_;  // those in flight come first
  std::list<Batch>::iterator next_ = batches_.end();
  std::size_t in_flight_ = 0, in_flight_max_ = kInFlightMax;
  Nanos sent_at_, resume_at_;
  std::uint64_t last_tag_;
};

}  // namespace ringroad::service
