// Catch-up, repair, backup and remote reads over paths from 5 us to 300 ms, and from 10 Mb/s on.
// Only the log is shorter than by default, so that it cannot supply the entries. RINGROAD_SEEDS
// says how many seeds, and RINGROAD_FIRST_SEED from which.
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "consensus/lcore/replica_settings.h"
#include "tests/sim/draw_between.h"
#include "tests/sim/seed_range.h"
#include "tests/unit/stream/stream_cluster.h"

namespace ringroad::consensus {
namespace {

using Path = ReplicaCluster::Path;
using Type = stream::PeerMessage::Type;

constexpr Nanos kStep = microseconds(250);
constexpr std::uint64_t kMessageBytes = 64 << 10;
constexpr ReplicaCluster::Buffers kBuffers;
constexpr Path kFarAndSlow{milliseconds(300), 10'000'000};

enum class Shape : std::uint8_t {
  kEqual,        // one stream of 16 KiB entries
  kVarying,      // one stream of entries from 20 bytes to 60 KB
  kTinyThenBig,  // one stream, whose mean size is wrong for all its entries
  kInboxes,      // many streams with one small entry
};

Path draw_path(Prng& prng) {
  // Every other path is long, where a window matters most.
  return {Nanos{draw_between(prng, prng.below(2) == 0 ? 5e3 : 3e7, 3e8)},
          static_cast<std::uint64_t>(draw_between(prng, 1e7, prng.below(2) == 0 ? 1e8 : 1e11))};
}

ReplicaConfig node_defaults_with_short_log() {
  ReplicaConfig config = replica_config_of(NodeConfig{});
  const ReplicaConfig short_log = short_log_of_streams();
  config.compaction_entries = short_log.compaction_entries;
  config.compaction_percent = short_log.compaction_percent;
  config.compaction_stream_bytes = short_log.compaction_stream_bytes;
  config.kept_entries = short_log.kept_entries;
  return config;
}

// Three members, of which the `asker` gets entries from the others.
class Transfer {
 public:
  explicit Transfer(std::uint64_t seed)
      : cluster(seed, node_defaults_with_short_log()), prng(~seed) {
    cluster.set_step(kStep);
    EXPECT_TRUE(is_ok(cluster.told(1, machine::declare("t"))));
    cluster.tamper([this](NodeId, NodeId, std::vector<std::byte>& bytes) {
      auto message = stream::decode(bytes);
      if (!message) return;
      if (message->type == Type::kFetch && begun_at == kNever) begun_at = cluster.now();
      if (message->type == Type::kEntries) bytes_replied += message->items.size();
    });
  }

  void publish(const std::string& name, const std::vector<std::size_t>& sizes) {
    for (auto size = sizes.begin(); size != sizes.end();) {
      std::vector<std::string> payloads;
      for (std::size_t bytes = 0;
           size != sizes.end() && bytes + *size < 62'000 && payloads.size() < 200; ++size) {
        payloads.push_back(machine::entry_of(absl::StrCat(++entries, std::string(*size, '.'))));
        bytes += payloads.back().size();
        bytes_published += payloads.back().size() + stream::kItemHeadBytes;
        texts.insert(payloads.back());
      }
      ASSERT_TRUE(is_ok(cluster.told(1, machine::publish(name, payloads))));
    }
  }

  void fill(Shape shape, std::uint8_t copies = 0) {
    cluster.told(1, machine::declare("t", {.copies = copies}));
    std::vector<std::size_t> sizes;
    if (shape == Shape::kEqual) sizes.assign(600, 16 << 10);
    while (shape == Shape::kVarying && sizes.size() < 1000) {
      sizes.push_back(static_cast<std::size_t>(draw_between(prng, 20, 60'000)));
    }
    if (shape == Shape::kTinyThenBig) {
      sizes.assign(5000, 20);
      sizes.resize(5150, 50'000);
    }
    publish("t", sizes);
    for (int i = 0; shape == Shape::kInboxes && i < 400; ++i) {
      const std::string name = absl::StrCat("t", i);
      cluster.told(1, machine::declare(name, {.copies = copies}));
      publish(name, {200});
    }
    cut_log();
  }

  void cut_log() {
    const std::uint64_t last = cluster.any(1).counts().last_index;
    const auto is_cut = [&](std::uint16_t node) {
      return !cluster.runs(node) || cluster.any(node).counts().first_index > last;
    };
    while (!std::ranges::all_of(kNodes, is_cut)) {
      cluster.told(1, machine::put("key", std::string(1000, 'v')));
    }
  }

  // Leaves the streams with one copy on their keepers, and makes the member with the fewest ask.
  void shed() {
    cluster.set_step(milliseconds(10));
    cluster.run_for(seconds(10));
    cluster.set_step(kStep);
    asker = *std::ranges::min_element(
        kNodes, {}, [&](std::uint16_t node) { return cluster.stream_files(node).size(); });
  }

  void set_path(const Path& path) {
    for (const auto node : kNodes) {
      if (node != asker) cluster.set_path(asker, node, path);
      cluster.limit_buffers(node, buffers);
    }
  }

  // Checks the rate, the queue and the repeats. With every other seed, the path changes midway.
  void run(const std::function<bool()>& is_done, Shape shape) {
    Path path = draw_path(prng);
    const bool changes = prng.below(2) == 0;
    std::string story = describe(path);
    set_path(path);
    double bytes_possible = 0;
    Nanos changed_at, start_up = start_up_on(path);
    const Nanos limit = cluster.now() + seconds(60);
    for (; !is_done(); cluster.run_for(kStep)) {
      ASSERT_LT(cluster.now(), limit) << story;
      if (changes && changed_at == Nanos{} && bytes_replied > bytes_published / 3) {
        const Nanos left = start_up - std::min(start_up, cluster.now() - begun_at);
        path = draw_path(prng);
        set_path(path);
        story += ", then " + describe(path);
        changed_at = cluster.now();
        start_up = left + start_up_on(path);
      }
      if (cluster.now() - std::max(begun_at, changed_at) > start_up) {
        bytes_possible += bytes_per_second(path) * static_cast<double>(kStep.count) / 1e9;
      }
      if (changed_at != Nanos{} || begun_at == kNever) continue;
      for (const auto node : kNodes) {
        ASSERT_LE(cluster.queue_delay(node, asker).count,
                  queue_max(path).count * (shape == Shape::kEqual ? 1 : 2))
            << story;
      }
    }
    // Replies with entries of unknown sizes are not full.
    const double share_min = shape == Shape::kEqual ? 0.75 : 0.5;
    EXPECT_GE(static_cast<double>(bytes_published), share_min * bytes_possible) << story;
    EXPECT_LE(bytes_replied, bytes_published) << "sent twice: " << story;
    EXPECT_EQ(cluster.messages_dropped(), 0U) << story;
  }

  bool is_whole() { return cluster.any(asker).has_whole_streams() && begun_at != kNever; }

  // Without the help of the others.
  void expect_all_on_disk() {
    std::multiset<std::string> found;
    stream::Store store(cluster.files(asker));
    for (const auto& [name, one] : cluster.any(asker).machine().state().streams.map()) {
      std::vector<std::byte> items;
      for (std::uint64_t at = 1, count = 1; count > 0; at += count) {
        count = store.read(one.id, at, one.last, kMessageBytes, items);
      }
      add_texts(items, found);
    }
    EXPECT_TRUE(found == texts);
    EXPECT_EQ(cluster.health(asker).entries_lost, 0U);
  }

  static void add_texts(machine::Bytes items, std::multiset<std::string>& to) {
    machine::for_each_item<machine::LogItem>(items, [&](const machine::LogItem& item) {
      to.insert(machine::text_of(item.payload));
      return true;
    });
  }

  StreamCluster cluster;
  Prng prng;
  std::uint16_t asker = 3;
  ReplicaCluster::Buffers buffers;
  std::multiset<std::string> texts;
  std::uint64_t entries = 0, bytes_published = 0, bytes_replied = 0;
  Nanos begun_at = kNever;

 private:
  static std::string describe(const Path& path) {
    return absl::StrCat(path.round_trip.count / 1000, " us, ", path.bits_per_second, " b/s");
  }
  // For the window to grow, and for the store to check and flush 400 streams or 250 gaps.
  static Nanos start_up_on(const Path& path) { return path.round_trip * 10 + kStep * 1000; }
  // The smallest of the path's rate, half of the buffers in each round trip, and a message per
  // step.
  static double bytes_per_second(const Path& path) {
    const double message_bytes = 3 * (16 << 10);
    const double turn_ns = static_cast<double>((path.round_trip + kStep * 4).count);
    return std::min({static_cast<double>(path.bits_per_second) / 8,
                     message_bytes * kBuffers.large / 2 * 1e9 / turn_ns,
                     message_bytes * 1e9 / static_cast<double>(kStep.count)});
  }
  static Nanos queue_max(const Path& path) {
    const auto three_messages_ns = 3 * kMessageBytes * 8'000'000'000 / path.bits_per_second;
    return path.round_trip * 2 + Nanos{static_cast<std::int64_t>(three_messages_ns)} +
           milliseconds(10);
  }
};

void for_each_seed(std::uint64_t count, const std::function<void(Transfer&, Shape)>& test) {
  const auto [first, seeds] = seed_range(count);
  for (std::uint64_t seed = first; seed < first + seeds; ++seed) {
    SCOPED_TRACE(testing::Message() << "seed " << seed);
    Transfer transfer(seed);
    test(transfer, static_cast<Shape>(seed % 4));
  }
}

void fall_behind(Transfer& transfer, Shape shape) {
  transfer.cluster.kill(3);
  transfer.fill(shape);
  transfer.cluster.start(3);
}

TEST(StreamPaths, AMemberCatchesUpAtTheRateOfThePath) {
  for_each_seed(8, [](Transfer& transfer, Shape shape) {
    fall_behind(transfer, shape);
    transfer.run([&] { return transfer.is_whole(); }, shape);
    transfer.expect_all_on_disk();
  });
}

TEST(StreamPaths, ManySmallGapsAreRepairedTogether) {
  for_each_seed(4, [](Transfer& transfer, Shape) {
    StreamCluster& cluster = transfer.cluster;
    transfer.publish("t", std::vector<std::size_t>(1000, 100));
    transfer.cut_log();
    cluster.kill(3);
    durable::Bytes& file = cluster.files(3).bytes_of(cluster.stream_files(3).at(0));
    for (std::size_t at = 0, entry = 0; at < file.size(); ++entry) {
      at += stream::size_of_first(std::span(file).subspan(at));
      if (entry % 4 == 0) file.at(at - 1) ^= std::byte{1};
    }
    cluster.start(3);
    transfer.run([&] { return transfer.is_whole(); }, Shape::kInboxes);
    transfer.expect_all_on_disk();
  });
}

TEST(StreamPaths, ABackupReadsAheadFromOtherMembers) {
  for_each_seed(4, [](Transfer& transfer, Shape shape) {
    StreamCluster& cluster = transfer.cluster;
    transfer.fill(shape, 1);
    transfer.shed();
    machine::Request page{.kind = machine::Kind::kBackUp};
    page.after = cluster.told(transfer.asker, page).answer.value;
    std::multiset<std::string> found;
    std::uint64_t asked = 0;
    const auto is_done = [&] {
      for (;; asked = 0) {
        if (asked == 0) {
          ++page.position.value;
          asked = cluster.ask(transfer.asker, page, seconds(5), Consistency::kStale);
        }
        const std::optional<Told> said = cluster.take_answer(asked);
        if (!said) return false;
        EXPECT_TRUE(is_ok(*said));
        if (said->answer.value != 0)
          Transfer::add_texts(machine::AnswerReader(said->bytes).rest(), found);
        if (!said->answer.more) return true;
      }
    };
    transfer.run(is_done, shape);
    EXPECT_TRUE(found == transfer.texts);
  });
}

TEST(StreamPaths, AMemberWithFewBuffersHoldsRepliesBack) {
  Transfer transfer(1);
  fall_behind(transfer, Shape::kEqual);
  transfer.buffers.large = 8;
  transfer.set_path({milliseconds(20), 1'000'000'000});
  transfer.cluster.run_until([&] { return transfer.is_whole(); }, "all entries", seconds(3));
  EXPECT_EQ(transfer.cluster.messages_dropped(), 0U);
  EXPECT_EQ(transfer.bytes_replied, transfer.bytes_published);
}

TEST(StreamPaths, CatchUpContinuesFromAnotherMemberWhenItsSourceDies) {
  Transfer transfer(1);
  fall_behind(transfer, Shape::kVarying);
  transfer.set_path({milliseconds(30), 100'000'000});
  transfer.cluster.run_until([&] { return transfer.bytes_replied > 2 << 20; }, "some entries");
  transfer.cluster.kill(1);
  transfer.cluster.run_until([&] { return transfer.is_whole(); }, "all entries", seconds(3));
  transfer.expect_all_on_disk();
}

// The limit drops the oldest entries all the time, also those that are being fetched.
TEST(StreamPaths, AMemberCatchesUpWithATopicAtItsLimit) {
  Transfer transfer(1);
  StreamCluster& cluster = transfer.cluster;
  cluster.told(1, machine::declare("t", {.bytes_max = 8 << 20}));
  cluster.kill(3);
  transfer.publish("t", std::vector<std::size_t>(600, 16 << 10));
  transfer.cut_log();
  cluster.start(3);
  transfer.set_path({milliseconds(80), 100'000'000});
  cluster.run_until([&] { return transfer.begun_at != kNever; }, "a fetch");
  for (int i = 0; i < 100 && !transfer.is_whole(); ++i) {
    transfer.publish("t", {16 << 10});
    cluster.run_for(milliseconds(20));
  }
  EXPECT_TRUE(transfer.is_whole());
  EXPECT_LE(transfer.bytes_replied, 9U << 20);
}

// The replies take four seconds, far more than the timeout for one of them.
TEST(StreamPaths, ManyReadersOnASlowPathGetEachEntryOnce) {
  Transfer transfer(1);
  StreamCluster& cluster = transfer.cluster;
  cluster.told(1, machine::declare("t", {.copies = 1}));
  transfer.publish("t", std::vector<std::size_t>(80, 60'000));
  transfer.cut_log();
  transfer.shed();
  transfer.set_path(kFarAndSlow);
  std::vector<std::uint64_t> asked;
  for (std::uint64_t at = 1; at <= transfer.entries; ++at) {
    asked.push_back(cluster.ask(transfer.asker, machine::read_stream("t", at), seconds(6),
                                Consistency::kStale));
  }
  for (const std::uint64_t one : asked) {
    EXPECT_EQ(cluster.await(one).answer.count, 1U);
    for (const auto node : kNodes) EXPECT_LT(cluster.queue_delay(node, transfer.asker), seconds(1));
  }
  EXPECT_EQ(transfer.bytes_replied, transfer.bytes_published);
}

// One range in each round trip would take a minute to reach the last stream.
TEST(StreamPaths, ContentsAreComparedAtFullPaceOnALongPath) {
  Transfer transfer(1);
  StreamCluster& cluster = transfer.cluster;
  for (int i = 100; i < 200; ++i) {
    cluster.told(1, machine::declare(absl::StrCat("t", i)));
    transfer.publish(absl::StrCat("t", i), {10});
  }
  cluster.run_for(milliseconds(10));
  transfer.set_path(kFarAndSlow);
  const std::string file = cluster.stream_files(3).back();
  forge_entry(stream::file_key_of(file)->first, 1, cluster.files(3).bytes_of(file));
  cluster.set_step(milliseconds(1));
  cluster.run_until([&] { return cluster.any(3).keeper().differing_peers().count() == 2; },
                    "the difference", seconds(9));
}

TEST(BulkWrites, FillASlowPathAndHoldUpOthersOnlyBriefly) {
  StreamCluster cluster(1, replica_config_of(NodeConfig{}));
  cluster.set_step(kStep);
  const std::uint16_t writer = cluster.follower();
  ASSERT_TRUE(is_ok(cluster.told(writer, machine::declare("t"))));
  cluster.set_all_paths({milliseconds(20), 10'000'000});
  const std::string payload = machine::entry_of(std::string(30'000, '.'));
  std::vector<std::uint64_t> writes(300);
  for (std::uint64_t& write : writes)
    write = cluster.ask(writer, machine::publish("t", {payload}), seconds(60));
  const Nanos begun = cluster.now(), best = milliseconds(7'200);
  cluster.run_for(seconds(4));
  const Nanos asked = cluster.now();
  EXPECT_TRUE(is_ok(cluster.told(writer, machine::put("key", "value"))));
  EXPECT_LE((cluster.now() - asked).count, milliseconds(700).count) << "2 MiB take 1.7 s";
  EXPECT_TRUE(is_ok(cluster.await(writes.back(), seconds(60))));
  EXPECT_LE((cluster.now() - begun).count, (best * 5 / 4).count);
}

}  // namespace
}  // namespace ringroad::consensus
