"""Finds other versions of Python. `python interpreters.py 3.13` prints the path of one, or exits with code 1."""

import os
import subprocess
import sys
from pathlib import Path


def find(version: str) -> Path | None:
    """Looks on the PATH and among pyenv's versions. A candidate must run, because pyenv's shims on the PATH may not."""
    pyenv = Path(os.environ.get("PYENV_ROOT") or Path.home() / ".pyenv")
    for folder in (*os.get_exec_path(), *sorted(pyenv.glob(f"versions/{version}.*/bin"))):
        path = Path(folder, f"python{version}")
        if os.access(path, os.X_OK) and subprocess.run([path, "-V"], capture_output=True).returncode == 0:
            return path
    return None


if __name__ == "__main__":
    print(find(sys.argv[1]) or sys.exit(f"Python {sys.argv[1]} is not installed"))
