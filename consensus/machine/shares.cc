#include "consensus/machine/shares.h"

#include "consensus/machine/state_hash.h"
#include "consensus/machine/stream_names.h"
#include "consensus/machine/stream_tables.h"

namespace ringroad::machine {

std::string_view holder_prefix_of(std::string_view key) {
  const std::size_t from = key.starts_with(kBucketKeys)     ? kBucketKeys.size()
                           : key.starts_with(kConsumerKeys) ? kConsumerKeys.size()
                                                            : 0;
  return key.substr(0, key.find('/', from) + 1);
}

HolderId key_holder(Bytes key) {
  constexpr std::uint64_t kHolders = 4096;
  const std::string_view prefix = holder_prefix_of(text_in(key));
  if (prefix == kSystemKeys) return kFirstKeyHolder + kHolders;
  StateHash hash;
  hash.add(bytes_in(prefix));
  return kFirstKeyHolder + hash.value() % kHolders;
}

StateTable memory_table_of(Bytes key) {
  return text_in(key).starts_with(kConsumerKeys) ? StateTable::kConsumerBytes : StateTable::kMemory;
}

Shares::Holding& Shares::find_or_add(HolderId holder) {
  if (latest_ == holders_.end() || latest_->first != holder)
    latest_ = holders_.try_emplace(holder).first;
  return latest_->second;
}

void Shares::add(HolderId holder, StateTable table, std::int64_t amount,
                 std::int64_t memory_bytes) {
  if (amount == 0 && memory_bytes == 0) return;
  constexpr auto kMemory = static_cast<std::size_t>(StateTable::kMemory);
  Amounts& own = find_or_add(holder).amounts;
  for (Amounts* amounts : {&own, &totals_}) {
    (*amounts)[static_cast<std::size_t>(table)] += static_cast<std::uint64_t>(amount);
    (*amounts)[kMemory] += static_cast<std::uint64_t>(memory_bytes);
  }
  if (own[kMemory] == 0 && own == Amounts{}) holders_.erase(std::exchange(latest_, holders_.end()));
}

std::uint64_t Shares::used_by(HolderId holder, StateTable table) const {
  const auto at = holders_.find(holder);
  return at == holders_.end() ? 0 : at->second.amounts[static_cast<std::size_t>(table)];
}

std::uint64_t Shares::limit(StateTable table) const {
  switch (table) {
    case StateTable::kMemory:
      return bytes_of_part(kWritersPart);
    case StateTable::kStreams:
      return kStreamsMax;
    case StateTable::kFollowers:
      return kFollowersMax;
    case StateTable::kIndexBytes:
      return EntryIndex::kBytesMax;
    case StateTable::kExpiries:
      return Expiries::kRowsMax;
    case StateTable::kMessageIdBytes:
      return IdempotencyKeys::kBytesMax;
    case StateTable::kDelayedJobs:
      return JobRecords::kDelayedMax;
    case StateTable::kJobIds:
      return JobIds::kRunsMax;
    case StateTable::kRunningJobs:
      return std::min(kOpenJobsMax, bytes_of_part(kRunningJobsPart) / kRunningJobBytes);
    case StateTable::kConsumerBytes:
      return bytes_of_part(kConsumersPart);
    case StateTable::kUnacknowledged:
      return std::min(kAllPendingMax, bytes_of_part(kUnacknowledgedPart) / kUnacknowledgedBytes);
    default:
      return kUnlimited;
  }
}

bool Shares::admits(HolderId holder, StateTable table, std::uint64_t limit,
                    std::uint64_t more) const {
  const std::uint64_t total = used(table) + more;
  if (total < limit) return true;
  if (has_reserves_ && is_within_share(used_by(holder, table), total, limit)) return true;
  refused_ = table;
  return false;
}

}  // namespace ringroad::machine
