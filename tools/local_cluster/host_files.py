"""The files that deploy --hosts puts on each host: programs, configuration and certificates."""
import copy
import functools
import glob
import json
import os
import re
import shlex
import subprocess

from local_cluster import node_files, places, programs, units
from local_cluster.command_line import Options, as_this_user, same_command
from local_cluster.console import report, say
from local_cluster.deployment import SUPERVISOR_SCRIPT
from local_cluster.hosts import File, Host
from local_cluster.node_files import Json
from local_cluster.place import BUILD, IS_INSTALLED
from local_cluster.text_file import read_text
from local_cluster.waiting import Failed

LIBRARY = "dataplane/client/libringroad.so.0"
FILES = {  # on a host, and below the build directory or in the folder of the installed programs
    "dataplane/ringroad-dataplane": programs.DATAPLANE,
    "control/ringroad-control": programs.CONTROL,
    "tools/ringroad/ringroad": programs.CLI,
    "tools/ringroad-log/ringroad-log": programs.LOG_TOOL,
    LIBRARY: f"../lib/{os.uname().machine}-linux-gnu/libringroad.so.0" if IS_INSTALLED else LIBRARY}
GATEWAY = "tools/ringroad-gateway/ringroad-gateway"  # only for hosts that run one
NOT_BUILT = "ninja -C build    builds the programs"


class HostFiles:
    """`addresses` has those of the hosts of a plain list that have answered."""

    def __init__(self, hosts: list[Host], addresses: dict[int, str], options: Options) -> None:
        self.hosts, self.dry_run = hosts, "--dry-run" in options
        self.build = options.get("--build", BUILD)
        self.certificates = options.get("--certificates",
                                        f"{os.path.dirname(options['--hosts'])}/certificates")
        self.configs = {host.node: _checked(f"{self.build}/{programs.CLI}", host.config)
                        for host in hosts if not host.is_plain or os.path.exists(host.config)}
        self.cluster = options.get("--name", _name_of(next(iter(self.configs.values()), {})))
        if hosts[0].is_plain:
            self._complete_plain_list(addresses)
        self._with_own_certificate: set[int] = set()
        self._as_written = json.loads(json.dumps(list(map(self.config_of, hosts))))
        for host in hosts:
            self._check(host)

    def config_of(self, host: Host) -> Json:
        return self.configs[host.node]

    def log_folder(self, host: Host) -> str:
        default = (f"{places.SYSTEM_DATA}/node-{host.node}" if host.is_system
                   else f"{host.directory}/log")
        return str(self.config_of(host).get("consensus", {}).get("directory", default))

    def _complete_plain_list(self, addresses: dict[int, str]) -> None:
        """A configuration that was written before keeps all but its list of peers."""
        for host in self.hosts:
            if host.node not in self.configs and not addresses.get(host.node):
                raise Failed(f"{host.name}: its address is not known, so nothing was changed",
                             "see that ssh reaches it")
            self.configs.setdefault(host.node, node_files.with_timers({
                "cluster": {"name": self.cluster},
                "local_node": {"node_id": host.node, "bind_address": addresses.get(host.node)},
                "ports": [{"kind": "udp"}], "consensus": {"membership": "manual"}}))
        for node, config in self.configs.items():
            config["cluster_nodes"] = [_as_peer(other["local_node"]) for peer, other
                                       in sorted(self.configs.items()) if peer != node]

    def save_plain_list(self) -> None:
        for host, config in zip(self.hosts, self._as_written):
            if host.is_plain and not self.dry_run:
                os.makedirs(os.path.dirname(host.config), exist_ok=True)
                if not os.path.exists(host.config):
                    say(f"wrote    {host.config}")
                node_files.replace(host.config, config)
                _checked(f"{self.build}/{programs.CLI}", host.config)

    def _check(self, host: Host) -> None:
        config = self.config_of(host)
        node = config["local_node"]["node_id"]
        if node != host.node:
            raise Failed(f"{host.config}: /local_node/node_id: {node} is not {host.node}, as its "
                         "line says", code=2)
        if (name := _name_of(config)).lower() != self.cluster.lower():
            raise Failed(f'{host.config}: /cluster/name: "{name}" is not "{self.cluster}", as '
                         "--name or the first configuration says", code=2)

    def place(self, host: Host) -> None:
        """Completes the host's configuration, once its layout is known. It may be done again."""
        if host.is_system:
            units.check_directory(host.directory)
        index = [one.node for one in self.hosts].index(host.node)
        self.hosts[index] = host
        config = self.configs[host.node] = copy.deepcopy(self._as_written[index])
        name = f"node-{host.node}"
        run = f"{places.SYSTEM if host.is_system else f'{host.directory}/run'}/{name}"
        logs = places.SYSTEM_DATA if host.is_system else f"{host.directory}/logs"
        _section(config, "host").setdefault("socket", f"{run}.sock")
        _section(config, "control").setdefault("socket", f"{run}-control.sock")
        _section(config, "control", "audit").setdefault("file", f"{logs}/{name}-audit.log")
        config["control"]["audit"].setdefault("rotate_mb", node_files.AUDIT_MB)
        if host.is_system:
            config["host"].setdefault("group", places.SYSTEM_USER)
        tls = _section(config, "security", "tls")
        if tls.get("directory", f"{host.directory}/tls") != f"{host.directory}/tls":
            self._with_own_certificate.add(host.node)
        elif tls.get("enabled", True) or "directory" in tls:
            tls["directory"] = _tls_folder(host)

    def add_consensus(self, host: Host, is_byzantine: bool) -> None:
        consensus = _section(self.config_of(host), "consensus")
        consensus["directory"] = self.log_folder(host)
        if is_byzantine:
            consensus["mode"] = "byzantine"
            # Members sign with their keys, also where frames are plain.
            self.config_of(host)["security"]["tls"].setdefault("directory", _tls_folder(host))

    def gets_certificate(self, host: Host) -> bool:
        return host.node not in self._with_own_certificate and (
            "directory" in self.config_of(host)["security"]["tls"])

    def make_certificates(self) -> None:
        """Makes the missing ones, unless the authority's key is kept elsewhere."""
        is_new = not os.path.isdir(self.certificates)
        missing = [str(host.node) for host in self.hosts if self.gets_certificate(host)
                   and not os.path.isfile(f"{self.certificates}/node-{host.node}/node.pem")]
        if not missing:
            return
        command = [f"{self.build}/{programs.CLI}", "cert", "create", "--cluster", self.cluster,
                   "--nodes", ",".join(missing), self.certificates]
        if not is_new and not os.path.isfile(f"{self.certificates}/ca/ca.key"):
            raise Failed(f"{self.certificates}/node-{missing[0]}: there is no node.pem",
                         f"with ca/ca.key back there: {' '.join(command)}")
        if self.dry_run:
            say(f"would run    {' '.join(command)}")
            return
        programs.run(command, f"{self.certificates}: the certificates cannot be made",
                     "name another directory with --certificates")
        say(f"made     {self.certificates}: keep its ca/ca.key apart" if is_new
            else f"made     certificates for {', '.join(missing)}")

    def say_expiry(self) -> None:
        """Nothing renews the certificates, unless a configuration names an issuer."""
        paths = {host.node: path for host in self.hosts if self.gets_certificate(host)
                 and os.path.isfile(path := f"{self.certificates}/node-{host.node}/node.pem")}
        if not paths or self.dry_run or any(config["security"]["tls"].get("issuer")
                                            for config in self.configs.values()):
            return
        try:
            first = min(programs.cli(self.build, "cert", "show", path)["certificates"][0]
                        ["valid_until"] for path in paths.values())
        except Failed as failed:  # it must not hide the deployment's own result
            report(failed)
            return
        renew = shlex.join([f"{self.build}/{programs.CLI}", "cert", "renew", self.certificates,
                            "--nodes", ",".join(map(str, paths))])
        has_key = os.path.isfile(f"{self.certificates}/ca/ca.key")
        say(f"expiry   links fail on {first}, when a certificate expires. Before that, "
            f"{'' if has_key else 'put ca/ca.key back, and '}run:\n  {as_this_user(renew)}\n"
            f"  {same_command(without=('--force', '--migrate'))}")

    @functools.cached_property
    def _programs(self) -> dict[str, File]:
        files = dict(FILES)
        # The programs look for their bundled libraries in ../lib, as seen from each of them.
        if IS_INSTALLED:
            for path in glob.glob(f"{glob.escape(self.build)}/../lib/ringroad/*"):
                name = os.path.relpath(path, f"{self.build}/..")
                files[name], files[FILES[LIBRARY][3:]] = f"../{name}", FILES[LIBRARY]
        loaded = subprocess.run(["ldd", f"{self.build}/{programs.DATAPLANE}"], capture_output=True,
                                text=True, check=False).stdout
        for path in re.findall(r"libstdc\+\+\.so\.6 => (/.*) \(", loaded):
            files["lib/ringroad/libstdc++.so.6"] = path
        return {f"programs/{name}": File(_read(os.path.join(self.build, local)), 0o755)
                for name, local in files.items()}

    def _files_to_run(self, host: Host) -> dict[str, File]:
        """The gateway if it is configured, and what restarts the processes."""
        config, tree, files = self.config_of(host), f"{host.directory}/programs", {}
        paths = {kind: f"{tree}/{kind}/ringroad-{kind}" for kind in ("dataplane", "control")}
        if config.get("gateway", {}).get("listen"):
            paths["gateway"] = f"{tree}/{GATEWAY}"
            files[f"programs/{GATEWAY}"] = File(_read(f"{self.build}/{programs.GATEWAY}"), 0o755)
        if not host.is_system:
            files["programs/supervisor.py"] = File(_read(SUPERVISOR_SCRIPT))
            texts = units.user_files(host.node, paths, host.directory)
            return files | {f"user/{name}": File(text.encode()) for name, text in texts.items()}
        # This configuration is the operator's copy, which the node's user cannot write.
        texts = units.system_files(host.node, config, paths, tree, data=self.log_folder(host),
                                   writable=units.outside(config), more={}, may_use_package=False)
        return files | {f"system/{name}": File(text.encode()) for name, text in texts.items()}

    def differing(self, host: Host, seen: list[str]) -> dict[str, File]:
        """`seen` has a line for each file there: its SHA-256 and its path."""
        files = dict(self._programs)
        text = json.dumps(self.configs[host.node], indent=2) + "\n"
        files["node.json"] = File(text.encode(), 0o640)
        files.update(self._files_to_run(host))
        folder = f"{self.certificates}/node-{host.node}"
        if self.gets_certificate(host) and os.path.isdir(folder):
            for name in filter(lambda name: os.path.isfile(f"{folder}/{name}"),
                               sorted(os.listdir(folder))):
                files[f"tls/{name}"] = File(_read(f"{folder}/{name}"), 0o600)
        return {path: file for path, file in files.items() if f"{file.sha256}  {path}" not in seen}


def _tls_folder(host: Host) -> str:
    return (f"{places.SYSTEM_CONFIG}/tls/node-{host.node}" if host.is_system
            else f"{host.directory}/tls")


def _as_peer(own: Json) -> Json:
    return {**{key: own[key] for key in ("node_id", "name", "zone") if key in own},
            "endpoints": [{"address": own["bind_address"], "port": own.get("bind_port", 8801)}]}


def _checked(cli: str, path: str) -> Json:
    """The document of a configuration. Its faults are those that the node's own reader finds."""
    text = read_text(path)
    if not os.access(cli, os.X_OK):
        raise Failed(f"{cli}: not built", NOT_BUILT)
    done = subprocess.run([cli, "config", "check", path], stdin=subprocess.DEVNULL, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    if done.returncode != 0:
        raise Failed(done.stdout.strip(), code=2)
    return json.loads(text)


def _name_of(config: Json) -> str:
    return config.get("cluster", {}).get("name", "ringroad")


def _section(config: Json, *names: str) -> Json:
    for name in names:
        config = config.setdefault(name, {})
    return config


def _read(path: str) -> bytes:
    try:
        with open(path, "rb") as file:
            return file.read()
    except OSError as error:
        raise Failed(f"{path}: {error.strerror}", NOT_BUILT) from None
