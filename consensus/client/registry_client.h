// The one client of the registry. It takes questions and the time, gives requests as bytes, takes
// replies, and says how each question ended. The library, control and the generator drive it.
//
// It asks again while no reply comes. A write has a number in the client's session, so it takes
// effect once. The session is opened for the first write, and again when it has expired. A watch
// that waits is asked anew every few seconds, from where the last reply says. So it keeps up with
// the registry's history, however long it is quiet.
//
// A driver's duties, after each event and at next_deadline():
//   1. Send what poll_request() gives, and call on_sent() or on_unsent().
//   2. Give each reply to on_reply(), and then the time to on_time().
//   3. Call poll_end() until it has nothing, and before the bytes of a reply are released.
//
// Invariant: each question ends once, unless it is forgotten. A command that may have taken effect
// never ends with an error that says that it has not.
//
// Pure; one thread's.
#pragma once

#include <array>
#include <bitset>
#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/client/fifo.h"
#include "consensus/machine/answer.h"
#include "dataplane/base/text_bytes.h"
#include "dataplane/client/dist_registry.h"
#include "dataplane/host/registry_protocol.h"

namespace ringroad {

// A write that may still take effect after its question has ended.
struct OpenWrite {
  machine::ClientId session;
  std::uint64_t number = 0;
  bool is_of_chain = false;
};

// A client has one chain of writes at a time. Each is applied only after all of the one before.
enum class ChainLink : std::uint8_t { kNone, kFirst, kNext };

// Its bytes are copied when it is asked.
struct RegistryQuestion {
  machine::Request request = {};  // of kAsk, without session and numbers
  host::RegistryVerb verb = host::RegistryVerb::kAsk;
  machine::Bytes body = {};  // of other verbs
  std::uint8_t consistency = DIST_REGISTRY_LINEARIZABLE;
  std::uint8_t flags = 0;  // host::kWaits and its kin
  ChainLink chain = ChainLink::kNone;
  // Its end may name an open write. The driver must then settle that.
  bool keeps_open = false;
  // In place of a request: ends with the answer of that write, or else makes sure that it is never
  // applied, and ends out of turn. It has no deadline.
  std::optional<OpenWrite> settles = {};
};

// How a question ended.
struct RegistryEnd {
  std::uint64_t tag = 0;  // as it was asked with
  dist_registry_error_t error = DIST_REGISTRY_OK;
  machine::Bytes body = {};  // of the reply, in the driver's bytes; empty: there was none
  machine::Next next = {};   // where a question with host::kWaits goes on, also after an error
  // The write is not applied, and never will be. It may be asked again once earlier ones have
  // ended.
  bool is_out_of_turn = false;
  std::optional<OpenWrite> open = {};

  // Of kAsk.
  machine::AnswerReader reader() const { return machine::AnswerReader(body); }
};

class RegistryClient {
 public:
  using Place = std::uint32_t;  // in calls_
  struct Options {
    std::uint16_t name = 0;  // tells apart clients that share an attachment; see name_of()
    // How long the node may keep a request. Then it is asked again: it may have been restarted.
    // The time doubles with each timeout, since the path may be slow.
    Nanos patience = seconds(1);
    Nanos grace = milliseconds(100);  // for the way of a reply, beyond any patience or deadline
    bool insists = false;             // also asks again after refusals that may pass, as a full log
    // Also asks again while the node is drained, and until it has a quorum after its restart.
    bool outlasts_restarts = false;
  };
  // Not for a driver's questions.
  static constexpr std::uint64_t kNoTag = ~std::uint64_t{0};
  // The client that the reply with this token is for.
  static std::uint16_t name_of(std::uint64_t token) {
    return static_cast<std::uint16_t>(token >> 48);
  }

  explicit RegistryClient(const Options& options) : options_(options) {}

  // It ends soon after `deadline` at the latest. kOpenSession opens the session ahead of a write.
  Place ask(const RegistryQuestion& question, std::uint64_t tag, Nanos deadline);
  // Questions with a tag in [first, first + count) do not end. A write may still take effect.
  void forget(std::uint64_t first, std::uint64_t count);
  // The same for one question, without a search. ask() has returned `place`.
  void forget_at(Place place, std::uint64_t tag);
  void forget_all();
  // Call it when all questions of a chain have ended, unless all were applied in full.
  void end_chain();
  // Gives the session back, since a cluster keeps only so many. Invariant: !is_writing().
  void close_session(Nanos deadline);

  struct Request {
    std::uint64_t token;
    machine::Bytes bytes;  // valid until the next call
    bool is_repeated;
  };
  // The same one until it is sent.
  std::optional<Request> poll_request(Nanos now);
  void on_sent(Nanos now);
  // DIST_REGISTRY_LOG_FULL (no room) and _DISCONNECTED may pass, and are said of all that waits
  // to be sent. Other errors end the question.
  void on_unsent(dist_registry_error_t error, Nanos now);

  // Bytes that are no reply to a request under way are ignored.
  void on_reply(machine::Bytes bytes, Nanos now);
  // The request with this token has reached a node that takes no part in consensus.
  void on_no_consensus(std::uint64_t token);
  // The node is gone, with all that it was asked. That is sent again.
  void on_lost();
  // Whether the node that has come back is of another release. Calls then end with that error.
  void set_other_version(bool is_other) { is_other_version_ = is_other; }
  bool is_other_version() const { return is_other_version_; }

  void on_time(Nanos now) {
    if (now >= next_due_) expire(now);
  }

  std::optional<RegistryEnd> poll_end();
  // When the driver has something to do though nothing happens. kNever: it has not.
  Nanos next_deadline() const;

  // How often replies have shown that the cluster was restored from a backup.
  std::uint32_t restores() const { return restores_; }
  std::uint16_t restore_tag() const { return restore_tag_; }
  bool is_idle() const { return free_.size() == calls_.size(); }
  bool is_writing() const {
    return opening_ || !unnumbered_.empty() || (has_session() && answered_ != number_);
  }
  Nanos grace() const { return options_.grace; }
  bool has_session() const { return session_ != machine::kNoClient; }

 private:
  static constexpr std::uint64_t kWindow = machine::Limits{}.session_window;

  enum class State : std::uint8_t { kFree, kUnnumbered, kQueued, kSent, kPaused, kEnded };
  struct Progress {
    State state = State::kFree;
    machine::Kind kind = machine::Kind::kNone;
    host::RegistryVerb verb = host::RegistryVerb::kAsk;
    std::uint8_t consistency = 0, flags = 0;
    std::uint8_t doublings = 0;  // of the patience
    ChainLink chain = ChainLink::kNone;
    bool keeps_open = false, settles = false;
    bool was_sent = false;
    bool may_be_done = false;    // by an attempt whose result is not known
    bool is_renumbered = false;  // in a second session
    bool is_confirmed = false;   // near the deadline the node has said that there is no news
    Nanos deadline = {};
    Nanos due = {};  // of what `state` waits for
    machine::ClientId session = {};
    std::uint64_t number = 0;  // in the session; 0: none
    RegistryEnd end = {};
  };
  struct Call : Progress {
    std::uint32_t attempt = 0;     // counts on from the place's earlier calls
    std::vector<std::byte> bytes;  // header and body
    std::uint64_t turn = 0;        // `unnumbered_` is sorted by it

    std::span<std::byte> body() {
      return std::span(bytes).subspan(sizeof(host::RegistryRequestHeader));
    }
    bool waits_for_news() const { return (flags & host::kWaits) != 0 && machine::is_query(kind); }
  };

  Place begin(const RegistryQuestion& question, std::uint64_t tag, Nanos deadline);
  void submit(Place place, const RegistryQuestion& question);
  void enter(Place place, State state, Nanos due);
  void queue(Place place);
  void wait_for_number(Place place, machine::Bytes key = {});
  void leave_queues(Place place);
  void end(Place place, dist_registry_error_t error, machine::Bytes body = {});
  void drop(Place place);
  void drop_unneeded_opening();
  void release(Place place);
  std::uint64_t token_of(Place place, std::uint32_t attempt) const;
  std::optional<Place> find_sent(std::uint64_t token) const;
  Nanos patience_of(const Call& call, Nanos now) const;

  bool has_number() const { return has_session() && number_ - answered_ < kWindow; }
  void take_number(Call& call, machine::Request& request);
  void give_number_back(Call& call);
  void give_number_back(const OpenWrite& write);
  bool is_chain_broken_for(const Call& call) const;
  void end_out_of_turn(Place place, dist_registry_error_t error = DIST_REGISTRY_BUSY);
  void number_writes();
  void on_opening_ended(Place opening);

  bool is_due_to_restart(dist_registry_error_t error) const;
  void on_refusal(Place place, dist_registry_error_t error, Nanos now, machine::Bytes body = {});
  void on_restore();
  void on_answer(Place place, machine::Bytes body, Nanos now);
  void ask_for_later_news(Place place);
  void expire(Nanos now);

  Options options_;
  std::vector<Call> calls_;
  std::vector<Place> free_;
  Fifo<Place> unnumbered_, queued_, ended_;
  std::array<std::uint64_t, 64> last_turns_{};  // see wait_for_number()
  Nanos next_due_ = kNever;                     // no call is due earlier
  // Why the first of `queued_` was not sent, and when it is tried again.
  dist_registry_error_t hindrance_ = DIST_REGISTRY_OK;
  bool is_other_version_ = false;
  Nanos send_again_at_;
  bool is_node_restarting_ = false;  // it was gone, and has shown no quorum since

  std::uint16_t restore_tag_ = 0;  // of the latest reply that had one
  std::uint32_t restores_ = 0;

  machine::ClientId session_;
  std::optional<Place> opening_;
  std::uint64_t number_ = 0;        // of the session's last write
  std::uint64_t answered_ = 0;      // all writes up to here have ended
  std::bitset<kWindow> has_ended_;  // by number, of the writes behind `answered_`
  struct {
    OpenWrite latest;
    bool is_broken = false;
    std::vector<OpenWrite> failed;  // their numbers go back with end_chain()
  } chain_;
};

// Refuses byte strings that are none, and those that the encoding of a request has no place for.
inline dist_registry_error_t check_sizes(const machine::Request& request) {
  static_assert(machine::kPayloadBytesMax == machine::kValueBytesMax);
  for (const auto& [bytes, most] : {std::pair{request.key, machine::kKeyBytesMax},
                                    std::pair{request.end, machine::kKeyBytesMax},
                                    std::pair{request.value, machine::kValueBytesMax},
                                    std::pair{request.expected, machine::kValueBytesMax}}) {
    if (bytes.data() == nullptr && !bytes.empty()) return DIST_REGISTRY_INVALID_ARGUMENT;
    if (bytes.size() > most) return DIST_REGISTRY_TOO_LARGE;
  }
  return DIST_REGISTRY_OK;
}

// Which limit a DIST_REGISTRY_NO_ROOM is about, and who uses it up. Empty for other ends.
std::string_view reason_of(const RegistryEnd& end);

}  // namespace ringroad
