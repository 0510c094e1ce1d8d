// A registry handle: its attachment, its session, and one request at a time. Keeps the promises of
// dist_registry.h. Each write has a number in its session. It is sent again with that number until
// an answer comes or its time is over.
#pragma once

#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/machine/answer.h"
#include "dataplane/client/dist_registry.h"
#include "dataplane/host/registry_protocol.h"

namespace ringroad::client {
class LeaseKeeper;
}

inline dist_registry_item_t item_of(const ringroad::machine::KeyItem& key) {
  return {.key = key.key.data(),
          .key_size = key.key.size(),
          .value = key.value.data(),
          .value_size = key.value.size(),
          .created = key.created.value,
          .modified = key.modified.value,
          .version = key.version,
          .lease = key.lease.value};
}

struct dist_registry {
 public:
  // Takes the context over.
  explicit dist_registry(dist_net_context_t* context);
  // Closes the session, too: the cluster keeps only so many.
  ~dist_registry();
  dist_registry(const dist_registry&) = delete;
  dist_registry& operator=(const dist_registry&) = delete;

  // The result of a request. The reader's items point into the handle.
  struct Reply {
    dist_registry_error_t error = DIST_REGISTRY_OK;
    ringroad::machine::AnswerReader reader{{}};
  };
  // A write, as the session's next.
  Reply write(ringroad::machine::Request request, std::uint32_t timeout_ms);
  Reply read(const ringroad::machine::Request& request, std::uint8_t consistency, bool waits,
             std::uint32_t timeout_ms);
  // A watch, or a read of the log, until it has items or the time is over. `request` moves on to
  // where the next one begins, also if an error follows.
  Reply await_news(ringroad::machine::Request& request, std::uint32_t timeout_ms);

  [[nodiscard]] dist_registry_error_t start_keeper();
  // Null until it is started.
  ringroad::client::LeaseKeeper* keeper() { return keeper_.get(); }

  // All keys as they were at one moment, whatever changes meanwhile.
  struct Reading {
    std::uint64_t id = 0;  // 0: not begun
    std::string last_key;  // that was read
    std::uint64_t revision = 0;
    std::uint64_t keys = 0;  // in all
    bool more = true;
  };
  using TakeItem = std::function<void(const dist_registry_item_t&)>;  // valid during the call
  // Begins the reading, or continues it, and passes on the next items. Only the beginning depends
  // on `consistency`. DIST_REGISTRY_NO_ROOM: the node allows no more readings now.
  // DIST_REGISTRY_COMPACTED: the node no longer knows this one.
  dist_registry_error_t read_all(Reading& reading, std::uint8_t consistency,
                                 std::uint32_t timeout_ms, const TakeItem& take);

  struct Put {
    std::string_view key, value;
  };
  // Writes keys without a lease, many at a time and in any order. Returns how many of the first
  // ones are written. `error` says why the next one is not; those behind it may be written.
  std::size_t put_all(std::span<const Put> puts, std::uint32_t timeout_ms,
                      dist_registry_error_t& error);

  enum class Holds : std::uint8_t { kLeases, kSessions };
  struct Hold {
    std::uint64_t id;
    ringroad::NodeId node;  // whose program holds it; kNoNode: not known
    std::uint32_t program;  // see names()
    std::uint64_t ttl_ms, left_ms;
    std::uint32_t keys;  // of a lease
    std::string_view first_key;
  };
  using TakeHold = std::function<void(const Hold&)>;  // valid during the call
  // Passes on the cluster's next leases, or sessions, behind the id `after`, which moves on.
  dist_registry_error_t list(Holds what, std::uint64_t& after, bool& more, std::uint32_t timeout_ms,
                             const TakeHold& take);
  // The names of programs that this node has seen, by their numbers.
  dist_registry_error_t names(std::uint32_t timeout_ms,
                              std::map<std::uint32_t, std::string>& names);

  // What an earlier release of the dataplane does not report is zero.
  dist_registry_error_t report(std::uint32_t timeout_ms, ringroad::host::ConsensusReport& report);
  dist_registry_error_t status(std::uint32_t timeout_ms, dist_consensus_status_t& status);
  // `may_lose_quorum`: also if the voters that answer are no majority afterwards.
  dist_registry_error_t change(dist_consensus_change_t change, raft_node_id_t node,
                               std::uint32_t timeout_ms, bool may_lose_quorum = false);
  // `count`: at most; then how many.
  dist_registry_error_t log(std::uint64_t from, std::uint32_t timeout_ms,
                            dist_consensus_entry_t* entries, std::uint32_t& count,
                            dist_consensus_log_t& log);

  std::mutex& mutex() { return mutex_; }
  // Opened before a fork, by the process that forked this one: its session, and maybe its mutex,
  // are in use there.
  bool is_of_parent() const { return process_ != ::getpid(); }
  // The registry's, as the latest answer told it.
  std::uint64_t revision() const { return revision_; }
  // While it is set, a drained node takes all writes. For those that keep up what was there.
  void set_goes_on(bool goes_on) { goes_on_ = goes_on; }
  // More about the latest DIST_REGISTRY_NO_ROOM: which limit it is, and who uses it up.
  const std::string& reason() const { return reason_; }
  // host::kOfOperator or kOfService: whom it asks for. The node checks who may say so.
  void ask_for(std::uint8_t flag) { asks_for_ = flag; }

  // Another thread sets the flag to end a call, which then soon returns DIST_REGISTRY_TIMED_OUT.
  // The flag outlives the handle.
  void end_when(const std::atomic<bool>& is_given_up) { is_given_up_ = &is_given_up; }

 private:
  struct Call {
    ringroad::host::RegistryVerb verb = ringroad::host::RegistryVerb::kAsk;
    std::uint8_t consistency = 0;
    bool waits = false;
    std::span<const std::byte> bytes;
  };

  Reply ask(const ringroad::machine::Request& request, std::uint8_t consistency, bool waits,
            std::int64_t deadline_ns);
  dist_registry_error_t exchange(const Call& call, std::int64_t deadline_ns);
  dist_registry_error_t send(const Call& call, std::int64_t deadline_ns);
  dist_registry_error_t await(std::int64_t deadline_ns);
  template <typename Take>
  void take_replies(Take take);
  bool take_reply();
  dist_registry_error_t read_at_once(Reading& reading, std::int64_t deadline_ns,
                                     const TakeItem& take);
  std::vector<bool> put_at_once(std::span<const Put> puts, std::int64_t deadline_ns);
  dist_registry_error_t open_session(std::int64_t deadline_ns);
  void close_session();
  bool is_given_up() const { return is_given_up_ != nullptr && *is_given_up_; }
  static std::int64_t deadline_of(std::uint32_t timeout_ms);
  bool is_over(std::int64_t deadline_ns) const;

  std::mutex mutex_;
  const pid_t process_ = ::getpid();
  dist_net_context_t* context_;
  std::uint64_t token_ = 0;
  std::vector<std::byte> request_;
  std::vector<std::byte> reply_;
  std::uint64_t session_ = 0;
  std::uint64_t number_ = 0;   // of the session's last request
  bool was_repeated_ = false;  // the last request
  bool may_be_done_ = false;   // it was asked before, and what came of that is not known
  std::uint64_t revision_ = 0;
  bool goes_on_ = false;
  std::string reason_;
  std::uint8_t asks_for_ = 0;
  const std::atomic<bool>* is_given_up_ = nullptr;
  std::unique_ptr<ringroad::client::LeaseKeeper> keeper_;
};
