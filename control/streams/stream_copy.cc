#include "control/streams/stream_copy.h"

#include "consensus/machine/index_items.h"

namespace ringroad::control {
namespace {

constexpr Nanos kCopyTimeout = seconds(5);
// The consensus lcore does nothing else while it makes an answer.
constexpr std::uint32_t kStreamsAtOnce = 256;

}  // namespace

asio::awaitable<bool> StreamCopy::update() {
  const RegistryQuestion question{
      .request = {.kind = machine::Kind::kAwaitStreams, .position = next_change_},
      .consistency = DIST_REGISTRY_STALE};
  const RegistryReply changes = co_await link_.ask(question, kCopyTimeout);
  bool is_whole = changes.ok();
  if (is_whole) {
    take_items(changes.reader());
  } else {
    is_whole = co_await list();
  }
  next_change_ = machine::LogPosition{is_whole ? changes.reader().next().number : 0};
  co_return is_whole;
}

asio::awaitable<bool> StreamCopy::list() {
  items_.clear();
  for (std::string from;;) {
    const RegistryQuestion question{.request = {.kind = machine::Kind::kListStreams,
                                                .key = bytes_in(from),
                                                .limit = kStreamsAtOnce},
                                    .consistency = DIST_REGISTRY_STALE};
    const RegistryReply page = co_await link_.ask(question, kCopyTimeout);
    if (!page.ok()) co_return false;
    from = machine::successor(bytes_in(take_items(page.reader())));
    if (!page.answer().more) co_return true;
  }
}

std::string StreamCopy::take_items(machine::AnswerReader reader) {
  std::string name;
  machine::Bytes rest = reader.rest();
  for (machine::StreamItem item; reader.take(item); rest = reader.rest()) {
    name = text_in(item.name);
    if (item.first == 0) {
      items_.erase(name);
    } else {
      items_[name].assign_range(rest.first(rest.size() - reader.rest().size()));
    }
  }
  return name;
}

void StreamCopy::for_each(const std::function<void(const machine::StreamItem&)>& visit) const {
  for (const auto& [name, bytes] : items_) visit(machine::item_in<machine::StreamItem>(bytes));
}

}  // namespace ringroad::control
