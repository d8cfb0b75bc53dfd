"""Records which commands of a process have run, with two bits for each number.

Most commands are reports, whose result is empty. A key for each would be written, and deleted a moment later. A *page*
instead covers 64 numbers, and an entry reads and writes each of its pages once.
"""

from collections.abc import Iterable
from dataclasses import dataclass
from struct import Struct
from typing import Final

from konik.statemachine.entry import CommandId, Process
from konik.statemachine.storage import keys
from konik.statemachine.storage.transaction import View

NUMBERS_PER_PAGE: Final = 64
NUMBERS_END: Final = 2**63
"""Above every command's number. As a key, it still comes before the process's pages."""

_BITS: Final = Struct(">QQ")
_PAGES: Final = b"\xff"
"""A process's pages follow its results, because no number starts with this byte."""
_COMPUTED_PAGES_MAX: Final = 200


@dataclass(slots=True)
class Page:
    key: bytes
    ran: int
    """A bit for each command that has run, and that is not below its process's floor."""
    with_result: int
    """The bits of `ran` whose results are stored, or have expired. All other results are empty."""
    floor: int = 0
    """The lowest number that may still run. It is not stored here."""

    def stored(self) -> bytes | None:
        return _BITS.pack(self.ran, self.with_result) if self.ran else None


def bit_of(id: CommandId) -> int:
    return 1 << id.number % NUMBERS_PER_PAGE


def result_key(id: CommandId) -> bytes:
    return keys.of_process(keys.SESSION_RESULT, id.node, id.nonce) + keys.long(id.number)


def number_in(result_key: bytes) -> int:
    return int.from_bytes(result_key[-8:], "big")


def read(view: View, id: CommandId) -> Page:
    """Returns the page that covers the command."""
    key = _page_key(Process(id.node, id.nonce), id.number // NUMBERS_PER_PAGE)
    raw = view.get(key)
    return Page(key, 0, 0) if raw is None else Page(key, *_BITS.unpack(raw))


def forget(view: View, process: Process, start: int, stop: int) -> dict[bytes, bytes | None]:
    """Returns the changes that delete the bits and the results of the numbers with start <= number < stop."""
    changes: dict[bytes, bytes | None] = {}
    for key in _page_keys(view, process, start // NUMBERS_PER_PAGE, (stop - 1) // NUMBERS_PER_PAGE + 1):
        if (raw := view.get(key)) is None:
            continue
        page, first = Page(key, *_BITS.unpack(raw)), int.from_bytes(key[-8:], "big") * NUMBERS_PER_PAGE
        below = (1 << min(stop - first, NUMBERS_PER_PAGE)) - 1
        while results := page.with_result & below:
            offset = results.bit_length() - 1
            changes[result_key(CommandId(*process, first + offset))] = None
            page.with_result ^= 1 << offset
        page.ran &= ~below
        changes[key] = page.stored()
    return changes


def begin(view: View) -> None:
    """Enters the results that were stored before there were pages."""
    for key, _ in list(view.scan(keys.SESSION_RESULT, keys.after(keys.SESSION_RESULT))):
        page, offset = divmod(int.from_bytes(key[-8:], "big"), NUMBERS_PER_PAGE)
        page_key = key[:-8] + _PAGES + keys.long(page)
        bits = int.from_bytes((view.get(page_key) or b"")[:8], "big") | 1 << offset
        view.put(page_key, _BITS.pack(bits, bits))


def _page_key(process: Process, page: int) -> bytes:
    return keys.of_process(keys.SESSION_RESULT, *process) + _PAGES + keys.long(page)


def _page_keys(view: View, process: Process, start: int, stop: int) -> Iterable[bytes]:
    """A process that could not reach a leader for an hour may have skipped a million numbers, so those are scanned."""
    if stop - start <= _COMPUTED_PAGES_MAX:
        return [_page_key(process, page) for page in range(start, stop)]
    return [key for key, _ in view.scan(_page_key(process, start), _page_key(process, stop))]
