#include "dataplane/client/fork.h"

#include <pthread.h>
#include <sys/mman.h>

#include <algorithm>
#include <cstring>
#include <mutex>
#include <vector>

namespace ringroad::client {
namespace {

struct ForkWatched {
  std::mutex mutex;  // held during a fork
  std::vector<Forkable*> all;
};

void finish_fork(bool is_child);

// Never freed: other threads may fork until the process ends.
ForkWatched& fork_watched() {
  static ForkWatched& watched = []() -> ForkWatched& {
    ::pthread_atfork(
        [] {
          fork_watched().mutex.lock();
          for (Forkable* one : fork_watched().all) one->before_fork();
        },
        [] { finish_fork(false); }, [] { finish_fork(true); });
    return *new ForkWatched;
  }();
  return watched;
}

void finish_fork(bool is_child) {
  for (Forkable* one : fork_watched().all) one->after_fork(is_child);
  fork_watched().mutex.unlock();
}

}  // namespace

ForkWatch::ForkWatch(Forkable& one) : one_(one) {
  const std::scoped_lock lock{fork_watched().mutex};
  fork_watched().all.push_back(&one);
}

ForkWatch::~ForkWatch() {
  const std::scoped_lock lock{fork_watched().mutex};
  std::erase(fork_watched().all, &one_);
}

void KeptPages::copy(const std::byte* from, std::size_t size) {
  void* const pages =
      ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (pages == MAP_FAILED) return;
  std::memcpy(pages, from, size);
  pages_ = pages;
  size_ = size;
}

void KeptPages::drop() {
  if (pages_ != nullptr) ::munmap(pages_, size_);
  pages_ = nullptr;
}

void KeptPages::replace(std::byte* at, std::size_t size, std::byte* to) {
  (void)::mmap(at, size, PROT_READ | PROT_WRITE,
               MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_FIXED, -1, 0);
  if (pages_ == nullptr) return;
  ::mremap(pages_, size_, size_, MREMAP_MAYMOVE | MREMAP_FIXED, to);
  pages_ = nullptr;
}

}  // namespace ringroad::client
