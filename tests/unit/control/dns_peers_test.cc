// Looking nodes up at resolvers of this test, on loopback sockets of its own.
#include "control/discovery/dns_peers.h"

#include <arpa/inet.h>
#include <gmock/gmock.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <atomic>
#include <map>
#include <mutex>
#include <thread>

#include "asio/executor_work_guard.hpp"
#include "dataplane/base/check.h"
#include "dataplane/base/limits.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/file_descriptor.h"
#include "dataplane/system/text.h"
#include "dns_message.h"
#include "tests/sanitized.h"
#include "tests/without_threads.h"

namespace ringroad::control::test {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

constexpr unsigned kA = 1, kPtr = 12, kTxt = 16, kSrv = 33;

// Faults in a resolver's answers.
enum class Fault {
  kNone,
  kEmpty,    // there are no records
  kSpoilt,   // the last byte is missing
  kCutOff,   // it says that the whole answer takes TCP, and takes no TCP
  kFailing,  // it says that it can't answer
};

// Answers what it was told to, and that there is no such name to all else.
class FakeResolver {
 public:
  explicit FakeResolver(bool answers = true) : answers_(answers) {
    own_.sin_family = AF_INET;
    own_.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof own_;
    RR_CHECK(::bind(socket_.get(), reinterpret_cast<sockaddr*>(&own_), size) == 0);
    RR_CHECK(::getsockname(socket_.get(), reinterpret_cast<sockaddr*>(&own_), &size) == 0);
    address_ = "127.0.0.1:" + std::to_string(ntohs(own_.sin_port));
    const timeval patience{.tv_sec = 0, .tv_usec = 20'000};
    RR_CHECK(::setsockopt(socket_.get(), SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience) == 0);
    thread_ = std::thread([this] { run(); });
  }
  ~FakeResolver() {
    is_stopped_ = true;
    thread_.join();
  }

  void set(const std::vector<std::string>& labels, unsigned type, unsigned ttl,
           const std::vector<std::string>& data) {
    const std::lock_guard lock(mutex_);
    std::vector<std::string>& records = records_[{name_bytes(labels), type}];
    records.clear();
    for (const std::string& one : data) {
      records.push_back(record_bytes("\xc0\x0c", type, ttl, one));
    }
  }
  void clear() {
    const std::lock_guard lock(mutex_);
    records_.clear();
  }
  void set_fault(Fault fault) { fault_ = fault; }
  // The kernel refuses all questions from now on. The port stays taken, so no other test gets it.
  void refuse() {
    RR_CHECK(::connect(socket_.get(), reinterpret_cast<sockaddr*>(&own_), sizeof own_) == 0);
  }
  const std::string& address() const { return address_; }
  int questions() const { return questions_; }

 private:
  void run() {
    char question[512];
    while (!is_stopped_) {
      sockaddr_in from{};
      socklen_t size = sizeof from;
      const ssize_t got = ::recvfrom(socket_.get(), question, sizeof question, 0,
                                     reinterpret_cast<sockaddr*>(&from), &size);
      if (got < 17) continue;
      ++questions_;
      if (!answers_) continue;
      const std::string answer = answer_to({question, static_cast<std::size_t>(got)});
      ::sendto(socket_.get(), answer.data(), answer.size(), 0, reinterpret_cast<sockaddr*>(&from),
               size);
    }
  }
  std::string answer_to(const std::string& question) {
    const std::size_t end = question.find('\0', 12);
    const std::string name = question.substr(12, end - 11);
    const unsigned type = static_cast<unsigned char>(question[end + 2]);
    const unsigned id = static_cast<unsigned>(static_cast<unsigned char>(question[0])) << 8 |
                        static_cast<unsigned char>(question[1]);
    const std::lock_guard lock(mutex_);
    const auto found = records_.find({name, type});
    const bool is_known = found != records_.end();
    const Fault fault = fault_;
    unsigned flags = is_known ? 0x8180 : 0x8183;
    if (fault == Fault::kCutOff) flags |= 0x0200;
    if (fault == Fault::kFailing) flags = 0x8182;
    const bool has_records = is_known && (fault == Fault::kNone || fault == Fault::kSpoilt);
    std::string answer = answer_message(
        name, has_records ? found->second : std::vector<std::string>{}, id, type, flags);
    if (fault == Fault::kSpoilt && has_records) answer.resize(answer.size() - 1);
    return answer;
  }

  const bool answers_;
  std::atomic<bool> is_stopped_ = false;
  std::atomic<Fault> fault_ = Fault::kNone;
  std::atomic<int> questions_ = 0;
  FileDescriptor socket_{::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0)};
  sockaddr_in own_{};
  std::string address_;
  std::mutex mutex_;
  std::map<std::pair<std::string, unsigned>, std::vector<std::string>> records_;
  std::thread thread_;
};

class DnsTest : public testing::Test {
 protected:
  DnsTest() {
    resolver_.set({"_ringroad", "_udp", "demo", "test"}, kPtr, 600, {label("one"), label("two")});
    for (const char* node : {"one", "two"}) {
      const std::string host = name_bytes({node, "demo", "test"});
      resolver_.set(labels(node), kSrv, 300, {std::string(4, '\0') + number_bytes(8899) + host});
    }
    resolver_.set(labels("two"), kTxt, 300,
                  {"\x0d"
                   "cluster=other"});
    resolver_.set({"one", "demo", "test"}, kA, 60, {std::string("\x0a\x00\x01\x01", 4)});
    resolver_.set({"two", "demo", "test"}, kA, 60, {std::string("\x0a\x00\x01\x02", 4)});
  }
  static std::vector<std::string> labels(const std::string& node) {
    return {node, "_ringroad", "_udp", "demo", "test"};
  }
  static std::string label(const std::string& node) { return name_bytes(labels(node)); }

  DnsQuestion question(const std::string& cluster = "demo") const {
    return {.domain = "demo.test", .resolvers = {resolver_.address()}, .cluster = cluster};
  }
  std::vector<std::string> found_by(const DnsQuestion& asked) const {
    const auto nodes = look_up_nodes(asked, is_stopped_);
    if (!nodes.ok()) return {std::string(nodes.status().message())};
    std::vector<std::string> texts;
    for (const IpAddress& address : nodes->addresses) texts.push_back(to_string(address));
    return texts;
  }

  FakeResolver resolver_;
  std::atomic<bool> is_stopped_ = false;
};

TEST_F(DnsTest, FindsTheNodesOfTheCluster) {
  EXPECT_EQ(found_by(question()), std::vector<std::string>{"10.0.1.1"});
  EXPECT_EQ(found_by(question("other")), (std::vector<std::string>{"10.0.1.1", "10.0.1.2"}))
      << "one does not say whose it is";
  const auto nodes = look_up_nodes(question(), is_stopped_);
  ASSERT_TRUE(nodes.ok());
  EXPECT_EQ(nodes->lasts, seconds(60)) << "the shortest of all records";
}

TEST_F(DnsTest, TakesNoMoreAddressesThanAClusterCanHave) {
  std::vector<std::string> hosts;
  for (const char host : {'a', 'b', 'c', 'd', 'e'}) {
    const std::vector<std::string> name = {std::string(1, host), "demo", "test"};
    hosts.push_back(std::string(4, '\0') + number_bytes(8899) + name_bytes(name));
    std::vector<std::string> addresses;
    for (char last = 1; last <= 28; ++last) {  // more would take TCP
      addresses.push_back(std::string{'\x0a', host, '\0', last});
    }
    resolver_.set(name, kA, 60, addresses);
  }
  resolver_.set(labels("one"), kSrv, 300, hosts);
  EXPECT_EQ(found_by(question()).size(), 2 * kNodesMax);
}

TEST_F(DnsTest, AsksTheNextResolverWhenOneIsSilentOrFails) {
  FakeResolver silent(false), failing;
  failing.set_fault(Fault::kFailing);
  for (const FakeResolver* first : {&silent, &failing}) {
    DnsQuestion asked = question();
    asked.resolvers.insert(asked.resolvers.begin(), first->address());
    EXPECT_EQ(found_by(asked), std::vector<std::string>{"10.0.1.1"});
    EXPECT_GT(first->questions(), 0);
  }
}

TEST_F(DnsTest, SaysWhyItFindsNobody) {
  resolver_.set_fault(Fault::kSpoilt);
  EXPECT_THAT(found_by(question())[0], HasSubstr("malformed"));
  resolver_.clear();
  EXPECT_THAT(found_by(question())[0], HasSubstr("_ringroad._udp.demo.test"));
  is_stopped_ = true;
  const int before = resolver_.questions();
  found_by(question());
  EXPECT_EQ(resolver_.questions(), before) << "it asks nobody any more";
}

TEST_F(DnsTest, LeavesOutAndNamesAResolverThatIsNoAddress) {
  DnsQuestion asked = question();
  EXPECT_THAT(faults_of_resolvers(asked), testing::IsEmpty());
  for (const char* wrong : {"nobody", "10.0.0.999", "127.0.0.1:99999"}) {
    asked.resolvers = {wrong, resolver_.address()};
    EXPECT_EQ(found_by(asked), std::vector<std::string>{"10.0.1.1"});
    EXPECT_THAT(faults_of_resolvers(asked),
                testing::ElementsAre(HasSubstr(cat("\"", wrong, "\" is not an address"))));
  }
  is_stopped_ = true;  // so that no resolver of the machine can be asked
  asked.resolvers = {"10.0.0.999"};
  EXPECT_EQ(found_by(asked)[0], "/discovery/dns/resolvers: none is an address");
}

TEST_F(DnsTest, NamesTheResolversThatDoNotHelp) {
  const std::string asked = cat("_ringroad._udp.demo.test: ", resolver_.address(), ": ");
  resolver_.set_fault(Fault::kCutOff);
  EXPECT_THAT(found_by(question())[0],
              HasSubstr(cat(asked, "the answer is too long for UDP, and TCP is refused")));
  resolver_.set_fault(Fault::kFailing);
  EXPECT_THAT(found_by(question())[0], HasSubstr(asked));
  resolver_.refuse();
  const std::string said = found_by(question())[0];
  EXPECT_THAT(said, HasSubstr(asked));
  EXPECT_THAT(said, Not(HasSubstr("TCP")));
}

TEST_F(DnsTest, ComparesTheKeyOfATextWithoutItsCase) {
  resolver_.set(labels("two"), kTxt, 300,
                {"\x0d"
                 "CLUSTER=other"});
  EXPECT_EQ(found_by(question()), std::vector<std::string>{"10.0.1.1"});
}

TEST_F(DnsTest, ANodeStaysListedWhileItsRecordsCantBeHad) {
  asio::io_context loop(1);
  const auto guard = asio::make_work_guard(loop);
  DnsPeers peers(loop);
  peers.set_question(question("other"));
  Nanos now = monotonic_now();
  const auto count = [&] {
    peers.tick(now);
    loop.run_one();
    now = now + seconds(100);
    return peers.addresses().size();
  };
  ASSERT_EQ(count(), 2u);
  const std::vector<std::string> host = {"two", "demo", "test"};
  resolver_.set(host, kA, 60, {std::string(3, '\x0a')});
  EXPECT_EQ(count(), 2u) << "that is no address";
  resolver_.set(host, kA, 60, {});
  EXPECT_EQ(count(), 1u) << "it has none";
}

TEST_F(DnsTest, TheLastGoodListStaysAndIsAskedForWhenItEnds) {
  asio::io_context loop(1);
  const auto guard = asio::make_work_guard(loop);
  DnsPeers peers(loop);
  peers.set_question(question());
  const auto ask = [&](Nanos now) {
    const int before = resolver_.questions();
    peers.tick(now);
    loop.run_one();
    return resolver_.questions() - before;
  };
  const Nanos now = monotonic_now();
  EXPECT_GT(ask(now), 0);
  ASSERT_EQ(peers.addresses().size(), 1u);
  const int before = resolver_.questions();
  peers.tick(now + seconds(50));
  EXPECT_EQ(loop.poll(), 0u) << "its records last";
  EXPECT_EQ(resolver_.questions(), before);
  Nanos later = now;
  for (const Fault fault : {Fault::kEmpty, Fault::kSpoilt, Fault::kCutOff, Fault::kFailing}) {
    resolver_.set_fault(fault);
    later = later + seconds(70);
    EXPECT_GT(ask(later), 0);
    EXPECT_EQ(peers.addresses().size(), 1u) << static_cast<int>(fault);
    EXPECT_NE(peers.fault(), "") << static_cast<int>(fault);
  }
  resolver_.set_fault(Fault::kNone);
  resolver_.clear();
  EXPECT_GT(ask(later + seconds(70)), 0);
  EXPECT_EQ(peers.addresses().size(), 1u) << "nothing is no reason to forget";
  EXPECT_NE(peers.fault(), "");
  peers.set_question({});
  EXPECT_TRUE(peers.addresses().empty());
}

#ifndef RINGROAD_IS_SANITIZED

void ask_without_threads() {
  asio::io_context loop;
  DnsPeers peers(loop);
  peers.set_question({.domain = "demo.test", .resolvers = {"nobody"}, .cluster = "demo"});
  run_without_threads([&] {
    peers.tick(monotonic_now());
    return peers.fault();
  });
}

TEST(DnsPeersDeathTest, SaysThatItHasNoThreadAndTriesAgainLater) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  EXPECT_EXIT(ask_without_threads(), testing::ExitedWithCode(1), "no thread can be started to ask");
}

#endif

}  // namespace
}  // namespace ringroad::control::test
