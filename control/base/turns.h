// Lets coroutines of one event loop do something one after the other, in the order of their coming.
#pragma once

#include <cstddef>
#include <memory>
#include <utility>

#include "asio/io_context.hpp"
#include "asio/redirect_error.hpp"
#include "asio/steady_timer.hpp"
#include "asio/use_awaitable.hpp"

namespace ringroad::control {

class Turns {
  struct Line {
    explicit Line(asio::io_context& loop) : waiting(loop, asio::steady_timer::time_point::max()) {}
    asio::steady_timer waiting;
    bool is_taken = false;
    std::size_t length = 0;
  };
  struct PassOn {
    std::weak_ptr<Line> line;  // a loop that is destroyed ends its coroutines late
    void operator()(Line* /*same*/) const {
      if (const auto alive = line.lock()) alive->is_taken = alive->waiting.cancel_one() > 0;
    }
  };

 public:
  // It ends with the object, or by reset().
  using Turn = std::unique_ptr<Line, PassOn>;

  explicit Turns(asio::io_context& loop) : line_(std::make_shared<Line>(loop)) {}

  asio::awaitable<Turn> take() {
    if (std::exchange(line_->is_taken, true)) {
      asio::error_code ignored;
      ++line_->length;
      co_await line_->waiting.async_wait(asio::redirect_error(asio::use_awaitable, ignored));
      --line_->length;
    }
    Turn turn(line_.get());
    turn.get_deleter().line = line_;
    co_return turn;
  }
  std::size_t waiting() const { return line_->length; }

 private:
  const std::shared_ptr<Line> line_;
};

}  // namespace ringroad::control
