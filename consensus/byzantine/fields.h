// Layouts (dataplane/base/coder.h) of the fields that items, signed texts and the ledger share.
#pragma once

#include <algorithm>
#include <vector>

#include "consensus/byzantine/statement.h"
#include "consensus/core/node_set.h"
#include "dataplane/base/coder.h"

namespace ringroad::byzantine {

// A digest, a key or a signature.
template <typename C, typename Array>
void code_array(C& c, Array& array) {
  if constexpr (C::kReads) {
    std::ranges::copy(c.take(array.size()), array.begin());
  } else {
    c.bytes(array);
  }
}

template <typename C, Coded<NodeId> T>
void code_node(C& c, T& node) {
  code_id(c, node);
  if constexpr (C::kReads) c.require(raft::is_node(node));
}

template <typename C, Coded<raft::NodeSet> T>
void code_nodes(C& c, T& nodes) {
  std::uint64_t bits = nodes.bits();
  c.number(bits);
  if constexpr (C::kReads) nodes = raft::NodeSet{bits};
}

template <typename C, Coded<Slot> T>
void code(C& c, T& slot) {
  code_id(c, slot);
  if constexpr (C::kReads) c.require(slot < kSlotMax);
}

template <typename C, Coded<BlockId> T>
void code(C& c, T& id) {
  code(c, id.slot);
  code_array(c, id.digest);
}

template <typename C, Coded<Statement> T>
void code(C& c, T& statement) {
  code_enum(c, statement.kind, Statement::kKinds);
  code(c, statement.slot);
  c.number(statement.extent);
  code_array(c, statement.digest);
  if constexpr (C::kReads) c.require(statement.extent < kSlotMax.value);
}

// The bytes that `layout(coder)` names.
template <typename Layout>
std::vector<std::byte> written(Layout layout) {
  Counter counter;
  layout(counter);
  std::vector<std::byte> bytes(counter.counted());
  Writer writer(bytes);
  layout(writer);
  return bytes;
}

}  // namespace ringroad::byzantine
