#!/usr/bin/env python3
"""What init, join and deploy --hosts do on a machine with systemd. tests/vm runs the real one.

Here systemctl only records its arguments, and the system's directories are the test's own.
"""
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import harness

SERVICE, LOGIN = 64001, 64002  # the ids of the users ringroad and anna
ENTER = """\
mount --bind "$0/etc" /etc; mount --bind "$0/lib" /var/lib; mount --bind "$0/run" /run
exec "$@"
"""
SYSTEMCTL = """#!/bin/sh
echo "$*" >> {root}/calls
case $* in *MainPID*) echo 0 ;; esac
"""
OPEN = """\
import sys
from local_cluster import (authority, installing, migration, service_files, single_node, text_file,
                           waiting)
from local_cluster.deployment import Deployment
node = Deployment({directory!r}, {sockets!r}, build="/build", fabric="none", node=1,
                  manager={manager!r}, data={data!r}, cluster_size=1)
try:
    {code}
except waiting.Failed as failed:
    sys.exit(str(failed))
"""


class System:
    def __init__(self, scene):
        if os.geteuid() != 0 or subprocess.run(["unshare", "--mount", "true"]).returncode != 0:
            raise harness.Skip("only root makes mount namespaces")
        self.scene, self.root = scene, pathlib.Path(scene.directory)
        self.root.chmod(0o755)
        self.write("etc/passwd", f"root:x:0:0::/:\nringroad:x:{SERVICE}:{SERVICE}::/:\n"
                                 f"anna:x:{LOGIN}:{LOGIN}::{self.root}/home:\n")
        self.write("etc/group", f"root:x:0:\nringroad:x:{SERVICE}:\n")
        self.write("etc/machine-id", "12" * 16 + "\n")
        shutil.copy("/etc/ld.so.cache", self.root / "etc")
        self.write("bin/systemctl", SYSTEMCTL.format(root=self.root)).chmod(0o755)
        self.write("bin/loginctl", "#!/bin/sh\nexit 1\n").chmod(0o755)
        self.write("calls").chmod(0o666)
        for name in ("run/systemd/system", "etc/ringroad/tls", "lib/ringroad", "node", "home"):
            (self.root / name).mkdir(parents=True)
        os.chown(self.root / "home", LOGIN, LOGIN)

    def write(self, name, text=""):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    def run(self, *command, user=0, code=0):
        done = self.scene.run(
            "unshare", "--mount", "sh", "-ec", ENTER, self.root, "env", "-i",
            f"PATH={self.root}/bin:/usr/bin:/bin", f"PYTHONPATH={harness.TREE}/tools",
            f"HOME={self.root}/home", "setpriv", f"--reuid={user}", f"--regid={user}",
            "--clear-groups", *command)
        assert done.code == code, done.tail()
        return done.text()

    def python(self, line, user=0, code=0, **fields):
        """Runs that line with `node`, a node of init."""
        fields = {"directory": f"{self.root}/node", "sockets": "/run/ringroad",
                  "manager": "system", "data": "", **fields}
        return self.run("python3", "-Bc", OPEN.format(code=line, **fields), user=user, code=code)

    def install(self, config, **fields):
        """As before each start of root's node."""
        self.write("etc/ringroad/node-1.json", json.dumps({"local_node": {"node_id": 1}, **config}))
        return self.python("installing.prepare(node)", **fields)

    def drop_in(self, kind):
        path = self.root / f"etc/systemd/system/ringroad-{kind}@1.service.d/deploy.conf"
        return path.read_text()


def test_the_configuration_gets_the_user_no_file_outside_its_directories(scene):
    system = System(scene)
    own = [system.write(name) for name in ("etc/ringroad/tls/node-1/node.key", "disk/log/identity")]
    foreign = [system.write(name) for name in ("etc/shared/key", "etc/secret", "linked/ca/key")]
    (system.root / "lib/ringroad/link").symlink_to(system.root / "linked")
    config = {"consensus": {"directory": f"{system.root}/disk/log"},
              "security": {"tls": {"directory": "/etc/ringroad/tls/node-1/",
                                   "issuer": "/var/lib/ringroad/link/ca"}},
              "gateway": {"tls": {"directory": "/etc/shared"},
                          "tokens_file": "/etc/ringroad/../secret"}}
    said = system.install(config, data=f"{system.root}/disk/log")
    assert [path.stat().st_uid for path in own + foreign] == [SERVICE] * 2 + [0] * 3
    assert said.count("its owner is not changed") == 3, said
    assert "disk/log" in system.drop_in("dataplane") and "shared" not in system.drop_in("gateway")

    (fix,) = (line.split("sudo ")[1] for line in said.splitlines() if line.endswith("/shared"))
    system.run("sh", "-c", fix)
    assert "shared" not in system.install(config)
    assert 'BindPaths="-/etc/shared"' in system.drop_in("gateway")


def test_the_configuration_writes_no_line_and_no_name_of_a_unit(scene):
    system = System(scene)
    assert "printable" in system.install({"host": {"socket": "/a\nUser=root\n/b"}}, code=1)
    system.install({"local_node": {"node_id": "2"}})
    assert not list(system.root.glob("etc/systemd/system/*@2*"))


def test_root_follows_no_link_of_the_nodes_user(scene):
    system = System(scene)
    for name in ("ca/ca.key", "node-1/node.key", "node-1.json", "deployment"):
        system.write(f"other/{name}", "{}")
    before = sorted(system.root.glob("other/**/*"))
    (system.root / "etc/ringroad/tls").rmdir()
    (system.root / "node/tls/node").mkdir(parents=True)
    (system.root / "run/ringroad").mkdir()
    os.chown(system.root / "run/ringroad", SERVICE, SERVICE)
    for name, target in (("etc/ringroad/tls", "other"), ("run/ringroad/deployment", "other"),
                         ("etc/ringroad/node-1.json", "other/node-1.json")):
        (system.root / name).symlink_to(system.root / target)
        os.lchown(system.root / name, SERVICE, SERVICE)
    for line in ("authority.expect_key(node)", "authority.keep(node)",
                 "text_file.read_text(node.config_of(1))",
                 "migration._copy(node.directory, node.tls_folder)",
                 "service_files.move(node.directory + '/tls/node', node.tls_folder)",
                 "service_files.borrowed(node.tls_folder, node.directory).__enter__()",
                 "installing.remove_system_files(node)"):
        assert "root has not made" in system.python(line, code=1), line
    assert sorted(system.root.glob("other/**/*")) == before
    os.lchown(system.root / "run/ringroad/deployment", 0, 0)  # the user can rename one of root's
    assert "other" not in system.python("print(Deployment.at(None).directory)")
    assert "can write there" in system.python("installing.choose_place(node, True)", code=1,
                                              directory="/var/lib/ringroad/node")


def test_a_link_that_appears_while_root_works_leads_it_nowhere(scene):
    system = System(scene)
    system.write("other/node-1/node.pem", "kept")
    system.write("etc/ringroad/tls/node-1/node.pem", "old")
    system.python(f"""import os, pathlib
    with service_files.borrowed(node.tls_folder, node.directory) as folder:
        pathlib.Path(folder, "node.pem").write_text("renewed")
    with service_files.staged(node.tls_folder + "/ca.pem") as draft:
        os.rename("/etc/ringroad/tls", "/etc/ringroad/aside")
        os.symlink("{system.root}/other", "/etc/ringroad/tls")
        pathlib.Path(draft).write_text("new")""")
    for folder, files in (("other", {"node.pem": "kept"}),
                          ("etc/ringroad/aside", {"node.pem": "renewed", "ca.pem": "new"})):
        assert {path.name: path.read_text()
                for path in (system.root / folder / "node-1").iterdir()} == files


def test_roots_node_gets_its_keys_and_its_log_from_another_file_system(scene):
    system = System(scene)
    system.write("node/tls/node/node.key", "key").chmod(0o600)
    system.python(f"node.node, node.build = 0, {os.path.abspath(scene.build)!r}; "
                  "single_node._take_id(node, 1); node.data = ''; "
                  "single_node._make_log(node, {'first_members': [1]}, '', 1500)")
    key = system.root / "etc/ringroad/tls/node-1/node.key"
    assert key.read_text() == "key" and key.stat().st_mode & 0o777 == 0o600
    assert not os.listdir(system.root / "node/tls")
    assert [path.parent.name for path in system.root.glob("lib/ringroad/*/identity")] == ["node-1"]


def test_a_purge_keeps_a_nodes_data_and_its_issuing_key(scene):
    system = System(scene)
    purge = "sh", f"{harness.TREE}/tools/packaging/debian/ringroad.postrm", "purge"
    for name in ("lib/ringroad/node-1/identity", "etc/ringroad/tls/ca/ca.key"):
        path = system.write(name)
        assert "kept" in system.run(*purge)
        path.unlink()
    system.run(*purge)
    assert not list(system.root.glob("*/ringroad"))


def test_a_migration_refuses_paths_that_the_new_user_will_not_get(scene):
    system = System(scene)
    system.write("etc/shared/node.key")
    config = {"control": {}, "host": {}, "consensus": {"directory": "/srv/log"},
              "security": {"tls": {"directory": "/etc/shared"}}}
    said = system.python(
        "node.write(node.marker); "
        f"single_node.read_config = lambda _: {config}; migration.migrate(node, {{}})",
        manager="old-units", code=1)
    assert "/etc/shared: the configuration names it" in said, said


def test_only_a_gateway_with_a_low_port_of_roots_choice_may_bind_one(scene):
    system = System(scene)
    for port, is_chosen, may_bind in ((443, False, False), (443, True, True), (443, False, True),
                                      (4222, True, False)):
        system.write("etc/ringroad/node-1.json", json.dumps({"gateway": {"listen": f":{port}"}}))
        system.python(f"node.is_gateway_chosen = {is_chosen}; installing.prepare(node)")
        for key in ("CapabilityBoundingSet", "AmbientCapabilities"):
            assert (f"\n{key}=CAP_NET_BIND_SERVICE" in system.drop_in("gateway")) == may_bind
        assert "CAP_" not in system.drop_in("control")


def test_the_sandbox_shows_control_a_marker_in_a_home(scene):
    system = System(scene)
    system.install({}, directory=f"{system.root}/home")
    assert f'BindReadOnlyPaths="-{system.root}/home/deployment"' in system.drop_in("control")
    assert "deployment" not in system.drop_in("gateway")


def test_a_users_unit_leads_to_the_marker_after_a_reboot(scene):
    system = System(scene)
    home = system.root / "home"
    system.python("import os; os.makedirs(node.directory + '/processes'); node.write(node.marker); "
                  "node.launch('node-1-control', ['true'])", user=LOGIN, manager="user",
                  directory=f"{home}/node", sockets=f"{home}/runtime")
    unit = (home / ".config/systemd/user/ringroad-control@1.service").read_text()
    for line in 2 * re.findall("^ExecStartPre=-?(.*)", unit, re.M):
        system.run(*shlex.split(line), user=LOGIN)
    assert (home / "runtime/deployment/deployment").is_file()
    assert not (home / "node/node").exists()


def test_a_node_of_an_earlier_deploy_hosts_keeps_its_manager_and_its_data(scene):
    system = System(scene)
    old = system.root / "home/ringroad"
    adopt = f"from local_cluster import adoption; adoption.begin('{old}'); node.open(); " \
            "print(node.manager, node.log_folder, node.config_of(1))"

    def check(manager, log, config, user=0, sockets="", named=""):
        system.write("etc/ringroad/node-1.json" if sockets else f"{old}/node.json", json.dumps(
            {"security": {"tls": {}}, "consensus": {"directory": named or log},
             "control": {"socket": f"{sockets or old / 'run'}/node-1-control.sock"}}))
        system.run("chown", "-R", str(user), old)
        assert system.python(adopt, user, directory=str(old)).split() == [manager, log, config]

    old.mkdir()
    (old / "node").symlink_to("1")
    own = f"{old}/log", f"{old}/node-1.json"
    system.write("home/.config/systemd/user/ringroad-dataplane@1.service", "# Of the node in /a\n")
    check("supervisor", *own, LOGIN)
    system.write("home/.config/systemd/user/ringroad-dataplane@1.service",
                 f"# Of the node in {old}\n")
    check("user", *own, LOGIN)
    system.write("etc/systemd/system/ringroad-node-1-dataplane.service", f"append:{old}/logs/")
    shutil.rmtree(system.root / "home/.config")
    check("old-units", *own)
    (old / "node.json").unlink()
    (old / "node.json").symlink_to("/etc/ringroad/node-1.json")
    system.write(f"{old}/system/data")  # root's choice counts, and not that of the node's user
    check("system", "/var/lib/ringroad/node-1", "/etc/ringroad/node-1.json", 0, "/run/ringroad",
          named="/etc")


if __name__ == "__main__":
    harness.main(sys.modules[__name__])
