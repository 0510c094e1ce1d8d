#!/usr/bin/env python3
"""Lists from other systems, files of the wrong kind, positions that lie ahead, and limits that are
reached. Each gets the right result, or an error that names the cause."""
import hashlib
import os
import pathlib
import resource
import socket
import struct
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "..", "deploy")]
import harness
from deployment import SCRIPT, Deployment
from local_cluster.programs import CLI, CONTROL, DATAPLANE, GENERATOR, LOG_TOOL

FILL = """
import itertools, ringroad
registry, numbers = ringroad.Registry(1), itertools.count()
for fill in [lambda: registry.lease(7200), *(
        lambda size=size: registry.put(f"{next(numbers)}", bytes(size))
        for size in (60000, 500, 1))]:
    try:
        while True:
            fill()
    except ringroad.RegistryError as error:
        assert "at most" in str(error), error
"""


def deploy(scene, nodes=1):
    deployment = scene.at_end.enter_context(Deployment(scene, scene.build))
    deployment.succeed("deploy", "--cluster-size", nodes)
    return deployment


def cli(scene, line, given=b"", code=0):
    done = subprocess.run([scene.program(CLI), *line.split()], input=given, env=scene.environment,
                          capture_output=True, timeout=60)
    assert code in (None, done.returncode), (line, done)
    return " ".join((done.stdout + (done.stderr if code else b"")).decode().split())


def test_lists_from_any_editor_become_the_same_jobs(scene):
    deploy(scene)
    for options, text in (("", b"a\r\nb \r\n"), ("", b"\xef\xbb\xbfa\nb "),
                          ("--as hex", b"\xef\xbb\xbf61 \r\n 6220\r\n")):
        cli(scene, f"queue submit q {options}", text)
        assert cli(scene, "queue take q -c 2 --as hex") == "61 6220", text
    for encoding in ("utf-16", "utf-16-le", "utf-16-be"):
        for line in ("queue submit q", "topic publish t", "queue submit q --as hex -"):
            assert "not UTF-8" in cli(scene, line, "61\r\n62\r\n".encode(encoding), 2)
    cli(scene, "queue submit q -", b"\xff\xfea\r\n")
    cli(scene, "queue submit q", b"a\rb\n")
    assert cli(scene, "queue take q -c 2 --as hex") == "fffe610d0a 610d62"

    lines = (b'{"cluster":"c","format":"ringroad-registry","keys":1,"revision":1,"version":1}\n'
             b'{"key":"","value":"b"}\n')
    backup = lines + b'{"sha256":"%s"}\n' % hashlib.sha256(lines).hexdigest().encode()
    assert "line 2: /key: it is empty" in cli(scene, "registry restore /dev/stdin", backup, 1)


def test_a_position_ahead_of_its_topic_is_an_error(scene):
    deploy(scene)
    cli(scene, "topic declare ev --size 1M")
    cli(scene, "topic publish ev one")
    for name in ("ev", "*", "gone", "ringroad.log"):
        assert "position 3 lies ahead" in cli(scene, f"topic follow {name} --from 3", code=3)
    cli(scene, "topic follow ev --from 2 --for 0.2", code=6)


def test_agents_and_lists_work_while_a_program_has_filled_the_registry(scene):
    deploy(scene)
    scene.offer_python_client()
    filled = scene.run(*scene.python(), "-c", FILL, seconds=240)
    assert filled.code == 0, filled.tail()
    revision = lambda: scene.run(scene.program(CLI), "raft", "status", "-j").json()[
        "registry_revision"]
    before = revision()
    for noun in ("queue", "topic", "agent"):
        cli(scene, f"{noun} list")
    assert revision() == before
    cli(scene, "queue submit q job --name late")
    assert cli(scene, "queue take q -c 1") == "job"
    for table in ("leases", "key_bytes"):
        harness.wait(lambda: f"table {table} is full" in cli(scene, "cluster status", code=None),
                     20, table)


def test_no_program_waits_for_a_pipe_or_reads_a_capture_that_is_not_ethernet(scene):
    os.mkfifo(pipe := scene.path("pipe"))
    pathlib.Path(cooked := scene.path("any.pcap")).write_bytes(
        struct.pack("<IHHiIII", 0xa1b2c3d4, 2, 4, 0, 0, 65535, 276))
    pathlib.Path(newer := scene.path("any.pcapng")).write_bytes(
        struct.pack(">IIIHHqI", 0x0a0d0d0a, 28, 0x1a2b3c4d, 1, 0, -1, 28)
        + struct.pack(">IIHHII", 1, 20, 276, 0, 65535, 20))
    cases = [("is a pipe", [*words, pipe]) for words in (
        [DATAPLANE, "--config"], [CONTROL, "--config"], [CLI, "config", "check"],
        [CLI, "audit", "verify"], [CLI, "registry", "restore"], [GENERATOR, "sink", "--hdr"],
        [SCRIPT, "deploy", "--hosts"],
        [SCRIPT, "join", "--token-file"])]
    cases.append(("is a pipe", [LOG_TOOL, "found", f"1={pipe}"]))
    for node, (cause, files) in enumerate((
            ("is a pipe", {"read_file": pipe}), ("is a pipe", {"write_file": pipe}),
            ("276, not Ethernet", {"read_file": cooked}),
            ("276, not Ethernet", {"read_file": newer})), 1):
        config = scene.config(node, [], ports=[{"kind": "pcap", **files}])
        cases.append((cause, [DATAPLANE, "--config", config]))
    for cause, (program, *words) in cases:
        done = scene.run(scene.program(program), *words)
        assert done.code > 0 and cause in " ".join(done.text().split()), (words, done.tail())


def test_a_fabric_names_its_limit_of_open_files(scene):
    fabric = scene.fabric(3)
    resource.prlimit(fabric.process.pid, resource.RLIMIT_NOFILE, (12, 12))
    scene.dataplane(scene.config(3, []))
    fabric.wait_for("limit of 12 open files")


def test_the_nodes_of_a_deployment_answer_on_their_loopback_ports(scene):
    if os.geteuid() != 0:
        raise harness.Skip("fixed ports need a network namespace, which takes root")
    deploy(scene, 2)
    for node in (1, 2):
        socket.create_connection((f"127.0.0.{node}", 8800 + node), 60).close()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
