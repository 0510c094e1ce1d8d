#include "tools/ringroad-gateway/cluster/services.h"

#include "dataplane/system/clock.h"
#include "dataplane/system/random_seed.h"
#include "dataplane/system/text.h"

namespace ringroad::gateway {
namespace {

constexpr std::uint32_t kJobsAtOnce = 16;  // of one name
constexpr std::size_t kCallsMax = 16'384, kAskedMax = 65'536, kReplyBytesMax = 16 << 20;
constexpr std::size_t kAskedBytesMax = 256 << 20;
// Each takes one of the 1,024 keys of the agent's lease. Patterns and streams need the others.
constexpr std::size_t kServedMax = 256;
constexpr Nanos kReplyPatience = seconds(60);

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

}  // namespace

Services::Services(dist_agent_t* agent, Mailbox& loop)
    : agent_(agent), loop_(loop), thread_([this](const std::stop_token& stop) { run(stop); }) {}

void Services::run(const std::stop_token& stop) {
  const std::stop_callback wake(stop, [this] { mailbox_.bell().ring(); });
  for (Nanos tick_at; !stop.stop_requested();) {
    mailbox_.bell().wait(loop_.is_full() ? 1 : 1000);
    for (const Letter& letter : mailbox_.take()) on_letter(letter);
    for (const auto& [name, source] : sources_) take_requests(source);
    std::erase_if(calls_, [this](Call& call) { return has_ended(call); });
    if (const Nanos now = monotonic_now(); now >= tick_at) {
      tick(now);
      tick_at = now + seconds(1);
    }
  }
}

void Services::on_letter(const Letter& letter) {
  const std::string& subject = letter.message.subject;
  if (letter.kind == Letter::Kind::kServe) {
    if (groups_[subject]++ == 0) serve(subject);
  } else if (letter.kind == Letter::Kind::kRetire) {
    if (--groups_[subject] > 0) return;
    groups_.erase(subject);
    sources_.erase(subject);
  } else if (letter.kind == Letter::Kind::kQueues) {
    const std::vector<std::string> queues = split_lines(letter.message.data);
    queues_ = {queues.begin(), queues.end()};
    for (const std::string& queue : queues) sources_.erase(queue);
  } else if (letter.kind == Letter::Kind::kCall) {
    begin_call(letter.message.view());
  } else {
    answer(letter.message.view());
  }
}

void Services::tick(Nanos now) {
  // To release a request fails it.
  std::erase_if(asked_, [&](const auto& one) {
    if (now >= one.second.deadline) asked_bytes_ -= one.second.request->size;
    return now >= one.second.deadline;
  });
  for (const auto& [name, count] : groups_) serve(name);
}

void Services::serve(const std::string& name) {
  if (sources_.size() == kServedMax || sources_.contains(name) || queues_.contains(name)) return;
  dist_agent_source_t* source = nullptr;
  if (dist_agent_serve(agent_, name.c_str(), kJobsAtOnce, kClusterPatienceMs, &source) !=
      DIST_AGENT_OK) {
    return;
  }
  mailbox_.bell().attach(sources_[name] = Source(source));
}

void Services::take_requests(const Source& source) {
  while (!loop_.is_full()) {
    Arrival request = next_of(source);
    if (request == nullptr) return;
    if (asked_.size() == kAskedMax || asked_bytes_ > kAskedBytesMax) {
      dist_agent_fail(request.get(), "too many requests wait for the gateway's clients");
      continue;
    }
    const std::string reply =
        cat(kAnswerPrefix, absl::Hex(random_seed()), absl::Hex(random_seed()));
    loop_.put({.kind = Letter::Kind::kCall,
               .message = {.subject = request->name,
                           .reply = reply,
                           .headers = decode_envelope(headers_of(*request)).headers,
                           .data = std::string(data_of(*request))}});
    asked_bytes_ += request->size;
    asked_[reply] = {std::move(request), monotonic_now() + kReplyPatience};
  }
}

void Services::answer(const Message& reply) {
  const auto asked = asked_.find(reply.subject);
  if (asked == asked_.end()) return;
  const dist_agent_message_t* const request = asked->second.request.get();
  if (reply.headers == kNoResponders) {
    dist_agent_fail(request, "the client that served it has gone");
  } else if (const auto why = header_of(reply.headers, kErrorHeader)) {
    dist_agent_fail(request, std::string(*why).c_str());
  } else {
    dist_agent_finish(request, reply.data.data(), reply.data.size());
  }
  asked_bytes_ -= request->size;
  asked_.erase(asked);
}

void Services::begin_call(const Message& request) {
  const std::string reply(request.reply);
  if (calls_.size() == kCallsMax) {
    return loop_.put({.message = {.subject = reply,
                                  .headers = error_headers("too many calls wait for agents")}});
  }
  dist_agent_source_t* replies = nullptr;
  const dist_agent_error_t error =
      dist_agent_begin_call(agent_, std::string(request.subject).c_str(), request.data.data(),
                            request.data.size(), kReplyPatience.count / 1'000'000, &replies);
  if (error != DIST_AGENT_OK) {
    return loop_.put({.message = {.subject = reply, .headers = headers_of_error(error)}});
  }
  calls_.push_back({Source(replies), reply, {}, monotonic_now() + kReplyPatience});
  mailbox_.bell().attach(calls_.back().replies);
}

bool Services::has_ended(Call& call) {
  OwnedMessage reply;
  for (;;) {
    const dist_agent_message_t* taken = nullptr;
    const dist_agent_error_t error = dist_agent_next(call.replies.get(), 0, &taken);
    const Arrival part(taken);
    if (error == DIST_AGENT_TIMEOUT) return monotonic_now() >= call.deadline;
    if (error != DIST_AGENT_OK) {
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
