// What /rights means for a client of NATS.
//
//   follow    to subscribe                    publish   to reach subscribers and streams
//   serve     to subscribe in a queue group   call      to reach queue groups and agents' services
//
// Replies need no right. Their subjects cannot be guessed, and nobody subscribes to all of them
// without a rule that says so.
#pragma once

#include <memory>
#include <string>

#include "dataplane/base/rights.h"
#include "tools/ringroad-gateway/core/subjects.h"

namespace ringroad::gateway {

// Gateways talk to each other below it. No client gets there, whatever its rights.
inline constexpr std::string_view kOwnPrefix = "$RINGROAD.";
// The reply subjects of agents' calls and jobs.
inline constexpr std::string_view kAnswerPrefix = "$CALL.";
// JetStream's interface. It judges each request by the stream that it names.
inline constexpr std::string_view kJetStreamPrefix = "$JS.";
// JetStream's advisories. For rights, subscriptions and streams they are ordinary subjects.
inline constexpr std::string_view kEventPrefix = "$JS.EVENT.";
inline constexpr std::string_view kInboxPrefix = "_INBOX.";

inline bool is_jetstream_request(std::string_view subject) {
  return subject.starts_with(kJetStreamPrefix) && !subject.starts_with(kEventPrefix);
}

// Any thread may use a copy.
struct Permissions {
  std::shared_ptr<const Rights> rights;  // may be null if `grant` is everything
  Rights::Grant grant = 0;
  std::string identity = {};  // "client:NAME"; empty without rules

  bool allow(Right right, std::string_view name) const {
    return (grant & Rights::kEverything) != 0 || (rights && rights->allows(grant, right, name));
  }
  bool allow_sending(Right right, std::string_view subject) const {
    if (subject.starts_with(kOwnPrefix)) return false;
    return allow(right, subject) || subject.starts_with(kInboxPrefix) ||
           subject.starts_with(kAnswerPrefix) || is_jetstream_request(subject);
  }
  // As a reply subject, or a consumer's. Others send there on this client's behalf, and reach
  // subscribers and queue groups alike.
  bool allow_answers_to(std::string_view subject) const {
    return allow_sending(Right::kPublish, subject) && allow_sending(Right::kCall, subject) &&
           !subject.starts_with(kJetStreamPrefix);
  }
  // A consumer's message from the topic or queue `origin`. An inbox alone is no right to it.
  bool allow_delivery(std::string_view subject, std::string_view origin) const {
    return allow(Right::kFollow, origin) || allow(Right::kServe, origin) ||
           allow(Right::kFollow, subject);
  }
  bool allow_subscribing(std::string_view pattern, std::string_view group) const {
    if (pattern.starts_with(kOwnPrefix)) return false;
    if (allow(group.empty() ? Right::kFollow : Right::kServe, pattern)) return true;
    if (!pattern.starts_with(kInboxPrefix)) return false;
    pattern.remove_prefix(kInboxPrefix.size());
    return is_literal(take_part(pattern));
  }
};

}  // namespace ringroad::gateway
