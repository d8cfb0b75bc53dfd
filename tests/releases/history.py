"""Exports a release from git history, with a Python environment in which `konik` is that release.

    python -m tests.releases.history cbccb435    # prints the directory that contains `python` and `konik`

The environment shares the third-party packages of the interpreter that creates it, so nothing is downloaded. A release
therefore runs on today's Python and libraries here. Only its recordings come from those that it was released with.
"""

import hashlib
import io
import shutil
import subprocess
import sys
import tarfile
import tempfile
import tomllib
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CACHE = ROOT / ".venv" / "releases"

NAMES = {
    "6bd31b8": "0.1.0 (format 0)",
    "71a44a8": "0.1.0 (format 1)",
    "298013d8": "0.2.0",
    "cbccb435": "0.3.0",
    "a70f04fc": "0.4.0",
    "82b460df": "0.5.0",
    "397dbd54": "0.6.0",
    "7cc9a3f1": "0.7.0",
    "8cdd77f4": "0.8.0",
}
"""The commits that were released, oldest first, with their names in the manual."""
RELEASES = tuple(NAMES)
FORMAT_0, FORMAT_1, *SINCE_0_2 = RELEASES
RELEASE_0_2, *SINCE_0_3 = SINCE_0_2
RELEASE_0_3, *SINCE_0_4 = SINCE_0_3
RELEASE_0_4, *SINCE_0_5 = SINCE_0_4
RELEASE_0_5, *SINCE_0_6 = SINCE_0_5
RELEASE_0_6, *SINCE_0_7 = SINCE_0_6
RELEASE_0_7, *SINCE_0_8 = SINCE_0_7
LAST_RELEASE = RELEASES[-1]


class NotInHistoryError(Exception):
    """The commit cannot be exported, for example from a shallow clone or a source archive."""


@dataclass(frozen=True)
class Release:
    commit: str
    directory: Path

    @property
    def source(self) -> Path:
        """The files of the commit."""
        return self.directory / "source"

    @property
    def python(self) -> Path:
        """An interpreter that imports the release as `konik`."""
        return self.directory / "bin" / "python"

    @property
    def konik(self) -> Path:
        """The release's command line."""
        return self.directory / "bin" / "konik"


def release(commit: str = LAST_RELEASE) -> Release:
    """Returns the environment of `commit`, and creates it on first use. Concurrent calls are safe."""
    packages = str(_site(Path(sys.prefix)))
    found = Release(commit, CACHE / f"{commit}-{hashlib.sha256(packages.encode()).hexdigest()[:8]}")
    if not found.directory.exists():
        CACHE.mkdir(parents=True, exist_ok=True)
        staging = Path(tempfile.mkdtemp(dir=CACHE))
        try:
            _export(commit, staging / "source")
            if commit == RELEASE_0_6:
                _read_docstrings_as_attributes(staging / "source")
            _install(staging, found)
            try:
                staging.rename(found.directory)
            except OSError:
                if not found.directory.exists():  # Otherwise another process was faster.
                    raise
        finally:
            shutil.rmtree(staging, ignore_errors=True)
    return found


def _site(environment: Path) -> Path:
    return next(environment.glob("lib/python3*/site-packages"))


def _export(commit: str, target: Path) -> None:
    try:
        archive = subprocess.run(["git", "-C", ROOT, "archive", commit], capture_output=True, check=True).stdout
    except (OSError, subprocess.CalledProcessError) as error:
        raise NotInHistoryError(
            f"Cannot export commit {commit} from {ROOT}. This needs git and the full history: git fetch --unshallow"
        ) from error
    with tarfile.open(fileobj=io.BytesIO(archive)) as files:
        files.extractall(target, filter="data")


def _read_docstrings_as_attributes(source: Path) -> None:
    """Gives the SDK of 0.6.0 one line of 0.7.0, without which it cannot describe a dataclass on Python 3.15.

    The generated docstring of a dataclass is a descriptor there. No code of a node changes.
    """
    file = source / "sdk" / "values" / "notes.py"
    file.write_text(file.read_text().replace('vars(kind).get("__doc__")', "kind.__doc__"))


def _install(staging: Path, final: Release) -> None:
    """Creates a virtual environment in `staging` that works once it has been renamed to `final.directory`."""
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", staging], check=True)
    site = _site(staging)
    # Python does not process the .pth files of a directory that is added this way. That hides the editable install.
    (site / "shared.pth").write_text(f"{_site(Path(sys.prefix))}\n")

    settings = tomllib.loads((staging / "source" / "pyproject.toml").read_text())
    (site / "konik").mkdir()
    for package, folder in settings["tool"]["setuptools"]["package-dir"].items():
        site.joinpath(*package.split(".")).symlink_to(final.source / folder)

    project = settings["project"]
    metadata = site / f"konik-{project['version']}.dist-info"
    metadata.mkdir()
    (metadata / "METADATA").write_text(f"Metadata-Version: 2.1\nName: konik\nVersion: {project['version']}\n")
    lines = []
    for group, entries in project["entry-points"].items():
        lines += [f"[{group}]", *(f"{name} = {target}" for name, target in entries.items()), ""]
    (metadata / "entry_points.txt").write_text("\n".join(lines))

    module, function = project["scripts"]["konik"].split(":")
    script = staging / "bin" / "konik"
    script.write_text(f"#!{final.python}\nfrom {module} import {function}\n\nraise SystemExit({function}())\n")
    script.chmod(0o755)


if __name__ == "__main__":
    try:
        print(release(*sys.argv[1:2]).python.parent)
    except NotInHistoryError as error:
        sys.exit(str(error))
