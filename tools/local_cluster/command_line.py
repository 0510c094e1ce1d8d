"""The command line of deploy_distributed.sh: its commands, its options and their values.

An unknown word is wrong usage, and so is an option that the command does not use.
"""
from __future__ import annotations

import difflib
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

HELP = f"""\
usage: {DEPLOY} COMMAND [options]

Runs a cluster on several machines, or on this one. It needs no spare NIC, hugepages or root.

  init                       start a cluster with this machine's node; prints the next command
  join TOKEN                 add this machine to that cluster; run it again to resume. On a
                             machine that has its node, renew an expired certificate
  invite                     on a voter: print another token, valid for one machine and one hour
  leave                      take this machine's node out of its cluster, revoke its certificates,
                             then remove it
  restart --device CARD      move this machine's node from its socket to a network card
  migrate                    give a node of release 0.4.0 the files and units of a new one

  deploy --cluster-size N    start N nodes (1 to 64) on this machine, with a fabric as their network
  deploy --hosts FILE        one node on each host that the file lists, by ssh; a later run
                             updates only what changed
  status                     one line per node; exits with 5 if a process is dead or halted
  logs NODE [WHICH]          print the end of a node's logs
  stop NODE [WHICH]          stop a node; its data is kept
  start [NODE [WHICH]]       start a node; without NODE, start everything that has crashed
  restart NODE [WHICH]       stop a node and start it again
  restart --rolling          restart all nodes one at a time, while the cluster keeps serving.
                             After init or join: this machine's node, when it has its turn
  lie NODE                   after deploy --byzantine: restart it as a member that lies, in the
                             ways that $RINGROAD_LIES lists (default: all); undo with restart NODE
  destroy                    stop all processes and remove everything that deploy created

NODE is a node's number, "fabric" or "all"; WHICH is "dataplane", "control" or "gateway" (default:
all).
After init or join, NODE may be left out, and "all" means only this machine's node.

Options of init and join, besides --build. Allow TCP port 8801, and UDP ports 8801 and 8899
  --address IP        this machine's address; with --device, the card's own IP/PREFIX;
                      for invite, where the new machine reaches this one
  --advertise IP      behind NAT: the address at which the other machines reach this one
  --gateway-listen ADDRESS:PORT
                      serve NATS clients there, with TLS; the certificate renews itself
  --zone NAME, --region NAME
                      where this machine is. restart also takes these and the three above
  --device CARD       bypass the kernel: bind this card, and reserve hugepages (needs root)
  --driver-arguments KEY=VALUE,...
                      with --device: options for the card's DPDK driver
  --gateway IP        with --device: the router toward nodes in other networks
  --mtu BYTES         the largest packet (default: 1500, or the cluster's)
  --name NAME         init: the cluster's name
  --nodes-max N       init: how many nodes the cluster may grow to (default: 16)
  --token-file FILE   join: read the token from this file; - is standard input
  --replace NODE      join: remove that lost or wiped member, revoke it, and take its place
  --restore FILE      init: start with the keys and streams saved by ringroad cluster backup
  --single-authority  init: only this machine can invite and renew, instead of each voter
Options of deploy
  --threads T         I/O threads per node; prints the actual number and what limits it
  --huge-pages P      ensure that P hugepages of 2 MB are free (needs root); nodes can run without
                      them; destroy releases the added pages
  --plain             frames are NOT encrypted: for benchmarks
  --enable-tls        frames are encrypted (the default)
  --byzantine         consensus survives members that lie: 1 of 4 nodes, 2 of 7
  --restore FILE      start with the keys and streams saved by ringroad cluster backup
  --name NAME         the cluster's name (default: ringroad)
  --build DIR         where the programs are (default: {BUILD if IS_INSTALLED else "build"})
  --without-control   nodes without a control process: no CLI, no metrics, and plain frames
  --discover          configure no peers: the nodes find each other by multicast
  --fabric KIND       the switch's ports: memif (default); or vhost, where the nodes' ports are of
                      kind nic, on DPDK's virtual cards
Options of deploy --hosts, besides --build, --byzantine and --name
  --certificates DIR  holds a directory node-N for each node; created if missing (default:
                      certificates, next to the hosts file)
  --ssh-config FILE   for ssh -F: ports, keys, jump hosts
  --first-members IDS the initial members, such as 1,2,3, if the cluster has no record of them
  --migrate           give root's nodes of release 0.4.0 the packaged user, files and units
Options of all commands
  --directory DIR     the deployment's directory (default: deployment in
                      $RINGROAD_RUNTIME_DIR, else in {places.user_directory(os.getuid())};
                      init and join use ~/.local/state/ringroad, or for root the packages' places)
  --patience SECONDS  timeout for a process to become ready or to stop (default: 20); the startup
                      timeout is this long for every 16 nodes
  --dry-run           print each step, change nothing
  --force             restart --rolling, deploy --hosts: stop a node even if another member lacks
                      a quorum, log entries or copies of streams. restart: accept an edited file
                      that cuts the node off from its cluster. destroy, leave: delete the
                      cluster's last issuing key too. migrate: do not wait for a healthy cluster
  --follow            logs: keep printing until ctrl-C
  --json              status: one JSON object, for scripts

Examples
  {MAIN} init
  {MAIN} deploy --cluster-size 3
  {DEPLOY} stop 2 control
  {DEPLOY} status
  {DEPLOY} destroy

Exit codes: 0 done, 1 failed, 2 wrong usage, 3 no such deployment or node, 5 (status) a process
that should be running is not.
"""
COMMANDS = ("deploy", "status", "logs", "stop", "start", "restart", "destroy", "lie", "init",
            "join", "invite", "leave", "migrate")
A_NAME, A_DIRECTORY, AN_ADDRESS, A_WORD, A_FLAG = "name", "directory", "address", "word", ""
AN_IP, AN_ENDPOINT = "ip", "endpoint"
Kind = typing.Union[range, str, tuple[str, ...]]  # a tuple has the allowed words
# By name: the commands that take the option ("" for all), and the kind of its value.
OPTIONS: dict[str, tuple[str, Kind]] = {
    "--cluster-size": ("deploy", range(1, 65)),
    "--huge-pages": ("deploy", range(0, 1_000_000)),
    "--threads": ("deploy", range(1, 1025)),
    "--enable-tls": ("deploy", A_FLAG),
    "--plain": ("deploy", A_FLAG),
    "--byzantine": ("deploy", A_FLAG),
    "--restore": ("deploy init", A_DIRECTORY),
    "--name": ("deploy init", A_NAME),
    "--build": ("deploy init join", A_DIRECTORY),
    "--without-control": ("deploy", A_FLAG),
    "--discover": ("deploy", A_FLAG),
    "--fabric": ("deploy", ("memif", "vhost")),
    "--hosts": ("deploy", A_DIRECTORY),
    "--certificates": ("deploy", A_DIRECTORY),
    "--ssh-config": ("deploy", A_DIRECTORY),
    "--first-members": ("deploy", A_WORD),
    "--address": ("init join invite restart", AN_ADDRESS),
    "--device": ("init join restart", A_WORD),
    "--driver-arguments": ("init join restart", A_WORD),
    "--gateway": ("init join restart", AN_ADDRESS),
    "--mtu": ("init join restart", range(576, 9001)),
    "--nodes-max": ("init", range(2, 65)),
    "--token-file": ("join", A_WORD),
    "--zone": ("init join restart", A_NAME),
    "--region": ("init join restart", A_NAME),
    "--advertise": ("init join restart", AN_IP),
    "--gateway-listen": ("init join restart", AN_ENDPOINT),
    "--replace": ("join", range(1, 65)),
    "--single-authority": ("init", A_FLAG),
    "--migrate": ("deploy", A_FLAG),
    "--directory": ("", A_DIRECTORY),
    "--patience": ("", range(1, 3601)),
    "--dry-run": ("", A_FLAG),
    "--follow": ("logs", A_FLAG),
    "--json": ("status", A_FLAG),
    "--rolling": ("restart", A_FLAG),
    "--force": ("", A_FLAG),
    "--help": ("", A_FLAG),
}
Options = dict[str, typing.Any]  # by name; a flag is True
SHOWN_MAX = 120  # characters at each end of a refusal
PATH_MAX = 4096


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
    return text if kind != A_DIRECTORY else "/" + os.path.abspath(text).lstrip("/")


def help_of(command: str) -> str:
    """The parts of HELP about init, join, invite or leave. For other commands, all of it."""
    if command not in MAIN_COMMANDS or command == "deploy":
        return HELP.rstrip()
    entries = re.findall(r"(?m)^  (\S+)(.*(?:\n {4,}.*)*)", HELP.partition("\nExamples")[0])
    options: dict[str, str] = {}
    for name, text in entries:
        if name in OPTIONS and command in (OPTIONS[name][0].split() or [command]):
            options.setdefault(name, f"  {name}{text}")
    if command != "leave":
        del options["--force"]
    arguments, summary = re.split(r" {2,}", dict(entries)[command], maxsplit=1)
    ports = ["Allow TCP port 8801, and UDP ports 8801 and 8899.", ""] * ("--mtu" in options)
    return "\n".join([f"usage: {MAIN} {command}{arguments} [options]", "",
                      textwrap.fill(" ".join(summary.split()), 100), "", *ports,
                      "Options", *options.values()])


def parse(arguments: list[str]) -> tuple[list[str], Options]:
    """Returns the command with its words, and the options. Handles --help itself."""
    rest, words, options = list(arguments), [], Options()
    while rest:
        word = rest.pop(0)
        option, equals, text = word.partition("=")
        kind = OPTIONS.get(option, ("", A_FLAG))[1]
        if word == "-" or not word.startswith("-"):
            words.append(word)
        elif kind != A_FLAG:
            if not equals and not rest:
                raise wrong_usage(f"{option} takes a value")
            options[option] = _read_value(option, kind, text if equals else rest.pop(0))
        elif word in ("-h", "--help"):
            say(help_of(words[0] if words else ""))
            sys.exit(0)
        elif word in OPTIONS:
            options[word] = True
        else:
            raise wrong_usage(f'"{word}" is not an option{_did_you_mean(option, OPTIONS)}')
    if not words and options.keys() & {"--cluster-size", "--hosts"}:
        words.append("deploy")  # so that "ringroad deploy" need not repeat the word
    command = words[0] if words else ""
    if command and command not in COMMANDS:
        raise wrong_usage(f'"{command}" is not a command{_did_you_mean(command, COMMANDS)} '
                          f"(one of: {' '.join(COMMANDS)})")
    for option in options:
        if (takers := OPTIONS[option][0].split()) and command not in takers:
            raise wrong_usage(f"{option}: is for {', '.join(takers)}")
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
