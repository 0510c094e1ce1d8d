"""The alerts: a row each, with the runbook line that the pager shows."""
import dataclasses


@dataclasses.dataclass(frozen=True)
class Alert:
    """`expr` ends in its threshold, so that it has a value without it."""
    name: str
    expr: str
    lasts: str  # before it fires
    means: str
    look: str
    mend: str
    severity: str = "warning"  # or "page", for what wakes somebody up


# A scrape job may have any name: its targets are Ringroad's if they have told its metrics lately.
TARGETS = ('up{job=~".*ringroad.*"} or '
           'up and on (job, instance) count_over_time(dist_node_info[1d])')
# One Prometheus may watch several clusters. It calls their label "exported_cluster" if its targets
# have a label "cluster" of their own.
LEADERS = ('max by (cluster, exported_cluster) (dist_raft_has_leader * on (job, instance, node) '
           'group_left (cluster, exported_cluster) dist_node_info)')
# Each member tells the same streams, and one alert is enough.
UNTAKEN = ('max by (cluster, exported_cluster, stream) (dist_stream_untaken_seconds{kind="queue"} '
           '* on (job, instance, node) group_left (cluster, exported_cluster) dist_node_info)')
DEAD_LETTERS = ('max by (cluster, exported_cluster, stream) (%s{kind="dead_letters"}%s '
                '* on (job, instance, node) group_left (cluster, exported_cluster) dist_node_info)')


def problem(*names: str) -> str:
    """A node has one of these problems. The control process owns their thresholds."""
    return f'dist_problem{{problem=~"{"|".join(names)}"}} == 1'


def cluster_problem(*names: str) -> str:
    """Likewise, for problems that all members report. One alert is enough."""
    return (f'max by (cluster, exported_cluster) (dist_problem{{problem=~"{"|".join(names)}"}} '
            '* on (job, instance, node) group_left (cluster, exported_cluster) dist_node_info) '
            '== 1')


ALERTS = (
    Alert("RingroadControlDown", f"({TARGETS}) == 0", "1m",
          "The control process does not answer; messages may still flow.",
          "systemctl status ringroad-control@N", "systemctl restart ringroad-control@N", "page"),
    Alert("RingroadNoDataplane", problem("no_dataplane", "dataplane_stuck"), "30s",
          "The node has no dataplane that moves: it sends and receives nothing.",
          "ringroad doctor; journalctl -u ringroad-dataplane@N",
          "systemctl restart ringroad-dataplane@N", "page"),
    Alert("RingroadLinkDown", "dist_link_up == 0", "10s",
          "A configured peer cannot be reached.",
          "ringroad link show; ringroad cluster partitions",
          "start the peer, fix the path, or remove it from the configuration"),
    Alert("RingroadNoQuorum", "dist_partition_lacks_quorum == 1", "10s",
          "Nodes are down or the network is cut, and this side decides nothing.",
          "ringroad cluster partitions", "bring back nodes until a majority is linked", "page"),
    Alert("RingroadLinkFlaps", "changes(dist_link_sessions_total[10m]) > 3", "0s",
          "A link comes and goes.", "ringroad link show; counters of the switch",
          "replace cable or port, or stop what restarts the peer"),
    Alert("RingroadFramesLost", problem("loss"), "1m",
          "The path loses many frames; they are sent again, and latency grows.",
          "ringroad link show; drops of switch and card",
          "lower the load, or fix the port that drops"),
    Alert("RingroadFramesDamaged",
          'rate(dist_drops_total{reason=~".*checksum"}[5m]) > 0', "0s",
          "Frames arrive damaged or forged.", "ethtool -S of the card; cables",
          "replace the cable, or switch the card's offloads off"),
    Alert("RingroadNoReceiver", problem("no_receiver"), "1m",
          "Messages arrive for a type that no program here is bound to.", "ringroad app show",
          "start the program that should receive them, or correct the sender's type"),
    Alert("RingroadPeerSlow", problem("link_waits", "unread_messages"), "1m",
          "Messages wait for a program that does not read.",
          "ringroad app show at the peer", "restart that program, or send it less"),
    Alert("RingroadProgramViolations", "rate(dist_application_violations_total[5m]) > 0", "0s",
          "A program writes invalid data into its rings.", "ringroad app show",
          "stop that program, and build it with this release's library"),
    Alert("RingroadBuffersLow", "dist_packet_buffers_free / dist_packet_buffers < 0.1", "1m",
          "Packet buffers run out; packets will wait.", "ringroad doctor",
          "give the node more buffers (/memory/buffers)"),
    Alert("RingroadLcoreBusy",
          "rate(dist_lcore_busy_seconds_total[1m]) / rate(dist_lcore_run_seconds_total[1m]) > 0.9",
          "1m", "The io lcore is near its limit.", "ringroad top",
          "give the node more io lcores (/dataplane/io_lcores), or less work"),
    Alert("RingroadSlowRoundTrips",
          "histogram_quantile(0.99, rate(dist_link_round_trip_seconds_bucket[5m])) > 0.001", "1m",
          "One in a hundred round trips takes over 1 ms; choose the limit for your network.",
          "ringroad ping NODE; ringroad top", "less load, dedicated cores, or a shorter path"),
    Alert("RingroadNoLeader", f"{LEADERS} == 0", "5s",
          "Nobody leads, so nothing can be written.", "ringroad raft status",
          "start nodes until a majority of the voters runs", "page"),
    Alert("RingroadConsensusStopped", problem("consensus_stopped"), "0s",
          "Consensus on this node has ended; the others go on while they are a majority.",
          "ringroad cluster status gives the cause; ringroad log verify",
          "repair the disk and restart the dataplane, or replace a node that was rolled back",
          "page"),
    Alert("RingroadNodesDisagree",
          problem("other_history", "two_leaders", "state_differs", "streams_differ"), "0s",
          "Members have different histories, leaders or data, so answers depend on the node.",
          "ringroad cluster status names the nodes and the fix",
          "stop the odd node and replace its data", "page"),
    Alert("RingroadCommitsStalled", problem("commit_stalled"), "10s",
          "Writes on this member do not commit.",
          "ringroad cluster status; ringroad raft status on the leader",
          "repair the disks and links of the voters that lag, or restart the leader", "page"),
    # A rolling change of a setting does not fire it.
    Alert("RingroadSettingsDiffer", problem("settings_differ"), "5m",
          "A setting that must be the same on all nodes is not.",
          "ringroad cluster status names the setting and the nodes",
          "ringroad config set POINTER VALUE"),
    Alert("RingroadDiskFull", problem("no_room"), "0s",
          "The disk of the consensus log is full, and this node waits.",
          "df of /consensus/directory", "free some space; the node goes on by itself", "page"),
    Alert("RingroadFilesLost", problem("files_lost"), "0s",
          "Log files of a running member were deleted, moved or replaced; a restart may lose data.",
          "ringroad cluster status",
          "run ringroad cluster backup before any restart, then replace that member's data",
          "page"),
    Alert("RingroadMemberBehind", problem("behind"), "0s",
          "A member of consensus lacks entries and does not catch up; it is no help when another "
          "one fails.",
          "ringroad raft status --node N; disk and links of that node",
          "fix its disk or its link; else remove it with --keep-access, and add it with a new log"),
    Alert("RingroadLeasesStill", problem("leases_still"), "0s",
          "Leases do not expire: locks and services of dead programs stay.",
          "ringroad cluster status; ringroad raft status",
          "fix the disks and links of the voters", "page"),
    Alert("RingroadMemberChangeWaits", problem("change_waits"), "0s",
          "A change of the members of consensus is not decided.",
          "ringroad cluster status names the voters that do not answer",
          "start them"),
    Alert("RingroadSnapshotDamaged", problem("snapshot_damaged"), "0s",
          "A snapshot of the registry was damaged on the disk; the node makes a new one.",
          "dmesg; smartctl -a", "replace the disk"),
    Alert("RingroadLeaderChanges", problem("leader_changes"), "0s",
          "Leadership comes and goes.", "ringroad raft status; links and disks of the voters",
          "fix the slow link or disk, or lengthen /consensus/election_timeout_ms"),
    Alert("RingroadDiskSlow",
          "histogram_quantile(0.99, rate(dist_raft_log_write_seconds_bucket[5m])) > 0.05", "1m",
          "The consensus log is written slowly, and so is everything that is agreed on.",
          "iostat -x 1", "a disk of its own for /consensus/directory"),
    Alert("RingroadWorkNotTaken", f"{UNTAKEN} > 0", "2m",
          "Jobs wait in a queue, and no agent takes any.",
          "ringroad queue list; ringroad agent list",
          "start an agent that serves the queue, or restart the ones that hang"),
    Alert("RingroadDeadLetters", f"{DEAD_LETTERS % ('dist_stream_entries', '')} > 0", "5m",
          "Jobs have failed for good, and wait as dead letters.",
          "ringroad queue list; ringroad queue dead NAME",
          "fix the cause, then resubmit or delete them"),
    Alert("RingroadDeadLettersNearlyFull",
          f"{DEAD_LETTERS % ('dist_stream_bytes', ' / dist_stream_bytes_max')} >= 0.8", "1m",
          "Dead letters are at 80 % of their size limit. At the limit, failed jobs stay queued.",
          "ringroad queue list; ringroad queue dead NAME",
          "resubmit or delete them, or raise their limit", "page"),
    Alert("RingroadStreamsChecking", problem("streams_checking"), "5m",
          "A member has long been checking the files of its streams.",
          "ringroad cluster status; iostat -x 1",
          "wait before you stop another member"),
    Alert("RingroadStreamsRepairing", problem("streams_repairing"), "1m",
          "A member fetches entries that it lacks: it is new, was away, or its disk damaged them.",
          "ringroad cluster status; dmesg",
          "wait before you stop another member"),
    Alert("RingroadStreamsUnderReplicated",
          problem("streams_under_replicated", "streams_missing"), "2m",
          "Some entries have fewer copies than their stream asks for.",
          "ringroad cluster status",
          "start or remove the members that are down"),
    Alert("RingroadStreamsLost", problem("streams_lost"), "0s",
          "No member has some acknowledged entries; readers skip them.",
          "ringroad cluster losses",
          "publish them again, then ringroad cluster accept-losses", "page"),
    Alert("RingroadStreamsDiskFull", problem("streams_disk_full"), "0s",
          "A member's disk is so full that all publishers are refused.",
          "ringroad doctor; ringroad topic list",
          "free some space, or let streams keep less", "page"),
    Alert("RingroadJobsWait", cluster_problem("jobs_wait"), "1m",
          "Finished jobs wait, because their results cannot be stored.",
          "ringroad cluster status; ringroad queue list",
          "free disk space on the members, empty a full table, or cancel the jobs", "page"),
    Alert("RingroadTableNearlyFull", cluster_problem("table_nearly_full", "table_full"), "1m",
          "A table of the replicated state is near its limit.",
          "ringroad cluster status on a member names the largest holder and the fix",
          "delete data of that holder; for memory_bytes, you can also raise /memory/budget_mb"),
    Alert("RingroadTableFull", cluster_problem("table_full"), "0s",
          "A table of the replicated state is full, and its largest holder's writes are refused.",
          "ringroad cluster status on a member names the largest holder and the fix",
          "delete data of that holder; for memory_bytes, you can also raise /memory/budget_mb",
          "page"),
    Alert("RingroadMemberLies", problem("liar"), "0s",
          "A member signed two votes that contradict each other: it was taken over, or is broken.",
          "ringroad audit evidence",
          "ringroad cluster remove N at enough voters; then add a new node with a new key", "page"),
    Alert("RingroadFalseSignatures", problem("false_signatures"), "0s",
          "A peer sends signatures that do not hold: it has another founding file, or it lies.",
          "ringroad cluster status names it; ringroad consensus status shows the keys",
          "make its directory from this cluster's founding file, or remove it"),
    # A restart of less than a minute does not fire it.
    Alert("RingroadTurnsSkipped", "increase(dist_byzantine_windows_skipped_total[2m]) > 0", "3m",
          "A voter keeps missing its turn to lead: it is down, slow or drained, or it lies.",
          "ringroad consensus status; links and disks of the voters",
          "start or undrain it, fix its link or disk, or lengthen /consensus/election_timeout_ms"),
    Alert("RingroadCertificateEnds",
          "(dist_certificate_expiry_timestamp_seconds - time()) / 86400 < 14", "0s",
          "The node's certificate ends within two weeks, and was not renewed.",
          "ringroad cluster status; the log of the control process",
          "make the authority reachable, or ringroad cert renew"),
    Alert("RingroadFalseBeacons",
          'rate(dist_discovery_beacons_ignored_total{reason="wrong_signature"}[5m]) > 0', "0s",
          "Somebody claims to be a node and does not prove it.",
          "the log of the control process has the address",
          "remove that machine from the network, or renew its certificate"),
    Alert("RingroadTwoMachinesWithOneId",
          'increase(dist_gossip_events_total{event="duplicate"}[10m]) > 0', "0s",
          "Two live machines have one node id.", "ringroad cluster status names both",
          "stop one of them, or give it an id of its own"),
    Alert("RingroadPlainFrames", "dist_link_encrypted == 0", "0s",
          "Frames to that peer can be read on the network.", "ringroad cluster status",
          "set /security/tls/enabled on both nodes and restart them"),
)
