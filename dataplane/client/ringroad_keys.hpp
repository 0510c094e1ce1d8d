// The registry's keys in C++20. dist_registry.h has the contract of each call, and
// ringroad_writes.hpp has writes that do not block.
//
//   ringroad::Keys keys;
//   keys.put("greeting", "hello");
//   if (const auto item = keys.get("greeting")) std::cout << item->text();
//
// Each call blocks until the cluster has answered. A missing key or a failed comparison is an
// ordinary result, and all other failures throw RegistryError. The constructor throws NetError. A
// KeyView is valid until the next call, so only one thread at a time may use a Keys.
#ifndef RINGROAD_KEYS_HPP
#define RINGROAD_KEYS_HPP

#include <string>
#include <vector>

#include "dist_registry.h"
#include "ringroad_result.hpp"

namespace ringroad::inline agents_v1 {

class RegistryError : public std::runtime_error {
 public:
  RegistryError(dist_registry_error_t code, const std::string& text)
      : std::runtime_error(text), code_(code) {}

  dist_registry_error_t code() const noexcept { return code_; }

 private:
  dist_registry_error_t code_;
};

namespace internal {

using RegistryHandle = Owned<dist_registry_t, dist_registry_close>;

inline RegistryHandle open_registry(const NodeOptions& options) {
  dist_registry_t* registry = nullptr;
  Status(dist_registry_open(&options, &registry)).check();
  return RegistryHandle(registry);
}

inline void check_registry(dist_registry_t* registry, dist_registry_error_t error) {
  if (error == DIST_REGISTRY_OK) return;
  const std::string reason = dist_registry_reason(registry);
  throw RegistryError(error, dist_registry_strerror(error) + (reason.empty() ? "" : ": " + reason));
}

}  // namespace internal

class KeyView {
 public:
  explicit KeyView(const dist_registry_item_t& item) noexcept : item_(item) {}

  std::string_view key() const noexcept {
    return {static_cast<const char*>(item_.key), item_.key_size};
  }
  std::string_view text() const noexcept {
    return {static_cast<const char*>(item_.value), item_.value_size};
  }
  std::span<const std::byte> bytes() const noexcept { return std::as_bytes(std::span(text())); }
  std::uint64_t created() const noexcept { return item_.created; }  // a revision
  std::uint64_t modified() const noexcept { return item_.modified; }
  std::uint64_t version() const noexcept { return item_.version; }
  std::uint64_t lease() const noexcept { return item_.lease; }

 private:
  dist_registry_item_t item_;
};

class Keys {
 public:
  // `timeout` applies to each call.
  explicit Keys(const NodeOptions& options = {}, Duration timeout = kDefaultTimeout)
      : registry_(internal::open_registry(options)), timeout_ms_(internal::to_short_ms(timeout)) {}

  // Writes a key, and returns the registry's new revision.
  std::uint64_t put(Data key, Data value, std::uint64_t lease = 0) {
    dist_registry_result_t result{};
    check(dist_registry_put(handle(), key.data(), key.size(), value.data(), value.size(), lease,
                            timeout_ms_, &result));
    return result.revision;
  }
  // Writes a key only if it was last modified at that revision, and returns whether it wrote. If
  // `modified` is 0, the key must not exist.
  [[nodiscard]] bool put_if(Data key, std::uint64_t modified, Data value, std::uint64_t lease = 0) {
    const dist_registry_compare_t compare{
        modified == 0 ? DIST_REGISTRY_IF_ABSENT : DIST_REGISTRY_IF_REVISION, modified, nullptr, 0};
    const char* const bytes = value.size() == 0 ? "" : value.data();  // null would delete the key
    return is_done(dist_registry_compare_and_swap(handle(), key.data(), key.size(), &compare, bytes,
                                                  value.size(), lease, timeout_ms_, nullptr),
                   DIST_REGISTRY_COMPARE_FAILED);
  }
  std::optional<KeyView> get(Data key,
                             dist_registry_consistency_t consistency = DIST_REGISTRY_LINEARIZABLE) {
    dist_registry_item_t item{};
    const auto error =
        dist_registry_get(handle(), key.data(), key.size(), consistency, timeout_ms_, &item);
    return is_done(error, DIST_REGISTRY_NOT_FOUND) ? std::optional(KeyView(item)) : std::nullopt;
  }
  // Deletes a key, and returns whether it existed.
  bool erase(Data key) {
    return is_done(dist_registry_delete(handle(), key.data(), key.size(), timeout_ms_, nullptr),
                   DIST_REGISTRY_NOT_FOUND);
  }

  // Calls `visit` with a KeyView of each key that has the prefix. All keys are read at one
  // revision, which is returned. `visit` must not use this object.
  template <typename Visit>
  std::uint64_t for_each(std::string_view prefix, Visit&& visit) {
    const std::string end = end_of(prefix);
    std::vector<dist_registry_item_t> items(kItemsAtOnce);
    std::string from(prefix);
    for (bool has_more = true; has_more;) {
      std::uint32_t count = kItemsAtOnce;
      check(dist_registry_range(handle(), from.data(), from.size(), end.data(), end.size(),
                                DIST_REGISTRY_LINEARIZABLE, timeout_ms_, items.data(), &count,
                                &has_more));
      for (const auto& item : std::span(items).first(count)) visit(KeyView(item));
      if (count == 0) break;
      const std::string_view last = KeyView(items[count - 1]).key();
      from = last.size() < kKeyBytesMax ? std::string(last) + '\0' : end_of(last);
      has_more = has_more && !from.empty();
    }
    return dist_registry_revision(handle());
  }

  // Waits for changes to the keys with that prefix, and calls `visit` with the event type and the
  // KeyView of each. Returns the number of events. Pass the same `watch` to each call. Set its
  // `next_revision` at first, or leave that 0 to watch from now on.
  template <typename Visit>
  std::size_t watch(std::string_view prefix, dist_registry_watch_t& watch, Duration timeout,
                    Visit&& visit) {
    const std::string from(prefix), end = end_of(prefix);
    std::vector<dist_registry_event_t> events(kItemsAtOnce);
    check(dist_registry_watch(handle(), from.data(), from.size(), end.data(), end.size(),
                              internal::to_short_ms(timeout), events.data(), kItemsAtOnce, &watch));
    for (const auto& event : std::span(events).first(watch.count))
      visit(event.type, KeyView(event.item));
    return watch.count;
  }

  // Creates a lease, which the library renews until it is revoked or this object is destroyed.
  std::uint64_t hold_lease(Duration time_to_live) {
    std::uint64_t lease = 0;
    check(dist_registry_lease_hold(handle(), internal::to_short_ms(time_to_live), timeout_ms_,
                                   &lease));
    return lease;
  }
  // Ends a lease, and deletes its keys. Returns false if it had already ended.
  bool revoke(std::uint64_t lease) {
    return is_done(dist_registry_lease_revoke(handle(), lease, timeout_ms_, nullptr),
                   DIST_REGISTRY_LEASE_UNKNOWN);
  }

  // The C handle, for the other functions of dist_registry.h. This object owns it.
  dist_registry_t* handle() const noexcept { return registry_.get(); }

 private:
  static constexpr std::uint32_t kItemsAtOnce = 1024;
  static constexpr std::size_t kKeyBytesMax = 1024;

  // The first key after all keys with that prefix, or an empty string if there is none.
  static std::string end_of(std::string_view prefix) {
    std::string end(prefix.substr(0, prefix.find_last_not_of('\xff') + 1));
    if (!end.empty()) end.back() = static_cast<char>(end.back() + 1);
    return end;
  }
  void check(dist_registry_error_t error) const { internal::check_registry(handle(), error); }
  bool is_done(dist_registry_error_t error, dist_registry_error_t no) const {
    if (error != no) check(error);
    return error != no;
  }

  internal::RegistryHandle registry_;
  std::uint32_t timeout_ms_;
};

}  // namespace ringroad::inline agents_v1

#endif
