// Owners of what libringroad hands out, and conversions of its bytes.
#pragma once

#include <memory>
#include <string_view>

#include "dataplane/base/freed.h"
#include "dataplane/client/dist_agent.h"

namespace ringroad::gateway {

using AgentHandle = std::unique_ptr<dist_agent_t, Freed<dist_agent_close>>;
using Source = std::unique_ptr<dist_agent_source_t, Freed<dist_agent_source_close>>;
using Arrival = std::unique_ptr<const dist_agent_message_t, Freed<dist_agent_release>>;

// For what the cluster has to decide.
inline constexpr int kClusterPatienceMs = 4000;

inline std::string_view text_of(const void* data, std::size_t size) {
  return {static_cast<const char*>(data), size};
}
inline std::string_view data_of(const dist_agent_message_t& message) {
  return text_of(message.data, message.size);
}
inline std::string_view headers_of(const dist_agent_message_t& message) {
  return text_of(message.headers.data, message.headers.size);
}
inline dist_agent_bytes_t bytes_of(std::string_view text) { return {text.data(), text.size()}; }

// Null: none has come in time, or the source has ended.
inline Arrival next_of(const Source& source, std::int64_t timeout_ms = 0) {
  const dist_agent_message_t* message = nullptr;
  if (dist_agent_next(source.get(), timeout_ms, &message) != DIST_AGENT_OK) return nullptr;
  return Arrival(message);
}

}  // namespace ringroad::gateway
