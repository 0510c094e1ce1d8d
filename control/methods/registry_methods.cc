// The registry: keys and values that the cluster agrees on, their events, and leases.
//
// Keys and values are bytes. A parameter is a text, or {"hex": "00ff"} for any bytes; read_bytes()
// makes a string of it before a method sees it.
#include <algorithm>
#include <array>
#include <deque>
#include <iterator>
#include <map>

#include "absl/strings/str_cat.h"
#include "consensus/client/consensus_questions.h"
#include "consensus/machine/holder.h"
#include "consensus/machine/record_keys.h"
#include "control/methods/method.h"
#include "dataplane/base/hex.h"
#include "dataplane/system/clock.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;
using Result = asio::awaitable<RpcResult>;
using machine::Kind;

constexpr std::uint32_t kItemsMax = 256, kEventsMax = 64;
// Bytes of keys and values in one answer. The item that goes beyond is the last one.
constexpr std::size_t kItemBytesMax = 256 * 1024;
// Bytes in one answer of read_all, where each key also counts for its names and quotes.
constexpr std::size_t kPageBytesMax = 1024 * 1024;
constexpr std::size_t kNamesBytes = 64;
// Of leases and sessions.
constexpr std::size_t kRowsMax = 2'000;
// A page takes less time than its way to the node and back.
constexpr std::size_t kPagesAtOnce = 8;
constexpr std::size_t kPutsAtOnce = 512;

std::string string_in(const Json& params, const char* key) {
  return params.value(key, std::string());
}

// A key in quotes, as the shell prints it: "color".
std::string quoted_key(const std::string& key) { return absl::StrCat("\"", key, "\""); }

std::uint8_t consistency_in(const Json& params) {
  const std::string word = string_in(params, "consistency");
  if (word == "stale") return DIST_REGISTRY_STALE;
  return word == "lease" ? DIST_REGISTRY_LEASE : DIST_REGISTRY_LINEARIZABLE;
}

// The end of all keys that begin with `prefix`; empty: no end.
std::string end_of_prefix(std::string prefix) {
  while (!prefix.empty() && static_cast<unsigned char>(prefix.back()) == 0xff) prefix.pop_back();
  if (!prefix.empty()) prefix.back() = static_cast<char>(prefix.back() + 1);
  return prefix;
}

// The next key that there may be. No longer one begins with a key of full length.
std::string next_key(std::string key) {
  if (key.size() == machine::kKeyBytesMax) return end_of_prefix(std::move(key));
  key.push_back('\0');
  return key;
}

Json item_json(const machine::KeyItem& item) {
  return {{"schema_version", 1},
          {"key", text_in(item.key)},
          {"key_hex", hex_of(item.key)},
          {"value", text_in(item.value)},
          {"value_hex", hex_of(item.value)},
          {"created_revision", item.created.value},
          {"modified_revision", item.modified.value},
          {"version", item.version},
          {"lease", item.lease.value == 0 ? Json(nullptr) : Json(item.lease.value)}};
}

RpcResult written(const RegistryReply& reply) {
  if (!reply.ok()) return error_of(reply);
  const machine::Answer answer = reply.answer();
  return Json{
      {"schema_version", 1}, {"revision", answer.revision.value}, {"version", answer.value}};
}

// The answer's, under the name that raft.status has for it.
constexpr const char* kRegistryRevision = "registry_revision";

Result get(RegistryCall& call, const Json& params) {
  const std::string key = string_in(params, "key");
  const RegistryQuestion question{.request = {.kind = Kind::kGet, .key = bytes_in(key)},
                                  .consistency = consistency_in(params)};
  const RegistryReply reply = co_await call.ask(question);
  if (!reply.ok() && reply.error != DIST_REGISTRY_NOT_FOUND) co_return error_of(reply);
  machine::KeyItem item;
  if (!reply.reader().take(item)) {
    co_return RpcError::not_found(absl::StrCat("registry: no key ", quoted_key(key)));
  }
  Json answer = item_json(item);
  answer[kRegistryRevision] = reply.answer().revision.value;
  co_return answer;
}

Result put(RegistryCall& call, const Json& params) {
  const std::string key = string_in(params, "key"), value = string_in(params, "value");
  const RegistryQuestion question{
      .request = {.kind = Kind::kPut,
                  .key = bytes_in(key),
                  .value = bytes_in(value),
                  .lease = machine::LeaseId{params.value("lease", std::uint64_t{0})}}};
  const RegistryReply reply = co_await call.ask(question);
  co_return written(reply);
}

Result remove(RegistryCall& call, const Json& params) {
  const std::string key = string_in(params, "key");
  const bool is_prefix = params.value("prefix", false);
  const std::string end = is_prefix ? end_of_prefix(key) : "";
  RegistryQuestion question{
      .request = {.kind = Kind::kDelete, .key = bytes_in(key), .end = bytes_in(end)}};
  if (is_prefix) question.request.flags = machine::kOfRange;
  machine::Answer answer;
  std::uint64_t deleted = 0;
  std::deque<machine::Request> parts{question.request};
  while (!parts.empty()) {
    question.request = parts.front();
    const RegistryReply reply = co_await call.ask(question);
    // A denial by /rights has no reason.
    if (reply.error == DIST_REGISTRY_DENIED && !reply.reader().rest().empty() &&
        machine::spans_record(question.request)) {
      parts.assign_range(machine::split_around_record(question.request));
      continue;
    }
    if (!reply.ok() && reply.error != DIST_REGISTRY_NOT_FOUND) co_return error_of(reply);
    answer = reply.answer();
    deleted += answer.count;
    if (!answer.more) parts.pop_front();
  }
  if (deleted == 0) {
    co_return RpcError::not_found(
        absl::StrCat("registry: no key ", is_prefix ? "begins with " : "", quoted_key(key)));
  }
  Json result = {{"schema_version", 1}, {"revision", answer.revision.value}, {"deleted", deleted}};
  co_return result;
}

Result compare_and_swap(RegistryCall& call, const Json& params) {
  if (params.count("if_value") + params.count("if_revision") + params.count("if_absent") != 1) {
    co_return RpcError::invalid_params(
        "/params: expected one of if_value, if_revision and if_absent");
  }
  const std::string key = string_in(params, "key"), value = string_in(params, "value");
  const std::string expected = string_in(params, "if_value");
  const RegistryQuestion question{
      .request = {.kind = Kind::kCompareAndSwap,
                  .flags = params.contains("if_absent")  ? machine::kIfAbsent
                           : params.contains("if_value") ? machine::kIfValue
                                                         : machine::kIfRevision,
                  .key = bytes_in(key),
                  .value = bytes_in(value),
                  .expected = bytes_in(expected),
                  .revision = machine::Revision{params.value("if_revision", std::uint64_t{0})}}};
  const RegistryReply reply = co_await call.ask(question);
  if (reply.error != DIST_REGISTRY_COMPARE_FAILED) co_return written(reply);
  const std::uint64_t changed = reply.answer().value;
  std::string state = "it is not there";
  if (changed != 0) state = absl::StrCat("its last change was at revision ", changed);
  co_return RpcError::failed(
      absl::StrCat("registry: ", quoted_key(key), " is not as expected, ", state));
}

// Also returns the number of keys.
std::pair<Json, std::uint32_t> range_json(machine::AnswerReader items) {
  Json answer = {{"schema_version", 1},
                 {kRegistryRevision, items.answer().revision.value},
                 {"keys", Json::array()}};
  std::size_t bytes = 0, taken = 0;
  machine::KeyItem item;
  std::string_view last;
  for (; bytes < kItemBytesMax && items.take(item); ++taken) {
    answer["keys"].push_back(item_json(item));
    answer["keys"].back().erase("schema_version");
    bytes += item.key.size() + item.value.size();
    last = text_in(item.key);
  }
  answer["more"] = taken > 0 && (items.answer().more || taken < items.answer().count);
  if (answer["more"] == true) answer["next"] = {{"hex", hex_of(next_key(std::string(last)))}};
  return {std::move(answer), static_cast<std::uint32_t>(taken)};
}

Result range(RegistryCall& call, const Json& params) {
  const std::string prefix = string_in(params, "prefix");
  const std::string from = params.value("from", prefix), end = end_of_prefix(prefix);
  RegistryQuestion question{
      .request = {.kind = Kind::kRange,
                  .key = bytes_in(from),
                  .end = bytes_in(end),
                  .revision = machine::Revision{params.value("revision", std::uint64_t{0})},
                  .limit = params.value("limit", kItemsMax)},
      .consistency = consistency_in(params)};
  if (params.contains("revision")) {
    question.request.flags = machine::kAtRevision;
    question.consistency = DIST_REGISTRY_STALE;
  }
  for (;;) {
    const RegistryReply reply = co_await call.ask(question);
    if (reply.error == DIST_REGISTRY_COMPACTED) {
      co_return RpcError::conflict(
          "registry: the node no longer has this listing's revision: it was restarted, or the "
          "listing has rested for over two minutes; fix: begin it again");
    }
    if (!reply.ok()) co_return error_of(reply);
    auto page = range_json(reply.reader());
    // The node keeps the revision only if it knows that there is a further page.
    if (page.first["more"] == reply.answer().more) co_return std::move(page.first);
    question.request.limit = page.second;
  }
}

// As parameters are: a text, or two digits a byte.
Json bytes_json(std::string_view bytes) {
  if (std::ranges::all_of(bytes, [](char c) { return c >= ' ' && c <= '~'; })) return bytes;
  return {{"hex", hex_of(bytes)}};
}

RpcError error_of_reading(const RegistryReply& reply) {
  switch (reply.error) {
    case DIST_REGISTRY_COMPACTED:
      return RpcError::conflict(
          "registry: this reading of all keys has ended: the node was restarted, or took over the "
          "leader's state, or nobody continued the reading; fix: begin it again");
    case DIST_REGISTRY_NO_ROOM:
      return RpcError::busy(
          "registry: this node has as many backups in progress as it allows; fix: try again in a "
          "minute, or ask another node (--node N)");
    case DIST_REGISTRY_TOO_LARGE:
      return RpcError::failed(
          "registry: a key with its value is larger than this node's /limits/message_bytes_max; "
          "fix: raise that, or ask a node where it is higher (--node N)");
    default:
      return error_of(reply);
  }
}

// All keys as they were at one moment, as far as one answer of read_all has them.
struct Reading {
  std::uint64_t id = 0;  // 0: not begun
  std::string last_key;
  std::uint64_t revision = 0, keys_total = 0;
  bool more = true;
  Json keys = Json::array();
  std::size_t bytes = 0;

  // Only the first page needs a leader.
  std::vector<RegistryQuestion> questions(std::uint8_t consistency) const {
    if (id == 0) return {{.request = {.kind = Kind::kReadAll}, .consistency = consistency}};
    const RegistryQuestion next_page{.request = {.kind = Kind::kReadAll,
                                                 .flags = machine::kNextPage,
                                                 .reading = machine::ReadingId{id}},
                                     .consistency = DIST_REGISTRY_STALE};
    std::vector<RegistryQuestion> pages(kPagesAtOnce, next_page);
    pages.front().request.flags = 0;
    pages.front().request.key = bytes_in(last_key);
    return pages;
  }

  // Stops at a gap, as after a page that was asked twice. Invariant: the first one is no error.
  void take(const std::vector<RegistryReply>& pages) {
    std::uint64_t keys_before = pages.front().reader().next().skip;
    for (const RegistryReply& reply : pages) {
      machine::AnswerReader page = reply.reader();
      if (!more || !reply.ok() || page.next().skip != keys_before) return;
      keys_before += page.answer().count;
      id = page.answer().value;
      revision = page.answer().revision.value;
      keys_total = page.next().number;
      more = page.answer().more;
      for (machine::KeyItem item; page.take(item);) {
        keys.push_back(
            {{"key", bytes_json(text_in(item.key))}, {"value", bytes_json(text_in(item.value))}});
        if (item.lease.value != 0) keys.back()["lease"] = item.lease.value;
        bytes += kNamesBytes + item.key.size() + item.value.size();
        last_key = text_in(item.key);
      }
    }
  }
};

// Each answer has several of the node's pages.
Result read_all(RegistryCall& call, const Json& params) {
  Reading reading;
  reading.id = params.value("reading", std::uint64_t{0});
  reading.last_key = string_in(params, "after");
  const Nanos enough = monotonic_now() + call.patience() / 2;
  while (reading.more && reading.bytes < kPageBytesMax) {
    if (!reading.keys.empty() && monotonic_now() > enough) break;
    std::vector<RegistryQuestion> questions = reading.questions(consistency_in(params));
    const std::vector<RegistryReply> pages = co_await call.ask_all(questions);
    if (!pages.front().ok()) co_return error_of_reading(pages.front());
    reading.take(pages);
  }
  Json answer = {{"schema_version", 1},
                 {"reading", reading.id},
                 {"revision", reading.revision},
                 {"keys_total", reading.keys_total},
                 {"more", reading.more}};
  answer["keys"] = std::move(reading.keys);
  co_return answer;
}

// Why a watch cannot go on from the revision `from`, and how it can. `compacted` is either the end
// of what is gone, or the registry's own revision.
RpcError lost_history(std::uint64_t from, const machine::Answer& refusal) {
  const std::uint64_t compacted = refusal.value;
  const std::string why =
      refusal.more ? absl::StrCat("revision ", from, " is from before the cluster was restored")
      : from <= compacted
          ? absl::StrCat("events from revision ", from, " to ", compacted, " are no longer kept")
          : absl::StrCat("revision ", from, " lies ahead: the registry is at ", compacted,
                         ", as after a restore");
  return RpcError::failed(absl::StrCat("registry: ", why,
                                       "; fix: read the keys again (ringroad registry range), and "
                                       "watch with --from ",
                                       compacted + 1));
}

Json events_json(const RegistryReply& reply) {
  static constexpr std::array<const char*, machine::kEventTypes> kTypes = {"put", "deleted",
                                                                           "expired"};
  Json events = Json::array();
  machine::AnswerReader reader = reply.reader();
  for (machine::EventItem event; reader.take(event);) {
    events.push_back(item_json(event.key));
    events.back()["event"] = kTypes[static_cast<std::size_t>(event.type)];
  }
  return {{"schema_version", 1},
          {"events", std::move(events)},
          {"next_revision", reply.next.number},
          {"next_skip", reply.next.skip}};
}

Result watch(RegistryCall& call, const Json& params) {
  const std::string key = string_in(params, "key"), end = end_of_prefix(key);
  const std::uint64_t from = params.value("from_revision", std::uint64_t{0});
  RegistryQuestion question{.request = {.kind = Kind::kWatch,
                                        .key = bytes_in(key),
                                        .revision = machine::Revision{from},
                                        .limit = kEventsMax,
                                        .skip = from == 0 ? 0 : params.value("skip", 0U)},
                            .flags = host::kWaits};
  if (params.value("prefix", false)) {
    question.request.flags = machine::kOfRange;
    question.request.end = bytes_in(end);
  }
  const RegistryReply reply = co_await call.ask(question);
  if (reply.error == DIST_REGISTRY_COMPACTED) {
    co_return lost_history(reply.next.number, reply.answer());
  }
  if (!reply.ok()) co_return error_of(reply);
  co_return events_json(reply);
}

Result grant_lease(RegistryCall& call, const Json& params) {
  const auto ttl_seconds = params.at("ttl_seconds").get<double>();
  const RegistryQuestion question{
      .request = {.kind = Kind::kGrantLease,
                  .time = milliseconds(static_cast<std::int64_t>(ttl_seconds * 1e3))}};
  const RegistryReply reply = co_await call.ask(question);
  if (!reply.ok()) co_return error_of(reply);
  Json answer = {
      {"schema_version", 1}, {"lease", reply.answer().value}, {"ttl_seconds", ttl_seconds}};
  co_return answer;
}

Result change_lease(RegistryCall& call, const Json& params, Kind kind, const char* verb) {
  const auto lease = params.at("lease").get<std::uint64_t>();
  const RegistryQuestion question{.request = {.kind = kind, .lease = machine::LeaseId{lease}}};
  const RegistryReply reply = co_await call.ask(question);
  if (!reply.ok()) co_return error_of(reply);
  Json answer = {{"schema_version", 1}, {"lease", lease}, {"verb", verb}};
  co_return answer;
}

Result keep_lease(RegistryCall& call, const Json& params) {
  return change_lease(call, params, Kind::kKeepLease, "keep");
}

Result revoke_lease(RegistryCall& call, const Json& params) {
  return change_lease(call, params, Kind::kRevokeLease, "revoke");
}

// A stored lease may have no holder, and a program that was never here has no name.
Json hold_json(const machine::HoldItem& item, bool is_lease,
               const std::map<std::uint32_t, std::string>& names) {
  const auto in_seconds = [](Nanos time) {
    const std::int64_t whole_ms = time.count / 1'000'000;
    return static_cast<double>(whole_ms) / 1e3;
  };
  const machine::Holder holder = machine::holder_of(item.time_to_live);
  const auto name = names.find(holder.program);
  Json row = {{is_lease ? "lease" : "session", item.id},
              {"node_id", holder.node == kNoNode ? Json(nullptr) : Json(holder.node.value)},
              {"program", name == names.end() ? Json(nullptr) : Json(name->second)},
              {"ttl_seconds", in_seconds(item.time_to_live)},
              {"left_seconds", in_seconds(item.left)}};
  if (is_lease) {
    row["keys"] = item.keys;
    row["first_key"] = item.first_key.empty() ? Json(nullptr) : bytes_json(text_in(item.first_key));
  }
  return row;
}

// Who holds them, and how long they last if nobody keeps them.
Result list_holds(RegistryCall& call, const Json& params, Kind kind) {
  const bool of_leases = kind == Kind::kListLeases;
  RegistryQuestion question{.verb = host::RegistryVerb::kNames};
  RegistryReply reply = co_await call.ask(question);
  if (!reply.ok()) co_return error_of(reply);
  std::map<std::uint32_t, std::string> names;
  for (const host::NameRow& row : read_names(reply.body)) names[row.number] = row.name;
  question = {.request = {.kind = kind, .after = params.value("after", std::uint64_t{0})}};
  Json rows = Json::array();
  bool more = true;
  while (more && rows.size() < kRowsMax) {
    reply = co_await call.ask(question);
    if (!reply.ok()) co_return error_of(reply);
    machine::AnswerReader page = reply.reader();
    const std::uint64_t before = question.request.after;
    for (machine::HoldItem item; page.take(item);) {
      rows.push_back(hold_json(item, of_leases, names));
      question.request.after = item.id;
    }
    more = page.answer().more && question.request.after != before;
  }
  Json answer = {{"schema_version", 1}, {"more", more}};
  answer[of_leases ? "leases" : "sessions"] = std::move(rows);
  co_return answer;
}

Result list_leases(RegistryCall& call, const Json& params) {
  return list_holds(call, params, Kind::kListLeases);
}

Result list_sessions(RegistryCall& call, const Json& params) {
  return list_holds(call, params, Kind::kListSessions);
}

// Writes keys without a lease, many at a time and in any order. The result says how many of the
// first ones are written; those behind the next one may be. It is an error only if not even the
// first one is written: a later call for the rest gets the reason.
Result put_all(RegistryCall& call, const Json& params) {
  Json items = params.at("items");
  std::vector<RegistryQuestion> puts;
  for (Json& item : items) {
    if (auto error = read_bytes(item)) co_return *error;
    puts.push_back({.request = {.kind = Kind::kPut,
                                .key = bytes_in(item["key"].get_ref<const std::string&>()),
                                .value = bytes_in(item["value"].get_ref<const std::string&>())},
                    .flags = host::kOfService});  // what a backup holds has fitted before
  }
  const Nanos enough = monotonic_now() + call.patience() / 2;
  std::vector<RegistryReply> replies;  // of the first puts
  std::size_t done = 0;
  for (; done < puts.size(); ++done) {
    if (done == replies.size()) {
      if (done > 0 && monotonic_now() > enough) break;
      const auto some = std::span(puts).subspan(done, std::min(kPutsAtOnce, puts.size() - done));
      std::vector<RegistryReply> more = co_await call.ask_all(some);
      std::ranges::move(more, std::back_inserter(replies));
    }
    if (!replies[done].ok() && monotonic_now() < enough) {
      RegistryReply alone = co_await call.ask(puts[done]);  // so it may find room
      replies[done] = std::move(alone);
    }
    if (!replies[done].ok()) break;
  }
  if (done == 0 && !replies.empty()) co_return error_of(replies.front());
  Json answer = {{"schema_version", 1}, {"written", done}};
  co_return answer;
}

Result jump(RegistryCall& call, const Json& params) {
  const RegistryQuestion question{
      .request = {.kind = Kind::kJumpRevision,
                  .revision = machine::Revision{params.at("revision").get<std::uint64_t>()},
                  .limit = params.value("if_behind", false) ? 1U : 0U,
                  .time = std::max(wall_clock_now(), Nanos{})}};
  const RegistryReply reply = co_await call.ask(question);
  if (!reply.ok() && reply.error != DIST_REGISTRY_UNSUPPORTED) co_return error_of(reply);
  Json answer = {{"schema_version", 1}, {"supported", reply.ok()}};
  co_return answer;
}

}  // namespace

Result claim_key(RegistryCall& call, const Json& params) {
  RpcResult granted = co_await grant_lease(call, params);
  const Json* const lease = std::get_if<Json>(&granted);
  if (lease == nullptr) co_return granted;
  const std::string key = string_in(params, "key");
  const RegistryQuestion question{
      .request = {.kind = Kind::kCompareAndSwap,
                  .flags = machine::kIfAbsent,
                  .key = bytes_in(key),
                  .lease = machine::LeaseId{lease->at("lease").get<std::uint64_t>()}}};
  const RegistryReply reply = co_await call.ask(question);
  if (reply.error == DIST_REGISTRY_COMPARE_FAILED) co_return RpcError::conflict("it is taken");
  co_return written(reply);
}

std::vector<Method> registry_methods() {
  return {
      {.name = "registry.get", .ask = get},
      {.name = "registry.put", .ask = put},
      {.name = "registry.put_all", .ask = put_all},
      {.name = "registry.jump", .ask = jump},
      {.name = "registry.delete", .ask = remove},
      {.name = "registry.cas", .ask = compare_and_swap},
      {.name = "registry.range", .ask = range},
      {.name = "registry.read_all", .ask = read_all},
      {.name = "registry.watch", .ask = watch},
      {.name = "lease.grant", .ask = grant_lease},
      {.name = "lease.keep", .ask = keep_lease},
      {.name = "lease.revoke", .ask = revoke_lease},
      {.name = "lease.list", .ask = list_leases},
      {.name = "session.list", .ask = list_sessions},
  };
}

}  // namespace ringroad::control
