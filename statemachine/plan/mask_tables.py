"""Reads and compares the compiler's record of where masks originate. Modules before language version 4 have none."""

from collections.abc import Iterator
from typing import Any, NamedTuple, TypeAlias

from konik.statemachine.rejection import failed_precondition

Fields: TypeAlias = dict[str, bool]
"""Whether each part of a value is masked, by a path such as "card.number.". The path of the whole value is empty."""

_ENTRIES_MAX = 1_000
"""The comparisons are quadratic and not metered, so this bounds their time."""


class MaskTable(NamedTuple):
    inputs: dict[str, Fields]
    outputs: dict[str, Fields]
    """By the ThreadSpec and the node that reads the output of a step, joined by a slash."""
    declared: dict[str, list[Any]]
    """Each variable, function and class with a mask, and digests of the expressions that nothing else masks."""


def read(module: dict[str, Any]) -> MaskTable | None:
    """Raises FAILED_PRECONDITION. Registration does not check the table, so it can be any JSON."""
    match module.get("masks"):
        case None:
            return None
        case {"inputs": dict(inputs), "outputs": dict(outputs), "declared": dict(declared)} if all(
            type(each) is kind and len(each) <= _ENTRIES_MAX
            for kind, values in ((dict, [declared, *inputs.values(), *outputs.values()]), (list, declared.values()))
            for each in values
        ):
            return MaskTable(inputs, outputs, declared)
    raise failed_precondition("the workflow's table of masks is invalid or too large")


def lost_fields(old: Fields, new: Fields) -> set[str]:
    """Returns the parts that are no longer masked. One that is gone counts if an unmasked one may be its new name."""

    def overlaps(path: str, others: list[str]) -> bool:
        return any(path.startswith(each) or each.startswith(path) for each in others)

    shown = [path for path in new if not new[path]]
    has_added = not all(overlaps(path, list(old)) for path in shown)
    return {
        path.rstrip(".")
        for path in old
        if old[path] and (overlaps(path, shown) or (has_added and not overlaps(path, list(new))))
    }


def lost_declarations(old: MaskTable, new: MaskTable | None) -> Iterator[str]:
    """A declaration is kept under its name, or under a new one that masks the same expressions."""
    kept = new.declared if new else {}
    added = [shapes for name, shapes in kept.items() if name not in old.declared]
    for name, shapes in old.declared.items():
        if shapes and name not in kept:
            if shapes in added:
                added.remove(shapes)
            else:
                yield name
