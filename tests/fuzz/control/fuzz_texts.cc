// Control's small parsers, each with the whole input: a browser's request, a client's name, a line
// of an audit log, a peer's trace and load, the cluster's record, a key to change, and the answers
// of consensus.
#include "consensus/client/consensus_questions.h"
#include "control/audit/record.h"
#include "control/cluster/record_keeper.h"
#include "control/core/balance_news.h"
#include "control/core/trace_message.h"
#include "control/http/http_visit.h"
#include "control/tls/remote_peer.h"
#include "control/tls/trust_file.h"
#include "dataplane/base/check.h"
#include "dataplane/config/edit.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace ringroad;
  using namespace ringroad::control;
  const std::string_view text{reinterpret_cast<const char*>(data), size};
  const std::span<const std::byte> bytes = std::as_bytes(std::span(text));
  (void)parse_http_request(text);
  RR_CHECK(!parse_uri(text) || text.starts_with("spiffe://"));
  RR_CHECK(parse_trust(print_trust(parse_trust(text))) == parse_trust(text));
  const std::string_view key = text.substr(0, text.find('\n'));
  const RecordEntry entry = parse_record_entry(key, text.substr(std::min(key.size() + 1, size)), 1);
  RR_CHECK(record_key(entry.name, entry.author) == key);
  (void)Record({entry}, {.voters = 3, .is_byzantine = size % 2 == 0}).tokens();
  (void)node_named_in(key);
  (void)parse_token_terms(std::string(text));
  (void)parse_config_key(std::string(key));
  (void)edit_config(R"({"a": [{"b": 1}]})", "", std::string(key),
                    size % 2 == 0 ? std::optional<nlohmann::json>(1) : std::nullopt);
  (void)read_audit_record(text);
  if (const auto trace = decode_trace_message(bytes)) {
    const auto again = decode_trace_message(encode(*trace));
    RR_CHECK(again && encode(*again) == encode(*trace));
  }
  (void)decode_balance_news(bytes);
  (void)read_report(bytes);
  (void)read_evidence_row(bytes);
  (void)read_log_rows(bytes, 16);
  RR_CHECK(read_names(bytes).size() * sizeof(host::NameRow) <= size);
  return 0;
}
