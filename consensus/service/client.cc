#include "consensus/service/client.h"

#include <algorithm>
#include <utility>

#include "consensus/machine/index_items.h"
#include "consensus/machine/stream_names.h"

namespace ringroad::service {

namespace {

// After so long without a reply to a stored command, the client asks all replicas.
constexpr Nanos kReplyPatienceMin = milliseconds(50), kReplyPatienceMax = seconds(2);
// A nearer or faster replica may have come.
constexpr Nanos kAnswererAge = seconds(5);
constexpr std::size_t kUnstoredBytesMax = 16 << 20;

}  // namespace

Client::Client(Port& port, const std::string& service, std::string name, std::uint32_t window)
    : port_(port),
      stream_(std::string(machine::kServicePrefix) + service),
      name_(std::move(name)),
      window_(window),
      id_(port.draw()),
      patience_(kReplyPatienceMin) {}

dist_net_error_t Client::why_not_open(std::string& text) const {
  text = machine::stream_words(stream_);
  if (lacks_service_) {
    text += " does not exist; fix: start a replica of it";
    return DIST_NET_NO_SUCH_SERVICE;
  }
  text += stored_at_ != 0 ? ": no replica has answered; next: ringroad service status"
                          : ": " + port_.hindrance();
  return DIST_NET_TIMEOUT;
}

// ---- commands ----

BatchQueue::Batch& Client::add_batch() {
  BatchQueue::Batch& batch = batches_.add(is_open() ? submitted_ + 1 : 0);
  batch.bytes.resize(ServiceEntry::kBytes);
  if (!is_open()) {
    batch.bytes.append_range(bytes_in(name_));
    batch.is_closed = true;
  }
  return batch;
}

bool Client::submit(Bytes command) {
  if (submitted_ - delivered_ >= window_) return false;
  BatchQueue::Batch* batch = batches_.open_batch(kSizeBytes + command.size());
  if (batch == nullptr) {
    if (batches_.bytes() >= kUnstoredBytesMax) return false;
    batch = &add_batch();
  }
  std::array<std::byte, kSizeBytes> size;
  store_le(size.data(), static_cast<std::uint32_t>(command.size()));
  batch->bytes.append_range(size);
  batch->bytes.append_range(command);
  ++batch->count;
  ++submitted_;
  return true;
}

void Client::send_next(Nanos now) {
  BatchQueue::Batch& batch = batches_.next();
  if (batch.count > 0 && now >= choose_again_at_) {
    answerer_ = machine::kNoLease;
    chooses_at_ = batch.first;
    choose_again_at_ = kNever;
  }
  const ServiceEntry head{
      .kind = batch.first == 0 ? ServiceEntry::Kind::kOpen : ServiceEntry::Kind::kCommands,
      .repeats_replies = std::exchange(wants_replies_again_, false),
      .node = port_.address().node,
      .message_type = port_.address().type,
      .commit_time = std::exchange(commit_time_, {}),
      .lease = lease_,
      .client = id_,
      .first = batch.first,
      .answered = answered_,
      .answerer = answerer_};
  Writer writer(batch.bytes);
  code(writer, head);
  batches_.send_next({.kind = Kind::kSubmit, .key = bytes_in(stream_), .value = batch.bytes}, now);
}

void Client::take_ended(Nanos now) {
  while (const BatchQueue::Batch* const batch = batches_.ended()) {
    if (!batch->is_stored()) return batches_.restart(now + kRetryPause);
    if (batch->answer.value < stored_at_) return batches_.restart(now);
    if (!awaits_replies()) progress_at_ = now;
    stored_at_ = batch->answer.value;
    commit_time_ = now - batch->sent_at;
    if (batch->count > 0) stored_ = batch->first + batch->count - 1;
    batches_.pop();
  }
}

// The replica may be gone or busy, or its note was lost.
void Client::ask_for_replies(Nanos now) {
  progress_at_ = now;
  patience_ = std::min(patience_ * 2, kReplyPatienceMax);
  answerer_ = machine::kNoLease;
  chooses_at_ = received_ + 1;
  wants_replies_again_ = true;
  if (!batches_.has_unsent()) add_batch();
}

void Client::exchange(bool flushes) {
  port_.receive(*this);
  port_.fail_if_restored();
  if (port_.error() != DIST_NET_SUCCESS) return;
  const Nanos now = port_.now();
  take_ended(now);
  if (awaits_replies() && now >= progress_at_ + patience_) ask_for_replies(now);
  if (lease_ != machine::kNoLease) {
    while (batches_.due_at(flushes && !has_replies()) <= now) send_next(now);
  } else if (grant_.is_due(now)) {
    grant_.ask({.request = {.kind = Kind::kGrantLease, .time = kLeaseTime}}, now);
  }
  port_.send_requests();
}

Nanos Client::next_deadline() const {
  return std::min(lease_ == machine::kNoLease ? grant_.due_at() : batches_.due_at(false),
                  awaits_replies() ? progress_at_ + patience_ : kNever);
}

void Client::on_end(const RegistryEnd& end) {
  if (end.error != DIST_REGISTRY_OK) port_.on_refusal(end, stream_);
  if (asker_of(end.tag) == Asker::kLease) {
    grant_.again_at(port_.now() + kRetryPause);
    if (end.error != DIST_REGISTRY_OK) return;
    port_.hold_lease(lease_ = LeaseId{end.reader().answer().value});
    if (phase_ != Phase::kStarting) return;
    phase_ = Phase::kOpening;
    add_batch();
    return;
  }
  batches_.on_end(end);
  lacks_service_ = end.error == DIST_REGISTRY_NOT_FOUND;
  if (lacks_service_ && is_open())
    port_.fail(DIST_NET_NO_SUCH_SERVICE, machine::stream_words(stream_) + " was removed");
  // Its node was away for longer than the lease lasts.
  if (end.error == DIST_REGISTRY_LEASE_UNKNOWN) {
    lease_ = machine::kNoLease;
    batches_.restart({});
  }
}

// ---- replies ----

void Client::on_note(Bytes bytes) {
  Reader reader(bytes);
  Note note;
  code(reader, note);
  if (reader.wrong() != Wrong::kNothing || note.client != id_) return;
  const std::string service =
      note.kind == Note::Kind::kReplies ? "" : machine::stream_words(stream_);
  if (note.kind == Note::Kind::kTooManyClients) {
    port_.fail(DIST_NET_LIMIT_REACHED,
               service + " knows 65,536 clients; fix: use a name that it knows already");
  } else if (note.kind == Note::Kind::kUnknownClient && !name_.empty()) {
    port_.fail(DIST_NET_REPLACED, service + " has a later client with the name " + name_);
  } else if (note.kind == Note::Kind::kUnknownClient) {
    port_.fail(DIST_NET_STATE_LOST,
               service +
                   " has forgotten this client while it was away; fix: connect again, and "
                   "give it a name, so that the service keeps it");
  } else {
    on_replies(note, reader.rest());
  }
}

void Client::on_replies(const Note& note, Bytes replies) {
  if (phase_ == Phase::kOpening) {
    phase_ = Phase::kOpen;
    submitted_ = stored_ = note.applied;
    received_ = delivered_ = answered_ = note.answered;
    chooses_at_ = submitted_ + 1;
    progress_at_ = port_.now();
  }
  std::uint64_t number = note.first;
  for (; number <= received_ && first_item_bytes(replies) != 0; ++number)
    replies = replies.subspan(first_item_bytes(replies));
  if (number != received_ + 1) return;
  Bytes rest = replies;
  for (; received_ < submitted_ && first_item_bytes(rest) != 0; ++received_)
    rest = rest.subspan(first_item_bytes(rest));
  if (rest.size() == replies.size()) return;
  arrived_.append(replies.first(replies.size() - rest.size()));
  progress_at_ = port_.now();
  patience_ = kReplyPatienceMin;
  if (answerer_ != machine::kNoLease || received_ < chooses_at_) return;
  answerer_ = note.replica;
  choose_again_at_ = progress_at_ + kAnswererAge;
}

std::uint32_t Client::take_replies(std::span<dist_service_reply_t> replies) {
  answered_ = delivered_;
  arrived_.pop_front(handed_.size());
  const std::size_t count = std::min<std::uint64_t>(replies.size(), received_ - delivered_);
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < count; ++i)
    bytes += first_item_bytes(arrived_.items().subspan(bytes));
  handed_.assign_range(arrived_.items().first(bytes));
  Bytes rest = handed_;
  for (dist_service_reply_t& reply : replies.first(count)) {
    const auto size = load_le<std::uint32_t>(rest.data());
    const bool is_error = size >= kErrorSizeFirst;
    reply = {.number = ++delivered_,
             .error = is_error ? static_cast<dist_net_error_t>(static_cast<std::int32_t>(size))
                               : DIST_NET_SUCCESS,
             .data = rest.data() + kSizeBytes,
             .size = is_error ? 0 : size};
    rest = rest.subspan(kSizeBytes + reply.size);
  }
  return static_cast<std::uint32_t>(count);
}

void Client::put_back(std::uint32_t count) {
  delivered_ -= std::min<std::uint64_t>(count, delivered_ - answered_);
  std::size_t bytes = 0;
  for (std::uint64_t number = answered_; number < delivered_; ++number)
    bytes += first_item_bytes(Bytes(handed_).subspan(bytes));
  handed_.resize(bytes);
}

void Client::confirm_replies() {
  answered_ = delivered_;
  if (is_open() && !batches_.has_unsent()) add_batch();
}

}  // namespace ringroad::service
