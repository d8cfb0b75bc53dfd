"""`Stored` and `Sealed` values on the command line, where the Python types of their content are not known."""

from collections.abc import AsyncGenerator
from contextlib import AbstractContextManager, asynccontextmanager
from pathlib import Path

from konik.api.inputs.documents import read_text
from konik.api.inputs.numbers import parse_with_digits, with_floats
from konik.api.pb.ids_pb2 import WfRunId
from konik.api.pb.run_requests_pb2 import RunWfRequest
from konik.api.pb.values_pb2 import VariableValue
from konik.objectstore.names import Owner
from konik.sdk.cli.errors import as_usage_error
from konik.sdk.client.async_client import Client
from konik.sdk.resources.input_types import Enclosed, LocalFile
from konik.sdk.resources.owners import tenant_of
from konik.sdk.resources.starts import generated_id, serving_id
from konik.sdk.values import transfers
from konik.sdk.values.codec.enclosure import content_of, enclose, is_file_envelope, marking_of_envelope
from konik.sdk.values.codec.messages import document_of, message_of
from konik.sdk.values.codec.shape import Document
from konik.sdk.values.conversion import within_json
from konik.sdk.values.envelopes import envelopes_in, with_parts
from konik.sdk.values.files import File
from konik.sdk.values.markers import MARKINGS, Marking
from konik.sdk.values.narrowing import is_plain_dict


def sending_to(client: Client, run: WfRunId) -> AbstractContextManager[None]:
    """Makes the run the owner of the objects that the block writes. The id must be the cluster's."""
    return transfers.owned_by(lambda: transfers.run_owner(tenant_of(client), run))


@asynccontextmanager
async def starting(client: Client, id: str | None) -> AsyncGenerator[RunWfRequest]:
    """Like `sending_to`, for a new run. If the block writes objects, and there is no `id`, the options get one."""
    options = RunWfRequest()
    if id is None and (serving := await serving_id(client)) is not None:
        options.id = serving

    def owner() -> Owner:
        if id is None:
            options.id = options.id or generated_id(client)
        return Owner(tenant_of(client), "runs", (options.id if id is None else id,))

    with transfers.owned_by(owner):
        yield options


def from_text(name: str, text: str, declared: Enclosed) -> Document:
    """Returns the envelope for an argument. For a `Stored` one, `@PATH` reads a file. Raises UsageError."""
    if declared == (Marking.SEALED, File.__name__) and text.startswith("@"):
        return enclose(declared.marking, lambda: enclosed(LocalFile(name, text[1:])))
    data = text.encode(errors="surrogateescape")
    is_file = Marking.STORED in declared.marking and text.startswith("@")
    content: Document
    with as_usage_error(OSError, ValueError, about=name):
        if is_file:
            file = Path(text[1:]).expanduser()
            content = file.read_bytes() if declared.content == "bytes" else read_text(file)
        else:
            content = data if declared.content == "bytes" else data.decode()
    if declared.content not in ("bytes", "str", "Decimal"):
        with as_usage_error(ValueError, about=name):
            content = _parsed(content, declared, is_file)
            content = float(content) if declared.content == "float" and isinstance(content, float) else content
            content = with_floats(content)
    return enclose(declared.marking, lambda: enclosed(content))


def _parsed(text: str, declared: Enclosed, is_file: bool) -> Document:
    """A string, a date or the value of an enum needs no quotes. Broken JSON must not pass for one of them."""
    try:
        return parse_with_digits(text)
    except ValueError:
        may_be_string = not {"str", "Any"}.isdisjoint(declared.content.split(" | "))
        if may_be_string or not (is_file or text.lstrip().startswith(("{", "["))):
            return text
        raise


def enclosed(document: Document) -> Document:
    """Replaces each `{"$sealed": {"value": …}}` by its envelope, likewise for the other markers, and uploads files.

    The object of an existing envelope is copied, because it would be removed with its own run.
    """
    if isinstance(document, LocalFile):
        with as_usage_error(OSError, ValueError, about=document.place):
            file = File.read(Path(document.path).expanduser())
        return document_of(within_json(file, File))
    if marking := marking_of_envelope(document):
        is_file = marking is Marking.STORED and is_file_envelope(document)
        return enclose(marking, lambda: enclosed(content_of(document)), is_file=is_file)
    match list(document.items()) if is_plain_dict(document) else None:
        case [(key, {"value": content, **others})] if key in MARKINGS and not others:
            return enclose(MARKINGS[key], lambda: enclosed(content))
        case _:
            return with_parts(document, enclosed)


def copied(value: VariableValue) -> VariableValue:
    """Returns a value of another run, with copies of its objects."""
    if not any(envelopes_in(value)):
        return value
    if value.HasField("json_obj") or value.HasField("json_arr"):
        return message_of(enclosed(document_of(value)), is_in_struct=False)
    if marking_of_envelope(document := document_of(value)):
        return message_of(enclosed(document), is_in_struct=True)
    copy = VariableValue.FromString(value.SerializeToString())
    fields = [each.value for each in copy.struct.struct.fields.values()]
    for part in (*fields, *(each.value for each in copy.map.entries), *copy.array.items):
        part.CopyFrom(copied(part))
    return copy
