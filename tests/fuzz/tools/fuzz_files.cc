// Files that people hand to the tools: a backup, a founding, evidence, a key. Also a snapshot's
// ledger and an entry's envelope. A refusal says why, and what is accepted reads the same once
// written.
#include <sstream>

#include "consensus/byzantine/founding.h"
#include "consensus/byzantine/ledger.h"
#include "consensus/replica/request_table.h"
#include "dataplane/aead/p256.h"
#include "dataplane/base/check.h"
#include "tests/fuzz/input.h"
#include "tools/ringroad-log/backup_commands.h"
#include "tools/ringroad/formats/evidence.h"
#include "tools/ringroad/formats/registry_backup.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace ringroad;
  const std::string_view text{reinterpret_cast<const char*>(data), size};
  const auto expect_reason = [](const auto& read) {
    RR_CHECK(read.ok() || !read.status().message().empty());
  };
  expect_reason(cli::read_backup(text));
  std::stringstream file{std::string(text)}, progress;
  expect_reason(log_tool::check_backup(file, progress));
  expect_reason(cli::check_evidence(nlohmann::json::parse(text, nullptr, false), "input"));
  if (text.starts_with("-----")) {  // OpenSSL takes long to refuse anything
    expect_reason(p256::read_public_key(text));
    expect_reason(p256::PrivateKey::read(text));
  }
  if (size == 4) {  // a change to a valid key, so that no seed has to hold a private one
    static const std::string kKey = p256::make_key();
    std::string key = kKey;
    fuzz::Input(data, size).patch(std::as_writable_bytes(std::span(key)));
    expect_reason(p256::PrivateKey::read(key));
  }
  if (const auto founding = byzantine::read_founding(text); founding.ok()) {
    const auto again = byzantine::read_founding(text_of(*founding));
    RR_CHECK(again.ok() && text_of(*again) == text_of(*founding));
  }
  (void)consensus::read_envelope(std::as_bytes(std::span(text)));
  std::string padded(text);
  padded.resize(byzantine::Ledger::size_bytes());
  if (const auto ledger = byzantine::Ledger::read(std::as_bytes(std::span(padded)))) {
    RR_CHECK(byzantine::Ledger::read(ledger->bytes()).has_value());
  }
  return 0;
}
