"""What each kind of graph node is like. Code asks for a trait, and names a kind only to read that kind's fields.

`apply` reads this table, so changing a value needs a new version of the state machine.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from konik.api.pb.incidents_pb2 import Step
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.wf_spec_pb2 import Node
from konik.api.programs.steps.kinds import Kind, kind_of, require_all


@dataclass(frozen=True, slots=True, kw_only=True)
class StepTraits:
    """No trait has a default, so a new kind must decide each."""

    since: int
    """The version of the state machine that added the kind."""
    shown_as: Step.Kind
    """Its kind in incidents and in lists of steps."""
    word: str
    """Names the step in consents, unless a field with the role SUBJECT does."""
    past: str
    """Completes "it has …" in a move's findings. `{}` stands for the step's name."""

    # Its place in a thread
    is_step: bool
    """It stands between two programs, and can have a time limit."""
    ends_thread: bool
    """A thread whose code has returned or raised stays at it."""
    is_auxiliary: bool
    """It only serves another step, which a report names instead."""
    is_builder_only: bool
    """A WfSpec with a module cannot have it."""

    # Waiting
    is_wait: bool
    """It only waits, so a move or a rewind can give it up without losing work."""
    migrates_while_open: bool
    """A migration plan moves a `@workflow` run that stands at it. Any other step moves only before it starts."""
    can_lapse: bool
    """While its thread is paused, its outcome can vanish again or go to another thread."""
    can_be_stuck: bool
    """If it blocks one handler of a stuck run, it would block a further handler too."""

    # What it waits for
    awaits_own_run: bool
    """Only the run's own threads can end it."""
    awaits_outside: bool
    """In a builder workflow, only something outside the run can end it."""
    joins_threads: bool
    """In a builder workflow, it waits for child threads and fails with them."""
    has_children: bool
    """Its work is branches or a child workflow. Cancelling it runs their code."""

    # Effects
    has_effect: bool
    """A worker, a person or another run sees it, so a move must not repeat or skip it unasked."""
    is_call: bool
    """Its whole effect is one call or message, so a consent can add it to a past or remove it."""
    has_callee: bool
    """It starts a task or a workflow by its name."""
    is_correctable: bool
    """A move can change its arguments until somebody has acted on them."""

    # Permits
    needs_blocks: bool
    """It starts only when its thread has the permits of the blocks around it."""
    awaits_blocks: bool
    """A thread can wait at it for the permits of blocks."""
    has_own_permits: bool
    """It names limits itself, and queues for their permits."""

    # Its input
    shows_arguments: bool
    """Its arguments are meant to be read, so they do not count as disclosing a masked value."""
    takes_message: bool
    """It consumes an event or an answer, which is lost if the step is abandoned."""
    reads_event: bool
    """Its output can be an event that was queued for another version."""

    # Its output
    has_outcome: bool
    """Its completion is work, which a lock that the thread has lost was meant to protect."""
    has_result: bool
    """Its output or its exception comes from a function of the user."""
    keeps_result: bool
    """Its output can be read again after a rescue."""
    has_output_in_flight: bool
    """Its output can be on its way, written by the old code, while the run moves."""

    @property
    def does_work(self) -> bool:
        """It is a step, but not the end of its thread."""
        return self.is_step and not self.ends_thread

    @property
    def passes_time(self) -> bool:
        """It is a wait that the code asks for, as opposed to one for a limit."""
        return self.is_wait and not self.is_auxiliary

    @property
    def is_pure_wait(self) -> bool:
        """It passes time, and nobody notices if it starts again."""
        return self.passes_time and not self.has_effect


# fmt: off
TRAITS: Final[Mapping[Kind, StepTraits]] = {
    Kind.ENTRYPOINT: StepTraits(
        since=1, shown_as=Step.CODE, word="", past="failed",
        is_step=False, ends_thread=False, is_auxiliary=False, is_builder_only=False, is_wait=False,
        migrates_while_open=False, can_lapse=False, can_be_stuck=False, awaits_own_run=False, awaits_outside=False,
        joins_threads=False, has_children=False, has_effect=False, is_call=False, has_callee=False,
        is_correctable=False, needs_blocks=True, awaits_blocks=True, has_own_permits=False,
        shows_arguments=False, takes_message=False, reads_event=True, has_outcome=False, has_result=False,
        keeps_result=False, has_output_in_flight=False,
    ),
    Kind.NOP: StepTraits(
        since=1, shown_as=Step.CODE, word="", past="failed",
        is_step=False, ends_thread=True, is_auxiliary=False, is_builder_only=False, is_wait=False,
        migrates_while_open=False, can_lapse=False, can_be_stuck=False, awaits_own_run=False, awaits_outside=False,
        joins_threads=False, has_children=False, has_effect=False, is_call=False, has_callee=False,
        is_correctable=False, needs_blocks=False, awaits_blocks=False, has_own_permits=False,
        shows_arguments=False, takes_message=False, reads_event=False, has_outcome=False, has_result=False,
        keeps_result=False, has_output_in_flight=False,
    ),
    Kind.EXIT: StepTraits(
        since=1, shown_as=Step.CODE, word="return", past="returned",
        is_step=True, ends_thread=True, is_auxiliary=False, is_builder_only=False, is_wait=False,
        migrates_while_open=False, can_lapse=False, can_be_stuck=False, awaits_own_run=True, awaits_outside=False,
        joins_threads=True, has_children=False, has_effect=False, is_call=False, has_callee=False,
        is_correctable=False, needs_blocks=True, awaits_blocks=False, has_own_permits=False,
        shows_arguments=False, takes_message=False, reads_event=False, has_outcome=True, has_result=False,
        keeps_result=False, has_output_in_flight=False,
    ),
    Kind.TASK: StepTraits(
        since=1, shown_as=Step.TASK, word="", past="called {}",
        is_step=True, ends_thread=False, is_auxiliary=False, is_builder_only=False, is_wait=False,
        migrates_while_open=False, can_lapse=False, can_be_stuck=True, awaits_own_run=False, awaits_outside=True,
        joins_threads=False, has_children=False, has_effect=True, is_call=True, has_callee=True,
        is_correctable=True, needs_blocks=True, awaits_blocks=False, has_own_permits=True,
        shows_arguments=False, takes_message=False, reads_event=False, has_outcome=True, has_result=True,
        keeps_result=True, has_output_in_flight=True,
    ),
    Kind.EXTERNAL_EVENT: StepTraits(
        since=1, shown_as=Step.EVENT, word="", past="waited for {}",
        is_step=True, ends_thread=False, is_auxiliary=False, is_builder_only=False, is_wait=True,
        migrates_while_open=True, can_lapse=False, can_be_stuck=False, awaits_own_run=False, awaits_outside=True,
        joins_threads=False, has_children=False, has_effect=False, is_call=False, has_callee=False,
        is_correctable=True, needs_blocks=True, awaits_blocks=False, has_own_permits=False,
        shows_arguments=False, takes_message=True, reads_event=True, has_outcome=True, has_result=False,
        keeps_result=False, has_output_in_flight=True,
    ),
    Kind.USER_TASK: StepTraits(
        since=1, shown_as=Step.FORM, word="", past="asked for {}",
        is_step=True, ends_thread=False, is_auxiliary=False, is_builder_only=False, is_wait=True,
        migrates_while_open=True, can_lapse=False, can_be_stuck=False, awaits_own_run=False, awaits_outside=True,
        joins_threads=False, has_children=False, has_effect=True, is_call=False, has_callee=False,
        is_correctable=True, needs_blocks=True, awaits_blocks=False, has_own_permits=False,
        shows_arguments=True, takes_message=True, reads_event=False, has_outcome=True, has_result=False,
        keeps_result=True, has_output_in_flight=False,
    ),
    Kind.SLEEP: StepTraits(
        since=1, shown_as=Step.SLEEP, word="sleep", past="slept",
        is_step=True, ends_thread=False, is_auxiliary=False, is_builder_only=False, is_wait=True,
        migrates_while_open=True, can_lapse=False, can_be_stuck=False, awaits_own_run=False, awaits_outside=True,
        joins_threads=False, has_children=False, has_effect=False, is_call=False, has_callee=False,
        is_correctable=False, needs_blocks=True, awaits_blocks=False, has_own_permits=False,
        shows_arguments=True, takes_message=False, reads_event=False, has_outcome=True, has_result=False,
        keeps_result=False, has_output_in_flight=False,
    ),
    Kind.WAIT_FOR_CONDITION: StepTraits(
        since=1, shown_as=Step.CONDITION, word="wait_until", past="waited for a condition",
        is_step=True, ends_thread=False, is_auxiliary=False, is_builder_only=False, is_wait=True,
        migrates_while_open=True, can_lapse=True, can_be_stuck=True, awaits_own_run=True, awaits_outside=False,
        joins_threads=False, has_children=False, has_effect=False, is_call=False, has_callee=False,
        is_correctable=False, needs_blocks=True, awaits_blocks=False, has_own_permits=False,
        shows_arguments=False, takes_message=False, reads_event=False, has_outcome=True, has_result=False,
        keeps_result=False, has_output_in_flight=False,
    ),
    Kind.ACQUIRE: StepTraits(
        since=3, shown_as=Step.LIMIT, word="", past="waited for the limit {}",
        is_step=True, ends_thread=False, is_auxiliary=True, is_builder_only=False, is_wait=True,
        migrates_while_open=False, can_lapse=True, can_be_stuck=False, awaits_own_run=False, awaits_outside=False,
        joins_threads=False, has_children=False, has_effect=False, is_call=False, has_callee=False,
        is_correctable=True, needs_blocks=True, awaits_blocks=True, has_own_permits=True,
        shows_arguments=False, takes_message=False, reads_event=False, has_outcome=False, has_result=False,
        keeps_result=False, has_output_in_flight=False,
    ),
    Kind.THROW_EVENT: StepTraits(
        since=1, shown_as=Step.PUBLISH, word="", past="published {}",
        is_step=True, ends_thread=False, is_auxiliary=False, is_builder_only=False, is_wait=False,
        migrates_while_open=False, can_lapse=False, can_be_stuck=False, awaits_own_run=False, awaits_outside=False,
        joins_threads=False, has_children=False, has_effect=True, is_call=True, has_callee=False,
        is_correctable=False, needs_blocks=True, awaits_blocks=False, has_own_permits=False,
        shows_arguments=True, takes_message=False, reads_event=False, has_outcome=True, has_result=False,
        keeps_result=False, has_output_in_flight=False,
    ),
    Kind.SEND_EVENT: StepTraits(
        since=3, shown_as=Step.SEND, word="", past="sent {}",
        is_step=True, ends_thread=False, is_auxiliary=False, is_builder_only=False, is_wait=False,
        migrates_while_open=False, can_lapse=False, can_be_stuck=False, awaits_own_run=False, awaits_outside=False,
        joins_threads=False, has_children=False, has_effect=True, is_call=True, has_callee=False,
        is_correctable=False, needs_blocks=True, awaits_blocks=False, has_own_permits=False,
        shows_arguments=False, takes_message=False, reads_event=False, has_outcome=True, has_result=False,
        keeps_result=False, has_output_in_flight=False,
    ),
    Kind.RUN_CHILD_WF: StepTraits(
        since=1, shown_as=Step.CHILD_WORKFLOW, word="", past="started {}",
        is_step=True, ends_thread=False, is_auxiliary=False, is_builder_only=False, is_wait=False,
        migrates_while_open=False, can_lapse=False, can_be_stuck=False, awaits_own_run=False, awaits_outside=False,
        joins_threads=False, has_children=False, has_effect=True, is_call=False, has_callee=True,
        is_correctable=False, needs_blocks=True, awaits_blocks=False, has_own_permits=False,
        shows_arguments=False, takes_message=False, reads_event=False, has_outcome=False, has_result=False,
        keeps_result=False, has_output_in_flight=False,
    ),
    Kind.WAIT_FOR_CHILD_WF: StepTraits(
        since=1, shown_as=Step.CHILD_WORKFLOW, word="child", past="waited for a child workflow",
        is_step=True, ends_thread=False, is_auxiliary=True, is_builder_only=False, is_wait=False,
        migrates_while_open=True, can_lapse=False, can_be_stuck=True, awaits_own_run=False, awaits_outside=True,
        joins_threads=False, has_children=True, has_effect=False, is_call=False, has_callee=False,
        is_correctable=False, needs_blocks=False, awaits_blocks=False, has_own_permits=False,
        shows_arguments=False, takes_message=False, reads_event=False, has_outcome=True, has_result=True,
        keeps_result=True, has_output_in_flight=False,
    ),
    Kind.START_MULTIPLE_THREADS: StepTraits(
        since=1, shown_as=Step.BRANCHES, word="parallel", past="started branches",
        is_step=True, ends_thread=False, is_auxiliary=False, is_builder_only=False, is_wait=False,
        migrates_while_open=False, can_lapse=False, can_be_stuck=False, awaits_own_run=True, awaits_outside=False,
        joins_threads=False, has_children=True, has_effect=False, is_call=False, has_callee=False,
        is_correctable=False, needs_blocks=True, awaits_blocks=False, has_own_permits=False,
        shows_arguments=True, takes_message=False, reads_event=False, has_outcome=True, has_result=False,
        keeps_result=True, has_output_in_flight=False,
    ),
    Kind.START_THREAD: StepTraits(
        since=1, shown_as=Step.BRANCHES, word="", past="failed",
        is_step=True, ends_thread=False, is_auxiliary=False, is_builder_only=True, is_wait=False,
        migrates_while_open=False, can_lapse=False, can_be_stuck=False, awaits_own_run=False, awaits_outside=False,
        joins_threads=False, has_children=False, has_effect=False, is_call=False, has_callee=False,
        is_correctable=False, needs_blocks=True, awaits_blocks=False, has_own_permits=False,
        shows_arguments=False, takes_message=False, reads_event=False, has_outcome=True, has_result=False,
        keeps_result=False, has_output_in_flight=False,
    ),
    Kind.WAIT_FOR_THREADS: StepTraits(
        since=1, shown_as=Step.BRANCHES, word="", past="failed",
        is_step=True, ends_thread=False, is_auxiliary=False, is_builder_only=True, is_wait=True,
        migrates_while_open=False, can_lapse=False, can_be_stuck=False, awaits_own_run=True, awaits_outside=False,
        joins_threads=True, has_children=False, has_effect=False, is_call=False, has_callee=False,
        is_correctable=False, needs_blocks=True, awaits_blocks=False, has_own_permits=False,
        shows_arguments=False, takes_message=False, reads_event=False, has_outcome=True, has_result=False,
        keeps_result=False, has_output_in_flight=False,
    ),
    Kind.UNKNOWN: StepTraits(
        since=1, shown_as=Step.CODE, word="", past="failed",
        is_step=True, ends_thread=False, is_auxiliary=False, is_builder_only=False, is_wait=False,
        migrates_while_open=False, can_lapse=False, can_be_stuck=False, awaits_own_run=False, awaits_outside=False,
        joins_threads=False, has_children=False, has_effect=False, is_call=False, has_callee=False,
        is_correctable=False, needs_blocks=True, awaits_blocks=False, has_own_permits=False,
        shows_arguments=False, takes_message=False, reads_event=False, has_outcome=True, has_result=False,
        keeps_result=False, has_output_in_flight=False,
    ),
}
# fmt: on
require_all(TRAITS, "TRAITS")


def traits_of(node: Node | NodeRun) -> StepTraits:
    return TRAITS[kind_of(node)]
