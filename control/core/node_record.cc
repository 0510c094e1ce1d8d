// Each code() is the layout of one value, for writing and for reading (dataplane/base/coder.h).
#include "control/core/node_record.h"

#include <algorithm>
#include <array>
#include <cmath>

#include "absl/strings/escaping.h"
#include "control/core/gossip_message.h"
#include "control/core/message_head.h"
#include "dataplane/base/endpoint_set.h"
#include "dataplane/base/hex.h"
#include "dataplane/base/name.h"

namespace ringroad::control {
namespace {

void for_each_member(auto& record, auto&& take) {
  take(Field::kName, record.identity.name);
  take(Field::kZone, record.identity.zone);
  take(Field::kRegion, record.identity.region);
  take(Field::kVersion, record.identity.version);
  take(Field::kEndpoint, record.identity.endpoint);
  take(Field::kServices, record.services);
  take(Field::kLoad, record.load);
  take(Field::kHears, record.hears);
  take(Field::kSummary, record.summary);
  take(Field::kTrouble, record.trouble);
  take(Field::kBalance, record.balance);
  take(Field::kAudit, record.audit);
  take(Field::kSecondAddress, record.second_addresses);
  take(Field::kHasLeft, record.has_left);
  take(Field::kStreams, record.streams);
  take(Field::kHistory, record.history);
  take(Field::kAgreement, record.agreement);
  take(Field::kIssuer, record.issuer);
  take(Field::kLostFiles, record.lost_files);
  take(Field::kUnsynced, record.unsynced);
  take(Field::kSettings, record.settings);
  take(Field::kClock, record.clock_seconds);
  take(Field::kSilentPaths, record.silent_paths);
  take(Field::kCardTroubles, record.card_troubles);
}

// ---- layouts ----

std::string text_in(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

// A time in units of `unit`.
template <typename C, typename Time>
void code_time(C& c, Time& time, Nanos unit) {
  constexpr std::uint64_t kMax = std::uint64_t{1} << 42;  // of milliseconds: more than a century
  auto count = static_cast<std::uint64_t>(std::max<std::int64_t>(0, time.count / unit.count));
  c.number(count);
  if constexpr (C::kReads) {
    c.require(count <= kMax);
    time = unit * static_cast<std::int64_t>(std::min(count, kMax));
  }
}

// In thousandths. No node reaches the limit, and a higher value would not fit a column.
template <typename C, typename Rate>
void code_rate(C& c, Rate& rate) {
  constexpr std::uint64_t kMax = 1'000'000'000'000'000;
  auto milli = static_cast<std::uint64_t>(std::round(std::clamp(rate * 1'000, 0.0, double{kMax})));
  c.number(milli);
  if constexpr (C::kReads) {
    c.require(milli <= kMax);
    rate = static_cast<double>(milli) / 1'000;
  }
}

template <typename C, std::unsigned_integral T>
void code(C& c, T& number) {
  if constexpr (Coded<T, bool>) {
    code_flag(c, number);
  } else {
    c.number(number);
  }
}

void code(Writer& writer, const std::string& label) {
  RR_CHECK(is_label(label));
  writer.bytes(std::as_bytes(std::span(label)));
}
void code(Reader& reader, std::string& label) {
  label = text_in(reader.take(reader.rest().size()));
  reader.require(is_label(label));
}

template <typename C, Coded<MemberEndpoint> E>
void code(C& c, E& endpoint) {
  for (auto& byte : endpoint.address.bytes) c.number(byte);
  c.number(endpoint.port);
}

template <typename C, Coded<Summary> S>
void code(C& c, S& summary) {
  auto consensus = static_cast<std::uint16_t>(summary.consensus);
  Nanos p99 = summary.round_trip_p99.value_or(Nanos{});
  c.number(summary.problems);
  c.number(summary.applications);
  c.number(summary.links_up);
  c.number(summary.links_waiting);
  c.number(summary.links_configured);
  c.number(consensus);
  c.number(summary.drops_per_second);
  code_rate(c, summary.messages_sent_per_second);
  code_rate(c, summary.messages_received_per_second);
  code_time(c, p99, Nanos{1});
  code_time(c, summary.uptime, milliseconds(1));
  c.number(summary.config_version);
  if constexpr (C::kReads) {
    c.require(summary.applications <= kEndpointsMax && summary.links_configured < kNodesMax &&
              consensus <= static_cast<std::uint16_t>(ConsensusPart::kStopped));
    summary.problems &= kProblemsKnown;
    summary.consensus = ConsensusPart{consensus};
    if (p99 > Nanos{}) summary.round_trip_p99 = p99;
  }
}

template <typename C, Coded<ConsensusTrouble> T>
void code(C& c, T& trouble) {
  c.number(trouble.problems);
  c.number(trouble.leader_changes);
  c.number(trouble.entries_behind);
  code_time(c, trouble.behind_for, milliseconds(1));
  c.number(trouble.arriving_bytes);
  c.number(trouble.arriving_bytes_total);
  code_time(c, trouble.clock_still_for, milliseconds(1));
  code_time(c, trouble.flush_time, microseconds(1));
  code_time(c, trouble.change_waits_for, milliseconds(1));
  c.number(trouble.silent_voters);
  if constexpr (C::kReads) trouble.problems &= kConsensusProblems;
}

template <typename C, Coded<StreamHealth> H>
void code(C& c, H& health) {
  c.number(health.states);
  for (auto* figure : {&health.entries_left, &health.entries_missing, &health.entries_lost,
                       &health.keepers_away, &health.free_bytes}) {
    c.number(*figure);
  }
}

template <typename C, Coded<History> H>
void code(C& c, H& history) {
  c.number(history.id);
  code_flag(c, history.is_byzantine);
}

// Any value is accepted, since a later release may know more of them.
template <typename C, Coded<LostFiles> L>
void code(C& c, L& lost) {
  code_enum(c, lost, 256);
}

// Any stop cause is accepted, since a later release may know more of them.
template <typename C, Coded<ConsensusCounts::Agreement> A>
void code(C& c, A& agreement) {
  code_flag(c, agreement.awaits_history);
  code_enum(c, agreement.stop_cause, 256);
  code_time(c, agreement.commit_waits_for, milliseconds(1));
  c.number(agreement.of_other_history);
  c.reserved(8);
  for (auto* nodes : {&agreement.state_differs_from, &agreement.state_equals,
                      &agreement.streams_differ_from, &agreement.lasting_leaders}) {
    c.number(*nodes);
  }
}

void code(Writer& writer, const SettingValues& settings) {
  RR_CHECK(settings.values.size() <= SettingValues::kCountMax);
  for (const std::uint32_t value : settings.values) writer.number(value);
}
void code(Reader& reader, SettingValues& settings) {
  settings.values.resize(reader.rest().size() / sizeof(std::uint32_t));
  for (std::uint32_t& value : settings.values) reader.number(value);
}

void code(Writer& writer, const BalanceNews& news) { writer.bytes(encode(news)); }
void code(Reader& reader, BalanceNews& news) {
  const std::optional<BalanceNews> read = decode_balance_news(reader.take(reader.rest().size()));
  reader.require(read.has_value());
  if (read) news = *read;
}

void code(Writer& writer, const AuditMark& mark) {
  const std::string hash = bytes_of_hex(mark.hash);
  writer.number(mark.sequence);
  writer.bytes(std::as_bytes(std::span(hash)));
}
void code(Reader& reader, AuditMark& mark) {
  reader.number(mark.sequence);
  reader.require(mark.sequence != 0);
  mark.hash = absl::BytesToHexString(text_in(reader.take(kAuditHashDigits / 2)));
}

template <typename C, Coded<SecondAddress> S>
void code(C& c, S& second) {
  code_node<std::uint16_t>(c, second.node);
  c.reserved(4);
  for (auto& byte : second.address.bytes) c.number(byte);
}

// ---- members that are plain, optional or repeated ----

void write_value(Field field, const auto& value, std::vector<std::byte>& fields) {
  std::array<std::byte, 255> bytes{};
  Writer writer(bytes);
  code(writer, value);
  const std::size_t size = bytes.size() - writer.room();
  if (fields.size() + 2 + size > kFieldsBytesMax) return;
  fields.push_back(static_cast<std::byte>(field));
  fields.push_back(static_cast<std::byte>(size));
  fields.insert(fields.end(), bytes.data(), bytes.data() + size);
}
template <typename T>
void write_member(Field field, const T& member, std::vector<std::byte>& fields) {
  if (member != T{}) write_value(field, member, fields);
}
template <typename T>
void write_member(Field field, const std::optional<T>& member, std::vector<std::byte>& fields) {
  if (member) write_value(field, *member, fields);
}
template <typename T>
void write_member(Field field, const std::vector<T>& member, std::vector<std::byte>& fields) {
  for (const T& each : member) write_value(field, each, fields);
}

template <typename T>
bool read_member(std::span<const std::byte> value, T& member) {
  Reader reader(value);
  T read{};
  code(reader, read);
  if (is_whole(reader)) member = std::move(read);
  return is_whole(reader);
}
template <typename T>
bool read_member(std::span<const std::byte> value, std::optional<T>& member) {
  T read{};
  if (!read_member(value, read)) return false;
  member = std::move(read);
  return true;
}
bool read_member(std::span<const std::byte> value, std::vector<SecondAddress>& member) {
  SecondAddress read;
  if (member.size() == kSecondAddressesMax || !read_member(value, read)) return false;
  member.push_back(read);
  return true;
}

}  // namespace

bool is_label(std::string_view text) {
  const auto is_allowed = [](char c) {
    return is_letter_or_digit(c) || std::string_view("._-+~").find(c) != std::string_view::npos;
  };
  return text.empty() || (text.size() <= kNameBytesMax && is_letter_or_digit(text.front()) &&
                          std::ranges::all_of(text, is_allowed));
}

std::vector<std::byte> encode(const NodeRecord& record) {
  std::vector<std::byte> fields;
  for_each_member(record,
                  [&](Field field, const auto& member) { write_member(field, member, fields); });
  return fields;
}

std::optional<NodeRecord> decode_record(NodeId node, std::span<const std::byte> fields) {
  NodeRecord record;
  for (Reader reader(fields); !reader.rest().empty();) {
    std::uint8_t field = 0, size = 0;
    reader.number(field);
    reader.number(size);
    const std::span<const std::byte> value = reader.take(size);
    if (reader.wrong() != Wrong::kNothing) return std::nullopt;
    for_each_member(record, [&](Field known, auto& member) {
      if (known == Field{field}) read_member(value, member);
    });
  }
  // No node has a link to itself.
  record.hears &= ~node_bit(node);
  record.silent_paths &= ~node_bit(node);
  if (record.summary) {
    record.summary->node = node;
    record.summary->links_up &= ~node_bit(node);
    record.summary->links_waiting &= ~node_bit(node);
  }
  return record;
}

}  // namespace ringroad::control
