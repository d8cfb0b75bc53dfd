"""Decides the media type of a `File`, in the same way for the SDK and for an upload."""

import mimetypes
import re
from typing import Final

UNKNOWN: Final = "application/octet-stream"
START_BYTES: Final = 1024
"""Only this much of a file's content decides."""

_SHOWN: Final = {
    rb"\x89PNG\r\n\x1a\n": "image/png",
    rb"\xff\xd8\xff": "image/jpeg",
    rb"GIF8[79]a": "image/gif",
    rb"RIFF....WEBP": "image/webp",
    rb"%PDF-": "application/pdf",
}
_DEFAULTS: Final = (UNKNOWN, "application/x-www-form-urlencoded")
"""Clients send these if nobody has chosen a type. The last one is curl's."""

_JSON: Final = re.compile(rb'\s*(\{\s*["}]|\[\s*([]{"]|\d+\s*(,|]\Z))|null\Z|"([^"\\\n]|\\.)*["\\]?\Z)')
"""The start of an object or an array, null, or a single string."""
_NEVER_JSON: Final = re.compile(
    r"\.(png|jpe?g|jfif|gif|webp|hei[cf]|avif|tiff?|bmp|svg|pdf|docx?|xlsx?|pptx?|od[pst]|csv|xml|zip|gz"
    r"|mp[34]|m4[av]|mov|webm|wav|ogg)\Z",
    re.IGNORECASE,
)


def shown_type(content: bytes) -> str | None:
    """Returns the type of the few formats that a browser may show, by their first bytes. SVG and HTML run scripts."""
    return next((kind for signature, kind in _SHOWN.items() if re.match(signature, content, re.DOTALL)), None)


def media_type_of(name: str, content: bytes, claimed: str | None) -> str:
    """Returns the type of a shown format, or else the claimed one, or else that of the name.

    Raises ValueError for JSON under the name of another format.
    """
    suffix = _NEVER_JSON.search(name)
    if suffix and _JSON.match(content[:START_BYTES]):
        raise ValueError(f"the content of {name!r} is JSON, which a {suffix[0]} file cannot be")
    if (shown := shown_type(content)) is not None:
        return shown
    if claimed and claimed not in _DEFAULTS and not (suffix and claimed == "application/json"):
        return claimed
    named, compression = mimetypes.guess_file_type(name)
    return named if named and not compression else UNKNOWN
