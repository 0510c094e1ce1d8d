"""What a power cut does to a log's folder: it loses writes that were not flushed.

bad_disk.c keeps the bytes that such writes have replaced. Names of files stay as they are; only the
simulator loses those.
"""

import os
import pathlib
import random
import shutil
import struct

HEAD = struct.Struct("=QQQ")  # offset, length, the file's size before
SECTOR_BYTES = 512


def watch(folder: str) -> None:
    """From now on, writes into the folder can be lost."""
    os.mkdir(f"{folder}.unflushed")


def _replaced(records: bytes) -> list[tuple[int, bytes, int]]:
    """Offset, old bytes and old size of each write. A record that is cut off had no write."""
    writes, at = [], 0
    while at + HEAD.size <= len(records):
        offset, length, size = HEAD.unpack_from(records, at)
        at += HEAD.size + length
        if at <= len(records):
            writes.append((offset, records[at - length:at], size))
    return writes


def lose_writes(folder: str, chance: random.Random) -> int:
    """Call it when the writer is dead. A file loses all its unflushed writes, or half of their
    sectors. Returns the bytes that were lost."""
    lost = 0
    for path in pathlib.Path(folder).iterdir():
        kept = pathlib.Path(f"{folder}.unflushed/{path.stat().st_ino}")
        writes = _replaced(kept.read_bytes()) if kept.exists() else []
        share = chance.choice((0.5, 1))
        is_lost: dict[int, bool] = {}
        with open(path, "r+b") as file:
            for offset, old, size in reversed(writes):
                end = offset + len(old)
                for sector in range(offset - offset % SECTOR_BYTES, end, SECTOR_BYTES):
                    if is_lost.setdefault(sector, chance.random() < share):
                        first = file.seek(max(sector, offset))
                        lost += file.write(old[first - offset:sector + SECTOR_BYTES - offset])
                if share == 1 and size < end:
                    file.truncate(size)
    shutil.rmtree(f"{folder}.unflushed")
    return lost
