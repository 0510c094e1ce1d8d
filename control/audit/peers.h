// Nodes witness each other's audit logs. A node's record has the number and hash of its last line,
// which the others write into their own logs.
//
// Lines about other nodes' logs are not told in turn: then nobody would ever fall silent.
#pragma once

#include <map>

#include "control/audit/audit_log.h"
#include "control/core/node_table.h"

namespace ringroad::control {

class AuditPeers {
 public:
  explicit AuditPeers(AuditLog& log) : log_(log) {}

  // Once a second. The own record gets a new mark once a minute at most. A peer's new mark gets a
  // line: at once, or with a later tick if the last line is recent.
  void tick(NodeTable& table, Nanos now);

 private:
  struct Noted {
    AuditMark mark;
    Nanos not_before;  // the next line
  };

  AuditLog& log_;
  Nanos next_mark_;
  std::map<NodeId, Noted> noted_;
};

}  // namespace ringroad::control
