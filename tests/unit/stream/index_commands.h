// Requests of indexed streams and groups, random ones, and the invariants that they have to keep.
#pragma once

#include <map>

#include "consensus/machine/groups.h"
#include "consensus/machine/payload.h"
#include "consensus/machine/stream_names.h"
#include "tests/unit/stream/requests.h"

namespace ringroad::machine {

template <typename Item>
OfStream with_item(const Request& request, const Item& item) {
  OfStream made{request};
  append_item(item, made.value);
  return made;
}

inline OfStream index_of(std::string_view name, const IndexDeclaration& declaration = {}) {
  return with_item({.kind = Kind::kIndex, .key = bytes_of(name)}, declaration);
}

inline OfStream group_of(std::string_view name, std::string_view group,
                         GroupDeclaration declaration = {}) {
  const std::string timeouts = entry_of("", seconds(5).count);
  declaration.timeouts = bytes_of(timeouts);
  return with_item({.kind = Kind::kDeclareGroup, .key = bytes_of(name), .end = bytes_of(group)},
                   declaration);
}

// Of what the group offers now.
inline OfStream delivery_of(Driven& driven, std::string_view name, std::string_view group,
                            std::uint32_t limit) {
  Request request{
      .kind = Kind::kListOffers, .key = bytes_of(name), .end = bytes_of(group), .limit = limit};
  const Told told = driven.ask(request, 1 << 15);
  AnswerReader reader(told.bytes);
  GroupItem state;
  (void)reader.take(state);
  return {{.kind = Kind::kDeliver,
           .key = request.key,
           .end = request.end,
           .revision = Revision{state.deliveries},
           .after = state.id},
          {reader.rest().begin(), reader.rest().end()}};
}

// Gives a number below its argument.
using Draw = absl::FunctionRef<unsigned(unsigned)>;

inline constexpr std::array<std::string_view, 3> kIndexedNames = {"q/a", "t/t", "t/$KV.b.>"};

// The leases 2 and 3 are workers.
inline std::vector<std::byte> random_index_command(Driven& driven, Draw draw) {
  constexpr std::array<std::string_view, 6> kFilters = {"$KV.b.x", "$KV.b.y", "z",
                                                        "",        "$KV.>",   "z *.b.x"};
  const std::string_view name = kIndexedNames[draw(3)], group = draw(2) == 0 ? "g" : "h";
  const Bytes subject = bytes_of(kFilters[draw(3)]), filter = bytes_of(kFilters[draw(6)]),
              key = bytes_of(name);
  const Stream* const stream = driven.machine().state().streams.find(key);
  const std::uint64_t id = stream == nullptr ? 1 : stream->id.value, lease = 2 + draw(2);
  const std::uint64_t near = (stream == nullptr ? 1 : stream->first) + draw(6);
  const auto rarely = [&](unsigned count) { return draw(4) == 0 ? draw(count) : 0; };
  const std::string payload = mirrored_payload(1, {}, 0, text_of(subject), filter);
  const Keep keep{.is_queue = name[0] == 'q',
                  .when_full = static_cast<WhenFull>(draw(3)),
                  .bytes_max = 100'000U >> rarely(12),
                  .age_max = seconds(rarely(40))};
  const Settlement settlement{.position = near,
                              .attempt = draw(2),
                              .verdict = static_cast<Verdict>(draw(8)),
                              .delay = seconds(draw(2))};
  switch (draw(24)) {
    case 0:
      return encoded(draw(8) == 0 ? remove_stream(name) : Request(declare(name, keep)));
    case 1:
      return encoded(
          index_of(name, {.keep = keep,
                          .rules = {rarely(20), rarely(4), rarely(2) == 1, rarely(2) == 1, true,
                                    draw(2) == 1, seconds(rarely(40)), 100},
                          .first = 1 + rarely(200)}));
    case 2:
    case 3:
      return encoded(with_item({.kind = Kind::kBackfill, .key = key, .after = id},
                               BackfillItem{stream == nullptr ? 1 : stream->index.backfill_from, 9,
                                            seconds(draw(9)), seconds(draw(2)), subject, filter}));
    case 4:
      return encoded(publish(name, {payload}));
    case 5:
      return encoded({.kind = Kind::kErase,
                      .key = key,
                      .value = filter,
                      .revision = Revision{near + draw(4)},
                      .position = LogPosition{near}});
    case 6:
      return encoded(group_of(name, group,
                              {.rules = {static_cast<Acks>(draw(3)), rarely(3), 1 + draw(8),
                                         seconds(rarely(30)), draw(3) == 0},
                               .filter = filter,
                               .start = near,
                               .lasts_end = draw(2) * kEndOfStream}));
    case 7:
    case 8:
      return encoded(delivery_of(driven, name, group, 1 + draw(3)));
    case 9:
    case 10:
      return encoded(
          with_item({.kind = Kind::kAcknowledge, .key = key, .end = bytes_of(group)}, settlement));
    case 11:
      return encoded(clock_at(driven.machine().cluster_time() + seconds(draw(4))));
    case 12:
      return encoded(draw(4) == 0
                         ? Request{.kind = Kind::kRemoveStream, .key = key, .end = bytes_of(group)}
                         : take(name, lease));
    case 13:
      return encoded(with_item(
          {.kind = Kind::kReport, .key = key, .lease = LeaseId{lease}, .after = id}, settlement));
    case 14:
      return encoded(draw(2) == 0 ? put("nats/kv/b/x", "value") : erase("nats/kv/b/x"));
    case 15:
      (void)driven.ask({.kind = Kind::kFindEntry,
                        .flags = static_cast<std::uint16_t>(draw(2) * kBackwards),
                        .key = key,
                        .value = filter,
                        .position = LogPosition{near},
                        .limit = draw(3)},
                       200);
      (void)driven.ask({.kind = Kind::kDescribeIndex, .key = key, .position = LogPosition{near}},
                       200);
      (void)driven.ask(with_item({.kind = Kind::kListSubjects, .key = key}, SubjectSearch{filter}),
                       70);
      return encoded(
          with_item({.kind = Kind::kDeliver, .key = key, .end = bytes_of(group), .after = id},
                    OfferItem{near}));
    default:
      return encoded(with_item({.kind = Kind::kPost, .key = key},
                               PostItem{.payload = bytes_of(payload),
                                        .delay = seconds(rarely(2)),
                                        .terms = PostTerms{subject, 1 + draw(99),
                                                           static_cast<Rollup>(rarely(2) * draw(3)),
                                                           seconds(rarely(9))}}));
  }
}

// Counts anew what the index and the groups keep up step by step. Returns the entries.
inline std::uint64_t check_index(const State& state, std::string_view name) {
  const Stream* const stream = state.streams.find(bytes_of(name));
  if (stream == nullptr || !stream->is_indexed()) return 0;
  const StreamTables& tables = state.streams.tables();
  std::map<std::string, std::vector<std::uint64_t>> subjects;
  std::uint64_t entries = 0, bytes = 0;
  for (auto at = stream->first; at <= stream->last; at = kept_from(*stream, tables, at + 1).first) {
    const IndexedEntry* const entry = tables.entries.entry(stream->id, at);
    RR_CHECK(entry != nullptr);
    subjects[text_of(entry->subject.bytes())].push_back(at);
    bytes += entry->size_bytes();
    ++entries;
  }
  RR_CHECK(entries == stream->entries() && bytes == stream->bytes);
  RR_CHECK(subjects.size() == tables.entries.totals(stream->id).subjects);
  for (const auto& [subject, all] : subjects) {
    RR_CHECK(tables.entries.count(stream->id, bytes_of(subject)) == all.size());
    RR_CHECK(tables.entries.next_of(stream->id, bytes_of(subject)) == all.front());
    RR_CHECK(tables.entries.previous_of(stream->id, bytes_of(subject)) == all.back());
  }
  for (const auto& [key, group] : tables.groups.map()) {
    if (key.first != stream->id || !GroupView(*stream, tables, group).is_counted()) continue;
    std::uint64_t remaining = 0;
    for (const auto& [subject, all] : subjects) {
      for (std::size_t i = 0; i < all.size() && passes(group.filter.bytes(), bytes_of(subject));
           ++i) {
        const bool is_replaced = i + 1 < all.size() && all[i + 1] <= group.lasts_end;
        remaining += all[i] >= group.cursor && !is_replaced ? 1 : 0;
        RR_CHECK(all[i] <= std::max(group.delivered, group.lasts_end) || all[i] >= group.cursor ||
                 stream->keep.is_queue || tables.tasks.map().size() > 0);
      }
    }
    RR_CHECK(remaining == group.remaining);
  }
  return entries;
}

}  // namespace ringroad::machine
