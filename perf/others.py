"""Baselines measured by programs of other projects: DPDK's testpmd, and sockperf.

Each has a runtime directory of its own, runs on the CPUs it is given, and is ended before the
function returns. Functions of their own parse the output, so that a test finds a change of format.
"""
import os
import re
import shutil
import socket
import statistics
import tempfile
import typing

import measure
from measure import Context, NotMeasured

from local_cluster.program import Program
from local_cluster.sockets import listens_at


def parse_rates(text: str, key: str) -> list[int]:
    """The values that testpmd printed for "Rx-pps" or "Tx-pps", one a period."""
    return [int(value) for value in re.findall(key + r":\s+(\d+)", text)]


def steady(rates: list[int]) -> list[int]:
    """The rates of whole periods. The first period with packets is a partial one."""
    first = next((index for index, rate in enumerate(rates) if rate > 0), len(rates))
    return [rate for rate in rates[first + 1:] if rate > 0]


def parse_percentile(text: str, percent: float) -> float:
    """sockperf's "percentile 50.000 = 12.345" in nanoseconds."""
    for found, value in re.findall(r"percentile\s+([\d.]+)\s*=\s*([\d.]+)", text):
        if abs(float(found) - percent) < 1e-6:
            return float(value) * 1000
    raise NotMeasured(f"sockperf named no percentile {percent}: {text[-200:]!r}")


def start(command: list[str], folder: str, cpu: int | None = None) -> Program:
    """Starts a program. It ends with its block, with all that it has started."""
    if not shutil.which(command[0]):
        raise NotMeasured(f"{command[0]} is not installed (tools/setup --tests)")
    return Program(command[0], measure.pinned(cpu) + command,
                   dict(os.environ, XDG_RUNTIME_DIR=folder), own_session=True)


def read(path: str) -> str:
    """The file's text; "" when it cannot be read."""
    try:
        with open(path, encoding="utf-8", errors="replace") as file:
            return file.read()
    except OSError:
        return ""


def testpmd_command(cpu: int, folder: str, prefix: str, vdevs: str, *options: str,
                    hugepages: bool = True) -> list[str]:
    """`vdevs` are the devices, with a space between two."""
    # The main lcore only prints, so it shares the CPU of the forwarding one. Like our nodes, it
    # uses hugepages when some are free, mounted or not. virtio_user gives its peer all memory, in 8
    # files at most.
    memory = (["--in-memory", "--single-file-segments"] if hugepages and free_hugepages_mb() >= 256
              else ["--no-huge"])
    return ["dpdk-testpmd", "--lcores", f"0@{cpu},1@{cpu}", "-m", "256", *memory, "--no-pci",
            "--no-telemetry", f"--file-prefix={prefix}-{os.path.basename(folder)}",
            *[f"--vdev={vdev}" for vdev in vdevs.split()],
            "--", "-a", "--stats-period=1", "--total-num-mbufs=8192", *options]


def free_hugepages_mb() -> int:
    """Without the pages that another program has reserved."""
    fields = {name: int(value) for name, value in re.findall(r"^(Huge\w+):\s+(\d+)",
                                                             read("/proc/meminfo"), re.M)}
    free = fields.get("HugePages_Free", 0) - fields.get("HugePages_Rsvd", 0)
    return free * fields.get("Hugepagesize", 0) // 1024


def frames_between(context: Context, listening: str, connecting: str, size: int,
                   written: bool = False, hugepages: bool = True) -> float:
    """Frames a second that testpmd receives at the one device from another testpmd at the other.

    "SOCKET" in the devices' arguments becomes the path of a socket. testpmd makes headers only, and
    sends what its buffers hold behind them. `written` frames come from a null port, which writes
    all of each.
    """
    if written:
        connecting = f"net_null0,size={size},copy=1 {connecting}"
        sending = ["--forward-mode=io"]
    else:
        sending = ["--forward-mode=txonly", f"--txpkts={size}"]
    with tempfile.TemporaryDirectory(prefix="ringroad-perf-") as folder:
        path = f"{folder}/pair.sock"
        receiver = testpmd_command(context.cpus[0], folder, "rx", listening.replace("SOCKET", path),
                                   "--forward-mode=rxonly", hugepages=hugepages)
        sender = testpmd_command(context.cpus[1], folder, "tx", connecting.replace("SOCKET", path),
                                 *sending, hugepages=hugepages)
        with start(receiver, folder) as receiving:
            receiving.wait_until(lambda: listens_at(path), "its socket")
            with start(sender, folder):
                rates = receiving.wait_until(
                    lambda: steady(parse_rates(receiving.text(), "Rx-pps")), "frames")
    return float(rates[-1])


def memif_frames(context: Context) -> float:
    """Over net_memif, 64 B each."""
    end = "socket=SOCKET,socket-abstract=no"
    return frames_between(context, f"net_memif0,role=server,{end}",
                          f"net_memif0,role=client,{end}", 64)


def vhost_bytes(size: int) -> typing.Callable[[Context], float]:
    """Bytes a second over net_vhost and net_virtio_user, in frames of that size. The note has those
    of frames that the sender writes, as ours does."""
    def sample(context: Context) -> float:
        figure = f"p2p.vhost.{size}B"
        plain, written = (size * frames_between(context, "net_vhost0,iface=SOCKET",
                                                "net_virtio_user0,path=SOCKET", size, whole)
                          for whole in (False, True))
        seen = context.memory.setdefault(f"{figure} written", [])
        seen.append(written)
        context.baseline_notes[figure] = (
            f"testpmd where it writes all of each frame: {statistics.median(seen) / 1e9:.2f} G")
        return plain
    return sample


def null_frames(context: Context) -> float:
    """Frames a second that testpmd sends to a null port, 64 B each."""
    with tempfile.TemporaryDirectory(prefix="ringroad-perf-") as folder:
        command = testpmd_command(context.cpus[0], folder, "null", "net_null0,size=64",
                                  "--forward-mode=txonly", "--txpkts=64")
        with start(command, folder) as sending:
            rates = sending.wait_until(lambda: steady(parse_rates(sending.text(), "Tx-pps")),
                                       "frames on a null port")
    return float(rates[-1])


def free_port(kind: socket.SocketKind) -> int:
    with socket.socket(socket.AF_INET, kind) as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


def is_bound(port: int) -> bool:
    return re.search(rf":{port:04X} ", read("/proc/net/udp")) is not None


def sockperf_round_trip(context: Context, options: list[str],
                        cpus: list[int]) -> float:
    """p50 of a full round trip of 64 bytes, in ns; the server on the first of `cpus`."""
    with tempfile.TemporaryDirectory(prefix="ringroad-perf-") as folder:
        port = free_port(socket.SOCK_DGRAM)
        address = ["-i", "127.0.0.1", "-p", str(port)]
        seconds = max(1, round(context.seconds))
        with start(["sockperf", "server", *address, *options], folder, cpus[0]) as server:
            server.wait_until(lambda: is_bound(port), "its socket", 10)
            client = ["sockperf", "ping-pong", *address, *options, "-m", "64", "-t", str(seconds),
                      "--full-rtt"]
            with start(client, folder, cpus[1]) as asking:
                asking.finish(seconds + 15)
            return parse_percentile(asking.text(), 50)


def polling_udp_round_trip(context: Context) -> float:
    """Over loopback. Both ends poll, on a CPU each."""
    return sockperf_round_trip(context, ["--nonblocked"], context.cpus)


def blocking_udp_round_trip(context: Context) -> float:
    """Over loopback. Both ends sleep in recvfrom, on one CPU or two, whichever is faster."""
    return min(sockperf_round_trip(context, [], cpus)
               for cpus in (context.cpus, context.cpus[1:] * 2))
