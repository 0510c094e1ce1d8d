#include "control/config/configuration.h"

#include <unistd.h>

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "control/config/config_file.h"
#include "control/tls/certificate.h"
#include "control/tls/credentials.h"
#include "control/tls/fips_provider.h"
#include "control/tls/tls_context.h"
#include "dataplane/config/edit.h"
#include "dataplane/config/kept_rights.h"
#include "dataplane/config/schema.h"
#include "dataplane/kernels/choose.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;

constexpr const char* kDocument = "document";  // what a client sent, in its faults

std::vector<std::string> lines_of(const absl::Status& status) {
  return absl::StrSplit(std::string(status.message()), '\n');
}

RpcError invalid(const absl::Status& status) {
  return RpcError::invalid_config("the configuration is wrong; nothing was changed",
                                  lines_of(status));
}

Json changes_json(const std::vector<ConfigChange>& changes) {
  Json json = Json::array();
  for (const ConfigChange& change : changes) {
    json.push_back({{"pointer", change.pointer},
                    {"from", change.from},
                    {"to", change.to},
                    {"effect", change.restart.empty() ? "now" : "restart"},
                    {"restart", change.restart}});
  }
  return json;
}

std::string print_document(const Json& document) {
  return document.dump(2, ' ', false, Json::error_handler_t::replace) + "\n";
}

// Where control may not write, as in a container's folder, somebody else can.
std::string way_around(const absl::Status& written) {
  const bool is_refused = absl::IsPermissionDenied(written) || absl::IsFailedPrecondition(written);
  if (!is_refused) return "";
  return absl::StrCat("; fix: change the file itself, then: kill -HUP ", ::getpid());
}

// With a name that the node's certificate does not have, all its links would end. Empty: it has it,
// or there is none yet.
std::string fault_of_cluster_name(const NodeConfig& config) {
  const auto certificates = read_certificates(config.security.tls_directory + "/node.pem");
  if (!config.security.tls_enabled || !certificates.ok()) return "";
  const std::string named = uri_of(certificates->front().get());
  const std::string wanted = node_uri(config.cluster_name, config.local_node.node_id);
  if (named == wanted) return "";
  return absl::StrCat("the node's certificate names ", named.empty() ? "nobody" : named, ", not ",
                      wanted, "; fix: give the node one for that cluster first");
}

// Why peers would refuse the node with the files of `wanted`. They are taken to trust the
// authorities that this node trusts now.
std::string fault_of_credentials(const NodeConfig& running, const NodeConfig& wanted) {
  const SecurityConfig &now = running.security, &next = wanted.security;
  if (!next.tls_enabled || (now.tls_enabled && now.tls_directory == next.tls_directory)) return "";
  const NodeId self = wanted.local_node.node_id;
  const auto files = Credentials::read(next.tls_directory, wanted.cluster_name, self);
  if (!files.ok()) return std::string(files.status().message());
  if (std::string fault = (*files)->fault(); !fault.empty() || !now.tls_enabled) return fault;
  const auto trusted = Credentials::read(now.tls_directory, running.cluster_name, self);
  if (!trusted.ok()) return "";
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs((*files)->context(), &chain);
  const Parties parties{.whose = "the new certificate", .judge = "the cluster", .other_clock = {}};
  return (*trusted)
      ->judge(SSL_CTX_get0_certificate((*files)->context()), chain, parties, (*files)->uri())
      .fault;
}

}  // namespace

Configuration::Configuration(std::string file, const NodeConfig& config, ConfigStepper& stepper,
                             std::function<void()> on_change)
    : file_(std::move(file)),
      applied_(config),
      running_(config),
      stepper_(stepper),
      on_change_(std::move(on_change)),
      versions_(file_),
      text_(read_text(file_).value_or("")),
      version_(versions_.find(text_)) {
  remember_rights(file_, applied_);
}

void Configuration::on_dataplane(const std::optional<NodeConfig>& started) {
  // A change under way ends first, in failure, since its dataplane is gone: the file is as it was.
  if (!is_changing_) read_file_again();
  unmet_.clear();
  running_ =
      with_runtime_changes(with_new_dataplane(running_, started.value_or(applied_)), applied_);
  on_change_();
}

void Configuration::read_file_again() {
  const auto text = read_text(file_);
  const auto config = text.ok() ? read(*text, file_) : text.status();
  file_fault_ = config.ok() ? "" : lines_of(config.status()).front();
  if (!config.ok() || changes_between(applied_, *config).empty()) return;
  // Keeps the file's former text, so that a rollback to it is possible. Without room on the disk it
  // is not.
  (void)versions_.keep(version_, text_);
  version_ = next_version();
  text_ = *text;
  applied_ = *config;
  remember_rights(file_, applied_);
}

asio::awaitable<void> Configuration::reconcile(std::vector<ConfigStep> differences) {
  if (is_changing_) co_return;
  is_changing_ = true;
  std::vector<std::string> unmet;
  for (const ConfigStep& step : differences) {
    const absl::Status status = co_await stepper_.take(step);
    if (status.ok()) continue;
    unmet.push_back(absl::StrCat(step.describe(), ": ", std::string(status.message())));
  }
  is_changing_ = false;
  unmet_ = std::move(unmet);
}

ConfigGaps Configuration::gaps() const {
  ConfigGaps gaps{.file_fault = file_fault_, .unmet = unmet_, .restarts = {}};
  for (const ConfigChange& change : changes_between(running_, applied_)) {
    if (!change.restart.empty()) gaps.restarts[change.restart].push_back(change.pointer);
  }
  return gaps;
}

absl::StatusOr<NodeConfig> Configuration::read(const std::string& text,
                                               const std::string& name) const {
  auto config = parse_config(text, name);
  if (!config.ok()) return config.status();
  if (!applied_.rights.rules.empty()) keep_restricted(*config);
  const NodeId ours = applied_.local_node.node_id;
  if (config->local_node.node_id != ours) {
    return absl::InvalidArgumentError(
        absl::StrCat(name, ": /local_node/node_id: ", config->local_node.node_id.value,
                     " is another node; this one is node ", ours.value,
                     ", and stays it while it runs; fix: keep the id, or set up a new node"));
  }
  if (config->security.post_quantum == PostQuantum::kRequired && !has_post_quantum()) {
    return absl::InvalidArgumentError(absl::StrCat(name, ": ", kNoPostQuantum));
  }
  // A certificate does not help a node that keeps its log: check_impact() refuses the name.
  const std::string& log = running_.consensus.directory;
  if (config->cluster_name != applied_.cluster_name &&
      (log.empty() || config->consensus.directory != log)) {
    const std::string fault = fault_of_cluster_name(*config);
    if (!fault.empty()) {
      return absl::InvalidArgumentError(absl::StrCat(name, ": /cluster/name: ", fault));
    }
  }
  return config;
}

absl::StatusOr<NodeConfig> Configuration::read_document(const Json& document) const {
  auto config = read(document.dump(), kDocument);
  if (!config.ok()) return config;
  const auto kernels =
      choose_kernels(config->dataplane.kernels, absl::StrCat(kDocument, ": /dataplane/kernels"));
  if (!kernels.ok()) return absl::InvalidArgumentError(kernels.status().message());
  return config;
}

absl::Status Configuration::check_impact(const NodeConfig& wanted, const std::string& name) const {
  const auto with_peers = [this](const NodeConfig& config) {
    const bool discovers = config.discovery.is_on();
    return ConfigWithPeers{
        config, discovers ? stepper_.with_peers(config).cluster_nodes : config.cluster_nodes};
  };
  const ClusterFacts facts = stepper_.cluster();
  std::vector<std::string> faults = cluster_faults(with_peers(running_), with_peers(wanted), facts);
  if (!facts.links.empty()) {
    if (const std::string fault = fault_of_credentials(running_, wanted); !fault.empty()) {
      faults.push_back(
          absl::StrCat("/security/tls/directory: this node would lose its links: ", fault,
                       "; fix: first install a certificate that the cluster trusts"));
    }
    if (wanted.security.fips && !running_.security.fips && !can_load_fips_provider()) {
      faults.emplace_back(
          "/security/tls/fips: OpenSSL has no FIPS provider here, so this node would not start; "
          "fix: install and configure the provider first (man fips_module)");
    }
  }
  if (faults.empty()) return absl::OkStatus();
  for (std::string& fault : faults) fault = absl::StrCat(name, ": ", fault);
  return absl::InvalidArgumentError(absl::StrJoin(faults, "\n"));
}

Json Configuration::get() const {
  Json kept = Json::array();
  const std::vector<ConfigVersion> versions = versions_.kept();
  for (const ConfigVersion& version : versions) kept.push_back(version.number);
  return {{"schema_version", 1},
          {"file", file_},
          {"version", version_.number},
          {"version_before", version_.before == 0 ? Json(nullptr) : Json(version_.before)},
          {"versions_kept", std::move(kept)},
          {"document", document_of(applied_)}};
}

Json Configuration::check(const Json& document) const {
  const auto config = read_document(document);
  const absl::Status status = config.ok() ? check_impact(*config, kDocument) : config.status();
  return {{"schema_version", 1},
          {"ok", status.ok()},
          {"faults", status.ok() ? Json::array() : Json(lines_of(status))}};
}

RpcResult Configuration::diff(const Json& document) const {
  const auto config = read_document(document);
  if (!config.ok()) return invalid(config.status());
  if (auto impact = check_impact(*config, kDocument); !impact.ok()) return invalid(impact);
  return Json{{"schema_version", 1},
              {"version", version_.number},
              {"changes", changes_json(changes_between(applied_, *config, running_))}};
}

asio::awaitable<RpcResult> Configuration::apply(ApplyRequest request) {
  if (request.expected_version && *request.expected_version != version_.number) {
    co_return RpcError::conflict(absl::StrCat("version ", version_.number, " is in force, not ",
                                              *request.expected_version,
                                              ": somebody changed it meanwhile"));
  }
  const auto config = read_document(request.document);
  if (!config.ok()) co_return invalid(config.status());
  Plan plan{.config = *config,
            .text = print_document(request.document),
            .version = next_version(),
            .by_owner = request.by_owner,
            .dry_run = request.dry_run};
  RpcResult result = co_await carry_out(std::move(plan));
  co_return result;
}

absl::StatusOr<Configuration::Edited> Configuration::edit(const std::string& key,
                                                          const std::optional<Json>& value) const {
  const auto text = read_text(file_);
  if (!text.ok()) return text.status();
  auto document = edit_config(*text, file_, key, value);
  if (!document.ok()) return document.status();
  auto config = read(document->dump(), file_);
  if (!config.ok()) return config.status();
  return Edited{*std::move(document), *std::move(config)};
}

asio::awaitable<RpcResult> Configuration::rollback(std::optional<std::uint64_t> to, bool dry_run,
                                                   bool by_owner) {
  const std::uint64_t number = to.value_or(version_.before);
  if (number == 0) {
    co_return RpcError::conflict(absl::StrCat(
        "version ", version_.number, " is in force, and none before it is known to go back to"));
  }
  const auto version = versions_.find(number);
  if (!version.ok()) co_return RpcError::not_found(std::string(version.status().message()));
  const auto text = versions_.read(*version);
  if (!text.ok()) co_return RpcError::failed(std::string(text.status().message()));
  const auto config = read(*text, absl::StrCat("version ", number));
  if (!config.ok()) co_return RpcError::failed(std::string(config.status().message()));
  Plan plan{.config = *config,
            .text = *text,
            .version = *version,
            .is_kept = true,
            .by_owner = by_owner,
            .dry_run = dry_run};
  RpcResult result = co_await carry_out(std::move(plan));
  co_return result;
}

asio::awaitable<RpcResult> Configuration::reload() {
  const auto text = read_text(file_);
  if (!text.ok()) co_return RpcError::failed(std::string(text.status().message()));
  const auto config = read(*text, file_);
  if (!config.ok()) {
    file_fault_ = lines_of(config.status()).front();
    co_return invalid(config.status());
  }
  Plan plan{.config = *config,
            .text = *text,
            .version = next_version(),
            .by_owner = true,
            .writes_file = false};
  RpcResult result = co_await carry_out(std::move(plan));
  co_return result;
}

asio::awaitable<RpcResult> Configuration::carry_out(Plan plan) {
  if (is_changing_) co_return RpcError::conflict("another change is in progress; try again");
  const std::vector<ConfigChange> changes = changes_between(applied_, plan.config, running_);
  const auto owners = std::ranges::find_if(
      changes, [](const ConfigChange& change) { return is_owner_only(change.pointer); });
  if (!plan.by_owner && owners != changes.end()) {
    co_return RpcError::denied(absl::StrCat(owners->pointer,
                                            ": only root and the user that ringroad-control runs "
                                            "as may change it; nothing was changed"));
  }
  const std::string name = !plan.writes_file ? file_
                           : plan.is_kept    ? absl::StrCat("version ", plan.version.number)
                                             : kDocument;
  if (const absl::Status impact = check_impact(plan.config, name); !impact.ok()) {
    if (!plan.writes_file) file_fault_ = lines_of(impact).front();
    co_return invalid(impact);
  }
  if (!plan.writes_file) file_fault_.clear();  // it was read, and is right
  const std::uint64_t before = version_.number;
  // Without changes there is no new version; one that is gone back to may say the same as this one.
  if (plan.dry_run || (changes.empty() && !plan.is_kept))
    co_return applied_json(changes, plan, before);

  // A discovered peer that is now listed keeps its link.
  const std::vector<ConfigStep> steps =
      steps_between(stepper_.with_peers(running_), stepper_.with_peers(plan.config));
  // Known beforehand, it is not waited for.
  const std::string fault = steps.empty() ? "" : stepper_.fault();
  if (!fault.empty()) co_return RpcError::unreachable("nothing was changed: " + fault);
  is_changing_ = true;
  const absl::Status taken = co_await take_steps(steps);
  absl::Status written = taken;
  if (taken.ok()) {
    written = put_in_place(plan);
    if (!written.ok()) {
      const std::string left = co_await undo(steps);
      // Not PermissionDenied: the client may do this, but control cannot write its file.
      written = absl::InternalError(absl::StrCat(std::string(written.message()),
                                                 left.empty() ? "; nothing was changed" : left,
                                                 way_around(written)));
    }
  }
  is_changing_ = false;
  if (!written.ok()) co_return RpcError::of(written);

  file_fault_.clear();
  applied_ = plan.config;
  remember_rights(file_, applied_);
  running_ = with_runtime_changes(running_, applied_);
  version_ = plan.version;
  text_ = plan.text;
  on_change_();
  co_return applied_json(changes, plan, before);
}

// The file, and what there is a way back to. A file that was edited holds its text already.
absl::Status Configuration::put_in_place(const Plan& plan) {
  const absl::Status before = versions_.keep(version_, text_);
  if (!plan.writes_file) return absl::OkStatus();
  if (!before.ok()) return before;
  if (auto kept = versions_.keep(plan.version, plan.text); !kept.ok()) return kept;
  auto replaced = replace_text(file_, plan.text);
  if (!replaced.ok() && !plan.is_kept) versions_.forget(plan.version);
  return replaced;
}

// All of them, or none: the error says which failed and what came of the others.
asio::awaitable<absl::Status> Configuration::take_steps(std::vector<ConfigStep> steps) {
  for (std::size_t i = 0; i < steps.size(); ++i) {
    const absl::Status status = co_await stepper_.take(steps[i]);
    if (status.ok()) continue;
    const std::string failed =
        absl::StrCat(steps[i].describe(), ": ", std::string(status.message()));
    // A step that was not answered may still be done: it is taken back too.
    steps.resize(absl::IsDeadlineExceeded(status) ? i + 1 : i);
    const std::string left = co_await undo(steps);
    co_return absl::Status(status.code(),
                           absl::StrCat(failed, left.empty() ? "; nothing was changed" : left));
  }
  co_return absl::OkStatus();
}

// Empty, or what could not be taken back.
asio::awaitable<std::string> Configuration::undo(std::vector<ConfigStep> taken) {
  std::string left;
  for (auto step = taken.rbegin(); step != taken.rend(); ++step) {
    const absl::Status status = co_await stepper_.take(step->undone());
    if (status.ok()) continue;
    absl::StrAppend(&left, "; could not take back ", step->describe(), " (",
                    std::string(status.message()), "): restart ringroad-dataplane");
  }
  co_return left;
}

Json Configuration::applied_json(const std::vector<ConfigChange>& changes, const Plan& plan,
                                 std::uint64_t replaced) const {
  return {{"schema_version", 1},
          {"version", version_.number},
          {"replaced_version", version_.number == replaced ? Json(nullptr) : Json(replaced)},
          {"target_version", plan.version.number},
          {"dry_run", plan.dry_run},
          {"changes", changes_json(changes)}};
}

}  // namespace ringroad::control
