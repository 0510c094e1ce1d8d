// A snapshot begins with the state, little-endian. The user's bytes follow.
//
//   head     format 8, position 8, commands 8, events 8, digest 8, time 8, storer 8, clients 8,
//            timers 8
//   client   number 8, id 8, first lease 8, lease 8, end 8, applied 8, answered 8,
//            name size 8, replies' size 8, name, replies
//   timer    id 8, time 8
#include "consensus/service/state.h"

#include <algorithm>
#include <utility>

namespace ringroad::service {

namespace {

constexpr std::uint64_t kStateFormat = 1;
constexpr std::size_t kEndedClientsMax = 1024;

using ReadBytes = std::function<bool(std::span<std::byte>)>;

void write_numbers(const std::function<void(Bytes)>& write,
                   std::initializer_list<std::uint64_t> all) {
  for (const std::uint64_t number : all) {
    std::array<std::byte, sizeof number> bytes;
    store_le(bytes.data(), number);
    write(bytes);
  }
}

bool read_numbers(const ReadBytes& read, std::initializer_list<std::uint64_t*> all) {
  return std::ranges::all_of(all, [&](std::uint64_t* number) {
    std::array<std::byte, sizeof *number> bytes{};
    const bool is_read = read(bytes);
    *number = load_le<std::uint64_t>(bytes.data());
    return is_read;
  });
}

// The replies grow only as their bytes arrive, whatever size the snapshot names.
bool load_replies(ClientRecord& client, std::uint64_t bytes, const ReadBytes& read) {
  for (Buffer part; bytes > 0; bytes -= part.size()) {
    part.resize(std::min<std::uint64_t>(bytes, kMessageBytes));
    if (!read(part)) return false;
    client.replies.append(part);
  }
  std::uint64_t number = client.answered;
  for (Bytes rest = client.replies.items(); !rest.empty(); ++number) {
    const std::size_t size = first_item_bytes(rest);
    if (size == 0 || size > kSizeBytes + kDataBytesMax) return false;
    rest = rest.subspan(size);
  }
  return number == client.applied && client.answered <= client.applied;
}

bool load_client(Clients& clients, const ReadBytes& read) {
  std::uint64_t number = 0, id = 0, applied = 0, answered = 0, name_bytes = 0, replies_bytes = 0;
  std::uint64_t ended_at = 0;
  LeaseId opened_by, lease;
  if (!read_numbers(read, {&number, &id, &opened_by.value, &lease.value, &ended_at, &applied,
                           &answered, &name_bytes, &replies_bytes}) ||
      name_bytes > machine::kFollowerNameBytesMax) {
    return false;
  }
  std::string name(name_bytes, '\0');
  if (!read(std::as_writable_bytes(std::span(name))) || clients.all().contains(number) ||
      clients.find(id) != nullptr || clients.find_named(name) != nullptr) {
    return false;
  }
  ClientRecord* const client = clients.add(number, name, id);
  if (client == nullptr) return false;
  client->opened_by = opened_by;
  client->ended_at = ended_at;
  client->applied = applied;
  client->answered = client->sent = answered;
  if (!load_replies(*client, replies_bytes, read)) return false;
  clients.set_lease(*client, lease);
  return true;
}

}  // namespace

void ClientRecord::confirm(std::uint64_t last) {
  std::size_t bytes = 0;
  if (last >= applied) {
    bytes = replies.size();
    answered = applied;
  }
  for (; answered < std::min(last, applied); ++answered)
    bytes += first_item_bytes(replies.items().subspan(bytes));
  replies.pop_front(bytes);
  sent_bytes -= std::min(sent_bytes, bytes);
  sent = std::max(sent, answered);
}

// ---- clients ----

ClientRecord* Clients::find(std::uint64_t id) {
  const auto at = by_id_.find(id);
  return at == by_id_.end() ? nullptr : at->second;
}

ClientRecord* Clients::find_named(std::string_view name) {
  const auto at = by_name_.find(name);
  return at == by_name_.end() ? nullptr : at->second;
}

ClientRecord* Clients::find_holder(LeaseId lease) {
  const auto at = by_lease_.lower_bound({lease, 0});
  return at == by_lease_.end() || at->first != lease ? nullptr : &by_number_.at(at->second);
}

ClientRecord* Clients::add(std::uint64_t number, std::string_view name, std::uint64_t id) {
  if (by_number_.size() == kMax) return nullptr;
  ClientRecord& client = by_number_[number];
  client.number = number;
  client.name = name;
  client.id = id;
  by_id_[id] = &client;
  if (!name.empty()) by_name_[client.name] = &client;
  return &client;
}

void Clients::set_id(ClientRecord& client, std::uint64_t id) {
  by_id_.erase(std::exchange(client.id, id));
  by_id_[id] = &client;
}

void Clients::set_lease(ClientRecord& client, LeaseId lease) {
  by_lease_.erase({std::exchange(client.lease, lease), client.number});
  if (lease != machine::kNoLease) {
    by_lease_.insert({lease, client.number});
    ended_.erase({client.ended_at, client.number});
  } else if (client.name.empty()) {
    ended_.insert({client.ended_at, client.number});
  }
  if (ended_.size() <= kEndedClientsMax) return;
  by_id_.erase(by_number_.extract(ended_.begin()->second).mapped().id);
  ended_.erase(ended_.begin());
}

// ---- timers ----

void Timers::set(std::uint64_t id, Nanos time) {
  cancel(id);
  by_id_.emplace(id, time);
  by_time_.emplace(time, id);
}

void Timers::cancel(std::uint64_t id) {
  const auto at = by_id_.find(id);
  if (at == by_id_.end()) return;
  by_time_.erase({at->second, id});
  by_id_.erase(at);
}

void Timers::clear() {
  by_id_.clear();
  by_time_.clear();
}

std::uint64_t Timers::pop() {
  const std::uint64_t id = by_time_.begin()->second;
  cancel(id);
  return id;
}

// ---- snapshots ----

void save(const State& state, const std::function<void(Bytes)>& write) {
  write_numbers(write, {kStateFormat, state.position, state.commands, state.events, state.digest,
                        static_cast<std::uint64_t>(state.time.count), state.storer.value,
                        state.clients.all().size(), state.timers.all().size()});
  for (const auto& [number, client] : state.clients.all()) {
    write_numbers(write,
                  {number, client.id, client.opened_by.value, client.lease.value, client.ended_at,
                   client.applied, client.answered, client.name.size(), client.replies.size()});
    write(bytes_in(client.name));
    write(client.replies.items());
  }
  for (const auto& [id, time] : state.timers.all())
    write_numbers(write, {id, static_cast<std::uint64_t>(time.count)});
}

bool load(State& state, const ReadBytes& read) {
  std::uint64_t format = 0, time = 0, clients = 0, timers = 0;
  const auto time_of = [](std::uint64_t count) {
    return Nanos{
        static_cast<std::int64_t>(std::min<std::uint64_t>(count, machine::kClockMax.count))};
  };
  if (!read_numbers(read, {&format, &state.position, &state.commands, &state.events, &state.digest,
                           &time, &state.storer.value, &clients, &timers}) ||
      format != kStateFormat) {
    return false;
  }
  state.time = time_of(time);
  state.snapshot_position = state.position;
  state.snapshot_commands = state.commands;
  state.bytes_since_snapshot = 0;
  state.is_snapshot_wished = false;
  state.clients = {};
  state.timers.clear();
  for (; clients > 0; --clients) {
    if (!load_client(state.clients, read)) return false;
  }
  for (std::uint64_t id = 0; timers > 0; --timers) {
    if (!read_numbers(read, {&id, &time})) return false;
    state.timers.set(id, time_of(time));
  }
  return true;
}

}  // namespace ringroad::service
