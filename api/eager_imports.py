"""Suspends `-X lazy_imports=all` for imports that have effects.

Under that option, a module runs only when one of its names is used, so a module that fills a table runs late or never.
"""

import sys
from collections.abc import Generator
from contextlib import contextmanager
from threading import Lock

_LOCK = Lock()
_SUSPENSIONS = list[None]()
"""One item for each open block. The option belongs to the process, so the last block restores it."""


@contextmanager
def eager_imports() -> Generator[None]:
    """Only the keyword `lazy` delays an import in the block, or in a module that it runs."""
    with _LOCK:
        if is_set := bool(_SUSPENSIONS) or sys.get_lazy_imports() == "all":
            _SUSPENSIONS.append(None)
            sys.set_lazy_imports("normal")
    try:
        yield
    finally:
        if is_set:
            with _LOCK:
                _SUSPENSIONS.pop()
                sys.set_lazy_imports("normal" if _SUSPENSIONS else "all")
