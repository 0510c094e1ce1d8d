// Messages, and the queue in which a source holds them for the program.
#include <algorithm>
#include <utility>

#include "consensus/agent/agent.h"
#include "consensus/agent/reading.h"

namespace ringroad::agent {

namespace {

// Pieces are read for no further entry while so many of that kind wait for the program.
constexpr std::size_t kLargeReadyMax = 2;
// So many deferred entries become messages at a time, which then stay in the CPU's cache.
constexpr std::size_t kUnpackedMax = 128;

}  // namespace

// ---- messages ----

void Message::begin(dist_agent_kind_t of_kind, std::string_view of_name, std::string_view from,
                    Bytes body) {
  static_cast<dist_agent_message_t&>(*this) = {};
  kind = of_kind;
  last_error = "";
  sender_at = of_name.size() + 1;
  body_at = sender_at + from.size() + 1;
  // One that is used again mostly has that size already.
  if (bytes.size() != body_at + body.size()) bytes.resize(body_at + body.size());
  *std::ranges::copy(of_name, bytes.data()).out = '\0';
  *std::ranges::copy(from, bytes.data() + sender_at).out = '\0';
  std::ranges::copy(text_in(body), bytes.data() + body_at);
  show(0);
}

void Message::append(Bytes more, std::size_t all_headers_bytes) {
  bytes.append(text_in(more));
  show(all_headers_bytes);
}

void Message::show(std::size_t all_headers_bytes) {
  name = bytes.data();
  sender = name + sender_at;
  headers = {name + body_at, std::min(all_headers_bytes, bytes.size() - body_at)};
  data = name + body_at + headers.size;
  size = bytes.size() - body_at - headers.size;
}

void Message::clear_body() {
  bytes.resize(body_at);
  show(0);
}

void Message::place(const Entry& entry, machine::StreamId of_id, std::uint64_t at) {
  stream = of_id;
  position = at;
  id = entry.id;
  time_ns = entry.time_ns;
  attempt = entry.attempt;
}

void Message::fill(const Entry& entry, const std::string& of_stream, machine::StreamId of_id,
                   std::uint64_t at) {
  place(entry, of_id, at);
  results = entry.results;
  is_lost = entry.pieces_bytes == 1 && entry.is_failure && entry.time_ns == 0;
  pieces_bytes = is_lost ? 0 : entry.pieces_bytes;
  headers_bytes = entry.headers_bytes;
  if (pieces_bytes != 0) pieces_stream = of_stream;
  append(entry.body, headers_bytes);
}

// ---- sources ----

Source::Source(std::shared_ptr<Agent> agent)
    : agent_(std::move(agent)), restores_(agent_->line().restores()) {}

bool Source::end_if_restored() {
  if (agent_->line().restores() == restores_) return false;
  end(DIST_AGENT_NOT_FOUND,
      "the cluster was restored from a backup, so entries that this follower has read may be gone, "
      "and others have their positions; fix: follow again, by name or from a known position");
  return true;
}

void Source::push(MessagePointer message) {
  if (is_closed_) return;
  if (message->position != 0) {
    message->history = agent_->line().history();
    if (message->kind != DIST_AGENT_RECEIPT) message->sync = agent_->directory().sync_for_entry();
  }
  push_stamped(std::move(message));
}

void Source::defer(std::size_t bytes, std::move_only_function<bool()> push_next) {
  if (is_closed_) return;
  queued_bytes_ += bytes;
  deferred_.push_back({bytes, std::move(push_next)});
  push_deferred();
}

// Invariant: afterwards the queues have a message while any is deferred.
void Source::push_deferred() {
  if (std::exchange(is_pushing_deferred_, true)) return;
  while (!deferred_.empty() && queue_.size() + unfinished_.size() < kUnpackedMax) {
    if (deferred_.front().push_next()) continue;
    queued_bytes_ -= deferred_.front().bytes;
    deferred_.pop_front();
  }
  is_pushing_deferred_ = false;
}

void Source::add_missed(std::uint64_t entries) {
  const auto add = [this, entries] {
    lost_ += entries;
    return false;
  };
  deferred_.empty() ? void(add()) : defer(0, add);
}

void Source::push_stamped(MessagePointer message) {
  if (is_closed_) return;
  last_sync_ = std::max(last_sync_, message->sync);
  message->weight = sizeof(Message) + message->body_bytes() + message->pieces_bytes;
  queued_bytes_ += message->weight;
  if (message->pieces_bytes == 0 && (unfinished_.empty() || message->position == 0)) {
    return make_ready(std::move(message), true);
  }
  unfinished_.push_back(std::move(message));
  finish_entries();
}

void Source::make_ready(MessagePointer message, bool is_whole) {
  if (message->position != 0) {
    if (!admits(*message, is_whole && !message->is_lost)) {
      queued_bytes_ -= message->weight;
      lost_ += 1 + message->missed;
      return on_taken();
    }
    if (message->kind != DIST_AGENT_JOB) message->missed += std::exchange(lost_, 0);
  }
  large_ready_ += message->pieces_bytes == 0 ? 0 : 1;
  on_whole(std::move(message));
}

void Source::enqueue(MessagePointer message) {
  queue_.push_back(std::move(message));
  filled_.notify_one();
  if (queue_.size() == 1 && on_ready_) on_ready_();
}

bool Source::is_ready() const {
  return queue_.empty() ? has_ended() : agent_->directory().is_over(queue_.front()->sync);
}

void Source::on_synced() {
  if (last_sync_ == 0) return;
  if (agent_->directory().is_over(last_sync_)) last_sync_ = 0;
  if (!is_ready()) return;
  filled_.notify_all();
  if (on_ready_) on_ready_();
}

void Source::finish_entries() {
  while (!unfinished_.empty() && unfinished_.front()->pieces_bytes == 0) {
    MessagePointer first = std::move(unfinished_.front());
    unfinished_.pop_front();
    make_ready(std::move(first), true);
  }
  if (unfinished_.empty() || large_ready_ >= kLargeReadyMax) return;
  if (!std::exchange(is_reading_pieces_, true)) read_pieces();
}

// Of the first unfinished entry. They are gone if the stream has dropped the entry meanwhile.
void Source::read_pieces() {
  if (is_closed_) return;
  Message& entry = *unfinished_.front();
  entry.clear_body();
  const auto source = shared_from_this();
  const auto on_piece = [source](machine::StreamId, const machine::LogItem& piece) {
    if (source->is_closed_) return;
    Message& first = *source->unfinished_.front();
    if (first.body_bytes() >= first.pieces_bytes) return;
    if (source->agent().line().is_other_history(first.history)) return;
    first.append(piece.payload.subspan(std::min(piece.payload.size(), machine::kEntryBytesMin)),
                 first.headers_bytes);
  };
  const auto on_end = [source](dist_registry_error_t error, std::uint32_t) {
    if (source->is_closed_) return;
    const Message& first = *source->unfinished_.front();
    const bool is_whole = first.body_bytes() == first.pieces_bytes;
    if (error == DIST_REGISTRY_TOO_LARGE) return source->end_as_too_large(first.pieces_stream);
    if (!is_whole && error != DIST_REGISTRY_OK) {
      return source->agent().line().later(Line::kRetryPause, [source] { source->read_pieces(); });
    }
    MessagePointer done = std::move(source->unfinished_.front());
    source->unfinished_.pop_front();
    source->is_reading_pieces_ = false;
    source->make_ready(std::move(done), is_whole);
    source->finish_entries();
    if (source->deferred_.empty()) return;
    source->push_deferred();
    source->on_taken();
  };
  read_range(agent().line(),
             {.stream = entry.pieces_stream,
              .id = entry.stream,
              .pieces_of = entry.position,
              .end = 2 + entry.pieces_bytes / 1024,
              .job = entry.pieces_stream.starts_with(machine::kEndedPrefix) ? entry.id : 0},
             on_piece, on_end);
}

void Source::end(dist_agent_error_t error, std::string why) {
  if (has_ended()) return;
  end_ = error;
  why_ = std::move(why);
  filled_.notify_all();
  if (on_ready_) on_ready_();
}

void Source::end_as_too_large(const std::string& stream) {
  end(DIST_AGENT_TOO_LARGE, stream_words(stream) + " has an entry above this node's " +
                                "/limits/message_bytes_max; fix: the same limit on all nodes");
}

void Source::notify(std::function<void()> on_ready) {
  on_ready_ = std::move(on_ready);
  if (!on_ready_) return;
  agent().line().never_doze();
  on_demand(machine::kTakenMax, 0);  // an event loop takes all that comes
  if (is_ready()) on_ready_();
}

// A call that nobody waits for any more is left out.
dist_agent_error_t Source::next(Nanos deadline, MessagePointer& message, std::size_t wanted,
                                bool starts) {
  const std::size_t asked = waiters_ + std::min<std::size_t>(wanted, machine::kTakenMax);
  on_demand(asked, asked);
  if (queue_.empty()) agent_->live().end_gathering();
  for (;;) {
    if (queue_.empty() || !is_ready() || agent_->line().is_interrupted()) {
      ++waiters_;
      const auto error = agent_->line().wait(filled_, deadline, [this] { return is_ready(); });
      --waiters_;
      if (error == DIST_AGENT_TIMEOUT) return fail(error, "no message came in time");
      if (error != DIST_AGENT_OK) return error;
      if (queue_.empty()) return fail(end_, why_);
    }
    message = std::move(queue_.front());
    queue_.pop_front();
    discard(*message);
    if (!deferred_.empty() && queue_.size() < kUnpackedMax / 4) push_deferred();
    on_taken();
    if (message->deadline == kNever || agent_->line().now() < message->deadline) break;
    on_expired(*std::exchange(message, nullptr));
  }
  if (message->missed != 0) agent_->line().count(host::Loss::kMissedEvents, message->missed);
  on_handed_out(*message, starts);
  message->source = shared_from_this();
  return DIST_AGENT_OK;
}

void Source::discard(const Message& message) {
  queued_bytes_ -= message.weight;
  if (message.pieces_bytes == 0) return;
  --large_ready_;
  finish_entries();
}

void Source::close() {
  if (std::exchange(is_closed_, true)) return;
  on_ready_ = nullptr;
  end(DIST_AGENT_INTERRUPTED, "the source is closed");
  on_close();
  queue_.clear();
  unfinished_.clear();
  deferred_.clear();
  agent_->sources.erase(shared_from_this());
}

dist_agent_error_t Source::answer(const Message&, Note::Type, Bytes) {
  return fail(DIST_AGENT_INVALID_ARGUMENT, "only a call or a job takes an answer");
}

dist_agent_error_t Source::give_up(const Message& job, const Failure&) {
  return answer(job, Note::Type::kFailure, {});
}

dist_agent_error_t Source::extend(const Message&) {
  return fail(DIST_AGENT_INVALID_ARGUMENT, "only a job without an answer can be extended");
}

dist_agent_error_t Source::expect_results(Nanos) {
  return fail(DIST_AGENT_INVALID_ARGUMENT, "`results` is not from dist_agent_results()");
}

dist_agent_error_t Source::watch_job(const std::string&, std::uint64_t) {
  return fail(DIST_AGENT_INVALID_ARGUMENT, "the source is not from dist_agent_job_watcher()");
}

dist_agent_error_t Source::want(const std::string&, bool) {
  return fail(DIST_AGENT_INVALID_ARGUMENT, "the source is not from dist_agent_listen()");
}

}  // namespace ringroad::agent
