// The control process's end of the host channel. A coroutine attaches to the dataplane and handles
// its events. When the dataplane is gone, it attaches again, with growing pauses. The reason why it
// cannot attach is reported once, not at every try.
//
// One event loop's. Requests are answered by the dataplane's event, by "unreachable" when it goes
// away meanwhile, or by their timeout.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "asio/awaitable.hpp"
#include "asio/io_context.hpp"
#include "asio/steady_timer.hpp"
#include "control/base/control_counts.h"
#include "dataplane/base/ids.h"
#include "dataplane/base/rights.h"
#include "dataplane/host/control_attachment.h"

namespace ringroad::control {

// Told in the event loop's thread.
class DataplaneListener {
 public:
  virtual void on_attached() = 0;
  virtual void on_detached() = 0;
  // From the control process of another node. `came`: when the dataplane got it, or kNever.
  virtual void on_message(NodeId from, std::uint32_t type, std::span<const std::byte> payload,
                          Nanos came) = 0;
  virtual void on_packet(const host::CapturedPacket& packet, std::span<const std::byte> bytes) = 0;
  // To this node, or to a discovery group, at kDiscoveryPort. Anybody may have sent it.
  virtual void on_datagram(const IpAddress& /*from*/, std::uint16_t /*port*/,
                           std::span<const std::byte> /*bytes*/) {}
  // Why it cannot attach, when that is news.
  virtual void on_away(const std::string& reason) = 0;

 protected:
  ~DataplaneListener() = default;
};

// How long a command may take: the io lcore answers most in its next pass. Less than the 5 s that
// the CLI waits by default, so that it gets the command's result.
inline constexpr Nanos kCommandPatience = seconds(3);

// A command with at most host::kControlRoom bytes of payload.
host::ControlCommand make_command(host::ControlCommandKind kind, NodeId node = {},
                                  std::span<const std::byte> payload = {});

class DataplaneChannel {
 public:
  struct Options {
    std::string socket;
    NodeId node;  // a dataplane of another node is not ours
    Nanos retry_first = milliseconds(50);
    Nanos retry_most = seconds(2);
    Nanos greeting_patience = seconds(5);
  };
  // `listener` outlives the channel, and the channel outlives the coroutines of run().
  DataplaneChannel(asio::io_context& loop, Options options, DataplaneListener& listener);
  ~DataplaneChannel();
  DataplaneChannel(const DataplaneChannel&) = delete;
  DataplaneChannel& operator=(const DataplaneChannel&) = delete;

  // Until stop().
  asio::awaitable<void> run();
  void stop();

  enum class Answer : std::uint8_t { kAnswered, kUnreachable, kTimedOut, kBusy };
  struct Outcome {
    Answer answer = Answer::kUnreachable;
    host::ControlResult result = host::ControlResult::kDone;  // when answered
    std::uint64_t value = 0;
  };
  // Fills in `request`. Takes a copy: coroutines' arguments outlive their callers.
  asio::awaitable<Outcome> request(host::ControlCommand command, Nanos timeout);
  // Sends a command without waiting for its result. False when there is no room, or nobody to
  // take it. Fills in `request`.
  bool post(host::ControlCommand& command);
  bool post(host::ControlCommand&& command) { return post(command); }
  // A message to the control process of another node, which may be lost. `type` is kSystemControl
  // or above. False as above, or when it has more than host::kControlPayloadMax bytes.
  bool send(NodeId peer, std::uint32_t type, std::span<const std::byte> message);
  // The dataplane is woken once for all that `posts` posts or sends, not for each.
  void together(absl::FunctionRef<void()> posts);
  // Tells the listener what waits. While the caller promises to call `again_soon`, records of
  // gossip wait for that, and do not wake this process.
  void collect(bool again_soon);

  // Whether datagrams are wanted: now, and whenever it attaches again.
  void receive_datagrams(bool on);
  // From kDiscoveryPort to a host or to a discovery group (kDiscoveryGroup, kDiscoveryGroupIpv6).
  // May be lost. False as above, or when it is empty or has more than kDatagramBytesMax bytes.
  bool send_datagram(const IpAddress& to, std::uint16_t port, std::span<const std::byte> bytes);

  bool is_attached() const { return session_ != nullptr; }
  std::uint32_t dataplane_process() const;
  // The configuration that it was started with, as text. Empty if it does not report that, or is
  // away.
  std::string started_config() const;
  // Over a connection of its own, since the rules fit into no command.
  asio::awaitable<absl::Status> set_rights(Rights rights);
  // The rules that this attachment's dataplane has confirmed; nothing if that is not known.
  const std::optional<Rights>& rights() const { return rights_; }
  std::string kernels() const;  // which it uses; empty when it is not told
  std::uint64_t packets_dropped() const;
  const std::string& away_reason() const { return away_reason_; }
  // A dataplane runs, but has refused this process: it may be of another release.
  bool is_turned_away() const { return is_turned_away_; }

  // False when there is nothing to read.
  bool read_report(NodeReport& out) const;
  bool read_applications(host::ApplicationsReport& out) const;  // without this process
  bool read_cards(std::vector<CardReading>& out) const;
  const ChannelCounts& counts() const { return counts_; }

 private:
  struct Session;
  struct Pending;

  asio::awaitable<std::shared_ptr<Session>> attach();
  asio::awaitable<bool> wait_greeting(std::shared_ptr<Session> session);
  asio::awaitable<void> serve(std::shared_ptr<Session> session);
  bool drain(Session& session);
  void update_datagram_subscription();
  void on_event(const host::ControlEvent& event);
  void adopt(std::shared_ptr<Session> session);
  void detach(const std::string& reason);
  void note_away(const std::string& reason);

  asio::io_context& loop_;
  Options options_;
  std::optional<Rights> rights_;
  DataplaneListener& listener_;
  asio::steady_timer pause_;
  bool is_stopped_ = false;

  std::shared_ptr<Session> greeting_;  // while its greeting is waited for
  std::shared_ptr<Session> session_;   // while attached
  std::string away_reason_ = "not tried yet";
  bool is_turned_away_ = false;
  bool is_gathering_ = false;  // in together()
  bool dozes_ = false;         // see collect()
  std::uint64_t next_request_ = 1;
  bool wants_datagrams_ = false;
  bool gets_datagrams_ = false;  // the dataplane was told to pass them on
  std::map<std::uint64_t, std::shared_ptr<Pending>> pending_;
  ChannelCounts counts_;
};

// "the link is not up"
const char* describe(host::ControlResult result);

// Whether a dataplane of our build can have sent the event.
bool is_well_formed(const host::ControlEvent& event);

}  // namespace ringroad::control
