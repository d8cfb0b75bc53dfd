"""Writes a compiled workflow as a list of its steps, in the words of its source.

The code between two steps is not listed. An edge that passes through such code is shown as leading to the next step.
"""

from collections.abc import Iterator

from konik.api.pb.expressions_pb2 import TaskNode
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.wf_spec_pb2 import Node, ThreadGroup, ThreadSpec, WorkflowRetentionPolicy
from konik.api.programs.steps.kinds import Kind, kind_of
from konik.api.programs.steps.traits import traits_of
from konik.sdk.cli.values import duration
from konik.sdk.names import step_label

_TASK_TIMEOUT_DEFAULT_S = 60
_INDENT = "    "

_FIELDS_HANDLED = (
    "task_def_id dynamic_task task_def_revision variables permits queue retries retries_from unlimited_retries "
    "timeout_seconds timeout_from non_retryable retry_on exponential_backoff base_interval_ms max_delay_ms multiplier "
    "jitter omitted"
).split()
"""`policy_text` shows any other field by its name, so that a deploy lists the change of a new option."""


def outline(workflow: PutWfSpecRequest) -> str:
    main, writer = workflow.thread_specs[workflow.entrypoint_thread_name], _Writer(workflow)
    lines = [workflow.name, *_indented(_retention(workflow.retention_policy)), *_indented(writer.thread(main))]
    for interrupt in main.interrupt_defs:
        lines.append(f"whenever {interrupt.external_event_def_id.name} interrupts it")
        lines += _indented(writer.thread(workflow.thread_specs[interrupt.handler_spec_name]))
    return "\n".join(lines)


def _indented(lines: Iterator[str]) -> Iterator[str]:
    return (_INDENT + line for line in lines)


def _retention(policy: WorkflowRetentionPolicy) -> Iterator[str]:
    if policy.steps_kept:
        yield f"keeps its latest {policy.steps_kept:,} steps"
    if policy.seconds_holding_failures:
        yield f"holds an uncaught error for {duration(policy.seconds_holding_failures)}"
    if policy.HasField("seconds_after_wf_termination"):
        yield f"is deleted {duration(policy.seconds_after_wf_termination)} after it has finished"


class _Writer:
    """Numbers the steps in the order in which they are written."""

    def __init__(self, workflow: PutWfSpecRequest) -> None:
        self._threads = workflow.thread_specs
        main = self._threads[workflow.entrypoint_thread_name]
        outermost = [main, *(self._threads[each.handler_spec_name] for each in main.interrupt_defs)]
        names = (name for thread in outermost for name in self._all_steps(thread))
        self._numbers = {name: number for number, name in enumerate(names, start=1)}

    def _all_steps(self, thread: ThreadSpec) -> Iterator[str]:
        for name in _steps(thread):
            yield name
            for branch in _branches(thread.nodes[name]):
                yield from self._all_steps(self._threads[branch])

    def thread(self, thread: ThreadSpec) -> Iterator[str]:
        entrypoint = next(node for node in thread.nodes.values() if node.HasField("entrypoint"))
        yield f"start: {self._next(thread, entrypoint.outgoing_edges[0].sink_node_name)}"
        for name in _steps(thread):
            node = thread.nodes[name]
            yield "  ".join(
                filter(None, (f"{self._numbers[name]}. {_title(name, node)}", *node.places[:1], node.source))
            )
            yield from _indented(self._details(thread, node))

    def _details(self, thread: ThreadSpec, node: Node) -> Iterator[str]:
        if node.HasField("task"):
            yield policy_text(node.task)
        for action in node.user_task.actions:
            kind = "notification" if action.is_notification else "reminder"
            yield f"{kind} {action.task.task.task_def_id.name}: {policy_text(action.task.task)}"
        for index, branch in enumerate(_branches(node), start=1):
            yield _branch_title(node.start_multiple_threads.group, index)
            yield from _indented(self.thread(self._threads[branch]))
        if node.run_child_wf.prefers_current or node.HasField("exit"):
            yield "in the current version"
        if node.compensates or node.HasField("exit"):  # The order of compensations is known only at run time.
            return
        yield f"then: {self._next(thread, node.outgoing_edges[0].sink_node_name)}"
        for edge in node.failure_edges:
            if not edge.only_if:  # The others lead to the compensations.
                classes = " or ".join("timeout" if each == "DeadlineReached" else each for each in edge.classes)
                yield f"on {classes or 'any failure'}: {self._next(thread, edge.sink_node_name)}"

    def _next(self, thread: ThreadSpec, first: str) -> str:
        reached = {str(self._numbers.get(name, "end")): condition for name, condition in _reachable(thread, first)}
        if len(reached) < 2:
            return next(iter(reached), "raise")
        labels = {"done": " (after the loop)", "": ""}
        return " or ".join(step + labels.get(condition, f" ({condition})") for step, condition in reached.items())


def _steps(thread: ThreadSpec) -> list[str]:
    """The names of the steps in source order. They start with a number that is unique in the workflow."""
    names = (name for name, node in thread.nodes.items() if traits_of(node).does_work or node.exit.HasField("restart"))
    return sorted(names, key=lambda name: int(name.partition("-")[0]))


def _branches(node: Node) -> list[str]:
    started = node.start_multiple_threads
    return list(started.group.branches or filter(None, [started.thread_spec_name]))


def _branch_title(group: ThreadGroup, number: int) -> str:
    if group.is_task_group:
        return "the block" if group.branches else "for each task"
    is_single = group.branches and not (group.counts and group.counts[number - 1].program)
    return f"branch {number}" if is_single else "for each item"


def _reachable(thread: ThreadSpec, first: str) -> Iterator[tuple[str, str]]:
    """Yields the nodes that can follow through code alone, each with the condition of its branch, if it has one."""
    seen, pending = set[str](), [(first, "")]
    while pending:
        name, condition = pending.pop()
        if name in seen:
            continue
        seen.add(name)
        node = thread.nodes[name]
        if node.HasField("nop"):
            pending += ((edge.sink_node_name, condition or edge.label) for edge in reversed(node.outgoing_edges))
        else:
            yield name, condition


def _title(name: str, node: Node) -> str:
    label = step_label(name)
    match kind_of(node):
        case Kind.TASK:
            return f"undo with {label}" if node.compensates else f"task {label}"
        case Kind.SLEEP if node.sleep.HasField("raw_seconds"):
            return f"sleep {duration(node.sleep.raw_seconds.literal_value.int)}"
        case Kind.EXTERNAL_EVENT:
            return f"wait for the event {label}"
        case Kind.SEND_EVENT:
            return f"send the event {node.send_event.external_event_def_id.name}"
        case Kind.USER_TASK:
            return f"ask for the form {label}"
        case Kind.WAIT_FOR_CHILD_WF:
            return f"wait for the child workflow {label}"
        case _:
            return label


def policy_text(task: TaskNode) -> str:
    """Formats a call's retry policy and timeout."""
    retries = "unlimited retries" if task.unlimited_retries else f"retries {task.retries:,}"
    timeout = f"timeout {duration(task.timeout_seconds or _TASK_TIMEOUT_DEFAULT_S)}"
    parts = ["computed retries" if task.HasField("retries_from") else retries]
    if task.HasField("exponential_backoff"):
        backoff = task.exponential_backoff
        parts.append(f"backoff {duration(backoff.base_interval_ms / 1000)} to {duration(backoff.max_delay_ms / 1000)}")
        parts += [f"factor {backoff.multiplier:g}"] if backoff.multiplier != 2 else []
        parts += [f"jitter {backoff.jitter:.0%}"] if backoff.jitter else []
    parts.append("computed timeout" if task.HasField("timeout_from") else timeout)
    parts += [f"not retried: {' or '.join(task.non_retryable)}"] if task.non_retryable else []
    parts += [f"retried only: {' or '.join(task.retry_on)}"] if task.retry_on else []
    fields = (*task.ListFields(), *task.exponential_backoff.ListFields())
    parts += [f"{field.name} {value}" for field, value in fields if field.name not in _FIELDS_HANDLED]
    return ", ".join(parts)
