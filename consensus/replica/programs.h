// The programs of this node as its consensus knows them: their names, and which sessions are
// theirs. Not all programs close their sessions before they end, and the cluster keeps only so
// many. So the node closes the sessions of those that are gone.
//
// Owned by the replica; no part of the replicated state.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/btree_map.h"
#include "consensus/machine/ids.h"
#include "dataplane/base/ids.h"

namespace ringroad::consensus {

using machine::ClientId;

// A program by its place among those of the node, and its generation among the programs that had
// the place.
struct Program {
  static constexpr std::uint32_t kNowhere = ~std::uint32_t{0};

  std::uint32_t place = kNowhere;  // kNowhere: nobody's, or not known
  std::uint32_t generation = 0;
  constexpr bool operator==(const Program&) const = default;

  // `node` is the one that forwards its requests, or kNoNode for a program of this node.
  static constexpr Program on(NodeId node, std::uint16_t index, std::uint32_t generation) {
    return {std::uint32_t{node.value} << 16 | index, generation};
  }
  constexpr NodeId node() const {
    return place == kNowhere ? kNoNode : NodeId{static_cast<std::uint16_t>(place >> 16)};
  }
};

// Whose request it is. The next one may use what the one before may not.
enum class Share : std::uint8_t {
  kPrograms = 0,
  kAgents = 1,     // the lease of an agent. Only this share and the last one may use that reserve
  kOperators = 2,  // sessions, too
  kServices = 3,   // all of it
};

class Programs {
 public:
  Programs();

  // A program that was gone for less than this keeps its sessions: it may have lost its connection.
  static constexpr Nanos kGrace = seconds(1);
  static constexpr std::size_t kNamesMax = 1'024;

  void set_name(const Program& program, std::string_view name);
  // Stands for all operators, who ask by way of the control process.
  std::uint32_t number_of_operators() const { return operators_; }
  // See machine::number_of_program; 0: not known.
  std::uint32_t number_of(const Program& program) const;
  // Names of programs that were here since the node's start, by number.
  const absl::btree_map<std::uint32_t, std::string>& names() const { return names_; }

  // The session is the program's now.
  void own(ClientId session, const Program& program, Nanos now);
  // Nobody uses it.
  void abandon(ClientId session, Nanos now);
  // The programs that had this place before `generation` are gone.
  void end(std::uint32_t place, std::uint32_t generation, Nanos now);
  // Forgets the programs of a forwarding node. Their sessions stay open: they may be in use at
  // another member.
  void forget(NodeId node);
  bool is_gone(const Program& program) const {
    const auto first = first_alive_.find(program.place);
    return first != first_alive_.end() && program.generation < first->second;
  }

  // Sessions to be closed now, `most` at a time. Each is told again after `again`, until it is no
  // longer open.
  template <typename IsOpen>
  void take_due(Nanos now, Nanos again, std::size_t most, IsOpen is_open,
                std::vector<ClientId>& due);
  // When take_due() has something to do.
  Nanos next_due() const { return next_due_; }

 private:
  struct Session {
    Program program;
    Nanos close_at = kNever;
  };
  struct Named {
    std::uint32_t generation = 0;
    std::uint32_t number = 0;
  };
  static constexpr Nanos kTidyInterval = seconds(5);

  // By place.
  absl::btree_map<std::uint32_t, Named> named_;
  absl::btree_map<std::uint32_t, std::uint32_t> first_alive_;  // generation
  absl::btree_map<std::uint32_t, std::string> names_;
  absl::btree_map<ClientId, Session> sessions_;
  Nanos next_due_ = kNever;
  std::uint32_t operators_ = 0;
};

template <typename IsOpen>
void Programs::take_due(Nanos now, Nanos again, std::size_t most, IsOpen is_open,
                        std::vector<ClientId>& due) {
  if (now < next_due_) return;
  next_due_ = kNever;
  for (auto at = sessions_.begin(); at != sessions_.end();) {
    if (!is_open(at->first)) {
      at = sessions_.erase(at);
      continue;
    }
    Nanos& close_at = at->second.close_at;
    if (close_at <= now && due.size() < most) {
      due.push_back(at->first);
      close_at = now + again;
    }
    next_due_ = std::min(next_due_, close_at);
    ++at;
  }
  // Sessions that were closed by their programs are still here.
  if (!sessions_.empty()) next_due_ = std::min(next_due_, now + kTidyInterval);
}

}  // namespace ringroad::consensus
