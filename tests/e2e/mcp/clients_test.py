#!/usr/bin/env python3
"""ringroad mcp with the protocol's official clients from npm: the SDK and the inspector."""

import json
import os
import pathlib
import re
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE, os.path.join(HERE, ".."), os.path.join(HERE, "..", "consensus")]
# pylint: disable=wrong-import-position
import harness  # noqa: E402
from consensus_test import Cluster  # noqa: E402
from model import Listener, command, foreign  # noqa: E402
from npm_packages import offer_npm_packages  # noqa: E402


def shown(language: str, page: str = "mcp.md", heading: str = "An agent with tools") -> str:
    """The manual's first block in that language below the heading."""
    text = pathlib.Path(harness.TREE, "tools/manual", page).read_text(encoding="utf-8")
    return text.partition(f"# {heading}\n")[2].partition(f"```{language}\n")[2].partition("```")[0]


def start_one_node(scene: harness.Scene) -> None:
    """The only one here, with `ringroad` in the PATH, as the manual has it."""
    Cluster(scene, count=1).leader()
    scene.environment.pop("RINGROAD_NODE", None)
    folder = os.path.dirname(command(scene, 1)[0])
    scene.environment.update(PATH=f"{folder}:{scene.environment['PATH']}", HOME=scene.directory)


def test_three_agents_meet_and_share_a_job(scene: harness.Scene) -> None:
    node = offer_npm_packages(scene, os.path.join(HERE, "meeting.mjs"))
    Cluster(scene)
    carol, dave = Listener(scene, "carol", 2), Listener(scene, "dave", 3)
    meeting = scene.run(node, scene.path("meeting.mjs"), carol.url, dave.url, *command(scene, 1),
                        seconds=200)
    assert meeting.code == 0 and meeting.out == [
        "alice says 15", *["the note says 15"] * 4, "4 words, 5 words, 6 words"], meeting.tail()


def test_the_manuals_example_has_ten_lines_and_runs(scene: harness.Scene) -> None:
    node = offer_npm_packages(scene)
    start_one_node(scene)
    assert len(shown("js").splitlines()) == 10
    pathlib.Path(scene.path("alice.mjs")).write_text(shown("js"), encoding="utf-8")
    example = scene.run(node, scene.path("alice.mjs"), seconds=200)
    printed, expected = (re.sub(r"job-\w+", "", text) for text in (
        "\n".join(example.out) + "\n", shown("text")))
    assert example.code == 0 and printed == expected, example.tail()


def test_the_inspector_uses_the_manuals_settings_and_http(scene: harness.Scene) -> None:
    node = offer_npm_packages(scene)
    start_one_node(scene)
    settings = json.loads(shown("json", "mcp.md", "The MCP server"))
    settings["mcpServers"]["ringroad"]["env"] = {"RINGROAD_RUNTIME_DIR": scene.directory}
    pathlib.Path(scene.path("settings.json")).write_text(json.dumps(settings), encoding="utf-8")
    inspector = node, scene.path("node_modules/.bin/mcp-inspector"), "--cli"
    sent = scene.run(*inspector, "--config", scene.path("settings.json"), "--server", "ringroad",
                     "--method", "tools/call", "--tool-name", "send_letter", "--tool-arg", "to=bob",
                     "text=hello", seconds=200)
    assert sent.code == 0 and "Kept in the inbox" in sent.json()["content"][0]["text"], sent.tail()
    read = scene.run(*inspector, Listener(scene, "bob", 1).url, "--protocol-era", "modern",
                     "--method", "tools/call", "--tool-name", "wait_for_messages", "--tool-arg",
                     "wait_seconds=50", seconds=200)
    assert read.code == 0, read.tail()
    text = read.json()["content"][0]["text"]
    assert foreign(text) == ["hello"] and 'Letter from agent "alice"' in text, text


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
