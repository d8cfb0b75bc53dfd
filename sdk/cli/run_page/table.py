"""A run's steps, as a table or as a list."""

from collections.abc import Iterator

from rich.console import RenderableType
from rich.markup import escape
from rich.table import Table

from konik.api.pb.enums_pb2 import COMPLETED, HALTED, RUNNING, LHStatus
from konik.api.pb.node_run_pb2 import FailureHold, Repair
from konik.api.pb.wf_run_pb2 import WfRun
from konik.sdk.cli.output import coloured
from konik.sdk.cli.run_page.history import as_written, is_held
from konik.sdk.cli.run_page.page import Page, Step
from konik.sdk.cli.run_page.waits import attempt_of, last_error
from konik.sdk.cli.values import actor, duration, moment, shortened, shown, took
from konik.sdk.client.open_forms import completion
from konik.sdk.ids import wf_run_id_text
from konik.sdk.registration.specs import version_text
from konik.sdk.resources.failures import cause_of
from konik.sdk.resources.inspection import attempt_count

TABLE_WIDTH_MIN = 140
"""A narrower terminal would fold most cells, so it gets a list."""


def steps_view(page: Page, width: int) -> RenderableType:
    has_threads = len({step.node_run.id.thread_run_number for step in page.steps}) > 1
    count = len(page.history.steps)
    caption = f"the latest {len(page.steps)} of {count:,} steps" if count > len(page.steps) else None
    if width < TABLE_WIDTH_MIN:
        lines = [line for step in page.steps for line in _item(step, page, has_threads=has_threads)]
        return "\n".join(["", f"[bold]Steps[/] ({caption})" if caption else "[bold]Steps[/]", *lines])
    has_sources = any(step.place for step in page.steps)
    leading = [*(["position"] if has_sources else []), *(["thread"] if has_threads else [])]
    table = Table(*leading, "step", "status", "started", "took", caption=caption)
    for name in ("result", "source")[: 1 + has_sources]:
        table.add_column(name, overflow="fold")
    for step in page.steps:
        node_run = step.node_run
        table.add_row(
            *([_position(step)] if has_sources else []),
            *([str(node_run.id.thread_run_number)] if has_threads else []),
            escape(_name(step)) + _abandonment(step, page),
            coloured(_status(step, page)) + _attempts(step),
            moment(node_run.arrival_time),
            took(node_run.arrival_time, node_run.end_time),
            _result_line(step, page.run),
            *([escape(step.source)] if has_sources else []),
        )
        for done, time in _repairs(step):
            table.add_row(*[""] * len(leading), f"[dim]{done}[/]", "", time)
    return table


def _position(step: Step) -> str:
    """How `--at` and `konik rewind` name the step. Only the steps of a workflow function's body have one."""
    return f"#{step.node_run.id.position}" if step.place and step.node_run.id.thread_run_number == 0 else ""


def _status(step: Step, page: Page) -> str:
    if is_held(step.node_run):
        return "HELD"
    # A migration ends the step that it replaces as HALTED. A paused step has not ended.
    if _was_rewound(step) or (step.node_run.status == HALTED and step.node_run.HasField("end_time")):
        return "ABANDONED"
    if step.node.compensates or step.node_run.HasField("hold") or not page.is_caught(step.node_run):
        return LHStatus.Name(step.node_run.status)
    return "TIMED OUT" if step.node_run.failures[-1].failure_name in ("TIMEOUT", "not-answered") else "CAUGHT"


def _was_rewound(step: Step) -> bool:
    """A rewind cancels the current step with a failure that no code can see."""
    return any("%Rewound" in failure.classes for failure in step.node_run.failures)


def _item(step: Step, page: Page, *, has_threads: bool) -> Iterator[str]:
    node_run, run, status = step.node_run, page.run, _status(step, page)
    time = took(node_run.arrival_time, node_run.end_time)
    thread = f"thread {node_run.id.thread_run_number}" if has_threads else ""
    facts = ", ".join(filter(None, (moment(node_run.arrival_time), time and f"took {time}", _position(step), thread)))
    padding = " " * (len("COMPLETED") - len(status))
    name = f"[bold]{escape(_name(step))}[/]{_abandonment(step, page)}"
    yield f"  {coloured(status)}{padding} {name}{_attempts(step)}  [dim]{facts}[/]"
    if step.source:
        yield f"    [dim]{escape(step.source)}[/]"
    if result := _result_line(step, run):
        yield f"    {result}"
    for done, time in _repairs(step):
        yield f"    [dim]{done}, {time}[/]"


def _result_line(step: Step, run: WfRun) -> str:
    return escape(shortened(_result(step, run).partition("\n")[0]))


def _name(step: Step) -> str:
    node_run = step.node_run
    if node_run.HasField("continuation"):
        return "continue after the repair"
    if node_run.HasField("switch"):
        return f"switch to version {version_text(node_run.wf_spec_id)}"
    if node_run.sleep.HasField("maturation_time"):
        ms = node_run.sleep.maturation_time.ToMilliseconds() - node_run.arrival_time.ToMilliseconds()
        return f"sleep {duration(max(ms, 0) / 1000)}"
    return step.label + (" (undo)" if step.node.compensates else "")


def _abandonment(step: Step, page: Page) -> str:
    return " [dim](abandoned)[/]" if page.history.is_abandoned(step.node_run) else ""


def _repairs(step: Step) -> Iterator[tuple[str, str]]:
    """What operators have done at the step, each with its time."""
    for repair in step.node_run.repairs:
        version = version_text(repair.wf_spec_id)
        done = {Repair.RESCUE: "rescued", Repair.SKIP: "skipped", Repair.MIGRATION: f"migrated to version {version}"}
        done[Repair.ASSIGNMENT] = escape(f"set {', '.join(repair.variables)}")
        done[Repair.REWIND] = f"rewound to #{repair.position}"
        yield {**done, Repair.RELEASE: "failed by an operator"}.get(repair.kind, "repaired"), moment(repair.time)
    if step.node_run.hold.outcome == FailureHold.EXPIRED:
        yield "hold expired", moment(step.node_run.hold.until)


def _attempts(step: Step) -> str:
    if step.task is None or attempt_count(step.task) == 1:
        return ""
    is_open = step.node_run.status == RUNNING
    return f" ({attempt_of(step.task)})" if is_open else f" ({attempt_count(step.task):,} attempts)"


def _result(step: Step, run: WfRun) -> str:
    node_run = step.node_run
    if _was_rewound(step):
        return ""
    if node_run.failures and node_run.failures[-1].classes:
        return as_written(str(cause_of(node_run.failures[-1])))
    if node_run.start_multiple_threads.HasField("group"):
        group = node_run.start_multiple_threads.group
        return f"{group.completed:,} of {group.count:,} completed"
    if step.task is not None and node_run.status == COMPLETED:
        attempt = step.task.attempts[-1]
        return "(the result is lost)" if attempt.error.is_result_lost else shown(attempt.output)
    if step.task is not None:
        return last_error(step.task, run)
    if step.content is not None:
        return shown(step.content)
    if step.form is not None and node_run.status == COMPLETED:
        return f"filled in by {actor(step.form.user_id or step.form.guest, completion(step.form).caller)}"
    if node_run.run_child_wf.HasField("child_wf_run_id"):
        return wf_run_id_text(node_run.run_child_wf.child_wf_run_id)
    if node_run.send_event.is_stored:
        sent = node_run.send_event
        return shortened(f"to the run {sent.wf_run_id}" if sent.wf_run_id else f"to the key {sent.correlation_key}")
    if node_run.exit.HasField("restarted_in"):
        return f"in version {version_text(node_run.exit.restarted_in)}"
    if node_run.HasField("sleep") and node_run.status == RUNNING:
        return f"until {moment(node_run.sleep.maturation_time)}"
    return node_run.error_message
