// The first pass refuses repeated keys, which a parsed document no longer shows, and deep nesting.
// The second pass builds the document.
#include "dataplane/config/strict_json.h"

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_format.h"
#include "dataplane/base/edited_text.h"
#include "dataplane/config/parse_json.h"

namespace ringroad {
namespace {

using Json = nlohmann::json;

constexpr std::size_t kSyntaxBytesTold = 200;  // the parser repeats the word that it read last

class StrictReader final : public nlohmann::json_sax<Json> {
 public:
  StrictReader(std::string_view text, ConfigFaults& faults) : text_(text), faults_(faults) {
    levels_.reserve(kConfigDepthMax);  // steps point into them
  }

  bool null() override { return on_value(); }
  bool boolean(bool) override { return on_value(); }
  bool number_integer(number_integer_t) override { return on_value(); }
  bool number_unsigned(number_unsigned_t) override { return on_value(); }
  bool number_float(number_float_t, const string_t&) override { return on_value(); }
  bool string(string_t&) override { return on_value(); }
  bool binary(binary_t&) override { return on_value(); }
  bool start_object(std::size_t) override { return on_start({}); }
  bool start_array(std::size_t) override { return on_start({.key = {}, .index = 0}); }
  bool end_object() override { return on_end(); }
  bool end_array() override { return on_end(); }

  bool key(string_t& key) override {
    const auto [known, is_new] = levels_.back().insert(key);
    steps_.back() = {.key = *known, .index = {}};
    if (is_new) return true;
    if (faults_.room() == 0) {
      faults_.add_untold(1);
    } else {
      faults_.add(pointer_of(steps_), "this key stands here twice");
    }
    return true;
  }

  bool parse_error(std::size_t position, const std::string&,
                   const nlohmann::json::exception& error) override {
    // The parser writes "[id] parse error at line L, column C: what". Keep only "what".
    std::string_view what = error.what();
    const std::size_t column = what.find("column ");
    const std::size_t colon = column == what.npos ? what.npos : what.find(": ", column);
    if (colon != what.npos) what.remove_prefix(colon + 2);
    if (is_comment(position)) what = "a comment, and JSON has none; fix: take it out";
    const std::string_view before = text_.substr(0, position == 0 ? 0 : position - 1);
    const std::size_t line_start = before.rfind('\n');
    const auto lines = static_cast<std::size_t>(std::ranges::count(before, '\n'));
    faults_.add_syntax(lines + 1,
                       before.size() - (line_start == before.npos ? 0 : line_start + 1) + 1,
                       "not JSON: " + shortened(what, kSyntaxBytesTold));
    return false;
  }

 private:
  // Whether the last character that the parser has read begins one.
  bool is_comment(std::size_t position) const {
    const std::string_view rest =
        text_.substr(std::min(position == 0 ? 0 : position - 1, text_.size()));
    return rest.starts_with("//") || rest.starts_with("/*") || rest.starts_with('#');
  }

  bool on_value() {
    if (!steps_.empty() && steps_.back().index) ++*steps_.back().index;
    return true;
  }
  bool on_start(JsonStep first) {
    if (levels_.size() == kConfigDepthMax) {
      faults_.add(pointer_of(steps_), absl::StrFormat("nested more than %d deep", kConfigDepthMax));
      return false;
    }
    levels_.emplace_back();
    steps_.push_back(first);
    return true;
  }
  bool on_end() {
    levels_.pop_back();
    steps_.pop_back();
    return on_value();
  }

  std::string_view text_;
  ConfigFaults& faults_;
  // The objects and arrays around the next value, and the way to it. A step's key is in its level.
  std::vector<std::set<std::string>> levels_;
  std::vector<JsonStep> steps_;
};

}  // namespace

Json parse_strict_json(std::string_view text, ConfigFaults& faults) {
  if (text.size() > kConfigBytesMax) {
    faults.add_file(
        absl::StrFormat("%d bytes; a configuration has at most %d", text.size(), kConfigBytesMax));
    return nullptr;
  }
  if (!is_utf8_text(text)) {
    faults.add_file(kNotUtf8);
    return nullptr;
  }
  StrictReader reader(text, faults);
  if (!Json::sax_parse(text, &reader) || !faults.empty()) return nullptr;
  return parse_json(text);
}

}  // namespace ringroad
