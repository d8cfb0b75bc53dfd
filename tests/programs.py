"""Finds and installs the programs that tests need.

usage: python3 -m tests.programs [--check | NAME...]

Installs those that are missing; without a name, all of them. Root gets Debian's package, if there is one. Otherwise
conda-forge's package goes into the user's cache, as Keycloak does from Maven Central. This module runs before `.venv`
exists, so it has no dependencies. With --check, it installs nothing, and fails if a program is missing.
"""

import os
import shutil
import subprocess
import sys
from collections.abc import Sequence
from glob import glob
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "konik-tests"
CONDA_CLIENTS = ("micromamba", "mamba", "conda")
KEYCLOAK_VERSION = "26.7.3"
KEYCLOAK = CACHE / f"keycloak-{KEYCLOAK_VERSION}"
KEYCLOAK_ADMIN = {"username": "admin", "password": "test"}
BRIEF_JVM = "-Xms256m -Xmx768m -XX:+UseSerialGC -XX:TieredStopAtLevel=1"
"""Options for a JVM that exits before its optimising compiler would pay off."""


class Source(NamedTuple):
    debian: str = ""
    conda: str = ""
    elsewhere: tuple[str, ...] = ()
    """Patterns of absolute paths at which other installers put the program."""


SOURCES = {
    "chromium-headless-shell": Source(  # It needs much less CPU time than the whole browser.
        "chromium-headless-shell fonts-dejavu-core",
        elsewhere=("/usr/bin/google-chrome", "/Applications/Google Chrome.app/Contents/MacOS/Google Chrome"),
    ),
    "curl": Source("curl", "curl"),
    "go": Source(conda="go=1.27", elsewhere=("/usr/local/go/bin/go",)),  # Debian's is too old.
    "helm": Source(conda="kubernetes-helm"),
    "initdb": Source("postgresql", "postgresql", ("/usr/lib/postgresql/*/bin/initdb",)),
    "ip": Source("iproute2"),
    "java": Source(conda="openjdk=25"),  # Debian's is too old.
    "keycloak": Source(elsewhere=(f"{KEYCLOAK}/bin/kc.sh",)),
    "mariadbd": Source("mariadb-server-core", elsewhere=("/usr/sbin/mariadbd",)),
    "mvn": Source(conda="maven=3.10"),  # Debian's is too old.
    "nginx": Source("nginx libnginx-mod-stream", elsewhere=("/usr/sbin/nginx",)),
    "node": Source(conda="nodejs=26"),  # Debian's is too old.
    "npm": Source(conda="nodejs=26"),
    "prometheus": Source("prometheus", "prometheus"),
    "promtool": Source("prometheus", "prometheus"),
    "redis-server": Source(conda="redis-server"),
    "valgrind": Source("valgrind"),
    "weed": Source(conda="seaweedfs"),
}


class MissingProgram(Exception):
    pass


def find(name: str) -> str | None:
    source = SOURCES[name]
    folders = os.get_exec_path()
    if source.conda:
        folders.append(str(_prefix(source.conda) / "bin"))
    elsewhere = (path for pattern in source.elsewhere for path in glob(pattern))
    return shutil.which(name, path=os.pathsep.join(folders)) or max(elsewhere, default=None)


def require(name: str) -> str:
    """Returns the program's path. Its folder is added to PATH, because `mvn` and `npm` start their neighbours."""
    if (path := find(name)) is None:
        raise MissingProgram(_missing(name))
    if (folder := os.path.dirname(path)) not in os.get_exec_path():
        os.environ["PATH"] += os.pathsep + folder
    return path


def install(names: Sequence[str]) -> list[str]:
    """Returns the names of the programs that are still missing."""
    packages = [package for name in names if not find(name) for package in SOURCES[name].debian.split()]
    if packages and os.geteuid() == 0 and shutil.which("apt-get"):
        _run("apt-get", "update", "-qq")
        _run("apt-get", "install", "-qqy", "--no-install-recommends", *packages)
    if conda := next(filter(shutil.which, CONDA_CLIENTS), None):
        for name in names:
            if (package := SOURCES[name].conda) and not find(name):
                _run(conda, "create", "-qyp", str(_prefix(package)), "--override-channels", "-cconda-forge", package)
    if "keycloak" in names and not find("keycloak") and not install(["java", "mvn"]):
        _install_keycloak()
    return [name for name in names if not find(name)]


def _install_keycloak() -> None:
    """Also builds the server and creates its database, which would take most of each start."""
    require("java")
    CACHE.mkdir(parents=True, exist_ok=True)
    with TemporaryDirectory(dir=CACHE) as folder:
        home, artifact = Path(folder, KEYCLOAK.name), f"org.keycloak:keycloak-quarkus-dist:{KEYCLOAK_VERSION}:tar.gz"
        kc = ("env", f"JAVA_OPTS={BRIEF_JVM}", f"PASSWORD={KEYCLOAK_ADMIN['password']}", f"{home}/bin/kc.sh")
        admin = ("--username", KEYCLOAK_ADMIN["username"], "--password:env", "PASSWORD")
        if (
            _run(require("mvn"), "-q", "dependency:copy", f"-Dartifact={artifact}", f"-DoutputDirectory={folder}")
            and _run("tar", "-xzf", *glob(f"{folder}/*.tar.gz"), "-C", folder)
            and _run(*kc, "build", "--db=dev-file")
            and _run(*kc, "bootstrap-admin", "user", "--optimized", *admin)
        ):
            home.rename(KEYCLOAK)


def _prefix(package: str) -> Path:
    """Each package has its own environment, so that their dependencies cannot conflict."""
    return CACHE / package.replace("=", "-")


def _run(*command: str) -> bool:
    print(*command, flush=True)
    environment = os.environ | {"DEBIAN_FRONTEND": "noninteractive"}
    return subprocess.run(command, stdout=subprocess.DEVNULL, env=environment).returncode == 0


def _missing(name: str) -> str:
    return f"{name} is not installed. Run `make programs NAMES={name}`."


def _advice(name: str) -> str:
    if name == "keycloak":
        return "keycloak could not be installed, so its tests will fail. It needs Java 25 or later, and Maven Central."
    source, ways = SOURCES[name], ["Put it on PATH"]
    if source.debian:
        ways.append(f"run `sudo apt-get install {source.debian}`")
    if source.conda:
        ways.append(f"install micromamba and run `make programs NAMES={name}`")
    return f"{name} could not be installed, so its tests will fail. {', or '.join(ways)}."


def main(names: Sequence[str]) -> str | None:
    """Returns the error message, if there is one."""
    if list(names) == ["--check"]:
        return "\n".join(_missing(name) for name in SOURCES if not find(name)) or None
    if unknown := [name for name in names if name not in SOURCES]:
        return f"No test needs {', '.join(unknown)}. Choose from: {' '.join(SOURCES)}."
    return "\n".join(map(_advice, install(names or list(SOURCES)))) or None


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
