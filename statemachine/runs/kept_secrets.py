"""Puts the stored secrets back into a record that a reader has changed, and has sent back with its asterisks."""

from collections.abc import Collection

from konik.api.pb.values_pb2 import VariableValue
from konik.statemachine import limits, version
from konik.statemachine.context import Context
from konik.statemachine.programs.codec.messages import Document, document_of, message_of
from konik.statemachine.programs.codec.tags import bare
from konik.statemachine.programs.errors import Raised
from konik.statemachine.programs.meter import FUEL_MAX, LimitExceeded, Meter
from konik.statemachine.rejection import invalid
from konik.statemachine.values import readable_parts
from konik.statemachine.values.value import MASK, has_asterisks


def restored(
    context: Context, name: str, sent: VariableValue, stored: VariableValue, readable: Collection[str]
) -> VariableValue:
    """Replaces the asterisks that stand exactly where a reader of `stored` gets them. Raises INVALID_ARGUMENT."""
    is_record = sent.HasField("json_obj") and stored.HasField("json_obj")
    if not (readable and is_record and has_asterisks(sent) and version.ECHOED_MASKS.is_active(context.txn)):
        return sent
    fuel = FUEL_MAX + limits.FUEL_PER_CHECKED_BYTE * (sent.ByteSize() + stored.ByteSize())
    meter = Meter(fuel, version.ECHOED_MASKS.version)
    try:
        document = document_of(sent, meter, with_tags=True)
        shown = document_of(readable_parts.shown(stored, readable), meter)
        _restore(bare(document), shown, bare(document_of(stored, meter, with_tags=True)))
        value = message_of(document, meter)
    except Raised, LimitExceeded:
        raise invalid(f"the value for {name} is malformed, or too large together with its masked fields") from None
    context.fuel += meter.used
    return value


def _restore(sent: Document, shown: Document, stored: Document) -> None:
    """Changes `sent` in place. The parts of `stored` keep their tags, so a Decimal stays one."""
    if type(sent) is not dict or type(shown) is not dict:
        return
    for key in filter(shown.__contains__, sent):
        if bare(sent[key]) == shown[key] == MASK.str:
            sent[key] = stored[key]
        else:
            _restore(bare(sent[key]), shown[key], bare(stored[key]))
