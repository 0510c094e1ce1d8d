"""The tests of `run` for releases with agents. Each takes two views of one scene: `old` starts the
programs of the release, and `new` those of this build."""
import os
import pathlib
import shutil
import typing

import agent_data
import byzantine_data
import cpp_programs
import gateway_data
import joined_data
import members
import released  # also finds harness
from harness import TREE, Scene, programs, wait

IDS = (1, 2, 3)
RELEASE = released.RELEASES[-1]  # of `old`; `run` sets it


def before_level_4(test):
    test.level_4 = False
    return test


def with_level_4(test):
    test.level_4 = True
    return test


@before_level_4
def test_work_continues_while_nodes_and_gateways_are_upgraded(old: Scene, new: Scene) -> None:
    """Work begins at each node before its upgrade, and ends there afterwards. Gateways go last."""
    cluster = members.create(old, IDS)
    for node in IDS:
        batch = f"batch{node}"
        worker = agent_data.write(old, node, batch)
        gateway_data.write(cluster.connect(node), batch)
        worker.kill()
        cluster.restart(node, new)
        gateway_data.resume(cluster.connect(node, old), batch)
        agent_data.resume(new, node, batch)
    for node in IDS:
        gateway_data.write(cluster.connect(node), f"last{node}")
    for node in IDS:
        cluster.gateways.pop(node).end(60)
        answer = cluster.connect(node).api("STREAM.INFO.last1")
        assert ("earlier release" in str(answer)) == (node != IDS[-1]), answer
    for node in IDS:
        gateway_data.resume(cluster.connect(node), f"last{node}")


@before_level_4
def test_gateways_that_are_upgraded_with_their_nodes_resume_after_the_last(old: Scene,
                                                                           new: Scene) -> None:
    cluster = members.create(old, IDS)
    for node in IDS:
        gateway_data.write(cluster.connect(node), f"batch{node}")
        cluster.restart(node, new)
        answer = cluster.connect(node).api("STREAM.INFO.batch1")
        assert node == IDS[-1] or "earlier release" in answer["error"]["description"], answer
    wait(lambda: "error" not in cluster.connect(1).api("STREAM.INFO.batch1"), 60, "the migration")
    for node in IDS:
        gateway_data.resume(cluster.connect(node), f"batch{node}")


def topic(scene: Scene, *words: object, code: int = 0) -> str:
    done = scene.run(scene.program(programs.CLI), "topic", *words, "--node", 1, "--timeout", 60)
    assert done.code == code, done.tail()
    return done.text()


@before_level_4
def test_a_smaller_limit_waits_for_the_upgrade_and_then_keeps_what_fits(old: Scene,
                                                                        new: Scene) -> None:
    cluster = members.create(old, IDS)
    topic(old, "declare", "news")
    topic(old, "publish", "news", *(f"event{at:03}".ljust(950, ".") for at in range(100)))
    cluster.restart(1, new)
    assert "1.1 GB on 3 members" in topic(new, "declare", "news", "--copies", 3)
    assert "earlier release" in topic(new, "declare", "news", "--size", "50K", code=1)
    for node in 2, 3:
        cluster.restart(node, new)
    topic(new, "declare", "news", "--size", "50K")
    kept = topic(old, "follow", "news", "--kept")
    assert "event055" in kept and "event099" in kept and "event045" not in kept, kept


@before_level_4
def test_an_old_follower_passes_a_lost_event(old: Scene, new: Scene) -> None:
    cluster = members.create(new, [1])
    topic(old, "declare", "news")
    topic(old, "publish", "news", "first", "gone", "third")
    cluster.force_snapshots()
    cluster.stop(1)
    file = min(pathlib.Path(new.path("log-1")).glob("stream-*"))
    file.write_bytes(file.read_bytes().replace(b"gone", b"lost"))
    cluster.nodes[1] = new.dataplane(cluster.configs[1])
    told = topic(old, "follow", "news", "--kept").splitlines()
    assert len(told) == 3 and {"first", "third"} < set(told) and "missed 1" in str(told), told


def hand_over(writer: Scene, reader: Scene, gateways: Scene) -> None:
    """Node 3 is down during the writes. It then fetches a snapshot and the streams' files."""
    cluster = members.create(writer, IDS, {3: reader})  # a cluster of new nodes takes no old one
    wait(lambda: writer.run(writer.program(programs.CLI), "topic", "declare", "first", "--node",
                            1).code == 0, 60, "the cluster to keep streams")
    cluster.stop(3)
    agent_data.write(writer, 1, "batch").kill()
    gateway_data.write(cluster.connect(1, gateways), "batch")
    cluster.gateways.pop(1).end(60)
    for _ in range(2):  # the log keeps the entries behind the previous snapshot
        cluster.force_snapshots()
    cluster.restart(3, reader)

    def has_fetched() -> bool:
        status = cluster.ask(3, "raft", "status")
        return bool(status["snapshots_installed_total"] and status["streams_whole"])

    wait(has_fetched, 60, "node 3 to fetch the snapshot and the streams")
    gateway_data.resume(cluster.connect(3, gateways), "batch", RELEASE.has_level_4)
    agent_data.resume(reader, 3, "batch")


def test_a_new_node_takes_over_work_from_old_ones(old: Scene, new: Scene) -> None:
    hand_over(old, new, old)


def test_an_old_node_takes_over_work_from_new_ones(old: Scene, new: Scene) -> None:
    hand_over(new, old, old)


def test_old_and_new_gateways_pass_on_requests(old: Scene, new: Scene) -> None:
    cluster = members.create(old, IDS)
    cluster.restart(2, new)
    for server, client in ((1, 2), (2, 1)):
        serving, asking = cluster.connect(server), cluster.connect(client)
        serving.ask(f"SUB service{server} workers 1\r\n")
        asking.ask(f"SUB _INBOX.client{client} 1\r\n")

        def has_arrived() -> bool:
            asking.publish(f"service{server}", "request", f"_INBOX.client{client}")
            return bool(serving.ask())

        wait(has_arrived, 60, "a request at the other gateway")
        request = serving.next()
        serving.publish(request.reply, request.data.upper())
        while not (reply := asking.next()).data:
            pass  # "no responders", from before the gateways met
        assert reply.data == b"REQUEST", reply


def work_on(nodes: Scene, clients: Scene) -> None:
    members.create(nodes, [1])
    agent_data.write(clients, 1, "batch").kill()
    agent_data.resume(clients, 1, "batch")


def test_old_agents_work_on_a_new_node(old: Scene, new: Scene) -> None:
    work_on(new, old)


def test_new_agents_work_on_an_old_node(old: Scene, new: Scene) -> None:
    work_on(old, new)


def test_an_old_cpp_binary_runs_with_the_new_libraries(old: Scene, new: Scene) -> None:
    cpp_programs.run(RELEASE, old, new)


def test_an_old_cpp_source_runs_with_the_new_header(_: Scene, new: Scene) -> None:
    cpp_programs.run(RELEASE, new, new)


@with_level_4
def test_jobs_and_nats_clients_work_after_each_step_of_an_upgrade(old: Scene, new: Scene) -> None:
    cluster = members.create(old, IDS)
    for node in IDS:
        batch = f"batch{node}"
        agent_data.run_job_client(old, "write", node, batch)
        agent_data.write(old, node, batch).kill()
        gateway_data.write(cluster.connect(node), f"nats{node}")
        cluster.restart(node, new)
        gateway_data.resume(cluster.connect(node), f"nats{node}", at_level_4=True)
        agent_data.run_job_client(new, "resume", node, batch)
        agent_data.resume(new, node, batch)


def status(scene: Scene, node: int) -> typing.Any:
    return scene.run(scene.program(programs.CLI), "cluster", "status", "-j", "--node", node).json()


def test_a_cluster_gets_its_id_when_the_last_member_is_upgraded(old: Scene, new: Scene) -> None:
    cluster = members.create(old, IDS)
    for node in IDS[:-1]:
        cluster.restart(node, new)
        cluster.ask(node, "registry", "put", "color", node)
        control = new.control(cluster.configs[node])
        assert not status(new, node)["history"]
        control.end()
    cluster.restart(IDS[0], old)  # until then, a member can go back
    for node in IDS[0], IDS[-1]:
        cluster.restart(node, new)
    new.controls(cluster.configs.values())
    assert len({wait(lambda: status(new, node)["history"], 60, "an id") for node in IDS}) == 1


def test_an_old_member_and_a_restored_cluster_change_nothing(old: Scene, new: Scene) -> None:
    cluster, file = members.create(old, IDS), new.path("cluster.backup")
    cluster.ask(1, "registry", "put", "color", "saved")
    cluster.stop(1)
    assert new.run(new.program(programs.LOG_TOOL), "backup", new.path("log-1"), file).code == 0
    cluster.ask(3, "registry", "put", "color", "unsaved")
    cluster.stop(2)
    for node in 1, 2:
        shutil.rmtree(new.path(f"log-{node}"))
        assert new.run(new.program(programs.LOG_TOOL), "restore", "--node", node, "--members",
                       "1,2,3", file, new.path(f"log-{node}")).code == 0
        cluster.scenes[node] = new
        cluster.nodes[node] = new.dataplane(cluster.configs[node])
    assert cluster.ask(2, "registry", "get", "color")["value"] == "saved"
    cluster.ask(1, "registry", "put", "color", "new")
    new.controls(cluster.configs[node] for node in (1, 2))
    wait(lambda: any("another history" in one["text"] for one in status(new, 1)["problems"]), 60,
         "the old member's name")
    assert cluster.ask(2, "registry", "get", "color")["value"] == "new"
    kept = cluster.ask(3, "registry", "get", "color", "--consistency", "stale")
    assert kept["value"] == "unsaved"


@with_level_4
def test_joined_machines_are_upgraded_one_by_one(old: Scene, new: Scene) -> None:
    machines = joined_data.create(old)
    machines[0].network.install(new.build, TREE)
    for machine in machines:  # a package would replace the programs in place
        machine.run(f"echo build={new.build} >>$DIR/deployment; ringroad-deploy restart --rolling")
        running = {os.readlink(f"/proc/{one.pid}/exe") for one in machine.processes()}
        running -= {path for path in running if "/python3" in path}  # the supervisor
        assert running == set(map(new.program, (programs.DATAPLANE, programs.CONTROL))), running
    joined_data.resume(machines)


def test_byzantine_voters_are_upgraded_one_by_one(old: Scene, new: Scene) -> None:
    """While one voter is down, a quorum needs all others, of whichever build."""
    cluster = byzantine_data.create(old)
    for node in byzantine_data.IDS:
        cluster.stop(node)
        others = [one for one in byzantine_data.IDS if one != node]
        byzantine_data.write_and_compare(cluster, f"without{node}", others)
        cluster.restart(node, new)
        byzantine_data.write_and_compare(cluster, f"with{node}", [node, *others])
    for node in byzantine_data.IDS:
        cluster.ask(node, "audit", "evidence")  # fails if it takes a member for a liar
