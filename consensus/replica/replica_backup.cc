// Requests for a backup (consensus/stream/backup_source.h). A member makes one at a time.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "consensus/machine/stream_names.h"
#include "consensus/replica/replica.h"
#include "dataplane/base/text_bytes.h"

namespace ringroad::consensus {

namespace {

// A backup that nobody continues gives way to a new one after the first, and ends after the second.
constexpr Nanos kBackupIdleMin = seconds(3), kBackupIdleMax = seconds(60);

}  // namespace

void Replica::begin_backup(RequestSlot slot) {
  if (!keeps_streams()) {
    return refuse(slot, {.status = machine::Status::kUnsupported},
                  "the Byzantine mode keeps only keys; fix: ringroad registry backup");
  }
  const bool is_done = backup_.source != nullptr && backup_.source->is_done();
  if (backup_.id != 0 && !is_done && now_ - backup_.asked_at < kBackupIdleMin) {
    return refuse(slot, {.status = machine::Status::kNoRoom},
                  "this node makes another backup; fix: wait, or ask another node (--node N)");
  }
  backup_ = {.id = ++last_context_ % (std::uint64_t{1} << 52) + 1, .asked_at = now_, .source = {}};
  tend_backup();
  answer(slot, RegistryOutcome::kDone, {.value = backup_.id});
}

// The latest page can be asked for again.
void Replica::answer_backup(RequestSlot slot) {
  const machine::Request request = requests_.at(slot).decoded();
  if (request.after == 0) return begin_backup(slot);
  const std::uint64_t pages = backup_.source == nullptr ? 0 : backup_.source->pages();
  if (request.after != backup_.id || request.position.value - pages > 1) {
    return refuse(slot, {.status = machine::Status::kCompacted},
                  "this backup has ended: the node was restarted, or took over the leader's state, "
                  "or the backup was read too slowly; fix: begin it again");
  }
  backup_.asked_at = now_;
  if (backup_.source == nullptr) {
    if (writing_ != nullptr) return ask_again_soon(slot);
    hashing_.reset();
    backup_.source = std::make_unique<stream::BackupSource>(
        machine_->state(),
        std::min(config_.answer_bytes_max, config_.message_bytes_max) - machine::kAnswerHeaderBytes,
        keeper_.items_bytes_max(), config_.read_ahead_bytes_max);
  }
  if (request.position.value > pages) {
    using Page = stream::BackupSource::Page;
    const Page made = backup_.source->make_page(machine_->state().streams);
    tend_backup();
    if (made == Page::kAwaitsRead) return awaiting_pages_.push_back(slot);
    if (made == Page::kLacking) return refuse_backup_page(slot);
  }
  const machine::Bytes page = backup_.source->page();
  answer(slot, RegistryOutcome::kDone, machine::AnswerReader(page).answer(), page);
}

void Replica::on_backup_read(const stream::Read& read) {
  if (backup_.source != nullptr) backup_.source->on_read(read);
  for (const RequestSlot slot : std::exchange(awaiting_pages_, {})) {
    if (requests_.find(slot) != nullptr) answer_backup(slot);
  }
}

void Replica::refuse_backup_page(RequestSlot slot) {
  const machine::Streams& streams = machine_->state().streams;
  const auto owner = streams.find(backup_.source->lacking_stream());
  refuse(slot, {.status = machine::Status::kNotFound},
         absl::StrCat("no member that answers has some entries of ",
                      owner == streams.map().end()
                          ? "a stream that is gone"
                          : machine::stream_words(text_in(owner->first.bytes())),
                      "; fix: start or remove the members that are down, free some space on full "
                      "disks, and begin again"));
}

void Replica::tend_backup() {
  if (now_ - backup_.asked_at > kBackupIdleMax) {
    backup_ = {};
  } else if (machine_->rules().has_streams &&
             (backup_.source == nullptr || !backup_.source->is_done())) {
    keeper_.hold_files(now_);
  }
  while (backup_.source != nullptr && keeper_.wants_backup_read()) {
    std::optional<stream::Read> read = backup_.source->next_read();
    if (!read) return;
    keeper_.read(*std::move(read));
  }
}

}  // namespace ringroad::consensus
