"""Prints the errors of every command as one line, without a traceback.

The exit code is 2 for a usage error, and 1 for any other failure.
"""

import sys
from collections.abc import Generator, Sequence
from contextlib import contextmanager
from typing import Any, NoReturn

import typer

from konik.api.inputs.escapes import printable
from konik.sdk.errors import AddressError, KonikError, RequestError, SettingError, abridged

USAGE_ERROR = 2
FAILED = 1
RUNS_STAY = 3
"""A migration has finished, and some runs keep their version."""


class UsageError(KonikError):
    """The parser accepted the arguments, but they are invalid."""


@contextmanager
def as_usage_error(*kinds: type[Exception], about: str | None = None) -> Generator[None]:
    """Raises UsageError in place of these exceptions. `about` names the argument, and starts the message."""
    try:
        yield
    except kinds as error:
        raise UsageError(str(error) if about is None else f"{about}: {error}") from None


@contextmanager
def in_one_line(arguments: Sequence[str]) -> Generator[None]:
    """Turns an expected exception into a one-line message and an exit code. A bug keeps its traceback."""
    command = " ".join(("konik", *(name for name in arguments[:1] if not name.startswith("-"))))
    try:
        yield
    except typer.Abort:
        _end(command, "aborted", FAILED)
    except (AddressError, SettingError, UsageError) as error:
        _end(command, str(error), USAGE_ERROR)
    except RequestError as error:
        _end(command, error.message or str(error), FAILED)
    except KonikError as error:
        _end(command, str(error), FAILED)
    except OSError as error:
        _end(command, str(error) if error.filename is None else f"{error.filename}: {error.strerror}", FAILED)
    except Exception as error:  # Typer's error classes differ between versions, but their methods do not.
        if not hasattr(error, "format_message"):
            raise
        _refuse(command, error)


def _refuse(command: str, error: Any) -> NoReturn:
    """Prints typer's message in one line, with a pointer to the help."""
    if type(error).__name__ == "NoArgsIsHelpError":  # Its message is the help.
        typer.echo(error.format_message())
        sys.exit(error.exit_code)
    message, context = " ".join(error.format_message().split()), getattr(error, "ctx", None)
    if message and context is not None:
        command = context.command_path
        lead = f"{message} See" if message.endswith("?") else f"{message.rstrip('.')}; see"
        message = f"{lead} `{command} --help`"
    _end(command, message, error.exit_code)


def _end(command: str, message: str, code: int) -> NoReturn:
    if message:
        typer.echo(printable(abridged(f"{command}: {message}")), err=True)
    sys.exit(code)
