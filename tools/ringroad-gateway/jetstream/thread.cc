#include "tools/ringroad-gateway/jetstream/thread.h"

#include <pthread.h>

#include <thread>

#include "dataplane/client/agent/threaded_line.h"
#include "tools/ringroad-gateway/jetstream/jetstream.h"

namespace ringroad::gateway {
namespace {

constexpr Nanos kQuorumAge = seconds(3);

// Its thread brings the letters, and the line's thread the cluster's answers. Both hold the line's
// lock.
class ThreadedJetStream final : public JetStreamThread, Outlet, agent::Line::Listener {
 public:
  ThreadedJetStream(Mailbox& loop, Interest& interest) : loop_(loop), interest_(interest) {}

  ~ThreadedJetStream() override {
    thread_ = {};
    if (jetstream_ != nullptr && has_quorum(line_.now())) {
      const auto lock = line_.lock();
      jetstream_->leave();
      line_.finish_questions(line_.now() + seconds(1) + line_.write_time() * 2);
    }
    line_.stop();
  }

  absl::Status begin(const std::string& name, const dist_net_options_t& node) {
    line_.set_listener(*this);
    line_.never_doze();
    if (line_.start(&node, Nanos{}) != DIST_AGENT_OK)
      return absl::UnavailableError(agent::last_error());
    const auto lock = line_.lock();
    jetstream_ = std::make_unique<JetStream>(line_, static_cast<Outlet&>(*this), name);
    // If the cluster does not answer, the records come later.
    const Nanos deadline = line_.now() + kClusterTimeout;
    while (jetstream_->answered_at() == Nanos{} && line_.now() < deadline)
      line_.pause(milliseconds(1));
    started_at_ = line_.now();
    hand_over();
    thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
    return absl::OkStatus();
  }

  Mailbox& mailbox() override { return mailbox_; }
  bool has_quorum(Nanos now) const override {
    return now - std::max(started_at_, jetstream_->answered_at()) < kQuorumAge;
  }

  void dismiss(std::string_view status) override {
    const auto lock = line_.lock();
    take_letters();
    jetstream_->dismiss(status);
    hand_over();
  }

 private:
  void run(const std::stop_token& stop) {
    pthread_setname_np(pthread_self(), "jetstream");
    const std::stop_callback wake(stop, [this] { mailbox_.bell().ring(); });
    while (!stop.stop_requested()) {
      auto lock = line_.lock();
      take_letters();
      const bool has_deferred = jetstream_->has_deferred();
      for (const std::string& pattern : interest_.take_changed()) jetstream_->on_interest(pattern);
      lock.unlock();
      mailbox_.bell().wait(has_deferred ? 1 : -1);
    }
  }

  void take_letters() {
    jetstream_->poll();
    for (Letter& letter : mailbox_.take()) jetstream_->on_letter(std::move(letter));
    jetstream_->flush();
  }

  // The loop gets the letters of one pass together.
  void put(Letter letter) override {
    if (out_.empty()) line_.at({}, [this] { hand_over(); });
    out_.push_back(std::move(letter));
  }
  void hand_over() { loop_.put_all(out_); }

  void send(const std::string& subject, OwnedMessage message) override {
    if (subject.empty()) return;
    // A consumer outlives the rights of the client that made it. So an inbox needs one to the
    // origin.
    if (!subject.starts_with(kInboxPrefix)) message.origin.clear();
    message.subject = subject;
    put({.message = std::move(message)});
  }
  bool has_room() override { return !loop_.is_full(); }
  bool hears_pull(const std::string& subject) override { return interest_.matches(subject); }
  bool hears_push(const std::string& subject, const std::string& group) override {
    return interest_.has_exactly(subject, group);
  }

  // It is no agent, and gets no notes.
  void on_note(const agent::Address&, std::uint32_t, const agent::Note&) override {}
  void on_outcome(std::uint64_t, dist_net_outcome_t) override {}
  void on_rights() override {}

  Mailbox& loop_;
  Interest& interest_;
  Mailbox mailbox_;
  std::vector<Letter> out_;
  Nanos started_at_;
  agent::ThreadedLine line_;
  std::unique_ptr<JetStream> jetstream_;
  std::jthread thread_;
};

}  // namespace

absl::StatusOr<std::unique_ptr<JetStreamThread>> JetStreamThread::start(
    const std::string& name, const dist_net_options_t& node, Mailbox& loop, Interest& interest) {
  auto made = std::make_unique<ThreadedJetStream>(loop, interest);
  if (absl::Status status = made->begin(name, node); !status.ok()) return status;
  return std::unique_ptr<JetStreamThread>(std::move(made));
}

}  // namespace ringroad::gateway
