#include "control/tls/trust_file.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "control/tls/issuers.h"
#include "dataplane/base/hex.h"
#include "dataplane/config/config.h"
#include "dataplane/system/file.h"
#include "dataplane/system/file_descriptor.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

constexpr std::size_t kTrustBytesMax = std::size_t{256} << 20;

absl::Status write_durably(const std::string& path, const std::string& text) {
  if (auto status = replace_files({{path, text, 0644}}); !status.ok()) return status;
  const std::string folder = std::filesystem::absolute(path).parent_path().string();
  const FileDescriptor opened{::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
  if (opened.valid() && ::fsync(opened.get()) == 0) return absl::OkStatus();
  return absl::ErrnoToStatus(errno, folder);
}

}  // namespace

std::string key_id_of(const X509* authority) {
  std::array<unsigned char, 32> hash{};
  unsigned size = 0;
  X509_pubkey_digest(authority, EVP_sha256(), hash.data(), &size);
  return hex_of(hash).substr(0, 32);
}

std::string revoked_fact(const std::string& mark) { return cat(kRevokedFacts, revoked_mark(mark)); }

std::string revoked_fact(const std::string& key_id, const std::string& serial) {
  return cat(kRevokedFacts, key_id, "-", serial);
}

std::string valid_fact(const std::string& mark) { return cat(kValidFacts, mark); }

std::ranges::subrange<TrustFacts::const_iterator> facts_under(const TrustFacts& facts,
                                                              std::string_view prefix) {
  return {facts.lower_bound(std::string(prefix)), facts.lower_bound(cat(prefix, "\x7f"))};
}

TrustFacts verdicts_in(const TrustFacts& facts) {
  TrustFacts verdicts;
  for (const std::string_view prefix : {kRevokedFacts, kValidFacts}) {
    const auto some = facts_under(facts, prefix);
    verdicts.insert(some.begin(), some.end());
  }
  return verdicts;
}

// ---- issued/ ----

std::pair<std::string, std::string> IssuedFact::as_fact() const {
  return {cat(kIssuedFacts, mark.empty() ? cat(signer, "-", serial) : mark),
          cat(signer, " ", serial, " ", uri, " ", ends)};
}

bool IssuedFact::is_revoked(const TrustFacts& facts) const {
  return facts.contains(revoked_fact(signer, serial)) ||
         (!mark.empty() && facts.contains(revoked_fact(mark)));
}

std::vector<IssuedFact> issued_in(const TrustFacts& facts) {
  std::vector<IssuedFact> all;
  for (const auto& [name, value] : facts_under(facts, kIssuedFacts)) {
    const std::vector<std::string> words = absl::StrSplit(value, absl::MaxSplits(' ', 3));
    if (words.size() != 4) continue;
    const std::string id = name.substr(kIssuedFacts.size());
    all.push_back({is_issued_mark(id) ? id : "", words[0], words[1], words[2], words[3]});
  }
  return all;
}

// ---- the file ----

bool is_fact_name(std::string_view name) {
  return name.contains('/') && std::ranges::all_of(name, [](char one) {
           return absl::ascii_isgraph(static_cast<unsigned char>(one));
         });
}

std::string print_trust(const TrustFacts& facts) {
  std::string text;
  for (const auto& [name, value] : facts) text += cat(name, " ", absl::CEscape(value), "\n");
  return text;
}

TrustFacts parse_trust(std::string_view text) {
  TrustFacts facts;
  for (const auto line : text | std::views::split('\n')) {
    const std::pair<std::string, std::string> parts =
        absl::StrSplit(std::string(line.begin(), line.end()), absl::MaxSplits(' ', 1));
    std::string value;
    if (is_fact_name(parts.first) && absl::CUnescape(parts.second, &value)) {
      facts.emplace(parts.first, std::move(value));
    }
  }
  return facts;
}

std::vector<std::string> trust_files_of(const NodeConfig& config) {
  std::vector<std::string> files = {cat(config.security.tls_directory, "/", kTrustFile)};
  for (std::string_view place :
       {std::string_view(config.consensus.directory), std::string_view(config.host.socket)}) {
    while (place.ends_with('/')) place.remove_suffix(1);
    if (place.ends_with(".sock")) place.remove_suffix(5);
    if (!place.empty()) files.push_back(cat(place, "-", kTrustFile));
  }
  return files;
}

absl::StatusOr<TrustFacts> read_trust(const std::vector<std::string>& files) {
  TrustFacts facts;
  for (const std::string& path : files) {
    // The caller may have no access to the folders of the later ones, which are rarely used.
    if (path != files.front() && ::access(path.c_str(), F_OK) != 0) continue;
    const auto text = read_whole_file(path, kTrustBytesMax);
    if (absl::IsNotFound(text.status())) continue;
    if (!text.ok()) return text.status();
    facts.merge(parse_trust(*text));
  }
  return facts;
}

absl::Status write_trust(const std::vector<std::string>& files, const TrustFacts& facts) {
  const std::string text = print_trust(facts);
  absl::Status first;
  for (const std::string& path : files) {
    const absl::Status status = write_durably(path, text);
    if (status.ok()) return status;
    first.Update(status);
  }
  return first;
}

absl::StatusOr<SharedFacts> facts_for(const std::string& directory, SharedFacts given) {
  if (given != nullptr) return given;
  auto facts = read_trust({cat(directory, "/", kTrustFile)});
  if (!facts.ok()) return facts.status();
  return std::make_shared<const TrustFacts>(*std::move(facts));
}

}  // namespace ringroad::control
