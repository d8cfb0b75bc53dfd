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
from konik.statemachine.runs import kept_rows
from konik.statemachine.values import readable_parts
from konik.statemachine.values.value import MASK, has_asterisks


def restored(
    context: Context, name: str, sent: VariableValue, stored: VariableValue, readable: Collection[str]
) -> VariableValue:
    """Replaces the asterisks that stand exactly where a reader of `stored` gets them. Raises INVALID_ARGUMENT."""
    is_record = sent.HasField("json_obj") and stored.HasField("json_obj")
    if not (readable and is_record and has_asterisks(sent) and version.ECHOED_MASKS.is_active(context.txn)):
        return sent
    meter = _meter(sent, stored, version.ECHOED_MASKS)
    value = _restored(name, sent, stored, readable, meter)
    context.fuel += meter.used
    return value


def restored_field(name: str, sent: VariableValue, stored: VariableValue, readable: Collection[str]) -> VariableValue:
    """Like `restored`, for a form's field, which can be a table. A row that is not recognised keeps its asterisks."""
    if sent.WhichOneof("value") != stored.WhichOneof("value"):
        return sent
    return _restored(name, sent, stored, readable, _meter(sent, stored, version.READABLE_FORM_PARTS))


def _meter(sent: VariableValue, stored: VariableValue, since: version.Change) -> Meter:
    return Meter(FUEL_MAX + limits.FUEL_PER_CHECKED_BYTE * (sent.ByteSize() + stored.ByteSize()), since.version)


def _restored(
    name: str, sent: VariableValue, stored: VariableValue, readable: Collection[str], meter: Meter
) -> VariableValue:
    try:
        document = document_of(sent, meter, with_tags=True)
        shown = document_of(readable_parts.shown(stored, readable), meter)
        _restore(bare(document), shown, bare(document_of(stored, meter, with_tags=True)), meter)
        return message_of(document, meter)
    except Raised, LimitExceeded:
        raise invalid(f"the value for {name} is malformed, or too large together with its masked fields") from None


def _restore(sent: Document, shown: Document, stored: Document, meter: Meter) -> None:
    """Changes `sent` in place. The parts of `stored` keep their tags, so a Decimal stays one."""
    for place, origin in _pairs(sent, shown, meter):
        if bare(sent[place]) == shown[origin] == MASK.str:
            sent[place] = stored[origin]
        else:
            _restore(bare(sent[place]), shown[origin], bare(stored[origin]), meter)


def _pairs(sent: Document, shown: Document, meter: Meter) -> list[tuple[Document, Document]]:
    """Returns the key or the position of each part in `sent`, with the one that it has in `shown`."""
    if type(sent) is dict and type(shown) is dict:
        return [(key, key) for key in sent if key in shown]
    if type(sent) is list and type(shown) is list and version.READABLE_FORM_PARTS.is_in(meter.language):
        origins = kept_rows.origins(sent, shown, meter)
        return [(position, origin) for position, origin in enumerate(origins) if origin is not None]
    return []
