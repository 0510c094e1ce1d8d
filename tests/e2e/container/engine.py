"""Podman with a store of its own, with the image of the tested build or the file RINGROAD_IMAGE."""
import os
import shutil
import sys
import typing

import yaml

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import harness  # noqa: E402
from local_cluster.program import Program  # noqa: E402

IMAGE = "localhost/ringroad:latest"
USER = 8899
LEAST_RIGHTS = ("--cap-drop=all", "--security-opt=no-new-privileges", "--read-only")
# Podman would raise them, which root in a container may not.
OWN_LIMITS = ("--ulimit=nofile=4096", "--ulimit=nproc=4096")
# crun refuses a machine that has both versions of control groups. Containers get none here.
WITHOUT_GROUPS = ('umount --lazy /sys/fs/cgroup; mount -t cgroup2 -o ro none /sys/fs/cgroup; '
                  'exec "$@"')


def manifest(name: str) -> dict[str, dict[str, typing.Any]]:
    """Its documents, by kind."""
    with open(f"{harness.TREE}/tools/packaging/kubernetes/{name}.yaml", encoding="utf-8") as file:
        return {document["kind"]: document for document in yaml.safe_load_all(file)}


def containers(pod: dict[str, typing.Any]) -> list[dict[str, typing.Any]]:
    """Those of the dataplane and of control, from a pod's spec."""
    return pod.get("initContainers", []) + pod["containers"]


class Engine:
    def __init__(self, scene: harness.Scene) -> None:
        if os.geteuid() != 0 or not all(map(shutil.which, ("podman", "crun", "mmdebstrap", "dh"))):
            raise harness.Skip("it takes root, and tools/setup --tests")
        self.scene, scene.is_kept = scene, True
        self.words = ["unshare", "--mount", "sh", "-c", WITHOUT_GROUPS, "sh", "podman",
                      "--root", scene.path("store"), "--runroot", scene.path("state"),
                      "--tmpdir", scene.path("podman"), "--runtime=crun", "--storage-driver=vfs",
                      "--cgroup-manager=cgroupfs", "--events-backend=none"]
        self.image = os.environ.get("RINGROAD_IMAGE") or scene.path("image.tar")
        if not os.path.exists(scene.path("store")):
            self.load()

    def succeed(self, *command: object) -> Program:
        program = self.scene.run(*command, seconds=900)
        assert program.code == 0, program.tail()
        return program

    def make_image(self) -> None:
        packages = self.scene.path("packages")
        self.succeed(f"{harness.TREE}/tools/package", "--build-dir", self.scene.build,
                     "--no-rebuild", "--output", packages)
        made = self.succeed(f"{harness.TREE}/tools/container", "--packages", packages, "--output",
                            self.image)
        print(f"# {made.out[-1]}", flush=True)

    def load(self) -> None:
        if not os.environ.get("RINGROAD_IMAGE"):
            self.make_image()
        self.succeed(*self.words, "load", "--input", self.image)
        self.scene.at_end.callback(self.scene.run, *self.words, "rm", "--all", "--force",
                                   "--time=0")

    def start(self, name: str, options: list[str], *command: str) -> Program:
        if not any(option.startswith("--network=") for option in options):
            options = ["--network=none", *options]
        return self.scene.start(name, *self.words, "run", "--rm", f"--name={name}",
                                "--cgroups=disabled", *OWN_LIMITS, *LEAST_RIGHTS, *options, IMAGE,
                                *command)

    def run(self, options: list[str], *command: str) -> Program:
        program = self.start(f"once-{len(self.scene.processes)}", options, *command)
        program.finish(120)
        return program

    def inside(self, name: str, *command: str) -> Program:
        """Runs the command in a container that runs."""
        return self.scene.run(*self.words, "exec", name, *command)
