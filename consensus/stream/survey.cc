#include "consensus/stream/survey.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "consensus/machine/planted.h"
#include "consensus/machine/stream_names.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::stream {

namespace {

using Is = Finding::Is;

std::string entries_text(std::uint64_t count) {
  return absl::StrCat(count, count == 1 ? " entry" : " entries");
}

// Names the first few.
class StreamList {
 public:
  void add(const machine::Blob& name, const machine::Stream& stream) {
    if (++count_ > kNamedMax) return;
    absl::StrAppend(&text_, text_.empty() ? "" : ", ", machine::stream_words(text_in(name.bytes())),
                    " (", entries_text(stream.last + 1 - stream.first), ")");
  }
  bool empty() const { return count_ == 0; }
  std::string text() const {
    return count_ <= kNamedMax ? text_ : absl::StrCat(text_, " and ", count_ - kNamedMax, " more");
  }

 private:
  static constexpr std::uint64_t kNamedMax = 8;
  std::string text_;
  std::uint64_t count_ = 0;
};

}  // namespace

void Survey::require(raft::Index index) {
  if (index <= index_) return;
  index_ = index;
  reports_.clear();
}

void Survey::on_report(NodeId from, const PeerMessage& report) {
  if (report.token == index_.value) reports_[from] = {report.first, report.last, report.stream};
}

Finding Survey::on_member(NodeId member, const machine::Streams& streams) const {
  const std::string node = absl::StrCat("node ", member.value);
  const auto found = reports_.find(member);
  if (found == reports_.end()) {
    return {Is::kStuck,
            absl::StrCat(node, " has not said whether it has all entries of its streams; ",
                         "next: ringroad raft status --", node)};
  }
  const Report& report = found->second;
  if (report.entries_missing > 0) {
    const auto at = streams.find(report.stream);
    const std::string of = at == streams.map().end()
                               ? ""
                               : ", some of " + machine::stream_words(text_in(at->first.bytes()));
    return {Is::kStuck,
            absl::StrCat(node, " lacks ", entries_text(report.entries_missing), of,
                         ", and cannot fetch or store them; fix: start the members that are down, "
                         "or free some space on its disk")};
  }
  if (report.entries_left == 0) return {};
  return {Is::kInProgress, absl::StrCat(node, " has ", entries_text(report.entries_left),
                                        " left to check or fetch")};
}

Finding Survey::on_promotion(NodeId learner, const machine::Streams& streams) const {
  if (planted(machine::Bug::kRemovalUnchecked)) return {};
  return on_member(learner, streams);
}

Finding Survey::on_removal(NodeId leaving, raft::NodeSet linked, const machine::Streams& streams,
                           const Placement& placement) const {
  if (planted(machine::Bug::kRemovalUnchecked) && !streams.has_few_copies()) return {};
  const raft::NodeSet staying = linked - raft::NodeSet{leaving};
  Finding worst;
  for (const NodeId member : staying) {
    if (Finding one = on_member(member, streams); one.is > worst.is) worst = std::move(one);
  }
  StreamList only_there, at_risk;
  for (const auto& [name, stream] : streams.map()) {
    if (stream.first > stream.last || machine::home_of(name.bytes(), stream.id) != stream.id)
      continue;
    const raft::NodeSet keepers = placement.keepers(name, stream);
    const raft::NodeSet others = keepers - raft::NodeSet{leaving};
    const bool drops_copy = (keepers & linked).contains(leaving);
    if (others.empty()) {
      only_there.add(name, stream);
    } else if ((others & staying).empty() ||
               (drops_copy && others.count() > 1 && (others & staying).count() == 1)) {
      at_risk.add(name, stream);
    }
  }
  if (!only_there.empty()) {
    return {Is::kRefused,
            absl::StrCat("node ", leaving.value, " has the only copy of ", only_there.text(),
                         "; fix: declare those with --copies 3, and try again")};
  }
  if (at_risk.empty()) return worst;
  return {Is::kStuck, absl::StrCat("too few other members confirm that they have ", at_risk.text(),
                                   "; fix: start or remove those that are down")};
}

}  // namespace ringroad::stream
