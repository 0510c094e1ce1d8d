// Evidence against members of a Byzantine cluster: two statements that one key has signed, and that
// contradict each other. Nothing here trusts the node or the file that it comes from.
//
// Evidence proves what the holder of a key did. The founding file says which node that is.
#pragma once

#include <array>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "consensus/byzantine/statement.h"
#include "nlohmann/json.hpp"
#include "tools/ringroad/exit_code.h"
#include "tools/ringroad/terminal/table.h"

namespace ringroad::cli {

struct Evidence {
  struct Signed {
    byzantine::SignedText text{};
    byzantine::Signature signature{};
  };
  struct Piece {
    NodeId node;
    byzantine::PublicKey key{};
    std::array<Signed, 2> both;
    std::string fault;  // why it does not hold; empty: it does
  };

  bool is_byzantine = false;
  byzantine::Digest cluster{};
  std::vector<Piece> pieces;
};

// Reads the result of consensus.evidence, or what json_of() made, and checks each piece. The error
// begins with `source`, and names the first value that is malformed.
absl::StatusOr<Evidence> check_evidence(const nlohmann::json& document, std::string_view source);

// With keys in PEM and signatures in DER, as OpenSSL takes them.
nlohmann::json json_of(const Evidence& evidence);
std::string evidence_text(const Evidence& evidence, const Look& look);
// kOk without any, kUnhealthy if all of it holds, kFailed otherwise.
ExitCode judge_evidence(const Evidence& evidence);

}  // namespace ringroad::cli
