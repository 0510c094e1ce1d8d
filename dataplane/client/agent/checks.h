// What the C functions of dist_agent.h share: handles, checks of arguments, and the agent's mutex.
// No exception leaves these.
#pragma once

#include <algorithm>
#include <cstring>
#include <utility>

#include "consensus/agent/agent.h"
#include "dataplane/client/agent/threaded_line.h"

struct dist_agent {
  std::shared_ptr<ringroad::agent::Agent> agent;
};
struct dist_agent_source {
  std::shared_ptr<ringroad::agent::Source> source;
};
struct dist_agent_term : ringroad::agent::Term {};

namespace ringroad::agent {

inline ThreadedLine& line_of(Agent& agent) { return static_cast<ThreadedLine&>(agent.line()); }
inline Nanos deadline_in(std::int64_t timeout_ms) {
  return deadline_in(timeout_ms, monotonic_now());
}

inline Nanos kept_time(std::uint64_t ms) {
  constexpr auto kMsMax = static_cast<std::uint64_t>(machine::kKeptTimeMax.count / 1'000'000);
  return milliseconds(static_cast<std::int64_t>(std::min(ms, kMsMax)));
}

inline dist_agent_error_t invalid(const std::string& why) {
  return fail(DIST_AGENT_INVALID_ARGUMENT, why);
}
inline dist_agent_error_t null_pointer() { return invalid("a null pointer where none may be"); }

// The name itself is not repeated if it would harm a terminal.
inline dist_agent_error_t check_name(const char* name, bool is_pattern = false) {
  if (name == nullptr) return null_pointer();
  const std::string_view text(name), fault = fault_of_name(text, is_pattern);
  if (fault.empty()) return DIST_AGENT_OK;
  const bool is_plain = text.size() <= kNameBytesMax &&
                        std::ranges::all_of(text, [](char c) { return c >= ' ' && c <= '~'; });
  return invalid(is_plain ? join("\"", text, "\": ", fault) : std::string(fault));
}

inline dist_agent_error_t check_data(const void* data, std::size_t size) {
  if (data == nullptr && size > 0) return null_pointer();
  if (size <= kDataBytesMax) return DIST_AGENT_OK;
  return fail(DIST_AGENT_TOO_LARGE,
              join(std::to_string(size), " bytes are more than the limit of ",
                   std::to_string(kDataBytesMax), " (16 MiB); fix: smaller pieces"));
}

inline dist_agent_error_t check_all(const dist_agent_bytes_t* all, std::size_t count) {
  if (all == nullptr && count > 0) return null_pointer();
  for (const dist_agent_bytes_t& one : std::span(all, count)) {
    if (const auto error = check_data(one.data, one.size)) return error;
  }
  return DIST_AGENT_OK;
}

// A C program may pass any number for an enumeration.
template <typename Enum>
dist_agent_error_t check_enum(const Enum& value, unsigned last, const char* what) {
  unsigned number = 0;
  static_assert(sizeof value == sizeof number);
  std::memcpy(&number, &value, sizeof number);
  return number <= last ? DIST_AGENT_OK : invalid(join(what, " is none of its constants"));
}

inline dist_agent_error_t check_stream(const dist_agent_stream_t& kind, const char* name) {
  if (const auto error = check_enum(kind, DIST_AGENT_DEAD_LETTERS, "kind")) return error;
  return check_name(name);
}

inline Bytes data_of(const void* data, std::size_t size) {
  return {static_cast<const std::byte*>(data), size};
}

template <typename Function>
dist_agent_error_t without_exceptions(Function function) noexcept {
  try {
    return function();
  } catch (...) {
    return fail(DIST_AGENT_NO_MEMORY, "no memory");  // short enough to need none
  }
}

template <typename Verb>
dist_agent_error_t with_agent(Agent* agent, Verb verb) noexcept {
  return without_exceptions([&] {
    if (agent == nullptr) return null_pointer();
    if (line_of(*agent).is_of_parent()) {
      return fail(DIST_AGENT_DISCONNECTED,
                  "the agent belongs to the process that forked this one; fix: open another");
    }
    const std::shared_ptr<Agent> kept = agent->shared_from_this();  // beyond its mutex
    const auto lock = line_of(*agent).lock();
    return verb(*agent);
  });
}

inline Agent* agent_of(const dist_agent_t* handle) {
  return handle ? handle->agent.get() : nullptr;
}
inline Agent* agent_of(const dist_agent_term_t* term) { return term ? term->agent.get() : nullptr; }
inline Agent* agent_of(const dist_agent_source_t* handle) {
  return handle ? &handle->source->agent() : nullptr;
}
inline const Message& own(const dist_agent_message_t* message) {
  return *static_cast<const Message*>(message);
}
inline Agent* agent_of(const dist_agent_message_t* message) {
  return message ? &own(message).source->agent() : nullptr;
}

// `verb` makes a source. It is closed again after an error.
template <typename Verb>
dist_agent_error_t make_source(dist_agent_t* handle, dist_agent_source_t** out, Verb verb) {
  return with_agent(agent_of(handle), [&](Agent& agent) {
    if (out == nullptr) return null_pointer();
    auto made = std::make_unique<dist_agent_source>();
    const dist_agent_error_t error = verb(agent, made->source);
    if (error != DIST_AGENT_OK && made->source != nullptr) made->source->close();
    *out = error == DIST_AGENT_OK ? made.release() : nullptr;
    return error;
  });
}

}  // namespace ringroad::agent
