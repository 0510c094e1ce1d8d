#include "control/audit/peers.h"

namespace ringroad::control {
namespace {

constexpr Nanos kMarkInterval = seconds(60);
constexpr Nanos kLineInterval = seconds(10);

}  // namespace

void AuditPeers::tick(NodeTable& table, Nanos now) {
  AuditMark& own = table.own().record.audit;
  if (own != log_.own() && now >= next_mark_) {
    next_mark_ = now + kMarkInterval;
    log_.flush();
  }
  // A line that a power failure could still take away must not be missed afterwards.
  own = log_.durable();
  for (const NodeEntry& entry : table.entries()) {
    // A node that passes a record on could have changed it.
    const AuditMark& mark = entry.record.audit;
    if (!entry.is_direct() || entry.node == table.self() || mark.sequence == 0) continue;
    Noted& noted = noted_[entry.node];
    if (mark == noted.mark || now < noted.not_before) continue;
    noted = {.mark = mark, .not_before = now + kLineInterval};
    log_.write("peer", {{"peer", entry.node.value}, {"last", mark.sequence}, {"hash", mark.hash}});
  }
}

}  // namespace ringroad::control
