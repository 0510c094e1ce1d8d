#!/usr/bin/env python3
"""The makers' clients see the same of a gateway and of a real nats-server. And the programs of the
manual's page print what the page says."""

import difflib
import importlib.util
import pathlib
import re
import sys

from gateway_scene import (HERE, OPEN, Gateways, Wire, build_go, connect, harness,
                           start_nats_server)
from harness import TREE, Scene, Skip, programs
from npm_packages import offer_npm_packages


def compare(scene: Scene, *command: str) -> None:
    seen = []
    for port in (start_nats_server(scene), Gateways(scene).ports[1]):
        client = scene.run(*command, f"127.0.0.1:{port}", seconds=150)
        assert client.code == 0 and client.out, client.tail()
        seen.append(client.out)
    assert seen[0] == seen[1], "\n".join(
        difflib.unified_diff(seen[0], seen[1], "nats-server", "gateway", lineterm=""))


def test_node_sees_no_difference(scene: Scene) -> None:
    compare(scene, offer_npm_packages(scene, f"{HERE}/clients.mjs"), scene.path("clients.mjs"))


def test_go_sees_no_difference(scene: Scene) -> None:
    compare(scene, build_go(scene, f"{HERE}/clients.go"))


def test_what_is_not_offered_is_refused_by_name(scene: Scene) -> None:
    wire = connect(scene, Gateways(scene).ports[1])
    assert "error" not in wire.api("STREAM.CREATE.S", name="S")
    for subject, request, named in (
            ("STREAM.CREATE.M", {"name": "M", "mirror": {"name": "S"}}, "mirror"),
            *(("STREAM.CREATE.M", {"name": "M", name: [{"name": "S"}]}, name)
              for name in ("sources", "subject_transform", "republish", "of_the_future")),
            ("CONSUMER.CREATE.S", {"config": {"of_the_future": 1}}, "of_the_future"),
            ("ACCOUNT.PURGE.A", {}, "ACCOUNT"),
            ("STREAM.SNAPSHOT.S", {}, "SNAPSHOT"),
            ("CONSUMER.CREATE.S", {"config": {"replay_policy": "original"}}, "replay_policy")):
        error = wire.api(subject, **request)["error"]
        assert error["err_code"] and re.search("does not offer.*" + named, error["description"])
    assert wire.api("STREAM.CREATE.T", name=7)["error"]["err_code"] == 10025


def test_a_changed_configuration_is_taken_up_and_streams_stay(scene: Scene) -> None:
    gateways = Gateways(scene)
    port = gateways.ports[1]
    wire = connect(scene, port)
    wire.api("STREAM.CREATE.S", name="S", subjects=["*.kept"])
    wire.api("CONSUMER.CREATE.S.c", config={"durable_name": "c", "ack_policy": "explicit"})
    for data in ("one", "two"):
        wire.request("a.kept", data)
    wire.request(wire.pull("S.c").reply, "+ACK")
    gateways.change(1, gateway=OPEN | {"listen": f"127.0.0.1:{port}", "payload_bytes_max": 2048})
    assert wire.read() == b""
    gateways.programs[1].wait_until(lambda: gateways.programs[1].text().count("ready at") == 2,
                                    "to start anew")
    wire = connect(scene, port)
    assert wire.info["max_payload"] == 2048
    assert wire.pull("S.c").data == b"two"


def run_examples(scene: Scene, *wanted: str) -> None:
    """Those of the manual's page, beside its agent."""
    page = pathlib.Path(TREE, "tools", "manual", "nats-clients.md").read_text("utf-8")
    for names in (("--gateway", "localhost"), ("--client", "anna")):
        made = scene.run(scene.program(programs.CLI), "cert", "create", *names,
                         scene.path("certificates"))
        assert made.code == 0, made.tail()
    port = Gateways(scene, gateway={
        "tls": {"directory": scene.path("certificates/gateway-localhost")}}).ports[1]
    with Wire(port) as wire:
        assert wire.info["tls_verify"]
    scene.offer_python_client()
    scene.environment["RINGROAD_NODE"] = "1"
    files = re.findall(r"^```\w+\n((?://|#) (\w+\.\w+)\n.*?)^```$", page, re.M | re.S)
    assert [name for _, name in files] == ["shout.py", "ask.mjs", "orders.mjs", "ask.go", "ask.py"]
    for text, name in files:
        text = text.replace(":4222", f":{port}").replace("certificates", scene.path("certificates"))
        pathlib.Path(scene.path(name)).write_text(text, "utf-8")
    scene.start_ready("shout", [sys.executable, "-u", scene.path("shout.py")], "serving")
    for path in map(scene.path, wanted):
        if path.endswith(".go"):
            ran = scene.run(build_go(scene, path))
        else:
            ran = scene.run(sys.executable if path.endswith(".py") else offer_npm_packages(scene),
                            path)
        promised = re.findall(r"(?://|#) prints (.+)", pathlib.Path(path).read_text("utf-8"))
        assert ran.code == 0 and ran.out == promised, ran.tail()


def test_the_manuals_programs_for_node_and_go_print_what_it_says(scene: Scene) -> None:
    run_examples(scene, "ask.mjs", "orders.mjs", "ask.go")


def test_the_manuals_program_for_python_prints_what_it_says(scene: Scene) -> None:
    if importlib.util.find_spec("nats") is None:
        raise Skip("NATS's client for Python is not in Debian; fix: pip install nats-py")
    run_examples(scene, "ask.py")


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
