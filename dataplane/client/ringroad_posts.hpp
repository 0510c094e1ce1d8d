// Topics, queues and inboxes for a hot path: writes that never block, and reads in batches. These
// calls return the error code of the C function that they wrap, and dist_agent_last_error()
// describes it. Only one thread at a time may use each object.
#ifndef RINGROAD_POSTS_HPP
#define RINGROAD_POSTS_HPP

#include <array>
#include <utility>

#include "ringroad.hpp"

namespace ringroad::inline agents_v1 {

// Writes to one stream in order, without blocking. A topic must have been declared. See
// dist_agent_post().
class Poster {
 public:
  // A post fails if it is not stored within `patience`. The constructor throws Error.
  Poster(const Agent& agent, std::string name, dist_agent_stream_t kind = DIST_AGENT_TOPIC,
         Duration patience = kDefaultTimeout)
      : agent_(agent.handle()),
        name_(std::move(name)),
        kind_(kind),
        receipts_(agent.shared_handle(), open_receipts(agent_, patience)) {}

  // Copies the data. After DIST_AGENT_FULL, read some receipts and try again.
  [[nodiscard]] dist_agent_error_t post(Data data, std::uint64_t token = 0) const noexcept {
    dist_agent_post_t one{};
    one.kind = kind_;
    one.name = name_.c_str();
    one.data = {data.data(), data.size()};
    one.token = token;
    std::size_t taken = 0;
    return dist_agent_post(agent_, &one, 1, receipts_.handle(), &taken);
  }
  // Yields one receipt for each post. Its `id` is the post's token, and it has a position or an
  // error.
  const Source& receipts() const noexcept { return receipts_; }

 private:
  static dist_agent_source_t* open_receipts(dist_agent_t* agent, Duration patience) {
    dist_agent_source_t* source = nullptr;
    internal::check(
        dist_agent_receipts(agent, std::max(internal::to_short_ms(patience), 1U), &source));
    return source;
  }

  dist_agent_t* agent_;  // `receipts_` keeps it open
  std::string name_;
  dist_agent_stream_t kind_;
  Source receipts_;
};

// Holds up to 256 messages of a source, which must outlive it. The next read() or the destructor
// releases them, and events then count as read.
class MessageBatch {
 public:
  explicit MessageBatch(const Source& source) noexcept : source_(source.handle()) {}
  ~MessageBatch() { release(); }
  MessageBatch(const MessageBatch&) = delete;
  MessageBatch& operator=(const MessageBatch&) = delete;

  // Replaces the batch, and waits only for the first message. After DIST_AGENT_TIMEOUT, the batch
  // is empty.
  [[nodiscard]] dist_agent_error_t read(Duration timeout = Duration::zero()) noexcept {
    release();
    return dist_agent_next_many(source_, internal::to_ms(timeout), messages_.data(),
                                messages_.size(), &count_);
  }
  std::span<const dist_agent_message_t* const> messages() const noexcept {
    return {messages_.data(), count_};
  }

 private:
  void release() noexcept { dist_agent_release_many(messages_.data(), std::exchange(count_, 0)); }

  dist_agent_source_t* source_;
  std::array<const dist_agent_message_t*, 256> messages_{};
  std::size_t count_ = 0;
};

}  // namespace ringroad::inline agents_v1

#endif
