#include "control/audit/audit_log.h"

#include <cstdlib>
#include <utility>

#include "control/core/problems.h"
#include "dataplane/system/clock.h"
#include "dataplane/system/text.h"

namespace ringroad::control {

std::string audit_file_of(const NodeConfig& config) {
  if (config.control.audit_file) return *config.control.audit_file;
  const char* const folder = std::getenv("STATE_DIRECTORY");
  if (folder == nullptr || *folder != '/') return "";
  const std::string_view folders = folder;  // several have colons between them
  return cat(folders.substr(0, folders.find(':')), "/node-", config.local_node.node_id.value,
             "-audit.log");
}

AuditLog::AuditLog(const std::string& path, NodeId node, Log& log, std::uint64_t rotate_bytes)
    : path_(path), log_(log), file_(path, node, rotate_bytes) {
  if (!path.empty()) thread_.emplace();
}

void AuditLog::write(std::string_view event, const AuditFields& fields) {
  const bool is_taken = use_file(
      [this, time = wall_clock_now(), name = std::string(event), fields, dropped = dropped_] {
        file_.count_lost(dropped);
        file_.write(time, name, fields);
      });
  dropped_ = is_taken ? 0 : dropped_ + 1;
}

void AuditLog::look_for_move() {
  if (thread_ && thread_->stalled_since()) return;
  (void)use_file([this, time = wall_clock_now()] { file_.look_for_move(time); });
}

void AuditLog::flush() {
  (void)use_file([this] { file_.flush(); });
}

std::string AuditLog::fault(Nanos now) const {
  const std::optional<Nanos> since = thread_ ? thread_->stalled_since() : std::nullopt;
  if (!since || now - *since < kDiskStallMin) return seen_.fault;
  return cat("the disk of the audit log ", printable(path_), " stalls: a write has waited for ",
             describe_age(now - *since), "; fix: ", kDiskStallFix);
}

bool AuditLog::use_file(std::function<void()> task) {
  if (!thread_) return true;
  const bool is_taken = thread_->run([this, work = std::move(task)] {
    work();
    const std::scoped_lock lock{mutex_};
    published_ = file_.state();
  });
  std::unique_lock lock{mutex_};
  const AuditFile::State before = std::exchange(seen_, published_);
  lock.unlock();
  if (seen_.fault == before.fault) return is_taken;
  if (seen_.fault.empty()) {
    const std::uint64_t lost = seen_.lost_total - std::exchange(lost_logged_, seen_.lost_total);
    log_.info("the audit log is written again", {{"lost", lost}});
  } else {
    log_.error(seen_.fault);
  }
  return is_taken;
}

}  // namespace ringroad::control
