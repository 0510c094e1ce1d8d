// --fips, of the commands that make keys or sign.
#pragma once

#include <string>

#include "dataplane/aead/fips.h"
#include "tools/ringroad/session.h"
#include "tools/ringroad/tree.h"

namespace ringroad::cli {

inline Option fips_option() {
  return {"--fips", "make keys and signatures with OpenSSL's FIPS provider alone"};
}

// The command `kRun`, which follows that option.
template <auto kRun>
absl::StatusOr<ExitCode> with_fips(Session& session, const Given& given) {
  const std::string fault = given.has("--fips") ? use_fips_alone() : "";
  if (!fault.empty()) return absl::FailedPreconditionError("--fips: " + fault);
  return kRun(session, given);
}

}  // namespace ringroad::cli
