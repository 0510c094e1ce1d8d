// The metrics of streams. Programs choose their names, so only a few streams of each kind have
// series of their own (stream_figures.h).
#include <functional>

#include "control/metrics/node_collector.h"

namespace ringroad::control {
namespace {

void add_stream_sums(const StreamFigures& figures, FamilyList& families) {
  const auto add = [&](std::uint64_t StreamFigures::Sums::* sum) {
    for (std::size_t kind = 0; kind < figures.kinds.size(); ++kind) {
      families.add(figures.kinds[kind].*sum, {{"kind", kStreamKindNames[kind]}});
    }
  };
  families.gauge("dist_streams", "Streams of the cluster.");
  add(&StreamFigures::Sums::streams);
  families.gauge("dist_streams_bytes", "Bytes stored in all streams of this kind.");
  add(&StreamFigures::Sums::bytes);
  families.gauge("dist_streams_waiting_entries", "Entries waiting in all streams of this kind.");
  add(&StreamFigures::Sums::waiting);
  families.counter(
      "dist_streams_appended_total",
      "Entries appended to all streams of this kind, as observed by this control process.");
  add(&StreamFigures::Sums::appended);
}

Labels labels_of(const ListedStream& stream) {
  return {{"kind", name_of(stream.kind)}, {"stream", stream.name}};
}

}  // namespace

void add_stream_families(const StreamFigures& figures, FamilyList& families) {
  add_stream_sums(figures, families);
  const auto add = [&](auto figure, auto has_it) {
    for (const ListedStream& stream : figures.listed) {
      if (std::invoke(has_it, stream)) families.add(stream.*figure, labels_of(stream));
    }
  };
  const auto any = [](const ListedStream&) { return true; };
  const auto of_jobs = &ListedStream::has_jobs;
  // Nobody works results off, so their age and backlog would only hide those of other streams.
  const auto is_read = [](const ListedStream& stream) {
    return stream.kind != StreamKind::kResults;
  };
  const auto is_followed = [&](const ListedStream& stream) {
    return is_read(stream) && !stream.has_jobs();
  };
  families.gauge("dist_stream_entries", "Events or unfinished jobs stored in the stream.");
  add(&ListedStream::entries, any);
  families.gauge("dist_stream_bytes", "Bytes stored in the stream.");
  add(&ListedStream::bytes, any);
  families.gauge("dist_stream_bytes_max", "The limit of dist_stream_bytes.");
  add(&ListedStream::bytes_max, any);
  families.gauge("dist_stream_oldest_age_seconds",
                 "Approximate age of the stream's oldest entry; 0 if the stream is empty.");
  add(&ListedStream::oldest_age, is_read);
  families.counter("dist_stream_appended_total", "Entries appended since the stream was created.");
  add(&ListedStream::appended, any);
  families.gauge("dist_stream_waiting_entries",
                 "Unclaimed jobs, or events that the slowest named follower has not read.");
  add(&ListedStream::waiting, is_read);
  families.gauge("dist_stream_jobs_in_work", "Jobs currently claimed by an agent.");
  add(&ListedStream::in_work, of_jobs);
  families.counter("dist_stream_jobs_done_total",
                   "Jobs that have ended: done, moved to the dead letters, or cancelled.");
  add(&ListedStream::done, of_jobs);
  families.gauge("dist_stream_untaken_seconds",
                 "How long jobs have been waiting with none in progress or completed.");
  add(&ListedStream::untaken_for, of_jobs);
  families.gauge("dist_stream_followers", "Named followers of the stream.");
  add(&ListedStream::followers, is_followed);
  families.gauge("dist_stream_slowest_follower_info",
                 "Always 1. The label names the slowest follower. Absent while none is behind.");
  for (const ListedStream& stream : figures.listed) {
    if (stream.slowest.empty()) continue;
    Labels labels = labels_of(stream);
    labels.emplace_back("follower", stream.slowest);
    families.add(true, labels);
  }
  add_service_families(figures.services, families);
}

}  // namespace ringroad::control
