// Runs the reconciler (core/lifecycle/reconciler.h): once a second, or more often while a request
// waits for it. It reads the cluster's record, observes the node, and takes each step that comes
// out. It changes members by the methods that people use, and the audit log names it.
//
// The event loop's.
#pragma once

#include <array>
#include <functional>
#include <optional>
#include <string>

#include "control/base/log.h"
#include "control/cluster/record_keys.h"
#include "control/config/configuration.h"
#include "control/rpc/server.h"
#include "control/state/node_model.h"
#include "control/tls/joining.h"
#include "control/tls/link_keys.h"

namespace ringroad::control {

// The value of a shared setting's fact: its JSON, or nothing for the default.
std::string setting_value_in(const NodeConfig& config, std::string_view pointer);

// The description of a token in the record: "ENDS NODE".
struct TokenTerms {
  std::int64_t ends = 0;  // in seconds since 1970
  NodeId node;            // that it is for; kNoNode: any new member
};
std::optional<TokenTerms> parse_token_terms(const std::string& description);

class RecordKeeper {
 public:
  // All outlive it.
  struct Parts {
    asio::io_context& loop;
    NodeModel& state;
    Configuration& configuration;
    LinkKeys& keys;
    Joining& joining;
    RegistryLink& link;
    Worker& worker;
    Log& log;
    std::function<void()> refresh;  // reads the dataplane's latest report into `state`
  };
  explicit RecordKeeper(Parts parts);

  // Until stop(). `methods` outlives it.
  asio::awaitable<void> run(RpcHandler& methods);
  void stop();

  // Null while it cannot be read.
  const Record* record() const { return record_ ? &*record_ : nullptr; }
  const RecordCopy& copy() const { return copy_; }
  // As of the latest pass in which consensus has answered.
  const MembershipFacts& membership() const { return membership_; }
  Reconciler& reconciler() { return reconciler_; }
  Observations observe();
  // Adds facts to the copy. They reach the record when it can be written.
  void learn(const Facts& facts);
  // Keeps the reconciler running until `holds`. False: it did not within that time.
  asio::awaitable<bool> until(std::function<bool()> holds, Nanos timeout);
  // Waits until the facts that the record has now are in force here. Without a leader it does not
  // wait for a record that cannot be read.
  asio::awaitable<void> catch_up(Nanos timeout);

 private:
  asio::awaitable<void> pass();
  asio::awaitable<void> read_record();
  asio::awaitable<RecordMembers> read_members();
  asio::awaitable<bool> take(Step step);
  asio::awaitable<bool> apply_setting(std::string name);
  asio::awaitable<bool> write(std::vector<RecordWrite> writes);
  asio::awaitable<bool> call(std::string method, nlohmann::json params);
  asio::awaitable<void> change_members(MembershipStep change);
  std::vector<Observations::Setting> observe_settings(std::uint64_t members, Nanos now);
  RecordKeys::Signer signer() const;
  void save();
  // `subject` is a setting's name or another word. An empty text ends its fault.
  void report(const std::string& subject, const std::string& fault);

  Parts parts_;
  RpcHandler* methods_ = nullptr;
  const std::shared_ptr<RpcClient> self_;
  const std::array<std::string, 2> files_;
  RecordKeys record_keys_;
  Reconciler reconciler_;
  RecordCopy copy_;
  std::optional<Record> record_;
  MembershipFacts membership_;
  std::optional<std::uint64_t> trust_version_;  // of the facts in the copy
  struct FileSettings {
    std::uint64_t version = 0;  // of the configuration
    std::vector<std::string> values;
    SettingValues digests;
  } in_file_;
  std::map<std::string, std::string> faults_;
  asio::steady_timer pause_;
  std::uint64_t passes_ = 0;
  int waiters_ = 0;
  bool is_stopped_ = false, is_changing_members_ = false;
};

}  // namespace ringroad::control
