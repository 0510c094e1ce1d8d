"""For each alert, series of a healthy node and of one with the fault, in promtool's notation.

There is a value every 15 seconds, for 10 minutes: `1x40` stays 1, `0+9x40` grows by 9 each time.
"""
GROWS, STAYS = "0+150x40", "7x40"
ON, OFF = "1x40", "0x40"
DAYS = 86_400


def _buckets(metric, edges):
    """A histogram that grows only in buckets from each edge up."""
    return [(f'{metric}_bucket{{node="1",peer="2",le="{edge}"}}', healthy, faulty)
            for edge, healthy, faulty in edges]  # fmt: skip


def _problem(name):
    return [(f'dist_problem{{node="1",instance="a:1",problem="{name}"}}', OFF, ON)]


# By alert: the series, its healthy values, and those of the fault.
FAULTS = {
    "RingroadControlDown": [
        ('up{job="nodes",instance="a:9090"}', ON, OFF),
        ('up{job="others",instance="b:1"}', ON, OFF),
        ('dist_node_info{job="nodes",instance="a:9090",node="1"}', ON, "1x4 _x36")],
    "RingroadNoDataplane": _problem("dataplane_stuck"),
    "RingroadLinkDown": [('dist_link_up{node="1",peer="2"}', ON, OFF)],
    "RingroadNoQuorum": [('dist_partition_lacks_quorum{node="1"}', OFF, ON)],
    "RingroadLinkFlaps": [('dist_link_sessions_total{node="1",peer="2"}', STAYS, "1+1x40")],
    "RingroadFramesLost": _problem("loss"),
    "RingroadFramesDamaged": [
        ('dist_drops_total{node="1",layer="frame",reason="checksum"}', STAYS, GROWS)],
    "RingroadNoReceiver": _problem("no_receiver"),
    "RingroadPeerSlow": _problem("link_waits"),
    "RingroadProgramViolations": [
        ('dist_application_violations_total{node="1",application_id="3"}', STAYS, GROWS)],
    "RingroadBuffersLow": [('dist_packet_buffers{node="1"}', "8192x40", "8192x40"),
                           ('dist_packet_buffers_free{node="1"}', "4000x40", "80x40")],
    "RingroadLcoreBusy": [('dist_lcore_run_seconds_total{node="1"}', "0+15x40", "0+15x40"),
                          ('dist_lcore_busy_seconds_total{node="1"}', "0+3x40", "0+14x40")],
    "RingroadSlowRoundTrips": _buckets("dist_link_round_trip_seconds", (
        ("0.0005", GROWS, OFF), ("0.002", GROWS, GROWS), ("+Inf", GROWS, GROWS))),
    "RingroadNoLeader": [  # of one cluster, beside one that has a leader
        ('dist_raft_has_leader{node="1",instance="a:1"}', ON, OFF),
        ('dist_raft_has_leader{node="1",instance="b:1"}', ON, ON),
        ('dist_node_info{node="1",instance="a:1",cluster="a"}', ON, ON),
        ('dist_node_info{node="1",instance="b:1",cluster="b"}', ON, ON)],
    "RingroadConsensusStopped": _problem("consensus_stopped"),
    "RingroadNodesDisagree": [('dist_problem{node="1",problem="state_differs"}', OFF, ON),
                              ('dist_problem{node="1",problem="settings_differ"}', ON, ON)],
    "RingroadCommitsStalled": _problem("commit_stalled"),
    "RingroadSettingsDiffer": [  # none during a rolling change
        ('dist_problem{node="1",problem="settings_differ"}', "1x16 0x24", ON)],
    "RingroadDiskFull": _problem("no_room"),
    "RingroadFilesLost": _problem("files_lost"),
    "RingroadMemberBehind": _problem("behind"),
    "RingroadLeasesStill": _problem("leases_still"),
    "RingroadMemberChangeWaits": _problem("change_waits"),
    "RingroadSnapshotDamaged": _problem("snapshot_damaged"),
    "RingroadLeaderChanges": _problem("leader_changes"),
    "RingroadDiskSlow": _buckets("dist_raft_log_write_seconds", (
        ("0.001", GROWS, OFF), ("0.1", GROWS, GROWS), ("+Inf", GROWS, GROWS))),
    "RingroadWorkNotTaken": [  # one alert for two members, and none for letters that wait
        ('dist_stream_untaken_seconds{node="1",instance="a:1",kind="queue",stream="jobs"}',
         "0 1 0 2 0x36", "0+15x40"),
        ('dist_stream_untaken_seconds{node="2",instance="a:2",kind="queue",stream="jobs"}',
         OFF, "0+15x40"),
        ('dist_stream_untaken_seconds{node="1",instance="a:1",kind="inbox",stream="ann"}',
         "0+15x40", "0+15x40"),
        ('dist_node_info{node="2",instance="a:2",cluster="a"}', ON, ON)],
    "RingroadDeadLetters": [
        ('dist_stream_entries{node="1",instance="a:1",kind="dead_letters",stream="jobs"}', OFF, ON),
        ('dist_stream_entries{node="1",instance="a:1",kind="queue",stream="jobs"}', ON, ON),
        ('dist_node_info{node="1",instance="a:1",cluster="a"}', ON, ON)],
    "RingroadDeadLettersNearlyFull": [
        ('dist_stream_bytes{node="1",instance="a:1",kind="dead_letters",stream="jobs"}',
         "79+0x40", "80+0x40"),
        ('dist_stream_bytes_max{node="1",instance="a:1",kind="dead_letters",stream="jobs"}',
         "100+0x40", "100+0x40"),
        ('dist_node_info{node="1",instance="a:1",cluster="a"}', ON, ON)],
    "RingroadStreamsChecking": _problem("streams_checking"),
    "RingroadStreamsRepairing": _problem("streams_repairing"),
    "RingroadStreamsUnderReplicated": _problem("streams_missing"),
    "RingroadStreamsLost": _problem("streams_lost"),
    "RingroadStreamsDiskFull": _problem("streams_disk_full"),
    "RingroadJobsWait": _problem("jobs_wait"),
    "RingroadTableNearlyFull": _problem("table_nearly_full") + [  # one alert for two members
        ('dist_problem{node="2",instance="a:2",problem="table_nearly_full"}', OFF, ON)],
    "RingroadTableFull": _problem("table_full"),
    "RingroadMemberLies": _problem("liar"),
    "RingroadFalseSignatures": _problem("false_signatures"),
    "RingroadTurnsSkipped": [('dist_byzantine_windows_skipped_total{node="1"}', STAYS, GROWS)],
    "RingroadCertificateEnds": [('dist_certificate_expiry_timestamp_seconds{node="1"}',
                                 f"{30 * DAYS}x40", f"{10 * DAYS}x40")],
    "RingroadFalseBeacons": [
        ('dist_discovery_beacons_ignored_total{node="1",reason="wrong_signature"}', STAYS, GROWS)],
    "RingroadTwoMachinesWithOneId": [
        ('dist_gossip_events_total{node="1",event="duplicate"}', STAYS, "1+1x40")],
    "RingroadPlainFrames": [('dist_link_encrypted{node="1",peer="2",cipher="none"}', ON, OFF)],
}  # fmt: skip
