#!/usr/bin/env python3
"""Files as editors of Windows save them: with a byte order mark and two characters at the end of a
line, or in UTF-16. They are read, or refused as not UTF-8."""
from __future__ import annotations

import json
import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "..", "deploy")]
import harness
from deployment import SCRIPT, Deployment
from local_cluster.programs import CLI, GENERATOR

WIDE = "not UTF-8"


def save(path: str, text: str, encoding: str = "utf-8-sig") -> str:
    with open(path, "w", encoding=encoding, newline="\r\n") as file:
        file.write(text)
    return path


def test_a_node_takes_a_configuration_that_windows_saved(scene: harness.Scene) -> None:
    with Deployment(scene, scene.build) as deployment:
        deployment.succeed("deploy", "--cluster-size", 1)
        config = deployment.path("node-1.json")
        with open(config, encoding="utf-8") as file:
            document = json.load(file)

        def ask(*words: object, code: int = 0) -> str:
            done = scene.run(scene.program(CLI), *words)
            assert done.code == code, f"{words}: {done.code}\n{done.tail()}"
            return done.text()

        document["local_node"]["name"] = "applied"
        draft = save(scene.path("draft.json"), json.dumps(document, indent=2))
        for words in (("config", "check"), ("config", "diff"), ("config", "apply")):
            ask(*words, draft)
        assert "applied" in ask("node", "show")

        document["local_node"]["name"] = "started"
        save(config, json.dumps(document, indent=2))
        deployment.succeed("restart", 1)
        assert "started" in ask("node", "show")
        run = scene.generator("consensus", "--node", config, "--duration", "100ms")
        assert run.finish() == 0, run.tail()

        for encoding in ("utf-16", "utf-16-le", "utf-16-be"):
            wide = save(scene.path("wide.json"), json.dumps(document, indent=2), encoding)
            assert WIDE in ask("config", "check", wide, code=1)
            run = scene.run(scene.program(GENERATOR), "consensus", "--node", wide)
            assert run.code != 0 and WIDE in run.text(), run.tail()
        noted = save(scene.path("noted.json"), "{\n  // the first node\n}")
        assert "noted.json:2:3: not JSON: a comment" in ask("config", "check", noted, code=1)
        deployment.succeed("destroy")


def test_so_does_a_deployment_on_hosts(scene: harness.Scene) -> None:
    os.mkdir(scene.path("bin"))
    os.symlink("/bin/true", scene.path("bin/ssh"))  # no host has any file yet
    scene.environment["PATH"] = f"{scene.path('bin')}:{scene.environment['PATH']}"
    config = scene.config(1, [1], host=None)
    with open(config, encoding="utf-8") as file:
        text = file.read()
    hosts = "# ours\n1  one.example  node-1.json\n"

    def deploy(code: int) -> str:
        done = scene.run(SCRIPT, "deploy", "--hosts", scene.path("hosts"), "--build", scene.build,
                         "--dry-run")
        assert done.code == code, done.tail()
        return done.text()

    save(scene.path("hosts"), hosts)
    save(config, text)
    assert "node 1 (one.example): would copy" in deploy(0)
    save(config, text, "utf-16")
    assert "node-1.json: not UTF-8\n  fix: save it as UTF-8" in deploy(2)
    for encoding in ("utf-16", "utf-16-le", "utf-16-be", "latin-1"):
        save(scene.path("hosts"), hosts + "# caf\u00e9\n" * (encoding == "latin-1"), encoding)
        assert "hosts: not UTF-8\n  fix: save it as UTF-8" in deploy(2), encoding


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
