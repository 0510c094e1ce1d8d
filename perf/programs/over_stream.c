/* Messages over a byte stream: one write for each batch, and no framing. */
#include <string.h>

#include "perf/programs/byte_stream.h"
#include "perf/programs/transport.h"

static const struct Options* given;

void open_transport(const struct Options* options, bool listens) {
  given = options;
  open_stream(options, listens);
}

void send_batch(uint64_t first, uint32_t count) {
  static _Alignas(64) char batch[kBatchBytes];
  for (uint32_t i = 0; i < count; ++i)
    write_message(batch + i * given->size, given->size, first + i);
  write_stream(batch, count * given->size);
}

uint32_t receive_batch(uint64_t first, uint32_t count_max) {
  static _Alignas(64) char batch[kBatchBytes];
  static size_t held;
  const size_t size = given->size,
               room = count_max * size < kBatchBytes ? count_max * size : kBatchBytes;
  while (held < size) held += read_stream(batch + held, room - held);
  const uint32_t count = (uint32_t)(held / size);
  for (uint32_t i = 0; i < count; ++i) check_message(batch + i * size, size, first + i);
  held %= size;
  memmove(batch, batch + count * size, held);
  return count;
}
