#!/usr/bin/env python3
"""Every command of the CLI against a control process that answers what the interface's description
allows: exit codes, JSON against the schemas, tables against golden files, and what goes wrong."""

import json
import os
import pathlib
import re
import signal
import subprocess
import sys

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
# pylint: disable-next=wrong-import-position,import-error
from cli_scene import Cli, fake_control, harness, sample, wait  # noqa: E402
# pylint: disable-next=wrong-import-position,import-error
from fake_control import Raw, refuse, stall  # noqa: E402


AS_NOBODY = ("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups")


def broken_cluster(scene, **changes):
    return Cli(scene, cluster_status=sample.CLUSTER, **changes)


def test_cluster_status_answers_at_a_glance_and_exits_5_when_something_is_wrong(scene):
    cli = broken_cluster(scene)
    cli.table("cluster-status", "cluster", "status", code=5)
    answer = cli.result("cluster.status", "cluster", "status", code=5)
    assert answer["schema_version"] == 1
    assert answer["problems"][0]["next"] == sample.DOWN_LINK["next"]


def test_cluster_partitions_names_sides_and_cuts_and_exits_5(scene):
    cli = Cli(scene)
    cli.table("cluster-partitions", "cluster", "partitions", code=5)
    cli.result("cluster.partitions", "cluster", "partitions", code=5)
    cli.fake.answers["cluster.partitions"] = dict(
        sample.PARTITIONS, partitioned=False, sides=sample.PARTITIONS["sides"][:1], cuts=[])
    cli.run("cluster", "partitions")


def test_a_healthy_cluster_exits_0_and_one_with_a_mere_warning_5(scene):
    cli = Cli(scene)
    cli.table("cluster-status-healthy", "cluster", "status")
    warning = dict(sample.DOWN_LINK, severity="warning")
    cli.fake.answers["cluster.status"] = dict(sample.HEALTHY_CLUSTER, problems=[warning])
    cli.run("cluster", "status", code=5)
    unknown = [sample.node_summary(1), sample.node_summary(2, state="unknown")]
    cli.fake.answers["cluster.status"] = dict(sample.HEALTHY_CLUSTER, nodes=unknown)
    cli.run("cluster", "status", code=5)


def test_of_a_node_that_stands_still_no_figures_are_shown_and_its_mend_is(scene):
    cli = Cli(scene, node_status=sample.STILL_NODE, link_list=sample.STILL_LINKS,
              port_list=sample.STILL_PORTS, app_list=sample.STILL_PROGRAMS)  # fmt: skip
    cli.table("node-show-still", "node", "show")
    cli.result("node.status", "node", "show")
    cli.table("link-show-still", "link", "show")
    cli.table("link-show-still", "link", "show", "2")
    cli.table("port-show-still", "port", "show")
    cli.result("port.list", "port", "show")
    cli.table("app-show-still", "app", "show")
    cli.result("app.list", "app", "show")


def test_how_requests_are_spread_is_shown_and_ordered(scene):
    node = {"node_id": 2, "health": "returning", "used": True, "near": True, "draining": False,
            "weight": 1.0, "share": 0.25, "load": 0.1, "cpu": 0.2, "memory": 0.3, "network": 0.0,
            "tasks_waiting": 0, "requests_per_second": 1500.0, "error_share": 0.02,
            "latency_seconds": 0.002, "service_seconds": None}  # fmt: skip
    status = {"schema_version": 1, "node_id": 1, "published": True, "programs": 1,
              "decisions_total": {"adaptive": 7}, "nodes": [node],
              "model": {"used": False, "error": 0.1, "error_without": 0.2,
                        "weights": {"trend": 0.5}}}  # fmt: skip
    cli = Cli(scene, lb_status=status,
              lb_order=lambda _c, params: {"schema_version": 1, "weight": 1.0, "draining": False,
                                           **params})  # fmt: skip
    row = cli.run("lb", "show").out[1].split()
    assert row[:5] == ["2", "returning", "25", "%", "1500"], row
    assert "trend 0.500" in cli.run("lb", "explain").text()
    cli.result("lb.status", "lb", "show")
    assert cli.result("lb.order", "lb", "weight", "2", "0.5")["weight"] == 0.5
    assert "ringroad lb undrain 2" in cli.run("lb", "drain", "2").text()
    assert cli.result("lb.order", "lb", "undrain", "2")["draining"] is False
    assert "from 0 to 1" in cli.run("lb", "weight", "2", "half", code=2).text()


def test_a_program_that_does_not_read_is_marked(scene):
    programs = [sample.application(1), sample.application(2, does_read=False)]
    cli = Cli(scene, app_list={"schema_version": 1, "node_id": 1, "applications": programs,
                               "problems": [sample.UNREAD]})  # fmt: skip
    cli.table("app-show-unread", "app", "show")
    cli.result("app.list", "app", "show")


def test_services_of_all_pages_are_shown_in_order(scene):
    def answer(_connection, params):
        is_first = "from" not in params
        return {"schema_version": 1, "node_id": 1, "age_seconds": 0.4, "stale": False,
                "partitioned": False, "next": 7 if is_first else None,
                "services": [sample.service("storage", "disk", 2) if is_first else
                             sample.service("inference", "gpu-1", 3, zone="az-1",
                                            health="unreachable", registered_seconds=720.0,
                                            endpoints=[{"address": "10.0.0.3", "port": 8080}])]}

    cli = Cli(scene, service_list=answer)
    cli.table("service-list", "service", "list")
    assert len(cli.result("service.list", "service", "list", "storage")["services"]) == 2


def test_64_nodes_with_long_names_fit_80_columns(scene):
    nodes = [sample.node_summary(n, name=f"a-very-long-name-of-node-number-{n}" * 2,
                                 zone="europe-west-1-zone-b", state="degraded", role="follower",
                                 links_up=63, links_total=63, sees=list(range(1, 64)))
             for n in range(1, 65)]  # fmt: skip
    status = dict(sample.CLUSTER, cluster="a cluster with a long name " * 4, nodes=nodes,
                  problems=[dict(sample.DOWN_LINK, text="word " * 60)] * 3)  # fmt: skip
    links = [sample.link(n, name="a-long-name-of-a-peer" * 3, state="connecting") for n in
             range(2, 65)]  # fmt: skip
    cli = Cli(scene, cluster_status=status,
              link_list={"schema_version": 1, "node_id": 1, "links": links,
                         "problems": []})  # fmt: skip
    for words in (["cluster", "status"], ["link", "show"], ["top", "--once"]):
        process = scene.run(cli.program, *words)
        assert len(process.out) >= 64, process.tail()
        for line in process.out:
            assert len(line) <= 80, f"{words}: {len(line)} columns: {line}"
    wide = scene.run(cli.program, "cluster", "status", "-o", "wide")
    assert any("a-very-long-name-of-node-number-64" in line for line in wide.out)


def test_tables_are_as_they_were(scene):
    cli = Cli(scene)
    cli.table("cluster-members", "cluster", "members")
    wide = cli.run("cluster", "members", "-o", "wide").out
    assert wide[1].split()[-4:] == ["REGION", "VERSION", "SERVICES", "LOAD"], wide
    assert wide[4].split()[-5:] == ["north", "0.1.0", "3", "25", "%"], wide
    cli.table("node-show", "node", "show")
    cli.table("port-show", "port", "show")
    cli.table("port-show-0", "port", "show", "0")
    cli.table("link-show", "link", "show")
    cli.table("link-show-3", "link", "show", "3")
    cli.table("link-show-3", "link", "show", "1-3")
    cli.table("link-reset", "link", "reset", "2")
    cli.table("app-show", "app", "show")
    cli.table("config-show", "config", "show")
    cli.table("config-rollback", "config", "rollback")
    cli.table("ping", "ping", "2", "-c", "2", "-i", "0")
    cli.table("top-once", "top", "--once", "--sort", "sent")


def test_json_is_the_result_as_it_is_described(scene):
    cli = Cli(scene)
    for method, *words in (
        ("cluster.members", "cluster", "members"), ("node.status", "node", "show"),
        ("port.list", "port", "show"), ("port.list", "port", "show", "1"),
        ("link.list", "link", "show"), ("link.list", "link", "show", "2"),
        ("link.reset", "link", "reset", "2"), ("app.list", "app", "show"),
        ("config.get", "config", "show"), ("config.rollback", "config", "rollback"),
    ):  # fmt: skip
        cli.result(method, *words)
    assert [port["index"] for port in cli.json("port", "show", "1")["ports"]] == [1]
    figures = cli.json("ping", "2", "-c", "3", "-i", "0")
    assert figures["sent"] == figures["received"] == 3
    assert figures["round_trip_p99_seconds"] == 4.1e-6
    frame = cli.json("top", "--once")
    fake_control.check(fake_control.METHODS["cluster.status"]["result"], frame["cluster"])


def test_exit_codes_follow_the_kind_of_error(scene):
    cli = Cli(scene)
    for kind, code in (("not_found", 3), ("unreachable", 4), ("denied", 7), ("timed_out", 6),
                       ("failed", 1), ("conflict", 1), ("busy", 1)):  # fmt: skip
        cli.fake.answers["node.status"] = refuse(kind, f"so it is: {kind}")
        process = cli.run("node", "show", code=code)
        assert process.err == [f"ringroad: node 1: so it is: {kind}"], process.tail()
        assert not process.out


def test_usage_is_explained_and_exits_2(scene):
    cli = Cli(scene)
    for words, said in (
        (["cluster", "stats"], 'did you mean "status"?'),
        (["link", "show", "65"], "is not a node's id (1 to 64)"),
        (["port", "show", "x"], "is not a whole number from 0 to 63"),
        (["ping", "2", "--count", "many"], "--count"),
        (["listen", "7", "seven"], "is not a message type"),
        (["node", "show", "--timeout", "soon"], "--timeout"),
        (["--node", "99", "node", "show"], "--node"),
        (["node", "show", "-j", "-o", "table"], "--json and --output table ask for two forms"),
        (["node", "show", "-o", "wide", "-j"], "--json and --output wide ask for two forms"),
    ):
        process = cli.run(*words, code=2)
        assert any(said in line for line in process.err), f"{words}: {process.tail()}"
        assert not process.out
    assert cli.run(code=2).err[0].startswith("Sets up, inspects and manages a Ringroad cluster")


def test_whom_to_ask_is_the_only_one_or_the_lowest_that_answers(scene):
    cli = Cli(scene, node=2)
    assert not cli.run("node", "show").err
    dead = fake_control.FakeControl(cli.socket(1), {})
    dead.close()
    third = fake_control.FakeControl(cli.socket(3), {})
    process = cli.run("node", "show")
    assert process.err[0] == (
        "ringroad: node 1 has a control process that does not answer; 3 nodes here; asking node 2 "
        "(another one: --node N)"), process.tail()
    third.close()
    absent = cli.run("node", "show", "--node", "9", code=4)
    assert "; nodes here: 1, 2, 3; fix: " in absent.err[0], absent.tail()
    process = cli.run("node", "show", "--node", "1", code=4)
    assert process.err == [
        f"ringroad: node 1: no control process answers at {cli.socket(1)}: connection refused; "
        "fix: systemctl start ringroad-control@1, tools/deploy_distributed.sh start 1 control, "
        "or ringroad-control --config FILE"
    ], process.tail()
    scene.environment["RINGROAD_NODE"] = "3"
    assert "node 3" in cli.run("node", "show", code=4).err[0]
    scene.environment["RINGROAD_NODE"] = "2"
    cli.run("node", "show")
    cli.run("node", "show", "--node", cli.socket())


def test_nobody_there_is_unreachable_and_says_what_starts_it(scene):
    cli = Cli(scene)
    cli.fake.close()
    os.unlink(cli.socket())
    said = cli.run("cluster", "status", code=4).err[0]
    assert "fix: systemctl start" in said, said


def test_a_socket_that_may_not_be_opened_is_denied(scene):
    cli = Cli(scene)
    os.chmod(cli.socket(), 0)
    # Root may open everything, and asks as nobody.
    nobody = AS_NOBODY if os.geteuid() == 0 else ()
    process = scene.run(cli.program, "node", "show", "--node", "1", prefix=nobody)
    assert process.code == 7 and "/control/group" in process.err[0], process.tail()


def test_whom_may_not_be_asked_is_denied_when_nobody_was_named_too(scene):
    if os.geteuid() != 0:
        raise harness.Skip("asking as nobody takes root")
    nobody = AS_NOBODY
    cli = Cli(scene)
    second = fake_control.FakeControl(cli.socket(2), {})
    for node in (1, 2):
        os.chmod(cli.socket(node), 0o660)
    for mode, what, mend in ((0o700, scene.directory, "fix: ask as the user that runs the node"),
                             (0o755, f"node 1: {cli.socket(1)}",
                              "user root runs the node, and no /control/group lets others in; "
                              "fix: sudo -u root ringroad ...")):  # fmt: skip
        os.chmod(scene.directory, mode)
        process = scene.run(cli.program, "node", "show", prefix=nobody)
        assert process.code == 7, process.tail()
        assert process.err[0].startswith(f"ringroad: {what}: permission denied; {mend}")
    second.close()


def test_an_answer_that_does_not_come_times_out(scene):
    cli = Cli(scene, node_status=stall())
    process = cli.run("node", "show", "--timeout", "0.2", code=6)
    assert "did not answer in time" in process.err[0]


def test_hostile_servers_are_told_apart_from_nodes(scene):
    cli = Cli(scene)
    wrong_id = b'{"jsonrpc":"2.0","id":77,"result":{}}\n'
    for raw, code in (((b"HTTP/1.1 400 Bad Request\n",), 1), ((wrong_id,), 1), ((b"[]\n",), 1),
                      ((b'{"jsonrpc":"2.0","id":1}\n',), 1), ((b"\xff\xfe\n",), 1),
                      ((b'{"jsonrpc":"2.0","id":1,"result":', b'{"a":' * 2000 + b"\n"), 1),
                      ((b"x" * 65536,) * 1030, 1)):  # fmt: skip

        def answer(_connection, _params, raw=raw):
            raise Raw(*raw)

        cli.fake.answers["node.status"] = answer
        process = cli.run("node", "show", code=code)
        assert len(process.err) == 1 and len(process.err[0]) < 400, process.tail()

    def hang_up(_connection, _params):
        raise fake_control.HangUp

    cli.fake.answers["node.status"] = hang_up
    assert "hung up" in cli.run("node", "show", code=4).err[0]


def test_names_cannot_command_the_terminal(scene):
    cli = Cli(scene, node_status=dict(sample.NODE, name="\x1b[2Jevil\u009b1m\n", zone="a\tb"))
    process = cli.run("node", "show")
    assert "?[2Jevil?1m?" in process.out[0], process.tail()


def test_what_is_odd_in_an_answer_is_shown_as_not_known(scene):
    cli = Cli(scene)
    for method, words in (("cluster.status", ["cluster", "status"]), ("node.status",
                          ["node", "show"]), ("link.list", ["link", "show"]), ("port.list",
                          ["port", "show"]), ("app.list", ["app", "show"]),
                          ("cluster.members", ["cluster", "members"])):  # fmt: skip
        for odd in ("{}", "null", "[1]", '{"nodes":[1,{}],"links":[{}],"ports":{},"loops":3}'):
            answer = b'{"jsonrpc":"2.0","id":1,"result":' + odd.encode() + b"}\n"

            def raw(_connection, _params, answer=answer):
                raise Raw(answer)

            cli.fake.answers[method] = raw
            cli.run(*words)


def test_watching_into_a_pipe_prints_an_object_a_line(scene):
    cli = Cli(scene)
    process = scene.start("watch", cli.program, "cluster", "status", "--watch=0.1")
    wait(lambda: len(process.out) >= 3, 20, "three lines", process)
    for line in list(process.out):
        fake_control.check(fake_control.METHODS["cluster.status"]["result"], json.loads(line))
    # A control process that is restarted under it is told of once, and asked again.
    cli.fake.close()
    wait(lambda: process.err, 20, "a word on stderr", process)
    os.unlink(cli.socket())
    cli.start()
    seen = len(process.out)
    wait(lambda: len(process.out) >= seen + 2, 20, "lines to go on", process)
    assert len(process.err) <= 3, process.tail()
    process.kill(signal.SIGINT)
    assert process.finish() == 0, process.tail()


def test_other_programs_run_as_commands_with_their_own_help_and_exit_codes(scene):
    cli = Cli(scene)
    assert "--rate" in cli.run("gen", "run", "--help").text()
    assert "inspect" in cli.run("help", "log").text()
    assert "--cluster-size" in cli.run("deploy", "--help").text()
    for command, own, other in (("init", "--nodes-max", "--replace"), ("join", "--zone", "--name"),
                                ("invite", "--address", "--mtu"), ("leave", "--force", "--zone")):
        text = cli.run(command, "--help").text()
        assert text.startswith(f"usage: ringroad {command} "), text
        assert f"\n  {own} " in text and f"\n  {other} " not in text, text
    refusal = cli.run("deploy", "status", code=3).err
    assert refusal[0].startswith("ringroad: nothing is deployed"), refusal
    # The advice depends on what else runs on this machine.
    assert re.search(r"fix: .*(ringroad (deploy|cluster) |sudo)", refusal[-1]), refusal


def test_readers_that_leave_are_no_error(scene):
    cli = Cli(scene)
    for words in ("--help", "cluster status --watch=0.1", "top --interval 0.1",
                  "cluster status --watch=0.1 -j"):  # fmt: skip
        shell = f"{cli.program} {words} | head -n 1; echo code ${{PIPESTATUS[0]}}"
        process = scene.run("/bin/bash", "-c", shell)
        assert process.out[-1] == "code 0" and not process.err, process.tail()


def test_output_that_cannot_be_written_is_a_failure(scene):
    cli = Cli(scene)
    process = scene.run("/bin/bash", "-c", f"{cli.program} node show > /dev/full")
    assert process.code == 1 and "No space left" in process.err[0], process.tail()


def test_closed_streams_hang_nobody(scene):
    cli = Cli(scene)
    process = scene.run("/bin/bash", "-c", f"{cli.program} node show <&- >&- 2>&-")
    assert process.code == 1, process.tail()
    process = scene.run("/bin/bash", "-c", f"{cli.program} node show <&- 2>&-")
    assert process.code == 0 and process.out, process.tail()


def test_pings_are_counted_and_lost_ones_exit_6(scene):
    count = []

    def every_other(_connection, params):
        count.append(1)
        if len(count) % 2:
            raise fake_control.Refusal("timed_out", "node 2 did not answer in 1 s")
        return {"schema_version": 1, "peer_id": params["peer_id"], "bytes": params["bytes"],
                "round_trip_seconds": 2e-6}  # fmt: skip

    cli = Cli(scene, ping=every_other)
    process = cli.run("ping", "2", "-c", "4", "-i", "0", "-s", "1024")
    assert "node 2: 4 sent, 2 received, 50 % lost" in process.out[-2], process.tail()
    cli.fake.answers["ping"] = refuse("timed_out", "nothing came back")
    cli.run("ping", "2", "-c", "2", "-i", "0", code=6)
    cli.fake.answers["ping"] = refuse("unreachable", "the link is down")
    cli.run("ping", "2", "-c", "2", "-i", "0", code=4)
    cli.fake.answers["ping"] = refuse("not_found", "node 9 is no peer")
    cli.run("ping", "9", "-c", "2", "-i", "0", code=3)


def test_ctrl_c_ends_a_ping_with_its_figures_and_a_question_by_the_signal(scene):
    cli = Cli(scene)
    process = scene.start("ping", cli.program, "ping", "2", "-c", "0", "-i", "0.05")
    wait(lambda: len(process.out) >= 2, 20, "two pings", process)
    process.kill(signal.SIGINT)
    assert process.finish() == 0 and "round trip" in process.out[-1], process.tail()
    cli.fake.answers["node.status"] = stall()
    process = scene.start("show", cli.program, "node", "show")
    wait(lambda: cli.fake.requests[-1][0] == "node.status", 20, "the question", process)
    process.kill(signal.SIGINT)
    assert process.finish() == -signal.SIGINT, process.tail()


def test_version_is_told_with_the_nodes_when_it_answers(scene):
    cli = Cli(scene)
    assert cli.run("version").out == ["ringroad 0.6.0", "node 1   0.1.0"]
    assert cli.json("version")["node"]["version"] == "0.1.0"
    cli.fake.close()
    assert cli.json("version")["node"] is None


def test_doctor_names_a_control_process_that_is_gone(scene):
    cli = Cli(scene)
    scene.run(cli.program, "doctor")
    cli.fake.close()
    process = scene.run(cli.program, "doctor", "--node", "1")
    assert process.code == 5, process.tail()
    assert process.out[0].startswith("wrong    control "), process.tail()
    assert "fix: start it by hand: ringroad-control --config FILE" in "\n".join(process.out)
    answer = scene.run(cli.program, "doctor", "--node", "1", "-j").json()
    assert answer["findings"][0]["severity"] == "wrong" and answer["schema_version"] == 1


def test_certificates_are_renewed_and_revoked_in_their_folders(scene):
    cli = Cli(scene)
    folder = scene.path("tls")
    cli.run("cert", "create", "--nodes", "1-2", folder)

    def content(name):
        with open(os.path.join(folder, name), encoding="utf-8") as file:
            return file.read()

    before = content("node-1/node.pem"), content("node-1/node.key"), content("node-2/node.pem")
    made = cli.json("cert", "renew", folder, "--nodes", "1", "--days", "5")["certificates"]
    assert [one["node_id"] for one in made] == [1], made
    assert content("node-1/node.pem") != before[0] and content("node-1/node.key") != before[1]
    assert content("node-2/node.pem") == before[2]
    shown = cli.json("cert", "show", os.path.join(folder, "node-1"))["certificates"][0]
    assert shown["uri"] == "spiffe://ringroad/node/1" and shown["seconds_left"] <= 5 * 86400

    authority = os.path.join(folder, "ca")
    both = cli.json("cert", "revoke", "--ca", authority, "--node", "1")
    assert len(both["revoked"]) == 2, "the certificate before counts, too"
    cli.run("cert", "revoke", "--ca", authority, os.path.join(folder, "node-2/node.pem"))
    lists = {content(name) for name in ("ca/crl.pem", "node-1/crl.pem", "node-2/crl.pem")}
    assert len(lists) == 1, "each node has the whole list"
    cli.run("cert", "create", "--viewer", "ann", folder)
    assert content("viewer-ann/crl.pem") in lists, "and so has a person who comes later"
    cli.run("cert", "revoke", "--ca", authority, "--node", "7", code=3)
    cli.run("cert", "revoke", code=2)
    cli.run("cert", "create", "--nodes", "1", scene.path("other"))
    foreign = scene.path("other/node-1/node.pem")
    assert "not signed by" in cli.run("cert", "revoke", "--ca", authority, foreign, code=2).err[0]
    with open(os.path.join(folder, "node-2/ca.pem"), "a", encoding="ascii") as trusted:
        trusted.write(content("../other/ca/ca.pem"))
    said = cli.run("cert", "revoke", "--ca", authority, "--node", "1", code=1).text()
    assert "node-2/ca.pem also trusts another CA" in " ".join(said.split()), said


def test_an_intermediate_signs_until_the_authority_above_it_revokes_it(scene):
    cli = Cli(scene)
    root, tls = pathlib.Path(scene.path("root")), pathlib.Path(scene.path("tls"))

    def make_authority(folder, *signer):
        folder.mkdir(parents=True)
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-days", "999",
                        "-subj", f"/CN={folder.name}", "-keyout", folder / "ca.key",
                        "-out", folder / "ca.pem", *signer],
                       check=True, capture_output=True)  # fmt: skip
        return (folder / "ca.pem").read_text()

    above = make_authority(root)
    own = make_authority(tls / "ca", "-CA", root / "ca.pem", "-CAkey", root / "ca.key")
    (tls / "ca/ca.pem").write_text(own + above)
    node = tls / "node-1"
    for command in "create", "renew":
        cli.run("cert", command, "--nodes", "1", str(tls))
        assert (node / "node.pem").read_text().endswith(own), command
        assert (node / "ca.pem").read_text() == own + above, command
    config = scene.config(1, [2], security={"tls": {"directory": str(node)}})
    cli.run("cert", "check", "--config", config)
    cli.run("cert", "revoke", "--ca", str(root), str(tls / "ca/ca.pem"))
    (node / "crl.pem").write_text((root / "crl.pem").read_text())
    said = cli.run("cert", "check", "--config", config, code=1)
    assert "is from an authority that was revoked" in said.text(), said.tail()


def test_later_certificates_are_for_the_cluster_of_earlier_ones(scene):
    cli = Cli(scene)
    folder = scene.path("tls")
    cli.run("cert", "create", "--cluster", "Demo", "--nodes", "1", folder)
    cli.run("cert", "create", "--nodes", "2", folder)
    shown = cli.json("cert", "show", os.path.join(folder, "node-2"))["certificates"][0]
    assert shown["uri"] == "spiffe://demo/node/2", shown
    made = cli.json("cert", "create", "--viewer", "ann", folder)["certificates"][0]
    assert made["uri"] == "spiffe://demo/viewer/ann", made
    shown = cli.json("cert", "show", os.path.join(folder, "viewer-ann"))["certificates"][0]
    assert shown["uri"] == made["uri"], shown
    assert cli.json("cert", "show", os.path.join(folder, "ca"))["certificates"][0]["authority"]


def test_a_cluster_is_named_in_certificates_as_its_configuration_may_name_it(scene):
    cli = Cli(scene)
    for name in "", "a/b", ".a", "a" * 64:
        said = cli.run("cert", "create", "--cluster", name, "--nodes", "1", scene.path("tls"),
                       code=2)  # fmt: skip
        assert f'"{name}" is no name for a cluster' in said.err[0], said.tail()
    assert not os.path.exists(scene.path("tls"))


def test_a_certificate_is_judged_as_another_node_would_and_stays_as_it_is(scene):
    cli = Cli(scene)
    folder = scene.path("tls")
    cli.run("cert", "create", "--nodes", "1", folder)
    shown = cli.json("cert", "show", os.path.join(folder, "node-1"))["certificates"][0]
    assert 89 * 86400 < shown["seconds_left"] <= 90 * 86400, shown
    config = scene.config(1, [2], security={"tls": {"directory": f"{folder}/node-1"}})

    def judge(code):
        files = lambda: {path: path.read_bytes() for path in pathlib.Path(folder).rglob("*.*")}
        before = files()
        said = cli.run("cert", "check", "--config", config, code=code).text()
        assert files() == before
        return said

    assert "a peer would believe it" in judge(0)
    cli.run("cert", "revoke", "--ca", os.path.join(folder, "ca"), "--node", "1")
    assert "was revoked" in judge(1)


def test_man_pages_are_written_and_render_without_a_warning(scene):
    cli = Cli(scene)
    folder = scene.path("man1")
    cli.run("man", folder)
    pages = os.listdir(folder)
    assert "ringroad.1" in pages and "ringroad-link-show.1" in pages, pages
    # As man does, which takes fifty times as long for all of them.
    rendered = subprocess.run(
        ["groff", "-K", "utf8", "-t", "-mandoc", "-T", "utf8", "-w", "mac", "-P", "-cbou",
         *(os.path.join(folder, page) for page in pages)],
        capture_output=True, text=True, timeout=60, check=False)  # fmt: skip
    assert rendered.returncode == 0 and not rendered.stderr, rendered.stderr
    sections = rendered.stdout.splitlines().count("EXIT STATUS")
    assert sections == len(pages), f"{sections} of {len(pages)} pages tell the exit status"


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
