"""Shows the progress of a backup's transfers on standard error: as a bar on a terminal, and as lines in a log."""

import threading
from typing import Self

from rich.console import Console
from rich.filesize import decimal
from rich.progress import BarColumn, DownloadColumn, Progress, TextColumn

from konik.sdk.admin.backup_files import OnProgress
from konik.sdk.cli.control_codes import printable

QUIET_S = 2.0
"""A command that ends sooner shows no progress."""

LINE_EVERY_S = 10.0


class Transfers:
    """A context manager around consecutive transfers. It draws from a thread, because the transfers may block."""

    def __init__(self, waiting_for: str) -> None:
        self._console = Console(stderr=True, highlight=False)
        columns = (TextColumn("{task.description}"), BarColumn(), DownloadColumn())
        self._bar = Progress(*columns, console=self._console, transient=True)
        self._task = self._bar.add_task(f"waiting for {waiting_for}", total=None)
        self._finished = threading.Event()
        self._thread = threading.Thread(target=self._show, daemon=True)

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *error: object) -> None:
        self._finished.set()
        self._thread.join()

    def phase(self, name: str) -> OnProgress:
        """The callback for one transfer, such as "uploading"."""
        return lambda done, total: self._bar.update(self._task, description=name, completed=done, total=total)

    def note(self, line: str) -> None:
        """Prints a line above the progress."""
        self._console.print(printable(line), markup=False, emoji=False, soft_wrap=True)

    def _show(self) -> None:
        if self._finished.wait(QUIET_S):
            return
        if self._console.is_terminal:
            with self._bar:
                self._finished.wait()
            return
        while not self._finished.is_set():
            (task,) = self._bar.tasks
            amount = "" if task.total is None else f": {decimal(int(task.completed))} of {decimal(int(task.total))}"
            self._console.print(task.description + amount)
            self._finished.wait(LINE_EVERY_S)
