"""Small git repositories for the tests of what is skipped."""

import subprocess
from pathlib import Path

from tests.thorough.records import RECORDS


def repository(root: Path, files: dict[str, str]) -> Path:
    """Commits these files, with the tag `first`."""
    _git(root, "init")
    write(root, {".gitignore": f"{RECORDS}\n__pycache__\n*.ignored\n", **files})
    commit(root)
    _git(root, "tag", "--no-sign", "first")
    return root


def write(root: Path, files: dict[str, str | None]) -> None:
    """Writes each file, or deletes it if its text is None."""
    for name, text in files.items():
        (path := root / name).parent.mkdir(parents=True, exist_ok=True)
        if text is None:
            path.unlink()
        else:
            path.write_text(text)


def commit(root: Path) -> None:
    _git(root, "add", "--all")
    _git(root, "commit", "--no-verify", "--no-gpg-sign", "--message=change")


def _git(root: Path, *arguments: str) -> None:
    author = ("-c", "user.name=Test", "-c", "user.email=test@example.org")
    subprocess.run(["git", *author, *arguments], cwd=root, check=True, capture_output=True)
