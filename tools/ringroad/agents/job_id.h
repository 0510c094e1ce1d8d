// A job's id as people and models type it, and the name of its final state.
#pragma once

#include <charconv>
#include <cstdint>
#include <string_view>

#include "dataplane/client/dist_agent.h"

namespace ringroad {

// Digits, perhaps behind "job-". 0: it is no id.
inline std::uint64_t job_id_in(std::string_view text) {
  if (text.starts_with("job-")) text.remove_prefix(4);
  const char* const end = text.data() + text.size();
  std::uint64_t id = 0;
  return std::from_chars(text.data(), end, id).ptr == end ? id : 0;
}

inline const char* final_state_name(dist_agent_job_state_t state) {
  switch (state) {
    case DIST_AGENT_JOB_DONE:
      return "done";
    case DIST_AGENT_JOB_DEAD:
      return "dead";
    case DIST_AGENT_JOB_CANCELLED:
      return "cancelled";
    case DIST_AGENT_JOB_EXPIRED:
      return "expired";
    default:
      return "unknown";
  }
}

}  // namespace ringroad
