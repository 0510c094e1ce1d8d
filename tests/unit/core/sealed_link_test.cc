// Links whose frames are encrypted: which ends come up together, and what an attacker on the wire
// can't do. The simulator gives them secrets, losses and restarts.
#include <gtest/gtest.h>

#include "dataplane/core/frame_codec.h"
#include "tests/unit/core/link_pair.h"

namespace ringroad::test {
namespace {

LinkConfig encrypting(bool accepts_plain = false) {
  LinkConfig config;
  config.encrypts = true;
  config.accepts_plain = accepts_plain;
  return config;
}

void share_secret(LinkPair& pair, std::uint64_t id) {
  LinkSecret secret;
  secret.bytes.fill(std::byte(id));
  secret.id = id;
  pair.a->link->install_secret(secret, false, pair.now);
  pair.b->link->install_secret(secret, true, pair.now);
}

// Links that are up with a secret.
struct SealedPair : LinkPair {
  explicit SealedPair(const LinkConfig& config = encrypting()) : LinkPair(config) {
    share_secret(*this, 2);
    connect();
  }
};

template <typename Record>
Frame plain_frame(FrameKind kind, std::uint32_t source, std::uint32_t destination,
                  std::uint64_t number, const Record& record) {
  Frame frame(kFrameBytesMin);
  FrameDraft draft(frame.data(), kFrameBytesMaxLeast, kChecksumBytes);
  draft.add(record);
  draft.finish({.version = kFrameVersion,
                .kind = static_cast<std::uint8_t>(kind),
                .source_node = 2,
                .destination_node = 1,
                .destination_session = destination,
                .packet_number = number,
                .source_session = source});
  ChecksumSeal(best_kernels()).close(frame, {});
  return frame;
}

FrameHeader header_of(const Frame& frame) { return load_record<FrameHeader>(frame.data()); }

// An outdated peer makes no offer.
TEST(OutdatedPeer, GetsNoMessageAndStaysDownUntilItIsUpgraded) {
  for (const LinkConfig& config : {LinkConfig{}, encrypting()}) {
    for (const bool is_first : {false, true}) {
      SCOPED_TRACE(testing::Message() << config.encrypts << is_first);
      LinkConfig outdated = config;
      outdated.extensions = 0;
      LinkPair pair(is_first ? outdated : config, is_first ? config : outdated);
      End& ours = is_first ? *pair.b : *pair.a;
      std::unique_ptr<End>& peer = is_first ? pair.a : pair.b;
      std::uint64_t secret = 1;
      const auto run = [&](int rounds, const auto& check) {
        for (int round = 0; round < rounds; ++round) {
          if (ours.link->wants_secret()) share_secret(pair, ++secret);
          pair.now = pair.now + milliseconds(5);
          for (End* const end : {&ours, peer.get()}) end->link->on_time(pair.now);
          peer->receive_run(ours.poll(pair.now), pair.now);
          ours.receive_run(peer->poll(pair.now), pair.now);
          check();
        }
      };
      run(10, [&] { (void)ours.send("early"); });
      run(2'000, [&] {
        ASSERT_TRUE(ours.link->is_peer_outdated());
        ASSERT_NE(ours.link->state(), LinkState::kUp);
      });
      EXPECT_EQ(peer->received(), "");

      LinkConfig upgraded = peer->link->config();
      upgraded.extensions = kExtensions;
      peer = std::make_unique<End>(upgraded, 33, pair.now);
      run(1'000, [] {});
      EXPECT_FALSE(ours.link->is_peer_outdated());
      ASSERT_EQ(ours.send("late"), SendResult::kAccepted);
      run(10, [] {});
      EXPECT_EQ(peer->received(), "late");
    }
  }
}

TEST(SealedLink, ComesUpWithASecretAndHidesAll) {
  LinkPair pair(encrypting());
  pair.settle(5);
  EXPECT_TRUE(pair.a->link->wants_secret());
  EXPECT_TRUE(pair.b->link->wants_secret());
  EXPECT_EQ(pair.a->link->state(), LinkState::kConnecting);
  share_secret(pair, 2);
  pair.connect();
  EXPECT_TRUE(pair.a->link->is_sealed());
  EXPECT_FALSE(pair.a->link->wants_secret());
  EXPECT_FALSE(pair.a->link->encrypts_otherwise());
  ASSERT_EQ(pair.a->send("a secret message"), SendResult::kAccepted);
  for (const Frame& frame : pair.a->poll(pair.now)) {
    EXPECT_EQ(header_of(frame).key_epoch, 2);
    const std::string_view text(reinterpret_cast<const char*>(frame.data()), frame.size());
    EXPECT_EQ(text.find("secret"), std::string_view::npos);
    pair.carry(frame, *pair.b);
  }
  EXPECT_EQ(pair.b->received(), "a secret message");
}

TEST(SealedLink, KeepsItsSessionWhenTheSecretIsRenewed) {
  SealedPair pair;
  for (std::uint64_t id = 3; id < 250; ++id) {
    ASSERT_EQ(pair.a->send("x"), SendResult::kAccepted);
    share_secret(pair, id);
    pair.settle(2);
  }
  pair.settle();
  EXPECT_EQ(pair.b->arrivals.size(), 247u);
  EXPECT_EQ(pair.a->link->statistics().sessions, 1u);
  pair.a->expect_delivered(247);
}

TEST(SealedLink, IsNotUpWithAPlainPeerUnlessToldSo) {
  LinkPair strict(encrypting(), LinkConfig{});
  strict.settle();
  EXPECT_EQ(strict.a->link->state(), LinkState::kConnecting);
  EXPECT_EQ(strict.b->link->state(), LinkState::kConnecting);
  EXPECT_FALSE(strict.a->link->wants_secret()) << "a plain peer has no use for one";
  EXPECT_TRUE(strict.a->link->encrypts_otherwise() && strict.b->link->encrypts_otherwise());

  ConnectedPair lenient(encrypting(true), LinkConfig{});
  EXPECT_FALSE(lenient.a->link->is_sealed());
}

TEST(SealedLink, APlainEndRefusesEncryptedFrames) {
  ConnectedPair pair;
  ASSERT_EQ(pair.a->send("x"), SendResult::kAccepted);
  Frame frame = pair.a->poll(pair.now).at(0);
  frame[offsetof(FrameHeader, key_epoch)] = std::byte{1};
  EXPECT_EQ(pair.b->receive(frame, pair.now), FrameError::kVersion);
}

TEST(SealedLink, AnswersAnUnknownSourceByOneHelloThatIsNoLongerThanItsOwn) {
  LinkPair pair(encrypting());
  (void)pair.a->poll(pair.now);  // its own first
  HelloRecord hello;
  hello.frame_bytes_max = 1'432;
  const Frame strange = plain_frame(FrameKind::kHello, 66, 0, 1 << kFeatureBits, hello);
  for (int i = 0; i < 10; ++i) {
    EXPECT_EQ(pair.a->receive(strange, pair.now), FrameError::kNone);
    const auto answers = pair.a->poll(pair.now);
    ASSERT_EQ(answers.size(), 1u);
    EXPECT_EQ(header_of(answers[0]).kind, static_cast<std::uint8_t>(FrameKind::kHello));
    EXPECT_LE(answers[0].size(), strange.size());
  }
}

// The frame that carries it, from node 1 to node 2.
Frame handshake_frame(LinkPair& pair, const Frame& bytes) {
  EXPECT_TRUE(pair.a->link->send_handshake(bytes));
  for (const Frame& frame : pair.a->poll(pair.now)) {
    if (header_of(frame).kind == static_cast<std::uint8_t>(FrameKind::kHandshake)) return frame;
  }
  ADD_FAILURE() << "no handshake frame";
  return {};
}

TEST(SealedLink, CarriesHandshakesOfWhoHasSeenItsHello) {
  LinkPair pair(encrypting());
  const Frame bytes = bytes_of("some bytes of a TLS handshake");
  EXPECT_FALSE(pair.a->link->send_handshake(bytes)) << "nobody has said hello yet";
  pair.settle(5);
  const Frame frame = handshake_frame(pair, bytes);
  EXPECT_EQ(pair.b->receive(frame, pair.now), FrameError::kNone);
  EXPECT_EQ(pair.b->handshakes, std::vector<Frame>{bytes});

  FrameHeader header = header_of(frame);
  header.destination_session ^= 1;
  Frame guessed = frame;
  store_record(guessed.data(), header);
  ChecksumSeal(best_kernels()).close(guessed, {});
  EXPECT_EQ(pair.b->receive(guessed, pair.now), FrameError::kSession);
  EXPECT_EQ(pair.b->handshakes.size(), 1u);
}

TEST(SealedLink, TakesAHundredHandshakeFramesASecond) {
  LinkPair pair(encrypting());
  pair.settle(5);
  const Frame frame = handshake_frame(pair, bytes_of("some bytes of a TLS handshake"));
  for (int i = 0; i < 1'000; ++i) pair.b->receive(frame, pair.now);
  const std::size_t at_once = pair.b->handshakes.size();
  EXPECT_LE(at_once, kHandshakesMax + 1);
  for (int i = 0; i < 10'000; ++i) {
    pair.now = pair.now + milliseconds(1);
    pair.b->receive(frame, pair.now);
  }
  EXPECT_NEAR(static_cast<double>(pair.b->handshakes.size() - at_once), 1'000, 1);
}

// An attacker who sees the wire can answer a hello, but not open or close a frame.
TEST(SealedLink, IsNotBroughtUpByForgedFrames) {
  LinkPair pair(encrypting());
  share_secret(pair, 2);
  const auto hellos = pair.a->poll(pair.now);
  ASSERT_EQ(hellos.size(), 1u);
  const std::uint32_t session = header_of(hellos[0]).source_session;
  HelloRecord hello;
  hello.frame_bytes_max = 1'432;
  hello.message_bytes_max = 1'000;
  const std::uint64_t names_the_secret = 2 << kFeatureBits;
  pair.a->receive(plain_frame(FrameKind::kHello, 66, session, names_the_secret, hello), pair.now);
  pair.a->receive(plain_frame(FrameKind::kHello, 66, session, 0, hello), pair.now);
  pair.a->receive(plain_frame(FrameKind::kData, 66, session, 0, PingRecord{}), pair.now);
  EXPECT_EQ(pair.a->link->state(), LinkState::kConnecting);
  EXPECT_TRUE(pair.a->states.empty());
}

TEST(SealedLink, StaysUpAmongForgedFrames) {
  SealedPair pair;
  ASSERT_EQ(pair.b->send("x"), SendResult::kAccepted);
  const auto frames = pair.b->poll(pair.now);
  ASSERT_EQ(frames.size(), 1u);
  const FrameHeader header = header_of(frames[0]);
  const auto forged = [&](const auto& record) {
    return plain_frame(FrameKind::kData, header.source_session, header.destination_session,
                       header.packet_number, record);
  };
  EXPECT_NE(pair.a->receive(forged(CloseRecord{}), pair.now), FrameError::kNone);
  EXPECT_NE(pair.a->receive(forged(PingRecord{}), pair.now), FrameError::kNone);
  HelloRecord hello;
  hello.frame_bytes_max = 1'432;
  for (std::uint32_t session = 100; session < 200; ++session) {
    pair.a->receive(plain_frame(FrameKind::kHello, session, 0, 2 << kFeatureBits, hello), pair.now);
    pair.a->receive(
        plain_frame(FrameKind::kData, session, header.destination_session, 0, PingRecord{}),
        pair.now);
  }
  EXPECT_EQ(pair.a->receive(frames[0], pair.now), FrameError::kNone);
  EXPECT_EQ(pair.a->receive(frames[0], pair.now), FrameError::kDuplicate);
  EXPECT_EQ(pair.a->received(), "x");
  EXPECT_EQ(pair.a->states, std::vector{LinkState::kUp});
}

TEST(SealedLink, TakesAFrameThatOvertakenByEightThousandComesLate) {
  SealedPair pair;
  std::vector<Frame> early;
  for (const char* text : {"too late", "late"}) {
    ASSERT_EQ(pair.a->send(text), SendResult::kAccepted);
    for (const Frame& frame : pair.a->poll(pair.now)) early.push_back(frame);
  }
  ASSERT_EQ(early.size(), 2u);
  std::uint64_t number = header_of(early[1]).packet_number;
  for (const std::uint64_t last = number + 8'191; number < last;) {
    pair.now = pair.now + microseconds(1);
    ASSERT_EQ(pair.a->send("x"), SendResult::kAccepted);
    for (const Frame& frame : pair.a->poll(pair.now)) {
      if (number == last) break;
      number = header_of(frame).packet_number;
      pair.carry(frame, *pair.b);
    }
    for (const Frame& frame : pair.b->poll(pair.now)) pair.carry(frame, *pair.a);
  }
  EXPECT_EQ(pair.b->receive(early[1], pair.now), FrameError::kNone);
  EXPECT_EQ(pair.b->receive(early[0], pair.now), FrameError::kDuplicate) << "too old to tell";
}

TEST(SealedLink, OpensNoFrameAgainThatItHadNoRoomFor) {
  LinkConfig config = encrypting();
  config.held_frames_max = 16;
  config.message_bytes_max = 2'000;
  SealedPair pair(config);
  pair.b->is_busy[1] = true;
  const std::uint64_t& refused = pair.b->link->statistics().held_frames_full;
  Frame last;
  std::size_t sent = 0;
  while (refused == 0 && sent < 50) {
    ASSERT_EQ(pair.a->send("x"), SendResult::kAccepted);
    ++sent;
    for (const Frame& frame : pair.a->poll(pair.now)) {
      EXPECT_EQ(pair.b->receive(frame, pair.now), FrameError::kNone);
      last = frame;
    }
  }
  ASSERT_EQ(refused, 1u);
  EXPECT_EQ(pair.b->receive(last, pair.now), FrameError::kDuplicate);
  pair.b->is_busy[1] = false;
  pair.b->link->redeliver(pair.now);
  for (int i = 0; i < 500 && pair.b->arrivals.size() < sent; ++i) {
    pair.now = pair.now + milliseconds(1);
    pair.exchange();
  }
  EXPECT_EQ(pair.b->arrivals.size(), sent) << "it comes under another number";
}

TEST(SealedLink, WantsANewSecretAfterTooManyForgedFrames) {
  LinkConfig config = encrypting();
  config.forged_frames_max = 3;
  SealedPair pair(config);
  ASSERT_EQ(pair.b->send("x"), SendResult::kAccepted);
  Frame forged = pair.b->poll(pair.now).at(0);
  forged.back() ^= std::byte{1};
  for (int i = 0; i < 3; ++i) {
    pair.a->link->on_time(pair.now);
    EXPECT_FALSE(pair.a->link->wants_secret());
    EXPECT_EQ(pair.a->receive(forged, pair.now), FrameError::kChecksum);
  }
  pair.a->link->on_time(pair.now);
  EXPECT_TRUE(pair.a->link->wants_secret());
  EXPECT_EQ(pair.a->link->state(), LinkState::kUp);
  share_secret(pair, 3);
  pair.a->link->on_time(pair.now);
  EXPECT_FALSE(pair.a->link->wants_secret());
}

TEST(SealedLink, SurvivesAHelloThatFirstEncryptsAndThenDoesNot) {
  SealedPair pair(encrypting(true));
  HelloRecord hello;
  hello.frame_bytes_max = 1'432;
  pair.a->receive(plain_frame(FrameKind::kHello, 66, 0, 1 << kFeatureBits, hello), pair.now);
  const auto answers = pair.a->poll(pair.now);
  ASSERT_FALSE(answers.empty());
  const std::uint32_t offered = header_of(answers[0]).source_session;
  pair.a->receive(plain_frame(FrameKind::kHello, 66, offered, 0, hello), pair.now);
  EXPECT_EQ(pair.a->link->state(), LinkState::kUp);
}

// Otherwise somebody on the way could make a session in which no message fits.
TEST(SealedLink, IsNotUpWhenAHelloWasChangedOnTheWay) {
  LinkPair pair(encrypting());
  share_secret(pair, 2);
  const auto change = [](Frame frame) {
    if (header_of(frame).kind != static_cast<std::uint8_t>(FrameKind::kHello)) return frame;
    auto record = load_record<HelloRecord>(frame.data() + kFrameHeaderBytes);
    record.message_bytes_max = 0;
    store_record(frame.data() + kFrameHeaderBytes, record);
    ChecksumSeal(best_kernels()).close(frame, {});
    return frame;
  };
  for (int round = 0; round < 100; ++round) {
    pair.now = pair.now + milliseconds(5);
    pair.a->link->on_time(pair.now);
    pair.b->link->on_time(pair.now);
    for (const Frame& frame : pair.a->poll(pair.now)) pair.b->receive(frame, pair.now);
    for (const Frame& frame : pair.b->poll(pair.now)) pair.a->receive(change(frame), pair.now);
  }
  EXPECT_EQ(pair.a->link->state(), LinkState::kConnecting);
  pair.now = pair.now + seconds(1);
  pair.connect();
  EXPECT_EQ(pair.a->send("x"), SendResult::kAccepted);
}

TEST(SealedLink, KeepsTheSecretThatWorksUntilThePeerHasANewOne) {
  SealedPair pair;
  for (std::uint64_t id = 3; id < 6; ++id) {  // the peer never gets these
    pair.a->link->install_secret({.bytes = {}, .id = id}, false, pair.now);
    for (int i = 0; i < 100; ++i) {
      pair.now = pair.now + milliseconds(50);
      pair.exchange();
    }
  }
  ASSERT_EQ(pair.a->send("still here"), SendResult::kAccepted);
  pair.settle();
  EXPECT_EQ(pair.b->received(), "still here");
  EXPECT_EQ(pair.a->link->statistics().sessions, 1u);
}

// Frames may overtake each other on their way.
TEST(SealedLink, OpensFramesOfTheSecretBeforeForThreeSeconds) {
  SealedPair pair;
  std::vector<Frame> old;
  for (const char* text : {"late", "too late"}) {
    ASSERT_EQ(pair.a->send(text), SendResult::kAccepted);
    for (const Frame& frame : pair.a->poll(pair.now)) old.push_back(frame);
  }
  ASSERT_EQ(old.size(), 2u);
  share_secret(pair, 3);
  pair.settle(3);
  const Nanos renewed = pair.now;
  const auto receive_at = [&](Nanos now, const Frame& frame) {
    pair.b->link->on_time(now);
    return pair.b->receive(frame, now);
  };
  EXPECT_EQ(receive_at(renewed + seconds(3) - milliseconds(1), old[0]), FrameError::kNone);
  EXPECT_EQ(receive_at(renewed + seconds(3), old[1]), FrameError::kChecksum);
}

TEST(SealedLink, EndsWithASecretThatNobodyRenews) {
  LinkConfig config = encrypting();
  config.secret_lifetime = seconds(60);
  SealedPair pair(config);
  for (int i = 0; i < 700; ++i) {
    pair.now = pair.now + milliseconds(100);
    pair.exchange();
  }
  EXPECT_EQ(pair.a->link->state(), LinkState::kConnecting);
  EXPECT_TRUE(pair.a->link->wants_secret());
}

TEST(SealedLink, IsDownWithoutSecretsUntilItGetsAnother) {
  SealedPair pair;
  share_secret(pair, 3);  // frames of both would be opened now
  ASSERT_EQ(pair.b->send("late"), SendResult::kAccepted);
  const auto late = pair.b->poll(pair.now);
  pair.a->link->end_secrets(pair.now);
  EXPECT_EQ(pair.a->link->state(), LinkState::kConnecting);
  for (const Frame& frame : late) {
    EXPECT_NE(pair.a->receive(frame, pair.now), FrameError::kNone);
  }
  for (int i = 0; i < 50; ++i) {
    pair.now = pair.now + milliseconds(100);
    pair.exchange();
  }
  EXPECT_EQ(pair.a->link->state(), LinkState::kConnecting);
  EXPECT_EQ(pair.b->link->state(), LinkState::kConnecting);
  EXPECT_EQ(pair.a->received(), "");
  share_secret(pair, 4);
  pair.now = pair.now + seconds(1);
  pair.connect();
  EXPECT_TRUE(pair.a->link->is_sealed());
}

TEST(SealedLink, SendsNoGoodbyeWithoutASecret) {
  LinkConfig config = encrypting();
  config.secret_lifetime = seconds(60);
  SealedPair pair(config);
  pair.a->link->close(pair.now);
  pair.a->link->on_time(pair.now + seconds(61));  // before the port had room for it
  EXPECT_TRUE(pair.a->poll(pair.now + seconds(61)).empty());
}

}  // namespace
}  // namespace ringroad::test
