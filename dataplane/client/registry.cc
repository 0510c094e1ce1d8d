#include "dataplane/client/registry.h"

#include <algorithm>
#include <optional>
#include <system_error>
#include <tuple>

#include "dataplane/client/context.h"
#include "dataplane/client/lease_keeper.h"
#include "dataplane/client/registry_transport.h"
#include "dataplane/system/clock.h"

using namespace ringroad;

namespace {

// Between two looks whether the question was given up, where that is possible.
constexpr Nanos kTurn = milliseconds(100);
constexpr timespec kReconnectPause{0, 20'000'000};

}  // namespace

dist_registry::dist_registry(dist_net_context_t* context) : context_(context) {}

dist_registry::~dist_registry() {
  if (is_of_parent()) {
    std::ignore = keeper_.release();  // its thread is the parent's
  } else {
    client::take_leave(context_, client_);
  }
  dist_net_close(context_);
}

RegistryEnd dist_registry::ask(const RegistryQuestion& question, std::uint32_t timeout_ms) {
  // A node that was killed while this handle rested has left its rings open. A write that went into
  // them would count as perhaps done.
  if (!machine::is_query(question.request.kind) && context_->is_attached()) context_->check_alive();
  reason_.clear();
  client_.forget_all();  // an exception, or end_when(), may have left one
  client_.ask(question, 0, monotonic_now() + milliseconds(timeout_ms));
  std::optional<RegistryEnd> end;
  const client::TakeEnd take = [&](const RegistryEnd& ended) {
    body_.assign(ended.body.begin(), ended.body.end());
    end = ended;
    end->body = body_;
  };
  for (;;) {
    const bool is_attached = client::exchange(context_, client_, take);
    if (end) break;
    if (is_given_up_ != nullptr && *is_given_up_) return {.error = DIST_REGISTRY_TIMED_OUT};
    wait(is_attached);
  }
  if (question.verb == host::RegistryVerb::kAsk && !end->body.empty()) {
    revision_ = end->reader().answer().revision.value;
    reason_ = reason_of(*end);
  }
  return *end;
}

void dist_registry::wait(bool is_attached) {
  if (!is_attached) {
    nanosleep(&kReconnectPause, nullptr);
    (void)dist_net_reconnect(context_);
    return;
  }
  Nanos left = client_.next_deadline() - monotonic_now();
  if (is_given_up_ != nullptr) left = std::min(left, kTurn);
  if (left > Nanos{}) (void)dist_net_wait(context_, left.count / 1'000 + 1);
}

dist_registry_error_t dist_registry::start_keeper() {
  if (keeper_ != nullptr) return DIST_REGISTRY_OK;
  dist_net_options_t options{};
  options.socket = context_->socket().c_str();
  dist_registry_t* own = nullptr;
  const dist_net_error_t error = dist_registry_open(&options, &own);
  if (error == DIST_NET_LIMIT_REACHED) return DIST_REGISTRY_BUSY;
  if (error != DIST_NET_SUCCESS) return DIST_REGISTRY_DISCONNECTED;
  try {
    keeper_ = std::make_unique<client::LeaseKeeper>(std::unique_ptr<dist_registry_t>(own));
  } catch (const std::system_error&) {
    return DIST_REGISTRY_NO_MEMORY;
  }
  return DIST_REGISTRY_OK;
}
