"""Copies, builds and runs the programs in other languages, such as those of `examples/services/`."""

import os
import shutil
import subprocess
import sys
from contextlib import contextmanager, suppress
from pathlib import Path

import psutil

from tests import programs

INSTALL_SECONDS_MAX = 300.0
RUN_SECONDS_MAX = 60.0
QUICK_JIT = "-XX:TieredStopAtLevel=1"
"""The JVM's optimising compiler costs a short program more CPU time than it saves."""
ROOT = Path(__file__).parents[2]
EXAMPLE = ROOT / "examples" / "services"
UNOPTIMISED = {
    "CGO_ENABLED": "0",
    "GOGC": "400",
    # With -trimpath, Go's cache also serves a copy in another directory.
    "GOFLAGS": "'-gcflags=all=-N -l -dwarf=false' -ldflags=-s -tags=grpcnotrace -trimpath",
    "JDK_JAVA_OPTIONS": programs.BRIEF_JVM,
}


def installed(program: Path, directory: Path, *command: str) -> None:
    """Copies a program into `directory`, and installs its packages with `command`."""
    programs.require(command[0])
    shutil.copytree(program, directory)
    environment = os.environ | {"MAVEN_OPTS": f"{QUICK_JIT} {os.environ.get('MAVEN_OPTS', '')}"}
    subprocess.run(command, cwd=directory, env=environment, check=True, timeout=INSTALL_SECONDS_MAX)


def copy_of_example(folder):
    """It lacks the output of earlier builds."""
    generated = [Path(each).name for each in (EXAMPLE / ".gitignore").read_text().split()]
    ignored = shutil.ignore_patterns("build", "node_modules", *generated)
    (folder / "deploy").symlink_to(ROOT / "deploy")
    return shutil.copytree(EXAMPLE, folder / "examples" / "services", ignore=ignored)


def make(example, *targets):
    subprocess.run(["make", "-s", f"PYTHON={sys.executable}", *targets], cwd=example, check=True)


@contextmanager
def running(*command, **options):
    with psutil.Popen(command, **options) as process:
        try:
            yield process
        finally:
            for each in (process, *process.children(recursive=True)) if process.is_running() else ():
                with suppress(psutil.NoSuchProcess):
                    each.kill()
