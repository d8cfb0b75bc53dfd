"""Reading WfRuns."""

from collections.abc import Callable, Iterator, Sequence
from functools import partial

from google.protobuf.message import Message

from konik.api.pb.enums_pb2 import LHStatus
from konik.api.pb.ids_pb2 import TaskRunId, VariableId, WfRunId
from konik.api.pb.incidents_pb2 import Incident, IncidentRun
from konik.api.pb.queries_pb2 import SearchWfRunRequest, WfRunIdList
from konik.api.pb.security_pb2 import ACL_WORKFLOW, READ
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.programs.steps.forms import folded
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.limits import PAGE_ENTRIES_MIN, PAGE_LOOKUPS_MIN, PAGE_MISSES_MAX, PAGE_SKIPPED_IDS_MAX
from konik.statemachine.limits.names import is_task_name
from konik.statemachine.moves.switch import previews as switch_previews
from konik.statemachine.queries import calls, incidents
from konik.statemachine.queries.shared.arguments import ArgumentFilter, argument_filters
from konik.statemachine.queries.shared.input_filters import groups_of
from konik.statemachine.queries.shared.intersections import Condition, intersection
from konik.statemachine.queries.shared.joins import Entries, joined, rarest_first
from konik.statemachine.queries.shared.lookups import get
from konik.statemachine.queries.shared.masks import visible
from konik.statemachine.queries.shared.pagination import (
    Pair,
    Pick,
    Range,
    Results,
    Scan,
    created,
    everything,
    fill,
    in_key,
    within,
)
from konik.statemachine.queries.shared.variable_filters import VariableFilter, filters_of
from konik.statemachine.queries.threads import add_threads
from konik.statemachine.registry import query
from konik.statemachine.rejection import invalid
from konik.statemachine.runs import outputs
from konik.statemachine.runs.incidents import records
from konik.statemachine.security import carriers
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import WF_RUNS, wf_run_key

Show = Callable[[WfRunId], Message]

_WF_RUN_FILTERS = ("wf_spec_major_version", "wf_spec_revision", "status", "earliest_start", "latest_start")
"""The filters of a request that a variable's index entry cannot answer."""


@query("GetWfRun", WfRunId, (ACL_WORKFLOW, READ))
def get_wf_run(reader: Reader, request: WfRunId) -> WfRun:
    wf_run = get(reader, WF_RUNS, wf_run_key(reader.tenant, request))
    if wf_run.greatest_threadrun_number:
        add_threads(reader, wf_run)
    switch_previews.show_pending(reader, wf_run)
    outputs.include(reader, wf_run)
    return visible(wf_run)


@query("SearchWfRun", SearchWfRunRequest, (ACL_WORKFLOW, READ), "wf_spec_name")
def search_wf_run(reader: Reader, request: SearchWfRunRequest) -> WfRunIdList:
    """Finds WfRuns, ordered by start time.

    A search by an indexed variable is ordered by version first. A search for a parent's whole tree, or by an id's
    prefix, is ordered by id.

    Raises INVALID_ARGUMENT for a version without a name, a revision without a major version, or an unknown WfSpec or
    variable.
    """
    return find(reader, request, WfRunIdList())


def find[Page: Results](reader: Reader, request: SearchWfRunRequest, page: Page, show: Show | None = None) -> Page:
    """Fills a page with the ids of matching WfRuns, or with `show` of each id. Raises like `search_wf_run`."""
    _check(request)
    filters = filters_of(reader, request) if request.wf_spec_name else []
    if not in_key(request.status):
        return page
    is_narrow = request.id_prefix or request.input_filters or request.HasField("parent_wf_run_id")

    def add(wanted: Range, pick: Pick | None, scan: Scan | None = None, looks_up: bool = bool(filters)) -> Page:
        """Fills the page from a range. `looks_up` says that each candidate needs a lookup outside the range."""
        if request.call_state and is_narrow:
            pick = _then(pick, partial(_with_call, reader, request))
        if request.held_only:
            pick = _then(pick, partial(_with_hold, reader))
        if request.started_by:
            pick = _then(pick, partial(_with_starter, reader, request.started_by))
        is_index_only = pick is None and scan is None
        if request.roots_only or request.id_prefix:
            pick = _then(pick, partial(_by_id, request))
        shown = pick if show is None else _then(pick, lambda id: show(WfRunId.FromString(id)).SerializeToString())
        misses_max = PAGE_SKIPPED_IDS_MAX if is_index_only else PAGE_MISSES_MAX
        at_least = PAGE_LOOKUPS_MIN if looks_up else PAGE_ENTRIES_MIN
        return fill(reader, request, page, wanted, scan=scan, pick=shown, at_least=at_least, misses_max=misses_max)

    if request.call_state and not is_narrow:
        in_state = calls.in_state(reader, request.call_state, wf_spec=request.wf_spec_name)
        return add(
            everything(calls.common_prefix(reader)),
            _pick(reader, filters, _each_run_once(TaskRunId), request),
            in_state,
            looks_up=True,
        )
    if request.held_only and not is_narrow:
        held = [found for found in incidents.stored(reader, request.wf_spec_name) if found.state == Incident.HELD]
        lists = [records.wf_runs_prefix(reader.tenant, incident.wf_spec_name, incident.id) for incident in held]
        holding = _pick(reader, filters, _each_run_once(IncidentRun), request)
        return add(everything(calls.common_prefix(reader)), holding, calls.union(reader, lists), looks_up=True)
    if request.id_prefix and not request.input_filters and not request.HasField("parent_wf_run_id"):
        if reader.last_first:
            raise invalid("a search with id_prefix cannot be reversed; use the default order")
        return add(*_starting_with(reader, request.id_prefix, request, filters), looks_up=True)
    if request.input_filters or request.statuses or _of_starter(reader, request):
        is_by_arguments = bool(request.input_filters) and is_task_name(request.wf_spec_name)
        arguments = argument_filters(reader, request) if is_by_arguments else []
        conditions = _conditions(reader, request, arguments)
        if not all(conditions):
            return page
        matching = _pick(reader, [*filters, *arguments], WfRunId.FromString) if filters or arguments else bytes
        group = conditions[0][0]
        scan = intersection(reader, group, conditions)
        return add(created(group, request), lambda id: matching(id) if id else None, scan, looks_up=True)
    if request.HasField("parent_wf_run_id"):
        if request.show_full_tree:
            if reader.last_first:
                raise invalid("a search with show_full_tree cannot be reversed; use the default order")
            parent = keys.wf_run_text(request.parent_wf_run_id)
            return add(*_starting_with(reader, f"{parent}_", request, filters))
        children = created(indexes.wf_runs_of_parent(reader.tenant, request.parent_wf_run_id), request)
        more_than_parent = request.wf_spec_name or request.HasField("status")
        pick = _pick(reader, filters, WfRunId.FromString, request) if more_than_parent else None
        return add(children, pick)
    entries = [each.entries(reader, request.wf_spec_name) for each in filters]
    indexed = [each for each in entries if each is not None]
    if indexed and len(indexed) == len(filters):
        wanted, pick, join = _index_only(reader, request, indexed)
        return add(wanted, pick, join, looks_up=join is not None)
    for each in filters:
        prefix = each.in_index(reader, request.wf_spec_name, request.bookmark)
        if prefix is not None:
            others = [other for other in filters if other is not each]  # These reject the most, so check them first.
            filters_wf_run = any(map(request.HasField, _WF_RUN_FILTERS))
            pick = _pick(reader, [*others, each], _with_variable, request if filters_wf_run else None)
            return add(everything(prefix), pick)
    pick = _pick(reader, filters, WfRunId.FromString) if filters else None
    own, *of_members = _indexes(reader, request)
    return add(created(own, request), pick, calls.union(reader, [own, *of_members], own) if of_members else None)


def _each_run_once(kind: type[TaskRunId] | type[IncidentRun]) -> Callable[[bytes], WfRunId | None]:
    """Returns a function that gives the WfRun of a serialised `kind`, unless it has given that WfRun before."""
    seen = set[str]()

    def run_of(raw: bytes) -> WfRunId | None:
        id = kind.FromString(raw).wf_run_id
        if (text := keys.wf_run_text(id)) in seen:
            return None
        seen.add(text)
        return id

    return run_of


def _then(first: Pick | None, second: Pick) -> Pick:
    """Returns a Pick that passes the result of `first`, a serialised WfRunId, to `second`."""
    if first is None:
        return second
    return lambda raw: None if (id := first(raw)) is None else second(id)


def _with_call(reader: Reader, request: SearchWfRunRequest, id: bytes) -> bytes | None:
    wf_run = get(reader, WF_RUNS, wf_run_key(reader.tenant, WfRunId.FromString(id)))
    return id if request.call_state in calls.states_of(reader, wf_run) else None


def _with_hold(reader: Reader, id: bytes) -> bytes | None:
    return id if get(reader, WF_RUNS, wf_run_key(reader.tenant, WfRunId.FromString(id))).threads_held else None


def _with_starter(reader: Reader, name: str, id: bytes) -> bytes | None:
    wf_run = get(reader, WF_RUNS, wf_run_key(reader.tenant, WfRunId.FromString(id)))
    return id if folded(wf_run.started_by) == folded(name) else None


def _of_starter(reader: Reader, request: SearchWfRunRequest) -> list[bytes]:
    """Returns the groups of the request's starter, or nothing if that index does not serve the search."""
    if not request.started_by or request.HasField("parent_wf_run_id"):
        return []
    roots = indexes.wf_runs_of_starter(reader.tenant, request.started_by, False)
    children = () if request.roots_only else indexes.wf_runs_of_starter(reader.tenant, request.started_by, True)
    return [*roots, *children]


def _by_id(request: SearchWfRunRequest, raw: bytes) -> bytes | None:
    """Applies the criteria that the id alone decides."""
    id = WfRunId.FromString(raw)
    if request.roots_only and id.HasField("parent_wf_run_id"):
        return None
    return raw if keys.wf_run_text(id).startswith(request.id_prefix) else None


def _check(request: SearchWfRunRequest) -> None:
    major, revision = request.HasField("wf_spec_major_version"), request.HasField("wf_spec_revision")
    if (major or revision) and not request.wf_spec_name:
        raise invalid("a wf_spec_major_version or wf_spec_revision needs the wf_spec_name")
    if major and is_task_name(request.wf_spec_name):
        raise invalid("the runs of a standalone task are not indexed by version; search without one")
    if revision and not major:
        raise invalid("a wf_spec_revision needs the wf_spec_major_version")
    if len(request.statuses) > len(LHStatus.values()):
        raise invalid("statuses has more entries than there are statuses")
    if request.variable_filters and not request.wf_spec_name:
        raise invalid("variable_filters need the wf_spec_name")


def _conditions(reader: Reader, request: SearchWfRunRequest, arguments: Sequence[ArgumentFilter]) -> list[Condition]:
    """Returns the index groups for a search by inputs, starter or statuses. An empty condition matches nothing."""
    if request.HasField("parent_wf_run_id") and request.show_full_tree:
        raise invalid("show_full_tree cannot be combined with input_filters or statuses; search each parent's children")
    statuses: list[int | None] = [each for each in sorted(set(request.statuses)) if in_key(each)]
    if request.HasField("status"):
        # A request with both `status` and `statuses` must match both.
        statuses = [request.status] if request.status in statuses or not request.statuses else []
    elif not request.statuses:
        statuses = [None]
    conditions: list[Condition]
    if arguments:  # Bookmarks have the first group, so it must not depend on whether the index serves a filter.
        conditions = [_indexes(reader, request), *(each.groups for each in arguments if each.groups)]
    else:
        conditions = [[group] for group in groups_of(reader, request, statuses)]
    if of_starter := _of_starter(reader, request):
        conditions.insert(0, of_starter)  # A search waits for the backfill of its first group.
    if statuses != [None] or request.HasField("wf_spec_major_version") or (of_starter and request.wf_spec_name):
        conditions.append([group for status in statuses for group in _indexes(reader, request, status)])
    if request.HasField("parent_wf_run_id"):
        conditions.append([indexes.wf_runs_of_parent(reader.tenant, request.parent_wf_run_id)])
    return conditions


def _indexes(reader: Reader, request: SearchWfRunRequest, status: int | None = None) -> list[bytes]:
    """Returns the request's index group, followed by those of a carrier's members."""
    status = request.status if request.HasField("status") else status
    if not request.wf_spec_name:
        return [indexes.all_wf_runs(reader.tenant, status)]
    major = request.wf_spec_major_version if request.HasField("wf_spec_major_version") else None
    revision = request.wf_spec_revision if request.HasField("wf_spec_revision") else None
    names = carriers.wf_specs(reader.txn, reader.tenant, request.wf_spec_name)
    return [indexes.wf_runs(reader.tenant, name, major, revision, status) for name in names]


def _starting_with(
    reader: Reader, text: str, request: SearchWfRunRequest, filters: list[VariableFilter]
) -> tuple[Range, Pick, Scan]:
    """Plans a search for the WfRuns whose id starts with `text`, such as a run's descendants. They are adjacent."""
    tenant = keys.WF_RUN + keys.text(reader.tenant)

    def scan(start: bytes, stop: bytes) -> Iterator[Pair]:
        """Yields one pair for each WfRun id. An id that has only events gets an empty value, and counts as a miss."""
        while (found := reader.first(start, stop)) is not None:
            prefix = found[0][: keys.end_of_text(found[0], len(tenant))]
            yield found if found[0] == prefix + keys.PART_WF_RUN else (found[0], b"")
            start = keys.after(prefix)

    def matching(raw: bytes) -> WfRunId | None:
        id = WF_RUNS.parse(raw).id
        if request.HasField("parent_wf_run_id") and not _descends_from(id, text.removesuffix("_")):
            return None  # A chosen id that contains `_` can start like the id of a descendant.
        return id if raw and keys.wf_run_text(id).startswith(text) else None

    wanted, pick = everything(tenant + keys.text_prefix(text)), _pick(reader, filters, matching, request)
    return wanted, pick, scan


def _descends_from(id: WfRunId, ancestor: str) -> bool:
    if not id.HasField("parent_wf_run_id"):
        return False
    return keys.wf_run_text(id.parent_wf_run_id) == ancestor or _descends_from(id.parent_wf_run_id, ancestor)


def _index_only(
    reader: Reader, request: SearchWfRunRequest, entries: Sequence[Entries]
) -> tuple[Range, Pick, Scan | None]:
    """Plans a search that index entries alone can answer."""
    one, *others = rarest_first(reader, entries, request.bookmark) if len(entries) > 1 else entries
    runs = created(_indexes(reader, request)[0], request) if any(map(request.HasField, _WF_RUN_FILTERS)) else None
    if others or runs:
        return everything(one.group), lambda id: id or None, joined(reader, one, others, runs)
    return everything(one.group), _pick(reader, (), _with_variable), None


def _with_variable(raw: bytes) -> WfRunId | None:
    """Returns the WfRun of a serialised VariableId, or None if the variable is not in the entrypoint thread."""
    id = VariableId.FromString(raw)
    return None if id.thread_run_number else id.wf_run_id


def _pick(
    reader: Reader,
    filters: Sequence[VariableFilter | ArgumentFilter],
    id_in: Callable[[bytes], WfRunId | None],
    request: SearchWfRunRequest | None = None,
) -> Pick:
    """Returns a Pick for the WfRuns that match all filters. `id_in` extracts the id from a scanned value.

    Pass `request` if the scanned index does not cover all of its criteria. Only then is the WfRun itself loaded.
    """

    def pick(raw: bytes) -> bytes | None:
        id = id_in(raw)
        if id is None or not all(each.matches(reader, id) for each in filters):
            return None
        if request is not None:
            wf_run = reader.load_existing(WF_RUNS, wf_run_key(reader.tenant, id))
            if not _matches(reader, wf_run, request):
                return None
        return id.SerializeToString()

    return pick


def _matches(reader: Reader, wf_run: WfRun, request: SearchWfRunRequest) -> bool:
    spec = wf_run.wf_spec_id
    if request.wf_spec_name not in ("", spec.name, carriers.of_wf_spec(reader.txn, reader.tenant, spec.name)):
        return False
    if request.HasField("wf_spec_major_version") and spec.major_version != request.wf_spec_major_version:
        return False
    if request.HasField("wf_spec_revision") and spec.revision != request.wf_spec_revision:
        return False
    if request.HasField("status") and wf_run.status != request.status:
        return False
    if request.statuses and wf_run.status not in request.statuses:
        return False
    return within(wf_run.start_time, request)
