// A source of messages that need an answer: a service, an inbox, or a member of a consumer group.
// It takes each one through request_state.h, for every language and front end. A subclass only
// tells the cluster or the caller.
#pragma once

#include "consensus/agent/agent.h"

namespace ringroad::agent {

class RequestSource : public Source {
 public:
  using Source::Source;

  dist_agent_error_t start(const Message& request, Nanos run_time) final;
  dist_agent_error_t answer(const Message& request, Note::Type type, Bytes data) final;
  dist_agent_error_t give_up(const Message& request, const Failure& failure) final;
  dist_agent_error_t extend(const Message& request) final;
  bool is_revoked(const Message& request) final;
  void on_release(const Message& request) final;
  std::uint64_t revocations() final { return revocations_; }

 protected:
  // The request counts as answered before these two are called, unless `type` is kPart.
  virtual dist_agent_error_t send_result(const Message& request, Note::Type type, Bytes data) = 0;
  virtual dist_agent_error_t send_failure(const Message& request, const Failure& failure) = 0;
  // Of a job or an event.
  virtual void send_extension(Message& request) = 0;
  virtual void on_take(Message& /*request*/) {}
  virtual void on_start(Message& /*request*/) {}
  // What a release without an answer stands for.
  virtual Failure unanswered() const { return {.why = "the agent gave no answer"}; }

  // If the program has the request, this tells it.
  void revoke(Message& request);
  // Revokes the requests whose time is over, or whose lease has ended.
  void revoke_lost();
  // The program has these, and has not answered them. It does so before it frees one.
  const std::vector<Message*>& taken() const { return taken_; }

 private:
  void on_handed_out(Message& request, bool starts) final;
  bool is_lost(const Message& request, Nanos now);
  bool close(const Message& request);
  void revoke_at(Nanos time);

  std::vector<Message*> taken_;
  std::uint64_t revocations_ = 0;
  Line::Timer timer_{kNever, 0};
};

}  // namespace ringroad::agent
