"""`File`: a photo or a document that people see and upload in forms."""

import os
from dataclasses import dataclass, field
from pathlib import Path
from typing import Annotated

from konik.api.inputs.media_types import media_type_of
from konik.sdk.values.markers import FileContent


@dataclass(frozen=True)
class File:
    """A file whose content is in the object store, like a `Stored` value. The cluster has the other fields.

    A form shows an image or a PDF beside its fields, and a field of this type uploads one. Make it with `File.of` or
    `File.read`. Its sender chooses `name`, and also `media_type` unless the first bytes are those of such a format.
    """

    name: str
    media_type: str
    size: int
    content: Annotated[bytes, FileContent()] = field(repr=False)

    @staticmethod
    def of(name: str, content: bytes, media_type: str | None = None) -> File:
        """The content, `media_type` or else the name gives the type. Raises ValueError for JSON named as a photo."""
        return File(name, media_type_of(name, content, media_type), len(content), content)

    @staticmethod
    def read(path: str | os.PathLike[str]) -> File:
        """Reads a local file."""
        return File.of(Path(path).name, Path(path).read_bytes())
