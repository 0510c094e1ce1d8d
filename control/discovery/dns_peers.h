// The addresses that DNS has for the nodes of the cluster, asked for again whenever its records
// end. An answer that is empty, cut off or missing leaves the last good list in force; if that
// happens to the records of some nodes, none is taken from the list. The event loop's; questions
// wait in a thread of their own, which starts with the first one.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "asio/io_context.hpp"
#include "asio/thread_pool.hpp"
#include "control/discovery/dns_lookup.h"

namespace ringroad::control {

class DnsPeers {
 public:
  // `loop` outlives it. Nothing that was posted there may run once it is destroyed.
  explicit DnsPeers(asio::io_context& loop) : loop_(loop) {}
  ~DnsPeers() { is_stopped_ = true; }

  // Without a domain nothing is asked, and the list is empty.
  void set_question(const DnsQuestion& question);
  // Once a second.
  void tick(Nanos now);

  const std::vector<IpAddress>& addresses() const { return addresses_; }
  // Why the last question had no good answer; empty: it had.
  const std::string& fault() const { return fault_; }
  // See faults_of_resolvers().
  std::vector<std::string> left_out() const { return faults_of_resolvers(question_); }

 private:
  bool has_thread();
  void on_nodes(const DnsQuestion& question, const absl::StatusOr<DnsNodes>& nodes);

  asio::io_context& loop_;
  DnsQuestion question_;
  std::vector<IpAddress> addresses_;
  std::string fault_;
  Nanos next_;
  bool is_asking_ = false;
  std::atomic<bool> is_stopped_ = false;
  std::unique_ptr<asio::thread_pool> thread_;  // last: it ends before what it reads
};

}  // namespace ringroad::control
