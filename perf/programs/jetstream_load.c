/* Loads on JetStream through libnats, the same for a gateway and for nats-server.
 *
 *   jetstream_load URL WHAT SIZE WINDOW COUNT SECONDS
 *
 * WHAT is publish, put, consume, jobs or fill. publish and put end after COUNT messages or SECONDS.
 * It prints the confirmed operations a second. The stream "load" with its consumer "w", or the
 * bucket "load", has to exist. */
#include <nats/nats.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

enum { kTimeoutMs = 60000, kKeys = 10000, kNoiseBytes = 1 << 20 };

static atomic_long refused;
static char noise[2 * kNoiseBytes]; /* payloads do not compress */

static void must(natsStatus status) {
  if (status == NATS_OK) return;
  nats_PrintLastErrorStack(stderr);
  _Exit(1);
}

static double now(void) { return (double)nats_NowInNanoSeconds() / 1e9; }

static void on_refusal(jsCtx* js, jsPubAckErr* error, void* closure) {
  (void)js, (void)closure;
  if (refused++ == 0) fprintf(stderr, "refused: %s\n", error->ErrText);
}

/* Each window is confirmed before the next one. With `keys`, subjects end in a number below it. */
static long publish(jsCtx* js, const char* prefix, long keys, int size, long window, long count,
                    double end) {
  jsPubOptions options;
  jsPubOptions_Init(&options);
  options.MaxWait = kTimeoutMs;
  long sent = 0;
  while (sent < count && now() < end) {
    for (long i = 0; i < window; ++i, ++sent) {
      char subject[64];
      if (keys != 0) snprintf(subject, sizeof subject, "%s.%ld", prefix, sent % keys);
      must(js_PublishAsync(js, keys != 0 ? subject : prefix, noise + sent * size % kNoiseBytes,
                           size, NULL));
    }
    must(js_PublishAsyncComplete(js, &options));
  }
  return sent;
}

/* Acknowledges each message, and waits for the confirmation of each window's last one. */
static void consume(jsCtx* js, long window, long count) {
  jsSubOptions bind;
  jsSubOptions_Init(&bind);
  bind.Stream = "load";
  bind.Consumer = "w";
  natsSubscription* subscription = NULL;
  must(js_PullSubscribe(&subscription, js, NULL, "w", NULL, &bind, NULL));
  while (count > 0) {
    natsMsgList list;
    must(natsSubscription_Fetch(&list, subscription, (int)(count < window ? count : window),
                                kTimeoutMs, NULL));
    for (int i = 0; i + 1 < list.Count; ++i) must(natsMsg_Ack(list.Msgs[i], NULL));
    must(natsMsg_AckSync(list.Msgs[list.Count - 1], NULL, NULL));
    count -= list.Count;
    natsMsgList_Destroy(&list);
  }
}

int main(int argc, char** argv) {
  if (argc != 7 || getrandom(noise, sizeof noise, 0) != sizeof noise) {
    fputs("usage: jetstream_load URL WHAT SIZE WINDOW COUNT SECONDS\n", stderr);
    return 2;
  }
  const char* const what = argv[2];
  const int size = (int)strtol(argv[3], NULL, 10) % kNoiseBytes;
  const long window = strtol(argv[4], NULL, 10);
  long count = strtol(argv[5], NULL, 10);
  natsConnection* connection = NULL;
  jsCtx* js = NULL;
  jsOptions options;
  jsOptions_Init(&options);
  options.Wait = kTimeoutMs;
  options.PublishAsync.ErrHandler = on_refusal;
  must(natsConnection_ConnectTo(&connection, argv[1]));
  must(natsConnection_JetStream(&js, connection, &options));
  double begun = now();
  const double end = begun + strtod(argv[6], NULL), never = begun + 1e6;
  if (strcmp(what, "publish") == 0) {
    count = publish(js, "load", 0, size, window, count, end);
  } else if (strcmp(what, "put") == 0) {
    count = publish(js, "$KV.load", kKeys, size, window, count, end);
  } else if (strcmp(what, "fill") == 0) {
    count = publish(js, "load", count, size, window, count, never);
  } else {
    count = publish(js, "load", 0, size, window, count, never);
    if (strcmp(what, "consume") == 0) begun = now();
    consume(js, window, count - refused);
  }
  printf("{\"value\": %f}\n", (double)(count - refused) / (now() - begun));
  return 0;
}
