"""The data of agents: topics, followers, inboxes, jobs in each state, results and notes.

Kept results, which outlast their submitter, come from jobs that `ringroad mcp` submits.
"""
import released  # also finds the modules below
from harness import Program, Scene, wait
from model import LONG, Model, foreign, id_in

CLIENTS = {"job_client.py": 4, "result_client.py": 7}  # with the cluster level that each needs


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
    for script in CLIENTS:
        released.run_client(scene, script, "write", node, batch)
    worker = released.start_client(scene, "agent_client.py", "write", node, batch)
    worker.wait_for("holding")
    submitter = Model(scene, f"{batch}.submitter", node)
    submitter.use("write_note", name=batch, text="remember")
    for text in ("before", "after"):
        submitter.use("submit_job", queue=f"{batch}.{text}", text=text)
    leave(submitter)
    finish_job(scene, node, f"{batch}.before", "before")
    return worker


def resume(scene: Scene, node: int, batch: str, level: int = released.LATEST.level) -> None:
    """Checks all that `write` left at that cluster level, and finishes the work."""
    for script in (*(one for one in CLIENTS if CLIENTS[one] <= level), "agent_client.py"):
        released.run_client(scene, script, "resume", node, batch)
    finish_job(scene, node, f"{batch}.after", "after")
    submitter, results = Model(scene, f"{batch}.submitter", node), []
    while len(results) < 2:
        more = foreign(submitter.use("wait_for_messages", wait_seconds=LONG))
        assert more, f"only these results came: {results}"
        results += more
    assert results == ["BEFORE", "AFTER"], results
    assert foreign(submitter.use("read_note", name=batch)) == ["remember"]
    leave(submitter)
