#include "control/tls/revocation_lists.h"

#include <algorithm>
#include <array>
#include <filesystem>

#include "control/tls/issuers.h"
#include "control/tls/issuing.h"
#include "dataplane/system/file.h"

namespace ringroad::control {
namespace {

void drop_lists_of_revoked(std::vector<X509_CRL*>& lists,
                           const std::vector<Certificate>& authorities) {
  Issuers all, current;
  for (const Certificate& one : authorities) {
    all.add(one.get());
    current.add(one.get());
  }
  for (X509_CRL* const list : lists) all.add(list);
  for (X509_CRL* const list : lists) {
    if (!all.is_of_revoked(list)) current.add(list);
  }
  const auto is_covered = [&](const std::string& one) {
    return is_issued_mark(one) || current.is_listed(one);
  };
  std::erase_if(lists, [&](X509_CRL* list) {
    return all.is_of_revoked(list) && std::ranges::all_of(serials_in(list), is_covered);
  });
}

void append_sorted(std::vector<std::byte>& bytes, std::vector<std::vector<std::byte>> items) {
  std::ranges::sort(items);
  for (const auto& item : items) bytes.insert(bytes.end(), item.begin(), item.end());
}

absl::Status keep_link(const std::string& directory) {
  std::error_code error;
  const std::filesystem::path target = std::filesystem::read_symlink(directory + "/crl.pem", error);
  if (error) return absl::OkStatus();
  const std::string kept = directory + "/" + kLinkedLists;
  std::filesystem::remove(kept, error);
  std::filesystem::create_symlink(target, kept, error);
  return error ? absl::ErrnoToStatus(error.value(), kept) : absl::OkStatus();
}

std::string describe_root(const X509* root) {
  std::array<char, 256> name{};
  X509_NAME_oneline(X509_get_subject_name(root), name.data(), static_cast<int>(name.size()));
  return std::string(name.data()) + ", valid until " + time_text(X509_get0_notAfter(root));
}

}  // namespace

std::vector<Certificate> authorities_in(const std::string& directory, const std::string& name) {
  std::vector<Certificate> authorities;
  for (const std::string& path : {directory + "/ca.pem", directory + "/" + name + ".pem"}) {
    auto all = read_certificates(path);
    if (!all.ok()) continue;  // Credentials::read() reports it
    for (Certificate& one : *all) {
      if (is_authority(one.get())) authorities.push_back(std::move(one));
    }
  }
  return authorities;
}

X509* signer_of(X509_CRL* list, const std::vector<Certificate>& authorities) {
  for (const Certificate& one : authorities) {
    if (has_signed_list(one.get(), list)) return one.get();
  }
  return nullptr;
}

bool has_signed_list(X509* authority, X509_CRL* list) {
  const bool is_signed =
      X509_NAME_cmp(X509_CRL_get_issuer(list), X509_get_subject_name(authority)) == 0 &&
      X509_CRL_verify(list, X509_get0_pubkey(authority)) == 1;
  (void)take_openssl_error();
  return is_signed;
}

bool has_entries_of(X509_CRL* list, X509_CRL* other) {
  return std::ranges::all_of(serials_in(other), [list](const std::string& one) {
    return is_listed(list, one) || (is_issued_mark(one) && has_ended(one));
  });
}

bool is_later(const X509_CRL* list, const X509_CRL* other) {
  const std::uint64_t number = number_of_list(list), other_number = number_of_list(other);
  if (number != 0 && other_number != 0) return number > other_number;
  return ASN1_TIME_compare(X509_CRL_get0_lastUpdate(list), X509_CRL_get0_lastUpdate(other)) > 0;
}

bool supersedes(X509_CRL* list, X509_CRL* other) {
  return has_entries_of(list, other) && (is_later(list, other) || !has_entries_of(other, list));
}

absl::StatusOr<RevocationLists> read_lists(const std::string& directory, const std::string& name) {
  auto lists = read_revocations(directory + "/" + name);
  if (absl::IsNotFound(lists.status())) return RevocationLists{};
  return lists;
}

void drop_foreign_lists(RevocationLists& lists, const std::string& directory,
                        const std::string& name) {
  if (lists.empty()) return;
  const std::vector<Certificate> authorities = authorities_in(directory, name);
  std::erase_if(lists, [&](const RevocationList& list) {
    return signer_of(list.get(), authorities) == nullptr;
  });
}

absl::StatusOr<bool> install_lists(const std::string& directory, const RevocationLists& lists,
                                   SharedFacts facts) {
  const auto known = facts_for(directory, std::move(facts));
  if (!known.ok()) return known.status();
  const auto before = read_lists(directory);
  if (!before.ok()) return before.status();
  const std::vector<Certificate> authorities = authorities_in(directory, "node");
  std::vector<X509_CRL*> kept;
  for (const RevocationList& list : *before) kept.push_back(list.get());
  Issuers issuers(*known);
  for (const Certificate& one : authorities) issuers.add(one.get());
  for (X509_CRL* const list : kept) issuers.add(list);
  bool has_changed = false;
  for (const RevocationList& list : lists) {
    X509* const signer = signer_of(list.get(), authorities);
    if (signer == nullptr || (issuers.has(signer) && !issuers.may_issue(signer))) continue;
    const auto is_rival = [signer](X509_CRL* one) { return has_signed_list(signer, one); };
    const auto stays = [&](X509_CRL* one) { return is_rival(one) && !supersedes(list.get(), one); };
    if (std::ranges::any_of(kept, stays)) continue;
    std::erase_if(kept, is_rival);
    kept.push_back(list.get());
    has_changed = true;
  }
  if (!has_changed) return false;
  drop_lists_of_revoked(kept, authorities);
  std::string text;
  for (X509_CRL* const list : kept) text += pem_of(list);
  if (text.size() > kListFileBytesMax) {
    return absl::ResourceExhaustedError(
        directory + "/crl.pem: the lists would be too long to read; fix: replace the authority");
  }
  absl::Status status = keep_link(directory);
  if (status.ok()) status = replace_files({{directory + "/crl.pem", text, 0644}});
  if (!status.ok()) return status;
  return true;
}

namespace {

// The roots among `authorities` that are above none of `covered`.
std::vector<std::string> roots_besides(std::vector<X509*> covered,
                                       const std::vector<Certificate>& authorities) {
  if (covered.empty()) return {};
  const auto is_covered = [&](X509* one) { return std::ranges::count(covered, one) != 0; };
  for (std::size_t i = 0; i < covered.size(); ++i) {
    for (const Certificate& one : authorities) {
      if (is_covered(one.get())) continue;
      if (X509_cmp(one.get(), covered[i]) == 0 || has_signed(one.get(), covered[i])) {
        covered.push_back(one.get());
      }
    }
  }
  std::vector<std::string> roots;
  for (const Certificate& one : authorities) {
    if (is_covered(one.get()) || seconds_until(X509_get0_notAfter(one.get())) < 0) continue;
    const auto is_above = [&](const Certificate& other) {
      return has_signed(other.get(), one.get());
    };
    if (is_above(one) || std::ranges::none_of(authorities, is_above)) {
      roots.push_back(describe_root(one.get()));
    }
  }
  return roots;
}

}  // namespace

std::vector<std::string> other_roots(const std::string& directory, const RevocationLists& lists,
                                     const std::vector<std::string>& numbers) {
  const std::vector<Certificate> authorities = authorities_in(directory, "node");
  std::vector<X509*> signers;
  for (const RevocationList& list : lists) {
    const auto has = [&](const std::string& number) { return is_listed(list.get(), number); };
    if (std::ranges::none_of(numbers, has)) continue;
    if (X509* const signer = signer_of(list.get(), authorities)) signers.push_back(signer);
  }
  return roots_besides(std::move(signers), authorities);
}

std::vector<std::string> other_roots(const std::string& directory) {
  const auto own = read_certificates(directory + "/node.pem");
  if (!own.ok()) return {};
  return roots_besides({own->front().get()}, authorities_in(directory, "node"));
}

absl::Status trusts_other_root(const std::string& who, const std::string& root) {
  return absl::FailedPreconditionError(
      who + " also trusts another CA (" + root +
      "), so a certificate that the revoked node has from it still works; fix: " + kOtherRootsFix);
}

std::vector<std::byte> encode_lists(const RevocationLists& lists,
                                    std::span<const Certificate> issuers) {
  std::vector<std::vector<std::byte>> first, second;
  first.reserve(lists.size());
  second.reserve(issuers.size());
  for (const RevocationList& list : lists) first.push_back(der_of(list.get(), i2d_X509_CRL));
  for (const Certificate& one : issuers) second.push_back(der_of(one.get(), i2d_X509));
  std::vector<std::byte> bytes;
  append_sorted(bytes, std::move(first));
  append_sorted(bytes, std::move(second));
  return bytes;
}

RevocationLists decode_lists(std::span<const std::byte> bytes, std::vector<Certificate>* issuers) {
  RevocationLists lists;
  const auto* at = reinterpret_cast<const unsigned char*>(bytes.data());
  const unsigned char* const end = at + bytes.size();
  while (at < end) {
    RevocationList list(d2i_X509_CRL(nullptr, &at, end - at));
    if (list == nullptr) break;
    lists.push_back(std::move(list));
  }
  while (issuers != nullptr && at < end) {
    Certificate issuer(d2i_X509(nullptr, &at, end - at));
    if (issuer == nullptr) break;
    issuers->push_back(std::move(issuer));
  }
  (void)take_openssl_error();
  return lists;
}

}  // namespace ringroad::control
