#include "consensus/lcore/signatures.h"

#include <linux/futex.h>
#include <pthread.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <bit>

#include "dataplane/base/check.h"
#include "dataplane/system/affinity.h"
#include "hugepages/eal.h"

namespace ringroad::consensus {

namespace {

constexpr std::size_t kCheckPlaces = byzantine::CheckQueue::kUnderWayMax;
static_assert(std::has_single_bit(kCheckPlaces));

class Sha256Hasher final : public byzantine::Hasher {
 public:
  void add(byzantine::Bytes bytes) override { hash_.add(bytes); }
  byzantine::Digest finish() override { return hash_.finish(); }

 private:
  p256::Sha256 hash_;
};

// std::atomic's own wait yields first, which costs a whole turn beside a loop that spins.
void futex(std::atomic<std::uint32_t>& word, int operation, std::uint32_t value) {
  syscall(SYS_futex, &word, operation, value, nullptr, nullptr, 0);
}

}  // namespace

byzantine::Digest NodeSigner::hash(byzantine::Bytes bytes) {
  hash_.add(bytes);
  return hash_.finish();
}

std::unique_ptr<byzantine::Hasher> NodeSigner::hasher() { return std::make_unique<Sha256Hasher>(); }

CheckerThread::CheckerThread(Loop& loop, const std::vector<std::uint32_t>& cpus)
    : loop_(loop), places_(kCheckPlaces), thread_([this, cpus] {
        if (!cpus.empty()) run_on(cpus);
        pthread_setname_np(pthread_self(), "rr-signatures");
        run();
      }) {}

CheckerThread::~CheckerThread() {
  is_ending_.store(true);
  submitted_.fetch_add(1);
  futex(submitted_, FUTEX_WAKE_PRIVATE, 1);
  thread_.join();
}

void CheckerThread::submit(std::span<const byzantine::Check> checks) {
  const std::uint32_t before = submitted_.load(std::memory_order_relaxed);
  std::uint32_t end = before;
  RR_CHECK(before - polled_ + checks.size() <= kCheckPlaces);
  for (const byzantine::Check& check : checks) places_[end++ % kCheckPlaces].check = check;
  submitted_.store(end);
  // A thread that had more to do looks again before it sleeps.
  if (done_.load() == before) futex(submitted_, FUTEX_WAKE_PRIVATE, 1);
}

std::optional<bool> CheckerThread::poll() {
  if (!has_result()) return std::nullopt;
  return places_[polled_++ % kCheckPlaces].is_good;
}

void CheckerThread::run() {
  p256::Verifier verifier;
  for (std::uint32_t done = 0;;) {
    while (submitted_.load() == done) futex(submitted_, FUTEX_WAIT_PRIVATE, done);
    if (is_ending_.load()) return;
    Place& place = places_[done % kCheckPlaces];
    place.is_good = verifier.holds(place.check.key, place.check.text, place.check.signature);
    done_.store(++done);
    loop_.wake();
  }
}

}  // namespace ringroad::consensus
