// A Byzantine member's signatures by P-256. The consensus lcore signs and hashes. A thread of its
// own checks, since a check takes as long as a pass over some hundred commands.
#pragma once

#include <atomic>
#include <memory>
#include <thread>
#include <vector>

#include "consensus/replica/byzantine_replica.h"
#include "dataplane/aead/p256.h"
#include "dataplane/loop/loop.h"

namespace ringroad::consensus {

class NodeSigner final : public byzantine::Signer {
 public:
  explicit NodeSigner(std::unique_ptr<p256::PrivateKey> key) : key_(std::move(key)) {}

  byzantine::PublicKey key() const override { return key_->public_key(); }
  byzantine::Signature sign(const byzantine::SignedText& text) override { return key_->sign(text); }
  byzantine::Digest hash(byzantine::Bytes bytes) override;
  std::unique_ptr<byzantine::Hasher> hasher() override;

 private:
  std::unique_ptr<p256::PrivateKey> key_;
  p256::Sha256 hash_;
};

// A ring of checks with one producer and one consumer. The lcore takes no lock, and makes a system
// call only to wake the thread.
class CheckerThread final : public Checker {
 public:
  // Wakes `loop` for each result. Without `cpus` it runs where its maker does.
  CheckerThread(Loop& loop, const std::vector<std::uint32_t>& cpus);
  ~CheckerThread();
  CheckerThread(const CheckerThread&) = delete;
  CheckerThread& operator=(const CheckerThread&) = delete;

  void submit(std::span<const byzantine::Check> checks) override;
  std::optional<bool> poll() override;
  bool has_result() const { return polled_ != done_.load(); }

 private:
  struct Place {
    byzantine::Check check;
    bool is_good = false;
  };

  void run();

  Loop& loop_;
  std::vector<Place> places_;
  // These count checks, and wrap. A futex has 32 bits.
  std::uint32_t polled_ = 0;
  std::atomic<std::uint32_t> submitted_{0}, done_{0};
  std::atomic<bool> is_ending_{false};
  std::thread thread_;
};

}  // namespace ringroad::consensus
