"""Konik's intended differences from LittleHorse 1.2.1."""

import re
from collections.abc import Callable
from dataclasses import dataclass


@dataclass(frozen=True)
class Deviation:
    """What LittleHorse says, what Konik says in its place, and why."""

    reason: str
    there: str
    """A regular expression for lines of a record."""
    here: str | Callable[[re.Match[str]], str]
    scenarios: tuple[str, ...] = ()
    """Those that it is about; without any it holds for all."""

    def applied(self, record: str) -> str:
        return re.sub(self.there, self.here, record, flags=re.MULTILINE)


def _with_its_own_handler(found: re.Match[str]) -> str:
    """The NodeRun with its failure, and with the number of the handler only if that has handled it there."""
    failure, thread, position, handler = found.groups()
    place = (f"thread_run_number: {thread}, " if thread != "0" else "") + f"node_run_position: {position}"
    handled = rf"thread_runs \{{number: {handler}, .*failure_being_handled: \{{{place}\}}"
    return found[0] if re.search(handled, found.string) else failure


LEFT_OUT = {
    "TaskRunSource.wf_spec_id": "`TaskRunSource.wf_spec_id` is set. LittleHorse leaves it empty.",
}
"""Fields that are in no record, and why."""

DEVIATIONS = (
    Deviation(
        "Every finished WfRun, ThreadRun and NodeRun has an `end_time`.",
        r"^((?:WfRun|RunWf|NodeRun|  thread_runs) .*: (?:COMPLETED|E[RX]\w*),.* (?:start|arrival)_time: now)(?!, end)",
        r"\1, end_time: now",
    ),
    Deviation(
        "A NodeRun has an `error_message` also if it failed on arrival or on its outgoing edge.",
        r"^(NodeRun .*node_name: \"[^\"]*\")(?!, error_message)(.*\n  failures .*(message: \"(?:[^\"\\]|\\.)*\"))",
        r"\1, error_\3\2",
    ),
    Deviation(
        "A failure handler appears once in `child_thread_ids`, not twice.",
        r"child_thread_ids: \[.*?\]",
        lambda found: re.sub(r"\b(\d+), \1\b", r"\1", found[0]),
    ),
    Deviation(
        "`task_worker_version` is unset, not empty, if the worker sent no version.", r', task_worker_version: ""', ""
    ),
    Deviation(
        "A WAIT_FOR_THREADS node records each thread's `thread_end_time`.",
        r"^  threads \{(thread_status: (?:COMPLETED|ERROR|EXCEPTION))",
        r"  threads {thread_end_time: now, \1",
    ),
    Deviation(
        "A sleep until a past time ends now, so its `end_time` is never before its arrival.",
        r"end_time: 2020-01-01T00:00:00\+00:00",
        "end_time: now",
        ("a_run_sleeps_until_a_moment", "an_interrupt_moves_the_time_to_wake_up"),
    ),
    Deviation(
        "A rescued run has no `end_time`.",
        r"^(RescueThreadRun .*status: RUNNING.*start_time: now), end_time: now",
        r"\1",
    ),
    Deviation(
        "A run consumes an existing correlated event before `RunWf` returns.",
        r"^(RunWf .*status: |  thread_runs \{status: )RUNNING(, start_time: now)(, current_node_position: )?1?",
        lambda found: f"{found[1]}COMPLETED{found[2]}, end_time: now" + (f"{found[3]}2" if found[3] else ""),
        ("a_correlated_event_waits_for_whoever_asks_for_its_key",),
    ),
    Deviation(
        "An invalid cron expression gets `INVALID_ARGUMENT`, not `INTERNAL`.",
        r"^ScheduleWf refused INTERNAL",
        "ScheduleWf refused INVALID_ARGUMENT",
        ("a_time_has_to_make_sense",),
    ),
    Deviation(
        "The results of a user task are sorted by field name.",
        r'\{(\\"reason\\":\\"[^"]*\\"),(\\"approved\\":true)\}',
        r"{\2,\1}",
        ("somebody_of_a_group_takes_a_form_and_fills_it_in", "unfinished_work_is_kept"),
    ),
    Deviation(
        "A NodeRun has no `user_task_run_id` if its user task could not be created.",
        r"user_task: \{user_task_run_id: [^}]*",
        "user_task: {",
        ("a_form_for_nobody_fails_the_run",),
    ),
    Deviation(
        "A search for running bulk jobs does not return finished ones.",
        r"^SearchBulkJob \{results: \[tidy\]\}(?=\nthe same job)",
        "SearchBulkJob {}",
        ("a_job_stays_on_record_until_it_is_deleted",),
    ),
    Deviation(
        "`SearchVariable` refuses to search for the value of a masked variable.",
        r"^SearchVariable \{results: \[run/0/secret\]\}",
        'SearchVariable refused INVALID_ARGUMENT, message: ""',
        ("nobody_finds_out_who_has_which_masked_value",),
    ),
    Deviation(
        "`SearchWfRun` works without a WfSpec name. LittleHorse returns nothing.",
        r"^SearchWfRun \{\}\nSearchWfRun \{\}",
        "SearchWfRun {results: [ada, bob, other]}\nSearchWfRun {results: [bob]}",
        ("runs_of_all_workflows_are_found_by_status",),
    ),
    Deviation(
        "`SearchUserTaskDef` by name finds that name. LittleHorse finds only longer names that start with it.",
        r"^SearchUserTaskDef \{results: \[form-of-travel/0\]\}",
        "SearchUserTaskDef {results: [form/0]}",
        ("forms_are_found_by_name",),
    ),
    Deviation(
        "`PutWfSpec` refuses a string as a condition.",
        r"^PutWfSpec \{(?:.*\n)+",
        'PutWfSpec refused INVALID_ARGUMENT, message: ""\n',
        ("a_condition_is_true_or_false",),
    ),
    Deviation(
        "An expression that cannot be evaluated fails its node. LittleHorse fails the request with `INTERNAL`.",
        r"^RunWf refused INTERNAL, .*",
        "RunWf {id: run, wf_spec_id: wf/0/0, status: ERROR, start_time: now, end_time: now}\n"
        '  thread_runs {status: ERROR, start_time: now, end_time: now, error_message: "", current_node_position: 1, '
        "type: ENTRYPOINT}",
        ("a_sleep_without_a_length_fails", "a_text_is_no_thread"),
    ),
    Deviation(
        "A mutation on an edge that cannot be evaluated also fails its node, not the request.",
        r"^RunWf refused INTERNAL, .*",
        "RunWf {id: run, wf_spec_id: wf/0/0, status: ERROR, start_time: now, end_time: now}\n"
        '  thread_runs {status: ERROR, start_time: now, end_time: now, error_message: "", type: ENTRYPOINT}',
        ("an_index_that_is_not_there_cannot_be_removed",),
    ),
    Deviation(
        "A child thread's failure keeps the id of its own handler when the parent's handler runs afterwards.",
        r"^(NodeRun \{id: run/1/1, .*\n  failures .*failure_handler_threadrun_id: )3",
        r"\g<1>2",
        ("a_child_ends_an_exception_with_an_error",),
    ),
    Deviation(
        "`failure_handler_threadrun_id` names only a handler that started at the failure's own node.",
        r"^(NodeRun \{id: run/(\d+)/(\d+), .*\n(?:  .*\n)*?  failures .*), failure_handler_threadrun_id: (\d+)",
        _with_its_own_handler,
    ),
    Deviation(
        "An `InactiveThreadRun` has `id` and `archived`, as in the 1.3.0 contract.",
        r"^(GetInactiveThreadRun .*)\}$",
        r"\1, archived: {}, id: run/1}",
        ("a_finished_thread_is_put_aside",),
    ),
    Deviation(
        "JSON objects keep members whose value is null.",
        r'\{(\\"userGroup\\":\\"it\\"\})',
        r'{\\"userId\\":null,\1',
        ("example_parallel_approvals_by_forms",),
    ),
    Deviation(
        "An INT that is passed for a STR variable is stored as a string. LittleHorse stores the INT.",
        r"^(Variable \{id: run/0/name, value: )int 3",
        r'\1str "3"',
        ("a_number_is_taken_for_a_text",),
    ),
)


def everywhere() -> list[Deviation]:
    return of("")


def of(scenario: str) -> list[Deviation]:
    return [deviation for deviation in DEVIATIONS if not deviation.scenarios or scenario in deviation.scenarios]
