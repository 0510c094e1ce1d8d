#!/usr/bin/env python3
"""Who comes in by certificate or token, what /rights lets each do, and how that is taken back."""

import getpass
import hashlib
import json
import pathlib
import socket
import ssl
import sys
import typing

from gateway_scene import ADVISORIES, OPEN, Gateways, Wire, connect, harness, start_nats_server
from harness import Scene, Skip, programs

REFUSED = b"-ERR 'Authorization Violation'\r\nCLOSED"
REVOKED = b"-ERR 'User Authentication Revoked'\r\n"


def cert(scene: Scene, *words: str) -> None:
    done = scene.run(scene.program(programs.CLI), "cert", *words)
    assert done.code == 0, done.tail()


def tls_of(scene: Scene, identity: str = "") -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=scene.path("tls/gateway-127.0.0.1/ca.pem"))
    context.verify_flags |= ssl.VERIFY_X509_STRICT  # the default since Python 3.13
    if identity:
        context.load_cert_chain(scene.path(identity + ".pem"), scene.path(identity + ".key"))
    return context


def write_tokens(scene: Scene, *names: str) -> str:
    """The token of each is its name, with "-token" behind it. Saved as by Notepad."""
    path = pathlib.Path(scene.path("tokens"))
    path.write_text("".join(
        f"{hashlib.sha256(f'{name}-token'.encode()).hexdigest().upper()} {name} # a comment\n"
        for name in names),
        "utf-8-sig", newline="\r\n")
    return str(path)


def test_certificates_and_tokens_let_in_until_they_are_taken_back(scene: Scene) -> None:
    for option, name in (("--gateway", "127.0.0.1,localhost"), ("--client", "anna"),
                         ("--client", "ben"), ("--operator", "olga"), ("--nodes", "1")):
        cert(scene, "create", option, name, scene.path("tls"))
    cert(scene, "create", "--client", "anna", scene.path("other"))
    gateways = Gateways(scene, gateway={"tls": {"directory": scene.path("tls/gateway-127.0.0.1")},
                                        "tokens_file": write_tokens(scene, "tom", "una")})
    port = gateways.ports[1]
    for identity in ("", "other/client-anna/anna", "tls/operator-olga/olga", "tls/node-1/node",
                     "tls/gateway-127.0.0.1/gateway"):
        with Wire(port, tls_of(scene, identity)) as wire:
            assert wire.greet() == REFUSED, identity
    with Wire(port, tls_of(scene)) as wire:
        assert wire.greet(auth_token="wrong") == REFUSED
    with Wire(port, tls_of(scene, "tls/client-anna/anna")) as wire:
        assert wire.ask("SUB > 1\r\n") == REFUSED
    with Wire(port) as wire:
        assert "tls_verify" not in wire.info
        assert wire.info["tls_required"] and b"PONG" not in wire.greet(auth_token="tom-token")
        assert wire.line() == b""
    gateways.programs[1].wait_for("is refused: it has neither a certificate nor a token")

    anna, ben = (connect(scene, port, tls_of(scene, f"tls/client-{name}/{name}"))
                 for name in ("anna", "ben"))
    tom = connect(scene, port, tls_of(scene), auth_token="tom-token")
    una = connect(scene, port, tls_of(scene), user="una", **{"pass": "una-token"})
    cert(scene, "revoke", "--ca", scene.path("tls/ca"), scene.path("tls/client-anna/anna.pem"))
    assert anna.read() == REVOKED
    pathlib.Path(scene.path("tokens")).write_bytes(b"")
    gateways.programs[1].wait_for("waiting for the rest of /gateway/tokens_file")
    write_tokens(scene, "una")
    assert tom.read() == REVOKED
    assert una.ask("SUB large 1\r\n") == b""
    ben.publish("large", bytes(range(256)) * 4096)
    assert una.next().data == bytes(range(256)) * 4096


def rules(*of_clients: dict[str, object]) -> list[dict[str, object]]:
    everything = dict.fromkeys(("serve", "call", "publish", "follow"), [">"])
    return [{"who": f"user:{getpass.getuser()}", **everything},
            {"who": "client:admin", **everything}, *of_clients]


def test_rights_decide_what_each_may_do(scene: Scene) -> None:
    tokens = write_tokens(scene, "admin", "tom")
    gateways = Gateways(
        scene, gateway={"tls": {"enabled": False}, "tokens_file": tokens},
        rights=rules({"who": "client:tom", "publish": ["news.tom", "*.*.tom", "MINE"],
                      "follow": ["news.*", "NEWS", "*.*.tom"], "call": ["help", "JOBS"]}))
    admin, tom = (connect(scene, gateways.ports[1], auth_token=f"{name}-token")
                  for name in ("admin", "tom"))
    real = connect(scene, start_nats_server(scene, """authorization {users: [{user: tom,
        password: p, permissions: {publish: "news.tom", subscribe: "news.*"}}]}"""),
        user="tom", **{"pass": "p"})
    for talk in ("PUB secret 0\r\n\r\n", "SUB secret 1\r\n", "SUB secret q 1\r\n", "SUB > 1\r\n"):
        assert b"Permissions Violation" in (said := tom.ask(talk)) and said == real.ask(talk), said
    for talk in ("SUB _INBOX.> 1\r\n", "SUB news.a q 1\r\n", "PUB help secret 0\r\n\r\n",
                 "PUB help news.tom 0\r\n\r\n", f"SUB {ADVISORIES}> 1\r\n", "SUB $JS.ACK.> 1\r\n",
                 f"PUB {ADVISORIES}MAX_DELIVERIES.JOBS.c 0\r\n\r\n"):
        assert b"Permissions Violation" in tom.ask(talk), talk
    assert b"Permissions Violation" in admin.ask("PUB $RINGROAD.GATEWAYS 0\r\n\r\n")

    admin.ask("SUB $JS.API.any 9\r\n")
    assert tom.ask("PUB $JS.API.any 0\r\n\r\n") == admin.ask() == b""

    admin.ask("SUB help 1\r\nSUB help q 2\r\n")
    tom.publish("help", "?", tom.inbox())
    admin.publish(admin.next().reply, "!")
    assert tom.next().data == b"!" and admin.ask() == b"", "a call reaches only the queue group"

    for name in ("NEWS", "SECRET"):
        assert "error" not in admin.api(f"STREAM.CREATE.{name}", name=name,
                                        subjects=[name.lower() + ".*"])
    admin.api("STREAM.CREATE.JOBS", name="JOBS", retention="workqueue")
    assert json.loads(tom.request("news.tom", "hi").data) == {"stream": "NEWS", "seq": 1}
    assert tom.api("STREAM.NAMES")["streams"] == ["JOBS", "NEWS"]
    assert tom.api("STREAM.MSG.GET.NEWS", seq=1)["message"]["data"] == "aGk="
    for subject, request in (
            ("STREAM.DELETE.NEWS", {}), ("STREAM.PURGE.NEWS", {}), ("STREAM.INFO.SECRET", {}),
            ("STREAM.MSG.GET.SECRET", {"seq": 1}), ("CONSUMER.CREATE.SECRET", {"config": {}}),
            ("CONSUMER.CREATE.NEWS", {"config": {"deliver_subject": "elsewhere"}}),
            ("STREAM.DELETE.JOBS", {}), ("STREAM.CREATE.SECRET", {"name": "SECRET"}),
            ("STREAM.UPDATE.SECRET", {"name": "SECRET", "retention": "workqueue"}),
            ("STREAM.CREATE.MINE", {"name": "MINE", "subjects": [ADVISORIES + ">"]}),
            ("STREAM.CREATE.MINE", {"name": "MINE", "subjects": ["mine"]})):
        assert tom.api(subject, **request)["error"]["code"] == 403, subject
    for subject in ("SECRET\0.a.tom", "ringroad-gateway.a.tom"):
        answer = tom.api("STREAM.CREATE.X", name="X", subjects=[subject])
        assert answer["error"]["err_code"] == 10052, subject

    assert tom.ask("SUB news.a 1\r\nSUB _INBOX.pushed 2\r\n") == b""
    admin.ask("SUB _INBOX.pushed 3\r\n")
    admin.api("CONSUMER.CREATE.NEWS", config={"deliver_subject": "_INBOX.pushed",
                                              "deliver_policy": "new"})
    admin.publish("news.b", "allowed")
    assert admin.next().data == tom.next().data == b"allowed"
    gateways.change(1, rights=rules())
    assert tom.read() == b"""-ERR 'Permissions Violation for Subscription to "news.a"'\r\n"""
    admin.publish("news.a", "forbidden")
    assert admin.next().data == b"forbidden"
    assert tom.ask() == b"", "neither its subscription nor its inbox may get it"


def test_a_client_has_no_power_over_the_consumer_of_another(scene: Scene) -> None:
    gateways = Gateways(
        scene, gateway={"tls": {"enabled": False},
                        "tokens_file": write_tokens(scene, "admin", "tom", "una")},
        rights=rules({"who": "*", "follow": ["NEWS"], "serve": ["JOBS", "shared"]}))
    admin, tom, una = (connect(scene, gateways.ports[1], auth_token=f"{name}-token")
                       for name in ("admin", "tom", "una"))

    def create(client: Wire, stream: str, name: str, **config: object) -> dict[str, typing.Any]:
        return client.api(f"CONSUMER.CREATE.{stream}.{name}",
                          config={"durable_name": name, "ack_policy": "explicit", **config})

    for stream, retention in (("NEWS", "interest"), ("JOBS", "workqueue")):
        admin.api(f"STREAM.CREATE.{stream}", name=stream, retention=retention)
        assert "error" not in create(tom, stream, "billing")
        admin.request(stream, "kept")
        pull = f"$JS.API.CONSUMER.MSG.NEXT.{stream}.billing"
        assert b"403" in una.request(pull, "1").headers
        message = tom.request(pull, "1")
        assert message.data == b"kept" and b"403" in una.request(message.reply, "+ACK").headers
        for answer in (create(una, stream, "billing", max_deliver=1),
                       una.api(f"CONSUMER.INFO.{stream}.billing"),
                       una.api(f"CONSUMER.DELETE.{stream}.billing")):
            assert answer["error"]["code"] == 403, answer
        assert una.api(f"CONSUMER.LIST.{stream}")["consumers"] == []
        assert "error" not in create(admin, stream, "billing", max_deliver=9)
        assert tom.api(f"CONSUMER.INFO.{stream}.billing")["num_ack_pending"] == 1
        assert tom.api(f"CONSUMER.DELETE.{stream}.billing")["success"]
    create(tom, "NEWS", "shared")
    assert una.api("CONSUMER.DELETE.NEWS.shared")["success"]

    done = scene.run(scene.program(programs.CLI), "topic", "follow", "NEWS", "--follower",
                     "archive", "--for", 0.1, "--node", 1, "--timeout", 40)
    assert "follows NEWS" in done.text(), done.tail()
    assert create(una, "NEWS", "archive")["error"]["code"] == 403


def test_it_listens_on_ipv6(scene: Scene) -> None:
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError as error:
        raise Skip(f"the loopback has no IPv6: {error}") from None
    gateway = Gateways(scene, gateway=OPEN | {"listen": "[::1]:0"}).programs[1]
    port = int(gateway.text().partition("ready at [::1]:")[2].split()[0])
    with Wire(port, host="::1") as wire:
        assert wire.greet() == b"" and wire.info["client_ip"] == "::1", wire.info


def test_it_is_off_until_configured_and_names_what_it_lacks(scene: Scene) -> None:
    def run(**changes: object) -> harness.Program:
        config = scene.config(1, [1], **changes)
        return scene.run(*programs.node(scene.build, programs.GATEWAY, config))
    assert (off := run()).code == 0 and "/gateway/listen" in off.text()
    lacking = run(gateway={"listen": "127.0.0.1:0", "tls": {"directory": scene.path("none")}})
    assert lacking.code == 2 and "cert create --gateway" in lacking.text(), lacking.tail()
    shut = run(gateway={"listen": "127.0.0.1:0", "tls": {"enabled": False}})
    assert shut.code == 2 and "no client could come in" in shut.text(), shut.tail()
    wrong = run(gateway=OPEN | {"listen": "127.0.0.1:70000"})
    assert wrong.code == 2 and "is no address and port" in wrong.text(), wrong.tail()
    one, tokens = "a" * 64, pathlib.Path(scene.path("tokens"))
    for text, cause in ((f"{one}  -", ":1: expected the client's name"),
                        (f"{one} *-", ":1: expected the client's name"),
                        (f"{one} client:anna", ":1: expected the name alone"),
                        (f'{one} "anna"', ":1: expected the name without quotes"),
                        (f"{one} #anna", ":1: expected one name"),
                        (f"{one} anna\n{one} anna\n{one} ben", ":3: an earlier line gives this")):
        tokens.write_text(text + "\n", "ascii")
        misread = run(gateway=OPEN | {"listen": "127.0.0.1:0", "tokens_file": str(tokens)})
        assert misread.code == 2 and cause in misread.text(), misread.tail()
    with socket.create_server(("127.0.0.1", 0)) as other:
        taken = run(gateway=OPEN | {"listen": f"127.0.0.1:{other.getsockname()[1]}"})
    assert taken.code == 1 and "/gateway/listen" in taken.text() and "in use" in taken.text()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
