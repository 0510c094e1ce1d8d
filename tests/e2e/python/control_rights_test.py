#!/usr/bin/env python3
"""/rights holds for a user who may open both sockets, and asks through control or the CLI."""
import grp
import json
import os
import pathlib
import shutil
import socket
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE, *(os.path.join(HERE, "..", name) for name in (".", "consensus"))]
import harness  # noqa: E402
from agent_scene import LONG  # noqa: E402
from local_cluster import programs, sockets  # noqa: E402
from rights_test import ALL_RIGHTS, NOBODY, STRANGER, apply, as_nobody, edit, start  # noqa: E402

KEY, SECRET, OWN_KEY = "nats/kv/pay/salary", "a-private-value", "nats/kv/notes/color"
RULE = {"who": f"group:{NOBODY}", "follow": ["orders", "$KV.notes.color"],
        "publish": ["$KV.notes.>"]}
DENIED = {
    "backup.begin": {},
    "backup.read": {"backup": 1, "page": 1},
    "capture.start": {},
    "certificate.revoke": {"node_id": 9},
    "cluster.join": {"address": "127.0.0.1", "timeout_seconds": 0.1},
    "config.apply": {"document": {}},
    "config.rollback": {},
    "config.set": {"key": "/rights"},
    **dict.fromkeys(("cluster.add", "cluster.promote", "cluster.remove"), {"node_id": 9}),
    "cluster.losses": {},
    "cluster.accept_losses": {},
    "cluster.transfer_leader": {"node_id": 2},
    "lb.order": {"node_id": 9},
    "link.reset": {"peer_id": 9},
    "node.drain": {},
    "node.may_stop": {},
    "node.undrain": {},
    "registry.get": {"key": KEY},
    "registry.put": {"key": KEY, "value": "x"},
    "registry.put_all": {"items": [{"key": KEY, "value": "x"}]},
    "registry.delete": {"key": "nats", "prefix": True},
    "registry.cas": {"key": KEY, "value": "x", "if_absent": True},
    "registry.jump": {"revision": 1},
    "registry.range": {},
    "registry.read_all": {},
    "registry.watch": {"key": "", "prefix": True, "from_revision": 1},
    **dict.fromkeys(("service.snapshot", "service.remove"), {"name": "book"}),
    "token.withdraw": {"id": "0"},
}
# The parameters of the other methods, where they need any. Node 9 does not exist.
PARAMETERS = {
    **dict.fromkeys(("ping", "trace"), {"peer_id": 9}),
    **dict.fromkeys(("config.check", "config.diff"), {"document": {}}),
    **dict.fromkeys(("certificate.join", "cluster.enroll"), {"secret": "0" * 32, "request": "x"}),
    **dict.fromkeys(("lease.keep", "lease.revoke"), {"lease": 999_999}),
    **dict.fromkeys(("service.register", "service.deregister"), {"type": "a", "name": "b"}),
    "lease.grant": {"ttl_seconds": 5},
    "raft.log": {"from": 1, "count": 1000},
    "signature.make": {"data": "AAAA"},
    "signature.check": {"data": "AAAA", "signature": "AAAA"},
}


def open_control_to_nobody(cluster):
    """Returns the control socket of node 1."""
    cluster.controls[1].end(LONG)
    group = grp.getgrgid(NOBODY).gr_name
    edit(cluster, lambda config: config.setdefault("control", {}).update(group=group))
    cluster.start_controls(1)
    return cluster.scene.path("node-1-control.sock")


def start_with_secret(scene):
    """Returns the cluster, and the control socket of node 1."""
    cluster = start(scene)
    lease = cluster.json(1, "registry", "lease", "grant", 3600)["lease"]
    cluster.ask(1, "registry", "put", KEY, SECRET, "--lease", lease)
    apply(cluster, RULE)
    return cluster, open_control_to_nobody(cluster)


def reply_to_nobody(path, method, parameters, user=NOBODY):
    """The result or the error, as text."""
    try:
        with as_nobody(user):
            return json.dumps(sockets.ask_control(path, method, LONG, **parameters))
    except KeyError as error:
        return str(error)


def test_each_method_declares_its_rights_and_none_gives_a_restricted_user_the_secret(scene):
    cluster, path = start_with_secret(scene)
    described = json.loads(pathlib.Path(HERE, "../../../control/rpc/ringroad.rpc.json").read_text())
    assert KEY in json.dumps(sockets.ask_control(path, "raft.log", LONG, **PARAMETERS["raft.log"]))
    wrong = {}
    for method in described["methods"]:
        name = method["name"]
        assert method.get("x-rights") in ("none", "requests", "unrestricted"), name
        reply = reply_to_nobody(path, name, (DENIED | PARAMETERS).get(name, {}))
        is_denied = "/rights" in reply and "fix: " in reply and not reply.startswith("{")
        if is_denied != (name in DENIED) or SECRET in reply or KEY in reply or "/params" in reply:
            wrong[name] = reply[:300]
    assert not wrong, wrong

    leases = sockets.ask_control(path, "lease.list", LONG)["leases"]
    (roots,) = [{"lease": one["lease"]} for one in leases if one["first_key"] == KEY]
    granted = json.loads(reply_to_nobody(path, "lease.grant", {"ttl_seconds": 600}))
    own = {"lease": granted["lease"]}
    assert "/rights" in reply_to_nobody(path, "lease.revoke", roots)
    assert "/rights" in reply_to_nobody(path, "lease.revoke", own, STRANGER)
    assert json.loads(reply_to_nobody(path, "lease.revoke", own))["verb"] == "revoke"

    items = [{"key": key, "value": "x"} for key in (OWN_KEY, KEY)]
    assert json.loads(reply_to_nobody(path, "registry.put_all", {"items": items}))["written"] == 1
    assert cluster.ask(1, "registry", "get", KEY).out == [SECRET]
    apply(cluster, ALL_RIGHTS)
    assert SECRET in reply_to_nobody(path, "registry.get", {"key": KEY})


def test_the_first_rule_ends_a_capture_of_another_user(scene):
    cluster = start(scene)
    path = open_control_to_nobody(cluster)
    with socket.socket(socket.AF_UNIX) as connection, connection.makefile() as lines:
        connection.settimeout(LONG)
        with as_nobody():
            connection.connect(path)
        connection.sendall(json.dumps({
            "jsonrpc": "2.0", "id": 1, "method": "capture.start",
            "params": {"packets_max": 1_000_000, "seconds_max": LONG / 2}}).encode() + b"\n")
        assert "link_type" in lines.readline()
        apply(cluster, RULE)
        assert "denied by /rights" in next(line for line in lines if "capture.end" in line)


def test_the_cli_keeps_to_the_rules_with_and_without_the_control_process(scene):
    cluster, _ = start_with_secret(scene)
    home = pathlib.Path(scene.path("home"))
    home.mkdir()
    shutil.chown(home, NOBODY)

    def command(*words):
        return ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups",
                scene.program(programs.CLI), *words, "--node", 1, "--timeout", LONG]

    def cli(*words, code=0):
        done = scene.run(*command(*words))
        assert done.code == code, done.tail()
        return "\n".join(done.out)

    cli("support", home / "support.tar")
    archive = (home / "support.tar").read_bytes()
    assert b"node.status" in archive and SECRET.encode() not in archive
    assert KEY.encode() not in archive
    watch = scene.start("watch", *command("registry", "watch", OWN_KEY))

    def sees_a_write():
        cli("registry", "put", OWN_KEY, "red")
        return watch.out

    harness.wait(sees_a_write, LONG, "the watch of an allowed key")
    for has_control in (True, False):
        if not has_control:
            cluster.controls[1].end(LONG)
        cli("registry", "get", KEY, code=7)
        cli("registry", "put", KEY, "x", code=7)
        cli("cluster", "backup", home / "backup", code=7)
        cli("cluster", "remove", 2, code=7)
        cli("node", "drain", 1, code=7)
        cli("registry", "put", OWN_KEY, "blue")
        assert cli("registry", "get", OWN_KEY) == "blue"
        leases = json.loads(cli("registry", "lease", "list", "-j"))["leases"]
        (roots,) = [one for one in leases if one["ttl_seconds"] == 3600]
        assert (roots["keys"], roots["first_key"]) == (1, None), roots
        cli("registry", "lease", "revoke", roots["lease"], code=7)
        log = cli("raft", "log", "-j")
        assert "hidden by /rights" in log and "nats/" not in log, log


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
