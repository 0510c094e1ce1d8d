#!/usr/bin/env python3
"""Captures with the CLI: lines, files that others can read, and files that are whole however a
capture ends."""

import json
import os
import re
import signal
import subprocess
import sys

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
# pylint: disable-next=wrong-import-position,import-error
from cli_scene import Cli, harness, wait  # noqa: E402


def packets(connection, params, count=20):
    connection.send({"jsonrpc": "2.0", "method": "noise", "params": {}})
    for number in range(min(count, params["packets_max"])):
        payload = bytes.fromhex("025252000002025252000001" "0800" "4500001c000040004011"
                                "0000" "0a4d0001" "0a4d0002" "22612261" "00080000")  # fmt: skip
        connection.packet(number, payload, "out" if number % 2 else "in")
    if count >= params["packets_max"]:
        end(connection, "packets", params["packets_max"])
    return {"schema_version": 1, "link_type": 1, "port_name": "port 0 (memif)"}


def end(connection, reason, count):
    connection.notify("capture.start", "capture.end", {"reason": reason, "packets": count,
                                                       "filtered": 3, "dropped": 0})  # fmt: skip


def stop(connection, _params):
    end(connection, "stopped", 5)
    return {"schema_version": 1}


def test_captures_print_a_line_a_packet_or_write_a_file_others_can_read(scene):
    cli = Cli(scene, capture_start=packets)
    cli.table("capture", "capture", "-c", "3")
    lines = cli.run("capture", "-c", "3", "-j").out
    assert [json.loads(line)["direction"] for line in lines] == ["in", "out", "in"]
    path = scene.path("some.pcapng")
    process = cli.run("capture", "-c", "5", "-w", path, "--filter", "udp", "--snap", "64")
    assert not process.out and "5 packets captured" in process.err[-1], process.tail()
    program = cli.fake.requests[-1][1]["program"]
    assert len(program) > 2 and all(len(row) == 4 for row in program), program
    assert len(tshark(path)) == 5
    shell = f"{cli.program} capture -c 4 -w - | tshark -r - -T fields -e udp.port"
    process = scene.run("/bin/bash", "-c", shell)
    assert len(process.out) == 4, process.tail()
    cli.run("capture", "--snap", "3", code=2)
    # Compiled here, names and all: the control process is not asked for what is no filter.
    asked = len(cli.fake.requests)
    for wrong in ("udp prot 1", "host no-such-host.invalid"):
        assert "--filter: " in cli.run("capture", "--filter", wrong, code=2).tail()
    assert len(cli.fake.requests) == asked, cli.fake.requests[asked:]


def tshark(path):
    listing = subprocess.run(["tshark", "-r", path], capture_output=True, text=True, timeout=60,
                             check=True)  # fmt: skip
    return listing.stdout.splitlines()


def test_the_dissector_shows_messages_that_continue_in_the_next_frame(scene):
    path = scene.path("wire.pcap")
    fabric = scene.fabric(2, "--capture", path)
    scene.dataplanes([scene.config(node, (1, 2)) for node in (1, 2)])
    scene.generator("sink", "--node", 2).wait_for("receives")
    sender = scene.generator("run", "--node", 1, "--to", 2, "--size", 5000, "--count", 200)
    assert sender.finish() == 0, sender.tail()
    fabric.kill(signal.SIGTERM)
    fabric.finish()

    def shown(*names):
        listing = subprocess.run(
            ["tshark", "-X", f"lua_script:{harness.TREE}/tools/dissector/ringroad.lua", "-r", path,
             "-Y", "ringroad.source == 1", "-T", "json", *(f"-eringroad.{name}" for name in names)],
            capture_output=True, text=True, timeout=60, check=True)  # fmt: skip
        layers = [packet["_source"]["layers"] for packet in json.loads(listing.stdout)]
        return {name: [int(value) for one in layers for value in one.get(f"ringroad.{name}", [])]
                for name in names}  # fmt: skip

    found = shown("ping.extensions", "message.length", "fragment.message_length", "fragment.offset")
    assert 11 in found["ping.extensions"], found
    fragments = zip(found["fragment.message_length"], found["fragment.offset"])
    starts = [length for length, offset in fragments if offset == 0]
    assert starts and (starts + found["message.length"]).count(5000) >= 200, found


def test_ctrl_c_ends_a_capture_with_its_file_whole(scene):
    endless = lambda connection, params: packets(connection, params, 5)  # noqa: E731
    cli = Cli(scene, capture_start=endless, capture_stop=stop)
    path = scene.path("some.pcapng")
    process = scene.start("capture", cli.program, "capture", "-w", path)
    process.wait_for("captures port 0")
    wait(lambda: os.path.getsize(path) > 400, 20, "packets in the file", process)
    process.kill(signal.SIGINT)
    assert process.finish() == 0, process.tail()
    assert "ended by: stopped" in process.err[-1], process.tail()
    assert len(tshark(path)) == 5


def test_a_capture_on_a_full_disk_keeps_whole_packets_and_says_how_many(scene):
    endless = lambda connection, params: packets(connection, params, 60)  # noqa: E731
    cli = Cli(scene, capture_start=endless, capture_stop=stop)
    path = scene.path("some.pcapng")
    # A limit on the size of files stands in for the full disk: a write ends in the middle.
    limited = f"trap '' XFSZ; ulimit -f 2; exec {cli.program} capture -w"
    for write in (path, f"- > {path}"):
        process = scene.run("/bin/bash", "-c", f"{limited} {write}")
        assert process.code == 1, process.tail()
        said = re.search(r"File too large; (\d+) packets are kept in (.*), whole", process.err[-1])
        assert said and said[2] in (path, "standard output"), process.tail()
        assert len(tshark(path)) == int(said[1]) > 3, process.tail()
    # Not even its head: then there is no file that looks like one.
    process = scene.run("/bin/bash", "-c", f"trap '' XFSZ; ulimit -f 0; exec {cli.program} "
                        f"capture -w {path}")  # fmt: skip
    assert process.code == 1 and not os.path.exists(path), process.tail()


def test_a_capture_whose_control_process_goes_keeps_what_came(scene):
    endless = lambda connection, params: packets(connection, params, 5)  # noqa: E731
    cli = Cli(scene, capture_start=endless)
    path = scene.path("some.pcapng")
    process = scene.start("capture", cli.program, "capture", "-w", path)
    wait(lambda: os.path.exists(path) and os.path.getsize(path) > 400, 20, "packets", process)
    cli.fake.close()
    assert process.finish() == 4, process.tail()
    assert "; 5 packets are kept in" in process.err[-1], process.tail()
    assert len(tshark(path)) == 5


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
