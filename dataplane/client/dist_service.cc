// The C functions of dist_service.h: they check the arguments, and drive consensus/service. No
// exception leaves them.
#include "dataplane/client/dist_service.h"

#include <unistd.h>

#include <cerrno>
#include <memory>
#include <optional>

#include "consensus/agent/formats.h"
#include "consensus/service/client.h"
#include "consensus/service/replica.h"
#include "dataplane/client/guard.h"
#include "dataplane/client/service_port.h"
#include "dataplane/system/clock.h"

struct dist_service_client {
  ringroad::client::ServicePort port;
  std::optional<ringroad::service::Client> client;
};

struct dist_service_replica final : ringroad::service::Machine {
  bool call(dist_service_handler_t handler, const dist_service_entry_t& entry) {
    return handler == nullptr || handler(machine.user, &entry, this);
  }
  bool apply(const dist_service_entry_t& entry) override { return call(machine.apply, entry); }
  bool on_timer(const dist_service_entry_t& entry) override {
    return call(machine.on_timer, entry);
  }
  bool on_client_end(const dist_service_entry_t& entry) override {
    return call(machine.on_client_end, entry);
  }
  bool save() override { return machine.save(machine.user, this); }
  bool load(std::uint32_t version) override { return machine.load(machine.user, version, this); }

  dist_service_machine_t machine{};
  ringroad::client::ServicePort port;
  std::optional<ringroad::service::Replica> replica;
  bool is_polling = false;
};

namespace {

namespace service = ringroad::service;
using ringroad::Nanos;
using ringroad::client::ServicePort;

constexpr std::uint32_t kDefaultServiceWindow = 1024;
constexpr std::int64_t kDisconnectMicroseconds = 1'000'000;

Nanos deadline_after_us(std::int64_t timeout_us) {
  if (timeout_us == 0) return {};
  if (timeout_us < 0 || timeout_us > std::int64_t{1} << 50) return ringroad::kNever;
  return ringroad::monotonic_now() + ringroad::microseconds(timeout_us);
}

dist_net_error_t invalid(const std::string& text) {
  return ringroad::client::fail(DIST_NET_INVALID_ARGUMENT, text);
}

dist_net_error_t check_name(const char* what, const char* name) {
  const std::string_view fault = ringroad::agent::fault_of_name(name == nullptr ? "" : name);
  return fault.empty() ? DIST_NET_SUCCESS : invalid(std::string(what) + ": " + std::string(fault));
}

// After an exception the state may be half changed, so the handle has failed for good.
template <typename Handle, typename Function>
std::int32_t with_handle(Handle* handle, Function function) noexcept {
  if (handle == nullptr) return ringroad::client::fail(DIST_NET_INVALID_ARGUMENT);
  try {
    return function();
  } catch (const std::bad_alloc&) {
    handle->port.fail(DIST_NET_NO_MEMORY, "no memory");
  } catch (...) {
    handle->port.fail(DIST_NET_CALLBACK_FAILED, "an exception");
  }
  return ringroad::client::fail(handle->port.error());
}

// For what the machine's functions call. `function` gets the place for the cause of its error.
template <typename Function>
dist_net_error_t as_output(dist_service_replica_t* replica, const void* data, std::size_t size,
                           Function function) noexcept {
  return static_cast<dist_net_error_t>(with_handle(replica, [&] {
    if (data == nullptr && size != 0) return invalid("the data is a null pointer");
    const char* why = "";
    const dist_net_error_t error =
        function(service::Bytes(static_cast<const std::byte*>(data), size), why);
    return error == DIST_NET_SUCCESS ? error : ringroad::client::fail(error, why);
  }));
}

bool drive(dist_service_client_t& handle, Nanos deadline,
           bool (service::Client::*is_done)() const) {
  return handle.port.drive(
      deadline,
      [&handle, &is_done] {
        handle.client->exchange(true);
        return (*handle.client.*is_done)();
      },
      [&handle] { return handle.client->next_deadline(); });
}

}  // namespace

// ---- clients ----

dist_net_error_t dist_service_connect(const dist_net_options_t* node, const char* service,
                                      const char* name, uint32_t window, int64_t timeout_us,
                                      dist_service_client_t** client) {
  return ringroad::client::guarded([&] {
    if (client == nullptr || window > DIST_SERVICE_WINDOW_MAX)
      return invalid("a client needs a place for its handle, and a window of at most 65,536");
    *client = nullptr;
    if (const auto error = check_name("the service", service)) return error;
    if (const auto error = name == nullptr ? DIST_NET_SUCCESS : check_name("the client", name))
      return error;
    const Nanos deadline = deadline_after_us(timeout_us);
    auto handle = std::make_unique<dist_service_client_t>();
    if (const auto error = handle->port.open(node, true, deadline)) return error;
    handle->client.emplace(handle->port, service, name == nullptr ? "" : name,
                           window == 0 ? kDefaultServiceWindow : window);
    if (drive(*handle, deadline, &service::Client::is_open)) {
      *client = handle.release();
      return DIST_NET_SUCCESS;
    }
    std::string text = handle->port.error_text();
    const auto error = text.empty() ? handle->client->why_not_open(text) : handle->port.error();
    handle->port.revoke(handle->client->lease());
    handle.reset();
    return ringroad::client::fail(error, text);
  });
}

void dist_service_disconnect(dist_service_client_t* client) {
  const std::unique_ptr<dist_service_client_t> owned(client);
  if (client == nullptr) return;
  with_handle(client, [&] {
    if (client->port.is_usable()) {
      client->client->confirm_replies();
      drive(*client, deadline_after_us(kDisconnectMicroseconds), &service::Client::is_idle);
    }
    client->port.revoke(client->client->lease());
    return 0;
  });
}

uint64_t dist_service_last_number(const dist_service_client_t* client) {
  return client == nullptr ? 0 : client->client->last_number();
}

dist_net_error_t dist_service_submit(dist_service_client_t* client, const void* data, size_t size,
                                     uint64_t* number) {
  return static_cast<dist_net_error_t>(with_handle(client, [&] {
    if (!client->port.is_usable()) return client->port.failure();
    if (data == nullptr && size != 0) return invalid("the command is a null pointer");
    if (size > DIST_SERVICE_BYTES_MAX)
      return ringroad::client::fail(DIST_NET_TOO_LARGE, "a command has 63,488 bytes at most");
    service::Client& core = *client->client;
    if (!core.submit({static_cast<const std::byte*>(data), size}))
      return ringroad::client::fail(DIST_NET_WOULD_BLOCK);
    if (number != nullptr) *number = core.last_number();
    if (core.is_due()) core.exchange(false);
    return DIST_NET_SUCCESS;
  }));
}

int32_t dist_service_poll_replies(dist_service_client_t* client, dist_service_reply_t* replies,
                                  uint32_t count, int64_t timeout_us) {
  return with_handle(client, [&]() -> std::int32_t {
    if (replies == nullptr || count == 0) return invalid("there is no space for a reply");
    service::Client& core = *client->client;
    (void)core.take_replies({});  // the earlier ones are confirmed now
    if (client->port.is_usable())
      drive(*client, deadline_after_us(timeout_us), &service::Client::has_replies);
    if (!client->port.is_usable() && !core.has_replies()) return client->port.failure();
    return static_cast<std::int32_t>(
        core.take_replies({replies, std::min(count, DIST_SERVICE_WINDOW_MAX)}));
  });
}

void dist_service_put_back(dist_service_client_t* client, uint32_t count) {
  if (client != nullptr) client->client->put_back(count);
}

int dist_service_event_fd(dist_service_client_t* client) {
  return client == nullptr ? -1 : client->port.event_fd();
}

int dist_service_arm(dist_service_client_t* client) {
  return std::max(0, with_handle(client, [&] {
                    service::Client& core = *client->client;
                    if (client->port.is_usable()) core.exchange(true);
                    return !client->port.is_usable() || core.has_replies()
                               ? 0
                               : client->port.arm(core.next_deadline());
                  }));
}

void dist_service_disarm(dist_service_client_t* client) {
  if (client != nullptr) client->port.disarm();
}

// ---- replicas ----

dist_net_error_t dist_service_open(const dist_net_options_t* node, const char* service,
                                   const dist_service_machine_t* machine, int64_t timeout_us,
                                   dist_service_replica_t** replica) {
  return ringroad::client::guarded([&] {
    if (replica == nullptr || machine == nullptr || machine->apply == nullptr ||
        machine->save == nullptr || machine->load == nullptr) {
      return invalid("a replica needs apply, save, load, and a place for its handle");
    }
    *replica = nullptr;
    if (const auto error = check_name("the service", service)) return error;
    if (machine->name != nullptr) {
      if (const auto error = check_name("the replica", machine->name)) return error;
    }
    const std::string name =
        machine->name != nullptr
            ? machine->name
            : std::string(ringroad::agent::shortened(program_invocation_short_name, 64)) + "-" +
                  std::to_string(::getpid());
    const Nanos deadline = deadline_after_us(timeout_us);
    auto handle = std::make_unique<dist_service_replica_t>();
    handle->machine = *machine;
    ServicePort& port = handle->port;
    if (const auto error = port.open(node, false, deadline)) return error;
    service::Replica& core = handle->replica.emplace(
        port, *handle, service,
        service::Replica::Options{name, machine->version, machine->snapshot_every});
    const auto has_joined = [&core] {
      core.exchange();
      return core.has_joined();
    };
    if (port.drive(deadline, has_joined, [&core] { return core.next_deadline(); })) {
      *replica = handle.release();
      return DIST_NET_SUCCESS;
    }
    const bool is_late = port.error() == DIST_NET_SUCCESS;
    const auto error = is_late ? DIST_NET_TIMEOUT : port.error();
    const std::string text =
        !is_late ? port.error_text() : std::string("service ") + service + ": " + port.hindrance();
    port.revoke(core.lease());
    handle.reset();
    return ringroad::client::fail(error, text);
  });
}

void dist_service_close(dist_service_replica_t* replica) {
  const std::unique_ptr<dist_service_replica_t> owned(replica);
  if (replica == nullptr) return;
  with_handle(replica, [&] {
    if (replica->port.is_usable()) {
      service::Replica& core = *replica->replica;
      const auto is_idle = [&core] {
        core.exchange();
        return core.is_idle();
      };
      replica->port.drive(deadline_after_us(kDisconnectMicroseconds), is_idle,
                          [&core] { return core.next_deadline(); });
    }
    replica->port.revoke(replica->replica->lease());
    return 0;
  });
}

int32_t dist_service_poll(dist_service_replica_t* replica, int64_t timeout_us) {
  return with_handle(replica, [&]() -> std::int32_t {
    if (replica->is_polling) return invalid("a service's own functions must not poll it");
    service::Replica& core = *replica->replica;
    if (!replica->port.is_usable() && replica->port.error() != DIST_NET_DIVERGED)
      return replica->port.failure();
    std::uint32_t applied = 0;
    replica->is_polling = true;
    replica->port.drive(
        deadline_after_us(timeout_us), [&core, &applied] { return (applied = core.poll()) > 0; },
        [&core] { return core.next_deadline(); });
    replica->is_polling = false;
    return replica->port.is_usable() ? static_cast<std::int32_t>(applied) : replica->port.failure();
  });
}

uint64_t dist_service_position(const dist_service_replica_t* replica) {
  return replica == nullptr ? 0 : replica->replica->state().commands;
}

dist_net_error_t dist_service_reply(dist_service_replica_t* replica, const void* data,
                                    size_t size) {
  return as_output(replica, data, size, [replica](service::Bytes bytes, const char*& why) {
    return replica->replica->reply(bytes, why);
  });
}

dist_net_error_t dist_service_publish(dist_service_replica_t* replica, const char* topic,
                                      size_t topic_size, const void* data, size_t size) {
  const std::string_view name = topic == nullptr ? "" : std::string_view(topic, topic_size);
  return as_output(replica, data, size, [replica, name](service::Bytes bytes, const char*& why) {
    return replica->replica->publish(name, bytes, why);
  });
}

dist_net_error_t dist_service_schedule(dist_service_replica_t* replica, uint64_t id,
                                       int64_t time_ns) {
  return as_output(replica, nullptr, 0, [=](service::Bytes, const char*& why) {
    return replica->replica->schedule(id, Nanos{time_ns}, why);
  });
}

dist_net_error_t dist_service_cancel(dist_service_replica_t* replica, uint64_t id) {
  return as_output(replica, nullptr, 0, [=](service::Bytes, const char*& why) {
    return replica->replica->schedule(id, std::nullopt, why);
  });
}

dist_net_error_t dist_service_write(dist_service_replica_t* replica, const void* data,
                                    size_t size) {
  return as_output(replica, data, size, [replica](service::Bytes bytes, const char*& why) {
    why = "only save can write";
    return replica->replica->write(bytes) ? DIST_NET_SUCCESS : DIST_NET_INVALID_ARGUMENT;
  });
}

size_t dist_service_read(dist_service_replica_t* replica, void* data, size_t size) {
  std::size_t done = 0;
  as_output(replica, data, size, [&](service::Bytes, const char*&) {
    done = replica->replica->read({static_cast<std::byte*>(data), size});
    return DIST_NET_SUCCESS;
  });
  return done;
}
