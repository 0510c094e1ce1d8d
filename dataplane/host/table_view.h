// A table that a node's control process publishes, as others see it: mapped read-only, from a file
// beside the node's socket. Any thread may read the table, while one at a time does all else.
#pragma once

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include <atomic>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "dataplane/base/instance_table.h"
#include "dataplane/system/file_descriptor.h"

namespace ringroad::host {

enum class TableOpened : std::uint8_t {
  kDone,
  kMissing,  // errno says why
  kOtherRelease,
  kNoMemory,
  kEmpty,  // control has written no table yet
};

template <typename Table>
class TableView {
 public:
  using Opened = TableOpened;

  explicit TableView(std::string path) : path_(std::move(path)) {}
  ~TableView() {
    if (const Table* last = table()) old_.push_back(last);
    for (const Table* table : old_) ::munmap(const_cast<Table*>(table), sizeof(Table));
  }
  TableView(const TableView&) = delete;
  TableView& operator=(const TableView&) = delete;

  // Unless it returns kDone, the earlier table stays.
  Opened open() {
    // Does not block if it is a pipe.
    const FileDescriptor file{
        ::open(path_.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)};
    if (!file.valid()) return Opened::kMissing;
    struct stat status{};
    if (::fstat(file.get(), &status) != 0 || status.st_size != sizeof(Table)) {
      return Opened::kOtherRelease;
    }
    void* at = ::mmap(nullptr, sizeof(Table), PROT_READ, MAP_SHARED, file.get(), 0);
    if (at == MAP_FAILED) return Opened::kNoMemory;
    const auto* table = static_cast<const Table*>(at);
    if (!table->is_readable()) {
      ::munmap(at, sizeof(Table));
      return Opened::kEmpty;
    }
    if (const Table* old = table_.exchange(table, std::memory_order_acq_rel)) old_.push_back(old);
    file_ = status.st_ino;
    return Opened::kDone;
  }
  // Whether the file is another than what table() is. Control goes on with the same file, unless
  // that was removed or another release needs another size.
  bool has_newer_file() const {
    struct stat status{};
    return ::stat(path_.c_str(), &status) == 0 && status.st_ino != file_;
  }
  // Null: none was opened. It stays mapped until the view ends, also when a newer one is opened.
  const Table* table() const { return table_.load(std::memory_order_acquire); }
  const std::string& path() const { return path_; }

 private:
  const std::string path_;
  std::atomic<const Table*> table_{nullptr};
  std::uint64_t file_ = 0;         // its inode
  std::vector<const Table*> old_;  // other threads may still read them
};

using BalanceView = TableView<BalanceFile>;

}  // namespace ringroad::host
