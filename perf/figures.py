"""The figures, one row each: what runs, what it is compared with, and what the ratio should reach.

The figures of users' programs are in program_figures.py. The others guard single parts.
Conditions common to those: generators with an embedded node, memif between two processes with
nothing in between, one CPU a side, bytes in flight within the L2 cache, stamps verified. A row that
differs says so in its medium.
"""
import statistics

import agents
import busy_registry
import consensus
import gateway
import jetstream
import lone_node
import lcores
import measure
import nic_figures
import node_pair
import others
import overload
import path_figures
import program_figures
import puts
import scale
import traffic_figures
from measure import Figure, program


def cpu(index):
    return lambda context: context.cpus[index]


PAIR_CPUS = ("--cpu-a", cpu(0), "--cpu-b", cpu(1))
LOCAL_CPUS = ("--cpu-sender", cpu(0), "--cpu-receiver", cpu(1))
MEMIF = "memif, shared memory, jumbo frames; one CPU a node"
ONE_CPU = "one CPU, no port"

HEADLINE_OFFERED = 4.2e6
HEADLINE_SHARE = 0.7
EMBEDDED = "three whole nodes in one process, rings between them, a log each on this disk"
WHOLE = "three dataplanes, their control processes and the fabric on two CPUs, one disk"
KEPT = "three dataplanes and the fabric on two CPUs; each entry flushed by each node"
NATS = "nats-server with JetStream, three copies in files, which it does not flush for an entry"
GATEWAY = "TCP over loopback without TLS; the server and its clients on two CPUs"
ELECTION_TIMEOUT_MAX_NS, TRANSFER_NS = 300e6, 10e6
GOAL_P99_NS, GOAL_P95_NS = 250_000.0, 150_000.0


def bounce(factor):
    """Round trip of a cache line between two threads, p50 times `factor`, in ns."""
    return program("bounce", *PAIR_CPUS, key="p50_ns", scale=factor)


def goal_p99(context):
    """The note tells how much of the time the machine keeps one of the two CPUs from its programs.
    """
    share = measure.run(context, "bounce", *PAIR_CPUS, "--seconds", 3)["held_up_share"]
    context.baseline_notes["headline.memif.1024B"] = (
        f"the two CPUs alone: {100 * share:.2f} % of the time held up for more than 250 us")
    return GOAL_P99_NS


def capacity(context):
    """Messages a second: the middle of three, as of any figure."""
    return statistics.median(
        measure.pick(node_pair.p2p(context, 1024), "msgs_per_s") for _ in range(3))


def headline(context):
    """p99 in ns at 4.2 M/s, or at 70 % of what the medium was just found to carry. Two builds that
    are compared get the same, by the slower one: offered too much, all that is measured is a queue.
    """
    if "headline" not in context.memory:
        builds = [build for build in (context, context.other_build) if build]
        offered = min(HEADLINE_OFFERED, *(HEADLINE_SHARE * capacity(build) for build in builds))
        for build in builds:
            build.memory["headline"] = offered
    offered = context.memory["headline"]
    result = node_pair.p2p(context, 1024, round(offered))
    latency = result["latency_ns"]
    context.notes["headline.memif.1024B"] = (
        f"{offered / 1e6:.2f} M/s offered, {measure.pick(result, 'msgs_per_s') / 1e6:.2f} M/s "
        f"received; p95 {latency['p95'] / 1000:.1f} us "
        f"(the goal: {GOAL_P95_NS / 1000:.0f})")
    return measure.pick(latency, "p99")


def frame_build(size, frame_bytes, to_reach):
    options = ("--size", size, "--frame-bytes", frame_bytes)
    return Figure(
        name=f"frame.build.{size}B", unit="cycles/message", higher_is_better=False,
        ours=program("frame_build", *options),
        baseline=program("frame_baseline", *options, "--cpu", cpu(0)),
        baseline_name="memcpy and ISA-L CRC of the same bytes", medium=ONE_CPU,
        limit="memory and CRC: {baseline}", to_reach=to_reach)


def frame_parse(size, frame_bytes):
    """The receiving half of the same runs."""
    options = ("--size", size, "--frame-bytes", frame_bytes)
    return Figure(
        name=f"frame.parse.{size}B", unit="cycles/message", higher_is_better=False,
        ours=program("frame_build", *options, key="receive_cycles"),
        baseline=program("frame_baseline", "--parse", *options, "--cpu", cpu(0)),
        baseline_name="ISA-L CRC of the same bytes and memcpy out of the frames", medium=ONE_CPU,
        limit="CRC and memory: {baseline}",
        note="ours copies nothing: messages are handed over where they lie in the frames")


def seal(size, to_reach):
    options = ("--size", size, "--frame-bytes", 8192)
    return Figure(
        name=f"seal.{size}B", unit="cycles/message", higher_is_better=False,
        ours=program("frame_build", "--encrypt", *options),
        baseline=program("frame_baseline", "--seal", *options, "--cpu", cpu(0)),
        baseline_name="memcpy and ipsec-mb's AES-256-GCM of the same bytes", medium=ONE_CPU,
        limit="memory and cipher: {baseline}", to_reach=to_reach)


def p2p_bytes(size):
    return Figure(
        name=f"p2p.memif.{size}B", unit="bytes/s",
        ours=node_pair.payload_bytes(size),
        baseline=program("memif_bare", "--size", size, *PAIR_CPUS),
        baseline_name="a bare program over the same port, with four copies and CRC", medium=MEMIF,
        limit="this port without a protocol: {baseline}",
        note="unlike work: ours writes and checks 24 bytes of each message")


def p2p_sealed(size, to_reach):
    name = f"p2p.memif.{size}B.sealed"

    def side(sealed):
        def sample(context):
            rate = node_pair.messages(size, sealed=sealed)(context)
            notes = context.notes if sealed else context.baseline_notes
            notes[name] = f"{'encrypted' if sealed else 'plain'}: {2e9 / rate:,.0f} ns of CPU each"
            return rate
        return sample

    return Figure(
        name=name, unit="messages/s", ours=side(True), baseline=side(False),
        baseline_name="the same with plain frames", medium=MEMIF,
        limit="plain frames: {baseline}", to_reach=to_reach)


def api(size, to_reach):
    return Figure(
        name=f"api.{size}B", unit="messages/s",
        ours=program("api_loop", "--size", size, "--io-cpu", cpu(0), "--application-cpu", cpu(1)),
        baseline=program("rte_ring_pair", "--copies", "--size", size, *PAIR_CPUS),
        baseline_name="rte_ring between two processes, same copies",
        medium="shared memory, application to io lcore and back",
        limit="a ring between two processes: {baseline}", to_reach=to_reach,
        note="a message counts once for each way")


def beside_slow(size, key):
    """`key` is "value" for the rate, or "p99_ns"."""
    is_rate = key == "value"
    return Figure(
        name=f"slow.{size}B.{'rate' if is_rate else 'p99'}",
        unit="messages/s" if is_rate else "ns", higher_is_better=is_rate,
        ours=node_pair.beside_slow(size, key),
        baseline=node_pair.beside_slow(size, f"baseline_{key}"),
        baseline_name="the same 14 while the other two get nothing",
        medium="two nodes and the fabric on one CPU, 17 programs on the other; in turns "
               "with a second pair, the baseline",
        limit="nobody slow: {baseline}", to_reach=0.95,
        note="14 programs of a node, beside a halted one and one that takes 20 ms a message")


def local_rate(size):
    return Figure(
        name=f"local.{size}B.rate", unit="messages/s",
        ours=program("local_pair", "rate", "--size", size, *LOCAL_CPUS),
        baseline=program("rte_ring_pair", "--touch", "--size", size, *PAIR_CPUS),
        baseline_name="rte_ring between two processes, same bytes touched",
        medium="shared memory, two applications, by reference; payload written and read",
        limit="a ring between two processes: {baseline}", to_reach=0.6)


# By load_balancer.h's numbers: the name, and the nanoseconds aimed at.
ALGORITHMS = (("round_robin", 4), ("least_loaded", 15), ("latency", 15), ("adaptive", 20),
              ("consistent_hash", 12))


def choice(algorithm, nodes):
    """A choice among so many nodes."""
    name, aim_ns = ALGORITHMS[algorithm]
    return Figure(
        name=f"lb.{name}.{nodes}nodes", unit="ns", higher_is_better=False,
        ours=program("balance_choice", "--algorithm", algorithm, "--nodes", nodes, "--cpu", cpu(0)),
        baseline=program("crc_and_load", "--cpu", cpu(0)),
        baseline_name="rte_hash_crc of 16 bytes and a load from the second-level cache",
        medium="one thread, the table in its cache", limit="a hash and a load: {baseline}",
        value_to_reach=aim_ns)


def choice_by_two(algorithm):
    """Two threads that choose at once, and each alone, in turns within one run."""
    name = f"lb.{ALGORITHMS[algorithm][0]}.2threads"

    def both(context):
        context.memory[name] = measure.run(
            context, "balance_choice", "--algorithm", algorithm, "--nodes", 16, "--seconds",
            context.seconds, "--cpu", *context.cpus)
        return measure.pick(context.memory[name], "value")

    return Figure(
        name=name, unit="ns", higher_is_better=False, ours=both,
        baseline=lambda context: measure.pick(context.memory.get(name, {}), "alone"),
        baseline_name="the same thread while the other one sleeps",
        medium="two threads of one process", limit="one thread: {baseline}", to_reach=0.9)


def pingpong(name, ours, medium, baseline, baseline_name, to_reach):
    return Figure(
        name=name, unit="ns", higher_is_better=False, ours=ours, baseline=baseline,
        baseline_name=baseline_name, medium=medium, limit="baseline: {baseline}", to_reach=to_reach)


def python(mode, size, unit, **options):
    return Figure(
        name="python.roundtrip" if mode == "roundtrip" else f"python.{mode}.{size}B", unit=unit,
        ours=lone_node.calls(mode, size, "python"), baseline=lone_node.calls(mode, size, "c"),
        baseline_name="the same calls in C",
        medium=f"shared memory, a program and its own node; {size} B, a call for each message",
        limit="C: {baseline}", **options)


RAFT_STEP = ("--size", 256, "--batch", 256)


def raft_step(name, nodes):
    """Entries a second; the note of `name` says what was allocated, in the worst sample."""
    def sample(context):
        result = measure.run(context, "raft_step", "--nodes", nodes, *RAFT_STEP, "--seconds",
                             context.seconds)
        worst = max(context.memory.get(name, 0), result["allocations_per_entry"])
        context.memory[name] = worst
        context.notes[name] = f"allocations_per_entry: {worst:g}"
        return measure.pick(result, "value")
    return sample


FOUR = "four dataplanes and the fabric on two CPUs; each write flushed by each node"


def leader(*options):
    return lambda context: measure.pick(
        measure.run(context, "embedded_leader", *options, timeout=600), "p99_ns")


FIGURES = [
    *nic_figures.FIGURES, *traffic_figures.FIGURES, *program_figures.FIGURES,
    *lcores.FIGURES, *path_figures.FIGURES,
    frame_build(64, 8192, 1.0),
    frame_build(1024, 8192, 1.1),
    frame_build(16384, 32768, 1.5),
    frame_parse(64, 8192), frame_parse(1024, 8192), frame_parse(16384, 32768),
    seal(64, 0), seal(1024, 0.65),
    Figure(
        name="p2p.memif.64B", unit="messages/s",
        ours=node_pair.messages(64),
        baseline=others.memif_frames, baseline_name="testpmd over its own memif, 64 B frames",
        medium=MEMIF, limit="frames, one message each: {baseline}",
        note="unlike work: one of our frames has about 130 messages"),
    p2p_bytes(1024), p2p_bytes(4096), p2p_bytes(16384), p2p_bytes(65536),
    Figure(
        name="p2p.vhost.1024B", unit="bytes/s",
        ours=node_pair.payload_bytes(1024, node_pair.vhost_end), baseline=others.vhost_bytes(1024),
        baseline_name="testpmd on the same pair, frames of 1,024 B",
        medium="DPDK's net_virtio_user and net_vhost, shared memory, MTU 9000; one CPU a node",
        limit="frames, one message each: {baseline}",
        note="unlike work: one of our frames has 8 messages"),
    p2p_sealed(64, 0.8), p2p_sealed(1024, 0.75),
    api(64, 1.0), api(1024, 0.5),
    Figure(
        name="headline.memif.1024B", unit="ns", higher_is_better=False, ours=headline,
        baseline=goal_p99, baseline_name="the goal, a p99 of 250 us",
        medium=MEMIF, limit="offered: 4.2 M/s or 70 % of p2p.memif.1024B",
        note="plain frames, and maybe a lower rate: see program.headline"),
    pingpong("pingpong.memif.64B", node_pair.round_trip, "memif, both ends polling", bounce(1.0),
             "two threads bounce a cache line there and back", 0.083),
    pingpong("pingpong.memif.64B.kernel", node_pair.round_trip, "memif, both ends polling",
             others.polling_udp_round_trip,
             "unlike medium: kernel UDP over loopback, both ends busy polling", 0),
    pingpong("pingpong.memif.64B.sealed", node_pair.sealed_round_trip,
             "memif, both ends polling", node_pair.round_trip, "the same with plain frames", 0.75),
    Figure(
        name="handshake", unit="handshakes/s", ours=node_pair.handshakes("handshake"),
        baseline=node_pair.handshakes("tls_pair"),
        baseline_name="OpenSSL alone, over memory, the same certificates",
        medium="one CPU, both ends in one process", limit="TLS 1.3 alone: {baseline}",
        to_reach=0.8),
    pingpong("pingpong.fabric.64B", node_pair.fabric_round_trip,
             "two applications, two nodes and the fabric, all adaptive on two CPUs",
             others.blocking_udp_round_trip,
             "blocking kernel UDP over loopback, on one CPU or two, whichever is faster", 1.0),
    Figure(
        name="busy.fabric.16384B", unit="messages/s", ours=node_pair.beside_others,
        baseline=lambda context: node_pair.BUSY_OFFERED, baseline_name="what is offered",
        medium="three nodes and the fabric, all adaptive, on two CPUs with four CPU-bound programs",
        limit="offered: {baseline}", to_reach=0.9),
    Figure(
        name="broadcast.1024B", unit="copies/s", rounds_max=3,
        ours=scale.to_others("broadcast"),
        baseline=scale.to_others("each"), baseline_name="a send to each of the four nodes",
        medium=scale.MEDIUM, limit="four sends: {baseline}", to_reach=1),
    Figure(
        name="scale.64nodes.64B", unit="messages/s", rounds_max=1, ours=scale.of(64, "msgs_per_s"),
        baseline=scale.of(3, "msgs_per_s"), baseline_name="the same with 3 nodes",
        medium=scale.MEDIUM, limit="3 nodes: {baseline}", to_reach=0.8,
        note="of all nodes together; each sends to the next one"),
    Figure(
        name="scale.64nodes.idle", unit="% of a CPU", higher_is_better=False, rounds_max=1,
        ours=scale.of(64, "idle_percent"), baseline=scale.of(1, "idle_percent", 64),
        baseline_name="64 times a node alone", medium=scale.MEDIUM, limit="no peers: {baseline}",
        to_reach=0.667, note="all control processes and dataplanes; the goal is 1.5 times at most; "
                             "only the 64 nodes run under SCHED_BATCH"),
    Figure(
        name="scale.peer.memory", unit="bytes", higher_is_better=False, rounds_max=1,
        ours=scale.bytes_per_peer, baseline=lambda _: 64 * 1024,
        baseline_name="the budget of a quiet link (not measured)", medium=scale.MEDIUM,
        limit="without packet buffers, heap on small pages", to_reach=1,
        note="resident memory that a quiet peer adds to a dataplane, from 10 to 64 nodes"),
    Figure(
        name="local.1024B.latency", unit="ns", higher_is_better=False,
        ours=program("local_pair", "latency", "--size", 1024, *LOCAL_CPUS, key="p99_ns"),
        baseline=bounce(0.5), baseline_name="half of a cache line's bounce (p50)",
        medium="shared memory, two applications, by reference; payload untouched",
        limit="one crossing of a cache line: {baseline}", to_reach=0.4,
        note="one way, p99; the goal is 180 ns"),
    *(beside_slow(size, key) for size in (64, 1024, 16384, 65536) for key in ("value", "p99_ns")),
    local_rate(64), local_rate(1024), local_rate(65536),
    *(choice(algorithm, nodes) for algorithm in range(5) for nodes in (5, 16, 64)),
    *(choice_by_two(algorithm) for algorithm in range(5)),
    python("roundtrip", 64, "ns", higher_is_better=False),
    python("send", 1024, "messages/s"),
    Figure(
        name="null.tx.64B", unit="frames/s",
        ours=program("null_tx", "--size", 64, "--cpu", cpu(0)),
        baseline=others.null_frames, baseline_name="testpmd txonly on null",
        medium="DPDK's null port, one CPU", limit="frames never built: {baseline}", to_reach=0.4),
    Figure(
        name="raft.step", unit="entries/s", ours=raft_step("raft.step", 3),
        baseline=program("entry_copies", "--size", 256, "--batch", 256, "--cpu", cpu(0)),
        baseline_name="memcpy of each entry three times",
        medium="one thread, cores only: no network, no disk; 3 nodes, 256 B, batches of 256",
        limit="three copies of each entry: {baseline}", to_reach=0.1),
    Figure(
        name="raft.step.64nodes", unit="entries/s", ours=raft_step("raft.step.64nodes", 64),
        baseline=program("raft_step", "--nodes", 3, *RAFT_STEP, scale=3 / 64),
        baseline_name="raft.step scaled by 3/64",
        medium="one thread, cores only: no network, no disk; 64 nodes, 256 B, batches of 256",
        limit="the same work for each node as with three: {baseline}", to_reach=0.7),
    Figure(
        name="log.append", unit="bytes/s",
        ours=program("log_append", "--size", 4096, "--batch", 16),
        baseline=program("write_flush", "--bytes", 65536),
        baseline_name="pwrite and fdatasync of the same pattern",
        medium="the disk of the temporary directory (TMPDIR); batches of 64 KB, a flush each",
        limit="the disk, one flush at a time: {baseline}", to_reach=0.9),
    Figure(
        name="consensus.embedded.256B", unit="ops/s", rounds_max=3,
        ours=consensus.embedded("consensus.embedded.256B"),
        baseline=consensus.flushes("consensus.embedded.256B", 65536, 256),
        baseline_name="the disk's flushes of 64 KB a second, times 256", medium=EMBEDDED,
        limit="a flush for each 256 writes on one log: {baseline}", to_reach=0.3),
    Figure(
        name="consensus.cluster.256B", unit="ops/s", ours=consensus.cluster,
        baseline=puts.sampler("consensus.cluster.256B", False),
        baseline_name="etcd, three processes over loopback, as many puts of that size in flight",
        medium="three dataplanes and the fabric on two CPUs; each write flushed by each node",
        limit="two CPUs for all of them",
        note="an internal client, not encrypted: see program.put.256B"),
    Figure(
        name="consensus.read", unit="ops/s", ours=consensus.embedded("consensus.read", 100),
        baseline=consensus.embedded("consensus.read.writes"),
        baseline_name="consensus.embedded.256B", medium=EMBEDDED,
        limit="linearizable, a round of heartbeats for each pass", to_reach=3),
    Figure(
        name="stream.publish.256B", unit="ops/s", rounds_max=3, ours=agents.ours("publish", 256),
        baseline=jetstream.load(jetstream.nats_servers, "publish", 256), baseline_name=NATS,
        medium=KEPT, limit="two CPUs for all of them", to_reach=4,
        note="not encrypted; ours sends 768 entries in a call, theirs a request each by libnats"),
    Figure(
        name="stream.beside.keys", unit="ops/s", rounds_max=3, ours=agents.ours("publish", 256),
        baseline=consensus.cluster, baseline_name="consensus.cluster.256B", medium=KEPT,
        limit="two CPUs for all of them", to_reach=0.8),
    *(Figure(
        name=name, unit="ops/s", rounds_max=3, ours=agents.replay(1024, is_cached),
        baseline=agents.files_of_replay, baseline_name="reading the same files",
        medium=f"one follower; the files are {'' if is_cached else 'not '}in the page cache",
        limit="the files: {baseline}", to_reach=0.5)
      for name, is_cached in (("stream.replay.1024B", False), ("stream.replay.cached", True))),
    *(Figure(
        name=name, unit="copies/s", rounds_max=3, ours=agents.live(at_once),
        baseline=scale.to_others("broadcast", 3, 64), baseline_name="a broadcast for each",
        medium=scale.MEDIUM, limit="broadcasts: {baseline}", to_reach=0.9,
        note=f"{at_once} in a call; summed over three followers, which read no payload")
      for name, at_once in (("topic.live.64B", 1), ("topic.burst.64B", 64))),
    Figure(
        name="agent.jobs.1024B", unit="ops/s", rounds_max=3, ours=agents.ours("jobs", 1024),
        baseline=jetstream.load(jetstream.nats_servers, "jobs", 1024), baseline_name=NATS,
        medium=KEPT, limit="two CPUs for all of them", to_reach=4,
        note="submitted, taken and acknowledged"),
    Figure(
        name="agent.jobs.idle_workers", unit="ns", higher_is_better=False, rounds_max=3,
        ours=agents.job_with_idle_workers, baseline=agents.job_with_one_worker,
        baseline_name="the same with one worker", medium=KEPT, limit="one worker: {baseline}",
        to_reach=0.667, note=f"p50 from a submit to its result, with {agents.IDLE_WORKERS} idle "
                             "workers; the goal is 1.5 times at most"),
    *(Figure(
        name=name, unit="ops/s", rounds_max=3,
        ours=jetstream.load(jetstream.gateways, what, 256, window),
        baseline=jetstream.load(jetstream.nats_servers, what, 256, window), baseline_name=NATS,
        medium=KEPT, limit="two CPUs for all of them", to_reach=goal,
        note=f"libnats on both sides, 256 B, {window} in flight")
      for name, what, window, goal in (("gateway.jetstream.publish", "publish", 768, 1.5),
                                       ("gateway.jetstream.consume", "consume", 768, 1),
                                       ("gateway.kv.put", "put", 2000, 1))),
    *overload.FIGURES,
    pingpong("agent.call.64B", agents.call,
             "two agents, two nodes and the fabric, all adaptive on two CPUs",
             node_pair.fabric_round_trip, "pingpong.fabric.64B", 0.8),
    *(Figure(
        name=f"gateway.publish.{size}B", unit="messages/s",
        ours=gateway.publish(gateway.ours, size),
        baseline=gateway.publish(gateway.nats_server, size), baseline_name="nats-server",
        medium=GATEWAY, limit="the kernel's TCP", to_reach=1.5) for size in (64, 1024)),
    Figure(
        name="gateway.request.64B", unit="ns", higher_is_better=False,
        ours=gateway.request(gateway.ours, 64), baseline=gateway.request(gateway.nats_server, 64),
        baseline_name="nats-server", medium=GATEWAY, limit="four passes through the kernel's TCP",
        to_reach=1.2),
    Figure(
        name="gateway.idle", unit="bytes", higher_is_better=False, rounds_max=1,
        ours=gateway.idle(gateway.ours), baseline=gateway.idle(gateway.nats_server),
        baseline_name="nats-server", medium=GATEWAY, limit="without the kernel's sockets",
        to_reach=2, note="resident memory for each of 10,000 idle connections"),
    Figure(
        name="registry.watches", unit="ops/s", ours=busy_registry.writes(busy_registry.WATCHES),
        baseline=busy_registry.writes(0), baseline_name="the same without watches", medium=WHOLE,
        limit="no watch: {baseline}", to_reach=0.95,
        note="writes, while 10,000 watches of other keys wait at the leader"),
    Figure(
        name="registry.backup", unit="ns", higher_is_better=False, rounds_max=3,
        ours=busy_registry.backup, baseline=lambda context: 1e9, baseline_name="a second",
        medium=WHOLE, limit="10 MB of keys beside 100,000 writes a second", to_reach=1.0),
    Figure(
        name="registry.catch_up", unit="bytes/s", rounds_max=3, ours=busy_registry.catching_up,
        baseline=program("write_flush", "--bytes", 1 << 20),
        baseline_name="pwrite and fdatasync of 1 MB each", medium=WHOLE,
        limit="the disk alone: {baseline}",
        note="a new member gets 150 MB, and the log behind them"),
    Figure(
        name="failover", unit="ns", higher_is_better=False, rounds_max=1,
        ours=leader("failover", "--times", 200),
        baseline=lambda context: ELECTION_TIMEOUT_MAX_NS,
        baseline_name="the longest election timeout, 300 ms", medium=EMBEDDED,
        limit="an election timeout of 150 to 300 ms", to_reach=0.75,
        note="p99 of 200 leaders stopped within one process: until the next commit"),
    Figure(
        name="byzantine.cluster.256B", unit="ops/s",
        ours=consensus.byzantine("byzantine.cluster.256B"), baseline=consensus.cluster,
        baseline_name="consensus.cluster.256B", medium=FOUR,
        limit="two CPUs for all of them, and for their signatures", to_reach=0.33),
    Figure(
        name="byzantine.liar", unit="ops/s", ours=consensus.byzantine("byzantine.liar", lies=True),
        baseline=consensus.byzantine("byzantine.cluster.256B"),
        baseline_name="byzantine.cluster.256B", medium=FOUR, limit="all honest: {baseline}",
        to_reach=0.5, note="one member of four is ringroad-liar"),
    Figure(
        name="byzantine.failover", unit="ns", higher_is_better=False, rounds_max=1,
        ours=leader("failover", "--byzantine", "--nodes", 4, "--times", 100),
        baseline=lambda context: ELECTION_TIMEOUT_MAX_NS, baseline_name="two timeouts, 300 ms",
        medium="four nodes in one process, joined by rings; each write flushed by each node",
        limit="a timeout of 150 ms", to_reach=1,
        note="p99 of 100 leaders killed: until the first commit of what was asked after"),
    Figure(
        name="transfer", unit="ns", higher_is_better=False, rounds_max=3,
        ours=leader("transfer", "--times", 100), baseline=lambda context: TRANSFER_NS,
        baseline_name="10 ms", medium=EMBEDDED,
        limit="a round trip and three flushes", to_reach=1.0,
        note="p99 of 100 transfers under load: the longest gap between two commits, from the order "
             "until the new leader has committed a thousand"),
]
