// A job's id as people and models type it.
#pragma once

#include <charconv>
#include <cstdint>
#include <string_view>

namespace ringroad {

// Digits, perhaps behind "job-". 0: it is no id.
inline std::uint64_t job_id_in(std::string_view text) {
  if (text.starts_with("job-")) text.remove_prefix(4);
  const char* const end = text.data() + text.size();
  std::uint64_t id = 0;
  return std::from_chars(text.data(), end, id).ptr == end ? id : 0;
}

}  // namespace ringroad
