"""Recognises an exception class in two releases of a program.

A test of a deploy imports both releases under different names, such as `shop_v1` and `shop_v2`. A real worker has
only one of them, so it would not report `shop_v1.Declined` as another class than `shop_v2.Declined`.
"""

from konik.api.pb.values_pb2 import ClassOrigins

_Path = tuple[str, ...]


class Releases:
    """Learns from redefined tasks which modules, packages or functions hold releases of one program."""

    def __init__(self) -> None:
        self._first: dict[_Path, _Path] = {}
        """The path of the first release, for that of each later one."""

    def on_redefined(self, old: object, new: object) -> None:
        """Takes two functions of one task."""
        before, after = self._in_first_release(_scope(old)), _scope(new)
        if before == self._in_first_release(after):
            return
        while min(len(before), len(after)) > 1 and before[-1] == after[-1]:
            before, after = before[:-1], after[:-1]
        self._first[after] = before

    def merge(self, origins: ClassOrigins) -> None:
        """Removes the namesakes that are the raised classes in another release."""
        raised = {self._in_first_release(tuple(path.split("."))) for path in origins.paths}
        for path in list(origins.namesakes):
            if self._in_first_release(tuple(path.split("."))) in raised:
                origins.namesakes.remove(path)

    def _in_first_release(self, path: _Path) -> _Path:
        for length in range(len(path), 0, -1):
            if path[:length] in self._first:
                return self._first[path[:length]] + path[length:]
        return path


def _scope(function: object) -> _Path:
    return tuple(f"{getattr(function, '__module__', '')}.{getattr(function, '__qualname__', '')}".split(".")[:-1])
