"""Joins the compiler's refusals into one error."""

import traceback
from collections.abc import Iterable

from konik.sdk.errors import WorkflowSyntaxError


def add_refusals(first: WorkflowSyntaxError, others: Iterable[WorkflowSyntaxError]) -> None:
    """Adds those that the error does not have yet. Two workflows may call the same helper."""
    for args in [each.args for error in others for each in (error, *error.others)]:
        if all(args != each.args for each in (first, *first.others)):
            first.others += (WorkflowSyntaxError(*args),)
            # A traceback shows the notes of a SyntaxError, and not its text.
            first.add_note("".join(traceback.format_exception_only(first.others[-1])).rstrip())
