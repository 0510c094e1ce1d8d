// The values of config.h that JSON has no type for: the words of each enumeration, which the schema
// lists too, ids and addresses. nlohmann's conversions, found by name.
#pragma once

#include <algorithm>
#include <string>

#include "dataplane/base/check.h"
#include "dataplane/config/config.h"
#include "nlohmann/json.hpp"

namespace ringroad {

NLOHMANN_JSON_SERIALIZE_ENUM(MemifRole,
                             {{MemifRole::kSlave, "slave"}, {MemifRole::kMaster, "master"}})

NLOHMANN_JSON_SERIALIZE_ENUM(MemoryMode, {{MemoryMode::kAuto, "auto"},
                                          {MemoryMode::kHuge, "huge"},
                                          {MemoryMode::kNone, "none"}})

NLOHMANN_JSON_SERIALIZE_ENUM(IdlePolicy,
                             {{IdlePolicy::kAdaptive, "adaptive"}, {IdlePolicy::kPoll, "poll"}})

NLOHMANN_JSON_SERIALIZE_ENUM(LogLevel, {{LogLevel::kTrace, "trace"},
                                        {LogLevel::kDebug, "debug"},
                                        {LogLevel::kInfo, "info"},
                                        {LogLevel::kWarning, "warning"},
                                        {LogLevel::kError, "error"}})

NLOHMANN_JSON_SERIALIZE_ENUM(LogFormat,
                             {{LogFormat::kLogfmt, "logfmt"}, {LogFormat::kJson, "json"}})

NLOHMANN_JSON_SERIALIZE_ENUM(ConsensusMode, {{ConsensusMode::kRaft, "raft"},
                                             {ConsensusMode::kByzantine, "byzantine"}})

NLOHMANN_JSON_SERIALIZE_ENUM(MembershipMode, {{MembershipMode::kManual, "manual"},
                                              {MembershipMode::kAutomatic, "automatic"}})

NLOHMANN_JSON_SERIALIZE_ENUM(Failover, {{Failover::kNormal, "normal"}, {Failover::kFast, "fast"}})
NLOHMANN_JSON_SERIALIZE_ENUM(GossipProfile,
                             {{GossipProfile::kLan, "lan"}, {GossipProfile::kWide, "wide"}})

NLOHMANN_JSON_SERIALIZE_ENUM(PostQuantum, {{PostQuantum::kPreferred, "preferred"},
                                           {PostQuantum::kRequired, "required"}})

NLOHMANN_JSON_SERIALIZE_ENUM(DetectorKind, {{DetectorKind::kHybrid, "hybrid"},
                                            {DetectorKind::kHeartbeat, "heartbeat"},
                                            {DetectorKind::kGossip, "gossip"}})

// The word of an enumeration's value.
template <typename Enum>
std::string word_of(Enum value) {
  return nlohmann::json(value).template get<std::string>();
}

template <typename Json>
void to_json(Json& json, PortKind kind) {
  json = std::string(row_of(kind).name);
}

template <typename Json>
void from_json(const Json& json, PortKind& kind) {
  const auto row =
      std::ranges::find(kPortKinds, json.template get<std::string>(), &PortKindRow::name);
  RR_CHECK(row != kPortKinds.end());  // the schema lists the same names
  kind = row->kind;
}

template <typename Json>
void to_json(Json& json, AeadSuite suite) {
  json = std::string(suite_name(suite));
}

template <typename Json>
void from_json(const Json& json, AeadSuite& suite) {
  const auto row =
      std::ranges::find(kAeadSuites, json.template get<std::string>(), &AeadSuiteRow::name);
  RR_CHECK(row != kAeadSuites.end());  // the schema lists the same names
  suite = row->suite;
}

template <typename Json>
void to_json(Json& json, LcoreCount count) {
  if (count.value == 0) {
    json = "auto";
  } else {
    json = count.value;
  }
}

template <typename Json>
void from_json(const Json& json, LcoreCount& count) {
  count.value = json.is_string() ? 0 : json.template get<std::uint32_t>();
}

template <typename Json>
void to_json(Json& json, NodeId id) {
  json = id.value;
}

template <typename Json>
void from_json(const Json& json, NodeId& id) {
  json.get_to(id.value);
}

template <typename Json>
void to_json(Json& json, const IpAddress& address) {
  json = to_string(address);
}

template <typename Json>
void from_json(const Json& json, IpAddress& address) {
  const auto parsed = parse_ip(json.template get<std::string>());
  RR_CHECK(parsed);  // the schema's x-format lets nothing else through
  address = *parsed;
}

template <typename Json>
void to_json(Json& json, MacAddress address) {
  json = to_string(address);
}

template <typename Json>
void from_json(const Json& json, MacAddress& address) {
  const auto parsed = parse_mac(json.template get<std::string>());
  RR_CHECK(parsed);  // the schema's pattern lets nothing else through
  address = *parsed;
}

}  // namespace ringroad
