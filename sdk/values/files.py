"""`File`: a photo or a document that people see and upload in forms."""

import os
from dataclasses import dataclass, field
from pathlib import Path
from typing import Annotated

from konik.sdk.values.markers import FileContent


@dataclass(frozen=True)
class File:
    """A file whose content is in the object store, like a `Stored` value. The cluster has the other fields.

    A form shows an image or a PDF beside its fields, and a field of this type uploads one. Make it with `File.of` or
    `File.read`. `name` and `media_type` are what its sender has claimed.
    """

    name: str
    media_type: str
    size: int
    content: Annotated[bytes, FileContent()] = field(repr=False)

    @staticmethod
    def of(name: str, content: bytes, media_type: str | None = None) -> "File":
        """By default, the media type follows from the name."""
        import mimetypes  # It reads the system's tables, which most programs do not need.

        return File(
            name, media_type or mimetypes.guess_type(name)[0] or "application/octet-stream", len(content), content
        )

    @staticmethod
    def read(path: str | os.PathLike[str]) -> "File":
        """Reads a local file."""
        return File.of(Path(path).name, Path(path).read_bytes())
