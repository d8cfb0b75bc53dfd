"""Runs this environment's code on other versions of Python."""

import subprocess
import sys
import sysconfig
from importlib import metadata
from pathlib import Path

from tests import programs


def command(version: str, code: str, extensions: tuple[str, ...]) -> list[str]:
    """Returns a command that runs `code`. `extensions` are the packages that need a build for that version."""
    python, folder = programs.require(f"python{version}"), str(Path(sys.prefix, "other-pythons", version))
    install = [sys.executable, "-m", "uv", "--system-certs", "pip", "install", "--python", python, "--target", folder]
    subprocess.run([*install, *(f"{name}=={metadata.version(name)}" for name in extensions)], check=True)
    start = f"import site, sys; sys.path.insert(0, {folder!r}); site.addsitedir({sysconfig.get_path('purelib')!r})"
    return [python, "-Bc", f"{start}; {code}"]
