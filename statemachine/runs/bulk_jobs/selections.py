"""The WfRuns that a caller has listed for a bulk job. They are stored in rows, until the job has finished."""

from hashlib import blake2b
from typing import Final

from konik.api.pb.bulk_control_pb2 import RunSelection
from konik.api.pb.ids_pb2 import BulkJobId
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine import limits
from konik.statemachine.context import Context
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import BULK_SELECTIONS, bulk_selection_prefix

_INSTANCE_BYTES: Final = 6


def instance_of(wf_run: WfRun) -> str:
    """Returns RunSummary.instance. A builder run has no incarnation, so its start and its generation count too."""
    facts = f"{milliseconds(wf_run.start_time)} {wf_run.generation} {wf_run.incarnation}"
    return blake2b(facts.encode(), digest_size=_INSTANCE_BYTES).hexdigest()


def store(context: Context, job: BulkJobId, selection: RunSelection) -> None:
    for first in range(0, len(selection.runs), limits.BULK_SELECTED_PER_ROW):
        row = RunSelection(runs=selection.runs[first : first + limits.BULK_SELECTED_PER_ROW])
        context.create(BULK_SELECTIONS, _key(context, job, first), row)


def batch(context: Context, job: BulkJobId, position: int) -> list[RunSelection.Run]:
    """Returns the next WfRuns, from that position on."""
    offset = position % limits.BULK_SELECTED_PER_ROW
    row = context.load_existing(BULK_SELECTIONS, _key(context, job, position - offset))
    return row.runs[offset : offset + limits.BULK_RESOLVED_PER_BATCH]


def remove(context: Context, job: BulkJobId) -> None:
    prefix = bulk_selection_prefix(context.tenant, job)
    for key, _ in list(context.scan(prefix, keys.after(prefix))):
        context.remove(BULK_SELECTIONS, key)


def _key(context: Context, job: BulkJobId, first: int) -> bytes:
    return bulk_selection_prefix(context.tenant, job) + keys.number(first)
