#include "control/streams/stream_watch.h"

#include <string>

#include "asio/co_spawn.hpp"
#include "control/base/rethrow.h"
#include "control/streams/service_list.h"

namespace ringroad::control {
namespace {

constexpr Nanos kPauseWithoutStreams = seconds(5);
constexpr Nanos kPauseForEachStream = microseconds(200);  // 20 seconds for the most there may be
constexpr Nanos kListPatience = seconds(5);
constexpr Nanos kBehindTolerated = seconds(5);

}  // namespace

void StreamWatch::tick(const ConsensusCounts* consensus, Nanos now) {
  is_current_ = consensus != nullptr && consensus->is_here && !consensus->byzantine.is_on &&
                !consensus->is_stopped && consensus->leader != kNoNode &&
                consensus->behind_for < kBehindTolerated;
  if (!is_current_) {
    figures_ = {};
    copy_.reset();
    next_look_ = now;
    return;
  }
  if (is_looking_ || now < next_look_ || consensus->applied_index == empty_at_) return;
  is_looking_ = true;
  asio::co_spawn(loop_, look(consensus->applied_index, now), rethrow);
}

asio::awaitable<void> StreamWatch::look(std::uint64_t applied, Nanos now) {
  const bool is_copied = co_await copy_.update();
  StreamFigures figures;
  bool has_services = false;
  if (is_copied && is_current_) {
    table_.begin(now);
    copy_.for_each([&](const machine::StreamItem& item) {
      table_.add(item);
      has_services |= text_in(item.name).starts_with(machine::kServicePrefix);
    });
    figures = table_.finish();
  }
  const AskRegistry ask = [this](RegistryQuestion question) {
    question.consistency = DIST_REGISTRY_STALE;
    return link_.ask(question, kListPatience);
  };
  if (has_services) co_await list_services(ask, "", kListedOfKindMax, figures.services);
  // Delayed jobs count as waiting, though no worker can take them.
  for (ListedStream& stream : figures.listed) {
    if (stream.kind != StreamKind::kQueue || stream.untaken_for == Nanos{} || !is_current_)
      continue;
    const std::string name = "q/" + stream.name;
    const RegistryQuestion question{
        .request = {.kind = machine::Kind::kAwaitJobs, .key = bytes_in(name)},
        .consistency = DIST_REGISTRY_STALE};
    const RegistryReply ready = co_await link_.ask(question, kListPatience);
    if (ready.ok() && ready.reader().answer().count == 0) stream.untaken_for = {};
  }
  is_looking_ = false;
  figures_ = {};
  if (!is_current_) co_return;
  figures_ = std::move(figures);
  const auto count = static_cast<std::int64_t>(figures_.count());
  empty_at_ = is_copied && count == 0 ? applied : 0;
  next_look_ = now + (count == 0 ? kPauseWithoutStreams : kPauseForEachStream * count);
}

}  // namespace ringroad::control
