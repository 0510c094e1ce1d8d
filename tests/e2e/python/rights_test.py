#!/usr/bin/env python3
"""A node holds a program of another user to /rights, and reloads them while that one runs."""
import concurrent.futures
import contextlib
import grp
import json
import os
import pathlib
import struct
import sys
import typing

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE, *(os.path.join(HERE, "..", name) for name in (".", "consensus"))]
import harness  # noqa: E402
from agent_scene import LONG, take  # noqa: E402
from consensus_test import Cluster  # noqa: E402
from python_scene import use_client  # noqa: E402
import ringroad  # noqa: E402

NOBODY, STRANGER, OWN_TYPE = 65534, 54321, 0x5300_0001
CALL, EVENTS = 0, 5
ALL_RIGHTS = {"who": "*", **dict.fromkeys(("serve", "call", "publish", "follow"), [">"])}
RULE = {"who": f"user:{NOBODY}", "serve": ["guest"], "call": ["open"], "publish": ["news"]}


@contextlib.contextmanager
def as_nobody(user: int = NOBODY) -> typing.Iterator[None]:
    """The node sees the user that a program has when it attaches."""
    os.setegid(NOBODY)
    os.seteuid(user)
    try:
        yield
    finally:
        os.seteuid(0)
        os.setegid(0)


def start(scene):
    if os.geteuid() != 0:
        raise harness.Skip("to be another user takes root and setpriv")
    use_client(scene)
    os.chmod(scene.directory, 0o755)
    cluster = Cluster(scene, count=2)
    cluster.kill(1)
    edit(cluster, lambda config: config["host"].update(group=grp.getgrgid(NOBODY).gr_name))
    cluster.start(1)
    scene.ready(cluster.configs.values())
    return cluster


def edit(cluster, change, to=None):
    config = json.loads(pathlib.Path(cluster.configs[1]).read_text(encoding="utf-8"))
    change(config)
    pathlib.Path(to or cluster.configs[1]).write_text(json.dumps(config), encoding="utf-8")


def apply(cluster, *rules):
    path = cluster.scene.path("changed.json")
    edit(cluster, lambda config: config.update(rights=rules), path)
    changes = cluster.json(1, "config", "apply", path)["changes"]
    assert {change["effect"] for change in changes} == {"now"}, changes


def attach(scene, kind, *arguments, node=1):
    return scene.at_end.enter_context(kind(*arguments, socket=scene.path(f"node-{node}.sock")))


def is_denied(action: typing.Callable[..., object], *arguments: object, **options: object) -> bool:
    try:
        action(*arguments, timeout=LONG, **options)
    except ringroad.RingroadError as error:
        assert "/rights" in str(error), error
        return True
    return False


def check_owners(scene: harness.Scene, node: int) -> None:
    """The node's rules let the group of nobody follow "orders"."""
    root = attach(scene, ringroad.Agent, "root", node=node)
    root_keys = attach(scene, ringroad.Registry, node=node)
    orders = root.topic("orders", keep="1 MiB", timeout=LONG)
    orders.follow(name="archive", timeout=LONG).close()
    with as_nobody():
        ann, ann_keys = (attach(scene, kind, node=node)
                         for kind in (ringroad.Agent, ringroad.Registry))
    with as_nobody(STRANGER):
        bob, bob_keys = (attach(scene, kind, node=node)
                         for kind in (ringroad.Agent, ringroad.Registry))
    events, billed = ann.follow("orders", name="audit", timeout=LONG), []
    group = ann.consume("orders", "billing", timeout=LONG)
    group(lambda event: billed.append(event.data))
    for name in ("archive", "audit", "billing"):
        assert is_denied(bob.remove, "topic", "orders", follower=name), name
        assert is_denied(bob.follow, "orders", name=name), name
        assert is_denied(lambda name=name, **options: bob.consume("orders", name, **options)(print))
    orders.publish("first", timeout=LONG)
    assert take(events, 1)[0].data == b"first"
    harness.wait(lambda: billed == [b"first"], LONG, "the group's own member to get the event")
    events.close()
    group.close()
    orders.publish("second", timeout=LONG)
    with ann.follow("orders", name="audit", timeout=LONG) as events:
        assert take(events, 1)[0].data == b"second"
    for name in ("audit", "billing"):
        ann.remove("topic", "orders", follower=name, timeout=LONG)
    bob.follow("orders", name="audit", timeout=LONG).close()
    assert is_denied(ann.remove, "topic", "orders", follower="audit")
    with bob.follow("orders", name="audit", timeout=LONG) as events:
        root_keys.put("ringroad/owners/followers/t/orders audit", "user:other", timeout=LONG)
        orders.publish("third", timeout=LONG)
        take(events, 1)
        assert is_denied(events.next), "it can no longer save its position"
    root_keys.put("ringroad/owners/followers/t/orders audit", f"user:{STRANGER}", timeout=LONG)

    for keys in (root_keys, ann_keys):
        lease = keys.lease(600, timeout=LONG)
        keys.put("leased", "x", lease=lease, timeout=LONG)
        assert is_denied(bob_keys.revoke, lease)
        assert bob_keys.get("leased", timeout=LONG)
        lease.revoke(LONG)
        assert not bob_keys.get("leased", timeout=LONG)


def test_followers_groups_and_leases_belong_to_their_user(scene: harness.Scene) -> None:
    cluster = start(scene)
    registry = attach(scene, ringroad.Registry)

    def owners() -> dict[bytes, bytes]:
        return {one.key.split()[-1]: one.value for one in registry.items("ringroad/owners/f")}

    with as_nobody():
        early = attach(scene, ringroad.Agent)
    early.topic("orders", keep="1 MiB", timeout=LONG).follow(name="old", timeout=LONG).close()
    assert not owners(), "there are no rules yet"
    apply(cluster, {"who": f"group:{NOBODY}", "follow": ["orders"]})
    early.follow("orders", name="old", timeout=LONG).close()
    assert list(owners()) == [b"old"]
    early.remove("topic", "orders", follower="old", timeout=LONG)
    check_owners(scene, 1)
    harness.wait(lambda: owners() == {b"archive": b"unrestricted", b"audit": b"user:%d" % STRANGER},
                 LONG, "the keys of removed followers to go")


def note(kind, name, sender=b"guest", reply_type=OWN_TYPE):
    data = struct.pack("<QxBHI", 1, len(name), 0, 0) + name if kind == EVENTS else b""
    head = struct.pack("<4BIQQI", 1, kind, len(name), len(sender), reply_type, 1, 10**10, 0)
    return head + name + sender + data


def test_a_user_without_access_to_the_socket_is_told_how_to_get_it(scene):
    start(scene)
    with as_nobody():
        try:
            attach(scene, ringroad.Node, node=2)
        except ringroad.RingroadError as error:
            assert "join the group that /host/group names" in str(error), error
        else:
            raise AssertionError("node 2 has no /host/group, but let another user attach")


def test_the_node_refuses_what_goes_around_the_library(scene):
    cluster = start(scene)
    with as_nobody():
        guest = attach(scene, ringroad.Node)
    guest.bind(OWN_TYPE)
    for node in (1, 2):
        attach(scene, ringroad.Node, node=node).bind(OWN_TYPE + 1)

    def results(*notes):
        found = set()
        for node in (1, 2):
            for one in notes:
                guest.send(node, OWN_TYPE + 1, one, token=1, timeout=LONG)
                found.add(guest.outcomes(LONG)[0].result)
        return found

    bad = (note(CALL, b"closed"), note(EVENTS, b"secret"), note(CALL, b"open", b"boss"),
           note(CALL, b"open", reply_type=OWN_TYPE + 1))
    assert results(*bad) == {"DELIVERED"}
    apply(cluster, RULE)
    assert results(*bad) == {"NOT_SENT"}
    assert results(note(CALL, b"open"), note(EVENTS, b"news"), b"no note") == {"DELIVERED"}
    cluster.controls[1].end(LONG)
    edit(cluster, lambda config: config.update(rights=[]))
    cluster.start_controls(1)
    harness.wait(lambda: results(note(CALL, b"open")) == {"NOT_SENT"}, LONG, "no rule to apply")
    assert results(*bad) == {"NOT_SENT"}


def test_a_running_agent_loses_and_regains_rights(scene):
    cluster = start(scene)
    apply(cluster, RULE | {"serve": ["guest", "extra"]})
    boss, large = attach(scene, ringroad.Agent, "boss", node=2), os.urandom(2 << 20)
    with as_nobody():
        guest = attach(scene, ringroad.Agent, "guest")
    boss.serve("open")(lambda request: request.data)
    guest.serve("extra")(lambda request: request.data)
    events = boss.follow("news")
    for data in (b"small", *[large] * 10):
        assert guest.call("open", data, LONG) == boss.call("extra", data, LONG) == data
        guest.publish("news", data)
        assert take(events, 1)[0].data == data
    assert guest.cancel("open", guest.submit("open", "job", delay=3600))

    def services():
        return getattr(boss.agents().get("guest"), "services", None)

    apply(cluster, RULE | {"call": []})
    with contextlib.suppress(ringroad.Denied):
        guest.submit("open", "job")
        raise AssertionError("it may still submit")
    harness.wait(lambda: services() == [], LONG, "the service to go")
    apply(cluster, ALL_RIGHTS)
    harness.wait(lambda: services() == ["extra"], LONG, "the service to return")
    assert guest.call("open", "again", LONG) == b"again"


def test_a_waiter_that_loses_its_right_to_lead_holds_up_nobody(scene: harness.Scene) -> None:
    cluster = start(scene)
    apply(cluster, RULE | {"serve": ["guest", "chair"]})
    root = attach(scene, ringroad.Agent, "root")
    with as_nobody():
        guest = attach(scene, ringroad.Agent, "guest")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        with root.lead("chair", LONG):
            denial = pool.submit(is_denied, guest.lead, "chair")
            harness.wait(lambda: list(root.keys.items("ringroad/leaders/chair ")), LONG, "a waiter")
            apply(cluster, RULE)
        assert denial.result()
    root.lead("chair", LONG).close()


def test_a_follower_that_loses_its_right_hears_nothing_next_to_one_that_has_it(scene):
    cluster = start(scene)
    boss, registry = attach(scene, ringroad.Agent, "boss"), attach(scene, ringroad.Registry)
    with as_nobody():
        guest = attach(scene, ringroad.Agent, "guest")
    allowed, events = boss.follow("news"), guest.follow("news")

    def await_followers(count):
        harness.wait(lambda: len(list(registry.items("ringroad/agents/follows/"))) == count, LONG,
                     "the directory")

    apply(cluster, RULE)
    await_followers(1)
    boss.publish("news", "secret")
    assert take(allowed, 1)[0].data == b"secret"
    apply(cluster, RULE | {"follow": ["news"]})
    await_followers(2)
    boss.publish("news", "open")
    assert take(events, 1)[0].data == b"open"


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
