// Signatures that prove that data came from a node: a program's, or a beacon of the node itself. A
// signature holds the node's certificate, and those between it and an authority. So ca.pem is
// enough to check it.
//
//   offset  size
//        0     4  "RRS1"
//        4     2  n, little-endian
//        6     n  the signature itself, by SHA-256 where the key's kind leaves a choice
//                 then each certificate, the node's first: its size (2 bytes) and its DER
//
// Any thread may call both functions: credentials never change.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "control/tls/credentials.h"

namespace ringroad::control {

inline constexpr std::size_t kSignedBytesMax = 64 * 1024;
inline constexpr std::size_t kSignatureBytesMax = 16 * 1024;

// A signature for one of them is none for the other: programs may have signed what they like.
enum class Signed : std::uint8_t { kProgramData, kBeacon, kRecord };

// Invariant: `data` has at most kSignedBytesMax bytes.
absl::StatusOr<std::string> make_signature(const Credentials& own, std::string_view data,
                                           Signed what = Signed::kProgramData);

// Which node of the cluster signed `data`. The error is a sentence: what is wrong. A certificate
// has to be valid now, and not revoked. `self` is whose clock and authorities decide.
absl::StatusOr<NodeId> check_signature(const Credentials& own, const std::string& cluster,
                                       NodeId self, std::string_view data,
                                       std::string_view signature,
                                       Signed what = Signed::kProgramData);

// The hash with which a key signs anything. Null for Ed25519, which hashes by itself.
const EVP_MD* digest_for(const EVP_PKEY* key);

}  // namespace ringroad::control
