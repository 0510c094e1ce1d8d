// Publishes a service's events. All replicas make the same events and keep them until the cluster
// has counted them. The cluster skips those that it has, so any replica may send them.
//
// Usually one does. It is the one whose requests add something. The others take over when the
// count stands still.
#pragma once

#include "consensus/service/batch_queue.h"
#include "consensus/service/membership.h"

namespace ringroad::service {

class Publisher {
 public:
  // All three outlive it.
  Publisher(Port& port, Membership& membership, const std::string& stream);

  // `number` events came before it. Invariant: the topic is valid, and the data fits.
  void add(std::uint64_t number, std::string_view topic, Nanos time, Bytes data);
  // The replica should apply nothing more for now.
  bool is_full() const;
  bool is_idle() const { return batches_.empty(); }
  std::uint64_t published() const { return published_; }

  void advance(Nanos now);
  Nanos next_deadline() const;
  void on_end(const RegistryEnd& end);

 private:
  void count_as_published(std::uint64_t events, Nanos now);
  void take_ended(Nanos now);
  void declare_topic(const BatchQueue::Batch& batch, Nanos now);

  Port& port_;
  Membership& membership_;
  const std::string& stream_;
  const Nanos take_over_time_;
  BatchQueue batches_{port_, Asker::kBatch};
  Question declaring_{port_, Asker::kTopic};
  // Of the last batch: its outputs, and the last one's offset and topic.
  std::size_t outputs_ = 0, output_at_ = 0;
  std::string topic_;
  std::uint64_t published_ = 0;
  bool is_sending_ = true;
  Nanos take_over_at_ = kNever;
};

}  // namespace ringroad::service
