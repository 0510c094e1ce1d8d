"""Collects the names that surface.py's cluster does not show:

  json     a key that an agent command prints, or a command on a Byzantine node
  metric   of streams and of the Byzantine mode
  mcp      a tool with its arguments, a resource, or a version of the protocol
  python   see python_names.py
  route    of the control process
"""
import contextlib
import re
import typing

import agent_data
import byzantine_data
import members
import released  # also finds the modules below
import surface
from harness import Scene, programs, wait
from local_cluster import sockets
from model import HELLO, META, Model

# In this order each has something to show. agent_data.write makes the names that begin with "a.".
COMMANDS = ("topic declare t", "topic publish t x", "topic publish t y --if-last 1", "topic list",
            "topic follow a.news --from beginning --count 1", "topic remove t", "queue declare q",
            "queue submit q x", "queue list", "queue list --inbox", "queue take q --count 1",
            "queue dead a.jobs", "queue remove q", "agent list", "agent call echo x",
            "queue submit echo x --wait", "registry session list", "registry lease list",
            "consensus status", "consensus log", "cluster losses", "queue jobs a.jobs --dead",
            "queue resubmit a.jobs", "queue pause a.jobs", "queue resume a.jobs")
ECHO = ("import ringroad; me = ringroad.Agent('echoer', 1, lease=60, timeout=60); "
        "me.serve('echo')(lambda request: request.data); print('ready', flush=True); me.wait()")
ROUTES = ("/", "/page", "/page.json", "/metrics", "/healthz", "/readyz")
MCP_VERSIONS = ("2025-11-25", "2025-06-18", "2025-03-26", "2024-11-05")


def printed(scene: Scene, words: str) -> typing.Iterator[str]:
    """The keys of a command that prints one document."""
    for key in surface.keys(released.ask(scene, 1, *words.split()).json()):
        yield f"json ringroad {' '.join(words.split()[:2])}: {key}"


def served(cluster: members.Members, metric: str) -> typing.Iterator[str]:
    """The routes and metrics of node 1, once it exports a metric that matches."""
    listen = cluster.ask(1, "node", "show")["metrics_listen"]

    def scrape() -> list[str]:
        names = list(surface.metrics(sockets.http_get(listen, "/metrics")))
        return names if any(metric in name for name in names) else []

    yield from wait(scrape, 60, f"a metric with {metric!r}")
    for route in ROUTES:
        answer = wait(lambda route=route: sockets.http_get(listen, route), 60, route)
        if re.match(r"HTTP/\S+ (200|503)", answer):  # 503: the node is not ready
            yield f"route {route}"


def mcp(scene: Scene) -> typing.Iterator[str]:
    model = Model(scene, "model", 1)
    for tool in model.ask("tools/list")["result"]["tools"]:
        schema, name = tool["inputSchema"], f"mcp tool {tool['name']}"
        arguments, required = schema.get("properties", {}), schema.get("required", [])
        yield from (f"{name} accepts:{count}" for count in range(len(required), len(arguments) + 1))
        for argument, described in arguments.items():
            types = described["type"]
            yield from (f"{name} {argument}:{one}"
                        for one in ([types] if isinstance(types, str) else types))
            yield from (f"{name} {argument}={one}" for one in described.get("enum", []))
            if argument not in required:
                yield f"{name} {argument}:optional"
    for resource in model.ask("resources/list")["result"]["resources"]:
        yield f"mcp resource {resource['uri']}"
    for template in model.ask("resources/templates/list")["result"]["resourceTemplates"]:
        yield f"mcp resource {template['uriTemplate']}"
    for version in MCP_VERSIONS:
        hello = model.ask("initialize", **HELLO | {"protocolVersion": version})
        yield f"mcp version {hello['result']['protocolVersion']}"
    for version in model.ask("server/discover", _meta=META)["result"]["supportedVersions"]:
        yield f"mcp version {version}"


def of_agents(scene: Scene) -> typing.Iterator[str]:
    yield from released.run_client(scene, "python_names.py").out
    cluster = members.create(scene, [1])
    scene.at_end.callback(agent_data.write(scene, 1, "a").kill)
    scene.at_end.callback(scene.start_ready("echo", [*released.python(scene), "-c", ECHO]).kill)
    scene.control(cluster.configs[1])  # last, so that its first metrics have all kinds of streams
    for words in COMMANDS:
        yield from printed(scene, words)
    job = cluster.ask(1, "queue", "submit", "later", "x", "--delay", 3600)["first_id"]
    done = cluster.ask(1, "queue", "submit", "echo", "x")["first_id"]
    for words in (f"queue inspect later {job}", "queue jobs later", f"queue cancel later {job}",
                  f"queue result echo {done} --wait",
                  f"cluster backup {scene.path('backup')}"):
        yield from printed(scene, words)
    yield from mcp(scene)
    yield from served(cluster, "dist_stream_slowest_follower_info")


def of_byzantine_mode(scene: Scene) -> typing.Iterator[str]:
    scene.make_byzantine_logs([1], [1])
    cluster = members.Members(scene, [1], "byzantine")
    scene.control(cluster.configs[1])
    byzantine_data.write(cluster, 1, "a")
    for words in ("consensus status", "audit evidence"):
        yield from printed(scene, words)
    yield from served(cluster, "dist_byzantine_slot")


def collect(build: str) -> set[str]:
    found = set(surface.flags([f"{build}/{programs.GATEWAY}"]))
    for names in (of_agents, of_byzantine_mode):
        with contextlib.closing(Scene(build)) as scene:
            found.update(names(scene))
    return found
