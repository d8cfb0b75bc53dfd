"""Chooses the version with which a standalone task starts. `plan/standalone.py` describes its WfSpec.

The worker that has registered last defines the latest version, so options follow a deploy and a rollback alike. While
workers differ, a caller's signature can be older or newer than that version's.
"""

from collections.abc import Collection, Iterator
from itertools import islice

from konik.statemachine import limits
from konik.statemachine.context import Reader
from konik.statemachine.definitions import fingerprint_key
from konik.statemachine.names import TASK_PREFIX
from konik.statemachine.plan.compiled import Plan
from konik.statemachine.plan.standalone import call_of, has_same_options
from konik.statemachine.rejection import not_found
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import wf_spec_prefix


def version_key(reader: Reader, name: str, inputs: Collection[str], signature: str = "") -> bytes:
    """Returns the key of the version for a start that passes these inputs. Raises NOT_FOUND."""
    prefix, task = wf_spec_prefix(reader.tenant, name), name.removeprefix(TASK_PREFIX)
    if (found := reader.first(prefix, keys.after(prefix))) is None:
        raise not_found(
            f"no worker has registered the task {task} for standalone starts. Start a Python worker of Konik 0.4.0 or "
            "later that serves it, or start the task once from Python with the permission to register tasks"
        )
    key, latest = found[0], _plan(reader, found[0])
    if signature == latest.spec.fingerprint or (not signature and _takes(latest, inputs)):
        return key
    if not signature:
        return next((each for each in _keys(reader, prefix) if _takes(_plan(reader, each), inputs)), key)
    if (own := fingerprint_key(reader, name, signature)) is None:
        raise not_found(
            f"no worker has registered the task {task} with this caller's signature. Start a worker that has the "
            "caller's code, or give the caller the permission to register tasks"
        )
    mine, theirs = call_of(_plan(reader, own).spec), call_of(latest.spec)
    # Old workers can serve only the caller's own version, so it is left only for the sake of changed options.
    is_outdated = mine.task_def_revision < theirs.task_def_revision and not has_same_options(mine, theirs)
    return key if is_outdated and _takes(latest, inputs) else own


def _keys(reader: Reader, prefix: bytes) -> Iterator[bytes]:
    return (key for key, _ in islice(reader.scan(prefix, keys.after(prefix)), limits.TASK_VERSIONS_TRIED_MAX))


def _plan(reader: Reader, key: bytes) -> Plan:
    plan = reader.plan(key)
    assert plan is not None, "a stored WfSpec has no plan"
    return plan


def _takes(plan: Plan, inputs: Collection[str]) -> bool:
    declared = plan.entrypoint.variables
    return declared.keys() >= set(inputs) and all(name in inputs for name, each in declared.items() if each.required)
