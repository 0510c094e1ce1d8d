"""init, invite and join: a cluster of several machines, with one command on each.

A join has three stages, which the marker records:

  new        It fetches an id and a certificate, starts the node, and checks its links. The cluster
             does not count the node yet, so a failure undoes all of that.
  enrolling  The node may be a member, so its log stays whatever happens. The next join continues.
  complete   It has caught up, and votes if the cluster needs that.

On a machine whose node is complete, join only renews a certificate that the others refuse.
"""
from __future__ import annotations

import contextlib
import copy
import dataclasses
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import typing

from local_cluster import (addresses, authority, consent, ending, given_config, members, node_files,
                           places, programs, rolling, service_files, single_node, starting)
from local_cluster.command_line import Options, same_command, wrong_usage
from local_cluster.console import report, say, warn
from local_cluster.deployment import COMPLETE, ENROLLING, JOIN_KEY, NEW, Deployment
from local_cluster.node_files import HEADER_BYTES_MAX, Json
from local_cluster.place import DEPLOY, MAIN
from local_cluster.programs import CliFailed
from local_cluster.text_file import read_text
from local_cluster.waiting import Failed, TimedOut, ignore_signals, until

ADDRESSES_MAX = 63  # of /discovery/addresses
HELD_FRAMES_MAX = 65_536
NODES_MAX = 16  # by default: the leader sends each write to each member


@dataclasses.dataclass(frozen=True)
class Token:
    """As ringroad cert invite writes it."""
    text: str
    ip: str
    port: str
    authority: str


class FoundingOutdated(Exception):
    """The voters of a Byzantine cluster have changed since this node made its log."""


def read_token(words: list[str], options: Options) -> Token:
    if len(words) + ("--token-file" in options) > 1:
        raise wrong_usage("join takes one token: from standard input, --token-file FILE, or a word")
    path = options.get("--token-file", "-") if words in ([], ["-"]) else ""
    if path == "-" and os.isatty(0):
        print("token: ", end="", file=sys.stderr, flush=True)
    text = read_text(path) if path else words[0]
    if path == "-" and not text.strip():
        raise wrong_usage(f"join takes one token from {MAIN} invite, and standard input has none")
    found = re.fullmatch(r"\[?([0-9a-f.:]{2,45})\]?:(\d{1,5})/[0-9a-f]{32}/([0-9a-f]{64})",
                         text.strip())
    if not found and words and os.path.isfile(words[0]):
        return read_token([], {"--token-file": words[0]})
    if not found:
        raise Failed("that is not a token, or a part of it is missing",
                     f"use the whole line that {MAIN} invite prints", code=2)
    return Token(found[0], *found.groups())


def _undo(deployment: Deployment) -> None:
    """A token that has fetched a certificate works again only with the same key."""
    ending.end_quietly(deployment)
    kept = f"{deployment.directory}/{JOIN_KEY}"
    if deployment.authority:
        with contextlib.suppress(FileNotFoundError):
            service_files.copy(f"{deployment.tls_folder}/node.key", f"{kept}.new")
            os.replace(f"{kept}.new", kept)
    ending.remove(deployment, keeps_join_key=os.path.exists(kept))


def _open_earlier(deployment: Deployment) -> Deployment | None:
    """The node that is here already. One that was interrupted in its first stage is removed."""
    earlier = dataclasses.replace(deployment)
    if not os.path.isfile(earlier.marker):
        return None
    earlier.open_locked()
    # The node of an interrupted init may have taken writes.
    has_run = any(os.path.exists(path) for path in (
        earlier.log_of(f"node-{earlier.node}-dataplane"), earlier.audit_file,
        earlier.record_of(f"node-{earlier.node}-dataplane")))
    if earlier.stage != NEW or (not earlier.authority and has_run):
        return earlier
    _undo(earlier)
    return None


@contextlib.contextmanager
def _undoing_failure(deployment: Deployment) -> typing.Iterator[None]:
    try:
        yield
    except (Failed, OSError) as reason:
        if not deployment.locked:
            raise
        failed = reason if isinstance(reason, Failed) else Failed(str(reason))
        if ignore_signals():
            failed = Failed("interrupted", code=130)
        report(failed)
        if deployment.stage == NEW:
            _undo(deployment)
            warn("nothing runs here, and no cluster counts this machine")
        else:
            warn(f"node {deployment.node} may be a member already, and stays",
                 f"the same command continues; {MAIN} leave{deployment.option} undoes it")
        sys.exit(failed.code)


def _say_what_next(deployment: Deployment) -> None:
    if deployment.own_sockets not in places.known_directories():
        say(f"look at  export RINGROAD_RUNTIME_DIR={deployment.sockets}    (so that programs find "
            "the node)")
    single_node.say_manager(deployment)
    if deployment.gateway() and authority.has_key(deployment):
        say("clients  get their certificates from: "
            + f"sudo -u {places.SYSTEM_USER} " * deployment.is_system
            + "ringroad cert create --client NAME " + os.path.dirname(deployment.authority_folder))
    members.say_state(deployment)


# ---- init and invite ----

def init(deployment: Deployment, options: Options) -> int:
    earlier = _open_earlier(deployment)
    if earlier and earlier.stage == NEW:
        ending.end_quietly(earlier)
        starting.start_missing(earlier)
        members.await_in_sync(earlier)
        return _finish_init(earlier)
    options = given_config.read(options)
    is_byzantine = "--byzantine" in options
    if is_byzantine and "--restore" in options:
        raise wrong_usage("--restore: is not for --byzantine; use ringroad registry restore")
    single_node.describe(deployment, options)
    deployment.cluster = options.get("--name", deployment.cluster)
    port = single_node.choose_port(deployment, options)
    mtu = single_node.mtu_of(port, options)
    with _undoing_failure(deployment):
        single_node.make_folder(deployment)
        # A voter that lies must not be able to issue certificates for the others.
        do_voters_issue = not is_byzantine and "--single-authority" not in options
        starting.make_certificates(deployment, *["--issuer", "1"] * do_voters_issue)
        os.rename(f"{deployment.directory}/tls/node-1", deployment.tls_folder)
        single_node.create(deployment, port, mtu, {
            "name": deployment.cluster, "node_id": 1, "first_members": single_node.FIRST_MEMBERS,
            "members": [], "nodes_max": options.get("--nodes-max", NODES_MAX),
            "mode": "byzantine" if is_byzantine else "raft"}, options)
        members.await_in_sync(deployment)
        if "--restore" in options:  # joining nodes copy the settings that this one runs with
            members.await_voters(deployment)  # by then, its file has those of the backup's record
            with rolling.restarting(deployment, 1, takes_turn=False):
                pass
            members.await_in_sync(deployment)
    return _finish_init(deployment)


def _finish_init(deployment: Deployment) -> int:
    deployment.remember("stage", COMPLETE)
    starting.start_missing(deployment)
    if not authority.do_voters_issue(deployment):
        say(f"back up  {deployment.authority_folder}: it signs and renews all certificates")
    _say_what_next(deployment)
    token, advice = _make_token(deployment)
    say(f"next     {advice}:\n{token}")
    return 0


def _make_token(deployment: Deployment, ip: str = "") -> tuple[str, str]:
    """Also returns how to use it. That is not on a command line, which other users can see."""
    made = members.call(deployment, "certificate.invite", first_members=single_node.FIRST_MEMBERS)
    host, _, port = made["listen"].rpartition(":")
    config = single_node.read_config(deployment)
    own = config["local_node"]
    if not ip and config["ports"][0].get("kind") == "udp":
        ip = own.get("advertise_address", own["bind_address"])
    if not ip and host in ("0.0.0.0", "[::]"):
        try:
            ip = addresses.default().ip
        except Failed as failed:
            raise Failed(str(failed), f"{MAIN} invite --address IP{deployment.option}") from None
    address = addresses.with_port(ip, port) if ip else made["listen"]
    # A host's sockets may have no route to the network of the cards.
    command = (f"sudo {MAIN} join --device CARD --address IP/PREFIX" if deployment.card
               else f"{MAIN} join")
    name = f" (id {made['id']})" if "id" in made else ""
    return (f"{address}/{made['secret']}/{made['authority_sha256']}",
            f"within an hour, run `{command}` on the next machine, and paste this token{name}")


def _is_certificate_good(deployment: Deployment) -> bool:
    done = subprocess.run([f"{deployment.build}/{programs.CLI}", "cert", "check", "--config",
                           deployment.config_of(deployment.node)], capture_output=True, check=False)
    return done.returncode == 0


def _await_own_certificate(deployment: Deployment) -> None:
    """A node that was off for long renews it first. A new machine would refuse the old one."""
    with contextlib.suppress(TimedOut):
        until(lambda: _is_certificate_good(deployment), deployment.patience, "its certificate")


def invite(deployment: Deployment, options: Options) -> int:
    single_node.open_running(deployment, "invite")
    ip = options.get("--address", "").partition("/")[0]
    with contextlib.redirect_stdout(sys.stderr):
        # The cluster may have got such an authority after this node had joined.
        if authority.do_voters_issue(deployment) or authority.has_key(deployment):
            single_node.become_issuer(deployment, ip)
        if deployment.node not in members.issuers(deployment):
            members.await_voters(deployment)
    if not authority.has_key(deployment):
        if voters := sorted(members.issuers(deployment)):
            raise Failed(f"node {deployment.node} cannot issue certificates",
                         f"run this on the machine of node {' or '.join(map(str, voters))}")
        raise Failed(f"node {deployment.node} does not have the cluster's authority",
                     "start a node that has it. If there is none, see \"When no node can issue\" "
                     "in machines.md")
    _await_own_certificate(deployment)
    token, advice = _make_token(deployment, ip)
    if sys.stdout.isatty():
        say(f"{advice}:", sys.stderr)
    say(token)
    return 0


# ---- join ----

def join(deployment: Deployment, token: Token, options: Options) -> int:
    options = given_config.read(options)
    try:
        return _join(dataclasses.replace(deployment), token, options, may_start_over=True)
    except FoundingOutdated:
        say("again    the voters have changed meanwhile, so the node needs a new log")
        return _join(deployment, token, options, may_start_over=False)


def _join(deployment: Deployment, token: Token, options: Options, may_start_over: bool) -> int:
    earlier = _open_earlier(deployment)
    is_known = bool(earlier and authority.is_trusted(earlier, token.authority))
    if earlier and earlier.is_single and earlier.stage == COMPLETE:
        if _renew_if_refused(earlier, token):
            return 0
    elif earlier and is_known and _must_start_over(earlier, token, options):
        _undo(earlier)
        earlier = None
    if earlier and is_known:
        deployment = earlier
        say(f"continue with node {deployment.node} in {deployment.directory}")
    else:
        single_node.describe(deployment, options)
        port = single_node.choose_port(deployment, options, token.ip)
        with _undoing_failure(deployment):
            _start_new_node(deployment, token, port, options)
    with _undoing_failure(deployment):
        starting.start_missing(deployment)
        if deployment.stage != COMPLETE:
            _enroll(deployment, token, may_start_over)
        members.await_in_sync(deployment)
        if not deployment.byzantine:
            members.await_voters(deployment)
        elif deployment.stage != COMPLETE:
            _become_voter(deployment, token)
        deployment.remember("stage", COMPLETE)
        starting.start_missing(deployment)
        starting.await_heard(deployment)
    _say_what_next(deployment)
    return 0


def _renew_if_refused(deployment: Deployment, token: Token) -> bool:
    """False if the node needs no new certificate. Its data stays in any case."""
    for name in deployment.names()[:-3:-1]:
        if not deployment.runs(name):
            starting.start(deployment, name)
    if _is_certificate_good(deployment):
        with contextlib.suppress(TimedOut):
            until(lambda: members.call(deployment, "raft.status")["leader_id"],
                  min(deployment.patience, 10), "a leader")
            return False
    say(f"ask      {token.ip} for a new certificate of node {deployment.node}")
    cluster = _ask_inviter(deployment, token, "--certificate", "--renew")["cluster"]
    config = single_node.read_config(deployment)
    known = config.setdefault("discovery", {}).setdefault("addresses", [])
    # The machines that it knew may all have been replaced.
    known[:] = list(dict.fromkeys([one["address"] for one in cluster["members"]
                                   if one["node_id"] != deployment.node] + known))[:ADDRESSES_MAX]
    with rolling.stopped(deployment, [f"node-{deployment.node}-control"]):
        node_files.replace(deployment.config_of(deployment.node), config)
        deployment.is_installed = False
    starting.start_missing(deployment)
    members.await_links(deployment, {one["node_id"]: one["address"] for one in cluster["members"]
                                     if one["is_up"] and one["node_id"] != deployment.node})
    say(f"renewed  node {deployment.node} has a new certificate, and its links are up")
    voters = set(members.call(deployment, "raft.status")["voters"])
    if 2 * len(voters & members.running_nodes(deployment)) > len(voters):
        with contextlib.suppress(TimedOut):
            until(lambda: members.call(deployment, "raft.status")["leader_id"],
                  deployment.patience, "a leader")
        members.await_in_sync(deployment)
    members.say_state(deployment)
    return True


def _must_start_over(deployment: Deployment, token: Token, options: Options) -> bool:
    """Whether an interrupted join has made no member, and this token is for another id."""
    if deployment.stage != ENROLLING:
        return False
    with contextlib.suppress(CliFailed), tempfile.TemporaryDirectory(
            dir=f"{deployment.directory}/tmp") as folder:
        service_files.copy(f"{deployment.tls_folder}/node.key", f"{folder}/node.key")
        cluster = _ask_inviter(deployment, token, "--certificate", *_as_words(options, "--node-id"),
                               folder=folder)["cluster"]
        return all(one["node_id"] != deployment.node for one in (cluster, *cluster["members"]))
    return False


def _ask_inviter(deployment: Deployment, token: Token, *options: str, folder: str = "") -> Json:
    try:
        with service_files.borrowed(folder or deployment.tls_folder,
                                    f"{deployment.directory}/tmp") as keys:
            return programs.cli(deployment.build, "cluster", "enroll", "-", keys, "--timeout",
                                str(deployment.patience), *options, given=token.text)
    except CliFailed as failed:
        if failed.cli_code == CliFailed.UNREACHABLE:
            failed.mend = f"see that the node there runs, and allow TCP port {token.port} to it"
        elif failed.reason == "node_is_void":
            failed.mend = f"{DEPLOY} destroy{deployment.option}    then join with another token"
        elif failed.reason == "id_in_use" and "--replace" not in options:
            failed.mend += ". To take the place of a lost node, use --replace instead"
        elif failed.reason == "cluster_full":  # the refusal does not name the members
            failed.notes.append(f"for a further node, {failed.mend}")
            failed.notes.append("if this machine takes the place of node N, which ringroad cluster "
                                "status shows as down on any member:")
            failed.mend = same_command("--replace", "N")
        elif failed.cli_code == CliFailed.USAGE and "--node-id" in options:
            failed.mend = "upgrade the inviting node, or do not choose the node's id"
        raise


def _as_words(options: Options, *names: str) -> list[str]:
    return [word for name in names if name in options for word in (name, str(options[name]))]


def _fetch_certificate(deployment: Deployment, token: Token, options: Options) -> Json:
    """The inviting node needs some seconds to notice that a replaced node is gone."""
    def fetch() -> Json:
        return dict(_ask_inviter(deployment, token, "--certificate",
                                 *_as_words(options, "--node-id", "--replace"))["cluster"])

    if "--replace" not in options:
        return fetch()
    say(f"replace  node {options['--replace']}: it is removed, and its certificates are revoked")
    return consent.await_change(deployment, "remove", options["--replace"], fetch,
                                lambda failed: failed.cli_code in (failed.DENIED, failed.USAGE))


def _start_new_node(deployment: Deployment, token: Token, port: single_node.Port,
                    options: Options) -> None:
    single_node.make_folder(deployment)
    deployment.remember("authority", token.authority)
    key = f"{deployment.tls_folder}/node.key"
    os.mkdir(os.path.dirname(key), 0o700)
    with contextlib.suppress(FileNotFoundError):
        shutil.copy(f"{deployment.directory}/{JOIN_KEY}", key)
    say(f"ask      {token.ip} for a node id and a certificate")
    try:
        cluster = _fetch_certificate(deployment, token, options)
    except CliFailed as failed:
        if failed.cli_code == CliFailed.DENIED and not failed.reason:
            deployment.authority = ""  # no token is bound to a new key
        raise
    for member in cluster["members"]:
        if member["address"] == options.get("--advertise", port.ip):
            raise Failed(f"{member['address']} is the address of node {member['node_id']}, which "
                         "is still a member. If this machine takes its place, that node's data and "
                         "access have to go first", same_command("--replace",
                                                                 str(member["node_id"])))
    mtu = single_node.mtu_of(port, options, cluster["mtu"])
    single_node.create(deployment, port, mtu, cluster, options)
    _copy_settings(deployment, _settings_for(cluster, mtu, options.get("--zone", "")))
    members.await_links(deployment, {member["node_id"]: member["address"]
                                     for member in cluster["members"] if member["is_up"]})


def _settings_for(cluster: Json, mtu: int, zone: str) -> Json:
    """The shared settings, and what they require of this node."""
    settings: Json = copy.deepcopy(cluster["settings"])
    limits = settings.get("limits", {})
    if "held_frames" in limits and mtu < cluster["mtu"]:
        # Smaller packets split the longest message into more frames.
        needed = limits["held_frames"] * cluster["mtu"] // (mtu - HEADER_BYTES_MAX)
        limits["held_frames"] = min(needed, HELD_FRAMES_MAX)
    if settings.get("consensus", {}).get("quorum_zones", 1) > 1:
        # A configuration must list nodes in that many zones.
        settings["cluster_nodes"] = [
            {"node_id": one["node_id"], "zone": one["zone"],
             "endpoints": [{"address": one["address"]}]} for one in cluster["members"]]
        if not zone:
            warn("the cluster commits by zones, and this node is in none",
                 "set /local_node/zone in its file, or join with --zone NAME")
    return settings


def _copy_settings(deployment: Deployment, settings: Json) -> None:
    """Restarts the node with them, before it becomes a member."""
    path = deployment.config_of(deployment.node)
    config = json.loads(read_text(path))
    if (wanted := given_config.merged(config, settings)) == config:
        return
    say(f"copy     the cluster's settings: {', '.join('/' + key for key in sorted(settings))}")
    ending.end_all(deployment)
    node_files.replace(path, wanted)
    programs.run([f"{deployment.build}/{programs.CLI}", "config", "check", path],
                 "the cluster's settings do not fit this node",
                 "install the release that the inviting node runs, or choose another --mtu")
    starting.start_missing(deployment)


def _ask_for_change(deployment: Deployment, token: Token, change: str) -> bool:
    """A token may end while a Byzantine node waits. The voters can make the change without it."""
    try:
        return bool(_ask_inviter(deployment, token, *["--promote"] * (change == "promote")))
    except CliFailed as failed:
        if not deployment.byzantine or failed.cli_code not in (failed.DENIED, failed.UNREACHABLE):
            raise
        needed = consent.Needed.of_all(change, deployment.node,
                                       members.call(deployment, "raft.status"))
        needed.notes.append(f"the inviting node has not asked for it: {failed}")
        raise needed from None


def _enroll(deployment: Deployment, token: Token, may_start_over: bool) -> None:
    may_be_added = deployment.stage != NEW
    deployment.remember("stage", ENROLLING)
    if deployment.byzantine:
        for offer in members.call(deployment, "raft.status")["byzantine"]["offered_keys"]:
            if offer["node_id"] == deployment.node:
                say(f"key      of node {deployment.node} begins with {offer['key_begins_hex']}")

    def is_member() -> bool:
        status = members.call(deployment, "raft.status")
        # Under Raft, a leader writes to members only.
        return bool(deployment.node in status["voters"] + status["learners"]
                    if deployment.byzantine else status["leader_id"])

    def is_final(failed: CliFailed) -> bool:
        nonlocal may_be_added
        if failed.reason == "outdated_founding" and may_start_over and not is_member():
            deployment.remember("stage", NEW)
            deployment.unlock()
            raise FoundingOutdated
        if failed.cli_code == CliFailed.DENIED and not may_be_added:
            deployment.remember("stage", NEW)
            return True
        may_be_added = True
        return False

    consent.await_change(deployment, "add", deployment.node, lambda: is_member()
                         or _ask_for_change(deployment, token, "add"), is_final)
    say(f"member   node {deployment.node} is added, and catches up")


def _become_voter(deployment: Deployment, token: Token) -> None:
    """For the Byzantine mode, where no leader promotes. The request also uses the token up."""
    def is_settled() -> bool:
        voters = members.call(deployment, "raft.status")["voters"]
        return deployment.node in voters or len(voters) >= starting.VOTERS_MAX

    def attempt() -> bool:
        try:
            _ask_for_change(deployment, token, "promote")
        except (CliFailed, consent.Needed):
            if not is_settled():
                raise
        return is_settled()

    consent.await_change(deployment, "promote", deployment.node, attempt)
