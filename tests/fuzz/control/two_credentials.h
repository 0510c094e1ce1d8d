// New credentials of nodes 1 and 2 of the cluster "demo".
#pragma once

#include <array>
#include <memory>

#include "dataplane/base/check.h"
#include "tests/temporary_directory.h"
#include "tests/unit/control_tls/identity_files.h"

namespace ringroad::control {

using Both = std::array<std::shared_ptr<const Credentials>, 2>;

inline Both make_credentials() {
  const TemporaryDirectory directory;
  const auto authority = make_authority("demo");
  RR_CHECK(authority.ok());
  Both made;
  for (std::uint16_t node = 1; node <= 2; ++node) {
    const auto own = issue_certificate(*authority, node_uri("demo", NodeId{node}));
    RR_CHECK(own.ok());
    auto read = test::read_credentials(directory.path(), NodeId{node}, *own, *authority);
    RR_CHECK(read.ok());
    made[node - 1u] = *std::move(read);
  }
  return made;
}

}  // namespace ringroad::control
