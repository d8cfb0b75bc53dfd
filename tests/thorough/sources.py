"""The files of the working tree: their hashes, which have changed, and which test modules they use."""

import re
import subprocess
from collections.abc import Iterable, Iterator
from fnmatch import fnmatchcase
from hashlib import sha256
from pathlib import Path, PurePosixPath

_MENTION = re.compile(r"\b(tests(?:[./]\w+)*)(?: import (\([^)]*\)|.*))?")
"""An import, or a module or path in a string, as in the command of a subprocess."""


class Sources:
    """A snapshot of every file that git does not ignore, committed or not. Paths are relative to the root."""

    def __init__(self, root: Path, since: str | None = None) -> None:
        self._root, self.since = root, since
        new = self._git("ls-files", "--others", "--exclude-standard")
        self.changed = new | self._git("diff", "--name-only", "--no-renames", since, "--") if since else set()
        """The files that differ from the commit `since`, including deleted ones."""
        self.paths = new | self.changed | self._git("ls-files")
        self._hashes = self._read(self.paths)
        self._mentions: dict[str, set[str]] = {}

    def matching(self, patterns: Iterable[str]) -> set[str]:
        """Returns the files that match a pattern, or are in a folder of that name. `*` also matches slashes."""
        return {path for it in patterns for path in self.paths if path.startswith(f"{it}/") or fnmatchcase(path, it)}

    def conftests(self, paths: Iterable[str]) -> set[str]:
        return {f"{folder}/conftest.py" for path in paths for folder in PurePosixPath(path).parents} & self.paths

    def with_imports(self, paths: Iterable[str]) -> set[str]:
        """Returns these files, and the modules below tests/ that they use, directly or not."""
        found, left = set[str](), set(paths)
        while left:
            found.add(path := left.pop())
            if path not in self._mentions:
                self._mentions[path] = set(self._candidates(path)) & self.paths
            left |= self._mentions[path] - found
        return found

    def hashes(self, paths: Iterable[str]) -> dict[str, str]:
        return {path: self._hashes[path] for path in sorted(paths) if path in self._hashes}

    def are_current(self, paths: set[str]) -> bool:
        """Returns whether these files are still as in the snapshot."""
        return self._read(paths) == self.hashes(paths)

    def are_unchanged(self, paths: Iterable[str]) -> bool:
        """Returns whether there is a commit `since`, and these files are as they were then."""
        return self.since is not None and self.changed.isdisjoint(paths)

    def text_then(self, path: str) -> str:
        """Returns a file's text at the commit `since`, which is empty if the file did not exist."""
        command = ["git", "show", f"{self.since}:{path}"]
        return subprocess.run(command, cwd=self._root, capture_output=True, text=True).stdout

    def _read(self, paths: Iterable[str]) -> dict[str, str]:
        return {path: sha256(file.read_bytes()).hexdigest() for path in paths if (file := self._root / path).is_file()}

    def _candidates(self, path: str) -> Iterator[str]:
        if not re.fullmatch(r"(tests|scripts)/.*\.py", path) or path not in self._hashes:
            return
        for mention, names in _MENTION.findall((self._root / path).read_text()):
            base = PurePosixPath(mention.replace(".", "/"))
            if not names and "/" not in mention:
                yield f"{base}/__main__.py"
            for module in (base, *base.parents, *(base / name for name in re.findall(r"\w+", names))):
                yield from (f"{module}.py", f"{module}/__init__.py")

    def _git(self, command: str, *arguments: str) -> set[str]:
        run = subprocess.run(["git", command, "-z", *arguments], cwd=self._root, capture_output=True, text=True)
        if run.returncode:
            raise SystemExit(f"git {command} failed: {run.stderr.strip()}")
        return set(run.stdout.split("\0")[:-1])
