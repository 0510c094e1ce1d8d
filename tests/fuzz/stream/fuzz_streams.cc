// Fuzzes all that streams read. The input is a row of steps, each with a letter in front: commands
// made from a few numbers, any bytes as a command, a peer's message, a note, an entry, a file, or
// a change to the state's snapshot.
//
// Invariants: a snapshot gives the state back, and a changed one is refused; what decodes has this
// one encoding; a file gives only intact entries, and only their digests.
#include "consensus/agent/courier.h"
#include "consensus/agent/note_rights.h"
#include "consensus/machine/renewal_item.h"
#include "consensus/replica/history_stamp.h"
#include "consensus/service/state.h"
#include "consensus/stream/peer_message.h"
#include "consensus/stream/store.h"
#include "dataplane/host/permits.h"
#include "tests/fuzz/input.h"
#include "tests/fuzz/snapshot/changed_snapshot.h"
#include "tests/unit/log/memory_file_system.h"
#include "tests/unit/stream/index_commands.h"

namespace {

using namespace ringroad;
using namespace ringroad::machine;

// Of level 4. `model` has a stream, a lease and a position.
void job_command(Driven& driven, fuzz::Input& input, const Request& model) {
  const auto small = [&input](unsigned count) { return input.take<std::uint8_t>() % count; };
  constexpr std::array kKinds = {Kind::kPost,  Kind::kClaim,   Kind::kReport,  Kind::kCancel,
                                 Kind::kPurge, Kind::kReadJob, Kind::kListJobs};
  OfStream made{{.kind = kKinds[small(kKinds.size())], .key = model.key, .after = model.after}};
  Request& request = made.request;
  if (request.kind == Kind::kPost) {
    request.after = 0;
    const std::string key(small(3), 'k'), payload = entry_of(entry_of("", small(8)));
    append_item(
        PostItem{bytes_of(payload), bytes_of(key), seconds(std::ssize(key)), seconds(small(3))},
        made.value);
  } else if (request.kind == Kind::kClaim) {
    request.lease = model.lease;
    request.limit = 1 + small(4);
    request.revision = Revision{1};
    request.position = LogPosition{small(4)};
  } else if (request.kind == Kind::kPurge) {
    request.position = model.position;
  } else if (is_query(request.kind)) {
    if (request.kind == Kind::kReadJob) request.after = 0;
    request.revision = Revision{small(8)};
    std::array<std::byte, 200> answer{};
    (void)driven.machine().query(encoded(made), answer);
  } else {
    const std::string result = entry_of(entry_of("", small(8)));
    if (request.kind == Kind::kReport) request.lease = model.lease;
    append_item(
        Settlement{model.position.value, 1, static_cast<Verdict>(small(13)), bytes_of(kNoSubmitter),
                   bytes_of(result), Nanos{small(3)} + kBackoff, bytes_of("why")},
        made.value);
  }
  driven.apply(made);
}

// Of levels 7 and 8.
void queue_command(Driven& driven, fuzz::Input& input, const Request& model) {
  const auto small = [&input](unsigned count) { return input.take<std::uint8_t>() % count; };
  constexpr std::array kKinds = {Kind::kSetQueue,       Kind::kBury,       Kind::kDeleteLetter,
                                 Kind::kAwaitEnds,      Kind::kListQueues, Kind::kBuryJob,
                                 Kind::kAwaitRevocation};
  OfStream made{{.kind = kKinds[small(kKinds.size())], .key = model.key}};
  Request& request = made.request;
  const std::string entry = entry_of(entry_of("", small(8)));
  if (request.kind == Kind::kSetQueue) {
    request.limit = 1 + small(kAllRules);
    append_item(QueueRules{small(4) == 0, seconds(small(3)), seconds(1 + small(3)),
                           seconds(small(9)), seconds(small(40))},
                made.value);
  } else if (request.kind == Kind::kBury || request.kind == Kind::kBuryJob) {
    const bool is_of_worker = request.kind == Kind::kBuryJob && small(4) != 0;
    request.after = model.after;
    if (is_of_worker) request.lease = model.lease;
    append_item(Burial{{model.position.value, is_of_worker ? 1U : 0U, Verdict::kDead,
                        bytes_of(kNoSubmitter), bytes_of(entry)},
                       {bytes_of(entry)}},
                made.value);
  } else if (request.kind == Kind::kAwaitRevocation) {
    request.after = model.after;
    request.lease = model.lease;
  } else if (request.kind == Kind::kDeleteLetter) {
    request.after = model.after;
    request.position = model.position;
  } else if (request.kind == Kind::kAwaitEnds) {
    append_item(PositionItem{small(8)}, made.value);
  }
  driven.apply(raise_level((small(2) == 0 ? kLevelResults : kLevelKnown).value));
  driven.apply(made);
  std::array<std::byte, 200> answer{};
  (void)driven.machine().query(encoded(made), answer);
}

// Of level 7: a member reports its wall clock, or holds its programs' leases while it restarts.
void time_command(Driven& driven, fuzz::Input& input) {
  const auto small = [&input](unsigned count) { return input.take<std::uint8_t>() % count; };
  const unsigned choice = small(4), member = 1 + small(3), term = 1 + small(3), detail = small(8);
  const Nanos time = seconds(small(100));
  driven.apply(raise_level(kLevelResults.value));
  if (choice == 3) {
    driven.apply({.kind = Kind::kHoldLeases, .after = detail, .limit = member, .time = time});
    return;
  }
  const Request report{.kind = Kind::kReportClock,
                       .revision = Revision{choice},
                       .position = LogPosition{detail},
                       .after = term,
                       .limit = member,
                       .time = time};
  (void)driven.machine().apply(next(driven.machine().applied()), Term{term}, encoded(report));
}

// Of level 8: a gateway's lease begins or ceases to stand for a group's subscriber, a member renews
// it, and a reader asks which streams have changed.
void idle_commands(Driven& driven, fuzz::Input& input) {
  const auto small = [&input](unsigned count) { return input.take<std::uint8_t>() % count; };
  driven.apply(raise_level(kLevelKnown.value));
  driven.apply(index_of("t/bound"));
  driven.apply(group_of("t/bound", "g", {.rules = {.idle_max = seconds(small(3))}}));
  driven.apply({.kind = Kind::kAcknowledge,
                .key = bytes_of("t/bound"),
                .end = bytes_of("g"),
                .lease = LeaseId{1U + small(3)},
                .time = milliseconds(600 * std::int64_t{small(4)})});
  std::vector<std::byte> renewals;
  append_item(RenewalItem{LeaseId{1U + small(3)}, small(9)}, renewals);
  driven.apply({.kind = Kind::kKeepLeases, .value = renewals});
  std::array<std::byte, 200> answer{};
  (void)driven.machine().query(encoded(Request{.kind = Kind::kAwaitStreams,
                                               .flags = kOfRange,
                                               .key = bytes_of("t/*"),
                                               .position = LogPosition{small(40)}}),
                               answer);
}

// Of level 8: what a service's replicas and clients ask for, some of it with a few bytes changed.
void service_commands(Driven& driven, fuzz::Input& input) {
  const auto small = [&input](unsigned count) { return input.take<std::uint8_t>() % count; };
  driven.apply(raise_level(kLevelKnown.value));
  for (unsigned count = small(24); count > 0; --count) {
    const Stream* const stream = driven.machine().state().streams.find(bytes_of("v/a"));
    const LeaseId lease{2U + small(2)};
    const ServiceSnapshot snapshot{
        .check = {small(8), small(2)}, .version = small(2), .events = small(2)};
    OfStream made{{.kind = static_cast<Kind>(std::to_underlying(Kind::kSubmit) + small(5)),
                   .key = bytes_of("v/a"),
                   .lease = lease,
                   .after = stream == nullptr ? 0 : stream->id.value}};
    Request& request = made.request;
    if (stream == nullptr || request.kind == Kind::kReportReplica) {
      request.kind = Kind::kReportReplica;
      append_item(ReplicaReport{.checks = {snapshot.check}, .saved = snapshot}, made.value);
    } else if (request.kind == Kind::kSubmit) {
      request = {.kind = Kind::kSubmit, .key = request.key};
      append_item(ServiceEntry{.kind = static_cast<ServiceEntry::Kind>(small(5)), .lease = lease},
                  made.value);
    } else if (request.kind == Kind::kPublishOutput) {
      if (small(2) == 0) driven.apply(declare("t/out", {.bytes_max = 1U << small(12)}));
      const OfStream events = publish("t/out", std::vector(1 + small(3), entry_of("event")));
      request.lease = kNoLease;
      request.position = LogPosition{small(4)};
      append_item(OutputItem{events.request.key, events.value}, made.value);
    } else {
      if (small(2) == 0) driven.apply(publish("s/a", {entry_of("piece")}));
      request.end = bytes_of("s/a");
      if (request.kind == Kind::kStoreSnapshot) append_item(snapshot, made.value);
    }
    auto bytes = encoded(made);
    if (small(8) == 7) input.patch(bytes);
    driven.apply(bytes);
  }
  (void)driven.ask({.kind = Kind::kListServices, .key = bytes_of("v/")}, 1000);
}

// The library's part of a service's snapshot. What loads can be saved and loaded again.
void check_service_state(fuzz::Input& input) {
  const auto saved = [](const service::State& state) {
    std::vector<std::byte> bytes;
    save(state, [&](Bytes part) { bytes.insert(bytes.end(), part.begin(), part.end()); });
    return bytes;
  };
  const auto loads = [](service::State& state, Bytes bytes) {
    return load(state, [&](std::span<std::byte> to) {
      if (to.size() > bytes.size()) return false;
      std::ranges::copy(bytes.first(to.size()), to.begin());
      bytes = bytes.subspan(to.size());
      return true;
    });
  };
  service::State state, again;
  service::ClientRecord& client = *state.clients.add(1, "a", 7);
  state.clients.set_lease(client, LeaseId{2});
  client.replies.append(bytes_of(std::string_view("\1\0\0\0r", 5)));
  client.applied = 1;
  state.clients.set_lease(*state.clients.add(2, "", 8), kNoLease);
  state.timers.set(3, seconds(4));
  auto bytes = saved(state);
  RR_CHECK(loads(again, bytes));
  input.patch(bytes);
  if (!loads(state, bytes)) return;
  RR_CHECK(loads(again, saved(state)) && saved(again) == saved(state));
}

void check_changed_snapshot(Driven& driven, fuzz::Input& input) {
  auto snapshot = snapshot_of(driven.machine());
  input.patch(snapshot);
  correct_hash(snapshot);
  check_reading(snapshot, 100);
}

void command(Driven& driven, fuzz::Input& input) {
  const auto small = [&input](unsigned count) { return input.take<std::uint8_t>() % count; };
  const std::string name =
      std::array{"q/a", "i/b", "c", "s/", "q/a", "d/a", "e/a", "q/a"}[small(8)];
  const Stream* const stream = driven.machine().state().streams.find(bytes_of(name));
  const std::uint64_t id = stream == nullptr ? 1 : stream->id.value, lease = 2 + small(2);
  const std::uint64_t near = (stream == nullptr ? 1 : stream->first) + small(4);
  const std::string payload = entry_of(std::string(small(50), 'x'));
  switch (small(22)) {
    case 0:
      driven.apply(declare(name, {.is_queue = small(2) == 0,
                                  .is_temporary = small(8) == 0,
                                  .when_full = static_cast<WhenFull>(small(3)),
                                  .attempts_max = 1 + small(3),
                                  .bytes_max = std::uint64_t{1} << small(12),
                                  .age_max = seconds(std::int64_t{small(2)} * 20)}));
      break;
    case 1:
      driven.apply(publish(name, std::vector(1 + small(5), payload)));
      break;
    case 2: {
      OfStream special = publish(name, {payload});
      special.request.end = bytes_of(small(2) == 0 ? "s/" : "");
      special.request.after = small(12);
      special.request.position = LogPosition{small(3)};
      driven.apply(special);
      break;
    }
    case 3:
      driven.apply(take(name, lease, 1 + small(4)));
      break;
    case 4:
    case 5:
      driven.apply(settle(
          name, id, lease,
          {near, 1 + small(2), static_cast<Verdict>(small(4)), bytes_of("c"), bytes_of(payload)}));
      break;
    case 6:
      driven.apply(seek(name, small(2) == 0 ? "x" : "y", near, small(2) == 0 ? 0 : id));
      break;
    case 7:
      driven.apply(clock_at(driven.machine().cluster_time() + seconds(small(32))));
      break;
    case 9:
      driven.apply(small(2) == 0 ? raise_level(3 + small(2)) : accept_losses(name));
      break;
    case 10:
      driven.apply(record_loss(name, StreamId{id}, near, near + small(4)));
      break;
    case 11:
      driven.apply(configure(name, {.bytes_max = std::uint64_t{1} << small(12)}, small(64)));
      break;
    case 8:
      if (small(4) == 0) driven.apply(remove_stream(name));
      break;
    default:
      (small(5) == 0 ? queue_command : job_command)(driven, input,
                                                    {.key = bytes_of(name),
                                                     .lease = LeaseId{lease},
                                                     .position = LogPosition{near},
                                                     .after = id});
  }
}

void check_formats(Bytes bytes) {
  if (const auto message = stream::decode(bytes)) {
    RR_CHECK(std::ranges::equal(stream::encode(*message), bytes));
  }
  if (const auto stamped = consensus::decode_stamped(bytes)) {
    const auto stamp = consensus::encode(stamped->stamp);
    RR_CHECK(std::ranges::equal(stamp, bytes.first(stamp.size())));
    RR_CHECK(consensus::may_share_history(stamped->stamp, stamped->stamp));
  }
  if (const auto note = agent::decode_note(bytes)) {
    RR_CHECK(std::ranges::equal(agent::encode(*note), bytes));
    const Rights rights{{{"*", {">"}, {}, {"a"}, {}}}};
    const bool publishes = agent::check_note({&rights, 1}, bytes).is_allowed &&
                           note->type == agent::Note::Type::kEvents;
    for_each_item<agent::LiveEvent>(note->data, [&](const auto& event) {
      RR_CHECK(!publishes || matches("a", text_of(event.name)));
      return true;
    });
  }
  if (const auto entry = agent::decode_entry(bytes)) {
    RR_CHECK(std::ranges::equal(agent::encode(*entry), bytes));
    RR_CHECK(agent::decode_dead_letter(entry->results, entry->body).header_bytes <=
             entry->body.size());
  }
  if (const auto rights = host::decode_rights(bytes)) {
    RR_CHECK(host::decode_rights(host::encode_rights(*rights)) == rights);
  }
  const std::string text = text_of(bytes);
  const bool is_name = agent::fault_of_name(text).empty();
  RR_CHECK(!is_name || (matches(text, text) && matches(">", text)));
}

// Live events or a call, whole or as the first piece, with a few bytes changed.
void check_built_note(fuzz::Input& input) {
  const auto small = [&input](unsigned count) { return input.take<std::uint8_t>() % count; };
  agent::Buffer events;
  for (unsigned count = 1 + small(3); count > 0; --count) {
    append_item(
        agent::LiveEvent{.name = bytes_of(small(2) == 0 ? "a" : "b"), .data = bytes_of("event")},
        events);
  }
  agent::Note note{.type = static_cast<agent::Note::Type>(small(14)),
                   .name = bytes_of("a"),
                   .sender = bytes_of("b"),
                   .data = events};
  agent::Buffer bytes = agent::encode(note);
  if (small(2) == 1) input.patch(bytes);
  check_formats(bytes);
  note.type = agent::Note::Type::kPiece;
  note.number = bytes.size();
  note.data = Bytes(bytes).first(bytes.size() - small(24));
  check_formats(agent::encode(note));
}

// Each of two notes arrives whole or not at all, whichever of their pieces are lost.
void check_pieces(Bytes data, unsigned lost) {
  agent::Courier receiver(nullptr, 2, 100);
  std::array<agent::Buffer, 2> notes;
  for (std::size_t i = 0; i < notes.size(); ++i) {
    const agent::Buffer filling(data.size(), static_cast<std::byte>(i));
    notes.at(i) = agent::encode(
        agent::Note{.number = i, .name = bytes_of("a"), .sender = bytes_of("b"), .data = filling});
  }
  unsigned arrived = 0, count = 0;
  agent::Courier sender(
      [&](const agent::Address&, Bytes message, std::uint64_t) {
        if ((lost >> count++ % 8 & 1) != 0) return DIST_NET_SUCCESS;
        const agent::Note piece = agent::decode_note(message).value();
        const auto whole = piece.type == agent::Note::Type::kPiece ? receiver.on_piece({}, piece)
                                                                   : agent::encode(piece);
        RR_CHECK(!whole || *whole == notes[0] || *whole == notes[1]);
        arrived += whole ? 1 : 0;
        return DIST_NET_SUCCESS;
      },
      1, 100);
  if (const auto any = agent::decode_note(data)) (void)receiver.on_piece({{1, 1}, 1}, *any);
  for (const agent::Buffer& note : notes)
    RR_CHECK(sender.send({}, note, 0, {}) == DIST_NET_SUCCESS);
  std::vector<std::uint64_t> unsent;
  RR_CHECK(sender.poll({}, unsent) == kNever && (arrived == 2 || lost != 0));
}

void check_file(Bytes damage, std::size_t offset) {
  raft::durable::MemoryFileSystem files;
  const StreamId id{1};
  const auto payload_at = [](std::uint64_t at) { return entry_of(std::string(at, 'x'), at); };
  stream::Store first(files);
  for (std::uint64_t at = 1; at <= 9; ++at) first.append(id, at, bytes_of(payload_at(at)));
  RR_CHECK(first.write());
  auto& file = files.bytes_of(files.list()->front());
  file.resize(std::max(file.size(), offset + damage.size()));
  std::ranges::copy(damage, file.begin() + static_cast<std::ptrdiff_t>(offset));
  if (offset % 8 == 7) files.unreadable[files.list()->front()] = {offset};
  stream::Store second(files);
  for (stream::Store* const store : {&first, &second}) {
    std::vector<std::byte> items;
    store->read(id, 1 + offset % 9, 9, 1000, items);
    RR_CHECK(for_each_item<LogItem>(items, [&](const LogItem& item) {
      RR_CHECK(text_of(item.payload) == payload_at(item.position.value));
      return true;
    }));
    const stream::Store::Digest digest = store->digest(id, 1 + offset % 9, 9);
    std::uint32_t expected = 0;
    for (std::uint64_t at = 1 + offset % 9; at <= digest.last; ++at)
      expected += stream::digest_of_crc(stream::crc_of(id, at, bytes_of(payload_at(at))));
    RR_CHECK(digest.value == expected);
  }
  if (!files.unreadable.empty()) return;
  for (std::uint64_t at = 1; at <= 9; ++at) second.append(id, at, bytes_of(payload_at(at)));
  RR_CHECK(second.write());
  stream::Store repaired(files);
  for (std::uint64_t at = 1; at <= 9; ++at) RR_CHECK(repaired.held_until(id, at) > at);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  fuzz::Input input(data, size);
  Driven driven;
  driven.machine().state().work().shrink_allowances(static_cast<int>(size % 12));
  for (const Request& first : {raise_level(2), grant(seconds(100)), grant(seconds(9999))}) {
    driven.apply(first);
  }
  while (!input.empty() && !driven.machine().is_halted()) {
    const auto step = input.take<std::uint8_t>();
    if (step == 'c') driven.apply(std::as_bytes(input.take_piece()));
    if (step == 'm') check_formats(std::as_bytes(input.take_piece()));
    if (step == 'p') {
      const unsigned lost = input.take<std::uint8_t>();
      check_pieces(std::as_bytes(input.take_piece()), lost);
    }
    if (step == 'f') {
      const std::size_t offset = input.take<std::uint8_t>();
      check_file(std::as_bytes(input.take_bytes(4)), offset);
    }
    if (step >= 0x80) command(driven, input);
    if (step == 'n') check_built_note(input);
    if (step == 's') check_changed_snapshot(driven, input);
    if (step == 'u') idle_commands(driven, input);
    if (step == 't') time_command(driven, input);
    if (step == 'v') service_commands(driven, input);
    if (step == 'w') check_service_state(input);
    if (step < 0x60) {
      driven.apply(raise_level(step % 16 == 15 ? 6 : 4));
      auto built = random_index_command(
          driven, [&](unsigned count) { return input.take<std::uint8_t>() % count; });
      if (step < 0x20) input.patch(built);
      driven.apply(built);
    }
  }
  for (const std::string_view name : kIndexedNames) check_index(driven.machine().state(), name);
  auto snapshot = snapshot_of(driven.machine(), 100);
  const auto again = restored(snapshot, 100);
  RR_CHECK(again != nullptr && hash_of(*again) == driven.hash());
  snapshot[snapshot.size() - 1 - size % snapshot.size()] ^= std::byte{1};
  RR_CHECK(restored(snapshot, 100) == nullptr);
  return 0;
}
