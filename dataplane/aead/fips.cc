#include "dataplane/aead/fips.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/provider.h>
#include <sys/prctl.h>

#include <array>
#include <memory>
#include <utility>

namespace ringroad {
namespace {

struct Unload {
  void operator()(OSSL_PROVIDER* provider) const { (void)OSSL_PROVIDER_unload(provider); }
};
using Provider = std::unique_ptr<OSSL_PROVIDER, Unload>;

// Other providers stay loaded, and the default properties leave out what they have.
Provider load(const char* name) {
  constexpr int kKeepOthers = 1;
  return Provider{OSSL_PROVIDER_try_load(nullptr, name, kKeepOthers)};
}

// Until the process ends. OpenSSL itself would not end a provider that somebody still holds, and a
// certified one wipes its memory at its end. OpenSSL ends later than this: it began before.
void keep(Provider fips, Provider base) {
  static std::array<Provider, 2> kept;
  kept = {std::move(fips), std::move(base)};
}

}  // namespace

std::string use_fips_alone() {
  Provider fips = load("fips");
  Provider base = fips == nullptr ? nullptr : load("base");  // reads certificates and keys
  const bool is_there = base != nullptr && EVP_default_properties_enable_fips(nullptr, 1) == 1;
  ERR_clear_error();
  if (is_there) {
    keep(std::move(fips), std::move(base));
    // OpenSSL keeps keys on its heap, page by page among all else: no core dump may have them.
    (void)prctl(PR_SET_DUMPABLE, 0);
    return {};
  }
  return "OpenSSL has no FIPS provider here (Debian 12 ships none); fix: install "
         "openssl-provider-fips, run openssl fipsinstall, and name its file and section in "
         "openssl.cnf (man fips_module); or do without FIPS";
}

}  // namespace ringroad
