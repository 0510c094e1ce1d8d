"""The command line of deploy_distributed.sh: its commands, its options and their values.

An unknown word is wrong usage, and so is an option that the command does not use.
"""
from __future__ import annotations

import argparse
import difflib
import functools
import ipaddress
import os
import re
import shlex
import sys
import textwrap
import typing

from local_cluster import places
from local_cluster.console import say
from local_cluster.place import BUILD, DEPLOY, IS_INSTALLED, MAIN, MAIN_COMMANDS
from local_cluster.waiting import Failed

Options = dict[str, typing.Any]  # those that were given, by name; a flag is True
Kind = typing.Union[range, str, tuple[str, ...]]  # of a value; a tuple has the allowed words
A_NAME, A_PATH, A_WORD, AN_ADDRESS, AN_IP, AN_ENDPOINT, A_FLAG = (
    "name", "path", "word", "address", "ip", "endpoint", "flag")
SHOWN_MAX = 120  # characters at each end of a refusal
PATH_MAX = 4096
COMMANDS = ("deploy", "status", "logs", "stop", "start", "restart", "destroy", "lie", "init",
            "join", "invite", "leave", "migrate")
SUMMARIES = {
    "init": "start a cluster with this machine's node; prints the next command",
    "join [TOKEN]": "add this machine to a cluster; it asks for the token, or reads standard "
                    "input. Run it again to resume. On a machine that has its node, renew an "
                    "expired certificate",
    "invite": "on a voter: print another token, valid for one machine and one hour",
    "leave": "take this machine's node out of its cluster, revoke its certificates, then remove it",
    "migrate": "give this machine's node the files and units of a new one",
    "deploy --cluster-size N": "start N nodes on this machine, with a fabric as their network",
    "deploy --hosts FILE": "one node on each host, by ssh; a later run updates only what changed",
    "status": "one line per node; exits with 5 if a process is dead or halted",
    "logs NODE [WHICH]": "print the end of a node's logs",
    "stop NODE [WHICH]": "stop a node; its data is kept",
    "start [NODE [WHICH]]": "start a node; without NODE, start everything that has crashed",
    "restart NODE [WHICH]": "stop a node and start it again",
    "restart --rolling": "restart all nodes one at a time, while the cluster keeps serving",
    "restart --device CARD": "move this machine's node from its socket to a network card",
    "lie NODE": "after deploy --byzantine: restart it as a member that lies, in the ways that "
                "$RINGROAD_LIES lists (default: all); undo with restart NODE",
    "destroy": "stop all processes and remove everything that deploy created"}
ALL = "all commands"
# By the commands that take them: each option, the kind of its value, and its help.
OPTIONS: dict[str, list[tuple[str, Kind, str]]] = {"init, join, invite, restart": [
    ("--address IP", AN_ADDRESS, "this machine's address; with --device, the card's own IP/PREFIX; "
     "for invite, where the new machine reaches this one"),
], "init, join, restart": [
    ("--advertise IP", AN_IP, "behind NAT: the address at which other machines reach this one"),
    ("--gateway-listen ADDRESS:PORT", AN_ENDPOINT,
     "serve NATS clients there, with TLS; the certificate renews itself"),
    ("--zone NAME", A_NAME, "this machine's zone"),
    ("--region NAME", A_NAME, "this machine's region"),
    ("--device CARD", A_WORD, "bypass the kernel: bind this card or 802.3ad bond, and reserve "
     "hugepages (needs root)"),
    ("--driver-arguments KEY=VALUE,...", A_WORD, "with --device: options for its DPDK driver"),
    ("--gateway IP", AN_ADDRESS, "with --device: the router toward nodes in other networks"),
    ("--mtu BYTES", range(576, 9001), "the largest packet (default: 1500, or the cluster's)"),
], "init, join": [
    ("--config FILE", A_PATH, "a node's configuration, or a part of one, to override the generated "
     "one; join takes shared settings from the cluster"),
    ("--io-lcores N", ("auto", *map(str, range(1, 17))), "how many threads move packets: 1 "
     "(default) to 16, or auto for the card's line rate"),
    ("--poll", A_FLAG, "those threads never sleep; each needs a CPU of its own"),
], "init": [
    ("--nodes-max N", range(2, 65), "how many nodes the cluster may grow to (default: 16)"),
    ("--single-authority", A_FLAG, "only this machine can invite and renew, instead of each voter"),
], "join": [
    ("--token-file FILE", A_WORD, "read the token from this file; - is standard input"),
    ("--node-id NODE", range(1, 65), "the new node's id, which must never have been in use"),
    ("--replace NODE", range(1, 65), "remove that lost or wiped member, revoke it, take its place"),
], "deploy, init": [
    ("--name NAME", A_NAME, "the cluster's name (default: ringroad)"),
    ("--byzantine", A_FLAG, "consensus survives members that lie: 1 of 4 nodes, 2 of 7"),
    ("--restore FILE", A_PATH, "start with the keys and streams saved by ringroad cluster backup"),
], "deploy, init, join": [
    ("--build DIR", A_PATH, f"where programs are (default: {BUILD if IS_INSTALLED else 'build'})"),
], "deploy": [
    ("--cluster-size N", range(1, 65), "how many nodes, from 1 to 64"),
    ("--threads T", range(1, 1025), "I/O threads per node; prints the actual number, and why"),
    ("--huge-pages P", range(1_000_000), "ensure that P hugepages of 2 MB are free (needs root); "
     "nodes can run without them; destroy releases the added pages"),
    ("--plain", A_FLAG, "frames are NOT encrypted: for benchmarks"),
    ("--enable-tls", A_FLAG, "frames are encrypted (the default)"),
    ("--without-control", A_FLAG, "no control processes: no CLI, no metrics, and plain frames"),
    ("--discover", A_FLAG, "configure no peers: the nodes find each other by multicast"),
    ("--fabric KIND", ("memif", "vhost"), "the switch's ports: memif (default); or vhost, where "
     "the nodes' ports are of kind nic, on DPDK's virtual cards"),
], "deploy --hosts": [
    ("--hosts FILE", A_PATH, "lists the hosts; --build, --byzantine and --name apply too"),
    ("--certificates DIR", A_PATH, "to upgrade from 0.5.0: where its authority is (default: "
     "certificates, next to the hosts file)"),
    ("--ssh-config FILE", A_PATH, "for ssh -F: ports, keys, jump hosts"),
    ("--first-members IDS", A_WORD, "has no effect any more"),
    ("--migrate", A_FLAG, "also run migrate on each host"),
], "restart, destroy, leave, migrate, deploy --hosts": [
    ("--force", A_FLAG, "restart --rolling, deploy --hosts: stop a node even if another member "
     "lacks a quorum, log entries or copies of streams. restart: accept an edited file that cuts "
     "the node off from its cluster. destroy, leave: delete the last copy of the data, unasked. "
     "migrate: do not wait for a healthy cluster"),
], "restart": [
    ("--rolling", A_FLAG, "one node at a time; after init or join, this machine's, in its turn"),
], "logs": [
    ("--follow", A_FLAG, "keep printing until ctrl-C"),
], "status": [
    ("--json", A_FLAG, "one JSON object, for scripts"),
], ALL: [
    ("--directory DIR", A_PATH, "the deployment's directory (default: deployment in "
     f"$RINGROAD_RUNTIME_DIR, else in {places.user_directory(os.getuid())}; init and join use "
     "~/.local/state/ringroad, or for root the packages' places)"),
    ("--patience SECONDS", range(1, 3601), "timeout for a process to become ready or to stop "
     "(default: 20); the startup timeout is this long for every 16 nodes"),
    ("--dry-run", A_FLAG, "print each step, change nothing")]}
TAKERS = {row[0].split()[0]: commands for commands, rows in OPTIONS.items() for row in rows}
ABOUT = """\
Runs a cluster on several machines, or on this one. It needs no spare NIC, hugepages or root."""
PORTS = "For init and join, allow TCP port 8801, and UDP ports 8801 and 8899."
WORDS = f"""\
NODE is a node's number, "fabric" or "all"; WHICH is "dataplane", "control" or "gateway" (default:
all). After init or join, NODE may be left out, and "all" means only this machine's node.
{PORTS}"""
EPILOG = f"""\
Examples:
  {MAIN} init
  {MAIN} deploy --cluster-size 3
  {DEPLOY} stop 2 control
  {DEPLOY} status
  {DEPLOY} destroy

Exit codes: 0 done, 1 failed, 2 wrong usage, 3 no such deployment or node, 5 (status) a process
that should be running is not."""


def wrong_usage(text: str) -> Failed:
    """A very long word loses its middle."""
    if len(text) > 2 * SHOWN_MAX:
        text = f"{text[:SHOWN_MAX]}...{text[-SHOWN_MAX:]}"
    return Failed(text, f"{DEPLOY} --help lists what it takes", code=2)


def read_number(text: str, allowed: range) -> int | None:
    """None when the text is no such number."""
    is_number = re.fullmatch(r"[1-9][0-9]{0,5}|0", text)
    return int(text) if is_number and int(text) in allowed else None


def _read_value(option: str, kind: Kind, text: str) -> int | str:
    if isinstance(kind, range):
        number = read_number(text, kind)
        if number is None:
            raise wrong_usage(f'{option}: "{text}" is not a number from {kind[0]} to {kind[-1]}')
        return number
    if isinstance(kind, tuple):
        if text not in kind:
            raise wrong_usage(f'{option}: "{text}" is not one of: {" ".join(kind)}')
        return text
    if kind == A_NAME and not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._-]{0,62}", text):
        raise wrong_usage(f'{option}: "{text}" is not 1 to 63 letters, digits, dots and dashes')
    if kind == AN_ENDPOINT:
        found = re.fullmatch(r"(?:([0-9.]+)|\[([0-9a-fA-F:.]+)\]):([0-9]{1,5})", text)
        if not found or not read_number(found[3], range(1, 65536)):
            raise wrong_usage(f'{option}: "{text}" is not an address and port, like 0.0.0.0:4222')
        _read_value(option, AN_IP, found[1] or found[2])
    if kind in (AN_ADDRESS, AN_IP):
        try:
            address = ipaddress.ip_interface(text if kind == AN_ADDRESS
                                             else ipaddress.ip_address(text))
        except ValueError:
            raise wrong_usage(f'{option}: "{text}" is not an IP address') from None
        return str(address if "/" in text else address.ip)
    if not text:
        raise wrong_usage(f"{option} takes a value")
    if len(text) >= PATH_MAX:
        raise wrong_usage(f'{option}: "{text}" is too long for a path')
    return text if kind != A_PATH else "/" + os.path.abspath(text).lstrip("/")


class _Parser(argparse.ArgumentParser):
    def __init__(self, **texts: typing.Any) -> None:
        super().__init__(add_help=False, allow_abbrev=False, argument_default=argparse.SUPPRESS,
                         formatter_class=lambda prog: argparse.RawDescriptionHelpFormatter(
                             prog, max_help_position=27, width=100), **texts)

    def add_options(self, command: str = "") -> None:
        """Those of that command, or all of them under their headings."""
        for takers, rows in OPTIONS.items():
            group = self if command else self.add_argument_group(f"Options of {takers}")
            for usage, kind, text in rows if not command or _takes(command, takers) else ():
                name, _, metavar = usage.partition(" ")
                value: Options = {"action": "store_true"} if kind == A_FLAG else {
                    "metavar": metavar, "type": functools.partial(_read_value, name, kind)}
                group.add_argument(name, dest=name, help=text.replace("%", "%%"), **value)

    def error(self, message: str) -> typing.NoReturn:
        raise wrong_usage(re.sub("^argument (.*): expected one.*", r"\1 takes a value", message))


def _takes(command: str, takers: str) -> bool:
    return takers == ALL or command in re.split("[, ]+", takers)


def help_of(command: str) -> str:
    """init, join, invite and leave have their own. All other commands share one."""
    if command in MAIN_COMMANDS and command != "deploy":
        usage = next(usage for usage in SUMMARIES if usage.split()[0] == command)
        parser = _Parser(usage=f"{MAIN} {usage} [options]",
                         description=textwrap.fill(SUMMARIES[usage], 100),
                         epilog=PORTS if command in ("init", "join") else None)
        parser.add_options(command)
    else:
        parser = _Parser(usage=f"{DEPLOY} COMMAND [options]", description=ABOUT, epilog=EPILOG)
        group = parser.add_argument_group("COMMAND is one of")
        for usage, summary in SUMMARIES.items():
            group.add_argument(usage, help=summary)
        parser.add_argument_group(description=WORDS)
        parser.add_options()
    return parser.format_help().rstrip()


def parse(arguments: list[str]) -> tuple[list[str], Options]:
    """Returns the command with its words, and the options. Handles --help itself."""
    parser = _Parser()
    parser.add_argument("-h", "--help", action="store_true")
    parser.add_options()
    found, words = parser.parse_known_args(arguments)
    options = vars(found)
    if "help" in options:
        say(help_of(words[0] if words else ""))
        sys.exit(0)
    for word in words:
        if word.startswith("-") and word != "-":
            raise wrong_usage(f'"{word}" is not an option'
                              + _did_you_mean(word.partition("=")[0], [*TAKERS, "--help"]))
    if not words and options.keys() & {"--cluster-size", "--hosts"}:
        words.append("deploy")  # so that "ringroad deploy" need not repeat the word
    command = words[0] if words else ""
    if command and command not in COMMANDS:
        raise wrong_usage(f'"{command}" is not a command{_did_you_mean(command, COMMANDS)} '
                          f"(one of: {' '.join(COMMANDS)})")
    for option, value in options.items():
        if value == []:  # what argparse makes of --name=--
            raise wrong_usage(f"{option} takes a value")
        if not _takes(command, TAKERS[option]):
            raise wrong_usage(f"{option}: is for {TAKERS[option]}")
    return words, options


def _did_you_mean(word: str, candidates: typing.Iterable[str]) -> str:
    near = difflib.get_close_matches(word, candidates, 1)
    return f'; did you mean "{near[0]}"?' if near else ""


def as_this_user(command: str) -> str:
    return "sudo " * (os.geteuid() == 0 and "SUDO_UID" in os.environ) + command


def same_command(*more: str, without: typing.Container[str] = ()) -> str:
    """For advice. `without` has options that take no value."""
    words = [word for word in sys.argv[1:] if word not in without]
    program = MAIN if words and words[0] in MAIN_COMMANDS else DEPLOY
    return as_this_user(f"{program} {shlex.join([*words, *more])}")


def check_directory(path: str) -> None:
    """Printed commands contain the path, so it needs no escapes. A socket's path has 107 bytes."""
    if not re.fullmatch(r"/[][A-Za-z0-9/._@+,:= ~-]*", path):
        raise wrong_usage(f'--directory: "{path}" has characters besides letters, digits and '
                          "/._@+,:=~-")
    if len(f"{path}/node-64-control.sock") > 107:
        raise wrong_usage(f"--directory: {path} is too long for sockets in it (at most 86 bytes)")
