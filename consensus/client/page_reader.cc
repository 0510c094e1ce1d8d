#include "consensus/client/page_reader.h"

#include <algorithm>

namespace ringroad {

namespace {
// A waiting read reports a lost leader after this time.
constexpr Nanos kPageWaitTime = seconds(5);
}  // namespace

std::uint32_t entries_in_page(std::size_t bytes_max, std::uint32_t count, std::size_t bytes) {
  const std::size_t fitting = bytes_max * count / bytes;
  return static_cast<std::uint32_t>(
      std::clamp<std::size_t>(fitting - fitting / 16, 1, machine::kScanMax));
}

PageReader::PageReader(RegistryClient& client, std::uint64_t first_tag) : client_(client) {
  for (Part& part : parts_) part.tag = first_tag++;
}

void PageReader::set_source(const machine::Request& read, std::uint8_t consistency) {
  keep_parts(0);
  full_pages_ = 0;
  read_ = read;
  consistency_ = consistency;
}

void PageReader::ask(std::uint64_t position, std::uint32_t limit, Nanos now) {
  Part& part = parts_[used_++];
  part.position = position;
  part.limit = limit;
  part.has_ended = part.has_news = false;
  RegistryQuestion question{.request = read_, .consistency = DIST_REGISTRY_STALE};
  question.request.position = machine::LogPosition{position};
  question.request.limit = limit;
  if (limit == 0) {
    question.consistency = consistency_;
    question.flags = host::kWaits;
  }
  part.place = client_.ask(question, part.tag, now + kPageWaitTime);
}

void PageReader::keep_parts(std::size_t count) {
  for (; used_ > count; --used_) {
    const Part& part = parts_[used_ - 1];
    if (!part.has_ended) client_.forget_at(part.place, part.tag);
  }
}

void PageReader::want(std::uint64_t position, Nanos now) {
  if (used_ > 0 && parts_[0].position == position) return;
  keep_parts(0);
  ask(position, 0, now);
}

bool PageReader::has_result(std::uint64_t position) const {
  return used_ > 0 && parts_[0].position == position && parts_[0].has_news;
}

void PageReader::on_end(const RegistryEnd& end) {
  const auto used = std::span(parts_).first(used_);
  const auto part = std::ranges::find(used, end.tag, &Part::tag);
  if (part == used.end()) return;
  part->has_ended = true;
  part->has_news = end.error == DIST_REGISTRY_OK ? end.reader().answer().count > 0
                                                 : end.error != DIST_REGISTRY_TIMED_OUT;
  part->error = end.error;
  if (part->has_news) part->answer.assign_range(end.body);
  restart_if_at_end();
}

// The next want() then waits at the node.
void PageReader::restart_if_at_end() {
  if (used_ == 0 || !parts_[0].has_ended || parts_[0].has_news) return;
  keep_parts(0);
  full_pages_ = 0;
}

dist_registry_error_t PageReader::take(std::vector<std::byte>& page, Nanos now) {
  page.swap(parts_[0].answer);
  const dist_registry_error_t error = parts_[0].error;
  const machine::AnswerReader reader(page);
  const machine::Answer& answer = reader.answer();
  const std::uint64_t next = reader.next().number;
  const bool is_full =
      error == DIST_REGISTRY_OK && (answer.more || answer.count == parts_[0].limit);
  std::rotate(parts_.begin(), parts_.begin() + 1, parts_.begin() + used_);
  --used_;
  full_pages_ = is_full ? full_pages_ + 1 : 0;
  if (!is_full || parts_[0].position < next) keep_parts(0);
  if (error != DIST_REGISTRY_OK) return error;
  page_bytes_ = std::max(page_bytes_, page.size());
  if (used_ > 0 && parts_[0].position > next) {  // the page had less than was asked for
    ask(next, static_cast<std::uint32_t>(parts_[0].position - next), now);
    std::rotate(parts_.begin(), parts_.begin() + used_ - 1, parts_.begin() + used_);
  }
  const std::uint32_t step = entries_in_page(page_bytes_, answer.count, page.size());
  while (full_pages_ > 1 && used_ < std::min(full_pages_, kPagesMax)) {
    const Part* const last = used_ == 0 ? nullptr : &parts_[used_ - 1];
    ask(last == nullptr ? next : last->position + last->limit, step, now);
  }
  restart_if_at_end();
  want(next, now);
  return error;
}

}  // namespace ringroad
