#include "control/core/lifecycle/record.h"

#include <charconv>
#include <ranges>
#include <utility>

#include "dataplane/base/limits.h"

namespace ringroad::control {
namespace {

// Takes the number from the front of the text.
std::optional<std::uint64_t> take_number(std::string_view& text) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc{}) return std::nullopt;
  text.remove_prefix(static_cast<std::size_t>(end - text.data()));
  return number;
}

NodeId take_node(std::string_view& text) {
  const std::uint64_t id = take_number(text).value_or(0);
  return id <= kNodesMax ? NodeId{static_cast<std::uint16_t>(id)} : kNoNode;
}

}  // namespace

bool covers(const Facts& facts, std::string_view name, const Fact& fact) {
  const auto found = facts.find(name);
  return found != facts.end() && found->second >= fact;
}

void merge(Facts& facts, const Facts& more) {
  for (const auto& [name, fact] : more) {
    if (!covers(facts, name, fact)) facts[name] = fact;
  }
}

std::string record_key(std::string_view name, NodeId author) {
  return std::string(name) + (author == kNoNode ? "" : " " + std::to_string(author.value));
}

std::string record_text(const Fact& fact) {
  return std::to_string(fact.version) + " " + fact.value;
}

RecordEntry parse_record_entry(std::string_view key, std::string_view text,
                               std::uint64_t revision) {
  RecordEntry entry{.name = std::string(key), .author = {}, .content = {}, .revision = revision};
  if (const std::size_t space = key.find(' '); space != key.npos) {
    std::string_view rest = key.substr(space + 1);
    const NodeId author = take_node(rest);
    // Any other spelling of the id would give its author a second vote.
    if (record_key(key.substr(0, space), author) != key) return entry;
    entry.name.resize(space);
    entry.author = author;
  }
  const auto version = take_number(text);
  if (version && text.starts_with(' ')) entry.content = {*version, std::string(text.substr(1))};
  return entry;
}

std::string claim_name(NodeId node, std::string_view what) {
  return std::string(kClaims) + std::to_string(node.value) + "/" + std::string(what);
}

NodeId node_named_in(std::string_view name) {
  for (const std::string_view prefix : {kClaims, kRemoveRequests}) {
    if (!name.starts_with(prefix)) continue;
    name.remove_prefix(prefix.size());
    return take_node(name);
  }
  return kNoNode;
}

Record::Record(std::vector<RecordEntry> entries, RecordMembers members) : members_(members) {
  std::map<std::pair<std::string, Fact>, int> votes;
  const auto counts = [&](const std::string& name, Fact fact) {
    return ++votes[{name, std::move(fact)}] > members_.liars_max;
  };
  for (RecordEntry& entry : entries) {
    const std::string key = record_key(entry.name, entry.author);
    entries_[key] = std::move(entry);
  }
  for (const auto& [key, entry] : entries_) {
    const bool has_vote = entry.author == kNoNode
                              ? !members_.is_byzantine
                              : members_.is_byzantine && has_node(members_.voters, entry.author);
    if (!has_vote || !entry.content || entry.name.starts_with(kClaims)) continue;
    if (!entry.name.starts_with(kRequests)) {
      if (counts(entry.name, *entry.content)) merge(facts_, {{entry.name, *entry.content}});
      continue;
    }
    std::set<std::string> words;
    for (const auto word : std::views::split(entry.content->value, ' ')) {
      if (!word.empty()) words.emplace(word.begin(), word.end());
    }
    for (const std::string& word : words) {
      if (counts(entry.name, {.value = word})) requests_[entry.name].insert(word);
    }
  }
}

const RecordEntry* Record::entry_of(NodeId node, std::string_view name) const {
  const auto found = entries_.find(record_key(name, author(node)));
  return found == entries_.end() ? nullptr : &found->second;
}

std::optional<std::string> Record::claim(NodeId node, std::string_view what) const {
  const RecordEntry* const entry = entry_of(node, claim_name(node, what));
  if (entry == nullptr || !entry->content) return std::nullopt;
  return entry->content->value;
}

std::uint64_t Record::claimants(std::string_view what, std::string_view value) const {
  std::uint64_t nodes = 0;
  for_each_node(members_.all(), [&](NodeId node) {
    const auto said = claim(node, what);
    if (said && (value.empty() || *said == value)) nodes |= node_bit(node);
  });
  return nodes;
}

NodeId Record::turn() const {
  NodeId first = kNoNode;
  std::uint64_t oldest = UINT64_MAX;
  for_each_node(claimants(kTurnClaim), [&](NodeId node) {
    const std::uint64_t revision = entry_of(node, claim_name(node, kTurnClaim))->revision;
    if (revision >= oldest) return;
    oldest = revision;
    first = node;
  });
  return first;
}

std::map<std::string, Record::Token> Record::tokens() const {
  std::map<std::string, Token> tokens;
  for_each_node(members_.all(), [&](NodeId node) {
    const std::string prefix = claim_name(node, kTokenClaims);
    for (auto at = entries_.lower_bound(prefix);
         at != entries_.end() && at->first.starts_with(prefix); ++at) {
      const RecordEntry& entry = at->second;
      if (entry.author != author(node) || !entry.content) continue;
      tokens[entry.name.substr(prefix.size())] = {node, entry.content->value};
    }
  });
  return tokens;
}

}  // namespace ringroad::control
