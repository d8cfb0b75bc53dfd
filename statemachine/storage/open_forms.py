"""The rows that list a run's open forms by their `distinct` key. Each has the digest of its user, and its guid."""

from collections.abc import Iterator
from hashlib import blake2b
from itertools import islice
from typing import Final

from konik.api.pb.ids_pb2 import UserTaskRunId
from konik.api.pb.user_task_pb2 import UserTaskRun
from konik.api.programs.steps.forms import folded
from konik.statemachine.storage import keys
from konik.statemachine.storage.tables import user_task_run_key
from konik.statemachine.storage.transaction import Scannable

_DIGEST_BYTES: Final = 16


def key(tenant: str, form: UserTaskRun) -> bytes:
    return _prefix(tenant, form) + keys.number(form.node_run_id.thread_run_number)


def row(form: UserTaskRun) -> bytes:
    return user_digest(form.user_id) + form.id.user_task_guid.encode()


def guid_in(row: bytes) -> str:
    return row[_DIGEST_BYTES:].decode()


def user_digest(name: str) -> bytes:
    return _digest(folded(name))


def beside(state: Scannable, tenant: str, form: UserTaskRun, limit: int) -> Iterator[tuple[bytes, bytes]]:
    """Yields the user's digest and the storage key of each open form with this one's key, in the order of threads."""
    prefix = _prefix(tenant, form)
    for _, found in islice(state.scan(prefix, keys.after(prefix)), limit):
        id = UserTaskRunId(wf_run_id=form.id.wf_run_id, user_task_guid=guid_in(found))
        yield found[:_DIGEST_BYTES], user_task_run_key(tenant, id)


def _prefix(tenant: str, form: UserTaskRun) -> bytes:
    return keys.wf_run(tenant, form.id.wf_run_id) + keys.PART_OPEN_FORM + _digest(form.distinct)


def _digest(text: str) -> bytes:
    return blake2b(text.encode(), digest_size=_DIGEST_BYTES).digest()
