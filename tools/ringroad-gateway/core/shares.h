// Limits that many clients or streams share. Anybody may use all of a limit. Above it is a reserve
// of one eighth, for those who hold little. Pure; each object belongs to one thread.
#pragma once

#include <cstddef>
#include <map>
#include <memory>

namespace ringroad::gateway {

// `held` is one holder's part of `used`. It gets more of the reserve while it holds less than is
// still free. So it always leaves about half of what it finds.
constexpr bool has_space(std::size_t limit, std::size_t used, std::size_t held) {
  return used < limit || used + held < limit + limit / 8;
}

// Counts what each holder has of one limit. It outlives its claims.
template <typename Holder>
class Shares {
  using Held = std::map<Holder, std::size_t>;
  struct Release {
    typename Held::iterator holder;
    std::size_t amount;
    void operator()(Shares* shares) const {
      shares->used_ -= amount;
      holder->second -= amount;
      if (holder->second == 0) shares->held_.erase(holder);
    }
  };

 public:
  // Counts until it is destroyed or reset.
  using Claim = std::unique_ptr<Shares, Release>;

  explicit Shares(std::size_t limit) : limit_(limit) {}
  Shares(const Shares&) = delete;
  Shares& operator=(const Shares&) = delete;

  std::size_t used() const { return used_; }
  // `elsewhere` counts towards the limit without a claim.
  bool is_below_limit(std::size_t elsewhere = 0) const { return used_ + elsewhere < limit_; }
  bool has_space_for(const Holder& holder, std::size_t elsewhere = 0) const {
    const auto found = held_.find(holder);
    return has_space(limit_, used_ + elsewhere, found == held_.end() ? 0 : found->second);
  }
  // It does not check for space.
  Claim claim(const Holder& holder, std::size_t amount = 1) {
    if (amount == 0) return {};
    const auto at = held_.try_emplace(holder).first;
    at->second += amount;
    used_ += amount;
    return {this, Release{at, amount}};
  }

 private:
  const std::size_t limit_;
  std::size_t used_ = 0;
  Held held_;
};

}  // namespace ringroad::gateway
