"""Copies an installation of Ringroad to DIRECTORY/programs on a host, and its line's configuration
to DIRECTORY/config.json."""
import collections
import glob
import hashlib
import io
import os
import pathlib
import re
import subprocess
import tarfile

from local_cluster import programs, units
from local_cluster.hosts import DIRECTORY, Host
from local_cluster.place import IS_INSTALLED, RESERVE
from local_cluster.waiting import Failed

Files = dict[str, bytes]  # by their paths in the host's directory
LIBRARY = f"lib/{os.uname().machine}-linux-gnu/libringroad.so.0"
# $1 is the directory, and $2 is set if the line names none.
LOOK = """
echo "address $(echo "$SSH_CONNECTION" | cut -d' ' -f3)"
python3 -c 'import sys; sys.exit(sys.version_info < (3, 9))' 2>/dev/null || echo no-python
if [ -d /run/systemd/system ] && [ "$(id -u)" = 0 ]; then echo system; fi
if [ -n "$2" ] && [ ! -e "$1" ] && [ ! -w "${1%/*}" ]; then set -- "$HOME/ringroad"; fi
echo "directory $1"
cd "$1" 2>/dev/null || exit 0
if [ -e run/deployment/deployment ] || [ -e node.json ]; then echo "number $(readlink node)"; fi
find programs config.json -type f -exec sha256sum {} + 2>/dev/null | sed 's/^/file /'
"""
# Files are replaced by renaming, so a running process keeps its own. None is replaced before all
# have arrived. The file `outdated` stays until the node has started with them.
PUT = """
umask 022; mkdir -p "$1/run"; cd "$1"
ln -sfn "$2" node
new=$(mktemp -d new.XXXXXX); trap 'rm -rf "$new"' EXIT
tar -xf - -C "$new"; touch outdated
(cd "$new"; find . -type f) | while read -r file; do
  mkdir -p "${file%/*}"; mv -fT "$new/$file" "$file"
done
"""


def read_programs(build: str) -> Files:
    programs.check(build, True, False, "none")
    tools = pathlib.Path(__file__).resolve().parents[1]
    paths = {f"bin/{os.path.basename(name)}": f"{build}/{name}"
             for name in (*programs.OF_NODE.values(), programs.CLI, programs.LOG_TOOL)}
    paths["bin/ringroad-hugepages"] = RESERVE
    paths["bin/ringroad-deploy"] = (f"{build}/ringroad-deploy" if IS_INSTALLED
                                    else f"{tools}/local_cluster/launcher.in")
    paths[LIBRARY] = (f"{build}/../{LIBRARY}" if IS_INSTALLED
                      else f"{build}/dataplane/client/libringroad.so.0")
    for pattern in ("deploy_distributed.py", "local_cluster/*.*", "packaging/systemd/ringroad*"):
        paths |= {f"share/ringroad/{path.relative_to(tools)}": str(path)
                  for path in tools.glob(pattern)}
    for path in glob.glob(f"{glob.escape(build)}/../lib/ringroad/*") * IS_INSTALLED:
        paths[f"lib/ringroad/{os.path.basename(path)}"] = path
    loaded = subprocess.run(["ldd", f"{build}/{programs.DATAPLANE}"], capture_output=True,
                            text=True, check=False).stdout
    for path in re.findall(r"libstdc\+\+\.so\.6 => (/.*) \(", loaded):
        paths["lib/ringroad/libstdc++.so.6"] = path
    files = {f"programs/{name}": pathlib.Path(path).read_bytes() for name, path in paths.items()
             if os.path.isfile(path)}  # the gateway and the library may not be built
    launcher = "programs/bin/ringroad-deploy"
    files[launcher] = files[launcher].replace(b"@program@", b"ringroad-deploy").replace(
        b"@script@", b"deploy_distributed.py")
    return files


def look(host: Host, files: Files) -> Files:
    """Returns the files that the host lacks. Completes `host`, and changes nothing there."""
    seen = collections.defaultdict(list)
    may_move = "yes" * (host.is_plain and host.directory == DIRECTORY)
    for line in host.run("sh", "-c", LOOK, "sh", host.directory, may_move).splitlines():
        key, _, value = line.partition(" ")
        seen[key].append(value)
    host.address, host.directory = "".join(seen["address"]), (*seen["directory"], host.directory)[0]
    if seen["no-python"]:
        raise Failed(f"{host.name}: has no Python 3.9 or later", "install python3 there")
    if seen["system"]:
        units.check_directory(host.directory)
    if seen["number"] not in ([], [str(host.number)]):
        raise Failed(f"{host.name}: {host.directory} belongs to node {seen['number'][0]}",
                     "keep the order of a plain list, and add hosts at its end; or give each line "
                     "its node's number", code=2)
    return {path: content for path, content in files.items()
            if f"{hashlib.sha256(content).hexdigest()}  {path}" not in seen["file"]}


def put(host: Host, files: Files) -> None:
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for path, content in files.items():
            entry = tarfile.TarInfo(path)
            entry.size, entry.mode = len(content), 0o755 if path.startswith("programs/") else 0o600
            archive.addfile(entry, io.BytesIO(content))
    host.run("sh", "-ec", PUT, "sh", host.directory, host.number, given=packed.getvalue())
