#!/usr/bin/env python3
"""Runs the commands of README.md and of the pages for users, section by section. Each must succeed
on a fresh build with an empty runtime directory."""

import glob
import json
import os
import re
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..")]
import harness  # noqa: E402  pylint: disable=wrong-import-position
from harness import TREE  # noqa: E402  pylint: disable=wrong-import-position
from local_cluster.program import Program  # noqa: E402  pylint: disable=wrong-import-position

SCRIPT = os.path.join(TREE, "tools", "deploy_distributed.sh")
# Run by others: tools/test runs this test, and .ci/run runs the quickstart.
ELSEWHERE = ("tools/quickstart", "tools/test")
CONFIGURATION = "tools/manual/configuration.md"
# By page, its sections with commands. They run in this order, and each leaves the cluster as the
# next one needs it.
ON_A_CLUSTER = {
    "tools/manual/local-clusters.md": ["On this machine"],
    "tools/manual/production.md": ["Production checklist"],
    "tools/manual/operations.md": ["Look at consensus", "Take a node down for maintenance",
                                   "Back up and restore", "Back up the registry"],
    "tools/ringroad/README.md": ["First commands", "Topics, queues and agents"],
    "tools/distributed_network_demo/README.md": ["Run it"],
}  # fmt: skip
ON_THEIR_OWN = {
    "README.md": ["Ringroad", "The command line"],
    CONFIGURATION: ["By hand"],
    "tools/manual/security.md": ["Encryption"],
    "tools/manual/install.md": ["Debian packages"],  # tests/e2e/package does what it says
}


def blocks(page):
    """The section and the commands of each block, and the JSON files that the page shows.

    A block has commands if it names no language, and begins with one of our programs.
    """
    with open(os.path.join(TREE, page), encoding="utf-8") as file:
        text = file.read()
    section, found, shown = "", [], []
    for match in re.finditer(r"^#+ ([^\n]+)$|^```(\w*)\n(.*?)^```$", text, re.M | re.S):
        if match[1]:
            section = match[1]
        elif match[2] == "json":
            shown.append(match[3])
        elif not match[2] and re.match(r"build|tools|ringroad|curl|distributed_", match[3]):
            commands = [re.sub(r"\s+#.*", "", line).strip() for line in match[3].splitlines()]
            found.append((section, [command for command in commands if command]))
    return found, shown


class Shell:
    """Runs commands in a copy of the tree by links, whose build/ is the tested build."""

    def __init__(self, scene):
        self.scene = scene
        self.root = scene.path("tree")
        os.mkdir(self.root)
        for name in os.listdir(TREE):
            if name != "build":
                os.symlink(os.path.join(TREE, name), os.path.join(self.root, name))
        os.symlink(os.path.abspath(scene.build), os.path.join(self.root, "build"))
        scene.environment.update(LC_ALL="C.UTF-8")
        for name in ("PYTHONPATH", "LD_LIBRARY_PATH"):  # build/env has to set them
            scene.environment.pop(name, None)
        self.background = []

    def run(self, command):
        script = f"cd '{self.root}'; . build/env\n{command.rstrip('& ')}"
        shell = Program("bash", ["bash", "-ec", script], self.scene.environment, own_session=True)
        if command.endswith("&"):
            self.background.append((command, shell))
            return ""
        with shell:
            shell.finish()
        # The doctor exits with 5 when it finds a problem of this machine.
        fine = (0, 5) if "doctor" in command.split() else (0,)
        assert shell.code in fine, f"$ {command}\n{shell.text()}\nexit code {shell.code}"
        return shell.text()

    def eventually(self, command, seconds=60):
        """Repeats a command until the programs in the background are ready for it."""
        deadline = time.monotonic() + seconds
        while True:
            try:
                return self.run(command)
            except AssertionError:
                if time.monotonic() > deadline:
                    raise

    def finish(self):
        for command, shell in self.background:
            assert shell.finish() == 0, f"$ {command}\n{shell.text()}\nexit code {shell.code}"
        self.background = []

    def close(self):
        for _, shell in self.background:
            shell.end()
        self.scene.run(SCRIPT, "destroy")


def test_the_commands_of_each_section_are_known_to_this_test(_scene):
    known = ON_A_CLUSTER | ON_THEIR_OWN
    for page in sorted({*known, *glob.glob("tools/manual/*.md", root_dir=TREE)}):
        sections = list(dict.fromkeys(section for section, _ in blocks(page)[0]))
        assert sections == known.get(page, []), (page, sections)
    _, first = blocks("README.md")[0][0]
    assert [command.split()[0] for command in first] == list(ELSEWHERE)


def run_programs(shell):
    """Saves each program of the README under the name in its first line, and runs its commands."""
    with open(os.path.join(TREE, "README.md"), encoding="utf-8") as file:
        shown = re.findall(r"^```\w+\n((?://|#) (\S+)\n.*?)^```\n\n```sh\n(.*?)^```$", file.read(),
                           re.M | re.S)
    printed = {}
    for source, name, commands in shown:
        with open(os.path.join(shell.root, name), "w", encoding="utf-8") as file:
            file.write(source)
        printed[name] = sorted(shell.run(commands).splitlines())
    assert printed == {"hello.cc": ["node 1 says hello"], "counter.cc": ["1", "2"],
                       "first.py": ["b'HELLO'", "b'ONE'", "b'TWO'"]}, printed


def paste_first_commands(shell):
    """As one script, without retries."""
    commands = dict(blocks("README.md")[0])["The command line"]
    assert shell.run("\n".join(commands)).splitlines().count("hello") == 2


def test_a_cluster_is_deployed_asked_and_ended_as_it_is_shown(scene):
    shell = Shell(scene)
    try:
        shell.run("ringroad deploy --cluster-size 3")
        run_programs(shell)
        paste_first_commands(shell)
        for _, commands in (block for page in ON_A_CLUSTER for block in blocks(page)[0]):
            for command in commands:
                if command == "wait":
                    shell.finish()
                elif command.startswith("curl"):
                    # Another test's node may have had the page's port when this one started.
                    node = json.loads(shell.run("ringroad node show --node 1 -j"))
                    shell.run(command.replace("127.0.0.1:8901", node["metrics_listen"]))
                elif command.endswith("&"):
                    shell.run(command)
                elif " send " in command or "status" in command or " --node-id 1 " in command:
                    shell.eventually(command)
                else:
                    shell.run(command)
            if not commands[-1].endswith("&"):  # otherwise it waits for the next block
                shell.finish()
    finally:
        shell.close()


def test_messages_flow_by_hand_as_it_is_shown(scene):
    shell = Shell(scene)
    found, (shown, *_) = blocks(CONFIGURATION)
    commands = dict(found)["By hand"]
    assert [command.split()[0] for command in commands] == [
        "ringroad", "ringroad-fabric", "ringroad-control", "ringroad-control", "ringroad",
        "ringroad"]  # fmt: skip
    swapped = {"1": "2", "2": "1"}
    for name, text in (
        ("node1.json", shown),
        ("node2.json", re.sub(r'("node_id": |10\.77\.0\.|"id": |node-)([12])',
                              lambda m: m[1] + swapped[m[2]], shown)),
    ):  # fmt: skip
        with open(os.path.join(shell.root, name), "w", encoding="utf-8") as file:
            file.write(text.replace("/tmp/", scene.directory + "/"))
    first, *background, last = (c.replace("/tmp/", scene.directory + "/") for c in commands)
    try:
        shell.run(first)
        for command in background:
            shell.run(command + " &")
        output = shell.run(last)
        assert "0 lost" in output and "0 corrupt" in output and "encrypted" in output, output
    finally:
        shell.close()


def run_recipe(shell: Shell, section: str, prefix: str = "") -> str:
    """Runs the script of a section of null-and-tap.md, and returns what it prints."""
    with open(os.path.join(TREE, "tools/manual/null-and-tap.md"), encoding="utf-8") as file:
        script = file.read().split(f"\n## {section}\n")[1].split("```sh\n")[1].split("```")[0]
    with open(os.path.join(shell.root, "recipe.sh"), "w", encoding="utf-8") as file:
        file.write(script)
    output = shell.run(f"{prefix} bash -e recipe.sh")
    assert re.search(r" ([1-9][\d,]*) sent, \1 received, 0 lost.* 0 corrupt", output), output
    return output


def test_a_null_port_works_as_shown_and_a_run_to_a_peer_is_refused(scene: harness.Scene) -> None:
    run_recipe(Shell(scene), "A null port")
    config = scene.config(1, [2], ports=[{"kind": "null"}])

    def expect_refusal(*words: object) -> None:
        run = scene.generator(*words)
        assert run.finish() == 2, run.tail()
        assert "has a null port" in run.text() and "gen run --to 1" in run.text(), run.tail()

    expect_refusal("run", "--inline", "--config", config, "--to", 2)
    expect_refusal("qualify", "--inline", "--config", config, "--peer", 2)
    scene.dataplane(config)
    expect_refusal("pingpong", "--node", config, "--to", 2)
    scene.control(config)
    expect_refusal("run", "--node", 1, "--to", "all")


def test_a_tap_port_works_as_it_is_shown(scene: harness.Scene) -> None:
    if os.geteuid() != 0 or not os.path.exists("/dev/net/tun"):
        raise harness.Skip("making a tap needs root and /dev/net/tun")
    assert "1 received" in run_recipe(Shell(scene), "A tap port", "unshare --net")


def test_certificates_are_made_and_judged_as_it_is_shown(scene):
    shell = Shell(scene)
    create, check = dict(blocks("tools/manual/security.md")[0])["Encryption"]
    folder = scene.path("certificates")
    made = shell.run(create.replace(" certificates", f" {folder}"))
    assert "spiffe://demo/node/3" in made, made
    document = {"cluster": {"name": "demo"},
                "local_node": {"node_id": 1, "bind_address": "10.0.0.1"},
                "security": {"tls": {"directory": f"{folder}/node-1"}},
                "ports": [{"kind": "null"}]}  # fmt: skip
    with open(scene.path("node1.json"), "w", encoding="utf-8") as file:
        json.dump(document, file)
    judged = shell.run(check.replace("node1.json", scene.path("node1.json")))
    assert "would believe" in judged, judged


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
