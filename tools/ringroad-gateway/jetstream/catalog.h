// The configurations of streams and consumers. They are keys of the registry, which the engine
// writes in one step with its own state:
//
//   nats/streams/NAME           {settings, created, topic, migrated, creator}
//   nats/consumers/STREAM/NAME  {settings, created, owner}
//
// A legacy record has "config" instead of "settings", and state of its own (migration.cc).
#pragma once

#include "tools/ringroad-gateway/core/permissions.h"
#include "tools/ringroad-gateway/jetstream/engine.h"
#include "tools/ringroad-gateway/jetstream/settings.h"

namespace ringroad::gateway {

inline constexpr std::string_view kStreamRecords = "nats/streams/",
                                  kConsumerRecords = "nats/consumers/";

struct Stream {
  // Any program may write the registry, so a record is input like any other. Null: it is invalid.
  static std::shared_ptr<const Stream> read(std::string_view name, std::string_view record,
                                            std::uint64_t revision);

  bool is_queue() const { return settings.kind == StreamSettings::Kind::kQueue; }
  bool is_bucket() const { return settings.kind == StreamSettings::Kind::kBucket; }
  // Its name in the engine.
  std::string key() const {
    return agent::stream_name(is_queue() ? DIST_AGENT_QUEUE : DIST_AGENT_TOPIC, topic);
  }
  Right write_right() const { return is_queue() ? Right::kCall : Right::kPublish; }

  bool lets_read(const Permissions& may) const {
    return may.allow(is_queue() ? Right::kServe : Right::kFollow, topic);
  }
  bool lets_see(const Permissions& may) const {
    return lets_read(may) || may.allow(write_right(), topic);
  }
  // An agent needs as much to declare or remove it, and to write into it.
  bool lets_manage(const Permissions& may) const {
    return may.allow(write_right(), topic) && (!is_queue() || lets_read(may));
  }
  // Whoever has created that consumer. The same rights lift the check for an agent.
  bool lets_use_any(const Permissions& may, std::string_view consumer) const {
    return lets_manage(may) || may.allow(Right::kServe, consumer);
  }
  Refusal denied() const;

  StreamSettings settings;
  std::string created, topic;
  std::string creator;  // a client's identity, for its share of the streams; may be empty
  std::uint64_t revision = 0;
  bool is_legacy = false;
  std::uint64_t legacy_first = 0;  // the messages before it were purged
  bool is_migrated = false;        // it was a legacy record
  bool is_of_agents = false;       // it has no record, and stands for their durable topic
};
using StreamPointer = std::shared_ptr<const Stream>;

struct ConsumerRecord {
  // `path` is "STREAM/NAME".
  static std::shared_ptr<const ConsumerRecord> read(std::string_view path, std::string_view record,
                                                    std::uint64_t revision);

  std::string path() const { return stream + "/" + name; }
  bool is_legacy() const { return !legacy_progress.is_null(); }
  // Follows Stream::lets_read().
  bool lets_use(const Stream& of, const Permissions& may) const {
    return owner.empty() || owner == may.identity || of.lets_use_any(may, name);
  }

  std::string stream, name;
  ConsumerSettings settings;
  std::string created;
  std::string owner;  // empty: it was created without rules, or stored without an owner
  std::uint64_t revision = 0;
  Json legacy_progress;
  std::uint64_t folder_revision = machine::kAnyPosition;  // for declare(): see RecordWrite
};
using ConsumerPointer = std::shared_ptr<const ConsumerRecord>;

Refusal not_owner(std::string_view consumer);

// These write a record and the engine's state, if the record still has its revision. They copy
// their arguments at once. Of the declaration they fill in what the settings say.
Task<agent::Reply> declare(agent::Line& line, Engine& engine, const Stream& stream,
                           machine::IndexDeclaration declaration);
Task<agent::Reply> declare(Engine& engine, const Stream& stream, const ConsumerRecord& consumer,
                           machine::GroupDeclaration declaration);

// As the engine takes it.
std::string filter_of(const Stream& stream, const ConsumerSettings& consumer);

}  // namespace ringroad::gateway
