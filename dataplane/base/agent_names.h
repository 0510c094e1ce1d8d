// Names of agents, services, queues and topics have dots between their parts. A pattern may have
// `*` for one part, and `>` for all further ones, at least one.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

namespace ringroad {

// Keys of the registry: see consensus/agent/directory.h.
inline constexpr std::string_view kAgentKeys = "ringroad/agents/";
inline constexpr std::string_view kAgentNames = "ringroad/agents/name/";
inline constexpr std::string_view kAgentServices = "ringroad/agents/serves/";
inline constexpr std::string_view kAgentPatterns = "ringroad/agents/follows/";
inline constexpr std::string_view kAgentLeaders = "ringroad/leaders/";
// See consensus/agent/route_lease.h.
inline constexpr std::string_view kPublisherKeys = "ringroad/publishers/";
// Followed by "PATTERN NAME". At level 7 it stands for a named follower's subscription, and has the
// id of the newest stream that the follower has seen.
inline constexpr std::string_view kFollowerMarks = "ringroad/followers/";
// Of an agent that has asked for no name.
inline constexpr std::string_view kRandomNamePrefix = "agent-";
// The ordered log of dist_net_propose(), as agents see it.
inline constexpr std::string_view kOrderedLogTopic = "ringroad.log";

// The gateway's streams, consumers and buckets.
inline constexpr std::string_view kGatewayKeys = "nats/";

// Each agent binds one of 2^24 types from the first on. Likewise the followers of a pattern.
inline constexpr std::uint32_t kAgentTypeFirst = 0x5300'0000, kPatternTypeFirst = 0x5400'0000;
constexpr bool is_type_of_agents(std::uint32_t type) { return type - kAgentTypeFirst < 2U << 24; }

// Takes the first part off the name.
constexpr std::string_view take_part(std::string_view& name) {
  const std::string_view part = name.substr(0, name.find('.'));
  name.remove_prefix(std::min(name.size(), part.size() + 1));
  return part;
}

// Takes the first pattern off a list with spaces between them.
constexpr std::string_view take_pattern(std::string_view& patterns) {
  const std::string_view pattern = patterns.substr(0, patterns.find(' '));
  patterns.remove_prefix(std::min(patterns.size(), pattern.size() + 1));
  return pattern;
}

// `name` may be a pattern, too. Then all names that match it must match `pattern`.
constexpr bool matches(std::string_view pattern, std::string_view name) {
  while (!pattern.empty() && !name.empty()) {
    const std::string_view wanted = take_part(pattern);
    if (wanted == ">") return true;
    const std::string_view part = take_part(name);
    if (part != wanted && (wanted != "*" || part == ">")) return false;
  }
  return pattern.empty() && name.empty();
}

constexpr bool is_literal_name(std::string_view pattern) {
  return pattern.find_first_of("*>") == std::string_view::npos;
}

// Finds the patterns that match a name, among sorted keys of the form "PREFIXPATTERN REST". Such
// keys are a tree of parts. `key` holds the prefix, and `has_prefix` tells whether any key begins
// with a text. `visit` gets each candidate "PREFIXPATTERN ".
template <typename HasPrefix, typename Visit>
void for_each_pattern_of(std::string_view name, std::string& key, const HasPrefix& has_prefix,
                         const Visit& visit) {
  if (!has_prefix(std::string_view(key))) return;
  const std::size_t size = key.size();
  const std::string_view part = take_part(name);
  for (const std::string_view choice : {std::string_view(">"), std::string_view("*"), part}) {
    key.append(choice);
    if (choice == ">" || name.empty()) {
      visit(std::string_view(key += ' '));
    } else {
      for_each_pattern_of(name, key += '.', has_prefix, visit);
    }
    key.resize(size);
  }
}

}  // namespace ringroad
