"""Gives a command the values that their classes have built, in place of those that its caller has sent.

A command handles its values in three steps (`questions.py` shows the way of a question):

    building = Building(context, owner, "the inputs do not fit pay")
    values = building.built(plan, "input", sent)   # Asks at once if the cluster cannot judge a value by itself.
    ...                                            # The usual checks, which need no worker to refuse a value.
    building.finish()                              # Asks about the values that fit, but whose classes have code.

When the node sends the command again, `built` finds the verdicts, and `finish` has nothing left to ask.
"""

from collections.abc import Callable, Mapping, Sequence
from hashlib import blake2b
from itertools import islice
from typing import NamedTuple

from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.values_pb2 import VariableValue
from konik.api.pb.verdicts_pb2 import ValueQuestion, ValueVerdict
from konik.api.programs.exchanges import Key
from konik.api.programs.notes import BUILT, PLAIN, UNBUILT, VALIDATED, Asking, ClassCheck
from konik.api.programs.tree import Json
from konik.statemachine import limits, questions, version
from konik.statemachine.context import Context, Reader
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.codec.checks import pointer
from konik.statemachine.programs.codec.doubts import has_doubt
from konik.statemachine.programs.codec.messages import document_of
from konik.statemachine.programs.errors import Raised
from konik.statemachine.programs.meter import FUEL_MAX, LimitExceeded, Meter
from konik.statemachine.rejection import Reason, wrong_fields
from konik.statemachine.runs import entrances, ownership
from konik.statemachine.runs.entrances import Entrance
from konik.statemachine.runs.tasks import revisions
from konik.statemachine.storage import keys
from konik.statemachine.values import work
from konik.statemachine.values.text import json_text
from konik.statemachine.values.value import is_null

Owner = tuple[str, ...]
"""As `ValueQuestion.owner`."""


class Receiver(NamedTuple):
    """A version that reads a value, and the kind and the name under which it does."""

    plan: Plan
    key: Key

    @property
    def check(self) -> ClassCheck:
        return self.plan.programs.class_checks[self.key]


def receiver(reader: Reader, plan: Plan, key: Key) -> Receiver | None:
    """Returns None if the cluster's own verdict on the value is always enough."""
    has_check = key in plan.programs.class_checks and version.ASKED_CLASSES.is_active(reader.txn)
    return Receiver(plan, key) if has_check else None


def owner_of(run: WfRunId) -> Owner:
    """Takes the id of a stored run. Its root owns its objects."""
    while run.HasField("parent_wf_run_id"):
        run = run.parent_wf_run_id
    return "runs", keys.wf_run_text(run)


def is_unknown_to_cluster(context: Context, to: Receiver, read: Callable[[Meter], Json], size: int) -> bool:
    """Returns whether only the class can say if the JSON fits its type. `read` returns the document."""
    meter = Meter(FUEL_MAX + limits.FUEL_PER_CHECKED_BYTE * size, version.ASKED_CLASSES.version)
    meter.capacity = to.plan.capacity
    try:
        document = read(meter)
        return to.check.asking is Asking.ALWAYS or has_doubt(to.plan.programs.checked_type(to.key), document, meter)
    except Raised, LimitExceeded:  # The usual checks refuse it, or have enough fuel.
        return False
    finally:
        context.fuel += meter.used


class Building:
    """The verdicts on the values of one command. A timer or a message has no caller to ask for, and builds nothing."""

    def __init__(
        self, context: Context, owner: Owner, problem: str, verdicts: Sequence[ValueVerdict] | None = None
    ) -> None:
        """`problem` begins a refusal. Without `verdicts`, those of the command count."""
        self._context = context
        self.owner = owner
        self._problem = problem
        self._verdicts = verdicts
        self._may_ask = verdicts is not None or context.command is not None
        self._questions: list[ValueQuestion] = []
        self._cannot_judge = False
        self._wrong: dict[str, str] = {}

    def built(self, plan: Plan, kind: str, sent: Mapping[str, VariableValue]) -> Mapping[str, VariableValue]:
        """Takes values by their names, and returns `sent` itself if they all stand.

        Raises NeedsVerdicts, or INVALID_ARGUMENT with the classes' reasons.
        """
        if not plan.programs.class_checks:
            return sent
        replaced: dict[str, VariableValue] = {}
        for name, value in sorted(sent.items()):
            if (to := receiver(self._context, plan, (kind, name))) and not plan.programs.is_default(name, value):
                path = pointer("", name)
                if (built := self._value(self._verdict([to], value, path), value, path)) is not value:
                    replaced[name] = built
        self._require_verdicts()
        return {**sent, **replaced} if replaced else sent

    def built_for_any(
        self, receivers: Sequence[Receiver], sent: VariableValue, fits: Callable[[], bool] = bool
    ) -> VariableValue:
        """Like `built`, for one value that any receiver's class may accept.

        Different classes build different values. Each run then builds its own, if the sent value `fits` as it is.
        """
        verdict = self._verdict(receivers, sent, "")
        self._require_verdicts()
        if len({to.check.digest for to in receivers}) == 1:
            return self._value(verdict, sent, "")
        return self._value(None if verdict is None or fits() else verdict, sent, "", BUILT)

    def built_answer(self, to: Receiver, sent: VariableValue) -> Mapping[str, VariableValue] | None:
        """Like `built`, for the joined fields of a form. Returns the built fields, or None if the sent ones stand."""
        verdict = self._verdict([to], sent, "", is_answer=True)
        self._require_verdicts()
        if verdict is None:
            return None
        fields = sorted(verdict.fields.items())
        return {name: self._trusted(value, sent, pointer("", name), VALIDATED) for name, value in fields}

    @property
    def is_unfinished(self) -> bool:
        """Whether a class has yet to see its value."""
        return bool(self._questions)

    def finish(self) -> None:
        """Raises NeedsVerdicts if it is unfinished."""
        if self._questions:
            raise questions.NeedsVerdicts(self._questions)

    def _require_verdicts(self) -> None:
        if self._wrong:
            raise wrong_fields(self._problem, dict(islice(self._wrong.items(), limits.WRONG_FIELDS_MAX)))
        if self._cannot_judge:
            self.finish()

    def _verdict(
        self, receivers: Sequence[Receiver], sent: VariableValue, path: str, *, is_answer: bool = False
    ) -> ValueVerdict | None:
        """Returns the verdict that accepts the value. Otherwise it notes a question or a refusal, if there is one."""
        if not self._may_ask or is_null(sent) or sent.claim == VALIDATED:
            return None
        has_code = any(to.check.asking is not Asking.IN_DOUBT for to in receivers)
        # An answer has no step to fall back on, because the form would be closed by then.
        if sent.claim == BUILT and not (is_answer and has_code):
            return None
        refusal = None
        while (verdict := self._known(receivers, sent, is_answer)) is not None:
            if not verdict.wrong:
                return verdict
            refusal = refusal or verdict
            refusing = {to.check.digest for to in receivers if to.check.task == verdict.task}
            receivers = [to for to in receivers if refusing and to.check.digest not in refusing]
            if not receivers:
                self._wrong |= {path + part.path: Reason(part.reason) for part in refusal.wrong}
                return None
        cannot_judge = sent.claim == UNBUILT or (sent.claim not in (BUILT, PLAIN) and self._has_doubt(receivers, sent))
        if cannot_judge and not self._is_inspected(sent):
            self._wrong[path] = "strict JSON, without a repeated key"
        elif cannot_judge or has_code:
            self._questions.append(self._question(receivers, sent, is_answer))
            self._cannot_judge |= cannot_judge
        return None

    def _is_inspected(self, sent: VariableValue) -> bool:
        """`ownership.py` sees no envelope in JSON that only a worker's parser accepts, and the worker would open it."""
        if not (text := sent.json_obj or sent.json_arr) or not entrances.may_need_check(text.encode()):
            return True
        self._context.spend(work.of_walking(sent))
        try:
            json_text.parse(text)
        except ValueError:
            return False
        return True

    def _has_doubt(self, receivers: Sequence[Receiver], sent: VariableValue) -> bool:
        def read(meter: Meter) -> Json:
            return document_of(sent, meter)

        return any(is_unknown_to_cluster(self._context, to, read, sent.ByteSize()) for to in receivers)

    def _known(self, receivers: Sequence[Receiver], sent: VariableValue, is_answer: bool) -> ValueVerdict | None:
        if self._verdicts is None:
            assert self._context.command is not None, "only a command has verdicts of its own"
            self._verdicts = questions.verdicts_in(self._context.command.request)
        if not self._verdicts:
            return None
        id = self._question(receivers, sent, is_answer).id
        return next((verdict for verdict in self._verdicts if verdict.id == id), None)

    def _question(self, receivers: Sequence[Receiver], sent: VariableValue, is_answer: bool) -> ValueQuestion:
        question = ValueQuestion(value=sent, owner=self.owner, is_answer=is_answer)
        for to in receivers:
            question.builders.add(task=to.check.task, revision=self._revision(to.check), parameter=to.check.parameter)
        question.id = blake2b(question.SerializeToString(deterministic=True), digest_size=16).digest()
        return question

    def _revision(self, check: ClassCheck) -> int:
        """An earlier worker's class could lack a field, and would drop it."""
        task_def = revisions.task_def_of(self._context, check.task)
        known = [revision.fingerprint for revision in task_def.revisions] if task_def else []
        return next((known.index(each) + revisions.FIRST for each in check.fingerprints if each in known), 0)

    def _value(
        self, verdict: ValueVerdict | None, sent: VariableValue, path: str, claim: str = VALIDATED
    ) -> VariableValue:
        if verdict is not None and verdict.HasField("value"):
            return self._trusted(verdict.value, sent, path, claim)
        return without_claim(sent) if sent.claim == UNBUILT else sent

    def _trusted(self, built: VariableValue, sent: VariableValue, path: str, claim: str) -> VariableValue:
        """A validator could have put the envelope of a foreign object together from the sender's strings."""
        owners = [self.owner] if self.owner else []
        if refusal := ownership.refusal(self._context, Entrance([(path, built)], owners, [], received=[sent])):
            raise refusal
        value = without_claim(built)
        value.claim = claim
        return value


def without_claim(value: VariableValue) -> VariableValue:
    copy = VariableValue()
    copy.CopyFrom(value)
    copy.ClearField("claim")
    return copy
