"""The shape of a `Stored` or `Sealed` type."""

from collections.abc import Iterable
from typing import Any, TypedDict, override

from konik.sdk.context_variables import setting
from konik.sdk.errors import ValueConversionError
from konik.sdk.values.codec.enclosure import content_of, enclose, is_file_envelope, marking_of_envelope
from konik.sdk.values.codec.messages import document_of, message_of
from konik.sdk.values.codec.secrecy import IS_ENCRYPTED
from konik.sdk.values.codec.shape import IS_PROBING, Describer, Dialect, Document, Shape, TypeJson, opaque
from konik.sdk.values.codec.tags import untagged
from konik.sdk.values.codec.trust import TRUST, Trust
from konik.sdk.values.codec.wrappers import Converted, unwrapped
from konik.sdk.values.markers import MARKINGS, Marking

_CARRIERS: dict[Marking, Any] = {
    marking: TypedDict("Envelope", {marking.key: str})  # type: ignore[operator]
    for marking in MARKINGS.values()
}


class Enveloped(Converted):
    """Writes a value as `content` does, and puts it into an envelope.

    An envelope is a JSON object, so a run that mistakes it for a string fails instead of computing with it.
    """

    is_envelope = True
    is_file = False

    def __init__(self, marking: Marking, content: Shape, dialect: Dialect) -> None:
        # A StructDef has maps, but no JSON objects.
        carrier = content.compile(dict[str, str] if dialect is Dialect.STRUCT else _CARRIERS[marking], dialect)
        self.marking, self.content = marking, _without_none(content)
        self.is_sealed = Marking.SEALED in marking
        super().__init__(self.content.kind, carrier, self.dump, self._open, is_selective=True)

    @override
    def write(self, value: object) -> Document:
        return None if value is None else self.dump(value)

    @override
    def dump(self, value: Any) -> Document:
        token = IS_ENCRYPTED.set(self.is_sealed or IS_ENCRYPTED.get())
        try:
            if IS_PROBING.get():
                return self.content.write(value)
            return enclose(self.marking, lambda: self._checked(self.content.write(value)), is_file=self.is_file)
        finally:
            IS_ENCRYPTED.reset(token)

    def _checked(self, document: Document) -> Document:
        """Reads the content as its receiver will, because the cluster cannot check its type."""
        is_scalar = type(document) in (bytes, str)
        try:
            self._read_content(
                document if is_scalar else document_of(message_of(document, is_in_struct=False), with_tags=True), False
            )
        except ValueConversionError as error:
            raise ValueConversionError(f"{self.name}: {error}") from None
        return document

    @override
    def read(self, document: Document, exact: bool) -> Any:
        return self._read_content(document if IS_PROBING.get() else self._open(document), exact)

    def _read_content(self, document: Document, exact: bool) -> Any:
        """No step may have checked the content, and the cluster has not seen its marks."""
        with setting(TRUST, Trust.NONE):
            return self.content.read(document, exact)

    def _open(self, document: Document) -> Document:
        document = untagged(document)
        if (found := marking_of_envelope(document)) is not self.marking:
            raise ValueConversionError(f"{self.name} is expected, not a {found.title or 'plain'} value")
        if self.is_file and not is_file_envelope(document):  # A person could otherwise answer with any stored value.
            raise ValueConversionError("the content of a File is expected, and this is another Stored value")
        return content_of(document, with_tags=True)

    @override
    def describe(self, describer: Describer) -> TypeJson:
        return opaque(self, ["typeddict", {self.marking.key: "str"}, [self.marking.key]])

    @override
    def parts(self) -> Iterable[Shape]:
        return (self.content,)

    @property
    @override
    def name(self) -> str:
        return f"{self.marking.title}[{self.content.name}]"


def _without_none(shape: Shape) -> Shape:
    """`Annotated[str | None, Sealed()]` has the envelopes of `Annotated[str, Sealed()]`."""
    members = [each for each in shape.parts() if unwrapped(each).form != "null"] if shape.form == "union" else []
    return members[0] if len(members) == 1 else shape
