// The node's configuration while it runs: the one in force, the effect of another one, and applying
// it. Applying is all or nothing:
//
//   1. the steps that the dataplane has to take are taken in order; if one fails, those before it
//      are taken back in reverse
//   2. the file is replaced, and both texts kept beside it as versions (version_store.h); if that
//      fails, all steps are taken back
//   3. what control alone uses changes, and the version is in force
//
// A change that would cut the node off from its cluster is refused (cluster_impact.h).
//
// A change that needs a restart is only written to the file, and named. After a rollback that
// version is in force again, so the next rollback goes to the version before it. An edited file is
// a version, too.
//
// The dataplane reads the same file, at another time: it may have been edited, or applied, while
// one of the two was away. So the file is read again at each attachment (on_dataplane), and
// reconcile() changes the dataplane where its report differs. Control's configuration counts.
// gaps() lists where the node does not run as it says.
//
// One event loop's; one change at a time.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "asio/awaitable.hpp"
#include "control/config/changes.h"
#include "control/config/cluster_impact.h"
#include "control/config/version_store.h"
#include "control/core/problems.h"
#include "control/rpc/message.h"
#include "dataplane/config/config.h"
#include "nlohmann/json.hpp"

namespace ringroad::control {

// Takes the steps: the dataplane, or a test in its place.
class ConfigStepper {
 public:
  // Why no step can be taken now; empty: they can.
  virtual std::string fault() = 0;
  virtual asio::awaitable<absl::Status> take(ConfigStep step) = 0;
  // The configuration with the peers that the dataplane has besides, because they were discovered.
  virtual NodeConfig with_peers(const NodeConfig& config) { return config; }
  // The dataplane's links and its part in consensus. Empty while it is away.
  virtual ClusterFacts cluster() const { return {}; }

 protected:
  ~ConfigStepper() = default;
};

struct ApplyRequest {
  nlohmann::json document;
  bool by_owner = false;  // else what changes.h says is the owner's is refused: denied
  bool dry_run = false;
  std::optional<std::uint64_t> expected_version = std::nullopt;
};

class Configuration {
 public:
  // Calls `on_change` with the running configuration after each change. `stepper` outlives it.
  Configuration(std::string file, const NodeConfig& config, ConfigStepper& stepper,
                std::function<void()> on_change);

  const std::string& file() const { return file_; }
  std::uint64_t version() const { return version_.number; }
  // As in the file, and as it runs: they differ in what needs a restart.
  const NodeConfig& applied() const { return applied_; }
  const NodeConfig& running() const { return running_; }
  // A dataplane is attached; `started`: what it was started with, if it says so. Reads the file
  // again. If it is wrong, the configuration before stays in force.
  void on_dataplane(const std::optional<NodeConfig>& started);
  // Takes each step on its own. gaps() reports a failed one until the next try. None: the dataplane
  // is as it should be. Nothing happens while another change is under way.
  asio::awaitable<void> reconcile(std::vector<ConfigStep> differences);
  bool is_changing() const { return is_changing_; }
  bool has_unmet() const { return !unmet_.empty(); }
  ConfigGaps gaps() const;  // takes milliseconds with many peers

  nlohmann::json get() const;
  nlohmann::json check(const nlohmann::json& document) const;
  RpcResult diff(const nlohmann::json& document) const;
  // The file with one key changed, or without a value removed, for apply().
  struct Edited {
    nlohmann::json document;
    NodeConfig config;
  };
  absl::StatusOr<Edited> edit(const std::string& key,
                              const std::optional<nlohmann::json>& value) const;
  asio::awaitable<RpcResult> apply(ApplyRequest request);
  // To the version before the one in force, or to the one that is named.
  asio::awaitable<RpcResult> rollback(std::optional<std::uint64_t> to, bool dry_run, bool by_owner);
  // Reads the file again and applies it; the file stays as it is.
  asio::awaitable<RpcResult> reload();

 private:
  struct Plan {
    NodeConfig config;
    std::string text;  // of the file
    ConfigVersion version;
    bool is_kept = false;  // it was in force before
    bool by_owner = false;
    bool writes_file = true;
    bool dry_run = false;
  };

  void read_file_again();
  ConfigVersion next_version() const { return versions_.next(version_); }
  absl::Status put_in_place(const Plan& plan);
  absl::StatusOr<NodeConfig> read(const std::string& text, const std::string& name) const;
  // For a client's text: it is also refused if this machine could not start a dataplane with it.
  absl::StatusOr<NodeConfig> read_document(const nlohmann::json& document) const;
  // Refuses a change that is not safe on this node alone. `name` begins each line of the error.
  absl::Status check_impact(const NodeConfig& wanted, const std::string& name) const;
  asio::awaitable<RpcResult> carry_out(Plan plan);
  asio::awaitable<absl::Status> take_steps(std::vector<ConfigStep> steps);
  asio::awaitable<std::string> undo(std::vector<ConfigStep> taken);
  nlohmann::json applied_json(const std::vector<ConfigChange>& changes, const Plan& plan,
                              std::uint64_t replaced) const;

  std::string file_;
  NodeConfig applied_, running_;
  ConfigStepper& stepper_;
  std::function<void()> on_change_;
  VersionStore versions_;
  std::string text_;  // of the version in force
  ConfigVersion version_;
  bool is_changing_ = false;
  std::string file_fault_;          // of the file, when it was last read again
  std::vector<std::string> unmet_;  // steps that the dataplane did not take
};

}  // namespace ringroad::control
