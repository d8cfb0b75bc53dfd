"""Turns the comparison of two versions' loops into the messages that clients get."""

from collections.abc import Callable, Collection, Iterable

from konik.api.pb.bulk_migration_pb2 import VersionSwitch
from konik.api.pb.repairs_pb2 import Finding, Verdict
from konik.statemachine.moves.analysis import reachability
from konik.statemachine.moves.analysis.rounds import periods
from konik.statemachine.moves.analysis.rounds.carry import LoopComparison, LoopVerdict, Remark
from konik.statemachine.moves.analysis.rounds.compensations import policy_of
from konik.statemachine.plan.compiled import Plan


def of_family(
    old: periods.Family, new: periods.Family, accept: Collection[str], compare: Callable[[Plan, Plan], LoopComparison]
) -> VersionSwitch:
    """Adds to `of_version` what follows from child workflows and restarts."""
    report = of_version(old.plan, new.plan, compare(old.plan, new.plan), accept)
    crossed = _verdict((), periods.crossings(old, new, compare(old.plan, new.plan)), ())
    report.verdict.findings.extend(crossed.findings)
    report.refusals.extend(obstacles(crossed, accept))
    if report.refusals:
        report.verdict.kind, report.verdict.moves = Verdict.DIFFERS, False
    for name, child in old.children.items():
        if name in new.children and compare(child, new.children[name]).has_no_loop:
            report.short_children.append(name)
    return report


def of_version(old: Plan, new: Plan, compared: LoopComparison, accept: Collection[str]) -> VersionSwitch:
    """It has no count of runs yet."""
    if compared.has_no_loop and old.restarts:
        return VersionSwitch(wf_spec_id=old.spec.id, verdict=Verdict(kind=Verdict.SAME, moves=True))
    if compared.has_no_loop and _has_same_body(old, new):
        text = "its own code is unchanged. A child that it has yet to start begins on the old code"
        verdict = Verdict(kind=Verdict.SAME, findings=[Finding(kind=Verdict.RECOMPUTED, text=text)])
        return VersionSwitch(wf_spec_id=old.spec.id, verdict=verdict)
    verdict = _verdict(compared.obstacles, (), compared.notes)
    report = VersionSwitch(wf_spec_id=old.spec.id, verdict=verdict)
    for each in compared.loops.values():
        shown = each.carry or each
        loop = report.loops.add(source=shown.source, place=shown.place, verdict=of_loop(each, accept))
        if each.carry is not None:
            loop.switches_at_wait = bool(each.carry.waits)
            for it in each.carry.variables:
                loop.variables.add(kind=it.kind.upper(), name=it.name, place=it.place, source=it.source)
    # A run in a loop that cannot switch is not kept if it gets to another one, such as the loop around it.
    loops = {(old.entrypoint.name, head): each.verdict for head, each in zip(compared.loops, report.loops, strict=True)}
    switching = {head for head in loops if loops[head].moves}
    blocked = (head for head in loops if head not in switching)
    keeping = [loops[head] for head in blocked if switching.isdisjoint(reachability.reachable(old, [head]))]
    report.verdict.moves = bool(switching) and not keeping
    report.verdict.kind = max(each.kind for each in (verdict, *keeping))
    if old.restarts and not report.verdict.moves:
        text = "a run that does not switch takes the new code only at its next `restart`"
        report.verdict.findings.add(kind=Verdict.RECOMPUTED, text=text)
    return report


def _has_same_body(old: Plan, new: Plan) -> bool:
    def options(plan: Plan) -> list[object]:
        nodes = (each.node for thread in plan.threads.values() for each in thread.nodes.values())
        return [plan.spec.retention_policy, *(policy_of(each.task) for each in nodes if each.HasField("task"))]

    return options(old) == options(new) and old.programs.structure.is_kept_by(new.programs.structure)


def of_loop(loop: LoopVerdict, accept: Collection[str]) -> Verdict:
    if loop.carry is None:
        return _verdict(loop.obstacles, (), ())
    verdict = _verdict((), loop.carry.consents, loop.carry.notes)
    verdict.moves = not obstacles(verdict, accept)
    return verdict


def obstacles(verdict: Verdict, accept: Collection[str]) -> list[Finding]:
    """Returns the findings that keep a run in its version."""
    return [
        each
        for each in verdict.findings
        if each.kind == Verdict.STAYS or (each.kind == Verdict.DIFFERS and not is_accepted(each, accept))
    ]


def is_accepted(finding: Finding, accept: Collection[str]) -> bool:
    """Clients spell the name in a consent like that of a step, with hyphens, although it may be a variable's."""
    return finding.consent in accept or finding.consent.replace("_", "-") in accept


def _verdict(refusals: Iterable[Remark], consents: Iterable[Remark], notes: Iterable[Remark]) -> Verdict:
    found = [
        Finding(kind=kind, text=each.text, place=each.place, consent=each.consent)
        for kind, remarks in ((Verdict.STAYS, refusals), (Verdict.DIFFERS, consents), (Verdict.RECOMPUTED, notes))
        for each in remarks
    ]
    return Verdict(kind=found[0].kind if found else Verdict.SAME, findings=found)
