"""Says how the WfRuns of each version would switch to another, and which WfRun has yet to."""

from collections.abc import Iterable, Iterator, Sequence
from copy import deepcopy
from itertools import chain, islice
from typing import Final

from konik.api.pb.bulk_migration_pb2 import MigrationPreview, PreviewMigrationRequest, SwitchRule, VersionSwitch
from konik.api.pb.ids_pb2 import WfSpecId
from konik.api.pb.metadata_requests_pb2 import PutWfSpecRequest
from konik.api.pb.repairs_pb2 import RepairAction
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ, WRITE_METADATA
from konik.api.pb.wf_run_pb2 import PendingSwitch, WfRun
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.statemachine import limits, version
from konik.statemachine.context import Reader
from konik.statemachine.definitions import StoredDefinitions, latest_plan, version_ids
from konik.statemachine.indexing import indexes
from konik.statemachine.moves.analysis.rounds.carry import LoopComparison
from konik.statemachine.moves.analysis.rounds.periods import Family
from konik.statemachine.moves.switch import lost_values, plans, reports, rules
from konik.statemachine.plan import candidates
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.rejection import Rejection, failed_precondition
from konik.statemachine.runs import migration_reports
from konik.statemachine.storage import keys
from konik.statemachine.version.released.rounds import comparison as released

_EARLIER_VERSIONS_MAX: Final = 3


def preview(
    reader: Reader, plan: Plan, request: PreviewMigrationRequest, only: WfRun | None = None
) -> MigrationPreview:
    """It reads no WfRun, and a limited number of index keys."""
    name, most = plan.spec.id.name, 1 if request.verdicts_only else limits.WF_RUNS_COUNTED_MAX + 1
    counts = _counts(reader, name, most) if only is None else [(only.wf_spec_id, 1)]
    switches = _switches(reader, plan, request, counts)
    stored, repeats = rules.find(reader, name), rules.repeated_by(reader, plan) is not None
    rule = stored and SwitchRule(wf_spec_id=stored.wf_spec_id, accept=stored.accept)
    return added_up([MigrationPreview(rule=rule, repeats_rule=repeats, switches=switches)])


def require_consents(reader: Reader, plan: Plan, accept: Sequence[str]) -> None:
    """Raises FAILED_PRECONDITION for the first of the `refusals` that a preview would have."""
    request = PreviewMigrationRequest(migrate=RepairAction.Migrate(accept=accept))
    for each in _switches(reader, plan, request, _counts(reader, plan.name, 1)):
        for refusal in each.refusals:
            raise failed_precondition(f"{plan.name}: {refusal.text}. Roll it back, or accept {refusal.consent}")


def _switches(
    reader: Reader, plan: Plan, request: PreviewMigrationRequest, counts: Iterable[tuple[WfSpecId, int]]
) -> Iterator[VersionSwitch]:
    source, new = request.candidate if request.HasField("candidate") else plan.spec, None
    for id, count in counts:
        if not rules.has_same_code(old := reader.existing_plan(id), plan):
            new = new or Family(plan, _children(reader, source, request.child_candidates))
            found, compared = _report(reader, Family(old, _children(reader, old.spec)), new, request.migrate.accept)
            found.wf_runs, found.has_more = min(count, limits.WF_RUNS_COUNTED_MAX), count > limits.WF_RUNS_COUNTED_MAX
            found.verdict.findings.extend(lost_values.notes(old, compared, _before(reader, id), request.migrate.accept))
            yield found


def _report(reader: Reader, old: Family, new: Family, accept: Sequence[str]) -> tuple[VersionSwitch, LoopComparison]:
    if reader.analyse is None or plans.would_be_legacy(reader, new.plan):
        return reports.of_family(old, new, accept, released.compare), released.compare(old.plan, new.plan)
    families = (tuple(map(plans.serialized, (each.plan, *each.children.values()))) for each in (old, new))
    report, compared = reader.analyse(_report_on_copies, *families, tuple(accept))
    return deepcopy(report), compared


def _report_on_copies(
    olds: tuple[bytes, ...], news: tuple[bytes, ...], accept: tuple[str, ...]
) -> tuple[VersionSwitch, LoopComparison]:
    """Each family is a parent, followed by its children."""
    copies = (map(plans.copy_from, each) for each in (olds, news))
    old, new = (Family(parent, {each.name: each for each in children}) for parent, *children in copies)
    return reports.of_family(old, new, accept, plans.compare), plans.compare(old.plan, new.plan)


def _before(reader: Reader, id: WfSpecId) -> Iterator[Plan]:
    """Yields the latest versions from which runs can have switched to this one, the oldest first."""
    earlier = (each for each in version_ids(reader, id.name) if rules.is_later(id, each))
    for each in reversed(list(islice(earlier, _EARLIER_VERSIONS_MAX))):
        yield reader.existing_plan(each)


def _children(
    reader: Reader, parent: WfSpec | PutWfSpecRequest, unregistered: Sequence[PutWfSpecRequest] = ()
) -> dict[str, Plan]:
    """Returns `Family.children`. The findings name their steps, so the caller must be allowed to read them."""
    found, pending, requests = dict[str, Plan](), [parent], {each.name: each for each in unregistered}
    for spec in pending:
        nodes = (node for _, thread in sorted(spec.thread_specs.items()) for _, node in sorted(thread.nodes.items()))
        for start in (each.run_child_wf for each in nodes):
            if not (name := start.wf_spec_name) or name in found:
                continue
            try:
                reader.require((ACL_WORKFLOW, WRITE_METADATA if name in requests else READ), name)
            except Rejection as denial:
                raise Rejection(denial.code, f"cannot check the child workflow {name}: {denial.message}") from None
            numbers = (start.major_version, start.revision) if start.HasField("revision") else ()
            if request := requests.get(name):
                stored, active = StoredDefinitions(reader), version.active(reader.txn)
                found[name] = candidates.compiled(request, WfSpecId(name=name), stored, active)
                pending.append(request)
            elif plan := latest_plan(reader, name, *numbers):
                if plan.semantics.can_be_retraced:
                    found[name] = plan
                    pending.append(plan.spec)
    return found


def _counts(reader: Reader, name: str, most: int) -> Iterator[tuple[WfSpecId, int]]:
    for id in version_ids(reader, name):
        prefixes = (
            indexes.wf_runs(reader.tenant, name, id.major_version, id.revision, status)
            for status in migration_reports.UNFINISHED
        )
        entries = chain.from_iterable(reader.scan(each, keys.after(each)) for each in prefixes)
        if count := len(list(islice(entries, most))):
            yield id, count


def added_up(pages: Iterable[MigrationPreview]) -> MigrationPreview:
    """Merges the previews of the partitions. The first has the latest rule."""
    pages, versions = list(pages), dict[tuple[int, int], VersionSwitch]()
    for each in (each for page in pages for each in page.switches):
        if (total := versions.setdefault((each.wf_spec_id.major_version, each.wf_spec_id.revision), each)) is not each:
            total.wf_runs += each.wf_runs
            total.has_more |= each.has_more
    rule = pages[0].rule if pages[0].HasField("rule") else None
    switches = [versions[each] for each in sorted(versions, reverse=True)]
    return MigrationPreview(switches=switches, rule=rule, repeats_rule=pages[0].repeats_rule)


def show_pending(reader: Reader, wf_run: WfRun) -> None:
    """Makes `pending_switch` follow the present rule. The stored one has only the WfRun's latest refusal."""
    is_live = wf_run.status in migration_reports.UNFINISHED and bool(wf_run.thread_runs)
    has_rule = is_live and rules.find(reader, wf_run.wf_spec_id.name) is not None
    rule = rules.covering(reader, reader.existing_plan(wf_run.wf_spec_id)) if has_rule else None
    if rule is None:
        wf_run.ClearField("pending_switch")
        return
    old, new = reader.existing_plan(wf_run.wf_spec_id), rules.target(reader, rule)
    compared = plans.followed(reader, old, new)
    report = reports.of_version(old, new, compared, rule.accept)
    is_short_child = wf_run.HasField("parent_trigger") and compared.has_no_loop
    if is_short_child or not (report.loops or reports.obstacles(report.verdict, rule.accept)):
        wf_run.ClearField("pending_switch")  # It needs no switch.
        return
    pending = PendingSwitch(wf_spec_id=rule.wf_spec_id)
    if not report.verdict.moves:
        for verdict in (report.verdict, *(each.verdict for each in report.loops)):
            found = reports.obstacles(verdict, rule.accept)
            pending.obstacles.extend([each for each in found if each not in pending.obstacles])
    elif wf_run.pending_switch.wf_spec_id == rule.wf_spec_id:
        pending.obstacles.extend(
            each for each in wf_run.pending_switch.obstacles if not reports.is_accepted(each, rule.accept)
        )
    wf_run.pending_switch.CopyFrom(pending)
