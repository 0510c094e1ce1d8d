// Programs that do not keep to the protocol, each speaking to a whole host channel over its real
// socket and shared memory: whatever they do, the node goes on serving the others, and gets back
// what it gave them. One long file, since its tests share RawProgram, which speaks the protocol.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstring>
#include <fstream>

#include "dataplane/base/prng.h"
#include "dataplane/host/control_attachment.h"
#include "dataplane/host/socket.h"
#include "dataplane/system/spare_descriptor.h"
#include "tests/unit/host/client.h"
#include "tests/unit/host/fake_node.h"

#ifndef F_SEAL_FUTURE_WRITE
#define F_SEAL_FUTURE_WRITE 0x0010
#endif

namespace ringroad::host::test {
namespace {

std::size_t mapped_segments() {
  std::ifstream maps("/proc/self/maps");
  std::size_t count = 0;
  for (std::string line; std::getline(maps, line);) {
    count += line.find("memfd:ringroad") != std::string::npos ? 1 : 0;
  }
  return count;
}
std::ptrdiff_t open_descriptors() {
  return std::ranges::distance(std::filesystem::directory_iterator("/proc/self/fd"));
}

std::uint64_t bytes_taken(const FileDescriptor& memory) {
  struct stat status{};
  EXPECT_EQ(::fstat(memory.get(), &status), 0);
  return static_cast<std::uint64_t>(status.st_blocks) * 512;
}

Hello hello_of_this_release() {
  auto hello = make_message<Hello>();
  hello.version = kChannelVersion;
  return hello;
}

// A program that speaks the protocol by hand, as well or as badly as a test wants.
class RawProgram {
 public:
  explicit RawProgram(const std::string& path) {
    socket = connect_to(*unix_address(path), SOCK_SEQPACKET);
    connected = socket.valid();
  }
  ~RawProgram() {
    if (data != nullptr) ::munmap(data, offer.geometry.segment_bytes);
  }
  RawProgram(const RawProgram&) = delete;
  RawProgram& operator=(const RawProgram&) = delete;

  template <typename Message>
  bool say(const Message& said) {
    return send_message(socket.get(), said) == SocketResult::kDone;
  }
  // The next message; false when the dataplane hung up instead, or says nothing.
  bool hear() {
    heard_ = SocketResult::kAgain;
    return eventually([&] {
             return (heard_ = receive_message(socket.get(), message)) != SocketResult::kAgain;
           }) &&
           heard_ == SocketResult::kDone;
  }
  bool is_hung_up() {
    while (hear()) {
    }
    return heard_ == SocketResult::kClosed;
  }

  bool greet(const char* name = "") {
    auto hello = hello_of_this_release();
    std::strncpy(hello.name, name, sizeof hello.name - 1);
    if (!say(hello) || !hear() || message.as<Offer>() == nullptr) return false;
    offer = *message.as<Offer>();
    memory = std::move(message.descriptors[0]);
    bell = std::move(message.descriptors[1]);
    return true;
  }
  bool map() {
    data = static_cast<std::byte*>(::mmap(nullptr, offer.geometry.segment_bytes,
                                          PROT_READ | PROT_WRITE, MAP_SHARED, memory.get(), 0));
    return data != MAP_FAILED && say(make_message<Mapped>()) && hear() &&
           message.as<Answer>() != nullptr && message.as<Answer>()->reply == Reply::kDone;
  }
  bool attach() { return connected && greet() && map(); }
  // Binds to the type, or ends that.
  template <typename Request = Bind>
  bool bind(std::uint32_t type) {
    auto request = make_message<Request>();
    request.type = type;
    request.mode = static_cast<std::uint32_t>(BindMode::kExclusive);
    if (!say(request) || !hear()) return false;
    if (message.as<Reason>() != nullptr && !hear()) return false;  // of the previous refusal
    return message.as<Answer>()->reply == Reply::kDone;
  }
  bool unbind(std::uint32_t type) { return bind<Unbind>(type); }

  ChannelControl& control() { return *reinterpret_cast<ChannelControl*>(data); }
  void put(const TransmitDescriptor& descriptor) {
    auto* ring = reinterpret_cast<TransmitDescriptor*>(data + offer.geometry.transmit_ring);
    ring[tail_++ % kTransmitRing] = descriptor;
    control().application.transmit_tail.store(tail_, std::memory_order_release);
  }
  Verdict verdict() { return control().verdict.value.load(); }

  FileDescriptor socket, memory, bell;
  SocketMessage message;
  Offer offer{};
  std::byte* data = nullptr;
  bool connected = false;

 private:
  SocketResult heard_ = SocketResult::kAgain;
  std::uint32_t tail_ = 0;
};

// Any test may end by asking this: a well-behaved program attaches, and its message to itself comes
// back.
void expect_alive(const NodeThread& node) {
  std::unique_ptr<Client> program;
  // The node may still be at work to close what others have left.
  ASSERT_TRUE(eventually([&] {
    program = std::make_unique<Client>(node.socket);
    return program->error == DIST_NET_SUCCESS;
  })) << dist_net_last_error();
  ASSERT_EQ(dist_net_bind(*program, 4711, DIST_NET_BIND_EXCLUSIVE), DIST_NET_SUCCESS);
  ASSERT_EQ(program->send(1, 4711, "alive"), DIST_NET_SUCCESS) << dist_net_last_error();
  EXPECT_EQ(program->receive(), "alive");
}

constexpr TransmitDescriptor kGood{0, 1, 7, 0, 1, 4};

// A program that has attached as others do.
struct HostileProgram : testing::Test {
  void SetUp() override { ASSERT_TRUE(program.attach()); }

  NodeThread node;
  RawProgram program{node.socket};
};

TEST_F(HostileProgram, GarbageDescriptorsAreCountedAndEndTheConversation) {
  const std::uint32_t arena = program.offer.geometry.transmit_arena_bytes;
  for (std::uint32_t i = 0; i < kViolationsMax; ++i) {
    EXPECT_EQ(program.verdict(), Verdict::kAttached) << i;
    TransmitDescriptor bad = kGood;
    if (i % 4 == 0) bad.offset = arena + 1;
    if (i % 4 == 1) bad.length = arena + 1;
    if (i % 4 == 2) bad.offset = ~0U, bad.length = 2;  // wraps
    if (i % 4 == 3) bad.options |= 0x80;
    program.put(bad);
    program.control().dataplane_asleep.value.load();
    ASSERT_TRUE(eventually([&] {
      return program.control().dataplane.transmit_head.load() == i + 1 ||
             program.verdict() != Verdict::kAttached;
    }));
  }
  EXPECT_TRUE(eventually([&] { return program.verdict() == Verdict::kGarbage; }));
  EXPECT_TRUE(program.is_hung_up());
  expect_alive(node);
}

TEST(Hostile, RandomDescriptorsAndIndicesHarmNobodyElse) {
  NodeThread node;
  Prng prng{20240607};
  for (int round = 0; round < 40; ++round) {
    RawProgram program{node.socket};
    ASSERT_TRUE(program.attach()) << round;
    auto* words = reinterpret_cast<volatile std::uint64_t*>(program.data);
    const std::uint64_t control_words = program.offer.geometry.transmit_arena / 8;
    // Half the rounds scribble over everything that is shared, geometry-bearing or not; the others
    // keep the indices plausible so that the descriptors are read.
    for (int i = 0; i < 4'000 && program.verdict() == Verdict::kAttached; ++i) {
      if (round % 2 == 0) {
        words[prng.below(control_words)] = prng.next();
      } else {
        TransmitDescriptor random;
        const std::uint64_t bits[2] = {prng.next(), prng.next()};
        std::memcpy(&random, bits, sizeof random);
        if (prng.below(2) == 0)
          random.offset %= 4096, random.length %= 4096, random.options &= 0x1f;
        if (prng.below(4) == 0) random.to = kToPeers;
        program.put(random);
      }
    }
    EXPECT_TRUE(eventually([&] {
      const std::uint64_t one = 1;
      [[maybe_unused]] const auto rang = ::write(program.bell.get(), &one, sizeof one);
      return round % 2 == 0 || program.verdict() != Verdict::kAttached;
    })) << round;
  }
  expect_alive(node);
}

TEST(Hostile, AnIndexThatCannotBeIsGarbage) {
  NodeThread node;
  for (int which = 0; which < 2; ++which) {
    RawProgram program{node.socket};
    ASSERT_TRUE(program.attach());
    auto& indices = program.control().application;
    (which == 0 ? indices.transmit_tail : indices.return_tail).store(0x8000'0000);
    EXPECT_TRUE(eventually([&] { return program.verdict() == Verdict::kGarbage; })) << which;
  }
  expect_alive(node);
}

TEST_F(HostileProgram, ReturnsOfSlotsNeverGivenAreGarbage) {
  auto* returns =
      reinterpret_cast<std::uint32_t*>(program.data + program.offer.geometry.return_ring);
  for (std::uint32_t i = 0; i < kViolationsMax; ++i) returns[i] = i * 0x10001;
  program.control().application.return_tail.store(kViolationsMax);
  EXPECT_TRUE(eventually([&] { return program.verdict() == Verdict::kGarbage; }));
  expect_alive(node);
}

TEST_F(HostileProgram, TheSegmentCanNeitherShrinkNorGrowNorBePunchedNorBeMappedAnew) {
  const int memory = program.memory.get();
  const auto bytes = static_cast<off_t>(program.offer.geometry.segment_bytes);
  EXPECT_NE(::ftruncate(memory, 0), 0);
  EXPECT_NE(::ftruncate(memory, bytes / 2), 0);
  EXPECT_NE(::ftruncate(memory, bytes * 2), 0);
  EXPECT_NE(::fallocate(memory, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, bytes), 0);
  EXPECT_NE(::madvise(program.data, static_cast<std::size_t>(bytes), MADV_REMOVE), 0);
  EXPECT_NE(::fcntl(memory, F_ADD_SEALS, F_SEAL_WRITE), 0);
  EXPECT_NE(::pwrite(memory, "x", 1, 0), 1);
  EXPECT_EQ(::mmap(nullptr, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, memory, 0), MAP_FAILED);
  // Opened again by its name under /proc: the seals are the inode's, not the descriptor's.
  const std::string again = "/proc/self/fd/" + std::to_string(memory);
  const FileDescriptor reopened{::open(again.c_str(), O_RDWR | O_CLOEXEC)};
  ASSERT_TRUE(reopened.valid());
  EXPECT_NE(::ftruncate(reopened.get(), 0), 0);
  EXPECT_NE(::fallocate(reopened.get(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, bytes), 0);
  EXPECT_EQ(::mmap(nullptr, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, reopened.get(), 0),
            MAP_FAILED);
  expect_alive(node);
}

// The rings are filled at once, the arenas as they are used: a hole there reads as zeros.
TEST(Hostile, HolesPunchedBeforeTheSealHarmNobody) {
  NodeThread node;
  RawProgram program{node.socket};
  ASSERT_TRUE(program.greet());
  const auto bytes = static_cast<off_t>(program.offer.geometry.segment_bytes);
  ASSERT_EQ(::fallocate(program.memory.get(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, bytes),
            0);
  ASSERT_TRUE(program.map());
  EXPECT_GE(bytes_taken(program.memory), program.offer.geometry.transmit_arena);
  ASSERT_TRUE(program.bind(7));
  TransmitDescriptor last = kGood;
  last.offset = program.offer.geometry.transmit_arena_bytes - 64;
  program.put(last);
  EXPECT_TRUE(eventually([&] { return program.control().dataplane.receive_tail.load() == 1; }));
  expect_alive(node);
}

TEST(Hostile, MalformedSocketMessagesAreHungUpOn) {
  NodeThread node;
  const auto hung_up_after = [&](std::span<const std::byte> bytes, bool attached) {
    RawProgram program{node.socket};
    if (attached && !program.attach()) return false;
    return ::send(program.socket.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL) >= 0 &&
           program.is_hung_up();
  };
  std::vector<std::byte> huge(64 * 1024, std::byte{0x5a});
  auto flags = hello_of_this_release();
  flags.flags = 0x100;
  auto short_hello = hello_of_this_release();
  short_hello.header.bytes = 8;
  auto bad_mode = make_message<Bind>();
  bad_mode.mode = 77;
  for (const bool attached : {false, true}) {
    EXPECT_TRUE(hung_up_after(huge, attached));
    EXPECT_TRUE(hung_up_after(std::span{huge}.first(3), attached));
    EXPECT_TRUE(hung_up_after(std::span{huge}.first(kSocketMessageMax), attached));
    EXPECT_TRUE(hung_up_after(std::as_bytes(std::span{&flags, 1}), attached));
    EXPECT_TRUE(hung_up_after(std::as_bytes(std::span{&short_hello, 1}), attached));
    EXPECT_TRUE(hung_up_after(std::as_bytes(std::span{&bad_mode, 1}), attached));
  }
  // Before its time.
  const auto mapped = make_message<Mapped>();
  EXPECT_TRUE(hung_up_after(std::as_bytes(std::span{&mapped, 1}), false));
  EXPECT_TRUE(hung_up_after(std::as_bytes(std::span{&mapped, 1}), true));
  expect_alive(node);
}

TEST(Hostile, AnotherVersionIsToldWhatToRestart) {
  NodeThread node;
  for (const std::uint32_t version : {kChannelVersion - 1, kChannelVersion + 1}) {
    RawProgram program{node.socket};
    auto hello = hello_of_this_release();
    hello.version = version;
    hello.flags = ~std::uint32_t{0};  // another version has other flags
    ASSERT_TRUE(program.say(hello) && program.hear());
    ASSERT_NE(program.message.as<Answer>(), nullptr);
    EXPECT_EQ(program.message.as<Answer>()->reply, Reply::kVersion);
    ASSERT_TRUE(program.hear() && program.message.as<Reason>() != nullptr);
    EXPECT_STREQ(program.message.as<Reason>()->text,
                 version < kChannelVersion ? kLibraryIsOlder : kNodeIsOlder);
  }
}

TEST(Hostile, DescriptorsNobodyAskedForAreClosed) {
  NodeThread node;
  const std::ptrdiff_t before = open_descriptors();
  {
    RawProgram program{node.socket};
    const int unwanted[] = {0, 1, 2, 0};
    ASSERT_EQ(send_message(program.socket.get(), make_message<Hello>(), unwanted),
              SocketResult::kDone);
    EXPECT_TRUE(program.is_hung_up());
  }
  EXPECT_TRUE(eventually([&] { return open_descriptors() == before; }));
}

TEST(Hostile, AFloodOfConnectionsLeavesRoomOnceItIsOver) {
  NodeThread node;
  std::vector<std::unique_ptr<RawProgram>> flood;
  for (int i = 0; i < 200; ++i) flood.push_back(std::make_unique<RawProgram>(node.socket));
  flood.clear();
  EXPECT_TRUE(eventually([&] { return node.attached == 0; }));
  expect_alive(node);
}

TEST(Hostile, SilentConnectionsKeepNobodyOut) {
  NodeThread node;
  std::vector<std::unique_ptr<RawProgram>> silent;
  for (int i = 0; i < 64; ++i) silent.push_back(std::make_unique<RawProgram>(node.socket));
  RawProgram program{node.socket};
  EXPECT_TRUE(program.attach());
  auto control = ControlAttachment::connect(node.socket);
  ASSERT_TRUE(control.ok()) << control.status();
  EXPECT_TRUE(
      eventually([&] { return (*control)->greet() == ControlAttachment::Greeting::kAttached; }));
}

// The server's clock stands still, so none of them is ever late.
TEST(Hostile, NobodyWaitsUntilSilentConnectionsAreLate) {
  const TemporaryDirectory directory;
  FakeNode node(NodeId{1}, {NodeId{2}});
  const std::string path = directory / "node-1.sock";
  const auto server = HostServer::create(server_config(path, node));
  ASSERT_TRUE(server.ok()) << server.status();
  std::vector<std::unique_ptr<RawProgram>> silent;
  for (int i = 0; i < 64; ++i) {
    silent.push_back(std::make_unique<RawProgram>(path));
    (*server)->service(seconds(1));
  }
  RawProgram program{path};
  ASSERT_TRUE(program.say(hello_of_this_release()));
  (*server)->service(seconds(1));
  ASSERT_TRUE(program.hear());
  EXPECT_NE(program.message.as<Offer>(), nullptr);
}

// As when many programs start together.
TEST(Hostile, AProgramThatLosesItsSeatTriesAgain) {
  NodeThread node;
  const std::string path = node.socket + "2";
  const auto crowded = UnixListener::open(path, {});
  ASSERT_TRUE(crowded.ok()) << crowded.status();
  std::thread hangs_up{[&] {
    FileDescriptor seat;
    for (int i = 0; i < 3; ++i) {
      seat.reset();
      const bool has_come = eventually([&] {
        return (seat = FileDescriptor{::accept(crowded->get(), nullptr, nullptr)}).valid();
      });
      if (!has_come) return;
    }
    EXPECT_EQ(::rename(node.socket.c_str(), path.c_str()), 0);
  }};
  EXPECT_EQ(Client(path).error, DIST_NET_SUCCESS) << dist_net_last_error();
  hangs_up.join();
}

// ---- places ----

struct FullNode : testing::Test {
  static constexpr std::uint32_t kPlaces = 3;

  // Programs are processes.
  void start_program(const char* name) {
    const pid_t child = ::fork();
    if (child == 0) {
      RawProgram program{node.socket};
      if (!program.connected || !program.greet(name) || !program.map()) ::_exit(1);
      for (;;) ::pause();
    }
    children.push_back(child);
    ASSERT_TRUE(eventually([&] { return node.attached == children.size(); })) << name;
  }
  void SetUp() override {
    for (const char* name : {"worker", "worker-2", "server"}) start_program(name);
  }
  void TearDown() override {
    for (const pid_t child : children) ::kill(child, SIGKILL);
    for (const pid_t child : children) ::waitpid(child, nullptr, 0);
  }

  NodeThread node{{}, [](HostServerConfig& config) { config.limits.applications_max = kPlaces; }};
  std::vector<pid_t> children;
};

TEST_F(FullNode, TellsItsLimitAndWhoHasThePlaces) {
  const Client late(node.socket);
  EXPECT_EQ(late.error, DIST_NET_LIMIT_REACHED);
  EXPECT_STREQ(dist_net_last_error(),
               "DIST_NET_LIMIT_REACHED: /limits/applications_max is 3, and as many programs are "
               "attached: worker (2 times), server");
}

TEST_F(FullNode, HasRoomForToolsHoweverManyThereWere) {
  std::vector<std::unique_ptr<Client>> tools;
  for (int i = 0; i < 50; ++i) {
    tools.push_back(std::make_unique<Client>(node.socket, nullptr, DIST_NET_TOOL));
    ASSERT_EQ(tools.back()->error, DIST_NET_SUCCESS) << i << ": " << dist_net_last_error();
  }
  EXPECT_EQ(Client(node.socket).error, DIST_NET_LIMIT_REACHED) << "a program";
}

TEST(Places, AProgramHasSomeAttachmentsInOnePlace) {
  NodeThread node{{}, [](HostServerConfig& config) { config.limits.applications_max = 1; }};
  std::vector<std::unique_ptr<Client>> all;
  for (int i = 0; i < 4; ++i) {
    all.push_back(std::make_unique<Client>(node.socket));
    EXPECT_EQ(all.back()->error, DIST_NET_SUCCESS) << i << ": " << dist_net_last_error();
  }
  EXPECT_EQ(Client(node.socket).error, DIST_NET_LIMIT_REACHED);
}

TEST(Places, AsManyProgramsAttachAsTheLimitAllows) {
  raise_file_limit();  // as the dataplane does; a login shell allows only 1,024
  NodeThread node{{}, [](HostServerConfig& config) {
                    config.limits.applications_max = kProgramsMax;
                    config.limits.application_arena_bytes = 64 * 1024;
                    config.limits.message_bytes_max = 4 * 1024;
                  }};
  std::vector<std::unique_ptr<RawProgram>> all;
  for (std::uint32_t i = 0; i < kProgramsMax; ++i) {
    all.push_back(std::make_unique<RawProgram>(node.socket));
    ASSERT_TRUE(all.back()->attach()) << i;
    ASSERT_TRUE(all.back()->bind(i)) << i;
  }
  ASSERT_TRUE(eventually([&] { return node.attached == kProgramsMax; }));
  TransmitDescriptor to_last = kGood;
  to_last.type = kProgramsMax - 1;
  all.front()->put(to_last);
  EXPECT_TRUE(eventually([&] { return all.back()->control().dataplane.receive_tail.load() == 1; }));
}

TEST(Places, AProgramOfFewMessagesTakesLittleMemory) {
  NodeThread node{{}, [](HostServerConfig& config) {
                    config.limits.application_arena_bytes = 16 * 1024 * 1024;
                  }};
  RawProgram program{node.socket};
  ASSERT_TRUE(program.attach());
  EXPECT_GE(program.offer.geometry.segment_bytes, 32u << 20);
  EXPECT_LE(bytes_taken(program.memory), 1u << 20);
}

// A child that was forked before its parent was killed still holds the parent's socket.
TEST(Hostile, AKilledProgramsChildDoesNotKeepItsType) {
  NodeThread node;
  int told[2];
  ASSERT_EQ(::pipe2(told, O_CLOEXEC), 0);
  const pid_t server = ::fork();
  if (server == 0) {
    RawProgram program{node.socket};
    if (!program.attach() || !program.bind(7)) ::_exit(1);
    const pid_t child = ::fork();
    if (child == 0) {
      for (;;) ::pause();
    }
    (void)!::write(told[1], &child, sizeof child);
    for (;;) ::pause();
  }
  pid_t child = 0;
  ASSERT_EQ(::read(told[0], &child, sizeof child), static_cast<ssize_t>(sizeof child));
  const Client again(node.socket);
  EXPECT_EQ(dist_net_bind(again, 7, DIST_NET_BIND_EXCLUSIVE), DIST_NET_TYPE_TAKEN);
  EXPECT_TRUE(
      std::string(dist_net_last_error()).ends_with(" (process " + std::to_string(server) + ")"))
      << dist_net_last_error();
  ::kill(server, SIGKILL);
  ::waitpid(server, nullptr, 0);
  EXPECT_TRUE(eventually(
      [&] { return dist_net_bind(again, 7, DIST_NET_BIND_EXCLUSIVE) == DIST_NET_SUCCESS; }));
  EXPECT_EQ(::kill(child, SIGKILL), 0) << "it lived";
}

TEST(Hostile, AFloodOfProgramsLeavesRoomOnceItIsOver) {
  NodeThread node;
  std::vector<std::unique_ptr<RawProgram>> flood;
  for (int i = 0; i < 40; ++i) {
    flood.push_back(std::make_unique<RawProgram>(node.socket));
    EXPECT_TRUE(flood.back()->attach());
  }
  flood.clear();
  EXPECT_TRUE(eventually([&] { return node.attached == 0; }));
  expect_alive(node);
}

TEST(Hostile, NamesThatWouldBeGivenToOthersKeepNobodyOut) {
  NodeThread node;
  std::vector<std::unique_ptr<RawProgram>> programs;
  std::string own;
  std::ifstream("/proc/self/comm") >> own;
  for (const std::string& name : {own, own + "-2", own + "-5", own + "-16"}) {
    programs.push_back(std::make_unique<RawProgram>(node.socket));
    ASSERT_TRUE(programs.back()->greet(name.c_str()) && programs.back()->map()) << name;
  }
  while (programs.size() < 16) {
    programs.push_back(std::make_unique<RawProgram>(node.socket));
    ASSERT_TRUE(programs.back()->attach()) << programs.size();
  }
}

TEST(Hostile, OneProgramCannotTakeAllBindingsOfTheNode) {
  NodeThread node;
  constexpr std::uint32_t kEach = 4'096 / 64;  // of LimitsConfig's 64 applications
  RawProgram greedy{node.socket}, modest{node.socket};
  ASSERT_TRUE(greedy.attach() && modest.attach());
  for (std::uint32_t type = 0; type < kEach; ++type) ASSERT_TRUE(greedy.bind(type)) << type;
  EXPECT_FALSE(greedy.bind(kEach));
  EXPECT_EQ(greedy.message.as<Answer>()->reply, Reply::kTooMany);
  EXPECT_TRUE(greedy.bind(0));  // is bound already
  EXPECT_TRUE(modest.bind(kEach));
  EXPECT_FALSE(modest.bind(0));
  EXPECT_EQ(modest.message.as<Answer>()->reply, Reply::kTaken);
  // Unbinding frees a place only if the type was bound.
  EXPECT_TRUE(greedy.unbind(kEach));
  EXPECT_FALSE(greedy.bind(kEach + 1));
  EXPECT_TRUE(greedy.unbind(0));
  EXPECT_TRUE(greedy.bind(kEach + 1));
  // Refused bindings take no places.
  for (std::uint32_t type = 1; type < kEach; ++type) {
    ASSERT_TRUE(modest.bind(1'000 + type)) << type;
  }
  EXPECT_FALSE(modest.bind(2'000));
  expect_alive(node);
}

TEST(Hostile, OneThatNeverFinishesAttachingIsLate) {
  TemporaryDirectory directory;
  FakeNode node{NodeId{1}, {NodeId{2}}};
  auto server = HostServer::create(server_config(directory.path() + "/s", node));
  ASSERT_TRUE(server.ok()) << server.status();
  HostServer& host = **server;
  RawProgram silent{directory.path() + "/s"}, slow{directory.path() + "/s"};
  host.service(Nanos{0});
  ASSERT_TRUE(slow.say(hello_of_this_release()));
  host.service(seconds(1));
  EXPECT_EQ(host.next_deadline(), seconds(2));
  host.service(seconds(2));
  EXPECT_EQ(host.statistics().late, 1U);
  host.service(seconds(3));
  EXPECT_EQ(host.statistics().late, 2U);
  EXPECT_EQ(host.next_deadline(), kNever);
  EXPECT_TRUE(silent.is_hung_up());
  EXPECT_TRUE(slow.is_hung_up());
}

TEST(Hostile, OneThatNeverReadsBlocksOnlyItself) {
  NodeThread node;
  RawProgram program{node.socket};
  ASSERT_TRUE(program.attach() && program.bind(7));
  // Sends to itself for ever and reads neither messages nor completions.
  for (std::uint32_t i = 0; i < 3 * kCompletionRing; ++i) {
    TransmitDescriptor descriptor = kGood;
    descriptor.token = static_cast<std::uint16_t>(2 * i);  // never consecutive: a completion each
    const bool has_room = eventually([&] {
      const std::uint32_t ended = program.control().dataplane.completion_tail.load();
      if (ended >= flow::ReceiveLedger::kQueueMessages * 3 / 4) return true;
      return i - program.control().dataplane.transmit_head.load() < kTransmitRing;
    });
    ASSERT_TRUE(has_room) << i;
    if (i - program.control().dataplane.transmit_head.load() >= kTransmitRing) break;
    program.put(descriptor);
  }
  EXPECT_LE(program.control().dataplane.receive_tail.load(), kReceiveSlots);
  EXPECT_EQ(program.verdict(), Verdict::kAttached);
  expect_alive(node);
}

TEST(Hostile, KilledProgramsGiveEverythingBack) {
  NodeThread node;
  node.node.peer(2).answers = false;  // some die with messages in flight
  const std::size_t segments = mapped_segments();
  const std::ptrdiff_t descriptors = open_descriptors();
  expect_alive(node);
  ASSERT_TRUE(eventually([&] { return node.attached == 0; }));
  for (int round = 0; round < 20; ++round) {
    const pid_t child = ::fork();
    if (child == 0) {
      RawProgram program{node.socket};
      if (!program.attach() || !program.bind(7)) ::_exit(1);
      // Sends to the silent peer and to itself, and never returns what it receives.
      for (std::uint32_t i = 0;; ++i) {
        if (i - program.control().dataplane.transmit_head.load() >= kTransmitRing) continue;
        TransmitDescriptor descriptor = kGood;
        descriptor.to = i % 2 == 0 ? 1 : 2;
        descriptor.token = static_cast<std::uint16_t>(i);
        program.put(descriptor);
      }
    }
    ASSERT_GT(child, 0);
    EXPECT_TRUE(eventually([&] { return node.attached == 1; })) << round;
    ::kill(child, SIGKILL);
    int status = 0;
    ASSERT_EQ(::waitpid(child, &status, 0), child);
    EXPECT_TRUE(WIFSIGNALED(status));
    EXPECT_TRUE(eventually([&] { return node.attached == 0; })) << round;
  }
  EXPECT_TRUE(eventually([&] {
    return mapped_segments() == segments && open_descriptors() == descriptors;
  })) << mapped_segments()
      << " segments, " << open_descriptors() << " descriptors";
  expect_alive(node);
}

TEST_F(HostileProgram, ABellThatIsRungForEverOrMadeBlockingStopsNobody) {
  // Fill the counter, then make the shared file description blocking.
  const std::uint64_t most = ~std::uint64_t{0} - 1;
  EXPECT_EQ(::write(program.bell.get(), &most, sizeof most), 8);
  EXPECT_EQ(::fcntl(program.bell.get(), F_SETFL, 0), 0);
  expect_alive(node);
  std::uint64_t drained = 0;
  EXPECT_EQ(::read(program.bell.get(), &drained, sizeof drained), 8);
  expect_alive(node);
}

TEST(Server, ListensAtASocketOfItsOwnForItsGroup) {
  TemporaryDirectory directory;
  FakeNode node{NodeId{1}, {}};
  const auto config = server_config(directory.path() + "/s", node);
  const auto first = HostServer::create(config);
  ASSERT_TRUE(first.ok()) << first.status();
  struct stat status{};
  ASSERT_EQ(::stat(config.socket.c_str(), &status), 0);
  EXPECT_EQ(status.st_mode & 0777, 0660U);
  EXPECT_FALSE(HostServer::create(config).ok()) << "in use";
  auto unknown_group = server_config(directory.path() + "/g", node);
  unknown_group.group = "no-such-group-here";
  EXPECT_FALSE(HostServer::create(unknown_group).ok());
}

}  // namespace
}  // namespace ringroad::host::test
