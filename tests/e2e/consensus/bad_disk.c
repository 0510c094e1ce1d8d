/* Preloaded, so that a test can make the disk of a node's log bad: while the file FOLDER.slow is
 * beside the log's folder, each flush takes 100 ms longer. With FOLDER.stuck it takes until that
 * file is gone, and with FOLDER.broken it fails.
 *
 * While the folder FOLDER.unflushed is there, it has what a power cut may bring back: one file for
 * each inode with writes since its last flush. For each write that file has the offset, the length
 * and the file's size before, 8 bytes each, and then the bytes that were there. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { kPathBytes = PATH_MAX + 64 };

static int has_fault(const char* folder, const char* name) {
  char path[kPathBytes];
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

// False: it lies in none.
static int find_folder(int file, char folder[PATH_MAX]) {
  char link[64];
  snprintf(link, sizeof link, "/proc/self/fd/%d", file);
  const ssize_t size = readlink(link, folder, PATH_MAX - 1);
  folder[size < 0 ? 0 : size] = '\0';
  char* const name = strrchr(folder, '/');
  if (name != NULL) *name = '\0';
  return name != NULL;
}

// Returns the file's size.
static uint64_t find_unflushed(int file, const char* folder, char path[kPathBytes]) {
  struct stat status = {0};
  (void)fstat(file, &status);
  snprintf(path, kPathBytes, "%s.unflushed/%llu", folder, (unsigned long long)status.st_ino);
  return (uint64_t)status.st_size;
}

static void keep_old_bytes(int file, const char* folder, size_t length, off64_t offset) {
  char path[kPathBytes];
  const uint64_t head[] = {(uint64_t)offset, length, find_unflushed(file, folder, path)};
  const int kept = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  if (kept < 0) return;
  const size_t size = sizeof head + length;
  char* const record = calloc(1, size);
  if (record == NULL) abort();
  memcpy(record, head, sizeof head);
  if (pread64(file, record + sizeof head, length, offset) < 0) abort();
  if (write(kept, record, size) != (ssize_t)size) abort();
  free(record);
  close(kept);
}

ssize_t pwrite64(int file, const void* bytes, size_t length, off64_t offset) {
  char folder[PATH_MAX];
  if (find_folder(file, folder)) keep_old_bytes(file, folder, length, offset);
  return syscall(SYS_pwrite64, file, bytes, length, offset);
}

int fdatasync(int file) {
  char folder[PATH_MAX], path[kPathBytes];
  if (find_folder(file, folder)) {
    if (has_fault(folder, "slow")) be_slow();
    be_stuck(folder);
    if (has_fault(folder, "broken")) {
      errno = EIO;
      return -1;
    }
    find_unflushed(file, folder, path);
    (void)unlink(path);
  }
  return (int)syscall(SYS_fdatasync, file);
}
