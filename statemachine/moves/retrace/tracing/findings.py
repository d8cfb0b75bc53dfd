"""The findings of a migration, in the words of the workflow's author. They quote names, and never values."""

from typing import Final

from konik.api.pb.node_run_pb2 import Failure
from konik.api.pb.repairs_pb2 import Finding, Verdict
from konik.api.programs.steps.kinds import Kind
from konik.statemachine import version
from konik.statemachine.moves.retrace.tracing.history import PastStep, Untraceable
from konik.statemachine.plan.compiled import NodePlan
from konik.statemachine.plan.labels import label
from konik.statemachine.storage.transaction import Readable

UNCHECKED: Final = "unchecked"
"""The consent to a handover of values without retracing."""

OTHER_TIMER: Final = "a timer changes"

_BUT: Final = {
    Kind.START_MULTIPLE_THREADS: "and the new code has more or fewer of them",
    Kind.EXIT: "in a cancelled branch to which the new code gives other compensations",
}

_TASK_SCOPE: Final = "-asyncio-tasks-START_MULTIPLE_THREADS"
"""Ends the name of the group that runs asyncio tasks beside the rest of their scope, from the start of a statement."""
_ENTERED_TASK_SCOPE: Final = (
    "entered a statement that creates an asyncio task, and so runs as a branch from its start. To add a task after "
    "earlier steps, create and await the task in a helper function"
)


def done(node: NodePlan) -> str:
    """Returns, for example, "called charge"."""
    return node.traits.past.format(label(node.node).name)


def place_of(node: NodePlan) -> str:
    return node.places[0] if node.places else ""


def _difference(kind: str, node: NodePlan, text: str) -> Finding:
    return Finding(kind=Verdict.DIFFERS, text=text, place=place_of(node), consent=f"{kind}:{label(node.node).name}")


def missing(node: NodePlan) -> Finding:
    return _difference("skip", node, f"it has not {done(node)}")


def extra(node: NodePlan) -> Finding:
    return _difference("extra", node, f"it has {done(node)}, which the new code would not have")


def arguments(node: NodePlan) -> Finding:
    other = {Kind.EXIT: "another reply", Kind.EXTERNAL_EVENT: "another key"}.get(node.kind, "other arguments")
    return _difference("arguments", node, f"it has {done(node)} with {other}")


def lost_work(node: NodePlan, txn: Readable) -> Finding:
    condition = "the step and its item, its class, `show` and `initial` are the same"
    if not version.REOPENED_FORMS.is_active(txn):
        condition = "the question is the same"
    text = f"it has a claim, a draft or comments on {label(node.node).name}, which stay only if {condition}"
    return Finding(kind=Verdict.RECOMPUTED, text=text, place=place_of(node))


def again(node: NodePlan) -> Finding:
    return _difference("again", node, f"it has {done(node)}, and the new code would do so again as a new step")


def may_repeat(node: NodePlan) -> Finding:
    return change(f"a later {label(node.node).name} may repeat a past one (not checked)", place_of(node))


def reminded(form: NodePlan, task: str) -> Finding:
    found = _difference("again", form, f"it has sent the reminder {task}, and the new code would send it again")
    found.consent = f"again:{task}"
    return found


def unstarted(node: NodePlan) -> Finding:
    return _difference("extra", node, f"it has queued {label(node.node).name}, which the new code would not call")


def replaced(old: NodePlan, new: NodePlan) -> Finding:
    before, after = label(old.node).name, label(new.node).name
    other = {Kind.TASK: "other arguments", Kind.USER_TASK: "another assignee, unless a person has chosen one"}
    text = f"gets {other.get(new.kind, 'another key')}" if before == after else f"is replaced by {after}"
    return change(f"the open step {before} {text}", place_of(new))


def timing(node: NodePlan) -> Finding:
    return _difference("timing", node, f"the new code would have timed {label(node.node).name} differently")


def timed_again(node: NodePlan) -> Finding:
    text = f"its failure has cancelled {label(node.node).name}, which would start again with new timers"
    return _difference("timing", node, text)


def rescued(node: NodePlan) -> Finding:
    return _difference(
        "rescued", node, f"it has been rescued at {label(node.node).name}, whose failure the new code handles"
    )


def unhandled(event: str) -> Finding:
    return Finding(kind=Verdict.DIFFERS, text=f"it has not handled {event} yet", consent=f"timing:{event}")


def unchecked(reason: Untraceable) -> Finding:
    return Finding(kind=Verdict.DIFFERS, text=f"{reason.text}, so the move cannot be checked", consent=UNCHECKED)


def change(text: str, place: str = "") -> Finding:
    return Finding(kind=Verdict.RECOMPUTED, text=text, place=place)


def restarted() -> Finding:
    """The old code has computed them, in steps that are no longer retraced."""
    return change("the arguments of the last restart are not recomputed")


def staying(text: str, place: str = "") -> Verdict:
    return Verdict(kind=Verdict.STAYS, findings=[Finding(kind=Verdict.STAYS, text=text, place=place)])


def would_fail(failure: Failure) -> Untraceable:
    return Untraceable(f"the new code would have failed with {error_class(failure)}", failure.place)


def other_way(asked: NodePlan, taken: PastStep, failure: Failure | None = None) -> Untraceable:
    """`failure` is what the arguments of the step `asked` have raised."""
    if not version.WHOLE_REQUESTS.is_active(taken.run.context.txn):
        return Untraceable(f"it has {done(taken.plan)} where the new code would have {done(asked)}", place_of(asked))
    if failure is not None:
        return would_fail(failure)
    old, new = _done_exactly(taken.plan), _done_exactly(asked)
    if old == new:
        text = f"it has {old}, {_BUT.get(asked.kind, 'but at another statement than the new code')}"
        return Untraceable(f"{text}. Let it finish, or change only the code after that step", place_of(asked))
    if asked.name.endswith(_TASK_SCOPE) and version.EXPLAINED_TASK_SCOPES.is_active(taken.run.context.txn):
        return Untraceable(f"it has {old} where the new code would have {_ENTERED_TASK_SCOPE}", place_of(asked))
    return Untraceable(f"it has {old} where the new code would have {new}", place_of(asked))


def _done_exactly(node: NodePlan) -> str:
    name = label(node.node).name
    if node.kind == Kind.START_MULTIPLE_THREADS:
        return f"started the branches of `{name}`"
    return f"compensated with {name}" if node.node.compensates else done(node)


def error_class(failure: Failure) -> str:
    """Returns the name under which the workflow's code would catch the failure. `NotInTime` is internal."""
    return next(("TimeoutError" if each == "NotInTime" else each for each in failure.classes), "an error")
