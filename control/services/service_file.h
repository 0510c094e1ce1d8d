// The file of the services' table (dataplane/base/service_table.h), which programs map. It is made
// anew by each control process, and replaces the last one's when it is filled. So programs never
// see an empty table in place of a full one.
//
// The table has room for the largest services, 54 MB in all. Only slots that were used take memory.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "control/base/published_file.h"
#include "dataplane/base/service_table.h"

namespace ringroad::control {

class ServiceFile {
 public:
  // An error begins with the path.
  static absl::StatusOr<std::unique_ptr<ServiceFile>> make(const std::string& path,
                                                           const std::string& group, NodeId node);

  // Fails when the file system is full. The slot then stays as it was.
  absl::Status put(std::uint32_t slot, const ServiceRecord& record);
  void remove(std::uint32_t slot);
  // Gives it its name, once.
  absl::Status publish() { return file_->publish(); }

  ServiceTable& table() { return *static_cast<ServiceTable*>(file_->memory()); }

 private:
  explicit ServiceFile(std::unique_ptr<PublishedFile> file) : file_(std::move(file)) {}

  const std::unique_ptr<PublishedFile> file_;
  std::vector<bool> is_used_ = std::vector<bool>(kServiceSlots);
};

}  // namespace ringroad::control
