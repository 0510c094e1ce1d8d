// Readers of answers that may be any JSON. A field that is missing or of another kind reads as
// nothing and raises no exception. Text is made printable.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "nlohmann/json.hpp"

namespace ringroad::cli {

std::string text_of(const nlohmann::json& object, const char* key);  // printable; or empty
// The printable text, in the lines that it has.
std::string lines_of(const nlohmann::json& object, const char* key);
std::optional<double> number_of(const nlohmann::json& object, const char* key);
std::uint64_t count_of(const nlohmann::json& object, const char* key);  // or 0
bool flag_of(const nlohmann::json& object, const char* key);            // or false
// An array, or an empty one.
const nlohmann::json& list_of(const nlohmann::json& object, const char* key);
std::set<std::uint64_t> ids_of(const nlohmann::json& object, const char* key);  // of a list
// Any value, or null.
const nlohmann::json& child_of(const nlohmann::json& object, const char* key);

// Counts by name, largest first: "no_buffer 12, bad_crc 3"; "-" when there are none.
std::string counts_text(const nlohmann::json& object, const char* key);

// Printable text that keeps its line breaks and tabs.
std::string printable_lines(std::string_view text);
// JSON in one line, or indented. A terminal that shows it takes no byte of it for a command.
std::string json_text(const nlohmann::json& value, int indent = -1);

}  // namespace ringroad::cli
