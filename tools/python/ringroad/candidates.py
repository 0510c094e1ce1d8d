"""The threads that wait in Agent.lead() for asyncio tasks.

The library cannot end such a wait. So the next lead() of the name takes over the thread of a
cancelled one. A thread that gets the lead for no task resigns.
"""
from __future__ import annotations

import math

from ringroad import helpers
from ringroad.agent import Agent, Term
from ringroad.arguments import deadline_in, seconds_until
from ringroad.errors import AGENT_TIMEOUT, agent_error
from ringroad.library import load
from ringroad.waiting import Renewed
from ringroad.wakeups import Flag

_SHORT_TIMEOUT = 1  # seconds. Such a lead() makes a whole try of its own, and soon ends


class _Candidate:
    def __init__(self, agent: Agent, name: str, timeout: float | None,
                 abandoned: list[_Candidate]) -> None:
        self.name, self.has_ended, self._abandoned = name, Flag(), abandoned
        self.term = helpers.start(lambda: agent.lead(name, timeout))
        self.term.add_done_callback(self._on_end)

    def claim(self) -> bool:
        """True for only one caller after each abandon(), since remove() is atomic."""
        try:
            self._abandoned.remove(self)
        except ValueError:
            return False
        return True

    def abandon(self) -> None:
        self._abandoned.append(self)
        if self.term.done():
            self._on_end(self.term)

    def _on_end(self, term: helpers.Future[Term]) -> None:
        if self.claim() and not term.exception():
            term.result().close()
        self.has_ended.set()


class Candidates(Renewed):
    """Those of one agent."""

    def renew(self) -> None:
        self._abandoned: list[_Candidate] = []

    async def lead(self, agent: Agent, name: str, timeout: float | None) -> Term:
        deadline = deadline_in(timeout)
        if timeout is None or timeout >= _SHORT_TIMEOUT:
            for earlier in self._abandoned.copy():
                if earlier.name != name or not earlier.claim():
                    continue
                if not await self._wait(earlier, deadline):
                    raise agent_error(load(), AGENT_TIMEOUT, f"another agent leads {name}")
                if not earlier.term.exception():  # else its own timeout may have been shorter
                    return earlier.term.result()
        own = _Candidate(agent, name, seconds_until(deadline), self._abandoned)
        await self._wait(own, math.inf)
        return own.term.result()

    @staticmethod
    async def _wait(candidate: _Candidate, deadline: float) -> bool:
        """Returns whether it has ended. If not, or if the task is cancelled, it is abandoned."""
        has_ended = False
        try:
            await candidate.has_ended.until_set(deadline)
            has_ended = candidate.term.done()
        finally:
            if not has_ended:
                candidate.abandon()
        return has_ended
