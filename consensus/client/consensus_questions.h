// Questions to a node's consensus about itself (host::RegistryVerb), and their replies. Functions
// that read take the body of a reply, and refuse one that is too short. Pure.
#pragma once

#include <algorithm>
#include <cstring>
#include <optional>
#include <vector>

#include "consensus/client/registry_client.h"

namespace ringroad {

// The question points to its argument.
inline RegistryQuestion question_of(const host::MembershipRequest& request) {
  return {.verb = host::RegistryVerb::kChange, .body = std::as_bytes(std::span(&request, 1))};
}
inline RegistryQuestion question_of(const host::LogRequest& request) {
  return {.verb = host::RegistryVerb::kLog, .body = std::as_bytes(std::span(&request, 1))};
}
inline RegistryQuestion question_for_evidence(const std::uint16_t& node) {
  return {.verb = host::RegistryVerb::kEvidence, .body = std::as_bytes(std::span(&node, 1))};
}
// Answered by the text of a founding file that lists the current voters. Empty: it is too long.
inline RegistryQuestion question_for_founding() { return {.verb = host::RegistryVerb::kEvidence}; }

inline std::optional<host::ConsensusReport> read_report(machine::Bytes body) {
  if (body.size() < sizeof(host::ConsensusReport)) return std::nullopt;
  host::ConsensusReport report{};
  std::memcpy(&report, body.data(), sizeof report);
  report.stopped[sizeof report.stopped - 1] = '\0';
  return report;
}

// Nothing also if the node has no evidence against that one.
inline std::optional<host::EvidenceRow> read_evidence_row(machine::Bytes body) {
  host::EvidenceRow row{};
  if (body.size() < sizeof row) return std::nullopt;
  std::memcpy(&row, body.data(), sizeof row);
  return row;
}

struct LogRows {
  host::LogPage page;
  std::vector<host::LogRow> rows;
};

inline std::optional<LogRows> read_log_rows(machine::Bytes body, std::uint32_t rows_max) {
  LogRows log{};
  if (body.size() < sizeof log.page) return std::nullopt;
  std::memcpy(&log.page, body.data(), sizeof log.page);
  body = body.subspan(sizeof log.page);
  if (log.page.rows > std::min<std::size_t>(rows_max, body.size() / sizeof(host::LogRow))) {
    return std::nullopt;
  }
  log.rows.resize(log.page.rows);
  for (host::LogRow& row : log.rows) {
    std::memcpy(&row, body.data(), sizeof row);
    row.what[sizeof row.what - 1] = '\0';
    body = body.subspan(sizeof row);
  }
  return log;
}

inline std::vector<host::NameRow> read_names(machine::Bytes body) {
  std::vector<host::NameRow> rows(body.size() / sizeof(host::NameRow));
  for (host::NameRow& row : rows) {
    std::memcpy(&row, body.data(), sizeof row);
    row.name[sizeof row.name - 1] = '\0';
    body = body.subspan(sizeof row);
  }
  return rows;
}

}  // namespace ringroad
