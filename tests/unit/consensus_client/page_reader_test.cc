// A PageReader on the real ordered log, with pages of 4 KiB.
#include "consensus/client/page_reader.h"

#include "dataplane/base/prng.h"
#include "tests/unit/consensus_client/client_fixture.h"

namespace ringroad {
namespace {

class Pages : public ClientFixture, public testing::Test {
 protected:
  Pages() { reader_.set_source({.kind = machine::Kind::kReadLog}, DIST_REGISTRY_LINEARIZABLE); }

  void take_ends() override {
    while (const auto end = client_.poll_end()) reader_.on_end(*end);
  }
  void write(std::size_t bytes) {
    written_.push_back(std::to_string(written_.size()) + std::string(bytes, '.'));
    registry_.apply(machine::append(written_.back()));
  }
  // One round trip, whose replies come in any order. Returns the number of requests.
  std::size_t round() {
    reader_.want(read_.size() + 1, now_);
    std::vector<Sent> all = send();
    for (std::size_t i = 1; i < all.size(); ++i) std::swap(all[i], all[prng_.below(i + 1)]);
    for (const Sent& sent : all) answer(sent);
    while (reader_.has_result(read_.size() + 1)) {
      std::vector<std::byte> bytes;
      EXPECT_EQ(reader_.take(bytes, now_), DIST_REGISTRY_OK);
      const machine::Told page = machine::told(std::move(bytes));
      for (const auto& entry : page.entries) read_.push_back(machine::text_of(entry.payload));
    }
    return all.size();
  }

  Prng prng_{1};
  PageReader reader_{client_, 1};
  std::vector<std::string> written_, read_;
};

TEST_F(Pages, AReaderThatIsBehindGetsSeveralPagesInARoundTrip) {
  for (int i = 0; i < 4000; ++i) write(80);  // 100 pages
  for (int i = 0; i < 25; ++i) round();
  EXPECT_EQ(read_, written_);
}

TEST_F(Pages, AReaderThatKeepsUpAsksOnceForEachPage) {
  for (int i = 0; i < 20; ++i) {
    write(80);
    EXPECT_EQ(round(), 1U);
  }
  EXPECT_EQ(read_, written_);
}

TEST_F(Pages, EntriesOfChangingSizesComeOnceAndInOrder) {
  for (int burst = 0; burst < 40; ++burst) {
    const std::uint64_t bytes_max = std::uint64_t{1} << prng_.below(12);
    for (std::uint64_t i = prng_.below(200); i > 0; --i) write(prng_.below(bytes_max));
    for (std::uint64_t i = prng_.below(6); i > 0; --i) round();
  }
  for (int i = 0; i < 1000 && read_.size() < written_.size(); ++i) round();
  EXPECT_EQ(read_, written_);
}

}  // namespace
}  // namespace ringroad
