#include "dataplane/client/log_reader.h"

namespace ringroad::client {

LogReader::LogReader(RegistryClient& client) : pages_(client, kTagBit) {
  pages_.set_source({.kind = machine::Kind::kReadLog}, DIST_REGISTRY_LINEARIZABLE);
}

void LogReader::want(std::uint64_t position, Nanos now) {
  if (position != 0 && !is_in_page(position)) pages_.want(position, now);
}

void LogReader::set_page(std::uint64_t position, std::vector<std::byte>& body) {
  page_.swap(body);
  const machine::AnswerReader reader(page_);
  rest_ = reader.rest();
  next_ = position;
  end_ = position + reader.answer().count;
}

LogReader::Result LogReader::take(std::uint64_t position, std::span<dist_registry_entry_t> entries,
                                  Nanos now) {
  if (!is_in_page(position)) {
    if (!pages_.has_result(position)) return {};
    if (const auto error = pages_.take(spare_, now); error != DIST_REGISTRY_OK)
      return {.error = error, .compacted = machine::AnswerReader(spare_).answer().value};
    set_page(position, spare_);
  }
  Result result;
  for (; result.count < entries.size() && next_ < end_; ++next_) {
    Reader reader(rest_);
    machine::LogItem item;
    code(reader, item);
    if (reader.wrong() != Wrong::kNothing) {
      end_ = next_;
      return result.count > 0 ? result : Result{.error = DIST_REGISTRY_BAD_REQUEST};
    }
    rest_ = reader.rest();
    entries[result.count++] = {
        .position = item.position.value, .data = item.payload.data(), .size = item.payload.size()};
  }
  return result;
}

}  // namespace ringroad::client
