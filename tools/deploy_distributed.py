"""The program behind deploy_distributed.sh: its commands on a deployment.

Each command returns the exit code: 0 done, 1 failed, 2 wrong usage, 3 no such deployment or node,
5 something that should run does not (status).
"""
from __future__ import annotations

import errno
import json
import os
import re
import signal
import sys
import typing

if signal.getsignal(signal.SIGINT) != signal.SIG_IGN:
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # ctrl-C prints no traceback

from local_cluster import (authority, ending, joining, last_copy, migration, places, programs,
                           rolling, single_node, starting, traces)
from local_cluster.command_line import (Options, check_directory, help_of, parse, read_number,
                                        wrong_usage)
from local_cluster.console import count_nodes, report, say, warn
from local_cluster.deploying import deploy
from local_cluster.deployment import COMPLETE, JOIN_KEY, Deployment
from local_cluster.place import BUILD, IS_INSTALLED, IS_ON_PATH, MAIN, RESERVE, ROOT, DEPLOY as ME
from local_cluster.sockets import metrics_address_of
from local_cluster.waiting import Failed, holding_signals

Json = dict[str, typing.Any]
COLUMNS = "{:<7}{:<11}{:<9}{:<9}{:<9}{:<9}{:<9}{}"


def deploy_hosts(options: Options) -> int:
    # Imported here, since these modules would add a fifth to the start of every other command.
    from local_cluster.deploying_hosts import HostDeployment

    allowed = ("--hosts", "--certificates", "--ssh-config", "--build", "--patience", "--dry-run",
               "--force", "--byzantine", "--name", "--first-members", "--migrate")
    for option in options:
        if option not in allowed:
            raise wrong_usage(f"{option}: is not for --hosts; each node's configuration decides")
    return HostDeployment(options).deploy()


def run_deploy(deployment: Deployment, options: Options) -> int:
    if "--hosts" in options:
        return deploy_hosts(options)
    if "--migrate" in options:
        raise wrong_usage("--migrate: is for --hosts")
    if "--cluster-size" not in options:
        raise wrong_usage("deploy: how many nodes? --cluster-size N")
    deployment.cluster_size = options["--cluster-size"]
    deployment.cluster = options.get("--name", "ringroad")
    deployment.build = options.get("--build", BUILD)
    deployment.with_control = "--without-control" not in options
    deployment.plain = "--plain" in options or not deployment.with_control
    if deployment.plain and "--enable-tls" in options:
        raise wrong_usage("--enable-tls: control processes agree on keys, so neither --plain nor "
                          "--without-control goes with it")
    deployment.discovers = "--discover" in options
    if deployment.discovers and not deployment.with_control:
        raise wrong_usage("--discover: control processes find the nodes, so --without-control does "
                          "not go with it")
    deployment.byzantine = "--byzantine" in options
    deployment.backup = options.get("--restore", "")
    if deployment.backup and deployment.byzantine:
        raise wrong_usage("--restore: is not for --byzantine; use ringroad registry restore")
    deployment.fabric = options.get("--fabric", "memif")
    if deployment.fabric == "vhost":
        check_cards(deployment)
    code = deploy(deployment, options.get("--threads", 1), options.get("--huge-pages"), RESERVE)
    if code == 0 and not deployment.dry_run:
        say_what_next(deployment)
    return code


def check_cards(deployment: Deployment) -> None:
    if deployment.cluster_size > programs.CARDS_MAX:
        raise wrong_usage(f"--fabric vhost: DPDK drives {programs.CARDS_MAX} virtual cards, and "
                          f"not {deployment.cluster_size}; leave --fabric out for more nodes")
    if re.search(r"[][,=]", deployment.sockets):
        raise wrong_usage(f"--fabric vhost: {deployment.sockets} has one of []=, which DPDK takes "
                          "for its own")


def say_what_next(deployment: Deployment) -> None:
    where = deployment.option
    cli = f"{deployment.build}/{programs.CLI}"
    say(f"running  {count_nodes(deployment.cluster_size)} and the fabric, until you stop them")
    if deployment.sockets not in places.known_directories():
        say(f"look at  export RINGROAD_RUNTIME_DIR={deployment.sockets}    (so that programs find "
            "them)")
    say(f"look at  {ME} status{where}")
    if deployment.with_control and os.access(cli, os.X_OK):
        say(f"look at  {MAIN if IS_ON_PATH else cli.removeprefix(ROOT + '/')} cluster status")
    if deployment.byzantine and deployment.cluster_size >= 4 and not IS_INSTALLED:
        say(f"try      {ME} lie 2{where}")
    say(f"stop     {ME} destroy{where}")


def read_target(deployment: Deployment, command: str, words: list[str]) -> list[str]:
    """The names of the processes that NODE and WHICH select, in the order of their start."""
    if words[:1] == ["all"] and command != "lie":
        if words[1:]:
            raise wrong_usage(f'{command} all takes no "{words[1]}"')
        return [name for name in reversed(deployment.names())
                if deployment.with_control or not name.endswith("-control")]
    if deployment.is_single and not (words and words[0].isdigit()):
        words = [str(deployment.node), *words]
    if not 1 <= len(words) <= 2:
        raise wrong_usage(f"{command} takes a node's number, \"fabric\" or \"all\"")
    target, which = (*words, "")[:2]
    if target == "fabric":
        if which:
            raise wrong_usage(f'{command} fabric takes no "{which}"')
        return ["fabric"]
    node = read_number(target, range(1_000_000))
    if node is None:
        raise wrong_usage(f'"{target}" is no node\'s number, nor "fabric"')
    if node not in deployment.nodes:
        raise Failed(f"node {node} is not in this deployment",
                     f"this machine has node {deployment.node}" if deployment.is_single
                     else f"nodes are 1 to {deployment.cluster_size}", code=3)
    has_gateway = f"node-{node}-gateway" in deployment.names()
    if which == "gateway" and deployment.is_single and not has_gateway:
        raise Failed("this node has no gateway", f"{ME} restart --gateway-listen 0.0.0.0:4222"
                     + deployment.option, code=3)
    if which not in ("dataplane", "control", "", *["gateway"] * has_gateway):
        raise wrong_usage(f'"{which}" is neither "dataplane" nor "control"')
    if which == "control" and not deployment.with_control:
        raise Failed("this deployment was made --without-control", "destroy it, and deploy again",
                     code=3)
    kinds = ["dataplane"] + ["control"] * deployment.with_control + ["gateway"] * has_gateway
    return [f"node-{node}-{kind}" for kind in ([which] if which else kinds)]


def run_change(deployment: Deployment, command: str, words: list[str], is_forced: bool) -> int:
    """Runs start, stop or restart."""
    deployment.open_locked()
    if command == "start" and not words and not deployment.is_single:
        names = [name for name in reversed(deployment.names()) if deployment.state(name) == "dead"]
        if not names:
            say("nothing has died; to start what was stopped: start NODE, or start all")
    else:
        names = read_target(deployment, command, words)
    if command == "restart" and not is_forced and not deployment.dry_run:
        nodes = {starting.node_of(name) for name in names if deployment.runs(name)} - {0}
        # A restart of the whole cluster cuts no node off.
        if deployment.is_single or nodes != set(deployment.nodes):
            rolling.check_changes(deployment, sorted(nodes))
        if deployment.is_single:
            rolling.check_files(deployment)
    if command == "stop":
        ending.end(deployment, names[::-1])
        return 0
    deployment.check_programs()
    if command == "restart":
        with rolling.stopped(deployment, names):
            pass
    for name in names if command == "start" else ():
        process = deployment.process(name)
        if process and process.state():
            say(f"{name}   is running already (process {process.pid})")
        else:
            starting.start(deployment, name)
    if not deployment.dry_run:
        starting.await_heard(deployment)
    return 0


def run_lie(deployment: Deployment, words: list[str]) -> int:
    deployment.open_locked()
    if len(words) != 1 or words[0] == "fabric":
        raise wrong_usage("lie takes a node's number")
    name, = read_target(deployment, "lie", [words[0], "dataplane"])
    node = starting.node_of(name)
    if not deployment.byzantine:
        raise Failed("this deployment agrees by Raft, which survives no liar",
                     f"destroy it, then {MAIN} deploy --byzantine --cluster-size 4", code=3)
    if node > starting.VOTERS_MAX:
        raise Failed(f"node {node} takes no part in consensus",
                     f"voters are 1 to {starting.VOTERS_MAX}", code=3)
    if IS_INSTALLED:
        raise Failed("the dataplane that lies is never installed",
                     "build the source tree, and use its tools/deploy_distributed.sh")
    deployment.check_programs(programs.LIAR)
    # The liar reads $RINGROAD_LIES before its options, so a wrong one ends no node.
    programs.run([f"{deployment.build}/{programs.LIAR}", "--help"], f"node {node} stays as it is",
                 "")
    voters = deployment.nodes[:starting.VOTERS_MAX]
    liars = {node, *filter(deployment.lies, voters)}
    if len(liars) > (len(voters) - 1) // 3:
        warn(f"{len(liars)} of {len(voters)} voters will lie, more than the cluster survives: it "
             "may stand still, or its nodes may disagree for good")
    with holding_signals():
        ending.end(deployment, [name], is_restart=True)
        starting.start(deployment, name, programs.LIAR)
    if not deployment.dry_run:
        say(f"node {node} lies now\nlook at  ringroad audit evidence    (once something is "
            f"written)\nstop it  {ME} restart {node}{deployment.option}")
    return 0


def facts_of(deployment: Deployment, name: str) -> Json:
    """What is known of a process. Without one that runs, its id and time are null."""
    process, state = deployment.process(name), deployment.state(name)
    if process and state in ("running", "halted"):
        return {"process_id": process.pid, "state": state, "uptime_seconds": process.seconds()}
    return {"process_id": None, "state": state, "uptime_seconds": None}


def status_of(deployment: Deployment) -> Json:
    nodes = []
    for node in deployment.nodes:
        control, metrics = None, ""
        if deployment.with_control:
            control = facts_of(deployment, f"node-{node}-control")
            metrics = "" if control["process_id"] is None else metrics_address_of(
                control["process_id"], deployment.control_socket_of(node))
        nodes.append({"node_id": node, "dataplane": facts_of(deployment, f"node-{node}-dataplane"),
                      "control": control, "metrics_listen": metrics or None,
                      **({"gateway": facts_of(deployment, f"node-{node}-gateway")}
                         if f"node-{node}-gateway" in deployment.names() else {}),
                      **({"lies": deployment.lies(node)} if deployment.byzantine else {})})
    unwell = [name for name in reversed(deployment.names())
              if deployment.state(name) in ("dead", "halted") or (
                  name.endswith("-gateway") and deployment.state(name) == "stopped"
                  and deployment.runs(f"node-{deployment.node}-dataplane")
                  and not deployment.has_foreign_gateway())]
    problems = [problem_of(deployment, name) for name in unwell]
    if deployment.stage != COMPLETE:
        problems.append({"process": "", "text": "its init or join has not finished",
                         "mend": "run that command again"})
    return {"schema_version": 1, "directory": deployment.directory, "sockets": deployment.sockets,
            "cluster": deployment.cluster, "plain": deployment.plain,
            **({"byzantine": True} if deployment.byzantine else {}),
            "fabric": None if deployment.is_single else facts_of(deployment, "fabric"),
            **({"waits_for": json.loads(deployment.waits_for)} if deployment.waits_for else {}),
            "nodes": nodes, "problems": problems}


def run_status(deployment: Deployment, as_json: bool) -> int:
    deployment.open()
    status = status_of(deployment)
    if as_json:
        say(json.dumps(status, indent=2))
        return 5 if status["problems"] else 0

    def describe(process: Json | None) -> tuple[str, str, str]:
        if process is None:
            return "-", "none", "-"
        if process["process_id"] is None:
            return "-", process["state"], "-"
        return str(process["process_id"]), process["state"], duration(process["uptime_seconds"])

    say(f"deployment {deployment.directory}")
    part = (f"node {deployment.node} of it" if deployment.is_single
            else count_nodes(deployment.cluster_size))
    say(f"cluster    {deployment.cluster}, {part}, "
        f"{deployment.security}{', Byzantine mode' if deployment.byzantine else ''}")
    say("others     ringroad cluster status    shows all nodes" if deployment.is_single
        else f"fabric     process {', '.join(describe(status['fabric']))}")
    say(COLUMNS.format("NODE", "DATAPLANE", "STATE", "UPTIME", "CONTROL", "STATE", "UPTIME",
                       "METRICS"))
    for node in status["nodes"]:
        say(COLUMNS.format(node["node_id"], *describe(node["dataplane"]),
                           *describe(node["control"]), node["metrics_listen"] or "-"))
        if "gateway" in node:
            say(f"gateway    process {', '.join(describe(node['gateway']))}    "
                + deployment.gateway().get("listen", ""))
    if deployment.is_single and deployment.node:
        say(f"config     {deployment.config_of(deployment.node)}")
    for node in filter(deployment.lies, deployment.nodes):
        say(f"node {node} lies, until: {ME} restart {node}{deployment.option}")
    if {deployment.state(name) for name in deployment.names()} == {"dead"}:
        warn("nothing of it runs, as after a restart of the machine",
             f"{ME} start{deployment.option}"
             + f"    or {ME} destroy{deployment.option}" * (not deployment.is_single))
        return 5
    for problem in status["problems"]:
        warn(problem["text"], problem["mend"])
    return 5 if status["problems"] else 0


def problem_of(deployment: Deployment, name: str) -> Json:
    words = " ".join(name.split("-")[1:]) or name  # the arguments of start and restart
    words += deployment.option
    process = deployment.process(name)
    if process and process.state():
        return {"process": name, "text": f"{name} is halted (SIGSTOP): it lives, and does nothing",
                "mend": f"kill -CONT {process.pid}    or {ME} restart {words}"}
    if not process:
        return {"process": name, "text": f"{name} is configured, and does not run",
                "mend": f"{ME} start {words}"}
    return {"process": name, "text": f"{name} has died; its log: {deployment.log_of(name)}",
            "mend": f"{ME} start {words}"}


def duration(seconds: int) -> str:
    for limit, unit, name in ((120, 1, "s"), (7200, 60, "min"), (172800, 3600, "h")):
        if seconds < limit:
            return f"{seconds // unit} {name}"
    return f"{seconds // 86400} d"


def run_logs(deployment: Deployment, words: list[str], follow: bool) -> int:
    deployment.open()
    names = read_target(deployment, "logs", words)
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    if deployment.has_journal:
        commands = [deployment.log_of(name).split() for name in names]
        units = [word for one in commands for word in one[-2:]]
        os.execvp("journalctl",
                  [*commands[0][:-2], *units, "-n", "100", "--no-pager", *["-f"] * follow])
    files = [path for path in map(deployment.log_of, names) if os.path.isfile(path)]
    if not files:
        raise Failed(f"{' '.join(names)}: has no log, it was never started")
    os.execvp("tail", ["tail", "-n", "100", *["-F"] * follow, *files])


def run_destroy(deployment: Deployment, is_forced: bool) -> int:
    has_marker = os.path.isfile(deployment.marker)
    has_join_key = os.path.isfile(f"{deployment.directory}/{JOIN_KEY}")
    asks = not (is_forced or deployment.dry_run)
    lost = {} if has_marker else traces.running_deployments().get(deployment.directory, {})
    if asks and any(map(traces.is_supervisor, lost.values())):  # only init and join start those
        last_copy.confirm(f"the node in {deployment.directory}", "some of its files are gone")
    if has_marker or not (ending.end_lost(deployment) or has_join_key):
        if os.path.isdir(deployment.directory) and not has_marker:
            raise Failed(f"{deployment.directory}: was not made by deploy, and stays as it is")
        deployment.open_locked()
        if asks:
            last_copy.check(deployment)
        keeps_key = not deployment.dry_run and authority.may_be_last(deployment)
        ending.end_all(deployment)
        if keeps_key:
            authority.keep(deployment)
        if deployment.node:
            say("if its cluster runs on, then on another node: ringroad cluster remove "
                f"{deployment.node}")
    ending.remove(deployment)
    if not deployment.dry_run:
        say(f"destroyed   {deployment.directory}")
    return 0


def run_single(deployment: Deployment, command: str, words: list[str], options: Options) -> int:
    """Runs a command that only a machine's one node has."""
    is_edit = command == "restart" and "--device" not in options
    for option in options.keys() & {"--dry-run", *["--rolling"] * (not is_edit)}:
        raise wrong_usage(f"{option}: is not for {command}"
                          + " with these options" * (command == "restart"))
    if command == "join":
        return joining.join(deployment, joining.read_token(words, options), options)
    if words:
        raise wrong_usage(f'{command} takes no "{words[0]}"')
    if command == "leave":
        return single_node.leave(deployment, "--force" in options)
    run = {"init": joining.init, "invite": joining.invite, "migrate": migration.migrate,
           "restart": single_node.reconfigure if is_edit else single_node.move_to_card}
    return run[command](deployment, options)


def main() -> int:
    words, options = parse(sys.argv[1:])
    if not words:
        say(help_of(""), sys.stderr)
        return 2
    command = words.pop(0)
    deployment = Deployment.at(options.get("--directory"))
    deployment.patience = options.get("--patience", deployment.patience)
    deployment.dry_run = "--dry-run" in options
    check_directory(deployment.directory if "--directory" in options
                    else f"{deployment.sockets}/deployment")
    is_restart = command == "restart" and "--device" not in options
    if "--force" in options and not (is_restart or "--hosts" in options
                                     or command in ("destroy", "leave", "migrate")):
        raise wrong_usage("--force: is for restart, destroy, leave, migrate and deploy --hosts")
    for option in options.keys() & {"--driver-arguments", "--gateway", "--mtu"}:
        if is_restart:
            raise wrong_usage(f"{option}: is for restart --device")
    if command in ("init", "join", "invite", "leave", "migrate") or options.keys() & {
            "--device", "--address", "--advertise", "--gateway-listen", "--zone", "--region"}:
        return run_single(deployment, command, words, options)
    if "--rolling" in options:
        if words:
            raise wrong_usage(f'restart --rolling takes all nodes, and no "{words[0]}"')
        deployment.open_locked()
        rolling.restart_all(deployment, "--force" in options)
        return 0
    if command in ("start", "stop", "restart"):
        return run_change(deployment, command, words, "--force" in options)
    if command == "lie":
        return run_lie(deployment, words)
    if command == "logs":
        return run_logs(deployment, words, "--follow" in options)
    if words:
        raise wrong_usage(f'{command} takes no "{words[0]}"')
    if command == "deploy":
        return run_deploy(deployment, options)
    if command == "status":
        return run_status(deployment, "--json" in options)
    return run_destroy(deployment, "--force" in options)


if __name__ == "__main__":
    os.environ.pop("NOTIFY_SOCKET", None)  # must not reach the started programs
    try:
        sys.exit(main())
    except Failed as failed:
        report(failed)
        sys.exit(failed.code)
    except OSError as error:
        warn(str(error), "free some space there" if error.errno == errno.ENOSPC else "")
        sys.exit(1)
