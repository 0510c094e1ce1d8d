#include "consensus/byzantine/statement.h"

#include <string_view>

#include "consensus/byzantine/fields.h"

namespace ringroad::byzantine {
namespace {

constexpr std::string_view kPurpose = "Ringroad, a member, 1";
constexpr std::size_t kPurposeBytes = 24;

template <typename C, Coded<ReadText> T>
void code_text(C& c, T& text) {
  code_array(c, text.cluster);
  code(c, text.statement);
  code_node(c, text.signer);
}

}  // namespace

bool contradict(const Statement& a, const Statement& b) {
  if (a.kind == b.kind)
    return a.kind <= Kind::kFinalize && a.slot == b.slot && a.digest != b.digest;
  return (a.kind == Kind::kFinalize && b.skips(a.slot)) ||
         (b.kind == Kind::kFinalize && a.skips(b.slot));
}

SignedText text_of(const Digest& cluster, const Statement& statement, NodeId signer) {
  SignedText text{};
  std::ranges::copy(std::as_bytes(std::span(kPurpose)), text.begin());
  Writer writer{std::span(text).subspan(kPurposeBytes)};
  const ReadText fields{cluster, statement, signer};
  code_text(writer, fields);
  return text;
}

std::optional<ReadText> read_text(const SignedText& text) {
  Reader reader{std::span(text).subspan(kPurposeBytes)};
  ReadText read;
  code_text(reader, read);
  const bool is_good = reader.wrong() == Wrong::kNothing &&
                       text_of(read.cluster, read.statement, read.signer) == text;
  return is_good ? std::optional(read) : std::nullopt;
}

}  // namespace ringroad::byzantine
