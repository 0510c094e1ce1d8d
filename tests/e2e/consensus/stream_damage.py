"""Damages entries in the files of a node's streams, which it finds by their bytes."""

import contextlib
import os
import pathlib


def files_of(scene, node):
    """Paths with their bytes. A running node removes and replaces files."""
    for path in sorted(pathlib.Path(scene.path(f"log-{node}")).glob("stream-*[0-9a-f]")):
        with contextlib.suppress(FileNotFoundError):
            yield path, path.read_bytes()


def find(scene, node, data):
    """The path and the offset; None if the node has no intact copy."""
    return next(((path, held.find(data)) for path, held in files_of(scene, node) if data in held),
                None)


def flip(scene, node, data):
    path, offset = find(scene, node, data)
    with open(path, "r+b") as file:
        os.pwrite(file.fileno(), bytes([data[0] ^ 1]), offset)


def cut(scene, node, data):
    """From that entry to the file's end."""
    os.truncate(*find(scene, node, data))
