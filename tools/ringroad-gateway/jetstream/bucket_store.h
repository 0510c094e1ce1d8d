// A key-value bucket in the registry: this gateway's copy of its keys. A message's sequence is the
// revision of its key's latest change.
//
// A value is kept as it is, so that agents can read and write it. A message with headers, such as
// the marker of a deletion, is kept as a zero byte, the headers, and the data.
#pragma once

#include "tools/ringroad-gateway/core/message.h"
#include "tools/ringroad-gateway/jetstream/store.h"

namespace ringroad::gateway {

std::string encode_value(const Message& message);

class BucketStore final : public Store {
 public:
  void put(std::string subject, std::string_view value, std::uint64_t revision, Nanos time);
  // The key has left the registry. Watchers learn it from a marker, which stays for a while.
  void erase(const std::string& subject, std::uint64_t revision, Nanos time);
  void forget(std::string_view subject) {
    if (const std::uint64_t sequence = last_of(subject)) remove(sequence);
  }
  bool is_empty() const { return entries_.empty(); }

  void tick(Nanos now) override;
  bool catch_up() override { return true; }  // its owner does
  StoreState state() override;
  std::uint64_t last() const override { return last_; }
  std::uint64_t last_of(std::string_view subject) const override;
  void visit(std::uint64_t after, const Visitor& visitor) override;
  std::uint64_t removals(std::uint64_t) const override { return removals_; }
  bool has(std::uint64_t sequence) const override { return entries_.contains(sequence); }
  const Entry* get(std::uint64_t sequence) override;
  std::optional<std::uint64_t> last_before(Nanos time) override;

 private:
  void add(Entry entry);
  void remove(std::uint64_t sequence);

  std::map<std::uint64_t, Entry> entries_;
  std::map<std::string, std::uint64_t, std::less<>> sequences_;
  std::map<std::uint64_t, int> markers_;  // with their ages in ticks
  std::uint64_t last_ = 0, removals_ = 0, bytes_ = 0;
};

}  // namespace ringroad::gateway
