"""The rules of a form's options, which the engine and local runs both follow.

A check raises `error(text)`: a ValueError in a local run, and the failure that stands for one in the engine.
"""

import re
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass
from typing import Final, TypeAlias

from konik.api.programs.characters import is_assigned

Assignee: TypeAlias = tuple[str | None, str | None]
"""A user and a group."""
_Error: TypeAlias = Callable[[str], Exception]

SEATS: Final = "%seats "
"""Starts the `distinct` key of a vote. Its forms are equal, so a person can answer any one of them."""

REFUSED: Final = "Your answer was not accepted."
"""Starts the notes of a form that asks again. Its `initial` is the refused answer."""

GUEST: Final = "guest"
"""The name of every guest as a caller. Only the form has the address."""
_ADDRESS: Final = re.compile(r"[^\x00-\x1f\x7f]{1,254}")


def folded(name: str) -> str:
    """Returns a person's name without letter case and surrounding spaces.

    A character that only some Python versions know stays as it is, so that all replicas agree.
    """
    if name.isascii():
        return name.strip().lower()
    return "".join(each.casefold() if is_assigned(each) else each for each in name.strip())


def _is_name(name: object) -> bool:
    return isinstance(name, str) and bool(name.strip())


def checked_excluded(names: object, error: _Error) -> list[str]:
    if not isinstance(names, list | tuple | set | frozenset) or not all(map(_is_name, names)):
        raise error("exclude takes a list of names, and none of them can be empty or None")
    return list(names)


def check_distinct(key: str | None, error: _Error) -> None:
    if key is not None and not _is_name(key):
        raise error("distinct got an empty key")


def check_guest(address: str, error: _Error) -> None:
    """An address often comes from typed input, and goes into the header of a mail."""
    if not _is_name(address) or not _ADDRESS.fullmatch(address):
        raise error("guest takes an address of 1 to 254 characters, without control characters")


def checked_escalation(names: Iterable[str | None], error: _Error) -> Assignee:
    """`names` yields the user and then the group, so an empty user fails before the group is evaluated."""
    checked = []
    for name in names:
        if name is not None and not _is_name(name):
            raise error("reassign() got an empty name")
        checked.append(name)
    user, group = checked
    if user is None and group is None:
        raise error("reassign() needs a user or a group")
    return user, group


@dataclass(frozen=True)
class FourEyes:
    """Who must not answer one form: the names that it excludes, and those that have answered under its key."""

    form: str
    excluded: Collection[str]
    distinct: str | None
    has_answered: Callable[[str], bool]
    """Whether the person with this name has answered another form of the run that has the key `distinct`."""

    def refusal(self, names: Sequence[str]) -> str:
        """Returns why one of these names keeps its person from claiming or answering the form, or an empty string."""
        if not self.excluded and not self.distinct:
            return ""
        subject = f"the form {self.form}"
        if not names or not all(map(folded, names)):
            return f"not everybody may answer {subject}, so it needs the name of a user"
        excluded = set(map(folded, self.excluded))
        for name in names:
            if folded(name) in excluded:
                return f"{name} is excluded from {subject}. Somebody else must answer it"
            if self.distinct and self.has_answered(name):
                return f"{name} has already answered another form of this run, so somebody else must answer {subject}"
        return ""

    def check_user(self, user: str | None, error: _Error) -> None:
        """The run would wait for a person who cannot answer. The text has no name, because that may be masked."""
        if user and self.refusal([user]):
            raise error(f"exclude or distinct keeps the user of the form {self.form} from answering it")

    def allowed(self, user: str | None, group: str | None) -> Assignee | None:
        """Returns an escalation's assignee without a user who must not answer, or None if that leaves nobody."""
        user = None if self.refusal([user or ""]) else user
        return (user or None, group or None) if user or group else None
