#include "consensus/byzantine/founding.h"

#include <algorithm>
#include <set>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "dataplane/base/edited_text.h"
#include "dataplane/base/hex.h"

namespace ringroad::byzantine {
namespace {

constexpr char kFormat[] = "ringroad-byzantine";
constexpr std::uint64_t kWindowSlotsMax = 1'024;
constexpr std::uint64_t kCheckpointBytesMin = 4'096, kCheckpointBytesMax = 128 << 20;

std::string head_of(const Founding& founding) {
  return absl::StrCat(kFormat, " 1\ncluster ", founding.cluster, "\nid ", hex_of(founding.id),
                      "\nwindow-slots ", founding.window_slots, "\ncheckpoint-bytes ",
                      founding.checkpoint_bytes, "\n");
}

std::string read_voter(const std::vector<std::string>& words, Members& members) {
  std::uint32_t id = 0;
  Change voter{.node = {}, .to = Change::To::kVoter};
  if (words.size() != 3 || !absl::SimpleAtoi(words[1], &id) || id < 1 || id > kNodesMax ||
      !read_hex(words[2], voter.key)) {
    return "expected voter, a node from 1 to 64, and a key of 130 hexadecimal digits";
  }
  voter.node = NodeId{static_cast<std::uint16_t>(id)};
  if (!members.allows(voter)) return absl::StrCat("node ", id, ", or its key, stands there twice");
  members.apply(voter);
  return "";
}

// Returns what is wrong with it.
std::string read_line(const std::vector<std::string>& words, Founding& founding) {
  const std::string& name = words[0];
  if (name == "voter") return read_voter(words, founding.members);
  if (words.size() != 2) return "expected a name and a value";
  const auto number = [&](auto& to, std::uint64_t least, std::uint64_t most) -> std::string {
    if (absl::SimpleAtoi(words[1], &to) && to >= least && to <= most) return "";
    return absl::StrCat(name, ": expected ", least, " to ", most);
  };
  if (name == kFormat) return words[1] == "1" ? "" : "it is of a later release";
  if (name == "id") return read_hex(words[1], founding.id) ? "" : "id: expected 32 hex digits";
  if (name == "window-slots") return number(founding.window_slots, 1, kWindowSlotsMax);
  if (name == "checkpoint-bytes") {
    return number(founding.checkpoint_bytes, kCheckpointBytesMin, kCheckpointBytesMax);
  }
  if (name != "cluster") return "this is no line of a founding";
  founding.cluster = words[1];
  return "";
}

}  // namespace

bool read_hex(std::string_view hex, std::span<std::byte> to) {
  const auto is_digit = [](char c) { return absl::ascii_isxdigit(static_cast<unsigned char>(c)); };
  if (hex.size() != 2 * to.size() || !std::ranges::all_of(hex, is_digit)) return false;
  const std::string bytes = bytes_of_hex(hex);
  std::ranges::copy(std::as_bytes(std::span(bytes)), to.begin());
  return true;
}

Digest Founding::digest(Signer& signer) const {
  const std::string head = head_of(*this);
  return signer.hash(std::as_bytes(std::span(head)));
}

std::string text_of(const Founding& founding) {
  std::string text = head_of(founding);
  for (const NodeId id : founding.members.voters) {
    absl::StrAppend(&text, "voter ", id.value, " ", hex_of(founding.members.keys[id.value]), "\n");
  }
  return text;
}

absl::StatusOr<Founding> read_founding(std::string_view text) {
  Founding founding;
  std::set<std::string> seen;
  std::size_t number = 0;
  const std::string whole = normalized_text(text);
  for (const absl::string_view line : absl::StrSplit(whole, '\n')) {
    ++number;
    const std::vector<std::string> words =
        absl::StrSplit(line, absl::ByAnyChar(" \t\r"), absl::SkipEmpty());
    if (words.empty() || words[0].starts_with('#')) continue;
    std::string wrong = read_line(words, founding);
    const bool is_again = !seen.insert(words[0]).second && words[0] != "voter";
    if (wrong.empty() && is_again) wrong = absl::StrCat(words[0], " stands there twice");
    if (!wrong.empty())
      return absl::InvalidArgumentError(absl::StrCat("line ", number, ": ", wrong));
  }
  for (const char* name : {kFormat, "cluster", "id", "window-slots", "checkpoint-bytes", "voter"}) {
    if (seen.contains(name)) continue;
    return absl::InvalidArgumentError(absl::StrCat("it lacks the line \"", name, " ...\""));
  }
  return founding;
}

}  // namespace ringroad::byzantine
