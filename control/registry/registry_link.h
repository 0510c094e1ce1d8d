// Control's way to its node's consensus: one RegistryClient, and one attachment as a program. Any
// number of coroutines await their questions at once.
//
// It attaches for the first question, and again after the dataplane has gone. That blocks, so a
// thread does it. The session is closed soon after the last write.
//
// One event loop's.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "asio/awaitable.hpp"
#include "asio/io_context.hpp"
#include "asio/posix/stream_descriptor.hpp"
#include "asio/steady_timer.hpp"
#include "consensus/client/registry_client.h"
#include "control/base/worker.h"

namespace ringroad::control {

// A RegistryEnd that owns its bytes.
struct RegistryReply {
  dist_registry_error_t error = DIST_REGISTRY_TIMED_OUT;
  std::vector<std::byte> body = {};
  machine::Next next = {};
  std::optional<RpcError> fault = {};  // with DIST_REGISTRY_DISCONNECTED: why it cannot attach

  bool ok() const { return error == DIST_REGISTRY_OK; }
  // Its items point into this reply.
  machine::AnswerReader reader() const { return machine::AnswerReader(body); }
  machine::Answer answer() const { return reader().answer(); }
};

class RegistryLink {
 public:
  // `socket` is the dataplane's. The link outlives the coroutines of run() and ask().
  RegistryLink(asio::io_context& loop, std::string socket);
  ~RegistryLink();
  RegistryLink(const RegistryLink&) = delete;
  RegistryLink& operator=(const RegistryLink&) = delete;

  // Until stop(). Questions end with DIST_REGISTRY_TIMED_OUT from then on.
  asio::awaitable<void> run();
  void stop();

  // What the questions point to lasts until the result. `asker` is a name for give_up(). Without a
  // dataplane they end at once; those that it took along wait for the next one.
  asio::awaitable<RegistryReply> ask(RegistryQuestion question, Nanos patience,
                                     const void* asker = nullptr);
  // All are under way together. The replies are in their order.
  asio::awaitable<std::vector<RegistryReply>> ask_all(std::span<const RegistryQuestion> questions,
                                                      Nanos patience, const void* asker);
  // Its questions that are under way end with DIST_REGISTRY_TIMED_OUT.
  void give_up(const void* asker);

  const std::string& socket() const { return socket_; }

 private:
  struct Wait;

  void exchange();
  asio::awaitable<void> sleep();
  asio::awaitable<void> attach();
  void detach();
  void end(Wait& wait);

  asio::io_context& loop_;
  const std::string socket_;
  RegistryClient client_{{}};
  std::map<std::uint64_t, std::shared_ptr<Wait>> waits_;  // by the tag of their first question
  std::uint64_t next_tag_ = 0;
  dist_net_context_t* context_ = nullptr;
  asio::posix::stream_descriptor events_;  // the context's
  asio::steady_timer pause_;
  Nanos attach_at_, close_session_at_ = kNever;
  bool is_attaching_ = false, awaits_events_ = false, is_stopped_ = false;
  Worker attacher_;
};

// The kind of error that a refusal of consensus is, its text, and the command that helps.
RpcError error_of(const RegistryReply& reply);
// The dataplane's socket may not be opened, for this reason.
RpcError may_not_open(const std::string& reason);

}  // namespace ringroad::control
