// Reads a snapshot of the Byzantine mode, in pieces of any size: the ledger, then the machine's
// state. Hashing and unpacking are separate steps: a false snapshot may unpack to hundreds of times
// its size, so a peer's is unpacked only when its digest is right. Not thread-safe.
#pragma once

#include <algorithm>
#include <deque>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "consensus/byzantine/ledger.h"
#include "consensus/machine/snapshot.h"

namespace ringroad::consensus {

class SnapshotIntake {
 public:
  struct Content {
    byzantine::Ledger ledger;
    std::unique_ptr<machine::State> state;
    byzantine::Statement checkpoint;
  };

  explicit SnapshotIntake(byzantine::Signer& signer) : hash_(signer.hasher()) {}

  // Hashes the piece, and keeps it for unpack(). Invariant: it was not sealed yet.
  void add(byzantine::Bytes piece) {
    hash_->add(piece);
    bytes_ += piece.size();
    packed_.emplace_back(piece.begin(), piece.end());
  }
  // Returns the digest of all pieces. Called once.
  const byzantine::Digest& seal() { return digest_ = hash_->finish(); }

  bool is_unpacked() const { return packed_.empty(); }
  // Unpacks the oldest pieces, about kUnpackBytes of them. False when this is no snapshot.
  [[nodiscard]] bool unpack() {
    for (std::size_t done = 0; done < kUnpackBytes && !packed_.empty(); packed_.pop_front()) {
      const byzantine::Bytes piece = packed_.front();
      const auto front =
          piece.first(std::min(piece.size(), byzantine::Ledger::size_bytes() - ledger_.size()));
      ledger_.append_range(front);
      if (!reader_->feed(piece.subspan(front.size()))) return false;
      done += piece.size();
    }
    return true;
  }
  std::uint64_t bytes() const { return bytes_; }

  // Empty unless all of a snapshot was unpacked. Invariant: it is sealed.
  std::optional<Content> finish() {
    const std::optional<byzantine::Ledger> ledger = byzantine::Ledger::read(ledger_);
    std::unique_ptr<machine::State> state = reader_->finish();
    if (!ledger || state == nullptr) return std::nullopt;
    return Content{*ledger,
                   std::move(state),
                   {byzantine::Kind::kCheckpoint, ledger->tip.slot, bytes_, digest_}};
  }

 private:
  static constexpr std::size_t kUnpackBytes = 256 * 1024;

  std::deque<std::vector<std::byte>> packed_;
  byzantine::Digest digest_{};
  std::unique_ptr<byzantine::Hasher> hash_;
  std::uint64_t bytes_ = 0;
  std::vector<std::byte> ledger_;
  std::unique_ptr<machine::SnapshotReader> reader_ = std::make_unique<machine::SnapshotReader>();
};

}  // namespace ringroad::consensus
