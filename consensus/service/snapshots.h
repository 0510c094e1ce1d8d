// Moves a snapshot between the user's save or load and the cluster, in pieces. Both functions run
// to their end in one call, so these classes wait within it: memory stays bounded, whatever the
// snapshot's size.
#pragma once

#include <functional>

#include "consensus/client/page_reader.h"
#include "consensus/machine/state_hash.h"
#include "consensus/service/batch_queue.h"
#include "consensus/service/membership.h"

namespace ringroad::service {

// Keeps the replica's requests and its lease going, after it has waited until that time at most.
using Pump = std::function<void(Nanos wait_until)>;

class SnapshotWriter {
 public:
  // All three outlive it.
  SnapshotWriter(Port& port, Membership& membership, const Pump& pump)
      : port_(port), membership_(membership), pump_(pump) {}

  // Unless it `stores`, it only computes the digest.
  void begin(const machine::ServiceSnapshot& snapshot, bool stores);
  void write(Bytes bytes);
  // The rest is stored in the background.
  const machine::ServiceSnapshot& finish();
  bool is_storing() const { return phase_ != Phase::kIdle; }

  // `published` counts the service's events.
  void advance(Nanos now, std::uint64_t published);
  Nanos next_deadline() const;
  void on_end(const RegistryEnd& end);

 private:
  enum class Phase : std::uint8_t { kIdle, kBeginning, kSending };

  void end_piece();
  void take_ended(Nanos now);
  void give_up();

  Port& port_;
  Membership& membership_;
  const Pump& pump_;
  Phase phase_ = Phase::kIdle;
  bool is_finished_ = false;
  machine::ServiceSnapshot snapshot_;
  machine::StateHash hash_;
  Buffer piece_;
  std::uint64_t pieces_ = 0;
  std::string staged_;
  BatchQueue batches_{port_, Asker::kPiece};
  // The tag of the request that begins or stores it. 0: none is in flight.
  std::uint64_t step_tag_ = 0, steps_ = 0;
  Nanos step_at_, progress_at_;
};

class SnapshotReader {
 public:
  // All three outlive it.
  SnapshotReader(Port& port, Membership& membership, const Pump& pump)
      : port_(port), membership_(membership), pump_(pump) {}

  void begin(const machine::ServiceSnapshot& snapshot);
  // Returns how many bytes it has read: fewer at the snapshot's end, or if is_interrupted().
  std::size_t read(std::span<std::byte> to);
  // Forgets the requests for further pieces.
  void finish() { pages_.set_source({}, 0); }
  // The snapshot was replaced, or the cluster does not answer.
  bool is_interrupted() const { return is_interrupted_; }
  std::uint64_t bytes_left() const { return bytes_left_; }
  void on_end(const RegistryEnd& end) { pages_.on_end(end); }

 private:
  bool take_piece();
  bool take_page();

  Port& port_;
  Membership& membership_;
  const Pump& pump_;
  PageReader pages_{port_.client(), tag_of(Asker::kLoad)};
  Buffer page_;
  Bytes items_, piece_;
  std::uint64_t stored_at_ = 0, next_ = 1, bytes_left_ = 0;
  bool is_interrupted_ = false;
};

}  // namespace ringroad::service
