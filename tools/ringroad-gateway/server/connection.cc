#include "tools/ringroad-gateway/server/connection.h"

#include <openssl/err.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>

namespace ringroad::gateway {
namespace {

constexpr std::size_t kBlocksAtOnce = 64;

bool would_block() { return errno == EAGAIN || errno == EINTR; }

bool would_block(SSL* tls, int result) {
  const int error = SSL_get_error(tls, result);
  ERR_clear_error();
  return error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE;
}

}  // namespace

std::optional<std::size_t> Connection::read(std::span<char> buffer) {
  if (tls == nullptr) {
    const ssize_t bytes = ::recv(socket.get(), buffer.data(), buffer.size(), 0);
    if (bytes > 0) return bytes;
    return bytes < 0 && would_block() ? std::optional<std::size_t>(0) : std::nullopt;
  }
  std::size_t filled = 0;
  while (buffer.size() - filled >= SSL3_RT_MAX_PLAIN_LENGTH) {
    const int bytes = SSL_read(tls.get(), buffer.data() + filled, SSL3_RT_MAX_PLAIN_LENGTH);
    if (bytes <= 0) {
      if (would_block(tls.get(), bytes)) break;
      if (filled == 0) return std::nullopt;
      ::shutdown(socket.get(), SHUT_RD);  // so that epoll reports the end once more
      break;
    }
    filled += static_cast<std::size_t>(bytes);
  }
  return filled;
}

std::optional<std::size_t> Connection::write() {
  std::array<std::string_view, kBlocksAtOnce> pieces;
  const std::size_t count = backlog.peek(pieces);
  if (count == 0 || is_shaking_hands()) return 0;
  if (tls == nullptr) {
    std::array<iovec, kBlocksAtOnce> vectors;
    for (std::size_t i = 0; i < count; ++i) {
      vectors[i] = {const_cast<char*>(pieces[i].data()), pieces[i].size()};
    }
    const msghdr message{.msg_iov = vectors.data(), .msg_iovlen = count};
    const ssize_t bytes = ::sendmsg(socket.get(), &message, MSG_NOSIGNAL);
    if (bytes >= 0) return bytes;
    return would_block() ? std::optional<std::size_t>(0) : std::nullopt;
  }
  std::size_t sent = 0;
  for (const std::string_view piece : std::span(pieces).first(count)) {
    const int bytes = SSL_write(tls.get(), piece.data(), static_cast<int>(piece.size()));
    if (bytes <= 0) return would_block(tls.get(), bytes) ? std::optional(sent) : std::nullopt;
    sent += static_cast<std::size_t>(bytes);
    if (static_cast<std::size_t>(bytes) < piece.size()) break;
  }
  return sent;
}

}  // namespace ringroad::gateway
