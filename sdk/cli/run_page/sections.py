"""The sections below the table of steps. Each is a list of lines in rich's markup, and may be empty."""

import logging
import shlex

from rich.markup import escape

from konik.api.pb.enums_pb2 import COMPLETED, EXCEPTION, HALTED, RUNNING, LHStatus, TaskStatus
from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.run_actions_pb2 import RunAction
from konik.sdk.cli.output import COLOURS
from konik.sdk.cli.run_page.history import FAILED, as_written, has_lost_result, has_newer_result, is_held, is_program
from konik.sdk.cli.run_page.page import CHILDREN_MAX, WAITS_MAX, Page
from konik.sdk.cli.run_page.switches import past_switches, pending_switch
from konik.sdk.cli.run_page.waits import child_form, explanation, last_error
from konik.sdk.cli.values import actor, moment, shown, upcoming
from konik.sdk.ids import wf_run_id_text
from konik.sdk.language.sealed_errors import opened_log
from konik.sdk.names import TASK_PREFIX, step_label
from konik.sdk.resources import run_history
from konik.sdk.resources.failures import cause_of, message_of
from konik.sdk.resources.job_states import has_expired

LOG_LINES_MAX = 100
EVENTS_MAX = 20
ACTIONS_MAX = 100

ENDED_BY_A_USER = ("aborted", "terminated")


def sections(page: Page) -> list[list[str]]:
    """What to do next comes last, where a terminal shows it."""
    past = (_restarts, _dropped, _history, past_switches, _variables, _events, _log, _origin, _compensations)
    return [section for write in (*past, _waits, pending_switch, _advice) if (section := write(page))]


def _restarts(page: Page) -> list[str]:
    count = page.run.restarts
    times = "once" if count == 1 else f"{count:,} times"
    return [f"It has restarted {times}. The variables are those since the latest restart."] if count else []


def _dropped(page: Page) -> list[str]:
    counts = {"earlier steps": page.history.dropped_steps, "interrupt handlers": page.run.handlers_dropped}
    dropped = ", ".join(f"{what}: {count:,}" for what, count in counts.items() if count)
    policy = f" The workflow keeps its latest {page.steps_kept:,} steps." if page.steps_kept else ""
    return [f"Dropped from the history: {dropped}.{policy}"] if dropped else []


def _history(page: Page) -> list[str]:
    """A start without a name would only repeat the page's first line."""
    actions = page.actions.results
    hidden = ["  It leaves out forms that you may not read."] * page.actions.has_hidden_forms
    hidden += [f"  It has the answers of only the first {CHILDREN_MAX} child runs."] * page.has_more_children
    if len(actions) == 1 and not (actor("", actions[0].caller) or actions[0].via or hidden):
        return []
    return _titled("History", [escape(_action(each)) for each in actions[-ACTIONS_MAX:]], len(actions)) + hidden


def _action(stored: RunAction) -> str:
    action = run_history.described(stored)
    name = actor(action.user, action.caller)
    via = "" if action.via == "direct" else f"via {action.via.replace('_', ' ')} {action.via_id}"
    what = " ".join(f"{action.kind} {action.detail} {name and f'by {name}'} {via}".split())
    # A line break in a reason could pass for another action.
    return f"  {moment(stored.time)} {what}" + (action.reason and f": {' '.join(action.reason.split())}")


def _variables(page: Page) -> list[str]:
    lines = [escape(f"  {each.id.name} = {shown(each.value)}") for each in page.variables]
    return ["[bold]Variables[/]", *lines] if lines else []


def _events(page: Page) -> list[str]:
    lines = [
        escape(f"  {moment(each.created_at)} {each.id.external_event_def_id.name}{_fate(each)}  {shown(each.content)}")
        for each in page.events[-EVENTS_MAX:]
    ]
    return _titled("Interrupts and other events", lines, len(page.events))


def _fate(event: ExternalEvent) -> str:
    if event.dropped_reason:
        return f" (dropped: {event.dropped_reason})"
    return "" if event.claimed else " (not received yet)"


def _log(page: Page) -> list[str]:
    lines = [
        escape(f"  {moment(step.arrival_time)} {logging.getLevelName(line.level)} {line.place}  {line.text}")
        for step, line in page.log[-LOG_LINES_MAX:]
    ]
    return _titled("Log", lines, len(page.log))


def _titled(title: str, latest: list[str], total: int) -> list[str]:
    left_out = f" (the latest {len(latest)} of {total:,} lines)" if total > len(latest) else ""
    return [f"[bold]{title}[/]{left_out}", *latest] if latest else []


def _origin(page: Page) -> list[str]:
    """Which step has failed and where, with the task's inputs and its traceback."""
    if page.origin is None or page.origin_step is None or page.run.failure.failure_name in ENDED_BY_A_USER:
        return []
    step, task = page.origin.step, page.origin_step.task
    failure = step.failures[-1] if step.failures else None
    name = failure.failure_name if failure is not None else LHStatus.Name(step.status)
    lines = [f"  {_passage(each)}" for each in reversed(page.origin.through)]
    if page.origin_step.node.source:
        lines.append(f"  {page.origin_step.source}")
    if failure is not None and failure.message:
        lines.append(as_written(message_of(failure)))
    if task is not None and task.attempts:
        lines += [f"  {each.var_name} = {shown(each.value)}" for each in task.input_variables]
        last = task.attempts[-1]
        lines.append(f"  {TaskStatus.Name(last.status)} at worker {last.task_worker_id or 'none'}")
        lines += filter(None, [(opened_log(last.log_output) or message_of(last.error)).rstrip()])
    if step.wait_for_child_wf.HasField("child_wf_run_id"):
        lines.append(f"{_show_child(step)} says more.")
    colour = COLOURS["HELD" if is_held(step) else LHStatus.Name(page.run.status)]
    return [f"[bold {colour}]{escape(f'{page.origin_step.label} has failed: {name}')}[/]", *map(escape, lines)]


def _passage(step: NodeRun) -> str:
    label, group = step_label(step.node_name), step.start_multiple_threads.group
    if step.HasField("wait_for_child_wf"):
        return f"in the child workflow {label}: {_show_child(step)}"
    return f"in thread {group.deciding_thread}, one of the {group.count:,} branches of {label}"


def _show_child(step: NodeRun) -> str:
    return f"`konik show {shlex.quote(wf_run_id_text(step.wait_for_child_wf.child_wf_run_id))}`"


def _compensations(page: Page) -> list[str]:
    """The counts, and each failed compensation. The table of steps has the successful ones."""
    run = page.run
    if not run.compensations_succeeded + run.compensations_failed:
        return []
    lines = [f"[bold]Compensations:[/] {run.compensations_succeeded:,} succeeded, {run.compensations_failed:,} failed"]
    failed = (each for each in run.compensations if not each.succeeded)
    lines += [f"  [red]{each.task_name} failed:[/] {escape(str(cause_of(each.failure)))}" for each in failed]
    if run.compensations_failed:
        id, listing = shlex.quote(wf_run_id_text(run.id)), f"`konik incidents {run.wf_spec_id.name}`"
        can_rescue = f"`konik rescue {id} --compensations` repeats them, and {listing} lists those of all runs."
        lines.append(escape(f"  {can_rescue}" if run.compensations_unresolved else f"  {listing} lists the open ones."))
    return lines


def _waits(page: Page) -> list[str]:
    lines: list[str] = []
    for step in page.waits:
        if said := explanation(step, page.run):
            source = [f"[dim]{escape(step.source)}[/]"] if step.source else []
            lines += [f"  {escape(said[0])}", *(f"    {line}" for line in (*map(escape, said[1:]), *source))]
    lines += [f"  {escape(child_form(form))}" for form in page.child_forms[:WAITS_MAX]]
    if (others := sum(each.status == RUNNING for each in page.history.steps) - len(page.waits)) > 0:
        lines.append(f"  Further steps that are waiting: {others:,}.")
    return ["[bold]Waiting[/]", *lines] if lines and page.run.status in (RUNNING, HALTED) else []


def _advice(page: Page) -> list[str]:
    run, id = page.run, shlex.quote(wf_run_id_text(page.run.id))
    main = run.thread_runs[0]
    if run.HasField("erasure"):
        return [escape(f"Its values were erased by {run.erasure.caller}, {moment(run.erasure.time)}.")]
    if run.status in FAILED:
        return list(map(escape, [_after_failure(page, id), *_by_cause(page)]))
    if run.status == COMPLETED:
        return [escape(f"It has returned {shown(main.output)}")] if main.HasField("output") else []
    if run.is_delayed:
        paused = f" It is paused, and also needs `konik resume {id}`." * (run.status == HALTED)
        return [escape(f"It is delayed until {upcoming(run.delayed_until)}.{paused} `konik abort {id}` cancels it.")]
    held = [] if page.origin is None else list(map(escape, _while_held(page, page.origin.step, id)))
    if run.status == HALTED:
        return [*held, escape(f"It is paused. `konik resume {id}` continues it.")]
    if held:
        return held
    if run.computation:
        return ["Its code is in a long computation, or waits for its turn to compute."]
    if any(reason.HasField("interrupted") for reason in main.halt_reasons):
        return [escape(_while_interrupted(page))]
    return ["It was aborted, and is still running."] if main.aborted else []


def _while_held(page: Page, step: NodeRun, id: str) -> list[str]:
    others = f", and {page.run.threads_held - 1:,} more in other branches" if page.run.threads_held > 1 else ""
    return [
        f"It holds this failure until {upcoming(step.hold.until)}{others}. It has not cleaned up yet.",
        *_ways_to_continue(page, step, id),
        f"  `konik fail {id}` lets it fail now, with its `finally` blocks and compensations.",
        *_by_cause(page),
    ]


def _ways_to_continue(page: Page, step: NodeRun, id: str) -> list[str]:
    if has_newer_result(step):
        return [
            f"  `konik migrate {id}` moves it to the latest version, and does not repeat the task.",
            "  If that version cannot read the result either, use `konik deploy FILE --migrate` instead.",
        ]
    if has_lost_result(step):  # The code reads the result, so the None of a skipped step would not serve it.
        return [
            f"  `konik rescue {id}` runs the task again, with the same idempotency key.",
            f"  `konik rescue {id} --result JSON` continues with that result instead.",
        ]
    is_code = is_program(step) or step.failures[-1].failure_name == "VAR_ERROR"
    repeat = "repeats the step, and with --skip continues as if it had returned None"
    rewind = (
        "  The code has raised an earlier task's failure, as an `await` does, so a rescue would not call that task. "
        f"`konik rewind {id} --to STEP` repeats all calls from that step on."
    )
    return [
        *[f"  `konik set {id} NAME=VALUE` corrects an input or a variable, before a rescue."] * bool(page.variables),
        f"  `konik rescue {id}` {'runs the failed code again' if is_code else repeat}.",
        *[rewind] * (is_program(step) and "TaskFailed" in step.failures[-1].classes),
        *["  `konik deploy FILE --migrate` moves it to fixed code."] * is_code,
    ]


def _by_cause(page: Page) -> list[str]:
    return [*_after_limit(page), *_after_timeout(page), *_after_unread_arguments(page)]


def _after_limit(page: Page) -> list[str]:
    """All limits share one exception class, so the advice is conditional, and follows the kind of the step."""
    step = NodeRun() if page.origin is None else page.origin.step
    task = None if page.origin_step is None else page.origin_step.task
    has_large_result = has_lost_result(step) and task is not None and task.attempts[-1].error.is_too_large
    if not has_large_result and not any("LimitExceeded" in each.classes for each in step.failures[-1:]):
        return []
    if step.HasField("task") or step.HasField("exit"):
        return [
            "If a value is too large, and the workflow:",
            "  reads it, have a task return it in pages, or with fewer fields;",
            "  only passes it on, declare it Stored, and give the workers KONIK_OBJECTS.",
            "Then deploy with --migrate, and rescue the run if it is still held.",
        ]
    if step.HasField("wait_for_condition"):
        return ["Let the condition test a value that the code keeps up to date, such as the set of what is still open."]
    return [
        "If the code ran out of fuel, move heavy computation into a task, or:",
        "  search a set instead of a list;",
        "  start thousands of calls with `parallel(items, limit=…)` instead of `create_task` or `as_completed`.",
    ]


def _after_timeout(page: Page) -> list[str]:
    step = NodeRun() if page.origin is None else page.origin.step
    has_timed_out = step.HasField("task") and any(each.failure_name == "TIMEOUT" for each in step.failures[-1:])
    if not has_timed_out or not page.run.machine_version or not (page.rescues or page.run.threads_held):
        return []
    if page.run.wf_spec_id.name.startswith(TASK_PREFIX):
        return ["A rescue uses the timeout of the newest worker, unless the job was started with its own."]
    owner = shlex.quote(wf_run_id_text(step.id.wf_run_id))
    return [
        f"A rescue keeps the timeout of the run's version. Deploy a longer one and run `konik migrate {owner}` first."
    ]


def _after_unread_arguments(page: Page) -> list[str]:
    task = None if page.origin_step is None else page.origin_step.task
    if task is None or not task.attempts or task.attempts[-1].status != TaskStatus.TASK_INPUT_VAR_SUB_ERROR:
        return []
    is_repairable = page.run.machine_version and (page.rescues or page.run.threads_held)
    if not is_repairable or page.run.wf_spec_id.name.startswith(TASK_PREFIX):
        return []
    owner = shlex.quote(wf_run_id_text(task.id.wf_run_id))
    return [
        "The task could not read its arguments, and a rescue alone sends the same ones. If they are wrong, "
        f"`konik set {owner} NAME=VALUE` corrects a variable, and `konik rewind {owner} --to STEP` repeats the step "
        "that produced them."
    ]


def _while_interrupted(page: Page) -> str:
    said = "An interrupt handler is running. The rest of the run continues after it."
    if any(each.node_run.id.thread_run_number and each.node_run.HasField("wait_for_condition") for each in page.waits):
        listing = f"`konik incidents {page.run.wf_spec_id.name}`"
        return f"{said} A handler that waits for the workflow needs `pauses=False`; {listing} lists stuck runs."
    return said


def _after_failure(page: Page, id: str) -> str:
    run, rerun = page.run, f"`konik rerun {id}` starts another run with the same inputs."
    if page.rescues:
        commands = " and ".join(f"`{each}`" for each in page.rescues)
        return f"Once the cause is fixed, repeat the failed step and continue the run with {commands}."
    if has_expired(run):
        error = next((last_error(each.task, run) for each in reversed(page.steps) if each.task is not None), "")
        return (error and f"Last error: {error}\n") + f"It has expired, so it cannot be rescued. {rerun}"
    if run.failure.failure_name in ENDED_BY_A_USER:
        return f"It was {run.failure.failure_name}{' before it began' * run.is_delayed}. {rerun}"
    if page.history.is_undone or run.compensations:
        return f"It has run its compensations, so it cannot be rescued. {rerun}"
    is_task = run.wf_spec_id.name.startswith(TASK_PREFIX)
    if run.status == EXCEPTION:
        return f"The {'task has raised' if is_task else 'workflow does not catch'} this business error. {rerun}"
    if page.history.has_python_failure and not is_task:
        return (
            f"It cannot be rescued. To keep its finished steps, deploy fixed code and run `konik migrate {id}`, or "
            f"correct a value with `konik set {id}` and `konik rewind {id}`. {rerun}"
        )
    return f"It cannot be rescued. {rerun}"
