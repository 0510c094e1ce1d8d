// A copy of this node's list of streams. An update fetches only the streams that have changed. It
// lists all if the node no longer knows which those are, or they do not fit into one answer.
//
// One event loop's.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "asio/awaitable.hpp"
#include "consensus/machine/stream_items.h"
#include "control/registry/registry_link.h"

namespace ringroad::control {

class StreamCopy {
 public:
  // The link outlives it.
  explicit StreamCopy(RegistryLink& link) : link_(link) {}

  // False: the node did not answer, and the copy may lack streams. One call at a time.
  asio::awaitable<bool> update();
  // The next update lists all streams, since the node may come back with another log.
  void reset() { next_change_ = {}; }
  // By name. A stream's `oldest_age` is that of its latest change.
  void for_each(const std::function<void(const machine::StreamItem&)>& visit) const;

 private:
  asio::awaitable<bool> list();
  // Returns the last name.
  std::string take_items(machine::AnswerReader reader);

  RegistryLink& link_;
  std::map<std::string, std::vector<std::byte>> items_;  // encoded
  machine::LogPosition next_change_;                     // 0: the streams have to be listed
};

}  // namespace ringroad::control
