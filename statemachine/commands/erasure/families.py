"""The ancestors and the descendants of a run. They share its home, and a descendant can outlive its parent."""

from collections.abc import Iterator

from konik.api.pb.ids_pb2 import WfRunId
from konik.statemachine.context import Context
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.wf_runs import Run
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import WF_RUNS


def lineage(id: WfRunId) -> Iterator[WfRunId]:
    """Yields the id and those of its ancestors."""
    yield id
    if id.HasField("parent_wf_run_id"):
        yield from lineage(id.parent_wf_run_id)


def includes(root: WfRunId, id: WfRunId) -> bool:
    """The chosen id `order_17` is no child of `order`, although its keys are among those of the children."""
    return keys.wf_run_text(root) in map(keys.wf_run_text, lineage(id))


def members(context: Context, root: WfRunId, begin: bytes) -> Iterator[tuple[bytes, Run | None]]:
    """Yields the run and then its descendants from the key `begin` on, each with its first key from there.

    None stands for keys that have no such run. They count for the size of a batch.
    """
    own = keys.wf_run(context.tenant, root)
    below = keys.WF_RUN + keys.text(context.tenant) + keys.text_prefix(f"{keys.wf_run_text(root)}_")
    key = begin or own
    while True:
        prefix = key[: keys.end_of_wf_run(key)]
        wf_run = context.load(WF_RUNS, prefix + keys.PART_WF_RUN)
        yield key, wf_runs.find(context, wf_run.id, or_erased=True) if wf_run and includes(root, wf_run.id) else None
        found = context.first(below if prefix == own else keys.after(prefix), keys.after(below))
        # The keys of a long id have only its start, which it shares with its descendants.
        if found is not None and found[0].startswith(own):
            found = context.first(keys.after(own), keys.after(below))
        if found is None:
            return
        key = found[0]
