"""Reads the types of a job. A tenant wrote them, and registration does not check them."""

import json

from konik.api.programs.notes import NOTES
from konik.api.programs.tree import WORKERS_DEFAULT
from konik.statemachine.programs import documents, language


def module_of(types: str, language_version: int) -> str:
    """Returns a module that has the types, and none of the tenant's code. Raises InvalidProgram."""
    given = documents.expect(dict, documents.parse(types), "the types of a job")
    inputs = list(documents.expect(dict, given.get("variables"), "the inputs of a job"))
    kept = {key: given[key] for key in ("classes", "variables", NOTES) if key in given}
    functions = {
        language.FUNCTION: {"parameters": [], "body": [[language.STATEMENT, language_version]]},
        WORKERS_DEFAULT: {"parameters": [], "body": [["return", None]]},
    }
    return json.dumps(kept | {"inputs": inputs, "result": given.get("result", "any"), "functions": functions})
