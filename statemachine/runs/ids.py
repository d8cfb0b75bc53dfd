"""The ids of new WfRuns: the rule for ids that callers choose, and the ids that are generated."""

import re
from typing import Final

from konik.statemachine import limits, meta, version
from konik.statemachine.context import Context
from konik.statemachine.registry import traits_of
from konik.statemachine.rejection import invalid
from konik.statemachine.storage import keys
from konik.statemachine.topology.routes import ID_BYTES, derived_id, id_from

_CHOSEN: Final = re.compile(r"[-_/.:@+=]*[A-Za-z0-9][-_/.:@+=A-Za-z0-9]*")
"""A shell needs no quotes for these characters. With a letter or digit, an id is never the URL segment `.` or `..`."""

_INCARNATION_BYTES: Final = 8


def require_valid(id: str) -> None:
    """Raises INVALID_ARGUMENT unless a caller that sets `if_exists` may choose this id for a run without a parent."""
    if len(id) > limits.WF_RUN_ID_CHARACTERS_MAX or _CHOSEN.fullmatch(id) is None:
        raise invalid(
            f"{id[: limits.WF_RUN_ID_CHARACTERS_MAX]!r} is not a valid run id. An id has up to "
            f"{limits.WF_RUN_ID_CHARACTERS_MAX} ASCII letters, digits and characters of - _ / . : @ + =, "
            "with at least one letter or digit"
        )


def generate(context: Context) -> str:
    """Returns a unique id of 32 hexadecimal digits that looks random. Before version 2 it is a counter."""
    counter = context.new_id()
    if not version.RANDOM_IDS.is_active(context.txn):
        return counter
    return meta.seed(context.txn, b"run id " + counter.encode())[:ID_BYTES].hex()


def incarnation(context: Context) -> str:
    """Returns a string that tells a new run from all others that have had its id.

    A counter would have to outlive the deleted runs, and would repeat in a restored or a second cluster.
    """
    return meta.seed(context.txn, b"incarnation " + context.new_id().encode())[:_INCARNATION_BYTES].hex()


def for_request(context: Context) -> str:
    """Like `generate`, but the id depends only on the client id or the number of the command that asks for it.

    The new object's home is therefore known before the command is applied, and is the same for every retry.
    """
    command = context.command
    if command is None or not traits_of(command.method).derives_id or not version.RANDOM_IDS.is_active(context.txn):
        return generate(context)
    if command.client_id is not None:
        return derived_id(command.tenant, command.principal, command.client_id)
    return id_from(b"\0" + keys.text(command.id.node) + command.id.nonce + keys.long(command.id.number))
