"""The tag that keeps the class of a `StrEnum` or an `IntEnum` in a place without a type.

It is the tag `class`, with a list as its detail. A reader of an earlier release ignores that, and gets the plain value.

The tag has no module's path, because a script is `__main__` only in its own process, and a class may move. Its class is
the reader's enum that has the same name and that member. A digest of all members decides between namesakes.
"""

import json
from collections.abc import Mapping
from hashlib import blake2b
from typing import Final, NamedTuple

TEXT_METHODS: Final = ("__str__", "__repr__", "__format__")

_CHARACTERS_MAX: Final = 1_000


class MemberTag(NamedTuple):
    class_name: str
    name: str
    digest: str
    plain_str: bool
    """Whether `str` gives the value's text, and not the names of the class and the member."""
    own_methods: str
    """The special methods with which the class changes what its value does, separated by spaces."""


def parse(detail: object) -> MemberTag | None:
    """Returns None for the detail of any other tag. Any client may have written it."""
    match detail:
        case [str(class_name), str(name), str(digest), bool(plain_str), str(own_methods)]:
            is_short = len(class_name) + len(name) + len(digest) + len(own_methods) <= _CHARACTERS_MAX
            return MemberTag(class_name, name, digest, plain_str, own_methods) if is_short else None
        case _:
            return None


def digest_of(values: Mapping[str, object]) -> str:
    """`values` has the value of each member of a class, by its name."""
    return blake2b(json.dumps(sorted(values.items())).encode(), digest_size=4).hexdigest()


def chosen[T](tag: MemberTag, namesakes: Mapping[T, str]) -> T | None:
    """Returns the tag's class, or None if that is not certain.

    `namesakes` has the digest of each of the reader's classes that has the tag's name and member.
    """
    found = [kind for kind, digest in namesakes.items() if digest == tag.digest] or list(namesakes)
    return found[0] if len(found) == 1 else None
