#include "consensus/service/batch_queue.h"

#include <algorithm>

#include "consensus/client/gathering.h"

namespace ringroad::service {

BatchQueue::Batch& BatchQueue::add(std::uint64_t first) {
  if (!batches_.empty()) batches_.back().is_closed = true;
  if (spare_.empty()) spare_.emplace_back().bytes.reserve(kBatchBytesMax);
  const auto batch = spare_.begin();
  batches_.splice(batches_.end(), spare_, batch);
  batch->bytes.clear();
  *batch = {.first = first, .bytes = std::move(batch->bytes)};
  if (next_ == batches_.end()) next_ = batch;
  return *batch;
}

Nanos BatchQueue::due_at(bool flushes) const {
  if (!has_unsent() || in_flight_ >= in_flight_max_) return kNever;
  return std::max(resume_at_,
                  next_->is_closed ? Nanos{} : gathers_until(sent_at_, in_flight_, flushes));
}

void BatchQueue::send_next(const machine::Request& request, Nanos now) {
  Batch& batch = *next_++;
  batch.is_closed = true;
  batch.tag = ++last_tag_;
  batch.place = port_.client().ask({.request = request}, batch.tag, now + kRequestTime);
  batch.sent_at = sent_at_ = now;
  resume_at_ = {};
  ++in_flight_;
}

void BatchQueue::on_end(const RegistryEnd& end) {
  const auto batch = std::ranges::find(batches_.begin(), next_, end.tag, &Batch::tag);
  if (batch == next_) return;
  batch->has_ended = true;
  batch->is_answered = end.error >= 0 && !end.body.empty();
  batch->answer = batch->is_answered ? end.reader().answer() : machine::Answer{};
}

void BatchQueue::pop() {
  const auto batch = batches_.begin();
  if (batch == next_) {
    ++next_;
  } else {
    if (!batch->has_ended) port_.client().forget_at(batch->place, batch->tag);
    --in_flight_;
    in_flight_max_ = std::min(in_flight_max_ + 1, kInFlightMax);
  }
  if (spare_.size() < 2 * kInFlightMax) {
    spare_.splice(spare_.begin(), batches_, batch);
  } else {
    batches_.erase(batch);
  }
}

void BatchQueue::restart(Nanos at) {
  for (auto batch = batches_.begin(); batch != next_; ++batch) {
    if (!std::exchange(batch->has_ended, false)) port_.client().forget_at(batch->place, batch->tag);
  }
  next_ = batches_.begin();
  in_flight_ = 0;
  in_flight_max_ = 1;
  resume_at_ = at;
}

}  // namespace ringroad::service
