"""The error with which a command of the server ends."""

from typing import override

import typer


class CommandError(typer.BadParameter):
    """Ends a command with a message. Exit code 2 means invalid input, and 1 means that the operation failed."""

    def __init__(self, message: object, exit_code: int) -> None:
        super().__init__(str(message))
        self.exit_code = exit_code

    @override
    def format_message(self) -> str:
        return self.message
