/* Bare TCP. */
#include <errno.h>
#include <string.h>
#include <sys/socket.h>

#include "perf/programs/byte_stream.h"

static int stream, receive_flags;

void open_stream(const struct Options* options, bool listens) {
  stream = open_tcp(options, listens);
  receive_flags = options->polls ? MSG_DONTWAIT : 0;
}

void write_stream(const char* bytes, size_t count) {
  if (send(stream, bytes, count, MSG_NOSIGNAL) != (ssize_t)count) die("send", strerror(errno));
}

size_t read_stream(char* bytes, size_t count_max) {
  const ssize_t got = recv(stream, bytes, count_max, receive_flags);
  if (got == 0 || (got < 0 && errno != EAGAIN)) die("recv", "the connection has ended");
  return got > 0 ? (size_t)got : 0;
}
