// The audit log: lines that follow from each other, whatever happens to process and disk, and what
// is found out about one that somebody changed.
#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include <csignal>
#include <filesystem>
#include <fstream>
#include <memory>
#include <sstream>

#include "asio/co_spawn.hpp"
#include "asio/io_context.hpp"
#include "becomes_true.h"
#include "control/audit/audited_handler.h"
#include "control/audit/peers.h"
#include "control/audit/verify.h"
#include "control/base/rethrow.h"
#include "control/rpc/interface.h"
#include "dataplane/system/clock.h"
#include "spdlog/sinks/null_sink.h"
#include "tests/temporary_directory.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;

constexpr NodeId kOne{1}, kTwo{2};

class AuditTest : public testing::Test {
 protected:
  std::vector<std::string> lines(const std::string& path) {
    std::vector<std::string> all;
    std::ifstream file(path);
    for (std::string line; std::getline(file, line);) all.push_back(line);
    return all;
  }
  void rewrite(const std::vector<std::string>& all) {
    std::ofstream file(path_, std::ios::trunc);
    for (const std::string& line : all) file << line << "\n";
  }
  AuditVerdict verify(const std::vector<AuditWitness>& witnesses = {}) {
    const auto verdict = verify_audit_log(path_, witnesses);
    EXPECT_TRUE(verdict.ok()) << verdict.status();
    return verdict.ok() ? *verdict : AuditVerdict{};
  }
  std::string fault(const std::vector<AuditWitness>& witnesses = {}) {
    return verify(witnesses).fault;
  }
  // Lines 1 to 6.
  void write_six() {
    AuditLog log(path_, kOne, log_);
    for (int i = 1; i <= 6; ++i) log.write("change", {{"number", i}});
  }

  TemporaryDirectory directory_;
  std::string path_ = directory_ / "audit.log";
  RpcInterface interface_;
  Log log_{std::make_shared<spdlog::sinks::null_sink_st>(), {}};
};

TEST_F(AuditTest, GoesOnAfterARestart) {
  write_six();
  struct stat facts{};
  ASSERT_EQ(::stat(path_.c_str(), &facts), 0);
  EXPECT_EQ(facts.st_mode & 0777, 0600u);
  write_six();
  const AuditVerdict verdict = verify();
  EXPECT_EQ(verdict.fault, "");
  EXPECT_EQ(verdict.last.sequence, 12u);
  EXPECT_EQ(verdict.node, kOne);
}

TEST_F(AuditTest, NamesALineThatACrashCutShort) {
  write_six();
  const auto size = std::filesystem::file_size(path_);
  std::filesystem::resize_file(path_, size - 10);
  EXPECT_TRUE(verify().ends_torn);
  EXPECT_EQ(fault(), "");
  write_six();
  const AuditVerdict verdict = verify();
  EXPECT_EQ(verdict.fault, "");
  EXPECT_EQ(verdict.torn, 1u);
  EXPECT_EQ(verdict.last.sequence, 5u + 1 + 6);
  std::vector<std::string> changed = lines(path_);
  changed[5][20] = '#';
  rewrite(changed);
  EXPECT_EQ(fault(), "the torn line that line 6 names was changed or removed");
}

TEST_F(AuditTest, GoesOnBehindALineThatLacksItsNewlineAlone) {
  write_six();
  std::filesystem::resize_file(path_, std::filesystem::file_size(path_) - 1);
  write_six();
  const AuditVerdict verdict = verify();
  EXPECT_EQ(verdict.fault, "");
  EXPECT_EQ(verdict.torn, 0u);
  EXPECT_EQ(verdict.last.sequence, 12u);
}

TEST_F(AuditTest, CountsWhatAFullDiskLostAndGoesOn) {
  AuditLog log(path_, kOne, log_);
  log.write("start");
  // No file may grow beyond this: the next line ends in its middle, and those after it nowhere.
  rlimit before{};
  ASSERT_EQ(::getrlimit(RLIMIT_FSIZE, &before), 0);
  const auto old_action = std::signal(SIGXFSZ, SIG_IGN);
  const rlimit full{.rlim_cur = std::filesystem::file_size(path_) + 20,
                    .rlim_max = before.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &full), 0);
  for (int i = 0; i < 3; ++i) log.write("change");
  const std::string fault_then = log.fault(Nanos{});
  ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &before), 0);
  std::signal(SIGXFSZ, old_action);
  EXPECT_NE(fault_then.find("is not written"), std::string::npos) << fault_then;
  log.write("change");
  EXPECT_EQ(log.fault(Nanos{}), "");
  const AuditVerdict verdict = verify();
  EXPECT_EQ(verdict.fault, "");
  EXPECT_EQ(verdict.lost, 3u);
  EXPECT_EQ(verdict.torn, 1u);
}

TEST_F(AuditTest, AFileThatIsTakenAwayIsMissedInTheNext) {
  AuditLog log(path_, kOne, log_);
  log.write("start");
  log.write("change");
  std::filesystem::remove(path_);
  log.write("change");
  EXPECT_EQ(fault(), "lines 1 to 2 were removed");
}

TEST_F(AuditTest, GoesOnInANewFileWhenTheOldOneWasMovedAway) {
  const std::string oldest = path_ + ".2", old = path_ + ".1";
  auto log = std::make_unique<AuditLog>(path_, kOne, log_);
  log->write("start");
  std::filesystem::rename(path_, oldest);
  log->write("change");
  EXPECT_EQ(lines(oldest).size(), 1u);
  EXPECT_EQ(lines(path_).size(), 1u);
  std::filesystem::rename(path_, old);
  std::ofstream{path_}.close();  // as logrotate's "create" does
  log->look_for_move();
  log->look_for_move();
  ASSERT_EQ(lines(path_).size(), 1u) << "what the next process goes on from";
  log.reset();  // killed
  AuditLog(path_, kOne, log_).write("start");
  EXPECT_EQ(fault(), "lines 1 to 2 were removed");
  const auto whole = verify_audit_log({oldest, old, path_}, {});
  ASSERT_TRUE(whole.ok()) << whole.status();
  EXPECT_EQ(whole->fault, "");
  EXPECT_EQ(whole->last.sequence, 4u);
  EXPECT_EQ(verify_audit_log({oldest, path_}, {})->fault, "line 2 was removed");

  const std::string other = directory_ / "other.log";
  AuditLog(other, kTwo, log_).write("start");
  EXPECT_EQ(part_audit_logs({oldest, old, other, path_}),
            (std::vector<std::vector<std::string>>{{oldest, old, path_}, {other}}));
  EXPECT_EQ(part_audit_logs({other, old, path_}),
            (std::vector<std::vector<std::string>>{{other}, {old, path_}}));
}

class RotatedAuditTest : public AuditTest {
 protected:
  static constexpr std::uint64_t kBytes = 1'000;

  std::string old(int number) const { return rotated_audit_file(path_, number); }
  // Each call is another process. Returns its fault.
  std::string write(int count) {
    AuditLog log(path_, kOne, log_, kBytes);
    for (int i = 0; i < count; ++i) log.write("change");
    return log.fault(Nanos{});
  }
  AuditVerdict verify_kept(const AuditBeginnings& beginnings = {}) {
    return verify_audit_log(with_rotated_files({path_}), {}, beginnings).value();
  }
};

TEST_F(RotatedAuditTest, KeepsEightOldFilesThatVerifyAsOneLog) {
  write(20);
  EXPECT_TRUE(std::filesystem::exists(old(2)));
  EXPECT_EQ(verify_kept().fault, "");
  EXPECT_EQ(verify_kept().first, 1u);
  for (int i = 0; i < 80; ++i) {
    write(1);
    ASSERT_EQ(verify_kept().fault, "") << i;
  }
  for (int number = 1; number <= 8; ++number) {
    EXPECT_GE(std::filesystem::file_size(old(number)), kBytes);
    EXPECT_LT(std::filesystem::file_size(old(number)), kBytes + 500);
  }
  EXPECT_FALSE(std::filesystem::exists(old(9)));
  EXPECT_GT(verify_kept().first, 1u);
  EXPECT_TRUE(verify_kept({{kNoNode, 1}}).lacks_only_head) << "the caller's word goes first";
  EXPECT_EQ(with_rotated_files({old(1), path_}), (std::vector{old(1), path_}));
}

TEST_F(RotatedAuditTest, MissesAnOldFileThatSomebodyElseDeleted) {
  write(100);
  std::filesystem::rename(old(4), directory_ / "aside");
  EXPECT_TRUE(verify_kept().fault.ends_with(" were removed")) << verify_kept().fault;
  std::filesystem::rename(directory_ / "aside", old(4));
  std::filesystem::remove(old(8));
  EXPECT_TRUE(verify_kept().lacks_only_head);
  while (!std::filesystem::exists(old(8))) write(1);
  EXPECT_TRUE(verify_kept().lacks_only_head) << "a rotation does not cover it up";
}

TEST_F(RotatedAuditTest, ContinuesTheChainAfterACrashInTheMiddleOfARotation) {
  write(3);
  std::filesystem::rename(path_, old(1));
  write(1);
  EXPECT_EQ(verify_kept().fault, "");
  EXPECT_EQ(verify_kept().last.sequence, 5u);
}

TEST_F(RotatedAuditTest, LosesNothingWhileItCannotRotate) {
  write(100);
  std::filesystem::rename(old(8), directory_ / "aside");
  std::filesystem::create_directory(old(8));
  const std::uint64_t before = verify_kept().last.sequence;
  const std::string said = write(100);
  EXPECT_NE(said.find("is not rotated: a file cannot be renamed"), std::string::npos) << said;
  std::filesystem::remove(old(8));
  std::filesystem::rename(directory_ / "aside", old(8));
  EXPECT_EQ(verify_kept().fault, "");
  EXPECT_EQ(verify_kept().last.sequence, before + 100);
  EXPECT_EQ(write(1), "");
}

// A lease makes open() block, as a frozen disk does.
TEST_F(AuditTest, QueuesLinesWhileTheDiskHangsAndNamesTheStall) {
  std::ofstream(path_).close();
  const auto old_action = std::signal(SIGIO, SIG_IGN);
  AuditLog log(path_, kOne, log_);
  FileDescriptor lease{::open(path_.c_str(), O_RDONLY | O_CLOEXEC)};
  ASSERT_EQ(::fcntl(lease.get(), F_SETLEASE, F_RDLCK), 0);
  for (std::size_t i = 0; i < DiskThread::kQueuedMax + 3; ++i) log.write("change");
  EXPECT_EQ(std::filesystem::file_size(path_), 0u);
  const std::string said = log.fault(monotonic_now() + seconds(5));
  EXPECT_NE(said.find("stalls: a write has waited for "), std::string::npos) << said;
  lease.reset();
  std::signal(SIGIO, old_action);
  ASSERT_TRUE(test::becomes_true([&] {
    log.look_for_move();
    return log.own().sequence == DiskThread::kQueuedMax;
  }));
  log.write("change");
  ASSERT_TRUE(test::becomes_true([&] { return log.fault(monotonic_now() + seconds(5)).empty(); }));
  EXPECT_EQ(fault(), "");
  EXPECT_EQ(verify().lost, 3u);
}

TEST_F(AuditTest, ChecksTheRestOfALogWhoseFirstLinesAreGone) {
  write_six();
  std::vector<std::string> rest = lines(path_);
  rest.erase(rest.begin(), rest.begin() + 2);
  rewrite(rest);
  const auto fault_from = [&](NodeId node, std::uint64_t line) {
    return verify_audit_log({path_}, {}, {{node, line}})->fault;
  };
  EXPECT_TRUE(verify().lacks_only_head);
  EXPECT_EQ(verify().first, 3u);
  EXPECT_EQ(verify().last.sequence, 6u);
  EXPECT_EQ(fault_from(kOne, 3), "");
  EXPECT_EQ(fault_from(kNoNode, 4), "");
  EXPECT_EQ(fault_from(kOne, 2), "line 2 was removed");
  EXPECT_EQ(fault_from(kTwo, 3), "lines 1 to 2 were removed");
  const AuditWitness later{.witness = kTwo, .about = kOne, .mark = {.sequence = 7}, .time = "noon"};
  EXPECT_EQ(fault({later}),
            "lines 1 to 2 were removed; all behind line 6 is cut off: node 2 knew line 7 at noon");

  rest[0].replace(rest[0].find("change"), 6, "charge");
  rewrite(rest);
  EXPECT_EQ(fault(), "lines 1 to 2 were removed; line 3 was changed");
  EXPECT_FALSE(verify().lacks_only_head);
  EXPECT_EQ(fault_from(kOne, 3), "line 3 was changed");
  rest[0] = "x";
  rewrite(rest);
  EXPECT_EQ(fault_from(kOne, 3), "line 3 was changed, or put there: it cannot be read");
}

TEST_F(AuditTest, AFileThatIsReplacedByAPartOfItIsFoundOut) {
  AuditLog log(path_, kOne, log_);
  for (int i = 1; i <= 4; ++i) log.write("change");
  std::vector<std::string> part = lines(path_);
  part.resize(2);
  std::filesystem::remove(path_);
  rewrite(part);
  log.write("change");
  EXPECT_EQ(fault(), "lines 3 to 4 were removed");
}

TEST_F(AuditTest, WritesIntoNoFileOfOthers) {
  std::ofstream(path_) << "precious\n";
  AuditLog log(path_, kOne, log_);
  log.write("start");
  EXPECT_NE(log.fault(Nanos{}).find("it holds something else"), std::string::npos)
      << log.fault(Nanos{});
  EXPECT_EQ(lines(path_), std::vector<std::string>{"precious"});
}

TEST_F(AuditTest, NamesTheFirstLineThatWasChangedOrRemoved) {
  write_six();
  const std::vector<std::string> right = lines(path_);
  ASSERT_EQ(right.size(), 6u);
  const auto fault_with = [&](auto change) {
    std::vector<std::string> wrong = right;
    change(wrong);
    rewrite(wrong);
    return fault();
  };
  const auto edit = [](std::string& line) { line.replace(line.find("change"), 6, "charge"); };
  EXPECT_EQ(fault_with([](auto&) {}), "");
  EXPECT_EQ(fault_with([&](auto& all) { edit(all[2]); }), "line 3 was changed");
  EXPECT_EQ(fault_with([&](auto& all) { edit(all[4]); }),
            "line 6, or the one before it, was changed")
      << "nothing follows from line 6 that would show it to be right";
  EXPECT_EQ(fault_with([](auto& all) { all[2] = "x"; }),
            "line 3 was changed, or put there: it cannot be read");
  EXPECT_EQ(fault_with([](auto& all) { all.erase(all.begin() + 2); }), "line 3 was removed");
  EXPECT_EQ(fault_with([](auto& all) { all.erase(all.begin(), all.begin() + 2); }),
            "lines 1 to 2 were removed");
  EXPECT_EQ(fault_with([](auto& all) { all.insert(all.begin() + 4, all[1]); }),
            "line 2 stands again behind line 4");
  EXPECT_EQ(fault_with([](auto& all) { all.clear(); }), "no line of an audit log is there");
}

TEST_F(AuditTest, PeersKnowWhatWasCutOffOrWrittenAnew) {
  const std::string other = directory_ / "other.log";
  {
    AuditLog own(path_, kOne, log_), peers(other, kTwo, log_);
    AuditPeers teller(own), listener(peers);
    NodeTable one(kOne, {}, Nanos{}), two(kTwo, {}, Nanos{});
    two.at(kOne).told_by = kOne;
    const auto tick = [&](Nanos now) {
      teller.tick(one, now);
      two.at(kOne).record = one.own().record;
      listener.tick(two, now);
    };
    tick(seconds(1));
    for (int i = 1; i <= 5; ++i) own.write("change", {{"was", i}});
    tick(seconds(2));
    own.write("change");
    tick(seconds(30));
    two.at(kOne).told_by = NodeId{3};  // which could have changed the mark
    tick(seconds(62));
    EXPECT_EQ(one.own().record.audit.sequence, 6u) << "a minute after the mark before";
  }
  const auto heard = verify_audit_log(other, {});
  ASSERT_TRUE(heard.ok()) << heard.status();
  ASSERT_EQ(heard->witnessed.size(), 1u) << "what was said again is no news";
  EXPECT_EQ(heard->witnessed[0].mark.sequence, 5u);
  EXPECT_EQ(fault(heard->witnessed), "");

  std::vector<std::string> cut = lines(path_);
  cut.resize(3);
  rewrite(cut);
  EXPECT_EQ(fault(), "") << "by itself it looks whole";
  EXPECT_TRUE(
      fault(heard->witnessed).starts_with("all behind line 3 is cut off: node 2 knew line 5 at "))
      << fault(heard->witnessed);
  std::filesystem::remove(path_);
  write_six();
  EXPECT_EQ(fault(), "");
  EXPECT_TRUE(fault(heard->witnessed).starts_with("line 5, or one before it, was changed: node 2 "))
      << fault(heard->witnessed);
}

TEST_F(AuditTest, APeerThatTalksALotGetsALineNowAndThen) {
  AuditLog log(directory_ / "third.log", kTwo, log_);
  AuditPeers listener(log);
  NodeTable table(kTwo, {}, Nanos{});
  table.at(kOne).told_by = kOne;
  for (std::uint64_t i = 1; i <= 1'000; ++i) {
    table.at(kOne).record.audit.sequence = i;
    listener.tick(table, milliseconds(1'000 + i));
  }
  EXPECT_EQ(lines(directory_ / "third.log").size(), 1u);
  listener.tick(table, seconds(20));
  const auto noted = verify_audit_log(directory_ / "third.log", {});
  ASSERT_TRUE(noted.ok()) << noted.status();
  ASSERT_EQ(noted->witnessed.size(), 2u);
  EXPECT_EQ(noted->witnessed[1].mark.sequence, 1'000u);
}

// Gives a certificate for the secret "right".
class Signing final : public RpcHandler {
 public:
  asio::awaitable<RpcResult> call(std::string, Json params, std::shared_ptr<RpcClient>) override {
    if (params["secret"] == "right") co_return Json::object();
    co_return RpcError::denied("used");
  }
};

TEST_F(AuditTest, WritesWhatUnknownSourcesGotAndNotWhatTheyTried) {
  AuditLog log(path_, kOne, log_);
  Signing signing;
  AuditedHandler handler(interface_, signing, log);
  asio::io_context loop;
  for (const char* secret : {"wrong", "right", "wrong"}) {
    const auto end = [](const std::exception_ptr& error, const RpcResult&) { rethrow(error); };
    asio::co_spawn(loop, handler.call("certificate.join", {{"secret", secret}}, nullptr), end);
  }
  loop.run();
  const std::vector<std::string> all = lines(path_);
  ASSERT_EQ(all.size(), 1u);
  EXPECT_NE(all[0].find(R"("who":"stranger","method":"certificate.join")"), std::string::npos);
  EXPECT_EQ(all[0].find("right"), std::string::npos);
}

TEST_F(AuditTest, WritesTheFirstRefusalOfEachKindAndThenEverFewer) {
  AuditLog log(path_, kOne, log_);
  Signing signing;
  AuditedHandler handler(interface_, signing, log);
  for (int minute = 10; minute < 18; ++minute) {
    handler.on_refused("10.0.0.9", "it expired (node 1's clock: 2027-03-20 14:" +
                                       std::to_string(minute) + " UTC)");
  }
  EXPECT_EQ(lines(path_).size(), 4u) << "1, 2, 4 and 8";
  EXPECT_NE(lines(path_)[3].find(R"("event":"refusal","who":"10.0.0.9")"), std::string::npos);
  handler.on_refused("uid 7", "it expired");
  EXPECT_EQ(lines(path_).size(), 5u);
  for (int i = 0; i < 5'000; ++i) handler.on_refused("10.0.0.9", std::to_string(i));
  EXPECT_LT(lines(path_).size(), 1'100u) << "refused clients cannot fill the disk";
}

TEST(AuditedChange, HasNoSecretsAndNoPayloads) {
  const RpcInterface interface;
  const auto change =
      change_of(interface, "registry.put",
                {{"key", "color"}, {"value", "s3cret"}, {"token", "s3cret"}}, "uid 7");
  ASSERT_TRUE(change);
  EXPECT_EQ(change->dump(), R"({"who":"uid 7","method":"registry.put","params":{"key":"color"}})");
  const auto many =
      change_of(interface, "registry.put_all", {{"items", {"s3cret", "s3cret"}}}, "uid 7");
  EXPECT_EQ((*many)["params"].dump(), R"({"items":2})");
  EXPECT_TRUE(change_of(interface, "a.method.of.tomorrow", Json::object(), "uid 7"));
  EXPECT_FALSE(change_of(interface, "config.apply",
                         {{"document", Json::object()}, {"dry_run", true}}, "uid 7"));
}

TEST(AuditedChange, IsNoneWhereAMethodOnlyLooks) {
  const RpcInterface interface;
  int changes = 0;
  for (const std::string& method : interface.methods()) {
    const bool looks = method.ends_with(".status") || method.ends_with(".list") ||
                       method.ends_with(".get") || method.ends_with(".check");
    const bool is_change = change_of(interface, method, Json::object(), "uid 7").has_value();
    EXPECT_FALSE(looks && is_change) << method;
    changes += is_change ? 1 : 0;
  }
  EXPECT_GE(changes, 14);
}

}  // namespace
}  // namespace ringroad::control
