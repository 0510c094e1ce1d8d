"""Reads the text files that people edit, by the rules of dataplane/base/edited_text.h and
dataplane/system/open_file.h."""
import codecs
import os
import select
import stat

from local_cluster.waiting import Failed

UTF16 = (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)
BYTES_MAX = 1 << 20
PIPE_WAIT_SECONDS = 1


def read_text(path: str) -> str:
    """`-` is standard input. Lines end with LF, and have no trailing blanks or byte order mark.
    Other encodings than UTF-8 are refused by name."""
    name = "standard input" if path == "-" else path
    try:
        data = _read(path)
        if len(data) > BYTES_MAX:
            raise Failed(f"{name}: larger than 1 MB", code=2)
        if data.startswith(UTF16) or data[:2].count(0) == 1:
            raise Failed(f"{name}: UTF-16 text", "save it as UTF-8", code=2)
        text = data.decode()
    except OSError as error:
        raise Failed(f"{name}: {error.strerror}", code=2) from None
    except UnicodeDecodeError as error:
        raise Failed(f"{name}: byte {error.start + 1} is not UTF-8", "save it as UTF-8",
                     code=2) from None
    return "\n".join(line.removeprefix("\ufeff").rstrip(" \t\r")
                     for line in text.split("\n" if "\n" in text else "\r"))


def _read(path: str) -> bytes:
    with open(os.dup(0) if path == "-" else path, "rb",
              opener=lambda name, flags: os.open(name, flags | os.O_NONBLOCK)) as file:
        is_silent = stat.S_ISFIFO(os.fstat(file.fileno()).st_mode) and not select.select(
            [file], [], [], PIPE_WAIT_SECONDS)[0]
        os.set_blocking(file.fileno(), True)
        data = file.readline(BYTES_MAX) if file.isatty() else file.read(BYTES_MAX + 1)
    if is_silent and not data and path != "-":
        raise Failed(f"{path}: is a pipe that no program writes to", code=2)
    return data
