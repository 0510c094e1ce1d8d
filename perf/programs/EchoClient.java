// Does the work of `submit` in commands.c for Aeron Cluster, and prints the same JSON keys.
// It reaches the leader through shared memory. An echo acknowledges a command.
//
// usage: EchoClient DRIVER_DIRECTORY COUNTERS SIZE WINDOW WARMUP_SECONDS SECONDS RATE PID...

import io.aeron.cluster.client.AeronCluster;
import io.aeron.cluster.client.EgressListener;
import io.aeron.logbuffer.Header;
import java.nio.ByteBuffer;
import java.util.Arrays;
import java.util.Locale;
import java.util.concurrent.TimeUnit;
import java.util.stream.LongStream;
import org.agrona.DirectBuffer;
import org.agrona.concurrent.IdleStrategy;
import org.agrona.concurrent.UnsafeBuffer;

final class EchoClient implements EgressListener {
  private static final int WINDOW_MAX = 1 << 16;
  private static final int BUCKET_NS = 50;
  private static final long STALL_NS = TimeUnit.SECONDS.toNanos(10);
  // With one command in flight, the JIT compiler would see too few calls to optimize them.
  private static final int WARMUP_WINDOW_MIN = 1024;

  private final IdleStrategy idle = Commands.idleStrategy();
  private final long[] startedNs = new long[WINDOW_MAX];
  private final int[] latencies = new int[1 << 21];
  private final UnsafeBuffer counters;
  private final UnsafeBuffer command;
  private final AeronCluster cluster;
  private long submitted;
  private long acknowledged;
  private long done;
  private long progressNs;
  // With a rate, a command's latency counts from when it was due.
  private long intervalNs;
  private long dueNs;

  private EchoClient(String driver, String countersPath, int size) {
    counters = Commands.mapCounters(countersPath);
    command = new UnsafeBuffer(ByteBuffer.allocateDirect(size));
    cluster = AeronCluster.connect(new AeronCluster.Context()
        .aeronDirectoryName(driver)
        .ingressChannel("aeron:ipc")
        .egressChannel("aeron:ipc")
        .messageTimeoutNs(TimeUnit.SECONDS.toNanos(30))
        .egressListener(this));
    progressNs = System.nanoTime();
  }

  public static void main(String[] arguments) {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> Commands.die(error));
    final var client = new EchoClient(arguments[0], arguments[1], Integer.parseInt(arguments[2]));
    final long[] pids = LongStream.concat(LongStream.of(ProcessHandle.current().pid()),
        Arrays.stream(arguments).skip(7).mapToLong(Long::parseLong)).toArray();
    client.measure(Integer.parseInt(arguments[3]), Double.parseDouble(arguments[4]),
        Double.parseDouble(arguments[5]), Double.parseDouble(arguments[6]), pids);
    client.cluster.close();
  }

  private void measure(int window, double warmupSeconds, double seconds, double perSecond,
      long[] pids) {
    cpuNs(pids); // the first call loads classes
    runFor(warmupSeconds * 0.75, Math.max(window, WARMUP_WINDOW_MIN));
    while (perSecond > 0 && done < submitted) {
      step(0);
    }
    intervalNs = perSecond > 0 ? (long) (1e9 / perSecond) : 0;
    dueNs = System.nanoTime();
    runFor(warmupSeconds * 0.25, window);
    Arrays.fill(latencies, 0);
    final long cpuBeforeNs = cpuNs(pids);
    final long beganNs = System.nanoTime();
    final double count = runFor(seconds, window);
    final long tookNs = System.nanoTime() - beganNs;
    final long cpuNs = cpuNs(pids) - cpuBeforeNs;
    System.out.printf(Locale.ROOT,
        "{\"per_s\": %.0f, \"cpu_ns\": %.1f, \"p50_ns\": %d, \"p95_ns\": %d, \"p99_ns\": %d}%n",
        count * 1e9 / tookNs, cpuNs / count, percentileNs(50), percentileNs(95), percentileNs(99));
    while (done < submitted) {
      step(0);
    }
  }

  /** Returns how many commands have become done. */
  private long runFor(double seconds, int window) {
    final long before = done;
    final long endNs = System.nanoTime() + (long) (seconds * 1e9);
    while (done == before || System.nanoTime() < endNs) {
      step(window);
    }
    return done - before;
  }

  private void step(int window) {
    final long before = submitted + acknowledged;
    final long nowNs = System.nanoTime();
    while (submitted - acknowledged < window && (intervalNs == 0 || dueNs <= nowNs)) {
      Commands.write(command, command.capacity(), submitted);
      if (cluster.offer(command, 0, command.capacity()) < 0) {
        break;
      }
      startedNs[(int) (submitted++ % WINDOW_MAX)] = intervalNs == 0 ? nowNs : dueNs;
      dueNs += intervalNs;
    }
    final long first = acknowledged;
    cluster.pollEgress();
    final long polledNs = System.nanoTime();
    for (long number = first; number < acknowledged; ++number) {
      final long latencyNs = polledNs - startedNs[(int) (number % WINDOW_MAX)];
      ++latencies[(int) Math.min(latencyNs / BUCKET_NS, latencies.length - 1)];
    }
    countDone(polledNs);
    idle.idle((int) (submitted + acknowledged - before));
  }

  @Override
  public void onMessage(long session, long timestamp, DirectBuffer buffer, int offset, int length,
      Header header) {
    if (buffer.getLong(offset) != Commands.firstWord(acknowledged++)) {
      Commands.die("an echo was lost or reordered");
    }
  }

  private void countDone(long nowNs) {
    long least = acknowledged;
    for (int member = 0; member < Commands.MEMBERS; ++member) {
      least = Math.min(least, counters.getLongAcquire(member * Commands.COUNTER_BYTES));
    }
    if (least != done) {
      done = least;
      progressNs = nowNs;
    } else if (nowNs - progressNs > STALL_NS) {
      Commands.die("the cluster has made no progress for 10 s");
    }
  }

  /** Rounded up. */
  private long percentileNs(int percent) {
    final long count = Arrays.stream(latencies).asLongStream().sum();
    int bucket = 0;
    for (long seen = 0; seen * 100 < count * percent;) {
      seen += latencies[bucket++];
    }
    return (long) bucket * BUCKET_NS;
  }

  private static long cpuNs(long[] pids) {
    return Arrays.stream(pids)
        .map(pid -> ProcessHandle.of(pid).flatMap(process -> process.info().totalCpuDuration())
            .orElseThrow(() -> new IllegalStateException("a measured process has ended")).toNanos())
        .sum();
  }
}
