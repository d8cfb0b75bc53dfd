"""A session that outlives its transaction, between two slices of a computation.

It is only a cache: it is used if everything that the session has read is still the same, and a replica without it
computes the same result and fuel.
"""

from collections.abc import Callable, Iterable
from typing import Any, Final, cast

from konik.statemachine.context import Context
from konik.statemachine.engines.python.live.sessions.evaluation import Evaluator
from konik.statemachine.programs.host import Host
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.yielding import Pausable

_PARTS: Final = {"get": keys.PART_HEAP, "variable": keys.PART_VARIABLE, "task_result": keys.PART_TASK_RUN}
"""The questions whose answers can be many or large, with the part of the run that decides them."""


class _Recorder:
    """Stands in for a host, and records its answers. A session writes nothing before its commit."""

    def __init__(self, host: Host) -> None:
        self.host = host
        self.answers: dict[str, dict[tuple[Any, ...], object]] = {}

    def note_progress(self, fuel: int) -> None:
        """It has no answer."""

    def __getattr__(self, name: str) -> Callable[..., object]:
        def call(*arguments: Any) -> object:
            answer = getattr(self.host, name)(*arguments)
            self.answers.setdefault(name, {})[arguments] = answer
            return answer

        return call

    def agrees_with(self, host: Host, name: str) -> bool:
        ask = getattr(host, name)
        return all(ask(*arguments) == answer for arguments, answer in self.answers[name].items())


class PausedSession[T]:
    def __init__(self, run: Run, programs: Evaluator, work: Callable[[Evaluator], T], given: object) -> None:
        """`work` may only run programs. `given` must compare equal only if `work` is the same."""
        self._prefix = run.prefix
        self._given = given
        self._recorder = _Recorder(programs.host)
        self._written: set[bytes] = set()
        """The parts of the run that may differ from what the last slice has seen."""
        self.programs = own = programs.with_host(cast(Host, self._recorder))
        self._work = Pausable(lambda: work(own))
        self.allowance = 0
        """The fuel at which it has paused."""

    @property
    def has_read_clock(self) -> bool:
        return "now_ms" in self._recorder.answers

    def on_write(self, context: Context, written: Iterable[bytes]) -> None:
        prefix, start = self._prefix, len(self._prefix)
        self._written.update(key[start : start + 1] for key in written if key.startswith(prefix))

    def is_valid(self, run: Run, host: Host, given: object) -> bool:
        """Returns whether a new session would reach the same point."""
        if run.prefix != self._prefix or given != self._given or not self._work.can_resume():
            return False
        self.on_write(run.context, run.context.uncommitted_keys())
        doubted = (name for name in self._recorder.answers if name not in _PARTS or _PARTS[name] in self._written)
        return all(self._recorder.agrees_with(host, name) for name in doubted)

    def resume(self, run: Run, programs: Evaluator, allowance: int) -> T | None:
        """Returns the result of the work, which `programs` can then commit, or None if the allowance is spent."""
        self.allowance = allowance
        self._written.clear()
        self.on_write(run.context, run.context.uncommitted_keys())  # A rollback will take them back.
        self._recorder.host = programs.host
        programs.adopt(self.programs)
        meter = programs.meter
        meter.withhold(max(meter.limit - allowance, 0), self._work.pause)
        result = self._work.resume()
        meter.withhold(0)
        return result

    def stop(self) -> T:
        """After `resume` has returned None: ends the session here, as if its fuel had run out."""
        self.programs.meter.exhaust()
        result = self._work.resume()
        assert result is not None, "a session without fuel has paused"
        return result

    def close(self) -> None:
        self._work.close()
