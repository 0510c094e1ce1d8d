#include "dataplane/base/service_table.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstring>
#include <memory>
#include <set>
#include <string>
#include <thread>

namespace ringroad {
namespace {

ServiceRecord service(const std::string& type, const std::string& name, std::uint32_t node = 1) {
  ServiceRecord record;
  record.node = node;
  std::memcpy(record.type, type.data(), type.size());
  std::memcpy(record.name, name.data(), name.size());
  return record;
}

class ServiceTableTest : public testing::Test {
 protected:
  ServiceTableTest() { table_->open_for(NodeId{3}); }

  std::set<std::string> names(std::string_view type) const {
    std::set<std::string> names;
    table_->for_each(type, [&](std::uint32_t, const ServiceFacts& facts) {
      return names.insert(facts.name).second;
    });
    return names;
  }

  const std::unique_ptr<ServiceTable> table_ = std::make_unique<ServiceTable>();
};

using Names = std::set<std::string>;

TEST_F(ServiceTableTest, FindsTheServicesOfATypeAndOfAll) {
  EXPECT_TRUE(table_->is_readable());
  EXPECT_EQ(table_->node(), 3u);
  EXPECT_EQ(names(""), Names{});
  table_->put(0, service("inference", "a"));
  table_->put(kServiceSlots - 1, service("inference", "b"));
  table_->put(7, service("storage", "c"));
  EXPECT_EQ(names("inference"), (Names{"a", "b"}));
  EXPECT_EQ(names("storage"), Names{"c"});
  EXPECT_EQ(names("infer"), Names{});
  EXPECT_EQ(names(""), (Names{"a", "b", "c"}));
}

TEST_F(ServiceTableTest, FollowsServicesThatGoAndSlotsThatGetAnotherType) {
  for (std::uint32_t slot = 0; slot < 5; ++slot) {
    table_->put(slot, service("inference", std::to_string(slot)));
  }
  table_->remove(2);  // in the middle of the list
  table_->remove(2);
  table_->remove(4);  // its head
  table_->put(0, service("storage", "0"));
  table_->put(1, service("inference", "new"));
  EXPECT_EQ(names("inference"), (Names{"new", "3"}));
  EXPECT_EQ(names("storage"), Names{"0"});
  table_->put(2, service("storage", "2"));
  EXPECT_EQ(names("storage"), (Names{"0", "2"}));
}

TEST_F(ServiceTableTest, ChangesItsVersionWithEachChange) {
  const std::uint64_t before = table_->version();
  EXPECT_EQ(before % 2, 0u);
  table_->confirm(seconds(1));
  table_->set_network(0b101, true);
  EXPECT_EQ(table_->version(), before) << "no service has changed";
  table_->put(1, service("inference", "a"));
  const std::uint64_t after = table_->version();
  EXPECT_NE(after, before);
  EXPECT_EQ(after % 2, 0u);
  table_->remove(1);
  EXPECT_NE(table_->version(), after);
}

TEST_F(ServiceTableTest, LeadsNoReaderPastItsEnds) {
  ServiceRecord wrong = service("inference", "a");
  wrong.endpoint_count = wrong.metadata_bytes = 1'000'000;
  std::ranges::fill(wrong.zone, 'z');
  std::ranges::fill(wrong.endpoints[15].address, 'e');
  std::ranges::fill(wrong.metadata, 'm');
  table_->put(0, wrong);
  ServiceRecord read;
  ASSERT_TRUE(table_->read(0, read));
  EXPECT_EQ(read.endpoint_count, kServiceEndpointsMax);
  EXPECT_EQ(read.metadata_bytes, kServiceMetadataMax);
  EXPECT_EQ(std::strlen(read.zone), kServiceZoneBytes - 1);
  EXPECT_EQ(std::strlen(read.endpoints[15].address), kServiceAddressBytes - 1);
  EXPECT_EQ(std::strlen(read.metadata), kServiceMetadataMax);
  // A slot ends with the link to the next one, and its list.
  auto* const bytes = reinterpret_cast<std::byte*>(table_.get());
  std::memset(bytes + table_->slot_offset(0) + ServiceTable::slot_bytes() - 8, 0xff, 4);
  EXPECT_EQ(names("inference"), Names{"a"});
}

TEST_F(ServiceTableTest, IsStaleWithoutConfirmation) {
  table_->confirm(seconds(10));
  EXPECT_FALSE(table_->is_stale(seconds(13)));
  EXPECT_TRUE(table_->is_stale(seconds(13) + Nanos{1}));
}

TEST_F(ServiceTableTest, TellsWhereTheBytesOfASlotAre) {
  EXPECT_LT(table_->slot_offset(0), 64u * 1024) << "the part that is always used is small";
  EXPECT_EQ(table_->slot_offset(9) - table_->slot_offset(8), ServiceTable::slot_bytes());
  EXPECT_LE(table_->slot_offset(kServiceSlots - 1) + ServiceTable::slot_bytes(),
            sizeof(ServiceTable));
}

TEST_F(ServiceTableTest, AReaderFindsItsWayBackFromASlotThatGetsAnotherType) {
  table_->put(100, service("inference", "stays", 100));
  table_->put(1, service("inference", "moves", 1));
  std::vector<std::uint32_t> visited;
  table_->for_each("inference", [&](std::uint32_t slot, const ServiceFacts&) {
    if (slot == 1) table_->put(1, service("storage", "moves", 1));
    visited.push_back(slot);
    return true;
  });
  EXPECT_EQ(visited, (std::vector<std::uint32_t>{1, 100}));
}

// While others come and go around it, a service is found at each look, and never half of one.
TEST_F(ServiceTableTest, ReadersNeverMissAServiceThatStays) {
  table_->put(100, service("inference", "stays", 100));
  std::atomic<bool> is_over{false};
  std::atomic<std::uint64_t> reads{0};
  std::thread writer{[&] {
    for (std::uint32_t i = 0; i < 20'000; ++i) {
      const std::uint32_t slot = i % 7;
      const bool is_of_type = i % 3 != 0;
      table_->put(slot, service(is_of_type ? "inference" : "storage", std::to_string(slot), slot));
      if (i % 5 == 0) table_->remove((i + 3) % 7);
      // Readers need a moment between two changes now and then.
      const std::uint64_t before = reads;
      while (i % 64 == 0 && reads == before) std::this_thread::yield();
    }
    is_over = true;
  }};
  std::uint64_t missed = 0, torn = 0;
  while (!is_over) {
    bool is_found = false;
    table_->read_steadily([&] {
      is_found = false;
      table_->for_each("inference", [&](std::uint32_t slot, const ServiceFacts& facts) {
        if (facts.node != slot) ++torn;
        is_found |= slot == 100;
        return true;
      });
    });
    // After many attempts a reader takes what it has. One that is lost all the same is a fault.
    if (!is_found) ++missed;
    ++reads;
  }
  writer.join();
  EXPECT_EQ(torn, 0u);
  EXPECT_EQ(missed, 0u);
}

TEST(ServiceWord, IsVisibleAndNotLong) {
  EXPECT_TRUE(is_service_word("inference/gpu-1"));
  EXPECT_TRUE(is_service_word(std::string(55, 'a')));
  EXPECT_FALSE(is_service_word(std::string(56, 'a')));
  for (const char* wrong : {"", "two words", "tab\t", "\xc3\xa4", "\"", "a'b", "a\\b", "\x7f"}) {
    EXPECT_FALSE(is_service_word(wrong)) << wrong;
  }
}

}  // namespace
}  // namespace ringroad
