"""`html.escape` and `textwrap.dedent`, with which code writes messages and prompts."""

from typing import Any


def escape(s: Any, quote: Any = True) -> Any:
    text = s.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;")
    return text.replace('"', "&quot;").replace("'", "&#x27;") if quote else text


def dedent(text: Any) -> str:
    if not isinstance(text, str):
        raise TypeError(f"expected str object, not {type(text).__name__!r}")
    lines = ["" if line.isspace() else line for line in text.split("\n")]
    indents = {line.removesuffix(line.lstrip(" \t")) for line in lines if line}
    margin = min(indents, default="")
    while not all(indent.startswith(margin) for indent in indents):
        margin = margin[:-1]
    return "\n".join([line.removeprefix(margin) for line in lines])
