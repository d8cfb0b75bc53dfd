"""Tells for which items of its loops a thread works."""

from hashlib import blake2b

from konik.api.pb.wf_run_pb2 import ThreadRun
from konik.statemachine.engines.python.live.sessions.evaluation import evaluator
from konik.statemachine.plan.dataflow import local_name
from konik.statemachine.runs.wf_runs import Run


def digests(run: Run, thread: ThreadRun) -> dict[str, bytes]:
    """See `Engine.loop_items`. It leaves out the variables that are unbound, or cannot be encoded."""
    if not (names := run.plan.programs.loop_variables.get(thread.thread_spec_name)):
        return {}
    with evaluator(run, thread.number) as programs:
        reader = programs.probe()
    found: dict[str, bytes] = {}
    for name in names:
        if (value := reader.show(thread.number, name)) is not None:
            source_name = local_name(name) or name  # Two inlined functions can use the same name.
            encoded = found.get(source_name, b"") + value.SerializeToString(deterministic=True)
            found[source_name] = blake2b(encoded, digest_size=16).digest()
    run.context.fuel += reader.meter.used
    return found
