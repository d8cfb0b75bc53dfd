"""One export: it reads all pages of a list into a temporary file, and then writes them with all of their columns."""

import asyncio
import struct
from collections import Counter
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator, Iterator
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory, TemporaryFile
from typing import IO, Any, Final

from google.protobuf.message import Message

from konik.api.exports import columns, csv_file
from konik.api.exports.order import is_latest_first
from konik.api.exports.xlsx_file import XlsxFile
from konik.api.inputs.escapes import printable_json
from konik.api.pb.export_rows_pb2 import ExportRow, ListRunRowsRequest, RunRowList
from konik.api.pb.exports_pb2 import ExportRequest
from konik.api.pb.forms_pb2 import AnswerList, ListAnswersRequest

PAGE_ROWS: Final = 100
"""A node answers a page in one turn of its event loop."""

_LENGTH: Final = struct.Struct(">I")

Query = Callable[[str, Message, type[Any], bool], Awaitable[Any]]
"""Calls a method with a request, the type of its response, and whether its order is reversed."""


class UnknownInput(ValueError):
    """No exported run has a requested input."""


@contextmanager
def opened(request: ExportRequest, directory: Path | None = None) -> Generator[SpooledExport]:
    """Keeps the export's temporary files in `directory`, and deletes them afterwards."""
    with TemporaryDirectory(dir=directory) as scratch, TemporaryFile(dir=scratch) as spool:
        yield SpooledExport(request, Path(scratch), spool)


class SpooledExport:
    """Call `read` and then `write`. Both raise ExportTooLarge, and both leave the event loop to others between rows."""

    def __init__(self, request: ExportRequest, scratch: Path, spool: IO[bytes]) -> None:
        self._request = request
        self._scratch = scratch
        self._spool = spool
        self._columns = columns.Columns(columns.OF_RUNS if request.HasField("runs") else columns.OF_ANSWERS)
        self.rows = 0
        self.rows_bytes = 0

    async def read(self, query: Query, rows_max: int | None = None) -> AsyncGenerator[None]:
        """Yields after each page. Raises UnknownInput."""
        missing = Counter[str]()
        async for page in self._pages(query):
            for row in page[: None if rows_max is None else rows_max - self.rows]:
                self._columns.add(row)
                missing.update(row.missing_inputs)
                raw = row.SerializeToString()
                self.rows_bytes += self._spool.write(_LENGTH.pack(len(raw)) + raw)
                self.rows += 1
            yield
            if self.rows == rows_max:
                break
        if unknown := [path for path, count in missing.items() if count == self.rows]:
            raise UnknownInput(f"none of these runs has the input {', '.join(unknown)}. Write a path such as order.id")

    async def _pages(self, query: Query) -> AsyncGenerator[list[ExportRow]]:
        as_cells = self._request.format != ExportRequest.JSON_LINES
        if self._request.HasField("runs"):
            search = self._request.runs.search
            runs = ListRunRowsRequest(search=search, inputs=self._request.runs.inputs, as_cells=as_cells)
            seen = set[str]()
            async for page in _each_page(query, "ListRunRows", runs, RunRowList, is_latest_first(search)):
                yield [row for row in page.results if row.run not in seen]
                # A run with several calls or failures can be on several pages.
                if search.call_state or search.held_only:
                    seen.update(row.run for row in page.results)
        else:
            answers = ListAnswersRequest()
            answers.CopyFrom(self._request.answers)
            answers.format = answers.CELLS if as_cells else answers.JSON_LINES
            async for page in _each_page(query, "ListAnswers", answers, AnswerList, False):
                yield [ExportRow(line=form.line) if form.line else form.row for form in page.results]

    async def write(self, file: IO[bytes]) -> None:
        headings = self._columns.headings()
        match self._request.format:
            case ExportRequest.CSV:
                await _in_turns(csv_file.write(file, headings, self._stored()))
            case ExportRequest.XLSX:
                workbook = await _in_thread(partial(XlsxFile, file, self._scratch))  # It imports the library.
                await _in_turns(workbook.write(headings, self._stored()))
                await _in_thread(workbook.close)
            case _:
                await _in_turns(file.write(printable_json(row.line).encode()) for row in self._stored())

    def _stored(self) -> Iterator[ExportRow]:
        self._spool.seek(0)
        while length := self._spool.read(_LENGTH.size):
            yield ExportRow.FromString(self._spool.read(*_LENGTH.unpack(length)))


async def _each_page(
    query: Query, method: str, request: ListRunRowsRequest | ListAnswersRequest, kind: type[Any], last_first: bool
) -> AsyncGenerator[Any]:
    request.ClearField("bookmark")
    request.limit = PAGE_ROWS
    while True:
        page = await query(method, request, kind, last_first)
        yield page
        if not page.HasField("bookmark"):
            return
        request.bookmark = page.bookmark


async def _in_turns(steps: Generator[object]) -> None:
    with closing(steps):
        for _ in steps:
            await asyncio.sleep(0)


async def _in_thread[Result](work: Callable[[], Result]) -> Result:
    """Waits for the thread even after a cancellation, because it uses files that the caller deletes."""
    working = asyncio.ensure_future(asyncio.to_thread(work))
    try:
        return await asyncio.shield(working)
    finally:
        await asyncio.wait([working])
