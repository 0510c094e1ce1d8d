#!/usr/bin/env python3
"""The systemd units, checked by systemd-analyze against the built programs. A dataplane also runs
under a fake service manager: it reports its state, and pings only while its loop turns."""

import ctypes
import grp
import os
import re
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import threading

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import harness  # noqa: E402  pylint: disable=wrong-import-position
from harness import Skip, wait  # noqa: E402  pylint: disable=wrong-import-position

SOURCE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "..", "tools",
                      "packaging", "systemd")  # fmt: skip
PROGRAMS = {"dataplane": "dataplane/ringroad-dataplane", "control": "control/ringroad-control",
            "gateway": "tools/ringroad-gateway/ringroad-gateway"}
# In tenths, as systemd-analyze rates a unit. A network service cannot reach 0.
EXPOSURE_MAX = {"dataplane": 30, "control": 20, "gateway": 20}


# ---- the units ----


def analyze(*words):
    if not shutil.which("systemd-analyze"):
        raise Skip("systemd-analyze is not installed")
    return subprocess.run(["systemd-analyze", *words], capture_output=True, text=True, timeout=60,
                          check=False)  # fmt: skip


def unit_text(scene, name):
    with open(scene.program(f"tools/packaging/systemd/ringroad-{name}@.service"),
              encoding="utf-8") as file:
        return file.read()


def write_units(scene):
    """Writes the units as instance 1, with the programs of this build."""
    for name in PROGRAMS:
        text = unit_text(scene, name)
        for program, path in PROGRAMS.items():
            text = re.sub(rf"(?m)^(Exec\w+=)\S*/ringroad-{program}\b",
                          lambda m, path=path: m.group(1) + os.path.abspath(scene.program(path)),
                          text)  # fmt: skip
        with open(scene.path(f"ringroad-{name}@1.service"), "w", encoding="utf-8") as file:
            file.write(text)
    shutil.copy(os.path.join(SOURCE, "ringroad.target"), scene.path("ringroad.target"))


def settings(text):
    """All assignments of a unit, as {key: [values]}."""
    found = {}
    for line in text.splitlines():
        if "=" in line and not line.startswith("#"):
            key, value = line.split("=", 1)
            found.setdefault(key, []).append(value)
    return found


def verify(scene, name):
    write_units(scene)
    if not os.path.exists(scene.program(PROGRAMS[name])):
        raise Skip(f"ringroad-{name} is not built here")
    result = analyze("verify", "--man=no", scene.path(f"ringroad-{name}@1.service"),
                     scene.path("ringroad.target"))  # fmt: skip
    assert result.returncode == 0 and not result.stderr.strip(), result.stderr


def test_the_dataplane_unit_is_verified(scene):
    verify(scene, "dataplane")


def test_the_control_unit_is_verified(scene):
    verify(scene, "control")


def test_the_gateway_unit_is_verified(scene: harness.Scene) -> None:
    verify(scene, "gateway")


def test_a_unit_with_a_fault_is_not_verified(scene):
    write_units(scene)
    path = scene.path("ringroad-dataplane@1.service")
    with open(path, "a", encoding="utf-8") as file:
        file.write("\n[Service]\nExecStart=/nowhere/ringroad-dataplane\nWatchdogSec=often\n")
    result = analyze("verify", "--man=no", path)
    assert result.returncode != 0 and "often" in result.stderr, result.stderr


def test_the_units_are_confined(scene):
    write_units(scene)
    for name, most in EXPOSURE_MAX.items():
        result = analyze("security", "--no-pager", "--offline=true", f"--threshold={most}",
                         scene.path(f"ringroad-{name}@1.service"))  # fmt: skip
        if "unrecognized option" in result.stderr:
            raise Skip("this systemd-analyze cannot look at a file's security")
        assert result.returncode == 0, f"{name}:\n{result.stdout[-3000:]}{result.stderr}"


def test_the_unit_for_a_model_is_verified_and_confined(scene: harness.Scene) -> None:
    path = scene.path("ringroad-mcp@alice.service")
    program = os.path.abspath(scene.program(harness.programs.CLI))
    with open(path, "w", encoding="utf-8") as file:
        file.write(re.sub(r"(?m)^ExecStart=\S+", f"ExecStart={program}", unit_text(scene, "mcp")))
    result = analyze("verify", "--man=no", path)
    assert result.returncode == 0 and not result.stderr.strip(), result.stderr
    result = analyze("security", "--no-pager", "--offline=true", "--threshold=20", path)
    assert result.returncode == 0, result.stdout[-3000:] + result.stderr


def test_each_process_may_be_restarted_alone(scene):
    units = {name: settings(unit_text(scene, name)) for name in PROGRAMS}
    for name, unit in units.items():
        for binding in ("Requires", "BindsTo", "Requisite", "PropagatesStopTo", "Conflicts"):
            assert binding not in unit, f"{name}: {binding}"
        assert unit["PartOf"] == ["ringroad.target"], name
        assert unit["Restart"] == ["on-failure"] and unit["Type"] == ["notify"], name
        assert "WatchdogSec" in unit, name
        # The folder of the sockets outlives both processes.
        assert unit["RuntimeDirectory"] == ["ringroad"], name
        assert unit["RuntimeDirectoryPreserve"] == ["yes"], name
    assert "ringroad-dataplane@%i.service" in units["control"]["Wants"][0].split()
    assert "ringroad-dataplane@%i.service" in units["control"]["After"][0].split()
    assert units["dataplane"]["LimitMEMLOCK"] == ["infinity"]


def test_a_restart_is_announced_except_to_a_dataplane_that_the_signal_would_kill(
        scene: harness.Scene) -> None:
    text = unit_text(scene, "dataplane")
    assert "\nRestartKillSignal=SIGUSR2\n" in text
    line = next(line for line in text.splitlines() if line.startswith("ExecStop=-"))
    stop = shlex.split(line.removeprefix("ExecStop=-").replace("$$", "$"))
    dataplane = scene.dataplane(scene.config(1, []))
    for process in ("", dataplane.process.pid):
        subprocess.run(stop, env={**os.environ, "MAINPID": str(process)}, check=True, timeout=30)
    assert dataplane.alive()
    dataplane.kill(signal.SIGUSR2)
    assert dataplane.finish(30) == 0
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as old, \
            subprocess.Popen(stop, env={**os.environ, "MAINPID": str(old.pid)}):
        assert old.wait(30) == -signal.SIGTERM


def test_a_network_card_may_come_minutes_after_the_boot(scene):
    for name in PROGRAMS:
        unit = {key: values[0] for key, values in settings(unit_text(scene, name)).items()}
        for order in ("After", "Wants"):
            assert "network-online.target" in unit[order].split(), f"{name}: {order}"
        assert unit["StartLimitIntervalSec"] == "0", f"systemd would give up on {name}"


def test_a_node_that_needs_fips_does_not_start_without_it(scene):
    scene.environment["OPENSSL_MODULES"] = scene.directory  # where no provider is
    config = scene.config(1, [], security={"tls": {"fips": True}})
    for name, path in PROGRAMS.items():
        run = scene.run(scene.program(path), "--config", config)
        assert run.code == 2, run.tail()  # which systemd does not try again
        (line,) = run.err
        assert line.startswith(f"ringroad-{name}: /security/tls/fips: OpenSSL has no FIPS"), line
        assert "fix: " in line, line


def test_a_wrong_configuration_is_not_tried_again(scene):
    config = scene.path("wrong.json")
    with open(config, "w", encoding="utf-8") as file:
        file.write('{"local_node": {"node_id": 99}}')
    for name, path in PROGRAMS.items():
        unit = settings(unit_text(scene, name))
        # systemd does not see the exit codes of other commands.
        assert "ExecStartPre" not in unit and "ExecCondition" not in unit, name
        (start,) = unit["ExecStart"]
        assert start.endswith(f"/ringroad-{name} --config /etc/ringroad/node-%i.json"), start
        run = scene.run(scene.program(path), "--config", config)
        assert [str(run.code)] == unit["RestartPreventExitStatus"], run.tail()
        assert "/local_node/node_id" in "\n".join(run.err), run.tail()


def test_the_user_and_the_folders_are_made(scene):
    if not shutil.which("systemd-sysusers") or not shutil.which("systemd-tmpfiles"):
        raise Skip("systemd-sysusers or systemd-tmpfiles is not installed")
    root = scene.path("root")
    for folder in ("etc", "run", "usr/lib/sysusers.d", "usr/lib/tmpfiles.d"):
        os.makedirs(os.path.join(root, folder))
    for kind in ("sysusers", "tmpfiles"):
        shutil.copy(os.path.join(SOURCE, f"ringroad.{kind}.conf"),
                    os.path.join(root, f"usr/lib/{kind}.d/ringroad.conf"))  # fmt: skip
    if os.geteuid() != 0:
        raise Skip("making a user takes root, even under another one's root")
    for program in (["systemd-sysusers"], ["systemd-tmpfiles", "--create"]):
        result = subprocess.run([*program, f"--root={root}"], capture_output=True, text=True,
                                timeout=60, check=False)  # fmt: skip
        assert result.returncode == 0, result.stderr
    with open(os.path.join(root, "etc/passwd"), encoding="utf-8") as file:
        entry = next(line.split(":") for line in file if line.startswith("ringroad:"))
    for folder, mode in (("etc/ringroad", 0o750), ("run/ringroad", 0o755),
                         ("var/lib/ringroad", 0o750)):  # fmt: skip
        status = os.stat(os.path.join(root, folder))
        assert (status.st_mode & 0o777, str(status.st_uid)) == (mode, entry[2]), folder


def test_a_card_that_is_bound_is_within_the_units_reach(scene):
    unit = settings(unit_text(scene, "dataplane"))
    assert {"/dev/vfio/vfio rw", "char-vfio rw"} <= set(unit["DeviceAllow"]), unit["DeviceAllow"]
    assert unit["LimitMEMLOCK"] == ["infinity"], "the card's memory is locked"
    with open(os.path.join(SOURCE, "ringroad.udev.rules"), encoding="utf-8") as file:
        (rule,) = [line for line in file if not line.startswith("#")]
    assert rule.split(", ")[:2] == ['SUBSYSTEM=="vfio"', f'GROUP="{unit["Group"][0]}"'], rule


def expand(group):
    """The system calls of one of systemd's groups."""
    calls = set()
    for line in analyze("syscall-filter", group).stdout.splitlines()[1:]:
        word = line.strip()
        if word.startswith("@"):
            calls |= expand(word)
        elif word and not word.startswith("#"):
            calls.add(word)
    return calls


def is_sanitized(program):
    with open(program, "rb") as file:
        content = file.read()
    return b"__asan_init" in content or b"__tsan_init" in content


def test_the_dataplane_makes_no_call_its_unit_forbids(scene):
    if is_sanitized(scene.program(PROGRAMS["dataplane"])):
        raise Skip("a sanitizer makes calls of its own")
    if not shutil.which("strace"):
        raise Skip("strace is not installed")
    filters = settings(unit_text(scene, "dataplane"))["SystemCallFilter"]
    assert filters == ["@system-service"], filters
    trace = scene.path("trace")
    config = scene.config(1, [2], ports=[
        {"kind": "memif", "role": "master", "socket": scene.path("pair.sock")}])  # fmt: skip
    process = scene.dataplane(config, prefix=("strace", "-f", "-o", trace))
    with open(f"/proc/{process.child.pid}/task/{process.child.pid}/children",
              encoding="utf-8") as file:  # fmt: skip
        os.kill(int(file.read().split()[0]), signal.SIGTERM)
    process.finish()
    with open(trace, encoding="utf-8", errors="replace") as file:
        lines = file.read()
    made = set(re.findall(r"(?m)^\d+ +(\w+)\(", lines))
    assert "epoll_wait" in made or "epoll_pwait" in made, sorted(made)
    # iopl: a driver of DPDK's asks for the ports of the CPU as it is loaded, and does without.
    assert made - expand("@system-service") - expand("@default") <= {"iopl"}, sorted(made)
    # MemoryDenyWriteExecute: no memory is both.
    both = [line for line in lines.splitlines() if "PROT_WRITE|PROT_EXEC" in line]
    assert not both, both


def confined(unit):
    """The prefix that runs a program as nobody, with only the unit's capabilities."""
    words = unit["AmbientCapabilities"][0].lower().split()
    names = [word.removeprefix("cap_") for word in words]
    added = ",".join("+" + name for name in names)
    return ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "--no-new-privs",
            f"--bounding-set=-all,{added}", f"--inh-caps=-all,{added}",
            f"--ambient-caps=-all,{added}"]  # fmt: skip


def test_the_units_capabilities_suffice_for_ports_of_the_kernel(scene):
    unit = settings(unit_text(scene, "dataplane"))
    assert unit["AmbientCapabilities"] == unit["CapabilityBoundingSet"]
    if os.geteuid() != 0 or not shutil.which("setpriv"):
        raise Skip("making a network namespace takes root")
    prefix = confined(unit)
    program = os.path.abspath(scene.program(PROGRAMS["dataplane"]))
    if subprocess.run([*prefix, "test", "-x", program], check=False).returncode != 0:
        raise Skip("other users cannot reach this build")
    os.chown(scene.directory, 65534, 65534)
    space = f"ringroad-units-{os.getpid()}"
    inside = ["ip", "netns", "exec", space]
    subprocess.run(["ip", "netns", "add", space], check=True)
    try:
        subprocess.run([*inside, "ip", "link", "add", "rr0", "type", "veth", "peer", "name", "rr1"],
                       check=True)  # fmt: skip
        for device in ("rr0", "rr1"):
            subprocess.run([*inside, "ip", "link", "set", device, "up"], check=True)
        ports = [{"kind": "af_packet", "interface": "rr0"}]
        if os.access("/dev/net/tun", os.R_OK | os.W_OK):
            ports.append({"kind": "tap", "interface": "rr2"})
        for node, port in enumerate(ports, 1):
            config = scene.config(node, [node + 2], ports=[port])
            os.chmod(config, 0o644)
            process = scene.dataplane(config, prefix=(*inside, *prefix))
            process.kill(signal.SIGTERM)
            assert process.finish() == 0, process.tail()
        shown = scene.run(*inside, "ip", "link", "show", "rr0")
        assert shown.code == 0 and "PROMISC" not in shown.out[0], shown.tail()
        raw_only = confined({"AmbientCapabilities": ["CAP_NET_RAW"]})
        refused = scene.run(program, "--config", scene.path("node-1.json"),
                            prefix=(*inside, *raw_only))  # fmt: skip
        assert refused.code == 1 and "CAP_NET_ADMIN" in "\n".join(refused.err), refused.tail()
    finally:
        scene.close()
        subprocess.run(["ip", "netns", "del", space], check=False)


def test_a_member_of_the_group_uses_the_node(scene):
    """The folder of the sockets is its owner's. The member is one by supplementary group only."""
    node, group = 65534, grp.getgrnam("games").gr_gid
    if os.geteuid() != 0 or not shutil.which("setpriv") or not shutil.which("nsenter"):
        raise Skip("becoming another user takes root")
    owner = ["setpriv", f"--reuid={node}", f"--regid={node}", f"--groups={group}"]
    if subprocess.run([*owner, "test", "-x", os.path.abspath(scene.program(PROGRAMS["control"]))],
                      check=False).returncode != 0:  # fmt: skip
        raise Skip("other users cannot reach this build")
    for variable in ("RINGROAD_RUNTIME_DIR", "XDG_RUNTIME_DIR"):
        scene.environment.pop(variable, None)
    scene.build = os.path.abspath(scene.build)  # nsenter changes the working directory
    # A /run of its own, in which /run/ringroad is as the units make it.
    space = scene.start("space", "unshare", "--mount", "sh", "-ec",
                        f"mount -t tmpfs none /run; install -d -o {node} -g {node} /run/ringroad; "
                        "echo ready; exec sleep 300")  # fmt: skip
    space.wait_for("ready")
    inside = ["nsenter", f"--target={space.child.pid}", "--mount"]
    config = scene.config(1, [2], ports=[{"kind": "ring"}], host={"group": "games"},
                          control={"group": "games"}, metrics={"listen": ""})  # fmt: skip
    os.chown(scene.directory, node, node)
    os.chmod(config, 0o644)
    scene.dataplane(config, prefix=(*inside, *owner))
    control = scene.start("control", scene.program(PROGRAMS["control"]), "--config", config,
                          prefix=(*inside, *owner))  # fmt: skip
    control.wait_for("ready")
    others = node - 1
    member = [*inside, "setpriv", f"--reuid={others}", f"--regid={others}", f"--groups={group}"]
    for words in (["node", "show"], ["node", "show", "--node", "1"]):
        shown = scene.run(scene.program("tools/ringroad/ringroad"), *words, prefix=member)
        assert shown.code == 0 and "/run/ringroad/node-1.sock" in "\n".join(shown.out), shown.tail()
    program = scene.start(
        "demo", scene.program("tools/distributed_network_demo/distributed_network_demo"),
        "--node-id", 1, "--scenario", 2, "--duration", 10, prefix=member)  # fmt: skip
    program.wait_for("attached")


# ---- the dataplane under a manager ----

FLOOD = """
import contextlib, socket, time
tap = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
tap.bind(("rrtap0", 0))
print("sending")
deadline = time.monotonic() + 120
while time.monotonic() < deadline:
    time.sleep(0.001)
    for _ in range(20):
        with contextlib.suppress(OSError):
            tap.send(bytes(60))
"""


class Manager:
    """Plays systemd at the other end of NOTIFY_SOCKET, and keeps all messages."""

    def __init__(self, scene, watchdog_seconds):
        self.messages = []
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(scene.path("notify"))
        scene.environment["NOTIFY_SOCKET"] = scene.path("notify")
        scene.environment["WATCHDOG_USEC"] = str(int(watchdog_seconds * 1e6))
        threading.Thread(target=self._listen, daemon=True).start()

    def _listen(self):
        while True:
            self.messages.append(self.socket.recv(4096).decode())

    def count(self, assignment):
        return sum(assignment in message.split("\n") for message in list(self.messages))

    def wait_for(self, assignment, count=1, process=None, seconds=20):
        wait(lambda: self.count(assignment) >= count, seconds, f"{count} of {assignment}: "
             f"{self.messages[-5:]}", process)  # fmt: skip


def test_a_dataplane_says_when_it_is_ready_how_it_is_and_that_it_stops(scene):
    manager = Manager(scene, 2)
    pair = scene.path("pair.sock")
    configs = [
        scene.config(node, [3 - node],
                     ports=[{"kind": "memif", "role": role, "socket": pair}])  # fmt: skip
        for node, role in ((1, "master"), (2, "slave"))
    ]
    node = scene.dataplane(configs[0])
    manager.wait_for("READY=1", process=node)
    assert "READY=1" in manager.messages[0] and "node 1 (" in manager.messages[0], manager.messages
    manager.wait_for("STATUS=node 1 (ringroad): 0 of 1 links up, its port is down", process=node)
    manager.wait_for("WATCHDOG=1", 2, node)
    for key in ("NOTIFY_SOCKET", "WATCHDOG_USEC"):
        del scene.environment[key]
    other = scene.dataplane(configs[1])
    manager.wait_for("STATUS=node 1 (ringroad): 1 of 1 links up", process=other)
    node.kill(signal.SIGTERM)
    assert node.finish() == 0, node.tail()
    manager.wait_for("STOPPING=1")
    assert manager.count("READY=1") == 1 and "STOPPING=1" in manager.messages[-1], manager.messages


def test_a_busy_tap_does_not_starve_the_watchdog(scene):
    """The kernel sends a signal for each packet on a tap, to any thread that takes it."""
    if os.geteuid() != 0:
        raise Skip("making a tap takes root")
    manager = Manager(scene, 2)
    node = scene.dataplane(scene.config(1, [], ports=[{"kind": "tap", "interface": "rrtap0"}]),
                           prefix=("unshare", "--net"))
    flood = scene.start("flood", "nsenter", f"--target={node.child.pid}", "--net", sys.executable,
                        "-uc", FLOOD)
    flood.wait_for("sending")
    manager.wait_for("WATCHDOG=1", manager.count("WATCHDOG=1") + 3, node)
    assert flood.alive(), flood.tail()


def test_a_failed_start_is_never_said_to_be_ready(scene):
    manager = Manager(scene, 2)
    config = scene.config(1, [2], ports=[{"kind": "af_packet", "interface": "none-such0"}])
    process = scene.run(scene.program("dataplane/ringroad-dataplane"), "--config", config)
    assert process.code == 1, process.tail()
    assert not manager.messages, manager.messages


def ptrace(request, thread):
    library = ctypes.CDLL(None, use_errno=True)
    library.ptrace.argtypes = [ctypes.c_long] * 4
    library.ptrace.restype = ctypes.c_long
    if library.ptrace(request, thread, 0, 0) != 0:
        raise OSError(ctypes.get_errno(), "ptrace")


class FrozenThread:
    """Halts one thread of a process within the block. The others continue."""

    SEIZE, INTERRUPT, DETACH = 0x4206, 0x4207, 17
    ALL = 0x40000000  # __WALL

    def __init__(self, thread):
        self.thread = thread

    def __enter__(self):
        try:
            ptrace(self.SEIZE, self.thread)
        except OSError as error:
            raise Skip(f"threads cannot be traced here ({os.strerror(error.errno)})") from None
        ptrace(self.INTERRUPT, self.thread)
        os.waitpid(self.thread, self.ALL)
        return self

    def __exit__(self, *_):
        ptrace(self.DETACH, self.thread)


def test_a_loop_that_stands_still_is_not_pinged_for(scene):
    watchdog_seconds = 0.4
    manager = Manager(scene, watchdog_seconds)
    node = scene.dataplane(scene.config(1, [2], ports=[{"kind": "ring"}]))
    manager.wait_for("WATCHDOG=1", 2, node)
    with FrozenThread(node.child.pid):  # EAL's main lcore, which runs the io loop
        # One ping may already be on its way. No other may come within three watchdog intervals.
        frozen = manager.count("WATCHDOG=1") + 1
        pinged = lambda: manager.count("WATCHDOG=1") > frozen  # noqa: E731
        try:
            harness.until(pinged, 3 * watchdog_seconds, "a ping that must not come")
        except harness.TimedOut:
            pass
        assert not pinged(), manager.messages
    manager.wait_for("WATCHDOG=1", frozen + 2, node)
    node.kill(signal.SIGTERM)
    assert node.finish() == 0, node.tail()


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
