"""Decides which stored calls belong to a `run`, if a task has several runs with the same message.

Sequential runs are matched by their order, because their options may differ in each attempt. Concurrent runs can start
in any order, so they are matched by a fingerprint of their agent and options. An uncertain match is an error.
A run with another fingerprint may continue an unfinished run, but never gets the answer of a finished one.
An attempt also fails if a run has replayed other calls, and no run has taken those with its own fingerprint.
"""

import asyncio
from collections import defaultdict
from collections.abc import Mapping
from contextvars import ContextVar, copy_context
from hashlib import blake2b
from itertools import count
from typing import Any, Final, TypedDict
from weakref import WeakSet

from konik.sdk.agents.context_changes import outline_of, snapshot_of
from konik.sdk.errors import WorkerError

FINGERPRINT_BYTES: Final = 2
"""Too few to confirm the guess of a credential in a context. A collision only makes a match uncertain."""

_UNCERTAIN: Final = (
    "the task has several agent runs with the same message, and this attempt cannot tell which stored calls belong to "
    "which; give each run a task of its own, or start them one after another in a fixed order. Then rewind the run to "
    "this step"
)
_FINISHED: Final = (
    "an earlier attempt has finished an agent run with the same message, but another agent or other options, so the "
    "stored answer may not be for this run; compute values that vary, such as the user, in the workflow, and rewind "
    "the run to this step. If no answer depends on the difference, pass keep_changes=False to run()"
)

current_run: ContextVar[Run] = ContextVar("agent_run")


class Origin(TypedDict):
    """The run that has stored a record."""

    scope: str
    fingerprint: str
    is_concurrent: bool


class Run:
    """One call of an adapter's `run`. `traits` is data that distinguishes its agent from others in any process."""

    def __init__(self, digest: str, agent: object, traits: object, options: Mapping[str, object]) -> None:
        self.digest, self.scope, self.is_concurrent = digest, "", False
        outline = repr([digest, outline_of(traits), outline_of(dict(options))]).encode(errors="backslashreplace")
        self.fingerprint = blake2b(outline, digest_size=FINGERPRINT_BYTES).hexdigest()
        self.stored: set[str] = set()
        """The fingerprints with which earlier attempts have stored calls in its scope."""
        self.has_new_calls = False
        """Whether it has stored a call in this attempt."""
        self._agent, self._options, self._task = agent, dict(options), asyncio.current_task()
        self._variables = {each: value for each, value in copy_context().items() if each is not current_run}
        self._tasks_at_end: WeakSet[asyncio.Task[Any]] | None = None

    @property
    def origin(self) -> Origin:
        return Origin(scope=self.scope, fingerprint=self.fingerprint, is_concurrent=self.is_concurrent)

    @property
    def has_changed(self) -> bool:
        return bool(self.stored - {self.fingerprint})

    def require_own_answer(self) -> None:
        """Raises WorkerError if it has only replayed another run. The task may have had that answer, and moved on."""
        if self.stored and self.fingerprint not in self.stored and not self.has_new_calls:
            raise WorkerError(_FINISHED)

    def on_ended(self) -> None:
        self._tasks_at_end = WeakSet(asyncio.all_tasks())

    def follows(self, earlier: Run) -> bool:
        """Whether the code fixes their order. An asyncio task that existed during `earlier` could have come first."""
        tasks = earlier._tasks_at_end
        return self._task is earlier._task or (tasks is not None and self._task not in tasks)

    def is_interchangeable(self, other: Run) -> bool:
        return (
            self._agent is other._agent
            and repr(snapshot_of(self._options, depth=1)) == repr(snapshot_of(other._options, depth=1))
            and self._variables.keys() == other._variables.keys()
            and all(value is other._variables[each] for each, value in self._variables.items())
        )

    def may_be_swapped(self, earlier: Run) -> bool:
        """Whether either may have got the other's stored calls."""
        is_same = self.fingerprint == earlier.fingerprint
        if not (self.is_concurrent and earlier.is_concurrent):
            # Sequential runs are matched by order, so the sign of a swap is that the earlier one has this one's
            # records.
            return not is_same and self.fingerprint in earlier.stored and earlier.fingerprint not in earlier.stored
        # A swap does no harm if nothing is stored, or if the runs cannot be told apart by anything that they use.
        if not (self.stored or earlier.stored) or self.is_interchangeable(earlier):
            return False
        # Concurrent runs are matched by fingerprint, which proves nothing if it is shared or has changed.
        return is_same or self.has_changed or earlier.has_changed


class Runs:
    """The runs of one attempt. Records without an origin, which 0.3.0 has stored, are matched by order alone."""

    def __init__(self) -> None:
        self._started = defaultdict[str, list[Run]](list)
        """The runs that have started, by the digest of their message and conversation."""
        self._fingerprints = defaultdict[str, set[str]](set)
        """The fingerprints of the stored records, by scope."""
        self._concurrent: dict[str, None] = {}
        """The scopes that concurrent runs have stored."""

    def on_loaded(self, origin: Origin) -> None:
        self._fingerprints[origin["scope"]].add(origin["fingerprint"])
        if origin["is_concurrent"]:
            self._concurrent[origin["scope"]] = None

    def has_started(self, scope: str) -> bool:
        return any(run.scope == scope for runs in self._started.values() for run in runs)

    def add(self, run: Run) -> None:
        """Sets the run's scope. Raises WorkerError if the match is uncertain."""
        peers = self._started[run.digest]
        taken = {each.scope for each in peers}
        own = (x for x in self._concurrent if x.startswith(run.digest) and self._fingerprints[x] == {run.fingerprint})
        numbered = (f"{run.digest}.{number}" for number in count(1))
        run.scope = next(each for scopes in (own, numbered) for each in scopes if each not in taken)
        run.stored, run.is_concurrent = self._fingerprints[run.scope], run.scope in self._concurrent
        for each in peers:
            if not run.follows(each):
                run.is_concurrent = each.is_concurrent = True
        if any(map(run.may_be_swapped, peers)):
            raise WorkerError(_UNCERTAIN)
        peers.append(run)

    def on_task_returned(self) -> None:
        """Raises WorkerError if the attempt has skipped a run, so that a later one has got its calls."""
        for digest, runs in self._started.items():
            unused = {scope for scope in self._fingerprints if scope.startswith(digest)} - {run.scope for run in runs}
            if any(run.has_changed and run.fingerprint in self._fingerprints[each] for run in runs for each in unused):
                raise WorkerError(_UNCERTAIN)
