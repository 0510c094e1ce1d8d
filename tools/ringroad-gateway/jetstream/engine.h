// The cluster's stream engine (consensus/machine/index_items.h), as tasks.
#pragma once

#include "consensus/agent/fetch.h"
#include "consensus/agent/route_lease.h"
#include "consensus/machine/index_items.h"
#include "tools/ringroad-gateway/jetstream/task.h"

namespace ringroad::gateway {

// Clients of JetStream wait five seconds.
inline constexpr Nanos kClusterTimeout = seconds(4);
// Between two checks of whether the cluster has finished work in the background.
inline constexpr Nanos kBackgroundPause = milliseconds(20);
// Beyond the last entry of any stream.
inline constexpr std::uint64_t kStreamEnd = machine::kKeptBytesMax;

struct StreamState {
  machine::StreamId id;
  machine::IndexItem index;  // without its key
  std::string last_key;
};

// `reason` is the node's text for a limit of the cluster. It may be empty.
Refusal refusal_of(machine::Rejection rejection, std::uint64_t value, std::string_view reason = {});
Refusal refusal_of(const agent::Reply& reply);

class Engine {
 public:
  explicit Engine(agent::Line& line) : line_(line) {}

  // These two copy the request at once. ask() makes a refusal of each error.
  Future<agent::Reply> send(const machine::Request& request, Nanos timeout = kClusterTimeout);
  Task<agent::Reply> ask(machine::Request request);

  Future<Done> pause(Nanos time);
  // Until all agents and gateways store messages by the declarations so far.
  Future<Done> await_publishers();
  // Of consensus. 0: the member that answers does not say.
  Task<std::uint64_t> count_members();
  Task<StreamState> describe(std::string stream);
  Task<machine::GroupItem> describe_group(std::string stream, std::string group);
  Task<std::vector<agent::StoredEntry>> fetch(agent::Fetch fetch, Nanos timeout = kClusterTimeout);
  struct Search {
    std::uint64_t from = kStreamEnd;
    bool is_backwards = true, wants_data = false;
    std::uint32_t skip = 0;
  };
  // Its position is 0 if there is none.
  Task<agent::StoredEntry> find(std::string stream, std::string filter, Search search);
  // Returns how many entries have gone.
  Task<std::uint64_t> erase(std::string stream, std::string filter, std::uint64_t first,
                            std::uint64_t last, std::uint16_t flags = 0);
  // Applies the window to the stored message ids.
  Task<> shorten_key_window(std::string stream, Nanos window);

 private:
  agent::Line& line_;
};

}  // namespace ringroad::gateway
