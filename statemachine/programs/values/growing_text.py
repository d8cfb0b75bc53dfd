"""A long string that a program is building with `name += text`."""

from konik.statemachine.programs.meter import Meter


class GrowingText:
    """Collects the pieces, so that appending takes no time or fuel for the characters that are already there.

    Only a name holds one, and reading the name gives its string. The pieces are joined at most once, and each was
    charged as a new string, so reading costs nothing.
    """

    __slots__ = ("_is_read", "_pieces", "length")

    def __init__(self, start: str) -> None:
        self._pieces = [start]
        self._is_read = False
        self.length = len(start)

    def try_append(self, meter: Meter, piece: str) -> bool:
        """Returns False if the string has been read, or would exceed its limit."""
        if self._is_read or self.length + len(piece) > meter.capacity.text:
            return False
        meter.spend_text(len(piece))
        self._pieces.append(piece)
        self.length += len(piece)
        return True

    def read(self) -> str:
        if not self._is_read:
            self._pieces = ["".join(self._pieces)]
            self._is_read = True
        return self._pieces[0]
