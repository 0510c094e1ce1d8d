#include "tools/ringroad-log/commands.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "consensus/log/identity.h"
#include "consensus/log/log_writer.h"
#include "consensus/log/posix_file_system.h"
#include "consensus/log/recovery.h"
#include "dataplane/system/typed_words.h"
#include "tools/ringroad-log/folder_state.h"
#include "tools/ringroad-log/founding_commands.h"
#include "tools/ringroad-log/report.h"

namespace ringroad::log_tool {

namespace {

using nlohmann::json;
using namespace raft;
using namespace raft::durable;

int code_of(const Recovered& found) { return found.is_intact() ? kExitOk : kExitDamaged; }

// A JSON object a line for each range of `faulty` that ends below `index`, from `next` on.
std::size_t export_faulty(const Recovered& found, std::size_t next, Index index,
                          const Options& options, std::ostream& out) {
  for (; next < found.faulty.size() && found.faulty[next].last < index; ++next) {
    const IndexRange& range = found.faulty[next];
    if (range.last.value < options.from || (options.to > 0 && range.first.value > options.to)) {
      continue;
    }
    out << json{{"faulty", {{"first", range.first.value}, {"last", range.last.value}}}}.dump()
        << "\n";
  }
  return next;
}

bool has_stream_files(FileSystem& files) {
  const auto is_of_stream = [](const std::string& name) {
    return stream::file_key_of(name).has_value();
  };
  return std::ranges::any_of(files.list().value_or(std::vector<std::string>{}), is_of_stream);
}

absl::StatusOr<std::vector<StreamGap>> gaps_in(FileSystem& files, const Recovered& found) {
  if (found.standing == Standing::kDamaged || found.identity.is_byzantine)
    return std::vector<StreamGap>{};
  const auto folder = FolderState::open(files, found);
  if (folder.ok()) return (*folder)->find_gaps();
  if (has_stream_files(files)) return folder.status();
  return std::vector<StreamGap>{};
}

// A running node removes and replaces files meanwhile. So only what a second look confirms counts.
absl::StatusOr<std::vector<StreamGap>> find_stream_gaps(FileSystem& files, const Recovered& found) {
  auto first = gaps_in(files, found);
  if (first.ok() && first->empty()) return first;
  const auto again = recover(files);
  auto second = again.ok() ? gaps_in(files, *again) : again.status();
  if (!first.ok() || !second.ok()) return second;
  std::set<stream::FileKey> ends;
  for (const StreamGap& gap : *first) ends.insert({gap.id, gap.last});
  std::erase_if(*second, [&](const StreamGap& gap) { return !ends.contains({gap.id, gap.last}); });
  return second;
}

}  // namespace

int fail(const absl::Status& status, std::ostream& err) {
  const std::string text = with_short_words(std::string{status.message()}, words_of_process());
  err << "ringroad-log: " << text << "\n";
  return absl::IsNotFound(status) ? kExitNotFound : kExitFailed;
}

int fail_to_format(const absl::Status& status, const std::string& folder, std::ostream& err) {
  if (!absl::IsAlreadyExists(status)) return fail(status, err);
  err << "ringroad-log: " << folder << ": there is a log already: ringroad log inspect " << folder
      << "\n";
  return kExitFailed;
}

absl::StatusOr<Recovered> recover_log(FileSystem& files) {
  auto recovered = recover(files);
  if (recovered.ok() && recovered->standing == Standing::kFresh) {
    return absl::NotFoundError("there is no log in this directory");
  }
  return recovered;
}

std::optional<ConfState> first_members(const FormatOptions& options, std::ostream& err) {
  if (options.members.empty()) {
    err << "ringroad-log: --members is required\n"
           "  fix: name the cluster's first members, like --members 1,2,3; to format a log for an "
           "existing cluster, use --join\n";
    return std::nullopt;
  }
  ConfState members;
  for (const std::uint32_t member : options.members) {
    const NodeId id{static_cast<std::uint16_t>(member)};
    if (members.voters.contains(id)) {
      err << "ringroad-log: --members: " << member << " stands there twice\n";
      return std::nullopt;
    }
    members.voters.insert(id);
  }
  return members;
}

Identity identity_of(const FormatOptions& options) {
  return {.cluster = options.cluster.value_or(kDefaultCluster),
          .node = NodeId{static_cast<std::uint16_t>(options.node)},
          .incarnation = 1};
}

int format(const FormatOptions& options, std::ostream& out, std::ostream& err) {
  if (options.joins && (options.mode == "byzantine" || !options.members.empty())) {
    err << "ringroad-log: --join: cannot be used with "
        << (options.members.empty() ? "--mode byzantine\n  fix: leave out --join\n"
                                    : "--members\n  fix: leave out --members\n");
    return kExitUsage;
  }
  if (options.mode == "byzantine") return format_from_founding(options, out, err);
  if (!options.founding.empty() || !options.key.empty()) {
    err << "ringroad-log: " << (options.founding.empty() ? "--key" : "--founding")
        << ": is for the Byzantine mode\n  fix: add --mode byzantine\n";
    return kExitUsage;
  }
  const std::optional<ConfState> members =
      options.joins ? ConfState{} : first_members(options, err);
  if (!members) return kExitUsage;
  auto files = PosixFileSystem::create(options.folder);
  if (!files.ok()) return fail(files.status(), err);
  const Identity identity = identity_of(options);
  const absl::Status status = durable::format(**files, {}, identity, *members);
  if (!status.ok()) return fail_to_format(status, options.folder, err);
  out << options.folder << ": node " << options.node << " of cluster \"" << identity.cluster
      << (options.joins ? "\", to be added by a member" : "\", first members ")
      << absl::StrJoin(options.members, ", ") << "\n";
  return kExitOk;
}

int inspect(FileSystem& files, const Options& options, std::ostream& out, std::ostream& err) {
  const auto found = recover_log(files);
  if (!found.ok()) return fail(found.status(), err);
  json report = to_json(*found);
  if (options.with_records) report["records"] = records_json(files, *found);
  if (options.is_json) {
    out << report.dump(2) << "\n";
  } else {
    print(report, out);
  }
  return code_of(*found);
}

int verify(FileSystem& files, const Options& options, std::ostream& out, std::ostream& err) {
  const auto found = recover_log(files);
  if (!found.ok()) return fail(found.status(), err);
  const Recovered& recovered = *found;
  const auto gaps = find_stream_gaps(files, recovered);
  if (!gaps.ok()) return fail(gaps.status(), err);
  const int code = gaps->empty() ? code_of(recovered) : kExitDamaged;
  if (options.is_json) {
    const json report = to_json(recovered);
    json answer;
    for (const char* key : {"standing", "entries", "faulty", "damages", "awaited_index"}) {
      answer[key] = report[key];
    }
    if (report.contains("why")) answer["why"] = report["why"];
    answer["stream_gaps"] = json::array();
    for (const StreamGap& gap : *gaps) {
      answer["stream_gaps"].push_back({{"stream", gap.stream},
                                       {"first", gap.first},
                                       {"last", gap.last},
                                       {"in_log", gap.is_in_log}});
    }
    answer["intact"] = code == kExitOk;
    out << answer.dump(2, ' ', false, json::error_handler_t::replace) << "\n";
    return code;
  }
  if (recovered.standing == Standing::kDamaged) out << "damaged: " << recovered.why << "\n";
  for (const Damage& damage : recovered.damages) out << "damaged: " << describe(damage) << "\n";
  for (const IndexRange& range : recovered.faulty) {
    out << "faulty: entries " << range.first.value << " to " << range.last.value << "\n";
  }
  for (const StreamGap& gap : *gaps) out << "damaged: " << gap.text() << "\n";
  if (code == kExitOk) {
    out << "intact: entries " << recovered.first_index().value << " to "
        << recovered.last_index().value << ", " << recovered.segments.size() << " segments, "
        << (recovered.snapshot.empty()
                ? "no snapshot"
                : absl::StrCat("a snapshot up to ", recovered.snapshot.index.value))
        << (has_stream_files(files) ? ", and the streams\n" : "\n");
  }
  return code;
}

int export_entries(FileSystem& files, const Options& options, std::ostream& out,
                   std::ostream& err) {
  const auto found = recover_log(files);
  if (!found.ok()) return fail(found.status(), err);
  if (found->standing == Standing::kDamaged) {
    err << "ringroad-log: " << found->why << "\n";
    return kExitDamaged;
  }
  EntryReader reader(files, *found);
  std::size_t faulty = 0;
  while (true) {
    const auto entries = reader.next();
    if (!entries.ok()) return fail(entries.status(), err);
    if (entries->empty()) break;
    faulty = export_faulty(*found, faulty, entries->front().index, options, out);
    for (const Entry& entry : *entries) {
      if (entry.index.value < options.from) continue;
      if (options.to > 0 && entry.index.value > options.to) return code_of(*found);
      out << to_json(entry).dump() << "\n";
    }
    if (!out) return kExitOk;  // the reader has left
  }
  (void)export_faulty(*found, faulty, Index{kIndexMax}, options, out);
  return code_of(*found);
}

}  // namespace ringroad::log_tool
