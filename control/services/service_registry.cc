#include "control/services/service_registry.h"

#include <unistd.h>

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "consensus/client/consensus_questions.h"
#include "consensus/client/registry_words.h"
#include "consensus/machine/stream_names.h"
#include "control/services/program_life.h"
#include "control/services/service_text.h"
#include "dataplane/client/service_view.h"
#include "dataplane/config/parse_json.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/file.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;
using machine::Kind;

constexpr std::string_view kServicePrefix = machine::kServiceKeys;
constexpr std::size_t kSlotDigits = 5;

constexpr Nanos kFollowPatience = milliseconds(500);
constexpr Nanos kReadPatience = seconds(1);  // a read may take two round trips
constexpr Nanos kWritePatience = seconds(4);
constexpr Nanos kKeepLeasePatience = milliseconds(700);
constexpr std::uint32_t kItemsAtOnce = 64;
constexpr std::size_t kWritesWaitingMax = 64;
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

std::optional<std::uint32_t> slot_of(const machine::KeyItem& item) {
  const std::string_view key = text_in(item.key);
  if (!key.starts_with(kServicePrefix)) return std::nullopt;
  const std::string digits(key.substr(kServicePrefix.size()));
  std::uint32_t slot = 0;
  const bool is_slot = digits.size() == kSlotDigits &&
                       digits.find_first_not_of("0123456789") == std::string::npos &&
                       absl::SimpleAtoi(digits, &slot) && slot < kServiceSlots;
  return is_slot ? std::optional(slot) : std::nullopt;
}

RpcError too_many_wait() {
  return RpcError::busy(absl::StrCat(kWritesWaitingMax, " requests wait already; fix: try again"));
}

RegistryReply done() { return {.error = DIST_REGISTRY_OK}; }

bool is_running(std::uint32_t process, std::uint64_t started) {
  return started != 0 && start_of_process(process) == started;
}

}  // namespace

ServiceRegistry::ServiceRegistry(asio::io_context& loop, RegistryLink& link, NodeId node,
                                 std::string group)
    : link_(link),
      group_(std::move(group)),
      node_(node),
      turns_(loop),
      // So that nodes seldom want the same slot.
      next_slot_((node.value - 1u) * (kServiceSlots / static_cast<std::uint32_t>(kNodesMax))) {}

ServiceRegistry::~ServiceRegistry() = default;

ServiceRegistry::Reply ServiceRegistry::ask(RegistryQuestion question, Nanos patience) {
  question.flags |= host::kOfService;
  return link_.ask(question, patience);
}

asio::awaitable<RpcResult> ServiceRegistry::follow(Network network) {
  Turns::Turn turn = co_await turns_.take();
  const std::optional<RpcError> fault = co_await begin();
  if (file_ != nullptr) file_->table().set_network(network.nodes_up, network.is_partitioned);
  if (fault) co_return *fault;
  co_await keep_leases();
  const Nanos asked = monotonic_now();
  const machine::Next from = position_;
  turn.reset();
  const RegistryReply news = co_await watch(from);
  turn = co_await turns_.take();
  if (position_ != from || is_new_) co_return Json();  // all is read anew
  take_events(news);
  if (news.error == DIST_REGISTRY_TOO_LARGE || news.error == DIST_REGISTRY_COMPACTED) {
    co_return Json();
  }
  if (!news.ok()) co_return error_of(news);
  file_->table().confirm(asked);
  keep_receivers(network.receivers);
  co_await keep_registrations();
  if (room_.ok()) co_return Json();
  const absl::Status lack = std::exchange(room_, absl::OkStatus());
  co_return RpcError::failed(std::string(lack.message()));
}

asio::awaitable<std::optional<RpcError>> ServiceRegistry::begin() {
  if (file_ == nullptr) {
    auto file = ServiceFile::make(client::service_file(link_.socket()), group_, node_);
    if (!file.ok()) co_return RpcError::failed(std::string(file.status().message()));
    file_ = *std::move(file);
    adopt_registrations();
  }
  if (std::exchange(is_new_, false)) position_ = {};
  if (position_.number != 0) co_return std::nullopt;
  const RegistryReply loaded = co_await load();
  if (!loaded.ok()) co_return error_of(loaded);
  const absl::Status published = file_->publish();
  if (!published.ok()) co_return RpcError::failed(std::string(published.message()));
  has_table_ = true;
  co_return std::nullopt;
}

void ServiceRegistry::adopt_registrations() {
  client::ServiceView elder(link_.socket());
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
  registrations_.push_back(registration_of(slot, record));
}

ServiceRegistry::Registration ServiceRegistry::registration_of(std::uint32_t slot,
                                                               const ServiceRecord& record) {
  return {.slot = slot,
          .process = record.process,
          .process_started = record.process_started,
          .type = record.type,
          .name = record.name,
          .value = service_json(record).dump()};
}

void ServiceRegistry::adopt_receivers() {
  const auto text = read_file(receivers_file(link_.socket()), kReceiversBytesMax);
  Json saved = parse_json(text.value_or(""));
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
ServiceRegistry::Reply ServiceRegistry::load() {
  RegistryQuestion question{.verb = host::RegistryVerb::kStatus};
  RegistryReply reply = co_await ask(question, kFollowPatience);
  if (!reply.ok()) co_return reply;
  const std::uint64_t revision = read_report(reply.body).value_or(host::ConsensusReport{}).revision;
  keys_.assign(kServiceSlots, {});
  const std::string end = key_of(kServiceSlots);
  question = {.request = {.kind = Kind::kRange, .end = bytes_in(end), .limit = kItemsAtOnce}};
  if (!has_table_) question.consistency = DIST_REGISTRY_STALE;
  bool more = true, is_saved = false;
  for (std::uint32_t slot = 0; more && slot < kServiceSlots; ++slot) {
    const std::string from = key_of(slot);
    question.request.key = bytes_in(from);
    reply = co_await ask(question, kReadPatience);
    if (reply.error == DIST_REGISTRY_TOO_LARGE) continue;  // somebody wrote what is no service
    if (!reply.ok()) co_return reply;
    question.consistency = DIST_REGISTRY_STALE;  // from here on the node's state is new enough
    if (!std::exchange(is_saved, true)) save_unlisted();
    machine::AnswerReader page = reply.reader();
    more = page.answer().more;
    for (machine::KeyItem item; page.take(item);) {
      slot = std::max(slot, slot_of(item).value_or(0));
      apply(item);
    }
  }
  for (std::uint32_t slot = 0; slot < kServiceSlots; ++slot) {
    if (keys_[slot].revision == 0) file_->remove(slot);
  }
  position_ = {.number = revision + 1};
  co_return done();
}

// On a long path, the watch's read alone may outlast its patience. After a timeout it therefore
// gets more time, and does not wait for news, until a read is quick again.
ServiceRegistry::Reply ServiceRegistry::watch(machine::Next from) {
  const std::string first = key_of(0), end = key_of(kServiceSlots);
  const RegistryQuestion question{.request = {.kind = Kind::kWatch,
                                              .flags = machine::kOfRange,
                                              .key = bytes_in(first),
                                              .end = bytes_in(end),
                                              .revision = machine::Revision{from.number},
                                              .limit = kItemsAtOnce,
                                              .skip = from.skip},
                                  .consistency = DIST_REGISTRY_LEASE,  // wakes no other follower
                                  .flags = are_reads_slow_ ? std::uint8_t{0} : host::kWaits};
  const bool waits = !are_reads_slow_;
  const Nanos asked = monotonic_now();
  RegistryReply news = co_await ask(question, waits ? kFollowPatience : kReadPatience);
  if (!waits && news.ok()) news.next = news.reader().next();
  are_reads_slow_ = waits ? news.error == DIST_REGISTRY_TIMED_OUT
                          : monotonic_now() - asked >= kFollowPatience / 2;
  co_return news;
}

void ServiceRegistry::take_events(const RegistryReply& news) {
  if (news.next.number != 0) position_ = news.next;
  if (news.error == DIST_REGISTRY_TOO_LARGE) ++position_.skip;  // likewise: it is passed over
  if (news.error == DIST_REGISTRY_COMPACTED) position_ = {};    // begin() reads all again
  std::set<std::uint32_t> leaving;
  machine::AnswerReader events = news.reader();
  for (machine::EventItem event; news.ok() && events.take(event);) {
    const auto slot = slot_of(event.key);
    if (slot && keys_[*slot].node == node_.value &&
        event.key.modified.value > keys_[*slot].revision) {
      leaving.insert(*slot);
    }
  }
  if (!leaving.empty()) save_unlisted(leaving);
  events = news.reader();
  for (machine::EventItem event; news.ok() && events.take(event);) {
    const auto slot = slot_of(event.key);
    if (!slot) continue;
    if (event.type == machine::EventType::kPut) {
      apply(event.key);
    } else if (event.key.modified.value > keys_[*slot].revision) {
      forget(*slot, keys_[*slot].erased);
    }
  }
}

void ServiceRegistry::apply(const machine::KeyItem& item) {
  const auto slot = slot_of(item);
  if (!slot || item.modified.value <= std::max(keys_[*slot].revision, keys_[*slot].erased)) return;
  const std::string_view text = text_in(item.value);
  ServiceRecord record;
  const bool is_service = read_service(parse_json(text), record).empty() && record.node != 0;
  if (!is_service) {
    file_->remove(*slot);
  } else if (auto status = file_->put(*slot, record); !status.ok()) {
    room_ = std::move(status);  // programs of this node do not find it
  }
  keys_[*slot] = {.revision = item.modified.value,
                  .lease = item.lease.value,
                  .node = is_service ? record.node : 0};
}

void ServiceRegistry::forget(std::uint32_t slot, std::uint64_t erased) {
  keys_[slot] = {.erased = erased};
  file_->remove(slot);
}

// ---- This node's registrations ----

asio::awaitable<void> ServiceRegistry::keep_leases() {
  if (!are_leases_due()) co_return;
  leases_kept_ = monotonic_now();
  std::vector<RegistryQuestion> questions;
  for (std::uint64_t& lease : leases_) {
    if (lease == 0) continue;
    const bool is_used = std::ranges::any_of(
        registrations_, [&](const Registration& one) { return &lease_of(one.slot) == &lease; });
    questions.push_back({.request = {.kind = is_used ? Kind::kKeepLease : Kind::kRevokeLease,
                                     .lease = machine::LeaseId{lease}},
                         .flags = host::kOfService});
    if (!is_used) lease = 0;
  }
  if (questions.empty()) co_return;
  const std::vector<RegistryReply> replies =
      co_await link_.ask_all(questions, kKeepLeasePatience, nullptr);
  for (std::size_t i = 0; i < replies.size(); ++i) {
    if (replies[i].error != DIST_REGISTRY_LEASE_UNKNOWN) continue;
    std::ranges::replace(leases_, questions[i].request.lease.value, std::uint64_t{0});
  }
}

bool ServiceRegistry::are_leases_due() const {
  return monotonic_now() - leases_kept_ >= kLeaseInterval;
}

void ServiceRegistry::keep_receivers(const Receivers::Seen& seen) {
  std::set<std::uint32_t> offering;
  for (const Registration& one : registrations_) offering.insert(one.process);
  receivers_.look(offering, seen, monotonic_now());
  save_unlisted();
}

// Before the table loses a registration, since this process may be killed at any time.
void ServiceRegistry::save_unlisted(const std::set<std::uint32_t>& leaving) {
  Json saved = {{"receivers", receivers_.saved()}, {"withheld", Json::object()}};
  for (const Registration& one : registrations_) {
    const bool stays = keys_[one.slot].node == node_.value && !leaving.contains(one.slot);
    if (stays && !receivers_.is_lost(one.process)) continue;
    saved["withheld"][absl::StrCat(one.slot)] = parse_json(one.value);
  }
  const std::string text =
      saved["receivers"].empty() && saved["withheld"].empty() ? "" : saved.dump();
  if (std::exchange(receivers_saved_, text) == text) return;
  const std::string path = receivers_file(link_.socket());
  if (text.empty()) {
    ::unlink(path.c_str());
  } else {
    const absl::Status written = replace_files({{.path = path, .text = text, .mode = 0600}});
    if (!written.ok()) receivers_saved_.reset();
    room_.Update(written);
  }
}

// Removes what belonged to programs that have ended, and writes again what got lost: by a lease
// that ended while this process was away or had no majority. A drained node does so, too.
asio::awaitable<void> ServiceRegistry::keep_registrations() {
  std::uint32_t process = 0;  // the last one that was looked at
  std::uint64_t started = 0;
  bool runs = false;
  for (std::size_t i = 0; i < registrations_.size();) {
    if (are_leases_due()) co_await keep_leases();
    Registration& one = registrations_[i];
    if (one.process != process || one.process_started != started) {
      process = one.process;
      started = one.process_started;
      runs = is_running(process, started);
    }
    if (!runs || receivers_.is_lost(one.process)) {
      const RegistryReply erased = co_await erase(one);
      if (!erased.ok()) co_return;
      if (runs) {
        ++i;
      } else {
        remove(one);
      }
      continue;
    }
    ++i;
    const Key& key = keys_[one.slot];
    const bool is_own = key.node == node_.value;
    if (is_own && key.lease != 0 && key.lease == lease_of(one.slot)) continue;
    if (is_of_another_node(one.slot)) {
      const auto slot = next_free_slot();
      if (!slot) continue;
      one.slot = *slot;
    }
    const RegistryReply written = co_await write(one, host::kGoesOn);
    if (!written.ok() && written.error != DIST_REGISTRY_COMPARE_FAILED) co_return;
  }
}

void ServiceRegistry::remove(Registration& registration) {
  if (&registration != &registrations_.back()) registration = std::move(registrations_.back());
  registrations_.pop_back();
}

ServiceRegistry::Reply ServiceRegistry::write(const Registration& registration,
                                              std::uint8_t flags) {
  RegistryReply reply = co_await try_to_write(registration, flags);
  // The lease has ended, such as while this node was cut off. The second try gets a new one.
  if (reply.error != DIST_REGISTRY_LEASE_UNKNOWN) co_return reply;
  reply = co_await try_to_write(registration, flags);
  co_return reply;
}

ServiceRegistry::Reply ServiceRegistry::try_to_write(const Registration& registration,
                                                     std::uint8_t flags) {
  const std::uint32_t slot = registration.slot;
  RegistryQuestion question{.request = {.kind = Kind::kGrantLease, .time = kServiceLease},
                            .flags = flags};
  if (lease_of(slot) == 0) {
    RegistryReply granted = co_await ask(question, kWritePatience);
    if (!granted.ok()) co_return granted;
    lease_of(slot) = granted.answer().value;
  }
  const std::string key = key_of(slot);
  machine::KeyItem item{.lease = machine::LeaseId{lease_of(slot)},
                        .key = bytes_in(key),
                        .value = bytes_in(registration.value)};
  question.request = {
      .kind = Kind::kCompareAndSwap,
      .flags = keys_[slot].revision == 0 ? machine::kIfAbsent : machine::kIfRevision,
      .key = item.key,
      .value = item.value,
      .revision = machine::Revision{keys_[slot].revision},
      .lease = item.lease};
  RegistryReply reply = co_await ask(question, kWritePatience);
  // A write that is still under way hangs on a lease that nobody renews.
  if (reply.error == DIST_REGISTRY_LEASE_UNKNOWN || is_doubtful(reply.error)) lease_of(slot) = 0;
  item.modified = reply.answer().revision;
  if (reply.ok()) apply(item);
  co_return reply;
}

ServiceRegistry::Reply ServiceRegistry::erase(const Registration& registration) {
  const std::uint32_t slot = registration.slot;
  if (keys_[slot].node != node_.value) co_return done();
  const std::string key = key_of(slot);
  const RegistryQuestion question{.request = {.kind = Kind::kCompareAndSwap,
                                              .flags = machine::kIfRevision | machine::kThenDelete,
                                              .key = bytes_in(key),
                                              .revision = machine::Revision{keys_[slot].revision}}};
  RegistryReply reply = co_await ask(question, kWritePatience);
  if (reply.error == DIST_REGISTRY_COMPARE_FAILED) {  // the lease takes it along
    lease_of(slot) = 0;
    co_return done();
  }
  if (reply.ok()) forget(slot, reply.answer().revision.value);
  co_return reply;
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

asio::awaitable<RpcResult> ServiceRegistry::enroll(const ServiceRecord& service) {
  if (turns_.waiting() >= kWritesWaitingMax) co_return too_many_wait();
  const Turns::Turn turn = co_await turns_.take();
  const std::optional<RpcError> fault = co_await begin();
  if (fault) co_return *fault;
  co_await keep_leases();
  Registration wanted = registration_of(0, service);
  Registration* const before = find(wanted.type, wanted.name);
  RegistryReply reply{.error = DIST_REGISTRY_COMPARE_FAILED};
  if (before != nullptr) {
    const bool is_same =
        before->process == wanted.process && before->process_started == wanted.process_started;
    if (!is_same && is_running(before->process, before->process_started)) {
      co_return RpcError::conflict(absl::StrCat("process ", before->process,
                                                " of this node offers ", wanted.type, " ",
                                                wanted.name, " already"));
    }
  }
  const bool has_slot = before != nullptr && !is_of_another_node(before->slot);
  if (has_slot) {
    wanted.slot = before->slot;
    reply = co_await write(wanted, 0);
  }
  for (int i = 0; !has_slot && reply.error == DIST_REGISTRY_COMPARE_FAILED; ++i) {
    const auto slot = next_free_slot();
    if (!slot || i == kSlotTriesMax) {
      co_return RpcError::busy(absl::StrCat("the cluster has ", kServiceSlots,
                                            " services, as many as there may be; next: ringroad "
                                            "service list"));
    }
    wanted.slot = *slot;
    reply = co_await write(wanted, 0);
  }
  if (!reply.ok()) co_return error_of(reply);
  const std::uint32_t type = kServiceMessageTypes + wanted.slot;
  if (receivers_.is_lost(wanted.process)) receivers_.forget(wanted.process);  // it knows better
  if (before != nullptr) {
    *before = std::move(wanted);
  } else {
    registrations_.push_back(std::move(wanted));
  }
  Json answer = {{"schema_version", 1}, {"message_type", type}};
  co_return answer;
}

asio::awaitable<RpcResult> ServiceRegistry::withdraw(std::string type, std::string name,
                                                     std::uint32_t process) {
  if (turns_.waiting() >= kWritesWaitingMax) co_return too_many_wait();
  const Turns::Turn turn = co_await turns_.take();
  const std::optional<RpcError> fault = co_await begin();
  if (fault) co_return *fault;
  co_await keep_leases();
  Registration* const found = find(type, name);
  if (found == nullptr || found->process != process) {
    co_return RpcError::not_found(
        absl::StrCat("process ", process, " has not registered ", type, " ", name));
  }
  const RegistryReply reply = co_await erase(*found);
  if (!reply.ok()) co_return error_of(reply);
  remove(*found);
  save_unlisted();
  Json answer = {{"schema_version", 1}};
  co_return answer;
}

}  // namespace ringroad::control
