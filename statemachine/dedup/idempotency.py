"""The `Idempotency-Key` of HTTP callers, which travels as a command's client id.

Unlike other request ids, a key has no creation time by which a late repetition could be refused. So it is kept for a
fixed time however many there are, and with as little of its result as possible. Only a success is kept: after a
refusal, the caller can correct its request or try again.
"""

from typing import Final

from konik.api.pb.external_event_pb2 import ExternalEvent
from konik.api.pb.internal_pb2 import Timer
from konik.api.pb.wf_run_pb2 import WfRun
from konik.statemachine import limits, version
from konik.statemachine.context import Context
from konik.statemachine.entry import Command, IdempotencyKey, Result, ok
from konik.statemachine.rejection import Code, RefusalTag
from konik.statemachine.security.identity import name_in
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import Readable, View
from konik.statemachine.timing import timers

REUSED: Final = Result(
    Code.FAILED_PRECONDITION,
    "this Idempotency-Key was used for a different request, so this one was not run. Use a new key",
    RefusalTag.REUSED_KEY.value,
)
UNUSED: Final = Result(
    Code.NOT_FOUND, "no request with this Idempotency-Key has succeeded", RefusalTag.UNUSED_KEY.value
)


def key_of(state: Readable, command: Command) -> IdempotencyKey | None:
    """Earlier versions refuse a key as a request id that is too old, so no command runs without its protection."""
    key = command.client_id and IdempotencyKey.of(command.client_id)
    return key if key and version.IDEMPOTENCY_KEYS.is_active(state) else None


def recall(state: Readable, command: Command, key: IdempotencyKey) -> Result | None:
    """Returns None if the command is to run."""
    if (known := state.get(_place(command, key))) is None:
        return UNUSED if key.only_recalls else None
    fingerprint = keys.rare_text(key.fingerprint)
    return ok(known.removeprefix(fingerprint)) if known.startswith(fingerprint) else REUSED


def remember(view: View, command: Command, key: IdempotencyKey, result: Result, now_ms: int) -> None:
    if result.code is Code.OK:
        place = _place(command, key)
        view.put(place, keys.rare_text(key.fingerprint) + _kept(command.method, result.body))
        timer = Timer(tenant=command.tenant, idempotency_key=place).SerializeToString(deterministic=True)
        view.put(timers.key(now_ms + limits.IDEMPOTENCY_KEY_MS, place), timer)


@timers.on("idempotency_key")
def _on_expired(context: Context, place: bytes, created_ms: int) -> None:
    context.txn.delete(place)


def _place(command: Command, key: IdempotencyKey) -> bytes:
    caller = keys.text(command.tenant) + keys.text(name_in(command.principal))
    return keys.IDEMPOTENCY_KEY + caller + keys.rare_text(key.name)


def _kept(method: str, answer: bytes) -> bytes:
    """Only an id is kept, so no value outlives the deletion of its run."""
    match method:
        case "RunWf":
            return WfRun(id=WfRun.FromString(answer).id).SerializeToString()
        case "PutRequest":
            return ExternalEvent(id=ExternalEvent.FromString(answer).id).SerializeToString()
    return b""
