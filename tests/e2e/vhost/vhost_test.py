#!/usr/bin/env python3
"""Two nodes whose ports of kind nic are a pair of DPDK's virtual cards, without hugepages. Each has
two io lcores with a queue of the card. They exchange messages, and either may be killed and come
back."""

import json
import os
import re
import sys
import tarfile
import urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import harness  # noqa: E402  pylint: disable=wrong-import-position
from harness import programs  # noqa: E402  pylint: disable=wrong-import-position
from local_cluster import node_files  # noqa: E402  pylint: disable=wrong-import-position


def write_configs(scene):
    """Node 1 listens, and starts first."""
    return [
        scene.config(node, [3 - node], memory={"mode": "none"}, dataplane={"io_lcores": 2},
                     **node_files.vhost_end(scene.path("pair.sock"), listens=node == 1,
                                            options=",queues=2"))  # fmt: skip
        for node in (1, 2)
    ]


def exchange(scene, configs):
    """Verified messages from each node to the other."""
    for sender, receiver in ((1, 2), (2, 1)):
        sink = scene.generator("sink", "--node", configs[receiver - 1], "--verify", "full")
        sink.wait_for("receives")
        traffic = scene.generator(
            "run", "--node", configs[sender - 1], "--to", receiver, "--size",
            "64:70,1024:25,16384:5", "--rate", "10k", "--duration", "1s", "--verify", "full",
            "--json")  # fmt: skip
        assert traffic.finish() == 0, traffic.tail()
        result = traffic.json()
        for key in ("lost", "duplicated", "reordered", "corrupted"):
            assert result[key] == 0, f"{key}: {result}"
        assert result["sent"] == result["received"] > 0, result
        sink.end()


def test_either_node_may_die_and_come_back(scene):
    configs = write_configs(scene)
    nodes = [scene.dataplane(config) for config in configs]
    exchange(scene, configs)
    for killed in (0, 1):
        nodes[killed].kill()
        nodes[killed].finish()
        nodes[1 - killed].wait_for("port     down")
        nodes[killed] = scene.dataplane(configs[killed])
        exchange(scene, configs)


def test_a_cards_counters_reach_the_cli_the_metrics_the_archive_and_qualify(
        scene: harness.Scene) -> None:
    configs = write_configs(scene)
    for config in configs:
        scene.dataplane(config)
    scene.control(configs[1])

    def cli(*words: str) -> str:
        done = scene.run(scene.program(programs.CLI), *words, "--node", 2)
        assert done.code == 0, done.tail()
        return "\n".join(done.out)

    harness.wait(lambda: "rx_good_packets" in cli("port", "show"), 10, "the card's counters")
    assert "port 0 card net_virtio_user0 (net_virtio_user): " in cli("port", "show")
    address = json.loads(cli("node", "show", "-j"))["metrics_listen"]
    with urllib.request.urlopen(f"http://{address}/metrics", timeout=60) as reply:
        assert (b'dist_card_statistic_total{node="2",port="0",device="net_virtio_user0",'
                b'counter="rx_good_packets"}') in reply.read()  # fmt: skip
    cli("support", scene.path("support.tar"))
    with tarfile.open(scene.path("support.tar")) as archive:
        (name,) = (name for name in archive.getnames() if "port.list" in name)
        file = archive.extractfile(name)
        assert file is not None
        assert json.load(file)["ports"][0]["cards"][0]["counters"]["rx_good_packets"] > 0
    # Without a sink it ends after one trial, which is longer than the time between two readings.
    run = scene.generator("qualify", "--node", 2, "--peer", 1, "--quick", "--trial", "1500ms",
                          "--json", scene.path("result.json"))  # fmt: skip
    assert run.finish() == 4, run.tail()
    with open(scene.path("result.json"), encoding="utf-8") as result:
        (card,) = json.load(result)["cards"]
    assert card["driver"] == "net_virtio_user" and card["counters"]["tx_good_packets"] > 0, card


def test_rings_fit_a_pool_that_was_configured_for_smaller_ones(scene):
    configs = [scene.config(node, [3 - node], memory={"mode": "none", "buffers": 1023},
                            **node_files.vhost_end(scene.path("pair.sock"), node == 1,
                                                   ",queue_size=1024" * (node == 2)))
               for node in (1, 2)]
    for config in configs:
        scene.dataplane(config)
    exchange(scene, configs)


def test_the_end_that_connects_says_that_the_other_has_to_start_first(scene):
    config = write_configs(scene)[1]
    alone = scene.run(scene.program(programs.DATAPLANE), "--config", config)
    assert alone.code == 1, alone.tail()
    for text in ("port nic net_virtio_user0: ", "start that first"):
        assert text in alone.text(), f"no {text!r}\n{alone.tail()}"


def test_a_second_port_says_what_its_card_lacks(scene):
    """Frames may take either port, so the second takes at least as long ones as the first."""
    scene.dataplane(write_configs(scene)[0])
    card = node_files.vhost_end(scene.path("pair.sock"), listens=False, mtu=9900,
                                address="10.78.0.2")  # fmt: skip

    def config(mtu):
        first = {"kind": "memif", "role": "slave", "socket": scene.path("none.sock"), "mtu": mtu}
        return scene.config(2, [1], memory={"mode": "none"}, eal_extra=card["eal_extra"],
                            ports=[first, *card["ports"]])  # fmt: skip

    refused = scene.run(scene.program(programs.DATAPLANE), "--config", config(9900))
    assert refused.code == 1, refused.tail()
    assert re.search(r"/ports/1/mtu: the port's is \d+ \(mtu 9900: the device takes \d+ at most\)",
                     refused.text()), refused.tail()  # fmt: skip
    scene.dataplane(config(1500)).wait_for("port 1   mtu 9900: the device takes ")


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
