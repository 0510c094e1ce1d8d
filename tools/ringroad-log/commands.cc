#include "tools/ringroad-log/commands.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "consensus/log/identity.h"
#include "consensus/log/log_writer.h"
#include "consensus/log/posix_file_system.h"
#include "consensus/log/recovery.h"
#include "dataplane/system/typed_words.h"
#include "tools/ringroad-log/founding_commands.h"
#include "tools/ringroad-log/report.h"

namespace ringroad::log_tool {

namespace {

using nlohmann::json;
using namespace raft;
using namespace raft::durable;

absl::StatusOr<Recovered> look(FileSystem& files) {
  auto recovered = recover(files);
  if (recovered.ok() && recovered->standing == Standing::kFresh) {
    return absl::NotFoundError("there is no log in this folder");
  }
  return recovered;
}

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

}  // namespace

int fail(const absl::Status& status, std::ostream& err) {
  const std::string text = with_short_words(std::string{status.message()}, words_of_process());
  err << "ringroad-log: " << text << "\n";
  return absl::IsNotFound(status) ? kExitNotFound : kExitFailed;
}

int fail_to_format(const absl::Status& status, const std::string& folder, std::ostream& err) {
  if (!absl::IsAlreadyExists(status)) return fail(status, err);
  err << "ringroad-log: " << folder << ": there is a log already: ringroad-log inspect " << folder
      << "\n";
  return kExitFailed;
}

int format(const FormatOptions& options, std::ostream& out, std::ostream& err) {
  if (options.mode == "byzantine") return format_from_founding(options, out, err);
  if (!options.founding.empty() || !options.key.empty()) {
    err << "ringroad-log: " << (options.founding.empty() ? "--key" : "--founding")
        << ": is for the Byzantine mode\n  mend: add --mode byzantine\n";
    return kExitUsage;
  }
  if (options.members.empty()) {
    err << "ringroad-log: --members is required\n"
           "  mend: name the cluster's first members, like --members 1,2,3\n";
    return kExitUsage;
  }
  const std::string cluster = options.cluster.value_or(kDefaultCluster);
  ConfState members;
  for (const std::uint32_t member : options.members) {
    const NodeId id{static_cast<std::uint16_t>(member)};
    if (members.voters.contains(id)) {
      err << "ringroad-log: --members: " << member << " stands there twice\n";
      return kExitUsage;
    }
    members.voters.insert(id);
  }
  auto files = PosixFileSystem::create(options.folder);
  if (!files.ok()) return fail(files.status(), err);
  const NodeId node{static_cast<std::uint16_t>(options.node)};
  const absl::Status status =
      durable::format(**files, {}, {.cluster = cluster, .node = node, .incarnation = 1}, members);
  if (!status.ok()) return fail_to_format(status, options.folder, err);
  out << options.folder << ": node " << options.node << " of cluster \"" << cluster
      << "\", first members " << absl::StrJoin(options.members, ", ") << "\n";
  return kExitOk;
}

int inspect(FileSystem& files, const Options& options, std::ostream& out, std::ostream& err) {
  const auto found = look(files);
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
  const auto found = look(files);
  if (!found.ok()) return fail(found.status(), err);
  const Recovered& recovered = *found;
  if (options.is_json) {
    const json report = to_json(recovered);
    json answer;
    for (const char* key : {"standing", "entries", "faulty", "damages", "awaited_index"}) {
      answer[key] = report[key];
    }
    if (report.contains("why")) answer["why"] = report["why"];
    answer["intact"] = recovered.is_intact();
    out << answer.dump(2) << "\n";
    return code_of(*found);
  }
  if (recovered.standing == Standing::kDamaged) out << "damaged: " << recovered.why << "\n";
  for (const Damage& damage : recovered.damages) out << "damaged: " << describe(damage) << "\n";
  for (const IndexRange& range : recovered.faulty) {
    out << "faulty: entries " << range.first.value << " to " << range.last.value << "\n";
  }
  if (code_of(*found) == kExitOk) {
    out << "intact: entries " << recovered.first_index().value << " to "
        << recovered.last_index().value << ", " << recovered.segments.size() << " segments, "
        << (recovered.snapshot.empty()
                ? "no snapshot"
                : absl::StrCat("a snapshot up to ", recovered.snapshot.index.value))
        << "\n";
  }
  return code_of(*found);
}

int export_entries(FileSystem& files, const Options& options, std::ostream& out,
                   std::ostream& err) {
  const auto found = look(files);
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
