"""How a command asks its node for the verdict of a value's class, and how the verdict comes back.

    caller ── request ──► node ── request ────────────► command: `NeedsVerdicts`, and nothing changes
                          node ◄─ verdicts ─► worker
                          node ── verdicts + request ─► command: takes the built value, or refuses the sent one

The request itself stays as the caller has sent it. So its permissions, its request id and its files are checked as for
any other, and a repetition is recognised although the class may build another value each time.
"""

from collections.abc import Iterable, Sequence
from typing import Final

from konik.api.pb.verdicts_pb2 import AttachedVerdicts, ValueQuestion, ValueQuestions, ValueVerdict
from konik.statemachine.entry import Result, refused
from konik.statemachine.rejection import Code, RefusalTag, Rejection

ROUNDS_MAX: Final = 8
"""A command asks again if another receiver's class may still accept the value, or if a deploy has come in between."""
RETRY_MS: Final = 5_000

_ATTACHED: Final = AttachedVerdicts(verdicts=[{}]).SerializeToString().removesuffix(b"\0")
"""The tag of the verdicts' field, with which no request begins."""


class NeedsVerdicts(Rejection):
    def __init__(self, questions: Iterable[ValueQuestion]) -> None:
        self.questions = list(questions)
        body = ValueQuestions(questions=self.questions).SerializeToString(deterministic=True)
        message = "a worker has yet to validate the value; try again"
        super().__init__(Code.FAILED_PRECONDITION, message, body=RefusalTag.NEEDS_VERDICTS + body)


def is_asking(result: Result) -> bool:
    return result.code is Code.FAILED_PRECONDITION and result.body.startswith(RefusalTag.NEEDS_VERDICTS)


def asked_by(result: Result) -> Sequence[ValueQuestion]:
    """Takes a result that `is_asking`."""
    return ValueQuestions.FromString(result.body.removeprefix(RefusalTag.NEEDS_VERDICTS)).questions


def unanswered(question: ValueQuestion, verdict: ValueVerdict | None) -> Result:
    """Returns the caller's refusal if no worker serves the question, or if its verdict has only a problem."""
    task = question.builders[0].task
    if verdict is None:
        cause = f"no worker with the deployed code serves the task {task}, which validates it. Start one"
    else:
        cause = f"the task {verdict.task or task} cannot validate it now: {verdict.problem}"
    return refused(Code.UNAVAILABLE, f"the value was not accepted, because {cause}")._replace(retry_ms=RETRY_MS)


def attached(verdicts: Iterable[ValueVerdict], request: bytes) -> bytes:
    """Returns the request with the verdicts in front. It still parses as the request."""
    return AttachedVerdicts(verdicts=verdicts).SerializeToString(deterministic=True) + request


def verdicts_in(request: bytes) -> Sequence[ValueVerdict]:
    return AttachedVerdicts.FromString(request).verdicts


def without_verdicts(request: bytes) -> bytes:
    if not request.startswith(_ATTACHED):
        return request
    whole = AttachedVerdicts.FromString(request)
    whole.ClearField("verdicts")
    return whole.SerializeToString()  # The request's own fields are unknown to it, so they keep their bytes.
