// How the index finds the entries of a filter from level 6 on: by their subjects where that is
// cheaper than looking at each entry.
#include <algorithm>

#include "consensus/machine/entry_index.h"
#include "consensus/machine/entry_scan.h"

namespace ringroad::machine {
namespace {

// Removes the parts before the first wildcard from the pattern, and returns them.
std::string_view take_literal(std::string_view& pattern) {
  std::string_view literal = pattern;
  for (std::string_view rest = pattern; !rest.empty(); pattern = rest) {
    if (const std::string_view part = take_part(rest); part == "*" || part == ">") break;
  }
  literal.remove_suffix(pattern.size());
  if (pattern.empty() && literal.ends_with('.')) literal.remove_suffix(1);
  return literal;
}

// No subject between `subject` and the result matches the pattern. Nothing: no later one does.
std::optional<std::string> next_possible(std::string_view pattern, std::string_view subject) {
  for (std::size_t at = 0;;) {
    const std::string_view literal = take_literal(pattern), rest = subject.substr(at);
    if (!rest.starts_with(literal)) {
      if (rest < literal) return std::string(subject.substr(0, at)).append(literal);
      if (at == 0) return std::nullopt;
      return std::string(subject.substr(0, at - 1)).append(1, '.' + 1);
    }
    at = subject.find('.', at + literal.size()) + 1;
    if (take_part(pattern) != "*" || at == 0) return std::string();
  }
}

std::optional<std::string> next_possible(Bytes filter, Bytes subject) {
  std::optional<std::string> least;
  for (std::string_view rest = text_in(filter); !rest.empty();) {
    auto next = next_possible(take_pattern(rest), text_in(subject));
    if (next && (!least || *next < *least)) least = std::move(next);
  }
  return least;
}

}  // namespace

std::optional<Blob> EntryIndex::for_each_subject(StreamId stream, Bytes filter, Bytes from,
                                                 std::uint64_t work_max,
                                                 SubjectVisitor visit) const {
  const std::uint64_t begun = work_->done();
  auto at = subjects_.lower_bound(std::pair{stream, from});
  while (at != subjects_.end() && at->first.first == stream) {
    const Blob& subject = at->first.second;
    const std::uint64_t used = work_->done() - begun, cost = match_work(filter, subject.bytes());
    if (used >= work_max || (used > 0 && work_->is_spent())) return subject;
    work_->add(2 * cost);
    if (passes(filter, subject.bytes())) {
      visit(subject, at->second);
      ++at;
      continue;
    }
    work_->add(2 * cost);
    const auto next = next_possible(filter, subject.bytes());
    if (!next) break;
    const std::pair wanted{stream, bytes_in(*next)};
    ++at;
    if (at != subjects_.end() && NameInStreamLess{}(at->first, wanted)) {
      work_->add(2 * kLookupWork);
      at = subjects_.lower_bound(wanted);
    }
  }
  return std::nullopt;
}

// Merges the blocks of the filter's subjects. False: finding these takes more than `work_max`.
bool EntryIndex::scan_by_subjects(StreamId stream, Bytes filter, std::uint64_t work_max, Scan& scan,
                                  Visitor visit) const {
  using Row = std::pair<std::uintptr_t, std::uint64_t>;
  std::vector<Row> next_blocks;  // a heap, with one row for each subject
  const auto is_later = [&](const Row& a, const Row& b) {
    return scan.is_backwards ? a.second < b.second : a.second > b.second;
  };
  // Backwards, it finds the last block before `bound`.
  const auto push_next = [&](std::uintptr_t name, std::uint64_t bound) {
    work_->add(2 * kLookupWork);
    auto at = blocks_.lower_bound(Row{name, bound});
    if (at == (scan.is_backwards ? blocks_.begin() : blocks_.end())) return;
    if (scan.is_backwards) --at;
    if (at->first != name) return;
    next_blocks.push_back(*at);
    std::ranges::push_heap(next_blocks, is_later);
  };
  const auto push_first = [&](const Blob& subject, std::uint64_t) {
    push_next(address_of(subject),
              scan.position / IndexedEntry::kBlock + (scan.is_backwards ? 1 : 0));
  };
  if (for_each_subject(stream, filter, {}, work_max, push_first)) return false;
  for (std::vector<std::uintptr_t> names; !next_blocks.empty(); names.clear()) {
    const std::uint64_t number = next_blocks.front().second;
    for (; !next_blocks.empty() && next_blocks.front().second == number; next_blocks.pop_back()) {
      names.push_back(next_blocks.front().first);
      std::ranges::pop_heap(next_blocks, is_later);
    }
    const auto visit_own = [&](std::uint64_t position, const IndexedEntry& entry) {
      return std::ranges::find(names, address_of(entry.subject)) == names.end() ||
             visit(position, entry);
    };
    work_->add(kRowWork);
    if (!scan_block(number, *find({stream, number}), scan, 0, visit_own)) return true;
    for (const std::uintptr_t name : names) push_next(name, number + (scan.is_backwards ? 0 : 1));
  }
  scan.position = scan.end;
  return true;
}

// Most entries may pass, or the filter may have very many subjects. So this begins with the
// entries. After a run of misses it tries the subjects, with an effort in proportion to that run.
void EntryIndex::scan_bounded(StreamId stream, Bytes filter, Scan& scan, Visitor visit) const {
  const auto visit_counted = [&](std::uint64_t position, const IndexedEntry& entry) {
    work_->add(1);
    if (!visit(position, entry)) return false;
    if (work_->is_spent()) scan.budget = 0;
    return true;
  };
  if (is_literal(filter)) return scan_subject(stream, filter, scan, 0, visit_counted);
  std::uint64_t missed = 0;
  for (std::uint64_t missed_max = 32;; missed_max *= 12) {
    bool tries_subjects = false;
    const auto visit_passing = [&](std::uint64_t position, const IndexedEntry& entry) {
      tries_subjects = missed >= missed_max;
      if (tries_subjects) return false;
      const std::uint64_t cost = match_work(filter, entry.subject.bytes());
      work_->add(cost);
      if (passes(filter, entry.subject.bytes())) {
        missed = 0;
        return visit_counted(position, entry);
      }
      missed += cost;
      if (work_->is_spent()) scan.budget = 0;
      return true;
    };
    scan_entries(map_, stream, scan, 0, visit_passing);
    if (!tries_subjects || scan_by_subjects(stream, filter, 4 * missed, scan, visit_counted))
      return;
  }
}

}  // namespace ringroad::machine
