"""Imports the modules of a package that register something when they run."""

from importlib import import_module
from pkgutil import walk_packages


def import_modules_of(package: str) -> None:
    """Runs every module below the package. Under `-X lazy_imports=all`, a list of unused imports runs none."""
    for module in walk_packages(import_module(package).__path__, f"{package}."):
        import_module(module.name)
