#include "tools/mcp/resources.h"

#include <algorithm>
#include <span>
#include <utility>

#include "absl/strings/ascii.h"
#include "dataplane/base/hex.h"
#include "dataplane/system/text.h"

namespace ringroad::mcp {
namespace {

constexpr std::string_view kInboxUri = "ringroad://inbox", kNotesUri = "ringroad://notes";
constexpr std::string_view kTopicUri = "ringroad://topics/", kNoteUri = "ringroad://notes/";
constexpr std::size_t kListedMax = 100;  // topics and notes on one page
constexpr std::size_t kWatchedMax = 64;
constexpr std::size_t kUriNameBytesMax = 1'024;  // no note or topic has a longer one
constexpr std::size_t kEventsPerTurnMax = 100'000;
constexpr Duration kWatchTurn{200};

// RFC 3986, 2.1.
std::optional<std::string> percent_decoded(std::string_view text) {
  std::string bytes;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      bytes += text[i];
      continue;
    }
    const std::string_view digits = text.substr(i + 1, 2);
    if (digits.size() < 2 || !std::ranges::all_of(digits, absl::ascii_isxdigit)) {
      return std::nullopt;
    }
    bytes += bytes_of_hex(digits);
    i += 2;
  }
  return bytes;
}

std::string percent_encoded(std::string_view bytes) {
  std::string text;
  for (const char& byte : bytes) {
    if (absl::ascii_isalnum(byte) || std::string_view("-._~").find(byte) != bytes.npos) {
      text += byte;
    } else {
      text += "%" + absl::AsciiStrToUpper(hex_of(std::string_view(&byte, 1)));
    }
  }
  return text;
}

Json entry_of(const char* key, std::string uri, std::string name, const char* description) {
  Json entry;
  entry[key] = std::move(uri);
  entry["name"] = std::move(name);
  entry["description"] = description;
  entry["mimeType"] = "text/plain";
  return entry;
}

constexpr char kAboutTopic[] = "The latest events of a topic.";
constexpr char kAboutNote[] = "A note that all agents share.";

std::string text_of_topic(Member& member, const std::string& name, Wait& wait) {
  if (is_pattern(name)) return "A pattern stands for many topics.\nNext: follow_topic.";
  const auto kept = member.describe(DIST_AGENT_TOPIC, name);
  if (!kept) return "The topic keeps nothing.\nNext: follow_topic, for events from now on.";
  const std::string text = member.quote_latest(DIST_AGENT_TOPIC, *kept, wait);
  return text.empty() ? "The topic has no event." : text;
}

}  // namespace

std::optional<Resource> parse_uri(std::string_view uri) {
  if (uri == kInboxUri) return Resource{Resource::kInbox};
  if (uri == kNotesUri) return Resource{Resource::kNotes};
  const bool is_topic = uri.starts_with(kTopicUri);
  if (!is_topic && !uri.starts_with(kNoteUri)) return std::nullopt;
  const auto name = percent_decoded(uri.substr((is_topic ? kTopicUri : kNoteUri).size()));
  if (!name || name->empty() || name->size() > kUriNameBytesMax) return std::nullopt;
  return Resource{is_topic ? Resource::kTopic : Resource::kNote, *name};
}

std::string uri_of(const Resource& resource) {
  constexpr std::string_view kUris[] = {kInboxUri, kTopicUri, kNotesUri, kNoteUri};
  return cat(kUris[resource.kind], percent_encoded(resource.name));
}

// Topics come before notes. A cursor is the URI of the last entry of its page.
Json list_resources(Desk& desk, const Json& cursor) {
  const bool is_first = cursor.is_null() || cursor == "";
  Resource after{Resource::kTopic};
  if (cursor.is_string()) after = parse_uri(cursor.get<std::string>()).value_or(after);
  if (!is_first && after.name.empty()) throw invalid_cursor();
  std::vector<Resource> found;
  if (after.kind == Resource::kTopic) {
    for (const StreamInfo& topic : desk.member.streams(DIST_AGENT_TOPIC)) {
      if (topic.name > after.name && found.size() <= kListedMax)
        found.push_back({Resource::kTopic, topic.name});
    }
    after.name.clear();
  }
  for (const ListedNote& note : desk.notes.list("", after.name, kListedMax + 2)) {
    if (!note.name.empty()) found.push_back({Resource::kNote, note.name});
  }
  Json page;
  if (found.size() > kListedMax) page["nextCursor"] = uri_of(found[kListedMax - 1]);
  Json& entries = page["resources"] = Json::array();
  const auto add = [&](const Resource& resource, const char* kind, const char* description) {
    const std::string name =
        resource.name.empty() ? kind : cat(kind, " ", in_quotes(resource.name));
    entries.push_back(entry_of("uri", uri_of(resource), name, description));
  };
  if (is_first) {
    add({Resource::kInbox}, "inbox", "Letters, calls, replies and results that wait for you.");
    add({Resource::kNotes}, "notes", "The names of the shared notes.");
  }
  for (const Resource& one : std::span(found).first(std::min(found.size(), kListedMax))) {
    one.kind == Resource::kTopic ? add(one, "topic", kAboutTopic) : add(one, "note", kAboutNote);
  }
  return page;
}

Json list_templates() {
  Json all = Json::array();
  all.push_back(entry_of("uriTemplate", cat(kTopicUri, "{name}"), "topic", kAboutTopic));
  all.push_back(entry_of("uriTemplate", cat(kNoteUri, "{name}"), "note", kAboutNote));
  return all;
}

std::optional<std::string> text_of_resource(Desk& desk, const Resource& resource, Wait& wait) {
  switch (resource.kind) {
    case Resource::kInbox:
      return desk.mailbox.look(wait);
    case Resource::kTopic:
      return text_of_topic(desk.member, resource.name, wait);
    case Resource::kNotes:
      return desk.notes.overview("", "");
    case Resource::kNote:
      break;
  }
  const auto note = desk.notes.read(resource.name);
  if (!note) return std::nullopt;
  return desk.notes.quote(*note);
}

void Watch::add(const std::string& uri, const Resource& resource) {
  Member& member = desk_.member;
  const auto watched = std::make_shared<Watched>(Watched{resource});
  if (resource.kind == Resource::kTopic) {
    watched->events = member.agent.topic(resource.name).follow({.timeout = member.terms.timeout});
  } else if (resource.kind == Resource::kInbox) {
    // A follower only shows the letters, so they stay in the inbox.
    watched->events = member.agent.topic(member.agent.name())
                          .follow({.kind = DIST_AGENT_INBOX, .timeout = member.terms.timeout});
    watched->arrivals = desk_.mailbox.arrivals();
  } else if (const std::lock_guard lock(beginning_); !watches_notes_) {
    notes_.begin_watch();
    watches_notes_ = true;
  }
  const std::lock_guard lock(mutex_);
  if (watched_.size() >= kWatchedMax && !watched_.contains(uri)) {
    throw Refusal{cat("At most ", kWatchedMax, " resources are watched at once.")};
  }
  watched_.try_emplace(uri, watched);
}

void Watch::remove(const std::string& uri) {
  const std::lock_guard lock(mutex_);
  watched_.erase(uri);
}

bool Watch::has_changed(Watched& watched, const std::optional<std::vector<std::string>>& notes) {
  switch (watched.resource.kind) {
    case Resource::kNotes:
      return !notes || !notes->empty();
    case Resource::kNote:
      return !notes || std::ranges::find(*notes, watched.resource.name) != notes->end();
    case Resource::kTopic:
    case Resource::kInbox:
      break;
  }
  std::size_t count = 0;
  while (count < kEventsPerTurnMax && watched.events->poll()) ++count;
  if (watched.resource.kind == Resource::kTopic) return count > 0;
  const std::uint64_t arrivals = desk_.mailbox.arrivals();
  return std::exchange(watched.arrivals, arrivals) != arrivals || count > 0;
}

std::vector<std::string> Watch::await_changes(Wait& wait) {
  const auto end = Clock::now() + kWatchTurn;
  std::optional<std::vector<std::string>> notes{std::in_place};
  try {
    if (watches_notes_) notes = notes_.await_changes(kWatchTurn);
  } catch (const Refusal&) {
    // The node is away. The watch goes on where it was.
  }
  wait.pause(time_until(end));
  std::unique_lock lock(mutex_);
  const auto all = watched_;
  lock.unlock();
  std::vector<std::string> changed;
  for (const auto& [uri, watched] : all) {
    try {
      if (!wait.is_ended() && has_changed(*watched, notes)) changed.push_back(uri);
    } catch (const Error&) {  // its follower has ended for good; reading it tells more
      remove(uri);
      changed.push_back(uri);
    }
  }
  return changed;
}

}  // namespace ringroad::mcp
