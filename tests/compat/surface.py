"""Collects the names by which other programs use a build:

  flag     of a program or one of its commands
  json     a key that a command prints
  metric   with its labels
  rpc      a method of the control process, a parameter, a key of its result, or an error
  symbol   of the library

A line of surface.txt is one name. Names that differ in their last word share a line: "flag ringroad
ping | --count --size" is two names.
"""
import json
import re
import subprocess
import typing

from released import EMBEDDED_LIBRARY, LIBRARY, Cluster, python, source_of  # finds those below
from harness import Program, wait
from local_cluster import programs, sockets

PROGRAMS = (programs.DATAPLANE, programs.CONTROL, programs.CLI, programs.LOG_TOOL, programs.FABRIC,
            programs.GENERATOR, "tools/ringroad-cluster/ringroad-cluster",
            "tools/distributed_network_demo/distributed_network_demo", programs.VHOST_FABRIC,
            "tools/ringroad-kernels/ringroad-kernels")
ANSWERS = ("app show", "cluster members", "cluster status", "config show", "link show", "node show",
           "ping 2", "port show", "raft log", "raft status", "registry cas new x --if-absent",
           "registry delete key-2", "registry get key-1", "registry lease grant 10",
           "registry put late x", "registry range", "version", "cluster partitions", "lb drain 2",
           "lb explain", "lb show", "lb undrain 2", "lb weight 2 1", "service list",
           "audit show AUDIT", "audit verify AUDIT")
PROGRAM = ("import ringroad; node = ringroad.Node(1); node.bind(7); node.send(1, 7, b'hello'); "
           "node.receive(60); node.receive()")
# Objects whose keys are data, and lists that are empty at times. The RPC methods describe both.
OPAQUE = {"drops", "outcomes", "params", "refused", "cuts", "events", "problems", "sides"}


def read_names(path: str) -> typing.Iterator[str]:
    with open(path, encoding="utf-8") as file:
        for line in file.read().splitlines():
            beginning, bar, last_words = line.partition(" | ")
            yield from (f"{beginning} {word}" for word in last_words.split()) if bar else [line]


def flags(command: list[str]) -> typing.Iterator[str]:
    """The flags of a command and of the commands below it, as its --help lists them."""
    text = subprocess.run([*command, "--help"], capture_output=True, text=True, check=False).stdout
    if len(command) == 1 and "ringroad help all" in text:  # the CLI's --help has only groups
        text = subprocess.check_output([*command, "help", "all"], text=True)
    name = " ".join([command[0].rsplit("/", 1)[1], *command[1:]])
    section = ""
    for line in text.replace("\\\n", "").splitlines():  # an example may continue with a flag
        if line and not line.startswith(" "):
            section = line.lower()
        if re.match(r" {0,15}-", line):  # further right, it is a wrapped description
            head = re.split(r"\s{2,}", line.strip())[0]
            for flag in re.findall(r"(?:^|[ ,])(--?[a-z][\w-]*)", head):
                yield f"flag {name} {flag}"
        below = re.match(r"  (\w[\w-]*(?: [\w-]+)*)(?:  |$)", line)
        if below and len(command) == 1 and re.match("(sub)?commands", section):
            yield from flags([*command, *below[1].split()])


def keys(value: typing.Any, path: str = "") -> typing.Iterator[str]:
    """The path of every key in a JSON document."""
    if isinstance(value, list):
        for item in value:
            yield from keys(item, f"{path}[]")
    elif isinstance(value, dict):
        for key, item in value.items():
            at = f"{path}.{key}".lstrip(".")
            yield at
            if key not in OPAQUE:
                yield from keys(item, at)


def described_keys(schema: typing.Any, definitions: typing.Any,
                   path: str = "") -> typing.Iterator[str]:
    """The path of every key that a JSON schema names."""
    if "$ref" in schema:
        schema = definitions[schema["$ref"].rsplit("/", 1)[1]]
    for key, item in schema.get("properties", {}).items():
        at = f"{path}.{key}".lstrip(".")
        yield at
        yield from described_keys(item, definitions, at)
    if isinstance(schema.get("items"), dict):
        yield from described_keys(schema["items"], definitions, f"{path}[]")


def methods(description: typing.Any) -> typing.Iterator[str]:
    definitions = description["definitions"]
    for method in description["methods"]:
        name = method["name"]
        yield f"rpc {name}"
        for key in described_keys(method["params"], definitions):
            yield f"rpc {name} parameter {key}"
        for key in described_keys(method["result"], definitions):
            yield f"rpc {name} result {key}"
    for error, code in description["errors"].items():
        yield f"rpc error {error} {code}"


def metrics(exposition: str) -> typing.Iterator[str]:
    for name, labels in re.findall(r"^(\w+)(\{.*\})? ", exposition, re.M):
        yield " ".join(["metric", name, *sorted(re.findall(r'[{,](\w+)="', labels))])


def qualified(cluster: Cluster, program: str) -> typing.Any:
    """The result of a short qualification, if it has passed. On a busy machine it may not."""
    path = cluster.scene.path("qualified.json")
    done = cluster.scene.run(program, "qualify", "--peer", 2, "--quick", "--size", 16384, "--trial",
                             "100ms", "--soak", "100ms", "--json", path, "--node",
                             cluster.config(1))
    with open(path, encoding="utf-8") as file:
        return done.code == 0 and json.load(file)


def generated(cluster: Cluster) -> typing.Iterator[str]:
    """The keys that the generator prints."""
    program = cluster.scene.program(programs.GENERATOR)
    sink = cluster.scene.start_ready(
        "sink", [program, "sink", "--json", "--node", cluster.config(2)], word="receives")
    for words in ("run --to 2 --rate 1K", "pingpong --to 2", "consensus --clients 1"):
        shown = cluster.scene.run(program, *words.split(), "--json", "--quiet", "--duration",
                                  "200ms", "--node", cluster.config(1))
        assert shown.code == 0, shown.tail()
        for key in keys(shown.json()):
            yield f"json ringroad-gen {words.split()[0]}: {key}"
    for key in keys(wait(lambda: qualified(cluster, program), 120, "a path to pass")):
        yield f"json ringroad-gen qualify: {key}"
    sink.end()
    for key in keys(sink.json()):
        yield f"json ringroad-gen sink: {key}"


def attach_program(cluster: Cluster) -> Program:
    """Returns when the control process reports the program and its message."""
    program = cluster.scene.start("program", *python(cluster.scene), "-c", PROGRAM)
    wait(lambda: any(one["messages_sent_total"] for one in cluster.ask(
        "app", "show", "--json").json()["applications"]), 20, "the program to be reported")
    return program


def collect(cluster: Cluster) -> set[str]:
    build, scene = cluster.scene.build, cluster.scene
    program = attach_program(cluster)
    found = {name for program in PROGRAMS for name in flags([f"{build}/{program}"])}
    found.update(generated(cluster))
    for words in ANSWERS:
        shown = cluster.ask(*words.replace("AUDIT", scene.path("node-1-audit.log")).split(),
                            "--json")
        assert shown.out, shown.tail()
        name = " ".join(filter(str.isalpha, words.split()[:2]))
        found.update(f"json ringroad {name}: {key}" for key in keys(shown.json()))
    inspected = scene.run(f"{build}/{programs.LOG_TOOL}", "inspect", "--json", scene.path("log"))
    found.update(f"json ringroad-log inspect: {key}" for key in keys(inspected.json()))
    found.update(methods(sockets.ask_control(
        scene.path("node-1-control.sock"), "rpc.discover", seconds=60)))
    listen = cluster.ask("node", "show", "--json").json()["metrics_listen"]
    found.update(metrics(sockets.http_get(listen, "/metrics")))
    symbols = subprocess.run(["nm", "-D", "--defined-only", "--just-symbols", f"{build}/{LIBRARY}",
                              f"{build}/{EMBEDDED_LIBRARY}"],
                             capture_output=True, text=True, check=True).stdout
    found.update(f"symbol {line}" for line in symbols.splitlines() if "_private_" not in line)
    found.update(flags([f"{source_of(build)}/tools/deploy_distributed.sh"]))
    program.kill()
    return found
