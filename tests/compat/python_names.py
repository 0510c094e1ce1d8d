"""Prints the public names of the Python client on PYTHONPATH, in the form of surface.py.

These are the exported names, the classes that their methods return, and the modules balancing and
services. A parameter has its position and its default. "accepts:N" says that a call with N
arguments is valid, so it disappears when a required one is added.
"""
import dis
import inspect
import typing

import ringroad
from ringroad import async_agent, balancing, registry, services

PROTOCOLS = {"__call__", "__enter__", "__exit__", "__iter__", "__next__", "__aenter__", "__aexit__",
             "__aiter__", "__anext__", "__await__"}
# Only the client's own modules use these.
INTERNAL = {"attachment", "claimed", "ending", "give_back", "is_own", "lock", "renew", "renew_all",
            "TIMEOUT"}
CONSTRUCTED = (ringroad.Agent, ringroad.AsyncAgent, ringroad.Node, ringroad.Registry,
               ringroad.RingroadError)  # by programs; the client constructs the others
RETURNED = (async_agent.AsyncService, async_agent.AsyncSource, async_agent.AsyncTerm,
            async_agent.AsyncTopic, async_agent.Opening, registry.Items)


def parameters(function: typing.Any) -> typing.Iterator[str]:
    every = [one for one in inspect.signature(function).parameters.values() if one.name != "self"]
    required = 0
    for position, one in enumerate(every):
        if one.kind in (one.VAR_POSITIONAL, one.VAR_KEYWORD):
            yield f"{position}:*" if one.kind == one.VAR_POSITIONAL else "**"
            continue
        if one.kind != one.KEYWORD_ONLY:
            yield f"{position}:{one.name}"
        if one.default is one.empty:
            required += 1
        else:
            yield f"{one.name}={one.default!r}".replace(" ", "")
    yield from (f"accepts:{count}" for count in range(required, len(every) + 1))
    if inspect.iscoroutinefunction(function):
        yield "async"


def class_names(name: str, kind: type) -> typing.Iterator[str]:
    yield from (f"{name} is {base.__name__}" for base in kind.__mro__[1:]
                if issubclass(base, Exception))
    yield from (f"{name} has {position}:{field}"
                for position, field in enumerate(getattr(kind, "_fields", ())))
    members: set[str] = set()
    for base in kind.__mro__:
        is_listed = base is not kind and base.__name__ in ringroad.__all__
        if base.__module__.startswith("ringroad") and not is_listed:
            members.update(vars(base), inspect.get_annotations(base))
            if "__init__" in vars(base):
                members.update(one.argval for one in dis.get_instructions(vars(base)["__init__"])
                               if one.opname == "STORE_ATTR")
    for member in members - INTERNAL - set(getattr(kind, "_fields", ())):
        is_public = not member.startswith("_")
        if is_public or member in PROTOCOLS:
            yield f"{name} has {member}"
        function = getattr(kind, member, None)
        if inspect.isfunction(function) and (
                is_public or member == "__init__" and kind in CONSTRUCTED):
            yield from (f"{name}.{member}() {word}" for word in parameters(function))


def names() -> typing.Iterator[str]:
    found = {name: getattr(ringroad, name) for name in ringroad.__all__}
    yield from (f"exports {name}" for name in found)
    found.update((kind.__name__, kind) for kind in RETURNED)
    for module in (balancing, services):
        found.update(
            (f"{module.__name__}.{name}", value) for name, value in vars(module).items()
            if not name.startswith("_") and name not in INTERNAL and (
                isinstance(value, int) or getattr(value, "__module__", "") == module.__name__))
    for name, value in found.items():
        if inspect.isclass(value):
            yield from class_names(name, value)
        elif inspect.isfunction(value):
            yield from (f"{name}() {word}" for word in parameters(value))
        else:
            yield f"{name} is {value}"


if __name__ == "__main__":
    print("\n".join(f"python {name}" for name in names()))
