"""Finds the values that one switch has dropped and a later one would start again, as a rollback does."""

from collections.abc import Collection, Iterable
from itertools import takewhile

from konik.api.pb.repairs_pb2 import Finding, Verdict
from konik.statemachine.moves.analysis.rounds.carry import Carry, LoopComparison
from konik.statemachine.moves.analysis.rounds.code import plain_name
from konik.statemachine.moves.switch import reports, rules
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.programs.values.classes import RecordClass


def consents(carry: Carry, old: Plan, earlier: Iterable[Plan]) -> list[Finding]:
    """Returns those that a run needs if it has had the `earlier` versions, in that order, and then `old`."""
    # If `old` is a rollback, it has taken back the versions since its original, together with their variables.
    earlier = takewhile(lambda plan: not rules.has_same_code(plan, old), earlier)
    known = {name for plan in earlier if plan.semantics.can_be_retraced for name in _names(plan)}
    return [
        Finding(
            kind=Verdict.DIFFERS,
            text=f"an earlier switch has dropped `{name}`, which would start again at its first value",
            place=carry.place,
            consent=f"reset:{name}",
        )
        for name in dict.fromkeys(carry.starting)
        if name in known
    ]


def notes(old: Plan, compared: LoopComparison, earlier: Iterable[Plan], accept: Collection[str]) -> list[Finding]:
    """Returns the consents as notes. A report reads no run, so it cannot know which had the `earlier` versions."""
    carries = [each.carry for each in compared.loops.values() if each.carry and each.carry.starting]
    plans = list(earlier) if carries else []
    found = {each.consent: each for carry in carries for each in consents(carry, old, plans)}
    return [
        Finding(kind=Verdict.RECOMPUTED, text=f"a run stays if {each.text}. Pass --accept {consent} to allow that")
        for consent, each in found.items()
        if not reports.is_accepted(each, accept)
    ]


def _names(plan: Plan) -> list[str]:
    records = (each for each in plan.programs.module.definitions.classes.values() if isinstance(each, RecordClass))
    fields = [f"{each.name}.{field}" for each in records for field in each.fields]
    return [*map(plain_name, plan.programs.owned[plan.entrypoint.name]), *fields]
