// The agent that a model is, and what all its parts share. Any thread may use it.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "dataplane/client/ringroad_jobs.hpp"
#include "tools/mcp/quoter.h"
#include "tools/mcp/wait.h"

namespace ringroad::mcp {

struct Terms {
  std::string socket;  // of the node
  bool is_read_only = false;
  Duration timeout{};  // of each request to the cluster
  Duration hold{};     // how long a job or a call may stay open
};

struct Member {
  Member(const Agent& as, Terms given) : agent(as), terms(std::move(given)) {}

  // The cluster keeps its positions and results, for the next server of that name.
  bool is_remembered() const;
  // Throws an Error if the node is away. The library hides that from calls and from jobs' results.
  void check_node() const { (void)agent.agents(terms.timeout); }
  // For a wait that brought nothing: a line if the node is away, and else nothing.
  std::string remark_on_node(const Wait& wait) const;
  Queue queue(std::string_view name) const { return {agent, name, terms.timeout}; }
  std::vector<StreamInfo> streams(dist_agent_stream_t kind) const;
  // Nothing: there is no such stream.
  std::optional<StreamInfo> describe(dist_agent_stream_t kind, std::string_view name) const;
  // As describe(), for a remark that may be missing: an error gives an empty stream.
  StreamInfo glance(dist_agent_stream_t kind, std::string_view name) const;
  // The stream's last entries, quoted, and how many earlier ones are left out. It moves no
  // position.
  std::string quote_latest(dist_agent_stream_t kind, const StreamInfo& stream, Wait& wait);
  std::string quote_event(const Message& event, std::string_view remark = "");

  const Agent& agent;
  const Terms terms;
  Bell bell;
  Quoter quoter;
};

// "job-" and the id that programs see.
std::string job_name(std::uint64_t id);
std::string from_agent(const Message& message);  // from agent "bob"
// The heading of a job's result or failure. `job` names it.
std::string result_heading(const Message& result, std::string_view job);
std::string time_text(Duration time);  // "20 s", "10 min"

}  // namespace ringroad::mcp
