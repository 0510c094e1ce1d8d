// Resources: what a client can show or attach without a tool. Reading one changes nothing.
//
//   ringroad://inbox         what waits for the agent
//   ringroad://topics/NAME   a topic's latest events
//   ringroad://notes         the names of the notes
//   ringroad://notes/NAME    a note
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/mcp/desk.h"
#include "tools/mcp/protocol.h"

namespace ringroad::mcp {

struct Resource {
  enum Kind { kInbox, kTopic, kNotes, kNote };
  Kind kind;
  std::string name = {};
  bool operator==(const Resource&) const = default;
};
// A name may have percent-encoded bytes.
std::optional<Resource> parse_uri(std::string_view uri);
std::string uri_of(const Resource& resource);

// These throw a Refusal or an Error.
// One page, as the result of resources/list. Throws a Fault for an invalid cursor.
Json list_resources(Desk& desk, const Json& cursor);
Json list_templates();
// Nothing: there is no such note.
std::optional<std::string> text_of_resource(Desk& desk, const Resource& resource, Wait& wait);

// Tells which of some resources have changed. One thread calls await_changes(), any the others.
class Watch {
 public:
  explicit Watch(Desk& desk) : desk_(desk) {}

  // Each change after its return is told. Throws a Refusal or an Error.
  void add(const std::string& uri, const Resource& resource);
  void remove(const std::string& uri);
  // Returns after a fifth of a second, so that many changes of a resource are told as one.
  std::vector<std::string> await_changes(Wait& wait);

 private:
  struct Watched {
    Resource resource;
    std::optional<Source> events = {};  // of a topic, or the inbox's letters
    std::uint64_t arrivals = 0;         // in the mailbox
  };

  bool has_changed(Watched& watched, const std::optional<std::vector<std::string>>& notes);

  Desk& desk_;
  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<Watched>> watched_;
  // A watch blocks its attachment, so it has its own.
  Notes notes_{desk_.member};
  std::mutex beginning_;
  std::atomic<bool> watches_notes_ = false;
};

}  // namespace ringroad::mcp
