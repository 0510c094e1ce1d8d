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
  families.gauge("dist_streams_bytes", "Bytes that all of them keep.");
  add(&StreamFigures::Sums::bytes);
  families.gauge("dist_streams_waiting_entries", "Entries that wait in all of them.");
  add(&StreamFigures::Sums::waiting);
  families.counter("dist_streams_appended_total",
                   "Entries appended to all of them, as this control process saw it.");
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
  families.gauge("dist_stream_entries", "Events that the stream keeps, or jobs that are not done.");
  add(&ListedStream::entries, any);
  families.gauge("dist_stream_bytes", "Bytes that it keeps.");
  add(&ListedStream::bytes, any);
  families.gauge("dist_stream_bytes_max", "The limit of dist_stream_bytes.");
  add(&ListedStream::bytes_max, any);
  families.gauge("dist_stream_oldest_age_seconds",
                 "Age of its oldest entry, roughly; 0 without one.");
  add(&ListedStream::oldest_age, any);
  families.counter("dist_stream_appended_total", "Entries appended since the stream was made.");
  add(&ListedStream::appended, any);
  families.gauge("dist_stream_waiting_entries",
                 "Jobs that no agent has, or events that the slowest named follower has not read.");
  add(&ListedStream::waiting, any);
  families.gauge("dist_stream_jobs_in_work", "Jobs that an agent has.");
  add(&ListedStream::in_work, of_jobs);
  families.counter("dist_stream_jobs_done_total",
                   "Jobs that were acknowledged, or went to the dead letters.");
  add(&ListedStream::done, of_jobs);
  families.gauge("dist_stream_untaken_seconds",
                 "For how long jobs have waited while none was in work or done.");
  add(&ListedStream::untaken_for, of_jobs);
  families.gauge("dist_stream_followers", "Named followers.");
  add(&ListedStream::followers, std::not_fn(of_jobs));
  families.gauge("dist_stream_slowest_follower_info",
                 "Always 1. The label names the slowest follower. Absent while none is behind.");
  for (const ListedStream& stream : figures.listed) {
    if (stream.slowest.empty()) continue;
    Labels labels = labels_of(stream);
    labels.emplace_back("follower", stream.slowest);
    families.add(true, labels);
  }
}

}  // namespace ringroad::control
