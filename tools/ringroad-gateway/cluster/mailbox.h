// How the gateway's threads hand each other work. Any thread may ring and put; one waits and takes.
#pragma once

#include <poll.h>
#include <sys/eventfd.h>

#include <atomic>
#include <mutex>
#include <vector>

#include "dataplane/base/check.h"
#include "dataplane/system/file_descriptor.h"
#include "tools/ringroad-gateway/cluster/handles.h"
#include "tools/ringroad-gateway/cluster/in_flight.h"
#include "tools/ringroad-gateway/core/message.h"
#include "tools/ringroad-gateway/core/permissions.h"

namespace ringroad::gateway {

class Bell {
 public:
  Bell() { RR_CHECK(event_.valid()); }

  void ring() {
    if (!is_rung_.exchange(true)) eventfd_write(event_.get(), 1);
  }
  // It rings when the source has messages. It outlives the source.
  void attach(const Source& source) {
    dist_agent_notify(source.get(), [](void* bell) { static_cast<Bell*>(bell)->ring(); }, this);
    ring();
  }

  // Readable while it is rung.
  int descriptor() const { return event_.get(); }
  // Before the thread looks for work.
  void quiet() {
    eventfd_t count = 0;
    eventfd_read(event_.get(), &count);
    is_rung_ = false;
  }
  void wait(int timeout_ms) {
    pollfd wanted{event_.get(), POLLIN, 0};
    if (::poll(&wanted, 1, timeout_ms) > 0) quiet();
  }

 private:
  FileDescriptor event_{eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)};
  std::atomic<bool> is_rung_ = false;
};

struct Letter {
  enum class Kind : std::uint8_t {
    kMessage,   // from a client, or for whoever subscribes
    kCall,      // of an agent for a queue group, or of a client for an agent
    kServe,     // the subject has got a queue group
    kRetire,    // ... or lost one
    kCaptures,  // `data` has a line "subject topic" for each subject of each stream
    kDurable,   // agents have a durable topic `subject`
    kLive,      // ... or have it no longer
    kLease,     // the router's copy of these three holds until the monotonic time `client`
    kEcho,      // the router returns it to JetStream
    kUnsure,    // a message that came after that time, and that the copy does not store
    kQueues,    // `data` has a line with the queue of each work queue
    kHanded,    // the client got the agent's request whose reply subject is `subject`
    kGone,      // the client has disconnected
  };
  Kind kind = Kind::kMessage;
  OwnedMessage message;
  Permissions permissions;   // of the client
  std::uint64_t client = 0;  // its id
  InFlight::Charge charge;

  std::size_t size() const { return sizeof *this + message.view().size(); }
};

// It takes any number of letters. Senders stop by themselves while it is full.
class Mailbox {
 public:
  Bell& bell() { return bell_; }
  bool is_full() const { return bytes_ > kFullBytes; }

  void put(Letter letter) {
    append(std::move(letter));
    bell_.ring();
  }
  // For a letter that can wait for the next one. It saves waking the receiver.
  void put_quietly(Letter letter) {
    append(std::move(letter));
    if (is_full()) bell_.ring();
  }
  // Leaves `letters` empty.
  void put_all(std::vector<Letter>& letters) {
    {
      const std::lock_guard lock(mutex_);
      for (const Letter& letter : letters) bytes_ += letter.size();
      letters_.insert(letters_.end(), std::move_iterator(letters.begin()),
                      std::move_iterator(letters.end()));
    }
    letters.clear();
    bell_.ring();
  }
  std::vector<Letter> take() {
    const std::lock_guard lock(mutex_);
    bytes_ = 0;
    return std::exchange(letters_, {});
  }

 private:
  static constexpr std::size_t kFullBytes = 4 << 20;

  void append(Letter letter) {
    const std::lock_guard lock(mutex_);
    bytes_ += letter.size();
    letters_.push_back(std::move(letter));
  }

  Bell bell_;
  std::mutex mutex_;
  std::vector<Letter> letters_;
  std::atomic<std::size_t> bytes_ = 0;
};

}  // namespace ringroad::gateway
