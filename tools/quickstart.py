"""The program behind tools/quickstart and, installed, ringroad-quickstart. It prints a line a step.

The cluster keeps running afterwards. The next run replaces it, but no other cluster. A run that
fails or is interrupted leaves nothing running.
"""
import argparse
import json
import os
import shlex
import select
import signal
import subprocess
import sys
import time
import typing

if signal.getsignal(signal.SIGINT) != signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # ctrl-C prints no traceback

from local_cluster import programs
from local_cluster.console import last_lines, say
from local_cluster.deployment import Deployment
from local_cluster.place import BUILD, IS_INSTALLED
from local_cluster.program import Program
from local_cluster.waiting import Failed, catch_signals, check_signals, ignore_signals, until

ME = "ringroad-quickstart" if IS_INSTALLED else "tools/quickstart"
DEPLOY = f"{BUILD}/ringroad-deploy" if IS_INSTALLED else "tools/deploy_distributed.sh"
CLUSTER = "quickstart"  # the name by which the next run finds the cluster
DEMO = "tools/distributed_network_demo/distributed_network_demo"
STEPS = 5 if IS_INSTALLED else 8
LONGEST_SECONDS = 24 * 3600  # for a build on a slow machine
TRAFFIC = {
    "64 B, one way": "run --size 64 --rate 100k --verify full",
    "1,024 B, one way": "run --size 1024 --rate 100k --verify full",
    "16,384 B, one way": "run --size 16384 --rate 10k --verify full",
    "64 B, highest rate": "run --size 64 --rate max --verify full",
    "1,024 B, highest rate": "run --size 1024 --rate max --verify full",
    "64 B, round trip": "pingpong --size 64",
}
Json = dict[str, typing.Any]


class Quickstart:
    """One run, and what it has started."""

    def __init__(self, build: str, seconds: int, discovers: bool = False) -> None:
        self.build, self.seconds, self.discovers = build, seconds, discovers
        self.nodes = 5 if discovers else 3
        self.running: list[Program] = []
        self.is_deploying = False  # a failure must end the cluster
        self.deployment = Deployment.at(None)
        self.step = 0

    def run_step(self, text: str, work: typing.Callable[[], str]) -> None:
        """Prints the step with its time and the result of `work`."""
        self.step += 1
        begun = time.monotonic()
        note = work()
        tenths = int(10 * (time.monotonic() - begun))
        say(f"[{self.step}/{STEPS}] {text:<44} {tenths // 10:4}.{tenths % 10} s   {note}")

    def start(self, *command: str, shows_errors: bool = False) -> Program:
        self.running.append(Program(os.path.basename(command[0]), command,
                                    shows_errors=shows_errors))
        return self.running[-1]

    def run(self, problem: str, *command: str, shows_errors: bool = False) -> list[str]:
        """Runs a command, and prints its last line now and then. Returns its output."""
        program = self.start(*command, shows_errors=shows_errors)
        last, pause = "", 2 if sys.stdout.isatty() else 10

        def show(waited: int) -> None:
            nonlocal last
            line = program.out[-1][:90] if program.out else ""
            if line != last and (waited - 2) % pause < 2:
                say(f"      {line}")
                last = line

        if program.finish(LONGEST_SECONDS, show) != 0:
            logs = [self.deployment.log_of(f"node-{node}-dataplane")
                    for node in range(1, self.nodes + 1)]
            raise Failed("\n".join([problem, program.tail(), *(
                f"--- the end of {os.path.basename(log)}:\n{last_lines(log)}"
                for log in logs if os.path.isfile(log))]))
        self.running.remove(program)
        return program.out

    # ---- the cluster ----

    def has_cluster(self) -> bool:
        """Whether a quickstart's cluster is deployed. Fails when another is."""
        if not os.path.isfile(self.deployment.marker):
            return False
        self.deployment.open()
        if self.deployment.is_single:
            raise Failed(f"this machine has a node of cluster {self.deployment.cluster}; to run "
                         "the quickstart beside it, first run: export "
                         "RINGROAD_RUNTIME_DIR=$(mktemp -d)")
        if self.deployment.cluster != CLUSTER:
            raise Failed(f"another cluster is deployed; end it first: {DEPLOY} destroy")
        return True

    def configure(self) -> str:
        if os.path.isfile(f"{self.build}/build.ninja"):
            return f"{self.build} is there"
        self.run("meson setup failed", "meson", "setup", self.build)
        return self.build

    def make(self) -> str:
        lines = self.run("the build failed", "ninja", "-C", self.build,
                         f"-j{len(os.sched_getaffinity(0))}", programs.FABRIC, programs.DATAPLANE,
                         programs.CONTROL, programs.LOG_TOOL, programs.CLI, programs.GENERATOR,
                         DEMO)
        return f"{sum(line.startswith('[') for line in lines)} steps"

    def deploy(self) -> str:
        replaced = ""
        if self.has_cluster():
            self.run("the earlier quickstart's cluster does not end", DEPLOY, "destroy")
            replaced = "; an earlier quickstart's were ended"
        self.is_deploying = True
        self.run("the deployment failed", DEPLOY, "deploy", "--cluster-size", str(self.nodes),
                 "--name", CLUSTER, "--build", self.build, *["--discover"] * self.discovers)
        self.deployment.open()
        return f"{self.deployment.security}{replaced}"

    def close(self) -> None:
        """Ends all programs, and the cluster unless the run succeeded."""
        for program in reversed(self.running):
            program.end(20)  # an interrupted deployment needs time to clean up
        self.running = []
        if self.is_deploying and self.has_cluster():
            subprocess.run([DEPLOY, "destroy"], stdout=subprocess.DEVNULL, check=False)

    # ---- what it does ----

    def receive(self) -> str:
        self.start(f"{self.build}/{programs.GENERATOR}", "sink", "--node",
                   self.deployment.config_of(2), "--verify", "full").wait_for("receives")
        return ""

    def measure(self, results: dict[str, Json]) -> str:
        say()
        for title, words in TRAFFIC.items():
            results[title] = json.loads("\n".join(self.run(
                "the generator failed", f"{self.build}/{programs.GENERATOR}", *words.split(),
                "--node", self.deployment.config_of(1), "--to", "2", "--json", "--duration",
                f"{self.seconds}s", shows_errors=True)))
        say()
        return f"{len(results) * self.seconds} s of traffic"

    def ask(self, node: int, *words: str) -> str:
        """The CLI's answer."""
        return "\n".join(self.run(
            f"ringroad {' '.join(words)} (node {node}) failed", f"{self.build}/{programs.CLI}",
            *words, "--node", str(node), "--timeout", "10"))

    def consensus(self, node: int, key: str) -> int:
        """A number of the node's raft status; 0 while it has none."""
        asked = subprocess.run([f"{self.build}/{programs.CLI}", "raft", "status", "-j", "--node",
                                str(node)], capture_output=True, text=True, check=False)
        return json.loads(asked.stdout or "{}").get(key) or 0

    def lose_leader(self) -> str:
        leader = until(lambda: self.consensus(1, "leader_id"), 30, "a leader")
        other = leader % 3 + 1
        self.ask(other, "registry", "put", "greeting", "hello")
        if self.ask(leader, "registry", "get", "greeting") != "hello":
            raise Failed(f"node {leader} does not read the write")
        if process := self.deployment.process(f"node-{leader}-dataplane"):
            process.signal(signal.SIGKILL)
        killed = time.monotonic()
        self.ask(other, "registry", "put", "greeting", "hello again")
        failover = int(1000 * (time.monotonic() - killed))
        self.run(f"node {leader} does not start again", DEPLOY, "start", str(leader), "dataplane")
        written = self.consensus(other, "commit_index")
        until(lambda: self.consensus(leader, "applied_index") >= written, 30,
              f"node {leader} to catch up")
        if self.ask(leader, "registry", "get", "greeting") != "hello again":
            raise Failed(f"node {leader} lacks the write")
        return f"node {leader} led and was killed; {failover} ms to the next write; it caught up"

    def lose_worker(self) -> str:
        """A taker acknowledges its job only when its line is read. Nobody reads the first one's."""
        self.ask(1, "queue", "submit", "quickstart", "a job")
        take = ["queue", "take", "quickstart", "-c", "1"]
        with subprocess.Popen([f"{self.build}/{programs.CLI}", *take, "--node", "2"],
                              stdout=subprocess.PIPE, start_new_session=True) as worker:
            try:
                until(lambda: select.select([worker.stdout], [], [], 0)[0], 30, "a worker")
            finally:
                worker.kill()
        job = json.loads(self.ask(3, *take, "--for", "30", "-j") or "{}")
        if job.get("text") != "a job":
            raise Failed("the job did not come again")
        return f"its worker on node 2 was killed; node 3 got it as attempt {job['attempt']}"

    def page_address(self) -> str:
        """Node 1 moves to another port when its configured one is in use."""
        listen = json.loads(self.ask(1, "node", "show", "-j")).get("metrics_listen")
        return f"http://{listen}/page" if listen else "none: node 1 found no free port for it"

    def show(self) -> None:
        """Shows the CLI's view of the cluster, while the receiver still runs."""
        leader = self.consensus(1, "leader_id")
        members = ["cluster members"] * self.discovers
        for words in (*members, "cluster status", f"raft status --node {leader}", "link show"):
            say(f"\n$ ringroad {words}")
            shown = subprocess.run([f"{self.build}/{programs.CLI}", *words.split()], check=False)
            if shown.returncode not in (0, 5):  # 5: it reported a problem
                raise Failed(f"ringroad {words} failed")


def check_packages() -> str:
    plan = subprocess.run(["tools/setup", "--dry-run"], capture_output=True, text=True, check=False)
    if plan.returncode != 0:
        raise Failed(plan.stderr.strip())
    text = plan.stdout.strip()
    if text.endswith("are installed"):
        return text.removeprefix("setup: ")
    if subprocess.run(["tools/setup"], check=False).returncode != 0:
        raise Failed("packages are missing; once they are installed, run tools/quickstart again")
    return ""


def print_table(results: dict[str, Json], nodes: str) -> bool:
    """Returns whether every message arrived undamaged."""
    def duration(ns: int) -> str:
        return "-" if not ns else f"{ns / 1e3:.1f} us" if ns < 1e6 else f"{ns / 1e6:.1f} ms"

    kernels = next(iter(results.values()))["environment"]["kernels"]
    say(f"\n{nodes} nodes, one fabric, memif (shared memory), every process on the CPUs of this "
        "machine\nframes are encrypted (AES-256-GCM); plain ones would be copied and "
        f"checksummed by the {kernels} kernels")
    say(f"{'':<22}{'received':>12}{'bad':>6}{'messages/s':>12}{'Gb/s':>8}{'p50':>11}{'p99':>11}"
        f"{'max':>11}")
    is_good = True
    for title, result in results.items():
        bad = sum(result[key] for key in ("lost", "duplicated", "reordered", "corrupted"))
        p50, p99, most = (duration(result["latency_ns"][key]) for key in ("p50", "p99", "max"))
        say(f"{title:<22}{result['received']:>12,}{bad:>6}{result['msgs_per_s']:>12,.0f}"
            f"{result['goodput_bits_per_s'] / 1e9:>8.3f}{p50:>11}{p99:>11}{most:>11}")
        is_good = is_good and result["received"] > 0 and bad == 0
    say("bad: lost, duplicated, reordered or corrupt; every payload byte was checked on arrival")
    return is_good


def run(quickstart: Quickstart, with_setup: bool) -> int:
    results: dict[str, Json] = {}
    nodes = "five" if quickstart.discovers else "three"
    quickstart.has_cluster()  # fails before the build when another cluster runs
    if not IS_INSTALLED:
        quickstart.run_step("packages", check_packages if with_setup else lambda: "skipped")
        quickstart.run_step("configure", quickstart.configure)
        quickstart.run_step("build", quickstart.make)
    found = ", which find each other" if quickstart.discovers else ""
    quickstart.run_step(f"{nodes} nodes and a fabric{found}", quickstart.deploy)
    quickstart.run_step("a receiver on node 2", quickstart.receive)
    quickstart.run_step("messages from node 1 to node 2", lambda: quickstart.measure(results))
    quickstart.run_step("a write that outlives its leader", quickstart.lose_leader)
    quickstart.run_step("a job that outlives its worker", quickstart.lose_worker)
    quickstart.show()
    if not print_table(results, nodes):
        return 1
    page = quickstart.page_address()
    check_signals()
    quickstart.is_deploying = False
    top = os.path.dirname(BUILD) if IS_INSTALLED else quickstart.build
    cli = f"{top}/bin/ringroad"
    further = "man ringroad" if IS_INSTALLED else "the README's first program, and tools/test"
    setup = ""
    if os.path.isfile(f"{top}/env"):  # a build or a tarball
        cli, setup = "ringroad", f"\nset PATH   . {shlex.quote(f'{top}/env')}"
    say(f"""
running    {nodes} nodes and a fabric, in {quickstart.deployment.directory}{setup}
look at    {cli} cluster status
           {cli} top
           {cli} deploy status
live page  {page}
stop       {cli} deploy destroy
next       {further}""")
    return 0


def main() -> int:
    parser = argparse.ArgumentParser(prog=ME)
    if IS_INSTALLED:
        parser.set_defaults(no_setup=True, build_dir=BUILD)
    else:
        parser.add_argument("--no-setup", action="store_true",
                            help="do not look for missing Debian packages")
        parser.add_argument("--build-dir", default="build", metavar="DIR",
                            help="build there (default: build)")
    parser.add_argument("--seconds", type=int, default=3, metavar="N",
                        help="how long each measurement takes, 1 to 99 (default: 3)")
    parser.add_argument("--discover", action="store_true",
                        help="five nodes whose configurations name no peer")
    options = parser.parse_args()
    if not 1 <= options.seconds <= 99:
        parser.error("--seconds takes 1 to 99")
    quickstart = Quickstart(options.build_dir, options.seconds, options.discover)
    if not options.no_setup:
        import quickstart_tarball  # an installation has no such module
        if quickstart_tarball.is_needed():
            quickstart.has_cluster()  # fails before the build when another cluster runs
            program = quickstart_tarball.build(f"{options.build_dir}/tarball")
            os.execv(program, [program, "--seconds", str(options.seconds),
                               *["--discover"] * options.discover])
    catch_signals()
    try:
        return run(quickstart, with_setup=not options.no_setup)
    except Failed:
        if not ignore_signals():
            raise
        say("\nquickstart: interrupted; stopping what was started", sys.stderr)
        return 130
    finally:
        ignore_signals()
        quickstart.close()


if __name__ == "__main__":
    try:
        sys.exit(main())
    except Failed as failed:
        say(f"quickstart: {failed}", sys.stderr)
        sys.exit(failed.code)
