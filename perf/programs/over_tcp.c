/* Bare TCP: one write for each batch, and no framing. */
#include <errno.h>
#include <string.h>
#include <sys/socket.h>

#include "perf/programs/transport.h"

static const struct Options* given;
static int stream;

void open_transport(const struct Options* options, bool listens) {
  given = options;
  stream = open_tcp(options, listens);
}

void send_batch(uint64_t first, uint32_t count) {
  static _Alignas(64) char batch[kBatchBytes];
  for (uint32_t i = 0; i < count; ++i)
    write_message(batch + i * given->size, given->size, first + i);
  const size_t bytes = count * given->size;
  if (send(stream, batch, bytes, MSG_NOSIGNAL) != (ssize_t)bytes) die("send", strerror(errno));
}

uint32_t receive_batch(uint64_t first, uint32_t count_max) {
  static _Alignas(64) char batch[kBatchBytes];
  static size_t held;
  const size_t size = given->size,
               room = count_max * size < kBatchBytes ? count_max * size : kBatchBytes;
  while (held < size) {
    const ssize_t got = recv(stream, batch + held, room - held, given->polls ? MSG_DONTWAIT : 0);
    if (got == 0 || (got < 0 && errno != EAGAIN)) die("recv", "the connection has ended");
    if (got > 0) held += (size_t)got;
  }
  const uint32_t count = (uint32_t)(held / size);
  for (uint32_t i = 0; i < count; ++i) check_message(batch + i * size, size, first + i);
  held %= size;
  memmove(batch, batch + count * size, held);
  return count;
}
