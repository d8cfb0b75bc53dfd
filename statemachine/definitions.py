"""Looks up a tenant's stored definitions, and the versions of a WfSpec."""

from collections.abc import Iterator
from itertools import chain

from konik.api.pb.external_event_pb2 import ExternalEventDef
from konik.api.pb.ids_pb2 import StructDefId, UserTaskDefId, WfSpecId
from konik.api.pb.struct_def_pb2 import StructDef
from konik.api.pb.task_def_pb2 import TaskDef
from konik.api.pb.user_task_pb2 import UserTaskDef
from konik.api.pb.wf_spec_pb2 import RunChildWfNode, WfSpec
from konik.statemachine.context import Reader
from konik.statemachine.indexing import indexes
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.definitions import child_version
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import (
    EXTERNAL_EVENT_DEFS,
    TASK_DEFS,
    USER_TASK_DEFS,
    WF_SPECS,
    deleted_wf_spec_key,
    external_event_def_key,
    live_wf_spec_key,
    task_def_key,
    user_task_def_key,
    user_task_def_prefix,
    wf_spec_key,
    wf_spec_prefix,
    workflow_event_def_key,
)
from konik.statemachine.values import work


class StoredDefinitions:
    """The definitions of the caller's tenant in the state."""

    def __init__(self, reader: Reader) -> None:
        self._reader = reader

    def task_def(self, name: str) -> TaskDef | None:
        return self._reader.load(TASK_DEFS, task_def_key(self._reader.tenant, name))

    def external_event_def(self, name: str) -> ExternalEventDef | None:
        return self._reader.load(EXTERNAL_EVENT_DEFS, external_event_def_key(self._reader.tenant, name))

    def spend(self, units: int) -> None:
        self._reader.spend(units)

    def struct_def(self, id: StructDefId) -> StructDef | None:
        return self._reader.struct_def(id)

    def wf_spec(self, name: str, major: int | None, revision: int | None = None) -> WfSpec | None:
        key = latest_key(self._reader, name, major, revision)
        return None if key is None else self._reader.load(WF_SPECS, key)

    def has_workflow_event_def(self, name: str) -> bool:
        return self._reader.txn.get(workflow_event_def_key(self._reader.tenant, name)) is not None

    def user_task_def(self, name: str, version: int | None) -> UserTaskDef | None:
        if version is None:
            raw = _first(self._reader, user_task_def_prefix(self._reader.tenant, name))
            self.spend(len(raw or b"") // work.STORED_BYTES_PER_UNIT)
            return None if raw is None else USER_TASK_DEFS.parse(raw)
        if version < 0:
            return None
        id = UserTaskDefId(name=name, version=version)
        return self._reader.load(USER_TASK_DEFS, user_task_def_key(self._reader.tenant, id))


def _first(reader: Reader, prefix: bytes) -> bytes | None:
    found = reader.first(prefix, keys.after(prefix))
    return None if found is None else found[1]


def latest_key(reader: Reader, name: str, major: int | None = None, revision: int | None = None) -> bytes | None:
    """Returns the key of the latest existing version that matches the given numbers, or None."""
    prefix = _versions(reader, name, major, revision)
    return None if prefix is None else _first_key(reader, prefix)


def latest_plan(reader: Reader, name: str, major: int | None = None, revision: int | None = None) -> Plan | None:
    """Like `latest_key`, but returns the compiled version."""
    key = latest_key(reader, name, major, revision)
    return None if key is None else reader.plan(key)


def fingerprint_key(reader: Reader, name: str, fingerprint: str) -> bytes | None:
    """Returns the key of the latest version that has this fingerprint, or None."""
    prefix = indexes.wf_specs_of_fingerprint(reader.tenant, name, fingerprint)
    found = next(reader.scan_back(prefix, keys.after(prefix)), None)
    return None if found is None else wf_spec_key(reader.tenant, WfSpecId.FromString(found[1]))


def child_key(reader: Reader, node: RunChildWfNode, name: str) -> bytes | None:
    """Returns the key of the version that a node starts, or None. `name` is the child's, which may be computed."""
    return latest_key(reader, name, *child_version(node))


def latest_deleted_key(
    reader: Reader, name: str, major: int | None = None, revision: int | None = None
) -> bytes | None:
    """Like `latest_key`, for deleted versions. Returns the original key, which still finds the plan."""
    prefix = _versions(reader, name, major, revision)
    key = None if prefix is None else _first_key(reader, deleted_wf_spec_key(prefix))
    return None if key is None else live_wf_spec_key(key)


def every_version(reader: Reader, name: str) -> Iterator[Plan]:
    """Yields all versions of a WfSpec, followed by the deleted ones, whose WfRuns can still exist."""
    for key in _version_keys(reader, name):
        plan = reader.plan(key)
        assert plan is not None, "a stored WfSpec has no plan"
        yield plan


def version_ids(reader: Reader, name: str) -> Iterator[WfSpecId]:
    """Like `every_version`, without compiling them."""
    for key in _version_keys(reader, name):
        major, revision = (0xFFFF_FFFF - keys.last_number(each) for each in (key[:-4], key))  # See `keys.descending`.
        yield WfSpecId(name=name, major_version=major, revision=revision)


def _version_keys(reader: Reader, name: str) -> Iterator[bytes]:
    prefix = wf_spec_prefix(reader.tenant, name)
    deleted = deleted_wf_spec_key(prefix)
    left = (key for key, _ in reader.scan(prefix, keys.after(prefix)))
    gone = (live_wf_spec_key(key) for key, _ in reader.scan(deleted, keys.after(deleted)))
    return chain(left, gone)


def _versions(reader: Reader, name: str, major: int | None, revision: int | None) -> bytes | None:
    """Returns the key prefix of the matching versions, or None if a number is negative."""
    prefix = wf_spec_prefix(reader.tenant, name)
    for number in (major, revision):
        if number is None:
            break
        if number < 0:
            return None
        prefix += keys.descending(number)
    return prefix


def _first_key(reader: Reader, prefix: bytes) -> bytes | None:
    first = reader.first(prefix, keys.after(prefix))
    return None if first is None else first[0]


def is_latest(reader: Reader, id: WfSpecId, fingerprint: str) -> bool:
    """Returns whether this is the latest version. A fingerprint tells it from other code with the same numbers."""
    plan = latest_plan(reader, id.name)
    # A job that version 3 has started has stored no fingerprint.
    return plan is not None and plan.spec.id == id and fingerprint in ("", plan.spec.fingerprint)
