// The audit log of a control process whose service manager gives it a folder.
#include <unistd.h>

#include <cstdlib>

#include "control/audit/verify.h"
#include "process_fixture.h"

namespace ringroad::control::test {
namespace {

// Before the process starts, and longer than it runs.
struct StateDirectory {
  StateDirectory() { ::setenv("STATE_DIRECTORY", folder.path().c_str(), 1); }
  ~StateDirectory() { ::unsetenv("STATE_DIRECTORY"); }

  TemporaryDirectory folder;
};

class AuditedProcessTest : protected StateDirectory, public ProcessTest {
 protected:
  std::vector<AuditRecord> records() {
    std::vector<AuditRecord> all;
    const auto status =
        for_each_line(folder / "node-1-audit.log", [&](std::string_view line, bool) {
          if (auto record = read_audit_record(line)) all.push_back(*std::move(record));
          return true;
        });
    EXPECT_TRUE(status.ok()) << status;
    return all;
  }
};

TEST_F(AuditedProcessTest, WritesStartsChangesAndWhatPeersSay) {
  start_dataplane();
  call("link.list");
  call("link.reset", {{"peer_id", 2}});
  call("link.reset", {{"peer_id", 9}});
  const AuditMark mark{.sequence = 17, .hash = std::string(64, 'a')};
  post_record(kTwo, {.audit = mark});
  ASSERT_TRUE(becomes_true([this] { return records().size() == 4; }));
  const std::vector<AuditRecord> found = records();
  EXPECT_EQ(found[0].event, "start");
  EXPECT_EQ(found[1].event, "change");
  EXPECT_EQ(found[1].fields["who"].get<std::string>(), "uid " + std::to_string(::getuid()));
  EXPECT_EQ(found[1].fields["method"], "link.reset");
  EXPECT_EQ(found[1].fields["params"]["peer_id"], 2);
  EXPECT_EQ(found[1].fields["result"], "done");
  EXPECT_EQ(found[2].fields["result"], "not_found");
  EXPECT_EQ(found[3].event, "peer");
  EXPECT_EQ(found[3].fields["last"], 17);
}

TEST_F(AuditedProcessTest, TellsPeersItsLastLine) {
  start_dataplane();
  EXPECT_TRUE(becomes_true([this] { return record_sent_to(kThree).audit.sequence == 1; }));
}

}  // namespace
}  // namespace ringroad::control::test
