#include "consensus/replica/byzantine_folder.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "consensus/log/layout.h"
#include "consensus/log/recovery.h"

namespace ringroad::consensus {
namespace {

using raft::durable::kFoundingName;
using raft::durable::kSigningKeyName;

absl::Status unreadable(const char* name, const absl::Status& status) {
  return absl::DataLossError(absl::StrCat("its file ", name, ": ", status.message()));
}

absl::StatusOr<std::string> read_text(raft::durable::FileSystem& files, const char* name) {
  const auto bytes = raft::durable::read_whole(files, name, byzantine::kFoundingBytesMax);
  if (!bytes.ok()) return unreadable(name, bytes.status());
  return std::string(reinterpret_cast<const char*>(bytes->data()), bytes->size());
}

}  // namespace

// The identity comes last, so a folder that has one has both files.
absl::Status format_byzantine(raft::durable::FileSystem& files,
                              const raft::durable::LogConfig& config, NodeId node,
                              const ByzantineFolder& folder) {
  const auto found = raft::durable::recover(files);
  if (!found.ok()) return found.status();
  if (found->standing == raft::durable::Standing::kFresh) {
    for (const auto& [name, text] : {std::pair(kFoundingName, text_of(folder.founding)),
                                     std::pair(kSigningKeyName, folder.key)}) {
      absl::Status status = replace_file(files, name, std::as_bytes(std::span(text)));
      if (!status.ok()) return status;
    }
  }
  raft::ConfState members;
  members.voters = folder.founding.members.voters;
  return raft::durable::format(
      files, config,
      {.cluster = folder.founding.cluster, .node = node, .incarnation = 1, .is_byzantine = true},
      members);
}

absl::StatusOr<ByzantineFolder> read_byzantine_folder(raft::durable::FileSystem& files) {
  const auto text = read_text(files, kFoundingName);
  if (!text.ok()) return text.status();
  auto founding = byzantine::read_founding(*text);
  if (!founding.ok()) return unreadable(kFoundingName, founding.status());
  auto key = read_text(files, kSigningKeyName);
  if (!key.ok()) return key.status();
  return ByzantineFolder{*std::move(founding), *std::move(key)};
}

}  // namespace ringroad::consensus
