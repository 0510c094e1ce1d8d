// The registry: keys and values that the cluster agrees on, their events, and leases.
//
// Keys and values are bytes. A parameter is a text, or {"hex": "00ff"} for any bytes; read_bytes()
// makes a string of it before a method sees it.
#include <algorithm>
#include <array>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "control/methods/method.h"
#include "dataplane/client/registry.h"
#include "dataplane/system/clock.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;

constexpr std::size_t kItemsMax = 256;
// Bytes of keys and values in one answer. The item that goes beyond is the last one.
constexpr std::size_t kItemBytesMax = 256 * 1024;
// Likewise of read_all, where each key also counts for its names and quotes.
constexpr std::size_t kPageBytesMax = 1024 * 1024;
constexpr std::size_t kNamesBytes = 64;
// Of leases and sessions.
constexpr std::size_t kRowsMax = 2'000;

std::string_view view(const void* data, std::size_t size) {
  return {static_cast<const char*>(data), size};
}

std::string hex(std::string_view bytes) {
  return absl::BytesToHexString(absl::string_view(bytes.data(), bytes.size()));
}

std::string text_in(const Json& params, const char* key) {
  return params.value(key, std::string());
}

// A key in quotes, as the shell prints it: "color".
std::string quoted_key(const std::string& key) { return absl::StrCat("\"", key, "\""); }

dist_registry_consistency_t consistency_in(const Json& params) {
  const std::string word = text_in(params, "consistency");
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

Json item_json(const dist_registry_item_t& item) {
  return {{"schema_version", 1},
          {"key", view(item.key, item.key_size)},
          {"key_hex", hex(view(item.key, item.key_size))},
          {"value", view(item.value, item.value_size)},
          {"value_hex", hex(view(item.value, item.value_size))},
          {"created_revision", item.created},
          {"modified_revision", item.modified},
          {"version", item.version},
          {"lease", item.lease == 0 ? Json(nullptr) : Json(item.lease)}};
}

Json written(const dist_registry_result_t& result) {
  return {{"schema_version", 1}, {"revision", result.revision}, {"version", result.version}};
}

// The latest answer's, under the name that raft.status has for it.
constexpr const char* kRegistryRevision = "registry_revision";

RpcResult get(dist_registry_t* registry, const Json& params) {
  const std::string key = text_in(params, "key");
  dist_registry_item_t item{};
  const auto error = dist_registry_get(registry, key.data(), key.size(), consistency_in(params),
                                       timeout_ms(params), &item);
  if (error == DIST_REGISTRY_NOT_FOUND) {
    return RpcError::not_found(absl::StrCat("registry: no key ", quoted_key(key)));
  }
  if (error != DIST_REGISTRY_OK) return error_of(error);
  Json answer = item_json(item);
  answer[kRegistryRevision] = registry->revision();
  return answer;
}

RpcResult put(dist_registry_t* registry, const Json& params) {
  const std::string key = text_in(params, "key"), value = text_in(params, "value");
  dist_registry_result_t result{};
  const auto error =
      dist_registry_put(registry, key.data(), key.size(), value.data(), value.size(),
                        params.value("lease", std::uint64_t{0}), timeout_ms(params), &result);
  if (error != DIST_REGISTRY_OK) return error_of(error);
  return written(result);
}

RpcResult remove(dist_registry_t* registry, const Json& params) {
  const std::string key = text_in(params, "key");
  const bool is_prefix = params.value("prefix", false);
  const std::string end = is_prefix ? end_of_prefix(key) : "";
  dist_registry_result_t result{};
  std::uint64_t deleted = 0;
  do {
    const auto error =
        is_prefix
            ? dist_registry_delete_range(registry, key.data(), key.size(), end.data(), end.size(),
                                         timeout_ms(params), &result)
            : dist_registry_delete(registry, key.data(), key.size(), timeout_ms(params), &result);
    if (error != DIST_REGISTRY_OK && error != DIST_REGISTRY_NOT_FOUND) return error_of(error);
    deleted += result.deleted;
  } while (result.more);
  if (deleted == 0) {
    return RpcError::not_found(
        absl::StrCat("registry: no key ", is_prefix ? "begins with " : "", quoted_key(key)));
  }
  return Json{{"schema_version", 1}, {"revision", result.revision}, {"deleted", deleted}};
}

RpcResult compare_and_swap(dist_registry_t* registry, const Json& params) {
  if (params.count("if_value") + params.count("if_revision") + params.count("if_absent") != 1) {
    return RpcError::invalid_params("/params: expected one of if_value, if_revision and if_absent");
  }
  const std::string key = text_in(params, "key"), value = text_in(params, "value");
  const std::string expected = text_in(params, "if_value");
  const dist_registry_compare_t compare{
      .condition = params.contains("if_absent")  ? DIST_REGISTRY_IF_ABSENT
                   : params.contains("if_value") ? DIST_REGISTRY_IF_VALUE
                                                 : DIST_REGISTRY_IF_REVISION,
      .revision = params.value("if_revision", std::uint64_t{0}),
      .expected = expected.data(),
      .expected_size = expected.size()};
  dist_registry_result_t result{};
  const auto error =
      dist_registry_compare_and_swap(registry, key.data(), key.size(), &compare, value.data(),
                                     value.size(), 0, timeout_ms(params), &result);
  if (error == DIST_REGISTRY_COMPARE_FAILED) {
    return RpcError::failed(absl::StrCat(
        "registry: ", quoted_key(key), " is not as expected, ",
        result.version == 0 ? "it is not there"
                            : absl::StrCat("its last change was at revision ", result.version)));
  }
  if (error != DIST_REGISTRY_OK) return error_of(error);
  return written(result);
}

RpcResult range(dist_registry_t* registry, const Json& params) {
  const std::string prefix = text_in(params, "prefix");
  const std::string from = params.value("from", prefix), end = end_of_prefix(prefix);
  std::array<dist_registry_item_t, kItemsMax> items;
  auto count = static_cast<std::uint32_t>(params.value("limit", items.size()));
  bool more = false;
  const auto error =
      dist_registry_range(registry, from.data(), from.size(), end.data(), end.size(),
                          consistency_in(params), timeout_ms(params), items.data(), &count, &more);
  if (error != DIST_REGISTRY_OK) return error_of(error);
  Json answer = {
      {"schema_version", 1}, {kRegistryRevision, registry->revision()}, {"keys", Json::array()}};
  std::size_t bytes = 0, taken = 0;
  for (; taken < count && bytes < kItemBytesMax; ++taken) {
    Json item = item_json(items[taken]);
    item.erase("schema_version");
    answer["keys"].push_back(std::move(item));
    bytes += items[taken].key_size + items[taken].value_size;
  }
  answer["more"] = taken > 0 && (more || taken < count);
  if (answer["more"] == true) {
    const dist_registry_item_t& last = items[taken - 1];
    answer["next"] = {{"hex", hex(next_key(std::string(view(last.key, last.key_size))))}};
  }
  return answer;
}

// As parameters are: a text, or two digits a byte.
Json bytes_json(std::string_view bytes) {
  if (std::ranges::all_of(bytes, [](char c) { return c >= ' ' && c <= '~'; })) return bytes;
  return {{"hex", hex(bytes)}};
}

RpcError error_of_reading(dist_registry_error_t error) {
  switch (error) {
    case DIST_REGISTRY_COMPACTED:
      return RpcError::conflict(
          "registry: this reading of all keys has ended: the node was restarted, or took over the "
          "leader's state, or nobody continued the reading; mend: begin it again");
    case DIST_REGISTRY_NO_ROOM:
      return RpcError::busy(
          "registry: this node has as many backups under way as it allows; mend: try again in a "
          "minute, or ask another node (--node N)");
    case DIST_REGISTRY_TOO_LARGE:
      return RpcError::failed(
          "registry: a key with its value is larger than this node's /limits/message_bytes_max; "
          "mend: raise that, or ask a node where it is higher (--node N)");
    default:
      return error_of(error);
  }
}

// Each answer has several of the node's pages.
RpcResult read_all(dist_registry_t* registry, const Json& params) {
  dist_registry::Reading reading;
  reading.id = params.value("reading", std::uint64_t{0});
  reading.last_key = text_in(params, "after");
  Json keys = Json::array();
  std::size_t bytes = 0;
  const auto take = [&](const dist_registry_item_t& item) {
    Json key = {{"key", bytes_json(view(item.key, item.key_size))},
                {"value", bytes_json(view(item.value, item.value_size))}};
    if (item.lease != 0) key["lease"] = item.lease;
    keys.push_back(std::move(key));
    bytes += kNamesBytes + item.key_size + item.value_size;
  };
  const Nanos enough = monotonic_now() + milliseconds(timeout_ms(params)) / 2;
  while (reading.more && bytes < kPageBytesMax) {
    if (!keys.empty() && monotonic_now() > enough) break;
    const auto error =
        registry->read_all(reading, consistency_in(params), timeout_ms(params), take);
    if (error != DIST_REGISTRY_OK) return error_of_reading(error);
  }
  return Json{{"schema_version", 1},          {"reading", reading.id},
              {"revision", reading.revision}, {"keys_total", reading.keys},
              {"keys", std::move(keys)},      {"more", reading.more}};
}

// Why a watch cannot go on from where it was, and how it can. `position.compacted` is either the
// end of what is gone, or the registry's own revision.
RpcError lost_history(const dist_registry_watch_t& position) {
  const std::string why =
      position.next_revision <= position.compacted
          ? absl::StrCat("events from revision ", position.next_revision, " to ",
                         position.compacted, " are no longer kept")
          : absl::StrCat("revision ", position.next_revision, " lies ahead: the registry is at ",
                         position.compacted, ", as after a restore");
  return RpcError::failed(absl::StrCat("registry: ", why,
                                       "; mend: read the keys again (ringroad registry range), and "
                                       "watch with --from ",
                                       position.compacted + 1));
}

RpcResult watch(dist_registry_t* registry, const Json& params) {
  const std::string key = text_in(params, "key"), end = end_of_prefix(key);
  const bool is_prefix = params.value("prefix", false);
  dist_registry_watch_t position{.next_revision = params.value("from_revision", std::uint64_t{0}),
                                 .next_skip = params.value("skip", std::uint32_t{0}),
                                 .count = 0,
                                 .compacted = 0};
  std::array<dist_registry_event_t, 64> events;
  const auto error =
      dist_registry_watch(registry, key.data(), key.size(), is_prefix ? end.data() : nullptr,
                          end.size(), timeout_ms(params), events.data(), events.size(), &position);
  if (error == DIST_REGISTRY_COMPACTED) return lost_history(position);
  if (error != DIST_REGISTRY_OK) return error_of(error);
  static constexpr std::array<const char*, 3> kTypes = {"put", "deleted", "expired"};
  Json told = Json::array();
  for (std::uint32_t i = 0; i < position.count; ++i) {
    Json event = item_json(events[i].item);
    event["event"] = kTypes[static_cast<std::size_t>(events[i].type) % kTypes.size()];
    told.push_back(std::move(event));
  }
  return Json{{"schema_version", 1},
              {"events", std::move(told)},
              {"next_revision", position.next_revision},
              {"next_skip", position.next_skip}};
}

RpcResult grant_lease(dist_registry_t* registry, const Json& params) {
  const auto ttl_seconds = params.at("ttl_seconds").get<double>();
  std::uint64_t lease = 0;
  const auto error = dist_registry_lease_grant(
      registry, static_cast<std::uint64_t>(ttl_seconds * 1e3), timeout_ms(params), &lease);
  if (error != DIST_REGISTRY_OK) return error_of(error);
  return Json{{"schema_version", 1}, {"lease", lease}, {"ttl_seconds", ttl_seconds}};
}

RpcResult keep_lease(dist_registry_t* registry, const Json& params) {
  const auto lease = params.at("lease").get<std::uint64_t>();
  const auto error = dist_registry_lease_keep_alive(registry, lease, timeout_ms(params));
  if (error != DIST_REGISTRY_OK) return error_of(error);
  return Json{{"schema_version", 1}, {"lease", lease}, {"verb", "keep"}};
}

RpcResult revoke_lease(dist_registry_t* registry, const Json& params) {
  const auto lease = params.at("lease").get<std::uint64_t>();
  const auto error = dist_registry_lease_revoke(registry, lease, timeout_ms(params), nullptr);
  if (error != DIST_REGISTRY_OK) return error_of(error);
  return Json{{"schema_version", 1}, {"lease", lease}, {"verb", "revoke"}};
}

// Who holds them, and how long they last if nobody keeps them. What was granted by an earlier
// release has no holder, and a program that was never here has no name.
template <dist_registry::Holds kWhat>
RpcResult list_holds(dist_registry_t* registry, const Json& params) {
  constexpr bool kIsLeases = kWhat == dist_registry::Holds::kLeases;
  std::map<std::uint32_t, std::string> names;
  auto error = registry->names(timeout_ms(params), names);
  Json rows = Json::array();
  const auto take = [&](const dist_registry::Hold& hold) {
    const auto name = names.find(hold.program);
    Json row = {{kIsLeases ? "lease" : "session", hold.id},
                {"node_id", hold.node == kNoNode ? Json(nullptr) : Json(hold.node.value)},
                {"program", name == names.end() ? Json(nullptr) : Json(name->second)},
                {"ttl_seconds", static_cast<double>(hold.ttl_ms) / 1e3},
                {"left_seconds", static_cast<double>(hold.left_ms) / 1e3}};
    if (kIsLeases) {
      row["keys"] = hold.keys;
      row["first_key"] = hold.keys == 0 ? Json(nullptr) : bytes_json(hold.first_key);
    }
    rows.push_back(std::move(row));
  };
  std::uint64_t after = params.value("after", std::uint64_t{0});
  bool more = true;
  while (error == DIST_REGISTRY_OK && more && rows.size() < kRowsMax) {
    error = registry->list(kWhat, after, more, timeout_ms(params), take);
  }
  if (error != DIST_REGISTRY_OK) return error_of(error);
  return Json{
      {"schema_version", 1}, {kIsLeases ? "leases" : "sessions", std::move(rows)}, {"more", more}};
}

// Replaces each {"hex": ...} among the parameters by its bytes. Returns the first one that is none.
std::optional<RpcError> read_bytes(Json& params) {
  for (auto& [name, value] : params.items()) {
    if (!value.is_object()) continue;
    const auto digits = value.at("hex").get<std::string>();
    const bool is_hex = digits.size() % 2 == 0 &&
                        digits.find_first_not_of("0123456789abcdefABCDEF") == std::string::npos;
    if (!is_hex) {
      return RpcError::invalid_params(absl::StrCat("/params/", name, "/hex: \"",
                                                   digits.substr(0, 20),
                                                   "\" is not bytes; expected two digits a byte"));
    }
    value = absl::HexStringToBytes(digits);
  }
  return std::nullopt;
}

// An error only if not even the first one is written. A later call for the rest gets the reason.
RpcResult put_all(dist_registry_t* registry, const Json& params) {
  std::vector<Json> items = params.at("items").get<std::vector<Json>>();
  std::vector<dist_registry::Put> puts;
  for (Json& item : items) {
    if (auto error = read_bytes(item)) return *error;
    puts.push_back({.key = item["key"].get_ref<const std::string&>(),
                    .value = item["value"].get_ref<const std::string&>()});
  }
  registry->ask_for(host::kOfService);  // what a backup holds has fitted before
  dist_registry_error_t error = DIST_REGISTRY_OK;
  const std::size_t written = registry->put_all(puts, timeout_ms(params), error);
  if (written == 0 && error != DIST_REGISTRY_OK) return error_of(error);
  return Json{{"schema_version", 1}, {"written", written}};
}

template <RegistryCalls::Call kCall>
RpcResult with_bytes(dist_registry_t* registry, const Json& params) {
  Json read = params;
  if (auto error = read_bytes(read)) return *error;
  return kCall(registry, read);
}

}  // namespace

std::vector<Method> registry_methods() {
  return {
      {.name = "registry.get", .ask = with_bytes<get>},
      {.name = "registry.put", .ask = with_bytes<put>},
      {.name = "registry.put_all", .ask = put_all},
      {.name = "registry.delete", .ask = with_bytes<remove>},
      {.name = "registry.cas", .ask = with_bytes<compare_and_swap>},
      {.name = "registry.range", .ask = with_bytes<range>},
      {.name = "registry.read_all", .ask = with_bytes<read_all>},
      {.name = "registry.watch", .ask = with_bytes<watch>, .waits = true},
      {.name = "lease.grant", .ask = grant_lease},
      {.name = "lease.keep", .ask = keep_lease},
      {.name = "lease.revoke", .ask = revoke_lease},
      {.name = "lease.list", .ask = list_holds<dist_registry::Holds::kLeases>},
      {.name = "session.list", .ask = list_holds<dist_registry::Holds::kSessions>},
  };
}

}  // namespace ringroad::control
