#include "dataplane/host/control_attachment.h"

#include <rte_ring.h>
#include <rte_ring_elem.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "dataplane/host/control_segment.h"
#include "dataplane/host/permits.h"
#include "dataplane/host/socket.h"
#include "dataplane/system/secret_memory.h"

namespace ringroad::host {
namespace {

// The largest packet of a port.
constexpr std::size_t kPacketBytesMax = 64 * 1024;

constexpr const char* kOtherBuild =
    "the dataplane is of another build than this control process; fix: restart both";

}  // namespace

absl::StatusOr<FileDescriptor> send_rights(const std::string& socket, const Rights& rights) {
  const std::vector<std::byte> bytes = encode_rights(rights);
  auto file = SharedSegment::create("ringroad-rights", bytes.size() + 1);
  if (const absl::Status mapped = file.ok() ? file->map() : file.status(); !mapped.ok())
    return mapped;
  std::ranges::copy(bytes, file->data());
  auto message = make_message<SetRights>();
  message.bytes = static_cast<std::uint32_t>(bytes.size());
  const int descriptors[] = {file->descriptor()};
  const auto address = unix_address(socket);
  FileDescriptor connection =
      address ? connect_to(*address, SOCK_SEQPACKET | SOCK_NONBLOCK) : FileDescriptor();
  if (connection.valid() &&
      send_message(connection.get(), message, descriptors) == SocketResult::kDone) {
    return connection;
  }
  return absl::UnavailableError(absl::StrCat(socket, ": ", std::strerror(errno)));
}

bool has_confirmed_rights(int connection) {
  SocketMessage message;
  if (receive_message(connection, message) != SocketResult::kDone) return false;
  const auto* const answer = message.as<Answer>();
  return answer != nullptr && answer->reply == Reply::kDone;
}

absl::StatusOr<std::unique_ptr<ControlAttachment>> ControlAttachment::connect(
    const std::string& socket) {
  const auto address = unix_address(socket);
  if (!address) return absl::InvalidArgumentError("a socket's path has 1 to 107 bytes");
  auto attachment = std::unique_ptr<ControlAttachment>(new ControlAttachment());
  attachment->socket_ = connect_to(*address, SOCK_SEQPACKET | SOCK_NONBLOCK);
  if (!attachment->socket_.valid()) {
    const char* const hint =
        errno == EACCES ? " (run as the dataplane's user)" : " (is ringroad-dataplane running?)";
    return absl::UnavailableError(absl::StrCat(socket, ": ", std::strerror(errno), hint));
  }
  auto hello = make_message<ControlHello>();
  hello.version = kControlVersion;
  hello.report_bytes = sizeof(NodeReport);
  if (send_message(attachment->socket(), hello) != SocketResult::kDone) {
    return absl::UnavailableError(absl::StrCat(socket, ": the dataplane hung up"));
  }
  attachment->packet_ = std::make_unique<std::byte[]>(kPacketBytesMax);
  return attachment;
}

ControlAttachment::Greeting ControlAttachment::greet() {
  SocketMessage message;
  switch (receive_message(socket(), message)) {
    case SocketResult::kAgain:
      return Greeting::kPending;
    case SocketResult::kClosed:
      return turned_away("the dataplane hung up");
    case SocketResult::kMalformed:
      return turned_away(kOtherBuild);
    case SocketResult::kDone:
      break;
  }
  if (const auto* answer = message.as<Answer>()) {
    return turned_away(
        answer->reply == Reply::kTaken ? "another control process is attached to this dataplane"
        : answer->reply == Reply::kNoMemory ? "the dataplane has no memory for the control channel"
                                            : kOtherBuild);
  }
  const auto* offer = message.as<ControlOffer>();
  struct stat status{};
  const bool is_ours = offer != nullptr && message.descriptor_count == 3 &&
                       offer->version == kControlVersion &&
                       offer->segment_bytes == control_segment_bytes() &&
                       ::fstat(message.descriptors[0].get(), &status) == 0 &&
                       static_cast<std::uint64_t>(status.st_size) == offer->segment_bytes;
  if (!is_ours) return turned_away(kOtherBuild);
  auto segment = SharedSegment::adopt(std::move(message.descriptors[0]), offer->segment_bytes);
  if (auto mapped = segment.map(); !mapped.ok()) return turned_away(std::string(mapped.message()));
  segment_ = std::move(segment);
  ringer_ = std::move(message.descriptors[1]);
  bell_ = std::move(message.descriptors[2]);
  commands_ = command_ring(segment_.data());
  protect_secret(commands_, control_ring_bytes());
  events_ = event_ring(segment_.data());
  node_ = NodeId{offer->node_id};
  process_ = offer->process_id;
  return Greeting::kAttached;
}

bool ControlAttachment::is_alive() const {
  char byte;
  const ssize_t got = ::recv(socket(), &byte, sizeof byte, MSG_DONTWAIT | MSG_PEEK);
  return got > 0 || (got < 0 && (errno == EAGAIN || errno == EINTR));
}

ControlSegment& ControlAttachment::shared() const { return *segment_.at<ControlSegment>(0); }

bool ControlAttachment::post_command(const ControlCommand& command) {
  if (!queue_command(command)) return false;
  ring();
  return true;
}

bool ControlAttachment::queue_command(const ControlCommand& command) {
  // The ring only reads it. A copy might leave a secret behind.
  auto* const readable = const_cast<ControlCommand*>(&command);
  return rte_ring_sp_enqueue_elem(commands_, readable, sizeof command) == 0;
}

void ControlAttachment::ring() {
  full_fence();  // the command comes before the look at the flag
  if (shared().dataplane_asleep.load(std::memory_order_relaxed) != 0) {
    ::eventfd_write(ringer_.get(), 1);
  }
}

bool ControlAttachment::poll_event(ControlEvent& event) {
  return rte_ring_sc_dequeue_elem(events_, &event, sizeof event) == 0;
}

std::string ControlAttachment::started_config() const {
  const StartedConfig& started = shared().started_config;
  return {started.text, std::min(started.length, StartedConfig::kBytes)};
}

std::string ControlAttachment::kernels() const {
  const char* name = shared().kernels;
  return std::string(name, ::strnlen(name, kKernelsNameMax));
}

bool ControlAttachment::read_report(NodeReport& out) const {
  return shared().report.read(out) && out.link_count < kNodesMax;
}

bool ControlAttachment::read_applications(ApplicationsReport& out) const {
  return shared().applications.read(out) && out.count <= kEndpointsMax;
}

bool ControlAttachment::read_cards(std::vector<CardReading>& out) const {
  const auto report = std::make_unique_for_overwrite<CardsReport>();
  if (!shared().cards.read(*report)) return false;
  out = report->readings();
  return true;
}

bool ControlAttachment::poll_packet(CapturedPacket& packet, std::span<const std::byte>& bytes) {
  CaptureRing& ring = shared().capture;
  const std::uint64_t head = ring.head.load(std::memory_order_relaxed);
  const std::uint64_t filled = ring.tail.load(std::memory_order_acquire) - head;
  if (filled < sizeof packet || filled > CaptureRing::kBytes) return false;
  const auto take = [&](std::uint64_t at, std::byte* to, std::size_t count) {
    const std::size_t offset = at % CaptureRing::kBytes;
    const std::size_t first = std::min<std::size_t>(count, CaptureRing::kBytes - offset);
    std::memcpy(to, ring.bytes + offset, first);
    std::memcpy(to + first, ring.bytes, count - first);
  };
  take(head, reinterpret_cast<std::byte*>(&packet), sizeof packet);
  const std::size_t padded = (sizeof packet + packet.captured_length + 7) / 8 * 8;
  if (packet.captured_length > kPacketBytesMax || padded > filled) {
    ring.head.store(head + filled, std::memory_order_release);  // nothing in it can be believed
    return false;
  }
  take(head + sizeof packet, packet_.get(), packet.captured_length);
  ring.head.store(head + padded, std::memory_order_release);
  bytes = {packet_.get(), packet.captured_length};
  return true;
}

std::uint64_t ControlAttachment::packets_dropped() const {
  return shared().capture.dropped.load(std::memory_order_relaxed);
}

void ControlAttachment::clear_bell() {
  shared().control_asleep.store(0, std::memory_order_relaxed);
  (void)host::clear_bell(bell());
}

bool ControlAttachment::is_idle_after_arming(bool dozes) {
  shared().control_asleep.store(dozes ? kControlDozes : 1, std::memory_order_relaxed);
  full_fence();  // the flag comes before the look
  const CaptureRing& ring = shared().capture;
  return rte_ring_empty(events_) != 0 &&
         ring.tail.load(std::memory_order_acquire) == ring.head.load(std::memory_order_relaxed);
}

}  // namespace ringroad::host
