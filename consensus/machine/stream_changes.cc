#include "consensus/machine/stream_changes.h"

#include "dataplane/base/agent_names.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::machine {

bool is_awaited_stream(Bytes key, bool is_pattern, Bytes stream) {
  if (!is_pattern) return key.empty() || same_bytes(key, stream);
  const std::string_view pattern = text_in(key), name = text_in(stream);
  return name.starts_with(pattern.substr(0, 2)) && matches(pattern.substr(2), name.substr(2));
}

void StreamChanges::note(const StreamNews& news, Index index, bool is_refused) {
  for (const Blob& name : news.made_or_renamed) touch(name, index).grown_at = index;
  for (const StreamNews::Changed& stream : news.changed) {
    // Writers that wait for space must not wake each other by their refused writes.
    if (is_refused) {
      const auto known = by_name_.find(text_in(stream.name.bytes()));
      if (known != by_name_.end() && known->second->first == stream.first) continue;
    }
    Row& row = touch(stream.name, index);
    row.first = stream.first;
    if (!news.appended.empty() || stream.first == StreamNews::kAllGone) row.grown_at = index;
  }
}

StreamChanges::Row& StreamChanges::touch(const Blob& name, Index index) {
  if (const auto known = by_name_.find(text_in(name.bytes())); known != by_name_.end()) {
    rows_.splice(rows_.begin(), rows_, known->second);
  } else {
    if (rows_.size() == kRowsMax) {
      forgotten_ = rows_.back().changed_at;
      by_name_.erase(text_in(rows_.back().name.bytes()));
      rows_.pop_back();
    }
    rows_.push_front({name});
    by_name_.emplace(text_in(name.bytes()), rows_.begin());  // copies of a blob share its bytes
  }
  rows_.front().changed_at = index;
  return rows_.front();
}

bool StreamChanges::for_each(const Request& await, Work& work,
                             absl::FunctionRef<bool(Bytes)> visit) const {
  const Index from{await.position.value};
  const bool is_pattern = await.has(kOfRange);
  for (const Row& row : rows_) {
    if (row.changed_at < from) break;
    work.add(1);
    if (is_pattern && row.grown_at < from) continue;
    if (is_awaited_stream(await.key, is_pattern, row.name.bytes()) && !visit(row.name.bytes()))
      return false;
  }
  return true;
}

}  // namespace ringroad::machine
