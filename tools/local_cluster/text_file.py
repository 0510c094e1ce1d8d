"""Reads the text files that people edit. Pipes follow dataplane/system/open_file.h."""
import contextlib
import os
import select
import stat

from local_cluster import service_files
from local_cluster.waiting import Failed

BYTES_MAX = 1 << 20
PIPE_WAIT_SECONDS = 1


def read_text(path: str) -> str:
    """Drops a byte order mark. Lines may end with CRLF. `-` is standard input."""
    name = "standard input" if path == "-" else path
    try:
        data = _read(path)
    except OSError as error:
        raise Failed(f"{name}: {error.strerror}", code=2) from None
    if len(data) > BYTES_MAX:
        raise Failed(f"{name}: larger than 1 MB", code=2)
    with contextlib.suppress(UnicodeDecodeError):
        if b"\0" not in data:  # text has none, but the decoder accepts them
            return data.decode("utf-8-sig")
    raise Failed(f"{name}: not UTF-8", "save it as UTF-8", code=2)


def _read(path: str) -> bytes:
    with open(os.dup(0) if path == "-" else path, "rb",
              opener=lambda name, flags: service_files.open_file(
                  name, flags | os.O_NONBLOCK)) as file:
        is_silent = stat.S_ISFIFO(os.fstat(file.fileno()).st_mode) and not select.select(
            [file], [], [], PIPE_WAIT_SECONDS)[0]
        os.set_blocking(file.fileno(), True)
        data = file.readline(BYTES_MAX) if file.isatty() else file.read(BYTES_MAX + 1)
    if is_silent and not data and path != "-":
        raise Failed(f"{path}: is a pipe that no program writes to", code=2)
    return data
