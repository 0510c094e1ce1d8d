#!/usr/bin/env python3
"""A plain `apt install` of our packages on a bare Debian, and their quickstart there.

It takes root, and fetches Debian's packages: so it is no part of tools/test.
"""
import platform
import shlex
import sys

from package_test import harness, make_packages, succeed

INSIDE = """apt-get install --yes --install-recommends /packages/*.deb
setpriv --reuid nobody --regid nogroup --clear-groups env -i PATH=/usr/bin sh -ec \
  'ringroad-quickstart --seconds 1; ringroad-deploy destroy'"""


def test_the_packages_install_and_their_quickstart_succeeds(scene: harness.Scene) -> None:
    make_packages(scene)
    release = platform.freedesktop_os_release()["VERSION_ID"]
    told = succeed(
        scene, "env", "-u", "TMPDIR", "unshare", "--mount-proc", "--pid", "--fork", "--kill-child",
        f"{harness.TREE}/tools/packaging/debian/make_root", release, "/dev/null",
        "--variant=minbase",
        f"--customize-hook=copy-in {scene.path('packages')} /",
        f"--customize-hook=chroot \"$1\" env -u APT_CONFIG sh -ec {shlex.quote(INSIDE)}",
        seconds=900).text()
    assert "frames are encrypted" in told and "it caught up" in told, told


if __name__ == "__main__":
    harness.main(sys.modules[__name__], is_isolated=False)
