// Subjects have dots between their parts, as the names of agents have. An index finds the members
// whose patterns match a subject.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "dataplane/base/agent_names.h"

namespace ringroad::gateway {

inline constexpr std::size_t kLineBytesMax = 4096;  // of the protocol, and so of a subject

// It can stand in a line of the protocol.
bool is_word(std::string_view text);
// No part is empty, and `>` stands only at the end.
bool is_pattern(std::string_view text);
// A pattern without `*` and `>`.
bool is_literal(std::string_view text);
// Whether some subject matches both patterns.
bool overlap(std::string_view one, std::string_view other);
// Takes what stands before the separator off the text.
std::string_view take_until(std::string_view& text, char separator);
// Decimal digits only. False: it is something else, or too large.
[[nodiscard]] bool parse_count(std::string_view text, std::uint64_t& count);

// A Member has a `std::size_t slot` for the index, and does not move while it is in there.
template <typename Member>
class SubjectIndex {
 public:
  // The members with one pattern and one queue group. The group "" is none.
  using Group = std::pair<const std::string, std::vector<Member*>>;

  // True: it is the first with that pattern and group. Invariant: is_pattern(pattern).
  bool add(std::string_view pattern, std::string_view group, Member& member) {
    Node* node = &root_;
    while (!pattern.empty()) {
      std::unique_ptr<Node>& child = node->children[std::string(take_part(pattern))];
      if (child == nullptr) child = std::make_unique<Node>();
      node = child.get();
    }
    std::vector<Member*>& members = node->groups[std::string(group)];
    member.slot = members.size();
    members.push_back(&member);
    matched_subject_.clear();
    return members.size() == 1;
  }

  // True: it was the last. Invariant: it was added with that pattern and group.
  bool remove(std::string_view pattern, std::string_view group, Member& member) {
    matched_subject_.clear();
    return remove_below(root_, pattern, group, member);
  }

  // Valid until the next call. The latest subject costs only a comparison.
  const std::vector<const Group*>& match(std::string_view subject) {
    if (subject != matched_subject_ || subject.empty()) {
      matched_.clear();
      if (!root_.children.empty() && !subject.ends_with('.')) collect(root_, subject);
      matched_subject_ = subject;
    }
    return matched_;
  }

  bool is_empty() const { return root_.children.empty(); }

 private:
  struct Node {
    std::map<std::string, std::unique_ptr<Node>, std::less<>> children;
    std::map<std::string, std::vector<Member*>, std::less<>> groups;
  };

  static bool remove_below(Node& node, std::string_view rest, std::string_view group,
                           Member& member) {
    if (rest.empty()) {
      const auto found = node.groups.find(group);
      std::vector<Member*>& members = found->second;
      members.back()->slot = member.slot;
      members[member.slot] = members.back();
      members.pop_back();
      if (!members.empty()) return false;
      node.groups.erase(found);
      return true;
    }
    const auto child = node.children.find(take_part(rest));
    const bool was_last = remove_below(*child->second, rest, group, member);
    if (child->second->children.empty() && child->second->groups.empty()) {
      node.children.erase(child);
    }
    return was_last;
  }

  void collect(const Node& node, std::string_view rest) {
    if (rest.empty()) {
      for (const Group& group : node.groups) matched_.push_back(&group);
      return;
    }
    const std::string_view part = take_part(rest);
    if (part.empty()) return;
    const auto descend = [&](std::string_view key, std::string_view behind) {
      const auto child = node.children.find(key);
      if (child != node.children.end()) collect(*child->second, behind);
    };
    descend(">", {});
    descend("*", rest);
    if (part != "*" && part != ">") descend(part, rest);
  }

  Node root_;
  std::string matched_subject_;
  std::vector<const Group*> matched_;
};

}  // namespace ringroad::gateway
