"""Finds the lines that show the `Answer`s of a secret vote, which pair each name with its choice.

The workflow may show what it computes from them, because an outcome is meant to be seen.
"""

from collections.abc import Iterator

from konik.sdk.compiler.translation.masking import is_masked_whole
from konik.sdk.compiler.translation.translator import Translator
from konik.sdk.errors import WorkflowSyntaxError
from konik.sdk.language.forms import Answer
from konik.sdk.values import marked_fields


def refusals(to: Translator) -> Iterator[WorkflowSyntaxError]:
    for shown in to.masking.shown:
        if not to.masking.has_ballot(shown.code) or is_masked_whole(shown.annotation):
            continue
        _, inferred = to.types.get(id(shown.code), (None, None))
        records = [*marked_fields.records_in(shown.annotation), *marked_fields.records_in(inferred)]
        if any(issubclass(record, Answer) for record in records):
            yield shown.refuse(
                f"readers would see who chose what in {shown.subject}, although the vote is secret. "
                "Show only the counts or the names, or write reveal(…) around what they may see"
            )
