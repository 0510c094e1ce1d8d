"""What tools/monitoring writes, as tests use it."""

import os
import re
import subprocess
import sys

import harness

FOLDER = os.path.join(harness.TREE, "tools", "monitoring")
sys.path.insert(0, FOLDER)
# pylint: disable=wrong-import-position
from alerts import ALERTS  # noqa: E402
from dashboards import DASHBOARDS, dashboard  # noqa: E402


def write(scene, *options):
    """Writes the files, returns their folder."""
    folder = scene.path("monitoring")
    subprocess.run([os.path.join(FOLDER, "generate"), folder, *options], check=True, timeout=30)
    return folder


def alerts():
    return [alert.name for alert in ALERTS]


def expressions():
    """Of all panels, and of all alerts without their threshold."""
    found = [target["expr"] for title in DASHBOARDS for panel in dashboard(title)["panels"]
             for target in panel["targets"]]  # fmt: skip
    found = [text.replace("$node", ".*").replace("$__rate_interval", "1m") for text in found]
    for alert in ALERTS:
        value, count = re.subn(r" (==|>=?|<) [\d.]+$", "", alert.expr)
        assert count == 1, f"no threshold: {alert.expr}"
        found.append(value)
    return found
