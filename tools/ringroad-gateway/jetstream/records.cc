#include "tools/ringroad-gateway/jetstream/records.h"

namespace ringroad::gateway {
namespace {

// The registry's client would renew a longer watch as often.
constexpr Nanos kWatchTime = seconds(5);

}  // namespace

Future<bool> Records::catch_up() {
  Future<bool> is_current;
  waiters_.emplace_back(is_current.setter());
  if (!std::exchange(is_running_, true)) running_.emplace(run());
  return is_current;
}

std::uint64_t Records::revision_of(const std::string& name) const {
  const auto found = revisions_.find(name);
  return found == revisions_.end() ? 0 : found->second;
}

machine::Request Records::watch() const {
  return {.kind = machine::Kind::kWatch,
          .flags = machine::kOfRange,
          .key = bytes_in(folder_),
          .end = bytes_in(end_),
          .revision = machine::Revision{next_.number},
          .skip = next_.skip};
}

// One reading serves all who have waited since the one before.
Task<> Records::run() {
  bool is_current = false;
  while (!waiters_.empty()) {
    const auto waiters = std::exchange(waiters_, {});
    const auto refusal = co_await read_changes().refusal();
    is_current = !refusal;
    if (is_current) on_current_();
    for (const auto& waiter : waiters) waiter(is_current);
  }
  is_running_ = false;
  is_current ? await_change() : retry_later();
  co_return Done{};
}

// A watch that ends without a change moves the position on, so that it stays within the registry's
// history.
void Records::await_change() {
  if (watch_tag_ != 0) return;
  const auto on_end = [this](const RegistryEnd& end) {
    watch_tag_ = 0;
    if (end.error != DIST_REGISTRY_OK && end.error != DIST_REGISTRY_COMPACTED) return retry_later();
    const machine::Answer answer = end.reader().answer();
    if (end.error != DIST_REGISTRY_OK || answer.count != 0 || answer.more || is_running_ ||
        next_.number == 0) {
      return void(catch_up());
    }
    if (end.next.number > next_.number) next_ = end.next;
    await_change();
  };
  watch_tag_ =
      line_.ask({.request = watch(), .consistency = DIST_REGISTRY_STALE, .flags = host::kWaits},
                on_end, kWatchTime);
}

void Records::retry_later() {
  if (std::exchange(is_retry_due_, true)) return;
  line_.later(seconds(1), [this] {
    is_retry_due_ = false;
    catch_up();
  });
}

Task<> Records::read_changes() {
  for (;;) {
    if (next_.number == 0) co_await read_all();
    const agent::Reply reply = co_await engine_.send(watch());
    if (!reply.ok() && reply.error != DIST_REGISTRY_COMPACTED) co_return refusal_of(reply);
    machine::AnswerReader reader = reply.reader();
    next_ = reply.ok() ? reader.next() : machine::Next{};
    for (machine::EventItem event; reader.take(event);)
      apply(event.key, event.type == machine::EventType::kPut);
    if (reply.ok() && !reader.answer().more) co_return Done{};
  }
}

Task<> Records::read_all() {
  std::map<std::string, std::uint64_t> gone = revisions_;
  std::uint64_t next = 0;
  std::string from = folder_;
  for (bool more = true; more;) {
    const agent::Reply reply = co_await engine_.ask(
        {.kind = machine::Kind::kRange, .key = bytes_in(from), .end = bytes_in(end_)});
    machine::AnswerReader reader = reply.reader();
    if (next == 0) next = reader.answer().revision.value + 1;
    for (machine::KeyItem item; reader.take(item); from = machine::successor(item.key)) {
      gone.erase(std::string(text_in(item.key).substr(folder_.size())));
      apply(item, true);
    }
    more = reader.answer().more;
  }
  for (const auto& [name, revision] : gone) {
    revisions_.erase(name);
    on_change_(name, {}, 0);
  }
  next_ = {next};
  co_return Done{};
}

void Records::apply(const machine::KeyItem& item, bool is_there) {
  const std::string name(text_in(item.key).substr(folder_.size()));
  if (item.modified.value <= revision_of(name)) return;
  revisions_[name] = item.modified.value;
  if (!is_there) revisions_.erase(name);
  on_change_(name, is_there ? text_in(item.value) : "", revision_of(name));
}

}  // namespace ringroad::gateway
