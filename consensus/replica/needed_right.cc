#include "consensus/replica/needed_right.h"

#include <tuple>

#include "consensus/machine/stream_items.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::consensus {

namespace {

using machine::Kind;

// As a first job makes it.
bool is_usual_queue(const machine::Keep& keep) {
  const auto fields = [](const machine::Keep& k) {
    return std::tuple(k.is_queue, k.when_full, k.copies, k.attempts_max, k.bytes_max, k.patience);
  };
  return fields(keep) == fields(machine::kUsualQueue);
}

class Asker {
 public:
  Asker(const Rights& rights, Rights::Grant grant) : rights_(rights), grant_(grant) {}

  bool may(Right right, std::string_view name) const { return rights_.allows(grant_, right, name); }

  bool may_write(std::string_view key) const {
    const auto is_under = [&key](std::string_view prefix) {
      if (!key.starts_with(prefix)) return false;
      key.remove_prefix(prefix.size());
      key = key.substr(0, key.find(' '));
      return true;
    };
    if (is_under(kAgentNames)) return key.starts_with(kRandomNamePrefix) || may(Right::kServe, key);
    if (is_under(kAgentServices) || is_under(kAgentLeaders)) return may(Right::kServe, key);
    if (is_under(kAgentPatterns)) return may(Right::kFollow, key);
    return !key.starts_with(kAgentKeys);
  }

  bool may_use_stream(const machine::Request& request) const {
    const std::string_view stream = text_in(request.key), kind = stream.substr(0, 2);
    const std::string_view name = stream.substr(kind.size());
    // Only their writer knows the names of these.
    if (kind == "r/" || kind == machine::kStagedPrefix) {
      if (request.kind != Kind::kDeclare) return request.kind != Kind::kConfigure;
      const machine::Keep keep = keep_in(request);
      return keep.is_temporary && keep.age_max <= seconds(3600) &&
             keep.bytes_max <= machine::kUsualQueue.bytes_max;
    }
    if (kind == "t/") {
      const bool reads = request.kind == Kind::kReadStream || request.kind == Kind::kSeek ||
                         (request.kind == Kind::kRemoveStream && !request.end.empty());
      const bool only_looks = request.position.value == machine::kKeptBytesMax;
      return may(reads ? Right::kFollow : Right::kPublish, name) ||
             (request.kind == Kind::kReadStream && only_looks && request.after == 0 &&
              may(Right::kPublish, name));
    }
    if (kind == "k/") return may(Right::kServe, name);  // the results that are kept for an agent
    if (kind != "q/" && kind != "i/" && kind != "d/") return false;
    const bool submits = request.kind == Kind::kPublish ||
                         (request.kind == Kind::kDeclare && request.has(machine::kIfAbsent) &&
                          is_usual_queue(keep_in(request)));
    if (submits && kind != "d/") return may(Right::kCall, name);
    return may(Right::kServe, name);
  }

 private:
  const Rights& rights_;
  const Rights::Grant grant_;
};

// Whether [key, end) has a key that begins so. An empty end is that of everything.
bool reaches(const machine::Request& request, std::string_view prefix) {
  const std::string_view key = text_in(request.key), end = text_in(request.end);
  return (key < prefix || key.starts_with(prefix)) && (end.empty() || end > prefix);
}

}  // namespace

bool is_allowed(const Rights& rights, Rights::Grant grant, const machine::Request& request) {
  const Asker asker(rights, grant);
  switch (request.kind) {
    case Kind::kDelete:
      if (request.has(machine::kOfRange)) {
        return !reaches(request, kAgentKeys) && !reaches(request, kAgentLeaders);
      }
      [[fallthrough]];
    case Kind::kPut:
    case Kind::kCompareAndSwap:
    case Kind::kPutWhile:
      return asker.may_write(text_in(request.key));
    case Kind::kAppend:
      return asker.may(Right::kPublish, kOrderedLogTopic);
    case Kind::kReadLog:
      return asker.may(Right::kFollow, kOrderedLogTopic);
    case Kind::kListStreams:
      return !reaches(request, "r/") && !reaches(request, machine::kStagedPrefix);
    case Kind::kAcceptLosses:
    case Kind::kListLosses:
    case Kind::kBackUp:
      return grant == Rights::kEverything;
    case Kind::kSettle: {
      bool are_results = true;
      machine::for_each_item<machine::Settlement>(request.value, [&](const auto& job) {
        const std::string_view kind = text_in(job.results).substr(0, 2);
        return are_results = kind.empty() || kind == "r/" || kind == "k/";
      });
      return are_results && asker.may_use_stream(request);
    }
    default:
      return level_of(request.kind) == machine::kLevelFirst || asker.may_use_stream(request);
  }
}

std::string rights_text(const Rights& rights, Rights::Grant grant) {
  if (grant == Rights::kEverything) return "all\n";
  std::string text;
  for (std::size_t i = 0; i < rights.rules.size(); ++i) {
    if ((grant >> i & 1) == 0) continue;
    for (const std::string& pattern : rights.rules[i].call) text += "call " + pattern + "\n";
    for (const std::string& pattern : rights.rules[i].publish) text += "publish " + pattern + "\n";
  }
  return text;
}

}  // namespace ringroad::consensus
