// The folder of a node in the Byzantine mode. Beside the log it has two files, which never change:
//
//   founding      the cluster's (consensus/byzantine/founding.h)
//   signing-key   a copy of the node's key in PEM: it stays when the node's certificate is renewed
//
// The log's entries are items (consensus/byzantine/items.h). They are this node's own records, and
// are never replaced. The term of an entry, and of the hard state, is the last slot with a vote. A
// snapshot is the ledger, then the machine's state. Its index is the last record that it outdates.
#pragma once

#include <string>

#include "consensus/byzantine/founding.h"
#include "consensus/log/log_writer.h"

namespace ringroad::consensus {

struct ByzantineFolder {
  byzantine::Founding founding;
  std::string key;
};

// As durable::format(). A node that the founding does not name is one that will be added.
absl::Status format_byzantine(raft::durable::FileSystem& files,
                              const raft::durable::LogConfig& config, NodeId node,
                              const ByzantineFolder& folder);
// Errors name the file.
absl::StatusOr<ByzantineFolder> read_byzantine_folder(raft::durable::FileSystem& files);

}  // namespace ringroad::consensus
