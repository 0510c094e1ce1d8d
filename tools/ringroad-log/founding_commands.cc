#include "tools/ringroad-log/founding_commands.h"

#include <cstring>

#include "absl/strings/numbers.h"
#include "consensus/log/posix_file_system.h"
#include "consensus/replica/byzantine_folder.h"
#include "dataplane/aead/p256.h"
#include "dataplane/base/name.h"
#include "dataplane/system/file.h"
#include "dataplane/system/random_seed.h"
#include "dataplane/system/text.h"
#include "tools/ringroad/formats/survival.h"

namespace ringroad::log_tool {
namespace {

using byzantine::Founding;
using byzantine::Members;

constexpr char kMendKey[] =
    "name the node's node.key; ringroad cert create makes one for each node";
constexpr char kMendFounding[] = "copy the file that ringroad log found printed, unchanged";

absl::Status wrong(std::string_view what, std::string_view why, std::string_view mend) {
  return absl::InvalidArgumentError(cat(what, ": ", why, "\n  fix: ", mend));
}

// Errors begin with the path.
absl::StatusOr<std::string> read_text(const std::string& path) {
  return read_text_file(path, byzantine::kFoundingBytesMax);
}

NodeId owner_of(const byzantine::PublicKey& key, const Members& members) {
  for (const NodeId id : members.voters) {
    if (members.keys[id.value] == key) return id;
  }
  return kNoNode;
}

std::string voters_text(const Members& members) {
  std::vector<std::string> ids;
  for (const NodeId id : members.voters) ids.push_back(cat(id.value));
  return join(ids, ", ");
}

absl::Status add_voter(const std::string& word, Members& members) {
  constexpr char kMend[] = "name each voter with its certificate, like 1=tls/node-1/node.pem";
  const std::size_t equals = word.find('=');
  std::uint32_t id = 0;
  if (equals == std::string::npos || equals + 1 == word.size() ||
      !absl::SimpleAtoi(word.substr(0, equals), &id) || id < 1 || id > kNodesMax) {
    return wrong(cat("\"", word, "\""), "expected NODE=FILE, with a node from 1 to 64", kMend);
  }
  const NodeId node{static_cast<std::uint16_t>(id)};
  if (members.voters.contains(node)) {
    return wrong(word, cat("node ", id, " stands there twice"), "name each voter once");
  }
  const auto text = read_text(word.substr(equals + 1));
  if (!text.ok()) return wrong(cat("node ", id), message_of(text.status()), kMend);
  const auto key = p256::read_public_key(*text);
  if (!key.ok()) return wrong(word, message_of(key.status()), kMend);
  if (const NodeId owner = owner_of(*key, members); owner != kNoNode) {
    return wrong(word, cat("node ", owner.value, " has the same key"),
                 "give each voter a key of its own");
  }
  members.apply({.node = node, .to = byzantine::Change::To::kVoter, .key = *key});
  return absl::OkStatus();
}

absl::StatusOr<Founding> founding_of(const FoundOptions& options) {
  if (!is_name(options.cluster)) {
    return wrong("--cluster", cat("\"", options.cluster, "\" is no name of a cluster"),
                 "take that of /cluster/name: 1 to 63 letters, digits, dots and dashes");
  }
  Founding founding;
  founding.cluster = options.cluster;
  if (options.checkpoint_kb > 0) founding.checkpoint_bytes = options.checkpoint_kb * 1024;
  const std::uint64_t random[] = {random_seed(), random_seed()};
  static_assert(sizeof random == sizeof founding.id);
  std::memcpy(founding.id.data(), random, sizeof random);
  if (!options.id.empty() && !byzantine::read_hex(options.id, founding.id)) {
    return wrong("--id", cat("\"", options.id, "\" is not 32 hexadecimal digits"),
                 "leave it out for a random one");
  }
  for (const std::string& word : options.voters) {
    if (absl::Status status = add_voter(word, founding.members); !status.ok()) return status;
  }
  return founding;
}

absl::StatusOr<Founding> read_founding_file(const FormatOptions& options) {
  const auto text = read_text(options.founding);
  if (!text.ok()) return wrong("--founding", message_of(text.status()), kMendFounding);
  auto founding = byzantine::read_founding(*text);
  if (!founding.ok()) {
    return wrong(cat("--founding: ", options.founding), message_of(founding.status()),
                 kMendFounding);
  }
  if (options.cluster && *options.cluster != founding->cluster) {
    return wrong("--cluster",
                 cat("\"", *options.cluster, "\", but ", options.founding, " founds \"",
                     printable(founding->cluster), "\""),
                 "leave --cluster out, or name the founding of that cluster");
  }
  return founding;
}

// Returns the key's text.
absl::StatusOr<std::string> read_key_file(const FormatOptions& options, const Members& members) {
  auto text = read_text(options.key);
  if (!text.ok()) return wrong("--key", message_of(text.status()), kMendKey);
  const std::string what = cat("--key: ", options.key);
  const auto key = p256::PrivateKey::read(*text);
  if (!key.ok()) return wrong(what, message_of(key.status()), kMendKey);
  const NodeId node{static_cast<std::uint16_t>(options.node)};
  const NodeId owner = owner_of((*key)->public_key(), members);
  if (owner == (members.voters.contains(node) ? node : kNoNode)) return text;
  return wrong(what,
               owner == kNoNode
                   ? cat("the founding names another key for node ", node.value)
                   : cat("it is the key of node ", owner.value, ", not of node ", node.value),
               cat("name the key of node ", node.value,
                   members.voters.contains(node) ? " that ringroad log found was given" : ""));
}

int refuse(const absl::Status& status, std::ostream& err) {
  (void)fail(status, err);
  return kExitUsage;
}

}  // namespace

int found(const FoundOptions& options, std::ostream& out, std::ostream& err) {
  const auto founding = founding_of(options);
  if (!founding.ok()) return refuse(founding.status(), err);
  if (!(out << text_of(*founding) << std::flush)) {
    return fail(absl::UnavailableError("the founding cannot be written to standard output"), err);
  }
  const std::uint32_t voters = founding->members.voters.count();
  err << cli::survival_text(voters, byzantine::liars_of(voters)) << "\n";
  return kExitOk;
}

int format_from_founding(const FormatOptions& options, std::ostream& out, std::ostream& err) {
  if (!options.members.empty()) {
    return refuse(wrong("--members", "is for --mode raft; here the founding names the members",
                        "leave it out"),
                  err);
  }
  if (options.founding.empty() || options.key.empty()) {
    return refuse(wrong("--mode byzantine", "it needs --founding FILE and --key FILE",
                        "ringroad log found --help shows the steps"),
                  err);
  }
  const auto founding = read_founding_file(options);
  if (!founding.ok()) return refuse(founding.status(), err);
  const auto key = read_key_file(options, founding->members);
  if (!key.ok()) return refuse(key.status(), err);
  auto files = raft::durable::PosixFileSystem::create(options.folder);
  if (!files.ok()) return fail(files.status(), err);
  const NodeId node{static_cast<std::uint16_t>(options.node)};
  const absl::Status status = consensus::format_byzantine(**files, {}, node, {*founding, *key});
  if (!status.ok()) return fail_to_format(status, options.folder, err);
  out << options.folder << ": node " << options.node << " of the Byzantine cluster \""
      << printable(founding->cluster) << "\", first members " << voters_text(founding->members)
      << "\n";
  if (!founding->members.voters.contains(node)) {
    out << "node " << options.node << " is none of them. Start it, then ask "
        << plural(founding->members.liars() + 1, "voter") << ": ringroad cluster add "
        << options.node << "\n";
  }
  return kExitOk;
}

}  // namespace ringroad::log_tool
