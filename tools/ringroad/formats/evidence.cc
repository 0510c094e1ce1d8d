#include "tools/ringroad/formats/evidence.h"

#include <algorithm>
#include <optional>
#include <span>

#include "consensus/byzantine/founding.h"
#include "dataplane/aead/p256.h"
#include "dataplane/base/hex.h"
#include "dataplane/base/limits.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/formats/fields.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;

constexpr const char* kOrdinals[] = {"first", "second"};

// ---- reading ----

// SEQUENCE { INTEGER r, INTEGER s }, RFC 3279, section 2.2.3. Tags and lengths are checked by
// writing it again.
std::optional<byzantine::Signature> signature_in_der(const std::string& hex) {
  constexpr std::size_t kHeadBytes = 2, kNumberBytes = 32;
  std::vector<std::byte> der(hex.size() / 2);
  if (der.size() < kHeadBytes || !byzantine::read_hex(hex, der)) return std::nullopt;
  byzantine::Signature signature{};
  byzantine::Bytes rest = std::span(der).subspan(kHeadBytes);
  for (const std::size_t end : {kNumberBytes, 2 * kNumberBytes}) {
    if (rest.size() < kHeadBytes) return std::nullopt;
    const auto size = std::to_integer<std::size_t>(rest[1]);
    if (size > rest.size() - kHeadBytes) return std::nullopt;
    const auto number = rest.subspan(kHeadBytes, size).last(std::min(size, kNumberBytes));
    std::ranges::copy(number, std::span(signature).subspan(end - number.size()).begin());
    rest = rest.subspan(kHeadBytes + size);
  }
  const std::string again = p256::der_of(signature);
  const bool is_same = std::ranges::equal(std::as_bytes(std::span(again)), der);
  return is_same ? std::optional(signature) : std::nullopt;
}

// These three return the JSON pointer of a malformed value, and what is expected there.
std::string read_digits(const json& object, const std::string& pointer, const char* key,
                        std::span<std::byte> to) {
  if (byzantine::read_hex(text_of(object, key), to)) return "";
  return cat(pointer, "/", key, ": expected ", 2 * to.size(), " hexadecimal digits");
}

std::string read_signed(const json& object, const std::string& pointer, Evidence::Signed& to) {
  std::string wrong = read_digits(object, pointer, "text_hex", to.text);
  if (!wrong.empty()) return wrong;
  if (child_of(object, "signature_der_hex").is_null()) {
    return read_digits(object, pointer, "signature_hex", to.signature);
  }
  const auto signature = signature_in_der(text_of(object, "signature_der_hex"));
  if (!signature) return cat(pointer, "/signature_der_hex: expected a signature of P-256 in DER");
  to.signature = *signature;
  return "";
}

std::string read_piece(const json& object, const std::string& pointer, Evidence::Piece& to) {
  const json& node = child_of(object, "node_id");
  if (!node.is_number_integer() || node < 1 || node > kNodesMax) {
    return cat(pointer, "/node_id: expected a node's id, 1 to ", kNodesMax);
  }
  to.node = NodeId{node.get<std::uint16_t>()};
  const json& statements = list_of(object, "statements");
  if (statements.size() != to.both.size()) return cat(pointer, "/statements: expected two");
  std::string wrong = read_digits(object, pointer, "key_hex", to.key);
  for (std::size_t i = 0; i < to.both.size() && wrong.empty(); ++i) {
    wrong = read_signed(statements[i], cat(pointer, "/statements/", i), to.both[i]);
  }
  return wrong;
}

// ---- checking ----

// `pem` is what others check with, so it has to be the same key. A node sends none.
std::string fault_of_piece(const Evidence::Piece& piece, const json& pem,
                           const byzantine::Digest& cluster) {
  const std::string own_pem = p256::pem_of(piece.key);
  if (own_pem.empty()) return "the key is no point of P-256";
  if (!pem.is_null() && pem != json(own_pem)) return "key_pem and key_hex are different keys";
  p256::Verifier verifier;
  std::array<byzantine::Statement, 2> said;
  for (std::size_t i = 0; i < said.size(); ++i) {
    const Evidence::Signed& one = piece.both[i];
    const auto read = byzantine::read_text(one.text);
    const std::string text = cat("the ", kOrdinals[i], " text");
    if (!read) return cat(text, " is no statement of a member");
    if (read->cluster != cluster) return cat(text, " is of another cluster");
    if (read->signer != piece.node) return cat(text, " names node ", read->signer.value);
    if (!verifier.holds(piece.key, one.text, one.signature)) {
      return cat("the signature of ", text, " is false");
    }
    said[i] = read->statement;
  }
  return byzantine::contradict(said[0], said[1]) ? "" : "an honest member may sign both texts";
}

// ---- words ----

// "finalize block 1f2e3d4c5b6a7988 in slot 12 of epoch 0"
std::string statement_text(const byzantine::SignedText& text) {
  using byzantine::Kind;
  constexpr std::size_t kDigestBytesShown = 8;
  const auto read = byzantine::read_text(text);
  if (!read) return "no statement of a member";
  const byzantine::Statement& said = read->statement;
  if (!said.is_vote()) return "a statement that is no vote";
  const std::string slot = with_commas(byzantine::number_of(said.slot));
  const std::string epoch = cat(" of epoch ", byzantine::epoch_of(said.slot));
  if (said.kind == Kind::kSkip) {
    if (said.last() == said.slot) return cat("a vote to skip slot ", slot, epoch);
    return cat("a vote to skip slots ", slot, " to ",
               with_commas(byzantine::number_of(said.last())), epoch);
  }
  return cat("a vote to ", said.kind == Kind::kNotarize ? "notarize" : "finalize", " block ",
             hex_of(std::span(said.digest).first(kDigestBytesShown)), " in slot ", slot, epoch);
}

std::string piece_text(const Evidence::Piece& piece, const Look& look) {
  const std::string verdict =
      piece.fault.empty()
          ? cat("node ", piece.node.value, " is a liar: its key signed two votes that contradict ",
                "each other, and both signatures hold")
          : cat("the evidence against node ", piece.node.value, " does NOT hold: ", piece.fault);
  std::string text =
      cat(toned(look, Tone::kBad, "!"), " ", wrapped(verdict, look.columns - 2, "  "), "\n");
  for (std::size_t i = 0; i < piece.both.size(); ++i) {
    text += fact_line(look, cat("  ", kOrdinals[i]), statement_text(piece.both[i].text));
  }
  return text + fact_line(look, "  key", hex_of(piece.key));
}

}  // namespace

absl::StatusOr<Evidence> check_evidence(const json& document, std::string_view source) {
  const auto refuse = [source](const std::string& wrong) {
    return absl::FailedPreconditionError(
        cat(source, ": ", wrong, "; this is not what `ringroad audit evidence -j` writes"));
  };
  const json& pieces = child_of(document, "evidence");
  if (!pieces.is_array() || pieces.size() > kNodesMax) {
    return refuse(cat("/evidence: expected a list of ", kNodesMax, " at most"));
  }
  Evidence evidence;
  evidence.is_byzantine = !pieces.empty() || text_of(document, "mode") != "raft";
  if (!evidence.is_byzantine) return evidence;
  std::string wrong = read_digits(document, "", "cluster_hex", evidence.cluster);
  if (!wrong.empty()) return refuse(wrong);
  for (const json& object : pieces) {
    Evidence::Piece piece;
    wrong = read_piece(object, cat("/evidence/", evidence.pieces.size()), piece);
    if (!wrong.empty()) return refuse(wrong);
    piece.fault = fault_of_piece(piece, child_of(object, "key_pem"), evidence.cluster);
    evidence.pieces.push_back(std::move(piece));
  }
  return evidence;
}

json json_of(const Evidence& evidence) {
  json pieces = json::array();
  for (const Evidence::Piece& piece : evidence.pieces) {
    json statements = json::array();
    for (const Evidence::Signed& one : piece.both) {
      const std::string der = p256::der_of(one.signature);
      statements.push_back({{"says", statement_text(one.text)},
                            {"text_hex", hex_of(one.text)},
                            {"signature_der_hex", hex_of(std::as_bytes(std::span(der)))}});
    }
    pieces.push_back({{"node_id", piece.node.value},
                      {"holds", piece.fault.empty()},
                      {"fault", piece.fault.empty() ? json(nullptr) : json(piece.fault)},
                      {"key_hex", hex_of(piece.key)},
                      {"key_pem", p256::pem_of(piece.key)},
                      {"statements", std::move(statements)}});
  }
  return {{"schema_version", 1},
          {"mode", evidence.is_byzantine ? "byzantine" : "raft"},
          {"cluster_hex", evidence.is_byzantine ? json(hex_of(evidence.cluster)) : json(nullptr)},
          {"evidence", std::move(pieces)}};
}

std::string evidence_text(const Evidence& evidence, const Look& look) {
  if (!evidence.is_byzantine) {
    return "no evidence: this cluster runs Raft, and only the Byzantine mode has evidence\n";
  }
  if (evidence.pieces.empty()) return "no evidence against any member\n";
  std::string text;
  for (const Evidence::Piece& piece : evidence.pieces) text += piece_text(piece, look);
  if (judge_evidence(evidence) != ExitCode::kUnhealthy) return text;
  return cat(text,
             wrapped("Compare the key with the node's: the founding file has it, and `ringroad "
                     "consensus status` its beginning. -j writes the evidence for others to check.",
                     look.columns, ""),
             "\n");
}

ExitCode judge_evidence(const Evidence& evidence) {
  if (evidence.pieces.empty()) return ExitCode::kOk;
  const bool holds = std::ranges::all_of(
      evidence.pieces, [](const Evidence::Piece& piece) { return piece.fault.empty(); });
  return holds ? ExitCode::kUnhealthy : ExitCode::kFailed;
}

}  // namespace ringroad::cli
