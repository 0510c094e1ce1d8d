"""A service, and the threads that run its handler. dispatcher.py runs handlers as asyncio tasks."""
from __future__ import annotations

import inspect
import logging
import math
import threading
import typing

from ringroad.arguments import Data, count_of, maybe_name_of, seconds_until, text_of, timeout_ms
from ringroad.deliveries import Delivery, Request
from ringroad.errors import Closed, Disconnected, NotFound, Retry
from ringroad.handles import Handle
from ringroad.library import AgentFollow, load
from ringroad.stopping import in_handler
from ringroad.waiters import receive

_WINDOW_MAX = 1024
_log = logging.getLogger("ringroad")
Handler = typing.Callable[[Request], typing.Optional[Data]]
H = typing.TypeVar("H", bound=Handler)
UNFINISHED = "the worker stopped before its handler had finished"


class Runner:
    """Runs the handlers of one service. Its threads end when the last handler has."""

    def __init__(self, agent: Handle, source: Handle) -> None:
        self.agent, self.source = agent, source
        self.running: set[Delivery] = set()

    def work(self) -> None:
        """The body of each thread. It raises Closed when the service stops."""
        raise NotImplementedError

    def cancel(self) -> None:
        """Asks the running handlers to stop, where that is possible."""

    def abandon(self) -> None:
        """Gives back the requests of the running handlers. Their answers are then ignored."""
        for delivery in self.running.copy():
            delivery.fail(Retry(UNFINISHED, after=0))


class _Threads(Runner):
    def __init__(self, agent: Handle, source: Handle, handler: Handler) -> None:
        super().__init__(agent, source)
        self._handler = handler

    def work(self) -> None:
        while message := receive(self.agent, self.source, math.inf):
            self._handle(Delivery(self.agent, message))

    def _handle(self, delivery: Delivery) -> None:
        self.running.add(delivery)
        try:
            result = self._handler(delivery.request) if delivery.start() else None
        except BaseException as error:  # also sys.exit(), which would end only this thread
            delivery.fail(error)
        else:
            delivery.finish(result)
        self.running.discard(delivery)


class Service:
    """A decorator: it serves from the moment when it gets its handler, until it is closed."""

    def __init__(self, agent: Handle, name: str | None, workers: int, window: int | None,
                 timeout: float | None, group: AgentFollow | None = None) -> None:
        self._group = group
        self._agent, self._name, self._timeout = agent, maybe_name_of(name), timeout
        self._workers = count_of(workers, "workers", _WINDOW_MAX)
        self._window = count_of(workers if window is None else window, "window", _WINDOW_MAX)
        self._runner: Runner | None = None
        self._threads: list[threading.Thread] = []

    def __call__(self, handler: H) -> H:
        if inspect.iscoroutinefunction(handler) or inspect.isgeneratorfunction(handler):
            raise TypeError("a handler returns its result: AsyncAgent serves with `async def`, "
                            "and Request.reply_part() sends parts")
        self._start(lambda source: _Threads(self._agent, source, handler), self._workers)
        return handler

    def _start(self, runner_for: typing.Callable[[Handle], Runner], threads: int) -> None:
        if self._runner:
            raise ValueError("this service has a handler")
        library = load()
        join, how = (library.dist_agent_serve, []) if self._group is None else (
            library.dist_agent_consume, [self._group])
        self._runner = runner_for(self._agent.make_source(
            "service", join, self._name, *how, self._window, timeout_ms(self._timeout)))
        for _ in range(threads):
            thread = threading.Thread(target=self._work, args=(self._runner,), daemon=True,
                                      name=f"ringroad worker {text_of(self._name)}")
            thread.start()
            self._threads.append(thread)

    @property
    def is_over(self) -> bool:
        return bool(self._runner and self._runner.source.is_closed) and not any(
            thread.is_alive() for thread in self._threads)

    def close(self) -> None:
        """Takes no more requests, and waits for the handlers that run."""
        self.stop()
        self.join()

    def stop(self) -> None:
        """Takes no more requests, and returns at once."""
        if self._runner:
            self._runner.source.close()

    def join(self, deadline: float = math.inf) -> None:
        """`deadline` is a value of time.monotonic()."""
        if not in_handler.get():
            for thread in self._threads:
                thread.join(seconds_until(deadline))

    def _work(self, runner: Runner) -> None:
        in_handler.set(True)
        try:
            runner.work()
        except (Closed, Disconnected):
            pass
        except NotFound as error:
            _log.warning("the consumer of %s stops: %s", text_of(self._name), error)
            self.stop()


class Services:
    """Those of one agent, for closing it."""

    def __init__(self) -> None:
        self._all: set[Service] = set()

    def add(self, service: Service) -> Service:
        self._all.difference_update([one for one in self._all.copy() if one.is_over])
        self._all.add(service)
        return service

    def _runners(self) -> list[Runner]:
        return [service._runner for service in self._all.copy() if service._runner]

    def stop(self) -> None:
        for service in self._all.copy():
            service.stop()

    def join(self, deadline: float) -> None:
        for service in self._all.copy():
            service.join(deadline)

    def cancel(self) -> None:
        for runner in self._runners():
            runner.cancel()

    def abandon(self) -> None:
        for runner in self._runners():
            runner.abandon()
