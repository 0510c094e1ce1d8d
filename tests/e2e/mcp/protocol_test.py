#!/usr/bin/env python3
"""What the specifications of MCP and HTTP demand of `ringroad mcp`, and its hints for models."""

import json
import os
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE, os.path.join(HERE, ".."), os.path.join(HERE, "..", "consensus")]
import harness  # noqa: E402
from consensus_test import Cluster  # noqa: E402
from harness import wait  # noqa: E402
from model import (HELLO, LONG, META, STATELESS, Listener, Model, command, foreign,  # noqa: E402
                   id_in)


def request(number, method, **params):
    return {"jsonrpc": "2.0", "id": number, "method": method, "params": params}


def test_a_request_that_cannot_be_parsed_is_answered_with_its_id(scene: harness.Scene) -> None:
    Cluster(scene, count=1)
    cut = request(7, "tools/call", name="write_note", arguments={"name": "a", "text": "cut \ud83d"})
    batch = [request(8, "ping"), dict(cut, id=9)]
    script = subprocess.run(command(scene, 1), input=f"{json.dumps(cut)}\n{json.dumps(batch)}\n",
                            text=True, env=scene.environment, capture_output=True, check=True)
    one, several = map(json.loads, script.stdout.splitlines())
    assert one["id"] == 7 and "surrogate" in one["error"]["message"], one
    assert [(answer["id"], "error" in answer) for answer in several] == [(8, True), (9, True)]


def test_http_takes_chunks_and_answers_cancelled_requests(scene):
    Cluster(scene, count=1)
    ann, web = Model(scene, "ann", 1), Listener(scene, "web", 1)
    ping = json.dumps(request(1, "ping")).encode()
    for chunks in ((bytes([byte]) for byte in ping), iter([ping.ljust(1 << 20)])):
        assert json.load(web.post(chunks))["result"] == {}
    for body, status in ((b"100001\r\n", 413), (b"xyz\r\n", 400)):
        response = web.post(body, {"Transfer-Encoding": "chunked"})
        assert response.status == status and set(json.load(response)) == {"jsonrpc", "error"}
    assert web.post(b"", {"Transfer-Encoding": "gzip, chunked"}).status == 411
    status, answer = web.ask("tools/list", {}, {"MCP-Protocol-Version": STATELESS})
    assert (status, answer["error"]["code"]) == (400, -32602), answer

    for text in ("first", "second"):
        ann.use("send_letter", to="web", text=text)
        assert foreign(web.use("wait_for_messages", wait_seconds=LONG)) == [text]
        web.ask("server/discover", {"_meta": META})

    session = web.begin_session()
    take = {"name": "take_job", "arguments": {"queue": "q", "wait_seconds": LONG}}
    waiting = web.send("tools/call", take, session)
    wait(lambda: 'serves "q"' in ann.use("list_agents"), 20, "the wait")
    cancel = {"jsonrpc": "2.0", "method": "notifications/cancelled", "params": {"requestId": 1}}
    assert web.post(json.dumps([cancel]), session).status == 202
    response = waiting.getresponse()
    assert (response.status, response.getheader("Content-Type"), response.read()) == (
        200, "text/event-stream", b"")


def test_a_batch_gets_one_array_and_its_letters_count_as_read(scene):
    cluster = Cluster(scene, count=1)
    ann, web = Model(scene, "ann", 1), Listener(scene, "web", 1)
    session = web.begin_session()
    for name in ("ann", "web"):
        ann.use("send_letter", to=name, text="hello")
    batch = json.dumps([
        request("a", "ping"), {"jsonrpc": "2.0", "method": "notifications/initialized"}, 7,
        request("b", "tools/call", name="wait_for_messages", arguments={"wait_seconds": LONG}),
        request("c", "initialize", **HELLO)])
    ann.write(batch.encode())
    for answers in (wait(lambda: ann.received()[-1].get("batch"), 60, "the array"),
                    json.load(web.post(batch, session))):
        assert {one.get("id"): "result" in one for one in answers} == {
            "a": True, "b": True, "c": False, None: False}, answers
        assert "> hello" in json.dumps(answers)
    ann.use("list_agents")
    web.ask("tools/call", {"name": "list_agents"}, session)
    wait(lambda: [one["waiting"] + one["in_work"] for one in cluster.json(
        1, "queue", "list", "--inbox")["queues"]] == [0, 0], 20, "empty inboxes")


def test_resources_come_in_pages(scene):
    Cluster(scene, count=1)
    ann = Model(scene, "ann", 1)
    names = [f"n{number:03}" for number in range(110)]
    for name in names:
        for number in (ann.begin_tool("write_note", name=name, text="x"),
                       ann.begin_tool("publish", topic=name, text="x", keep=True)):
            assert not ann.finish(number)["result"]["isError"]
    pages = [ann.ask("resources/list")["result"]]
    while "nextCursor" in pages[-1]:
        pages.append(ann.ask("resources/list", cursor=pages[-1]["nextCursor"])["result"])
    assert len(pages) == 3 and [one["uri"] for page in pages for one in page["resources"]][2:] == [
        f"ringroad://{kind}/{name}" for kind in ("topics", "notes") for name in names]
    for method in ("resources/list", "tools/list"):
        for cursor in ("false", 7, "ringroad://inbox"):
            assert ann.ask(method, cursor=cursor)["error"]["code"] == -32602
    assert "does not offer" in ann.ask("prompts/list")["error"]["message"]


def test_a_model_is_told_of_typos_failed_jobs_and_waiting_calls(scene):
    cluster = Cluster(scene, count=1)
    ann, ben = Model(scene, "ann", 1), Model(scene, "ben", 1)
    assert "no queue of that name" in ann.use("take_job", queue="work", wait_seconds=1)
    assert "queue is new" in ann.use("submit_job", queue="wrok", text="x")
    cluster.ask(1, "queue", "declare", "work", "--attempts", 1)
    assert "queue is new" not in ann.use("submit_job", queue="work", text="x")
    ann.begin_tool("call_agent", to="ben", text="there?", wait_seconds=LONG)
    job = id_in(ben.use("take_job", queue="work", wait_seconds=LONG), "job")
    wait(lambda: "1 call" in ben.use("take_job", queue="work"), 20, "the hint")
    assert "1 call" in ben.use("finish_job", id=job, text="no", failed=True)
    wait(lambda: 'Dead letters of "work": 1 job' in ann.use("list_streams"), 20, "a dead letter")
    ann.use("send_letter", to="bne", text="x")
    assert 'Inbox of "bne": 1 letter waiting' in ann.use("list_streams")
    ann.use("write_note", name="n" * 1018, text="x" * (64_000 - 1018))
    assert "1,018 bytes" in ann.refused("write_note", name="n" * 1019, text="x")


def test_models_share_a_job_id_and_decide_what_becomes_of_the_job(scene):
    Cluster(scene, count=1)
    ann, ben = Model(scene, "ann", 1), Model(scene, "ben", 1)
    job = id_in(ann.use("submit_job", queue="work", text="x", key="once"), "job")
    assert f"Not stored again: {job}" in ben.use("submit_job", queue="work", text="x", key="once")

    def take(model):
        text = model.use("take_job", queue="work", wait_seconds=LONG)
        assert id_in(text, "job") == job, text
        return text

    take(ben)
    ben.use("write_note", name="agents/ben", text="I review code")
    listed = ann.use("list_agents")
    assert 'serves "work"' in listed and foreign(listed) == ["I review code"], listed
    assert "Only one" in ben.refused("finish_job", id=job, text="", pass_on=True, give_up=True)
    ben.use("finish_job", id=job, text="", pass_on=True)
    assert "attempt" not in take(ann)
    ann.use("finish_job", id=job, text="too early", retry_seconds=0)
    assert foreign(take(ben)) == ["x", "too early"]
    ben.use("finish_job", id=job, text="nonsense", give_up=True)
    assert foreign(ann.news()) == ["nonsense"]
    assert "is dead" in ann.use("inspect_job", queue="work", id=job)
    assert "1 job again" in ann.use("resubmit_dead_jobs", queue="work")
    take(ben)
    assert "still has jobs" in ann.refused("remove_queue", queue="work")
    ann.use("cancel_job", queue="work", id=job)
    wait(lambda: "was cancelled" in ben.use("take_job", queue="work"), 20, "the news")
    ann.use("remove_queue", queue="work")
    late = id_in(ann.use("submit_job", queue="later", text="x", delay_seconds=3600), "job")
    assert "is delayed" in ben.use("inspect_job", queue="later", id=late)
    assert '"work"' not in ann.use("list_streams")


def work(model, queue, **ending):
    job = id_in(model.use("take_job", queue=queue, wait_seconds=LONG), "job")
    return model.use("finish_job", id=job, **ending)


def a_killed_planner_gets_its_results_by_their_keys(cluster, ann, ben):
    planner = Model(cluster.scene, "planner", 1)
    jobs = [id_in(planner.use("submit_job", queue="steps", text=key, key=key), "job")
            for key in "ab"]
    planner.kill()
    work(ben, "steps", text="A")
    assert foreign(ben.use("job_result", queue="steps", id=jobs[0], wait_seconds=LONG)) == ["A"]
    assert "No result" in ben.use("job_result", queue="steps", id=jobs[1], wait_seconds=1)
    assert "Nothing is known" in ben.refused("job_result", queue="steps", id="7")
    for key in "abb":
        assert "Not stored again" in ann.use("submit_job", queue="steps", text=key, key=key)
    assert foreign(ann.news()) == ["A"]
    work(ben, "steps", text="B")
    assert f'your {jobs[1]} in "steps" from agent "ben":\n> B\nNext' in ann.news()


def a_queue_is_configured_and_its_jobs_are_listed(cluster, ann, ben):
    assert "is new" in ann.use("configure_queue", queue="many", paused=True, rate_per_minute=6000)
    assert "paused; rate limit 100/s; backoff 5 s" in ann.use(
        "configure_queue", queue="many", backoff_seconds=5)
    ann.refused("configure_queue", queue="many", backoff_seconds=0)
    first = cluster.json(1, "queue", "submit", "many", *range(52))["first_id"]
    page = ann.use("list_jobs", queue="many")
    rest = ann.use("list_jobs", queue="many", after=int(page.split("after=")[1]))
    assert (page.count("is waiting"), rest.count("is waiting")) == (50, 2), (page, rest)
    assert "paused;" not in ann.use("configure_queue", queue="many", paused=False)
    assert "Postponed" in work(ben, "many", text="429", postpone_seconds=3600)
    for _ in range(2):
        work(ben, "many", text="nonsense", give_up=True)
    wait(lambda: foreign(ann.use("list_jobs", queue="many", dead=True)) == ["nonsense"] * 2, 20,
         "two dead letters")
    assert "Attempts so far: 0" in ann.use("inspect_job", queue="many", id=str(first))
    ann.refused("resubmit_dead_jobs", queue="many", id="")
    ann.use("delete_dead_job", queue="many", id=str(first + 2))
    assert "no dead job" in ann.refused("resubmit_dead_jobs", queue="many", id=str(first + 2))
    assert "49 jobs waiting, 1 delayed" in ann.use("list_streams", prefix="many")
    assert "1 job again" in ann.use("resubmit_dead_jobs", queue="many", id=str(first + 1))


def a_model_learns_that_its_work_is_revoked(cluster, ann, ben):
    def take_and_cancel():
        cluster.ask(1, "queue", "submit", "gone", "x")
        job = id_in(ben.use("take_job", queue="gone", wait_seconds=LONG), "job")
        ann.use("cancel_job", queue="gone", id=job)
        return job

    assert "not used" in ben.refused("finish_job", id=take_and_cancel(), text="too late")
    assert f"{take_and_cancel()} was cancelled" in ben.news()
    for seconds in (LONG, 1):  # the client cancels during the wait, and just after it
        asked = ann.begin_tool("call_agent", to="ben", text="?", wait_seconds=seconds)
        call = id_in(ben.news(), "call")
        if seconds == 1:
            ann.finish(asked)
        ann.cancel(asked)
        assert f"caller of {call} has stopped waiting" in ben.news()
        ben.refused("answer_call", id=call, text="too late")


def the_error_for_a_long_request_has_its_id(_, ann, __):
    params = {"id": "inner", "text": '\\"}' * (1 << 19)}
    for line in ({"id": "first", "jsonrpc": "2.0", "method": "ping", "params": params},
                 {"method": "ping", "params": params, "jsonrpc": "2.0", "id": 'la"st{'}):
        ann.write(json.dumps(line).encode())
        assert "at most 1,048,576 bytes" in ann.finish(line["id"])["error"]["message"]


def test_results_settings_and_revocations(scene):
    cluster = Cluster(scene, count=1)
    ann, ben = Model(scene, "ann", 1), Model(scene, "ben", 1)
    for case in (a_killed_planner_gets_its_results_by_their_keys,
                 a_queue_is_configured_and_its_jobs_are_listed,
                 a_model_learns_that_its_work_is_revoked, the_error_for_a_long_request_has_its_id):
        print(f"# {case.__name__}", flush=True)
        case(cluster, ann, ben)


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
