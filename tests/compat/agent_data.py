"""The data of agents: topics, followers, inboxes, jobs in each state, results and notes.

Leases and retention run on the cluster's clock, which stands still in a stored folder.
The Python client has no kept results, so `ringroad mcp` submits those jobs.
"""
import os
import sys

import released  # also finds the modules below
from harness import Program, Scene, wait
from model import LONG, Model, foreign, id_in


def start_client(scene: Scene, verb: str, node: int, batch: str,
                 script: str = "agent_client.py") -> Program:
    return scene.start(verb, sys.executable, os.path.join(released.HERE, script), verb, node, batch,
                       prefix=released.python_client(scene))


def run_job_client(scene: Scene, verb: str, node: int, batch: str) -> None:
    client = start_client(scene, verb, node, batch, "job_client.py")
    assert client.finish(120) == 0, client.tail()


def finish_job(scene: Scene, node: int, queue: str, text: str) -> None:
    worker = Model(scene, f"{queue}.{text}", node)
    job = worker.use("take_job", queue=queue, wait_seconds=LONG)
    assert foreign(job) == [text], job
    worker.use("finish_job", id=id_in(job, "job"), text=text.upper())
    leave(worker)
    wait(lambda: [one for one in released.ask(scene, node, "queue", "list").json()["queues"]
                  if one["name"] == queue and one["in_work"] == 0], 60, "the acknowledgement")


def leave(model: Model) -> None:
    model.input.close()
    assert model.child.wait(60) == 0


def write(scene: Scene, node: int, batch: str) -> Program:
    """Returns the worker that holds the claimed job. Kill it before `resume`."""
    worker = start_client(scene, "write", node, batch)
    worker.wait_for("holding")
    submitter = Model(scene, f"{batch}.submitter", node)
    submitter.use("write_note", name=batch, text="remember")
    for text in ("before", "after"):
        submitter.use("submit_job", queue=f"{batch}.{text}", text=text)
    leave(submitter)
    finish_job(scene, node, f"{batch}.before", "before")
    return worker


def resume(scene: Scene, node: int, batch: str) -> None:
    """Checks all that `write` left, and finishes the work."""
    client = start_client(scene, "resume", node, batch)
    assert client.finish(120) == 0, client.tail()
    finish_job(scene, node, f"{batch}.after", "after")
    submitter, results = Model(scene, f"{batch}.submitter", node), []
    while len(results) < 2:
        more = foreign(submitter.use("wait_for_messages", wait_seconds=LONG))
        assert more, f"only these results came: {results}"
        results += more
    assert results == ["BEFORE", "AFTER"], results
    assert foreign(submitter.use("read_note", name=batch)) == ["remember"]
    leave(submitter)
