"""Two guests follow the manual's steps, and go through a reboot, kill -9 and an upgrade."""
import json
import re

import manual
import nodes
from images import call
from machine import Card, wait


def set_up(one, two):
    for node in (one, two):
        nodes.install(node.guest)
        node.follow(manual.block("3. Bind the card"), node.guest.cards[0].interface)
    one.follow("".join(manual.blocks("4. Make certificates")))
    for node in (one, two):
        node.follow(manual.block("5. Configure"), node.guest.cards[0].interface)
        # The one departure from the manual: timeouts for an emulated CPU.
        config = json.loads(node.guest.run(f"cat {node.file}"))
        config["consensus"].update(nodes.CONSENSUS)
        node.configure({**config, "limits": nodes.LIMITS})
        node.follow(manual.blocks("6. Start")[0])


def they_exchange_messages_and_commit_a_write(one, two):
    for node in (one, two):
        node.await_link()
        wait(lambda: node.guest.succeeds(manual.blocks("6. Start")[1]), "a healthy cluster")
        log = node.log()
        assert re.search(r"^memory +huge.*^kernels +avx", log, re.M | re.S), log
        assert re.search(r"/dev/vfio/\d", node.guest.run(f"ls -l /proc/{node.process()}/fd"))
    sink, send = manual.blocks("7. Send messages")
    two.start_sink(sink)
    said = one.follow(send)
    assert "300 sent, 300 received, 0 lost, 0 duplicated, 0 reordered, 0 corrupt" in said, said
    one.start_sink()
    nodes.check_traffic(json.loads(two.guest.run(f"ringroad-gen run --to 1 {nodes.TRAFFIC}")))
    wait(lambda: two.guest.succeeds("ringroad registry put greeting outdated"), "a leader")
    put, get = manual.blocks("8. Write a key")
    one.follow(put)
    assert two.follow(get).strip() == "hello"
    assert "DMAR: [DMA" not in one.guest.run("dmesg") + two.guest.run("dmesg")


def qualify_finds_no_damage(one, two):
    """Whether a rate is carried, and in time, depends on the emulator's share of the CPU."""
    two.start_sink(manual.blocks("7. Send messages")[0])
    code, output, errors = one.guest.attempt(manual.block("9. Qualify the card"), seconds=900)
    said = output + errors
    assert code in (0, 1, 6) and "damaged" not in said, (code, said)
    assert re.search(r"^ +\d.*s +carried$", said, re.M), f"no trial was carried:\n{said}"


def survive(one, two, name, disturb):
    wait(lambda: one.guest.succeeds(f"ringroad registry put {name} before"), "a leader")
    disturb()
    they_exchange_messages_and_commit_a_write(one, two)
    assert two.guest.run(f"ringroad registry get {name}").strip() == "before"


def they_do_it_again_after_a_reboot(one, two):
    def reboot():
        one.guest.begin_reboot()
        two.guest.reboot()
        one.guest.await_boot()
    survive(one, two, "reboot", reboot)


def kill_9_loses_no_key_and_no_hugepage(one, two):
    def free_pages():
        one.guest.run(nodes.STOP_SINK)
        return int(one.guest.run("grep HugePages_Free /proc/meminfo").split()[1])
    before = free_pages()
    survive(one, two, "kill", lambda: (one.kill(), two.kill()))
    wait(lambda: free_pages() >= before, "the killed node's hugepages")


def repack_as_next_version(rig):
    target = rig.scratch / "next"
    target.mkdir()
    for package in rig.packages.glob("*.deb"):
        root = rig.scratch / package.stem
        version = call("dpkg-deb", "--field", package, "Version").strip()
        call("dpkg-deb", "--raw-extract", package, root)
        control = root / "DEBIAN/control"
        control.write_text(control.read_text().replace(version, f"{version}+next"))
        call("dpkg-deb", "-Znone", "--build", root, target)
    return target


def a_package_upgrade_restarts_them_on_their_cards(one, two):
    def upgrade():
        packages = repack_as_next_version(one.guest.rig)
        for node in (one, two):
            old = node.process()
            node.guest.copy_packages(packages)
            node.follow(manual.block("1. Install"), seconds=600)
            assert node.guest.run("dpkg-query -W ringroad").endswith("+next\n")
            wait(lambda: node.process() not in (0, old), "the upgraded dataplane")
    survive(one, two, "upgrade", upgrade)


def run(rig):
    one = nodes.Node(rig.boot([Card("e1000e", "wire")]), 1)
    two = nodes.Node(rig.boot([Card("virtio", "wire")]), 2)
    set_up(one, two)
    for case in (they_exchange_messages_and_commit_a_write, they_do_it_again_after_a_reboot,
                 kill_9_loses_no_key_and_no_hugepage,
                 a_package_upgrade_restarts_them_on_their_cards, qualify_finds_no_damage):
        rig.case(case, one, two)
