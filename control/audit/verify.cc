#include "control/audit/verify.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <system_error>

#include "control/tls/sha256.h"
#include "dataplane/base/limits.h"
#include "dataplane/system/text.h"

namespace ringroad::control {
namespace {

std::uint64_t number_in(const AuditFields& fields, const char* key) {
  const auto found = fields.find(key);
  return found != fields.end() && found->is_number_unsigned() ? found->get<std::uint64_t>() : 0;
}

std::string field_text(const AuditFields& fields, const char* key) {
  const auto found = fields.find(key);
  return found != fields.end() && found->is_string() ? found->get<std::string>() : "";
}

class Verifier {
 public:
  Verifier(const std::vector<AuditWitness>& witnesses, const AuditBeginnings& beginnings)
      : witnesses_(witnesses), beginnings_(beginnings) {}

  // False: a fault was found, and no more is wanted.
  bool take(std::string_view line, bool is_whole);
  // What comes now is from the next file. A line that was cut short ends with the one before.
  void begin_file();
  AuditVerdict end();

 private:
  bool fail(std::string fault) {
    verdict_.fault = std::move(fault);
    return false;
  }
  void begin_at(const AuditRecord& record);
  void check_end();
  bool resolve_doubt(const AuditRecord& record);
  bool follows(const AuditRecord& record);
  bool take_loose(const AuditRecord& record);
  bool agrees_with_witnesses(const AuditRecord& record);
  void note(const AuditRecord& record);

  const std::vector<AuditWitness>& witnesses_;
  const AuditBeginnings& beginnings_;
  AuditVerdict verdict_;
  std::optional<std::uint64_t> given_first_;  // by the caller
  std::uint64_t kept_from_ = 1;               // by the log's own deletions
  std::optional<std::string> loose_;          // lines that are none, since the last that is one
  // The last line does not continue the one before it. The next tells which of them was changed.
  bool is_in_doubt_ = false;
};

std::string either_changed(std::uint64_t sequence) {
  return cat("line ", sequence, ", or the one before it, was changed");
}

std::string unreadable(std::uint64_t sequence) {
  return cat("line ", sequence, " was changed, or put there: it cannot be read");
}

std::string removed(std::uint64_t first, std::uint64_t last) {
  if (first == last) return cat("line ", first, " was removed");
  return cat("lines ", first, " to ", last, " were removed");
}

bool Verifier::take(std::string_view line, bool is_whole) {
  const auto record = is_whole ? read_audit_record(line) : std::nullopt;
  if (!record) {
    loose_ = loose_ ? cat(*loose_, "\n", line) : std::string(line);
    verdict_.ends_torn = !is_whole;
    // As much as control looks back for the last whole line.
    if (loose_->size() <= 1024 * 1024) return true;
    return fail(unreadable(verdict_.last.sequence + 1));
  }
  if (is_in_doubt_) return resolve_doubt(*record);
  if (verdict_.last.sequence == 0) begin_at(*record);
  if (!take_loose(*record) || !follows(*record) || !agrees_with_witnesses(*record)) return false;
  note(*record);
  return true;
}

void Verifier::begin_file() {
  if (!verdict_.ends_torn) return;
  loose_.reset();
  verdict_.ends_torn = false;
  ++verdict_.torn;
}

// The first record that is there. What it says of the line before it has to be believed.
void Verifier::begin_at(const AuditRecord& record) {
  const bool is_behind_text = loose_ && record.event != "torn";  // which stands for a line
  const std::uint64_t sequence = record.mark.sequence;
  if (sequence <= 1 || record.before == verdict_.last.hash) return;
  verdict_.first = is_behind_text ? sequence - 1 : sequence;
  verdict_.last = {.sequence = verdict_.first - 1, .hash = record.before};
  auto given = beginnings_.find(record.node);
  if (given == beginnings_.end()) given = beginnings_.find(kNoNode);
  if (given != beginnings_.end()) given_first_ = given->second;
}

// If the last line is the one that this one names, the line before it is another than it was.
bool Verifier::resolve_doubt(const AuditRecord& record) {
  const AuditMark& last = verdict_.last;
  const bool is_last_right = record.before == last.hash;
  return fail(is_last_right ? cat("line ", last.sequence - 1, " was changed")
                            : either_changed(last.sequence));
}

bool Verifier::follows(const AuditRecord& record) {
  const AuditMark& last = verdict_.last;
  const std::uint64_t expected = last.sequence + 1;
  const bool continues = record.before == last.hash;
  if (record.mark.sequence != expected) {
    if (continues) return fail(cat("line ", expected, " was changed"));
    if (record.mark.sequence < expected) {
      return fail(cat("line ", record.mark.sequence, " stands again behind line ", last.sequence));
    }
    return fail(removed(expected, record.mark.sequence - 1));
  }
  if (verdict_.node != kNoNode && record.node != verdict_.node) {
    return fail(cat("line ", expected, " was changed: it is of node ", record.node.value));
  }
  if (!continues && expected == 1) return fail("line 1 was changed");
  is_in_doubt_ = !continues;
  return true;
}

// A text that is not a record must be a record cut short. The next record names it.
bool Verifier::take_loose(const AuditRecord& record) {
  const bool names_torn = record.event == "torn";
  const bool is_behind_head = verdict_.first > 1 && record.mark.sequence == verdict_.first;
  if (!loose_ && (!names_torn || is_behind_head)) return true;
  if (!names_torn) return fail(unreadable(verdict_.last.sequence + 1));
  if (!loose_ || sha256_hex(*loose_) != field_text(record.fields, "sha256")) {
    return fail(
        cat("the torn line that line ", record.mark.sequence, " names was changed or removed"));
  }
  loose_.reset();
  verdict_.ends_torn = false;
  ++verdict_.torn;
  return true;
}

bool Verifier::agrees_with_witnesses(const AuditRecord& record) {
  for (const AuditWitness& witness : witnesses_) {
    if (witness.about != record.node || witness.mark.sequence != record.mark.sequence) continue;
    if (witness.mark.hash == record.mark.hash) continue;
    return fail(cat("line ", record.mark.sequence, ", or one before it, was changed: node ",
                    witness.witness.value, " knew another one at ", printable(witness.time)));
  }
  return true;
}

void Verifier::note(const AuditRecord& record) {
  verdict_.node = record.node;
  verdict_.last = record.mark;
  verdict_.lost += number_in(record.fields, "lost");
  if (record.event == kAuditDeletion) {
    kept_from_ = std::max(kept_from_, number_in(record.fields, kAuditKeptFromKey));
  }
  if (record.event != "peer") return;
  const std::uint64_t peer = number_in(record.fields, "peer");
  AuditWitness heard{
      .witness = record.node,
      .about = NodeId{static_cast<std::uint16_t>(std::min<std::uint64_t>(peer, kNodesMax + 1))},
      .mark = {.sequence = number_in(record.fields, "last"),
               .hash = field_text(record.fields, "hash")},
      .time = field_text(record.fields, "time")};
  verdict_.witnessed.push_back(std::move(heard));
}

void Verifier::check_end() {
  const AuditMark& last = verdict_.last;
  if (is_in_doubt_) {
    verdict_.fault = either_changed(last.sequence);
    return;
  }
  const AuditWitness* latest = nullptr;
  for (const AuditWitness& witness : witnesses_) {
    const bool knows_more = witness.about == verdict_.node && witness.mark.sequence > last.sequence;
    if (!knows_more) continue;
    if (latest == nullptr || witness.mark.sequence > latest->mark.sequence) latest = &witness;
  }
  if (latest != nullptr) {
    verdict_.fault =
        cat("all behind line ", last.sequence, " is cut off: node ", latest->witness.value,
            " knew line ", latest->mark.sequence, " at ", printable(latest->time));
  } else if (verdict_.node == kNoNode) {
    verdict_.fault = "no line of an audit log is there";
  } else if (loose_ && !verdict_.ends_torn) {
    verdict_.fault = unreadable(last.sequence + 1);
  }
}

AuditVerdict Verifier::end() {
  if (verdict_.fault.empty()) check_end();
  if (const std::uint64_t expected = given_first_.value_or(kept_from_); expected < verdict_.first) {
    verdict_.lacks_only_head = verdict_.fault.empty();
    verdict_.fault = cat(removed(expected, verdict_.first - 1),
                         verdict_.lacks_only_head ? "" : "; ", verdict_.fault);
  }
  return std::move(verdict_);
}

// Whoever verifies the file tells why it cannot be read.
std::optional<AuditRecord> first_audit_record(const std::string& path) {
  std::optional<AuditRecord> first;
  (void)for_each_line(path, [&](std::string_view line, bool is_whole) {
    if (is_whole) first = read_audit_record(line);
    return !first;
  });
  return first;
}

bool is_plain_file(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::is_regular_file(path, ignored);
}

// A pipe is not looked at, since it can be read only once.
bool follows_own_rotation(const std::string& path) {
  const auto first = is_plain_file(path) ? first_audit_record(path) : std::nullopt;
  return first && first->event == kAuditRotation && first->fields.contains(kAuditFilesKeptKey);
}

}  // namespace

std::vector<std::string> with_rotated_files(const std::vector<std::string>& paths) {
  std::vector<std::string> all;
  for (const std::string& path : paths) {
    const auto is_older = [&](const std::string& other) { return other.starts_with(path + "."); };
    if (std::ranges::none_of(paths, is_older) && follows_own_rotation(path)) {
      for (int number = kAuditFilesKept; number > 0; --number) {
        std::string old = rotated_audit_file(path, number);
        if (is_plain_file(old)) all.push_back(std::move(old));
      }
    }
    all.push_back(path);
  }
  return all;
}

absl::StatusOr<AuditVerdict> verify_audit_log(const std::vector<std::string>& paths,
                                              const std::vector<AuditWitness>& witnesses,
                                              const AuditBeginnings& beginnings) {
  Verifier verifier(witnesses, beginnings);
  bool is_right = true;
  for (const std::string& path : paths) {
    if (!is_right) break;
    verifier.begin_file();
    absl::Status status = for_each_line(path, [&](std::string_view line, bool is_whole) {
      is_right = verifier.take(line, is_whole);
      return is_right;
    });
    if (!status.ok()) return status;
  }
  return verifier.end();
}

std::vector<std::vector<std::string>> part_audit_logs(const std::vector<std::string>& paths) {
  std::vector<std::vector<std::string>> logs;
  std::map<NodeId, std::size_t> latest;  // the index of each node's log
  for (const std::string& path : paths) {
    const std::optional<AuditRecord> first = first_audit_record(path);
    const NodeId node = first ? first->node : kNoNode;
    if (!first || first->mark.sequence == 1 || !latest.contains(node)) {
      latest[node] = logs.size();
      logs.emplace_back();
    }
    logs[latest[node]].push_back(path);
  }
  return logs;
}

}  // namespace ringroad::control
