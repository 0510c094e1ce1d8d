// JetStream over the cluster. All of it runs on one thread, which may wait for the cluster.
//
// The registry has a record of each stream and each consumer, so any gateway can go on:
//
//   nats/streams/NAME           {config, created, topic, first}
//   nats/consumers/STREAM/NAME  {config, created, owner, vacant, progress}
//   nats/kv/BUCKET/KEY          the value
//
// A consumer's owner is the gateway that runs it. The others pass their clients' requests on to it,
// by a call. When that fails they take the consumer over, by compare-and-swap of its record.
//
// Invariant: apply_changes() may end any stream or consumer, so no pointer to one lives across it.
#pragma once

#include "tools/ringroad-gateway/jetstream/bucket_store.h"
#include "tools/ringroad-gateway/jetstream/consumer.h"
#include "tools/ringroad-gateway/jetstream/queue_store.h"
#include "tools/ringroad-gateway/jetstream/records.h"
#include "tools/ringroad-gateway/jetstream/thread.h"
#include "tools/ringroad-gateway/jetstream/topic_store.h"

namespace ringroad::gateway {

class JetStream final : public JetStreamThread, Outlet {
 public:
  JetStream(dist_agent_t* agent, RegistryHandle asking, RegistryHandle watching, Mailbox& loop,
            Interest& interest);
  absl::Status start();

  Mailbox& mailbox() override { return mailbox_; }
  bool has_quorum(Nanos now) const override { return records_.has_quorum(now); }

 private:
  using Kind = StreamSettings::Kind;

  struct ConsumerRecord {
    ConsumerSettings settings;
    std::string created, owner;
    Json progress;
    std::uint64_t revision = 0;
    std::unique_ptr<Consumer> running;  // while this gateway owns it, from its first use on
    bool is_vacant = false;             // it pushes, and its owner has no subscriber
    bool is_unsaved = false;
    Nanos saved_at;
    std::vector<ReplyTo> confirmations;  // of acknowledgements, for after the next save
  };
  struct Stream {
    StreamSettings settings;
    std::string created, topic;
    std::uint64_t first = 0;  // those before it are purged
    std::uint64_t revision = 0;
    MessageIds ids;
    std::map<std::string, std::vector<ReplyTo>> unkept_ids;  // under way; who has repeated each
    std::size_t unkept = 0;                                  // posts without a receipt
    std::shared_ptr<Store> store;
    std::map<std::string, ConsumerRecord, std::less<>> consumers;
    std::vector<Letter> waiting;  // until the store is loaded
    std::size_t waiting_bytes = 0;
    bool has_waiting_posts = false;

    TopicStore& topic_store() { return static_cast<TopicStore&>(*store); }
    QueueStore& queue_store() { return static_cast<QueueStore&>(*store); }
    dist_agent_stream_t agent_kind() const {
      return settings.kind == Kind::kQueue ? DIST_AGENT_QUEUE : DIST_AGENT_TOPIC;
    }
    bool lets_read(const Permissions& may) const {
      return may.allow(settings.kind == Kind::kQueue ? Right::kServe : Right::kFollow, topic);
    }
    bool lets_write(const Permissions& may) const {
      return may.allow(settings.kind == Kind::kQueue ? Right::kCall : Right::kPublish, topic);
    }
    bool lets_see(const Permissions& may) const { return lets_read(may) || lets_write(may); }
    // An agent needs as much to declare or remove it, and to write into it.
    bool lets_manage(const Permissions& may) const {
      return lets_write(may) && (settings.kind != Kind::kQueue || lets_read(may));
    }
  };
  // A message to "$JS.>", with the names in its subject.
  struct Request {
    const Letter& letter;
    std::string stream, consumer;
    std::string_view rest;  // of the subject
    Json json;              // its data
    ReplyTo reply_to() const { return {letter.message.reply, letter.gateway}; }
  };
  // None: the handler answers by itself, or another gateway does.
  using Answer = std::optional<Json>;
  struct Unkept {  // a post without a receipt
    std::string stream, created, id;
    ReplyTo reply_to;
    std::optional<Letter> again;  // if it is to be tried again when another writer was faster
  };
  struct Capture {  // a subject of a stream
    Stream* stream = nullptr;
    std::size_t slot = 0;
  };
  struct Passed {  // to a consumer's owner
    Letter letter;
    std::string owner;
    Source replies;
    Nanos deadline;
  };

  // jetstream.cc
  void run(const std::stop_token& stop);
  void on_letter(const Letter& letter);
  void on_api(const Letter& letter, std::string_view subject);
  void tick(Nanos now);
  bool catch_up();
  void apply_changes();
  void apply_stream(const std::string& name, const Records::Change& change);
  void apply_consumer(std::string_view path, const Records::Change& change);
  void apply_key(std::string_view path, const Records::Change& change);
  std::shared_ptr<BucketStore> bucket(const std::string& name);
  void tell_captures();
  Stream* find_stream(std::string_view name);
  void answer(const ReplyTo& to, const Json& json);
  void send(const ReplyTo& to, OwnedMessage message) override;
  bool has_room() override { return !loop_.is_full(); }
  bool hears_pull(const ReplyTo& to) override;
  bool hears_push(const std::string& subject) override { return interest_.has_exactly(subject); }
  static Refusal denied(const Stream& stream);
  static Json page_of(const Request& request, const char* member, std::size_t total,
                      const std::function<Json(std::size_t)>& item);

  // loading.cc
  bool is_loading(Stream& stream);
  bool holds_back(Stream& stream, const Letter& letter);
  void poll_stores();
  void rest_unused_stream();

  // stream_api.cc
  Answer account_info(Request& request);
  Answer create_stream(Request& request);
  Answer update_stream(Request& request);
  Answer stream_info(Request& request);
  Answer stream_names(Request& request);
  Answer list_streams(Request& request);
  Answer delete_stream(Request& request);
  Answer purge_stream(Request& request);
  Answer get_message(Request& request);
  Answer get_directly(Request& request);
  Answer delete_message(Request& request);
  Answer write_stream(const Request& request, Stream& stream);
  std::optional<Refusal> declare(const Stream& stream);
  Records::Written save(const Stream& stream);
  Json info_of(Stream& stream, bool may_be_brief);
  std::vector<Stream*> streams_for(const Request& request);
  const Entry* find_entry(Request& request, Refusal& refusal);
  Answer purge_bucket(Stream& stream, const Filter& filter, std::uint64_t keep);

  // publishing.cc
  void publish(const Letter& letter);
  static std::string key_of(const Stream& bucket, std::string_view subject);
  std::optional<Refusal> put_key(Stream& stream, const Letter& letter);
  std::optional<Refusal> append(Stream& stream, const Letter& letter);
  std::optional<Refusal> check_last(Stream& stream, const Message& message);
  bool is_repeated(Stream& stream, const std::string& id, const ReplyTo& to);
  void take_receipts(int timeout_ms);
  void on_receipt(const dist_agent_message_t& receipt);

  // consumer_api.cc
  Answer create_consumer(Request& request);
  Answer make_consumer(const Request& request, Stream& stream, ConsumerSettings settings);
  Answer consumer_info(Request& request);
  Answer consumer_names(Request& request);
  Answer list_consumers(Request& request);
  Json page_of_consumers(const Request& request, bool is_detailed);
  Answer delete_consumer(Request& request);
  Answer pull(Request& request);
  void on_feedback(const Letter& letter, std::string_view subject);
  ConsumerRecord* reach(const Request& request, std::optional<Refusal>& refusal);
  bool take_over(Stream& stream, const std::string& name, ConsumerRecord& record);
  void stop_running(Stream& stream, ConsumerRecord& record, std::string_view status);
  bool save(const Stream& stream, const std::string& name, ConsumerRecord& record);
  Json info_of(Stream& stream, const std::string& name, ConsumerRecord& record);
  bool pass_on(const Letter& letter, const std::string& owner);
  void take_passed(Nanos now);
  Nanos poll_consumers(Nanos now);
  void tend_consumers(Stream& stream, Nanos now);

  dist_agent_t* const agent_;
  const std::string own_name_;
  Mailbox& loop_;
  Interest& interest_;
  Mailbox mailbox_;
  Records records_;
  Source receipts_, calls_;
  std::map<std::string, std::shared_ptr<BucketStore>> buckets_;
  std::map<std::string, Stream, std::less<>> streams_;
  std::deque<Capture> captures_;
  SubjectIndex<Capture> subjects_;
  std::map<std::uint64_t, Unkept> unkept_;  // by token
  std::uint64_t last_token_ = 0;
  std::deque<Passed> passed_;
  std::size_t passed_bytes_ = 0;
  std::string silent_owner_;  // while a request is handled again, since that one did not take it
  std::jthread thread_;
};

}  // namespace ringroad::gateway
