"""A polling node on a machine with three CPUs, whose owner follows doctor's advice on isolcpus."""
import json
import re

import manual
import nodes
from machine import Card, Guest, wait
from rig import Rig
from scenarios.joining import deploy

POLLING, OTHERS = "1", {"0", "2", "0,2"}


def await_writes(guest: Guest) -> None:
    wait(lambda: guest.succeeds("ringroad registry put greeting hello --timeout 60"), "a write")


def check_threads(guest: Guest) -> None:
    """Io lcore 0 is the dataplane's main thread."""
    await_writes(guest)
    main = nodes.Node(guest, 1).process()
    listed = guest.run("for pid in $(pidof ringroad-{dataplane,control}); do "
                       "cat /proc/$pid/task/*/status; done")
    threads = re.findall(r"^Name:\s+(.*?)$.*?^Pid:\s+(\d+).*?^Cpus_allowed_list:\s+(\S+)", listed,
                         re.M | re.S)
    assert {"rr-consensus", "rr-log-writer"} <= {name for name, _, _ in threads}, threads
    assert [(int(thread), cpus) for _, thread, cpus in threads
            if cpus not in OTHERS] == [(main, POLLING)], threads


def the_node_polls_on_the_cpu_that_doctor_wanted_isolated(guest: Guest) -> None:
    node = nodes.Node(guest, 1)
    deploy(guest, 'sudo ringroad init --device "$CARD" --address 10.77.0.1/24 --io-lcores 1 --poll')
    (options,) = re.findall(r'^warning: .*"(isolcpus=.*)"', node.findings("isolation"))
    guest.boot_again(options)
    assert guest.run("cat /sys/devices/system/cpu/isolated").strip() == POLLING
    check_threads(guest)
    for subject in ("isolation", "CPU plan"):
        assert (said := node.findings(subject)).startswith("ok: "), said


def an_isolated_cpu_may_be_named(guest: Guest) -> None:
    node = nodes.Node(guest, 1)
    config = json.loads(guest.run(f"cat {node.file}"))
    config["cpu"]["io"] = [int(POLLING)]
    node.configure(config)
    guest.run(f"systemctl restart {node.dataplane}")
    check_threads(guest)


def other_threads_stay_off_it_also_if_their_mask_has_it(guest: Guest) -> None:
    """On a udp port, which has a thread of its own."""
    deploy(guest, "sudo ringroad-deploy destroy --force")
    guest.run("for unit in /run/systemd/system/ringroad-{dataplane,control}@.service.d; do\n"
              "  mkdir $unit; printf '[Service]\\nCPUAffinity=0-2\\n' >$unit/cpus.conf\n"
              "done; systemctl daemon-reload")
    deploy(guest, f"sudo ringroad init --address {guest.address} --poll")
    check_threads(guest)


def a_cpuset_and_a_chosen_mask_are_kept(guest: Guest) -> None:
    node = nodes.Node(guest, 1)
    guest.run(f"systemctl stop {node.units}")
    in_cpuset = "systemd-run --quiet --scope -p AllowedCPUs="
    for prefix, cpu in (("", POLLING), ("taskset -c 2", "2"), (f"{in_cpuset}0,2", "2"),
                        (f"{in_cpuset}0,1 taskset -c 0", POLLING)):
        plan = guest.run(f"{prefix} ringroad-dataplane --plan --config {node.file}")
        assert re.findall(r"^io 0 +CPU (\d+)", plan, re.M) == [cpu], (prefix, plan)


def run(rig: Rig) -> None:
    guest = rig.boot([Card("virtio", "wire")], hardware=["-smp", "3"])
    guest.await_boot()
    guest.find_cards()
    guest.copy_packages(rig.packages)
    guest.run(manual.block("1. Install"), user="tester", seconds=600)
    for case in (the_node_polls_on_the_cpu_that_doctor_wanted_isolated,
                 an_isolated_cpu_may_be_named, other_threads_stay_off_it_also_if_their_mask_has_it,
                 a_cpuset_and_a_chosen_mask_are_kept):
        if not rig.case(case, guest):
            return
