// What an agent appends to one stream, in order. Entries gather in requests, and several of these
// are under way at a time. They form a row: the cluster applies one only behind all before it.
// After a refusal the appender waits for the others, and begins a new row.
//
// When an entry runs out of time, its author's later ones fail too, so none is stored behind a
// hole. A new row begins only when the cluster has said what became of those that were sent.
#pragma once

#include <list>
#include <memory>

#include "consensus/agent/line.h"
#include "consensus/machine/job_items.h"

namespace ringroad::agent {

// How some entries ended. Those that are kept have the positions from `first` on.
struct Written {
  std::span<const std::uint64_t> tokens;
  std::uint64_t first = 0;
  dist_agent_error_t error = DIST_AGENT_OK;
  std::string_view why = {};
  bool is_duplicate = false;  // by its key; `first` is the earlier job's id, or event's position
  machine::Rejection rejection = machine::Rejection::kNone;  // `first` is then the answer's value
  std::string_view stopped_stream = {};  // not empty: the author's later entries there fail too
};

// Who is told of entries.
struct Author {
  std::function<void(const Written&)> on_written;
  std::size_t unwritten_bytes = 0;
  bool has_given_up = false;  // is told no more, and what waits is not sent
  // The token of its latest stored entry, even if it was told that this had timed out.
  std::optional<std::uint64_t> last_stored = {};
  bool is_last_unknown = false;
  bool is_shared = false;    // by independent writers, so an entry's timeout fails no later batch
  bool adds_singly = false;  // so its last batch may wait for more (consensus/client/gathering.h)
};

struct WriteOptions {
  std::string_view key = {};  // for idempotency
  Nanos key_window = seconds(600);
  Nanos delay = {};
  const machine::PostTerms* terms = nullptr;
};

struct Draft {
  Entry head;  // without its data
  Bytes headers = {}, data = {};
  std::uint64_t token = 0;
  std::uint64_t position = 0;  // not 0: only there
  Nanos deadline;
  WriteOptions options = {};
};

class Appenders;

class Appender final : public std::enable_shared_from_this<Appender> {
 public:
  Appender(Appenders& all, std::string stream);

  // False: the entry has joined others that wait, so it needs no go_on().
  bool add(const std::shared_ptr<Author>& author, const Draft& draft);
  // Sends what was added. The appender may end with it.
  void go_on();

 private:
  friend class Appenders;
  enum class State : std::uint8_t { kWaiting, kStaging, kSent, kEnded };
  struct Batch {
    std::shared_ptr<Author> author;
    Nanos deadline;
    std::uint64_t position = 0;
    Kind kind = Kind::kPublish;  // or kPost
    bool has_terms = false;
    State state = State::kWaiting;
    Buffer entries = {};
    std::vector<std::uint64_t> tokens = {};
    Buffer large = {};  // of its one entry, until it is staged
    std::string staged = {};
    std::size_t counted_bytes = 0;
    std::size_t written_before = 0;  // by the request that has left these entries
    Reply reply = {};
    bool has_failed = false;  // as its author was told; it may still be in flight

    bool is_given_up() const { return has_failed || author->has_given_up; }
  };
  using At = std::list<Batch>::iterator;

  bool gathers(At batch);
  void send(At batch);
  void stage(At batch);
  void stage_ahead(At batch);
  void declare();
  void on_reply(At batch, const RegistryEnd& ended);
  void on_ended();
  static void tell(const Batch& batch, const Written& written);
  void fail_from(At batch, dist_agent_error_t error, const std::string& why);
  void watch_deadlines();
  bool is_again(Batch& batch);
  void await_space();
  At end(At batch, std::uint64_t first, dist_agent_error_t error, std::string_view why);
  static void remove_written(Batch& batch, const machine::Answer& answer);
  At on_partial(At batch);
  At split(At batch, std::size_t entries_max);
  At end_decided(At batch);
  void drop_overdue();

  Appenders& all_;
  const std::string stream_;
  std::list<Batch> batches_;
  std::uint64_t row_ = 0, row_entries_ = 0;
  std::size_t under_way_ = 0, window_;
  std::size_t settling_ = 0;  // of those, the ones that have timed out
  bool must_declare_, is_resting_ = false, is_broken_ = false;
  Nanos pause_, sent_at_;
  Nanos timer_at_;                // of the latest timer for a batch that gathers
  std::uint64_t space_wait_ = 0;  // the tag of a wait for a change of the full stream
  machine::LogPosition next_change_;
  // How many entries with terms the work of one command covers, and until when that is assumed.
  std::size_t entries_max_ = SIZE_MAX;
  Nanos entries_max_until_;
};

// An agent's appenders. Each lives while it has entries.
class Appenders {
 public:
  using OnStaged =
      std::function<void(const std::string& staged, dist_agent_error_t, std::string_view why)>;

  explicit Appenders(Line& line) : line_(line) {}

  std::shared_ptr<Appender> of(const std::string& stream);
  // Whether an entry's head and so many bytes share a request.
  bool fits(std::size_t bytes) const { return bytes <= line_.inline_bytes_max(); }
  // Puts the bytes into a temporary stream, for an entry to take over.
  // Its name is random unless one is given.
  void stage(Bytes bytes, Nanos deadline, OnStaged on_staged, std::string name = {});
  // Removes staged bytes that no entry will take over.
  void discard(const std::string& staged);
  // Whether an entry of that author may still be stored.
  bool has_entries_of(const Author& author) const;
  void clear() { appenders_.clear(); }

 private:
  friend class Appender;
  Line& line_;
  std::map<std::string, std::shared_ptr<Appender>> appenders_;
};

// Whether a write that has ended so is worth repeating: the cluster was out of reach.
inline bool may_pass(dist_registry_error_t error) {
  return error < 0 || error == DIST_REGISTRY_SESSION_UNKNOWN;
}
machine::Keep default_keep(const std::string& stream);
// The question points into `value`.
RegistryQuestion declaration(const std::string& stream, const machine::Keep& keep,
                             bool is_only_if_absent, Buffer& value);

}  // namespace ringroad::agent
