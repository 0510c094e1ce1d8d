// Streams are named by a letter for their kind, a slash, and the program's name for them.
#pragma once

#include <array>
#include <string>
#include <string_view>

namespace ringroad::machine {

// By dist_agent_stream_t, and then staged pieces, results and kept results.
inline constexpr std::string_view kStreamLetters = "tqidsrk";

// "topic news"
inline std::string stream_words(std::string_view stream) {
  constexpr std::array kWords = {
      "topic ",      "queue ",       "the inbox of ",  "the dead letters of ",
      "the pieces ", "the results ", "the results of "};
  const bool has_kind = stream.size() > 1 && stream[1] == '/';
  const std::size_t kind = has_kind ? kStreamLetters.find(stream[0]) : kWords.size();
  if (kind >= kWords.size()) return std::string("stream ").append(stream);
  return std::string(kWords[kind]).append(stream.substr(2));
}

}  // namespace ringroad::machine
