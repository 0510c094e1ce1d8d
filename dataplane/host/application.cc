#include "dataplane/host/application.h"

#include <algorithm>
#include <bit>

#include "dataplane/base/check.h"
#include "dataplane/base/tracing.h"

namespace ringroad::host {
namespace {

constexpr Nanos kIdleTimeBeforeRest = milliseconds(1);

// Returns the worse of two results: delivered < no receiver < not sent < unknown.
std::uint8_t worse(std::uint8_t a, std::uint8_t b) {
  const auto rank = [](std::uint8_t result) {
    if (result == 0) return 0;
    if (result == static_cast<std::uint8_t>(Outcome::kDelivered)) return 1;
    if (result == static_cast<std::uint8_t>(Outcome::kNoReceiver)) return 2;
    return result == static_cast<std::uint8_t>(Outcome::kUnknown) ? 4 : 3;
  };
  return rank(b) > rank(a) ? b : a;
}

constexpr std::uint8_t refused(SendResult result) {
  return static_cast<std::uint8_t>(kRefused + static_cast<std::uint8_t>(result));
}

}  // namespace

Application::Application(const ApplicationConfig& config, const ChannelGeometry& geometry,
                         SharedSegment segment)
    : config_(config),
      geometry_(geometry),
      segment_(std::move(segment)),
      control_(segment_.at<ChannelControl>(0)),
      transmit_ring_(segment_.at<TransmitDescriptor>(geometry.transmit_ring)),
      transmit_masks_(segment_.at<std::uint64_t>(transmit_masks(geometry))),
      completion_ring_(segment_.at<Completion>(geometry.completion_ring)),
      transmit_arena_(segment_.data() + geometry.transmit_arena),
      units_(kTransmitUnits),
      receiving_(config.lanes == 0 ? ReceiveRing(segment_.data(), geometry, *this)
                                   : ReceiveRing(lane_area(), config.home, *this)) {
  RR_CHECK(segment_.bytes() >= geometry.segment_bytes);
  RR_CHECK(config.kernels.size() < kKernelsNameMax);
  std::ranges::copy(config.kernels, control_->kernels);
  control_->verdict.home.store(config.home, std::memory_order_relaxed);
  for (std::uint32_t lane = 0; lane < config.lanes; ++lane) {
    if (lane == config.home) continue;
    on_lanes_[lane] =
        std::make_unique<LaneReceiver>(lane_area(), lane, *this, config.never_rings);  // at start
  }
  // Last in, first out, lowest index first.
  free_units_.reserve(kTransmitUnits);  // at start
  for (std::uint32_t i = kTransmitUnits; i-- > 0;) {
    free_units_.push_back(static_cast<std::uint16_t>(i));  // at start
  }
  parked_queues_.reserve(queues_.size());  // at start
  backlogs_.reserve(kTransmitUnits);       // at start
  config_.peers.reserve(kNodesMax);        // at start: on_peers() allocates nothing
  show_peers();
}

// --- Sending -----------------------------------------------------------------------------------

std::uint32_t Application::poll(Nanos now, Sender& sender) {
  if (is_broken()) return 0;
  end_rest();
  sender_ = &sender;
  ask_for_descriptors();
  show_distance();
  show_worth(sender);  // before more is taken: what could leave, has left
  std::uint32_t work = receiving_.take_returns();
  if (!parked_queues_.empty()) work += retry_parked(sender);
  if (kLooksForTrace && trace_ != nullptr) [[unlikely]]
    show_to_trace();
  work += take_descriptors(sender);
  refresh_next_peer(sender);
  if (work != 0) {
    rest_at_ = now + kIdleTimeBeforeRest;
  } else if (now >= rest_at_ && is_settled()) {
    rest_while(control().application.transmit_tail, transmit_head_);
  }
  return work;
}

// Then no outcome or return can come, and only the program or a message for it makes work.
bool Application::is_settled() const {
  return units_in_use() == 0 && slots_in_use() == 0 && !have_backlogs_changed_ && !state_changed_ &&
         !receiving_.has_unpublished() && transmit_head_ == shown_transmit_head_ &&
         completion_tail_ == shown_completion_tail_;
}

std::uint32_t Application::take_descriptors(Sender& sender) {
  const std::uint32_t tail = control().application.transmit_tail.load(std::memory_order_acquire);
  const std::uint32_t waiting = tail - transmit_head_;
  stuck_ = false;
  if (waiting == 0) return 0;
  if (waiting > kTransmitRing || !read_completion_head()) {
    violation(kViolationsMax);
    return 0;
  }
  const std::uint32_t burst = std::min(waiting, kTransmitBurst);
  std::uint32_t taken = 0;
  // After a burst of which no message could be delivered, takes this many one by one. Another burst
  // would look at all of them again each time.
  std::uint32_t singles = 0;
  while (taken < burst && !is_broken()) {
    if (const DescriptorWords next{&transmit_ring_[transmit_head_ % kTransmitRing]};
        is_batch(next.to())) {
      stuck_ = !take_batch(next, sender);
      if (stuck_) break;
      ++transmit_head_;
      ++taken;
      continue;
    }
    if (const std::uint32_t sent = take_for_peer(burst - taken, sender); sent != 0) {
      taken += sent;
      continue;
    }
    if (singles == 0) {
      const std::uint32_t delivered = take_local(burst - taken, sender);
      taken += delivered;
      singles = delivered == 0 ? kLocalBurst : delivered == kLocalBurst ? 0 : 1;
      if (delivered != 0) continue;  // the next descriptor may be a batch
    }
    --singles;
    Descriptor descriptor = read_descriptor();
    if (!is_well_formed(descriptor)) {
      violation(1);
    } else if (!take(descriptor, sender)) {
      stuck_ = true;
      break;
    } else {
      add(counters_.messages_taken);
      add(counters_.bytes_taken, descriptor.length);
    }
    ++transmit_head_;
    ++taken;
  }
  return taken;
}

Application::Descriptor Application::read_descriptor() const {
  const std::uint32_t at = transmit_head_ % kTransmitRing;
  const DescriptorWords shared{&transmit_ring_[at]};
  const bool is_broadcast = shared.to() == kToPeers;
  const bool has_mask = is_broadcast || shared.to() == kToOneOf;
  return {.peers = has_mask ? word_once<std::uint64_t>(&transmit_masks_[at]) : 0,
          .offset = shared.offset(),
          .length = shared.length(),
          .type = shared.type(),
          .token = shared.token(),
          .to = is_broadcast ? kBroadcast.value : std::uint16_t{shared.to()},
          .priority = static_cast<std::uint8_t>(shared.options() & kTransmitPriority),
          .flags = static_cast<std::uint8_t>(shared.options() & ~kTransmitPriority)};
}

bool Application::is_well_formed(const Descriptor& descriptor) const {
  return descriptor.offset <= geometry_.transmit_arena_bytes &&
         descriptor.length <= geometry_.transmit_arena_bytes - descriptor.offset &&
         (descriptor.flags & ~kTransmitOptionsKnown) == 0;
}

// False: units or completions have no room for it.
bool Application::take(Descriptor& descriptor, Sender& sender) {
  const bool is_broadcast = descriptor.to == kBroadcast.value;
  const std::uint32_t units =
      is_broadcast ? 1 + static_cast<std::uint32_t>(std::popcount(descriptor.peers)) : 1;
  if (units_in_use() + units > kTransmitUnits || !has_completion_room(units)) return false;
  if (const Permit* const permit = permit_for(descriptor.type)) {
    const SendResult result = copy_and_check(descriptor, *permit, sender);
    if (result == SendResult::kQueueFull) return false;
    if (result != SendResult::kAccepted) {
      refuse(descriptor, result);
      return true;
    }
  }
  if (is_broadcast) {
    take_broadcast(descriptor, sender);
    return true;
  }
  if (descriptor.to == kToOneOf) {
    const NodeChooser::Choice choice = choose_node(descriptor, sender);
    descriptor.to = choice.node;
    if (choice.node != 0) descriptor.type = choice.type;
    descriptor.flags |= kChosen;
    if (descriptor.to == 0) {
      refuse(descriptor, SendResult::kNotConnected);
      return true;
    }
    // Lets the library refund the quotas of the other nodes.
    transmit_masks_[transmit_head_ % kTransmitRing] = std::uint64_t{1} << (descriptor.to - 1);
  }
  const bool is_known =
      descriptor.to >= 1 && descriptor.to <= kNodesMax &&
      (descriptor.to == config_.self.value || (known_peers_ >> (descriptor.to - 1) & 1) != 0);
  const SendResult fault = fault_of(descriptor, is_known);
  if (fault != SendResult::kAccepted) {
    refuse(descriptor, fault);
  } else {
    offer_or_park(new_unit(descriptor), sender);
  }
  return true;
}

// kAccepted: nothing is wrong with the message.
SendResult Application::fault_of(const Descriptor& descriptor, bool is_receiver_known) const {
  if (!is_receiver_known) return SendResult::kNoSuchNode;
  if (descriptor.priority == 0 || descriptor.priority >= kPriorities) {
    return SendResult::kBadPriority;
  }
  return descriptor.length > config_.message_bytes_max ? SendResult::kTooLarge
                                                       : SendResult::kAccepted;
}

// A broadcast has one outcome for the application, and one for each peer in its mask. The library
// chose the peers when it counted the accepted ones for its caller.
void Application::take_broadcast(const Descriptor& descriptor, Sender& sender) {
  const SendResult fault =
      fault_of(descriptor, descriptor.peers != 0 && (descriptor.peers & ~known_peers_) == 0);
  if (fault != SendResult::kAccepted) return refuse(descriptor, fault);
  const std::uint16_t parent = new_unit(descriptor);
  units_[parent].remaining = static_cast<std::uint16_t>(std::popcount(descriptor.peers));
  for (std::uint64_t left = descriptor.peers; left != 0; left &= left - 1) {
    const std::uint16_t index = new_unit(descriptor);
    const auto to = static_cast<std::uint16_t>(std::countr_zero(left) + 1);
    units_[index].to = to;
    units_[index].parent = parent;
    offer_or_park(index, sender);
  }
}

// An instance with a link, and with room now, if there is one. Node 0: none has a link, or shall
// get work.
NodeChooser::Choice Application::choose_node(const Descriptor& descriptor,
                                             const Sender& sender) const {
  if (config_.chooser == nullptr) return {};
  const auto priority = static_cast<std::uint8_t>(descriptor.priority % kPriorities);
  const std::uint64_t own = std::uint64_t{1} << (config_.self.value - 1);
  std::uint64_t linked = descriptor.peers & own;
  for (std::uint64_t left = descriptor.peers & known_peers_; left != 0; left &= left - 1) {
    const auto node = static_cast<std::uint16_t>(std::countr_zero(left) + 1);
    if (sender.is_connected(NodeId{node})) linked |= left & -left;
  }
  const auto has_room = [&](const NodeChooser::Choice& choice) {
    const auto [node, type] = choice;
    return queues_[queue_index(node, priority)].first == kNoUnit &&
           !has_backlog(node, priority, type);
  };
  const auto* const services = segment_.at<std::uint32_t>(transmit_services(geometry_));
  const ServiceRef service{word_once<std::uint32_t>(&services[transmit_head_ % kTransmitRing])};
  return config_.chooser->choose({service, linked, descriptor.type}, config_.home, has_room);
}

std::uint16_t Application::new_unit(const Descriptor& descriptor) {
  const std::uint16_t index = free_units_.back();
  free_units_.pop_back();
  units_[index] = Unit{.offset = descriptor.offset,
                       .length = descriptor.length,
                       .type = descriptor.type,
                       .token = descriptor.token,
                       .to = descriptor.to,
                       .parent = kNoUnit,
                       .next = kNoUnit,
                       .remaining = 0,
                       .priority = descriptor.priority,
                       .flags = descriptor.flags,
                       .result = 0,
                       .in_use = true};
  return index;
}

SendResult Application::offer(std::uint16_t index, Sender& sender) {
  const Unit& unit = units_[index];
  const std::byte* const arena =
      (unit.flags & kCopied) == 0 ? transmit_arena_ : note_copies_->bytes.get();
  return sender.send(OutboundMessage{.to = NodeId{unit.to},
                                     .type = MessageType{unit.type},
                                     .priority = Priority{unit.priority},
                                     .owner = config_.index,
                                     .length = unit.length,
                                     .payload = arena + unit.offset,
                                     .token = index});
}

void Application::offer_or_park(std::uint16_t index, Sender& sender) {
  const Unit unit = units_[index];  // a copy: it may end within the offer
  const ParkingQueue& queue = queues_[queue_index(unit.to, unit.priority)];
  if (queue.first != kNoUnit) {
    park(index);
    return;
  }
  const SendResult result = offer(index, sender);
  if (result == SendResult::kAccepted) return;
  if (result == SendResult::kQueueFull) {
    park(index);
  } else {
    refuse(index, result);
  }
  refresh_state(NodeId{unit.to}, unit.priority, sender);
}

void Application::park(std::uint16_t index) {
  Unit& unit = units_[index];
  const std::size_t at = queue_index(unit.to, unit.priority);
  ParkingQueue& queue = queues_[at];
  unit.next = kNoUnit;
  if (queue.first == kNoUnit) {
    queue.first = index;
    parked_queues_.push_back(static_cast<std::uint16_t>(at));  // has room
  } else {
    units_[queue.last].next = index;
  }
  queue.last = index;
  add(counters_.messages_waited);
}

std::uint32_t Application::retry_parked(Sender& sender) {
  std::uint32_t work = 0;
  std::size_t kept = 0;
  for (std::size_t i = 0; i < parked_queues_.size(); ++i) {
    ParkingQueue& queue = queues_[parked_queues_[i]];
    const NodeId node{static_cast<std::uint16_t>(parked_queues_[i] / kPriorities)};
    const auto priority = static_cast<std::uint8_t>(parked_queues_[i] % kPriorities);
    while (queue.first != kNoUnit) {
      const std::uint16_t index = queue.first;
      queue.first = units_[index].next;
      const SendResult result = offer(index, sender);
      if (result == SendResult::kQueueFull) {
        queue.first = index;
        break;
      }
      ++work;
      if (result != SendResult::kAccepted) refuse(index, result);
    }
    if (queue.first != kNoUnit) {
      parked_queues_[kept++] = parked_queues_[i];
    } else {
      queue.last = kNoUnit;
    }
    refresh_state(node, priority, sender);
  }
  parked_queues_.resize(kept);  // has room
  return work;
}

void Application::on_outcome(NodeId peer, std::uint64_t token, Outcome outcome) {
  const std::uint16_t index = unit_of(token);
  RR_CHECK(units_[index].in_use && units_[index].to == peer.value);
  add(counters_.outcomes[static_cast<std::size_t>(outcome)]);
  end_unit(index, static_cast<std::uint8_t>(outcome));
}

void Application::end_unit(std::uint16_t index, std::uint8_t result) {
  Unit& unit = units_[index];
  unit.in_use = false;
  free_units_.push_back(index);  // has room
  if (unit.parent == kNoUnit) {
    if ((unit.flags & kCopied) != 0) note_copies_->blocks.release(unit.offset, unit.length);
    complete_one({.length = unit.length, .token = unit.token, .to = unit.to, .flags = unit.flags},
                 result);
    return;
  }
  Unit& whole = units_[unit.parent];
  whole.result = worse(whole.result, result);
  if ((whole.flags & kTransmitEachOutcome) != 0) complete({unit.token, 1, unit.to, result, 0});
  if (--whole.remaining == 0) end_unit(unit.parent, whole.result);
}

void Application::refuse(const Descriptor& descriptor, SendResult result) {
  if ((descriptor.flags & kCopied) != 0)
    note_copies_->blocks.release(descriptor.offset, descriptor.length);
  add(counters_.messages_refused);
  complete_one(descriptor, refused(result));
}

void Application::complete_one(const Descriptor& message, std::uint8_t result) {
  Completion completion{message.token, 1, message.to, result, kCompletionFinal};
  if ((message.flags & kChosen) != 0) completion.flags |= kCompletionChosen;
  if ((message.flags & kInBatch) != 0) {
    completion.flags |= kCompletionOfBatch;
    completion.token |= std::uint64_t{BlockAllocator::block_bytes(message.length)} << 32;
  }
  complete(completion);
}

void Application::refuse(std::uint16_t unit, SendResult result) {
  add(counters_.messages_refused);
  end_unit(unit, refused(result));
}

// Room was reserved when the descriptor was taken. Final completions of consecutive tokens with the
// same result share an entry as long as it has not been published.
void Application::complete(const Completion& completion) {
  Completion& last = last_completion_;
  const bool joins = completion_tail_ != shown_completion_tail_ &&
                     completion.flags == kCompletionFinal && last.flags == kCompletionFinal &&
                     completion.result == last.result &&
                     completion.token == last.token + last.count;
  if (joins) {
    last.count += completion.count;
  } else {
    last = completion;
    ++completion_tail_;
  }
  completion_ring_[(completion_tail_ - 1) % kCompletionRing] = last;
}

// Units in use owe at most one completion each.
bool Application::has_completion_room(std::uint32_t units) const {
  return completion_tail_ - completion_head_ + units_in_use() + units <= kCompletionRing;
}

bool Application::read_completion_head() {
  completion_head_ = control().application.completion_head.load(std::memory_order_acquire);
  return completion_tail_ - completion_head_ <= kCompletionRing &&
         shown_completion_tail_ - completion_head_ <= kCompletionRing;
}

}  // namespace ringroad::host
