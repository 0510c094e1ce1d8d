#include "consensus/service/publisher.h"

#include <algorithm>
#include <utility>

#include "consensus/agent/formats.h"

namespace ringroad::service {

namespace {

constexpr std::size_t kUnpublishedBytesMax = 64 << 20;
// A replica that does not send reads the count this often, while it has events.
constexpr Nanos kCountInterval = milliseconds(40);
// Each replica adds a random time of up to as much, so that they do not all take over.
constexpr Nanos kTakeOverTime = milliseconds(150);
// After a topic has refused an event.
constexpr Nanos kRefusedPause = milliseconds(200);

}  // namespace

Publisher::Publisher(Port& port, Membership& membership, const std::string& stream)
    : port_(port),
      membership_(membership),
      stream_(stream),
      take_over_time_(kTakeOverTime +
                      Nanos{static_cast<std::int64_t>(port.draw() % kTakeOverTime.count)}) {}

void Publisher::add(std::uint64_t number, std::string_view topic, Nanos time, Bytes data) {
  if (number < published_) return;
  const Bytes sender = bytes_in(stream_).subspan(machine::kServicePrefix.size());
  const std::size_t bytes = machine::OutputItem::kHeadBytes + 2 + topic.size() + kSizeBytes + 32 +
                            sender.size() + data.size();
  BatchQueue::Batch* batch = batches_.open_batch(bytes);
  if (batch == nullptr || batch->first + batch->count != number ||
      (outputs_ == machine::kOutputsMax && topic != topic_)) {
    batch = &batches_.add(number);
    outputs_ = 0;
  }
  Buffer& row = batch->bytes;
  if (outputs_ == 0 || topic != topic_) {
    ++outputs_;
    topic_ = topic;
    output_at_ = row.size();
    row.resize(output_at_ + machine::OutputItem::kHeadBytes);
    store_le(&row[output_at_], static_cast<std::uint16_t>(2 + topic.size()));
    row.append_range(bytes_in("t/"));
    row.append_range(bytes_in(topic));
  }
  agent::append_entry({.time_ns = static_cast<std::uint64_t>(time.count), .sender = sender}, {},
                      data, row);
  const std::size_t entries_at = output_at_ + machine::OutputItem::kHeadBytes + 2 + topic.size();
  store_le(&row[output_at_ + 2], static_cast<std::uint32_t>(row.size() - entries_at));
  ++batch->count;
}

bool Publisher::is_full() const { return batches_.bytes() >= kUnpublishedBytesMax; }

void Publisher::count_as_published(std::uint64_t events, Nanos now) {
  if (events > published_ || take_over_at_ == kNever) take_over_at_ = now + take_over_time_;
  if (events > published_) membership_.report().problem.clear();
  published_ = std::max(published_, events);
  while (!batches_.empty() && batches_.front().first + batches_.front().count <= published_)
    batches_.pop();
  if (batches_.empty()) take_over_at_ = kNever;
}

void Publisher::take_ended(Nanos now) {
  while (const BatchQueue::Batch* const batch = batches_.ended()) {
    const machine::Answer answer = batch->answer;
    const std::uint64_t end = batch->first + batch->count;
    if (!batch->is_stored()) {
      const bool is_refused = batch->is_answered && answer.status != Status::kStale;
      const bool lacks_topic = answer.status == Status::kNotFound && answer.more;
      if (lacks_topic) declare_topic(*batch, now);
      return batches_.restart(now + (is_refused && !lacks_topic ? kRefusedPause : kRetryPause));
    }
    // Another replica was faster.
    if (answer.count == 0 && answer.value >= end) is_sending_ = false;
    if (answer.value < end) batches_.restart(now);
    count_as_published(answer.value, now);
  }
}

void Publisher::declare_topic(const BatchQueue::Batch& batch, Nanos now) {
  const Bytes topic = machine::output_after(batch.bytes, batch.answer.value - batch.first).topic;
  if (!declaring_.is_due(now) || topic.empty()) return;
  Buffer keep;
  machine::append_item(machine::kUsualTopic, keep);
  declaring_.ask({.request = {.kind = Kind::kDeclare,
                              .flags = machine::kIfAbsent,
                              .key = topic,
                              .value = keep}},
                 now);
}

void Publisher::advance(Nanos now) {
  take_ended(now);
  const std::uint64_t events = membership_.service().status.events;
  if (events > published_ || (!batches_.empty() && take_over_at_ == kNever))
    count_as_published(events, now);
  if (batches_.empty()) return;
  is_sending_ |= now >= take_over_at_;
  if (!is_sending_) return membership_.read_status_by(now + kCountInterval);
  while (batches_.due_at(true) <= now) {
    machine::Request request = membership_.request(Kind::kPublishOutput, batches_.next().bytes);
    request.position = machine::LogPosition{batches_.next().first};
    batches_.send_next(request, now);
  }
}

Nanos Publisher::next_deadline() const {
  return is_sending_ ? batches_.due_at(true) : take_over_at_;
}

void Publisher::on_end(const RegistryEnd& end) {
  const bool is_declaration = asker_of(end.tag) == Asker::kTopic;
  if (is_declaration) {
    declaring_.again_at(port_.now() + (end.error == DIST_REGISTRY_OK ? Nanos{} : kRefusedPause));
  } else {
    batches_.on_end(end);
  }
  if (end.error == DIST_REGISTRY_OK) return;
  std::string& problem = membership_.report().problem;
  const Status status = end.reader().answer().status;
  if (status == Status::kCompareFailed) {
    problem = "a stream of the gateway has the topic's name; fix: remove that stream";
  } else if (status == Status::kTooLarge && end.reader().answer().revision.value != 0) {
    problem = "an event is larger than its topic's limit; fix: raise the limit";
  } else {
    port_.on_refusal(end, stream_);
    if (status == Status::kNoRoom)
      problem = agent::shortened(port_.hindrance(), machine::kReplicaTextBytesMax);
  }
}

}  // namespace ringroad::service
