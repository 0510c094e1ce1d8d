"""Clients of `ringroad mcp` that show each message, for what an SDK would hide."""

import fcntl
import http.client
import itertools
import json
import os
import re
import subprocess
import termios
import typing

import harness
from harness import programs, wait

Json = typing.Any
STATELESS = "2026-07-28"
META = {"io.modelcontextprotocol/protocolVersion": STATELESS,
        "io.modelcontextprotocol/clientCapabilities": {}}
HELLO = {"protocolVersion": "2025-11-25", "capabilities": {},
         "clientInfo": {"name": "test", "version": "1"}}
LONG = 50  # seconds of a wait that something will end


def command(scene: harness.Scene, node: int, *options: str) -> list[str]:
    patience = [] if "--timeout" in options else ["--timeout", "40"]
    return [os.path.abspath(scene.program(programs.CLI)), "mcp", "--node", str(node), *patience,
            *options]


def id_in(text: str, kind: str) -> str:
    found = re.search(rf"\b{kind}-[0-9a-f]{{6,16}}\b", text)
    assert found, f"no {kind} in: {text}"
    return found[0]


def foreign(text: str) -> list[str]:
    """The lines that are marked as those of other agents."""
    return [line[2:] for line in text.splitlines() if line.startswith("> ")]


def text_of(answer: Json, is_error: bool = False) -> str:
    """Of a tool's result. Each ends with what to do next."""
    assert answer.get("result", {}).get("isError") == is_error, answer
    text = str(answer["result"]["content"][0]["text"])
    assert text.splitlines()[-1].startswith("Next: "), text
    return text


class Model:
    """Starts a server, and talks to it by its standard input and output."""

    def __init__(self, scene: harness.Scene, name: str, node: int, *options: str) -> None:
        self.child = subprocess.Popen(  # pylint: disable=consider-using-with
            command(scene, node, "--agent", name, *options), stdin=subprocess.PIPE,
            stdout=subprocess.PIPE, env=scene.environment, bufsize=0)
        scene.at_end.callback(self.kill)
        assert self.child.stdin and self.child.stdout
        self.input, self.output = self.child.stdin, self.child.stdout
        os.set_blocking(self.output.fileno(), False)
        self.unread = b""
        self.messages: list[Json] = []
        self.ids = itertools.count(1)
        self.hello = self.ask("initialize", **HELLO)["result"]

    def write(self, line: bytes) -> None:
        rest = memoryview(line + b"\n")
        while rest:
            rest = rest[self.input.write(rest):]

    def received(self) -> list[Json]:
        while part := self.output.read(1 << 16):
            *lines, self.unread = (self.unread + part).split(b"\n")
            self.messages += ({"batch": one} if isinstance(one, list) else one
                              for one in map(json.loads, lines))
        return self.messages

    def begin(self, method: str, /, **params: Json) -> int:
        number = next(self.ids)
        self.write(json.dumps({"jsonrpc": "2.0", "id": number, "method": method,
                               "params": params}).encode())
        return number

    def answer_to(self, number: int) -> Json:
        return next((one for one in self.received() if one.get("id") == number), None)

    def finish(self, number: int) -> Json:
        return wait(lambda: self.answer_to(number), 90, f"the answer to request {number}")

    def ask(self, method: str, /, **params: Json) -> Json:
        return self.finish(self.begin(method, **params))

    def begin_tool(self, tool: str, /, **arguments: Json) -> int:
        return self.begin("tools/call", name=tool, arguments=arguments)

    def use(self, tool: str, /, **arguments: Json) -> str:
        return text_of(self.finish(self.begin_tool(tool, **arguments)))

    def refused(self, tool: str, /, **arguments: Json) -> str:
        return text_of(self.finish(self.begin_tool(tool, **arguments)), is_error=True)

    def leave_unread(self, tool: str, /, **arguments: Json) -> None:
        """Returns when the result is in the pipe."""
        def unread_bytes() -> int:
            return int.from_bytes(fcntl.ioctl(self.output, termios.FIONREAD, bytes(4)), "little")

        before = unread_bytes()
        self.begin_tool(tool, **arguments)
        wait(lambda: unread_bytes() > before, 90, f"the result of {tool}")

    def news(self) -> str:
        return self.use("wait_for_messages", wait_seconds=LONG)

    def read(self, uri: str) -> str:
        return str(self.ask("resources/read", uri=uri)["result"]["contents"][0]["text"])

    def cancel(self, number: int) -> None:
        self.write(json.dumps({"jsonrpc": "2.0", "method": "notifications/cancelled",
                               "params": {"requestId": number}}).encode())

    def await_update(self, uri: str) -> None:
        """Also forgets it, so that the next one can be awaited."""
        self.messages.remove(wait(lambda: next(
            (one for one in self.received() if one.get("params", {}).get("uri") == uri), None),
            20, f"an update of {uri}"))

    def close(self) -> None:
        """As a client that ends in order."""
        self.input.close()
        assert self.child.wait(60) == 0

    def vanish(self) -> None:
        """As a client that is killed."""
        self.output.close()
        self.close()

    def kill(self) -> None:
        self.child.kill()
        self.child.wait()
        self.input.close()
        self.output.close()


class Listener:
    """Starts a server with --listen, and sends it single requests."""

    def __init__(self, scene: harness.Scene, name: str, node: int, *options: str,
                 words: typing.Sequence[str] = ()) -> None:
        """`words` are another command that starts it."""
        self.program = scene.start_ready(
            name, words or command(scene, node, "--agent", name, "--listen", "0", *options))
        self.url = self.program.err[-1].split()[-1]
        self.port = int(self.url.split(":")[2].split("/")[0])

    def send(self, method: str, params: Json, fields: dict[str, str | None] | None = None,
             verb: str = "POST", path: str = "/mcp") -> http.client.HTTPConnection:
        """A request is stateless if its `params` have META. A field that is None is left out."""
        header: dict[str, str | None] = {"Content-Type": "application/json"}
        if "_meta" in params:
            header.update({"MCP-Protocol-Version": STATELESS, "Mcp-Method": method,
                           "Mcp-Name": params.get("name")})
        header.update(fields or {})
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=90)
        body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params})
        connection.request(verb, path, body if verb == "POST" else None,
                           {name: value for name, value in header.items() if value is not None})
        return connection

    def post(self, body: Json, fields: Json = None) -> http.client.HTTPResponse:
        """A body that is an iterator is sent in chunks."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=90)
        connection.request("POST", "/mcp", body,
                           {"Content-Type": "application/json", **(fields or {})})
        return connection.getresponse()

    def ask(self, *request: Json, **options: Json) -> tuple[int, Json]:
        response = self.send(*request, **options).getresponse()
        return response.status, json.loads(response.read() or "null")

    def use(self, tool: str, /, **arguments: Json) -> str:
        return text_of(self.ask("tools/call", tool_call(tool, **arguments))[1])

    def begin_session(self) -> dict[str, str | None]:
        """Returns the field that its requests need."""
        response = self.send("initialize", HELLO).getresponse()
        response.read()
        return {"Mcp-Session-Id": response.getheader("Mcp-Session-Id")}


def tool_call(tool: str, /, **arguments: Json) -> Json:
    return {"_meta": META, "name": tool, "arguments": arguments}
