// What the commands of topics and queues share: lists, limits, writing, and following.
#pragma once

#include <functional>
#include <initializer_list>
#include <optional>
#include <string>
#include <vector>

#include "nlohmann/json.hpp"
#include "tools/ringroad/agents/entries.h"

namespace ringroad::cli {

std::vector<Option> joined(std::initializer_list<std::vector<Option>> lists);

std::optional<StreamInfo> find_stream(Session& session, const Agent& agent,
                                      dist_agent_stream_t kind, const std::string& name);
// What all kinds of streams have.
nlohmann::json stream_json(const StreamInfo& stream, dist_agent_stream_t kind);

// Shows what an agent finds out, once or with --watch.
absl::StatusOr<ExitCode> show_as_agent(
    Session& session, const std::function<nlohmann::json(const Agent&)>& fetch,
    const std::function<std::string(const nlohmann::json&, const Look&)>& draw);

Option copies_option();
// Declares a stream with the limits that were typed. It keeps its other ones.
absl::StatusOr<ExitCode> declare_stream(Session& session, const Given& given,
                                        dist_agent_stream_t kind, const std::string& name);

std::vector<Option> key_options(const std::string& entry);
// From those, and --delay. Throws a WrongValue.
WriteOptions write_options_of(const Session& session, const Given& given);
// All input, which must be one entry because of `option`.
absl::StatusOr<std::string> only_entry(const Agent& agent, EntryReader& reader,
                                       std::string_view option, std::string_view entry);

// Waits for input, and writes it. `total` counts what is done, also after an error.
absl::Status write_batch(const Agent& agent, EntryReader& reader, Written& total,
                         const std::function<Written(const std::vector<std::string>&)>& write);
// Adds a line: "published before that: 3 events".
absl::Status with_count(const absl::Status& status, std::uint64_t count, std::string_view noun,
                        std::string_view verb);

// Prints events until `until` is over. With `kept`, it ends behind that stream's last entry.
ExitCode print_events(Session& session, const Agent& agent, const std::string& pattern,
                      const FollowOptions& options, const EntryPrinter& printer, Until& until,
                      const std::optional<StreamInfo>& kept);

}  // namespace ringroad::cli
