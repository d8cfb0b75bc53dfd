"""Refuses code that would show a masked value, and masks on values that readers see anyway."""

from collections.abc import Iterable

from konik.sdk.compiler.checks.masks import ballots, disclosures, readable_sources
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.refusals import add_refusals


def check(constants: Iterable[object], to: Translator) -> None:
    """Raises one WorkflowSyntaxError with all such lines. `constants` are the values that the code reads from modules.

    The masks must be solved.
    """
    found = [*disclosures.refusals(to), *ballots.refusals(to), *readable_sources.refusals(constants, to)]
    if not found:
        return
    first, *others = sorted(found, key=lambda error: (error.filename, error.lineno, error.offset, error.msg))
    add_refusals(first, others)
    to.omissions.is_final = True  # Code that is left out could only hide a flow.
    raise first
