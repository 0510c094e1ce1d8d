#include "tools/ringroad-log/folder_state.h"

#include <algorithm>
#include <utility>

#include "consensus/machine/stream_names.h"
#include "consensus/replica/raft_replica.h"
#include "dataplane/base/text_bytes.h"
#include "dataplane/system/text.h"

namespace ringroad::log_tool {

std::string StreamGap::text() const {
  return cat(printable(stream), ": entries ", first, " to ", last,
             is_in_log ? ", which the log still has" : "");
}

absl::StatusOr<std::unique_ptr<FolderState>> FolderState::open(
    raft::durable::FileSystem& files, const raft::durable::Recovered& recovered) {
  auto machine = consensus::read_machine(files, recovered.snapshot, {});
  if (!machine.ok()) return machine.status();
  std::unique_ptr<FolderState> folder(new FolderState(files));
  folder->machine_ = *std::move(machine);
  folder->node_ = recovered.identity.node;
  const raft::ConfState& members = recovered.state.configuration.state;
  folder->members_ = members.voters | members.learners;
  raft::durable::EntryReader reader(files, recovered);
  while (folder->machine_->applied() < recovered.intact_last()) {
    const auto run = reader.next();
    if (!run.ok()) return run.status();
    if (run->empty()) break;
    for (const raft::Entry& entry : *run) folder->apply(entry);
  }
  if (!folder->machine_->is_halted()) return folder;
  return absl::FailedPreconditionError(
      "a later release has written this log; fix: use its ringroad-log");
}

void FolderState::apply(const raft::Entry& entry) {
  if (entry.index != next(machine_->applied())) return;
  if (entry.is_conf_change()) return machine_->pass(entry.index);
  const machine::Bytes payload = entry.payload();
  machine_->apply(entry.index, entry.term,
                  payload.subspan(std::min(payload.size(), consensus::kEnvelopeBytes)));
  for (const auto& one : state().streams.news().appended) {
    std::uint64_t position = one.position;
    one.entries.for_each([&](machine::Bytes stored) {
      in_log_[{one.stream, position++}].assign_range(stored);
      return true;
    });
  }
}

std::uint64_t FolderState::log_begins_at(const machine::Stream& stream) const {
  const auto at = in_log_.lower_bound({stream.id, 0});
  return at != in_log_.end() && at->first.first == stream.id ? at->first.second : stream.last + 1;
}

std::uint64_t FolderState::read(const machine::Stream& stream, std::uint64_t first,
                                std::vector<std::byte>& items) {
  const auto logged = in_log_.find({stream.id, first});
  if (logged == in_log_.end()) {
    const std::uint64_t last = state().streams.kept_from(stream, first).last;
    return store_.read(stream.id, first, std::min(log_begins_at(stream) - 1, last),
                       machine::kPayloadBytesMax, items);
  }
  machine::append_item(machine::LogItem{machine::LogPosition{first}, logged->second}, items);
  return 1;
}

StreamGap FolderState::gap_at(const machine::Blob& name, const machine::Stream& stream,
                              std::uint64_t first) {
  const machine::Streams& streams = state().streams;
  const machine::StreamId home = machine::home_of(name.bytes(), stream.id);
  const auto owner = home == stream.id ? streams.map().end() : streams.find(home);
  const std::uint64_t logged = log_begins_at(stream);
  const std::uint64_t end = first < logged ? logged : stream.last + 1;
  return {.id = stream.id,
          .stream = owner == streams.map().end()
                        ? machine::stream_words(text_in(name.bytes()))
                        : "the pieces of an entry of " +
                              machine::stream_words(text_in(owner->first.bytes())),
          .first = first,
          .last = std::min({store_.gap_until(stream.id, first), end,
                            streams.kept_from(stream, first).last + 1}) -
                  1,
          .is_in_log = first >= logged};
}

std::vector<StreamGap> FolderState::find_gaps() {
  stream::Placement placement(node_);
  placement.set_members(members_, state().cluster);
  std::vector<StreamGap> gaps;
  for (const auto& [name, stream] : std::as_const(state().streams).map()) {
    for (std::uint64_t at = stream.first; at <= stream.last && placement.keeps(name, stream);) {
      const std::uint64_t end = std::max({store_.held_until(stream.id, at), stream.lost_until(at),
                                          state().streams.kept_from(stream, at).first});
      if (std::exchange(at, end) != end) continue;
      StreamGap gap = gap_at(name, stream, at);
      at = gap.last + 1;
      if (!gap.is_in_log || gap.last < stream.last) gaps.push_back(std::move(gap));
    }
  }
  return gaps;
}

}  // namespace ringroad::log_tool
