// Reads a snapshot of the Byzantine mode, in pieces of any size: the ledger, then the machine's
// state. It trusts none of it, and hashes all of it. Not thread-safe.
#pragma once

#include <algorithm>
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

  // False when this is no snapshot.
  [[nodiscard]] bool feed(byzantine::Bytes bytes) {
    hash_->add(bytes);
    bytes_ += bytes.size();
    const auto front =
        bytes.first(std::min(bytes.size(), byzantine::Ledger::size_bytes() - ledger_.size()));
    ledger_.insert(ledger_.end(), front.begin(), front.end());
    return reader_->feed(bytes.subspan(front.size()));
  }
  std::uint64_t bytes() const { return bytes_; }

  // Empty unless all of a snapshot was fed.
  std::optional<Content> finish() {
    const std::optional<byzantine::Ledger> ledger = byzantine::Ledger::read(ledger_);
    std::unique_ptr<machine::State> state = reader_->finish();
    if (!ledger || state == nullptr) return std::nullopt;
    return Content{*ledger,
                   std::move(state),
                   {byzantine::Kind::kCheckpoint, ledger->tip.slot, bytes_, hash_->finish()}};
  }

 private:
  std::unique_ptr<byzantine::Hasher> hash_;
  std::uint64_t bytes_ = 0;
  std::vector<std::byte> ledger_;
  std::unique_ptr<machine::SnapshotReader> reader_ = std::make_unique<machine::SnapshotReader>();
};

}  // namespace ringroad::consensus
