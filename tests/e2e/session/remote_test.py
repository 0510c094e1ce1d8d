#!/usr/bin/env python3
"""People ask a node as they do from another machine: over TLS, each with a certificate that says
what they may do."""

import http.client
import json
import os
import re
import shutil
import socket
import ssl
import sys

from session import Session, harness
from upkeep_test import read
from harness import hold_port, wait
from local_cluster import programs
from local_cluster.programs import CLI


def let_ask(session, address):
    """From its next start on, node 1 can be asked there."""
    remote = {"listen": address}
    session.edit(1, lambda held: dict(held, control=dict(held.get("control", {}), remote=remote)))


def listen(session):
    """Lets node 1 be asked over the loopback network, and returns where."""
    let_ask(session, "127.0.0.1:0")  # the kernel chooses a free port
    session.succeed("restart", 1, "control")
    said = lambda: re.search(r'"remote access" listen=(127\.0\.0\.1:\d+)',
                             session.said("node-1-control"))  # fmt: skip
    return wait(said, 20, "node 1 to listen for other machines").group(1)


def identity(session, role, name, folder="tls"):
    """Makes a certificate. Returns its folder."""
    session.cli("cert", "create", f"--{role}", name, session.path(folder))
    return session.path(f"{folder}/{role}-{name}")


def refusal(session, *words, code):
    """What a command says that must fail."""
    process = session.cli(*words, code=code)
    assert len(process.err) == 1, process.tail()
    return process.err[0]


def test_an_operator_works_with_a_node_elsewhere_as_with_one_here(scene):
    with Session(scene) as session:
        there = ("--node", listen(session))
        scene.environment["RINGROAD_IDENTITY"] = identity(session, "operator", "otto")
        session.wait_until_healthy()
        assert session.result("node.status", "node", "show", *there)["node_id"] == 1
        assert len(session.result("link.list", "link", "show", *there)["links"]) == 2
        session.cli("link", "reset", "2", *there)
        session.wait_until_healthy()
        # Commands that need the shared memory of that machine say so.
        said = refusal(session, "send", "2", "7", "hello", *there, code=1)
        assert "shared memory" in said and "log in on that machine" in said, said
        # Nobody is root from afar.
        with open(session.path("node-1.json"), encoding="utf-8") as file:
            wanted = dict(json.load(file), eal_extra=["--log-level=8"])
        with open(scene.path("wanted.json"), "w", encoding="utf-8") as file:
            json.dump(wanted, file)
        said = session.cli("config", "apply", scene.path("wanted.json"), *there, code=7).text()
        assert "/eal_extra" in said, said


def browse(address, path, authority, name="", cookie=""):
    """The status and the text that a browser gets, with the person's certificate if it has one."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False  # nodes' certificates name nodes
    context.load_verify_locations(f"{authority}/ca.pem")
    context.set_alpn_protocols(["h2", "http/1.1"])
    if name:
        context.load_cert_chain(f"{authority}/{name}.pem", f"{authority}/{name}.key")
    connection = http.client.HTTPSConnection(address, context=context, timeout=60)
    connection.request("GET", path, headers={"Cookie": cookie})
    answer = connection.getresponse()
    return answer.status, answer.read().decode()


def test_a_viewer_only_looks_also_with_a_browser(scene):
    with Session(scene) as session:
        address, folder = listen(session), identity(session, "viewer", "vera")
        there = ("--node", address, "--identity", folder)
        assert session.result("node.status", "node", "show", *there)["node_id"] == 1
        said = refusal(session, "link", "reset", "2", *there, code=7)
        assert "spiffe://ringroad/viewer/vera is viewer" in said, said

        status, text = browse(address, "/page", folder, "vera")
        assert status == 200 and "<title>Ringroad</title>" in text, (status, text[:500])
        told = lambda: browse(address, "/page.json", folder, "vera")
        wait(lambda: told()[0] == 200, 20, "figures for the page")
        assert len(json.loads(told()[1])["cluster"]["nodes"]) == 3
        assert browse(address, "/metrics", folder, "vera")[0] == 404
        for size, expected in ((8000, 200), (8192, 431), (100_000, 431)):
            assert browse(address, "/page", folder, "vera", "a" * size)[0] == expected, size
        status, text = browse(address, "/page", folder)
        assert status == 403 and "import one into the browser" in text, (status, text)

        # The deployment's own commands ask elsewhere.
        metrics = session.json("node", "show", "--node", "1")["metrics_listen"]
        shown = session.succeed("status")
        assert any(re.fullmatch(rf"1 .* {metrics}", line) for line in shown.out), shown.tail()
        said = session.said("node-1-control")
        assert "no TLS with a client" not in said, said


def test_a_port_that_was_taken_answers_at_the_next_start_once_it_is_free(scene):
    with Session(scene) as session:
        there = ("--identity", identity(session, "viewer", "nora"))
        held, port = hold_port()
        address = f"127.0.0.1:{port}"
        with held:
            with socket.create_server(("127.0.0.1", port)):
                let_ask(session, address)
                refused = session.run("restart", 1, "control")
                assert refused.code == 1, refused.tail()
                assert f"{address}: Address already in use; fix: a free port" in refused.text()
            session.succeed("start", 1, "control")
        assert session.json("node", "show", "--node", address, *there)["node_id"] == 1


def audited(session, event, *keys):
    """These values of each such line in the audit log of node 1."""
    return [tuple(line[key] for key in keys)
            for line in read(session.path("logs/node-1-audit.log"))
            if line["event"] == event]  # fmt: skip


def test_strangers_learn_what_is_wrong_and_nothing_else(scene):
    with Session(scene) as session:
        address = listen(session)
        said = refusal(session, "node", "show", "--node", address, code=2)
        assert "--identity DIR" in said, said
        eve = identity(session, "operator", "eve", folder="foreign")
        there = ("node", "show", "--node", address, "--identity", eve)
        said = refusal(session, *there, code=1)
        assert "not from an authority that this machine believes" in said, said
        shutil.copy(session.path("tls/ca/ca.pem"), f"{eve}/ca.pem")
        said = refusal(session, *there, code=7)
        assert "not from an authority that node 1 believes" in said, said


def test_a_new_machine_joins_by_a_token_that_is_good_once(scene):
    with Session(scene) as session:
        address = listen(session)
        eve = identity(session, "operator", "eve")
        session.cli("cert", "revoke", f"{eve}/eve.pem", "--ca", session.path("tls/ca"))
        for everybody in "0.0.0.0:9443", "[::]:9443":
            said = refusal(session, "cert", "invite", "4", "--at", everybody, "--node", "1", code=2)
            assert "by which address" in said, said
        token = session.cli("cert", "invite", "4", "--node", "1").out[0]
        assert token.startswith(address + "/"), token
        folder = scene.path("node-4")
        said = session.cli("cert", "join", token, folder).text()
        assert "spiffe://ringroad/node/4" in said, said
        with open(session.path("tls/ca/crl.pem"), encoding="utf-8") as revoked:
            lists = revoked.read()
        for place in folder, eve:
            with open(f"{place}/crl.pem", encoding="utf-8") as held:
                assert held.read() == lists, f"{place} does not know who is revoked"
        shown = session.json("node", "show", "--node", address, "--identity", folder)
        assert shown["node_id"] == 1, shown
        said = refusal(session, "cert", "join", token, scene.path("another"), code=7)
        assert "this token is used" in said and not os.listdir(scene.path("another")), said


def greet_gateway(port, folder):
    """A connection of the client with that identity, and the gateway's answer to its ping."""
    context = ssl.create_default_context(cafile=f"{folder}/ca.pem")
    context.load_cert_chain(f"{folder}/carl.pem", f"{folder}/carl.key")
    plain = socket.create_connection(("127.0.0.1", port), timeout=30)
    with plain.makefile("rb") as lines:
        assert lines.readline().startswith(b"INFO")
    with context.wrap_socket(plain, server_hostname="127.0.0.1") as secure:
        secure.sendall(b'CONNECT {"verbose": false}\r\nPING\r\n')
        lines = secure.makefile("rb")
    return lines, lines.readline()


def test_gateways_and_remote_access_refuse_the_revoked_whatever_a_later_list_says(scene):
    with Session(scene) as session:
        otto, carl = identity(session, "operator", "otto"), identity(session, "client", "carl")
        held, port = harness.hold_port()
        scene.at_end.enter_context(held)
        gateway = {"listen": f"127.0.0.1:{port}",
                   "tls": {"directory": identity(session, "gateway", "127.0.0.1")}}
        session.edit(1, lambda config: dict(config, gateway=gateway))
        there = ("node", "show", "--node", listen(session), "--identity", otto)
        serving = scene.start("gateway", *programs.node(
            scene.build, programs.GATEWAY, session.path("node-1.json")))
        serving.wait_for("ready")
        session.cli(*there)
        connected, answer = greet_gateway(port, carl)
        assert answer == b"PONG\r\n", answer

        current, earlier = scene.path("current/ca"), scene.path("earlier/ca")
        for copy in current, earlier:
            shutil.copytree(session.path("tls/ca"), copy)
        for revoked in f"{otto}/otto.pem", f"{carl}/carl.pem":
            session.cli("cert", "revoke", revoked, "--ca", current)
        shutil.copy(f"{current}/crl.pem", session.path("tls/node-2/crl.pem"))
        with connected:
            assert any(b"Authentication Revoked" in line for line in connected)

        session.cli("cert", "revoke", "--ca", earlier)
        shutil.copy(f"{earlier}/crl.pem", session.path("tls/node-1/crl.pem"))
        session.succeed("restart", 1, "control")  # so it has surely read that list
        port_said = re.findall(r'"remote access" listen=(\S+)', session.said("node-1-control"))[-1]
        said = refusal(session, "node", "show", "--node", port_said, "--identity", otto, code=7)
        assert "was revoked" in said, said
        connected, answer = greet_gateway(port, carl)
        connected.close()
        assert b"Authorization Violation" in answer, answer
        serving.kill()
        session.edit(1, lambda config: dict(config, gateway={}))


def test_registry_and_members_are_looked_at_by_viewers_and_changed_by_operators(scene):
    with Session(scene, is_last=True) as session:
        there = ("--node", listen(session))
        anna = (*there, "--identity", identity(session, "operator", "anna"))
        ben = (*there, "--identity", identity(session, "viewer", "ben"))
        session.wait_until_healthy()
        watching = scene.start("watch", scene.program(CLI), "registry", "watch", "jobs/",
                               "--prefix", "--from", "1", "-c", "4", "-j", *ben)  # fmt: skip
        lease = session.json("registry", "lease", "grant", "600", *anna)["lease"]
        session.cli("registry", "put", "jobs/1", "a", "--lease", lease, *anna)
        watching.wait_until(lambda: len(watching.out) == 1, "to show what was written")
        session.cli("registry", "lease", "keep", lease, *anna)
        session.cli("registry", "cas", "jobs/2", "b", "--if-absent", *anna)
        assert session.cli("registry", "range", "jobs/", *ben).out == ["jobs/1  a", "jobs/2  b"]
        session.cli("registry", "lease", "revoke", lease, *anna)
        session.cli("registry", "delete", "jobs/2", *anna)
        assert watching.finish() == 0, watching.tail()
        events = [json.loads(line) for line in watching.out]
        assert [event["key"] for event in events] == ["jobs/1", "jobs/2", "jobs/1", "jobs/2"]
        assert [event["event"] == "put" for event in events] == [True, True, False, False], events

        status = lambda: session.result("raft.status", "raft", "status", *ben, code=None)
        # A hand-over that takes longer than an election is given up.
        wait(lambda: session.json("cluster", "transfer-leader", "1", *anna)
             and status()["leader_id"] == 1, 20, "node 1 to lead")  # fmt: skip
        session.json("cluster", "remove", "3", *anna)
        wait(lambda: status()["voters"] == [1, 2], 20, "node 3 to be no member")
        assert session.json("node", "drain", "1", *anna)["drained"]
        assert not session.json("node", "undrain", "1", *anna)["drained"]

        uri = "spiffe://ringroad/viewer/ben"
        for words in ("registry", "put", "color", "red"), ("cluster", "remove", "2"):
            said = refusal(session, *words, *ben, code=7)
            assert f"{uri} is viewer" in said, said
        done = audited(session, "change", "who", "method", "result")
        for method in ("registry.put", "registry.cas", "registry.delete", "lease.grant",
                       "lease.keep", "lease.revoke", "cluster.transfer_leader", "cluster.remove",
                       "node.drain"):  # fmt: skip
            assert ("spiffe://ringroad/operator/anna", method, "done") in done, (method, done)
        assert uri not in {who for who, _, _ in done}, done
        assert (uri,) in audited(session, "refusal", "who")


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
