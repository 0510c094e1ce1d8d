// A registry handle: an attachment and a RegistryClient, for one blocking question at a time and
// many pipelined writes. Keeps the promises of dist_registry.h.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "consensus/client/registry_client.h"
#include "dataplane/client/fork.h"

namespace ringroad::client {
class LeaseKeeper;
}

struct dist_registry final : ringroad::client::Forkable {
 public:
  // Takes the context over.
  explicit dist_registry(dist_net_context_t* context);
  // Closes the session, too: the cluster keeps only so many.
  ~dist_registry();
  dist_registry(const dist_registry&) = delete;
  dist_registry& operator=(const dist_registry&) = delete;

  // Blocks until the question has ended. The body is the handle's, until its next question.
  ringroad::RegistryEnd ask(const ringroad::RegistryQuestion& question, std::uint32_t timeout_ms);

  // As ask(), for a query that waits for news. On a long path the answer may come after
  // `timeout_ms`. The query then stays in flight for the next call, and this one ends without news.
  ringroad::RegistryEnd await_news(const ringroad::machine::Request& request,
                                   std::uint32_t timeout_ms);

  // Where a listing stands whose latest page had more.
  struct Listing {
    std::string last, end;
    ringroad::machine::Revision revision;
  };
  // The revision of the listing that this page continues, which is then forgotten. 0: none.
  ringroad::machine::Revision take_listing(std::string_view key, std::string_view end);
  void keep_listing(Listing listing);

  // As dist_registry_put_async() and dist_registry_poll_writes().
  dist_registry_error_t start_write(const ringroad::RegistryQuestion& question,
                                    std::uint32_t timeout_ms, std::uint64_t token);
  std::uint32_t poll_writes(std::span<dist_registry_write_t> writes, std::uint32_t wait_ms);

  [[nodiscard]] dist_registry_error_t start_keeper();
  // Null until it is started.
  ringroad::client::LeaseKeeper* keeper() { return keeper_.get(); }

  std::mutex& mutex() { return mutex_; }
  // Opened before a fork, by the process that forked this one: its session, and maybe its mutex,
  // are in use there.
  bool is_of_parent() const { return is_of_parent_; }
  // The registry's, as the latest answer told it.
  std::uint64_t revision() const { return revision_; }
  // More about the latest DIST_REGISTRY_NO_ROOM: which limit it is, and who uses it up.
  const std::string& reason() const { return reason_; }

 private:
  void before_fork() override {}
  void after_fork(bool is_child) override {
    if (is_child) is_of_parent_ = true;
  }
  void wait(bool is_attached, ringroad::Nanos until = ringroad::kNever);
  void drive_writes(ringroad::Nanos until, const std::function<bool()>& is_done);
  // Of any question but that of ask().
  void on_other_ended(const ringroad::RegistryEnd& end);
  ringroad::RegistryEnd await_fresh_news(const ringroad::machine::Request& request,
                                         std::uint32_t timeout_ms);
  ringroad::RegistryEnd await_slow_news(const ringroad::machine::Request& request,
                                        ringroad::Nanos deadline);
  void on_write_ended(const ringroad::RegistryEnd& end);
  std::size_t writes_in_flight() const { return tokens_.size() - free_tags_.size(); }

  std::mutex mutex_;
  bool is_of_parent_ = false;
  dist_net_context_t* context_;
  ringroad::RegistryClient client_{{.outlasts_restarts = true}};
  std::vector<std::byte> body_;
  // Pipelined writes have the tags from 1 on.
  std::vector<std::uint64_t> tokens_;  // by tag - 1
  std::vector<std::uint64_t> free_tags_;
  std::deque<dist_registry_write_t> ended_writes_;
  std::uint32_t writes_started_ = 0;
  // Queries of await_news() that outlast their call.
  struct SlowWait {
    std::uint64_t tag = 0;
    std::vector<std::byte> request;
    std::optional<ringroad::RegistryEnd> end = {};
    std::vector<std::byte> body = {};
  };
  std::list<SlowWait> slow_waits_;
  std::uint64_t last_wait_tag_ = DIST_REGISTRY_WRITES_MAX;
  ringroad::Nanos is_slow_until_;
  // The latest call of await_news() had no news: the query that continues it, and when it returned.
  std::vector<std::byte> quiet_request_;
  ringroad::Nanos quiet_at_;
  std::deque<Listing> listings_;
  ringroad::Nanos next_reconnect_;
  std::uint64_t revision_ = 0;
  std::string reason_;
  std::string write_reason_;  // of the latest asynchronous write that met a limit
  std::unique_ptr<ringroad::client::LeaseKeeper> keeper_;
  ringroad::client::ForkWatch fork_watch_{*this};
};
