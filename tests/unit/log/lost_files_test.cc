// A log in a real folder, whose files somebody else deletes, moves or replaces.
#include <gtest/gtest.h>

#include <filesystem>

#include "consensus/log/log_service.h"
#include "consensus/log/posix_file_system.h"
#include "log_model.h"
#include "tests/temporary_directory.h"

namespace ringroad::raft::durable {
namespace {

struct RealLog {
  RealLog() {
    files = *PosixFileSystem::create(path);
    EXPECT_TRUE(format(*files, small_config(), sample_identity(), sample_members()).ok());
    restart();
  }

  void restart() {
    service.reset();
    log.reset();
    files.reset();
    files = *PosixFileSystem::open_for_writing(path);
    log = *LogWriter::open(*files, small_config(), *recover(*files));
    service.emplace(*log, *files, channel);
  }

  LostFiles lost() {
    service->check_files();
    return channel.lost_files();
  }

  // Appends an entry, saves a snapshot of it, and releases the segments before the last snapshots.
  void compact() {
    const Index index{++last};
    Prng prng(last);
    const Bytes bytes = sample_payload(prng, 1000, false);
    LogJob* job = channel.claim();
    job->hard_state = HardState{Term{1}, NodeId{1}, index};
    job->entries.push_back({Term{1}, index, bytes.data(), 1000});
    job = channel.claim();
    job->snapshot.emplace();
    job->snapshot->index = index;
    job->snapshot->term = Term{1};
    job->snapshot->size_bytes = bytes.size();
    job->pieces.push_back(
        {.id = job->snapshot->last(), .is_first = true, .is_last = true, .bytes = bytes});
    job->may_give_up = true;
    job->release = Index{last - 1};
    channel.submit();
    EXPECT_TRUE(service->serve());
    while (const LogJob* done = channel.poll()) EXPECT_EQ(done->outcome, Outcome::kOk);
  }

  TemporaryDirectory directory;
  const std::string path = directory / "log", aside = directory / "aside";
  std::unique_ptr<PosixFileSystem> files;
  std::unique_ptr<LogWriter> log;
  LogChannel channel{4};
  std::optional<LogService> service;
  std::uint64_t last = 0;
};

TEST(LostFiles, CompactionLosesNone) {
  RealLog node;
  for (int round = 0; round < 40; ++round) {
    node.compact();
    ASSERT_EQ(node.lost(), LostFiles::kNone) << round;
    while (node.service->tidy_up()) ASSERT_EQ(node.lost(), LostFiles::kNone) << round;
    if (round == 20) node.restart();
  }
  EXPECT_FALSE(std::filesystem::exists(node.path + "/" + segment_name(1)));
}

TEST(LostFiles, EachNeededFileCountsUntilItIsMovedBack) {
  RealLog node;
  for (int round = 0; round < 10; ++round) node.compact();
  const EntryId latest{.term = Term{1}, .index = Index{10}};
  for (int start = 0; start < 2; ++start, node.restart()) {
    const auto names = node.files->list();
    for (const std::string& name : *names) {
      LostFiles expected = name == kIdentityName ? LostFiles::kIdentity : LostFiles::kNone;
      if (epoch_of(name) != 0) expected = LostFiles::kSegment;
      if (name == snapshot_data_name(latest) || name == snapshot_manifest_name(latest)) {
        expected = LostFiles::kSnapshot;
      }
      const std::string file = node.path + "/" + name;
      std::filesystem::rename(file, node.aside);
      EXPECT_EQ(node.lost(), expected) << name << " is gone";
      std::filesystem::copy(node.aside, file);
      EXPECT_EQ(node.lost(), expected) << name << " is a copy";
      std::filesystem::rename(node.aside, file);
      EXPECT_EQ(node.lost(), LostFiles::kNone) << name;
    }
  }
}

TEST(LostFiles, ANewSnapshotMakesUpForADeletedOne) {
  RealLog node;
  node.compact();
  std::filesystem::remove(node.path + "/" +
                          snapshot_data_name({.term = Term{1}, .index = Index{1}}));
  EXPECT_EQ(node.lost(), LostFiles::kSnapshot);
  node.compact();
  EXPECT_EQ(node.lost(), LostFiles::kNone);
}

TEST(LostFiles, TheLogContinuesInAFolderThatWasMovedOrReplaced) {
  RealLog node;
  std::filesystem::rename(node.path, node.aside);
  for (int round = 0; round < 6; ++round) {
    if (round == 3) std::filesystem::create_directory(node.path);
    node.compact();
    EXPECT_EQ(node.lost(), LostFiles::kDirectory) << round;
  }
  std::filesystem::rename(node.aside, node.path);
  EXPECT_EQ(node.lost(), LostFiles::kNone);
  EXPECT_EQ(recover(*node.files)->last_index(), Index{6});
  std::filesystem::remove_all(node.path);
  EXPECT_EQ(node.lost(), LostFiles::kDirectory);
  EXPECT_TRUE(node.files->list().ok()) << "a backup lists the files of streams";
}

TEST(LostFiles, ADeletedFolderCostsSnapshotsButDoesNotStopTheLog) {
  RealLog node;
  std::filesystem::remove_all(node.path);
  for (int round = 0; round < 3; ++round) node.compact();
  EXPECT_EQ(node.log->flush(), Outcome::kOk);
  EXPECT_EQ(node.lost(), LostFiles::kDirectory);
}

}  // namespace
}  // namespace ringroad::raft::durable
