#include "control/page/page_answers.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>
#include <variant>

#include "asio/co_spawn.hpp"
#include "control/base/rethrow.h"
#include "control/metrics/family_list.h"
#include "control/rpc/inner_client.h"
#include "control/streams/service_list.h"

namespace ringroad::control {
namespace {

constexpr int kTicksAfterReader = 5;
// Each look at consensus attaches to the dataplane as a program does.
constexpr int kTicksBetweenRaft = 4;
// These answer at once.
constexpr std::pair<const char*, const char*> kParts[] = {{"cluster", "cluster.status"},
                                                          {"node", "node.status"},
                                                          {"links", "link.list"},
                                                          {"partitions", "cluster.partitions"},
                                                          {"balance", "lb.status"}};

// Texts that everybody may read: names, and words of a few.
constexpr std::array<std::string_view, 14> kPublicTexts = {
    "cluster", "name",  "zone",     "state",  "role",      "version", "cipher",
    "health",  "reach", "severity", "quorum", "algorithm", "kind",    "slowest"};

// An array of texts has no names for them, so it ends empty.
void leave_out_texts(nlohmann::json& value) {
  if (!value.is_structured()) return;
  for (auto at = value.begin(); at != value.end();) {
    const bool is_public =
        !at->is_string() ||
        (value.is_object() &&
         std::ranges::find(kPublicTexts, std::string_view(at.key())) != kPublicTexts.end());
    if (is_public) {
      leave_out_texts(*at);
      ++at;
    } else {
      at = value.erase(at);
    }
  }
}

nlohmann::json json_of_streams(const StreamFigures& figures) {
  nlohmann::json listed = nlohmann::json::array();
  for (const ListedStream& stream : figures.listed) {
    nlohmann::json row = {
        {"kind", name_of(stream.kind)}, {"name", stream.name},
        {"entries", stream.entries},    {"bytes", stream.bytes},
        {"waiting", stream.waiting},    {"appended_per_second", stream.appended_per_second}};
    if (stream.entries > 0) row["oldest_age_seconds"] = in_seconds(stream.oldest_age);
    if (!stream.slowest.empty()) row["slowest"] = stream.slowest;
    if (stream.has_jobs()) {
      row["in_work"] = stream.in_work;
      row["done_per_second"] = stream.done_per_second;
      row["untaken_seconds"] = in_seconds(stream.untaken_for);
    }
    listed.push_back(std::move(row));
  }
  const auto& others = figures.kinds[static_cast<std::size_t>(StreamKind::kOther)];
  return {{"count", figures.count() - others.streams}, {"listed", std::move(listed)}};
}

std::string text_of_page(const nlohmann::json& page) {
  return page.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

}  // namespace

PageAnswers::PageAnswers(asio::io_context& loop, RpcHandler& methods, const StreamFigures& streams,
                         const Log& log)
    : loop_(loop),
      methods_(methods),
      streams_(streams),
      log_(log),
      self_(std::make_shared<InnerClient>(RpcRole::kViewer, "page")) {}

void PageAnswers::tick() {
  if (is_stopping_ || is_busy_) return;
  if (ticks_wanted_ <= 0) {
    text_.clear();
    public_text_.clear();
    return;
  }
  --ticks_wanted_;
  is_busy_ = true;
  asio::co_spawn(loop_, make(), rethrow);
}

void PageAnswers::stop() {
  is_stopping_ = true;
  methods_.on_gone(*self_);
}

std::string PageAnswers::latest(bool may_see_all) {
  ticks_wanted_ = kTicksAfterReader;
  return may_see_all ? text_ : public_text_;
}

// Null when the method has no result now.
asio::awaitable<nlohmann::json> PageAnswers::ask(std::string method) {
  nlohmann::json params = nlohmann::json::object();
  RpcResult result = co_await methods_.call(std::move(method), std::move(params), self_);
  nlohmann::json answer;
  if (auto* json = std::get_if<nlohmann::json>(&result)) answer = std::move(*json);
  co_return answer;
}

asio::awaitable<void> PageAnswers::look_at_raft() {
  std::string method = "raft.status";
  nlohmann::json raft = co_await ask(std::move(method));
  raft_ = std::move(raft);
  ticks_until_raft_ = kTicksBetweenRaft;
  is_asking_raft_ = false;
}

asio::awaitable<void> PageAnswers::make() {
  nlohmann::json page;
  for (const auto& [key, name] : kParts) {
    std::string method = name;
    nlohmann::json answer = co_await ask(std::move(method));
    page[key] = std::move(answer);
  }
  if (!page["node"]["consensus"].is_object()) {
    raft_ = nullptr;
  } else if (!is_asking_raft_ && !is_stopping_ && --ticks_until_raft_ < 0) {
    is_asking_raft_ = true;
    asio::co_spawn(loop_, look_at_raft(), rethrow);
  }
  page["raft"] = raft_;
  page["streams"] = json_of_streams(streams_);
  page["services"] = nlohmann::json::array();
  for (const ListedService& service : streams_.services)
    page["services"].push_back(json_of(service));
  page["events"] = log_.recent();
  text_ = text_of_page(page);
  page["events"] = nullptr;
  leave_out_texts(page);
  public_text_ = text_of_page(page);
  is_busy_ = false;
}

}  // namespace ringroad::control
