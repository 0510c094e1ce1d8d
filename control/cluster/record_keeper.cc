#include "control/cluster/record_keeper.h"

#include <sstream>

#include "absl/strings/str_cat.h"
#include "asio/co_spawn.hpp"
#include "control/base/rethrow.h"
#include "control/base/wait_for_call.h"
#include "control/cluster/membership_manager.h"
#include "control/cluster/record_file.h"
#include "control/methods/method.h"
#include "control/rpc/inner_client.h"
#include "control/state/settings.h"
#include "dataplane/config/kept_rights.h"
#include "dataplane/config/parse_json.h"
#include "dataplane/config/shared_settings.h"
#include "dataplane/system/clock.h"

namespace ringroad::control {
namespace {

using Json = nlohmann::json;

constexpr Nanos kPassPause = seconds(1), kQuickPassPause = milliseconds(50);
constexpr Nanos kLookPause = milliseconds(10);  // of a request that waits
// Bounds a pass while somebody else keeps undoing its steps.
constexpr int kStepsInPassMax = 16;
constexpr const char* kFileFault = "file";
constexpr const char* kWriteFault = "write";

std::string value_in(const Json& settings, std::string_view pointer) {
  const Json::json_pointer at{std::string(pointer)};
  return settings.contains(at) ? settings[at].dump() : "";
}

// The shortest chains come first.
std::vector<NodeId> running_issuers(const NodeTable& table, Nanos now) {
  std::vector<NodeId> issuers;
  for (const NodeEntry& entry : table.nodes()) {
    const bool runs = entry.node == table.self() || (entry.link_up && entry.is_fresh(now));
    if (runs && entry.record.can_issue()) issuers.push_back(entry.node);
  }
  std::ranges::stable_sort(issuers, {}, [&](NodeId node) { return table.at(node).record.issuer; });
  return issuers;
}

}  // namespace

std::string setting_value_in(const NodeConfig& config, std::string_view pointer) {
  return value_in(parse_json(print_started_config(config)), pointer);
}

std::optional<TokenTerms> parse_token_terms(const std::string& description) {
  TokenTerms terms;
  std::istringstream words(description);
  if (!(words >> terms.ends >> terms.node.value) || terms.ends < 0 || terms.node.value > kNodesMax)
    return std::nullopt;
  return terms;
}

RecordKeeper::RecordKeeper(Parts parts)
    : parts_(std::move(parts)),
      self_(std::make_shared<InnerClient>(RpcRole::kOwner, "ringroad-control")),
      files_(side_files(parts_.configuration.file(), parts_.configuration.running(), ".record")),
      record_keys_(parts_.link, parts_.worker),
      copy_(read_record_file(files_)),
      pause_(parts_.loop) {}

asio::awaitable<void> RecordKeeper::run(RpcHandler& methods) {
  methods_ = &methods;
  while (!is_stopped_) {
    co_await pass();
    ++passes_;
    if (is_stopped_) break;
    const bool is_busy = waiters_ > 0 || is_changing_members_;
    co_await wait_for(pause_, is_busy ? kQuickPassPause : until_beat(kPassPause, monotonic_now()));
  }
}

void RecordKeeper::stop() {
  is_stopped_ = true;
  pause_.cancel();
  if (methods_ != nullptr) methods_->on_gone(*self_);
}

asio::awaitable<bool> RecordKeeper::until(std::function<bool()> holds, Nanos timeout) {
  asio::steady_timer timer(parts_.loop);
  const Nanos deadline = monotonic_now() + timeout;
  ++waiters_;
  pause_.cancel();
  bool is_so = holds();
  for (; !is_so && !is_stopped_ && monotonic_now() < deadline; is_so = holds())
    co_await wait_for(timer, kLookPause);
  --waiters_;
  co_return is_so;
}

asio::awaitable<void> RecordKeeper::catch_up(Nanos timeout) {
  const auto is_in_force = [this](const auto& fact) {
    return !fact.first.starts_with(kIssuedFacts) || parts_.keys.trust_facts().contains(fact.first);
  };
  // A pass that is under way may have read the record too early.
  const std::uint64_t enough = passes_ + 2;
  const auto is_current = [&] {
    if (passes_ < enough) return false;
    // A read also fails when the members change during it.
    return record_ ? std::ranges::all_of(record_->facts(), is_in_force)
                   : parts_.state.report().consensus.leader == kNoNode;
  };
  co_await until(is_current, timeout);
}

asio::awaitable<void> RecordKeeper::pass() {
  if (std::exchange(trust_version_, parts_.keys.trust_version()) != parts_.keys.trust_version()) {
    for (const auto& [name, value] : parts_.keys.trust_facts())
      copy_.facts.try_emplace(name, Fact{.value = value});
  }
  if (faults_.contains(kFileFault)) save();
  co_await read_record();
  for (int i = 0; i < kStepsInPassMax && !is_stopped_; ++i) {
    const Step step = reconciler_.next(record(), copy_, observe(), monotonic_now());
    if (step.kind == Step::Kind::kNone) break;
    const bool is_done = co_await take(step);
    if (!is_done) reconciler_.on_failed(step, monotonic_now());
    if (step.kind == Step::Kind::kWrite) co_await read_record();
  }
}

// ---- what the reconciler sees ----

asio::awaitable<RecordMembers> RecordKeeper::read_members() {
  const NodeModel& state = parts_.state;
  RpcResult result;
  if (state.report().consensus.is_here) {
    RegistryCalls calls(parts_.link);
    result = co_await calls.run(consensus_status, Json::object(), nullptr);
  }
  const Json* const status = std::get_if<Json>(&result);
  if (status == nullptr || status->is_null()) co_return RecordMembers{};
  membership_ = membership_facts(*status, state, monotonic_now());
  const Json& mode = status->at("byzantine");
  co_return RecordMembers{.voters = membership_.voters,
                          .learners = membership_.learners,
                          .is_byzantine = mode.is_object(),
                          .liars_max = mode.is_object() ? mode.at("liars_max").get<int>() : 0};
}

// The members are read before and after the keys, so that both are of one moment.
asio::awaitable<void> RecordKeeper::read_record() {
  parts_.refresh();
  const NodeModel& state = parts_.state;
  const bool is_here = state.report().consensus.is_here;
  const bool can_forward =
      state.table().voters() != 0 && state.config().consensus.mode != ConsensusMode::kByzantine;
  std::optional<Record> read;
  if (state.is_live() && (is_here || can_forward)) {
    const RecordMembers before = co_await read_members();
    std::optional<std::vector<RecordEntry>> entries = co_await record_keys_.read(signer());
    const RecordMembers members = co_await read_members();
    if (entries && members == before && is_here == (members.all() != 0))
      read.emplace(*std::move(entries), members);
  }
  record_ = std::move(read);
}

std::vector<Observations::Setting> RecordKeeper::observe_settings(std::uint64_t members,
                                                                  Nanos now) {
  const Configuration& configuration = parts_.configuration;
  const std::span<const std::string_view> pointers = shared_setting_pointers();
  if (std::exchange(in_file_.version, configuration.version()) != configuration.version()) {
    const Json document = parse_json(print_started_config(configuration.applied()));
    in_file_.digests = setting_values(configuration.applied());
    in_file_.values.clear();
    for (const std::string_view pointer : pointers)
      in_file_.values.push_back(value_in(document, pointer));
  }
  std::vector<Observations::Setting> settings;
  for (std::size_t i = 0; i < pointers.size(); ++i) {
    const std::uint32_t digest = in_file_.digests.values[i];
    if (digest == 0) continue;  // it has no effect on this node
    const std::uint64_t agreeing = parts_.state.table().mask_of([&](const NodeEntry& entry) {
      const std::vector<std::uint32_t>& values = entry.record.settings.values;
      return entry.is_fresh(now) && i < values.size() && values[i] == digest;
    });
    settings.push_back({.name = std::string(kSettingFacts).append(pointers[i]),
                        .value = in_file_.values[i],
                        .is_everywhere = (members & ~agreeing) == 0});
  }
  return settings;
}

Observations RecordKeeper::observe() {
  parts_.refresh();
  const NodeModel& state = parts_.state;
  const ConsensusCounts& consensus = state.report().consensus;
  const Nanos now = monotonic_now();
  const NodeId self = state.table().self();
  const CertificateFacts& certificate = state.known().certificate;
  Observations seen;
  seen.self = self;
  seen.membership = membership_;
  seen.membership.learners |= consensus.members & ~membership_.voters;  // the report may be newer
  seen.leads = state.is_live() && consensus.is_leader && !consensus.byzantine.is_on;
  seen.takes_any_role = membership_.is_automatic || !certificate.deploy_program.empty();
  seen.is_drained = consensus.is_drained;
  seen.run = static_cast<std::uint64_t>(state.report().started.count);
  if (waiters_ > 0 || reconciler_.wants_to_stop() ||
      (record_ && record_->claim(self, kTurnClaim))) {
    HealthVerdict verdict = state.verdict(now);
    seen.is_in_sync = verdict.unsynced.empty();
    seen.stop_obstacle = std::move(verdict.stop_obstacle);
  }
  seen.settings = observe_settings(membership_.voters | membership_.learners, now);
  const std::int64_t second = seconds(1).count;
  for (const Joining::Unused& token : parts_.joining.unused(now)) {
    // Computed once, since the two clocks never advance by exactly the same time.
    const auto claim =
        record_ ? record_->claim(self, std::string(kTokenClaims) + token.id) : std::nullopt;
    seen.tokens[token.id] = claim.value_or(absl::StrCat(
        (wall_clock_now().count + (token.ends - now).count) / second, " ", token.node.value));
  }
  seen.renewal = parts_.keys.renewal_facts();
  seen.do_voters_issue = certificate.do_voters_issue;
  seen.issuers = running_issuers(state.table(), now);
  return seen;
}

RecordKeys::Signer RecordKeeper::signer() const {
  const NodeConfig& config = parts_.state.config();
  return {config.cluster_name, config.local_node.node_id, parts_.keys.credentials()};
}

// ---- steps ----

asio::awaitable<bool> RecordKeeper::take(Step step) {
  using enum Step::Kind;
  bool is_done = true;
  switch (step.kind) {
    case kNone:
      break;
    case kLearn:
      learn(step.facts);
      break;
    case kApplySetting:
      is_done = co_await apply_setting(step.name);
      break;
    case kWithdrawToken:
      parts_.joining.withdraw(step.name);
      break;
    case kRenew:
      for (const CertificateKind kind : step.certificates)
        parts_.keys.renew(kind, step.issuers, monotonic_now());
      break;
    case kUndrain:
      is_done = co_await call("node.undrain", Json::object());
      break;
    case kWrite:
      is_done = co_await write(std::move(step.writes));
      break;
    case kDrain:
      is_done = co_await call("node.drain", Json::object());
      break;
    case kChangeMembers:
      // A removal waits for this loop to write its request.
      if (!std::exchange(is_changing_members_, true))
        asio::co_spawn(parts_.loop, change_members(step.change), rethrow);
      break;
  }
  co_return is_done;
}

void RecordKeeper::learn(const Facts& facts) {
  merge(copy_.facts, facts);
  TrustFacts of_trust;
  for (const auto& [name, fact] : facts) {
    if (!name.starts_with(kSettingFacts)) of_trust[name] = fact.value;
  }
  if (of_trust.size() < facts.size()) save();
  if (!of_trust.empty()) parts_.keys.learn(std::move(of_trust));
}

asio::awaitable<bool> RecordKeeper::apply_setting(std::string name) {
  Configuration& configuration = parts_.configuration;
  const std::string pointer = name.substr(kSettingFacts.size());
  const Fact fact = copy_.facts.at(name);
  std::string fault;
  if (setting_value_in(configuration.applied(), pointer) != fact.value) {
    const auto edited = configuration.edit(
        pointer, fact.value.empty() ? std::nullopt : std::optional(parse_json(fact.value)));
    fault = std::string(edited.status().message());
    if (edited.ok()) {
      Json params = {{"document", edited->document}};
      const RpcResult result = co_await methods_->call("config.apply", std::move(params), self_);
      const auto* const error = std::get_if<RpcError>(&result);
      if (error != nullptr) fault = error->faults.empty() ? error->message : error->faults.front();
    }
  }
  if (fault.empty()) {
    copy_.applied[name] = {fact, setting_value_in(configuration.applied(), pointer)};
    save();
  } else {
    fault = absl::StrCat("it cannot apply the cluster's ", pointer, ": ",
                         fault.substr(0, fault.find('\n')),
                         "; or change the setting with ringroad config set");
  }
  report(name, fault);
  const bool is_applied = fault.empty();
  co_return is_applied;
}

// Other failures end by themselves, or are reported as problems of consensus.
asio::awaitable<bool> RecordKeeper::write(std::vector<RecordWrite> writes) {
  const dist_registry_error_t error = co_await record_keys_.write(std::move(writes), signer());
  const bool lasts = error == DIST_REGISTRY_TOO_LARGE || error == DIST_REGISTRY_NO_ROOM;
  report(kWriteFault,
         lasts
             ? absl::StrCat("it cannot write the cluster's record: ", dist_registry_strerror(error),
                            "; fix: delete keys, or raise /limits/message_bytes_max")
             : "");
  co_return error == DIST_REGISTRY_OK;
}

asio::awaitable<bool> RecordKeeper::call(std::string method, Json params) {
  const std::string step = params.empty() ? method : absl::StrCat(method, " ", params.dump());
  const RpcResult result = co_await methods_->call(std::move(method), std::move(params), self_);
  const auto* const error = std::get_if<RpcError>(&result);
  if (error == nullptr) {
    parts_.log.info("the reconciler took a step", {{"step", step}});
  } else {
    parts_.log.warning("the reconciler's step failed",
                       {{"step", step}, {"reason", error->message}});
  }
  co_return error == nullptr;
}

asio::awaitable<void> RecordKeeper::change_members(MembershipStep change) {
  using enum MembershipStep::Kind;
  Json params = {{"node_id", change.node.value}};
  if (change.kind == kRemove) params["issued"] = "keep";
  std::string method = change.kind == kAddLearner ? "cluster.add"
                       : change.kind == kPromote  ? "cluster.promote"
                                                  : "cluster.remove";
  co_await call(std::move(method), std::move(params));
  is_changing_members_ = false;
}

void RecordKeeper::save() {
  const absl::Status status = write_record_file(files_, copy_);
  report(kFileFault, status.ok()
                         ? ""
                         : absl::StrCat("it cannot store its copy of the cluster's record: ",
                                        std::string(status.message())));
}

void RecordKeeper::report(const std::string& subject, const std::string& fault) {
  if (fault.empty()) {
    faults_.erase(subject);
  } else if (std::exchange(faults_[subject], fault) != fault) {
    parts_.log.warning(fault);
  }
  parts_.state.known().record_fault = faults_.empty() ? "" : faults_.begin()->second;
}

}  // namespace ringroad::control
