// The bytes that wait for a client, in a list of blocks. An empty backlog holds no memory, and a
// long one is never moved.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <span>
#include <string_view>
#include <utility>

namespace ringroad::gateway {

// Shared by the backlogs of one thread, and outlives them.
class BlockPool {
 public:
  static constexpr std::size_t kBlockBytes = 16 * 1024;  // one record of TLS
  struct Block {
    Block* next;
    char bytes[kBlockBytes];
  };

  BlockPool() = default;
  BlockPool(const BlockPool&) = delete;
  ~BlockPool() {
    while (spare_ != nullptr) delete std::exchange(spare_, spare_->next);
  }

  Block* take() {
    ++used_count_;
    if (spare_ == nullptr) return new Block;
    --spare_count_;
    return std::exchange(spare_, spare_->next);
  }
  void give(Block* block) {
    --used_count_;
    if (spare_count_ == kSpareMax) {
      delete block;
      return;
    }
    ++spare_count_;
    block->next = std::exchange(spare_, block);
  }
  std::size_t used_bytes() const { return used_count_ * kBlockBytes; }

 private:
  static constexpr std::size_t kSpareMax = 512;

  Block* spare_ = nullptr;
  std::size_t spare_count_ = 0, used_count_ = 0;
};

class Backlog {
 public:
  explicit Backlog(BlockPool& pool) : pool_(pool) {}
  Backlog(const Backlog&) = delete;
  ~Backlog() { consume(size_); }

  std::size_t size() const { return size_; }

  void append(std::string_view text) {
    size_ += text.size();
    while (!text.empty()) {
      if (end_ == kBlockBytes) grow();
      const std::size_t bytes = std::min(text.size(), kBlockBytes - end_);
      std::memcpy(last_->bytes + end_, text.data(), bytes);
      end_ += bytes;
      text.remove_prefix(bytes);
    }
  }

  // Room for so many bytes at the end, which the caller fills. Null: they don't fit into one block.
  char* claim(std::size_t bytes) {
    if (bytes > kBlockBytes - end_) return nullptr;
    size_ += bytes;
    return last_->bytes + std::exchange(end_, end_ + bytes);
  }

  // Fills `pieces` with its beginning, and returns how many.
  std::size_t peek(std::span<std::string_view> pieces) const {
    std::size_t count = 0, begin = begin_;
    for (Block* block = first_; block != nullptr && count < pieces.size(); block = block->next) {
      pieces[count++] = {block->bytes + begin, (block == last_ ? end_ : kBlockBytes) - begin};
      begin = 0;
    }
    return count;
  }

  // Invariant: it has so many.
  void consume(std::size_t bytes) {
    size_ -= bytes;
    for (begin_ += bytes; first_ != nullptr && (begin_ >= kBlockBytes || size_ == 0);) {
      pool_.give(std::exchange(first_, first_->next));
      begin_ -= std::min(begin_, kBlockBytes);
    }
    if (size_ > 0) return;
    last_ = nullptr;
    end_ = kBlockBytes;
  }

 private:
  using Block = BlockPool::Block;
  static constexpr std::size_t kBlockBytes = BlockPool::kBlockBytes;

  void grow() {
    Block* const block = pool_.take();
    block->next = nullptr;
    (last_ == nullptr ? first_ : last_->next) = block;
    last_ = block;
    end_ = 0;
  }

  BlockPool& pool_;
  Block *first_ = nullptr, *last_ = nullptr;
  std::size_t begin_ = 0;          // in the first block
  std::size_t end_ = kBlockBytes;  // in the last one
  std::size_t size_ = 0;
};

}  // namespace ringroad::gateway
