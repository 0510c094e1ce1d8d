#include "control/services/service_registry.h"

#include <unistd.h>

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "control/registry_calls.h"
#include "control/services/program_life.h"
#include "control/services/service_text.h"
#include "dataplane/client/registry.h"
#include "dataplane/client/service_view.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/file.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;

constexpr std::string_view kServicePrefix = "ringroad/service/";
constexpr std::size_t kSlotDigits = 5;

constexpr std::uint32_t kFollowMs = 500;
constexpr std::uint32_t kWriteMs = 4'000;
constexpr std::uint32_t kKeepLeaseMs = 700;
constexpr Nanos kLeaseInterval = seconds(1);
// Other nodes may take slots that this one does not know of yet.
constexpr int kSlotTriesMax = 100;
constexpr std::size_t kReceiversBytesMax = 256 << 20;

std::string receivers_file(const std::string& host_socket) {
  return host::path_beside(host_socket, "-receivers");
}

std::string key_of(std::uint32_t slot) {
  return absl::StrFormat("%s%05d", std::string(kServicePrefix), slot);
}

std::optional<std::uint32_t> slot_of(const dist_registry_item_t& item) {
  const std::string_view key(static_cast<const char*>(item.key), item.key_size);
  if (!key.starts_with(kServicePrefix)) return std::nullopt;
  const std::string digits(key.substr(kServicePrefix.size()));
  std::uint32_t slot = 0;
  const bool is_slot = digits.size() == kSlotDigits &&
                       digits.find_first_not_of("0123456789") == std::string::npos &&
                       absl::SimpleAtoi(digits, &slot) && slot < kServiceSlots;
  return is_slot ? std::optional(slot) : std::nullopt;
}

// It may have been done all the same.
bool is_doubtful(dist_registry_error_t error) {
  return error == DIST_REGISTRY_TIMED_OUT || error == DIST_REGISTRY_STOPPED ||
         error == DIST_REGISTRY_DISCONNECTED || error == DIST_REGISTRY_SESSION_UNKNOWN;
}

bool is_running(std::uint32_t process, std::uint64_t started) {
  return started != 0 && start_of_process(process) == started;
}

}  // namespace

ServiceRegistry::ServiceRegistry(std::string host_socket, NodeId node, std::string group)
    : host_socket_(std::move(host_socket)),
      group_(std::move(group)),
      node_(node),
      // So that nodes seldom want the same slot.
      next_slot_((node.value - 1u) * (kServiceSlots / static_cast<std::uint32_t>(kNodesMax))) {}

ServiceRegistry::~ServiceRegistry() = default;

RpcResult ServiceRegistry::follow(const Network& network) {
  const auto fault = begin();
  if (file_ != nullptr) file_->table().set_network(network.nodes_up, network.is_partitioned);
  if (fault) return *fault;
  keep_leases(monotonic_now());
  if (!is_interrupted_) {
    const Nanos asked = monotonic_now();
    registry_->end_when(is_interrupted_);
    const dist_registry_error_t error = watch(kFollowMs);
    registry_->end_when(is_stopped_);
    if (error == DIST_REGISTRY_TOO_LARGE || error == DIST_REGISTRY_COMPACTED) return Json();
    if (error == DIST_REGISTRY_OK) file_->table().confirm(asked);
    if (error != DIST_REGISTRY_OK && !is_interrupted_) return error_of(error);
  }
  keep_receivers(network.receivers);
  // The services of a drained node go on, too.
  registry_->set_goes_on(true);
  keep_registrations();
  registry_->set_goes_on(false);
  if (room_.ok()) return Json();
  return RpcError::failed(std::string(std::exchange(room_, absl::OkStatus()).message()));
}

std::optional<RpcError> ServiceRegistry::begin() {
  if (file_ == nullptr) {
    auto file = ServiceFile::make(client::service_file(host_socket_), group_, node_);
    if (!file.ok()) return RpcError::failed(std::string(file.status().message()));
    file_ = *std::move(file);
    adopt_registrations();
  }
  if (registry_ == nullptr) {
    dist_net_options_t options{};
    options.socket = host_socket_.c_str();
    dist_registry_t* opened = nullptr;
    if (dist_registry_open(&options, &opened) != DIST_NET_SUCCESS) {
      return RpcError::unreachable(absl::StrCat(
          "the dataplane did not take control in as a program: ", dist_net_last_error(),
          "; next: ringroad cluster status"));
    }
    registry_.reset(opened);
    registry_->ask_for(host::kOfService);
    registry_->end_when(is_stopped_);
  }
  if (is_new_.exchange(false)) position_ = {};
  if (position_.next_revision != 0) return std::nullopt;
  const dist_registry_error_t error = load();
  if (error != DIST_REGISTRY_OK) return error_of(error);
  if (auto status = file_->publish(); !status.ok()) {
    return RpcError::failed(std::string(status.message()));
  }
  has_table_ = true;
  return std::nullopt;
}

void ServiceRegistry::adopt_registrations() {
  client::ServiceView elder(host_socket_);
  has_table_ = elder.open() == DIST_NET_SUCCESS;
  if (!has_table_) return;
  const ServiceTable& table = elder.table(monotonic_now());
  table.for_each("", [&](std::uint32_t slot, const ServiceFacts& facts) {
    ServiceRecord record;
    if (facts.node == node_.value && table.read(slot, record)) adopt(slot, record);
    return true;
  });
  adopt_receivers();
}

void ServiceRegistry::adopt(std::uint32_t slot, const ServiceRecord& record) {
  if (!is_running(record.process, record.process_started)) return;
  registrations_.push_back({.slot = slot,
                            .process = record.process,
                            .process_started = record.process_started,
                            .type = record.type,
                            .name = record.name,
                            .value = service_json(record).dump()});
}

void ServiceRegistry::adopt_receivers() {
  const auto text = read_file(receivers_file(host_socket_), kReceiversBytesMax);
  Json saved = Json::parse(text.value_or(""), nullptr, /*allow_exceptions=*/false);
  if (!saved.is_object() || !saved["withheld"].is_object()) return;
  receivers_.restore(saved["receivers"]);
  for (const auto& [digits, value] : saved["withheld"].items()) {
    std::uint32_t slot = 0;
    ServiceRecord record;
    const bool is_service = absl::SimpleAtoi(digits, &slot) && slot < kServiceSlots &&
                            read_service(value, record).empty() && record.node == node_.value;
    if (is_service && find(record.type, record.name) == nullptr) adopt(slot, record);
  }
}

// ---- What the cluster knows ----

// Reads all services, as this node knows them. The watch goes on from before that. Without a
// majority the node may know less than a table that programs have: then that one stays.
dist_registry_error_t ServiceRegistry::load() {
  dist_consensus_status_t status{};
  dist_registry_error_t error = dist_consensus_status(registry_.get(), kFollowMs, &status);
  if (error != DIST_REGISTRY_OK) return error;
  keys_.assign(kServiceSlots, {});
  const std::string end = key_of(kServiceSlots);
  dist_registry_consistency_t consistency =
      has_table_ ? DIST_REGISTRY_LINEARIZABLE : DIST_REGISTRY_STALE;
  bool more = true;
  for (std::uint32_t slot = 0; more && slot < kServiceSlots; ++slot) {
    const std::string from = key_of(slot);
    std::array<dist_registry_item_t, 64> items;
    auto count = static_cast<std::uint32_t>(items.size());
    error = dist_registry_range(registry_.get(), from.data(), from.size(), end.data(), end.size(),
                                consistency, kFollowMs, items.data(), &count, &more);
    if (error == DIST_REGISTRY_TOO_LARGE) {  // somebody wrote a value there that is no service
      more = true;
      continue;
    }
    if (error != DIST_REGISTRY_OK) return error;
    consistency = DIST_REGISTRY_STALE;  // from here on the node's state is new enough
    for (std::uint32_t i = 0; i < count; ++i) {
      const auto found = slot_of(items[i]);
      if (!found) continue;
      slot = std::max(slot, *found);
      apply(items[i]);
    }
  }
  for (std::uint32_t slot = 0; slot < kServiceSlots; ++slot) {
    if (keys_[slot].revision == 0) file_->remove(slot);
  }
  position_ = {.next_revision = status.revision + 1, .next_skip = 0, .count = 0, .compacted = 0};
  return DIST_REGISTRY_OK;
}

dist_registry_error_t ServiceRegistry::watch(std::uint32_t timeout_ms) {
  const std::string from = key_of(0), end = key_of(kServiceSlots);
  std::array<dist_registry_event_t, 64> events;
  const dist_registry_error_t error =
      dist_registry_watch(registry_.get(), from.data(), from.size(), end.data(), end.size(),
                          timeout_ms, events.data(), events.size(), &position_);
  if (error == DIST_REGISTRY_TOO_LARGE) ++position_.next_skip;  // likewise: it is passed over
  if (error == DIST_REGISTRY_COMPACTED) position_ = {};         // begin() reads all again
  if (error != DIST_REGISTRY_OK) return error;
  for (std::uint32_t i = 0; i < position_.count; ++i) {
    const dist_registry_event_t& event = events[i];
    const auto slot = slot_of(event.item);
    if (!slot) continue;
    if (event.type == ::DIST_REGISTRY_PUT) {
      apply(event.item);
    } else if (event.item.modified > keys_[*slot].revision) {
      forget(*slot);
    }
  }
  return DIST_REGISTRY_OK;
}

void ServiceRegistry::apply(const dist_registry_item_t& item) {
  const auto slot = slot_of(item);
  if (!slot || item.modified <= keys_[*slot].revision) return;
  const std::string_view text(static_cast<const char*>(item.value), item.value_size);
  ServiceRecord record;
  const bool is_service =
      read_service(Json::parse(text, nullptr, /*allow_exceptions=*/false), record).empty() &&
      record.node != 0;
  if (!is_service) {
    file_->remove(*slot);
  } else if (auto status = file_->put(*slot, record); !status.ok()) {
    room_ = std::move(status);  // programs of this node do not find it
  }
  keys_[*slot] = {
      .revision = item.modified, .lease = item.lease, .node = is_service ? record.node : 0};
}

void ServiceRegistry::forget(std::uint32_t slot) {
  keys_[slot] = {};
  file_->remove(slot);
}

// ---- This node's registrations ----

void ServiceRegistry::keep_leases(Nanos now) {
  if (now - leases_kept_ < kLeaseInterval) return;
  leases_kept_ = now;
  for (std::uint64_t& lease : leases_) {
    if (lease == 0) continue;
    const bool is_used = std::ranges::any_of(
        registrations_, [&](const Registration& one) { return &lease_of(one.slot) == &lease; });
    const dist_registry_error_t error =
        is_used ? dist_registry_lease_keep_alive(registry_.get(), lease, kKeepLeaseMs)
                : dist_registry_lease_revoke(registry_.get(), lease, kKeepLeaseMs, nullptr);
    if (!is_used || error == DIST_REGISTRY_LEASE_UNKNOWN) lease = 0;
  }
}

void ServiceRegistry::keep_receivers(const Receivers::Seen& seen) {
  std::set<std::uint32_t> offering;
  for (const Registration& one : registrations_) offering.insert(one.process);
  receivers_.look(offering, seen, monotonic_now());
  Json saved = {{"receivers", receivers_.saved()}, {"withheld", Json::object()}};
  for (const Registration& one : registrations_) {
    if (!receivers_.is_lost(one.process)) continue;
    saved["withheld"][absl::StrCat(one.slot)] = Json::parse(one.value, nullptr, false);
  }
  const std::string text = saved["receivers"].empty() ? "" : saved.dump();
  if (std::exchange(receivers_saved_, text) == text) return;
  const std::string path = receivers_file(host_socket_);
  if (text.empty()) {
    ::unlink(path.c_str());
  } else {
    const absl::Status written = replace_files({{.path = path, .text = text, .mode = 0600}});
    if (!written.ok()) receivers_saved_.reset();
    room_.Update(written);
  }
}

// Removes what belonged to programs that have ended, and writes again what got lost: by a lease
// that ended while this process was away or had no majority.
void ServiceRegistry::keep_registrations() {
  std::uint32_t process = 0;  // the last one that was looked at
  std::uint64_t started = 0;
  bool runs = false;
  for (std::size_t i = 0; i < registrations_.size() && !is_stopped_;) {
    keep_leases(monotonic_now());
    Registration& one = registrations_[i];
    if (one.process != process || one.process_started != started) {
      process = one.process;
      started = one.process_started;
      runs = is_running(process, started);
    }
    if (!runs) {
      if (erase(one) != DIST_REGISTRY_OK) return;
      one = std::move(registrations_.back());
      registrations_.pop_back();
      continue;
    }
    ++i;
    if (receivers_.is_lost(one.process)) {
      if (erase(one) != DIST_REGISTRY_OK) return;
      continue;
    }
    const Key& key = keys_[one.slot];
    const bool is_own = key.node == node_.value;
    if (is_own && key.lease != 0 && key.lease == lease_of(one.slot)) continue;
    if (is_of_another_node(one.slot)) {
      const auto slot = next_free_slot();
      if (!slot) continue;
      one.slot = *slot;
    }
    const dist_registry_error_t error = write(one);
    if (error != DIST_REGISTRY_OK && error != DIST_REGISTRY_COMPARE_FAILED) return;
  }
}

dist_registry_error_t ServiceRegistry::find_lease(std::uint32_t slot) {
  if (lease_of(slot) != 0) return DIST_REGISTRY_OK;
  return dist_registry_lease_grant(registry_.get(), kServiceLeaseMs, kWriteMs, &lease_of(slot));
}

dist_registry_error_t ServiceRegistry::write(const Registration& registration) {
  const dist_registry_error_t error = try_to_write(registration);
  // The lease has ended, such as while this node was cut off. The second try gets a new one.
  return error == DIST_REGISTRY_LEASE_UNKNOWN ? try_to_write(registration) : error;
}

dist_registry_error_t ServiceRegistry::try_to_write(const Registration& registration) {
  const std::uint32_t slot = registration.slot;
  dist_registry_error_t error = find_lease(slot);
  if (error != DIST_REGISTRY_OK) return error;
  const std::string key = key_of(slot);
  const std::uint64_t lease = lease_of(slot);
  dist_registry_compare_t compare{};
  compare.condition =
      keys_[slot].revision == 0 ? ::DIST_REGISTRY_IF_ABSENT : ::DIST_REGISTRY_IF_REVISION;
  compare.revision = keys_[slot].revision;
  dist_registry_result_t result{};
  error = dist_registry_compare_and_swap(registry_.get(), key.data(), key.size(), &compare,
                                         registration.value.data(), registration.value.size(),
                                         lease, kWriteMs, &result);
  // A write that is still under way hangs on a lease that nobody renews.
  if (error == DIST_REGISTRY_LEASE_UNKNOWN || is_doubtful(error)) lease_of(slot) = 0;
  if (error != DIST_REGISTRY_OK) return error;
  apply({.key = key.data(),
         .key_size = key.size(),
         .value = registration.value.data(),
         .value_size = registration.value.size(),
         .created = 0,
         .modified = result.revision,
         .version = 0,
         .lease = lease});
  return DIST_REGISTRY_OK;
}

dist_registry_error_t ServiceRegistry::erase(const Registration& registration) {
  const std::uint32_t slot = registration.slot;
  if (keys_[slot].node != node_.value) return DIST_REGISTRY_OK;
  const std::string key = key_of(slot);
  dist_registry_compare_t compare{};
  compare.condition = ::DIST_REGISTRY_IF_REVISION;
  compare.revision = keys_[slot].revision;
  const dist_registry_error_t error = dist_registry_compare_and_swap(
      registry_.get(), key.data(), key.size(), &compare, nullptr, 0, 0, kWriteMs, nullptr);
  if (error == DIST_REGISTRY_COMPARE_FAILED) {  // the lease takes it along
    lease_of(slot) = 0;
    return DIST_REGISTRY_OK;
  }
  if (error == DIST_REGISTRY_OK) forget(slot);
  return error;
}

std::optional<std::uint32_t> ServiceRegistry::next_free_slot() {
  for (std::uint32_t i = 0; i < kServiceSlots; ++i) {
    const std::uint32_t slot = next_slot_;
    next_slot_ = (next_slot_ + 1) % kServiceSlots;
    if (keys_[slot].revision != 0) continue;
    // A registration may be without its key for a time.
    if (std::ranges::count(registrations_, slot, &Registration::slot) == 0) return slot;
  }
  return std::nullopt;
}

ServiceRegistry::Registration* ServiceRegistry::find(std::string_view type, std::string_view name) {
  const auto found = std::ranges::find_if(registrations_, [&](const Registration& one) {
    return one.type == type && one.name == name;
  });
  return found == registrations_.end() ? nullptr : &*found;
}

RpcResult ServiceRegistry::enroll(const ServiceRecord& service) {
  if (auto fault = begin()) return *fault;
  Registration wanted{.slot = 0,
                      .process = service.process,
                      .process_started = service.process_started,
                      .type = service.type,
                      .name = service.name,
                      .value = service_json(service).dump()};
  Registration* const before = find(wanted.type, wanted.name);
  dist_registry_error_t error = DIST_REGISTRY_COMPARE_FAILED;
  if (before != nullptr) {
    const bool is_same =
        before->process == wanted.process && before->process_started == wanted.process_started;
    if (!is_same && is_running(before->process, before->process_started)) {
      return RpcError::conflict(absl::StrCat("process ", before->process, " of this node offers ",
                                             wanted.type, " ", wanted.name, " already"));
    }
  }
  const bool has_slot = before != nullptr && !is_of_another_node(before->slot);
  if (has_slot) {
    wanted.slot = before->slot;
    error = write(wanted);
  }
  for (int i = 0; !has_slot && error == DIST_REGISTRY_COMPARE_FAILED; ++i) {
    const auto slot = next_free_slot();
    if (!slot || i == kSlotTriesMax) {
      return RpcError::busy(absl::StrCat("the cluster has ", kServiceSlots,
                                         " services, as many as there may be; next: ringroad "
                                         "service list"));
    }
    wanted.slot = *slot;
    error = write(wanted);
  }
  if (error != DIST_REGISTRY_OK) return error_of(error);
  const std::uint32_t type = kServiceMessageTypes + wanted.slot;
  if (receivers_.is_lost(wanted.process)) receivers_.forget(wanted.process);  // it knows better
  if (before != nullptr) {
    *before = std::move(wanted);
  } else {
    registrations_.push_back(std::move(wanted));
  }
  return Json{{"schema_version", 1}, {"message_type", type}};
}

RpcResult ServiceRegistry::withdraw(const std::string& type, const std::string& name,
                                    std::uint32_t process) {
  if (auto fault = begin()) return *fault;
  Registration* const found = find(type, name);
  if (found == nullptr || found->process != process) {
    return RpcError::not_found(
        absl::StrCat("process ", process, " has not registered ", type, " ", name));
  }
  if (const auto error = erase(*found); error != DIST_REGISTRY_OK) return error_of(error);
  if (found != &registrations_.back()) *found = std::move(registrations_.back());
  registrations_.pop_back();
  return Json{{"schema_version", 1}};
}

}  // namespace ringroad::control
