#include "control/capture/trace.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cmath>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "control/base/wait_for_call.h"
#include "control/capture/capture.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/file.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;

constexpr Nanos kTraceLook = milliseconds(20);
// A dataplane that sleeps tells what it has within 100 ms.
constexpr Nanos kLastRecords = milliseconds(250);
constexpr double kTracedPerSecond = 500;
static_assert(kTraceMessageBytesMax <= host::kControlPayloadMax);

// The first half of the kernel's random name for this run of the machine.
std::uint64_t machine_name() {
  const std::string text = read_file("/proc/sys/kernel/random/boot_id", 64).value_or("");
  std::string digits;
  std::ranges::copy_if(text, std::back_inserter(digits), [](char c) { return c != '-'; });
  std::uint64_t name = 0;
  if (digits.size() < 16) return 0;
  (void)std::from_chars(digits.data(), digits.data() + 16, name, 16);
  return name;
}

host::ControlCommand start_command(const host::TraceParameters& parameters) {
  return make_command(host::ControlCommandKind::kStartTrace, {},
                      std::as_bytes(std::span(&parameters, 1)));
}

Json ledger_json(TracedMessage& message) {
  Json stages = Json::object();
  for (std::size_t i = 0; i < kTraceStages; ++i) {
    const auto stage = static_cast<TraceStage>(i);
    if (const auto time = message.stage(stage)) stages[trace_stage_name(stage)] = time->count;
  }
  return {{"peer_id", message.to.value},
          {"priority", message.priority.value},
          {"bytes", message.bytes},
          {"total_nanoseconds", message.total.count},
          {"stages_nanoseconds", std::move(stages)}};
}

}  // namespace

struct Trace::Running {
  struct Peer {
    bool has_answered = false, is_busy = false;
    bool has_same_clock = false;
  };

  TraceRequest request;
  const RpcClient* client = nullptr;
  std::uint64_t name = 0;
  Nanos begun, end;
  std::map<NodeId, Peer> peers;
  TraceBook book;
  bool is_over = false;      // nobody waits for it any more
  bool is_detached = false;  // the dataplane went away

  bool is_full() { return book.messages().size() >= request.messages_max; }
  Json json(NodeId self);
};

Json Trace::Running::json(NodeId self) {
  Json messages = Json::array(), writes = Json::array(), others = Json::array();
  if (is_full()) book.messages().resize(request.messages_max);
  for (TracedMessage& message : book.messages()) {
    (message.is_write ? writes : messages).push_back(ledger_json(message));
  }
  for (const auto& [peer, state] : peers) {
    const char* const answer = state.is_busy ? "busy" : state.has_answered ? "watches" : "none";
    others.push_back(
        {{"peer_id", peer.value}, {"answer", answer}, {"same_clock", state.has_same_clock}});
  }
  return {{"schema_version", 1},
          {"node_id", self.value},
          {"every", request.every},
          {"seconds", static_cast<double>((monotonic_now() - begun).count) / 1e9},
          {"peers", std::move(others)},
          {"messages", std::move(messages)},
          {"writes", std::move(writes)}};
}

Trace::Trace(asio::io_context& loop, DataplaneChannel& channel, const NodeModel& state)
    : channel_(channel),
      state_(state),
      machine_(machine_name()),
      last_trace_(static_cast<std::uint64_t>(monotonic_now().count)),
      timer_(loop) {}

// ---- for a client ----

bool Trace::is_watched() const { return watched_ && turn_.lasts(monotonic_now()); }

std::optional<RpcError> Trace::why_busy() const {
  const Nanos now = monotonic_now();
  const auto whole_seconds = [](Nanos left) {
    return std::max<std::int64_t>(1, left.count / 1'000'000'000 + 1);
  };
  if (running_ != nullptr) {
    return RpcError::conflict(absl::StrCat("another trace of this node runs; it ends within ",
                                           whole_seconds(running_->end - now), " s"));
  }
  const Nanos left = turn_.wait_of(state_.config().local_node.node_id, now);
  if (!watched_ || left == Nanos{}) return std::nullopt;
  return RpcError::conflict(absl::StrCat("node ", watched_->asker.value,
                                         " traces messages to this node; try again in ",
                                         whole_seconds(left), " s"));
}

asio::awaitable<RpcResult> Trace::run(TraceRequest request, std::shared_ptr<RpcClient> client) {
  if (auto busy = why_busy()) co_return *busy;
  stop_watching();
  const auto trace = std::make_shared<Running>();
  trace->request = request;
  trace->client = client.get();
  trace->name = ++last_trace_;
  trace->begun = monotonic_now();
  trace->end = trace->begun + request.time_max;
  if (request.every == 0) {
    const double sent = state_.summary(trace->begun).messages_sent_per_second;
    trace->request.every =
        static_cast<std::uint32_t>(std::clamp(std::floor(sent / kTracedPerSecond), 1.0, 1e9));
  }
  running_ = trace;
  const std::optional<RpcError> fault = co_await begin(*trace);
  if (!fault) co_await wait(*trace);
  end(*trace);
  running_.reset();
  if (fault) co_return *fault;
  if (trace->is_detached) co_return RpcError::unreachable("the dataplane went away meanwhile");
  co_return trace->json(state_.config().local_node.node_id);
}

// Peers first: they shall watch when the first message leaves.
asio::awaitable<std::optional<RpcError>> Trace::begin(Running& trace) {
  const TraceRequest& request = trace.request;
  const Nanos time = request.time_max + kLastRecords;
  const auto time_ms = static_cast<std::uint32_t>(time.count / 1'000'000 + 1);
  for (const NodeReport::LinkRow& link : state_.links()) {
    if (link.state != LinkState::kUp) continue;
    if (request.peer != kBroadcast && request.peer != link.peer) continue;
    trace.peers.emplace(link.peer, Running::Peer{});
    tell(link.peer, {.kind = TraceMessage::Kind::kAsk,
                     .trace = trace.name,
                     .every = request.every,
                     .time_ms = time_ms,
                     .machine = machine_});
  }
  const host::ControlCommand command = start_command({.every = request.every,
                                                      .time_ms = time_ms,
                                                      .to = request.peer.value,
                                                      .from = 0,
                                                      .reserved = 0});
  const DataplaneChannel::Outcome outcome = co_await channel_.request(command, kAnswerPatience);
  using Answer = DataplaneChannel::Answer;
  if (outcome.answer == Answer::kTimedOut) {
    co_return RpcError::timed_out("the dataplane does not answer: it is stopped, or stuck");
  }
  if (outcome.answer != Answer::kAnswered) {
    co_return RpcError::unreachable("the dataplane did not start the trace; try again");
  }
  if (outcome.result != host::ControlResult::kDone) {
    co_return RpcError::failed(describe(outcome.result));
  }
  co_return std::nullopt;
}

asio::awaitable<void> Trace::wait(Running& trace) {
  asio::steady_timer timer(timer_.get_executor());
  while (!trace.is_over && !trace.is_full() && monotonic_now() < trace.end + kLastRecords) {
    co_await wait_for(timer, kTraceLook);
  }
}

void Trace::end(const Running& trace) {
  stop_dataplane();
  for (const auto& [peer, state] : trace.peers) {
    if (!state.is_busy) tell(peer, {.kind = TraceMessage::Kind::kEnd, .trace = trace.name});
  }
}

void Trace::on_gone(const RpcClient& client) {
  if (running_ != nullptr && running_->client == &client) running_->is_over = true;
}

void Trace::on_detached() {
  watched_.reset();
  turn_.end(monotonic_now());
  if (running_ != nullptr) running_->is_over = running_->is_detached = true;
}

// ---- the dataplane ----

// Without room for the command, it ends by its time.
void Trace::stop_dataplane() {
  (void)channel_.post(make_command(host::ControlCommandKind::kStopTrace));
}

void Trace::on_record(std::span<const std::byte> bytes) {
  TraceRecord record;
  if (bytes.size() != sizeof record) return;
  std::memcpy(&record, bytes.data(), sizeof record);
  if (record.event != TraceEvent::kReceived) {
    if (running_ != nullptr) running_->book.add(record);
    return;
  }
  if (!is_watched() || record.from != watched_->asker) return;
  watched_->records.push_back(record);
  if (watched_->records.size() == kTraceMessageRecordsMax) return send_records();
  if (watched_->records.size() > 1) return;  // the timer runs
  timer_.expires_after(std::chrono::nanoseconds(kTraceLook.count));
  timer_.async_wait([this](asio::error_code error) {
    if (!error) send_records();
  });
}

// ---- other nodes ----

void Trace::tell(NodeId peer, const TraceMessage& message) {
  (void)channel_.send(peer, host::kSystemTrace, encode(message));
}

void Trace::send_records() {
  if (!watched_ || watched_->records.empty()) return;
  tell(watched_->asker, {.kind = TraceMessage::Kind::kRecords,
                         .trace = watched_->trace,
                         .machine = machine_,
                         .records = std::move(watched_->records)});
  watched_->records.clear();
}

// The asker hears of it, unless its time is over.
void Trace::stop_watching() {
  if (is_watched()) {
    tell(watched_->asker,
         {.kind = TraceMessage::Kind::kBusy, .trace = watched_->trace, .machine = machine_});
  }
  watched_.reset();
  turn_.end(monotonic_now());
}

void Trace::answer_ask(NodeId from, const TraceMessage& message) {
  const Nanos now = monotonic_now();
  const bool is_busy = running_ != nullptr || turn_.wait_of(from, now) > Nanos{};
  const std::uint32_t time_ms = std::min(message.time_ms, host::kTraceMsMax);
  const bool watches = !is_busy && channel_.post(start_command({.every = message.every,
                                                                .time_ms = std::max(time_ms, 1U),
                                                                .to = 0,
                                                                .from = from.value,
                                                                .reserved = 0}));
  if (watches) {
    if (watched_ && watched_->asker != from) stop_watching();
    watched_ = Watched{.asker = from, .trace = message.trace, .records = {}};
    turn_.take(from, now + milliseconds(time_ms), now);
  }
  tell(from, {.kind = watches ? TraceMessage::Kind::kWatches : TraceMessage::Kind::kBusy,
              .trace = message.trace,
              .machine = machine_});
}

void Trace::on_message(NodeId from, std::span<const std::byte> bytes) {
  const std::optional<TraceMessage> message = decode_trace_message(bytes);
  if (!message) return;
  if (message->kind == TraceMessage::Kind::kAsk) return answer_ask(from, *message);
  if (message->kind == TraceMessage::Kind::kEnd) {
    if (!watched_ || watched_->asker != from || watched_->trace != message->trace) return;
    watched_.reset();
    turn_.end(monotonic_now());
    return stop_dataplane();
  }
  if (running_ == nullptr || running_->name != message->trace) return;
  const auto found = running_->peers.find(from);
  if (found == running_->peers.end()) return;
  Running::Peer& peer = found->second;
  peer.is_busy = message->kind == TraceMessage::Kind::kBusy;
  peer.has_answered = true;
  peer.has_same_clock = machine_ != 0 && message->machine == machine_;
  std::optional<Nanos> wire;
  if (!peer.has_same_clock) {
    const NodeReport::LinkRow* const link = state_.find_link(from);
    wire = link == nullptr ? Nanos{} : link->statistics.smoothed_rtt / 2;
  }
  const NodeId self = state_.config().local_node.node_id;
  for (TraceRecord record : message->records) {
    record.from = self;
    record.to = from;  // a peer tells of its own half only
    running_->book.add_received(record, wire);
  }
}

}  // namespace ringroad::control
