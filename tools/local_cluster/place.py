"""Where this package lies: in the source tree, or below the prefix of an installation.

Installed, the programs are in one folder, which takes the place of a build directory.
"""
import os

_HERE = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))  # tools, or share/ringroad
IS_INSTALLED = not os.path.isfile(f"{_HERE}/meson.build")
BUILD = os.path.normpath(f"{_HERE}/../../bin" if IS_INSTALLED else f"{_HERE}/../build")
RESERVE = os.path.normpath(
    f"{_HERE}/../../bin/ringroad-hugepages" if IS_INSTALLED else f"{_HERE}/../hugepages/reserve")
ON_HOST = f"{_HERE}/local_cluster/on_host.sh"
ROOT = BUILD if IS_INSTALLED else os.path.dirname(BUILD)  # where people are who run programs
DEPLOY = "ringroad-deploy" if IS_INSTALLED else "tools/deploy_distributed.sh"
