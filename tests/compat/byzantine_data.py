"""The data of a Byzantine cluster of four voters: keys, a lease and the ordered log.

The folders hold signing keys that were made for this test. Unlike certificates, they never expire.
"""
import typing

from members import Members  # also finds harness
from harness import Scene

IDS = (1, 2, 3, 4)


def create(scene: Scene) -> Members:
    scene.make_byzantine_logs(IDS, IDS, checkpoint_kb=256)
    return Members(scene, IDS, "byzantine")


def write(members: Members, node: int, batch: str) -> None:
    lease = members.ask(node, "registry", "lease", "grant", 86400)["lease"]
    for words in (f"put {batch}.leased kept --lease {lease}", f"put {batch}.color red",
                  f"cas {batch}.color green --if-value red", f"put {batch}.gone soon",
                  f"delete {batch}.gone"):
        members.ask(node, "registry", *words.split())
    members.ordered_log(node, batch)


def contents(members: Members, node: int) -> dict[str, list[typing.Any]]:
    return {"keys": members.keys(node), "entries": members.ordered_log(node)}


def write_and_compare(members: Members, batch: str, nodes: typing.Sequence[int]) -> None:
    """The first of the nodes writes, and all of them read the same."""
    before = contents(members, nodes[0])
    write(members, nodes[0], batch)
    for node in nodes:
        after = contents(members, node)
        assert after["entries"][:-1] == before["entries"] and after["entries"][-1][1] == batch
        assert values(after) == values(before) | {f"{batch}.leased": "kept",
                                                  f"{batch}.color": "green"}, after


def values(found: dict[str, list[typing.Any]]) -> dict[str, str]:
    return {one["key"]: one["value"] for one in found["keys"]}
