"""Groups of special methods on which the compiler and the evaluator must agree."""

from typing import Final

_BINARY: Final = "add sub mul truediv floordiv mod pow divmod and or xor lshift rshift".split()
_OTHERS: Final = "neg pos abs invert round floor ceil trunc eq ne lt le gt ge hash bool copy deepcopy replace".split()

UNRELATED_TO_ITEMS: Final = frozenset(
    [*(f"__{prefix}{name}__" for name in _BINARY for prefix in ("", "r", "i")), *(f"__{name}__" for name in _OTHERS)]
)
"""A named tuple can define these, and still be measured, indexed, searched and iterated like any tuple."""

CONSTRUCTOR_HOOKS: Final = ("__post_init__", "__attrs_post_init__", "__init__")
"""The methods of a record that a run executes when it builds one, and that the record's receiver executes again."""
