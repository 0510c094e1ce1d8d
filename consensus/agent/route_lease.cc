#include "consensus/agent/route_lease.h"

#include <charconv>
#include <memory>
#include <utility>

#include "consensus/agent/key_change.h"

namespace ringroad::agent {

namespace {

constexpr Nanos kRenewalInterval = kRouteLeaseTime / 4;

machine::Request changes_from(machine::Next next) {
  return {.kind = Kind::kWatch,
          .key = bytes_in(kPublisherKeys),
          .revision = machine::Revision{next.number},
          .skip = next.skip};
}

// Goes through the publishers' keys in order, and stays at one until it is current or gone.
class Barrier : public std::enable_shared_from_this<Barrier> {
 public:
  Barrier(Line& line, std::function<void()> on_end) : line_(line), on_end_(std::move(on_end)) {}

  // The margin is for clocks that run at different rates.
  void begin() {
    timer_ = line_.at(line_.now() + kRouteLeaseTime + kRouteLeaseTime / 100,
                      [self = shared_from_this()] { self->end(); });
    list();
  }

 private:
  void list() {
    if (!on_end_) return;
    line_.ask(
        {.request = {.kind = Kind::kRange, .key = bytes_in(from_), .end = bytes_in(end_)}},
        [self = shared_from_this()](const RegistryEnd& ended) { self->on_page(ended); },
        kRouteLeaseTime);
  }

  void on_page(const RegistryEnd& ended) {
    if (!on_end_) return;
    const auto again = [self = shared_from_this()] { self->list(); };
    if (ended.error != DIST_REGISTRY_OK) return line_.later(Line::kRetryPause, again);
    machine::AnswerReader reader = ended.reader();
    for (machine::KeyItem item; reader.take(item); from_ = machine::successor(item.key)) {
      const std::string_view text = text_in(item.value);
      std::uint64_t applied = 0;
      std::from_chars(text.data(), text.data() + text.size(), applied);
      if (text_in(item.key) == kPublisherKeys) {
        needed_ = item.modified.value;
      } else if (applied < needed_ && item.lease != machine::kNoLease) {
        wait_ = await_key_change(line_, item.key, reader.answer().revision, again);
        return;
      }
    }
    reader.answer().more ? list() : end();
  }

  void end() {
    line_.cancel(timer_);
    line_.forget(wait_);
    if (on_end_) std::exchange(on_end_, nullptr)();
  }

  Line& line_;
  std::function<void()> on_end_;
  std::string from_{kPublisherKeys};
  const std::string end_ = end_of(from_);
  std::uint64_t needed_ = 0;
  std::uint64_t wait_ = 0;  // a tag
  Line::Timer timer_;
};

}  // namespace

void await_publishers(Line& line, std::function<void()> on_end) {
  std::make_shared<Barrier>(line, std::move(on_end))->begin();
}

// ---- the lease in the cluster ----

void RouteLease::start(const std::string& name) {
  if (is_started()) return;
  name_ = name;
  grant();
}

void RouteLease::stop() {
  is_stopped_ = true;
  if (lease_ != machine::kNoLease)
    line_.ask({.request = {.kind = Kind::kRevokeLease, .lease = lease_}}, [](const auto&) {});
  lose();
}

void RouteLease::grant() {
  if (is_stopped_) return;
  const auto on_end = [this, asked_at = line_.now()](const RegistryEnd& end) {
    if (end.error != DIST_REGISTRY_OK) return line_.later(kRenewalInterval, [this] { grant(); });
    lease_ = machine::LeaseId{end.reader().answer().value};
    if (is_stopped_) return stop();
    lease_until_ = asked_at + kRouteLeaseTime;
    line_.at(asked_at + kRenewalInterval, [this, lease = lease_] { renew(lease); });
    write_key();
  };
  line_.ask(
      {.request = {.kind = Kind::kGrantLease, .time = kRouteLeaseTime}, .flags = host::kGoesOn},
      on_end, kRouteLeaseTime);
}

// A renewal may be lost with a leader, so the next one does not wait for it. Its reply has the
// registry's revision, so the copy needs a read only if some key has changed.
void RouteLease::renew(machine::LeaseId lease) {
  if (lease != lease_) return;
  const auto on_end = [this, lease, asked_at = line_.now()](const RegistryEnd& end) {
    if (lease != lease_) return;
    if (end.error == DIST_REGISTRY_LEASE_UNKNOWN) {
      lose();
      return grant();
    }
    if (end.error != DIST_REGISTRY_OK) return;
    lease_until_ = std::max(lease_until_, asked_at + kRouteLeaseTime);
    const bool is_quiet = end.reader().answer().revision.value + 1 == next_.number;
    if (is_quiet) copy_until_ = std::max(copy_until_, asked_at + kRouteLeaseTime);
    set_valid_until();
    is_quiet ? watch() : read();
  };
  line_.renew(lease, on_end, kRouteLeaseTime);
  line_.later(kRenewalInterval, [this, lease] { renew(lease); });
  write_key();
}

// The machine records no changes for a publisher that it does not know.
void RouteLease::lose() {
  lease_ = machine::kNoLease;
  is_registered_ = false;
  to_write_ = 0;
  next_ = {};
  copy_until_ = {};
  set_valid_until();
}

void RouteLease::set_valid_until() {
  valid_until_ = std::min(lease_until_, copy_until_);
  holder_.on_renewed();
}

// After a failure, the next renewal tries again.
void RouteLease::write_key() {
  if (lease_ == machine::kNoLease || (is_registered_ && written_ == to_write_) ||
      std::exchange(is_writing_, true))
    return;
  const std::string key =
      std::string(kPublisherKeys).append(name_).append(" ").append(std::to_string(lease_.value));
  const std::string value = std::to_string(to_write_);
  const auto on_end = [this, lease = lease_, revision = to_write_](const RegistryEnd& end) {
    is_writing_ = false;
    if (end.error != DIST_REGISTRY_OK || lease != lease_) return;
    written_ = revision;
    if (!std::exchange(is_registered_, true)) read();
    write_key();
  };
  line_.ask({.request = {.kind = Kind::kPut,
                         .key = bytes_in(key),
                         .value = bytes_in(value),
                         .lease = lease_},
             .flags = host::kGoesOn},
            on_end, kRouteLeaseTime);
}

// ---- the copy ----

void RouteLease::read() {
  must_read_ = is_reading_;
  if (!is_registered_ || std::exchange(is_reading_, true)) return;
  read_lease_ = lease_;
  changes_.clear();
  read_page(line_.now(), next_);
}

// From revision 0, a watch only tells where the future begins.
void RouteLease::read_page(Nanos begun_at, machine::Next from) {
  if (from.number == 0) changes_ = {machine::RouteChange{}};
  const auto on_end = [this, begun_at](const RegistryEnd& end) {
    if (end.error == DIST_REGISTRY_COMPACTED) return read_page(begun_at, {});
    if (end.error != DIST_REGISTRY_OK) return on_applied(begun_at, {}, false);
    machine::AnswerReader reader = end.reader();
    for (machine::EventItem event; reader.take(event);) {
      const bool is_put = event.type == machine::EventType::kPut;
      changes_.push_back(machine::RouteChange::of(is_put ? text_in(event.key.value) : ""));
    }
    if (reader.answer().more) return read_page(begun_at, reader.next());
    holder_.on_routes(changes_, [this, begun_at, next = reader.next()](bool is_applied) {
      on_applied(begun_at, next, is_applied);
    });
  };
  line_.ask({.request = changes_from(from)}, on_end, kRouteLeaseTime);
}

void RouteLease::on_applied(Nanos begun_at, machine::Next next, bool is_applied) {
  is_reading_ = false;
  if (!is_applied) return;  // until the next renewal
  if (read_lease_ != lease_) return read();
  next_ = next;
  copy_until_ = begun_at + kRouteLeaseTime;
  set_valid_until();
  if (!changes_.empty()) to_write_ = next.number - 1;
  write_key();
  must_read_ ? read() : watch();
}

// It only makes the next read come sooner.
void RouteLease::watch() {
  if (watch_tag_ != 0) return;
  watch_tag_ = line_.ask(
      {.request = changes_from(next_), .consistency = DIST_REGISTRY_STALE, .flags = host::kWaits},
      [this](const RegistryEnd& end) {
        watch_tag_ = 0;
        if (end.error == DIST_REGISTRY_OK) read();
      });
}

}  // namespace ringroad::agent
