#include "control/tls/judge.h"

#include <openssl/x509v3.h>

#include <mutex>
#include <string_view>
#include <vector>

#include "absl/strings/str_cat.h"
#include "control/tls/issuers.h"
#include "control/tls/issuing.h"
#include "dataplane/base/check.h"

namespace ringroad::control {
namespace {

constexpr int kNone = -1;

// Two clocks may differ a little, and a revocation list past its date is better than none.
//
// The library looks into the lists before it checks signatures. So a revoked certificate is only
// noted here, in the chain's own data: if it is forged, that is told instead.
int on_fault(int is_good, X509_STORE_CTX* chain) {
  if (is_good == 1) return 1;
  const X509* certificate = X509_STORE_CTX_get_current_cert(chain);
  int& revoked_depth = *static_cast<int*>(X509_STORE_CTX_get_app_data(chain));
  bool is_tolerated = false;
  switch (X509_STORE_CTX_get_error(chain)) {
    case X509_V_ERR_CERT_REVOKED:
      if (revoked_depth == kNone) revoked_depth = X509_STORE_CTX_get_error_depth(chain);
      is_tolerated = true;
      break;
    case X509_V_ERR_CERT_NOT_YET_VALID:
      is_tolerated = revoked_depth != kNone ||
                     seconds_until(X509_get0_notBefore(certificate)) <= kClockToleranceSeconds;
      break;
    case X509_V_ERR_CERT_HAS_EXPIRED:
      is_tolerated = revoked_depth != kNone ||
                     seconds_until(X509_get0_notAfter(certificate)) >= -kClockToleranceSeconds;
      break;
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
      // The chain has gone as far as ca.pem leads, and may end there without a root. Set from the
      // start, the flag would end it at the first authority, and hide the lists of those above.
      is_tolerated =
          X509_STORE_CTX_get_num_untrusted(chain) < sk_X509_num(X509_STORE_CTX_get0_chain(chain));
      if (is_tolerated) {
        X509_VERIFY_PARAM_set_flags(X509_STORE_CTX_get0_param(chain), X509_V_FLAG_PARTIAL_CHAIN);
      }
      break;
    case X509_V_ERR_CRL_NOT_YET_VALID:
    case X509_V_ERR_CRL_HAS_EXPIRED:
    case X509_V_ERR_UNABLE_TO_GET_CRL:
      is_tolerated = true;
      break;
    case X509_V_ERR_UNABLE_TO_GET_CRL_ISSUER:
    case X509_V_ERR_CRL_SIGNATURE_FAILURE:
      // The chain ends with an authority of ca.pem, and whoever signed that one need not be there.
      is_tolerated = X509_STORE_CTX_get_error_depth(chain) ==
                     sk_X509_num(X509_STORE_CTX_get0_chain(chain)) - 1;
      break;
    default:
      break;
  }
  if (is_tolerated) X509_STORE_CTX_set_error(chain, X509_V_OK);
  return is_tolerated ? 1 : 0;
}

using Chain = std::unique_ptr<X509_STORE_CTX, Freed<X509_STORE_CTX_free>>;

// Ready to be verified. Null: OpenSSL has no memory.
Chain chain_of(X509_STORE* believed, X509* certificate, STACK_OF(X509) * others,
               int& revoked_depth) {
  Chain chain(X509_STORE_CTX_new());
  if (chain == nullptr || X509_STORE_CTX_init(chain.get(), believed, certificate, others) != 1 ||
      X509_STORE_CTX_set_app_data(chain.get(), &revoked_depth) != 1) {
    return nullptr;
  }
  X509_VERIFY_PARAM* const rules = X509_STORE_CTX_get0_param(chain.get());
  X509_VERIFY_PARAM_set_auth_level(rules, kSecurityLevel);
  X509_VERIFY_PARAM_set_flags(rules, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
  X509_STORE_CTX_set_verify_cb(chain.get(), on_fault);
  return chain;
}

// An error that X509_verify_cert() found at this depth, for people.
std::string words_for(int error, int depth, const X509* certificate, const Parties& parties) {
  const std::string& judge = parties.judge;
  const std::string clocks =
      absl::StrCat(" (", judge, kClockSays, now_text(), parties.other_clock.empty() ? "" : "; ",
                   parties.other_clock, "); ");
  const char* const whose = depth == 0 ? "" : "is from an authority that ";
  switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return absl::StrCat(whose, "expired on ", time_text(X509_get0_notAfter(certificate)), clocks,
                          "renew it, or set the clock");
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return absl::StrCat(whose, "is valid only from ", time_text(X509_get0_notBefore(certificate)),
                          clocks, "set the clocks right");
    case X509_V_ERR_CERT_REVOKED:
      return absl::StrCat(whose, "was revoked; issue a new one");
    case X509_V_ERR_EE_KEY_TOO_SMALL:
      return fault_of_key(X509_get0_pubkey(certificate));
    case X509_V_ERR_CA_KEY_TOO_SMALL:
      return absl::StrCat(whose, "has a weak key; use one of P-256, or RSA of 2,048 bits");
    case X509_V_ERR_CA_MD_TOO_WEAK:
      return absl::StrCat(whose, "was signed with a weak hash, like MD5; sign it with SHA-256");
    case X509_V_ERR_CRL_SIGNATURE_FAILURE:
    case X509_V_ERR_KEYUSAGE_NO_CRL_SIGN:
    case X509_V_ERR_UNABLE_TO_GET_CRL_ISSUER:
    case X509_V_ERR_UNHANDLED_CRITICAL_CRL_EXTENSION:
      return absl::StrCat("can't be looked up in ", judge, "'s crl.pem (",
                          X509_verify_cert_error_string(error),
                          "); get the list again from its authority");
    default:
      return absl::StrCat("is not from an authority that ", judge, " believes (",
                          X509_verify_cert_error_string(error), "); give both the same ca.pem");
  }
}

// Each node is a server of TLS to some peers, and a client to others.
std::string fault_of_purposes(const STACK_OF(X509) * chain) {
  for (int i = 0; i < sk_X509_num(chain); ++i) {
    for (const int purpose : {X509_PURPOSE_SSL_CLIENT, X509_PURPOSE_SSL_SERVER}) {
      if (X509_check_purpose(sk_X509_value(chain, i), purpose, i > 0 ? 1 : 0) != 0) continue;
      return i == 0 ? "is not for TLS servers and clients both; ringroad cert create makes the "
                      "right one"
                    : "is from an authority that may not certify TLS servers and clients both; use "
                      "one without such limits";
    }
  }
  return {};
}

struct IssuersOfStore {
  std::mutex mutex;
  std::shared_ptr<const Issuers> issuers;
};

int issuers_index() {
  const auto release = [](void*, void* held, CRYPTO_EX_DATA*, int, long, void*) {
    delete static_cast<IssuersOfStore*>(held);
  };
  static const int kIndex = X509_STORE_get_ex_new_index(0, nullptr, nullptr, nullptr, release);
  return kIndex;
}

// OpenSSL asks only the current list of a certificate's own signer, and knows no marks.
int revoked_by_facts(X509_STORE* believed, const STACK_OF(X509) * chain) {
  const std::shared_ptr<const Issuers> issuers = issuers_of(believed);
  if (issuers == nullptr) return kNone;
  std::vector<X509*> links;
  links.reserve(static_cast<std::size_t>(sk_X509_num(chain)));
  for (int i = 0; i < sk_X509_num(chain); ++i) links.push_back(sk_X509_value(chain, i));
  for (std::size_t i = 0; i + 1 < links.size(); ++i) {
    if (issuers->facts().contains(revoked_fact(key_id_of(links[i + 1]), serial_of(links[i]))))
      return static_cast<int>(i);
  }
  return issuers->revoked_depth(links);
}

Certificate first_to_end(const STACK_OF(X509) * chain) {
  X509* first = nullptr;
  for (int i = 1; i < sk_X509_num(chain); ++i) {
    X509* const authority = sk_X509_value(chain, i);
    const bool is_earlier = first == nullptr || ASN1_TIME_compare(X509_get0_notAfter(authority),
                                                                  X509_get0_notAfter(first)) < 0;
    if (is_earlier) first = authority;
  }
  if (first != nullptr) X509_up_ref(first);
  return Certificate(first);
}

}  // namespace

void set_issuers(X509_STORE* believed, std::shared_ptr<const Issuers> issuers) {
  auto* held = static_cast<IssuersOfStore*>(X509_STORE_get_ex_data(believed, issuers_index()));
  if (held == nullptr) {
    held = new IssuersOfStore;  // the store's
    RR_CHECK(X509_STORE_set_ex_data(believed, issuers_index(), held) == 1);
  }
  const std::scoped_lock lock(held->mutex);
  held->issuers = std::move(issuers);
}

std::shared_ptr<const Issuers> issuers_of(const X509_STORE* believed) {
  auto* const held =
      static_cast<IssuersOfStore*>(X509_STORE_get_ex_data(believed, issuers_index()));
  if (held == nullptr) return nullptr;
  const std::scoped_lock lock(held->mutex);
  return held->issuers;
}

Verdict judge_certificate(X509_STORE* believed, X509* certificate, STACK_OF(X509) * others,
                          const Parties& parties, const std::string& uri) {
  int revoked_depth = kNone;
  const Chain chain = chain_of(believed, certificate, others, revoked_depth);
  if (chain == nullptr) return {.fault = take_openssl_error(), .error = X509_V_ERR_OUT_OF_MEM};
  const bool is_chained = X509_verify_cert(chain.get()) == 1;
  (void)take_openssl_error();  // the chain has its own
  const STACK_OF(X509)* const all = X509_STORE_CTX_get0_chain(chain.get());
  if (is_chained && revoked_depth == kNone) revoked_depth = revoked_by_facts(believed, all);
  Verdict verdict{.fault = {}, .first_to_end = first_to_end(all)};
  if (!is_chained) {
    verdict.error = X509_STORE_CTX_get_error(chain.get());
    verdict.fault = words_for(verdict.error, X509_STORE_CTX_get_error_depth(chain.get()),
                              X509_STORE_CTX_get_current_cert(chain.get()), parties);
  } else if (revoked_depth != kNone) {
    verdict.error = X509_V_ERR_CERT_REVOKED;
    verdict.fault = words_for(verdict.error, revoked_depth, nullptr, parties);
  } else {
    verdict.fault = fault_of(certificate, uri);
    if (verdict.fault.empty()) verdict.fault = fault_of_purposes(all);
    if (!verdict.fault.empty()) verdict.error = X509_V_ERR_APPLICATION_VERIFICATION;
  }
  if (!verdict.fault.empty()) verdict.fault = absl::StrCat(parties.whose, " ", verdict.fault);
  return verdict;
}

Parties nodes_as_parties(NodeId whose, NodeId judge, const std::string& clock) {
  const std::string node = absl::StrCat("node ", whose.value);
  return {.whose = absl::StrCat(node, "'s certificate"),
          .judge = absl::StrCat("node ", judge.value),
          .other_clock = clock.empty() ? "" : absl::StrCat(node, kClockSays, clock)};
}

std::string without_clocks(std::string sentence) {
  constexpr std::string_view kTime = "2027-03-20 14:05 UTC";
  constexpr std::string_view kSays = kClockSays;
  for (std::size_t at = 0; (at = sentence.find(kSays, at)) != std::string::npos;) {
    at += kSays.size();
    sentence.erase(at, kTime.size());
  }
  return sentence;
}

}  // namespace ringroad::control
