"""Shared by the tests of a session: three real nodes with their control processes, the CLI, and the
faults of their processes."""

import os
import re
import sys
import urllib.error
import urllib.request

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "..", "deploy"),
                os.path.join(HERE, "..", "cli")]  # fmt: skip
import harness  # noqa: E402  pylint: disable=wrong-import-position
import fake_control as interface  # noqa: E402  pylint: disable=wrong-import-position
# pylint: disable-next=wrong-import-position
from deployment import Deployment, end_all, kill  # noqa: E402
from harness import wait  # noqa: E402  pylint: disable=wrong-import-position
from local_cluster.process import Process  # noqa: E402  pylint: disable=wrong-import-position
from local_cluster.programs import CLI, FABRIC  # noqa: E402  pylint: disable=wrong-import-position


class Session(Deployment):
    """Three running nodes, and the CLI. The next test gets the same nodes, unless this one fails or
    `is_last`: then it leaves them in a state that no other can use."""

    def __init__(self, scene, is_last=False):
        super().__init__(scene, scene.build)
        self.is_last = is_last
        self.log_sizes = {}
        for name in ("NO_COLOR", "RINGROAD_NODE", "RINGROAD_IDENTITY"):
            scene.environment.pop(name, None)
        scene.environment.update(LC_ALL="C.UTF-8", XDG_STATE_HOME=scene.path("state"))

    def __enter__(self):
        if not os.path.exists(self.directory):
            self.scene.at_end.callback(end_all, self.scene)
            self.succeed("deploy", "--cluster-size", 3)
        self.scene.ready(self.path(f"node-{node}.json") for node in (1, 2, 3))
        self.wait_until_healthy()
        logs = self.path("logs")
        self.log_sizes = {name: os.path.getsize(f"{logs}/{name}") for name in os.listdir(logs)}
        return self

    def __exit__(self, kind, *_):
        self.scene.is_kept = kind is None and not self.is_last

    def said(self, name):
        """What a process has logged since the test began."""
        with open(self.path(f"logs/{name}.log"), "rb") as log:
            log.seek(self.log_sizes.get(f"{name}.log", 0))
            return log.read().decode(errors="replace")

    def cli(self, *words, code=0):
        process = self.scene.run(self.scene.program(CLI), *words)
        assert code is None or process.code == code, f"{words}: {process.code}\n{process.tail()}"
        if "-j" not in words and words[0] in ("cluster", "node", "port", "link", "app", "top"):
            for line in process.out:
                assert len(line) <= 80, f"{words}: {len(line)} columns: {line}"
        return process

    def text(self, *words, code=0):
        process = self.cli(*words, code=code)
        return process.text()

    def json(self, *words, code=0):
        return self.cli(*words, "-j", code=code).json()

    def result(self, method, *words, code=0):
        """The JSON of a command that prints a method's result. It must fit the method's schema."""
        answer = self.json(*words, code=code)
        interface.check(interface.METHODS[method]["result"], answer)
        return answer

    def problems(self, node=1):
        process = self.cli("cluster", "status", "-j", "--node", node, code=None)
        answer = process.json() if process.out else {}
        return [problem["text"] for problem in answer.get("problems", [{"text": "no answer"}])]

    def wait_until_healthy(self):
        for node in (1, 2, 3):
            wait(lambda n=node: self.is_healthy(n), 30, f"node {node} to be well")

    def is_healthy(self, node):
        process = self.cli("cluster", "status", "-j", "--node", node, code=None)
        if process.code != 0:
            return False
        status = process.json()
        return not status["problems"] and all(n["state"] == "up" for n in status["nodes"])

    def wait_for_problem(self, pattern, node=1):
        found = lambda: any(re.search(pattern, text) for text in self.problems(node))
        try:
            wait(found, 30, f"a problem like {pattern!r}")
        except harness.TimedOut:
            raise AssertionError(f"no {pattern!r} in {self.problems(node)}") from None

    def mend(self, said):
        """Runs the one command that the CLI has named as a mend."""
        mends = re.findall(r"fix: tools/deploy_distributed.sh (.*)", said)
        assert len(mends) == 1, said
        self.succeed(*mends[0].split())

    def doctor(self, node):
        """The findings of `ringroad doctor` with severity "wrong", one line each."""
        answer = self.json("doctor", "--node", node, code=None)
        shown = self.cli("doctor", "--node", node, code=None)
        for line in shown.out:
            assert len(line) <= 80, f"doctor: {len(line)} columns: {line}"
        return [f"{one['subject']}: {one['text']} fix: {one['mend']}"
                for one in answer["findings"] if one["severity"] == "wrong"]  # fmt: skip

    def wait_for_doctor(self, node, pattern):
        return wait(lambda: [line for line in self.doctor(node) if re.search(pattern, line)], 30,
                    f"doctor to say {pattern!r} of node {node}")  # fmt: skip

    def kill(self, name):
        kill(self.pid(name))

    def stopped(self, name):
        """The process is halted within the block."""
        return harness.paused(Process.of(self.pid(name)))

    def state_of(self, node, asked):
        """The state of a node as the node `asked` reports it."""
        answer = self.json("cluster", "status", "--node", asked, code=None)
        return next(n["state"] for n in answer["nodes"] if n["node_id"] == node)

    def refused(self, *words, codes):
        """The output of a command that must fail with one of these exit codes."""
        process = self.cli(*words, code=None)
        assert process.code in codes, f"{words}: {process.code}\n{process.tail()}"
        return process.text()

    def fabric(self, *words):
        process = self.scene.run(self.scene.program(FABRIC), "ctl", "--socket",
                                 self.scene.path("fabric-control.sock"), *words)  # fmt: skip
        assert process.code == 0, process.tail()


def http(address, path):
    try:
        with urllib.request.urlopen(f"http://{address}{path}", timeout=60) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()
