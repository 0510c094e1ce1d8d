"""Who votes in a growing Raft cluster, for init and join and for deploy --hosts.

A node is added as a learner. The voters are an odd number where possible, since a further one would
survive no further failure.
"""
import typing

from local_cluster.console import say
from local_cluster.node_files import Json

VOTERS_MAX = 7  # more would make consensus slower


def promote_as_needed(status: Json, running: typing.Iterable[int],
                      promote: typing.Callable[[int], object], leaving: int = 0) -> None:
    """`status` is a current one of raft status. `promote` waits until the node has all entries."""
    voters = set(status["voters"]) - {leaving}
    learners = sorted(set(status["learners"]).intersection(running) - {leaving})
    wanted = (min(len(voters) + len(learners), VOTERS_MAX) - 1) | 1
    for node in learners[:max(0, wanted - len(voters))]:
        say(f"promote  node {node} to a voter, once it has all entries")
        promote(node)
