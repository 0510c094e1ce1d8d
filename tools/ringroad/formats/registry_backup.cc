#include "tools/ringroad/formats/registry_backup.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "consensus/machine/bounds.h"
#include "control/tls/sha256.h"
#include "dataplane/base/hex.h"
#include "dataplane/config/parse_json.h"
#include "dataplane/system/text.h"
#include "nlohmann/json.hpp"
#include "tools/ringroad/formats/fields.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

constexpr const char* kBackupFormat = "ringroad-registry";
constexpr std::uint64_t kBackupVersion = 1;
// Two digits for each byte, and the names of the fields.
constexpr std::size_t kBackupLineMax = 2 * (machine::kKeyBytesMax + machine::kValueBytesMax) + 256;

// The bytes of a key or value; none: it is something else, or has too many.
std::optional<std::string> bytes_of_backup(const json& value, std::size_t bytes_max) {
  std::string bytes;
  if (value.is_string()) {
    bytes = value.get<std::string>();
  } else {
    const json& hex = child_of(value, "hex");
    if (!hex.is_string()) return std::nullopt;
    const auto& digits = hex.get_ref<const std::string&>();
    const bool is_hex = digits.size() % 2 == 0 &&
                        digits.find_first_not_of("0123456789abcdefABCDEF") == std::string::npos;
    if (!is_hex) return std::nullopt;
    bytes = bytes_of_hex(digits);
  }
  if (bytes.size() > bytes_max) return std::nullopt;
  return bytes;
}

// Most texts need no escapes, and are copied.
void append_text(const json& text, std::string& to) {
  const auto needs_none = [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; };
  const std::string* const plain = text.get_ptr<const std::string*>();
  if (plain != nullptr && std::ranges::all_of(*plain, needs_none)) {
    to.append(1, '"').append(*plain).append(1, '"');
  } else {
    to += text.dump(-1, ' ', true, json::error_handler_t::replace);
  }
}

std::string checksum_line(std::string_view lines) {
  return json{{"sha256", control::sha256_hex(lines)}}.dump() + "\n";
}

absl::Status wrong_line(std::uint64_t number, std::string_view why) {
  return absl::FailedPreconditionError(cat("line ", number, ": ", why));
}

// Takes the first line off `rest`.
absl::StatusOr<json> next_line(std::string_view& rest, std::uint64_t number) {
  const std::size_t end = rest.find('\n');
  if (end == std::string_view::npos) return wrong_line(number, "it has no end");
  if (end > kBackupLineMax) {
    return wrong_line(number, cat("longer than ", with_commas(kBackupLineMax), " bytes"));
  }
  json line = parse_json(rest.substr(0, end));
  if (!line.is_object()) return wrong_line(number, "it is no JSON object");
  rest.remove_prefix(end + 1);
  return line;
}

absl::Status read_item(const json& line, std::uint64_t number, RegistryBackup& backup) {
  auto key = bytes_of_backup(child_of(line, "key"), machine::kKeyBytesMax);
  auto value = bytes_of_backup(child_of(line, "value"), machine::kValueBytesMax);
  if (!key) return wrong_line(number, "/key: expected a text or {\"hex\": ...}, up to 1,024 bytes");
  if (key->empty()) return wrong_line(number, "/key: it is empty");
  if (!value) return wrong_line(number, "/value: expected a text or {\"hex\": ...}, up to 1 MiB");
  if (!backup.keys.empty() && *key <= backup.keys.rbegin()->first) {
    return wrong_line(number, "/key: it does not follow the key before it");
  }
  backup.keys.emplace_hint(
      backup.keys.end(), *std::move(key),
      BackupItem{.value = *std::move(value), .lease = count_of(line, "lease")});
  return absl::OkStatus();
}

}  // namespace

std::uint64_t RegistryBackup::leased() const {
  return static_cast<std::uint64_t>(
      std::ranges::count_if(keys, [](const auto& key) { return key.second.lease != 0; }));
}

BackupWriter::BackupWriter(const std::string& cluster, std::uint64_t revision, std::uint64_t keys,
                           const std::string& history) {
  json head{{"format", kBackupFormat},
            {"version", kBackupVersion},
            {"cluster", cluster},
            {"revision", revision},
            {"keys", keys}};
  if (!history.empty()) head["history"] = history;
  text_ = head.dump(-1, ' ', true, json::error_handler_t::replace) + "\n";
}

void BackupWriter::add(const json& key, const json& value, std::uint64_t lease) {
  const auto append = [this](const json& bytes) {
    const json& hex = child_of(bytes, "hex");
    if (hex.is_string()) {
      text_ += R"({"hex":)";
      append_text(hex, text_);
      text_ += '}';
    } else {
      append_text(bytes, text_);
    }
  };
  text_ += R"({"key":)";
  append(key);
  if (lease != 0) text_ += cat(R"(,"lease":)", lease);
  text_ += R"(,"value":)";
  append(value);
  text_ += "}\n";
  ++keys_;
  if (lease != 0) ++leased_;
}

std::string BackupWriter::finish() {
  text_ += checksum_line(text_);
  return std::exchange(text_, {});
}

absl::StatusOr<RegistryBackup> read_backup(std::string_view text) {
  std::string_view rest = text;
  const auto head = next_line(rest, 1);
  if (!head.ok() || text_of(*head, "format") != kBackupFormat) {
    return wrong_line(1, "this is no backup of a registry");
  }
  if (count_of(*head, "version") != kBackupVersion) {
    return wrong_line(1, cat("/version: ", count_of(*head, "version"),
                             " is not known here; fix: use a newer ringroad"));
  }
  // The last line is the checksum of all others.
  const std::size_t last = text.substr(0, text.size() - 1).rfind('\n') + 1;
  if (last == 0 || text.substr(last) != checksum_line(text.substr(0, last))) {
    return absl::FailedPreconditionError(
        "its checksum is wrong: it was cut off or changed; fix: use another backup");
  }
  RegistryBackup backup;
  backup.cluster = text_of(*head, "cluster");
  backup.history = text_of(*head, "history");
  backup.revision = count_of(*head, "revision");
  rest.remove_suffix(text.size() - last);
  std::uint64_t number = 1;
  while (!rest.empty()) {
    const auto line = next_line(rest, ++number);
    if (!line.ok()) return line.status();
    if (auto status = read_item(*line, number, backup); !status.ok()) return status;
  }
  if (backup.keys.size() != count_of(*head, "keys")) {
    return wrong_line(1, cat("/keys: ", count_of(*head, "keys"), ", but ",
                             plural(backup.keys.size(), "key"), " follow"));
  }
  return backup;
}

}  // namespace ringroad::cli
