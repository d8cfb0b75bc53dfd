# Frozen: old entries run this module in `apply`. See `__init__.py` before you change it.
"""Finds edits on both sides of a loop that may belong together, such as a deposit and its refund.

A run that switches has taken the old steps before the loop, and takes the new ones after it.
"""

from collections import Counter
from collections.abc import Callable, Iterator
from operator import ne

from konik.api.programs.steps.traits import TRAITS
from konik.statemachine.moves.analysis.rounds import compensations, steps
from konik.statemachine.moves.analysis.rounds.carry import Remark
from konik.statemachine.moves.analysis.rounds.first_values import CodeSlice
from konik.statemachine.moves.analysis.rounds.loops import Loop


def _later_steps(loop: Loop, name: str) -> list[int]:
    """Returns for each such step after the loop the number of loops around it."""
    later = [step for key, zones in steps.zones(loop).items() if key.name == name for step in zones[-1]]
    return [sum(step in each.body for each in loop.version.loops) for step in later]


def broken(
    old: Loop,
    new: Loop,
    are_pair: Callable[[str, str], bool] = ne,
    later_rounds: Callable[[Loop, str], object] = _later_steps,
) -> Iterator[Remark]:
    """Yields a consent if a step before the loop and another one after it are both new, or both gone.

    A step of the round also needs one if the sequence changes together with the number of such steps after the loop.
    """
    (old_before, inside, old_after), (new_before, _, new_after) = _counts(old), _counts(new)
    old_owed, new_owed = (compensations.undos_in(each.version, each.approach) for each in (old, new))
    removed, added = old_after - new_after, new_after - old_after

    def consent(kind: str, name: str, text: str) -> Remark:
        return Remark(text, new.place, f"{kind}:{name}")

    for name in removed:
        if new_owed[name] > old_owed[name]:
            yield consent("skip", name, f"{name} has become an `undo` before the loop, so a live run never calls it")
        elif first := next((each for each in old_before - new_before if each != name), None):
            text = f"{first} before the loop and {name} after it are gone, so a live run takes only the first"
            yield consent("skip", name, text)
    for name in added:
        if old_owed[name] > new_owed[name]:
            yield consent("again", name, f"a live run still owes the `undo` with {name}, and would call it twice")
        elif first := next((each for each in new_before - old_before if are_pair(each, name)), None):
            text = f"{first} before the loop and {name} after it are new, so a live run takes only the second"
            yield consent("skip", first, text)
    for name in inside if _has_other_sequence(old, new) else ():
        if later_rounds(old, name) != later_rounds(new, name):
            text = f"rounds with {name} may have moved between this loop and later code"
            kind = "skip" if name in removed else "again"
            yield consent(kind, name, f"{text}, while a live run finishes the old sequence")


def _counts(loop: Loop) -> list[Counter[str]]:
    """Counts the steps with an effect by name: before, in and after the loop. There, an `undo` counts too."""
    found = [Counter[str]() for _ in range(3)]
    for key, zones in steps.zones(loop).items():
        for counts, points in zip(found, zones, strict=True):
            counts.update(key.name for _ in points if TRAITS[key.kind].has_effect)
    found[-1] += compensations.undos_in(loop.version, (each for each in loop.future if each not in loop.past))
    return found


def _has_other_sequence(old: Loop, new: Loop) -> bool:
    if not (old.iterator and new.iterator):
        return False
    return CodeSlice(old, [old.iterator]).signature != CodeSlice(new, [new.iterator]).signature
