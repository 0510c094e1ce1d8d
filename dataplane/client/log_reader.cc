#include "dataplane/client/log_reader.h"

#include <utility>

namespace ringroad::client {

namespace {
// A waiting read reports a lost leader after this time.
constexpr Nanos kWaitTime = seconds(5);
}  // namespace

void LogReader::want(std::uint64_t position, Nanos now) {
  if (position == 0 || is_in_page(position) || asked_ == position) return;
  if (asked_ != 0 && !error_) client_.forget_at(place_, kTag);
  asked_ = position;
  error_.reset();
  place_ = client_.ask(
      {.request = {.kind = machine::Kind::kReadLog, .position = machine::LogPosition{position}},
       .flags = host::kWaits},
      kTag, now + kWaitTime);
}

bool LogReader::has_result(std::uint64_t position) const {
  return is_in_page(position) || (asked_ == position && error_);
}

void LogReader::on_end(const RegistryEnd& end) {
  const bool has_news = end.error == DIST_REGISTRY_OK ? end.reader().answer().count > 0
                                                      : end.error != DIST_REGISTRY_TIMED_OUT;
  if (!has_news) {
    asked_ = 0;
    return;
  }
  error_ = end.error;
  answer_.assign_range(end.body);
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
    if (asked_ != position || !error_) return {};
    asked_ = 0;
    if (*error_ != DIST_REGISTRY_OK)
      return {.error = *error_, .compacted = machine::AnswerReader(answer_).answer().value};
    set_page(position, answer_);
    want(end_, now);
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
