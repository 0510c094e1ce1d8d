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

ALERTS = (
    Alert("RingroadControlDown", f"({TARGETS}) == 0", "1m",
          "The control process does not answer; messages may still flow.",
          "systemctl status ringroad-control@N", "systemctl restart ringroad-control@N", "page"),
    Alert("RingroadNoDataplane", "dist_dataplane_attached == 0", "30s",
          "The node has no dataplane: it sends and receives nothing.",
          "ringroad doctor; journalctl -u ringroad-dataplane@N",
          "systemctl restart ringroad-dataplane@N", "page"),
    Alert("RingroadLinkDown", "dist_link_up == 0", "10s",
          "A configured peer cannot be reached.",
          "ringroad link show; ringroad cluster partitions",
          "start the peer, mend the path, or remove it from the configuration"),
    Alert("RingroadNoQuorum", "dist_partition_lacks_quorum == 1", "10s",
          "Nodes are down or the network is cut, and this side decides nothing.",
          "ringroad cluster partitions", "bring back nodes until a majority is linked", "page"),
    Alert("RingroadLinkFlaps", "changes(dist_link_sessions_total[10m]) > 3", "0s",
          "A link comes and goes.", "ringroad link show; counters of the switch",
          "replace cable or port, or stop what restarts the peer"),
    Alert("RingroadFramesLost",
          'rate(dist_link_frames_lost_total[5m]) / ignoring(type) '
          'rate(dist_link_frames_total{type="sent"}[5m]) > 0.01', "1m",
          "The path loses over 1 % of the frames; they are sent again, and latency grows.",
          "ringroad link show; drops of switch and card",
          "lower the load, or mend the port that drops"),
    Alert("RingroadFramesDamaged",
          'rate(dist_drops_total{reason=~".*checksum"}[5m]) > 0', "0s",
          "Frames arrive damaged or forged.", "ethtool -S of the card; cables",
          "replace the cable, or switch the card's offloads off"),
    Alert("RingroadNoReceiver", 'rate(dist_drops_total{layer="message"}[5m]) > 0', "1m",
          "Messages arrive for a type that no program here is bound to.", "ringroad app show",
          "start the program that should receive them, or correct the sender's type"),
    Alert("RingroadPeerSlow",
          'dist_link_stalled_priorities{reason=~".*credit"} > 0 '
          'or dist_problem{problem="unread_messages"} > 0', "1m",
          "Messages wait for a program that does not read.",
          "ringroad app show at the peer", "restart that program, or send it less"),
    Alert("RingroadProgramViolations", "rate(dist_application_violations_total[5m]) > 0", "0s",
          "A program writes invalid data into its rings.", "ringroad app show",
          "stop that program, and build it with this release's library"),
    Alert("RingroadBuffersLow", "dist_packet_buffers_free / dist_packet_buffers < 0.1", "1m",
          "Packet buffers run out; packets will wait.", "ringroad doctor; ringroad app show",
          "restart programs that do not read, or give the node more memory"),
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
    Alert("RingroadConsensusStopped", "dist_raft_stopped == 1", "0s",
          "Consensus on this node has ended; the others go on while they are a majority.",
          "ringroad raft status shows the reason; ringroad-log verify",
          "mend the disk, then restart the dataplane", "page"),
    Alert("RingroadDiskFull", "dist_raft_wants_room == 1", "0s",
          "The disk of the consensus log is full, and this node waits.",
          "df of /consensus/directory", "make room there; the node goes on by itself", "page"),
    Alert("RingroadMemberBehind", 'dist_problem{problem="behind"} == 1', "0s",
          "A member of consensus lacks entries and does not catch up; it is no help when another "
          "one fails.",
          "ringroad raft status --node N; disk and links of that node",
          "mend its disk or its link; else remove it, and add it with a new log"),
    Alert("RingroadLeasesStill", 'dist_problem{problem="leases_still"} == 1', "0s",
          "Leases do not expire: locks and services of dead programs stay.",
          "ringroad cluster status; ringroad raft status",
          "mend the disks and links of the voters", "page"),
    Alert("RingroadMemberChangeWaits", 'dist_problem{problem="change_waits"} == 1', "0s",
          "A change of the members of consensus is not decided.",
          "ringroad cluster status names the voters that do not answer",
          "start them"),
    Alert("RingroadSnapshotDamaged", 'dist_problem{problem="snapshot_damaged"} == 1', "0s",
          "A snapshot of the registry was damaged on the disk; the node makes a new one.",
          "dmesg; smartctl -a", "replace the disk"),
    Alert("RingroadLeaderChanges", "increase(dist_raft_leader_elections_total[10m]) > 2", "0s",
          "Leadership comes and goes.", "ringroad raft status; links and disks of the voters",
          "mend the slow link or disk, or lengthen /consensus/election_timeout_ms"),
    Alert("RingroadDiskSlow",
          "histogram_quantile(0.99, rate(dist_raft_log_write_seconds_bucket[5m])) > 0.05", "1m",
          "The consensus log is written slowly, and so is everything that is agreed on.",
          "iostat -x 1", "a disk of its own for /consensus/directory"),
    Alert("RingroadWorkNotTaken", f"{UNTAKEN} > 0", "2m",
          "Jobs wait in a queue, and no agent takes any.",
          "ringroad queue list; ringroad agent list",
          "start an agent that serves the queue, or restart the ones that hang"),
    Alert("RingroadMemberLies", "dist_byzantine_accused_members > 0", "0s",
          "A member signed two votes that contradict each other: it was taken over, or is broken.",
          "ringroad audit evidence",
          "ringroad cluster remove N at enough voters; then add a new node with a new key", "page"),
    Alert("RingroadFalseSignatures", "dist_byzantine_forging_peers > 0", "0s",
          "A peer sends signatures that do not hold: it has another founding file, or it lies.",
          "ringroad cluster status names it; ringroad consensus status shows the keys",
          "make its folder from this cluster's founding file, or remove it"),
    # A restart of less than a minute does not fire it.
    Alert("RingroadTurnsSkipped", "increase(dist_byzantine_windows_skipped_total[2m]) > 0", "3m",
          "A voter keeps missing its turn to lead: it is down, slow or drained, or it lies.",
          "ringroad consensus status; links and disks of the voters",
          "start or undrain it, mend its link or disk, or lengthen /consensus/election_timeout_ms"),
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
