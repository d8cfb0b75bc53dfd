"""The options of the commands that export runs and answers."""

from enum import StrEnum
from pathlib import Path
from typing import Annotated, NamedTuple

import typer


class FileFormat(StrEnum):
    CSV = "csv"
    XLSX = "xlsx"
    JSONL = "jsonl"


ExportFormat = Annotated[
    FileFormat | None,
    typer.Option(
        "--format",
        case_sensitive=False,
        help="Export CSV or XLSX for spreadsheets, or exact JSON lines (default: by the file's suffix, or CSV).",
    ),
]
To = Annotated[
    Path | None,
    typer.Option(dir_okay=False, help="Export to this file, not to standard output. It appears once it is complete."),
]
Force = Annotated[bool, typer.Option("--force", help="Replace the file if it exists.")]


class Destination(NamedTuple):
    """The values of those options."""

    file_format: FileFormat | None
    to: Path | None
    force: bool
