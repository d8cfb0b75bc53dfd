"""The keys of a workflow's module (`WfSpec.module`), and its language version."""

import json
from typing import Any, Final

LANGUAGE: Final = 9
"""The language version that the compiler writes. It has the number of the machine version that introduced it."""

_FIRST_LANGUAGE: Final = 2
"""The language version of a module that states none."""

LANGUAGE_FUNCTION: Final = "%language"
_STATEMENT: Final = "language version (needs Konik 0.3.0)"
"""How a module states its language version. `statemachine/programs/language.py` has the reasons."""

EXCEPTIONS: Final = "exceptions"
"""The key of a module that has the paths of its exception classes."""

LOCALS: Final = "locals"
"""The key of a module that has the types of the workflow's variables."""

ZONES: Final = "zones"
"""The key of a module that has the rules of its time zones."""

MASKS: Final = "masks"
"""The key of a module that says where its masks originate."""

RESTARTS: Final = "restarts"
"""The key of a module that has digests of the code that computes the arguments of `restart`."""

FACTORIES: Final = "factories"
"""The key of a module that has digests of the default factories that cannot be compiled.

They cover the source text, and count only against a version that lacks `FACTORY_SYNTAX`, such as one of release 0.4.0.
"""

FACTORY_SYNTAX: Final = "factory_syntax"
"""The key of a module that has digests of the syntax trees of those factories."""

LIMITS: Final = "limits"
"""The key of a module that has the settings of the limits that it declares."""


def language_of(module: str) -> int:
    """Returns the language version of a module."""
    match json.loads(module or "{}").get("functions", {}).get(LANGUAGE_FUNCTION):
        case {"body": [[kind, int(language)]]} if kind == _STATEMENT:
            return language
        case _:
            return _FIRST_LANGUAGE


def with_language(module: str) -> str:
    """Adds the statement that the module has the newest language version."""
    document: dict[str, Any] = json.loads(module)
    document.setdefault("functions", {})[LANGUAGE_FUNCTION] = {"parameters": [], "body": [[_STATEMENT, LANGUAGE]]}
    return json.dumps(document, separators=(",", ":"))
