#!/usr/bin/env python3
"""Encrypted nodes on ports of kind udp: on loopback, and on two hosts with a router in between."""
import json
import os
import pathlib
import random
import re
import socket
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import harness
from local_cluster import programs, sockets

UDP = {"kind": "udp"}
LOOPBACK = {1: "127.77.0.1", 2: "127.77.0.2"}
ROUTED = {1: "10.77.1.1", 2: "10.77.2.1"}
ROUTED6 = {1: "fd77:1::1", 2: "fd77:2::1"}
SIZES = ("64", "1024", "60000")


class Host:
    """A network namespace."""

    def __init__(self, scene):
        if os.geteuid() != 0:
            raise harness.Skip("a network namespace takes root")
        self.scene = scene
        self.pid = scene.start_ready(
            "host", ["unshare", "--net", "sh", "-c", "echo ready; exec sleep 900"]).process.pid
        self.prefix = ["nsenter", f"--net=/proc/{self.pid}/ns/net"]
        self.run("ip link set lo up", "echo 0 >/proc/sys/net/ipv6/conf/default/accept_dad")

    def run(self, *commands):
        done = self.scene.run("sh", "-ec", "\n".join(commands), prefix=self.prefix)
        assert done.code == 0, done.tail()
        return done.text()


def routed_hosts(scene):
    """The router's interfaces are to1 and to2. As on a wire, it gets and sends single packets."""
    router, hosts = Host(scene), {1: Host(scene), 2: Host(scene)}
    router.run("echo 1 | tee /proc/sys/net/ipv4/ip_forward /proc/sys/net/ipv6/conf/all/forwarding")
    for n, host in hosts.items():
        router.run(f"ip link add to{n} type veth peer name wire netns {host.pid}",
                   f"ip address add 10.77.{n}.254/24 dev to{n}",
                   f"ip address add fd77:{n}::fe/64 dev to{n}", f"ip link set to{n} up")
        host.run(f"ip address add {ROUTED[n]}/24 dev wire",
                 f"ip address add {ROUTED6[n]}/64 dev wire", "ip link set wire up",
                 "ethtool -K wire tx off", f"ip route add default via 10.77.{n}.254",
                 f"ip route add default via fd77:{n}::fe")
    return router, hosts


class Pair:
    """Nodes 1 and 2, each with its control process and a receiver that checks every byte."""

    def __init__(self, scene, addresses, hosts=None, prefix=(), ports=None, is_lossy=False,
                 **changes):
        self.scene, self.configs, self.dataplanes = scene, {}, {}
        self.prefixes = {n: [*(hosts[n].prefix if hosts else []), *prefix] for n in addresses}
        if not os.path.exists(scene.path("tls")):
            programs.run(programs.make_certificates(scene.build, scene.path("tls"), 2, "udp"),
                         "no certificates", "")
        for n, address in addresses.items():
            self.configs[n] = scene.config(n, (), **{
                "local_node": {"node_id": n, "bind_address": address}, "cluster": {"name": "udp"},
                "cluster_nodes": [{"node_id": 3 - n, "endpoints": [{"address": addresses[3 - n]}]}],
                "security": {"tls": {"directory": scene.path(f"tls/node-{n}")}},
                "ports": [(ports or {}).get(n, UDP)], **changes})
            self.start(n)
        self.controls = scene.controls(self.configs.values())
        if is_lossy:  # then a node may count as degraded for ten seconds
            harness.wait(lambda: all(self.link(n)["state"] == "up" for n in addresses), 30,
                         "the link")
        else:
            scene.ready(self.configs.values())

    def start(self, n):
        self.dataplanes[n] = self.scene.dataplane(self.configs[n], self.prefixes[n])
        self.scene.generator("sink", "--node", self.configs[n], "--verify", "full",
                             "--quiet").wait_for("receives")

    def end(self):
        for program in (*self.controls, *self.dataplanes.values()):
            program.end()

    def carries(self, *options, sizes=SIZES, senders=(1, 2), duration="200ms"):
        for n in senders:
            for size in sizes:
                run = self.scene.generator(
                    "run", "--node", self.configs[n], "--to", 3 - n, "--size", size, "--verify",
                    "full", "--duration", duration, "--warmup", "0s", "--json", "--quiet", *options)
                assert run.finish() == 0, run.tail()
                result = run.json()
                assert result["received"] == result["sent"] > 0, result

    def ask(self, n, method):
        return sockets.ask_control(self.scene.path(f"node-{n}-control.sock"), method, 60)

    def link(self, n):
        return self.ask(n, "link.list")["links"][0]

    def count(self, n, name, label=""):
        """The sum of a metric's rows that have the label."""
        address = sockets.metrics_address_of(self.controls[n - 1].process.pid,
                                             self.scene.path(f"node-{n}-control.sock"))
        rows = re.findall(rf"^{name}{{.*{label}.*}} (\S+)$", sockets.http_get(address, "/metrics"),
                          re.M)
        assert rows, f"no metric {name} with {label}"
        return sum(map(float, rows))


METRICS = {"metrics": {"listen": "127.0.0.1:0"}}


def odd_kernel(scene, mode):
    return ["env", f"ODD_KERNEL={mode}",
            f"LD_PRELOAD={scene.program('tests/e2e/udp/libodd_kernel.so')}"]


def test_nodes_without_privileges_link_on_loopback(scene):
    no_rights = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] * (os.geteuid() == 0)
    pair = Pair(scene, LOOPBACK, prefix=no_rights)
    pair.carries()
    assert "on a descriptor" in pair.dataplanes[1].text()


def test_metrics_follow_the_node_id_and_never_take_the_port_of_another_node(scene):
    host = Host(scene)

    def start(name, node, **changes):
        socket = scene.path(f"{name}.sock")
        config = scene.config(node, (), control={"socket": socket, "group": ""}, **changes)
        return scene.start(name, *host.prefix, scene.program(programs.CONTROL), "--config", config)

    start("first", 2).wait_for("listen=127.0.0.1:8902")
    second = start("second", 2)
    second.wait_for("the default port is taken")
    second.wait_for('msg="metrics" listen=127.0.0.1:')
    assert "listen=127.0.0.1:89" not in second.text(), second.tail()
    third = start("third", 3, metrics={"listen": "127.0.0.1:8902"})
    assert third.finish() == 1 and "fix: set /metrics/listen" in third.text(), third.tail()


def test_each_io_lcore_receives_its_lane_on_a_socket_of_its_own(scene):
    pair = Pair(scene, LOOPBACK, dataplane={"io_lcores": 2})
    harness.wait(lambda: pair.link(1)["lanes"] == 2, 20, "both lanes")
    for lcore in "01":
        scene.environment["RINGROAD_LCORE"] = lcore
        pair.carries(sizes=["1024"])

    def both_receive():
        counts = [queue["packets_received_total"]
                  for queue in pair.ask(2, "port.list")["ports"][0]["queues"]]
        return len(counts) == 2 and min(counts) > 100
    harness.wait(both_receive, 20, "packets on both sockets")

    config = json.loads(pathlib.Path(pair.configs[1]).read_text("utf-8"))
    config["host"] = {"socket": scene.path("twin.sock")}
    for address, words in ((LOOPBACK[1], "Address already in use; fix: stop the program"),
                           ("192.0.2.77", "fix: use an address that this host has")):
        config["local_node"]["bind_address"] = address
        pathlib.Path(scene.path("twin.json")).write_text(json.dumps(config), "utf-8")
        twin = scene.run(*programs.node(scene.build, programs.DATAPLANE, scene.path("twin.json")))
        assert twin.code == 1 and words in twin.text(), twin.tail()


def test_nodes_find_each_other_by_multicast(scene):
    Pair(scene, LOOPBACK, cluster_nodes=None).carries(sizes=["64"])


def test_a_small_receive_buffer_is_named_and_loses_no_message(scene):
    pair = Pair(scene, LOOPBACK, prefix=odd_kernel(scene, "small"))
    pair.carries()
    assert "grants 32 KB" in pair.dataplanes[1].text(), pair.dataplanes[1].tail()


def test_a_route_that_refuses_gso_is_reported_once(scene):
    pair = Pair(scene, LOOPBACK, prefix=odd_kernel(scene, "eio"))
    pair.carries()
    log = pair.dataplanes[1].text()
    assert log.count(f"the route to {LOOPBACK[2]} refuses GSO") == 1, log


def test_strange_datagrams_are_counted_and_change_nothing(scene):
    pair, chance = Pair(scene, LOOPBACK, **METRICS), random.Random(1)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as stranger:
        for port in (8801, 8899):
            for segment, size in ((0, 0), (0, 1), (0, 65_507), (1, 60), (33, 2000), (9000, 27_001)):
                stranger.setsockopt(socket.SOL_UDP, 103, segment)  # UDP_SEGMENT
                stranger.sendto(chance.randbytes(size), (LOOPBACK[1], port))
    for reason in ("received_too_long", "received_malformed"):
        harness.wait(lambda: pair.count(1, "dist_drops_total", reason) >= 2, 20, reason)
    pair.carries(sizes=["1024"])


def test_a_link_returns_after_a_lost_carrier_icmp_errors_and_a_missing_route(scene):
    router, hosts = routed_hosts(scene)
    pair = Pair(scene, ROUTED, hosts, **METRICS)
    for state, is_up in (("down", 0), ("up", 1)):
        router.run(f"ip link set to1 {state}")
        harness.wait(lambda: pair.count(1, "dist_port_up") == is_up, 20, f"port {state}")
    pair.dataplanes[2].kill()
    harness.wait(lambda: re.search(r"IcmpInDestUnreachs +[1-9]", hosts[1].run("nstat -as")), 20,
                 "ICMP errors")
    hosts[1].run("ip route delete default")
    pair.start(2)
    harness.wait(lambda: pair.link(1)["state"] != "up", 20, "the link to go down")
    hosts[1].run("ip route add default via 10.77.1.254")
    scene.ready(pair.configs.values())
    pair.carries(sizes=["1024"])


class SourcePorts:
    """The router's view of the frames that it forwards from each node."""

    def __init__(self, router):
        self.router = router
        router.run("nft add table ip net",
                   "nft add set ip net seen '{ type ipv4_addr . inet_service; flags dynamic; }'",
                   "nft add chain ip net faults '{ type filter hook forward priority 0; }'",
                   "nft add chain ip net watch '{ type filter hook forward priority 1; }'",
                   "nft add rule ip net watch udp dport 8801 udp length '>' 1000"
                   " add @seen '{ ip saddr . udp sport }'")

    def drop(self, match):
        self.router.run("nft flush chain ip net faults",
                        f"nft add rule ip net faults udp dport 8801 {match} drop")

    def used(self, pair, lanes):
        """Node 1's source port for each lane."""
        ports = []
        for lane in range(lanes):
            pair.scene.environment["RINGROAD_LCORE"] = str(lane)
            self.router.run("nft flush set ip net seen")
            pair.carries("--rate", "2k", sizes=["1024"], senders=[1], duration="50ms")
            ports.append({int(port) for port in re.findall(
                re.escape(ROUTED[1]) + r" \. (\d+)", self.router.run("nft list set ip net seen"))})
        return ports


def test_lanes_have_their_own_source_ports_unless_a_firewall_allows_only_one(scene):
    router, hosts = routed_hosts(scene)
    network = SourcePorts(router)
    pair = Pair(scene, ROUTED, hosts, dataplane={"io_lcores": 2})
    harness.wait(lambda: pair.link(1)["lanes"] == 2, 20, "both lanes")

    def are_separate():
        first, second = network.used(pair, 2)
        return first == {8801} and second - first
    harness.wait(are_separate, 20, "a port for each lane")
    network.drop("udp sport != 8801")
    assert network.used(pair, 2) == [{8801}, {8801}]
    assert pair.link(1)["sessions"] == 1
    pair.end()

    pair = Pair(scene, ROUTED, hosts, dataplane={"io_lcores": 2})
    harness.wait(lambda: pair.link(1)["lanes"] == 2, 20, "both lanes behind the firewall")
    assert network.used(pair, 2) == [{8801}, {8801}]


def test_a_lane_leaves_a_broken_path_also_when_it_connects(scene):
    router, hosts = routed_hosts(scene)
    network = SourcePorts(router)
    card = {1: {"kind": "af_packet", "interface": "wire", "gateway": "10.77.1.254"}}
    for ports in ({}, card):
        if ports:
            hosts[1].run("ip address flush dev wire")
            router.run("nft flush chain ip net faults")
        pair = Pair(scene, ROUTED, hosts, ports=ports, **METRICS)
        (first,), = network.used(pair, 1)
        network.drop(f"udp sport {first}")
        assert network.used(pair, 1)[0] - {first}
        assert pair.link(1)["sessions"] == 1
        harness.wait(lambda: pair.count(1, "dist_link_source_port_changes_total"), 20, "the metric")
        pair.end()
        pair = Pair(scene, ROUTED, hosts, ports=ports, is_lossy=True)
        assert network.used(pair, 1)[0] - {first}
        pair.end()


def test_two_ports_in_one_subnet_are_refused_unless_each_has_its_own_route(scene):
    host = Host(scene)
    for n in (1, 2):
        host.run(f"ip link add wire{n} type veth peer name far{n}", f"ip link set far{n} up",
                 f"ip address add 10.77.0.{n}/24 dev wire{n}",
                 f"ip address add fd77::{n}/64 dev wire{n}", f"ip link set wire{n} up")
    for ip, first, second, subnet in (("ip", "10.77.0.1", "10.77.0.2", "10.77.0.0/24"),
                                      ("ip -6", "fd77::1", "fd77::2", "fd77::/64")):
        config = scene.config(1, (), local_node={"node_id": 1, "bind_address": first},
                              ports=[UDP, {**UDP, "address": second}])
        dataplane = programs.node(scene.build, programs.DATAPLANE, config)
        for command in (dataplane, [*dataplane, "--check"],
                        [scene.program(programs.CLI), "doctor", "--config", config]):
            refused = scene.run(*command, prefix=host.prefix)
            assert refused.code != 0, refused.tail()
            assert f"{second} is in one subnet" in " ".join(refused.text().split()), refused.tail()
        host.run(f"{ip} route add {subnet} dev wire2 table 2",
                 f"{ip} rule add from {second} table 2")
        scene.dataplane(config, host.prefix).end()


def test_frames_shrink_to_the_mtu_that_a_router_reports(scene):
    router, hosts = routed_hosts(scene)
    for addresses, headers in ((ROUTED, 28), (ROUTED6, 48)):
        router.run("ip link set to2 mtu 1500")
        pair = Pair(scene, addresses, hosts)
        pair.carries(sizes=["60000"])
        router.run("ip link set to2 mtu 1333")
        pair.carries(sizes=["60000"])  # toward node 1 long frames vanish without a report
        harness.wait(lambda: 1333 - 16 < pair.link(1)["path_frame_bytes"] + headers <= 1333, 20,
                     "frames of the reported size")
        pair.end()


def test_frames_shrink_below_the_first_size_for_nested_tunnels(scene):
    router, hosts = routed_hosts(scene)
    router.run("ip link set to2 mtu 1000")
    pair = Pair(scene, ROUTED, hosts)
    pair.carries(sizes=["60000"])
    assert pair.link(1)["path_frame_bytes"] <= 1000 - 28


def test_the_interface_may_have_a_smaller_mtu_from_the_start_or_later(scene):
    _, hosts = routed_hosts(scene)
    hosts[1].run("ip link set wire mtu 1450")
    pair = Pair(scene, ROUTED, hosts)
    assert "mtu 1500: wire carries 1450" in pair.dataplanes[1].text()
    pair.carries(sizes=["60000"])
    hosts[1].run("ip link set wire mtu 1300")
    pair.carries(sizes=["60000"])


def test_a_bottleneck_with_a_short_queue_drops_few_frames(scene):
    router, hosts = routed_hosts(scene)
    router.run("tc qdisc add dev to2 root tbf rate 50mbit burst 10k limit 40k")
    Pair(scene, ROUTED, hosts).carries(sizes=["1024"], senders=[1], duration="2s")
    queue, = json.loads(router.run("tc -s -j qdisc show dev to2"))
    assert queue["drops"] < 200 + queue["packets"] / 20, queue


def test_a_full_socket_keeps_its_frames(scene):
    _, hosts = routed_hosts(scene)
    hosts[1].run("tc qdisc add dev wire root tbf rate 50mbit burst 100k limit 8m")
    # Congestion control keeps the shaper's queue short, so a larger buffer fills only by chance.
    pair = Pair(scene, ROUTED, hosts, prefix=odd_kernel(scene, "tiny"), **METRICS)

    def was_full():
        pair.carries(sizes=["1024"], senders=[1], duration="1s")
        return pair.count(1, "dist_waits_total", "port_send_ring_full")
    harness.wait(was_full, 30, "a full socket")


def test_it_links_with_a_node_that_has_a_stack_of_its_own(scene):
    _, hosts = routed_hosts(scene)
    hosts[2].run("ip address flush dev wire")
    for addresses, bits, gateway in ((ROUTED, 24, "10.77.2.254"), (ROUTED, 32, "10.77.2.254"),
                                     (ROUTED6, 128, "fd77:2::fe")):
        pair = Pair(scene, addresses, hosts, ports={2: {
            "kind": "af_packet", "interface": "wire", "prefix_length": bits, "gateway": gateway}})
        pair.carries("--rate", "2k")
        pair.end()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
