"""The release whose output the compiler produces, and how the output of the releases differs.

A workflow's fingerprint covers its compiled code. To recognise unchanged source in a version that an earlier release
has registered, the compiler must reproduce that release's output. A change to the output of a workflow that a release
has accepted therefore needs a `Feature`.
"""

import enum
from typing import NamedTuple

from konik.sdk.errors import WorkflowError
from konik.sdk.resources.machine_version import LANGUAGE


class Feature(enum.Enum):
    """Each has the first release that has it, and a description."""

    CORRECTIONS = 3, "the corrected results that the first language version cannot give"
    EXTENSIONS = 3, "the constructs and library functions that release 0.2.0 refused"
    AWAITABLES = 3, "coroutines, asyncio tasks and semaphores as values"
    DECLARATIONS = 4, "a child with an empty body stands for the workflow of another codebase"
    UNSET_FIELDS = 5, "a pydantic model knows which of its fields are set"
    LOG_FIELDS = 5, "a log line keeps `extra` and `exc_info`"
    CHECKED_CHILD_IDS = 5, "a child's id of the wrong type raises InvalidChildId"
    ASYNCIO_WRITES = 5, "an update that asyncio would lose too has no guard"
    EMPTY_CALL_LISTS = 5, "an empty list of calls is false"
    LONG_CALL_LISTS = 6, "a list of calls is made and gathered in portions, each with new fuel"
    DIRECT_AWAITS = 6, "`await order.ship()` makes no coroutine object, even if the workflow has others"
    DEFERRED_FAILURES = 6, "a failed asyncio task stays at its step until it is awaited"
    LEAN_TASKS = 6, "an asyncio task needs fewer temporaries, lists and method calls"
    REFLECTION = 6, "getattr() and hasattr() with a constant name"
    LOGGED_CLASSES = 6, "a log line can show `type(value)`"
    PORTED_CODE = 7, "print(), unpacked arguments, itertools.repeat(), stored generators and computed defaults"


class Target(NamedTuple):
    release: int = LANGUAGE
    """A release has the number of its newest language version: 5 is 0.5.0."""
    withheld: frozenset[Feature] = frozenset()
    """The features that the release had, but did not give to this workflow. Only `earlier/` withholds any."""

    def has(self, feature: Feature) -> bool:
        return self.release >= feature.value[0] and feature not in self.withheld

    def require(self, feature: Feature) -> None:
        if not self.has(feature):
            raise WorkflowError(f"this needs language version {feature.value[0]}")

    def without(self, *features: Feature) -> "Target":
        return Target(self.release, self.withheld.union(features))


CURRENT = Target()
