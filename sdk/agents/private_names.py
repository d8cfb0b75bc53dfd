"""Checks at import that a framework still has the private names that its adapter uses."""

from collections.abc import Mapping
from importlib import import_module, metadata


def require(tested: Mapping[str, str], *names: str) -> None:
    """Raises ImportError for a missing name, such as `module:Class.attribute`. `tested` has versions by package."""
    for name in names:
        module, _, path = name.partition(":")
        import_module(module.partition(".")[0])  # Its own error is the right one if the framework is not installed.
        if not _exists(module, path):
            installed = ", ".join(f"{each} {metadata.version(each)}" for each in tested)
            raise ImportError(
                f"Konik's adapter needs {module}.{path}, which is not in {installed}. Upgrade Konik, or install the "
                f"tested versions: pip install {' '.join(f'{each}=={version}' for each, version in tested.items())}"
            )


def _exists(module: str, path: str) -> bool:
    try:
        owner: object = import_module(module)
    except ImportError:
        return False
    outer, _, last = path.rpartition(".")
    owner = getattr(owner, outer, None) if outer else owner
    # An instance's attribute is annotated in its class, or assigned in its constructor.
    constructor = getattr(getattr(owner, "__init__", None), "__code__", None)
    assigned = (*getattr(owner, "__annotations__", ()), *(constructor.co_names if constructor else ()))
    return hasattr(owner, last) or last in assigned
