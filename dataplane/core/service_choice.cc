#include "dataplane/core/service_choice.h"

#include <algorithm>
#include <bit>
#include <span>

#include "dataplane/base/prng.h"

namespace ringroad {
namespace {

// An entry of OpenChoices. It is empty while its count is 0.
struct OpenEntry {
  std::uint64_t is_doubtful : 1;  // its result may have ended another choice in its place
  std::uint64_t count : 15, thread : 10, place : 20, tag : 18;

  static constexpr std::uint64_t kCountMax = 0x7fff;
  static constexpr std::uint32_t kThreadMask = 0x3ff;
};
static_assert(kGroupsMax * kMembersMax <= 1 << 20 && ServiceRef::kGroupBits + 18 == 32);

void raise_to(std::atomic<std::uint32_t>& mark, std::uint32_t value) {
  std::uint32_t before = mark.load(std::memory_order_relaxed);
  while (before < value && !mark.compare_exchange_weak(before, value)) continue;
}

ChosenInstance instance_of(const ServiceCaller::Group& group, std::uint32_t index,
                           std::uint32_t id) {
  const std::uint32_t member = id - 1;
  return {.node = group.head.node_of(member),
          .type = group.head.type_of(member),
          .place = index * std::uint32_t{kMembersMax} + member,
          .key = group.caller.nodes().rows[member].key};
}

}  // namespace

// --- OpenChoices ---------------------------------------------------------------------------------

void OpenChoices::add(std::uint32_t thread, std::uint32_t tag, std::uint32_t place) {
  const OpenEntry first{0, 1, thread & OpenEntry::kThreadMask, place & 0xf'ffff, tag & 0x3'ffff};
  for (std::uint32_t i = 0; i < entries_.size(); ++i) {
    std::uint64_t word = entries_[i].load(std::memory_order_relaxed);
    for (;;) {
      auto entry = std::bit_cast<OpenEntry>(word);
      const bool is_same = entry.count != 0 && entry.thread == first.thread &&
                           entry.place == first.place && entry.tag == first.tag;
      if (entry.count != 0 && !is_same) break;
      if (entry.count == OpenEntry::kCountMax) return;  // the program reports no results
      ++entry.count;
      if (entries_[i].compare_exchange_weak(
              word, std::bit_cast<std::uint64_t>(is_same ? entry : first))) {
        return raise_to(used_, i + 1);
      }
    }
  }
  unrecorded_.fetch_add(1, std::memory_order_relaxed);
}

OpenChoices::Ended OpenChoices::end_own(std::uint32_t thread, bool is_doubtful) {
  return end(thread & OpenEntry::kThreadMask, is_doubtful);
}

OpenChoices::Ended OpenChoices::end_any(bool is_doubtful) {
  std::uint32_t unrecorded = unrecorded_.load(std::memory_order_relaxed);
  while (unrecorded != 0) {
    if (unrecorded_.compare_exchange_weak(unrecorded, unrecorded - 1)) return {.is_found = true};
  }
  return end(std::nullopt, is_doubtful);
}

OpenChoices::Ended OpenChoices::end(std::optional<std::uint32_t> thread, bool is_doubtful) {
  const auto for_each_open = [&](auto visit) {
    for (auto& word : std::span(entries_).first(used_.load(std::memory_order_relaxed))) {
      const auto entry = std::bit_cast<OpenEntry>(word.load(std::memory_order_relaxed));
      if (entry.count != 0 && entry.thread == thread.value_or(entry.thread)) visit(word, entry);
    }
  };
  for (;;) {  // again if another thread has changed the entry
    std::atomic<std::uint64_t>* at = nullptr;
    OpenEntry found{};
    for_each_open([&](std::atomic<std::uint64_t>& word, OpenEntry entry) {
      if (at == nullptr) {
        at = &word;
        found = entry;
      }
      is_doubtful |= entry.is_doubtful != 0 || entry.tag != found.tag;
    });
    if (at == nullptr) return {};
    auto before = std::bit_cast<std::uint64_t>(found);
    --found.count;
    if (!at->compare_exchange_strong(before, std::bit_cast<std::uint64_t>(found))) continue;
    if (is_doubtful) {
      for_each_open([](std::atomic<std::uint64_t>& word, OpenEntry) {
        word.fetch_or(std::bit_cast<std::uint64_t>(OpenEntry{1, 0, 0, 0, 0}));
      });
    }
    return {.is_found = true,
            .is_sure = !is_doubtful,
            .place = static_cast<std::uint32_t>(found.place)};
  }
}

// --- ServiceResults ------------------------------------------------------------------------------

ServiceResults::~ServiceResults() {
  for (std::uint32_t group = 0; group < groups_end(); ++group) delete find(group);
}

BalanceResults& ServiceResults::of(std::uint32_t group) {
  BalanceResults* known = find(group);
  if (known != nullptr) return *known;
  auto made = std::make_unique<BalanceResults>();
  if (!groups_[group].compare_exchange_strong(known, made.get())) return *known;
  raise_to(groups_end_, group + 1);
  return *made.release();
}

// --- ServiceCaller -------------------------------------------------------------------------------

ServiceCaller::ServiceCaller(ServiceResults& results, std::uint64_t seed)
    : results_(results), seed_(seed), thread_(results.threads_.fetch_add(1)) {
  last_places_.fill(kNoInstancePlace);
}

ServiceCaller::Group* ServiceCaller::refresh(std::uint32_t index) {
  const std::uint64_t version = table_->version(index);
  if (version == 0) return nullptr;
  if (index >= groups_.size()) groups_.resize(index + 1);
  std::unique_ptr<Group>& group = groups_[index];
  if (group == nullptr || group->table != table_ || !group->caller.has_version(version)) {
    InstanceGroup latest;
    // If control is writing all the time, the old copy serves once more.
    if (table_->read(index, latest)) {
      if (group == nullptr || group->head.name() != latest.head.name()) {
        const std::uint64_t seed = Prng{seed_ ^ hash_name(latest.head.name())}.next();
        group = std::make_unique<Group>(results_.of(index), seed);
      }
      group->table = table_;
      group->head = latest.head;
      group->caller.adopt(latest.pool, now_);
    }
  }
  if (group != nullptr && !group->caller.is_fresh()) group->caller.look();
  return group.get();
}

ServiceRef ServiceCaller::find(std::string_view name, std::uint64_t name_hash) {
  return table_->find(name_hash, [&](std::uint32_t index) {
    const Group* const group = fresh(index);
    return group != nullptr && group->head.tag != 0 && group->head.name() == name;
  });
}

BalanceFilter ServiceCaller::Group::translate(const BalanceFilter& filter,
                                              std::array<float, kMembersMax>& weights) const {
  BalanceFilter own = filter;
  const std::uint64_t known = caller.nodes().known;
  if (filter.among != kAllMembers) own.among = head.members_on(known, filter.among);
  if (filter.weights != nullptr) {
    for_each_member(known, [&](std::size_t member) {
      weights[member] = filter.weights[head.node_of(member) - 1];
    });
    own.weights = weights.data();
  }
  return own;
}

ChosenInstance ServiceCaller::choose(ServiceRef service, BalanceAlgorithm algorithm,
                                     const BalanceFilter& filter, std::uint64_t key) {
  if (algorithm == BalanceAlgorithm::kConsistentHash) return choose_by_key(service, filter, key);
  Group* group = fresh(service.group(), service);
  if (group == nullptr) return {};
  ChosenInstance chosen;
  const auto head_of = [&](std::uint32_t index) {
    group = fresh(index, service);
    return group != nullptr ? &group->head : nullptr;
  };
  const auto choose_in = [&](std::uint32_t index) {
    std::array<float, kMembersMax> weights;
    const std::uint32_t id = group->caller.choose(algorithm, group->translate(filter, weights));
    if (id != 0) chosen = instance_of(*group, index, id);
    return id != 0;
  };
  GroupTurn turn = group->turn;  // a copy, since a newer table may replace the group
  turn.choose(service.group(), head_of, choose_in);
  groups_[service.group()]->turn = turn;
  return chosen;
}

ChosenInstance ServiceCaller::choose_by_key(ServiceRef service, const BalanceFilter& filter,
                                            std::uint64_t key) {
  BalanceBid best;
  ChosenInstance chosen;
  std::uint32_t index = service.group();
  for_each_group(service, [&](const Group& group) {
    std::array<float, kMembersMax> weights;
    const BalanceBid bid = group.caller.bid(key, group.translate(filter, weights));
    if (bid.cost < best.cost) {
      best = bid;
      chosen = instance_of(group, index, bid.id);
    }
    index = group.head.next;
  });
  if (best.id != 0) groups_[chosen.place / kMembersMax]->caller.accept(best, key);
  return chosen;
}

void ServiceCaller::remember(ServiceRef service, const ChosenInstance& chosen) {
  results_.open_[chosen.node - 1].add(thread_, service.tag(), chosen.place);
  last_places_[chosen.node - 1] = chosen.place;
}

void ServiceCaller::note_message(ServiceRef service) {
  const std::uint32_t before = results_.sent_to_.load(std::memory_order_relaxed);
  if (before == service.word || before == ServiceResults::kSeveral) return;
  const bool is_only = before == 0 || ServiceRef{before}.tag() == service.tag();
  results_.sent_to_.store(is_only ? service.word : ServiceResults::kSeveral,
                          std::memory_order_relaxed);
}

BalanceCaller* ServiceCaller::caller_at(std::uint32_t place, std::size_t node) {
  Group* const group = place == kNoInstancePlace ? nullptr : fresh(place / kMembersMax);
  const std::size_t member = place % kMembersMax;
  const bool is_there = group != nullptr && group->head.node_of(member) == node + 1 &&
                        (group->caller.nodes().known & balance_bit(member)) != 0;
  return is_there ? &group->caller : nullptr;
}

template <typename End>
bool ServiceCaller::end_at(BalanceCaller& nodes, std::size_t node, End end) {
  OpenChoices& open = results_.open_[node];
  const bool has_node_choice = nodes.outstanding(node) != 0;
  OpenChoices::Ended ended = open.end_own(thread_, has_node_choice);
  if (!ended.is_found && !has_node_choice) {
    ended = open.end_any(results_.has_node_choices_.load(std::memory_order_relaxed));
  }
  last_places_[node] = kNoInstancePlace;
  if (!has_node_choice) {
    doubtful_nodes_ &= ~balance_bit(node);
  } else if (ended.is_found) {
    doubtful_nodes_ |= balance_bit(node);
  } else if ((doubtful_nodes_ & balance_bit(node)) != 0) {
    nodes.release(node);
    if (nodes.outstanding(node) == 0) doubtful_nodes_ &= ~balance_bit(node);
    return true;
  }
  BalanceCaller* const caller = caller_at(ended.place, node);
  if (caller == nullptr) return ended.is_found;
  if (ended.is_sure) {
    last_places_[node] = ended.place;
    end(*caller, ended.place % kMembersMax);
  } else {
    caller->release(ended.place % kMembersMax);
  }
  return true;
}

void ServiceCaller::report(BalanceCaller& nodes, std::size_t node, bool success,
                           std::uint64_t latency_ns) {
  const auto report_instance = [&](BalanceCaller& caller, std::size_t member) {
    caller.report(member, success, latency_ns);
  };
  if (end_at(nodes, node, report_instance)) return;
  nodes.report(node, success, latency_ns);
  // A program that sends to one service, and chooses nothing itself, reports on those messages.
  const ServiceRef sent_to{results_.sent_to_.load(std::memory_order_relaxed)};
  if (sent_to.word == 0 || sent_to.word == ServiceResults::kSeveral ||
      results_.has_node_choices_.load(std::memory_order_relaxed)) {
    return;
  }
  for_each_group(sent_to, [&](Group& group) {
    for_each_member(group.head.members_on(group.caller.nodes().known, balance_bit(node)),
                    [&](std::size_t member) { group.caller.record(member, success, latency_ns); });
  });
}

void ServiceCaller::take_back(BalanceCaller& nodes, std::size_t node, Nanos now) {
  const auto take_instance_back = [now](BalanceCaller& caller, std::size_t member) {
    caller.take_back(member, now);
  };
  if (!end_at(nodes, node, take_instance_back)) nodes.take_back(node, now);
}

void ServiceCaller::hear(BalanceCaller& nodes, std::size_t node, std::uint32_t queue_depth,
                         float load) {
  nodes.hear(node, queue_depth, load);
  if (BalanceCaller* const caller = caller_at(last_places_[node], node)) {
    caller->hear(last_places_[node] % kMembersMax, queue_depth, load);
  }
}

}  // namespace ringroad
