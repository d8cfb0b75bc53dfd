"""Stops and resumes threads."""

from konik.api.pb.wf_run_pb2 import ManualHalt, ThreadHaltReason, ThreadRun
from konik.statemachine.engines.littlehorse import halts
from konik.statemachine.runs import wf_runs
from konik.statemachine.runs.wf_runs import Run


def stop(run: Run, thread: ThreadRun) -> None:
    if not _is_stopped(thread):
        halts.halt(run, thread, ThreadHaltReason(manual_halt=ManualHalt()))
        run.save()
        wf_runs.wake(run.context, run.wf_run.id)


def resume(run: Run, thread: ThreadRun) -> None:
    if _is_stopped(thread):
        others = [reason for reason in thread.halt_reasons if not reason.HasField("manual_halt")]
        del thread.halt_reasons[:]
        thread.halt_reasons.extend(others)
        run.save()
        wf_runs.wake(run.context, run.wf_run.id)


def _is_stopped(thread: ThreadRun) -> bool:
    return any(reason.HasField("manual_halt") for reason in thread.halt_reasons)
