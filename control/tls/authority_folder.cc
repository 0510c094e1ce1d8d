#include "control/tls/authority_folder.h"

#include <fcntl.h>
#include <openssl/x509v3.h>
#include <sys/file.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <ctime>
#include <filesystem>
#include <iterator>
#include <set>
#include <sstream>

#include "absl/strings/str_cat.h"
#include "control/tls/remote_peer.h"
#include "dataplane/system/file.h"
#include "dataplane/system/file_descriptor.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

constexpr std::size_t kRecordBytesMax = 64 * 1024 * 1024;
// Later, the marks that have kept a chain valid are dropped.
constexpr int kChainCheckedDays = 200;
constexpr const char* kJoined = "joined";
constexpr std::string_view kMarkWord = "mark=", kAfterWord = "after=";
constexpr long kListSecondsLeftMin = kRevocationDays * 86'400L / 3;

absl::Status make_directory(const std::string& path) {
  std::error_code error;
  std::filesystem::create_directories(path, error);
  if (!error) return absl::OkStatus();
  return absl::InternalError(absl::StrCat(path, ": ", error.message()));
}

absl::Status write_authority(const std::string& directory, const std::string& pem, EVP_PKEY* key) {
  if (auto status = make_directory(directory); !status.ok()) return status;
  return replace_files(
      {{directory + "/ca.key", pem_of(key), 0600}, {directory + "/ca.pem", pem, 0644}});
}

absl::Status check_not_pending(const std::string& directory) {
  std::error_code error;
  if (std::filesystem::exists(directory + "/ca.pem", error) ||
      !std::filesystem::exists(directory + "/pending", error)) {
    return absl::OkStatus();
  }
  return absl::FailedPreconditionError(
      "this node has no issuing key, since only voters get one; fix: run this on a voter, which "
      "ringroad raft status lists");
}

// The file may have them in any order.
std::string pem_above_first(const std::vector<Certificate>& all) {
  std::vector<X509*> rest;
  for (std::size_t i = 1; i < all.size(); ++i) rest.push_back(all[i].get());
  std::string text;
  for (X509* last = all.front().get(); !has_signed(last, last);) {
    const auto next = std::ranges::find_if(rest, [&](X509* one) { return has_signed(one, last); });
    if (next == rest.end()) break;
    last = *next;
    rest.erase(next);
    text += pem_of(last);
  }
  return text;
}

}  // namespace

absl::StatusOr<AuthorityFolder> AuthorityFolder::open(const std::string& directory) {
  if (auto status = check_not_pending(directory); !status.ok()) return status;
  const std::string path = directory + "/ca.pem";
  auto certificates = read_certificates(path);
  if (!certificates.ok()) return certificates.status();
  auto key = read_private_key(directory + "/ca.key", certificates->front().get(), path);
  if (!key.ok()) return key.status();
  std::string between;
  for (const Certificate& one : *certificates) {
    if ((X509_get_extension_flags(one.get()) & EXFLAG_SS) == 0) between += pem_of(one.get());
  }
  std::string above = pem_above_first(*certificates);
  AuthorityFolder folder(directory, {std::move(certificates->front()), *std::move(key)});
  // Nodes have all issuers in ca.pem, and a chain would not fit into a beacon.
  if (!folder.is_issuer()) folder.between_ = std::move(between);
  folder.above_ = std::move(above);
  folder.depth_ = certificates->size() - 1;
  return folder;
}

absl::StatusOr<AuthorityFolder> AuthorityFolder::open_for_node(const std::string& directory,
                                                               const std::string& node_directory,
                                                               SharedFacts facts) {
  auto folder = open(directory);
  if (!folder.ok() || (node_directory.empty() && !folder->is_issuer())) return folder;
  const auto known = facts_for(node_directory, std::move(facts));
  if (!known.ok()) return known.status();
  folder->issuers_ = Issuers(*known);
  if (!folder->is_issuer()) return folder;
  auto issuers = Issuers::read(node_directory, *known);
  if (!issuers.ok()) return issuers.status();
  const auto lists = folder->revocations();
  if (!lists.ok()) return lists.status();
  if (lists->own != nullptr) issuers->add(lists->own.get());
  if (!issuers->may_issue(folder->authority_.certificate.get())) {
    return absl::FailedPreconditionError(
        absl::StrCat("the issuing key in ", directory,
                     " is revoked, or from another authority; fix: run this on another voter"));
  }
  folder->issuers_ = *std::move(issuers);
  return folder;
}

absl::StatusOr<AuthorityFolder> AuthorityFolder::open_or_make(const std::string& directory,
                                                              const std::string& cluster,
                                                              NodeId issuer) {
  if (auto status = check_not_pending(directory); !status.ok()) return status;
  if (std::filesystem::exists(directory + "/ca.pem")) return open(directory);
  const auto made =
      issuer == kNoNode ? make_authority(cluster) : make_first_issuer(cluster, issuer);
  if (!made.ok()) return made.status();
  auto status = write_authority(directory, pem_of(made->certificate.get()), made->key.get());
  if (!status.ok()) return status;
  return open(directory);
}

absl::Status AuthorityFolder::replace(const std::string& directory, std::span<X509* const> chain,
                                      EVP_PKEY* key) {
  for (const char* const name : {"/issued.txt", "/crl.pem"}) ::unlink((directory + name).c_str());
  std::string pem;
  for (X509* const one : chain) pem += pem_of(one);
  auto status = write_authority(directory, pem, key);
  if (status.ok()) ::unlink((directory + "/pending").c_str());
  return status;
}

// ---- signing ----

absl::StatusOr<Identity> AuthorityFolder::issue(const std::string& uri, int days,
                                                std::span<const std::string> hosts) const {
  auto made = issue_certificate(authority_, uri, days, hosts);
  if (!made.ok()) return made;
  if (auto status = write_down(made->certificate.get(), uri); !status.ok()) return status;
  return made;
}

absl::StatusOr<Certificate> AuthorityFolder::certify(EVP_PKEY* key, const std::string& uri,
                                                     int days,
                                                     std::span<const std::string> hosts) const {
  auto made = certify_key(authority_, key, uri, days, hosts);
  if (!made.ok()) return made;
  if (auto status = write_down(made->get(), uri); !status.ok()) return status;
  return made;
}

absl::StatusOr<Certificate> AuthorityFolder::certify_issuer(EVP_PKEY* key,
                                                            const std::string& cluster,
                                                            NodeId node) const {
  if (!is_issuer()) return absl::FailedPreconditionError("this authority has no further issuers");
  if (depth_ + 2 > kIssuerChainMax) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the chain of issuers has its limit of ", kIssuerChainMax, "; fix: replace the authority"));
  }
  if (issuers_.certificates().size() >= kIssuersMax) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the cluster has had its limit of ", kIssuersMax, " issuers; fix: replace the authority"));
  }
  auto made = control::certify_issuer(authority_, key, cluster, node);
  if (!made.ok()) return made;
  if (auto status = write_down(made->get(), issuer_uri(cluster, node)); !status.ok()) return status;
  return made;
}

absl::StatusOr<Certificate> AuthorityFolder::certify_newcomer(EVP_PKEY* key,
                                                              const std::string& uri) const {
  auto made = certify_key(authority_, key, uri);
  if (!made.ok()) return made;
  const absl::Status status = write_down(made->get(), absl::StrCat(uri, " ", kJoined));
  if (!status.ok()) return status;
  return made;
}

absl::Status AuthorityFolder::write_down(const X509* certificate, const std::string& uri) const {
  const std::string file = path("issued.txt");
  std::string line =
      cat(serial_of(certificate), " ", time_text(X509_get0_notAfter(certificate)), " ", uri);
  line += cat(" ", kMarkWord, issued_mark(certificate));
  for (const std::string& mark : after_) line += cat(" ", kAfterWord, mark);
  line += "\n";
  const FileDescriptor opened{
      ::open(file.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644)};
  if (!opened.valid()) return absl::ErrnoToStatus(errno, file);
  // In one piece, so that lines of two programs don't mix.
  const ssize_t written = ::write(opened.get(), line.data(), line.size());
  if (written >= 0 && static_cast<std::size_t>(written) < line.size()) {
    return absl::ResourceExhaustedError(absl::StrCat(file, ": the disk is full"));
  }
  if (written < 0 || ::fsync(opened.get()) != 0) return absl::ErrnoToStatus(errno, file);
  return absl::OkStatus();
}

// ---- revoking ----

absl::StatusOr<AuthorityFolder::Lists> AuthorityFolder::revocations() const {
  auto all = read_revocations(path("crl.pem"));
  if (absl::IsNotFound(all.status())) return Lists();
  if (!all.ok()) return all.status();
  const X509_NAME* const name = X509_get_subject_name(authority_.certificate.get());
  Lists lists;
  for (RevocationList& one : *all) {
    if (lists.own == nullptr && X509_NAME_cmp(X509_CRL_get_issuer(one.get()), name) == 0) {
      lists.own = std::move(one);
    } else {
      lists.others += pem_of(one.get());
    }
  }
  return lists;
}

absl::StatusOr<bool> AuthorityFolder::has_revoked(NodeId node, const X509* shown) const {
  const auto lists = revocations();
  if (!lists.ok()) return lists.status();
  const std::string key = key_id_of(certificate());
  const auto is_revoked = [&](const std::string& number) {
    return issuers_.facts().contains(revoked_fact(key, number)) ||
           (lists->own != nullptr && is_listed(lists->own.get(), number));
  };
  if (shown != nullptr && (issuers_.is_revoked(shown) || is_revoked(serial_of(shown)))) return true;
  const auto numbers = numbers_of(node, true);
  if (absl::IsNotFound(numbers.status())) return false;
  if (!numbers.ok()) return numbers.status();
  return std::ranges::any_of(*numbers, is_revoked);
}

void AuthorityFolder::add_issued_facts(TrustFacts& facts) const {
  const std::string key = key_id_of(certificate()), now = now_text();
  for (const Issued& one : issued().value_or(std::vector<Issued>{})) {
    if (one.end < now || !parse_uri(one.uri)) continue;
    const std::string mark = is_issued_mark(one.mark) ? one.mark : "";
    facts.insert(IssuedFact{mark, key, one.number, one.uri, one.end}.as_fact());
  }
}

absl::StatusOr<std::vector<AuthorityFolder::Issued>> AuthorityFolder::issued() const {
  const auto text = read_text_file(path("issued.txt"), kRecordBytesMax);
  if (!text.ok()) return text.status();
  std::vector<Issued> all;
  std::istringstream lines(*text);
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    std::string number, date, time, zone, uri;
    words >> number >> date >> time >> zone >> uri;
    Issued one{number, absl::StrCat(date, " ", time, " ", zone), uri};
    for (std::string word; words >> word;) {
      one.has_joined = one.has_joined || word == kJoined;
      if (word.starts_with(kMarkWord)) one.mark = word.substr(kMarkWord.size());
      if (word.starts_with(kAfterWord)) one.after.push_back(word.substr(kAfterWord.size()));
    }
    all.push_back(std::move(one));
  }
  return all;
}

std::string AuthorityFolder::cluster() const {
  if (is_issuer()) return parse_uri(uri_of(certificate())).value_or(CertificateName{}).cluster;
  const auto all = issued();
  const auto last = all.ok() && !all->empty() ? parse_uri(all->back().uri) : std::nullopt;
  return last ? last->cluster : "";
}

bool AuthorityFolder::is_own_making() const {
  std::array<char, 80> name{};
  X509_NAME_get_text_by_NID(X509_get_subject_name(certificate()), NID_commonName, name.data(),
                            static_cast<int>(name.size()));
  return is_issuer() ||
         (between_.empty() && std::string_view(name.data()).starts_with("Ringroad "));
}

bool AuthorityFolder::has_signed_for(NodeId node) const {
  const auto all = issued();
  return all.ok() && std::ranges::count(*all, node_uri(cluster(), node), &Issued::uri) != 0;
}

std::size_t AuthorityFolder::signed_today(const std::string& uri) const {
  const auto all = issued();
  if (!all.ok()) return 0;
  const std::string end = clock_text(std::time(nullptr) + kCertificateDays * 86'400L);
  const std::string day = end.substr(0, end.find(' '));
  return static_cast<std::size_t>(std::ranges::count_if(
      *all, [&](const Issued& one) { return one.uri == uri && one.end.starts_with(day); }));
}

absl::StatusOr<std::vector<std::string>> AuthorityFolder::numbers_of(NodeId node) const {
  return numbers_of(node, false);
}

absl::StatusOr<std::vector<std::string>> AuthorityFolder::numbers_of(NodeId node,
                                                                     bool since_join) const {
  const auto all = issued();
  if (!all.ok()) return all.status();
  const std::string now = now_text(), who = absl::StrCat("/node/", node.value);
  std::vector<std::string> numbers;
  for (const Issued& one : *all) {
    if (!one.uri.ends_with(who)) continue;
    if (since_join && one.has_joined) numbers.clear();
    if (one.end >= now) numbers.push_back(one.number);
  }
  return numbers;
}

absl::StatusOr<std::string> AuthorityFolder::number_of(X509* certificate) const {
  if (is_issuer()) return revoked_mark(certificate);
  if (has_signed(authority_.certificate.get(), certificate)) return serial_of(certificate);
  return absl::InvalidArgumentError(absl::StrCat("the certificate of ", uri_of(certificate),
                                                 " was not signed by the authority in ",
                                                 directory_));
}

absl::StatusOr<std::string> AuthorityFolder::revoke(const std::vector<std::string>& numbers,
                                                    int days) const {
  return sign_list(numbers, days, nullptr);
}

absl::StatusOr<std::vector<std::string>> AuthorityFolder::entries_to_revoke(NodeId node,
                                                                            X509* shown) const {
  if (is_issuer()) {
    // Its own later lists would be refused.
    if (node == node_of_issuer(certificate())) {
      return absl::FailedPreconditionError(
          "an issuing key cannot revoke itself; fix: run this on another voter");
    }
    std::vector<std::string> marks = issuers_.marks_to_revoke(node, shown);
    const std::string name = cluster();
    for (const Issued& one : issued().value_or(std::vector<Issued>{})) {
      const bool is_its = one.uri == node_uri(name, node) || one.uri == issuer_uri(name, node);
      if (is_its && is_issued_mark(one.mark)) marks.push_back(revoked_mark(one.mark));
    }
    return marks;
  }
  auto numbers = numbers_of(node);
  if (absl::IsNotFound(numbers.status())) numbers = std::vector<std::string>{};
  if (!numbers.ok() || shown == nullptr) return numbers;
  const auto number = number_of(shown);
  if (!number.ok()) {
    return absl::FailedPreconditionError(absl::StrCat(
        number.status().message(), "; fix: ", kOtherRootsFix, ", and repeat this command"));
  }
  if (std::ranges::count(*numbers, *number) == 0) numbers->push_back(*number);
  return numbers;
}

absl::StatusOr<std::vector<std::string>> AuthorityFolder::revoke_node(NodeId node,
                                                                      X509* shown) const {
  auto numbers = entries_to_revoke(node, shown);
  if (!numbers.ok()) return numbers;
  if (numbers->empty()) {
    return absl::NotFoundError(
        absl::StrCat("the authority knows no valid certificate of node ", node.value,
                     "; fix: if it has one, run ringroad cert revoke --ca ", directory_, " FILE"));
  }
  const auto lists = revocations();
  if (!lists.ok()) return lists.status();
  const auto is_revoked = [&](const std::string& one) { return is_listed(lists->own.get(), one); };
  if (lists->own != nullptr && std::ranges::all_of(*numbers, is_revoked)) return numbers;
  std::vector<std::string> entries = issuers_.entries_of(node);
  entries.insert(entries.end(), numbers->begin(), numbers->end());
  if (auto text = revoke(entries, kRevocationDays); !text.ok()) return text.status();
  return numbers;
}

// The facts that this authority can put into its list, for nodes that learn only from lists.
std::vector<std::string> AuthorityFolder::entries_for_facts() const {
  std::vector<std::string> entries;
  const std::string own = revoked_fact(key_id_of(certificate()), "");
  for (const auto& [name, value] : facts_under(issuers_.facts(), own)) {
    entries.push_back(name.substr(own.size()));
  }
  for (const std::string_view prefix : {kValidFacts, kRevokedFacts}) {
    for (const auto& [name, value] : facts_under(issuers_.facts(), prefix)) {
      const std::string mark = name.substr(prefix.size());
      const bool is_mark = prefix == kValidFacts ? is_issued_mark(mark) && !is_outdated_mark(mark)
                                                 : is_revoked_mark(mark);
      if (is_issuer() && is_mark && !issuers_.is_in_lists(mark)) entries.push_back(mark);
    }
  }
  std::erase_if(entries, [](const std::string& one) {
    return one.empty() || one.find_first_not_of("0123456789ABCDEF") != std::string::npos;
  });
  return entries;
}

absl::StatusOr<std::vector<std::string>> AuthorityFolder::missing_entries(X509_CRL* own) const {
  auto all = issued();
  if (absl::IsNotFound(all.status())) all = std::vector<Issued>{};
  if (!all.ok()) return all.status();
  std::vector<std::string> entries = entries_for_facts();
  std::set<std::string> voided;
  for (const Issued& one : *all) {
    if (!is_issued_mark(one.mark) || has_ended(one.mark)) continue;
    if (is_issuer()) entries.push_back(one.mark);
    // Somebody else has revoked its holder, and may not have known of this certificate.
    const bool has_revoked_holder =
        !one.after.empty() && std::ranges::all_of(one.after, is_issued_mark) &&
        !has_ended(one.after.front(), kChainCheckedDays) &&
        (voided.contains(one.after.front()) || issuers_.revoked_depth(one.after) >= 0);
    const bool is_known = issuers_.is_listed(revoked_mark(one.mark));
    if (has_revoked_holder) voided.insert(one.mark);
    if (is_issuer() && has_revoked_holder && !is_known) entries.push_back(revoked_mark(one.mark));
    if (!is_issuer() && (has_revoked_holder || is_known)) entries.push_back(one.number);
  }
  if (own != nullptr)
    std::erase_if(entries, [own](const auto& one) { return is_listed(own, one); });
  return entries;
}

absl::Status AuthorityFolder::update_list(const RevocationLists& others) const {
  const auto lists = revocations();
  if (!lists.ok()) return lists.status();
  X509_CRL* const own = lists->own.get();
  for (const RevocationList& other : others) {
    if (!has_signed_list(authority_.certificate.get(), other.get())) continue;
    if (own != nullptr && !is_later(other.get(), own) && has_entries_of(own, other.get())) continue;
    if (auto text = sign_list({}, kRevocationDays, other.get()); !text.ok()) return text.status();
  }
  const ASN1_TIME* const due = own == nullptr ? nullptr : X509_CRL_get0_nextUpdate(own);
  const auto marks = missing_entries(own);
  if (!marks.ok()) return marks.status();
  const bool is_due = due != nullptr && seconds_until(due) <= kListSecondsLeftMin;
  if (!is_due && marks->empty()) return absl::OkStatus();
  return revoke(*marks, kRevocationDays).status();
}

// The new list also has the entries of `other`, which may be null.
absl::StatusOr<std::string> AuthorityFolder::sign_list(std::vector<std::string> numbers, int days,
                                                       X509_CRL* other) const {
  // The CLI and the control process may both be at it. Some file systems have no locks.
  const FileDescriptor lock{::open(directory_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
  if (lock.valid()) (void)::flock(lock.get(), LOCK_EX);
  const auto before = revocations();
  if (!before.ok()) return before.status();
  X509_CRL* latest = before->own.get();
  if (other != nullptr && (latest == nullptr || is_later(other, latest))) std::swap(latest, other);
  if (other != nullptr) std::ranges::move(serials_in(other), std::back_inserter(numbers));
  const auto list = revoke_serials(authority_, latest, numbers, days);
  if (!list.ok()) return list.status();
  std::string text = pem_of(list->get()) + before->others;
  if (auto status = replace_files({{path("crl.pem"), text, 0644}}); !status.ok()) return status;
  return text;
}

absl::Status replace_identity(const std::string& directory, const std::string& certificate_pem,
                              EVP_PKEY* key, const std::string& name) {
  if (auto status = make_directory(directory); !status.ok()) return status;
  const std::string path = absl::StrCat(directory, "/", name);
  return replace_files(
      {{path + ".pem", certificate_pem, 0644}, {path + ".key", pem_of(key), 0600}});
}

}  // namespace ringroad::control
