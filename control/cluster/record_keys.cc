#include "control/cluster/record_keys.h"

#include <ranges>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "control/tls/signature.h"
#include "dataplane/system/clock.h"

namespace ringroad::control {
namespace {

constexpr Nanos kPatience = seconds(2);
// A signature ends with its certificate. Its author then has to notice, and sign again.
constexpr Nanos kCheckLasts = seconds(3'600);
constexpr std::uint32_t kPageItems = 256;

// Without certificates anybody can pose as any node, so claims need no proof, and nothing else can
// have one.
RecordEntry check_entry(const std::string& key, const std::string& value, std::uint64_t revision,
                        const RecordKeys::Signer& signer) {
  RecordEntry entry = parse_record_entry(key, value, revision);
  if (entry.author == kNoNode) return entry;
  const std::size_t end = std::min(value.rfind('\n'), value.size());
  const std::string text = value.substr(0, end), data = absl::StrCat(key, "\n", text);
  entry = parse_record_entry(key, text, revision);
  std::string signature;
  const bool is_proven = signer.credentials == nullptr
                             ? entry.name.starts_with(kClaims)
                             : data.size() <= kSignedBytesMax &&
                                   absl::Base64Unescape(value.substr(end), &signature) &&
                                   check_signature(*signer.credentials, signer.cluster, signer.self,
                                                   data, signature, Signed::kRecord)
                                           .value_or(kNoNode) == entry.author;
  if (!is_proven) entry.content.reset();
  return entry;
}

// Nothing: it cannot be signed.
std::optional<std::string> value_of(const RecordWrite& write, const RecordKeys::Signer& signer) {
  if (!write.content) return "";
  const std::string text = record_text(*write.content);
  if (write.author == kNoNode) return text;
  if (signer.credentials == nullptr) {
    return write.name.starts_with(kClaims) ? std::optional(text + "\n") : std::nullopt;
  }
  const std::string data = absl::StrCat(record_key(write.name, write.author), "\n", text);
  if (data.size() > kSignedBytesMax) return std::nullopt;
  const auto signature = make_signature(*signer.credentials, data, Signed::kRecord);
  if (!signature.ok()) return std::nullopt;
  return absl::StrCat(text, "\n", absl::Base64Escape(*signature));
}

machine::Request swap_request(const RecordWrite& write, const std::string& key,
                              const std::string& value) {
  const int condition = write.revision == 0 ? machine::kIfAbsent : machine::kIfRevision;
  return {
      .kind = machine::Kind::kCompareAndSwap,
      .flags = static_cast<std::uint16_t>(condition | (write.content ? 0 : machine::kThenDelete)),
      .key = bytes_in(key),
      .value = bytes_in(value),
      .revision = machine::Revision{write.revision}};
}

}  // namespace

asio::awaitable<std::optional<std::vector<RecordKeys::Item>>> RecordKeys::read_items() {
  std::string from(host::kRecordKeys), end = from;
  ++end.back();
  std::vector<Item> items;
  std::optional<machine::Revision> first_page;
  for (;;) {
    const RegistryQuestion question{.request = {.kind = machine::Kind::kRange,
                                                .key = bytes_in(from),
                                                .end = bytes_in(end),
                                                .limit = kPageItems},
                                    .consistency = DIST_REGISTRY_STALE,
                                    .flags = host::kOfRecord};
    const RegistryReply reply = co_await link_.ask(question, kPatience);
    if (!reply.ok()) co_return std::nullopt;
    machine::AnswerReader page = reply.reader();
    if (!first_page) first_page = page.answer().revision;
    const std::size_t before = items.size();
    for (machine::KeyItem item; page.take(item);) {
      if (item.modified > *first_page) co_return std::nullopt;  // it has changed between two pages
      from = text_in(item.key);
      items.push_back({from.substr(host::kRecordKeys.size()), std::string(text_in(item.value)),
                       item.modified.value});
    }
    if (!page.answer().more || items.size() == before) co_return items;
    if (from.size() < machine::kKeyBytesMax) {
      from.push_back('\0');
    } else {
      from.back() = static_cast<char>(from.back() + 1);
    }
  }
}

asio::awaitable<std::optional<std::vector<RecordEntry>>> RecordKeys::read(Signer signer) {
  std::optional<std::vector<Item>> items = co_await read_items();
  if (!items) co_return std::nullopt;
  if (const Nanos now = monotonic_now(); now >= checked_until_) {
    checked_.clear();
    checked_until_ = now + kCheckLasts;
  }
  const auto checked = std::make_shared<std::map<std::string, RecordEntry>>();
  std::vector<Item> changed;
  for (Item& item : *items) {
    const auto known = checked_.find(item.key);
    if (known != checked_.end() && known->second.revision == item.revision) {
      checked->insert(*known);
    } else {
      changed.push_back(std::move(item));
    }
  }
  if (!changed.empty()) {
    Work work = [checked, changed = std::move(changed), signer]() -> RpcResult {
      for (const Item& item : changed)
        (*checked)[item.key] = check_entry(item.key, item.text, item.revision, signer);
      return nlohmann::json();
    };
    const RpcResult done = co_await worker_.run(std::move(work));
    if (std::holds_alternative<RpcError>(done)) co_return std::nullopt;
  }
  checked_ = std::move(*checked);
  co_return std::ranges::to<std::vector>(std::views::values(checked_));
}

asio::awaitable<dist_registry_error_t> RecordKeys::write(std::vector<RecordWrite> writes,
                                                         Signer signer) {
  const auto values = std::make_shared<std::vector<std::optional<std::string>>>();
  Work work = [values, writes, signer]() -> RpcResult {
    for (const RecordWrite& write : writes) values->push_back(value_of(write, signer));
    return nlohmann::json();
  };
  const RpcResult done = co_await worker_.run(std::move(work));
  if (std::holds_alternative<RpcError>(done)) co_return DIST_REGISTRY_BUSY;

  dist_registry_error_t error = DIST_REGISTRY_OK;
  std::vector<std::string> keys(writes.size());
  std::vector<RegistryQuestion> questions;
  for (std::size_t i = 0; i < writes.size(); ++i) {
    const RecordWrite& write = writes[i];
    const std::optional<std::string>& value = (*values)[i];
    if (!value) {
      error = DIST_REGISTRY_INVALID_ARGUMENT;
      continue;
    }
    keys[i] = std::string(host::kRecordKeys) + record_key(write.name, write.author);
    questions.push_back(
        {.request = swap_request(write, keys[i], *value), .flags = host::kOfRecord});
  }
  const std::vector<RegistryReply> replies = co_await link_.ask_all(questions, kPatience, nullptr);
  for (const RegistryReply& reply : replies) {
    if (error == DIST_REGISTRY_OK) error = reply.error;
  }
  co_return error;
}

}  // namespace ringroad::control
