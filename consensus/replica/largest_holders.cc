#include "consensus/replica/largest_holders.h"

#include <iterator>

#include "absl/strings/str_cat.h"
#include "consensus/machine/holder.h"
#include "consensus/machine/stream_names.h"

namespace ringroad::consensus {

namespace {

std::string words_for_keys(std::string_view prefix) {
  const auto name_after = [&](std::string_view known) {
    return std::string(prefix.substr(known.size(), prefix.size() - known.size() - 1));
  };
  if (prefix.starts_with(machine::kBucketKeys)) return "bucket " + name_after(machine::kBucketKeys);
  if (prefix.starts_with(machine::kConsumerKeys))
    return "stream " + name_after(machine::kConsumerKeys);
  return prefix.empty() ? "the empty key prefix" : std::string("key prefix ").append(prefix);
}

// Whoever knows the name of a temporary stream may use it, so that stays secret.
std::string words_for_stream(std::string_view name) {
  if (name.starts_with("r/") || name.starts_with(machine::kStagedPrefix))
    return "a temporary stream";
  const std::string_view subjects = machine::bucket_subjects_of(name);
  return subjects.empty() ? machine::stream_words(name)
                          : words_for_keys(machine::bucket_key_of(subjects));
}

std::string words_for_program(machine::HolderId id, const Programs& programs) {
  const machine::Holder holder =
      machine::holder_of(Nanos{static_cast<std::int64_t>(id - machine::kFirstProgram)});
  if (holder.node == kNoNode) return "an unnamed program";
  const auto name = programs.names().find(holder.program);
  return absl::StrCat(name == programs.names().end() ? "a program" : name->second, " of node ",
                      holder.node.value);
}

}  // namespace

void LargestHolders::update(const machine::State& state, Nanos now) {
  constexpr int kHoldersAtOnce = 2048;
  if (now < next_at_) return;
  next_at_ = now + milliseconds(20);
  machine::Shares::Amounts most{};
  for (std::size_t i = 0; i < most.size(); ++i)
    most[i] = state.shares().used_by(largest_[i], static_cast<StateTable>(i));
  const auto& holders = state.shares().holders();
  // Downwards, since new streams get higher ids: an upward pass might never reach the programs.
  auto at = std::make_reverse_iterator(holders.upper_bound(next_));
  for (int seen = 0; at != holders.rend() && seen < kHoldersAtOnce; ++at, ++seen) {
    for (std::size_t i = 0; i < most.size(); ++i) {
      if (at->second.amounts[i] <= most[i]) continue;
      most[i] = at->second.amounts[i];
      largest_[i] = at->first;
    }
  }
  next_ = at == holders.rend() ? kHighest : at->first;
}

LargestHolders::Holder LargestHolders::of(StateTable table, const machine::State& state,
                                          const Programs& programs) const {
  const machine::HolderId id = largest_[static_cast<std::size_t>(table)];
  const std::uint64_t used = state.shares().used_by(id, table);
  if (used == 0) return {};
  if (id >= machine::kFirstProgram) return {used, words_for_program(id, programs)};
  if (id >= machine::kFirstKeyHolder) {
    const machine::Bytes key = state.shares().holders().at(id).key.bytes();
    return {used, words_for_keys(machine::holder_prefix_of(text_in(key)))};
  }
  const auto stream = state.streams.find(machine::StreamId{id});
  return {used, stream == state.streams.map().end()
                    ? "a stream that is being removed"
                    : words_for_stream(text_in(stream->first.bytes()))};
}

}  // namespace ringroad::consensus
