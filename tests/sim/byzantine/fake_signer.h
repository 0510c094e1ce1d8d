// A key and a hash function for simulations, a thousand times cheaper than the true ones. They
// resist accidents, not an attacker: a simulated liar signs only by its own FakeSigner.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <cstring>
#include <memory>
#include <utility>
#include <vector>

#include "consensus/byzantine/statement.h"
#include "tests/sim/consensus/hash.h"

namespace ringroad::sim {

// Each of its four words depends on all bytes.
inline byzantine::Digest fake_hash(byzantine::Bytes bytes, std::uint64_t seed = 0) {
  using raft::sim::mixed;
  std::array<std::uint64_t, 4> lanes = {seed + 1, bytes.size(), 3, 4};
  const auto add = [&lanes](const std::array<std::uint64_t, 4>& words) {
    for (std::size_t i = 0; i < lanes.size(); ++i) lanes[i] = mixed(mixed(lanes[i], words[i]), i);
  };
  std::array<std::uint64_t, 4> words{};
  for (; bytes.size() >= sizeof words; bytes = bytes.subspan(sizeof words)) {
    std::memcpy(words.data(), bytes.data(), sizeof words);
    add(words);
  }
  words = {};
  if (!bytes.empty()) std::memcpy(words.data(), bytes.data(), bytes.size());
  add(words);
  std::uint64_t all = 0;
  for (const std::uint64_t lane : lanes) all = mixed(all, lane);
  for (std::size_t i = 0; i < words.size(); ++i) words[i] = mixed(all, lanes[i]);
  return std::bit_cast<byzantine::Digest>(words);
}

inline byzantine::Signature fake_signature(const byzantine::PublicKey& key,
                                           const byzantine::SignedText& text) {
  std::uint64_t holder = 0;
  std::memcpy(&holder, key.data(), sizeof holder);
  byzantine::Signature signature{};
  std::ranges::copy(fake_hash(text, holder), signature.begin());
  return signature;
}

inline bool holds(const byzantine::Check& check) {
  return check.signature == fake_signature(check.key, check.text);
}

class FakeSigner final : public byzantine::Signer {
 public:
  explicit FakeSigner(NodeId id) {
    key_[0] = std::byte{4};
    key_[1] = static_cast<std::byte>(id.value);
    key_[2] = static_cast<std::byte>(id.value >> 8);
  }

  byzantine::PublicKey key() const override { return key_; }
  byzantine::Signature sign(const byzantine::SignedText& text) override {
    return fake_signature(key_, text);
  }
  byzantine::Digest hash(byzantine::Bytes bytes) override { return fake_hash(bytes); }
  std::unique_ptr<byzantine::Hasher> hasher() override { return std::make_unique<Collector>(); }

 private:
  // Gives what hash() gives for all its bytes at once.
  class Collector final : public byzantine::Hasher {
   public:
    void add(byzantine::Bytes bytes) override {
      all_.insert(all_.end(), bytes.begin(), bytes.end());
    }
    byzantine::Digest finish() override { return fake_hash(std::exchange(all_, {})); }

   private:
    std::vector<std::byte> all_;
  };

  byzantine::PublicKey key_{};
};

inline byzantine::Signed fake_signed(const byzantine::Digest& cluster,
                                     const byzantine::Statement& statement, NodeId signer) {
  return {statement, signer, FakeSigner(signer).sign(text_of(cluster, statement, signer))};
}

}  // namespace ringroad::sim
