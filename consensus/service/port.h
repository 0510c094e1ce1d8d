// What a service's client or replica needs of the world: the time, the cluster, and messages. The
// library implements it on an attachment, and the simulator on virtual time.
//
// Pure; one thread's, as all of this folder is.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "consensus/client/registry_client.h"
#include "consensus/machine/service_items.h"
#include "dataplane/client/dist_service.h"

namespace ringroad::service {

using machine::Bytes;
using machine::Kind;
using machine::LeaseId;
using machine::ServiceEntry;
using machine::Status;
using Buffer = std::vector<std::byte>;

inline constexpr std::size_t kDataBytesMax = DIST_SERVICE_BYTES_MAX;
// With its request or note, a batch fits into a message of this size.
inline constexpr std::size_t kMessageBytes = 64 << 10, kBatchBytesMax = kMessageBytes - 1024;
inline constexpr std::size_t kSizeBytes = 4;  // in front of a command or reply
inline constexpr Nanos kLeaseTime = seconds(3);
inline constexpr Nanos kRequestTime = seconds(10), kRetryPause = milliseconds(20);

struct Address {
  std::uint16_t node = 0;
  std::uint32_t type = 0;
};

// A question's tag has its asker in the highest byte.
enum class Asker : std::uint8_t {
  kLease,
  kReport,
  kStatus,
  kEntry,
  kTopic,
  kBatch,
  kPiece,
  kLog,
  kLoad
};
constexpr std::uint64_t tag_of(Asker asker) {
  return std::uint64_t{std::to_underlying(asker)} << 56;
}
constexpr Asker asker_of(std::uint64_t tag) { return static_cast<Asker>(tag >> 56); }

class Port {
 public:
  class Listener {
   public:
    virtual void on_end(const RegistryEnd& end) = 0;
    virtual void on_note(Bytes /*note*/) {}

   protected:
    ~Listener() = default;
  };

  virtual ~Port() = default;

  virtual Nanos now() const = 0;
  virtual std::uint64_t draw() = 0;
  virtual Address address() const = 0;
  // Hands over what has arrived, and never waits.
  virtual void receive(Listener& listener) = 0;
  virtual void send_requests() = 0;
  // False: try again later. A note may also be lost.
  virtual bool send_note(Address to, Bytes note) = 0;
  // Until something may have arrived, the registry client is due, or `until`.
  virtual void wait(Nanos until) = 0;
  // Renews this lease while the program lives, in place of an earlier one. It may be none.
  virtual void hold_lease(LeaseId lease) = 0;

  RegistryClient& client() { return client_; }

  // The first failure ends the client or replica for good.
  void fail(dist_net_error_t error, std::string text);
  dist_net_error_t error() const { return error_; }
  const std::string& error_text() const { return error_text_; }
  // Fails unless asking again can help. Otherwise the cause becomes the hindrance.
  void on_refusal(const RegistryEnd& end, std::string_view stream);
  // Why the latest refused request was refused.
  const std::string& hindrance() const { return hindrance_; }
  void fail_if_restored();

 private:
  RegistryClient client_{{.outlasts_restarts = true}};
  dist_net_error_t error_ = DIST_NET_SUCCESS;
  std::string error_text_;
  std::string hindrance_ = "the cluster has not answered; next: ringroad cluster status";
};

// A request of which one is in flight at a time.
class Question {
 public:
  Question(Port& port, Asker asker) : port_(port), asker_(asker) {}

  bool is_open() const { return due_at_ == kNever; }
  bool is_due(Nanos now) const { return now >= due_at_; }
  Nanos due_at() const { return due_at_; }
  void ask(const RegistryQuestion& question, Nanos now) {
    due_at_ = kNever;
    port_.client().ask(question, tag_of(asker_), now + kRequestTime);
  }
  // Call it when the request has ended.
  void again_at(Nanos time) { due_at_ = time; }
  // No effect on one that is in flight.
  void hurry(Nanos time) { due_at_ = is_open() ? kNever : std::min(due_at_, time); }

 private:
  Port& port_;
  const Asker asker_;
  Nanos due_at_;
};

// What a replica sends to a client: this, and then replies, each behind its size.
struct Note {
  static constexpr std::size_t kBytes = 41;
  enum class Kind : std::uint8_t { kReplies, kUnknownClient, kTooManyClients };

  Kind kind = Kind::kReplies;
  std::uint64_t client = 0;
  LeaseId replica = {};
  std::uint64_t first = 0;                  // the number of the first reply
  std::uint64_t answered = 0, applied = 0;  // of the client's commands
};

template <typename C, Coded<Note> N>
void code(C& c, N& n) {
  code_enum(c, n.kind, 3);
  c.number(n.client);
  code_id(c, n.replica);
  for (auto* field : {&n.first, &n.answered, &n.applied}) c.number(*field);
}

// A size from this one on stands for an error, and has no bytes behind it.
inline constexpr std::uint32_t kErrorSizeFirst = 0xffff'ff00;

// Of the command or reply at the front, with its size. 0: the bytes end within it.
inline std::size_t first_item_bytes(Bytes row) {
  if (row.size() < kSizeBytes) return 0;
  const auto size = load_le<std::uint32_t>(row.data());
  const std::size_t bytes = kSizeBytes + (size >= kErrorSizeFirst ? 0 : size);
  return bytes <= row.size() ? bytes : 0;
}

}  // namespace ringroad::service
