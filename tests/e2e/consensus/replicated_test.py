#!/usr/bin/env python3
"""The manual's order book on three nodes, built with CMake outside the checkout."""
import contextlib
import heapq
import json
import os
import pathlib
import sys
import types

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import cmake_project
import faults
import harness
from cmake_project import PAGE, listing
from consensus_test import Cluster
from durability_test import restore_all
from fault_cluster import FaultCluster

NODES = (1, 2, 3)
# Prints each reply. Its orders follow from their numbers, so a new run can go on with them.
TRADER = """
import os, sys, ringroad
name, node, stop = sys.argv[1:]
def order(number):
    return f"{'buy' if number * 7 % 11 < 5 else 'sell'} {1 + number % 9} {95 + number * 13 % 10}"
with ringroad.ServiceClient("book", int(node), name=name, window=64, timeout=120) as client:
    answered = -1
    while answered < client.last_number or not os.path.exists(stop):
        try:
            while answered < 0 or not os.path.exists(stop):
                client.submit(order(client.last_number + 1))
        except ringroad.WouldBlock:
            pass
        for reply in client.replies(0.1):
            answered = reply.number
            print(name, answered, reply.data.decode(), order(answered), flush=True)
"""


def match(orders):
    """The trades and the book that these orders make. They are by id."""
    sides, trades = {1: [], -1: []}, []
    for number, (verb, quantity, price) in sorted(orders.items()):
        sign = 1 if verb == "buy" else -1
        offers = sides[-sign]
        while quantity and offers and offers[0][0] <= sign * price:
            offer = offers[0]
            traded = min(quantity, offer[2])
            trades.append(f"{number} {offer[1]} {traded} {abs(offer[0])}")
            quantity, offer[2] = quantity - traded, offer[2] - traded
            if not offer[2]:
                heapq.heappop(offers)
        if quantity:
            heapq.heappush(sides[sign], [-sign * price, number, quantity])
    return trades, [f"{number} {sign * quantity} {abs(rank)}" for sign in (1, -1)
                    for rank, number, quantity in sorted(sides[sign])]


def status(cluster, node=1):
    shown = cluster.ask(node, "service", "status", "book", "-j", code=None)
    return shown.json()["services"][0] if shown.out else {"replicas": []}


def await_replicas(cluster, count=3):
    def are_current():
        replicas = status(cluster)["replicas"]
        return len(replicas) == count and not any(one["lag_batches"] for one in replicas)
    harness.wait(are_current, 120, "the replicas to catch up")


def stop(replica):
    replica.end(60)
    assert replica.code == 0, replica.tail()


class Exchange:
    def __init__(self, scene, cluster):
        self.scene, self.cluster = scene, cluster
        book = listing(PAGE, "cpp", "book.cc")
        self.programs = cmake_project.build(scene.path("project"), {
            "book": book, "book2": book.replace(".version = 1", ".version = 2")}, scene.build)
        scene.offer_python_client()
        self.replicas, self.traders, self.runs = {}, {}, []
        self.start_all("book")

    def start_all(self, program):
        for node in NODES:
            self.start_replica(node, program)
        for node in NODES[:2]:
            self.start_trader(node)

    def start_replica(self, node, program):
        self.replicas[node] = self.scene.start("replica", self.programs[program], node)

    def start_trader(self, node):
        self.traders[node] = self.scene.start("trader", *self.scene.python(), "-c", TRADER,
                                              f"trader-{node}", node, self.scene.path("stop"))
        self.runs.append(self.traders[node])

    def await_trading(self):
        for trader in self.traders.values():
            lines = len(trader.out)
            trader.wait_until(lambda: len(trader.out) > lines + 300, "more replies", 120)

    def snapshot(self):
        return self.cluster.json(1, "service", "snapshot", "book")["snapshot"]

    def acknowledged_orders(self):
        ids, orders = {}, {}
        for line in (line for run in self.runs for line in run.out):
            name, number, _, order, verb, quantity, price = line.split()
            assert ids.setdefault((name, int(number)), int(order)) == int(order), line
            orders[int(order)] = verb, int(quantity), int(price)
        for name in {name for name, _ in ids}:
            own = sorted((number, order) for (one, number), order in ids.items() if one == name)
            assert [number for number, _ in own] == list(range(1, len(own) + 1))
            assert own == sorted(own, key=lambda pair: pair[1])
        assert len(orders) == len(ids)
        return orders


def test_the_book_survives_a_killed_leader_a_wiped_replica_an_upgrade_and_a_power_cut(scene):
    with contextlib.closing(FaultCluster(scene, 3)) as faulty:
        cluster = faulty.cluster
        exchange = Exchange(scene, cluster)
        exchange.await_trading()
        leader = cluster.leader()
        cluster.kill(leader)
        cluster.start(leader)
        exchange.await_trading()

        position = exchange.snapshot()["log_position"]
        harness.wait(lambda: status(cluster).get("log_first", 0) > position, 60, "the log's cut")
        exchange.replicas[1].kill()
        exchange.start_replica(1, "book")
        exchange.await_trading()

        for node in NODES:
            assert exchange.snapshot()["version"] == 1
            stop(exchange.replicas[node])
            exchange.start_replica(node, "book2")
            exchange.await_trading()
        harness.wait(lambda: exchange.snapshot()["version"] == 2, 60, "the new version's snapshot")

        with contextlib.contextmanager(faults.cut_power)(
                faulty, list(NODES), types.SimpleNamespace(other_draw=0.5)):
            for program in (*exchange.replicas.values(), *exchange.traders.values()):
                program.kill()
        exchange.start_all("book2")
        exchange.await_trading()

        os.mkdir(scene.path("stop"))
        for trader in exchange.traders.values():
            assert trader.finish(120) == 0, trader.tail()
        await_replicas(cluster)
        trades, book = match(exchange.acknowledged_orders())
        harness.wait(lambda: status(cluster).get("events", 0) >= len(trades), 60, "the trades")
        assert cluster.ask(2, "topic", "follow", "trades", "--kept").out == trades
        assert not status(cluster)["differs"] and trades and book
        for replica in exchange.replicas.values():
            stop(replica)
            assert replica.out == book, replica.tail()


def test_the_pages_commands_and_clients_do_what_they_say(scene):
    readme = pathlib.Path(harness.TREE, "README.md")
    programs = cmake_project.build(scene.path("project"), {
        "book": listing(PAGE, "cpp", "book.cc"), "buyer": listing(PAGE, "cpp", "buyer.cc"),
        "counter": listing(readme, "cpp", "counter.cc")}, scene.build)
    early = scene.start("book", programs["book"], 1)  # it waits for its node
    cluster = Cluster(scene)
    if not early.alive():  # the machine is so busy that the node took over 10 s
        early = scene.start("book", programs["book"], 1)
    assert "start a replica" in cluster.ask(1, "service", "submit", "nothing", "x", "--timeout", 2,
                                            code=None).text()
    assert cluster.ask(1, "service", "submit", "book", "sell 10 100", "buy 4 101", "what").out == [
        "order 1", "order 2", "expected: buy|sell QUANTITY PRICE"]
    harness.wait(lambda: status(cluster).get("events") == 1, 60, "the trade")
    assert cluster.ask(2, "topic", "follow", "trades", "--kept").out == ["2 1 4 100"]
    for _ in range(2):
        assert len(scene.run(programs["buyer"]).out) == 1000
    scene.offer_python_client()
    said = scene.run(*scene.python(), "-c", listing(PAGE, "python"))
    assert [line[:10] for line in said.out] == ["b'order 20"] * 2, said.tail()

    await_replicas(cluster, 1)
    shown = cluster.ask(3, "service", "status").text()
    assert "service book" in shown and "no snapshot yet" in shown and "running" in shown, shown
    scene.start("counter", programs["counter"], 2)
    line = cluster.ask(3, "service", "submit", "counter", "a", "b", "-j").out[1]
    assert json.loads(line)["text"] == "2", line
    position = cluster.json(1, "service", "snapshot", "book")["snapshot"]["log_position"]
    harness.wait(lambda: status(cluster).get("log_first", 0) > position, 60, "the log's cut")
    cluster.ask(1, "service", "submit", "book", "sell 3 200")
    cluster.ask(2, "cluster", "backup", scene.path("backup"))
    stop(early)
    book = early.out
    restore_all(cluster, scene.path("backup"))
    early = scene.start("book", programs["book"], 2)
    assert cluster.ask(1, "service", "submit", "book", "what", "--timeout", 60).out
    stop(early)
    assert early.out == book and len(book) == 2004, early.tail()
    harness.wait(lambda: not status(cluster)["replicas"], 60, "the replica's end")
    assert "no replica runs" in cluster.ask(1, "service", "status", "book", code=5).text()
    cluster.ask(1, "service", "remove", "book")
    cluster.ask(1, "service", "status", "book", code=3)


def test_the_book_has_little_plumbing(_):
    lines = [line for line in listing(PAGE, "cpp", "book.cc").splitlines() if line.strip()]
    book = lines.index("  void save(ringroad::SnapshotWriter& snapshot) const override {")
    start = lines.index("struct Order {")
    storage = lines.index("volatile std::sig_atomic_t is_stopping = 0;") - lines.index(" private:")
    assert len(lines) - (book - start) - storage <= 40


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
