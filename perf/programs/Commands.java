// The commands, counters and idle strategy that EchoMember and EchoClient share.
// The commands' bytes and the file of counters are those of commands.c.

import java.io.File;
import org.agrona.DirectBuffer;
import org.agrona.IoUtil;
import org.agrona.MutableDirectBuffer;
import org.agrona.concurrent.BackoffIdleStrategy;
import org.agrona.concurrent.IdleStrategy;
import org.agrona.concurrent.UnsafeBuffer;

final class Commands {
  static final int MEMBERS = 3;
  static final int COUNTER_BYTES = 128;
  private static final long STEP = 0x9e3779b97f4a7c15L;

  static UnsafeBuffer mapCounters(String path) {
    return new UnsafeBuffer(IoUtil.mapExistingFile(new File(path), "counters"));
  }

  /** Yields 200 times, then parks for 20 to 200 us. Spinning would starve the other threads. */
  static IdleStrategy idleStrategy() {
    return new BackoffIdleStrategy(0, 200, 20_000, 200_000);
  }

  static long firstWord(long number) {
    return (number + 1) * 6364136223846793005L;
  }

  static void write(MutableDirectBuffer buffer, int size, long number) {
    long first = firstWord(number);
    long second = ~first * STEP;
    for (int at = 0; at < size; at += 32, first += STEP, second += STEP) {
      buffer.putLong(at, first);
      buffer.putLong(at + 8, second);
      buffer.putLong(at + 16, ~first);
      buffer.putLong(at + 24, ~second);
    }
  }

  static boolean matches(DirectBuffer buffer, int offset, int size, long number) {
    long first = firstWord(number);
    long second = ~first * STEP;
    long wrong = 0;
    for (int at = offset; at < offset + size; at += 32, first += STEP, second += STEP) {
      wrong |= (buffer.getLong(at) ^ first) | (buffer.getLong(at + 8) ^ second)
          | (buffer.getLong(at + 16) ^ ~first) | (buffer.getLong(at + 24) ^ ~second);
    }
    return wrong == 0;
  }

  /** Ends the process. Aeron's agents would catch an exception and continue. */
  static void die(Object reason) {
    System.err.println(reason.toString().replace('\n', ' '));
    Runtime.getRuntime().halt(1);
  }
}
