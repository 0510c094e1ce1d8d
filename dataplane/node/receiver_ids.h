// The id under which a program's messages return to their senders. A sender keeps one line for each
// id, and only messages of one line keep their order (core/receiver_lines.h). So programs that
// share a type, directly or through others, have one id for all their types.
//
// Live types join no programs: a stalled subscriber's other messages would block the line for ever.
//
// A sender can't move a line to another id in order. So programs keep an id that is in use, also
// when they no longer share a type. If two such ids meet in one type, one of them has to go.
//
// Pure. Owned by an io lcore; nothing is allocated.
#pragma once

#include <array>
#include <cstdint>

#include "dataplane/base/endpoint_set.h"
#include "dataplane/core/receiver_gates.h"
#include "dataplane/node/bindings.h"

namespace ringroad {

class ReceiverIds {
 public:
  ReceiverIds();

  // Below kEndpointsMax. Mostly the program's own index.
  std::uint16_t of(std::size_t program) const { return ids_[program]; }
  // Whether the program shares its id, or did when messages last waited under that id.
  bool is_shared(std::size_t program) const { return sharing_.has(program); }

  // Call when shared bindings have changed. `detached` programs leave their ids. Removes the gates
  // of the ids that no other program keeps.
  void update(const Bindings& bindings, ReceiverGates& gates, const EndpointSet& detached = {});

 private:
  std::array<std::uint16_t, kEndpointsMax> ids_{};
  EndpointSet sharing_;
};

}  // namespace ringroad
