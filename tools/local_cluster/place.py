"""Where this package lies: in the source tree, or below the prefix of an installation.

Installed, the programs are in one folder, which takes the place of a build directory.
"""
import os

_HERE = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))  # tools, or share/ringroad
_BIN = os.environ.pop("RINGROAD_BIN", "")  # the directory of the launcher, if one started us
IS_INSTALLED = not os.path.isfile(f"{_HERE}/meson.build")
BUILD = os.path.normpath(f"{_HERE}/../../bin" if IS_INSTALLED
                         else f"{_BIN}/.." if _BIN else f"{_HERE}/../build")
RESERVE = os.path.normpath(
    f"{_HERE}/../../bin/ringroad-hugepages" if IS_INSTALLED else f"{_HERE}/../hugepages/reserve")
ON_HOST = f"{_HERE}/local_cluster/on_host.sh"
ROOT = BUILD if IS_INSTALLED else os.path.dirname(_HERE)  # where people are who run programs

# Advice names the commands in the way that the user runs them.
IS_ON_PATH = IS_INSTALLED or bool(_BIN)
PROGRAM = "ringroad-deploy" if IS_ON_PATH else "tools/deploy_distributed.sh"
MAIN = "ringroad" if IS_ON_PATH else PROGRAM  # before init, join, invite, leave and deploy
DEPLOY = "ringroad deploy" if IS_ON_PATH else PROGRAM  # before the other commands
MAIN_COMMANDS = ("init", "join", "invite", "leave", "deploy")
