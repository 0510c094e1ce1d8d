"""Root's access to the directories that the user of its node can write.

That user can replace any name there with a symbolic link, at any moment. So root opens each part of
a path by descriptor, and follows only its own links. Other programs, which take paths, work in a
directory that only root can enter. For any other path or user, these are the plain operations.
"""
from __future__ import annotations

import contextlib
import errno
import os
import pathlib
import shutil
import stat
import tempfile
import typing

from local_cluster import places
from local_cluster.waiting import Failed


def _is_exposed(path: str) -> bool:
    return os.geteuid() == 0 and places.is_of_system_user(os.path.dirname(os.path.abspath(path)))


@contextlib.contextmanager
def _closing(descriptor: int) -> typing.Iterator[str]:
    """Gives a path that names this very file, also for a child process."""
    try:
        yield f"/proc/{os.readlink('/proc/self')}/fd/{descriptor}"
    finally:
        os.close(descriptor)


def open_file(path: str, flags: int) -> int:
    """As os.open(), for a file that exists."""
    if not _is_exposed(path):
        return os.open(path, flags)
    with _pinned(path) as place:
        entry = os.open(place, os.O_PATH | os.O_NOFOLLOW)
    with _closing(entry) as found:
        facts = os.fstat(entry)
        if not stat.S_ISLNK(facts.st_mode):
            return os.open(found, flags)
        if facts.st_uid != 0:
            raise Failed(f"{path} is a link that root has not made", "see who did, and remove it")
        return open_file(os.path.join(os.path.dirname(path), os.readlink("", dir_fd=entry)), flags)


@contextlib.contextmanager
def _pinned(path: str) -> typing.Iterator[str]:
    """Gives a path to the same name, in which no directory can be replaced."""
    folder, name = os.path.split(os.path.abspath(path))
    with _closing(open_file(folder, os.O_PATH | os.O_DIRECTORY)) as pinned:
        yield f"{pinned}/{name}"


@contextlib.contextmanager
def staged(target: str) -> typing.Iterator[str]:
    """The block makes a file or directory at the path that it gets. That becomes `target`."""
    if not _is_exposed(target):
        yield target
        return
    with _pinned(target) as place:
        folder = tempfile.mkdtemp(prefix=".new-", dir=os.path.dirname(place))
        with _closing(os.open(folder, os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW)) as private:
            facts, draft = os.stat(private), f"{private}/new"
            if facts.st_uid != 0 or facts.st_mode & 0o077:
                raise Failed(f"{target}: another program has replaced root's draft of it")
            try:
                yield draft
                os.rename(draft, place)
                with _closing(parent := os.open(os.path.dirname(place), os.O_RDONLY)):
                    os.fsync(parent)
            except Failed as failed:
                raise Failed(str(failed).replace(draft, target), failed.mend.replace(
                    os.path.dirname(private), os.path.dirname(target)), code=failed.code) from None
            finally:
                remove(draft)
                os.rmdir(folder)


def _copy(source: str, target: str) -> None:
    descriptor = open_file(source, os.O_RDONLY | os.O_NONBLOCK)
    with _closing(descriptor) as opened:
        mode = os.fstat(descriptor).st_mode
        if stat.S_ISDIR(mode):
            os.mkdir(target, mode & 0o777)
            for name in os.listdir(descriptor):
                _copy(f"{source}/{name}", f"{target}/{name}")
        elif stat.S_ISREG(mode):
            with open(opened, "rb") as old, open(target, "wb", opener=lambda name, flags: os.open(
                    name, flags, mode & 0o777)) as new:
                shutil.copyfileobj(old, new)
                new.flush()
                os.fsync(new.fileno())


def copy(source: str, target: str) -> None:
    """Copies a file or a directory to that very name."""
    with staged(target) as draft:
        _copy(source, draft)


def move(source: str, target: str) -> None:
    try:
        with _pinned(source) as old, _pinned(target) as new:
            os.rename(old, new)
    except OSError as error:
        if error.errno != errno.EXDEV:
            raise OSError(error.errno, error.strerror, source, None, target) from None
        copy(source, target)
        remove(source)


def remove(path: str) -> None:
    """Removes a file, a link or a directory, if it is there."""
    with contextlib.suppress(FileNotFoundError), _pinned(path) as place:
        if stat.S_ISDIR(os.lstat(place).st_mode):
            shutil.rmtree(place)  # which follows no link
        else:
            os.unlink(place)


def make_directory(path: str) -> None:
    with contextlib.suppress(FileExistsError), _pinned(path) as place:
        os.mkdir(place, 0o700)


@contextlib.contextmanager
def borrowed(folder: str, scratch: str) -> typing.Iterator[str]:
    """The block changes files in the directory that it gets, which may be a copy in `scratch`."""
    if not _is_exposed(folder):
        yield folder
        return
    with tempfile.TemporaryDirectory(dir=scratch) as private:
        files = pathlib.Path(private, "files")
        copy(folder, str(files))
        before = {path: path.read_bytes() for path in files.iterdir() if path.is_file()}
        yield str(files)
        for path in sorted(files.iterdir()):
            if path.is_file() and path.read_bytes() != before.get(path):
                copy(str(path), f"{folder}/{path.name}")
