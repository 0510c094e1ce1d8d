#include "tools/ringroad/commands/people.h"

#include <algorithm>
#include <array>

#include "absl/strings/str_split.h"
#include "control/tls/remote_peer.h"
#include "dataplane/base/name.h"
#include "dataplane/system/text.h"

namespace ringroad::cli {
namespace {

constexpr std::array<std::string_view, 3> kOtherFiles = {"ca", "crl", "node"};

bool is_person(const std::string& text) {
  return !text.empty() && text.size() <= kNameBytesMax && text[0] != '.' && text[0] != '-' &&
         text.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.-_") == std::string::npos &&
         std::ranges::find(kOtherFiles, text) == kOtherFiles.end();
}

}  // namespace

std::string Person::place_in(const std::string& directory) const {
  return cat(directory, "/", kind, "-", name);
}

std::string Person::uri_in(const std::string& cluster) const {
  return control::person_uri(cluster, kind, name);
}

absl::StatusOr<std::optional<Person>> person_of(const Given& given) {
  std::string option;
  for (const char* const one : {"--operator", "--viewer", "--client", "--gateway"}) {
    if (!given.has(one)) continue;
    if (given.has("--nodes") || !option.empty()) {
      return absl::InvalidArgumentError(cat("cert create: ", option.empty() ? "--nodes" : option,
                                            " and ", one,
                                            " are one question each; ask them one by one"));
    }
    option = one;
  }
  if (option.empty()) return std::nullopt;
  Person person{.kind = option.substr(2), .name = given.text(option)};
  if (person.kind == "gateway") {
    person.hosts = absl::StrSplit(given.text(option), ',');
    person.name = person.hosts.front().substr(0, kNameBytesMax);
    std::ranges::replace_if(person.name, [](char c) { return c == ':' || c == '*'; }, '_');
  }
  if (is_person(person.name)) return person;
  return absl::InvalidArgumentError(
      cat(option, ": \"", printable(person.name),
          "\" is no name for a person; write letters a to z, digits, \".\", \"-\" and \"_\", and "
          "neither ca, crl nor node"));
}

}  // namespace ringroad::cli
