"""The steps of deploy --hosts on a host: python3 -m local_cluster.host_node DIRECTORY PATIENCE STEP

STEP is a method of HostNode. The output is the facts about the node, in JSON. All other text goes
to standard error.
"""
import contextlib
import glob
import json
import os
import pathlib
import select
import subprocess
import sys
import threading
import typing

from local_cluster import (adoption, authority, given_config, members, node_files, places, programs,
                           units)
from local_cluster.console import report, say, warn
from local_cluster.deployment import COMPLETE, Deployment
from local_cluster.node_files import Json
from local_cluster.place import BUILD
from local_cluster.text_file import read_text
from local_cluster.waiting import Failed, TimedOut, until


def _leaves(document: Json, prefix: str = "") -> Json:
    """The values by their JSON pointers. A list is one value."""
    found: Json = {}
    for key, value in document.items():
        pointer = f"{prefix}/{key}"
        found |= _leaves(value, pointer) if isinstance(value, dict) else {pointer: value}
    return found


def _set(document: Json, pointer: str, value: typing.Any) -> typing.Any:
    """None removes the key. Returns its earlier value."""
    *parents, key = pointer.split("/")[1:]
    for parent in parents:
        document = document.setdefault(parent, {})
    earlier = document.get(key)
    document[key] = value
    if value is None:
        del document[key]
    return earlier


class HostNode:
    def __init__(self, directory: str, patience: int) -> None:
        self.directory, self.patience = directory, patience
        self.outdated = pathlib.Path(directory, "outdated")
        # By JSON pointer: the value from config.json, and the one that it has replaced.
        self.applied = f"{directory}/applied.json"

    def find(self) -> Deployment:
        """Its stage is empty if there is no node."""
        link = f"{self.directory}/run/deployment"
        usual = (places.SYSTEM_NODE if units.is_root_under_systemd() else f"{self.directory}/state")
        place = self.directory if os.path.isfile(f"{self.directory}/deployment") else usual
        node = Deployment(place, f"{self.directory}/run", patience=self.patience, stage="")
        if os.path.isfile(node.marker):
            node.open()
            if os.path.realpath(node.build) != os.path.realpath(BUILD):
                raise Failed(f"this host has another node, in {place}",
                             "take the host off the list, or run ringroad leave there")
            places.link(link, place)
        return node

    def command(self, *words: str, is_quiet: bool = False, may_fail: bool = False) -> None:
        """restart --rolling starts the node again before a signal ends it. So it gets one when the
        connection ends, and does not wait for its turn after that."""
        with subprocess.Popen([f"{BUILD}/ringroad-deploy", *words, f"--patience={self.patience}"],
                              stdout=subprocess.DEVNULL if is_quiet else sys.stderr) as child:
            def await_hangup() -> None:
                poll = select.poll()
                poll.register(1, select.POLLHUP)
                poll.poll()
                child.terminate()

            if "--rolling" in words:
                threading.Thread(target=await_hangup, daemon=True).start()
        if child.returncode != 0 and not may_fail:
            sys.exit(1)

    def wanted(self) -> Json:
        found = _leaves(json.loads(read_text(f"{self.directory}/config.json")))
        return {pointer: found[pointer] for pointer in found if pointer not in given_config.FIXED}

    def apply_config(self, node: Deployment) -> None:
        """Only what has changed in config.json is set, so other changes of the node's file stay."""
        path, draft = node.config_of(node.node), f"{node.directory}/tmp/node.json"
        config, wanted = json.loads(read_text(path)), self.wanted()
        applied = json.loads(read_text(self.applied)) if os.path.exists(self.applied) else {}
        for pointer in applied.keys() - wanted.keys():
            _set(config, pointer, applied.pop(pointer)[1])
        for pointer, value in wanted.items():
            if pointer not in applied:
                earlier = _set(config, pointer, value)
                applied[pointer] = [value, None if earlier == value else earlier]
            elif applied[pointer][0] != value:
                _set(config, pointer, value)
                applied[pointer][0] = value
        node_files.save(draft, config)
        programs.run([f"{BUILD}/{programs.CLI}", "config", "check", draft],
                     "the node keeps its configuration", "")
        node_files.replace(path, config)
        node_files.replace(self.applied, applied)

    def start(self) -> None:
        if adoption.is_old(self.directory) and not os.path.exists(f"{self.directory}/deployment"):
            adoption.begin(self.directory)
        node = self.find()
        if not node.stage:
            for pattern in (f"{self.directory}/log", f"{self.directory}/state/consensus/*",
                            *[f"{places.SYSTEM_DATA}/node-*"] * units.is_root_under_systemd(),
                            self.wanted().get("/consensus/directory", self.directory)):
                for path in glob.glob(f"{pattern}/identity"):
                    raise Failed(f"{os.path.dirname(path)}: has the data of a node whose other "
                                 "files are gone", "move it away")
        elif node.stage == COMPLETE and not all(map(node.runs, node.names())):
            adoption.end_supervisors(self.directory)
            if node.runs(f"node-{node.node}-dataplane"):  # new programs may not fit it
                self.command("start", may_fail=self.outdated.exists())
            else:
                self.update("restart", "--force")

    def update(self, *restart: str) -> None:
        node = self.find()
        self.apply_config(node)
        if node.manager == units.OLD_UNITS:  # they name the old programs
            restart = ("migrate", *{"--force"}.intersection(restart))
        elif listen := self.wanted().get("/gateway/listen"):  # as an option, it may have a low port
            restart += ("--gateway-listen", listen)
        self.command(*restart)
        self.outdated.unlink(missing_ok=True)

    def create(self, verb: str, *words: str) -> None:
        if not self.find().node:
            node_files.replace(self.applied, {pointer: [value, None]
                                              for pointer, value in self.wanted().items()})
            self.outdated.unlink(missing_ok=True)
        self.command(verb, *words, is_quiet=verb == "init")  # init prints a token

    def take_authority(self) -> None:
        adoption.take_authority(self.find(), json.load(sys.stdin))
        if not self.outdated.exists():
            self.command("restart", "control")

    def finish_adoption(self) -> None:
        adoption.finish(self.find(), keeps_peers="/cluster_nodes" in self.wanted())

    def await_sync(self) -> None:
        node = self.find()
        if node.manager == units.SUPERVISOR and units.runs_systemd():
            warn("the node does not start at boot",
                 'there: sudo loginctl enable-linger "$USER"    then run this with --migrate')
        try:
            until(lambda: members.call(node, "node.status")["in_sync"], 3 * self.patience, "sync")
        except TimedOut:
            raise Failed("the node is not in sync: "
                         + members.call(node, "node.status")["unsynced_reason"]) from None

    def facts(self) -> Json:
        node = self.find()
        facts: Json = {
            "node": node.node, "stage": node.stage, "has_joined": bool(node.authority),
            "is_byzantine": node.byzantine, "has_key": bool(node.node) and authority.has_key(node),
            "is_outdated": node.stage == COMPLETE and self.outdated.exists(),
            "is_old": adoption.is_old(self.directory), "in_sync": False, "members": {},
            "is_cut_off": False,
            "is_adopted": node.directory == self.directory and os.path.isdir(node.tls_folder)}
        with contextlib.suppress(Failed):
            if node.stage == COMPLETE:
                raft, links = members.call(node, "raft.status"), members.links_of(node)
                facts["members"] = {one: links.get(one, {}).get("address")
                                    for one in raft["voters"] + raft["learners"]}
                facts["is_cut_off"] = not raft["leader_id"] and all(
                    link["state"] != "up" for link in links.values())
                facts["in_sync"] = members.call(node, "node.status").get("in_sync", True)
        return facts


def main(directory: str, patience: str, step: str, *words: str) -> None:
    os.chdir("/")
    os.umask(0o022)
    host = HostNode(directory, int(patience))
    with contextlib.redirect_stdout(sys.stderr):
        getattr(host, step)(*words)
    say(json.dumps(host.facts()))


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except (Failed, OSError) as error:
        report(error if isinstance(error, Failed) else Failed(str(error)))
        sys.exit(1)
