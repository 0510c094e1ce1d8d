#include "tests/unit/control_metrics/sample_snapshot.h"

#include <cstring>

#include "control/core/summary.h"

namespace ringroad::control {
namespace {

void fill_node(NodeReport& report) {
  report.time = seconds(5'000);
  report.started = seconds(4'900);
  report.port_count = report.loop_count = 1;
  report.loops[0] = {.passes = 1'000,
                     .busy_passes = 250,
                     .sleeps = 17,
                     .busy_ns = 25'000'000'000,
                     .sleep_ns = 60'000'000'000,
                     .run_ns = 100'000'000'000};
  NodeStatistics& node = report.node;
  node.next_hop_unresolved = 31;
  node.no_buffer = 32;
  node.messages_delivered = 33;
  node.messages_no_receiver = 34;
  node.deliveries_busy = 35;
  node.messages_local = 36;
  node.messages_missed = 37;
  for (std::size_t i = 0; i < std::size(node.frame_errors); ++i) node.frame_errors[i] = 100 + i;
  StackStatistics& stack = report.stack;
  stack.arp_requests_received = 41;
  stack.arp_replies_received = 42;
  stack.arp_requests_sent = 43;
  stack.arp_replies_sent = 44;
  stack.announcements_sent = 45;
  stack.echo_requests = 46;
  stack.echo_replies_sent = 47;
  stack.solicitations_received = 48;
  stack.advertisements_received = 49;
  stack.solicitations_sent = 50;
  stack.advertisements_sent = 69;
  for (std::size_t i = 0; i < std::size(stack.drops); ++i) stack.drops[i] = 200 + i;
  report.ports[0].statistics = {.packets_received = 51,
                                .packets_sent = 52,
                                .bytes_received = 53,
                                .bytes_sent = 54,
                                .received_too_long = 55,
                                .received_malformed = 56,
                                .received_no_buffer = 57,
                                .send_ring_full = 58,
                                .send_too_long = 59,
                                .link_changes = 60,
                                .packets_joined = 61};
  report.control = {.commands = 81, .answers = 82, .unanswered = 83, .messages_refused = 84};
  report.ports[0].is_up = true;
  report.ports[0].since = seconds(4'910);
  report.buffers = 8'192;
  report.buffers_free = 8'000;
}

void fill_consensus(ConsensusCounts& counts) {
  counts = {.is_here = true,
            .is_leader = true,
            .is_voter = true,
            .wants_room = true,
            .leader = NodeId{1},
            .term = 301,
            .first_index = 302,
            .last_index = 350,
            .stable_index = 349,
            .commit_index = 340,
            .applied_index = 339,
            .elections_won = 303,
            .batches_stored = 304,
            .entries_stored = 305,
            .entries_applied = 306,
            .proposals_sent = 307,
            .reads_answered = 308,
            .requests_waiting = 309,
            .answers = {311, 312, 313, 314, 315, 316, 317, 318},
            .messages_received = 321,
            .messages_sent = 322,
            .undecodable = 323,
            .refused = 324,
            .misaddressed = 325,
            .not_sent = 326,
            .answers_lost = 327,
            .events_missed = 41,
            .publishes_failed = 43,
            .snapshot_index = 328,
            .snapshot_bytes = 329,
            .snapshots_made = 330,
            .snapshots_installed = 331,
            .snapshots_refused = 332,
            .snapshots_given_up = 334,
            .snapshots_damaged = 342,
            .snapshot_chunks_sent = 333,
            .snapshot_time = milliseconds(1'500),
            .behind_for = milliseconds(2'500),
            .entries_behind = 335,
            .arriving_bytes = 336,
            .arriving_bytes_total = 337,
            .leader_changes = 338,
            .clock_still_for = milliseconds(3'500),
            .flush_time = microseconds(341),
            .is_disk_slow = true,
            .change_waits_for = milliseconds(4'500),
            .keys = {341, 342},
            .key_bytes = {343, 344},
            .leases = {345, 346},
            .sessions = {347, 348},
            .program_log_bytes = {349, 350},
            .streams = {{0b101010, 351, 352, 353, 0, 354}, 355, 356, 357, 358, 359}};
  counts.tables[0] = {381, 1'382, 380, {R"(topic a"b\c)"}};
  counts.tables[1] = {383, 1'384};
  counts.smallest_member = NodeId{3};
  counts.log_write.record(2'000'000, 4);
  counts.byzantine = {.is_on = true,
                      .epoch = 361,
                      .slot = 364,
                      .finalized_slot = 363,
                      .applied_slot = 362,
                      .voters = 0b111'1111,
                      .heard = 0b011'1111,
                      .accused = 0b100'0000,
                      .forgers = 0b111'0000,
                      .liars_max = 2,
                      .quorum = 5,
                      .blocks_proposed = 365,
                      .blocks_committed = 366,
                      .windows_skipped = 367,
                      .timeouts = 368,
                      .signatures_checked = 370,
                      .signatures_bad = 369,
                      .repair_bytes = 371};
}

NodeReport::LinkRow link_to(NodeId peer, std::uint64_t base) {
  NodeReport::LinkRow row{};
  row.peer = peer;
  row.state = LinkState::kUp;
  row.since = seconds(4'950);
  row.cipher = LinkCipher::kAes256Gcm;
  for (std::size_t i = 0; i < kPriorities; ++i) {
    row.unresolved[i] = static_cast<std::uint32_t>(base + 70 + i);
  }
  LinkStatistics& link = row.statistics;
  link.frames_sent = base + 1;
  link.frames_received = base + 2;
  link.frame_bytes_sent = base + 3;
  link.frame_bytes_received = base + 4;
  link.messages_accepted = base + 5;
  link.messages_sent = base + 6;
  link.messages_received = base + 7;
  link.payload_bytes_sent = base + 8;
  link.payload_bytes_received = base + 9;
  link.frames_lost = base + 10;
  link.messages_retransmitted = base + 11;
  link.probes_sent = base + 12;
  link.duplicate_messages = base + 13;
  link.fragments_refused = base + 14;
  link.beyond_window = base + 15;
  link.held_frames_full = base + 16;
  link.sessions = base + 17;
  for (std::size_t i = 0; i < std::size(link.outcomes); ++i) link.outcomes[i] = base + 21 + i;
  link.messages_resent_needlessly = base + 20;
  return row;
}

host::ApplicationsReport::Row program(std::uint32_t id, std::uint64_t base) {
  host::ApplicationsReport::Row row{};
  row.application_id = id;
  row.binding_count = 2;
  std::strncpy(row.name, "generator", sizeof(row.name) - 1);
  row.counts = {.messages_taken = base + 1,
                .bytes_taken = base + 2,
                .messages_refused = base + 3,
                .messages_waited = base + 4,
                .messages_received = base + 5,
                .bytes_received = base + 6,
                .receive_busy = base + 7,
                .outcomes = {0, base + 8, base + 9, base + 10, base + 11},
                .violations = base + 12,
                .bells = base + 13};
  return row;
}

void add_stream(StreamKind kind, const std::string& name, StreamFigures& figures) {
  ListedStream stream{.kind = kind,
                      .name = name,
                      .slowest = "",
                      .entries = 701,
                      .bytes = 702,
                      .bytes_max = 703,
                      .waiting = 704,
                      .in_work = 705,
                      .followers = 706,
                      .appended = 707,
                      .done = 708,
                      .oldest_age = seconds(709),
                      .untaken_for = seconds(710)};
  if (!stream.has_jobs() && kind != StreamKind::kResults) stream.slowest = "reader-of-" + name;
  figures.listed.push_back(stream);
  figures.services = {{.name = "book",
                       .bytes = 721,
                       .clients = 722,
                       .outvoted_total = 723,
                       .commit_time = microseconds(724),
                       .has_difference = true,
                       .snapshot = {.position = 725, .time = seconds(726)},
                       .replicas = {{.name = "book-1", .position = 727, .lag = 728}}}};
  figures.kinds[static_cast<std::size_t>(kind)] = {
      .streams = 711, .bytes = 712, .waiting = 713, .appended = 714};
}

std::unique_ptr<MetricsSnapshot> attached_node() {
  auto snapshot = std::make_unique<MetricsSnapshot>();
  snapshot->node = NodeId{1};
  snapshot->cluster = "demo";
  snapshot->name = "node-1";
  snapshot->zone = "az-1";
  snapshot->version = "0.1.0";
  snapshot->certificate_expiry = 1'800'000'000;
  snapshot->attached = true;
  snapshot->verdict.unready = "link to node 3 is connecting";
  snapshot->has_report = true;
  snapshot->control_uptime_seconds = 12.5;
  for (const ProblemKind kind :
       {ProblemKind::kBehind, ProblemKind::kSnapshotDamaged, ProblemKind::kTwoLeaders}) {
    snapshot->verdict.kinds.set(static_cast<std::size_t>(kind));
  }
  snapshot->nodes_lost = 2;
  snapshot->links_cut = 3;
  snapshot->lacks_quorum = true;
  snapshot->partitions_begun = 12;
  snapshot->partitions_ended = 11;
  snapshot->channel = {.attachments = 2, .events = 7, .malformed_events = 8};
  snapshot->handshakes = {.agreed = 9, .failed = 10};
  snapshot->rpc.connections += 3;
  snapshot->rpc.refused += 4;
  snapshot->rpc.displaced += 6;
  snapshot->rpc.requests += 5;
  snapshot->rpc.errors += 6;
  snapshot->discovery = {.peers = 4,
                         .sent = 71,
                         .received = 72,
                         .malformed = 73,
                         .other_cluster = 74,
                         .other_clock = 75,
                         .old = 76,
                         .without_signature = 77,
                         .wrong_signature = 78,
                         .too_many = 79,
                         .unreachable = 80,
                         .elsewhere = 181};
  snapshot->gossip = {.members = {5, 1, 2, 3},
                      .health = 4,
                      .events = {81, 82, 83, 84, 85, 86, 87},
                      .sent = 88,
                      .received = 89,
                      .bytes_sent = 90,
                      .malformed = 91};
  snapshot->balance = {.decisions = {11, 12, 13, 14, 15}, .members = 2};
  snapshot->balance.health[1] = NodeHealth::kOut;
  snapshot->balance.services = {{"inference", {3, 2, 1, 0}, 16, 17}};
  fill_node(snapshot->report);
  fill_consensus(snapshot->report.consensus);
  snapshot->report.consensus.agreement = {
      .history = 0xc0ffee, .commit_waits_for = milliseconds(1'250), .digests_compared = 391};
  snapshot->applications.all = {.connections = 61,
                                .attached = 62,
                                .detached = 63,
                                .refused = 64,
                                .malformed = 65,
                                .late = 66,
                                .broken = 67,
                                .channels = 68};
  snapshot->cards = {{0, "0000:3b:00.0", "net_i40e", R"(9.20 "a\b")", {{"rx_xoff_packets", 91}}}};
  return snapshot;
}

}  // namespace

std::unique_ptr<MetricsSnapshot> sample_snapshot() {
  auto snapshot = attached_node();
  NodeReport& report = snapshot->report;
  report.link_count = 2;
  report.links[0] = link_to(NodeId{2}, 1'000);
  NodeReport::LinkRow& busy = report.links[0];
  busy.backpressure = {Backpressure::kNone, Backpressure::kMessageCredit,
                       Backpressure::kMessageCredit, Backpressure::kFlight};
  busy.statistics.smoothed_rtt = microseconds(12);
  busy.statistics.smallest_rtt = microseconds(9);
  for (const std::uint64_t nanoseconds : {255u, 256u, 9'000u, 12'000u}) {
    busy.statistics.round_trip.record(nanoseconds);
  }
  NodeReport::LinkRow& down = report.links[1];
  down = {};
  down.peer = NodeId{3};
  down.since = seconds(4'900);
  snapshot->applications.count = 1;
  snapshot->applications.rows[0] = program(1, 300);
  add_stream(StreamKind::kTopic, "news", snapshot->streams);
  add_stream(StreamKind::kQueue, "jobs", snapshot->streams);
  add_stream(StreamKind::kDeadLetters, "jobs", snapshot->streams);
  return snapshot;
}

std::unique_ptr<MetricsSnapshot> full_snapshot() {
  auto snapshot = attached_node();
  NodeReport& report = snapshot->report;
  report.consensus.tables.fill({1, 2, 1, {"topic news"}});
  report.link_count = kNodesMax - 1;
  for (std::size_t i = 0; i < report.link_count; ++i) {
    report.links[i] = link_to(NodeId{static_cast<std::uint16_t>(i + 2)}, 10'000 * i);
    for (std::uint64_t value = 1; value < std::uint64_t{1} << 40; value *= 3) {
      report.links[i].statistics.round_trip.record(value);
    }
  }
  snapshot->applications.count = kEndpointsMax;
  for (std::uint32_t i = 0; i < kEndpointsMax; ++i) {
    snapshot->applications.rows[i] = program(i + 1, 1'000 * i);
  }
  using enum StreamKind;
  for (const StreamKind kind : {kTopic, kQueue, kInbox, kDeadLetters, kResults}) {
    for (std::size_t i = 0; i < kListedOfKindMax; ++i) {
      add_stream(kind, std::to_string(i), snapshot->streams);
    }
  }
  return snapshot;
}

}  // namespace ringroad::control
