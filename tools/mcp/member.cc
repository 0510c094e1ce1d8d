#include "tools/mcp/member.h"

#include <algorithm>

#include "dataplane/base/agent_names.h"
#include "dataplane/system/text.h"

namespace ringroad::mcp {
namespace {

constexpr Duration kLookTurn{200}, kNodePatience{3'000};

}  // namespace

bool Member::is_remembered() const {
  return !terms.is_read_only && !agent.name().starts_with(kRandomNamePrefix);
}

std::string Member::remark_on_node(const Wait& wait) const try {
  if (!wait.is_ended()) (void)agent.agents(kNodePatience);
  return "";
} catch (const Error&) {
  return "The cluster does not answer now. If that lasts, tell your user.\n";
}

std::vector<StreamInfo> Member::streams(dist_agent_stream_t kind) const {
  return agent.streams(kind, terms.timeout);
}

std::optional<StreamInfo> Member::describe(dist_agent_stream_t kind, std::string_view name) const {
  internal::Collector<StreamInfo> found;
  const auto error = dist_agent_describe(agent.handle(), kind, internal::Name(name).get(),
                                         terms.timeout.count(), internal::collect_stream, &found);
  if (error == DIST_AGENT_NOT_FOUND) return std::nullopt;
  internal::check(error);
  return found.take().front();
}

StreamInfo Member::glance(dist_agent_stream_t kind, std::string_view name) const try {
  return describe(kind, name).value_or(StreamInfo{});
} catch (const Error&) {
  return {};
}

std::string Member::quote_latest(dist_agent_stream_t kind, const StreamInfo& stream, Wait& wait) {
  if (stream.first > stream.last) return "";
  const std::uint64_t count = std::min<std::uint64_t>(stream.last - stream.first + 1, kTextsMax);
  const std::uint64_t first = stream.last + 1 - count;
  const Source source = bell.attach(
      agent.topic(stream.name)
          .follow({.since = Since::position(first), .kind = kind, .timeout = terms.timeout}));
  const bool is_topic = kind == DIST_AGENT_TOPIC;
  std::string text;
  const auto has_all = [&] {
    while (const auto entry = source.poll()) {
      text += is_topic
                  ? quote_event(*entry)
                  : quoter.quote("Letter " + from_agent(*entry), entry->text(), kShortBytesMax);
      if (entry->position() >= stream.last) return true;
    }
    return false;
  };
  // Letters may be acknowledged meanwhile, and events dropped.
  const auto end = Clock::now() + terms.timeout;
  while (!wait.until(kLookTurn, has_all)) {
    if (wait.is_ended() || Clock::now() >= end) {
      text += "Left out: later ones, which did not come in time.\n";
      break;
    }
    const auto now = describe(kind, stream.name);
    if (!now || now->first > stream.last) return text;
  }
  if (first == stream.first) return text;
  return cat("Left out: ", with_commas(first - stream.first), " earlier ones.",
             is_topic ? cat(" To get them: follow_topic from=", stream.first) : "", "\n", text);
}

std::string Member::quote_event(const Message& event, std::string_view remark) {
  const std::string missed =
      event.missed() == 0 ? "" : cat("Missed: ", plural(event.missed(), "event"), ", now gone.\n");
  const std::string position = event.position() == 0 ? "" : cat(" ", event.position());
  // It is 1 until the cluster's first restore.
  const std::string history = event.history() > 1 ? cat(" (history ", event.history(), ")") : "";
  return missed + quoter.quote(cat("Event", position, history, " of ", in_quotes(event.name()), " ",
                                   from_agent(event), remark),
                               event.text(), kShortBytesMax);
}

std::string job_name(std::uint64_t id) { return cat("job-", id); }

std::string from_agent(const Message& message) {
  if (message.sender().empty()) return "from an unknown sender";
  return "from agent " + in_quotes(message.sender());
}

std::string result_heading(const Message& result, std::string_view job) {
  if (result.kind() == DIST_AGENT_REPLY) return cat("Result of ", job, " ", from_agent(result));
  if (result.state() == DIST_AGENT_JOB_CANCELLED) return cat("Cancellation of ", job);
  return cat("Failure of ", job, " after ", plural(result.attempt(), "attempt"), ", ",
             from_agent(result));
}

std::string time_text(Duration time) {
  const auto seconds = std::chrono::ceil<std::chrono::seconds>(time).count();
  return seconds < 120 ? cat(seconds, " s") : cat(seconds / 60, " min");
}

}  // namespace ringroad::mcp
