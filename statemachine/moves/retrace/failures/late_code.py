"""Failed code runs again at the move, and so after the handlers and branches that have run since its failure.

A run that began on the new code would have run it before them. The order matters only if one side changes a value
that the other side uses. A value that an operator has set is meant to be read.

`Cut.digests` has the values that the thread could see at its failure, and `Cut.used` those that others have used since.
"""

from collections.abc import Iterable, Iterator
from hashlib import blake2b
from typing import Final

from konik.api.pb.repairs_pb2 import Finding, Verdict
from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.statemachine import version
from konik.statemachine.engines.python.live.sessions import recording
from konik.statemachine.moves.retrace.tracing import history
from konik.statemachine.moves.retrace.tracing.history import PastStep
from konik.statemachine.moves.retrace.tracing.tracer import Tracer
from konik.statemachine.plan.dataflow import local_name

_DRAWS: Final = "random"
"""The key of the count of random draws. Every other key is the number of a thread and one of its names."""
_OPAQUE: Final = b"?"
"""The digest of a value that cannot be encoded. Each use of it counts as a change."""


def on_record(new: Tracer, record: PastStep) -> None:
    """Call it when the tracer has followed the record, or has been cut there."""
    run, cursor = new.run, new.cursors[record.thread.number]
    # The order can change only in a run that has several threads and a failure.
    if not (run.wf_run.greatest_threadrun_number and (run.wf_run.threads_held or run.wf_run.HasField("failure"))):
        return
    if new.plan.spec.id == run.wf_run.wf_spec_id or not version.WHOLE_REQUESTS.is_active(run.context.txn):
        return
    if used := _used_by(new, record.thread):
        run.context.fuel += len(new.cursors) * len(used)
        for cut in (each.cut for number, each in new.cursors.items() if number != record.thread.number):
            if added := used.intersection(cut.digests).difference(cut.used):
                cut.used.extend(sorted(added))
    if cursor.HasField("cut") and not cursor.cut.digests and history.last_record(run, record.thread).failure:
        cursor.cut.digests.update(_digests(new, _visible(new, record.thread)))


def on_set(new: Tracer, name: str) -> None:
    cuts = [each.cut for each in new.cursors.values() if each.cut.digests]
    digests = _digests(new, [f"0 {recording.name_in(new.plan, new.run, name)}"]) if cuts else {}
    for cut in cuts:
        cut.digests.update(digests)


class LateCode:
    """Create it before the code of these threads runs again in their order, and ask for the findings afterwards."""

    def __init__(self, new: Tracer, lasts: list[PastStep]) -> None:
        cuts = ((last, new.cursors[last.thread.number].cut) for last in lasts)
        self._new, self._failed = new, [(last, cut) for last, cut in cuts if cut.digests]
        self._before = _digests(new, {key for _, cut in self._failed for key in cut.digests}) if self._failed else {}

    def findings(self) -> Iterator[Finding]:
        if not self._failed:
            return
        before, uses = self._before, [_used_by(self._new, last.thread) for last, _ in self._failed]
        after = _digests(self._new, before)
        written = {key for key in before if before[key] != after[key]}
        latest: dict[str, int] = {}  # For each value, the latest failure whose code has used it again so far.
        for (last, cut), used in zip(self._failed, uses, strict=True):
            conflicts, sequence = written.intersection(cut.used), last.node_run.sequence
            for key in (used | (written & {_DRAWS})).intersection(cut.digests):
                # A value that cannot be encoded has no real digest, so any use by another thread counts as a change.
                has_changed = before[key] != cut.digests[key] or (before[key] == _OPAQUE and key in cut.used)
                latest[key] = max(latest.get(key, 0), sequence)
                if has_changed or (key in written and latest[key] > sequence):
                    conflicts.add(key)
            yield from (_finding(key, last) for key in sorted(conflicts))


def _finding(key: str, last: PastStep) -> Finding:
    name = key.rpartition(" ")[2].rpartition(".")[2]
    text = f"its failed code would use `{name}` after a handler or another branch, and not before it"
    return Finding(kind=Verdict.DIFFERS, text=text, place=last.node_run.failures[-1].place, consent=f"timing:{name}")


def _visible(new: Tracer, thread: ThreadRun | None) -> Iterator[str]:
    """Leaves out the compiler's own temporaries, such as the list in which each branch has a place for its result."""
    yield _DRAWS
    while thread is not None:
        names = new.plan.programs.owned[new.cursors[thread.number].thread_spec]
        yield from (f"{thread.number} {name}" for name in names if not name.startswith("%") or local_name(name))
        thread = new.run.parent(thread)


def _used_by(new: Tracer, thread: ThreadRun) -> set[str]:
    return {f"{owner} {name}" for owner, name in new.session.used_by(thread.number)}


def _digests(new: Tracer, keys: Iterable[str]) -> dict[str, bytes]:
    """It commits the tracer's session, which then starts to collect the used names again."""
    reader, found = new.reader(), {}
    for key in sorted(keys):
        owner, _, name = key.partition(" ")
        if key == _DRAWS:
            found[key] = b"%d" % reader.draws
        elif (value := reader.show(int(owner), name)) is not None:
            found[key] = blake2b(value.SerializeToString(deterministic=True), digest_size=16).digest()
        else:
            found[key] = _OPAQUE if reader.is_bound(int(owner), name) else b""
    new.run.context.fuel += reader.meter.used
    return found
