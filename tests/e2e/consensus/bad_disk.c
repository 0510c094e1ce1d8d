/* Preloaded, so that a test can make the disk of a node's log bad: while the file FOLDER.slow is
 * beside the log's folder, each flush takes 100 ms longer. With FOLDER.stuck it takes until that
 * file is gone, and with FOLDER.broken it fails. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int has_fault(const char* folder, const char* name) {
  char path[PATH_MAX + 16];
  snprintf(path, sizeof path, "%s.%s", folder, name);
  return access(path, F_OK) == 0;
}

static long long now_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000LL + now.tv_nsec / 1000000;
}

static const struct timespec kPause = {0, 10000000};

static void be_slow(void) {
  const long long deadline = now_ms() + 100;
  while (now_ms() < deadline) nanosleep(&kPause, NULL);
}

// As long as the fault is there, and for two minutes at most.
static void be_stuck(const char* path) {
  const long long deadline = now_ms() + 120000;
  while (now_ms() < deadline && has_fault(path, "stuck")) nanosleep(&kPause, NULL);
}

int fdatasync(int file) {
  char link[64], path[PATH_MAX];
  ssize_t size;
  char* name;
  snprintf(link, sizeof link, "/proc/self/fd/%d", file);
  size = readlink(link, path, sizeof path - 1);
  path[size < 0 ? 0 : size] = '\0';
  name = strrchr(path, '/');
  if (name != NULL) {
    *name = '\0';
    if (has_fault(path, "slow")) be_slow();
    be_stuck(path);
    if (has_fault(path, "broken")) {
      errno = EIO;
      return -1;
    }
  }
  return (int)syscall(SYS_fdatasync, file);
}
