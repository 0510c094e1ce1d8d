// dist_net_options_t of programs that were built with another release than the library, and options
// that name no node.
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <new>

#include "dataplane/client/dist_net.h"
#include "dataplane/client/dist_registry.h"
#include "tests/unit/host/fake_node.h"

namespace ringroad::host::test {
namespace {

// The struct as the oldest programs were compiled with it.
struct FirstOptions {
  const char* config_file;
  const char* socket;
  const char* name;
  raft_node_id_t node_id;
  std::uint32_t flags;
};

// Puts a struct directly before memory that nobody may read.
class BeforeAWall {
 public:
  explicit BeforeAWall(const FirstOptions& options) {
    const auto page = static_cast<std::size_t>(::getpagesize());
    size_ = 2 * page;
    memory_ = ::mmap(nullptr, size_, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    EXPECT_NE(memory_, MAP_FAILED);
    auto* const wall = static_cast<std::byte*>(memory_) + page;
    EXPECT_EQ(::mprotect(wall, page, PROT_NONE), 0);
    options_ = new (wall - sizeof options) FirstOptions{options};
  }
  ~BeforeAWall() { ::munmap(memory_, size_); }
  BeforeAWall(const BeforeAWall&) = delete;
  BeforeAWall& operator=(const BeforeAWall&) = delete;

  const dist_net_options_t* get() const {
    return reinterpret_cast<const dist_net_options_t*>(options_);
  }

 private:
  std::size_t size_ = 0;
  void* memory_ = nullptr;
  FirstOptions* options_ = nullptr;
};

// The struct of a later release: today's and one more member.
struct LaterOptions {
  dist_net_options_t today;
  std::uint64_t later;
};
constexpr std::uint32_t kLaterSized = std::uint32_t{sizeof(LaterOptions)} << 16;

dist_net_error_t open(const dist_net_options_t* options) {
  dist_net_context_t* context = nullptr;
  const dist_net_error_t error = dist_net_open(options, &context);
  dist_net_close(context);
  return error;
}

TEST(Options, OfTheFirstReleaseAreReadUpToTheirEnd) {
  NodeThread node;
  const BeforeAWall options{{nullptr, node.socket.c_str(), "first", 0, DIST_NET_ACCEPT_LOCAL}};
  EXPECT_EQ(open(options.get()), DIST_NET_SUCCESS) << dist_net_last_error();
}

TEST(Options, ARegistryIgnoresNameAndFlags) {
  NodeThread node;
  const std::string long_name(100, 'x');
  const BeforeAWall options{{nullptr, node.socket.c_str(), long_name.c_str(), 0, 0xffff'ffff}};
  dist_registry_t* registry = nullptr;
  EXPECT_EQ(dist_registry_open(options.get(), &registry), DIST_NET_SUCCESS)
      << dist_net_last_error();
  dist_registry_close(registry);
}

TEST(Options, OfThisReleaseMayTellTheirSize) {
  NodeThread node;
  dist_net_options_t options{};
  options.socket = node.socket.c_str();
  options.flags = DIST_NET_SIZED | DIST_NET_ACCEPT_LOCAL;
  EXPECT_EQ(open(&options), DIST_NET_SUCCESS) << dist_net_last_error();
}

TEST(Options, OfALaterReleaseWorkUnlessTheySetAnUnknownMember) {
  NodeThread node;
  LaterOptions options{};
  options.today.socket = node.socket.c_str();
  options.today.flags = kLaterSized;
  EXPECT_EQ(open(&options.today), DIST_NET_SUCCESS) << dist_net_last_error();
  options.later = std::uint64_t{1} << 63;  // the struct's last byte
  EXPECT_EQ(open(&options.today), DIST_NET_INVALID_ARGUMENT);
}

TEST(Options, ASizeBelowThatOfTheFirstReleaseIsRefused) {
  NodeThread node;
  dist_net_options_t options{};
  options.socket = node.socket.c_str();
  options.flags = std::uint32_t{sizeof(FirstOptions) - 1} << 16;
  EXPECT_EQ(open(&options), DIST_NET_INVALID_ARGUMENT);
}

// Node 1 runs, in the only directory in which the library looks.
class UnnamedNode : public testing::Test {
 protected:
  UnnamedNode() { ::setenv("RINGROAD_RUNTIME_DIR", folder_.c_str(), 1); }
  ~UnnamedNode() override {
    dist_net_shutdown();
    ::unsetenv("RINGROAD_RUNTIME_DIR");
  }

  // Of dist_net_open(), and of dist_registry_open() with empty options and with none.
  static std::vector<dist_net_error_t> open_results() {
    const dist_net_options_t empty{};
    dist_net_context_t* context = nullptr;
    std::vector results{dist_net_open(&empty, &context)};
    dist_net_close(context);
    for (const dist_net_options_t* options : {&empty, static_cast<decltype(&empty)>(nullptr)}) {
      dist_registry_t* registry = nullptr;
      results.push_back(dist_registry_open(options, &registry));
      dist_registry_close(registry);
    }
    return results;
  }
  static dist_net_error_t init(raft_node_id_t id) {
    return dist_net_init(id, nullptr, nullptr, nullptr);
  }

  NodeThread node_;
  const std::string folder_ = std::filesystem::path(node_.socket).parent_path();
};

TEST_F(UnnamedNode, IsTheOnlyOneOfTheMachine) {
  EXPECT_EQ(open_results(), std::vector(3, DIST_NET_SUCCESS));
  ASSERT_EQ(init(DIST_NET_ANY_NODE), DIST_NET_SUCCESS);
  EXPECT_EQ(dist_net_start(nullptr, 0), DIST_NET_SUCCESS);
}

TEST_F(UnnamedNode, IsNotGuessedAmongSeveralUnlessInitNamedOne) {
  std::ofstream(folder_ + "/node-5.sock").close();
  EXPECT_EQ(open_results(), std::vector(3, DIST_NET_INVALID_ARGUMENT));
  EXPECT_EQ(init(DIST_NET_ANY_NODE), DIST_NET_INVALID_ARGUMENT);
  EXPECT_TRUE(std::string_view(dist_net_last_error()).ends_with(": 1, 5")) << dist_net_last_error();
  ASSERT_EQ(init(1), DIST_NET_SUCCESS);
  EXPECT_EQ(open_results(), std::vector(3, DIST_NET_SUCCESS));
}

TEST_F(UnnamedNode, IsUnavailableIfNoneRuns) {
  node_.stop();
  EXPECT_EQ(open_results(), std::vector(3, DIST_NET_UNAVAILABLE));
  EXPECT_EQ(init(DIST_NET_ANY_NODE), DIST_NET_UNAVAILABLE);
}

TEST_F(UnnamedNode, NeverStandsInForANamedOne) {
  ASSERT_EQ(init(2), DIST_NET_SUCCESS);
  EXPECT_EQ(dist_net_start(nullptr, 0), DIST_NET_UNAVAILABLE);
  EXPECT_EQ(open_results(), std::vector(3, DIST_NET_UNAVAILABLE));
}

}  // namespace
}  // namespace ringroad::host::test
