"""Logs failed attempts. The final failure of a call is one ERROR with its exception, on which error trackers act."""

from konik.api.pb.enums_pb2 import TASK_FAILED, TASK_TIMEOUT
from konik.api.pb.task_requests_pb2 import ReportTaskRun, ScheduledTask
from konik.api.programs import retried_classes
from konik.api.programs.class_names import ClassNames
from konik.sdk.ids import task_run_id_text
from konik.sdk.language import reports, stand_ins
from konik.sdk.logs import TRACEBACK_CHARACTERS_MAX, logger
from konik.sdk.names import TASK_PREFIX

log = logger("konik.sdk.worker.attempts")  # Applications find the failures of their tasks under the worker's logger.

TRANSIT_MS = 250
"""The time allowed for an attempt's delivery and its report. If that is too much, a job can log a further ERROR."""


def is_final(scheduled: ScheduledTask, failure: ReportTaskRun, elapsed_s: float) -> bool:
    """Returns whether no attempt follows this report."""
    if failure.status not in (TASK_FAILED, TASK_TIMEOUT):
        return True
    if failure.HasField("retry_after"):
        return _expires_within(scheduled, 1000 * elapsed_s + failure.retry_after.delay_ms)
    if not scheduled.retries_left or _expires_within(scheduled, 1000 * elapsed_s + scheduled.backoff_ms):
        return True
    is_job = scheduled.source.wf_spec_id.name.startswith(TASK_PREFIX)
    return retried_classes.is_excluded(scheduled, failure.error, _class_names(scheduled), is_job=is_job)


def _expires_within(scheduled: ScheduledTask, duration_ms: float) -> bool:
    return scheduled.HasField("expires_in_ms") and scheduled.expires_in_ms <= duration_ms + TRANSIT_MS


def _class_names(scheduled: ScheduledTask) -> ClassNames | None:
    if not scheduled.HasField("named_classes"):
        return None
    named = scheduled.named_classes
    return ClassNames(dict(zip(named.names, named.paths, strict=True)), named.namesakes)


def write(task: str, scheduled: ScheduledTask, verb: str, error: BaseException, text: str, *, is_final: bool) -> str:
    """Logs one record. `text` is the error with its traceback, and is returned in a form that can be stored."""
    key, text = task_run_id_text(scheduled.task_run_id), reports.storable(text, TRACEBACK_CHARACTERS_MAX)
    task = scheduled.task_def_id.name or task  # A carrier also runs the calls of its members.
    if is_final:
        # A stand-in has its source lines in a note instead of a traceback.
        full = reports.summary(error) if isinstance(error, stand_ins.StandIn) else text
        summary = full.partition("\n")[0] if error.__traceback__ is None else reports.summary(error)
        info = type(error), error, error.__traceback__
        log.error("%s (%s) %s, and is not retried: %s", task, key, verb, summary, exc_info=info)
    else:
        log.warning("%s (%s) %s: %s", task, key, verb, text)
    return text
