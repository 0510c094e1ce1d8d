// A client's socket, with or without TLS. No call waits.
#pragma once

#include <span>

#include "control/tls/remote_peer.h"
#include "dataplane/net/address.h"
#include "dataplane/system/file_descriptor.h"
#include "tools/ringroad-gateway/cluster/in_flight.h"
#include "tools/ringroad-gateway/core/broker.h"
#include "tools/ringroad-gateway/core/shares.h"

namespace ringroad::gateway {

struct Connection : Client {
  using Client::Client;

  // Goes on with the handshake first. None: the connection has ended. Leaves nothing in OpenSSL's
  // buffer, where epoll would not see it.
  std::optional<std::size_t> read(std::span<char> buffer);
  // Sends the beginning of the backlog, and returns how much. None: the connection has ended.
  std::optional<std::size_t> write();

  bool is_shaking_hands() const { return tls != nullptr && SSL_is_init_finished(tls.get()) != 1; }
  bool wants_room() const {
    return is_shaking_hands() ? SSL_want_write(tls.get()) : backlog.size() > 0;
  }

  FileDescriptor socket;
  control::Tls tls;
  IpAddress address;
  Shares<std::string>::Claim claim;  // of its address
  std::size_t slot = 0;              // in the server's list
  std::uint32_t events = 0;          // that epoll watches
  std::uint32_t door = 0;            // the number of the one that has judged it; 0: none
  bool is_paused = false;            // it is not read until the cluster has caught up
  std::uint8_t overloaded = 0;       // the Router::Queues that it waits for
  bool has_said_all = false;         // its end of the stream has come
  std::string token_hash;
  InFlight in_flight;
};

}  // namespace ringroad::gateway
