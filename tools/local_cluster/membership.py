"""Who is a member of consensus and who votes, for init and join and for deploy --hosts.

Each node is a member, up to MEMBERS_MAX. Beyond that, join refuses unless /limits/nodes_max was
raised, and the nodes of deploy --hosts forward their requests. A node is added as a learner. Raft's
voters are an odd number where possible, since a further one would survive no further failure.
"""
import typing

from local_cluster.console import say
from local_cluster.node_files import Json

VOTERS_MAX = 7  # more would make consensus slower
MEMBERS_MAX = 16  # the leader sends each write to each of them


def count_voters(member_count: int) -> int:
    return (min(member_count, VOTERS_MAX) - 1) | 1


def choose_members(members: list[int], others: list[int], outsiders: typing.Container[int],
                   is_byzantine: bool) -> list[int]:
    """Adds to `members` from `others`. `outsiders` have run outside consensus, and stay there
    unless voters are missing. The Byzantine mode has only voters."""
    chosen = list(members)
    for node in others:
        if len(chosen) < (VOTERS_MAX if is_byzantine or node in outsiders else MEMBERS_MAX):
            chosen.append(node)
    return chosen


def choose_founders(members: list[int], is_byzantine: bool) -> set[int]:
    """The voters of a new cluster. The other members are added once it runs."""
    return set(members if is_byzantine else members[:count_voters(len(members))])


def promote_as_needed(status: Json, running: typing.Iterable[int],
                      promote: typing.Callable[[int], object], leaving: int = 0) -> None:
    """`status` is a current one of raft status. `promote` waits until the node has all entries."""
    voters = set(status["voters"]) - {leaving}
    learners = sorted(set(status["learners"]).intersection(running) - {leaving})
    wanted = count_voters(len(voters) + len(learners))
    for node in learners[:max(0, wanted - len(voters))]:
        say(f"promote  node {node} to a voter, once it has all entries")
        promote(node)
