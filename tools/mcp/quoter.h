// Marks what other agents wrote, so that a model can tell it from the server's own words.
//
// Invariant: each line of a foreign text begins with "> ", and no line of the server does. A
// foreign name stays within its line and its quotes. So no text can pass for a heading or advice.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <mutex>
#include <string>
#include <string_view>

namespace ringroad::mcp {

// A tool's answer when it cannot do what was asked. It ends with what to do next.
struct Refusal {
  std::string text;
};

inline constexpr std::size_t kShortBytesMax = 2'000;  // of a text among others
inline constexpr std::size_t kLongBytesMax = 8'000;   // of a text on its own
inline constexpr std::size_t kTextsMax = 10;          // in one result
// A result takes no further text beyond so many bytes, so that read_more still has them all.
inline constexpr std::size_t kShownBytesMax = 16 << 20;

// Without control characters and other ends of lines.
std::string one_line(std::string_view text);
// A name as a string of JSON in ASCII. So none looks like another, and a model can pass it on.
std::string in_quotes(std::string_view name);

// Like "call-3fa2c1".
std::string id_of(std::string_view kind, std::uint64_t number);

// A result with foreign lines gets a first line that says what they are. Not every client shows a
// model the server's instructions.
std::string with_warning(const std::string& result);

// Also keeps the latest texts that it has cut short. Any thread may use it.
class Quoter {
 public:
  Quoter();

  // It begins at random, so a restarted server knows no earlier one.
  std::string make_id(std::string_view kind);
  // The heading, the text's first bytes, and how to read the rest. Each line has its end.
  std::string quote(std::string_view heading, std::string_view text, std::size_t bytes_max);
  // The text of read_more. Throws a Refusal if the text is forgotten.
  std::string quote_more(std::string_view id, std::size_t offset);

 private:
  struct Kept {
    std::string id, heading, text;
  };

  std::mutex mutex_;
  std::uint64_t ids_;
  std::deque<Kept> kept_;
  std::size_t kept_bytes_ = 0;
};

}  // namespace ringroad::mcp
