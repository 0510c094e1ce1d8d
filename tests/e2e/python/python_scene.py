"""What the tests of the Python client share. Importing it makes `import ringroad` work."""
import ctypes
import os
import sys
import typing

import harness
from local_cluster.program import Program

CLIENT = os.path.join(harness.TREE, "tools", "python")
sys.path.insert(0, CLIENT)


def use_client(scene: harness.Scene) -> None:
    """For programs that the scene starts, and for the test itself."""
    # The loader finds a library again by its name.
    ctypes.CDLL(os.path.join(scene.build, "dataplane/client/libringroad.so.0"))
    scene.offer_python_client()


def example(scene: harness.Scene, name: str, *words: object,
            prefix: typing.Sequence[str] = ()) -> Program:
    return scene.start(name, sys.executable, os.path.join(CLIENT, "examples", f"{name}.py"), *words,
                       prefix=prefix)


def ends_with(program: Program, *lines: str, code: int = 0) -> None:
    assert program.finish() == code, program.tail()
    assert program.out[-len(lines):] == list(lines), program.tail()


def refuses(call: typing.Callable[[], object], kind: type[Exception], text: str) -> typing.Any:
    """Returns the error."""
    try:
        call()
    except kind as error:
        assert text in str(error), error
        return error
    raise AssertionError(f"no {kind.__name__}: {text}")
