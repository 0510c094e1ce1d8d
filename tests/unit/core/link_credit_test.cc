// What a link carries for the credit ledger: the peer's offer, credit records and notes.
#include "tests/unit/core/frame_records.h"
#include "tests/unit/core/link_pair.h"

namespace ringroad::test {
namespace {

void grant(End& end, std::uint32_t records, bool is_urgent = true) {
  for (std::uint32_t i = 0; i < records; ++i)
    end.credit_to_send.push_back({.priority = 1, .messages = i});
  end.link->note_credit(is_urgent);
}

SendResult send_note(End& end, std::uint16_t owner = 0) {
  return end.send("note", 1, 1'000, owner, kMarkNote);
}

TEST(LinkCredit, TheOfferIsReportedOnceInEachSession) {
  ConnectedPair pair;
  EXPECT_EQ(pair.a->offers, std::vector{true});
  pair.b->link->reset(pair.now);
  pair.settle();
  EXPECT_EQ(pair.a->offers, (std::vector{true, true}));
}

TEST(LinkCredit, APeerWithoutTheExtensionGetsNeitherCreditNorNotes) {
  ConnectedPair pair({}, {.extensions = kExtensions & ~kExtensionCredit});
  EXPECT_EQ(pair.a->offers, std::vector{false});
  grant(*pair.a, 1);
  EXPECT_FALSE(pair.a->link->has_work());
  EXPECT_EQ(send_note(*pair.a), SendResult::kNotConnected);
}

TEST(LinkCredit, AMessageThatOvertakesTheOfferArrivesBehindIt) {
  LinkPair pair;
  for (const Frame& hello : pair.a->poll(pair.now)) pair.carry(hello, *pair.b);
  for (const Frame& hello : pair.b->poll(pair.now)) pair.carry(hello, *pair.a);
  for (const Frame& offer : pair.a->poll(pair.now)) pair.carry(offer, *pair.b);
  ASSERT_EQ(pair.b->poll(pair.now).size(), 1u) << "its offer, which is lost";
  ASSERT_EQ(pair.b->send("early"), SendResult::kAccepted);
  EXPECT_EQ(pair.a->receive(pair.b->poll(pair.now).at(0), pair.now), FrameError::kSession);
  EXPECT_TRUE(pair.a->arrivals.empty());
  pair.settle(2'000);
  EXPECT_EQ(pair.a->offers, std::vector{true});
  EXPECT_EQ(pair.a->received(), "early");
}

TEST(LinkCredit, RecordsFillAsManyFramesAsTheyNeedAndAreAcknowledged) {
  ConnectedPair pair;
  grant(*pair.a, 30);
  pair.settle(2'000);
  ASSERT_EQ(pair.b->credit_received.size(), 30u);
  EXPECT_EQ(pair.b->credit_received.back(),
            std::pair(29u, pair.b->credit_received.front().second + 1));
  EXPECT_EQ(pair.a->credit_losses, 0u);
  EXPECT_FALSE(pair.a->link->has_work());
}

TEST(LinkCredit, ALostFrameIsReportedWithOrWithoutFramesBehindIt) {
  for (const int followers : {0, 4}) {
    ConnectedPair pair;
    grant(*pair.a, 1);
    ASSERT_EQ(pair.a->poll(pair.now).size(), 1u);
    for (int i = 0; i < followers; ++i)
      ASSERT_EQ(pair.a->send(std::string(1'300, 'x')), SendResult::kAccepted);
    pair.settle(2'000);
    EXPECT_EQ(pair.a->credit_losses, 1u);
    EXPECT_EQ(pair.a->link->statistics().probes_sent, followers == 0 ? 1u : 0u);
  }
}

TEST(LinkCredit, OnlyUrgentRecordsEndTheWaitOfAnAcknowledgement) {
  ConnectedPair pair({.reply_wait = microseconds(50)});
  ASSERT_EQ(pair.a->send("request"), SendResult::kAccepted);
  pair.exchange();
  ASSERT_EQ(pair.b->send("reply"), SendResult::kAccepted);
  pair.exchange();
  grant(*pair.a, 1, false);
  EXPECT_FALSE(pair.a->link->has_work());
  grant(*pair.a, 1, true);
  pair.exchange();
  EXPECT_EQ(pair.b->credit_received.size(), 2u);
}

TEST(LinkCredit, NotesKeepTheirPlaceThroughALossAndAreNotCounted) {
  ConnectedPair pair;
  ASSERT_EQ(pair.a->send("a"), SendResult::kAccepted);
  ASSERT_EQ(send_note(*pair.a), SendResult::kAccepted);
  (void)pair.a->poll(pair.now);
  ASSERT_EQ(send_note(*pair.a), SendResult::kAccepted);
  ASSERT_EQ(pair.a->send("b"), SendResult::kAccepted);
  pair.settle(2'000);
  EXPECT_EQ(pair.b->notes, (decltype(pair.b->notes){{1, 4}, {1, 4}}));
  pair.a->expect_delivered(4);
  const LinkStatistics &a = pair.a->link->statistics(), &b = pair.b->link->statistics();
  for (const std::uint64_t count :
       {a.messages_accepted, a.messages_sent, a.payload_bytes_sent, a.outcome(Outcome::kDelivered),
        b.messages_received, b.payload_bytes_received}) {
    EXPECT_EQ(count, 2u);
  }
  EXPECT_EQ(a.messages_retransmitted, 1u);
}

TEST(LinkCredit, TheSinkHearsOfEachCancelledMessage) {
  ConnectedPair pair;
  ASSERT_EQ(pair.a->send("kept", 2, 1, 0), SendResult::kAccepted);
  ASSERT_EQ(pair.a->send("gone", 3, 1, 7), SendResult::kAccepted);
  pair.a->link->forget_owner(7);
  pair.a->link->reset(pair.now);
  EXPECT_EQ(pair.a->cancelled, std::vector<std::uint8_t>{3});
}

TEST(LinkCredit, MalformedRecordsAndNotesAreRefused) {
  const auto check = [](std::uint64_t extensions, const std::string& payload, const auto& record) {
    const Frame frame =
        frame_of({.kind = static_cast<std::uint8_t>(FrameKind::kData)}, payload, record);
    FrameShape shape{.header = load_record<FrameHeader>(frame.data())};
    return check_records(frame, kChecksumBytes,
                         {.message_bytes_max = 100, .extensions = extensions}, shape);
  };
  const auto note = [](std::uint8_t priority, std::uint32_t length) {
    return MessageRecord{.priority = priority, .flags = kMarkNote, .length = length};
  };
  EXPECT_EQ(check(kExtensions, "", CreditRecord{.priority = 7}), FrameError::kNone);
  EXPECT_EQ(check(kExtensions, "", CreditRecord{.priority = 0}), FrameError::kRecord);
  EXPECT_EQ(check(kExtensions, "", CreditRecord{.priority = 8}), FrameError::kRecord);
  EXPECT_EQ(check(kExtensionFullFrames, "", CreditRecord{.priority = 1}), FrameError::kRecord);
  EXPECT_EQ(check(kExtensions, "", WindowRecord{.kind = CreditRecord{}.kind, .priority = 1}),
            FrameError::kRecord)
      << "one slot of four";
  EXPECT_EQ(check(kExtensions, std::string(32, 'n'), note(1, 32)), FrameError::kNone);
  EXPECT_EQ(check(kExtensions, std::string(33, 'n'), note(1, 33)), FrameError::kRecord);
  EXPECT_EQ(check(kExtensions, "", note(0, 0)), FrameError::kRecord);
  EXPECT_EQ(check(kExtensionFullFrames, "", note(1, 0)), FrameError::kRecord);
}

}  // namespace
}  // namespace ringroad::test
