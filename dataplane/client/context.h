// A dist_net_context_t: one attachment, its two halves and its local channels. The locks keep the
// thread rules of dist_net.h.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "dataplane/client/attachment.h"
#include "dataplane/client/bell_turn.h"
#include "dataplane/client/config_file.h"
#include "dataplane/client/dist_net.h"
#include "dataplane/client/embedding.h"
#include "dataplane/client/fork.h"
#include "dataplane/client/hang_up_check.h"
#include "dataplane/client/local_channel.h"
#include "dataplane/client/receive_half.h"
#include "dataplane/client/spin_lock.h"
#include "dataplane/client/transmit_half.h"
#include "dataplane/host/spin.h"

struct dist_net_context final : ringroad::client::Forkable {
 public:
  // `where` names the socket and the expected node; attach() connects to it.
  dist_net_context(ringroad::client::ConfigFile where, std::string name, std::uint32_t flags);
  ~dist_net_context();

  dist_net_error_t attach();
  // As attach(), after the old attachment was lost; binds again. Keeps outcomes and statistics.
  dist_net_error_t reconnect();
  // Before the context is destroyed: stops receiving, and waits a bounded time for the outcomes of
  // the messages in flight. The node drops those of a program that has detached.
  void linger();
  bool is_attached() const { return connection_ != nullptr; }
  // Looks whether the dataplane is still there: a system call. Invariant: is_attached().
  bool check_alive();
  // The attachment is that of the process that forked this one.
  bool is_left_to_parent() const { return parents_ != nullptr; }
  void before_fork() override;
  void after_fork(bool is_child) override;

  dist_net_error_t check_address(const char* address, std::uint16_t port) const;
  raft_node_id_t node_id() const { return connection_->attachment.offer().node_id; }
  void node_info(dist_net_node_info_t& info);
  void kernels(char* name) const;  // host::kKernelsNameMax bytes
  bool is_connected(raft_node_id_t node);
  const std::string& socket() const { return where_.socket; }
  // The control process's socket: from the configuration file, else beside the node's.
  std::string control_socket() const;

  dist_net_error_t bind(std::uint32_t type, dist_net_bind_mode_t mode);
  dist_net_error_t unbind(std::uint32_t type, dist_net_bind_mode_t mode);

  std::uint32_t send(dist_net_outgoing_t* messages, std::uint32_t count);
  std::uint32_t send_within(dist_net_outgoing_t* messages, std::uint32_t count,
                            std::int64_t timeout_us);
  dist_net_error_t claim(std::size_t size, dist_net_claim_t& claim);
  dist_net_error_t commit(dist_net_claim_t& claim, dist_net_outgoing_t& message);
  dist_net_error_t abandon(dist_net_claim_t& claim);
  std::int32_t claim_burst(std::size_t size, std::span<dist_net_claim_t> claims);
  std::uint32_t commit_burst(std::span<dist_net_claim_t> claims, const dist_net_outgoing_t& common);
  std::int32_t poll_outcomes(dist_net_outcome_report_t* reports, std::uint32_t count);
  // Likewise while a failed reconnect() has left the context without an attachment.
  std::uint32_t take_remaining_outcomes(std::span<dist_net_outcome_report_t> reports);
  std::int32_t receive(dist_net_message_t* messages, std::uint32_t count);
  void release(const dist_net_message_t* messages, std::uint32_t count);

  dist_net_error_t wait(std::int64_t timeout_us);
  int event_fd() const { return events_.get(); }
  bool arm();
  void disarm();
  void set_spin(std::uint32_t spin_us) {
    spin_.us = spin_us;
    is_spin_set_ = true;
  }

  dist_net_error_t local_open(const char* name, dist_net_local_t** channel);
  dist_net_error_t local_accept(dist_net_local_t** channel);
  void local_close(dist_net_local_t* channel);

  std::uint64_t missed() const { return missed_before_ + connection_->receive->missed(); }
  dist_net_error_t statistics(dist_net_statistics_t& statistics);

 private:
  struct Binding {
    std::uint32_t type;
    dist_net_bind_mode_t mode;
  };
  // One life of the attachment.
  struct Connection {
    ringroad::client::Attachment attachment;
    std::unique_ptr<ringroad::client::TransmitHalf> transmit;
    std::unique_ptr<ringroad::client::ReceiveHalf> receive;
    ringroad::client::HangUpCheck hang_up;
    ringroad::client::BellTurn turn;
  };
  // What changes when there may be room again.
  struct Progress {
    std::uint32_t changes, completions;
    bool operator==(const Progress&) const = default;
  };

  template <typename Request>  // Bind or Unbind
  dist_net_error_t ask_for(std::uint32_t type, dist_net_bind_mode_t mode);
  template <typename SendFrom>
  std::uint32_t send_all(std::uint32_t count, SendFrom send_from);
  // Whether the node is embedded in this process, and the caller may poll it. While a thread sleeps
  // on this context, the node's own thread has to poll, since the caller may leave.
  bool may_poll_node() const {
    return embedded_ != nullptr && connection_->attachment.control().application_asleep.value.load(
                                       std::memory_order_relaxed) == 0;
  }
  // One pass of an embedded node. Returns whether it had work.
  bool poll_node() const { return may_poll_node() && embedded_->poll(); }
  bool spin_for_room(const Progress& before, ringroad::Nanos time_max);
  // Something happened since the waiting thread's last return.
  bool is_ready();
  std::uint32_t changes() const;
  int sleep(const timespec* limit, bool& is_bell_only);
  void stop_waiting(bool was_bell_only = false);
  Progress progress() const;
  void sleep_until_progress(const Progress& before, int interrupt, ringroad::Nanos time);
  bool has_verdict() const;
  // As check_alive(), but cheap enough for each call, and up to two ticks of the coarse clock late.
  // Not under transmit_lock_.
  bool is_alive();
  dist_net_error_t adopt(ringroad::client::IncomingChannel incoming, bool is_opener,
                         dist_net_local_t** channel);

  ringroad::client::ConfigFile where_;
  std::string name_;
  std::uint32_t flags_;
  // An epoll of the bell, the socket, the retry timer and the bells of local channels. It outlasts
  // a connection, since the program may have added it to an epoll of its own.
  ringroad::FileDescriptor events_;
  std::unique_ptr<Connection> connection_;
  std::unique_ptr<Connection> parents_;  // holds the payloads that were received before a fork
  // Of the previous connection, until the next one takes it over. Under transmit_lock_.
  ringroad::client::TransmitHalf::Remainder remainder_;
  std::uint64_t missed_before_ = 0;  // by earlier attachments
  ringroad::client::EmbeddedHooks* embedded_ = nullptr;
  std::atomic<bool> is_lost_{false};
  ringroad::client::SpinLock transmit_lock_, release_lock_;
  std::mutex channels_mutex_;
  std::vector<std::unique_ptr<dist_net_local>> channels_;
  std::mutex bindings_mutex_;
  std::vector<Binding> bindings_;
  ringroad::host::Spin spin_ = ringroad::host::spin_on(std::thread::hardware_concurrency());
  bool is_spin_set_ = false;        // by the program, so each wait spins
  std::uint32_t changes_seen_ = 0;  // the waiting thread's, of DataplaneIndices::changes
  std::atomic<std::uint64_t> sleeps_{0}, bells_{0};
  ringroad::client::ForkWatch fork_watch_{*this};
};

namespace ringroad::client {
// The context meant by `context`, attached; or null, and the error is recorded.
dist_net_context* find_context(dist_net_context_t* context);
}  // namespace ringroad::client

// A local channel and the context that waits for it.
struct dist_net_local {
  dist_net_context* context;
  std::unique_ptr<ringroad::client::LocalChannel> channel;
};
