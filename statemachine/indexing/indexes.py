"""The definitions of the indexes, which let a search avoid reading every object.

An index entry's value is the object's id. Its key is a group (the tenant, the index and the indexed values), then the
object's creation time, then its id. The results of a search are therefore one range of keys, already in order.

The entries depend only on the object, and for a Variable also on its declaration in the WfSpec. `index_entries`
maintains them. To add an index, add a prefix function here, and a row to `INDEXED` or a group to an existing row.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import lru_cache
from itertools import product
from operator import attrgetter
from typing import Any, Final, Protocol

from google.protobuf.message import Message
from google.protobuf.timestamp_pb2 import Timestamp

from konik.api.pb.external_event_pb2 import CorrelatedEvent, ExternalEvent
from konik.api.pb.ids_pb2 import UserTaskDefId, WfRunId, WfSpecId
from konik.api.pb.metrics_pb2 import MetricWindow
from konik.api.pb.node_run_pb2 import NodeRun
from konik.api.pb.security_pb2 import Principal
from konik.api.pb.task_run_pb2 import TaskRun
from konik.api.pb.user_task_pb2 import CANCELLED, DONE, UserTaskDef, UserTaskEvent, UserTaskRun
from konik.api.pb.variable_pb2 import Variable
from konik.api.pb.wf_run_pb2 import WfRun
from konik.api.pb.wf_spec_pb2 import WfSpec
from konik.api.programs.steps.forms import folded
from konik.statemachine.indexing import samples, word_entries
from konik.statemachine.indexing.index_keys import ANY, bounded_text, letter, optional, under, version
from konik.statemachine.limits.names import TASK_PREFIX, is_task_name
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.security.access import ANONYMOUS, is_admin
from konik.statemachine.storage import keys
from konik.statemachine.storage.encoding import milliseconds
from konik.statemachine.storage.tables import (
    BULK_JOBS,
    CORRELATED_EVENTS,
    DELETED_WF_SPECS,
    EXTERNAL_EVENTS,
    METRIC_WINDOWS,
    MIGRATION_PLANS,
    NODE_RUNS,
    PRINCIPALS,
    RUN_INPUTS,
    SCHEDULED_WF_RUNS,
    STRUCT_DEFS,
    TASK_RUNS,
    USER_TASK_DEFS,
    USER_TASK_RUNS,
    VARIABLES,
    WEBHOOK_DELIVERIES,
    WF_RUNS,
    WF_SPECS,
    WORKFLOW_EVENTS,
    Table,
    wf_spec_key,
)
from konik.statemachine.storage.transaction import Transaction
from konik.statemachine.values.text.render import index_texts, indexing_work

_WF_RUN_BY_SPEC: Final = b"\x01"
_WF_RUN_BY_PARENT: Final = b"\x02"
_TASK_RUN: Final = b"\x03"
_NODE_RUN: Final = b"\x04"
_VARIABLE: Final = b"\x05"
_EXTERNAL_EVENT: Final = b"\x06"
_CORRELATED_EVENT: Final = b"\x07"
_WF_SPEC_BY_NAME: Final = b"\x08"
_WF_SPEC_BY_TASK_DEF: Final = b"\x09"
_USER_TASK_DEF: Final = b"\x0a"
_USER_TASK_RUN: Final = b"\x0b"
_WORKFLOW_EVENT: Final = b"\x0c"
_SCHEDULED_WF_RUN: Final = b"\x0d"
_MIGRATION_PLAN: Final = b"\x0e"
_STRUCT_DEF: Final = b"\x0f"
_WF_RUN: Final = b"\x10"
_BULK_JOB: Final = b"\x11"
_METRIC_WINDOW: Final = b"\x12"
_PRINCIPAL: Final = b"\x13"
_PRINCIPAL_BY_TENANT: Final = b"\x14"
_WF_RUN_BY_INPUT: Final = b"\x20"
_WF_RUN_BY_SWITCH: Final = b"\x28"
_WF_SPEC_BY_FINGERPRINT: Final = b"\x30"
_WF_SPEC_WITH_MODULE: Final = b"\x31"
STARTERS: Final = b"\x35"
_WF_RUN_BY_REQUESTER: Final = b"\x34"
_WEBHOOK_DELIVERY: Final = b"\x37"
RANKED_FORMS: Final = b"\x61"
ANSWERS: Final = b"\x62"
INPUT_WORDS: Final = b"\x81"
VARIABLE_WORDS: Final = b"\x82"
CHILD_IDS: Final = b"\x83"

_BY_VALUE: Final = frozenset(
    {_WF_RUN_BY_INPUT, _VARIABLE, _WF_RUN_BY_PARENT, INPUT_WORDS, VARIABLE_WORDS, CHILD_IDS, STARTERS}
)

LAST_RANK: Final = 2**63
"""The rank of an open form without a due time."""

_NO_TENANT: Final = ""
"""The tenant part for cluster-wide objects, which callers of every tenant can find."""


Facts = tuple[Any, ...]
"""The indexed values of an object. They are cheaper to compute than its entries, and many objects share them."""

CACHED_GROUPS: Final = 4_096
"""The size of each cache of key prefixes. The same TaskDefs, WfSpecs and statuses recur."""


class IndexedContext(Protocol):
    """The part of `Context` that indexing needs."""

    tenant: str
    txn: Transaction

    def inactive_indexes(self, table: Table[Any]) -> frozenset[bytes]: ...

    def plan(self, key: bytes) -> Plan | None: ...

    def spend(self, units: int) -> None: ...


@dataclass(frozen=True, slots=True)
class Indexed[M: Message]:
    """How one kind of object is indexed."""

    facts: Callable[[IndexedContext, M], Facts | None]
    """Returns the object's indexed values, or None if it is not indexed."""
    groups: Callable[[str, Facts], tuple[bytes, ...]]
    """Returns the distinct key prefixes for a tenant and these values."""
    created: Callable[[M], Timestamp]
    id_text: Callable[[M], str]
    status: Callable[[M], Any] | None = None
    """Returns the last of the facts, if the others rarely change. Code that changes one calls `Context.reindex`."""
    id: Callable[[M], Message] = attrgetter("id")
    work: Callable[[IndexedContext, M], int] | None = None
    """For an object with any number of entries: the work of writing them. Deleting them is never refused."""


def is_ordered_by_value(key: bytes) -> bool:
    """Whether the key is an index entry whose place depends on a user's value, and not on its time."""
    return key.startswith(keys.INDEX) and letter(key) in _BY_VALUE


# Each of these functions returns the key prefix that a search scans. An argument of None matches any value.


def wf_runs(
    tenant: str, name: str, major: int | None = None, revision: int | None = None, status: int | None = None
) -> bytes:
    """WfRuns of a WfSpec. A revision requires a major version. Standalone tasks are not indexed by version."""
    if is_task_name(name):
        major = revision = None
    return under(tenant, _WF_RUN_BY_SPEC, name) + optional(major) + optional(revision) + optional(status)


def switched_wf_runs(tenant: str, name: str, major: int, revision: int, status: int) -> bytes:
    """WfRuns by `switched_from`. It needs no backfill, because no WfRun had that field before version 5."""
    return under(tenant, _WF_RUN_BY_SWITCH, name) + version(major, revision) + optional(status)


def all_wf_runs(tenant: str, status: int | None = None) -> bytes:
    return keys.INDEX + keys.text(tenant) + _WF_RUN + optional(status)


def all_children(tenant: str) -> bytes:
    """The common prefix of `wf_runs_of_parent`."""
    return keys.INDEX + keys.text(tenant) + _WF_RUN_BY_PARENT


def wf_runs_of_parent(tenant: str, parent: WfRunId) -> bytes:
    return under(tenant, _WF_RUN_BY_PARENT, keys.wf_run_text(parent))


def wf_runs_of_starter(tenant: str, name: str, is_child: bool) -> tuple[bytes, ...]:
    """WfRuns by `started_by`, in any letter case. There is no prefix for a schedule or an unauthenticated caller."""
    name = folded(name)
    return () if name in ("", ANONYMOUS) else (_cached_under(tenant, STARTERS, name) + bytes([is_child]),)


def requested_wf_runs(tenant: str, name: str, credential: int) -> bytes:
    """The WfRuns of exactly one requester, so that no bookmark has a namesake's. None is older than this index."""
    return under(tenant, _WF_RUN_BY_REQUESTER, name) + keys.number(credential)


def all_inputs(tenant: str) -> bytes:
    """The common prefix of `wf_runs_with_input`."""
    return keys.INDEX + keys.text(tenant) + _WF_RUN_BY_INPUT


def wf_runs_with_input(tenant: str, wf_spec: str, path: str, text: str) -> bytes:
    """WfRuns that were started with this value at this path of their inputs."""
    return _wf_runs_with_path(tenant, wf_spec, path) + bounded_text(text, keys.rare_text)


@keys.cached(CACHED_GROUPS)
def _wf_runs_with_path(tenant: str, wf_spec: str, path: str) -> bytes:
    return under(tenant, _WF_RUN_BY_INPUT, wf_spec) + bounded_text(path)


def all_words(tenant: str, index: bytes) -> bytes:
    """The common prefix of `with_words`."""
    return keys.INDEX + keys.text(tenant) + index


def with_words(tenant: str, index: bytes, wf_spec: str, entries: Sequence[str]) -> list[bytes]:
    """Objects with each of these entries in INPUT_WORDS, VARIABLE_WORDS or CHILD_IDS, whatever their field."""
    prefix = _cached_under(tenant, index, wf_spec)
    return [prefix + bounded_text(entry, keys.rare_text) for entry in entries]


_cached_under: Final = keys.cached(CACHED_GROUPS)(under)


def task_runs(tenant: str, task_def: str, status: int | None = None) -> bytes:
    return under(tenant, _TASK_RUN, task_def) + optional(status)


def all_node_runs(tenant: str) -> bytes:
    """The common prefix of `node_runs`."""
    return keys.INDEX + keys.text(tenant) + _NODE_RUN


def node_runs(tenant: str, external_event_def: str, status: int | None = None) -> bytes:
    """NodeRuns that wait, or waited, for an ExternalEvent."""
    return under(tenant, _NODE_RUN, external_event_def) + optional(status)


def all_variables(tenant: str) -> bytes:
    """The common prefix of `variables`."""
    return keys.INDEX + keys.text(tenant) + _VARIABLE


def variables(
    tenant: str, wf_spec: str, name: str, text: str, major: int | None = None, revision: int | None = None
) -> bytes:
    """Variables with a given value, ordered by WfSpec version. `name` may end in a path into a JSON value."""
    return _variables_of_name(tenant, wf_spec, name) + bounded_text(text) + version(major, revision)


@keys.cached(CACHED_GROUPS)
def _variables_of_name(tenant: str, wf_spec: str, name: str) -> bytes:
    return under(tenant, _VARIABLE, wf_spec) + bounded_text(name)


def external_events(tenant: str, event_def: str, claimed: bool | None = None) -> bytes:
    return under(tenant, _EXTERNAL_EVENT, event_def) + optional(claimed)


def correlated_events(tenant: str, event_def: str, has_external_events: bool | None = None) -> bytes:
    return under(tenant, _CORRELATED_EVENT, event_def) + optional(has_external_events)


def webhook_deliveries(tenant: str, webhook: str) -> bytes:
    return under(tenant, _WEBHOOK_DELIVERY, webhook)


def wf_specs(tenant: str) -> bytes:
    """All WfSpecs. The key continues with the name (`keys.text`) and the version, ascending."""
    return keys.INDEX + keys.text(tenant) + _WF_SPEC_BY_NAME


def wf_specs_of_task_def(tenant: str, task_def: str) -> bytes:
    return under(tenant, _WF_SPEC_BY_TASK_DEF, task_def)


def wf_specs_of_fingerprint(tenant: str, name: str, fingerprint: str) -> bytes:
    """It needs no backfill, because no WfSpec had a fingerprint before version 2."""
    return under(tenant, _WF_SPEC_BY_FINGERPRINT, name) + keys.rare_text(fingerprint)


def wf_specs_with_module(tenant: str, is_deleted: bool | None = None) -> bytes:
    """WfSpecs with Python's semantics, stored ones first. It needs no backfill, because version 1 has none."""
    return keys.INDEX + keys.text(tenant) + _WF_SPEC_WITH_MODULE + (b"" if is_deleted is None else bytes([is_deleted]))


def user_task_defs(tenant: str) -> bytes:
    """All UserTaskDefs. The key continues with the name (`keys.text`) and the version, ascending."""
    return keys.INDEX + keys.text(tenant) + _USER_TASK_DEF


def user_task_runs(tenant: str, status: int | None, name: str | None, user: str | None, group: str | None) -> bytes:
    """UserTaskRuns by any combination of these criteria. At least one must be given."""
    return keys.INDEX + keys.text(tenant) + _USER_TASK_RUN + optional(status) + _optional_texts(name, user, group)


def named_user_task_runs(tenant: str) -> bytes:
    """The common prefix of `user_task_runs` with a name and without a status. The key continues with the name."""
    return keys.INDEX + keys.text(tenant) + _USER_TASK_RUN + ANY + b"\1"


def ranked_forms(tenant: str, status: int, name: str | None, user: str | None, group: str | None) -> bytes:
    """UserTaskRuns that are not cancelled, by a user, by a group or by neither. The key continues with their rank."""
    return keys.INDEX + keys.text(tenant) + RANKED_FORMS + keys.number(status) + _optional_texts(name, user, group)


def users_with_forms(tenant: str, status: int) -> bytes:
    """The common prefix of `ranked_forms` with a user and without a name. The key continues with the user."""
    return keys.INDEX + keys.text(tenant) + RANKED_FORMS + keys.number(status) + ANY + b"\1"


def answers(tenant: str, wf_spec: str | None, person: str | None, name: str | None) -> bytes:
    """Answered UserTaskRuns. The key continues with their rank.

    `person` is the `folded` user or caller. An answer from before version 6 has the empty `wf_spec`.
    """
    return keys.INDEX + keys.text(tenant) + ANSWERS + _optional_texts(wf_spec, person, name)


def _optional_texts(*texts: str | None) -> bytes:
    return b"".join(ANY if text is None else b"\1" + bounded_text(text) for text in texts)


def workflow_events(tenant: str, event_def: str) -> bytes:
    return under(tenant, _WORKFLOW_EVENT, event_def)


def scheduled_wf_runs(tenant: str, wf_spec: str, major: int | None, revision: int | None) -> bytes:
    return under(tenant, _SCHEDULED_WF_RUN, wf_spec) + version(major, revision)


def migration_plans(tenant: str, wf_spec: str) -> bytes:
    return under(tenant, _MIGRATION_PLAN, wf_spec)


def struct_defs(tenant: str) -> bytes:
    """All StructDefs. The key continues with the name (`keys.text`) and the version, ascending."""
    return keys.INDEX + keys.text(tenant) + _STRUCT_DEF


def bulk_jobs(tenant: str, status: int) -> bytes:
    return keys.INDEX + keys.text(tenant) + _BULK_JOB + keys.number(status)


def metric_windows(tenant: str, wf_spec: str | None = None) -> bytes:
    """The metric windows of a tenant, or of one WfSpec."""
    name = ANY if wf_spec is None else b"\1" + bounded_text(wf_spec)
    return keys.INDEX + keys.text(tenant) + _METRIC_WINDOW + name


def principals(are_admins: bool) -> bytes:
    return keys.INDEX + keys.text(_NO_TENANT) + _PRINCIPAL + optional(are_admins)


def principals_of_tenant(tenant: str) -> bytes:
    """Principals that have a list of ACLs for the tenant, even an empty one."""
    return under(_NO_TENANT, _PRINCIPAL_BY_TENANT, tenant)


def _and_any(find: Callable[[str, str, Any], bytes]) -> Callable[[str, Facts], tuple[bytes, ...]]:
    """Returns a `groups` function that indexes an object by its name, both with and without its one other value."""

    @lru_cache(maxsize=CACHED_GROUPS)
    def groups(tenant: str, facts: Facts) -> tuple[bytes, ...]:
        name, value = facts
        return find(tenant, name, None), find(tenant, name, value)

    return groups


def _version_of(spec: WfSpecId) -> tuple[str, int, int]:
    return spec.name, spec.major_version, spec.revision


def _wf_run_facts(context: IndexedContext, wf_run: WfRun) -> Facts:
    id = wf_run.id
    parent = keys.wf_run_text(id.parent_wf_run_id) if id.HasField("parent_wf_run_id") else None
    origin = _version_of(wf_run.switched_from) if wf_run.HasField("switched_from") else None
    spec = _version_of(wf_run.wf_spec_id)
    child = None if parent is None else id.id
    credential = wf_run.requester_credential if wf_run.HasField("requester_credential") else None
    level = samples.top_level(spec[0], keys.wf_run_text(id))
    return (child, wf_run.started_by, credential), spec, parent, origin, level, wf_run.status


def _wf_run_groups(tenant: str, facts: Facts) -> tuple[bytes, ...]:
    """A child is also found by its own id, which its parent shows. The table of runs has it after the parent's."""
    child, starter, credential = facts[0]
    groups = shared_wf_run_groups(tenant, facts[1:]) + wf_runs_of_starter(tenant, starter, child is not None)
    if credential is not None:
        groups += (requested_wf_runs(tenant, starter, credential),)
    return groups if child is None else (*groups, *with_words(tenant, CHILD_IDS, facts[1][0], [child]))


@lru_cache(maxsize=CACHED_GROUPS)
def shared_wf_run_groups(tenant: str, facts: Facts) -> tuple[bytes, ...]:
    (name, *version), parent, origin, level, status = facts
    known = [(None, None)] if is_task_name(name) else [(None, None), (version[0], None), version]
    groups = [wf_runs(tenant, name, major, revision, end) for major, revision in known for end in (None, status)]
    groups += [all_wf_runs(tenant), all_wf_runs(tenant, status), *samples.groups(tenant, level, name, *version)]
    if origin is not None:
        groups.append(switched_wf_runs(tenant, name, origin[1], origin[2], status))
    if parent is not None:
        groups.append(under(tenant, _WF_RUN_BY_PARENT, parent))
    return tuple(groups)


def input_groups(tenant: str, wf_spec: str, inputs: Sequence[tuple[str, str]], has_words: bool = True) -> list[bytes]:
    """Returns the groups of a WfRun with these paths and texts."""
    groups = [wf_runs_with_input(tenant, wf_spec, path, text) for path, text in inputs]
    if has_words and (entries := word_entries.of([text for _, text in inputs])):
        groups += with_words(tenant, INPUT_WORDS, wf_spec, entries)
    return groups


FRESH: Final = -1
"""Stands for the status of a fresh TaskRun, which is found through `call_lists`."""


def _task_run_status(task_run: TaskRun) -> int:
    return FRESH if task_run.is_fresh else task_run.status


def _task_run_facts(context: IndexedContext, task_run: TaskRun) -> Facts:
    return task_run.task_def_id.name, _task_run_status(task_run)


@lru_cache(maxsize=CACHED_GROUPS)
def _task_run_groups(tenant: str, facts: Facts) -> tuple[bytes, ...]:
    name, status = facts
    return tuple(task_runs(tenant, name, each) for each in (None, status) if each != FRESH)


def _task_run_text(task_run: TaskRun) -> str:
    id = task_run.id
    return f"{keys.wf_run_text(id.wf_run_id)}/{id.task_guid}"


def _node_run_facts(context: IndexedContext, node_run: NodeRun) -> Facts | None:
    """Only NodeRuns that wait for an event are indexed."""
    if not node_run.HasField("external_event"):
        return None
    return node_run.external_event.external_event_def_id.name, node_run.status


def _node_run_text(node_run: NodeRun) -> str:
    id = node_run.id
    return f"{keys.wf_run_text(id.wf_run_id)}/{id.thread_run_number}/{id.position}"


def _variable_facts(context: IndexedContext, variable: Variable) -> Facts | None:
    if variable.masked:
        return None  # Otherwise a search would reveal the value.
    spec = variable.wf_spec_id
    if spec.name.startswith(TASK_PREFIX):
        return None  # A standalone task has no searchable variable, so its plan need not be looked up.
    plan = context.plan(wf_spec_key(context.tenant, spec))
    if plan is None or not plan.indexed_variables or (name := variable.id.name) not in plan.indexed_variables:
        return None
    declared = plan.variables[name]
    texts = index_texts(name, variable.value, declared.searchable, declared.json_indexes)
    return _version_of(spec), tuple(texts)


def _variable_work(context: IndexedContext, variable: Variable) -> int:
    if variable.value.WhichOneof("value") not in ("json_obj", "json_arr"):
        return 0
    plan = context.plan(wf_spec_key(context.tenant, variable.wf_spec_id))
    return indexing_work(variable.value) if plan is not None and variable.id.name in plan.indexed_variables else 0


def _variable_groups(tenant: str, facts: Facts) -> tuple[bytes, ...]:
    (wf_spec, major, revision), texts = facts
    words = with_words(tenant, VARIABLE_WORDS, wf_spec, word_entries.of([text for _, text in texts]))
    return *(variables(tenant, wf_spec, name, text, major, revision) for name, text in texts), *words


def _variable_text(variable: Variable) -> str:
    return f"{keys.wf_run_text(variable.id.wf_run_id)}/{variable.id.thread_run_number}/{variable.id.name}"


def _external_event_facts(context: IndexedContext, event: ExternalEvent) -> Facts:
    return event.id.external_event_def_id.name, event.claimed


def _external_event_text(event: ExternalEvent) -> str:
    return f"{keys.wf_run_text(event.id.wf_run_id)}/{event.id.external_event_def_id.name}/{event.id.guid}"


def _correlated_event_facts(context: IndexedContext, event: CorrelatedEvent) -> Facts:
    return event.id.external_event_def_id.name, bool(event.external_events)


def _wf_spec_facts(context: IndexedContext, spec: WfSpec) -> Facts:
    return _version_of(spec.id), _task_defs(spec), spec.fingerprint, bool(spec.module)


def _wf_spec_groups(tenant: str, facts: Facts) -> tuple[bytes, ...]:
    (name, major, revision), task_defs, fingerprint, has_module = facts
    by_name = wf_specs(tenant) + keys.text(name) + keys.number(major) + keys.number(revision)
    by_code = [wf_specs_of_fingerprint(tenant, name, fingerprint)] if fingerprint else []
    with_module = [wf_specs_with_module(tenant, is_deleted=False)] if has_module else []
    return by_name, *by_code, *with_module, *(wf_specs_of_task_def(tenant, task_def) for task_def in task_defs)


def _wf_spec_text(spec: WfSpec) -> str:
    return f"{spec.id.name}/{spec.id.major_version:05}/{spec.id.revision:05}"


def _task_defs(spec: WfSpec) -> tuple[str, ...]:
    """Returns the TaskDefs that the task nodes name. Those of dynamic tasks are not known in advance."""
    nodes = (node for thread in spec.thread_specs.values() for node in thread.nodes.values())
    return tuple(sorted({node.task.task_def_id.name for node in nodes if node.task.HasField("task_def_id")}))


def _user_task_def_facts(context: IndexedContext, user_task_def: UserTaskDef) -> Facts:
    return user_task_def.name, user_task_def.version


def _by_version(everything: Callable[[str], bytes]) -> Callable[[str, Facts], tuple[bytes, ...]]:
    """Returns a `groups` function that indexes an object under `everything`, by name and then version."""

    def groups(tenant: str, facts: Facts) -> tuple[bytes, ...]:
        name, version = facts
        return (everything(tenant) + keys.text(name) + keys.number(version),)

    return groups


def _principal_facts(context: IndexedContext, principal: Principal) -> Facts:
    return is_admin(principal), tuple(sorted(principal.per_tenant_acls))


def _principal_groups(tenant: str, facts: Facts) -> tuple[bytes, ...]:
    are_admins, tenants = facts
    return principals(are_admins), *map(principals_of_tenant, tenants)


def _user_task_run_facts(context: IndexedContext, task: UserTaskRun) -> Facts:
    user = task.user_id if task.HasField("user_id") else None
    group = task.user_group if task.HasField("user_group") else None
    wf_specs = (task.wf_spec_name, *task.parent_wf_spec_names)
    answer = (wf_specs, task.user_id, completion(task).caller) if task.status == DONE else None
    return task.status, task.user_task_def_id.name, user, group, _rank(task), answer


def completion(task: UserTaskRun) -> UserTaskEvent:
    return next((each for each in reversed(task.events) if each.HasField("completed")), UserTaskEvent())


def _rank(task: UserTaskRun) -> int:
    """Returns the form's place in an inbox, which lists the earliest due time or the latest answer first."""
    if task.status == DONE:
        return LAST_RANK - milliseconds(completion(task).time)
    return min(max(milliseconds(task.due_time), 0), LAST_RANK) if task.HasField("due_time") else LAST_RANK


def _user_task_run_groups(tenant: str, facts: Facts) -> tuple[bytes, ...]:
    """Returns a group for every non-empty combination of the criteria that are set, and the ranked groups."""
    *criteria, rank, answer = facts
    groups = list[bytes]()
    for status, name, user, group in product(*((None,) if each is None else (None, each) for each in criteria)):
        if (status, name, user, group) != (None, None, None, None):
            groups.append(user_task_runs(tenant, status, name, user, group))
        if status is not None and status != CANCELLED and None in (user, group):
            groups.append(ranked_forms(tenant, status, name, user, group) + keys.long(rank))
    if answer is not None:
        wf_specs, *people = answer
        for each in product((None, *wf_specs), (None, *sorted(set(map(folded, people)) - {""})), (None, criteria[1])):
            groups.append(answers(tenant, *each) + keys.long(rank))
    return tuple(groups)


def _metric_window_facts(context: IndexedContext, window: MetricWindow) -> Facts:
    return (window.id.wf_spec_id.name,) if window.id.HasField("wf_spec_id") else ()


def _metric_window_text(window: MetricWindow) -> str:
    id, spec = window.id, window.id.wf_spec_id
    name = spec.name or id.task_def_id.name or id.quota_id.principal.id
    return f"{id.metric_type}/{name}/{spec.major_version:05}/{spec.revision:05}"


INDEXED: Final[dict[Table[Any], Indexed[Any]]] = {
    BULK_JOBS: Indexed(
        facts=lambda context, job: (job.status,),
        groups=lambda tenant, facts: (bulk_jobs(tenant, *facts),),
        created=lambda job: job.created_at,
        id_text=lambda job: job.id.id,
        status=attrgetter("status"),
    ),
    WF_RUNS: Indexed(
        facts=_wf_run_facts,
        groups=_wf_run_groups,
        created=lambda wf_run: wf_run.start_time,
        id_text=lambda wf_run: keys.wf_run_text(wf_run.id),
        status=attrgetter("status"),
    ),
    RUN_INPUTS: Indexed(
        facts=lambda context, run: (run.wf_spec_name, [(entry.path, entry.text) for entry in run.inputs[:]]),
        groups=lambda tenant, facts: tuple(input_groups(tenant, *facts)),
        created=attrgetter("start_time"),
        id_text=lambda run: keys.wf_run_text(run.id),
    ),
    TASK_RUNS: Indexed(
        facts=_task_run_facts,
        groups=_task_run_groups,
        created=attrgetter("scheduled_at"),
        id_text=_task_run_text,
        status=_task_run_status,
    ),
    NODE_RUNS: Indexed(
        facts=_node_run_facts,
        groups=_and_any(node_runs),
        created=lambda node_run: node_run.arrival_time,
        id_text=_node_run_text,
        status=attrgetter("status"),
    ),
    VARIABLES: Indexed(
        facts=_variable_facts,
        work=_variable_work,
        groups=_variable_groups,
        created=lambda variable: variable.created_at,
        id_text=_variable_text,
    ),
    EXTERNAL_EVENTS: Indexed(
        facts=_external_event_facts,
        groups=_and_any(external_events),
        created=lambda event: event.created_at,
        id_text=_external_event_text,
        status=attrgetter("claimed"),
    ),
    CORRELATED_EVENTS: Indexed(
        facts=_correlated_event_facts,
        groups=_and_any(correlated_events),
        created=lambda event: event.created_at,
        id_text=lambda event: f"{event.id.external_event_def_id.name}/{event.id.key}",
    ),
    USER_TASK_DEFS: Indexed(
        facts=_user_task_def_facts,
        groups=_by_version(user_task_defs),
        created=lambda user_task_def: user_task_def.created_at,
        id_text=lambda user_task_def: f"{user_task_def.name}/{user_task_def.version:05}",
        id=lambda user_task_def: UserTaskDefId(name=user_task_def.name, version=user_task_def.version),
    ),
    USER_TASK_RUNS: Indexed(
        facts=_user_task_run_facts,
        groups=_user_task_run_groups,
        created=lambda task: task.scheduled_time,
        id_text=lambda task: f"{keys.wf_run_text(task.id.wf_run_id)}/{task.id.user_task_guid}",
    ),
    WORKFLOW_EVENTS: Indexed(
        facts=lambda context, event: (event.id.workflow_event_def_id.name,),
        groups=lambda tenant, facts: (workflow_events(tenant, *facts),),
        created=lambda event: event.created_at,
        id_text=lambda event: (
            f"{keys.wf_run_text(event.id.wf_run_id)}/{event.id.workflow_event_def_id.name}/{event.id.number}"
        ),
    ),
    WEBHOOK_DELIVERIES: Indexed(
        facts=lambda context, delivery: (delivery.webhook,),
        groups=lambda tenant, facts: (webhook_deliveries(tenant, *facts),),
        created=lambda delivery: delivery.received_at,
        id_text=lambda delivery: delivery.id.id,
    ),
    SCHEDULED_WF_RUNS: Indexed(
        facts=lambda context, schedule: _version_of(schedule.wf_spec_id),
        groups=lambda tenant, facts: (scheduled_wf_runs(tenant, *facts),),
        created=lambda schedule: schedule.created_at,
        id_text=lambda schedule: schedule.id.id,
    ),
    MIGRATION_PLANS: Indexed(
        facts=lambda context, plan: (plan.old_wfSpec.name,),
        groups=lambda tenant, facts: (migration_plans(tenant, *facts),),
        created=lambda plan: plan.created_at,
        id_text=lambda plan: plan.workflow_migration_plan_id.name,
        id=attrgetter("workflow_migration_plan_id"),
    ),
    PRINCIPALS: Indexed(
        facts=_principal_facts,
        groups=_principal_groups,
        created=lambda principal: principal.created_at,
        id_text=lambda principal: principal.id.id,
    ),
    STRUCT_DEFS: Indexed(
        facts=lambda context, struct_def: (struct_def.id.name, struct_def.id.version),
        groups=_by_version(struct_defs),
        created=lambda struct_def: struct_def.created_at,
        id_text=lambda struct_def: f"{struct_def.id.name}/{struct_def.id.version:05}",
    ),
    METRIC_WINDOWS: Indexed(
        facts=_metric_window_facts,
        groups=lambda tenant, facts: (metric_windows(tenant), *(metric_windows(tenant, name) for name in facts)),
        created=lambda window: window.id.window_start,
        id_text=_metric_window_text,
    ),
    WF_SPECS: Indexed(
        facts=_wf_spec_facts,
        groups=_wf_spec_groups,
        created=lambda spec: spec.created_at,
        id_text=_wf_spec_text,
    ),
    DELETED_WF_SPECS: Indexed(
        facts=lambda context, spec: () if spec.module else None,
        groups=lambda tenant, facts: (wf_specs_with_module(tenant, is_deleted=True),),
        created=lambda spec: spec.created_at,
        id_text=_wf_spec_text,
    ),
}

STATUSES: Final = {table: indexed.status for table, indexed in INDEXED.items() if indexed.status is not None}
"""By table: the function that returns an object's status, the one indexed value that changes often."""
