"""The language version of a module, which selects the evaluator's operations, results and fuel.

A language version has the number of the state machine's version that introduced it. Each change of the evaluator is
therefore a row of `version/`, and code asks `is_in(meter.language)`. The active version only decides which modules
can be registered: a stored WfSpec keeps its behaviour for ever.

A module states its version in a function that is never called. Release 0.2.0 would ignore a new key of the module or a
new field of the request, and so store programs that its replicas and later ones read differently. It refuses this
function, in words that name the release to upgrade to. Its SDK also keeps the function in a rollback.
"""

from typing import Any, Final

from konik.statemachine import version
from konik.statemachine.programs.errors import InvalidProgram

FIRST: Final = version.PYTHON_WORKFLOWS.version
"""The version of a module that states none."""

LANGUAGES: Final = range(FIRST, version.KNOWN + 1)

FUNCTION: Final = "%language"
STATEMENT: Final = "language version (needs Konik 0.3.0)"


def split(document: Any, active: int) -> tuple[int, Any]:
    """Returns the language version of a module, and the module without the function that states it.

    Raises InvalidProgram if that version is above `active`, the version of the state machine.
    """
    match document:
        case {"functions": {"%language": {"body": [[kind, stated]]}} as functions} if kind == STATEMENT:
            pass
        case _:
            return FIRST, document
    if not version.LANGUAGE_VERSIONS.is_in(active):
        return FIRST, document  # Linking then fails as in 0.2.0. The text of a rejection is part of the state.
    if type(stated) is not int or stated < FIRST:
        raise InvalidProgram(f"its language version must be an integer of at least {FIRST}")
    if stated > active:
        raise InvalidProgram(
            f"it has language version {stated}, and the cluster runs version {active} of the state machine. "
            "Upgrade every node, and register the workflow again"
        )
    return stated, document | {"functions": {name: each for name, each in functions.items() if name != FUNCTION}}
