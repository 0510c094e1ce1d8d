#include "consensus/client/write_pipeline.h"

#include <algorithm>
#include <iterator>

#include "consensus/client/gathering.h"
#include "consensus/client/registry_words.h"
#include "consensus/machine/batch_items.h"
#include "consensus/machine/job_items.h"

namespace ringroad {
namespace {

using machine::Bytes;
using machine::Kind;

constexpr std::size_t kInFlightMax = 64, kSpareBatchesMax = 16;
constexpr std::size_t kMessageBytesMax = 64 << 10, kBesideBatchBytes = 1024;
// The client ends a question before this has passed after its deadline, and knows the cause.
constexpr Nanos kOverdue = milliseconds(150);
constexpr Nanos kLacksBatchesTime = milliseconds(250);

constexpr std::size_t kPutHeadBytes = 14;

// Returns the first write of the row, and moves behind it.
machine::Request take_write(bool is_put, Bytes& row) {
  if (!is_put) {
    const auto run = machine::EntryRun::of_row(row);
    row = run.others;
    return {.kind = Kind::kAppend, .value = run.first.subspan(machine::kEntryBytesMin)};
  }
  const auto item = machine::take_item<machine::PutItem>(row);
  return {.kind = Kind::kPut, .key = item.key, .value = item.value, .lease = item.lease};
}

// The cluster was out of reach, so the error says nothing about the write.
bool breaks_order(dist_registry_error_t error) {
  return error < 0 || error == DIST_REGISTRY_SESSION_UNKNOWN;
}

}  // namespace

WritePipeline::WritePipeline(RegistryClient& client, std::size_t message_bytes_max)
    : client_(client),
      batch_bytes_max_(std::clamp(message_bytes_max, kBesideBatchBytes, kMessageBytesMax) -
                       kBesideBatchBytes),
      in_flight_max_(kInFlightMax),
      items_max_(machine::kBatchProposalsMax) {}

void WritePipeline::set_window(std::uint32_t writes_max, std::size_t bytes_max) {
  writes_max_ = writes_max;
  bytes_max_ = bytes_max;
}

// ---- batches ----

WritePipeline::At WritePipeline::begin_batch(At before, bool is_put, Nanos deadline) {
  if (spare_.empty()) spare_.emplace_back();
  const At batch = spare_.begin();
  batches_.splice(before, spare_, batch);
  *batch = {.is_put = is_put,
            .first_deadline = deadline,
            .deadline = deadline,
            .items = std::move(batch->items),
            .tokens = std::move(batch->tokens),
            .reply = std::move(batch->reply)};
  batch->tokens.clear();
  if (next_ == before) next_ = batch;
  overdue_at_ = std::min(overdue_at_, deadline + kOverdue);
  return batch;
}

WritePipeline::At WritePipeline::erase(At batch) {
  const At behind = std::next(batch);
  if (next_ == batch) next_ = behind;
  given_up_ -= batch->is_given_up ? 1 : 0;
  if (spare_.size() < kSpareBatchesMax && batch->items.size() <= kMessageBytesMax) {
    spare_.splice(spare_.begin(), batches_, batch);
  } else {
    batches_.erase(batch);
  }
  return behind;
}

void WritePipeline::remove_front(Batch& batch, std::size_t count) {
  Bytes rest = count == batch.tokens.size() ? Bytes() : batch.row();
  for (std::size_t i = 0; i < count && !rest.empty(); ++i) take_write(batch.is_put, rest);
  std::ranges::copy(rest, batch.items.begin());
  batch.bytes = rest.size();
  batch.tokens.erase(batch.tokens.begin(), batch.tokens.begin() + std::ptrdiff_t(count));
}

// Returns a batch with the first `count` writes.
WritePipeline::At WritePipeline::split(At batch, std::size_t count) {
  const At front = begin_batch(batch, batch->is_put, batch->deadline);
  Bytes rest = batch->row();
  for (std::size_t i = 0; i < count; ++i) take_write(batch->is_put, rest);
  front->bytes = batch->bytes - rest.size();
  front->items.assign_range(batch->row().first(front->bytes));
  front->tokens.assign_range(std::span(batch->tokens).first(count));
  front->is_closed = true;
  remove_front(*batch, count);
  return front;
}

bool WritePipeline::add(const Write& write, Nanos now, Nanos timeout) {
  const dist_registry_error_t fault = write.is_put && write.key.empty()
                                          ? DIST_REGISTRY_BAD_REQUEST
                                          : check_sizes({.key = write.key, .value = write.value});
  const std::size_t bytes = write.value.size() + (write.is_put ? kPutHeadBytes + write.key.size()
                                                               : machine::kProposalHeadBytes);
  if (unended_ + reports_.size() - taken_ >= writes_max_ ||
      (unended_ > 0 && unended_bytes_ + bytes > bytes_max_)) {
    return false;
  }
  if (fault != DIST_REGISTRY_OK || failure_at_) {
    const auto error = fault != DIST_REGISTRY_OK ? fault : failure();
    reports_.push_back({.token = write.token, .error = error});
    return true;
  }
  const Nanos deadline = now + timeout;
  Batch* batch = next_ == batches_.end() ? nullptr : &batches_.back();
  // The first write of a batch may get an eighth more time than it has asked for.
  if (batch == nullptr || batch->is_closed || batch->is_put != write.is_put ||
      batch->bytes + bytes > batch_bytes_max_ ||
      batch->tokens.size() ==
          (write.is_put ? machine::kBatchPutsMax : machine::kBatchProposalsMax) ||
      std::abs((deadline - batch->first_deadline).count) > timeout.count / 8) {
    if (batch != nullptr) batch->is_closed = true;
    batch = &*begin_batch(batches_.end(), write.is_put, deadline);
  }
  if (batch->items.size() < batch->bytes + bytes)
    batch->items.resize(
        std::max(batch->bytes + bytes, std::min(2 * batch->bytes, batch_bytes_max_)));
  Writer writer(std::span(batch->items).subspan(batch->bytes));
  if (write.is_put) {
    const machine::PutItem item{write.lease, write.key, write.value};
    code(writer, item);
  } else {
    machine::write_proposal(writer, write.value);
  }
  batch->tokens.push_back(write.token);
  batch->bytes += bytes;
  batch->deadline = std::max(batch->deadline, deadline);
  ++unended_;
  unended_bytes_ += bytes;
  return true;
}

// ---- sending ----

// Of the first batch that waits.
Nanos WritePipeline::leaves_at(const Batch& batch, bool flushes) const {
  if (is_broken_ || given_up_ > 0 || in_flight_ >= in_flight_max_) return kNever;
  return batch.is_closed ? Nanos{} : gathers_until(sent_at_, in_flight_, flushes);
}

Nanos WritePipeline::next_deadline() const {
  if (unended_ == 0) return kNever;
  return next_ == batches_.end() ? overdue_at_ : std::min(overdue_at_, leaves_at(*next_, false));
}

void WritePipeline::send(Nanos now, bool flushes) {
  if (now >= overdue_at_) {
    overdue_at_ = kNever;
    for (At at = batches_.begin(); at != batches_.end(); ++at) {
      if (at->is_given_up) continue;
      if (now >= at->deadline + kOverdue) {
        fail_from(at, DIST_REGISTRY_TIMED_OUT);
        break;
      }
      overdue_at_ = std::min(overdue_at_, at->deadline + kOverdue);
    }
  }
  while (next_ != batches_.end()) {
    if (leaves_at(*next_, flushes) > now) return;
    if (next_->tokens.size() > items_max_) split(next_, items_max_);
    transmit(*next_++, now);
  }
}

// A single write goes as a plain request, which each cluster takes.
void WritePipeline::transmit(Batch& batch, Nanos now) {
  Bytes row = batch.row();
  const machine::Request request =
      batch.tokens.size() == 1
          ? take_write(batch.is_put, row)
          : machine::Request{.kind = batch.is_put ? Kind::kPutBatch : Kind::kAppendBatch,
                             .value = row};
  batch.tag = ++last_tag_;
  client_.ask({.request = request,
               .chain = in_flight_ == 0 ? ChainLink::kFirst : ChainLink::kNext,
               .keeps_open = true},
              batch.tag, batch.deadline);
  batch.state = State::kSent;
  batch.is_closed = true;
  batch.is_settling = false;
  ++in_flight_;
  sent_at_ = now;
}

// ---- ends ----

void WritePipeline::on_end(const RegistryEnd& end, Nanos now) {
  const At batch = std::ranges::find(batches_.begin(), next_, end.tag, &Batch::tag);
  if (batch == next_) return;
  if (end.open) {
    client_.ask({.settles = end.open}, end.tag, kNever);
    batch->is_settling = true;
    // Before the deadline, the answer to that may still let the write go on.
    if (end.error == DIST_REGISTRY_TIMED_OUT && now + client_.grace() < batch->deadline) return;
  } else {
    batch->state = State::kEnded;
    batch->error = end.error;
    batch->is_out_of_turn = end.is_out_of_turn;
    batch->reply.assign_range(end.body);
    if (end.error == DIST_REGISTRY_UNSUPPORTED) lacks_batches_until_ = now + kLacksBatchesTime;
  }
  if (!batch->is_given_up && !end.is_out_of_turn && breaks_order(end.error))
    fail_from(batch, end.error);
  advance(now);
}

void WritePipeline::advance(Nanos now) {
  while (in_flight_ > 0 && batches_.front().state == State::kEnded) {
    Batch& first = batches_.front();
    if (!is_broken_ && first.error == DIST_REGISTRY_OK) take_stored(first);
    if (!first.tokens.empty()) {
      is_broken_ = true;
      if (std::ranges::count(batches_.begin(), next_, State::kSent, &Batch::state) == 0)
        begin_anew(now);
      return;
    }
    erase(batches_.begin());
    --in_flight_;
    if (now < lacks_batches_until_) continue;
    in_flight_max_ = std::min(in_flight_max_ + 1, kInFlightMax);
    items_max_ = std::min<std::size_t>(2 * items_max_, machine::kBatchProposalsMax);
  }
}

// Reports the writes that the batch's answer names, and removes them.
void WritePipeline::take_stored(Batch& batch) {
  machine::AnswerReader reader(batch.reply);
  const machine::Answer& answer = reader.answer();
  const bool is_single = batch.tokens.size() == 1;
  const std::size_t count =
      is_single ? 1 : std::min<std::size_t>(answer.count, batch.tokens.size());
  if (count == 0) return;
  for (std::size_t i = 0; i < count && !batch.is_given_up; ++i) {
    dist_registry_write_t& report = reports_.emplace_back();
    report.token = batch.tokens[i];
    report.revision = batch.is_put && !is_single ? answer.value + i : answer.revision.value;
    if (!batch.is_put) {
      report.position = answer.value + i;
    } else if (machine::PositionItem version{answer.value}; is_single || reader.take(version)) {
      report.version = version.position;
    }
  }
  last_stored_ = batch.tokens[count - 1];
  is_last_unknown_ = false;
  const std::size_t bytes = batch.bytes;
  remove_front(batch, count);
  if (batch.is_given_up) return;
  unended_ -= count;
  unended_bytes_ -= bytes - batch.bytes;
}

// All batches of a broken chain have ended, and none has anything stored left.
void WritePipeline::begin_anew(Nanos now) {
  client_.end_chain();
  Batch& first = batches_.front();
  const bool is_refused =
      first.error != DIST_REGISTRY_OK && !first.is_out_of_turn && !first.is_given_up;
  is_last_unknown_ |=
      !first.is_out_of_turn && (first.error == DIST_REGISTRY_SESSION_UNKNOWN ||
                                (first.is_settling && first.error != DIST_REGISTRY_OK));
  if (now < lacks_batches_until_) {
    items_max_ = 1;
  } else if (is_refused) {
    items_max_ = std::max<std::size_t>(first.tokens.size() / 2, 1);
  }
  if (is_refused && first.tokens.size() == 1) {
    if (first.error == DIST_REGISTRY_NO_ROOM)
      reason_ = reason_of({.error = first.error, .body = first.reply});
    report_failure(first, first.error);
    erase(batches_.begin());
  }
  for (At at = batches_.begin(); at != next_;) {
    at->state = State::kWaiting;
    at = at->is_given_up ? erase(at) : std::next(at);
  }
  next_ = batches_.begin();
  in_flight_ = 0;
  in_flight_max_ = 1;
  is_broken_ = false;
}

void WritePipeline::fail_from(At batch, dist_registry_error_t error) {
  if (!failure_at_) failure_at_ = reports_.size();
  while (batch != batches_.end()) {
    if (!batch->is_given_up) report_failure(*batch, error);
    if (batch->state == State::kWaiting) {
      batch = erase(batch);
    } else if (!std::exchange((batch++)->is_given_up, true)) {
      ++given_up_;
    }
  }
}

void WritePipeline::report_failure(const Batch& batch, dist_registry_error_t error) {
  for (const std::uint64_t token : batch.tokens)
    reports_.push_back({.token = token, .error = error});
  unended_ -= batch.tokens.size();
  unended_bytes_ -= batch.bytes;
}

std::uint32_t WritePipeline::take_reports(std::span<dist_registry_write_t> reports) {
  const std::size_t count = std::min(reports.size(), reports_.size() - taken_);
  std::ranges::copy(std::span(reports_).subspan(taken_, count), reports.begin());
  taken_ += count;
  if (failure_at_ && *failure_at_ < taken_) failure_at_.reset();
  if (2 * taken_ >= reports_.size()) {
    reports_.erase(reports_.begin(), reports_.begin() + std::ptrdiff_t(taken_));
    if (failure_at_) *failure_at_ -= taken_;
    taken_ = 0;
  }
  return static_cast<std::uint32_t>(count);
}

dist_registry_error_t WritePipeline::last_stored(std::uint64_t& token) const {
  if (is_last_unknown_) return DIST_REGISTRY_SESSION_UNKNOWN;
  token = last_stored_.value_or(token);
  return last_stored_ ? DIST_REGISTRY_OK : DIST_REGISTRY_NOT_FOUND;
}

}  // namespace ringroad
