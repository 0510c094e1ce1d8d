// Control processes tell each other's messages of the system's type kSystemControl apart by one
// head. Receivers ignore magics that they do not know. So new messages travel beside the old ones.
//
//   offset  size
//        0     4  magic
//        4     2  version, 1
//        6     2  bytes of the whole
//        8     2  the sender's node id, 1 to 64
//
// Pure.
#pragma once

#include "dataplane/base/coder.h"
#include "dataplane/base/limits.h"

namespace ringroad::control {

// A number that is always the same.
template <std::unsigned_integral T, typename C>
void code_constant(C& c, T value) {
  T told = value;
  c.number(told);
  if constexpr (C::kReads) c.require(told == value);
}

// A node id, 1 to 64, as a T.
template <std::unsigned_integral T, typename C, typename Node>
void code_node(C& c, Node& node) {
  auto value = static_cast<T>(node.value);
  c.number(value);
  if constexpr (C::kReads) {
    c.require(value >= 1 && value <= kNodesMax);
    node = NodeId{value};
  }
}

// `from` is the sender, whom the receiver knows by the link.
template <typename C>
void code_message_head(C& c, std::uint32_t magic, std::size_t bytes, NodeId from) {
  code_constant(c, magic);
  code_constant<std::uint16_t>(c, 1);
  code_constant(c, static_cast<std::uint16_t>(bytes));
  NodeId told = from;
  code_node<std::uint16_t>(c, told);
  if constexpr (C::kReads) c.require(told == from);
}

// Whether all of the input was right.
inline bool is_whole(const Reader& reader) {
  return reader.wrong() == Wrong::kNothing && reader.rest().empty();
}

}  // namespace ringroad::control
