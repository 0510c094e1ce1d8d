// Which stream stores a message on a subject, and how publishers learn that this has changed.
//
// A subject belongs to the agents' topic of that name, or to the indexed stream that has a matching
// pattern. Declarations that would overlap are refused. A post to a topic that does not exist goes
// into the stream that has its subject.
//
// Publishers of live events keep a copy of "no stream has it" (consensus/agent/route_lease.h). Each
// registers a key under kPublisherKeys. While there is one, the machine writes every change into
// the key kPublisherKeys itself, which they watch. Its value is a RouteChange.
#pragma once

#include <string>
#include <string_view>

#include "consensus/machine/request.h"
#include "dataplane/base/agent_names.h"

namespace ringroad::machine {

// As text: the kind's character, and then the names.
struct RouteChange {
  enum class Kind : char {
    kTopicDeclared = '+',
    kTopicRemoved = '-',
    kSubjects = '*',  // an indexed stream has got these patterns, with spaces between them
    kUnknown = '?',   // anything may have changed
  };
  static constexpr std::size_t kBytesMax = 1024;

  static RouteChange of(std::string_view text) {
    return text.empty() ? RouteChange{} : RouteChange{Kind{text[0]}, std::string(text.substr(1))};
  }
  std::string text() const { return static_cast<char>(kind) + names; }

  Kind kind = Kind::kUnknown;
  std::string names = {};
};

// What stores the subject of a topic that does not exist: the `skip` of a `read stream` without id.
enum class Capture : std::uint8_t { kNone, kTopic, kQueue };

struct State;

// Executes a command about streams by these rules.
Answer execute_by_subject(State& state, const Request& request, Index index);
// Does nothing while no publisher is registered.
void tell_publishers(State& state, const RouteChange& change);

}  // namespace ringroad::machine
