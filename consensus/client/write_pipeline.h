// A program's pipelined puts and proposals. They take effect once, and in the order of add().
//
// Writes gather in batches while earlier ones are in flight. The batches in flight form a chain
// (machine/sessions.h), so the cluster stores only an unbroken prefix of them. What it has not
// stored is sent again in a new chain, when all of the old one have ended.
//
// A refusal is reported only for a write that was sent alone. A refused batch is sent again in
// smaller parts. When a write fails for want of an answer, all later ones fail with it.
//
// Its driver calls send() after each event and at next_deadline(). Pure; one thread's.
#pragma once

#include <list>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "consensus/client/registry_client.h"

namespace ringroad {

class WritePipeline {
 public:
  // Its questions have this bit in their tags.
  static constexpr std::uint64_t kTagBit = std::uint64_t{1} << 62;

  struct Write {
    bool is_put = false;  // or a proposal, which has only a value
    machine::Bytes key = {}, value = {};
    machine::LeaseId lease = {};
    std::uint64_t token = 0;
  };

  // `client` outlives it. A batch fits into a message of that size.
  WritePipeline(RegistryClient& client, std::size_t message_bytes_max);

  // Limits the writes that are not reported yet, and the bytes of those that have not ended.
  void set_window(std::uint32_t writes_max, std::size_t bytes_max);
  // Copies the write. False: the window is full.
  [[nodiscard]] bool add(const Write& write, Nanos now, Nanos timeout);
  // Asks the client for what is due. `flushes`: no further write will come soon.
  void send(Nanos now, bool flushes);
  // When send() has work without any other event.
  Nanos next_deadline() const;
  void on_end(const RegistryEnd& end, Nanos now);
  // Returns how many reports it has written.
  std::uint32_t take_reports(std::span<dist_registry_write_t> reports);

  bool has_reports() const { return taken_ < reports_.size(); }
  bool has_unended() const { return unended_ > 0; }
  // No write can take effect any more, not even one that was reported as failed.
  bool is_settled() const { return batches_.empty(); }
  // With which later writes fail, until the program has taken its report.
  dist_registry_error_t failure() const {
    return failure_at_ ? reports_[*failure_at_].error : DIST_REGISTRY_OK;
  }
  // Once it is settled. DIST_REGISTRY_NOT_FOUND: none. _SESSION_UNKNOWN: it cannot be told.
  dist_registry_error_t last_stored(std::uint64_t& token) const;
  // Of the latest write that has met a limit.
  const std::string& reason() const { return reason_; }

 private:
  enum class State : std::uint8_t { kWaiting, kSent, kEnded };
  struct Batch {
    bool is_put = false;
    State state = State::kWaiting;
    bool is_closed = false;    // it takes no further write
    bool is_given_up = false;  // its writes were reported as failed, and it is still in flight
    bool is_out_of_turn = false, is_settling = false;
    Nanos first_deadline = {}, deadline = {};
    std::uint64_t tag = 0;
    std::vector<std::byte> items = {};  // the first `bytes` of it
    std::size_t bytes = 0;
    std::vector<std::uint64_t> tokens = {};
    dist_registry_error_t error = DIST_REGISTRY_OK;
    std::vector<std::byte> reply = {};

    machine::Bytes row() const { return std::span(items).first(bytes); }
  };
  using At = std::list<Batch>::iterator;

  At begin_batch(At before, bool is_put, Nanos deadline);
  At erase(At batch);
  At split(At batch, std::size_t count);
  static void remove_front(Batch& batch, std::size_t count);
  Nanos leaves_at(const Batch& batch, bool flushes) const;
  void transmit(Batch& batch, Nanos now);
  void advance(Nanos now);
  void take_stored(Batch& batch);
  void begin_anew(Nanos now);
  void fail_from(At batch, dist_registry_error_t error);
  void report_failure(const Batch& batch, dist_registry_error_t error);

  RegistryClient& client_;
  const std::size_t batch_bytes_max_;
  std::uint32_t writes_max_ = DIST_REGISTRY_WRITES_MAX;
  std::size_t bytes_max_ = SIZE_MAX;

  std::list<Batch> batches_, spare_;  // those in flight come first
  At next_ = batches_.end();          // the first one that waits
  std::size_t in_flight_ = 0, given_up_ = 0;
  std::size_t unended_ = 0, unended_bytes_ = 0;  // without writes that were given up
  bool is_broken_ = false;                       // the first batch has ended, and is not stored
  // Both shrink after a refusal, and grow again with each stored batch.
  std::size_t in_flight_max_, items_max_;
  Nanos lacks_batches_until_;  // the cluster takes only single writes, one at a time
  Nanos sent_at_, overdue_at_ = kNever;
  std::uint64_t last_tag_ = kTagBit;

  std::vector<dist_registry_write_t> reports_;
  std::size_t taken_ = 0;
  // While the program has not taken this report, new writes fail in the same way.
  std::optional<std::size_t> failure_at_;
  std::optional<std::uint64_t> last_stored_;
  bool is_last_unknown_ = false;
  std::string reason_;
};

}  // namespace ringroad
