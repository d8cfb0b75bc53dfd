"""Waits for the worker that applies the validators of an answer's class."""

import asyncio
from contextlib import suppress
from typing import Final

import typer

from konik.sdk.client import open_forms
from konik.sdk.client.async_client import Client
from konik.sdk.client.open_forms import FormId
from konik.sdk.errors import KonikError, RequestError

_INTERVAL_S: Final = 0.1
_LOOKS_MAX: Final = 20


class AnswerRefused(KonikError):
    """A validator has refused the answer, and the form is open again."""


async def require_accepted(client: Client, id: FormId, user: str | None) -> None:
    """Raises AnswerRefused. It says so if the verdict takes longer than two seconds, and returns."""
    with suppress(RequestError):  # The answer is stored, and its run may be deleted already.
        for _ in range(_LOOKS_MAX):
            form = await open_forms.get_for(client, id, user)
            if form.HasField("asked_again"):
                reason = form.asked_again.notes.partition("\n\n")[0].rstrip(".")
                raise AnswerRefused(f"{reason}. The form is open again as {FormId.of(form.asked_again)}")
            if not form.is_being_validated:
                return
            await asyncio.sleep(_INTERVAL_S)
        typer.echo("The answer waits for a worker to validate it. If it is refused, the form opens again.", err=True)
