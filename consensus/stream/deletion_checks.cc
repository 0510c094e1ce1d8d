#include "consensus/stream/deletion_checks.h"

#include <algorithm>

#include "dataplane/base/check.h"

namespace ringroad::stream {

void check_drop(const machine::Streams& streams, machine::StreamId stream, std::uint64_t first) {
  const auto at = streams.find(stream);
  RR_CHECK(at == streams.map().end() || first <= at->second.first);
}

void check_deleted(const machine::Streams& streams, machine::StreamId stream,
                   machine::PositionRange range) {
  const auto at = streams.find(stream);
  if (at == streams.map().end() || range.last < at->second.first) return;
  const std::uint64_t first = std::max(range.first, at->second.first);
  const machine::PositionRange deleted = streams.tables().deleted.from(stream, first);
  RR_CHECK(deleted.first <= first && range.last <= deleted.last);
}

void check_retained(const machine::Streams& streams, std::span<const machine::StreamId> kept,
                    machine::StreamId last) {
  for (const auto& [name, stream] : streams.map()) {
    RR_CHECK(last < stream.id || std::ranges::binary_search(kept, stream.id));
  }
}

void check_shed(const machine::Streams& streams, machine::StreamId stream,
                const Placement& placement) {
  const auto at = streams.find(stream);
  if (at == streams.map().end()) return;
  const raft::NodeSet keepers = placement.keepers(at->first, at->second);
  RR_CHECK(!keepers.empty() && !placement.keeps(at->first, at->second));
  for (const NodeId keeper : keepers) RR_CHECK(placement.has_kept(keeper));
}

}  // namespace ringroad::stream
