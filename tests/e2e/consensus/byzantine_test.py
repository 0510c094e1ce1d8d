#!/usr/bin/env python3
"""The Byzantine mode on real nodes. One member lies in every way that ringroad-liar knows, beside
three honest ones under load: what clients are told stays linearizable, and the evidence names the
liar alone. All that programs use works as with Raft, and members change when two voters ask."""

import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import typing

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..", folder) for folder in (".", "demo", "deploy", "services")]
# pylint: disable=wrong-import-position
import harness  # noqa: E402
from backup_test import keys_of  # noqa: E402
from consensus_test import Cluster, check_swaps_watches_and_leases  # noqa: E402
from demo_test import demo, number  # noqa: E402
from deployment import Deployment  # noqa: E402
from fault_cluster import FaultCluster  # noqa: E402
from faults_test import judge  # noqa: E402
from harness import Scene, programs, wait  # noqa: E402
from local_cluster import sockets  # noqa: E402
from services_test import Services  # noqa: E402

Json = dict[str, typing.Any]
# A member that fetches a snapshot asks the lowest node first.
LIAR, HONEST = 1, (2, 3, 4)
ROUND_SLOTS = 5 * 64  # each of four members leads a whole window within so many


def byzantine_of(faults: FaultCluster, node: int) -> Json:
    return faults.status(node)["byzantine"]


def await_progress(faults: FaultCluster, nodes: typing.Iterable[int], slots: int) -> None:
    """Returns when these nodes have applied so many further slots, and further entries."""
    before = faults.status(2)
    slot = before["byzantine"]["finalized_slot"] + slots

    def has_applied(node: int) -> bool:
        status = faults.status(node)
        return (status["byzantine"]["applied_slot"] >= slot
                and status["applied_index"] > before["applied_index"])

    for node in nodes:
        wait(lambda node=node: has_applied(node), 60, f"node {node} to apply slot {slot}",
             faults.load)


def start_load(faults: FaultCluster, nodes: typing.Iterable[int]) -> harness.Program:
    faults.load = faults.history("load", "--output", faults.scene.path("history"), "--rate", 200,
                                 *faults.sockets(nodes))
    faults.load.wait_for("ready")
    return faults.load


def end_load_and_judge(faults: FaultCluster) -> None:
    """The history must be linearizable, with a last read of each key."""
    faults.load.kill(signal.SIGTERM)
    assert faults.load.finish(120) == 0, faults.load.tail()
    judged = judge(faults.scene, faults.scene.path("history"))
    assert judged.code == 0 and judged.json()["ok"] > 100, judged.tail()
    print("#", judged.json()["operations"], "operations,", judged.json()["ok"], "answered")


def restart_as_liar(cluster: Cluster, lies: str) -> None:
    cluster.kill(LIAR)
    cluster.nodes[LIAR] = cluster.scene.liar(cluster.configs[LIAR], lies)
    cluster.nodes[LIAR].wait_for("THIS DATAPLANE LIES")


def await_lies(cluster: Cluster, *kinds: str) -> None:
    for kind in kinds:
        cluster.nodes[LIAR].wait_for(f"first lie of the kind {kind}")


def come_back_behind_a_checkpoint(faults: FaultCluster) -> None:
    """Node 4 has only the liar and node 2 to ask. Both have restarted, so they have no blocks from
    before their last snapshot."""
    cluster = faults.cluster
    cluster.kill(4)
    made = {node: faults.status(node)["snapshots_made_total"] for node in (LIAR, 2)}

    def have_two_more() -> bool:
        """The first may have begun before. A larger state has fewer checkpoints, so the blocks are
        filled by writes that are refused."""
        for _ in range(4):
            cluster.ask(2, "registry", "cas", "none", "x" * 50_000, "--if-value", "y", code=None)
        return all(faults.status(node)["snapshots_made_total"] >= count + 2
                   for node, count in made.items())

    wait(have_two_more, 60, "two snapshots", faults.load)
    restart_as_liar(cluster, "snapshot")
    await_progress(faults, (LIAR, 2), 1)
    cluster.kill(2)
    cluster.start(2)
    await_progress(faults, (LIAR, 2), 1)
    cluster.kill(3)
    cluster.start(4)
    wait(lambda: faults.status(4)["snapshots_installed_total"] >= 1, 60, "node 4 to get a snapshot")
    await_lies(cluster, "snapshot")
    assert metric(cluster, 4, "dist_raft_snapshots_total", 'event="refused"') >= 1
    await_progress(faults, (2, 4), 1)  # no quorum is without node 4 now
    cluster.start(3)


def metric(cluster: Cluster, node: int, name: str, label: str = "") -> float:
    """Its first value above 0."""
    address = cluster.json(node, "node", "show", code=None)["metrics_listen"]

    def value() -> float:
        text = sockets.http_get(address, "/metrics")
        found = re.search(rf"^{name}\b.*{label}.* (\S+)$", text, re.M)
        return float(found[1]) if found else 0

    return wait(value, 20, f"{name} of node {node}")


def openssl_accepts(scene: Scene, key_pem: str, text: bytes, signature_der: bytes) -> bool:
    key, signature = pathlib.Path(scene.path("key.pem")), pathlib.Path(scene.path("signature"))
    key.write_text(key_pem, encoding="ascii")
    signature.write_bytes(signature_der)
    command = ["openssl", "dgst", "-sha256", "-verify", str(key), "-signature", str(signature)]
    return subprocess.run(command, input=text, capture_output=True, check=False).returncode == 0


def check_evidence(scene: Scene, cluster: Cluster) -> None:
    for node in HONEST:
        shown = cluster.json(node, "audit", "evidence", code=5)
        assert [(one["node_id"], one["holds"]) for one in shown["evidence"]] == [(LIAR, True)]
    piece = shown["evidence"][0]
    certificate = scene.path(f"signing-keys/node-{LIAR}/node.pem")
    key = scene.run("openssl", "x509", "-pubkey", "-noout", "-in", certificate)
    assert piece["key_pem"].splitlines() == key.out, key.tail()
    first, second = piece["statements"]
    assert first["text_hex"] != second["text_hex"]
    for signed, text, is_good in ((first, first, True), (second, second, True),
                                  (first, second, False)):
        assert openssl_accepts(scene, piece["key_pem"], bytes.fromhex(text["text_hex"]),
                               bytes.fromhex(signed["signature_der_hex"])) == is_good

    def audit_file() -> int | None:
        file = pathlib.Path(scene.path("evidence.json"))
        file.write_text(json.dumps(shown), encoding="utf-8")
        return scene.run(scene.program(programs.CLI), "audit", "evidence", file).code

    assert audit_file() == 5
    changed = bytearray.fromhex(first["text_hex"])
    changed[90] ^= 1  # in the digest
    first["text_hex"] = changed.hex()
    assert audit_file() == 1


def test_three_honest_members_agree_beside_a_liar_and_prove_who_it_is(scene: Scene) -> None:
    faults = FaultCluster(scene, 4, mode="byzantine", checkpoint_kb=4)
    scene.at_end.callback(faults.close)
    cluster, load = faults.cluster, start_load(faults, HONEST)
    come_back_behind_a_checkpoint(faults)
    for lie in harness.sized((), long=("withhold", "replay", "garbage")):
        restart_as_liar(cluster, lie)
        await_lies(cluster, lie)
        await_progress(faults, HONEST, ROUND_SLOTS)
    # Neither crashes, nor old votes, nor forged ones are evidence against anybody.
    assert [byzantine_of(faults, node)["accused"] for node in HONEST] == [[], [], []]
    restart_as_liar(cluster, "equivocate")
    for node in HONEST:
        wait(lambda node=node: byzantine_of(faults, node)["accused"], 60, "evidence", load)
    await_progress(faults, HONEST, ROUND_SLOTS)
    restart_as_liar(cluster, "all")
    await_lies(cluster, "equivocate", "withhold", "replay", "garbage")
    await_progress(faults, HONEST, ROUND_SLOTS)

    end_load_and_judge(faults)
    assert cluster.nodes[LIAR].alive()
    assert [byzantine_of(faults, node)["accused"] for node in HONEST] == [[LIAR]] * 3
    check_evidence(scene, cluster)
    assert metric(cluster, 2, "dist_byzantine_accused_members") == 1
    for words in (("cluster", "status"), ("doctor",)):
        wait(lambda words=words: "liar" in cluster.ask(2, *words, code=None).text(), 20,
             f"{words[0]} to name the liar")


def test_halted_members_and_a_full_disk_lose_no_write(scene: Scene) -> None:
    faults = FaultCluster(scene, 4, disk_bytes=256 << 20, mode="byzantine")
    scene.at_end.callback(faults.close)
    cluster, load = faults.cluster, start_load(faults, faults.ids)
    with faults.halted(4):
        await_progress(faults, (1, 2, 3), ROUND_SLOTS)
        with faults.halted(3):
            wait(lambda: faults.status(1)["leader_id"] is None, 60, "no quorum", load)
            refused = cluster.ask(1, "registry", "put", "refused", "yes", "--timeout", 40, code=4)
            assert "does not reach a quorum" in refused.err[-1], refused.tail()
    await_progress(faults, faults.ids, 1)

    if faults.has_disks:
        with faults.full_disk(4, writers_per_node=4):
            await_progress(faults, (1, 2, 3), 10)
    else:
        print("# no full disk: mounting file systems takes root")
    with faults.halted(3):  # no quorum is without node 4 now
        await_progress(faults, (1, 2, 4), 10)

    end_load_and_judge(faults)
    cluster.ask(1, "registry", "get", "refused", "--timeout", 40, code=3)
    assert [byzantine_of(faults, node)["accused"] for node in faults.ids] == [[]] * 4


def test_what_programs_use_works_and_survives_that_all_are_killed(scene: Scene) -> None:
    cluster = Cluster(scene, 4, mode="byzantine", checkpoint_kb=4)
    check_swaps_watches_and_leases(scene, cluster)
    assert cluster.json(1, "consensus", "status")["mode"] == "byzantine"
    # It keeps and revokes a lease, and appends to the ordered log.
    calls = demo(scene, 3, 3, 1)
    assert calls.finish() == 0 and '1 from there on: "an entry"' in calls.text(), calls.tail()

    writer = demo(scene, 4, 5, 600)
    writer.wait_until(lambda: cluster.status(2)["keys"] == 2, "to write")
    assert cluster.status(2)["sessions"] > 0
    writer.kill()
    wait(lambda: cluster.status(2)["sessions"] == 0, 30, "all sessions to end")

    services = Services(scene, cluster)
    offered = services.offer(1, "inference", "first")
    services.wait_for(4, ["first"])
    offered.kill()
    services.wait_for(4, [])

    for node in cluster.ids:
        cluster.ask(node, "registry", "put", f"key-{node}", node)
    keys, file = keys_of(cluster), scene.path("backup.json")
    cluster.ask(1, "registry", "backup", file)
    cluster.ask(2, "registry", "delete", "key-", "--prefix")
    assert len(keys_of(cluster, 3)) == len(keys) - 4
    restored = cluster.ask(3, "registry", "restore", file, "--overwrite")
    assert "fencing numbers do not jump ahead" in restored.text(), restored.tail()

    assert cluster.status(1)["snapshots_made_total"] > 0
    for node in cluster.ids:
        cluster.kill(node)
    cluster.start(*cluster.ids)
    for node in cluster.ids:
        assert keys_of(cluster, node) == keys
        assert cluster.status(node)["byzantine"]["accused"] == []
    for key in ("rabbit", "ruby"):  # before and after the keys of the cluster's record
        cluster.ask(1, "registry", "put", key, "")
    assert cluster.json(1, "registry", "delete", "r", "--prefix")["deleted"] == 2


def test_members_change_when_two_voters_ask_and_not_for_one(scene: Scene) -> None:
    cluster = Cluster(scene, 5, members=4, mode="byzantine")
    cluster.ask(1, "registry", "put", "color", "blue")

    def members() -> tuple[list[int], list[int], int]:
        cluster.ask(3, "registry", "get", "color")  # so it has applied all that was before
        status = cluster.status(3)
        return status["voters"], status["learners"], status["byzantine"]["epoch"]

    def change(verb: str, node: int, first: int, second: int) -> None:
        before = members()

        def is_wished() -> bool:  # a busy node may not have been heard lately
            alone = cluster.ask(first, "cluster", verb, node, "--timeout", 40, code=None)
            assert alone.code != 0, alone.tail()
            return "1 more voter must ask for the same" in alone.text()

        wait(is_wished, 60, f"node {first} to wish it")
        assert is_wished() and members() == before  # twice is not two
        wait(lambda: cluster.ask(second, "cluster", verb, node, code=None).code == 0, 60,
             f"node {second} to agree")

    change("add", 5, 1, 2)
    assert members() == ([1, 2, 3, 4], [5], 1)
    assert cluster.ask(5, "registry", "get", "color").out == ["blue"]
    change("promote", 5, 3, 4)
    assert members() == ([1, 2, 3, 4, 5], [], 2)
    change("remove", 1, 5, 2)
    assert members() == ([2, 3, 4, 5], [], 3)
    cluster.kill(1)
    cluster.kill(2)  # the three that are left need the votes of the new one
    cluster.ask(5, "registry", "put", "color", "red")
    assert cluster.ask(4, "registry", "get", "color").out == ["red"]


def test_a_folder_of_one_mode_does_not_start_in_the_other(scene: Scene) -> None:
    scene.fabric(2)
    logs = {**scene.make_byzantine_logs([1], [1]), 2: scene.make_log(2, [2])}
    for node, made, configured in ((1, "byzantine", "raft"), (2, "raft", "byzantine")):
        config = scene.config(node, [], consensus=dict(logs[node]["consensus"], mode=configured))
        refused = scene.run(scene.program(programs.DATAPLANE), "--config", config)
        assert refused.code == 1, refused.tail()
        for words in (f'the log is of mode "{made}"', f'fix: /consensus/mode "{made}"'):
            assert words in refused.err[-1], refused.tail()


def test_the_demo_makes_a_node_of_a_deployment_lie(scene: Scene) -> None:
    with Deployment(scene, scene.build) as deployment:
        made = deployment.succeed("deploy", "--byzantine", "--cluster-size", 4)
        assert "4 voters survive 1 liar" in made.text(), made.tail()
        deployment.succeed("restart", "--rolling")

        def liars() -> list[int]:
            nodes = deployment.succeed("status", "--json").json()["nodes"]
            return [node["node_id"] for node in nodes if node["lies"]]

        shown = demo(scene, 1, 6, 600, prefix=["env", "-C", "/"])
        shown.wait_for("node 2 is a proven liar")
        shown.wait_for("node 2 lies now")
        assert liars() == [2]
        shown.wait_for("   is a proven liar")  # the line of a second
        shown.kill(signal.SIGINT)
        assert shown.finish(120) == 0 and "node 2 is honest again" in shown.text(), shown.tail()
        assert number(r"([\d,]+) of them beside the liar", shown) > 0
        assert "of which 0 wrong" in shown.text() and "ringroad audit evidence" in shown.text()
        assert not liars()
        deployment.succeed("destroy")
        deployment.assert_nothing_left()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
