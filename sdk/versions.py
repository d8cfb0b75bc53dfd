"""Refuses, at the import of an integration, a version of its library that lacks a name which the integration uses.

Version numbers are not compared, because that would also refuse untested versions that work.
"""

from collections.abc import Generator, Mapping
from contextlib import contextmanager
from importlib import import_module, metadata


@contextmanager
def checked(tested: Mapping[str, str], *names: str) -> Generator[None]:
    """Surrounds the imports from a library. Raises ImportError with the `tested` version of each package.

    `names`, such as `module:Class.attribute`, are those that the integration would miss only later.
    """
    try:
        yield
        for name in names:
            module, _, path = name.partition(":")
            if not _exists(module, path):
                raise ImportError(f"{module}.{path} is missing")
    except ImportError as error:
        if isinstance(error, ModuleNotFoundError) and "." not in (error.name or ""):
            raise  # A whole package is missing, which no other version would cure.
        try:
            installed = ", ".join(f"{each} {metadata.version(each)}" for each in tested)
        except metadata.PackageNotFoundError:
            raise error from None  # It names the package that is not installed.
        raise ImportError(
            f"Konik cannot use {installed}: {error}. Upgrade Konik, or install the tested versions: "
            f"pip install {' '.join(f'{each}=={version}' for each, version in tested.items())}"
        ) from error


def require(tested: Mapping[str, str], *names: str) -> None:
    """Like `checked`, for a library that is already imported."""
    with checked(tested, *names):
        pass


def _exists(module: str, path: str) -> bool:
    try:
        owner: object = import_module(module)
    except ImportError:
        return False
    outer, _, last = path.rpartition(".")
    owner = getattr(owner, outer, None) if outer else owner
    return hasattr(owner, last) or last in getattr(owner, "__annotations__", ())
