// A queue in one block of memory. Unlike a deque, it allocates nothing once it has reached its
// usual size.
#pragma once

#include <cstddef>
#include <span>
#include <vector>

namespace ringroad {

template <typename T>
class Fifo {
 public:
  using Iterator = typename std::vector<T>::iterator;

  bool empty() const { return head_ == items_.size(); }
  std::size_t size() const { return items_.size() - head_; }
  // Valid until the next change, as iterators are.
  std::span<const T> items() const { return std::span(items_).subspan(head_); }
  Iterator begin() { return items_.begin() + static_cast<std::ptrdiff_t>(head_); }
  Iterator end() { return items_.end(); }
  const T& front() const { return items_[head_]; }

  void push_back(const T& item) { items_.push_back(item); }
  void append(std::span<const T> more) { items_.append_range(more); }
  void insert(Iterator before, const T& item) { items_.insert(before, item); }
  void erase(Iterator at) { at == begin() ? pop_front() : void(items_.erase(at)); }
  void keep_front(std::size_t count) { items_.resize(head_ + count); }
  void pop_front(std::size_t count = 1) {
    head_ += count;
    if (2 * head_ < items_.size()) return;
    items_.erase(items_.begin(), begin());
    head_ = 0;
  }

 private:
  std::vector<T> items_;
  std::size_t head_ = 0;
};

}  // namespace ringroad
