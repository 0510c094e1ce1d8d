// Coroutines for requests that wait for the cluster, so that none holds up another.
//
// A task starts at once, and ends with a value or a refusal. Awaiting a refused task ends the
// awaiting one with the same refusal. Destroying a task cancels it.
#pragma once

#include <coroutine>
#include <memory>
#include <optional>
#include <utility>

#include "tools/ringroad-gateway/jetstream/refusal.h"

namespace ringroad::gateway {

// The first value that a callback brings.
template <typename T>
class Future {
 public:
  Future() = default;
  Future(Future&&) noexcept = default;
  ~Future() {
    if (state_ != nullptr) state_->waiter = nullptr;
  }

  auto setter() const {
    return [state = state_](T value) {
      if (state->is_set) return;
      state->is_set = true;
      state->value = std::move(value);
      if (state->waiter) state->waiter.resume();
    };
  }

  bool await_ready() const { return state_->is_set; }
  void await_suspend(std::coroutine_handle<> waiter) { state_->waiter = waiter; }
  T await_resume() { return std::move(state_->value); }

 private:
  struct State {
    bool is_set = false;
    T value{};
    std::coroutine_handle<> waiter;
  };
  std::shared_ptr<State> state_ = std::make_shared<State>();
};

struct TaskState {
  // Returns the coroutine that continues.
  std::coroutine_handle<> finish() noexcept {
    is_done = true;
    if (!refusal || parent == nullptr) return waiter;
    parent->refusal = std::move(refusal);
    return parent->finish();
  }

  bool is_done = false;
  std::optional<Refusal> refusal;
  std::coroutine_handle<> waiter = std::noop_coroutine();
  TaskState* parent = nullptr;  // takes over a refusal
};

struct Done {};

template <typename T = Done>
class [[nodiscard]] Task {
 public:
  struct Promise : TaskState {
    struct End : std::suspend_always {
      static std::coroutine_handle<> await_suspend(std::coroutine_handle<Promise> own) noexcept {
        return own.promise().finish();
      }
    };
    Promise() = default;  // an aggregate would be made of the coroutine's arguments
    Task get_return_object() { return Task(std::coroutine_handle<Promise>::from_promise(*this)); }
    std::suspend_never initial_suspend() { return {}; }
    End final_suspend() noexcept { return {}; }
    void return_value(T result) { value = std::move(result); }
    void return_value(Refusal why) { refusal = std::move(why); }
    void unhandled_exception() { std::terminate(); }

    T value{};
  };
  using promise_type = Promise;

  Task(Task&& other) noexcept : handle_(std::exchange(other.handle_, nullptr)) {}
  ~Task() {
    if (handle_) handle_.destroy();
  }

  bool is_done() const { return handle_.promise().is_done; }
  T& value() { return handle_.promise().value; }

  // Awaits the end, and gives the refusal instead of passing it on.
  auto refusal() {
    struct Awaiter {
      bool await_ready() const { return state.is_done; }
      void await_suspend(std::coroutine_handle<> waiter) { state.waiter = waiter; }
      std::optional<Refusal> await_resume() { return std::move(state.refusal); }
      TaskState& state;
    };
    return Awaiter{handle_.promise()};
  }

  bool await_ready() const { return is_done() && !handle_.promise().refusal; }
  template <typename Outer>
  std::coroutine_handle<> await_suspend(std::coroutine_handle<Outer> waiter) {
    TaskState& state = handle_.promise();
    state.waiter = waiter;
    state.parent = &waiter.promise();
    return state.is_done ? state.finish() : std::noop_coroutine();
  }
  T await_resume() { return std::move(value()); }

 private:
  explicit Task(std::coroutine_handle<Promise> handle) : handle_(handle) {}

  std::coroutine_handle<Promise> handle_;
};

}  // namespace ringroad::gateway
