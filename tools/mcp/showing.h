// Whether the model has a message. It counts as read only when its client is known to have the
// result that showed it.
#pragma once

#include <cstdint>
#include <utility>

namespace ringroad::mcp {

// Counts the server's requests, from 1 on.
enum class RequestNumber : std::uint64_t { kNone };

// What has become of a tool's result.
enum class Fate {
  kRead,
  kLost,     // it was cancelled, or its client hung up
  kDoubted,  // it was delivered, but its client may have died since
};

class Showing {
 public:
  bool is_shown() const { return by_ != RequestNumber::kNone; }
  bool is_shown_by(RequestNumber request) const { return by_ == request; }
  bool may_be_read() const { return is_shown() || was_doubted_; }
  const char* remark() const { return is_repeat_ ? ", perhaps shown before" : ""; }

  void show(RequestNumber by) { by_ = by; }
  void mark_as_repeat() { is_repeat_ = true; }
  // Returns whether the message now counts as read. A doubt repeats it only once, or a client that
  // connects anew for each tool would never get further.
  bool settle(RequestNumber request, Fate fate) {
    if (by_ != request) return false;
    if (fate == Fate::kRead || (fate == Fate::kDoubted && std::exchange(was_doubted_, true))) {
      return true;
    }
    by_ = RequestNumber::kNone;
    is_repeat_ = true;
    return false;
  }

 private:
  RequestNumber by_ = RequestNumber::kNone;
  bool is_repeat_ = false, was_doubted_ = false;
};

}  // namespace ringroad::mcp
