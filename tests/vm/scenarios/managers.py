"""A user's node under the user's systemd, and root's of deploy --hosts, upgraded from 0.5.0."""
import json

from machine import wait
from scenarios.joining import check_no_root
from scenarios.year import HAS_NEW_LEVEL, WIPE, await_health, install, upgrade

DEPLOY = "RINGROAD_TIMERS=generous ringroad-deploy --patience 90"
HOSTS = f"{DEPLOY} deploy --hosts hosts"
# The guest has no PAM module that would tell the user's systemd of its runtime directory.
LINGER = """mkdir -p /etc/systemd/system/user@.service.d
printf '[Service]\\nEnvironment=XDG_RUNTIME_DIR=/run/user/%%i\\nPAMName=\\n' \\
  >/etc/systemd/system/user@.service.d/runtime.conf
systemctl daemon-reload
loginctl enable-linger tester
systemctl start user@$(id -u tester)"""


def read_key(guest, user="root"):
    return guest.attempt("ringroad registry get kept --timeout 30", user=user)[1].strip()


def a_node_of_deploy_hosts_is_upgraded_by_deploying_again(guest):
    install(guest, guest.rig.released)
    guest.run(f"echo root@{guest.address} >hosts; {HOSTS}", seconds=600)
    guest.run("ringroad registry put kept yes --timeout 60")
    upgrade(guest)
    await_health(guest)  # the node still runs its own copies of the old programs
    assert "restarted" in guest.run(HOSTS, seconds=600)
    wait(lambda: guest.succeeds(HAS_NEW_LEVEL), "the new cluster level", 300)
    check_no_root(guest)
    assert read_key(guest) == "yes"
    guest.run("RINGROAD_RUNTIME_DIR=/opt/ringroad/run ringroad registry get kept")
    assert "has all files" in guest.run(HOSTS, seconds=600)
    guest.run("ringroad-deploy status; ringroad invite >/dev/null")  # it has the authority now


def a_new_node_of_deploy_hosts_needs_no_package_on_its_host(guest):
    guest.run(f"{WIPE}; rm -rf /opt/ringroad hosts.d certificates\n"
              "mkdir ~/aside; mv /lib/systemd/system/ringroad* ~/aside; userdel ringroad\n"
              "rm -rf /etc/ringroad /var/lib/ringroad /run/ringroad; systemctl daemon-reload")
    guest.run(f"echo root@{guest.address} ~/node >hosts; {HOSTS}", seconds=600)
    guest.run("ringroad registry put kept again --timeout 60")
    check_no_root(guest)


def a_users_node_moves_from_the_supervisor_to_systemd(guest):
    def dataplane():
        status = guest.attempt("ringroad-deploy status --json", user="tester")[1]
        return json.loads(status)["nodes"][0]["dataplane"]["process_id"]

    def crash():
        old = dataplane()
        guest.run(f"kill -9 {old}")
        wait(lambda: dataplane() not in (None, old), "a new dataplane")

    said = guest.run(f"{DEPLOY} init --address 127.0.0.2 --gateway-listen 127.0.0.2:4222",
                     user="tester", seconds=600)
    assert "loginctl enable-linger" in said, said
    guest.run("ringroad registry put kept mine --timeout 60", user="tester")
    crash()
    guest.run(LINGER)
    said = guest.run(f"{DEPLOY} migrate", user="tester", seconds=600)
    assert "systemd starts the node again" in said, said
    crash()


def both_return_after_a_reboot(guest):
    guest.run("rm -r /var/tmp/ringroad-*")
    guest.reboot()
    wait(lambda: read_key(guest) == "again", "root's node", 300)
    wait(lambda: read_key(guest, "tester") == "mine", "the user's node", 300)
    guest.run("test -s /var/tmp/ringroad-$(id -u)/deployment/deployment", user="tester")
    wait(lambda: guest.succeeds("ringroad-deploy status", user="tester"), "its gateway")
    guest.run(f"{DEPLOY} destroy --force; test -z \"$(find .config .local -type f -o -type l)\"",
              user="tester")


def a_users_node_of_deploy_hosts_returns_after_a_reboot(guest):
    registry = "RINGROAD_RUNTIME_DIR=~/ringroad/run ringroad registry"
    guest.run(f"{WIPE}; systemctl daemon-reload")
    guest.run(f"echo tester@{guest.address} ~/ringroad >hosts; {HOSTS}\n"
              f"{registry} put kept yes --timeout 60", user="tester", seconds=600)
    guest.reboot()
    wait(lambda: guest.succeeds(f"{registry} get kept", user="tester"), "the node", 300)
    assert "restarted" not in guest.run(HOSTS, user="tester", seconds=600)


def run(rig):
    guest = rig.boot([])
    guest.await_boot()
    for case in (a_node_of_deploy_hosts_is_upgraded_by_deploying_again,
                 a_new_node_of_deploy_hosts_needs_no_package_on_its_host,
                 a_users_node_moves_from_the_supervisor_to_systemd, both_return_after_a_reboot,
                 a_users_node_of_deploy_hosts_returns_after_a_reboot):
        rig.case(case, guest)
