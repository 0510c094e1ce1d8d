// Which topics the gateway follows. While a long one is read for the first time, the requests that
// need it wait, and all others go on.
#include "dataplane/system/clock.h"
#include "tools/ringroad-gateway/jetstream/jetstream.h"

namespace ringroad::gateway {
namespace {

// Each takes memory, and one of the 1,024 keys of the agent's lease. Those in use may be more.
constexpr std::size_t kFollowedMax = 128;
constexpr std::size_t kWaitingBytesMax = 16 << 20;  // of one stream

}  // namespace

bool JetStream::is_loading(Stream& stream) {
  if (stream.settings.kind != Kind::kTopic || !has_quorum(monotonic_now())) return false;
  if (!stream.topic_store().is_followed()) rest_unused_stream();
  return stream.topic_store().is_loading();
}

// True: the letter is handled later.
bool JetStream::holds_back(Stream& stream, const Letter& letter) {
  if (stream.waiting.empty() && !is_loading(stream)) return false;
  stream.waiting.push_back(letter);
  stream.waiting_bytes += letter.size();
  // Meanwhile the mailbox fills, and that stops the senders.
  if (stream.waiting_bytes > kWaitingBytesMax) (void)stream.store->catch_up();
  mailbox_.bell().ring();
  return true;
}

void JetStream::poll_stores() {
  std::vector<Letter> due;
  for (auto& [name, stream] : streams_) {
    stream.store->poll();
    if (stream.settings.kind == Kind::kTopic && stream.first > stream.topic_store().purged()) {
      stream.first = 0;  // the purge was of an earlier topic
      // If this fails, another gateway was faster, or the next one will do it.
      if (has_quorum(monotonic_now())) (void)save(stream);
    }
    if (stream.waiting.empty() || is_loading(stream)) continue;
    for (Letter& letter : std::exchange(stream.waiting, {})) due.push_back(std::move(letter));
    stream.waiting_bytes = 0;
    stream.has_waiting_posts = false;
  }
  for (const Letter& letter : due) on_letter(letter);
}

// Makes room for one more, if many are followed.
void JetStream::rest_unused_stream() {
  const auto is_idle = [](const auto& named) {
    const ConsumerRecord& record = named.second;
    return record.running == nullptr ||
           (!record.is_unsaved && record.confirmations.empty() && record.running->is_idle() &&
            record.is_vacant == record.running->lacks_subscriber());
  };
  std::size_t followed = 0;
  Stream* oldest = nullptr;
  for (auto& [name, stream] : streams_) {
    if (stream.settings.kind != Kind::kTopic || !stream.topic_store().is_followed()) continue;
    ++followed;
    if (stream.waiting.empty() && std::ranges::all_of(stream.consumers, is_idle) &&
        (oldest == nullptr || stream.topic_store().used_at() < oldest->topic_store().used_at())) {
      oldest = &stream;
    }
  }
  if (followed < kFollowedMax || oldest == nullptr) return;
  for (auto& [name, record] : oldest->consumers) record.running.reset();
  oldest->topic_store().rest();
}

}  // namespace ringroad::gateway
