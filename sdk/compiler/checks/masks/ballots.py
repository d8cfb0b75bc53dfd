"""Finds the lines that show who chose what in a secret vote: the `Answer`s themselves, or a name by its choice.

The workflow may show what else it computes from them, because an outcome is meant to be seen.
"""

from collections.abc import Iterator
from typing import Final

from konik.api.programs import tree, walker
from konik.sdk.compiler import ir
from konik.sdk.compiler.translation.masking import Masking, is_masked_whole
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.errors import WorkflowSyntaxError
from konik.sdk.language.forms import Answer
from konik.sdk.values import marked_fields

_CONTAINERS: Final = (tree.Pair, tree.Display, tree.DictDisplay, tree.FString, tree.FormatField, tree.New)
"""What shows its parts as they are."""


def refusals(to: Translator) -> Iterator[WorkflowSyntaxError]:
    for shown in to.masking.shown:
        if not to.masking.has_ballot(shown.code) or is_masked_whole(shown.annotation):
            continue
        _, inferred = to.types.get(id(shown.code), (None, None))
        records = [*marked_fields.records_in(shown.annotation), *marked_fields.records_in(inferred)]
        if any(issubclass(record, Answer) for record in records) or _has_pair(shown.code, to.masking, set()):
            yield shown.refuse(
                f"readers would see who chose what in {shown.subject}, although the vote is secret. "
                "Show only the counts or the names, or write reveal(…) around what they may see"
            )


def _has_pair(code: walker.Code, masking: Masking, seen: set[ir.Variable]) -> bool:
    """Whether the value has a name beside its choice, or one that a comprehension has selected by its choice."""
    if isinstance(code, ir.Output) or not masking.has_ballot(code):
        return False
    if isinstance(code, ir.Variable):
        if code in seen:
            return False
        seen.add(code)
        return any(_has_pair(value, masking, seen) for value in masking.values_of(code))
    named = set(_named(code.element if isinstance(code, tree.Comprehension) else code))
    chosen = (_owner(part, "value") for part in walker.walk(code, descend=masking.has_ballot)) if named else ()
    if any(vote in named and masking.has_ballot(vote) for vote in chosen):
        return True
    return any(_has_pair(part, masking, seen) for part in walker.children(code))


def _named(code: walker.Code) -> Iterator[ir.Variable]:
    """Yields the variables whose `user` is shown. One that selects a weight, as in `shares[vote.user]`, is not."""
    if (vote := _owner(code, "user")) is not None:
        yield vote
    elif isinstance(code, _CONTAINERS) or type(code) is ir.Sensitivity:
        for part in walker.children(code):
            yield from _named(part)


def _owner(code: walker.Code, attribute: str) -> ir.Variable | None:
    if isinstance(code, tree.Attribute) and code.name == attribute and isinstance(code.owner, ir.Variable):
        return code.owner
    return None
