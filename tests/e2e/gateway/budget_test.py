#!/usr/bin/env python3
"""Three nodes stay within a memory budget of 512 MiB while clients fill each kind of table."""

import concurrent.futures
import contextlib
import json
import os
import re
import shutil
import signal
import socket
import sys
import threading
import time
import typing

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..", directory) for directory in ("", "python")]
# pylint: disable=wrong-import-position
import harness  # noqa: E402
from gateway_scene import EXPLICIT, Gateways, Json, Wire, connect  # noqa: E402
from harness import Program, Scene, programs, sized, wait  # noqa: E402
from local_cluster import sockets  # noqa: E402
from python_scene import use_client  # noqa: E402
import ringroad  # noqa: E402

BUDGET_MB, TOO_SMALL_MB = 512, 320
NODES = (1, 2, 3)
TIMEOUT, HOUR_NS = 60, 3600 * 10**9
Publish = tuple[str, str, Json | None]  # subject, payload, headers


def call(wire: Wire, subject: str, **request: object) -> Json:
    answer = wire.api(subject, **request)
    assert "error" not in answer, (subject, answer)
    return answer


class Cluster:
    """Also has the stream "other", whose message N is the text N."""

    def __init__(self, scene: Scene) -> None:
        use_client(scene)
        self.scene = scene
        self.gateways = Gateways(scene, len(NODES), memory={"budget_mb": BUDGET_MB},
                                 metrics={"listen": "127.0.0.1:0"})
        self.configs, self.nodes = self.gateways.configs, self.gateways.nodes
        scene.controls(self.configs.values())
        scene.ready(self.configs.values())
        plan = scene.run(*programs.node(scene.build, programs.DATAPLANE, self.configs[1]), "--plan")
        self.planned_mb = int(re.findall(r"^dataplane +at most.* (\d+) MB", plan.text(), re.M)[0])
        self.wire = connect(scene, self.gateways.ports[1])
        call(self.wire, "STREAM.CREATE.other", name="other", duplicate_window=HOUR_NS)
        self.written = 0

    def cli(self, *words: object, node: int = 1, code: int | None = 0) -> Program:
        done = self.scene.run(self.scene.program(programs.CLI), *words, "--node", node,
                              "--timeout", TIMEOUT, seconds=2 * TIMEOUT)
        assert code in (None, done.code), done.tail()
        return done

    def ask(self, method: str, node: int = 1) -> typing.Any:
        return sockets.ask_control(self.scene.path(f"node-{node}-control.sock"), method, TIMEOUT)

    def tables(self, node: int = 1) -> dict[str, Json]:
        return {table["name"]: table for table in self.ask("raft.status", node)["tables"] or []}

    def agent(self) -> ringroad.Agent:
        return ringroad.Agent(socket=self.scene.path("node-1.sock"), timeout=TIMEOUT)

    def registry(self) -> ringroad.Registry:
        return ringroad.Registry(socket=self.scene.path("node-1.sock"))

    def check_peak(self, node: int) -> int:
        """Returns MiB. It includes the few pages of arenas that this test's programs touch."""
        process = self.nodes[node].process
        peak_mb = (process.status("VmHWM") + process.status("HugetlbPages")) // 1024
        assert peak_mb <= self.planned_mb <= BUDGET_MB, (node, peak_mb, self.planned_mb)
        return peak_mb

    def kill(self, *nodes: int) -> None:
        for node in nodes:
            self.check_peak(node)
        victims = [group[node] for group in (self.nodes, self.gateways.programs) for node in nodes]
        for victim in victims:
            victim.kill()
        for victim in victims:
            victim.finish()

    def start(self, *nodes: int) -> None:
        self.nodes.update(zip(nodes, self.scene.dataplanes(self.configs[node] for node in nodes)))

    def write_other(self, wire: Wire) -> None:
        number = self.written + 1
        for _ in range(5):  # after a timeout, as the manual tells clients to
            answer = wire.store("other", str(number), {"Nats-Msg-Id": number})
            if answer.get("error", {}).get("err_code") != 10008:
                break
        assert answer.get("seq") == number, answer
        self.written = number

    def read_other(self) -> None:
        """With a new consumer, which acknowledges all messages and is deleted."""
        call(self.wire, "CONSUMER.CREATE.other.c", stream_name="other",
             config=EXPLICIT | {"ack_policy": "all"})
        for first in range(1, self.written + 1, 500):
            numbers = range(first, min(first + 500, self.written + 1))
            messages = self.wire.fetch("other.c", len(numbers), no_wait=False)
            assert [int(message.data) for message in messages] == list(numbers)
            self.wire.request(messages[-1].reply, "+ACK")
        assert call(self.wire, "CONSUMER.INFO.other.c")["ack_floor"]["stream_seq"] == self.written
        call(self.wire, "CONSUMER.DELETE.other.c")


class Full(typing.NamedTuple):
    table: str
    holder: str  # a part of its name
    refusal: str


# Fills a table, and yields. Then it checks that nothing acknowledged is lost, and deletes its data.
Filling = typing.Iterator[Full]


def send_until_refused(wire: Wire, publish: typing.Callable[[int], Publish],
                       window: int) -> tuple[list[Json], str]:
    """Returns the positive answers and the first refusal."""
    stored: list[Json] = []
    while True:
        inbox = wire.inbox(window)
        wire.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
        for number in range(len(stored), len(stored) + window):
            subject, payload, headers = publish(number)
            wire.publish(subject, payload, inbox, headers)
        wire.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)
        answers = [json.loads(wire.next().data) for _ in range(window)]
        stored += [answer for answer in answers if "error" not in answer]
        for answer in answers:
            if "error" in answer:
                return stored, answer["error"]["description"]


def fill_stream(cluster: Cluster, name: str, publish: typing.Callable[[int], Publish],
                window: int = 1000, **config: object) -> Filling:
    call(cluster.wire, f"STREAM.CREATE.{name}", name=name, **{"subjects": [f"{name}.>"]} | config)
    stored, refusal = send_until_refused(cluster.wire, publish, window)
    yield Full("memory_bytes", name.removeprefix("KV_"), refusal)
    for port in cluster.gateways.ports.values():
        wire = connect(cluster.scene, port)
        assert call(wire, f"STREAM.INFO.{name}")["state"]["messages"] == len(stored)
        for number in range(0, len(stored) - window, len(stored) // 20):
            message = call(wire, f"STREAM.MSG.GET.{name}", seq=number + 1)["message"]
            assert message["subject"] == publish(number)[0], number
    call(cluster.wire, f"STREAM.DELETE.{name}")


def fill_keys(cluster: Cluster) -> Filling:
    value, count, refusal = b"v" * sized(30_000, long=100), 0, ""
    with cluster.registry() as registry:
        while not refusal:
            for write in [registry.put_nowait(f"hoard/{count + number}", value, timeout=TIMEOUT)
                          for number in range(100)]:
                try:
                    write.result()
                    count += 1
                except ringroad.RegistryError as error:
                    refusal = refusal or str(error)
        yield Full("memory_bytes", "hoard/", refusal)
    with cluster.registry() as registry:
        assert sum(item.value == value
                   for item in registry.items("hoard/", timeout=TIMEOUT)) == count
    cluster.cli("registry", "delete", "hoard/", "--prefix")


def fill_bucket(cluster: Cluster) -> Filling:
    value = "v" * sized(30_000, long=100)
    return fill_stream(cluster, "KV_notes", lambda n: (f"$KV.notes.{n}", value, None), 100,
                       subjects=["$KV.notes.>"], max_msgs_per_subject=1)


def fill_index(cluster: Cluster) -> Filling:
    padding = "x" * sized(3000, long=10)
    return fill_stream(cluster, "wide", lambda n: (f"wide.{n}{padding}", "", None))


def fill_message_ids(cluster: Cluster) -> Filling:
    return fill_stream(cluster, "unique", lambda n: ("unique.a", "", {"Nats-Msg-Id": f"{n:0250}"}),
                       duplicate_window=HOUR_NS)


def fill_message_ttls(cluster: Cluster) -> Filling:
    """TTLs are small, so the short run lets subjects take most of the space."""
    subject = sized("brief.{:02000}", long="brief.a")
    return fill_stream(cluster, "brief", lambda n: (subject.format(n), "", {"Nats-TTL": "1h"}),
                       allow_msg_ttl=True)


def fill_delayed_jobs(cluster: Cluster) -> Filling:
    batch, firsts = [b""] * 500, []
    with cluster.agent() as agent:
        agent.declare("queue", "later", when_full="refuse", timeout=TIMEOUT)
        try:
            while True:
                firsts.append(agent.submit("later", *batch, delay=3600, timeout=TIMEOUT))
        except ringroad.Full as error:
            refusal = str(error)
        yield Full("memory_bytes", "later", refusal)
    with cluster.agent() as agent:
        wait(lambda: cluster.tables()["delayed_jobs"]["used"] >= len(firsts) * len(batch), TIMEOUT,
             "the status to count all delayed jobs")
        for first in firsts[::-20]:
            job = agent.inspect("later", first, TIMEOUT)
            assert job and job.state == "delayed", job
        agent.remove("queue", "later", timeout=TIMEOUT)


def fill_consumers(cluster: Cluster) -> Filling:
    def create(number: int) -> Publish:
        config = EXPLICIT | {"durable_name": f"c{number}", "description": "x" * 4000,
                             "filter_subject": f"crowded.{number}"}
        return (f"$JS.API.CONSUMER.CREATE.crowded.c{number}",
                json.dumps({"stream_name": "crowded", "config": config}), None)

    call(cluster.wire, "STREAM.CREATE.crowded", name="crowded", subjects=["crowded.>"])
    created, refusal = send_until_refused(cluster.wire, create, 20)
    yield Full("consumer_bytes", "crowded", refusal)
    assert call(cluster.wire, "STREAM.INFO.crowded")["state"]["consumer_count"] == len(created)
    call(cluster.wire, "STREAM.DELETE.crowded")


def fill_by_program(cluster: Cluster, kind: str, table: str, holder: str) -> Filling:
    filler = cluster.scene.start(kind, cluster.scene.program("tests/e2e/gateway/fill-table"), 1,
                                 kind)
    filler.wait_for("refused", 5 * TIMEOUT)
    yield Full(table, holder, filler.text())
    filler.kill(signal.SIGTERM)
    assert filler.finish(5 * TIMEOUT) == 0, filler.tail()


def check_reports(cluster: Cluster, full: Full, node: int) -> None:
    wait(lambda: cluster.tables(node).get(full.table, {}).get("state") == "full", TIMEOUT,
         f"node {node} to report {full}")
    holder = cluster.tables(node)[full.table]["holder"]
    assert full.holder in holder, (holder, full)
    problem, = [one for one in cluster.cli("cluster", "status", "-j", node=node, code=5).json()[
        "problems"] if f"table {full.table} is full" in one["text"]]
    assert problem["severity"] == "wrong" and f"{holder} holds" in problem["text"], problem
    shown = cluster.cli("raft", "status", "-o", "wide", node=node, code=None).text()
    assert re.search(rf"^{full.table} .* full +{re.escape(holder)} ", shown, re.M), shown
    metrics = sockets.http_get(cluster.ask("node.status", node)["metrics_listen"], "/metrics")
    assert f'table="{full.table}",holder={json.dumps(holder)}}}' in metrics


def restart_all(cluster: Cluster) -> None:
    cluster.kill(*NODES)
    cluster.start(*NODES)
    cluster.scene.ready(cluster.configs.values())
    cluster.gateways.start(*NODES)
    cluster.wire = connect(cluster.scene, cluster.gateways.ports[1])


@contextlib.contextmanager
def steady_writes(cluster: Cluster) -> typing.Iterator[None]:
    stop, wire = threading.Event(), connect(cluster.scene, cluster.gateways.ports[2])

    def write() -> None:
        while not stop.wait(0.005):
            cluster.write_other(wire)

    with concurrent.futures.ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            yield
        finally:
            stop.set()
        writer.result()


def replace_node_3(cluster: Cluster) -> None:
    def start_empty(budget_mb: int) -> None:
        shutil.rmtree(cluster.scene.path("log-3"))
        cluster.scene.make_log(3, NODES)
        cluster.gateways.change(3, memory={"budget_mb": budget_mb})
        cluster.start(3)
        for peer in (1, 2):
            cluster.nodes[3].wait_for(f"node {peer} is up")

    cluster.kill(3)
    cluster.cli("cluster", "remove", 3)
    start_empty(TOO_SMALL_MB)
    refusal = cluster.cli("cluster", "add", 3, code=1).text()
    assert "/memory/budget_mb" in refusal, refusal
    assert cluster.ask("raft.status")["learners"] == []
    cluster.kill(3)
    start_empty(BUDGET_MB)
    cluster.cli("cluster", "add", 3)
    cluster.cli("cluster", "promote", 3)
    cluster.gateways.start(3)


@harness.timing
def test_full_tables_restarts_and_a_new_member_stay_within_the_budget(scene: Scene) -> None:
    cluster = Cluster(scene)
    fillings = {
        "keys": fill_keys(cluster),
        "message ids": fill_message_ids(cluster),
        "message TTLs": fill_message_ttls(cluster),
        "delayed jobs": fill_delayed_jobs(cluster),
        "streams": fill_by_program(cluster, "streams", "memory_bytes", "fill-table"),
        "followers": fill_by_program(cluster, "followers", "consumer_bytes", "filler"),
        "consumers": fill_consumers(cluster),
        "leases": fill_by_program(cluster, "leases", "leases", "fill-table"),
        "sessions": fill_by_program(cluster, "sessions", "sessions", "fill-table"),
        "index": fill_index(cluster),
        "bucket": fill_bucket(cluster),  # all space can be used again after the replacement
    }
    for kind, filling in fillings.items():
        check_kind(cluster, kind, filling)


def check_kind(cluster: Cluster, kind: str, filling: Filling) -> None:
    begun = time.monotonic()
    for full in filling:
        print(f"# {kind}: {full.refusal.strip()}", flush=True)
        assert full.holder in full.refusal and "fix: " in full.refusal, full
        check_reports(cluster, full, 1)
        if kind in sized(["index"], long=["keys", "message ids", "delayed jobs", "index"]):
            restart_all(cluster)
            with steady_writes(cluster):
                replace_node_3(cluster)
            check_reports(cluster, full, 3)
        cluster.write_other(cluster.wire)
        cluster.read_other()
    wait(lambda: all(table["used"] < table["limit"] / 10 for table in cluster.tables().values()),
         TIMEOUT, f"the space of the {kind} to be free")
    print(f"# {kind}: {time.monotonic() - begun:.1f} s, peaks in MiB:",
          *map(cluster.check_peak, NODES), flush=True)


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
