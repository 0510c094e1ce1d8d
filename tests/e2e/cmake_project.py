"""Builds the C++ programs of the manual with CMake, as a user would."""
import os
import pathlib
import re
import shutil
import subprocess

import harness

PAGE = pathlib.Path(harness.TREE, "tools/manual/services.md")


def listing(page, language, name=""):
    """The first one in that language, or the one whose first line has the name."""
    start = f"// {re.escape(name)}\n" if name else ""
    return re.search(rf"^```{language}\n({start}.*?)^```$", page.read_text("utf-8"), re.M | re.S)[1]


def build(folder, sources, prefix, more=""):
    """`sources` are by program. Each is built like the page's book. `more` are further lines."""
    lists = listing(PAGE, "cmake")
    version = shutil.which("cmake") and subprocess.run(
        ["cmake", "--version"], capture_output=True, text=True, check=True).stdout.split()[2]
    if not version or [int(part) for part in version.split(".")[:2]] < [4, 4]:
        raise harness.Skip("needs CMake 4.4")
    head, _, target = lists.partition("add_executable")
    os.makedirs(folder, exist_ok=True)
    for name, source in sources.items():
        pathlib.Path(folder, f"{name}.cc").write_text(source, "utf-8")
        head += f"add_executable{target}".replace("book", name)
    pathlib.Path(folder, "CMakeLists.txt").write_text(head + more, "utf-8")
    flags = "-Wall -Wextra -Wpedantic -Wshadow -Werror -Wno-missing-field-initializers"
    for words in (["-B", "out", "-G", "Ninja", f"-DCMAKE_CXX_FLAGS={flags}"], ["--build", "out"]):
        done = subprocess.run(["cmake", *words], cwd=folder, capture_output=True, text=True,
                              env=dict(os.environ, CMAKE_PREFIX_PATH=os.path.abspath(prefix)),
                              timeout=300, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
    return {name: os.path.join(folder, "out", name) for name in sources}
