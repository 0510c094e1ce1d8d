#!/usr/bin/env python3
"""The live page: who may read it, and how it looks and behaves in a headless Chromium.

Pictures go to the folder that RINGROAD_PICTURES names, else to live-page in the build folder.
"""

import json
import os
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, ".."), os.path.join(HERE, "..", "session"), HERE]
import harness  # noqa: E402  pylint: disable=wrong-import-position
from browser import Browser  # noqa: E402  pylint: disable=wrong-import-position
from harness import Skip, wait  # noqa: E402  pylint: disable=wrong-import-position
from http_client import Answer, ask, fetch  # noqa: E402  pylint: disable=wrong-import-position
from page_sample import HOSTILE, sample  # noqa: E402  pylint: disable=wrong-import-position
# pylint: disable-next=wrong-import-position
from prometheus import installed, metrics_node, metrics_program  # noqa: E402
from session import Session  # noqa: E402  pylint: disable=wrong-import-position

BUTTONS = "[...document.querySelectorAll('#map button')]"
STREAM_ROWS = ("[...document.querySelectorAll('#streams tbody tr')]"
               ".map(row => [...row.cells].map(cell => cell.textContent))")


def start_page(scene, nodes=5):
    """A server whose page shows a made-up cluster. Returns where it listens."""
    with open(scene.path("page.json"), "w", encoding="utf-8") as file:
        json.dump(sample(nodes), file)
    return metrics_node(scene, "page", file.name)[1]


def get(place, path, host):
    return Answer(ask(place, f"GET {path} HTTP/1.1\r\nHost: {host}\r\n\r\n".encode()))


def open_page(browser, place):
    browser.tell("Page.navigate", url=f"http://{place[0]}:{place[1]}/page")
    wait(lambda: browser.value(f"{BUTTONS}.length"), 30, "nodes on the page")


def pictures(scene):
    folder = os.environ.get("RINGROAD_PICTURES", os.path.join(scene.build, "live-page"))
    os.makedirs(folder, exist_ok=True)
    return folder


def is_dark(browser):
    color = browser.value("getComputedStyle(document.body).backgroundColor")
    return sum(map(int, color.removeprefix("rgb(").removesuffix(")").split(","))) < 3 * 128


def test_only_names_of_this_machine_lead_to_the_page(scene):
    """A site that gives its own name our address would read the page through the browser."""
    place = start_page(scene)
    for path in ("/page", "/page.json"):
        for host in ("127.0.0.1", f"127.0.0.1:{place[1]}", "localhost:9090"):
            assert get(place, path, host).status == 200, (path, host)
        for host in ("evil.example", "evil.example:9090", "10.0.0.1", "127.0.0.1.evil.example", ""):
            answer = get(place, path, host)
            assert answer.status == 403 and b"ssh -L" in answer.body, (path, host, answer.body)


def test_the_root_leads_a_browser_to_the_page(scene):
    address = start_page(scene)
    local, remote, script = (
        Answer(ask(address, f"GET / HTTP/1.1\r\nHost: {host}\r\naccept: {kind}\r\n\r\n".encode()))
        for host, kind in (("localhost", "text/html,*/*;q=0.8"), ("node1", "text/html"),
                           ("localhost", "*/*")))
    assert (local.status, local.headers["location"]) == (303, "page")
    assert remote.status == 200 and b"ssh -L" in remote.body
    assert script.status == 200 and b"/metrics" in script.body


def test_other_addresses_do_not_lead_to_the_page(scene):
    space = ["unshare", "--map-root-user", "--net", "sh", "-c",
             'ip link set lo up && ip address add 10.77.1.1/32 dev lo && exec "$@"',
             "sh"]  # fmt: skip
    if scene.run(*space, "true").code != 0:
        raise Skip("no network namespace of our own")
    run = scene.run(*space, sys.executable, os.path.join(HERE, "page_elsewhere.py"),
                    metrics_program(scene))  # fmt: skip
    assert run.code == 0, run.tail()


def test_the_page_runs_only_its_own_script_and_waits_for_figures(scene):
    _, place = metrics_node(scene)
    page = get(place, "/page", "localhost")
    policy = page.headers["content-security-policy"]
    assert "default-src 'none'" in policy and "unsafe" not in policy, policy
    assert b"http://" not in page.body.replace(b"http://www.w3.org/2000/svg", b""), "a resource"
    assert get(place, "/page.json", "localhost").status == 503
    assert fetch(place, "/page").status == 403, "the host is called test"


def test_the_page_in_a_browser(scene):
    place, folder = start_page(scene), pictures(scene)
    with Browser(installed("chromium"), scene.path("profile")) as browser:
        browser.look(1200, 1500, "light")
        open_page(browser, place)
        labels = browser.value(f"{BUTTONS}.map(button => button.textContent)")
        assert sorted(labels)[:2] == ["1 node-1", "2 node-2"] and len(labels) == 5, labels
        assert f"4 {HOSTILE}" in labels, labels
        assert browser.value("document.images.length") == 0, "a name became HTML"
        rows = browser.value(STREAM_ROWS)
        assert rows[0] == ["thumbnails", "queue", "340", "21 KiB", "6.9 min", "0/s", "0/s", "0",
                           "340", "none taken for 6.9 min"], rows  # fmt: skip
        assert [row[-1] for row in rows[1:]] == [f"slowest: {HOSTILE}", "", "", ""], rows
        rows = browser.value(STREAM_ROWS.replace("#streams", "#services"))
        assert rows == [["book", HOSTILE, "2", "running", "1", "12,345", "3", "9,000", "600 us"]]
        assert "5 of 1,204" in browser.value("document.getElementById('unlisted').innerText")

        assert not is_dark(browser)
        browser.save_picture(f"{folder}/light.png")
        browser.look(1200, 1500, "dark")
        assert is_dark(browser)
        browser.save_picture(f"{folder}/dark.png")

        # While its members can't be asked, it says the same of this node as the table of nodes.
        part = "(showConsensus({...latest, raft: null, node: {...latest.node, %s}}), " \
               "document.getElementById('raft').textContent)"  # fmt: skip
        assert "This node: follower" in browser.value(part % "")
        assert "takes no part" in browser.value(part % "consensus: null")
        assert "Not known" in browser.value(part % "consensus: null, dataplane: {moves: false}")

        browser.press("Tab")
        wait(lambda: browser.value("document.activeElement.tagName") == "BUTTON", 20, "focus")
        browser.press("ArrowRight")
        assert browser.value(f"{BUTTONS}.indexOf(document.activeElement)") == 1
        browser.press("Enter")
        assert browser.value("document.activeElement.ariaPressed") == "true"
        assert "reaches nodes" in browser.value("document.getElementById('chosen').textContent")
        browser.press("Escape")
        assert browser.value("document.activeElement.ariaPressed") == "false"

        browser.look(360, 2800, "light")
        assert browser.value("document.documentElement.scrollWidth") <= 360, "wider than a phone"
        browser.save_picture(f"{folder}/phone.png")
        assert not browser.faults(), browser.faults()


def test_a_phone_shows_a_running_cluster(scene):
    program = installed("chromium")
    with Session(scene, is_last=True) as session, \
            Browser(program, scene.path("profile")) as browser:
        browser.look(360, 740, "dark")
        place = session.json("node", "show", "--node", 1)["metrics_listen"].split(":")
        open_page(browser, place)
        shown = lambda name: browser.value(f"document.getElementById('{name}').textContent")
        wait(lambda: "leads in term" in shown("raft"), 20, "a leader on the page")
        for section, text in (("about", "3 of 3 nodes up, encrypted; seen by node 1"),
                              ("partitions", "None: all nodes reach each other."),
                              ("events", "link up")):
            wait(lambda name=section, words=text: words in shown(name), 20, f"{text!r} on the page")
        assert browser.value("document.getElementById('streams-part').hidden")
        session.cli("queue", "submit", "chores", "sweep", "--node", 2)
        wait(lambda: [row[:3] for row in browser.value(STREAM_ROWS)] == [["chores", "queue", "1"]],
             60, "the queue on the page")  # fmt: skip
        assert browser.value("document.documentElement.scrollWidth") <= 360, "wider than a phone"
        for index in range(3):  # a finger finds each node
            button = f"{BUTTONS}[{index}]"
            browser.tap(button)
            wait(lambda one=button: browser.value(f"{one}.ariaPressed") == "true", 20,
                 f"{button} to be pressed")
        session.kill("node-3-dataplane")
        wait(lambda: "2 of 3 nodes up" in shown("about"), 20, "the page to miss node 3")
        wait(lambda: "start 3 dataplane" in shown("problems"), 20, "the page to say what mends it")
        browser.save_picture(f"{pictures(scene)}/running.png")
        session.succeed("start", 3, "dataplane")
        assert not browser.faults(), browser.faults()


def test_the_page_says_when_nobody_answers_and_shows_many_nodes(scene):
    place, folder = start_page(scene, 64), pictures(scene)
    with Browser(installed("chromium"), scene.path("profile")) as browser:
        browser.look(1200, 900, "dark")
        open_page(browser, place)
        assert browser.value(f"{BUTTONS}.length") == 64
        browser.save_picture(f"{folder}/many.png")
        scene.stop()
        wait(lambda: browser.value("!document.getElementById('silent').hidden"), 20, "a warning")


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
