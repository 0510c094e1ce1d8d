// What the command line makes of the Byzantine mode: evidence that holds and that does not, and the
// texts of `consensus status`.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "consensus/byzantine/founding.h"
#include "dataplane/aead/p256.h"
#include "dataplane/base/hex.h"
#include "tools/ringroad/formats/evidence.h"
#include "tools/ringroad/formats/slots.h"
#include "tools/ringroad/formats/survival.h"
#include "tools/ringroad/terminal/draw.h"

namespace ringroad::cli {
namespace {

using nlohmann::json;
using ::testing::HasSubstr;
using ::testing::Not;

class EvidenceTest : public ::testing::Test {
 protected:
  using Kind = byzantine::Kind;
  static constexpr byzantine::Digest kCluster{std::byte{7}};
  static constexpr Look kWide{.is_wide = true, .columns = 1'000};

  static byzantine::Statement vote(Kind kind, std::uint64_t slot, std::uint8_t block) {
    return {.kind = kind, .slot = byzantine::Slot{slot}, .digest = {std::byte{block}}};
  }
  json signed_json(const byzantine::Statement& statement, NodeId signer = NodeId{4},
                   const byzantine::Digest& cluster = kCluster) {
    const byzantine::SignedText text = byzantine::text_of(cluster, statement, signer);
    return {{"text_hex", hex_of(text)}, {"signature_hex", hex_of(key_->sign(text))}};
  }
  // As a node answers: node 4 has notarized block 1 in slot 12, and signed `second`.
  json answer(const json& second) {
    return answer(signed_json(vote(Kind::kNotarize, 12, 1)), second);
  }
  json answer(const json& first, const json& second) {
    const json piece = {{"node_id", 4},
                        {"key_hex", hex_of(key_->public_key())},
                        {"statements", json::array({first, second})}};
    return {{"mode", "byzantine"},
            {"cluster_hex", hex_of(kCluster)},
            {"evidence", json::array({piece})}};
  }
  // As -j writes it, of evidence that holds.
  json file() { return json_of(checked(answer(signed_json(vote(Kind::kNotarize, 12, 2))))); }
  static Evidence checked(const json& document) { return check_evidence(document, "f").value(); }
  static std::string fault(const json& document) {
    const Evidence evidence = checked(document);
    EXPECT_EQ(judge_evidence(evidence), ExitCode::kFailed);
    EXPECT_EQ(json_of(evidence)["evidence"][0]["holds"], false);
    EXPECT_THAT(evidence_text(evidence, kWide), Not(HasSubstr("liar")));
    return evidence.pieces.at(0).fault;
  }

  std::unique_ptr<p256::PrivateKey> key_ = p256::PrivateKey::read(p256::make_key()).value();
};

TEST_F(EvidenceTest, OfTwoBlocksInOneSlotHoldsAlsoFromItsFile) {
  // In DER a number may have a zero in front, and one in 256 is a byte shorter.
  for (int i = 0; i < 200; ++i) {
    const json written = file();
    ASSERT_EQ(written["evidence"][0]["holds"], true);
    ASSERT_EQ(json_of(checked(written)), written);
  }
  const Evidence evidence = checked(file());
  EXPECT_EQ(judge_evidence(evidence), ExitCode::kUnhealthy);
  const std::string text = evidence_text(evidence, kWide);
  EXPECT_THAT(text, HasSubstr("node 4 is a liar"));
  EXPECT_THAT(text, HasSubstr("a vote to notarize block 0100000000000000 in slot 12 of epoch 0"));
  EXPECT_THAT(text, HasSubstr("a vote to notarize block 0200000000000000 in slot 12 of epoch 0"));
}

TEST_F(EvidenceTest, OfASlotThatWasFinalizedAndSkippedHolds) {
  const std::uint64_t base = byzantine::base_of(3).value;
  const byzantine::Statement skip{
      .kind = Kind::kSkip, .slot = byzantine::Slot{base + 10}, .extent = base + 63};
  const Evidence evidence =
      checked(answer(signed_json(vote(Kind::kFinalize, base + 12, 1)), signed_json(skip)));
  EXPECT_EQ(judge_evidence(evidence), ExitCode::kUnhealthy);
  EXPECT_THAT(evidence_text(evidence, kWide), HasSubstr("skip slots 10 to 63 of epoch 3"));
}

TEST_F(EvidenceTest, DoesNotHoldUnlessOneMemberOfOneClusterContradictsItself) {
  const byzantine::Statement other = vote(Kind::kNotarize, 12, 2);
  EXPECT_EQ(fault(answer(signed_json(vote(Kind::kNotarize, 13, 2)))),
            "an honest member may sign both texts");
  EXPECT_EQ(fault(answer(signed_json(vote(Kind::kNotarize, 12, 1)))),
            "an honest member may sign both texts");
  EXPECT_EQ(fault(answer(signed_json(other, NodeId{3}))), "the second text names node 3");
  EXPECT_EQ(fault(answer(signed_json(other, NodeId{4}, {}))),
            "the second text is of another cluster");
  const json first = signed_json(vote(Kind::kNotarize, 12, 1)), second = signed_json(other);
  key_ = p256::PrivateKey::read(p256::make_key()).value();
  EXPECT_EQ(fault(answer(first, signed_json(other))), "the signature of the first text is false");
  EXPECT_EQ(fault(answer(second)), "the signature of the second text is false");
}

TEST_F(EvidenceTest, DoesNotHoldAfterAnyCharacterOfItWasChanged) {
  const json whole = file();
  for (const char* place :
       {"/cluster_hex", "/evidence/0/key_hex", "/evidence/0/key_pem",
        "/evidence/0/statements/0/text_hex", "/evidence/0/statements/1/signature_der_hex"}) {
    const json::json_pointer pointer(place);
    for (std::size_t i = 0; i < whole[pointer].get<std::string>().size(); ++i) {
      json changed = whole;
      char& character = changed[pointer].get_ref<std::string&>()[i];
      character = character == '1' ? '2' : '1';
      const auto evidence = check_evidence(changed, "f");
      EXPECT_EQ(evidence.ok() ? judge_evidence(*evidence) : exit_code_of(evidence.status()),
                ExitCode::kFailed)
          << place << " at " << i;
    }
  }
}

TEST_F(EvidenceTest, ThatIsMalformedIsRefusedWithThePlace) {
  const json whole = file();
  for (const char* place :
       {"/evidence", "/cluster_hex", "/evidence/0/node_id", "/evidence/0/key_hex",
        "/evidence/0/statements", "/evidence/0/statements/1/text_hex",
        "/evidence/0/statements/0/signature_der_hex"}) {
    for (const json& value : {json(65), json(-1), json(1.5), json(""), json("30"), json("300002ff"),
                              json("xy"), json::object(), json(std::vector(65, 0))}) {
      json changed = whole;
      changed[json::json_pointer(place)] = value;
      const absl::Status status = check_evidence(changed, "f").status();
      EXPECT_THAT(std::string(status.message()), HasSubstr(std::string("f: ") + place + ": "));
    }
  }
  EXPECT_FALSE(check_evidence(json::array(), "f").ok());
}

TEST_F(EvidenceTest, IsNoneUnderRaftAndAmongHonestMembers) {
  const Evidence raft = checked({{"mode", "raft"}, {"evidence", json::array()}});
  EXPECT_EQ(judge_evidence(raft), ExitCode::kOk);
  EXPECT_THAT(evidence_text(raft, kWide), HasSubstr("only the Byzantine mode has evidence"));
  json none = file();
  none["evidence"].clear();
  EXPECT_EQ(judge_evidence(checked(none)), ExitCode::kOk);
  EXPECT_EQ(evidence_text(checked(none), kWide), "no evidence against any member\n");
}

TEST(Slots, SayHowManyLiarsTheVotersSurvive) {
  EXPECT_EQ(survival_text(1, 0), "1 voter survives no liar: that takes 4");
  EXPECT_EQ(survival_text(3, 0), "3 voters survive no liar: that takes 4");
  EXPECT_EQ(survival_text(4, 1), "4 voters survive 1 liar");
  EXPECT_EQ(survival_text(5, 1),
            "5 voters survive 1 liar, as 4 do: one adds nothing; 7 would survive 2");
  EXPECT_EQ(survival_text(6, 1),
            "6 voters survive 1 liar, as 4 do: two add nothing; 7 would survive 2");
  EXPECT_EQ(survival_text(7, 2), "7 voters survive 2 liars");
}

TEST(Slots, ShowWishesKeysAndEvidence) {
  const json answer = json::parse(R"({"voters": [1, 2, 3, 4], "byzantine": {
      "epoch": 1, "slot": 1203, "finalized_slot": 1202, "applied_slot": 1201, "liars_max": 1,
      "quorum": 3, "accused": [4], "with_evidence": [4, 6], "voters": [1, 2, 3, 4],
      "members": [
        {"node_id": 1, "votes": true, "key_begins_hex": "04aa", "applied_slot": 1201,
         "heard": true, "wish": {"change": "remove", "node_id": 4}},
        {"node_id": 4, "votes": true, "key_begins_hex": "04bb", "applied_slot": 9,
         "heard": false, "wish": null}],
      "offered_keys": [{"node_id": 5, "key_begins_hex": "04cc"}]}})");
  EXPECT_EQ(
      slots_facts(answer, {.is_wide = true}),
      "quorum       3 decide; 4 voters survive 1 liar\n"
      "slots        at 1,203 of epoch 1, finalized to 1,202, applied to 1,201\n"
      "wish         cluster remove 4: asked at node 1; 1 more voter must ask\n"
      "no member    node 5 offers the key 04cc...\n"
      "evidence     proves that node 4 lied; is kept against node 6 (removed); next: ringroad "
      "audit evidence\n");
  EXPECT_THAT(keys_table(answer, {}), ::testing::ContainsRegex("4 +yes +9 +no +- +proven +04bb"));
  EXPECT_THAT(cluster_text(answer, {}),
              HasSubstr("\nByzantine mode: epoch 1, slot 1,203; voters 1-4, of which 3 decide\n"));
}

}  // namespace
}  // namespace ringroad::cli
