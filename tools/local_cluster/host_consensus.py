"""Founds the consensus of deploy --hosts, or adds hosts to the one that exists.

Invariant: once a member has run, new logs name the same first members as its own, and are never a
majority of those. So they cannot elect a leader among themselves.
"""
import json
import os
import re
import typing

from local_cluster import membership, programs, sync
from local_cluster.command_line import Options, wrong_usage
from local_cluster.console import say, warn
from local_cluster.host_files import HostFiles
from local_cluster.hosts import Host
from local_cluster.node_files import Json
from local_cluster.waiting import Failed, TimedOut, until

Facts = dict[str, list[str]]  # what on_host.sh has seen


def _ids(nodes: typing.Iterable[int]) -> str:
    return ",".join(map(str, sorted(nodes)))


class HostConsensus:
    """The constructor decides, and changes no host. `seen` lacks those that did not answer."""

    def __init__(self, files: HostFiles, seen: dict[int, Facts], options: Options) -> None:
        self.files, self.seen, self.seconds = files, seen, 3 * options.get("--patience", 20)
        self.hosts = {host.node: host for host in files.hosts}
        self.with_log = [node for node in sorted(seen) if seen[node]["log"]]
        self.founding = seen[self.with_log[0]]["founding"] if self.with_log else []
        wants_byzantine = "--byzantine" in options or any(
            config.get("consensus", {}).get("mode") == "byzantine"
            for config in files.configs.values())
        if wants_byzantine and self.with_log and not self.founding:
            raise Failed("--byzantine: this cluster agrees by Raft, and cannot change its mode",
                         code=2)
        self.is_byzantine = wants_byzantine or bool(self.founding)
        starts_over = "--force" in options and not self.with_log and not any(
            facts["runs"] for facts in seen.values())
        self.has_run = not starts_over and any(facts["logs"] for facts in seen.values())
        others = [node for node, host in sorted(self.hosts.items())
                  if node not in self.with_log and files.log_folder(host)]
        outsiders = [node for node, facts in seen.items()
                     if self.has_run and facts["logs"] and not facts["first"]]
        self.members = membership.choose_members(self.with_log, others, outsiders,
                                                 self.is_byzantine)
        self.new = [node for node in self.members if node in seen and node not in self.with_log]
        for node in self.members:
            files.add_consensus(self.hosts[node], self.is_byzantine)
        self.first = self._find_first(options) if self.with_log else membership.choose_founders(
            self.members, self.is_byzantine)
        self.joining = [node for node in self.members if node in seen and (
            seen[node]["joining"] if node in self.with_log
            else self.has_run or node not in self.first)]
        if self.new:
            self._check_new_logs()

    def _find_first(self, options: Options) -> set[int]:
        """Empty if no host knows them."""
        if self.is_byzantine:
            return set(_voter_lines(self.founding))
        known = {}
        for node in self.with_log:
            facts = self.seen[node]
            stored = json.loads("".join(facts["inspect"]) or "{}").get("configuration", {})
            if facts["first"] or (stored.get("index") == 0 and stored["voters"]):
                known[node] = facts["first"][0] if facts["first"] else _ids(stored["voters"])
        if len(set(known.values())) > 1:
            warn("the hosts' logs have different first members: "
                 + "; ".join(f"node {node} has {ids}" for node, ids in known.items()),
                 "stop the nodes that came later, and move their log directories away")
            if self.new:
                raise Failed("no further log is made, and nothing was changed")
            return set()
        text = next(iter(known.values()), options.get("--first-members", ""))
        if not re.fullmatch(r"(\d\d?(,\d\d?)*)?", text):
            raise wrong_usage(f'--first-members: "{text}" is not a list such as 1,2,3')
        return {int(node) for node in text.split(",") if node}

    def _check_new_logs(self) -> None:
        lost = self.first.intersection(self.new + self.joining)
        if self.has_run and not self.with_log:
            raise Failed("nodes have run on these hosts, and none shows a log. New logs could "
                         "found a second cluster, so nothing was changed",
                         "check /consensus/directory and its mount. To start over with an empty "
                         "cluster, stop all nodes and add --force")
        if not self.first:
            raise Failed("no host has a record of the cluster's first members, which a new log "
                         "needs", "name them, as in --first-members 1,2,3", code=2)
        if self.is_byzantine and not all(
                self.files.gets_certificate(self.hosts[node]) for node in self.new):
            raise Failed("--byzantine: needs the members' keys in --certificates",
                         "leave /security/tls/directory out of the configurations", code=2)
        if self.has_run and lost and (self.is_byzantine or 2 * len(lost) > len(self.first)):
            raise Failed(f"first members have lost their logs: {_ids(lost)}. With empty ones they "
                         "could found a second cluster, so nothing was changed",
                         "remove them by ringroad cluster remove, and give their hosts new numbers")
        if self.has_run or not (away := self.hosts.keys() - self.seen.keys()):
            return
        # Only a first deployment has no certificates yet. Its first host would have the oldest log.
        is_first_run = not os.path.isdir(self.files.certificates) and min(self.hosts) in lost and (
            not any(facts["node"] for facts in self.seen.values()))
        has_majority = 2 * len(lost) > len(self.first) and 2 * len(self.new) > len(self.members)
        if not is_first_run or self.is_byzantine or not has_majority:
            raise Failed(f"a cluster may exist on the hosts that do not answer ({_ids(away)}), so "
                         "none is founded", "run this again when all of them answer")

    def ask(self, node: int, *words: str) -> tuple[int, Json]:
        return self.hosts[node].ask(*words, "--node", self._socket_of(node))

    def status_of(self, node: int) -> tuple[int, Json]:
        return self.ask(node, "raft", "status")

    def _socket_of(self, node: int) -> str:
        return str(self.files.configs[node]["control"]["socket"])

    def _await_leader(self) -> Json:
        """The status at a voter that has a leader."""
        def find() -> Json:
            statuses = (self.status_of(node)[1] for node in self.members if node in self.seen)
            return next((status for status in statuses if status.get("leader_id")
                         and status["node_id"] in status["voters"]), {})
        return until(find, self.seconds, "a leader, which the new members need")

    def _change(self, verb: str, node: int) -> None:
        """In the Byzantine mode, each request but the last needed one ends with an error."""
        failure = Failed(f"no voter can {verb} node {node}")
        for voter in self._await_leader()["voters"]:
            try:
                if voter in self.seen and voter != node:
                    return self.hosts[voter].command("cluster", verb, str(node), "--node",
                                                     self._socket_of(voter))
            except Failed as failed:
                failure = failed
        raise failure

    def _format(self, host: Host, role: str) -> None:
        folder = self.files.log_folder(host)
        if self.is_byzantine:
            host.run("format-byzantine", folder, "\n".join(self.founding), f"{host.directory}/tls",
                     role)
        else:
            host.run("format", folder, _ids(self.first), self.files.cluster, role)

    def make_first_logs(self) -> None:
        if self.is_byzantine and not self.founding:
            done = programs.run(programs.found(self.files.build, self.files.certificates,
                                               sorted(self.first), "--cluster", self.files.cluster),
                                "the cluster cannot be founded", "")
            self.founding = done.stdout.splitlines()
            say(f"agree    in the Byzantine mode: {done.stderr.strip()}")
        for node in self.with_log:
            if self.first and not self.is_byzantine and not self.seen[node]["first"]:
                self.hosts[node].run("record", _ids(self.first))
        for node in self.new:
            if node not in self.joining:
                self._format(self.hosts[node], "first")

    def make_later_logs(self) -> None:
        """The cluster must run. A member without a log may have lost votes: it is removed first."""
        for node in (node for node in self.new if node in self.joining):
            status = self._await_leader()
            if node in status["voters"] + status["learners"]:
                if self.is_byzantine:
                    raise Failed(f"member {node} has lost its log", "give its host a new number")
                say(f"{self.hosts[node].name}: has no log, so it is removed and added again")
                self._change("remove", node)
            if self.is_byzantine:
                self._name_present_voters(status["voters"])
            self._format(self.hosts[node], "joining")

    def _name_present_voters(self, voters: list[int]) -> None:
        lines = _voter_lines(self.founding + [f"voter {line}" for facts in self.seen.values()
                                              for line in facts["voter"]])
        if unknown := set(voters) - lines.keys():
            raise Failed(f"no host has told the keys of these voters: {_ids(unknown)}")
        self.founding = [line for line in self.founding if not line.startswith("voter ")] + [
            lines[node] for node in voters]

    def add_joining(self) -> None:
        """All become learners first: a promotion would outdate the others' Byzantine founding."""
        for node in self.joining:
            status = self._await_leader()
            if node not in status["voters"] + status["learners"]:
                self._change("add", node)
        for node in self.joining:
            commit = self._await_leader()["commit_index"]
            try:
                until(lambda: not sync.reason_of(self.status_of(node)[1], commit), self.seconds,
                      "the log", report=lambda _: say(f"         node {node} catches up"))
            except TimedOut:
                raise Failed(f"{self.hosts[node].name}: has not caught up, and does not vote yet",
                             "run this again") from None
            if self.is_byzantine:
                self._change("promote", node)
        if self.joining and not self.is_byzantine:
            membership.promote_as_needed(self._await_leader(), self.seen,
                                         lambda node: self._change("promote", node))
        for node in self.joining:
            self.hosts[node].run("joined")
            say(f"{self.hosts[node].name}: added")


def _voter_lines(founding: list[str]) -> dict[int, str]:
    return {int(line.split()[1]): line for line in founding if line.startswith("voter ")}
