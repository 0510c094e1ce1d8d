#include "consensus/agent/reading.h"

#include <algorithm>
#include <list>
#include <memory>
#include <utility>

#include "consensus/client/page_reader.h"

namespace ringroad::agent {

namespace {

constexpr std::size_t kReadsUnderWay = 8;

class Reading final : public std::enable_shared_from_this<Reading> {
 public:
  Reading(Line& line, Range range, OnItems on_items, OnRangeEnd on_end)
      : line_(line),
        range_(std::move(range)),
        on_items_(std::move(on_items)),
        on_end_(std::move(on_end)),
        parts_{{.first = range_.first, .end = range_.end}} {}

  void ask() {
    auto at = parts_.begin();
    for (std::size_t i = 0; i < kReadsUnderWay && at != parts_.end(); ++i, ++at) {
      if (at->tag != 0) continue;
      if (const std::uint64_t end = at->first + range_.step; end < at->end) {
        parts_.insert(std::next(at), {.first = end, .end = std::exchange(at->end, end)});
      }
      at->tag = line_.ask(
          {.request = {.kind = Kind::kReadStream,
                       .key = bytes_in(range_.stream),
                       .revision = machine::Revision{range_.pieces_of},
                       .lease = machine::LeaseId{range_.job},
                       .position = machine::LogPosition{at->first},
                       .after = range_.id.value,
                       .limit = static_cast<std::uint32_t>(at->end - at->first)},
           .consistency = range_.consistency},
          [reading = shared_from_this(), at](const auto& end) { reading->on_reply(at, end); });
    }
  }

 private:
  struct Part {
    std::uint64_t first = 0, end = 0, tag = 0;
    std::optional<Reply> reply = {};  // that came before its turn
  };

  void on_reply(std::list<Part>::iterator at, const RegistryEnd& end) {
    if (at != parts_.begin()) {
      at->reply = Reply::of(end);
      return;
    }
    bool goes_on = take(end.error, end.body);
    while (goes_on && parts_.front().reply) {
      const Reply reply = *std::exchange(parts_.front().reply, std::nullopt);
      goes_on = take(reply.error, reply.body);
    }
    if (goes_on) ask();
  }

  // The reply for the first part. False: the reading has ended.
  bool take(dist_registry_error_t error, Bytes body) {
    machine::AnswerReader reader(body);
    const machine::StreamId id{reader.answer().value};
    const bool is_other = range_.pieces_of == 0 && range_.id.value != 0 && id != range_.id;
    if (error != DIST_REGISTRY_OK || reader.answer().count == 0 || is_other) return finish(error);
    if (range_.pieces_of == 0) range_.id = id;
    Part& part = parts_.front();
    const Bytes items = reader.rest();
    std::size_t bytes = reader.next().number <= part.end ? items.size() : 0;
    for (machine::LogItem item;
         bytes < items.size() && reader.take(item) && item.position.value < part.end;) {
      bytes = items.size() - reader.rest().size();
    }
    if (bytes > 0) on_items_(id, items.first(bytes));
    range_.step = entries_in_page(line_.value_bytes_max(), reader.answer().count, body.size());
    part = {.first = reader.next().number, .end = part.end};
    if (part.first >= part.end) parts_.pop_front();
    return !parts_.empty() || finish(DIST_REGISTRY_OK);
  }

  bool finish(dist_registry_error_t error) {
    for (const Part& part : parts_) line_.forget(part.tag);
    on_end_(error, range_.step);
    return false;
  }

  Line& line_;
  Range range_;
  OnItems on_items_;
  OnRangeEnd on_end_;
  std::list<Part> parts_;
};

}  // namespace

void read_rows(Line& line, Range range, OnItems on_items, OnRangeEnd on_end) {
  std::make_shared<Reading>(line, std::move(range), std::move(on_items), std::move(on_end))->ask();
}

void read_range(Line& line, Range range, OnItem on_item, OnRangeEnd on_end) {
  auto on_items = [on_item = std::move(on_item)](machine::StreamId id, Bytes items) {
    machine::for_each_item<machine::LogItem>(items, [&](const machine::LogItem& item) {
      on_item(id, item);
      return true;
    });
  };
  read_rows(line, std::move(range), std::move(on_items), std::move(on_end));
}

}  // namespace ringroad::agent
