"""Signs what a caller may pass on: completion tokens, the addresses of streams, and guests' links.

The random secret changes with each term, but a token must last. The key is therefore the secret that was current when
version 3 became active. Both halves of a split keep it, and so does a restored cluster.
"""

from hashlib import blake2b
from hmac import compare_digest
from typing import Final

from konik.api.pb.task_run_pb2 import TaskRun
from konik.statemachine import meta, version
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import Readable, View

BYTES: Final = 16
_ATTEMPT_BYTES: Final = 4

_KEPT: Final = keys.META + b"signing-secret"


def secret(state: Readable) -> bytes | None:
    """Returns the key, or None while the next term could still replace it."""
    if (kept := state.get(_KEPT)) is not None or not version.TASK_TOKENS.is_active(state):
        return kept
    return state.get(meta.SECRET_KEY) or b""


def keep_secret(state: View) -> None:
    """Call it before the random secret is replaced."""
    if current := secret(state):
        state.put(_KEPT, current)


def sign(secret: bytes, purpose: bytes, content: bytes) -> bytes:
    """`purpose` keeps one kind of signature from being used as another, or as a workflow's random seed."""
    return blake2b(content, key=secret, person=purpose, digest_size=BYTES).digest()


def of_task_run(secret: bytes, key: bytes, task_run: TaskRun) -> bytes:
    """`key` has the tenant and the id. The time tells the TaskRun from that of an earlier run with the same id."""
    return sign(secret, b"completion", key + task_run.scheduled_at.SerializeToString())


def with_attempt(signature: bytes, attempt: int) -> bytes:
    """Mixes the attempt into a TaskRun's signature, so that every released SDK carries it in its tokens."""
    return (int.from_bytes(signature, "big") ^ (attempt + 1)).to_bytes(BYTES, "big")


def attempt_in(given: bytes, signature: bytes, latest: int) -> int | None:
    """Reverts `with_attempt`. Returns -1 for the plain signature of version 3, and None for a wrong one."""
    if not compare_digest(given[:-_ATTEMPT_BYTES], signature[:-_ATTEMPT_BYTES]):
        return None
    attempt = (int.from_bytes(given, "big") ^ int.from_bytes(signature, "big")) - 1
    return attempt if attempt <= latest else None
