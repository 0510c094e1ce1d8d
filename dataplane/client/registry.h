// A registry handle: an attachment and a RegistryClient, for one blocking question at a time and
// many pipelined writes. Keeps the promises of dist_registry.h.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "consensus/client/registry_client.h"
#include "consensus/client/write_pipeline.h"
#include "dataplane/client/fork.h"
#include "dataplane/client/log_reader.h"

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

  // As the functions of dist_registry.h with those names.
  dist_registry_error_t start_write(const ringroad::WritePipeline::Write& write,
                                    std::uint32_t timeout_ms);
  std::uint32_t poll_writes(std::span<dist_registry_write_t> writes, std::uint32_t wait_ms);
  dist_registry_error_t last_stored(std::uint32_t timeout_ms, std::uint64_t& token);
  void set_window(std::uint32_t writes, std::size_t bytes) { writes_.set_window(writes, bytes); }
  ringroad::client::LogReader::Result read_log(std::uint64_t position, std::uint32_t timeout_ms,
                                               std::span<dist_registry_entry_t> entries);
  int event_fd() const { return dist_net_event_fd(context_); }
  int arm(std::uint64_t position);
  void disarm();

  // For a LeaseKeeper. Renewals wait neither for writes nor for each other.
  struct Renewal {
    ringroad::machine::LeaseId lease;
    dist_registry_error_t error = DIST_REGISTRY_OK;
  };
  void start_renewal(ringroad::machine::LeaseId lease, ringroad::Nanos patience);
  // Waits up to that time for the first one to end.
  std::vector<Renewal> poll_renewals(ringroad::Nanos time);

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
  // Does all that is due, and never waits. False: the dataplane is gone.
  bool exchange(bool flushes = true);
  void wait(bool is_attached, ringroad::Nanos until = ringroad::kNever);
  // Exchanges at least once. False: the time is over.
  bool drive(ringroad::Nanos until, const std::function<bool()>& is_done);
  void on_end(const ringroad::RegistryEnd& end);
  ringroad::RegistryEnd await_fresh_news(const ringroad::machine::Request& request,
                                         std::uint32_t timeout_ms);
  ringroad::RegistryEnd await_slow_news(const ringroad::machine::Request& request,
                                        ringroad::Nanos deadline);

  std::mutex mutex_;
  bool is_of_parent_ = false;
  dist_net_context_t* context_;
  ringroad::RegistryClient client_{{.outlasts_restarts = true}};
  // Of ask(), whose tag is 0.
  std::optional<ringroad::RegistryEnd> end_;
  std::vector<std::byte> body_;
  ringroad::WritePipeline writes_;
  ringroad::client::LogReader log_{client_};
  std::uint64_t read_until_ = 0;  // the position behind the entries that the program has had
  std::uint64_t armed_for_ = 0;   // the position of the latest arm()
  bool is_armed_ = false;
  // Queries of await_news() that outlast their call.
  struct SlowWait {
    std::uint64_t tag = 0;
    std::vector<std::byte> request;
    std::optional<ringroad::RegistryEnd> end = {};
    std::vector<std::byte> body = {};
  };
  std::list<SlowWait> slow_waits_;
  std::map<std::uint64_t, ringroad::machine::LeaseId> renewals_;  // by tag
  std::vector<Renewal> ended_renewals_;
  std::uint64_t last_tag_ = 0;  // of both
  ringroad::Nanos is_slow_until_;
  // The latest call of await_news() had no news: the query that continues it, and when it returned.
  std::vector<std::byte> quiet_request_;
  ringroad::Nanos quiet_at_;
  std::deque<Listing> listings_;
  ringroad::Nanos next_reconnect_;
  std::uint64_t revision_ = 0;
  std::string reason_;
  std::unique_ptr<ringroad::client::LeaseKeeper> keeper_;
  ringroad::client::ForkWatch fork_watch_{*this};
};
