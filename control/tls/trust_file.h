// A node's copy of the trust facts (core/lifecycle/trust_facts.h), and the ids in their names.
//
//   revoked/MARK, valid/MARK   a mark of issuers.h; it works under any kind of authority
//   revoked/KEY-SERIAL         a serial number, and the key of the authority that has signed it
//   issuer/MARK                the issuer's certificate
//   issued/MARK                "KEY SERIAL URI END"; named KEY-SERIAL if the mark is not known
//
// The file has one fact on each line: the name, a space, and the value with C escapes.
#pragma once

#include <memory>
#include <ranges>
#include <string>
#include <vector>

#include "control/core/lifecycle/trust_facts.h"
#include "control/tls/certificate.h"

namespace ringroad {
struct NodeConfig;
}

namespace ringroad::control {

using SharedFacts = std::shared_ptr<const TrustFacts>;

inline constexpr char kTrustFile[] = "trust.txt";

// A hash of the authority's public key.
std::string key_id_of(const X509* authority);
std::string revoked_fact(const std::string& mark);
std::string revoked_fact(const std::string& key_id, const std::string& serial);
std::string valid_fact(const std::string& mark);

// The facts whose names begin with `prefix`.
std::ranges::subrange<TrustFacts::const_iterator> facts_under(const TrustFacts& facts,
                                                              std::string_view prefix);
// The facts that decide whether a certificate is accepted: revoked/ and valid/.
TrustFacts verdicts_in(const TrustFacts& facts);

struct IssuedFact {
  std::string mark;    // the issued mark; empty: not known
  std::string signer;  // key_id_of() its authority
  std::string serial, uri;
  std::string ends;  // as time_text() writes it

  std::pair<std::string, std::string> as_fact() const;
  bool is_revoked(const TrustFacts& facts) const;
};
std::vector<IssuedFact> issued_in(const TrustFacts& facts);

std::string print_trust(const TrustFacts& facts);
TrustFacts parse_trust(std::string_view text);
// Whether the file can hold a fact of this name.
bool is_fact_name(std::string_view name);

// Where a node's facts may be. It writes the first file that it can: in its TLS directory, beside
// its consensus directory, or beside its socket.
std::vector<std::string> trust_files_of(const NodeConfig& config);
// The facts of all these files. A file may be missing.
absl::StatusOr<TrustFacts> read_trust(const std::vector<std::string>& files);
// The facts survive a crash once it returns.
absl::Status write_trust(const std::vector<std::string>& files, const TrustFacts& facts);
// Returns `given`, or else the facts in the directory's own file.
absl::StatusOr<SharedFacts> facts_for(const std::string& directory, SharedFacts given);

}  // namespace ringroad::control
