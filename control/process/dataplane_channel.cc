// How an attachment lives and dies. run() is its whole life, again and again:
//
//   attach()   connect, say hello, wait for the offer; each failure is a reason, told when it is
//              news, and a pause that doubles up to retry_most
//   adopt()    from here on the counters can be read; the listener is told
//   serve()    events and packets in turns of kTurn, so that the loop's other work goes on; asleep
//              on the bell in between
//   detach()   requests under way are answered "unreachable"; the listener is told
//
// The socket carries nothing after the offer: that it becomes readable is how the end is noticed. A
// Session has its own descriptors for the loop to wait on. The handlers of these waits share it,
// since they may run after it was given up.
//
// Invariant: of each request exactly one thing becomes known: its event, "unreachable", or its
// timeout. An event for a request that nobody waits for any more is left aside.
#include "control/process/dataplane_channel.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "asio/posix/stream_descriptor.hpp"
#include "asio/post.hpp"
#include "asio/redirect_error.hpp"
#include "asio/use_awaitable.hpp"
#include "control/base/wait_for_call.h"
#include "dataplane/base/check.h"
#include "dataplane/base/limits.h"

namespace ringroad::control {
namespace {

using asio::use_awaitable;

// Events and packets taken before the loop's other work has its turn.
constexpr std::size_t kTurn = 64;
// Requests that may wait for their answers: more would not fit the ring either.
constexpr std::size_t kPendingMax = host::kControlRing;

}  // namespace

// One attachment, with descriptors of its own for the loop to wait on.
struct DataplaneChannel::Session {
  Session(asio::io_context& loop, std::shared_ptr<host::ControlAttachment> opened)
      : attachment(std::move(opened)), socket(loop), bell(loop) {}

  static bool watch(asio::posix::stream_descriptor& descriptor, int source) {
    asio::error_code error;
    descriptor.assign(::fcntl(source, F_DUPFD_CLOEXEC, 0), error);
    return !error;
  }

  std::shared_ptr<host::ControlAttachment> attachment;
  asio::posix::stream_descriptor socket, bell;
  bool is_late = false;  // with its greeting
  bool is_over = false;
};

struct DataplaneChannel::Pending {
  explicit Pending(asio::io_context& loop) : timer(loop) {}
  asio::steady_timer timer;
  Outcome outcome{.answer = Answer::kTimedOut};
};

host::ControlCommand make_command(host::ControlCommandKind kind, NodeId node,
                                  std::span<const std::byte> payload) {
  RR_CHECK(payload.size() <= sizeof host::ControlCommand::payload);
  host::ControlCommand command{};
  command.kind = kind;
  command.node = node.value;
  command.length = static_cast<std::uint32_t>(payload.size());
  std::ranges::copy(payload, command.payload);
  return command;
}

DataplaneChannel::DataplaneChannel(asio::io_context& loop, Options options,
                                   DataplaneListener& listener)
    : loop_(loop), options_(std::move(options)), listener_(listener), pause_(loop) {}

DataplaneChannel::~DataplaneChannel() = default;

asio::awaitable<void> DataplaneChannel::run() {
  Nanos wait = options_.retry_first;
  while (!is_stopped_) {
    std::shared_ptr<Session> session = co_await attach();
    if (session == nullptr) {
      if (is_stopped_) break;
      co_await wait_for(pause_, wait);
      wait = std::min(wait * 2, options_.retry_most);
      continue;
    }
    wait = options_.retry_first;
    adopt(session);
    co_await serve(session);
    detach(is_stopped_ ? "stopping" : "the dataplane is gone");
  }
}

void DataplaneChannel::stop() {
  is_stopped_ = true;
  pause_.cancel();
  asio::error_code ignored;
  if (greeting_ != nullptr) greeting_->socket.cancel(ignored);
  if (session_ == nullptr) return;
  session_->is_over = true;
  session_->socket.cancel(ignored);
  session_->bell.cancel(ignored);
}

asio::awaitable<std::shared_ptr<DataplaneChannel::Session>> DataplaneChannel::attach() {
  auto opened = host::ControlAttachment::connect(options_.socket);
  if (!opened.ok()) {
    is_turned_away_ = false;
    note_away(std::string(opened.status().message()));
    co_return nullptr;
  }
  auto session = std::make_shared<Session>(
      loop_, std::shared_ptr<host::ControlAttachment>(std::move(*opened)));
  if (!Session::watch(session->socket, session->attachment->socket())) {
    note_away("no descriptor is left to attach with");
    co_return nullptr;
  }
  const bool greeted = co_await wait_greeting(session);
  if (!greeted) co_return nullptr;
  if (session->attachment->node() != options_.node) {
    note_away(absl::StrCat(options_.socket, " belongs to node ", session->attachment->node().value,
                           ", not to node ", options_.node.value,
                           "; fix: give each node a /host/socket of its own"));
    co_return nullptr;
  }
  if (!Session::watch(session->bell, session->attachment->bell())) {
    note_away("no descriptor is left to attach with");
    co_return nullptr;
  }
  rights_.reset();
  co_return session;
}

asio::awaitable<bool> DataplaneChannel::wait_greeting(std::shared_ptr<Session> session) {
  using Greeting = host::ControlAttachment::Greeting;
  asio::steady_timer patience(loop_);
  patience.expires_after(std::chrono::nanoseconds(options_.greeting_patience.count));
  patience.async_wait([session](asio::error_code error) {
    if (error) return;
    session->is_late = true;
    asio::error_code ignored;
    session->socket.cancel(ignored);
  });
  Greeting greeting = Greeting::kPending;
  while (greeting == Greeting::kPending && !session->is_late && !is_stopped_) {
    asio::error_code error;
    greeting_ = session;  // for stop() to end the wait
    co_await session->socket.async_wait(asio::posix::stream_descriptor::wait_read,
                                        asio::redirect_error(use_awaitable, error));
    greeting_.reset();
    if (!error) greeting = session->attachment->greet();
  }
  if (session->is_late) note_away(absl::StrCat(options_.socket, ": the dataplane does not answer"));
  is_turned_away_ = greeting == Greeting::kTurnedAway;
  if (is_turned_away_) {
    note_away(absl::StrCat(options_.socket, ": ", session->attachment->refusal()));
  }
  co_return greeting == Greeting::kAttached;
}

void DataplaneChannel::note_away(const std::string& reason) {
  if (reason == away_reason_) return;
  away_reason_ = reason;
  listener_.on_away(reason);
}

void DataplaneChannel::adopt(std::shared_ptr<Session> session) {
  ++counts_.attachments;
  session_ = std::move(session);
  gets_datagrams_ = false;
  away_reason_.clear();
  listener_.on_attached();
}

void DataplaneChannel::detach(const std::string& reason) {
  session_.reset();
  away_reason_ = reason;
  for (auto& [unused, pending] : pending_) {
    pending->outcome.answer = Answer::kUnreachable;
    pending->timer.cancel();
  }
  pending_.clear();
  listener_.on_detached();
}

asio::awaitable<void> DataplaneChannel::serve(std::shared_ptr<Session> session) {
  // The socket says nothing more: readable, it has been closed.
  session->socket.async_wait(asio::posix::stream_descriptor::wait_read,
                             [session](asio::error_code) {
                               session->is_over = true;
                               asio::error_code ignored;
                               session->bell.cancel(ignored);
                             });
  while (!session->is_over) {
    session->attachment->clear_bell();
    const bool has_more = drain(*session);
    if (!session->attachment->is_alive()) break;
    if (has_more || !session->attachment->is_idle_after_arming(dozes_)) {
      co_await asio::post(loop_, use_awaitable);
      continue;
    }
    asio::error_code ignored;
    co_await session->bell.async_wait(asio::posix::stream_descriptor::wait_read,
                                      asio::redirect_error(use_awaitable, ignored));
  }
  asio::error_code ignored;
  session->socket.cancel(ignored);
}

const char* describe(host::ControlResult result) {
  switch (result) {
    case host::ControlResult::kDone:
      return "done";
    case host::ControlResult::kMalformed:
      return "the dataplane does not take such a command: are both of one release?";
    case host::ControlResult::kNoSuchNode:
      return "no such peer is configured there";
    case host::ControlResult::kNotConnected:
      return "the link is not up";
    case host::ControlResult::kBusy:
      return "the dataplane has too many requests in flight; try again";
    case host::ControlResult::kNoReceiver:
      return "nobody there takes it";
    case host::ControlResult::kNotSent:
    case host::ControlResult::kUnknown:
      return "the link went down meanwhile";
    case host::ControlResult::kNoRoom:
      return "memory for another peer was not set aside when the dataplane started: "
             "restart ringroad-dataplane with it in the file, or with a larger /limits/nodes_max";
    case host::ControlResult::kExists:
      return "such a peer is configured already";
    case host::ControlResult::kCount:
      break;
  }
  return "unknown";
}

// Whether there may be more.
bool DataplaneChannel::drain(Session& session) {
  update_datagram_subscription();
  host::ControlEvent event;
  std::size_t events = 0;
  for (; events < kTurn && session.attachment->poll_event(event); ++events) on_event(event);
  host::CapturedPacket packet;
  std::span<const std::byte> bytes;
  std::size_t packets = 0;
  for (; packets < kTurn && session.attachment->poll_packet(packet, bytes); ++packets) {
    listener_.on_packet(packet, bytes);
  }
  return events == kTurn || packets == kTurn;
}

void DataplaneChannel::collect(bool again_soon) {
  const bool has_dozed = std::exchange(dozes_, again_soon);
  if (session_ == nullptr) return;
  if (has_dozed) (void)drain(*session_);  // more than a turn has rung the bell
  asio::error_code ignored;
  if (has_dozed != dozes_) session_->bell.cancel(ignored);  // serve() tells the dataplane
}

bool is_well_formed(const host::ControlEvent& event) {
  if (event.kind == host::ControlEventKind::kDatagram) {
    return event.length > sizeof(host::DatagramParameters) && event.length <= host::kControlRoom;
  }
  if (event.length > host::kControlPayloadMax || event.result >= host::ControlResult::kCount) {
    return false;
  }
  if (event.kind == host::ControlEventKind::kMessage) {
    return event.node >= 1 && event.node <= kNodesMax && event.type >= host::kSystemControl;
  }
  return event.kind == host::ControlEventKind::kResult;
}

void DataplaneChannel::on_event(const host::ControlEvent& event) {
  ++counts_.events;
  if (!is_well_formed(event)) {
    ++counts_.malformed_events;
    return;
  }
  if (event.kind == host::ControlEventKind::kMessage) {
    const Nanos came{static_cast<std::int64_t>(event.value)};
    listener_.on_message(NodeId{event.node}, event.type, {event.payload, event.length}, came);
    return;
  }
  if (event.kind == host::ControlEventKind::kDatagram) {
    host::DatagramParameters from;
    std::memcpy(&from, event.payload, sizeof from);
    const std::span<const std::byte> all{event.payload, event.length};
    listener_.on_datagram(from.address, from.port, all.subspan(sizeof from));
    return;
  }
  const auto found = pending_.find(event.request);
  if (found == pending_.end()) return;  // nobody waits for it, or any more
  const std::shared_ptr<Pending> pending = found->second;
  pending_.erase(found);
  pending->outcome = {.answer = Answer::kAnswered, .result = event.result, .value = event.value};
  pending->timer.cancel();
}

asio::awaitable<DataplaneChannel::Outcome> DataplaneChannel::request(host::ControlCommand command,
                                                                     Nanos timeout) {
  if (session_ == nullptr) co_return Outcome{.answer = Answer::kUnreachable};
  command.request = next_request_++;
  if (pending_.size() >= kPendingMax || !session_->attachment->post_command(command)) {
    co_return Outcome{.answer = Answer::kBusy};
  }
  auto pending = std::make_shared<Pending>(loop_);
  pending_.emplace(command.request, pending);
  co_await wait_for(pending->timer, timeout);
  pending_.erase(command.request);
  co_return pending->outcome;
}

asio::awaitable<absl::Status> DataplaneChannel::set_rights(Rights rights) {
  rights_.reset();
  auto sent = host::send_rights(options_.socket, rights);
  if (!sent.ok()) co_return sent.status();
  const auto socket = std::make_shared<asio::posix::stream_descriptor>(loop_);
  asio::error_code error;
  if (Session::watch(*socket, sent->get())) {
    asio::steady_timer timeout(loop_, std::chrono::nanoseconds(options_.greeting_patience.count));
    timeout.async_wait([socket](asio::error_code ignored) { socket->cancel(ignored); });
    co_await socket->async_wait(asio::posix::stream_descriptor::wait_read,
                                asio::redirect_error(asio::use_awaitable, error));
  }
  if (!host::has_confirmed_rights(sent->get())) {
    co_return absl::UnavailableError("the dataplane did not confirm them; fix: restart it");
  }
  rights_ = std::move(rights);
  co_return absl::OkStatus();
}

bool DataplaneChannel::post(host::ControlCommand& command) {
  if (session_ == nullptr) return false;
  command.request = next_request_++;
  host::ControlAttachment& attachment = *session_->attachment;
  return is_gathering_ ? attachment.queue_command(command) : attachment.post_command(command);
}

void DataplaneChannel::together(absl::FunctionRef<void()> posts) {
  const std::uint64_t first = next_request_;
  const bool was_gathering = std::exchange(is_gathering_, true);
  posts();
  is_gathering_ = was_gathering;
  if (session_ != nullptr && next_request_ != first) session_->attachment->ring();
}

bool DataplaneChannel::send(NodeId peer, std::uint32_t type, std::span<const std::byte> message) {
  if (message.size() > host::kControlPayloadMax) return false;
  host::ControlCommand command = make_command(host::ControlCommandKind::kSend, peer, message);
  command.type = type;
  return post(command);
}

void DataplaneChannel::receive_datagrams(bool on) {
  wants_datagrams_ = on;
  update_datagram_subscription();
}

// Again after the next event, if the ring is full.
void DataplaneChannel::update_datagram_subscription() {
  if (wants_datagrams_ == gets_datagrams_) return;
  host::ControlCommand command = make_command(host::ControlCommandKind::kReceiveDatagrams);
  command.value = wants_datagrams_ ? 1 : 0;
  if (post(command)) gets_datagrams_ = wants_datagrams_;
}

bool DataplaneChannel::send_datagram(const IpAddress& to, std::uint16_t port,
                                     std::span<const std::byte> bytes) {
  if (bytes.empty() || bytes.size() > kDatagramBytesMax) return false;
  const host::DatagramParameters parameters{.address = to, .port = port, .reserved = {}};
  host::ControlCommand command{};
  command.kind = host::ControlCommandKind::kSendDatagram;
  command.length = static_cast<std::uint32_t>(sizeof parameters + bytes.size());
  std::memcpy(command.payload, &parameters, sizeof parameters);
  std::ranges::copy(bytes, command.payload + sizeof parameters);
  return post(command);
}

std::uint32_t DataplaneChannel::dataplane_process() const {
  return session_ == nullptr ? 0 : session_->attachment->dataplane_process();
}

std::string DataplaneChannel::started_config() const {
  return session_ == nullptr ? "" : session_->attachment->started_config();
}

std::string DataplaneChannel::kernels() const {
  return session_ == nullptr ? "" : session_->attachment->kernels();
}

std::uint64_t DataplaneChannel::packets_dropped() const {
  return session_ == nullptr ? 0 : session_->attachment->packets_dropped();
}

bool DataplaneChannel::read_report(NodeReport& out) const {
  return session_ != nullptr && session_->attachment->read_report(out);
}

bool DataplaneChannel::read_applications(host::ApplicationsReport& out) const {
  if (session_ == nullptr || !session_->attachment->read_applications(out)) return false;
  // Control asks consensus as programs do, and is none.
  const auto is_own = [own = static_cast<std::uint32_t>(::getpid())](const auto& row) {
    return row.process_id == own;
  };
  const auto* end = std::remove_if(out.rows, out.rows + out.count, is_own);
  out.count = static_cast<std::uint64_t>(end - out.rows);
  return true;
}

bool DataplaneChannel::read_cards(std::vector<CardReading>& out) const {
  return session_ != nullptr && session_->attachment->read_cards(out);
}

}  // namespace ringroad::control
