"""A cluster's first year by the manual, from the packages of release 0.5.0 on, under a writer."""
import concurrent.futures
import contextlib
import itertools
import json
import re
import subprocess
import threading

import manual
from machine import wait
from scenarios.joining import PAGE, check_no_root, with_long_timeouts

DAY = 86_400
HAS_NEW_LEVEL = r"""ringroad raft status -j | grep -E '"level": *8\b'"""  # 0.5.0 has level 7
PING = (manual.TREE / "tests/e2e/deploy/nats_ping.py").read_bytes()
WIPE = """systemctl disable --now ringroad-{dataplane,control,gateway}@{1,2,3,4,5} 2>/dev/null || :
rm -rf /etc/ringroad/* /var/lib/ringroad/* /var/lib/ringroad-* /run/ringroad/* ~tester/node
rm -rf /etc/systemd/system/ringroad-*@*"""


class Writer:
    """Writes a key and an event at a time, on each machine in turn."""

    def __init__(self, guests):
        self.guests, self.keys, self.events = guests, [], []  # the numbers that were acknowledged
        self.sent = []  # of all events. One that has timed out may be stored, also after later ones
        self.lock = threading.Lock()  # held while it has to pause
        threading.Thread(target=self._write, daemon=True).start()

    def _write(self):
        for number, guest in enumerate(itertools.cycle(self.guests)):
            with self.lock, contextlib.suppress(subprocess.TimeoutExpired):
                if guest.succeeds(f"ringroad registry put year/{number} v{number} --timeout 5"):
                    self.keys.append(number)
                    self.sent.append(number)
                    if guest.succeeds(f"ringroad topic publish year e{number} --timeout 5"):
                        self.events.append(number)
            threading.Event().wait(6)

    def await_write(self):
        before = len(self.events)
        wait(lambda: len(self.events) > before, "a further write", 300)

    def check(self):
        """Each machine has all that was acknowledged, in one order, and new writes are."""
        self.await_write()
        keys, events, longest = list(self.keys), list(self.events), []
        for guest in self.guests:
            await_health(guest)
            found = guest.run("ringroad registry range year/ -j --limit 1000000 --timeout 60")
            check_values(keys, json.loads(found)["keys"])
            lines = guest.run("ringroad topic follow year --kept --timeout 60").splitlines()
            kept = [int(line.removeprefix("e")) for line in lines]
            check_order(events, self.sent, kept)
            shorter, longest = sorted((longest, kept), key=len)
            assert longest[:len(shorter)] == shorter, (shorter, longest)


def await_health(guest):
    wait(lambda: guest.succeeds("ringroad cluster status"), "a healthy cluster", 300)


def check_values(acknowledged, found):
    values = {int(one["key"].removeprefix("year/")): one["value"] for one in found}
    assert set(acknowledged) <= values.keys(), (acknowledged, values)
    assert all(value == f"v{number}" for number, value in values.items()), values


def check_order(acknowledged, sent, kept):
    assert len(set(kept)) == len(kept) and set(kept) <= set(sent), (sent, kept)
    assert [one for one in kept if one in acknowledged] == acknowledged, (acknowledged, kept)


def deploy(guest, line, run=None):
    """As the manual's reader."""
    return (run or guest.run)(with_long_timeouts(line), user="tester", seconds=900)


def at_once(guests, work):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        return list(pool.map(work, guests))


def invite(guest):
    return deploy(guest, "ringroad-deploy invite").strip()


def block(heading):
    return manual.blocks(heading, page=PAGE)[0].strip()


def install(guest, packages):
    guest.copy_packages(packages)
    guest.run("sudo apt-get install -y ./packages/*.deb", user="tester", seconds=600)


def upgrade(guest):
    """Installs this build's packages, which restarts the node."""
    def processes():
        return set(guest.attempt("pidof ringroad-{dataplane,control}")[1].split())

    old = processes()
    install(guest, guest.rig.packages)
    wait(lambda: len(processes() - old) == 2, "the restarted node", 300)


def let_days_pass(guests, days):
    """While the nodes are off."""
    at_once(guests, lambda guest: guest.run("systemctl stop ringroad.target"))
    now = int(guests[0].run("date +%s"))
    for guest in guests:
        guest.run(f"timedatectl set-time \"$(date -d @{now + days * DAY} '+%F %T')\"")
    at_once(guests, lambda guest: guest.run("systemctl start --no-block ringroad.target"))


def gateway_ends(client, gateway):
    """Seconds from now. 0: the client is not served."""
    code, output, _ = client.attempt(f"echo $(( $(python3 - {gateway.address} client/anna) - "
                                     "$(date +%s) ))", data=PING)
    return max(0, int(output)) if code == 0 else 0


def make_client(guest):
    guest.run("runuser -u ringroad -- ringroad cert create --client anna --days 900 "
              "/etc/ringroad/tls\n"
              "rm -rf client; mv /etc/ringroad/tls/client-anna client")


def the_machines_are_upgraded_one_at_a_time(writer, *guests):
    """Each write is a new process, so it uses the library of its machine's node."""
    for guest in guests:
        for one in guests:
            await_health(one)
        upgrade(guest)
        writer.await_write()
        check_no_root(guest)
    wait(lambda: guests[0].succeeds(HAS_NEW_LEVEL), "the new cluster level", 300)
    writer.check()


def a_gateway_is_one_flag_and_is_restarted(writer, a, b, c):
    deploy(b, block("A gateway"))
    make_client(a)
    assert gateway_ends(a, b) > 80 * DAY
    b.run("kill -9 $(pidof ringroad-gateway)")
    wait(lambda: gateway_ends(a, b), "the restarted gateway")
    check_no_root(b)
    deploy(c, "ringroad-deploy restart --rolling --gateway-listen 0.0.0.0:443")
    c.run("exec 3<>/dev/tcp/127.0.0.1/443")
    check_no_root(c)


def expired_machines_return_without_a_quorum(writer, a, b, c):
    let_days_pass((a, b, c), 100)
    for guest in (b, c):
        advice = wait(lambda: re.search(r'token by (.*?) on .*?, then run here: (.*?)"',
                                        guest.attempt("ringroad node show -j")[1]), "the advice")
        deploy(guest, f"echo {deploy(a, advice[1]).strip()} | {advice[2]}")
    writer.check()
    wait(lambda: gateway_ends(a, b) > 80 * DAY, "the renewed gateway")


def a_backup_is_restored_into_new_machines(writer, a, b, c):
    with writer.lock:
        b.run("ringroad cluster backup /var/tmp/backup")
        at_once((a, b, c), lambda guest: guest.run(WIPE))
        deploy(b, f"FILE=/var/tmp/backup; {block('Restore into new machines')}")
    deploy(a, f"ringroad-deploy join {invite(b)} --gateway-listen 0.0.0.0:4222 --zone az-2")
    deploy(c, f"ringroad-deploy join {invite(b)} --directory ~tester/node")
    c.run("test -s ~tester/node/consensus/node-3/identity\n"
          "nsenter -m -t $(pidof ringroad-control) test -s /var/lib/ringroad-deploy/deployment")
    writer.check()


def the_first_machine_is_replaced(writer, a, b, c):
    b.run(WIPE)
    said = deploy(b, f"N=1; {block('Replace a machine').strip()} <<<{invite(a)}")
    assert said.endswith("survives 1 failure\n"), said
    writer.check()


def a_wiped_machine_is_told_how_to_return(writer, a, b, c):
    c.run(WIPE)
    said = deploy(c, f"ringroad-deploy join {invite(b)}", run=c.refusal)
    assert deploy(c, said.split("fix: ")[1].split(" ringroad: ")[0]).endswith("1 failure\n")
    assert json.loads(c.run("ringroad node show -j"))["node_id"] == 3
    writer.check()


def after_a_year_all_renew_themselves_and_reboot(writer, a, b, c):
    make_client(c)
    let_days_pass((a, b, c), 265)
    writer.check()
    for guest in (a, b, c):
        guest.begin_reboot()
    for guest in (a, b, c):
        guest.await_boot()
    writer.check()
    wait(lambda: gateway_ends(c, a) > 80 * DAY, "the gateway")
    for guest in (a, b, c):
        check_no_root(guest)


def run(rig):
    guests = a, b, c = [rig.boot([]) for _ in range(3)]
    at_once(guests, lambda guest: (guest.await_boot(), install(guest, rig.released)))
    deploy(a, "ringroad-deploy init --single-authority")  # so that b and c cannot renew themselves
    for guest in (b, c):
        deploy(guest, f"ringroad-deploy join {invite(a)}")
    a.run("ringroad topic declare year --timeout 60")
    writer = Writer(guests)
    for case in (the_machines_are_upgraded_one_at_a_time, a_gateway_is_one_flag_and_is_restarted,
                 expired_machines_return_without_a_quorum, a_backup_is_restored_into_new_machines,
                 the_first_machine_is_replaced, a_wiped_machine_is_told_how_to_return,
                 after_a_year_all_renew_themselves_and_reboot):
        if not rig.case(case, writer, *guests):
            break  # each builds on the one before
    print(f"the writer had {len(writer.keys)} keys and {len(writer.events)} events acknowledged")
