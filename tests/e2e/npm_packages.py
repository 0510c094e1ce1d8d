"""Runs JavaScript with the packages of npm/package.json, which tools/setup --tests installs."""

import filecmp
import os
import shutil
import subprocess

from harness import TREE, Scene, Skip

WANTED = os.path.join(TREE, "tests", "e2e", "npm", "package.json")
INSTALLED = os.path.join(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"),
                         "ringroad", "npm")
NODE_RELEASE_LEAST = 26


def offer_npm_packages(scene: Scene, *scripts: str) -> str:
    """Returns the path of `node`, or skips the test. A script in the scene's directory can then
    import the packages. `scripts` are copied there, since Node.js looks beside the script."""
    node = shutil.which("node")
    if node is None:
        raise Skip("there is no Node.js; fix: install Node.js 26, and run tools/setup --tests")
    release = subprocess.run([node, "--version"], capture_output=True, text=True, check=True).stdout
    if int(release.lstrip("v").split(".")[0]) < NODE_RELEASE_LEAST:
        raise Skip(f"the packages of npm need Node.js {NODE_RELEASE_LEAST}, not {release.strip()}")
    installed = os.path.join(INSTALLED, "package.json")
    if not os.path.exists(installed) or not filecmp.cmp(WANTED, installed, shallow=False):
        raise Skip("the packages of npm are not installed; fix: tools/setup --tests")
    if not os.path.lexists(scene.path("node_modules")):
        os.symlink(os.path.join(INSTALLED, "node_modules"), scene.path("node_modules"))
    for script in scripts:
        shutil.copy(script, scene.directory)
    return node
