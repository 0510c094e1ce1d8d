#include "consensus/service/replica.h"

#include <algorithm>
#include <utility>

#include "consensus/agent/formats.h"

namespace ringroad::service {

namespace {

using EntryKind = ServiceEntry::Kind;
using Phase = machine::ReplicaReport::Phase;

constexpr std::uint32_t kPagesInPoll = 4;
// A snapshot is due after this much log, and never before the log is twice the last one's size.
constexpr std::uint64_t kLogBytesForSnapshot = 64 << 20;
// Before a snapshot that was not stored is made again. The pause doubles, since each try halts all
// replicas.
constexpr Nanos kSnapshotPauseMin = seconds(1), kSnapshotPauseMax = seconds(60);
// Replicas compare their digests at the first entry of each such period.
constexpr Nanos kCheckPeriod = seconds(1);
constexpr Nanos kNotePause = milliseconds(1);
// A client confirms replies one call late, so twice its window may be unconfirmed.
constexpr std::uint64_t kUnconfirmedMax = 2 * std::uint64_t{DIST_SERVICE_WINDOW_MAX};

}  // namespace

Replica::Replica(Port& port, Machine& machine, const std::string& service, const Options& options)
    : port_(port),
      machine_(machine),
      stream_(std::string(machine::kServicePrefix) + service),
      snapshot_every_(options.snapshot_every),
      membership_(port, stream_,
                  {.name = options.name, .node = port.address().node, .version = options.version}),
      pump_([this](Nanos wait_until) {
        port_.send_requests();
        if (wait_until != Nanos{}) port_.wait(std::min(wait_until, next_deadline()));
        exchange();
        port_.hold_lease(lease());
      }) {
  reply_.reserve(kSizeBytes + kDataBytesMax);
  note_.reserve(kMessageBytes);
}

// ---- driving ----

void Replica::exchange() {
  port_.receive(*this);
  port_.fail_if_restored();
  advance(port_.now());
}

// A replica that has failed keeps its place, so that the status shows it.
void Replica::advance(Nanos now) {
  machine::ReplicaReport& report = membership_.report();
  if (is_well() && has_joined()) {
    std::erase_if(pending_, [this](std::uint64_t id) {
      ClientRecord* const client = state_.clients.find(id);
      return client == nullptr || send_replies(*client);
    });
    publisher_.advance(now);
    writer_.advance(now, publisher_.published());
    report.phase = !is_loaded_            ? Phase::kLoading
                   : writer_.is_storing() ? Phase::kStoring
                                          : Phase::kRunning;
  }
  if (is_well() && is_loaded_ && in_ == In::kLibrary) {
    report.position = state_.position;
    report.commands = state_.commands;
    report.checks.back() = {state_.position, state_.digest};
    append_own_entry(now);
    if (items_.empty() && now >= read_at_) log_.want(state_.position + 1, now);
  }
  if (is_well() || port_.error() == DIST_NET_DIVERGED) membership_.advance(now);
  port_.send_requests();
}

bool Replica::may_apply() const {
  return is_well() && is_loaded_ && !publisher_.is_full() &&
         (!items_.empty() || log_.has_result(state_.position + 1));
}

std::uint32_t Replica::poll() {
  exchange();
  if (is_well() && has_joined() && !is_loaded_ && port_.now() >= read_at_) load_snapshot();
  std::uint32_t applied = 0;
  for (std::uint32_t page = 0; page < kPagesInPoll && may_apply(); ++page) {
    applied += apply_page(port_.now());
    advance(port_.now());
  }
  return applied;
}

Nanos Replica::next_deadline() const {
  if (!is_well() || !has_joined()) return membership_.next_deadline();
  const Nanos now = port_.now();
  Nanos next = std::min({membership_.next_deadline(), publisher_.next_deadline(),
                         writer_.next_deadline(), pending_.empty() ? kNever : now + kNotePause});
  if (in_ != In::kLibrary) return next;
  if (may_apply()) return now;
  if (!is_loaded_ || read_at_ > now) next = std::min(next, read_at_);
  return std::min(next, std::max(tick_at(), appending_.due_at()));
}

void Replica::on_end(const RegistryEnd& end) {
  switch (asker_of(end.tag)) {
    case Asker::kLog:
      if (end.error != DIST_REGISTRY_OK) port_.on_refusal(end, stream_);
      return log_.on_end(end);
    case Asker::kLoad:
      return reader_.on_end(end);
    case Asker::kPiece:
      return writer_.on_end(end);
    case Asker::kBatch:
    case Asker::kTopic:
      return publisher_.on_end(end);
    case Asker::kEntry:
      if (end.error != DIST_REGISTRY_OK) return appending_.again_at(port_.now() + kRetryPause);
      appended_at_ = end.reader().answer().value;
      if (appended_at_ <= state_.position) time_offset_ = state_.time - port_.now();
      return appending_.again_at({});
    default:
      return membership_.on_end(end);
  }
}

// ---- entries ----

std::uint32_t Replica::apply_page(Nanos now) {
  if (items_.empty()) {
    const dist_registry_error_t error = log_.take(page_, now);
    const machine::AnswerReader page(page_);
    if (error != DIST_REGISTRY_OK || page.answer().value != membership_.service().id.value) {
      read_at_ = now + kRetryPause;
      return 0;
    }
    port_.send_requests();
    items_ = page.rest();
  }
  std::uint32_t applied = 0;
  for (; !items_.empty() && is_well() && !publisher_.is_full(); ++applied) {
    const auto item = machine::take_item<machine::LogItem>(items_);
    if (item.position.value != state_.position + 1) {  // the log was cut
      items_ = {};
      is_loaded_ = is_intact_ = false;
      break;
    }
    apply_entry(item.payload, now);
  }
  return applied;
}

void Replica::apply_entry(Bytes payload, Nanos now) {
  Reader reader(payload);
  ServiceEntry entry;
  code(reader, entry);
  if (reader.wrong() != Wrong::kNothing) {
    // A later snapshot makes up for it.
    if (membership_.service().status.snapshot.position() > state_.position) {
      items_ = {};
      is_loaded_ = false;
      return;
    }
    return port_.fail(DIST_NET_STATE_LOST, machine::stream_words(stream_) +
                                               ": no member has entry " +
                                               std::to_string(state_.position + 1) +
                                               " of its log; fix: let a running replica "
                                               "store a snapshot, or restore a backup");
  }
  const bool is_checked =
      entry.time.count / kCheckPeriod.count > state_.time.count / kCheckPeriod.count;
  state_.time = std::max(state_.time, entry.time);
  state_.bytes_since_snapshot += payload.size();
  if (++state_.position == appended_at_ || (time_offset_ && entry.time - now > *time_offset_))
    time_offset_ = state_.time - now;
  output_ = {};
  output_.add(std::as_bytes(std::span(&state_.digest, 1)));
  while (is_well() && state_.timers.next() <= state_.time)
    call(&Machine::on_timer, nullptr, state_.timers.pop());
  if (entry.kind == EntryKind::kCommands) apply_commands(entry, reader.rest());
  if (entry.kind == EntryKind::kOpen) open_client(entry, text_in(reader.rest()));
  if (entry.kind == EntryKind::kSnapshotWish) state_.is_snapshot_wished = true;
  if (entry.kind == EntryKind::kClientEnd) {
    while (ClientRecord* const client = state_.clients.find_holder(entry.lease))
      end_client(*client);
  }
  state_.digest = output_.value();
  if (is_checked) {
    auto& checks = membership_.report().checks;
    checks[checks_++ % (checks.size() - 1)] = {state_.position, state_.digest};
  }
  if (entry.kind == EntryKind::kSnapshot && entry.first == state_.snapshot_position && is_well()) {
    state_.storer = entry.lease;
    save_snapshot();
  }
}

void Replica::call(bool (Machine::*function)(const dist_service_entry_t&),
                   const ClientRecord* client, std::uint64_t number, Bytes data) {
  if (!is_well()) return;
  const dist_service_entry_t entry{.position = ++state_.commands,
                                   .time_ns = state_.time.count,
                                   .client = client == nullptr ? 0 : client->number,
                                   .client_name = client == nullptr ? "" : client->name.c_str(),
                                   .number = number,
                                   .data = data.data(),
                                   .size = data.size()};
  in_ = In::kEntry;
  const bool is_done = (machine_.*function)(entry);
  in_ = In::kLibrary;
  if (is_done) return;
  port_.fail(DIST_NET_CALLBACK_FAILED, machine::stream_words(stream_) +
                                           ": its function has failed at position " +
                                           std::to_string(entry.position));
}

// A named client's later run has a later lease. So a late entry of an earlier run cannot win.
void Replica::open_client(const ServiceEntry& entry, std::string_view name) {
  Clients& clients = state_.clients;
  ClientRecord* client = clients.find(entry.client);
  if (client == nullptr) {
    client = clients.find_named(name);
    if (name.size() > machine::kFollowerNameBytesMax ||
        (client != nullptr && entry.lease < client->opened_by)) {
      return refuse(entry, Note::Kind::kUnknownClient);
    }
    if (client == nullptr) client = clients.add(state_.position, name, entry.client);
    if (client == nullptr) return refuse(entry, Note::Kind::kTooManyClients);
    if (client->lease != machine::kNoLease) end_client(*client);
    clients.set_id(*client, entry.client);
    client->opened_by = entry.lease;
    client->is_pending = false;
  }
  hear_from(*client, entry);
  client->send_again();
  owe_replies(*client);
}

void Replica::end_client(ClientRecord& client) {
  call(&Machine::on_client_end, &client, client.applied);
  client.ended_at = state_.position;
  state_.clients.set_lease(client, machine::kNoLease);
}

void Replica::hear_from(ClientRecord& client, const ServiceEntry& entry) {
  if (entry.lease > client.lease) state_.clients.set_lease(client, entry.lease);
  client.address = {entry.node, entry.message_type};
}

// A batch that leaves a gap counts for nothing. Its client stores it again.
void Replica::apply_commands(const ServiceEntry& entry, Bytes commands) {
  ClientRecord* const client = state_.clients.find(entry.client);
  if (client == nullptr) return refuse(entry, Note::Kind::kUnknownClient);
  hear_from(*client, entry);
  client->confirm(entry.answered);
  if (entry.repeats_replies) client->send_again();
  const std::size_t bytes_before = client->replies.size();
  for (std::uint64_t number = entry.first; number <= client->applied + 1 && is_well(); ++number) {
    const std::size_t bytes = first_item_bytes(commands);
    if (bytes == 0 || client->applied - client->answered == kUnconfirmedMax) break;
    if (number > client->applied) apply_command(*client, commands.first(bytes).subspan(kSizeBytes));
    commands = commands.subspan(bytes);
  }
  output_.add(client->replies.items().subspan(bytes_before));
  const bool answers = entry.answerer == machine::kNoLease || entry.answerer == lease();
  if (answers && client->sent < client->applied) owe_replies(*client);
}

void Replica::apply_command(ClientRecord& client, Bytes command) {
  reply_.resize(kSizeBytes);
  reply_error_ = DIST_NET_SUCCESS;
  caller_ = &client;
  call(&Machine::apply, &client, ++client.applied, command);
  caller_ = nullptr;
  const bool is_error = reply_error_ != DIST_NET_SUCCESS;
  if (is_error) reply_.resize(kSizeBytes);
  store_le(reply_.data(), is_error ? static_cast<std::uint32_t>(reply_error_)
                                   : static_cast<std::uint32_t>(reply_.size() - kSizeBytes));
  client.replies.append(reply_);
}

// ---- what the user's functions do ----

// The caller learns of it too, since the function may ignore the result.
dist_net_error_t Replica::refuse_output(dist_net_error_t error) { return reply_error_ = error; }

dist_net_error_t Replica::reply(Bytes data, const char*& why) {
  if (caller_ == nullptr) {
    why = "only apply can reply";
    return DIST_NET_INVALID_ARGUMENT;
  }
  if (reply_.size() - kSizeBytes + data.size() > kDataBytesMax) {
    why = "a reply has 63,488 bytes at most";
    return refuse_output(DIST_NET_TOO_LARGE);
  }
  reply_.append_range(data);
  return DIST_NET_SUCCESS;
}

dist_net_error_t Replica::publish(std::string_view topic, Bytes data, const char*& why) {
  if (in_ != In::kEntry) {
    why = "only apply, on_timer and on_client_end can publish";
    return DIST_NET_INVALID_ARGUMENT;
  }
  if (data.size() > kDataBytesMax) {
    why = "an event has 63,488 bytes at most";
    return refuse_output(DIST_NET_TOO_LARGE);
  }
  if (topic.empty() || topic != valid_topic_) {
    const std::string_view fault =
        topic == kOrderedLogTopic ? "the ordered log is no topic" : agent::fault_of_name(topic);
    if (!fault.empty()) {
      why = fault.data();  // NOLINT(bugprone-suspicious-stringview-data-usage): it is a literal
      return refuse_output(DIST_NET_INVALID_ARGUMENT);
    }
    valid_topic_ = topic;
  }
  output_.add(bytes_in(topic));
  output_.add(data);
  publisher_.add(state_.events++, topic, state_.time, data);
  return DIST_NET_SUCCESS;
}

// A timer that is due already fires with a later entry, so one entry cannot run for ever.
dist_net_error_t Replica::schedule(std::uint64_t id, std::optional<Nanos> time, const char*& why) {
  if (in_ != In::kEntry) {
    why = "only apply, on_timer and on_client_end can change timers";
    return DIST_NET_INVALID_ARGUMENT;
  }
  if (time) {
    state_.timers.set(id, std::clamp(*time, state_.time + Nanos{1}, machine::kClockMax));
  } else {
    state_.timers.cancel(id);
  }
  return DIST_NET_SUCCESS;
}

bool Replica::write(Bytes bytes) {
  if (in_ == In::kSave) writer_.write(bytes);
  return in_ == In::kSave;
}

// ---- replies ----

void Replica::owe_replies(ClientRecord& client) {
  client.owed = client.applied;
  if (!std::exchange(client.is_pending, true)) pending_.push_back(client.id);
}

// If the note is lost, the client asks again.
void Replica::refuse(const ServiceEntry& entry, Note::Kind kind) {
  note_.clear();
  machine::append_item(Note{.kind = kind, .client = entry.client}, note_);
  (void)port_.send_note({entry.node, entry.message_type}, note_);
}

// False: the rest has to wait for space.
bool Replica::send_replies(ClientRecord& client) {
  do {
    const Bytes unsent = client.replies.items().subspan(client.sent_bytes);
    std::uint64_t last = client.sent;
    std::size_t bytes = 0;
    if (client.owed == client.applied && unsent.size() <= kBatchBytesMax) {
      last = client.applied;
      bytes = unsent.size();
    }
    for (; last < client.owed; ++last) {
      const std::size_t more = first_item_bytes(unsent.subspan(bytes));
      if (bytes + more > kBatchBytesMax) break;
      bytes += more;
    }
    note_.clear();
    machine::append_item(Note{.client = client.id,
                              .replica = lease(),
                              .first = client.sent + 1,
                              .answered = client.answered,
                              .applied = client.applied},
                         note_);
    note_.append_range(unsent.first(bytes));
    if (!port_.send_note(client.address, note_)) return false;
    client.sent = last;
    client.sent_bytes += bytes;
  } while (client.sent < client.owed);
  client.is_pending = false;
  return true;
}

// ---- snapshots and timers ----

// The user's save and load may compute for longer than a lease lasts.
void Replica::enter(In where) {
  in_ = where;
  port_.hold_lease(where == In::kLibrary ? machine::kNoLease : lease());
}

void Replica::save_snapshot() {
  const bool is_retry = membership_.service().status.snapshot.position() < state_.snapshot_position;
  state_.snapshot_position = state_.position;
  state_.snapshot_commands = state_.commands;
  state_.bytes_since_snapshot = 0;
  state_.is_snapshot_wished = false;
  retry_snapshot_at_ = port_.now() + snapshot_pause_;
  if (membership_.service().status.snapshot.position() > state_.position) return;
  machine::ReplicaReport& report = membership_.report();
  writer_.begin({.check = {state_.position, state_.digest},
                 .version = report.version,
                 .commands = state_.commands,
                 .events = state_.events,
                 .time = state_.time},
                state_.storer == lease());
  const Nanos began_at = port_.now();
  enter(In::kSave);
  save(state_, [this](Bytes bytes) { writer_.write(bytes); });
  if (machine_.save()) {
    report.saved = writer_.finish();
    membership_.report_soon();
  } else {
    port_.fail(DIST_NET_CALLBACK_FAILED, machine::stream_words(stream_) + ": save has failed");
  }
  enter(In::kLibrary);
  snapshot_pause_ =
      std::max({kSnapshotPauseMin, (port_.now() - began_at) * 4,
                is_retry ? std::min(snapshot_pause_ * 2, kSnapshotPauseMax) : Nanos{}});
  retry_snapshot_at_ = port_.now() + snapshot_pause_;
}

void Replica::load_snapshot() {
  const machine::ServiceSnapshot snapshot = membership_.service().status.snapshot;
  const std::string what = machine::stream_words(stream_) + ": the snapshot of version " +
                           std::to_string(snapshot.version);
  machine::Request read = membership_.request(Kind::kReadStream);
  read.lease = machine::kNoLease;
  log_.set_source(read, DIST_REGISTRY_STALE);
  is_loaded_ = snapshot.position() == 0 && is_intact_;
  read_at_ = is_loaded_ ? Nanos{} : port_.now() + kRetryPause;
  membership_.read_status_by(read_at_);
  if (snapshot.position() <= state_.position) return;  // the status is too old, or there is none
  if (snapshot.version > membership_.report().version) {
    return port_.fail(DIST_NET_BAD_SNAPSHOT, what + " is later than this replica; fix: upgrade it");
  }
  const std::uint64_t position_before = state_.position;
  pending_.clear();
  is_intact_ = false;
  enter(In::kLoad);
  reader_.begin(snapshot);
  const bool has_state =
      load(state_, [this](std::span<std::byte> to) { return reader_.read(to) == to.size(); });
  const bool is_done = has_state && machine_.load(snapshot.version);
  enter(In::kLibrary);
  reader_.finish();
  if (reader_.is_interrupted()) {
    state_.position = position_before;
  } else if (!has_state || state_.position != snapshot.position()) {
    port_.fail(DIST_NET_BAD_SNAPSHOT, what + " has an unknown format; fix: upgrade the library");
  } else if (!is_done) {
    port_.fail(DIST_NET_CALLBACK_FAILED, what + " was refused by load");
  } else if (reader_.bytes_left() > 0) {
    port_.fail(DIST_NET_BAD_SNAPSHOT,
               what + " has " + std::to_string(reader_.bytes_left()) +
                   " bytes that load has not read; fix: read all that save writes");
  } else {
    is_loaded_ = true;
    read_at_ = {};
    advance(port_.now());
  }
}

// Only the lowest version stores snapshots, so every replica can load them.
bool Replica::is_snapshot_due(Nanos now) const {
  const machine::ServiceStatus& status = membership_.service().status;
  const machine::ServiceSnapshot& stored = status.snapshot;
  // A loading replica has to finish before its snapshot is cut.
  const auto is_loading = [](const machine::ServiceReplica& one) {
    return one.report.phase == Phase::kLoading;
  };
  const bool is_wanted =
      state_.is_snapshot_wished ||
      state_.bytes_since_snapshot >= std::max(kLogBytesForSnapshot, 2 * stored.bytes) ||
      (snapshot_every_ != 0 && state_.commands - state_.snapshot_commands >= snapshot_every_ &&
       std::ranges::none_of(status.replicas, is_loading));
  const bool is_settled = stored.position() == state_.snapshot_position;
  if (is_settled ? !is_wanted : now < retry_snapshot_at_) return false;
  const auto is_older = [this](const machine::ServiceReplica& one) {
    return one.report.version < membership_.report().version;
  };
  if (stored.position() > state_.position || status.candidate.position() != 0 ||
      status.has_difference() || writer_.is_storing() || membership_.lease() == machine::kNoLease ||
      std::ranges::any_of(status.replicas, is_older)) {
    return false;
  }
  const machine::ServiceReplica* const storer = status.find(state_.storer);
  return is_settled || storer == nullptr ||
         (storer->report.phase == Phase::kRunning &&
          storer->report.position >= state_.snapshot_position);
}

// Until an entry of its own has come back, the replica does not know the service's time.
Nanos Replica::tick_at() const {
  if (!is_loaded_ || state_.timers.next() == kNever || appended_at_ > state_.position ||
      state_.position < membership_.service().last) {
    return kNever;
  }
  return time_offset_ ? std::max(state_.timers.next() - *time_offset_, Nanos{}) : Nanos{};
}

void Replica::append_own_entry(Nanos now) {
  if (!appending_.is_due(now) || appended_at_ > state_.position) return;
  const bool saves = is_snapshot_due(now);
  if (!saves && tick_at() > now) return;
  std::array<std::byte, ServiceEntry::kBytes> bytes;
  Writer writer(bytes);
  const ServiceEntry entry{.kind = saves ? EntryKind::kSnapshot : EntryKind::kTick,
                           .lease = lease(),
                           .first = state_.snapshot_position};
  code(writer, entry);
  appending_.ask({.request = {.kind = Kind::kSubmit, .key = bytes_in(stream_), .value = bytes},
                  .flags = host::kGoesOn},
                 now);
}

}  // namespace ringroad::service
