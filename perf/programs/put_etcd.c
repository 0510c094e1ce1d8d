/* etcd's gRPC call KV.Put, on one HTTP/2 connection by nghttp2. Requests leave in large writes, so
 * that this client takes little CPU time from etcd. */
#include <errno.h>
#include <nghttp2/nghttp2.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "perf/programs/puts.h"

static struct Request {
  uint8_t bytes[8192 + 32];
  size_t size, sent;
} requests[kSlotsMax];
static nghttp2_session* session;
static FILE* connection; /* buffers writes only */
static uint32_t finished[kSlotsMax], finished_count;

static ssize_t read_body(nghttp2_session* unused, int32_t stream, uint8_t* out, size_t room,
                         uint32_t* flags, nghttp2_data_source* source, void* user) {
  (void)unused, (void)stream, (void)user;
  struct Request* const request = source->ptr;
  const size_t left = request->size - request->sent, size = left < room ? left : room;
  memcpy(out, request->bytes + request->sent, size);
  request->sent += size;
  if (size == left) *flags |= NGHTTP2_DATA_FLAG_EOF;
  return (ssize_t)size;
}

static int on_header(nghttp2_session* own, const nghttp2_frame* frame, const uint8_t* name,
                     size_t name_size, const uint8_t* value, size_t value_size, uint8_t flags,
                     void* user) {
  (void)name_size, (void)value_size, (void)flags, (void)user;
  if (strcmp((const char*)name, "grpc-status") != 0) return 0;
  if (strcmp((const char*)value, "0") != 0) die("etcd: gRPC status", (const char*)value);
  const struct Request* const request =
      nghttp2_session_get_stream_user_data(own, frame->hd.stream_id);
  finished[finished_count++] = (uint32_t)(request - requests);
  return 0;
}

void open_store(const struct Options* options) {
  static char buffer[1 << 16];
  connection = fdopen(open_tcp(options, false), "w");
  if (connection == NULL) die("fdopen", strerror(errno));
  setvbuf(connection, buffer, _IOFBF, sizeof buffer);
  nghttp2_session_callbacks* callbacks;
  nghttp2_session_callbacks_new(&callbacks);
  nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
  nghttp2_session_client_new(&session, callbacks, NULL);
  nghttp2_submit_settings(session, NGHTTP2_FLAG_NONE, NULL, 0);
  nghttp2_session_set_local_window_size(session, NGHTTP2_FLAG_NONE, 0, 1 << 30);
}

/* A field of protobuf's with bytes, fewer than 16,384. */
static uint8_t* write_field(uint8_t* at, unsigned field, const void* bytes, size_t size) {
  *at++ = (uint8_t)(field << 3 | 2);
  if (size >= 128) *at++ = (uint8_t)(size | 128);
  *at++ = (uint8_t)(size >= 128 ? size >> 7 : size);
  return mempcpy(at, bytes, size);
}

#define HEADER(name, value) \
  {(uint8_t*)(name), (uint8_t*)(value), sizeof(name) - 1, sizeof(value) - 1, 0}

void start_put(uint32_t slot, const char* key, const void* value, size_t size) {
  static const nghttp2_nv kHeaders[] = {HEADER(":method", "POST"),
                                        HEADER(":scheme", "http"),
                                        HEADER(":authority", "etcd"),
                                        HEADER(":path", "/etcdserverpb.KV/Put"),
                                        HEADER("content-type", "application/grpc"),
                                        HEADER("te", "trailers")};
  enum { kPrefixBytes = 5 }; /* of gRPC: a flag, and the length */
  struct Request* const request = &requests[slot];
  uint8_t* const body = request->bytes + kPrefixBytes;
  const size_t length =
      (size_t)(write_field(write_field(body, 1, key, kKeyBytes), 2, value, size) - body);
  request->bytes[3] = (uint8_t)(length >> 8);
  request->bytes[4] = (uint8_t)length;
  request->size = kPrefixBytes + length;
  request->sent = 0;
  const nghttp2_data_provider provider = {{.ptr = request}, read_body};
  const int stream = nghttp2_submit_request(session, NULL, kHeaders,
                                            sizeof kHeaders / sizeof *kHeaders, &provider, request);
  if (stream < 0) die("etcd", nghttp2_strerror(stream));
}

uint32_t finish_puts(uint32_t slots[kSlotsMax]) {
  static uint8_t input[1 << 16];
  for (finished_count = 0; finished_count == 0;) {
    const uint8_t* output;
    for (ssize_t size; (size = nghttp2_session_mem_send(session, &output)) > 0;) {
      fwrite(output, 1, (size_t)size, connection);
    }
    const ssize_t got =
        fflush(connection) == 0 ? read(fileno(connection), input, sizeof input) : -1;
    if (got <= 0 || nghttp2_session_mem_recv(session, input, (size_t)got) < 0) {
      die("etcd", "the connection has ended");
    }
  }
  memcpy(slots, finished, finished_count * sizeof *slots);
  return finished_count;
}
