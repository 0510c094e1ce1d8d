#include "tools/ringroad-gateway/cluster/services.h"

#include <charconv>

#include "dataplane/system/clock.h"
#include "dataplane/system/random_seed.h"
#include "dataplane/system/text.h"

namespace ringroad::gateway {
namespace {

constexpr std::uint32_t kJobsAtOnce = 16;  // of one name
constexpr std::size_t kCallsMax = 16'384, kAskedMax = 65'536, kReplyBytesMax = 16 << 20;
// A call keeps its data until the reply. It counts once more for each such part.
constexpr std::size_t kCallPartBytes = 128 << 10;
constexpr std::size_t kAskedBytesMax = 256 << 20;
// Each takes one of the 1,024 keys of the agent's lease. Patterns and streams need the others.
constexpr std::size_t kServedMax = 256;
// A client does not tell its request's timeout. This one equals a job's default run time.
constexpr Nanos kCallTimeout = seconds(3600);
// For an agent's call without a timeout.
constexpr std::uint64_t kCallRunMsMax = 24 * 3'600'000;
// A client may send a request and leave. As with nats-server, its work should still be done.
constexpr Nanos kAbandonedCallTimeout = seconds(60);

// As the services of NATS report one.
constexpr std::string_view kErrorHeader = "Nats-Service-Error";
std::string error_headers(std::string_view why) {
  std::string headers;
  add_header(headers, kErrorHeader, printable(why.substr(0, 1024)));
  add_header(headers, "Nats-Service-Error-Code", "500");
  return headers;
}

std::string headers_of_error(dist_agent_error_t error) {
  return error == DIST_AGENT_NO_RECEIVER ? std::string(kNoResponders)
                                         : error_headers(dist_agent_last_error());
}

// A reply subject is kAnswerPrefix, the serial, a dash and a secret. 0: it has no serial.
HeldRequests::Serial serial_of(std::string_view reply) {
  HeldRequests::Serial serial = 0;
  reply.remove_prefix(kAnswerPrefix.size());
  std::from_chars(reply.data(), reply.data() + reply.size(), serial);
  return serial;
}

// Null if there is no memory for it.
Source revocations_of(dist_agent_t* agent, Bell& bell) {
  dist_agent_source_t* watcher = nullptr;
  (void)dist_agent_watch_revocations(agent, &watcher);
  Source source(watcher);
  bell.attach(source);
  return source;
}

Arrival take_request(const Source& service) {
  const dist_agent_message_t* request = nullptr;
  std::size_t count = 0;
  (void)dist_agent_take(service.get(), 0, &request, 1, &count);
  return Arrival(request);
}

}  // namespace

Services::Services(dist_agent_t* agent, Mailbox& loop)
    : agent_(agent),
      loop_(loop),
      served_names_(kServedMax),
      calls_by_client_(kCallsMax),
      calls_by_name_(kCallsMax),
      asked_count_(kAskedMax),
      asked_bytes_(kAskedBytesMax),
      revocations_(revocations_of(agent, mailbox_.bell())),
      thread_([this](const std::stop_token& stop) { run(stop); }) {}

void Services::run(const std::stop_token& stop) {
  const std::stop_callback wake(stop, [this] { mailbox_.bell().ring(); });
  for (Nanos tick_at; !stop.stop_requested();) {
    // The loop does not wake this thread to say who got a request, but a job's timeout starts then.
    mailbox_.bell().wait(loop_.is_full() || std::exchange(has_new_job_, false) ? 1 : 1000);
    for (const Letter& letter : mailbox_.take()) on_letter(letter);
    while (const Arrival revoked = next_of(revocations_))
      held_.on_revoked(revoked->request, monotonic_now());
    for (const auto& [name, served] : sources_) take_requests(name, served.source);
    std::erase_if(calls_, [this](Call& call) {
      if (gone_.contains(call.client)) call.timeout = kAbandonedCallTimeout;
      return has_ended(call);
    });
    gone_.clear();
    if (const Nanos now = monotonic_now(); now >= tick_at) {
      tick(now);
      tick_at = now + seconds(1);
    }
  }
}

void Services::on_letter(const Letter& letter) {
  const std::string& subject = letter.message.subject;
  if (letter.kind == Letter::Kind::kServe) {
    Groups& groups = groups_.try_emplace(subject, Groups{0, letter.client}).first->second;
    if (groups.count++ == 0) serve(subject, letter.client);
  } else if (letter.kind == Letter::Kind::kRetire) {
    if (--groups_[subject].count > 0) return;
    groups_.erase(subject);
    sources_.erase(subject);
  } else if (letter.kind == Letter::Kind::kQueues) {
    const std::vector<std::string> queues = split_lines(letter.message.data);
    queues_ = {queues.begin(), queues.end()};
    for (const std::string& queue : queues) sources_.erase(queue);
  } else if (letter.kind == Letter::Kind::kCall) {
    begin_call(letter.message.view(), letter.client);
  } else if (letter.kind == Letter::Kind::kHanded) {
    held_.on_handed(serial_of(subject), letter.client);
    start({serial_of(subject)});
  } else if (letter.kind == Letter::Kind::kGone) {
    on_disconnect(letter.client);
  } else {
    answer(letter.message.view(), letter.client);
  }
}

void Services::tick(Nanos now) {
  for (const Serial serial : held_.poll_expired(now)) {
    dist_agent_fail(asked_.at(serial).request.get(), "the NATS client did not reply in time");
    asked_.erase(serial);
  }
  for (const auto& [name, groups] : groups_) serve(name, groups.first_client);
}

void Services::serve(const std::string& name, std::uint64_t client) {
  if (!served_names_.has_space_for(client) || sources_.contains(name) || queues_.contains(name))
    return;
  dist_agent_source_t* source = nullptr;
  if (dist_agent_serve(agent_, name.c_str(), kJobsAtOnce, kClusterPatienceMs, &source) !=
      DIST_AGENT_OK) {
    return;
  }
  sources_[name] = {Source(source), served_names_.claim(client)};
  mailbox_.bell().attach(sources_[name].source);
}

void Services::take_requests(const std::string& name, const Source& source) {
  while (!loop_.is_full()) {
    Arrival request = take_request(source);
    if (request == nullptr) return;
    if (!asked_count_.has_space_for(name) || !asked_bytes_.has_space_for(name)) {
      dist_agent_fail(request.get(), "too many requests wait for the gateway's clients");
      continue;
    }
    const Serial serial = request->request;
    held_.add(serial, request->kind == DIST_AGENT_JOB, monotonic_now());
    has_new_job_ |= request->kind == DIST_AGENT_JOB;
    std::string reply =
        cat(kAnswerPrefix, serial, "-", absl::Hex(random_seed()), absl::Hex(random_seed()));
    loop_.put({.kind = Letter::Kind::kCall,
               .message = {.subject = request->name,
                           .reply = reply,
                           .headers = decode_envelope(headers_of(*request)).headers,
                           .data = std::string(data_of(*request))}});
    const std::size_t bytes = request->size;
    asked_[serial] = {std::move(request), std::move(reply), asked_count_.claim(name),
                      asked_bytes_.claim(name, bytes)};
  }
}

void Services::answer(const Message& reply, std::uint64_t client) {
  const Serial serial = serial_of(reply.subject);
  const auto asked = asked_.find(serial);
  if (asked == asked_.end()) return start(held_.on_late_reply(serial, client, monotonic_now()));
  if (asked->second.reply != reply.subject) return;
  const dist_agent_message_t* const request = asked->second.request.get();
  if (reply.headers == kNoResponders) {
    dist_agent_fail(request, "the client that served it has gone");
  } else if (const auto why = header_of(reply.headers, kErrorHeader)) {
    dist_agent_fail(request, std::string(*why).c_str());
  } else {
    dist_agent_finish(request, reply.data.data(), reply.data.size());
  }
  asked_.erase(asked);
  start(held_.on_reply(serial, monotonic_now()));
}

// One that is revoked does not start, and stays for its grace time.
void Services::start(const std::vector<Serial>& requests) {
  for (const Serial serial : requests) {
    const auto asked = asked_.find(serial);
    if (asked == asked_.end()) continue;
    const dist_agent_message_t* const request = asked->second.request.get();
    (void)dist_agent_start(request, request->kind == DIST_AGENT_CALL ? kCallRunMsMax : 0);
  }
}

// The client may have begun any of its jobs, so each uses an attempt, as after a worker's crash.
void Services::on_disconnect(std::uint64_t client) {
  for (const Serial serial : held_.on_disconnect(client)) {
    dist_agent_retry(asked_.at(serial).request.get(), 0, "the NATS client has disconnected");
    asked_.erase(serial);
  }
  gone_.insert(client);
}

void Services::begin_call(const Message& request, std::uint64_t client) {
  const std::string name(request.subject), reply(request.reply);
  if (!calls_by_client_.has_space_for(client) || !calls_by_name_.has_space_for(name)) {
    return loop_.put({.message = {.subject = reply,
                                  .headers = error_headers("too many calls wait for agents")}});
  }
  dist_agent_source_t* replies = nullptr;
  const dist_agent_error_t error =
      dist_agent_begin_call(agent_, name.c_str(), request.data.data(), request.data.size(),
                            kCallTimeout.count / 1'000'000, &replies);
  if (error != DIST_AGENT_OK) {
    return loop_.put({.message = {.subject = reply, .headers = headers_of_error(error)}});
  }
  const std::size_t parts = 1 + request.data.size() / kCallPartBytes;
  calls_.push_back({Source(replies),
                    client,
                    reply,
                    {},
                    monotonic_now(),
                    kCallTimeout,
                    calls_by_client_.claim(client, parts),
                    calls_by_name_.claim(name, parts)});
  mailbox_.bell().attach(calls_.back().replies);
}

bool Services::has_ended(Call& call) {
  OwnedMessage reply;
  for (;;) {
    const dist_agent_message_t* taken = nullptr;
    const dist_agent_error_t error = dist_agent_next(call.replies.get(), 0, &taken);
    const Arrival part(taken);
    if (error == DIST_AGENT_TIMEOUT) {
      if (monotonic_now() - call.began < call.timeout) return false;
      reply.headers = error_headers("the agent did not reply in time");
    } else if (error != DIST_AGENT_OK) {
      reply.headers = headers_of_error(error);
    } else if (part->kind == DIST_AGENT_FAILURE) {
      reply.headers = error_headers(data_of(*part));
    } else if (call.parts.append(data_of(*part)).size() > kReplyBytesMax) {
      reply.headers = error_headers("the reply has more than 16 MiB");
    } else if (part->kind == DIST_AGENT_PART) {
      continue;
    } else {
      reply.data = std::move(call.parts);
    }
    reply.subject = call.reply;
    loop_.put({.message = std::move(reply)});
    return true;
  }
}

}  // namespace ringroad::gateway
