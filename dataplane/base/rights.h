// /rights of the configuration: who may serve, call, publish and follow which names. Without rules
// everybody may do all. With rules, one may do what any of one's rules allows. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "dataplane/base/agent_names.h"

namespace ringroad {

enum class Right : std::uint8_t {
  kServe,    // also: to have the name, to take its jobs, and to lead it
  kCall,     // also: to submit jobs, and to send to an inbox
  kPublish,  // also: to declare and remove the topic
  kFollow,
};
inline constexpr std::array<const char*, 4> kRightNames = {"serve", "call", "publish", "follow"};

struct Rights {
  static constexpr std::size_t kRulesMax = 63;
  // A bit for each rule.
  using Grant = std::uint64_t;
  static constexpr Grant kEverything = Grant{1} << kRulesMax;

  struct Rule {
    // "user:NAME", "group:NAME", "client:NAME" (of a gateway), or "*" for everybody.
    std::string who;
    std::vector<std::string> serve, call, publish, follow;  // patterns

    const std::vector<std::string>& patterns(Right right) const {
      return *std::array{&serve, &call, &publish, &follow}[static_cast<std::size_t>(right)];
    }
    static void for_each_key(auto&& key) {
      key("who", &Rule::who);
      key("serve", &Rule::serve);
      key("call", &Rule::call);
      key("publish", &Rule::publish);
      key("follow", &Rule::follow);
    }
    bool operator==(const Rule&) const = default;
  };
  std::vector<Rule> rules;
  bool operator==(const Rights&) const = default;

  // Of somebody who is all of `identities`, which are written as `who` is.
  Grant grant_of(std::span<const std::string> identities) const {
    Grant grant = rules.empty() ? kEverything : 0;
    for (std::size_t i = 0; i < rules.size(); ++i) {
      if (rules[i].who == "*" || std::ranges::find(identities, rules[i].who) != identities.end()) {
        grant |= Grant{1} << i;
      }
    }
    return grant;
  }

  // `name` may be a pattern.
  bool allows(Grant grant, Right right, std::string_view name) const {
    for (std::size_t i = 0; i < rules.size(); ++i) {
      if ((grant >> i & 1) == 0) continue;
      for (const std::string& pattern : rules[i].patterns(right)) {
        if (matches(pattern, name)) return true;
      }
    }
    return (grant & kEverything) != 0;
  }
};

// What one user may do. It does not own the rules.
struct Permit {
  const Rights* rights = nullptr;
  Rights::Grant grant = 0;

  bool allows(Right right, std::string_view name) const {
    return rights->allows(grant, right, name);
  }
  // As an agent's name, or as a sender.
  bool may_be(std::string_view name) const {
    return name.starts_with(kRandomNamePrefix) || allows(Right::kServe, name);
  }
};

}  // namespace ringroad
