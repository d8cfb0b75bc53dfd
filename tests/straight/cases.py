"""A case takes one program from its start to its deletion, with one circumstance. The oracle judges each entry."""

from collections.abc import Callable, Generator
from enum import Enum
from typing import NamedTuple

from tests.straight.programs import PROGRAMS, WITH_RECORDS
from tests.straight.sites import Site

When = Enum("When", "UNREGISTERED UNSTARTED QUEUED RUNNING FINISHED")
"""The points of a case. QUEUED and RUNNING refer to the run's first call."""


class Case(NamedTuple):
    program: str
    name: str
    when: When
    circumstance: Callable[[Site], Generator[None] | None]
    """If it is a generator, it is resumed when the worker has run out of calls."""

    def __str__(self):
        return f"{self.program}-{self.name}-{self.when.name.lower()}"

    def play(self):
        site, unfinished = Site((PROGRAMS | WITH_RECORDS)[self.program]), []

        def reach(point):
            if point is self.when and (rest := self.circumstance(site)) is not None:
                unfinished.append(rest)
                next(rest)

        try:
            reach(When.UNREGISTERED)
            site.register()
            reach(When.UNSTARTED)
            site.start()
            reach(When.QUEUED)
            site.engine.now_ms += 100
            site.poll()
            if site.running is not None:
                reach(When.RUNNING)
            site.work()
            for rest in unfinished:
                next(rest, None)
            site.finish()
            reach(When.FINISHED)
            site.expire()
        finally:
            for rest in unfinished:
                rest.close()
        return site
